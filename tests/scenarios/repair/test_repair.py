"""The repair of a member is chosen by its cause, and refused if it would do more harm than good."""

from dataclasses import replace
from functools import cache
from itertools import cycle

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import SECRETS
from etcdtui.model.cluster.platform import TimeSource
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.membership.members import Member
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.openshift.operators import list_node_secret_names
from etcdtui.procedures.engine.conditions import CheckState, get_check_state
from etcdtui.procedures.repair import member_checks, start_steps
from etcdtui.procedures.repair.member_checks import check_can_stop_etcd
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.restore.surveying.databases import read_database
from etcdtui.procedures.states import Ending, GateKind, StepState
from tests.live.repair_runs import is_temporary
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.console import YesFlag
from tests.sim.faults import MEMBER_FAULTS, inject, start_node_deletion, start_node_update, start_rollout
from tests.sim.files import LAYOUT, MANIFESTS, File, Manifest
from tests.sim.jobs import HostLock
from tests.sim.sweeps import MORE_SEEDS, complete_with_kills
from tests.sim.user import User
from tests.support.ordering import assert_in_order
from tests.support.procedures.replacements import watch_quorum
from tests.support.procedures.step_checks import find_step_refusals
from tests.support.tiers import parametrize_by_tier

ALL_NODES = [NODE_1, NODE_2, NODE_3]
REQUEST = RepairRequest(0xA3)
OLD_DATA = f"{LAYOUT.data}-replaced-x"
START_KUBELET = [(NODE_3, "systemctl", "start", "kubelet.service")]
GUARD_PATCH = ("API", "patch", "cluster")
DELETE_SECRETS = [("API", "delete", f"etcd-{kind}-{NODE_3}") for kind in ("serving", "serving-metrics")]
# For each fault of masternode3: the step that repairs it, and the changes that the run needs.
REPAIRS = {
    "stopped": ("start", START_KUBELET),
    "kubelet": ("start", START_KUBELET),
    "frozen": ("end", [(NODE_3, "crictl", "stop")]),
    "hung": ("end", [(NODE_3, "crictl", "stop")]),
    "manifest": ("manifest", [(NODE_3, "cp", "/root/etcd-pod.yaml", MANIFESTS["etcd"])]),
    "clock": ("clock", [(NODE_3, "chronyc", "makestep")]),
    "chrony": ("clock", [(NODE_3, "systemctl", "restart", "chronyd.service")]),
    "disk full": ("remove", [(NODE_3, "rm", OLD_DATA)]),
    "disk almost full": ("remove", [(NODE_3, "rm", OLD_DATA)]),
    "expiring": ("secrets", DELETE_SECRETS[:1]),
    **dict.fromkeys(
        ("expired", "untrusted", "wrong name"), ("secrets", [GUARD_PATCH, *DELETE_SECRETS, GUARD_PATCH])
    ),
}
QUORUM_RISKS = {"hung", "expiring", "expired", "untrusted", "wrong name"}
VARIANTS = ("disk almost full", "expiring", "untrusted", "wrong name")  # of another fault's run
ci, last_tier = pytest.mark.tier("ci"), pytest.mark.tier("all")


@cache
def with_fault(fault):
    def prepare(cluster, etcdtui):
        cluster.hosts[NODE_3].files[OLD_DATA] = File(b"old")
        cluster.put("/kept")
        inject(cluster, fault, NODE_3)

    return prepare


@pytest.fixture
def broken(simulate):
    """Return a cluster in which masternode3 has a fault, and an etcdtui."""

    def start(fault, **options):
        cluster, etcdtui = simulate(with_fault(fault), **options)
        if fault == "hung":  # only time tells it from a member that is shutting down
            etcdtui.wait(40)
        return cluster, etcdtui

    return start


def refuse_plan(etcdtui, request=REQUEST):
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(request)
    return refusal.value


def fail_second_member(cluster, third_fault):
    """Beside a hung member, it must still vote. Otherwise there is no quorum left to protect."""
    inject(cluster, "untrusted" if third_fault == "hung" else "stopped", NODE_2, settle_seconds=1)


