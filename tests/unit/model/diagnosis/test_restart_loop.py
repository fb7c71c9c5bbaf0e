"""A member that keeps being restarted is no dependable vote, and routine restarts raise no alarm."""

from dataclasses import replace

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.platform import PodFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.probes.probe import (
    ContainerInfo,
    CrashBeforeBoot,
    HostInspection,
    MemberProbeResult,
)
from etcdtui.model.cluster.probes.restart_loop import may_be_in_restart_loop
from etcdtui.model.diagnosis.causes import Cause, RecommendedAction
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.crash_memory import CrashMemory
from etcdtui.openshift.host.kubelet_kills import explain_exit
from tests.support.clusters.api_facts import without_parts
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_view_with_endpoints,
)

PROBE_KILLS = {"failed_probe": "liveness", "probe_kills": 3}


def make_probe(*, restarts=5, run=60, uptime=30, host_uptime=86400, exit_code=0, **changes):
    """Return a probe of masternode3. Without an ``uptime``, etcd has not been started again."""
    finished = NOW - (uptime or 0) - 10
    containers = [ContainerInfo("aa", "exited", restarts - 1, exit_code, finished - run, finished, **changes)]
    if uptime is not None:
        containers.insert(0, ContainerInfo("bb", "running", restarts, started=NOW - uptime))
    host = HostInspection("masternode3", "masternode3", 0.0, True, "/m", True, tuple(containers), "active")
    return MemberProbeResult(NOW, own_host=replace(host, uptime=host_uptime), duration=1.0)


@pytest.mark.parametrize("exit_code", [0, 143, 137])
@pytest.mark.parametrize(("run", "uptime"), [(2, 200), (600, 800)])
def test_member_that_a_probe_keeps_stopping_is_no_dependable_vote(exit_code, run, uptime):
    probe = make_probe(run=run, uptime=uptime, exit_code=exit_code, **PROBE_KILLS)
    assessment = assess_cluster(make_healthy_view().add_probe(0xA3, probe))
    (finding,) = (finding for finding in assessment.findings if finding.code is FindingCode.MEMBER_AT_RISK)
    assert finding.cause == Cause.CRASH_LOOP
    assert "5 restarts" in finding.summary and "liveness probe" in finding.summary
    assert assessment.dependable_quorum.fault_tolerance == 0


def test_member_that_is_stopped_again_and_again_without_a_journal_is_no_dependable_vote():
    assessment = assess_cluster(make_healthy_view().add_probe(0xA3, make_probe()))
    assert assessment.get_diagnosis(0xA3).cause is Cause.CRASH_LOOP
    assert assessment.dependable_quorum.fault_tolerance == 0


def test_run_that_has_outlived_the_last_one_is_waited_for_but_is_no_dependable_vote_yet():
    assessment = assess_cluster(make_healthy_view().add_probe(0xA3, make_probe(run=60, uptime=70)))
    assert assessment.get_diagnosis(0xA3).advice is RecommendedAction.WAIT
    assert assessment.dependable_quorum.fault_tolerance == 0


def test_stopped_member_in_a_loop_is_recognised_without_the_api():
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    diagnosis = assess_cluster(without_parts(view, ApiPart.PODS)).diagnose(
        0xA3, make_probe(uptime=None, exit_code=143)
    )
    assert diagnosis.cause is Cause.CRASH_LOOP and not diagnosis.may_need_replacement


def test_member_between_two_probe_kills_is_not_a_candidate_for_replacement():
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    diagnosis = assess_cluster(view).diagnose(0xA3, make_probe(uptime=None, **PROBE_KILLS))
    assert diagnosis.cause is Cause.CRASH_LOOP and "liveness probe" in diagnosis.summary
    assert not diagnosis.may_need_replacement


@pytest.mark.parametrize(
    "probe",
    [
        pytest.param(make_probe(restarts=0), id="rollout"),
        pytest.param(make_probe(host_uptime=35), id="second reboot"),
        pytest.param(make_probe(host_uptime=35, exit_code=255), id="second power cut"),
        pytest.param(make_probe(restarts=40, run=86400), id="old count"),
        pytest.param(make_probe(restarts=1, run=600, failed_probe="liveness", probe_kills=1), id="one kill"),
        pytest.param(make_probe(uptime=400, **PROBE_KILLS), id="cured"),
        pytest.param(make_probe(run=300, uptime=700, exit_code=2), id="crashes that have ended"),
        pytest.param(make_probe(run=600, uptime=800), id="restarts that have ended"),
        pytest.param(make_probe(run=600, host_uptime=700, exit_code=2), id="first crash after reboots"),
        pytest.param(make_probe(run=300, is_cause_resolved=True), id="stopped with the kubelet"),
    ],
)
def test_routine_restart_raises_no_alarm(probe):
    assessment = assess_cluster(make_healthy_view().add_probe(0xA3, probe))
    assert assessment.get_diagnosis(0xA3) is None and assessment.dependable_quorum.fault_tolerance == 1


