"""The states from which a procedure is planned. Each function returns a function that makes the request."""

import shutil
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.model.membership.members import Member
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.downloads.download_plan import DownloadRequest
from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
from etcdtui.procedures.backup.prune_plan import PruneRequest
from etcdtui.procedures.backup.upload_plan import UploadRequest
from etcdtui.procedures.leftover_data import LeftoversRequest
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.maintenance.prepare import PrepareRequest
from etcdtui.procedures.maintenance.rolling import RollingRequest
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.replace.guard_reminder import GuardReminder, GuardRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from tests.search import truth
from tests.search.advice.documented import PLATFORMS
from tests.search.attendant import Attendant
from tests.search.by_hand import BOOTSTRAP_HOST, restart_api_servers
from tests.search.case import Trait, Update
from tests.search.colleagues import can_restore_by_hand
from tests.search.events import apply_event, commit_without, truncate_newest_backup
from tests.search.half_done_starts import abandon_manual_work
from tests.search.member_faults import give_fault
from tests.search.patch_night import WAIT_SECONDS
from tests.search.proposals import press_enter
from tests.sim.cluster import NODE_1, NODE_3
from tests.sim.data import MemberData
from tests.sim.faults import (
    MEMBER_FAULTS,
    keep_restarting,
    lose_node_in_update,
    start_rollout,
    update_openshift,
)
from tests.sim.files import LAYOUT, OLD_DATA_DIRECTORY, File
from tests.sim.operators import REAL_DELAYS
from tests.support.restore.simulated import SLOW_LINK_SPEEDS

KIB, MIB = 1 << 10, 1 << 20
RELEASES = ("4.16", "4.19")  # a restore stops all static pods; it stops only etcd
_OUTAGES = ("host-off", "member-damaged", "member-crashes", "member-freezes", *["member-partitioned"] * 2)
_COMMON_FAULTS = {Trait.POWER_CUT: "host-off", Trait.FROZEN: "member-freezes"}
_FINAL_FAULTS = ("machine-gone", "machine-gone", "db", "wiped")
_SSH_FAULTS = ("ssh-hangs", "ssh-refused", "ssh-login-refused")


# -- Histories, which are simulated once and then copied


def write_keys(world):
    world.cluster.put(truth.KEY_A)
    world.cluster.put(truth.KEY_B)


def back_up(world):
    world.cluster.put(truth.KEY_A)
    Attendant(world, world.plan(BackupRequest())).attend()
    world.cluster.put(truth.KEY_B)


def back_up_twice(world):
    back_up(world)
    world.pass_time(2 * 86400)
    Attendant(world, world.plan(BackupRequest())).attend()


def restore_backup(world):
    back_up(world)
    world.cluster.advance(60)
    Attendant(world, world.plan(_restore(world)())).attend()
    world.cluster.put(truth.KEY_C)


def restore_quorum(world):
    back_up(world)
    world.cluster.advance(60)
    for number in range(2, world.size + 1):
        apply_event(world, "member-freezes", number)
    world.etcdtui.wait(60)
    Attendant(world, world.plan(QuorumRequest(world.etcdtui.operations.survey_for_restore()))).attend()
    world.cluster.put(truth.KEY_C)


def restore_without_newest_hosts(world):
    """The only host that is left was cut off before the others took their last writes."""
    cluster = world.cluster
    back_up(world)
    first, *others = cluster.hosts.values()
    first.is_partitioned = True
    for host in others:
        cluster.advance(60)
        host.power_off()
    first.is_partitioned = False
    world.etcdtui.wait(60)
    request = QuorumRequest if "only" in cluster.release.features else RestoreRequest
    Attendant(world, world.plan(_restore(world, request)())).attend()
    cluster.put(truth.KEY_C)