def free_disk(cluster):
    host = cluster.hosts[NODE_3]
    host.disk = replace(host.disk, free=host.disk.total // 2)


def free_disk_with_old_data(cluster):
    cluster.observers.append(lambda: OLD_DATA in cluster.hosts[NODE_3].files or free_disk(cluster))


def list_refusals(plan, etcdtui):
    etcdtui.wait(0)
    step = next(step for step in plan.steps if step.changes)
    return {result.code for result in find_step_refusals(plan, step.key, etcdtui.monitor).values()}


def assert_repaired(cluster, etcdtui, fault):
    needed = REPAIRS[fault][1]
    assert_in_order(cluster.changes, *needed)
    assert all(change in needed or change[:2] == ("API", "patch") for change in cluster.changes)
    assert cluster.voting_hosts == ALL_NODES and "/kept" in cluster.state.keys
    assert not (cluster.is_guard_off or cluster.lock_holders or etcdtui.operations.list_guard_reminders())
    etcdtui.kill()  # a new process does not remember the member's outages
    etcdtui.start()
    assert refuse_plan(etcdtui).code is Refusal.NOTHING_TO_DO


def test_every_repairable_cause_is_tested():
    causes = {MEMBER_FAULTS[fault].cause for fault in REPAIRS}
    assert causes == {cause for cause in Cause if cause.info.repair} - {Cause.QUOTA}


@pytest.mark.parametrize(
    ("fault", "version"),
    [
        *((fault, "3.5.14") for fault in REPAIRS if fault not in VARIANTS),
        *(pytest.param(fault, "3.5.14", marks=ci) for fault in VARIANTS),
        *(pytest.param(fault, old, marks=last_tier) for fault in REPAIRS for old in ("3.4.14", "3.5.1")),
    ],
)
def test_member_is_repaired_in_place_with_the_command_for_its_cause(broken, fault, version):
    cluster, etcdtui = broken(fault)
    cluster.etcd.version = version
    free_disk_with_old_data(cluster)
    plan = etcdtui.plan(REQUEST)
    assert plan.decision.cause is MEMBER_FAULTS[fault].cause and plan.needs_locks
    etcdtui.complete(plan)
    assert (REPAIRS[fault][0], StepState.DONE) in etcdtui.user.states
    assert etcdtui.user.messages["follow"].startswith(f"{NODE_3} is healthy")
    assert_repaired(cluster, etcdtui, fault)


@pytest.mark.parametrize(
    ("fault", "seed"),
    [
        ("frozen", 0),
        *(
            pytest.param(fault, 0, marks=ci)
            for fault in ("manifest", "hung", "disk full", "clock", "expired")
        ),
        *(pytest.param(fault, seed, marks=last_tier) for fault, seed in zip(cycle(REPAIRS), MORE_SEEDS)),
    ],
)
def test_repair_killed_at_every_step_makes_each_change_once(broken, fault, seed):
    cluster, etcdtui = broken(fault, seed=seed)
    free_disk_with_old_data(cluster)

    def check_reminder():
        assert not cluster.is_guard_off or etcdtui.operations.list_guard_reminders()

    assert REPAIRS[fault][0] in complete_with_kills(etcdtui, etcdtui.plan(REQUEST), User, check_reminder)
    assert_repaired(cluster, etcdtui, fault)


@pytest.mark.parametrize("is_killed", [False, pytest.param(True, marks=ci)])
def test_healthy_member_on_a_node_without_a_certificate_gets_its_requests_approved(simulate, is_killed):
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_3].kubelet_certificates.clear()
    etcdtui.wait(60)
    plan = etcdtui.plan(REQUEST)
    if is_killed:
        assert "approve" in complete_with_kills(etcdtui, plan, User)
    else:
        etcdtui.complete(plan)
    assert len(cluster.changes) == len(cluster.list_changes("API", "put")) == 2
    assert etcdtui.wait(10).api.value.find_node(NODE_3).ready