@pytest.mark.parametrize(
    ("exits", "uptime", "expected"),
    [(5, 60, True), (5, 3600, False), (0, 60, False), (None, 60, True), (None, 3600, False)],
)
def test_member_is_probed_after_a_recent_start_unless_its_pod_had_few_restarts(exits, uptime, expected):
    metrics = Reading(DiskMetrics(started=int(NOW - uptime)), NOW)
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_endpoint(3, metrics=metrics))
    pod = PodFacts("etcd-masternode3", "masternode3", 4, 4, "Running", etcd_exits=exits or 0)
    view = replace(view, api=make_api_reading(pods=(pod,)), api_configured=True)
    if exits is None:
        view = without_parts(view, ApiPart.PODS)
    assert may_be_in_restart_loop(view, assess_cluster(view).health.find_member(0xA3)) is expected


@pytest.mark.parametrize(
    ("sections", "expected"),
    [
        ({"probe-kill": ["100.1 liveness", "4900.1 startup", "5050.9 liveness"]}, ("liveness", 2, False)),
        ({"probe-kill": ["4900.1 liveness", "5070.0 liveness", "x liveness"]}, ("", 0, False)),
        ({"kubelet-started": ["5100.0"]}, ("", 0, True)),
        ({"kubelet-started": ["4000.0"]}, ("", 0, False)),
    ],
)
def test_exit_is_explained_only_by_journal_lines_of_its_own_time(sections, expected):
    exited = explain_exit(ContainerInfo("aa", "exited", 4, 0, 5000.0, 5050.0), sections)
    assert (exited.failed_probe, exited.probe_kills, exited.is_cause_resolved) == expected


@pytest.mark.parametrize("exit_code", [0, 143])
@pytest.mark.parametrize(
    ("changes", "is_loop"),
    [({}, True), ({"run": 86400}, False), ({"restarts": 1}, False), ({"host_uptime": 5}, False)],
)
def test_stopped_member_is_in_a_loop_only_after_another_short_run(exit_code, changes, is_loop):
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    pod = PodFacts("etcd-masternode3", "masternode3", 3, 4, "Running", 5, "CrashLoopBackOff")
    view = replace(view, api=make_api_reading(pods=(pod,)), api_configured=True)
    diagnosis = assess_cluster(view).diagnose(0xA3, make_probe(uptime=None, exit_code=exit_code, **changes))
    assert ("keeps being restarted" in diagnosis.summary) is is_loop
    assert not is_loop or (diagnosis.cause is Cause.CRASH_LOOP and not diagnosis.may_need_replacement)


@pytest.mark.parametrize("exit_code", [0, 2, 137])
@pytest.mark.parametrize("run", [150, 900, 1800])
def test_voter_that_keeps_ending_after_minutes_is_no_dependable_vote(exit_code, run):
    probe = make_probe(run=run, uptime=run - 5, exit_code=exit_code)
    assessment = assess_cluster(make_healthy_view().add_probe(0xA3, probe))
    diagnosis = assessment.get_diagnosis(0xA3)
    assert diagnosis.cause is Cause.CRASH_LOOP and not diagnosis.may_need_replacement
    assert assessment.dependable_quorum.fault_tolerance == 0


def test_successful_start_does_not_disprove_a_logged_fault_that_took_minutes():
    probe = make_probe(run=300, exit_code=2, is_cause_resolved=True)
    assert assess_cluster(make_healthy_view().add_probe(0xA3, probe)).dependable_quorum.fault_tolerance == 0


def test_loop_counts_although_the_journal_reaches_back_to_only_one_probe_kill():
    probe = make_probe(run=300, exit_code=137, failed_probe="liveness", probe_kills=1)
    assert assess_cluster(make_healthy_view().add_probe(0xA3, probe)).dependable_quorum.fault_tolerance == 0


def is_reboot_refused(probe):
    """Return whether this probe of masternode3 keeps masternode2 up."""
    blockers = check_take_down(make_healthy_view().add_probe(0xA3, probe), 0xA2).blockers
    return any(blocker.code is Refusal.MEMBER_UNHEALTHY for blocker in blockers)


