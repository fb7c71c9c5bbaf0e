"""What can happen during a run. An event gets the world and a host, and may return its cure."""

import shutil
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import partial
from pathlib import Path

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import BARE_METAL_HOSTS, ETCDS, MACHINE_SETS, MACHINES, NODES
from etcdtui.lab.operators.provisioning import machine_set
from etcdtui.lab.operators.provisioning.machines import NAMESPACE
from tests.search import by_hand, colleagues, copies, mishaps, truth
from tests.search.case import Faults
from tests.search.member_faults import FAULTS_AS_EVENTS, give_fault
from tests.search.runs import Source
from tests.search.scheduled_backup import run_scheduled_backup
from tests.sim.data import MemberData
from tests.sim.etcd import EtcdError
from tests.sim.faults import start_node_update
from tests.sim.files import DATA, LAYOUT, MANIFESTS, File
from tests.sim.jobs import HostLock
from tests.sim.machines import build_machine

REBOOT_SECONDS = 90.0
COLLEAGUES_RUN = "restore-of-ann"
DRAIN_SECONDS = 120.0
_SCRIPT_LINES = (
    "...stopping",
    "Waiting for container",
    "Moving etcd",
    "starting ",
    "Snapshot saved",
    "found latest",
)


class Scope(Enum):
    CLUSTER = auto()  # the event gets no host
    ONE_HOST = auto()
    ANY_HOSTS = auto()  # one, or all of them


@dataclass(frozen=True)
class Event:
    apply: Callable
    scope: Scope = Scope.CLUSTER
    weight: float = 1  # 0 if it happens only in a scene or a sweep
    is_possible: Callable = lambda world: True  # until it is, the event is put off
    disturbs: bool = True  # it affects the members or their objects
    needs_bmc: bool = False
    includes_off_hosts: bool = False
    may_last: bool = False  # it does not end by itself, and a step can cure it or do without its host


def apply_event(world, name, host_number=0, seconds=0):
    """Let an event happen. A fault ends after ``seconds``, or else with ``World.end_faults``."""
    event, cluster = EVENTS[name], world.cluster
    if not event.is_possible(world):
        return
    world.referee.note_progress()
    world.log(f"event: {name}" + (f" on masternode{host_number}" if host_number else ""))
    world.event_count, world.surprised_at = world.event_count + 1, cluster.now
    is_lasting = event.may_last and not seconds and world.user.faults is Faults.LASTING
    if event.disturbs:
        world.disturbed_at = cluster.now
    candidates = cluster.hosts.values() if event.includes_off_hosts else truth.list_live_hosts(cluster)
    hosts = [host for host in candidates if host_number in (0, host.number)]
    for arguments in [()] if event.scope is Scope.CLUSTER else zip(hosts):
        with world.referee.outages.watch_injection(arguments if event.disturbs else ()), suppress(EtcdError):
            if cure := event.apply(world, *arguments):
                (world.lasting_cures if is_lasting else world.cures).append(cure)
                if seconds:
                    world.call_later(seconds, partial(_end_fault, world, name, cure))
    world.referee.observe()


def _end_fault(world, name, cure):
    if cure in world.cures:
        world.log(f"end of: {name}")
        world.cures.remove(cure)
        world.surprised_at = world.cluster.now
        with world.referee.outages.watch_injection():
            cure()
        world.referee.observe()


def _set_fault(target, name, value):
    setattr(target, name, value)
    return partial(setattr, target, name, type(value)())


def _on_host(name, value):
    return lambda world, host: _set_fault(host, name, value)


def _on_api(name, value):
    return lambda world: _set_fault(world.cluster.api, name, value)


# -- Members and hosts


def _crash_member(world, host):
    line = "fatal error: runtime: out of memory"
    host.end_etcd(2, line)
    return _set_fault(host, "crash_lines", (line,))


def _damage_member(world, host):
    if host.data:
        host.data.damage = host.data.damage or "walpb: crc mismatch"  # a damaged database stays so
        host.end_etcd(2, host.data.damage)


def _freeze_member(world, host):
    return _set_fault(host.etcd, "stall", "frozen") if host.is_etcd_working else None


def _hang_for_clients(world, host):
    return _set_fault(host.etcd, "ignores_clients", True) if host.is_etcd_working else None