def test_kubelet_in_an_unknown_state_is_restarted(broken):
    """Starting it would do nothing if it is already running."""
    cluster, etcdtui = broken("stopped")
    cluster.hosts[NODE_3].kubelet = ""
    assert etcdtui.plan(REQUEST).steps[0].argv == ("sudo", "-n", "systemctl", "restart", "kubelet.service")


def test_frozen_container_is_stopped_without_a_grace_period(broken):
    cluster, etcdtui = broken("frozen")
    container = cluster.hosts[NODE_3].etcd.id[:13]
    assert etcdtui.plan(REQUEST).steps[0].argv[2:] == (
        "crictl",
        "--timeout=10s",
        "stop",
        "--timeout=1",
        container,
    )


def test_repair_finds_the_node_although_a_former_member_has_the_same_name(broken):
    cluster, etcdtui = broken("frozen")
    first, second, third = cluster.state.members
    former = Member(0xA9, NODE_3, ("https://192.168.50.18:2380",), ("https://192.168.50.18:2379",))
    cluster.etcd.quorum.commit(members=(first, second, former, third))
    decision = etcdtui.plan(REQUEST).decision
    assert (decision.name, decision.host) == (NODE_3, NODE_3)


@pytest.mark.parametrize(("others", "gate"), [((), GateKind.CONFIRM), ((NODE_1, NODE_2), GateKind.PHRASE)])
def test_restoring_a_manifest_without_quorum_requires_a_typed_phrase(broken, others, gate):
    """Someone may be restoring the cluster, in which case the old member must stay off."""
    cluster, etcdtui = broken("manifest")
    inject(cluster, "stopped", *others, settle_seconds=1)
    assert etcdtui.plan(REQUEST).steps[0].gate.kind is gate


# -- Refused plans


def test_healthy_member_is_not_restarted_while_another_is_down(broken):
    refusal = refuse_plan(broken("stopped")[1], RepairRequest(0xA2))
    assert refusal.code is Refusal.NOTHING_TO_DO and "no repair is needed" in refusal.message


def test_crash_loop_with_an_unknown_cause_is_not_repaired(broken):
    refusal = refuse_plan(broken("panic")[1])
    assert refusal.code is Refusal.NO_REPAIR
    assert "cause unknown" in refusal.message and "only as a last resort" in refusal.hint


def test_repair_is_refused_in_read_only_mode(broken):
    assert refuse_plan(broken("stopped", read_only=True)[1]).code is Refusal.READ_ONLY


@pytest.mark.parametrize("fault", REPAIRS)
def test_only_repairs_that_risk_quorum_are_refused_while_another_member_is_down(broken, fault):
    """Starting etcd, setting the clock and freeing space cost no vote, and a frozen process has none."""
    cluster, etcdtui = broken(fault)
    fail_second_member(cluster, fault)
    if fault in QUORUM_RISKS:
        refusal = refuse_plan(etcdtui)
        assert refusal.code is Refusal.MEMBER_UNHEALTHY and f"while {NODE_2}" in refusal.message
        assert refusal.next_step is not None
    else:
        assert etcdtui.plan(REQUEST).decision.cause is MEMBER_FAULTS[fault].cause


def test_hung_container_is_not_stopped_if_quorum_may_depend_on_it(broken):
    cluster, etcdtui = broken("hung")
    fail_second_member(cluster, "hung")
    verdict = check_can_stop_etcd(etcdtui.wait(1), 0xA3, Cause.HUNG)
    assert verdict.code is Refusal.QUORUM_AT_RISK and f"{NODE_2} fails the TLS handshake" in verdict.reason


@parametrize_by_tier(
    "fault", [name for name in REPAIRS if has_trait(MEMBER_FAULTS[name].cause, Trait.NEEDS_SSH)], quick=[0]
)
def test_repair_that_needs_ssh_is_refused_on_a_host_reached_through_the_api(broken, monkeypatch, fault):
    probe = broken(fault)[1].monitor.probe_member(0xA3, None)  # the API alone does not reveal all causes
    _, etcdtui = broken(fault, ssh=False)
    monkeypatch.setattr(etcdtui.monitor, "probe_member", lambda *_: probe)
    assert refuse_plan(etcdtui).code is Refusal.NEEDS_SSH