def test_repeated_short_runs_whose_cause_seems_gone_refuse_a_reboot():
    assert is_reboot_refused(make_probe(run=100, exit_code=2, is_cause_resolved=True))


def test_member_whose_runs_never_served_before_it_joined_has_not_crashed():
    probe = make_probe(exit_code=2, has_never_served=True)
    assert assess_cluster(make_healthy_view().add_probe(0xA3, probe)).get_diagnosis(0xA3) is None
    assert not is_reboot_refused(probe)


def record(directory, probe, age=0):
    """Return the probe as a new process completes it, ``age`` seconds later on a host without a past."""
    if age:
        probe = replace(probe, started_at=NOW + age, own_host=replace(probe.own_host, clock_offset=-age))
    return CrashMemory(directory).record(make_healthy_view(), 0xA3, probe)


@pytest.mark.parametrize("erased", [{"restarts": 0}, {"host_uptime": 35}], ids=["rollout", "reboot"])
def test_loop_is_remembered_until_the_member_has_run_twice_as_long(erased, tmp_path):
    def count_spare_votes(probe):
        view = make_healthy_view().add_probe(0xA3, record(tmp_path, probe))
        return assess_cluster(view).dependable_quorum.fault_tolerance

    assert count_spare_votes(make_probe(run=300, exit_code=2)) == 0
    assert CrashMemory(tmp_path).list_looping_ids(NOW) == (0xA3,)
    assert count_spare_votes(make_probe(run=10, uptime=30, **erased)) == 0
    assert count_spare_votes(make_probe(run=10, uptime=601, restarts=0)) == 1
    assert count_spare_votes(make_probe(run=10, uptime=30, **erased)) == 1
    assert CrashMemory(tmp_path).list_looping_ids(NOW) == ()


@pytest.mark.parametrize(
    ("last_run", "host_uptime", "is_refused"), [(1500, 90, False), (200, 90, True), (1500, 86400, True)]
)
def test_reboot_does_not_revive_a_loop_that_the_last_run_had_outlived(
    tmp_path, last_run, host_uptime, is_refused
):
    record(tmp_path, make_probe(run=300, exit_code=2))
    probe = make_probe(restarts=0, host_uptime=host_uptime)
    host = replace(probe.own_host, crash_before_boot=CrashBeforeBoot(5, 300, 86400, last_run))
    assert is_reboot_refused(record(tmp_path, replace(probe, own_host=host), age=1800)) is is_refused
    assert bool(CrashMemory(tmp_path).list_looping_ids(NOW + 1800)) is is_refused


def test_single_crash_is_remembered_until_the_member_has_stayed_up(tmp_path):
    record(tmp_path, make_probe(restarts=1, exit_code=137))
    probes = (record(tmp_path, make_probe(restarts=0, uptime=uptime)) for uptime in (30, 900, 30))
    assert list(map(is_reboot_refused, probes)) == [True, False, False]


def test_probe_without_evidence_neither_renews_nor_ends_the_memory(tmp_path):
    record(tmp_path, make_probe(run=300, exit_code=2))
    assert record(tmp_path, MemberProbeResult(NOW + 4400)).earlier_loop_run == 300
    runs = [CrashMemory(tmp_path).add_to(0xA3, MemberProbeResult(NOW + age)) for age in (4500, 4501)]
    assert [probe.earlier_loop_run for probe in runs] == [300, 0]


def test_slower_command_does_not_erase_a_crash_that_was_seen_after_its_probe(tmp_path):
    record(tmp_path, make_probe(restarts=1, exit_code=137), age=5)
    record(tmp_path, make_probe(restarts=0, uptime=86400))
    assert is_reboot_refused(record(tmp_path, make_probe(restarts=0), age=600))


@pytest.mark.parametrize(
    "content", [b"", b"\xff", b"[]", b'{"other": 1}', b'{"probation": null}', b'{"probation": Infinity}']
)
def test_damaged_memory_is_ignored_and_replaced(tmp_path, content):
    (tmp_path / "crashes").mkdir()
    (tmp_path / "crashes/a3.json").write_bytes(content)
    assert not is_reboot_refused(record(tmp_path, make_probe(restarts=0)))
    record(tmp_path, make_probe(restarts=1, exit_code=137))
    assert is_reboot_refused(record(tmp_path, make_probe(restarts=0)))


def test_process_that_cannot_write_its_state_still_remembers(tmp_path):
    (tmp_path / "crashes").touch()
    view, memory = make_healthy_view(), CrashMemory(tmp_path)
    memory.record(view, 0xA3, make_probe(run=300, exit_code=2))
    assert is_reboot_refused(memory.record(view, 0xA3, make_probe(restarts=0)))
    assert memory.list_looping_ids(NOW) == (0xA3,)