def _isolate_host(world, host):
    """It keeps running, but gives no sign of life."""
    cures = (_set_fault(host, "is_partitioned", True), _set_fault(host, "ssh_fault", "silent"))
    return lambda: [cure() for cure in cures]


def _rename_host(world, host):
    """To etcdtui, another machine seems to answer at its address."""
    host.hostname = "workernode1"
    return partial(setattr, host, "hostname", host.name)


def _let_clock_drift(world, host):
    cure = partial(vars(host).update, clock_offset=host.clock_offset, time_source=host.time_source)
    offset = world.random.choice((3.0, -3.0, 600.0, -600.0))
    host.clock_offset, host.time_source = offset, replace(host.time_source, offset=offset)
    return cure


def _power_off(world, host):
    host.power_off()
    return partial(by_hand.power_on, world, host)


def _reboot(world, host):
    cure = _power_off(world, host)
    world.call_later(REBOOT_SECONDS, partial(_end_fault, world, "host-reboots", cure))
    return cure


def _cut_power(world):
    """All hosts boot again by themselves, whatever their data."""
    hosts = truth.list_live_hosts(world.cluster)
    for host in hosts:
        host.power_off()

    def restore_power():
        for host in hosts:
            if host.power is PowerState.OFF:
                host.power_on()

    world.call_later(REBOOT_SECONDS, partial(_end_fault, world, "power-fails", restore_power))
    return restore_power


def _on_off_hosts(name, value):
    def apply(world):
        hosts = (host for host in world.cluster.hosts.values() if host.power is PowerState.OFF)
        cures = [_set_fault(host, name, value) for host in hosts]
        return lambda: [cure() for cure in cures]

    return apply


def _revive_members(world):
    for host in world.cluster.hosts.values():
        if host.power is PowerState.OFF:
            host.power_on()
        host.is_partitioned, host.crash_lines = False, ()
        if host.etcd and host.etcd.stall != "defragmenting":
            host.etcd.stall, host.etcd.attempt, host.etcd.ignores_clients = "", 0, False
        if host.kubelet != "active":
            host.start_kubelet()


def _elect_leader(world, host):
    if host.name in truth.list_serving_hosts(world.cluster):
        quorum = world.cluster.etcd.quorum
        quorum.leader_id = host.etcd.data.member_id
        quorum.commit(term=quorum.state.term + 1)


def _update_node(world, host):
    """The machine config operator drains and reboots the node once the guard's disruption budget allows."""
    cluster = world.cluster
    if not cluster.store.find(NODES, host.name) or truth.read_facts(cluster).updating:
        return None
    start_node_update(cluster, host.name)

    def reboot_when_allowed():
        if finish not in world.cures or not host.is_on:
            return
        others = truth.list_serving_hosts(cluster) - {host.name}
        if cluster.state and len(others) >= len(cluster.nodes.control_plane) - 1:
            apply_event(world, "host-reboots", host.number)
            world.call_later(REBOOT_SECONDS, partial(_end_fault, world, "node-updates", finish))
        else:
            world.call_later(DRAIN_SECONDS, reboot_when_allowed)

    def finish():
        done = {truth.UPDATE_STATE: "Done", "machineconfiguration.openshift.io/currentConfig": "new"}
        if not _can_write(world):
            world.call_later(DRAIN_SECONDS, finish)
        elif cluster.store.find(NODES, host.name):
            cluster.store.patch(NODES, host.name, {"metadata": {"annotations": done}})

    world.call_later(DRAIN_SECONDS, reboot_when_allowed)
    return finish


# -- Data


def commit_without(world, host):
    """The other voters have quorum for a moment. Return those that have applied the writes in that time."""
    cluster, state = world.cluster, world.referee.data.last_served
    voter_ids = {member.id for member in state.voters}
    others = [
        other
        for other in truth.list_live_hosts(cluster)
        if other is not host
        and other.data
        and other.data.member_id in voter_ids
        and other.data.state.origin == state.origin
        and not other.data.damage
        and MANIFESTS["etcd"] in other.files
    ]
    if cluster.state or 2 * len(others) <= len(voter_ids):
        return []
    state = max((other.data.latest_state for other in others), key=lambda state: state.index)
    count = world.random.randint(1, 20)
    state = replace(state, term=state.term + 1, index=state.index + count, revision=state.revision + count)
    # A follower acknowledges a write before it applies it, and a database is written later still.
    applying = world.random.sample(others, world.random.randint(0, len(others)))
    for other in others:
        other.data.logged = state
    for other in applying:
        other.data.state = state
    world.referee.data.note_commit(state)
    return applying