@pytest.mark.parametrize(
    ("offset", "source"),
    [
        (0, TimeSource(disabled=True)),
        (90, TimeSource(disabled=True)),
        (90, TimeSource(alternative_source="PTP")),
    ],
)
def test_chronyd_is_not_started_where_it_is_disabled_or_ptp_runs(simulate, offset, source):
    cluster, etcdtui = simulate()
    vars(cluster.hosts[NODE_3]).update(clock_offset=offset, time_source=source)
    assert refuse_plan(etcdtui).code is Refusal.NO_TIME_SERVER


def change_inspection(monkeypatch, etcdtui, change):
    probe = etcdtui.monitor.probe_member(0xA3, None)
    monkeypatch.setattr(
        etcdtui.monitor, "probe_member", lambda *_: replace(probe, own_host=change(probe.own_host))
    )


def overload(inspection):
    return replace(inspection, load=9.0)


def set_process_state(state):
    return lambda host: replace(host, containers=(replace(host.containers[0], process_state=state),))


@pytest.mark.parametrize(("fault", "is_overloaded"), [("hung", True), ("wal", False), ("none", False)])
def test_live_tests_retry_a_refused_repair_only_if_the_host_is_overloaded(
    broken, monkeypatch, fault, is_overloaded
):
    _, etcdtui = broken(fault)
    if is_overloaded:
        change_inspection(monkeypatch, etcdtui, overload)
    assert is_temporary(refuse_plan(etcdtui)) is is_overloaded


# -- Changes after planning


@pytest.mark.parametrize(
    ("change", "allowed"),
    [
        pytest.param(set_process_state("T"), True, id="suspended"),
        pytest.param(set_process_state("S"), True, id="hangs"),
        pytest.param(overload, False, id="overloaded"),
        pytest.param(set_process_state("D"), False, id="disk hangs"),
        pytest.param(lambda host: replace(host, has_host_access=False), False, id="only the pod is read"),
        pytest.param(lambda host: None, False, id="nothing is read"),
    ],
)
def test_unresponsive_container_is_stopped_only_if_its_host_confirms_the_hang(
    broken, monkeypatch, change, allowed
):
    _, etcdtui = broken("hung")
    with monkeypatch.context() as planning:
        change_inspection(planning, etcdtui, lambda host: replace(overload(host), has_host_access=False))
        plan = etcdtui.plan(REQUEST)
    change_inspection(monkeypatch, etcdtui, change)
    assert list_refusals(plan, etcdtui) == (set() if allowed else {Refusal.STATE_CHANGED})


@parametrize_by_tier("fault", REPAIRS, quick=[0, 4])
def test_repair_changes_nothing_once_the_cause_is_gone(broken, simulate, fault):
    plan = broken(fault)[1].plan(REQUEST)
    cluster, etcdtui = simulate(with_fault("none"))  # it has the same secrets and containers
    finished = etcdtui.run(plan)
    assert cluster.changes == []
    if fault in QUORUM_RISKS | {"frozen"}:
        assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.STATE_CHANGED)
        assert "no repair is needed" in finished.message
    else:  # these find their goal reached
        assert finished.ending is Ending.DONE and list_refusals(plan, etcdtui) == {Refusal.STATE_CHANGED}


def test_repair_is_refused_if_the_cause_has_changed(broken):
    cluster, etcdtui = broken("frozen")
    plan = etcdtui.plan(REQUEST)
    inject(cluster, "stopped", NODE_3, settle_seconds=10)
    finished = etcdtui.run(plan)
    assert (finished.code, cluster.changes) == (Refusal.STATE_CHANGED, [])
    assert "The cause has changed" in finished.message