def apply_traits(world, traits, past):
    """Arrange those that do not depend on the start."""
    cluster, world.traits = world.cluster, traits
    if Trait.SLOW_LINK in traits:
        cluster.link_speeds = SLOW_LINK_SPEEDS
    if Trait.SLOW_LEARNER in traits:
        cluster.etcd.catch_up_seconds = world.random.choice((60, 240, 600))
    if Trait.FAILING_INSTALLER in traits:
        for host in cluster.hosts.values():
            host.installer_failures = world.random.choice((0, 1, 2, 5))
    if Trait.STRICT_GUARD in traits:
        cluster.operators.guard_blocks_new_nodes = True
    if Trait.TWO_BACKUPS in traits:
        Attendant(world, world.plan(BackupRequest())).attend()
        cluster.advance(60)
    if Trait.BACKUP_ON_EACH_HOST in traits:
        hosts = cluster.hosts.values()
        files = {path: host.files[path] for host in hosts for path in host.files.list_tree(LAYOUT.backups)}
        for host in hosts:
            host.files.update(files)
    if Trait.NO_BACKUP in traits:
        apply_event(world, "all-backups-deleted")
    if Trait.SCRIPT_LEFTOVERS in traits:
        for host in cluster.hosts.values():
            member = replace(cluster.state.members[0], id=0xE0 + host.number)
            renewal = (cluster.state.renewal[0], cluster.now - 90 * 86400)  # it ended before any backup
            state = replace(cluster.state, origin=f"former {host.name}", members=(member,), renewal=renewal)
            host.files.setdefault(f"{OLD_DATA_DIRECTORY}/member", MemberData(member.id, state))
    if Trait.BAD_LAST_BACKUP in traits:
        truncate_newest_backup(world)
    if past.update is not Update.NONE and cluster.state:
        release = update_openshift(cluster, is_minor=past.update is Update.MINOR)
        world.log(f"start: OpenShift is updated to {release}")
        world.etcdtui.wait(60)
    if Trait.RESTARTING_MEMBER in traits:
        host = world.random.choice(list(cluster.hosts.values()))
        world.log(f"start: {host.name} keeps being restarted")
        world.disturbed_at = cluster.now
        world.cures.append(partial(setattr, host, "restart_exit_code", None))
        keep_restarting(cluster, host.name, world.random.choice((0, 1, 137)), past.uptime)


# -- Members


def _give_any_fault(world, host):
    events = ("member-partitioned", "member-hangs-but-votes", "host-isolated")
    if world.random.random() < 0.3:
        apply_event(world, world.random.choice(events), host.number)
        return
    fault = world.random.choice([name for name in MEMBER_FAULTS if name != "none"])
    world.log(f"start: {host.name} has the fault “{fault}”")
    world.cures += filter(None, [give_fault(fault, world, host)])


@contextmanager
def _during_routine_work(world, host):
    """Let the host fail while an operator is at work, if a trait says so. Quorum may go for a while then."""
    cluster = world.cluster
    if Trait.DIED_IN_UPDATE in world.traits:
        world.log(f"start: {host.name} does not return from its update")
        lose_node_in_update(cluster, host.name, settle_seconds=0)
    elif Trait.OPEN_ROLLOUT in world.traits:
        start_rollout(cluster)
        cluster.advance(world.random.uniform(0, 120 * world.size))
        world.log(f"start: {cluster.operators.rollout.message}")
    yield
    if Trait.OPEN_ROLLOUT in world.traits:
        cluster.advance(60)
        cluster.advance_until(lambda: not any(truth.is_restarting(cluster, name) for name in cluster.hosts))
        cluster.advance(REAL_DELAYS.takeover + 2 * REAL_DELAYS.report)  # until the operator reports again


def _fail_member(request, faults, world):
    host = world.cluster.get_host(3)
    with _during_routine_work(world, host):
        _give_fault_of_start(world, host, world.random.choice(faults))
    world.cluster.advance(60)
    world.etcdtui.wait(90)
    return partial(request, 0xA3)