def _commit_on_others(world, *, then_fail=False):
    """Mostly, the host that is left out is the one on which a restore is about to run."""
    hosts = world.cluster.hosts
    planned = [
        run.procedure.decision.recovery.host
        for run in world.runs.values()
        if run.source in (Source.SURVIVOR, Source.BACKUP)
    ]
    name = planned[-1] if planned and world.random.random() < 0.8 else world.random.choice(list(hosts))
    applying = commit_without(world, hosts[name])
    cures = [_set_fault(other, "has_read_errors", True) for other in applying if then_fail]
    return lambda: [cure() for cure in cures]


def _commit_on_survivor(world):
    """The member from which a restore is about to continue applies writes that nobody else has kept."""
    for run in world.runs.values():
        host = (
            world.cluster.hosts[run.procedure.decision.recovery.host]
            if run.source is Source.SURVIVOR
            else None
        )
        if host and host.is_etcd_running and not world.cluster.state and not run.restored:
            state = host.data and host.data.latest_state
            if state and state.origin == run.replaced_origin and _is_newest(world, state):
                host.data.state = replace(state, index=state.index + 1, revision=state.revision + 1)


def _is_newest(world, state):
    return all(copy.data.latest_state.index <= state.index for copy in copies.list_databases(world.cluster))


def _raise_alarm(kind, world, host):
    cluster = world.cluster
    if host.name not in truth.list_serving_hosts(cluster):
        return None
    cluster.raise_alarm(kind, host.name)
    alarm = cluster.state.alarms[-1]

    def disarm():
        for copy in copies.list_databases(cluster):
            copy.data.state = replace(copy.state, alarms=tuple(a for a in copy.state.alarms if a != alarm))

    return disarm


def _fail_script(outcome, world):
    failures, line = world.cluster.script_failures, world.random.choice(_SCRIPT_LINES)
    world.log(f"a script will fail at “{line}”")
    failures[line] = outcome
    return partial(failures.pop, line, None)


# -- Files


def _rewrite_snapshot(world, copy, change):
    world.damaged_paths.add(copy.path)
    if copy.host:
        files = world.cluster.hosts[copy.host].files
        files[copy.path] = replace(files[copy.path], content=change(files[copy.path].content))
    else:
        Path(copy.path).write_bytes(change(Path(copy.path).read_bytes()))


def truncate_newest_backup(world):
    """Unlike rot, this shows in a listing."""
    snapshots = copies.list_snapshots(world.cluster, world.directory)
    newest = max(Path(copy.path).name for copy in snapshots)
    for copy in snapshots:
        if copy.path.endswith(newest):
            _rewrite_snapshot(world, copy, lambda content: content[: copies.TRUNCATED_BYTES])


def _damage_backups(world):
    world.referee.note_deletion()
    for copy in copies.list_snapshots(world.cluster, world.directory):
        if "/restore-" not in copy.path:  # a restore has only just written and verified that
            _rewrite_snapshot(world, copy, lambda content: content[:12300] + b"rotten" + content[12306:])


def _delete_old_data(world, host):
    world.referee.note_deletion()
    for path, entry in list(host.files.items()):
        if isinstance(entry, MemberData) and path != DATA:
            host.files.remove(path)


def _delete_host_backups(world, host):
    world.referee.note_deletion()
    host.files.remove(LAYOUT.backups)


def _delete_local_backups(world):
    world.referee.note_deletion()
    shutil.rmtree(world.directory / "backups", ignore_errors=True)


def _free_disk_space(world, host):
    _delete_old_data(world, host)
    _delete_host_backups(world, host)
    for path, entry in list(host.files.items()):
        if isinstance(entry, File) and "/snapshot_" in path:
            host.files.remove(path)


def _delete_all_backups(world):
    _delete_local_backups(world)
    for host in world.cluster.hosts.values():
        _delete_host_backups(world, host)


def _delete_backups_during_removal(world):
    """The next removal of a file on a host is slow, and somebody deletes the backups in that time."""
    cluster, first = world.cluster, len(world.cluster.changes)

    def delete_once():
        if any(change[1] == "rm" for change in cluster.changes[first:]):
            cluster.observers.remove(delete_once)
            apply_event(world, "all-backups-deleted")
            cluster.scheduler.wait(10)

    cluster.observers.append(delete_once)