def test_repair_is_refused_and_names_the_holder_while_another_user_has_the_lock(broken):
    cluster, etcdtui = broken("frozen")
    plan = etcdtui.plan(REQUEST)
    cluster.hosts[NODE_2].lock = HostLock("restore-of-ann", int(cluster.now), int(cluster.now))
    finished = etcdtui.run(plan, YesFlag(plan))
    assert (finished.ending, finished.code, cluster.changes) == (Ending.REFUSED, Refusal.LOCKED, [])
    assert "ann@desk" in etcdtui.user.last_line


@pytest.mark.tier("ci")
def test_certificate_is_not_renewed_if_another_member_failed_during_an_api_outage(broken):
    cluster, etcdtui = broken("expiring")

    def start_outage():
        cluster.api.lost_requests = 3 * 4  # three attempts, each with the login and on every host
        inject(cluster, "stopped", NODE_2, settle_seconds=0)

    finished = etcdtui.run(etcdtui.plan(REQUEST), User().at("secrets", StepState.RUNNING, start_outage))
    assert (finished.ending, cluster.changes) == (Ending.STOPPED, [])
    assert f"{NODE_2} is down" in finished.message


# -- Updates, deletions and rollouts that may never end


@parametrize_by_tier("fault", ["stopped", "hung", "manifest", "expired", "clock"], quick=[0])
@pytest.mark.parametrize(
    ("disturb", "code"),
    [(start_node_update, Refusal.UPDATE_RUNNING), (start_node_deletion, Refusal.NODE_DELETING)],
)
def test_repair_on_a_node_that_is_being_updated_or_deleted_requires_a_typed_phrase(
    broken, fault, disturb, code
):
    cluster, etcdtui = broken(fault)
    cluster.advance(600)  # longer than a reboot would explain
    disturb(cluster, NODE_3)
    plan = etcdtui.plan(REQUEST)
    first = plan.steps[0]
    assert (first.key, first.gate.kind, first.skippable) == (
        f"accept {code} {NODE_3}",
        GateKind.PHRASE,
        False,
    )
    assert not list_refusals(plan, etcdtui)
    if fault in QUORUM_RISKS:  # accepting the risk does not bypass the quorum check
        inject(cluster, "untrusted", NODE_2, settle_seconds=1)
        assert Refusal.QUORUM_AT_RISK in list_refusals(plan, etcdtui)


def test_repair_during_a_stuck_update_is_confirmed_by_a_user_but_not_by_the_yes_flag(broken):
    cluster, etcdtui = broken("stopped")
    cluster.advance(600)
    start_node_update(cluster, NODE_3)
    plan = etcdtui.plan(REQUEST)
    assert (etcdtui.run(plan, YesFlag(plan)).ending, cluster.changes) == (Ending.CANCELLED, [])
    assert "This needs your decision" in etcdtui.user.last_line
    etcdtui.complete(etcdtui.plan(REQUEST))
    assert cluster.changes == START_KUBELET


def test_freeing_disk_space_during_a_node_update_requires_no_typed_phrase(broken):
    cluster, etcdtui = broken("disk full")
    start_node_update(cluster, NODE_3)
    plan = etcdtui.plan(REQUEST)
    assert not plan.decision.accept and not list_refusals(plan, etcdtui)


@pytest.mark.parametrize("are_secrets_deleted", [False, True])
def test_certificate_renewal_during_a_rollout_is_refused_and_names_the_node(broken, are_secrets_deleted):
    cluster, etcdtui = broken("expiring", release="4.19")
    plan = etcdtui.plan(REQUEST)
    start_rollout(cluster)
    assert (etcdtui.run(plan).code, cluster.changes) == (Refusal.ROLLOUT_RUNNING, [])
    for name in list_node_secret_names(NODE_3) if are_secrets_deleted else ():
        cluster.store.delete(SECRETS, name)
    refusal = refuse_plan(etcdtui)
    assert refusal.code is Refusal.ROLLOUT_RUNNING and NODE_1 in refusal.message


def test_certificate_renewal_during_a_rollout_is_allowed_before_openshift_4_17(broken):
    cluster, etcdtui = broken("expiring", release="4.16")
    start_rollout(cluster)
    assert etcdtui.plan(REQUEST).decision.secrets