def _give_fault_of_start(world, host, fault):
    if Trait.MANIFEST_MOVED in world.traits:
        fault = "manifest"
    if Trait.ANY_FAULT in world.traits:
        _give_any_fault(world, host)
        fault = "none"
    else:
        world.log(f"start: {host.name} has the fault “{fault}”")
    if fault == "disk full":
        host.files[f"{LAYOUT.data}-replaced-earlier"] = File()
        world.cures.append(partial(setattr, host, "disk", host.disk))
    elif fault == "memory":
        world.cures.append(partial(setattr, host, "crash_lines", ()))
    MEMBER_FAULTS[fault].apply(world.cluster, host)


def _disturb_member(request, events, world):
    """Unlike a crash, these faults can end from one moment to the next."""
    apply_event(world, world.random.choice(events), 3)
    world.cluster.advance(60)
    world.etcdtui.wait(90)
    return partial(request, 0xA3)


def _replace(*faults):
    return partial(_fail_member, ReplaceRequest, faults)


def _repair(*faults):
    return partial(_fail_member, RepairRequest, faults)


def _on_bare_metal(arrange, server, world):
    """``server`` is what the user chooses, or "dead-bmc". A worker or a spare host may be waiting."""
    world.wants_other_server = server != "same"
    world.cluster.metal.find_server(world.cluster.get_host(3).name).is_bmc_dead = server == "dead-bmc"
    events = {"same": ("worker-waits", "spare-registered", ""), "spare": ("spare-registered",)}
    if event := world.random.choice(events.get(server, ("worker-waits", ""))):
        apply_event(world, event)
    make_request = arrange(world)
    if Trait.LATE_BMC_ERROR in world.traits:
        host = world.cluster.get_host(make_request().member_id - 0xA0)
        world.log(f"start: the BMC of {host.name} is dead")
        world.cluster.metal.find_server(host.name).is_bmc_dead = True
    return make_request


def _exchange(world):
    return _choose_member(partial(ReplaceRequest, exchange=True), world)


def _lose_two_members(faults, world):
    with _during_routine_work(world, world.cluster.get_host(4)):
        for number in (4, 5):
            MEMBER_FAULTS[world.random.choice(faults)].apply(world.cluster, world.cluster.get_host(number))
    world.etcdtui.wait(150)
    return partial(ReplaceRequest, 0xA4, (0xA4, 0xA5))


def _replace_after_restore(world):
    """The hosts that were off during the restore never return."""
    _, *lost_hosts = world.cluster.hosts.values()
    for host in lost_hosts:
        host.power_off(PowerState.DESTROYED)
    world.etcdtui.wait(150)
    return partial(ReplaceRequest, node=lost_hosts[0].name)


def _add_surplus_member(world):
    peer_url, client_url = (world.cluster.naming.make_url(BOOTSTRAP_HOST, port) for port in (2380, 2379))
    member = Member(0xAF, "etcd-bootstrap", (peer_url,), (client_url,))
    world.cluster.etcd.quorum.commit(members=(*world.cluster.state.members, member))
    world.cluster.operators.expire_guard_health()  # the installation has left it
    world.etcdtui.wait(240 * world.size)  # a change of the voters causes a rollout
    return partial(ReplaceRequest, member.id)


def _choose_member(request, world):
    if Trait.LEADER in world.traits:
        return partial(request, world.cluster.etcd.quorum.leader_id)
    return partial(request, world.random.choice(world.cluster.state.members).id)


def _begin_patch_night(command, world):
    """Without a command, the user prepares one node."""
    if Trait.PLAYBOOKS in world.traits:
        world.patch_night.start_colleagues()
    if command is None:
        return _choose_member(partial(PrepareRequest, wait_seconds=WAIT_SECONDS), world)
    return partial(RollingRequest, command, WAIT_SECONDS)


# -- Restores