@pytest.mark.parametrize(
    ("crash", "uptime", "host_uptime", "is_refused"),
    [
        pytest.param(CrashBeforeBoot(1, 86400, 86500, 60), 30, 90, True, id="one crash"),
        pytest.param(CrashBeforeBoot(1, 86400, 86500, 60), 900, 960, False, id="up since the boot"),
        pytest.param(CrashBeforeBoot(1, 86400, 86500, 900), 30, 90, False, id="up before the boot"),
        pytest.param(CrashBeforeBoot(1, 86400, 86500, 60), 30, 7200, False, id="later restart"),
        pytest.param(CrashBeforeBoot(5, 7200, 86400, 60), 1700, 1760, True, id="repeated"),
        pytest.param(CrashBeforeBoot(5, 7200, 86400, 60), 1800, 1860, False, id="30 minutes at most"),
    ],
)
def test_crash_before_a_reboot_counts_without_a_memory(crash, uptime, host_uptime, is_refused):
    probe = make_probe(restarts=0, uptime=uptime, host_uptime=host_uptime)
    probe = replace(probe, own_host=replace(probe.own_host, crash_before_boot=crash))
    assert is_reboot_refused(probe) is is_refused


@pytest.mark.parametrize(
    ("action", "kinds"),
    [
        (Action.TAKE_DOWN, [ObstacleKind.FAULT]),
        (Action.DEFRAGMENT, [ObstacleKind.FAULT]),
        (Action.RENEW_EXPIRING_CERTIFICATE, [ObstacleKind.FAULT]),
        (Action.RENEW_INVALID_CERTIFICATE, [ObstacleKind.RISK]),
        (Action.CLEAR_NOSPACE, [ObstacleKind.RISK]),
        (Action.EXCHANGE, [ObstacleKind.RISK]),
        (Action.ROLL_OUT, [ObstacleKind.RISK]),
        (Action.REPAIR, []),
    ],
)
def test_recent_crash_refuses_what_spends_a_vote_and_a_cure_needs_a_phrase(action, kinds):
    view = make_healthy_view().add_probe(0xA3, make_probe(restarts=1, exit_code=137))
    obstacles = list_obstacles(view, action, find_member_node(view, 0xA2))
    assert [obstacle.kind for obstacle in obstacles if "crashed" in obstacle.reason] == kinds


def test_replacement_beside_a_member_that_cannot_be_restarted_needs_a_phrase():
    probe = make_probe(restarts=0)
    view = make_healthy_view().add_probe(
        0xA3, replace(probe, own_host=replace(probe.own_host, kubelet="inactive"))
    )
    obstacles = list_obstacles(view, Action.REPLACE, find_member_node(view, 0xA2))
    assert [item.acceptance.phrase for item in obstacles if item.acceptance] == ["masternode3 may fail"]


def test_slow_loop_does_not_hide_a_stopped_kubelet():
    probe = make_probe(run=300, exit_code=2)
    probe = replace(probe, own_host=replace(probe.own_host, kubelet="inactive"))
    diagnosis = assess_cluster(make_healthy_view().add_probe(0xA3, probe)).get_diagnosis(0xA3)
    assert diagnosis.cause is Cause.KUBELET_STOPPED


@pytest.mark.parametrize(
    ("changes", "is_refused"),
    [
        pytest.param({"restarts": 1, "run": 86400}, True, id="first crash"),
        pytest.param({"restarts": 2}, True, id="second crash"),
        pytest.param({"run": 7200, "uptime": 1700}, True, id="every two hours"),
        pytest.param({"run": 7200, "uptime": 1800}, False, id="30 minutes at most"),
        pytest.param({"restarts": 1, "uptime": 1000}, False, id="one crash a while ago"),
        pytest.param({"run": 30 * 86400, "uptime": 3600}, False, id="once a month"),
        pytest.param({"run": 7200, "uptime": 1000, "host_uptime": 8300}, False, id="restarts were reboots"),
        pytest.param({"restarts": 1, "exit_code": 0}, False, id="asked to stop"),
        pytest.param({"restarts": 1, "host_uptime": 35}, False, id="power cut"),
        pytest.param({"restarts": 0}, False, id="rollout"),
    ],
)
def test_node_check_refuses_beside_a_crash_that_may_recur(changes, is_refused):
    assert is_reboot_refused(make_probe(**{"exit_code": 137} | changes)) is is_refused