@ci
def test_certificate_renewal_on_the_newest_release_completes_after_a_rollout(broken):
    cluster, etcdtui = broken("expiring", release="newest")
    start_rollout(cluster)
    cluster.advance_until(lambda: cluster.operators.rollout.is_done)
    etcdtui.wait(60)
    etcdtui.complete(etcdtui.plan(REQUEST))
    assert_repaired(cluster, etcdtui, "expiring")


def test_manifest_is_not_returned_if_its_revision_is_pruned(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "manifest", NODE_3)
    files = cluster.hosts[NODE_3].files
    files["/root/etcd-pod.yaml"] = Manifest(7)
    files.remove(f"{LAYOUT.resources}/etcd-pod-7")
    etcdtui.wait(60)
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(RepairRequest(0xA3))
    assert refusal.value.code is Refusal.NO_REPAIR and "oc patch etcd cluster" in refusal.value.hint


def test_hung_member_is_not_stopped_while_the_state_of_the_others_is_unknown(simulate):
    view = replace(simulate()[1].monitor.view(), endpoints=())
    assert get_check_state(check_can_stop_etcd(view, 0xA3, Cause.HUNG)) is CheckState.UNKNOWN


def stop_kubelet_without_manifest(cluster, etcdtui):
    inject(cluster, "kubelet", NODE_3)
    cluster.hosts[NODE_3].files.move(MANIFESTS["etcd"], "/etc/kubernetes/etcd-pod.yaml")
    etcdtui.wait(120)


@pytest.mark.tier("ci")
def test_manifest_of_a_needed_voter_is_put_back_before_its_kubelet_starts(simulate):
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_2].power_off()
    stop_kubelet_without_manifest(cluster, etcdtui)
    outage = watch_quorum(cluster)
    plan = etcdtui.plan(REQUEST)
    assert_in_order([step.key for step in plan.steps], "accept outage", "manifest", "start")
    assert "/static-pod-resources/" in plan.decision.source and plan.outage.when.startswith("if ")
    etcdtui.complete(plan)
    cluster.advance(300)
    assert not outage and cluster.hosts[NODE_3].kubelet == "active"


@pytest.mark.tier("ci")
def test_manifest_of_a_voter_that_quorum_can_spare_is_left_where_it_is(simulate):
    cluster, etcdtui = simulate()
    stop_kubelet_without_manifest(cluster, etcdtui)
    plan = etcdtui.plan(REQUEST)
    assert "manifest" not in [step.key for step in plan.steps] and plan.outage is None


@pytest.mark.tier("ci")
@pytest.mark.parametrize("is_hung", [False, True])
def test_kubelet_is_not_started_once_quorum_needs_a_member_without_a_manifest(simulate, is_hung):
    cluster, etcdtui = simulate()
    stop_kubelet_without_manifest(cluster, etcdtui)
    plan = etcdtui.plan(REQUEST)
    cluster.hosts[NODE_2].power_off()
    cluster.hosts[NODE_3].etcd.ignores_clients = is_hung
    etcdtui.wait(120)
    outage = watch_quorum(cluster)
    assert etcdtui.run(plan).ending is not Ending.DONE
    assert cluster.hosts[NODE_3].kubelet != "active"
    plan = etcdtui.plan(REQUEST)
    assert next(step.key for step in plan.steps if step.changes) == "manifest"
    etcdtui.run(plan)
    if is_hung:  # its missing manifest was a problem of its own
        etcdtui.run(etcdtui.plan(REQUEST))
    cluster.advance(300)
    assert not outage and cluster.hosts[NODE_3].kubelet == "active"


@pytest.mark.tier("ci")
def test_writes_during_the_check_do_not_make_a_hung_members_data_foreign(simulate, monkeypatch):
    def read_over_slow_link(context, *arguments):
        context.runtime.sleep(20)
        return read_database(context, *arguments)

    monkeypatch.setattr(start_steps, "read_database", read_over_slow_link)
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_3].etcd.ignores_clients = True
    stop_kubelet_without_manifest(cluster, etcdtui)
    assert etcdtui.run(etcdtui.plan(REQUEST)).code is None
    assert MANIFESTS["etcd"] in cluster.hosts[NODE_3].files