def _restore(world, request=RestoreRequest, **choices):
    if Trait.CHOOSES_HOST in world.traits:
        choices["host"] = world.random.choice(
            truth.list_live_hosts(world.cluster) or [world.cluster.hosts[NODE_1]]
        ).name
    return lambda: request(world.etcdtui.operations.survey_for_restore(), **choices)


def _fail_majority(world):
    chance, cluster = world.random, world.cluster
    numbers = chance.sample(range(1, world.size + 1), world.size // 2 + 1)
    if Trait.LEARNER in world.traits:
        learner = cluster.get_host(numbers.pop())
        world.log(f"start: {learner.name} is a learner")
        cluster.etcd.quorum.update_member(learner.data.member_id, learner=True)
    common_fault = next((event for trait, event in _COMMON_FAULTS.items() if trait in world.traits), None)
    for number in numbers:
        if common_fault:
            apply_event(world, common_fault, number)
            continue
        apply_event(world, chance.choice(_OUTAGES), number, chance.choice((0, 600, 600)))
        if chance.random() < 0.15:
            apply_event(world, chance.choice(_SSH_FAULTS), number)


def _fail_in_stages(world):
    """The first host lags. It may return when all others have failed, and be the only survivor."""
    chance, cluster = world.random, world.cluster
    first, *others = chance.sample(list(cluster.hosts.values()), world.size)
    first.is_partitioned = True
    world.log(f"start: {first.name} is cut off")
    is_sole_survivor = chance.random() < 0.5
    for host in others if is_sole_survivor else others[: world.size // 2]:
        cluster.advance(2 * cluster.step_seconds if cluster.state else 0)
        apply_event(world, chance.choice(("host-off", *_OUTAGES)), host.number)
    commit_without(world, first)
    first.is_partitioned = not is_sole_survivor
    world.cures.append(partial(setattr, first, "is_partitioned", False))


def _fail_after_manual_restore(world):
    """Only the failed host has the revision that clients have seen."""
    cluster, number = world.cluster, world.random.randint(1, world.size)
    apply_event(world, "restored-by-hand", number)
    cluster.advance_until(lambda: cluster.api.is_up)
    cluster.advance(60)
    for event in ("member-crashes", "read-errors"):
        apply_event(world, event, number)
    if world.random.random() < 0.7:
        restart_api_servers(cluster)  # or else their caches have that revision too


def _kill_all_members(world):
    hosts = list(world.cluster.hosts.values())
    for host in hosts:
        apply_event(world, "fault-stopped", host.number)
    commit_without(world, world.random.choice(hosts))


def _garble_newer_databases(world):
    hosts = [host for host in truth.list_live_hosts(world.cluster) if host.data]
    oldest = min(hosts, key=lambda host: host.data.state.revision, default=None)
    for host in hosts:
        state, oldest_state = host.data.state, oldest.data.state
        if state.origin == oldest_state.origin and state.revision > oldest_state.revision:
            world.log(f"start: the database of {host.name} is overwritten")
            host.data.damage, host.data.is_garbled = "panic: invalid database", True
            host.end_etcd(2, host.data.damage)


def _reboot_live_hosts(world):
    world.log("start: the power is cut")
    for host in truth.list_live_hosts(world.cluster):
        host.power_off()
        host.power_on()


def _cause_outage(world):
    traits = world.traits
    if Trait.RESTORED_BY_HAND in traits and can_restore_by_hand(world):
        _fail_after_manual_restore(world)
    elif Trait.ALL_KILLED in traits:
        _kill_all_members(world)
    elif Trait.LAGGING in traits and Trait.LEARNER not in traits:
        _fail_in_stages(world)
    else:
        _fail_majority(world)
    if Trait.GARBLED in traits:
        _garble_newer_databases(world)
    if Trait.BOOTED in traits:
        _reboot_live_hosts(world)
    if world.random.random() < 0.5:
        world.start_etcdtui()  # it has never seen the cluster work
    world.etcdtui.wait(60)


def _lose_quorum(request, world):
    _cause_outage(world)
    return _restore(world, request)


def _lose_hosts(world, hosts):
    """Their machines or their databases are gone for good."""
    for host in hosts:
        apply_event(world, f"fault-{world.random.choice(_FINAL_FAULTS)}", host.number)


def _lose_majority_for_good(world):
    """After a power cut, the members that are left do not answer."""
    hosts = world.random.sample(list(world.cluster.hosts.values()), world.size)
    _lose_hosts(world, hosts[: world.random.randint(world.size // 2 + 1, world.size)])
    if Trait.POWER_CUT in world.traits:
        _reboot_live_hosts(world)
    world.etcdtui.wait(60)


def _leave_stale_survivor(world):
    """One host is off for days, and is started when the others are lost. The last backup is newer."""
    stale, *others = world.random.sample(list(world.cluster.hosts.values()), world.size)
    world.log(f"start: {stale.name} is off for days")
    stale.power_off()
    world.pass_time(3 * 86400)
    if Trait.NO_BACKUP not in world.traits:
        Attendant(world, world.plan(BackupRequest())).attend()
    world.cluster.advance(60)
    _lose_hosts(world, others)
    stale.power_on()
    world.etcdtui.wait(60)


def _lose_host_during_restore(world):
    """The recovery host dies when the data of the others has been moved aside. The user plans again."""
    world.cluster.advance(60)
    for number in range(2, world.size + 1):
        apply_event(world, "member-freezes", number)
    world.etcdtui.wait(60)
    run = world.plan(press_enter(world))
    keys = [step.key for step in run.procedure.steps]
    Attendant(world, run, last_index=keys.index(step_keys.SCRIPT) - 1).attend()
    apply_event(world, "fault-machine-gone", world.cluster.hosts[run.procedure.decision.recovery.host].number)
    world.etcdtui.wait(60)
    operations = world.etcdtui.operations
    operations.abandon(operations.get_interruption(run.procedure.id), "Its host is gone.")
    run.ending = None  # nothing of it is left to resume
    world.cluster.advance(10)  # until its locks are released


def _lose_only_database(world):
    apply_event(world, f"fault-{world.random.choice(('db', 'wal-missing', 'wiped'))}", 1)
    world.etcdtui.wait(60)


def _propose(arrange, world):
    arrange(world)
    return partial(press_enter, world)


def _restore_again(world):
    """Restore the same backup again, or one that the first restore took."""
    backup = world.random.choice(world.etcdtui.monitor.view().backups)
    if not any(world.directory.rglob(f"snapshot_{backup.stamp}*")):
        Attendant(world, world.plan(DownloadRequest(backup.stamp, backup.host))).attend()
        world.etcdtui.monitor.refresh_backup_listings()
    return _restore(world, backup=backup.stamp)


def _undo(world):
    off_hosts = [host for host in world.cluster.hosts.values() if host.power is PowerState.OFF]
    if off_hosts and Trait.HOSTS_RETURN in world.traits:
        host = world.random.choice(off_hosts)
        world.log(f"start: {host.name} is back")
        host.power_on()
        world.etcdtui.wait(60)
    if Trait.FROZEN in world.traits:
        _fail_majority(world)
        world.etcdtui.wait(60)
    return partial(UndoRequest, list(world.runs)[-1], abandon=True)


def _undo_half_done(world):
    """Raises EtcdTuiError if the restore is refused."""
    chance, starts = world.random, [_restore, partial(_lose_quorum, RestoreRequest)]
    if "only" in world.cluster.release.features:
        starts.append(partial(_lose_quorum, QuorumRequest))
    if Trait.NO_BACKUP in world.traits:
        starts = [partial(_lose_quorum, QuorumRequest)]
    run = world.plan(chance.choice(starts)(world)())
    steps = run.procedure.steps
    moving = [index for index, step in enumerate(steps) if any(change.path for change in step.changes or ())]
    if Trait.LEFT_DURING_JOB in world.traits:
        Attendant(world, run, last_index=[step.key for step in steps].index("safe")).attend()
        world.etcdtui.wait(120)
    else:
        Attendant(world, run, last_index=chance.randint(moving[0], moving[-1] + 3)).attend()
    return _undo(world)


# -- Routine work


def _fragment(world):
    world.cluster.set_database_size(live=48 * KIB, free=100 * MIB)
    return DefragmentRequest


def _fill_database(world):
    world.cluster.fill_database()
    return NospaceRequest


def _leave_old_data(world):
    for host in list(world.cluster.hosts.values())[1:]:
        host.files[f"{LAYOUT.data}/member.old"] = File()
    return LeftoversRequest


def _expire_kubelet_certificates(world):
    world.cluster.hosts[NODE_3].kubelet_certificates.clear()
    world.cluster.advance(90)
    return partial(CsrRequest, world.random.choice(("", NODE_3)))


def _disable_guard(world):
    world.cluster.set_quorum_guard(off=True)
    world.has_foreign_override = True
    return partial(GuardRequest, GuardReminder("", "prod", "", "", world.cluster.now))


def _lose_local_backup(world):
    backup = world.etcdtui.monitor.view().backups[0]
    shutil.rmtree(world.directory / "backups")
    return partial(DownloadRequest, backup.stamp, backup.host)


def _keep_only_stored_backup(world):
    Attendant(world, world.plan(UploadRequest())).attend()
    shutil.rmtree(world.directory / "backups")
    return partial(FetchRequest, world.etcdtui.monitor.view().backups[0].stamp)


@dataclass(frozen=True)
class Start:
    arrange: Callable
    weight: int  # 0 if only unprepared users meet it
    history: Callable = back_up
    releases: tuple[str, ...] = RELEASES
    sizes: tuple[int, ...] = (3, 5)
    transports: tuple[str, ...] = ("ssh", "api")
    cluster: dict = field(default_factory=dict)  # options of SimulatedCluster
    etcdtui: dict = field(default_factory=dict)  # options of World.start_etcdtui

    def choose_history(self, traits):
        return restore_backup if Trait.RESTORED_BEFORE in traits and self.history is back_up else self.history

    @property
    def has_bmc(self):
        return self.cluster.get("machines") in ("metal", "external")


def _make_metal_start(arrange, server, weight, machines="metal"):
    return Start(partial(_on_bare_metal, arrange, server), weight, cluster={"machines": machines})


def _make_proposal_start(arrange, **options):
    return Start(partial(_propose, arrange), 0, transports=("ssh",), **options)


_lose_host = _replace("machine gone", "off")
_over_ssh = partial(Start, transports=("ssh",))
STARTS = {
    "replace-crashing": Start(_replace("wal", "db", "wiped", "memory"), 6),
    "replace-machine": Start(_lose_host, 6),
    "replace-unreachable": Start(
        partial(_disturb_member, ReplaceRequest, ("host-isolated", "member-partitioned")), 10
    ),
    "replace-machine-set": Start(_lose_host, 2, cluster={"machines": "set"}),
    "replace-bare-host": Start(_lose_host, 2, cluster={"machines": "none"}),
    **{
        f"replace-metal-{server}": _make_metal_start(_lose_host, server, 3)
        for server in ("same", "new", "spare", "dead-bmc")
    },
    "replace-external": _make_metal_start(_lose_host, "same", 2, "external"),
    "replace-agent": Start(_lose_host, 3, cluster={"machines": "agent"}),
    **{
        f"replace-half-{platform}": Start(
            partial(abandon_manual_work, platform), 4, sizes=(3,), cluster={"machines": platform}
        )
        for platform in PLATFORMS
    },
    **{
        f"exchange-{platform}": Start(_exchange, 2, cluster={"machines": platform})
        for platform in PLATFORMS
        if platform != "metal"
    },
    **{f"exchange-metal-{server}": _make_metal_start(_exchange, server, 2) for server in ("new", "spare")},
    "replace-two": Start(partial(_lose_two_members, ("wal", "machine gone")), 1, sizes=(5,)),
    "replace-two-set": Start(
        partial(_lose_two_members, ("machine gone",)), 1, sizes=(5,), cluster={"machines": "set"}
    ),
    "replace-restored-set": _over_ssh(
        _replace_after_restore, 1, restore_without_newest_hosts, sizes=(3,), cluster={"machines": "set"}
    ),
    "replace-surplus": Start(_add_surplus_member, 3),
    "restore-working": _over_ssh(_restore, 2),
    "restore-outage": _over_ssh(partial(_lose_quorum, RestoreRequest), 7),
    "restore-again": _over_ssh(_restore_again, 1, restore_backup),
    "restore-quorum": _over_ssh(partial(_lose_quorum, QuorumRequest), 3, releases=RELEASES[1:]),
    "restore-survivor": _over_ssh(partial(_lose_quorum, QuorumRequest), 4, releases=RELEASES[:1]),
    "undo-finished": _over_ssh(_undo, 3, restore_backup),
    "undo-quorum": _over_ssh(_undo, 1, restore_quorum, releases=RELEASES[1:]),
    "undo-survivor": _over_ssh(_undo, 1, restore_quorum, releases=RELEASES[:1]),
    "undo-outage": _over_ssh(_undo, 2, restore_without_newest_hosts),
    "undo-half-done": _over_ssh(_undo_half_done, 4),
    "repair-process": Start(_repair("stopped", "hung", "manifest"), 6),
    "repair-voting": Start(partial(_disturb_member, RepairRequest, ("member-hangs-but-votes",)), 2),
    "repair-certificate": Start(_repair("expired"), 2),
    "repair-host": _over_ssh(_repair("clock", "disk full"), 2),
    "defragment": Start(_fragment, 5),
    "nospace": Start(_fill_database, 5),
    "backup": Start(
        lambda world: partial(BackupRequest, second_node=Trait.REBOOTS in world.traits),
        4,
        etcdtui={"prunes": True, "has_store": True},
    ),
    "backup-download": _over_ssh(_lose_local_backup, 1),
    "backup-upload": Start(lambda world: UploadRequest, 1, etcdtui={"has_store": True}),
    "backup-fetch": _over_ssh(_keep_only_stored_backup, 1, etcdtui={"has_store": True}),
    "prune": Start(lambda world: PruneRequest, 2, back_up_twice, etcdtui={"prunes": True}),
    "leadership": Start(partial(_choose_member, LeadershipRequest), 2),
    "maintenance": Start(partial(_choose_member, MaintenanceRequest), 2),
    "rolling": Start(partial(_begin_patch_night, ""), 1, transports=("ssh",)),
    "rolling-command": Start(partial(_begin_patch_night, "reboot"), 1, transports=("ssh",)),
    "rolling-drain": Start(partial(_begin_patch_night, "drain"), 0.5, transports=("ssh",)),
    "prepare": Start(partial(_begin_patch_night, None), 1, transports=("ssh",)),
    "leftovers": Start(_leave_old_data, 2),
    "csrs": Start(_expire_kubelet_certificates, 2),
    "guard": Start(_disable_guard, 2),
    "enter-outage": _make_proposal_start(_cause_outage),
    "enter-lost": _make_proposal_start(_lose_majority_for_good),
    "enter-stale": _make_proposal_start(_leave_stale_survivor),
    "enter-moved": _make_proposal_start(_lose_host_during_restore, sizes=(3,)),
    "enter-working": _make_proposal_start(lambda world: None),
    "enter-single": _make_proposal_start(_lose_only_database, sizes=(1,)),
}