# -- Colleagues


def _repair_by_hand(world):
    _revive_members(world)
    by_hand.move_files_back(world)


def _take_locks(world):
    hosts, now = truth.list_live_hosts(world.cluster), int(world.cluster.now)
    for host in hosts:
        host.lock = HostLock(COLLEAGUES_RUN, now, now)

    def release():
        for host in hosts:
            if host.lock and host.lock.run == COLLEAGUES_RUN:
                host.lock = None

    return release


def _take_locks_during_outage(world):
    """The locks of a live run go stale only while it cannot reach the hosts."""
    cures = [_set_fault(host, "ssh_fault", "silent") for host in world.cluster.hosts.values()]
    cures.append(_take_locks(world))
    return lambda: [cure() for cure in cures]


def _has_api(world):
    return world.cluster.state and world.cluster.api.is_up


def _can_write(world):
    return _has_api(world) and not world.cluster.state.alarms


def _can_update_node(world):
    """The nodes of a pool are updated by its operator."""
    return _can_write(world) and not world.cluster.machine_config.has_pool


def _is_cloud(world):
    return _has_api(world) and not world.cluster.metal.servers


def _lacks_machine(world):
    return _is_cloud(world) and 0 < len(world.cluster.live_machines) < world.size


def _create_machine(world):
    cluster = world.cluster
    cluster.store.create(MACHINES, build_machine(f"prod-master-{cluster.process.make_token(2)}-by-hand"))


def _activate_machine_set(world):
    store = world.cluster.store
    if store.list(MACHINES) and not store.list(MACHINE_SETS) and world.size != 4:  # no set has four
        machine_set.create_machine_set(store, NAMESPACE, world.size)


def _delete_dead_machines(world):
    cluster = world.cluster
    for host in cluster.hosts.values():
        if not host.is_on and (machine := cluster.machines.find_machine(host)):
            cluster.delete_object(MACHINES, machine["metadata"]["name"])


def _delete_dead_nodes(world):
    for host in world.cluster.hosts.values():
        if not host.is_on:
            world.cluster.delete_object(NODES, host.name)


def _remove_failed_member(world):
    if failed := by_hand.list_failed_members(world.cluster):
        world.cluster.etcd.quorum.remove_member(failed[0].id)


def _remove_newest_voter(world):
    """A colleague takes back the member that has joined last."""
    quorum = world.cluster.etcd.quorum
    host = world.cluster.hosts[quorum.state.voters[-1].name]
    quorum.remove_member(quorum.state.voters[-1].id)
    host.power_off(PowerState.DESTROYED)


def _has_extra_voter(world):
    return len(truth.list_serving_hosts(world.cluster)) > world.size


def _add_learner(world):
    if quorum := world.cluster.etcd.quorum:
        peer_url = world.cluster.naming.make_url(by_hand.STRANGE_HOST, 2380)
        quorum.add_member(world.cluster.etcd.make_member_id(), peer_url, learner=True)


def _join_between_outages(world):
    _revive_members(world)
    mishaps.let_member_join(world)
    world.cluster.advance(60)
    for number in range(2, world.size + 1):
        apply_event(world, "member-freezes", number)


def _disable_guard(world):
    world.cluster.set_quorum_guard(off=True)
    world.has_foreign_override = True


def _update_despite_pause(world):
    world.cluster.start_pool_update()
    world.cluster.set_pool_paused(paused=False)


def _force_rollout(world):
    """A colleague gets a revision past the quorum guard, and turns that on again."""
    cluster = world.cluster
    cluster.set_quorum_guard(off=True)
    by_hand.redeploy(cluster, ETCDS)
    cluster.advance(3 * cluster.step_seconds)
    cluster.set_quorum_guard(off=False)


# -- Bare metal


def _add_waiting_worker(world):
    world.cluster.metal.add_waiting_worker(f"prod-worker-{world.event_count}")


def _add_spare_host(world):
    number = by_hand.find_free_number(world.cluster)
    world.cluster.metal.add_spare_host(f"spare-{number}", world.cluster.naming.name_node(number))


def _on_servers(name):
    def apply(world):
        cures = [
            _set_fault(server, name, True)
            for server in world.cluster.metal.servers.values()
            if not getattr(server, name)
        ]
        return lambda: [cure() for cure in cures]

    return apply