@pytest.mark.tier("ci")
def test_data_that_is_ahead_is_not_started_while_the_others_are_silent(broken, monkeypatch):
    def read_restored_data(context, *arguments):
        database = read_database(context, *arguments)
        for name in (NODE_1, NODE_2):
            cluster.hosts[name].etcd.ignores_clients = True
        context.runtime.sleep(20)
        return replace(database, position=replace(database.position, revision=10**9))

    cluster, etcdtui = broken("manifest")
    plan = etcdtui.plan(REQUEST)
    monkeypatch.setattr(start_steps, "read_database", read_restored_data)
    assert etcdtui.run(plan).ending is not Ending.DONE
    assert MANIFESTS["etcd"] not in cluster.hosts[NODE_3].files


@pytest.mark.tier("ci")
def test_data_that_cannot_be_read_is_not_started_beside_a_quorum(broken):
    cluster, etcdtui = broken("manifest")
    plan = etcdtui.plan(REQUEST)
    cluster.hosts[NODE_3].has_read_errors = True
    assert etcdtui.run(plan, YesFlag(plan)).code is Refusal.OTHER_CLUSTER
    assert MANIFESTS["etcd"] not in cluster.hosts[NODE_3].files


@pytest.mark.tier("ci")
@pytest.mark.parametrize(("container", "code"), [("c1", None), ("", Refusal.OTHER_CLUSTER)])
def test_failed_handshake_excuses_unreadable_data_only_beside_a_running_container(
    broken, monkeypatch, container, code
):
    cluster, etcdtui = broken("expired")
    inject(cluster, "kubelet", NODE_3)
    etcdtui.wait(60)
    plan, read_state = etcdtui.plan(REQUEST), member_checks.read_host_state
    cluster.hosts[NODE_3].has_read_errors = True
    monkeypatch.setattr(
        member_checks, "read_host_state", lambda *args: replace(read_state(*args), container=container)
    )
    assert etcdtui.run(plan).code is code
    assert (cluster.hosts[NODE_3].kubelet == "active") is (code is None)


@pytest.mark.tier("ci")
def test_yes_flag_does_not_restart_a_restore_pod(broken):
    cluster, etcdtui = broken("frozen")
    files = cluster.hosts[NODE_3].files
    files[MANIFESTS["etcd"]] = replace(files[MANIFESTS["etcd"]], restore=RestorePod.QUORUM)
    etcdtui.wait(0)
    plan = etcdtui.plan(REQUEST)
    assert "drops all other members" in dict(plan.summary)["Risk"]
    assert (etcdtui.run(plan, YesFlag(plan)).ending, cluster.changes) == (Ending.CANCELLED, [])


@pytest.mark.tier("ci")
def test_start_of_a_kubelet_states_the_outage_if_no_manifest_is_found(simulate):
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_2].power_off()
    stop_kubelet_without_manifest(cluster, etcdtui)
    files = cluster.hosts[NODE_3].files
    for number, path in enumerate([path for path in files if path.endswith("/etcd-pod.yaml")]):
        files.move(path, f"/root/lost-{number}")
    plan = etcdtui.plan(REQUEST)
    assert plan.outage.when == "until etcd's manifest is back"
    assert plan.steps[0].gate.phrase == OUTAGE_PHRASE


@pytest.mark.tier("ci")
def test_manifest_is_not_put_back_once_a_corrupt_alarm_names_the_member(simulate):
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_2].power_off()
    stop_kubelet_without_manifest(cluster, etcdtui)
    plan = etcdtui.plan(REQUEST)
    cluster.etcd.quorum.commit(alarms=((0xA3, "CORRUPT"),))
    etcdtui.wait(30)
    assert etcdtui.run(plan).ending is not Ending.DONE
    assert MANIFESTS["etcd"] not in cluster.hosts[NODE_3].files