def _delete_dead_host_objects(world):
    cluster = world.cluster
    for name, host_object in cluster.store.get_all(BARE_METAL_HOSTS).items():
        server = truth.find_server(cluster, host_object)
        if server and server.host and not server.is_on:
            cluster.delete_object(BARE_METAL_HOSTS, name)


_harmless = partial(Event, disturbs=False)
_lasting = partial(Event, may_last=True)
_bare_metal = partial(_harmless, weight=3, needs_bmc=True)
EVENTS = {
    "nothing": _harmless(lambda world: None, weight=3),  # for a kill alone
    "member-crashes": _lasting(_crash_member, Scope.ONE_HOST, 2),
    "member-damaged": Event(_damage_member, Scope.ONE_HOST),
    "member-freezes": _lasting(_freeze_member, Scope.ONE_HOST),
    "member-partitioned": Event(_on_host("is_partitioned", True), Scope.ONE_HOST),
    "member-hangs-but-votes": _lasting(_hang_for_clients, Scope.ONE_HOST),
    **{
        f"fault-{name.replace(' ', '-')}": _lasting(partial(give_fault, name), Scope.ONE_HOST, 0.4)
        for name in FAULTS_AS_EVENTS
    },
    "others-commit": Event(_commit_on_others),
    "others-commit-and-fail": Event(partial(_commit_on_others, then_fail=True)),
    "survivor-applies": Event(_commit_on_survivor, weight=0.2),
    "read-errors": _harmless(_on_host("has_read_errors", True), Scope.ANY_HOSTS, may_last=True),
    "alarm-corrupt": Event(partial(_raise_alarm, "CORRUPT"), Scope.ONE_HOST),
    "alarm-nospace": Event(partial(_raise_alarm, "NOSPACE"), Scope.ONE_HOST),
    "script-fails": _harmless(partial(_fail_script, "Input/output error")),
    "script-hangs": _harmless(partial(_fail_script, "hang"), weight=0.5),
    "node-updates": Event(_update_node, Scope.ONE_HOST, 2, _can_update_node),
    "host-isolated": Event(_isolate_host, Scope.ONE_HOST),
    "members-return": Event(_revive_members, weight=3),
    "leader-changes": _harmless(_elect_leader, Scope.ONE_HOST),
    "host-off": _lasting(_power_off, Scope.ONE_HOST, 2),
    "host-reboots": Event(_reboot, Scope.ONE_HOST, 2),
    "power-fails": Event(_cut_power, weight=2),
    "ssh-hangs": _harmless(_on_host("ssh_fault", "silent"), Scope.ANY_HOSTS),
    "ssh-refused": _harmless(_on_host("ssh_fault", "refused"), Scope.ANY_HOSTS),
    "ssh-login-refused": _harmless(_on_host("ssh_fault", "login"), Scope.ANY_HOSTS),
    "host-renamed": _harmless(_rename_host, Scope.ONE_HOST, 0.5),
    "command-dropped": _harmless(_on_host("lost_requests", 1), Scope.ANY_HOSTS),
    "command-reply-lost": _harmless(_on_host("lost_responses", 1), Scope.ANY_HOSTS, 2),
    "api-refused": _harmless(_on_api("is_unreachable", True)),
    "api-hangs": _harmless(_on_api("is_hanging", True)),
    "api-request-dropped": _harmless(_on_api("lost_requests", 2)),
    "api-reply-lost": _harmless(_on_api("lost_responses", 1)),
    "rollout-starts": Event(
        lambda world: by_hand.redeploy(world.cluster, ETCDS), weight=2, is_possible=_has_api
    ),
    "old-data-deleted": Event(_delete_old_data, Scope.ANY_HOSTS, 2),
    "host-backups-deleted": _harmless(_delete_host_backups, Scope.ANY_HOSTS),
    "local-backups-deleted": _harmless(_delete_local_backups),
    "all-backups-deleted": _harmless(_delete_all_backups),
    "backups-damaged": _harmless(_damage_backups),
    "disk-space-freed": Event(_free_disk_space, Scope.ANY_HOSTS, 2),
    "repaired-by-hand": Event(_repair_by_hand, weight=3),
    "restored-by-hand": Event(
        colleagues.restore_by_hand, Scope.ONE_HOST, 0.5, colleagues.can_restore_by_hand
    ),
    "second-etcdtui": Event(colleagues.start_second_etcdtui),
    "timer-backs-up": _harmless(partial(run_scheduled_backup, is_on_same_machine=False)),
    "own-timer-backs-up": _harmless(partial(run_scheduled_backup, is_on_same_machine=True)),
    "locks-taken": _harmless(_take_locks),
    "locks-taken-during-outage": _harmless(_take_locks_during_outage, weight=2),
    "machine-created": Event(_create_machine, weight=2, is_possible=_lacks_machine),
    "machine-set-activated": Event(_activate_machine_set, is_possible=_is_cloud),
    "machines-deleted": Event(_delete_dead_machines, is_possible=_has_api),
    "nodes-deleted": Event(_delete_dead_nodes, is_possible=_has_api),
    "member-removed": Event(_remove_failed_member),
    "successor-removed": Event(_remove_newest_voter, is_possible=_has_extra_voter),
    "voter-removed": Event(
        _remove_newest_voter,
        weight=0.5,
        is_possible=lambda world: truth.has_all_voters(world.cluster, world.size),
    ),
    "guard-turned-off": Event(_disable_guard, is_possible=_can_write),
    "learner-added": Event(_add_learner),
    "guard-turned-on": Event(lambda world: world.cluster.set_quorum_guard(off=False), is_possible=_has_api),
    "worker-waits": _bare_metal(_add_waiting_worker, weight=6, is_possible=_has_api),
    "spare-registered": _bare_metal(_add_spare_host, weight=6, is_possible=_has_api),
    "bmcs-die": _bare_metal(_on_servers("is_bmc_dead")),
    "inspection-fails": _bare_metal(_on_servers("fails_inspection")),
    "installation-fails": _bare_metal(_on_servers("fails_installation")),
    "metal3-stops": _bare_metal(lambda world: _set_fault(world.cluster.metal, "is_operator_down", True)),
    "host-objects-deleted": _bare_metal(_delete_dead_host_objects, is_possible=_has_api, disturbs=True),
    "backup-directory-lost": _harmless(mishaps.lose_backup_directory, weight=0),
    "off-hosts-unknown": _harmless(_on_off_hosts("ssh_fault", "unknown key"), weight=0),
    "off-hosts-refuse-key": _harmless(_on_off_hosts("ssh_fault", "login"), weight=0),
    "off-hosts-boot-slowly": _harmless(_on_off_hosts("nologin_seconds", 8.0), weight=0),
    "revisions-pruned": Event(mishaps.prune_revisions, Scope.ONE_HOST, 0),
    "backups-deleted-meanwhile": _harmless(_delete_backups_during_removal, weight=0),
    "member-keeps-restarting": Event(mishaps.keep_member_restarting, Scope.ONE_HOST, 0),
    "other-api-servers-crash": _harmless(
        mishaps.crash_other_api_servers, Scope.ONE_HOST, 0, lambda world: world.uses_ssh
    ),
    "member-added-again": Event(mishaps.add_member_again, Scope.ONE_HOST, 0, includes_off_hosts=True),
    "member-rebuilt": Event(mishaps.rebuild_member, Scope.ONE_HOST, 0, _has_api),
    "other-data-copied": Event(mishaps.copy_other_data, Scope.ANY_HOSTS, 0),
    "member-joins": Event(mishaps.let_member_join, weight=0, is_possible=_is_cloud),
    "member-joins-between-outages": Event(_join_between_outages, weight=0),
    "drain-skipped": _harmless(mishaps.skip_drain, weight=0, is_possible=_can_write),
    "failed-machine-created": Event(mishaps.create_failed_machine, weight=0, is_possible=_lacks_machine),
    "unused-secrets-deleted": _bare_metal(mishaps.delete_unused_secrets, weight=0, is_possible=_can_write),
    "rollout-forced": Event(_force_rollout, weight=0, is_possible=_can_write),
    "pool-updates": Event(lambda world: world.cluster.start_pool_update(), weight=0, is_possible=_can_write),
    "pool-resumed": Event(_update_despite_pause, weight=0, is_possible=_can_write),
    "promotion-delayed": Event(
        lambda world: _set_fault(world.cluster.operators, "is_promotion_delayed", True), weight=0
    ),
    "clock-drifts": _lasting(_let_clock_drift, Scope.ONE_HOST, 0),
}
