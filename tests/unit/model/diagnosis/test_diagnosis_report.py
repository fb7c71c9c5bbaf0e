"""Diagnosing a member: the cause, confidence, advice and wording that follow from each probe result."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.guidance.hints import HintStyle
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import Certificate, DiskSpace, NodeFacts, OperatorMemberReport, TimeSource
from etcdtui.model.cluster.platform_facts import EtcdOperatorFacts
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    ContainerInfo,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    MachineInfo,
    MemberProbeResult,
    Port,
    ServerCertificate,
    StartupPhase,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import CauseInfo, RepairKind
from etcdtui.model.diagnosis.member_rules import diagnose_member, is_diagnosis_final
from etcdtui.model.diagnosis.report import (
    Cause,
    Confidence,
    DiagnosisReport,
    LayerStatus,
    RecommendedAction,
)
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup import host_selection
from etcdtui.procedures.restore.surveying.survey_data import find_member_on_host
from etcdtui.ui.members.diagnosis_text import render_conclusion
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.support.clusters.duplicate_names import (
    FORMER_MEMBER,
    NODE3,
    VIEW_WITH_FORMER_MEMBER_DOWN,
    make_view_with_duplicate_name,
)
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_fsync_endpoint,
    make_healthy_view,
    make_host_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
)

GIB = 1024**3
REFUSED = SourceFailure(Fault.REFUSED, "nothing listens there")
TLS_TIMEOUT = SourceFailure(Fault.SILENT, "it accepts the connection, but not TLS within 3 s")
VALID_CERTIFICATE = ServerCertificate("CN = it", "CN = signer", NOW - 9e6, NOW + 9e6, ("192.168.50.12",))


def make_attempts(
    problem: SourceFailure | None = None, hosts: tuple[str, ...] = NODE_NAMES, **changes: Any
) -> tuple[ConnectionAttempt, ...]:
    """Return connection attempts to the client and peer ports from each of these hosts."""
    fields: dict[str, Any] = {"problem": problem, "connected": problem is None}
    if problem is None:
        fields |= {
            "certificate": VALID_CERTIFICATE,
            "verify_code": 0,
            "verify_message": "ok",
            "health": HealthResponse(200, '{"health":"true"}'),
        }
    fields |= changes
    peer_fields = {**fields, "health": None}
    return tuple(
        ConnectionAttempt(
            name, port, f"192.168.50.12:{number}", **(fields if port is Port.CLIENT else peer_fields)
        )
        for name in hosts
        for port, number in ((Port.CLIENT, 2379), (Port.PEER, 2380))
    )


def make_inspection(container: ContainerInfo | None = None, **changes: Any) -> HostInspection:
    base = HostInspection(
        name=NODE3,
        hostname=NODE3,
        clock_offset=0.01,
        has_manifest=True,
        manifest_path="/etc/kubernetes/manifests/etcd-pod.yaml",
        runtime_responded=True,
        containers=(container,) if container else (),
        data=DataDirectoryInfo("/var/lib/etcd", True, 92 << 20, 5),
        disk=DiskSpace("/var", 100 * GIB, 50 * GIB, 1_000_000),
    )
    return replace(base, **changes)


def make_fatal_log_line(error: str) -> str:
    return f'{{"level":"fatal","ts":"2026-09-21T14:13:20.000Z","msg":"it failed","error":"{error}"}}'


RUNNING = ContainerInfo("c0ffee", "running", 0, None, NOW - 3600, process_state="S")


def make_exited_container(code: int, *lines: str, attempt: int = 6) -> ContainerInfo:
    return ContainerInfo(
        "c0ffee",
        "exited",
        attempt,
        code,
        NOW - 20,
        last_lines=lines,
        signatures=find_signatures(lines, running=False, exit_code=code),
    )


def make_probe(
    attempts: tuple[ConnectionAttempt, ...] = (), inspection: HostInspection | None = None, **changes: Any
) -> MemberProbeResult:
    host_evidence = SOUND_HOST_EVIDENCE if inspection else None
    return replace(
        MemberProbeResult(NOW, attempts, inspection, duration=0.5, host_evidence=host_evidence), **changes
    )


def make_view_with_node3(third: Any, **changes: Any) -> ClusterView:
    return make_healthy_view(endpoints=(make_endpoint(1), make_endpoint(2), third), **changes)


NODE3_DOWN = make_view_with_node3(make_down_endpoint(3))
ALL_HEALTHY = make_healthy_view()


def diagnose_node3(view: ClusterView, probe_result: MemberProbeResult) -> DiagnosisReport:
    return diagnose_member(view, 0xA3, probe_result)


def get_layer_status(report: DiagnosisReport, layer: str) -> LayerStatus:
    return next(layer_result.status for layer_result in report.layers if layer_result.name == layer)


def test_healthy_member_passes_every_check_and_needs_no_action():
    report = diagnose_node3(ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING)))
    assert (report.cause, report.confidence, report.advice) == (
        Cause.HEALTHY,
        Confidence.CERTAIN,
        RecommendedAction.LEAVE,
    )
    assert not report.has_problem and report.one_line_text == "masternode3 is healthy. No action needed."
    assert {layer_result.status for layer_result in report.layers} == {LayerStatus.OK}
    assert [layer_result.name for layer_result in report.layers] == [
        "Address", "TCP", "TLS", "HTTP", "Raft", "Disk", "Container", "Node", "SSH",
    ]  # fmt: skip


def test_exited_process_is_diagnosed_with_advice_to_restart():
    report = diagnose_node3(
        NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(make_exited_container(143)))
    )
    assert (report.cause, report.advice) == (
        Cause.PROCESS_EXITED,
        RecommendedAction.RESTART,
    )
    assert report.summary == "etcd on masternode3 stopped (exit code 143)"
    assert (report.command, report.host) == ("sudo systemctl restart kubelet", "masternode3")
    assert (
        get_layer_status(report, "TCP") is LayerStatus.BAD
        and get_layer_status(report, "Container") is LayerStatus.BAD
    )


def test_missing_manifest_is_diagnosed_with_advice_to_repair():
    report = diagnose_node3(
        NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(None, has_manifest=False))
    )
    assert report.cause is Cause.MANIFEST_MISSING and "manifest is missing" in report.one_line_text
    assert (report.confidence, report.advice) == (Confidence.CERTAIN, RecommendedAction.REPAIR)


def test_missing_manifest_is_the_likely_cause_while_etcd_is_still_stopping():
    """etcd closes its ports first, so its container keeps running for a while without responding."""
    for started in (NOW - 9, NOW - 3600):
        report = diagnose_node3(
            NODE3_DOWN,
            make_probe(
                make_attempts(REFUSED), make_inspection(replace(RUNNING, started=started), has_manifest=False)
            ),
        )
        assert (report.cause, report.confidence, report.advice) == (
            Cause.MANIFEST_MISSING,
            Confidence.LIKELY,
            RecommendedAction.REPAIR,
        )
        assert "is stopping" in report.one_line_text and "Container: still running" in map(
            str, report.reasons
        )
    still_serving = diagnose_node3(
        make_healthy_view(), make_probe(make_attempts(), make_inspection(RUNNING, has_manifest=False))
    )
    assert still_serving.cause is Cause.HEALTHY, still_serving.one_line_text


def test_suspended_process_is_diagnosed_as_frozen():
    stopped = make_inspection(replace(RUNNING, process_state="T"))
    report = diagnose_node3(
        make_view_with_node3(make_down_endpoint(3, Fault.SILENT)),
        make_probe(make_attempts(TLS_TIMEOUT, connected=True), stopped),
    )
    assert (report.cause, report.confidence, report.advice) == (
        Cause.FROZEN,
        Confidence.CERTAIN,
        RecommendedAction.RESTART,
    )
    assert (
        get_layer_status(report, "TCP") is LayerStatus.OK
        and get_layer_status(report, "TLS") is LayerStatus.BAD
    )


def test_running_process_that_does_not_respond_is_diagnosed_as_hung():
    report = diagnose_node3(
        make_view_with_node3(make_down_endpoint(3, Fault.SILENT)),
        make_probe(make_attempts(TLS_TIMEOUT, connected=True), make_inspection(RUNNING)),
    )
    assert report.cause is Cause.HUNG and report.advice is RecommendedAction.RESTART


def test_unresponsive_member_is_left_alone_while_all_other_members_are_down():
    """An etcd that starts without quorum answers its peers, but no client."""
    view = make_healthy_view(
        endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3, Fault.SILENT))
    )
    silent = make_attempts(TLS_TIMEOUT, connected=True)
    assert diagnose_node3(view, make_probe(silent, make_inspection(RUNNING))).cause is Cause.HUNG
    attempts = (
        *(a for a in silent if a.port is Port.CLIENT),
        *(a for a in make_attempts() if a.port is Port.PEER),
    )
    report = diagnose_node3(view, make_probe(attempts, make_inspection(RUNNING)))
    assert (report.cause, report.confidence, report.advice) == (
        Cause.NO_QUORUM,
        Confidence.LIKELY,
        RecommendedAction.LEAVE,
    )
    assert (
        "waiting for the other members" in report.one_line_text
        and "Start the other members first" in report.one_line_text
    )
    busy = make_inspection(RUNNING, load=9.0)
    assert (
        diagnose_node3(view, make_probe(make_attempts(TLS_TIMEOUT, connected=True), busy)).cause
        is Cause.NO_QUORUM
    ), "the lost quorum ranks higher"


def test_unresponsive_member_may_be_hung_if_another_member_responds_without_quorum():
    view = make_healthy_view(
        endpoints=(make_down_endpoint(1), make_leaderless_endpoint(2), make_down_endpoint(3, Fault.SILENT))
    )
    report = diagnose_node3(
        view, make_probe(make_attempts(TLS_TIMEOUT, connected=True), make_inspection(RUNNING))
    )
    assert (report.cause, report.confidence) == (Cause.HUNG, Confidence.UNSURE)
    assert "waiting for the others" in report.one_line_text and "Start the other members first" in report.step


@pytest.mark.parametrize(
    ("code", "verdict", "cause", "expected"),
    [
        (
            10,
            "certificate has expired",
            Cause.CERTIFICATE_EXPIRED,
            "masternode3's serving certificate expired 1 hour ago",
        ),
        (9, "certificate is not yet valid", Cause.CERTIFICATE_NOT_YET_VALID, "not valid yet"),
        (
            20,
            "unable to get local issuer certificate",
            Cause.CERTIFICATE_UNTRUSTED,
            "unknown authority: CN = a-stranger",
        ),
        (
            64,
            "IP address mismatch",
            Cause.CERTIFICATE_NAME_MISMATCH,
            "is for 10.9.9.9, not for 192.168.50.12",
        ),
    ],
)
def test_certificate_error_is_diagnosed_from_the_openssl_verify_code(code, verdict, cause, expected):
    certificate = ServerCertificate("CN = it", "CN = a-stranger", NOW - 9e6, NOW - 3600, ("10.9.9.9",))
    bad = SourceFailure(Fault.TLS, f"its certificate is invalid: {verdict}")
    attempts = make_attempts(
        bad, certificate=certificate, verify_code=code, verify_message=verdict, connected=True
    )
    good_peer = tuple(attempt for attempt in make_attempts() if attempt.port is Port.PEER)
    clients = tuple(attempt for attempt in attempts if attempt.port is Port.CLIENT)
    report = diagnose_node3(
        make_view_with_node3(make_down_endpoint(3, Fault.TLS)),
        make_probe((*clients, *good_peer), make_inspection(RUNNING)),
    )
    assert (report.cause, report.confidence, report.advice) == (
        cause,
        Confidence.CERTAIN,
        RecommendedAction.REPAIR,
    )
    assert expected in report.one_line_text and "probably still voting" in " ".join(map(str, report.reasons))
    assert get_layer_status(report, "TLS") is LayerStatus.BAD
    mixed_attempts = (
        *clients[:1],
        *(attempt for attempt in make_attempts() if attempt.host != "masternode1"),
        *good_peer[:1],
    )
    assert (
        diagnose_node3(
            make_view_with_node3(make_down_endpoint(3, Fault.TLS)), make_probe(mixed_attempts)
        ).confidence
        is Confidence.UNSURE
    )


@pytest.mark.parametrize(
    ("line", "cause", "advice"),
    [
        (
            "panic: tocommit(10) is out of range [lastIndex(0)]. Was it lost?",
            Cause.DATA_WIPED,
            RecommendedAction.REPLACE,
        ),
        (
            make_fatal_log_line("member 5e6b has already been bootstrapped"),
            Cause.DATA_WIPED,
            RecommendedAction.REPLACE,
        ),
        (
            make_fatal_log_line("the member has been permanently removed from the cluster"),
            Cause.REMOVED,
            RecommendedAction.REPLACE,
        ),
        (
            "panic: assertion failed: Page expected to be: 5, but it is 0",
            Cause.DATA_DAMAGED,
            RecommendedAction.REPLACE,
        ),
        (
            make_fatal_log_line("failed to recover v3 backend from snapshot"),
            Cause.DATA_DAMAGED,
            RecommendedAction.REPLACE,
        ),
        (make_fatal_log_line("walpb: crc mismatch"), Cause.DATA_DAMAGED, RecommendedAction.REPLACE),
        (
            make_fatal_log_line("write /var/lib/etcd/x: no space left on device"),
            Cause.DISK_FULL,
            RecommendedAction.REPAIR,
        ),
        (
            make_fatal_log_line("listen tcp 10.0.0.3:2380: bind: address already in use"),
            Cause.PORT_TAKEN,
            RecommendedAction.REPAIR,
        ),
        (
            make_fatal_log_line("listen tcp: bind: cannot assign requested address"),
            Cause.ADDRESS_MISSING,
            RecommendedAction.REPAIR,
        ),
        (
            make_fatal_log_line("open /etc/kubernetes/a.crt: no such file or directory"),
            Cause.CERTIFICATE_FILES,
            RecommendedAction.REPAIR,
        ),
        (
            make_fatal_log_line("error validating peerURLs: member count is unequal"),
            Cause.MISCONFIGURED,
            RecommendedAction.REPAIR,
        ),
    ],
)
def test_crash_loop_is_diagnosed_from_the_last_log_lines(line, cause, advice):
    report = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(REFUSED), make_inspection(make_exited_container(2, "something before", line))
        ),
    )
    assert (report.cause, report.confidence, report.advice) == (cause, Confidence.CERTAIN, advice)
    assert report.summary.startswith("etcd on masternode3 keeps crashing: ")


def test_crash_loop_with_an_unknown_log_line_quotes_that_line():
    report = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(REFUSED), make_inspection(make_exited_container(1, "a line nobody has ever seen"))
        ),
    )
    assert (report.cause, report.confidence, report.advice) == (
        Cause.CRASH_LOOP,
        Confidence.UNSURE,
        RecommendedAction.REPAIR,
    )
    assert "cause unknown" in report.summary
    assert any("a line nobody has ever seen" in reason.value for reason in report.reasons)


CONNECT_TIMEOUT = SourceFailure(Fault.SILENT, "no connection within 3 s")
HOST_WITHOUT_SSH = make_host_view(
    3, link=Reading(0.001, NOW - 400, SourceFailure(Fault.SILENT, "no answer"), NOW - 400)
)


def make_unreachable_node3(
    down_seconds: float = 400.0, **changes: Any
) -> tuple[ClusterView, MemberProbeResult]:
    down_endpoint = make_down_endpoint(3, Fault.SILENT)
    down_endpoint = replace(
        down_endpoint, status=replace(down_endpoint.status, failing_since=NOW - down_seconds)
    )
    view = make_view_with_node3(
        down_endpoint, hosts=(make_host_view(1), make_host_view(2), HOST_WITHOUT_SSH), **changes
    )
    return view, make_probe(
        make_attempts(CONNECT_TIMEOUT, hosts=NODE_NAMES[:2]),
        None,
        own_host_problem=SourceFailure(Fault.SILENT, "no answer"),
    )


def make_api_with_node3(third: NodeFacts | None) -> Any:
    known = tuple(NodeFacts(name, "192.168.50.1", True) for name in NODE_NAMES[:2])
    return make_api_reading(nodes=(*known, third) if third else known)


@pytest.mark.parametrize(
    ("fault", "cause"), [(Fault.SILENT, Cause.NODE_DOWN), (Fault.REFUSED, Cause.PROCESS_EXITED)]
)
def test_host_that_was_never_reached_is_diagnosed_as_down_unless_it_refuses_connections(fault, cause):
    """SSH has failed, so the host's problem is that the API cannot reach its kubelet."""
    kubelet_problem = SourceFailure(Fault.KUBELET, "The API does not reach its kubelet.")
    view = make_view_with_node3(
        make_down_endpoint(3, fault),
        hosts=(
            make_host_view(1),
            make_host_view(2),
            make_host_view(
                3, access_method=AccessMethod.API, link=Reading(None, None, kubelet_problem, NOW - 9)
            ),
        ),
        api=make_api_with_node3(NodeFacts(NODE3, "192.168.50.12", False, "unreachable")),
    )
    machine = MachineInfo("lab-master-2", "Running", "stopped")
    probe_result = make_probe(
        make_attempts(SourceFailure(fault, "no connection"), hosts=NODE_NAMES[:2]),
        own_host_problem=kubelet_problem,
    )
    report = diagnose_node3(view, replace(probe_result, machine=machine))
    assert report.cause is cause, report.one_line_text
    if cause is Cause.NODE_DOWN:
        assert "is stopped" in report.one_line_text and "Start its machine" in report.step
        assert "Host: masternode3 is not reachable through the API" in map(str, report.reasons)


def test_deleted_node_or_terminated_machine_is_diagnosed_as_machine_gone():
    view, probe_result = make_unreachable_node3(api=make_api_with_node3(None))
    report = diagnose_node3(view, probe_result)
    assert (report.cause, report.confidence, report.advice) == (
        Cause.MACHINE_GONE, Confidence.LIKELY, RecommendedAction.REPLACE,
    )  # fmt: skip
    assert (
        "its node was deleted" in report.one_line_text and get_layer_status(report, "Node") is LayerStatus.BAD
    )
    # The Machine shows the loss before the Node is deleted.
    ready = make_api_with_node3(NodeFacts(NODE3, "192.168.50.12", True))
    terminated = MachineInfo("lab-master-2", "Failed", "terminated", "Can't find created instance.")
    view, probe_result = make_unreachable_node3(10.0, api=ready)
    report = diagnose_node3(view, replace(probe_result, machine=terminated))
    assert (report.cause, report.confidence, report.advice) == (
        Cause.MACHINE_GONE,
        Confidence.CERTAIN,
        RecommendedAction.REPLACE,
    )
    assert any("terminated" in reason.value for reason in report.reasons)


def test_node_is_diagnosed_as_down_even_if_a_power_loss_cut_its_inspection_short():
    view, probe_result = make_unreachable_node3()
    cut = SourceFailure(Fault.NO_TOOLS, "the state of etcd cannot be read")
    assert diagnose_node3(view, replace(probe_result, own_host_problem=cut)).cause is Cause.NODE_DOWN


def test_dead_host_with_a_running_machine_shows_no_sign_of_life_before_the_deciding_facts():
    view, probe_result = make_unreachable_node3(
        10.0, api=make_api_with_node3(NodeFacts(NODE3, "192.168.50.12", False, "unreachable"))
    )
    report = diagnose_node3(view, replace(probe_result, machine=MachineInfo("master-2", "Running")))
    assert [reason.label for reason in report.reasons] == ["Host", "Node", "Connection", "Machine"]
    assert [layer.status for layer in report.layers if layer.name == "Address"] == [LayerStatus.BAD]


def test_missing_machine_object_is_not_the_main_evidence_for_a_node_being_down():
    view, probe_result = make_unreachable_node3(
        10.0, api=make_api_with_node3(NodeFacts(NODE3, "192.168.50.12", False, "unreachable"))
    )
    report = diagnose_node3(view, replace(probe_result, machine=MachineInfo()))
    assert report.cause is Cause.NODE_DOWN and report.reasons[0].value.startswith("SSH to ")
    assert (
        report.reasons[-1].value == "the Machine API has no machine for it"
        and "Machine API" not in report.one_line_text
    )


def test_advice_for_a_stopped_machine_is_to_start_it():
    view, probe_result = make_unreachable_node3(
        10.0, api=make_api_with_node3(NodeFacts(NODE3, "192.168.50.12", True))
    )
    report = diagnose_node3(
        view, replace(probe_result, machine=MachineInfo("lab-master-2", "Running", "stopped"))
    )
    assert (report.cause, report.confidence, report.advice) == (
        Cause.NODE_DOWN,
        Confidence.CERTAIN,
        RecommendedAction.WAIT,
    )
    assert (
        "masternode3's machine is stopped" in report.one_line_text
        and "Start its machine" in report.one_line_text
    )


def test_lost_node_without_quorum_points_to_restore_not_to_replacement():
    view, probe_result = make_unreachable_node3(
        10.0, api=make_api_with_node3(NodeFacts(NODE3, "192.168.50.12", True))
    )
    view = replace(
        view,
        endpoints=(make_down_endpoint(1), make_leaderless_endpoint(2), make_down_endpoint(3, Fault.SILENT)),
    )
    for machine, cause in (
        (MachineInfo("lab-master-2", "Running", "stopped"), Cause.NODE_DOWN),
        (MachineInfo("lab-master-2", "Failed", "terminated"), Cause.MACHINE_GONE),
    ):
        report = diagnose_node3(view, replace(probe_result, machine=machine))
        assert report.cause is cause and report.step.endswith("R") and "Replace" not in report.step


def test_node_that_is_down_is_waited_for_and_then_checked_but_not_replaced():
    not_ready = NodeFacts(NODE3, "192.168.50.12", False, "Kubelet stopped posting node status")
    view, probe_result = make_unreachable_node3(api=make_api_with_node3(not_ready))
    report = diagnose_node3(view, probe_result)
    assert (report.cause, report.confidence, report.advice) == (
        Cause.NODE_DOWN,
        Confidence.CERTAIN,
        RecommendedAction.REPAIR,
    )
    view, probe_result = make_unreachable_node3(60.0, api=make_api_with_node3(not_ready))
    assert (
        diagnose_node3(view, probe_result).advice is RecommendedAction.WAIT
        and "rebooting" in diagnose_node3(view, probe_result).one_line_text
    )


def test_node_down_diagnosis_is_not_certain_while_the_api_is_also_down():
    silent_api = Reading(None, None, SourceFailure(Fault.REFUSED, "The API refuses."), NOW - 100)
    view, probe_result = make_unreachable_node3(api=silent_api)
    report = diagnose_node3(view, probe_result)
    assert (report.cause, report.confidence) == (Cause.NODE_DOWN, Confidence.LIKELY)
    assert get_layer_status(report, "Node") is LayerStatus.UNKNOWN


def test_node_down_diagnosis_is_not_certain_while_the_api_reports_the_node_ready():
    view, probe_result = make_unreachable_node3(
        api=make_api_with_node3(NodeFacts(NODE3, "192.168.50.12", True))
    )
    report = diagnose_node3(view, probe_result)
    assert (report.cause, report.confidence) == (Cause.NODE_DOWN, Confidence.LIKELY)
    assert "Node: still Ready" in " ".join(map(str, report.reasons))


def test_running_member_is_left_alone_when_quorum_is_lost():
    view = make_healthy_view(
        endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_leaderless_endpoint(3)),
        query_host=NODE3,
        query_host_count=1,
    )
    view = replace(view, hosts=tuple(make_host_view(n) for n in (1, 2, 3)))
    report = diagnose_node3(view, make_probe(make_attempts(hosts=(NODE3,)), make_inspection(RUNNING)))
    assert (report.cause, report.advice) == (Cause.NO_QUORUM, RecommendedAction.LEAVE)
    assert "masternode1 is down" in " ".join(map(str, report.reasons))


def test_different_etcd_at_the_member_address_is_diagnosed_as_address_reused():
    foreign_status = make_member_status(3, member_id=0xBAD, cluster_id=0xBAD)
    stranger = make_endpoint(3, member_id=None, status=Reading(foreign_status, NOW - 0.5))
    report = diagnose_node3(
        make_view_with_node3(stranger), make_probe(make_attempts(), make_inspection(RUNNING))
    )
    assert report.cause is Cause.ADDRESS_REUSED and "another etcd" in report.one_line_text
    assert report.advice is RecommendedAction.REPAIR, "a member is not removed while its address responds"


def test_different_host_name_at_the_member_address_is_diagnosed_as_address_reused():
    """The files there are not the member's, so the missing manifest is not reported."""
    inspection = make_inspection(
        None, hostname="worker7.example.com", has_manifest=False, data=DataDirectoryInfo("/var/lib/etcd")
    )
    nodes = tuple(NodeFacts(n, "192.168.50.12", n != NODE3) for n in NODE_NAMES)
    view = replace(make_view_with_node3(make_down_endpoint(3)), api=make_api_reading(nodes=nodes))
    report = diagnose_node3(view, make_probe(make_attempts(REFUSED), inspection))
    assert (report.cause, report.confidence, report.advice) == (
        Cause.ADDRESS_REUSED,
        Confidence.CERTAIN,
        RecommendedAction.REPLACE,
    )
    assert "another machine has masternode3's address: worker7.example.com" in report.one_line_text
    assert get_layer_status(report, "SSH") is LayerStatus.BAD


def test_host_name_may_differ_from_the_member_name_by_convention_or_by_domain():
    """If the other hosts are also named differently from their members, the name proves nothing."""
    facts = make_host_view(1).facts.value
    assert facts is not None
    named = tuple(
        make_host_view(n, facts=Reading(replace(facts, hostname=f"ip-10-0-0-{n}"), NOW - 3))
        for n in (1, 2, 3)
    )
    view = replace(make_view_with_node3(make_down_endpoint(3)), hosts=named)
    report = diagnose_node3(
        view,
        make_probe(make_attempts(REFUSED), make_inspection(None, hostname="ip-10-0-0-3", has_manifest=False)),
    )
    assert report.cause is Cause.MANIFEST_MISSING
    dotted = make_inspection(None, hostname=f"{NODE3}.example.com", has_manifest=False)
    assert (
        diagnose_node3(
            make_view_with_node3(make_down_endpoint(3)), make_probe(make_attempts(REFUSED), dotted)
        ).cause
        is Cause.MANIFEST_MISSING
    )


def test_full_disk_is_diagnosed_even_though_etcd_responds():
    full = DiskSpace("/var", 100 * GIB, 0, 1_000_000)
    report = diagnose_node3(ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, disk=full)))
    assert report.cause is Cause.DISK_FULL and "masternode3's etcd disk is full" in report.one_line_text
    assert get_layer_status(report, "Disk") is LayerStatus.BAD
    no_inodes = DiskSpace("/var", 100 * GIB, 50 * GIB, 0)
    assert (
        diagnose_node3(
            ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, disk=no_inodes))
        ).cause
        is Cause.DISK_FULL
    )


def test_slow_flushes_are_diagnosed_as_a_slow_disk():
    slow = make_fsync_endpoint(3, 0.812)
    report = diagnose_node3(make_view_with_node3(slow), make_probe(make_attempts(), make_inspection(RUNNING)))
    assert (
        report.cause is Cause.SLOW_DISK
        and "slow disk" in report.one_line_text
        and "812" in report.one_line_text
    )


def test_disk_is_not_blamed_when_requests_that_need_no_disk_are_slow_too():
    late = LatencySeries((0.2,) * 6)
    report = diagnose_node3(
        make_view_with_node3(make_fsync_endpoint(3, 0.812, serializable=late, diskless=late)),
        make_probe(make_attempts(), make_inspection(RUNNING)),
    )
    assert (report.cause, report.confidence, get_layer_status(report, "Disk")) == (
        Cause.SLOW,
        Confidence.UNSURE,  # without a profile
        LayerStatus.UNKNOWN,
    )


@pytest.mark.parametrize(("answered", "cause"), [(-1.0, Cause.FROZEN), (1.0, Cause.SLOW)])
def test_stopped_process_is_not_called_frozen_if_it_responded_during_the_probe(answered, cause):
    probe_result = make_probe((), make_inspection(replace(RUNNING, process_state="T")))
    silent = Reading(make_member_status(3), probe_result.started_at + answered).with_problem(
        SourceFailure(Fault.SILENT, "late"), NOW
    )
    late = make_endpoint(3, status=silent, diskless=LatencySeries((0.3,) * 6))
    assert diagnose_node3(make_view_with_node3(late), probe_result).cause is cause


def test_occasional_slow_fsyncs_are_not_enough_to_blame_the_disk():
    report = diagnose_node3(
        make_view_with_node3(make_fsync_endpoint(3, 0.812, median=0.002)),
        make_probe(make_attempts(), make_inspection(RUNNING)),
    )
    assert (report.cause, report.confidence) == (Cause.SLOW, Confidence.UNSURE)


@pytest.mark.parametrize(("stalls", "cause"), [(1, Cause.CUT_OFF), (5, Cause.SLOW_DISK)])
def test_repeated_slow_flushes_in_the_log_point_to_the_disk_not_to_isolation(stalls, cause):
    logged = find_signatures(['{"level":"warn","msg":"slow fdatasync","took":"1.2s"}'] * stalls, running=True)
    late = make_endpoint(3, reads=Reading(problem=SourceFailure(Fault.NO_QUORUM_READ, "late")))
    assert (
        diagnose_node3(
            make_view_with_node3(late),
            make_probe(make_attempts(), make_inspection(replace(RUNNING, signatures=logged))),
        ).cause
        is cause
    )


@pytest.mark.parametrize(
    ("alarm", "cause", "confidence"),
    [
        ("memberID:163 alarm:CORRUPT ", Cause.DIVERGED, Confidence.CERTAIN),
        ("memberID:161 alarm:CORRUPT ", Cause.HEALTHY, Confidence.CERTAIN),
        ("alarm:CORRUPT ", Cause.DIVERGED, Confidence.UNSURE),
    ],
)
def test_only_the_member_named_in_a_corrupt_alarm_is_diagnosed_as_diverged(alarm, cause, confidence):
    """Every member reports the alarm, and a healthy member must not be replaced because of it."""
    view = make_view_with_node3(make_endpoint(3, status=Reading(make_member_status(3, errors=(alarm,)), NOW)))
    report = diagnose_node3(view, make_probe(make_attempts(), make_inspection(RUNNING)))
    assert (report.cause, report.confidence) == (cause, confidence)


def test_clock_skew_is_diagnosed_only_if_the_clock_differs_from_the_other_hosts():
    report = diagnose_node3(
        ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, clock_offset=-90.0))
    )
    assert report.cause is Cause.CLOCK_SKEW and "90 seconds behind" in report.one_line_text
    facts = [make_host_view(n).facts.value for n in (1, 2, 3)]
    equally_skewed = tuple(
        make_host_view(n, facts=Reading(replace(f, clock_offset=-90.0), NOW - 3))
        for n, f in enumerate(facts, 1)
        if f
    )
    assert (
        diagnose_node3(
            make_healthy_view(hosts=equally_skewed),
            make_probe(make_attempts(), make_inspection(RUNNING, clock_offset=-90.0)),
        ).cause
        is Cause.HEALTHY
    )


def find_clock_problem(view, member_id, probe):
    return assess_cluster(view.add_probe(member_id, probe)).find_problem(member_id, Cause.CLOCK_SKEW)


def test_clock_problem_is_still_described_when_another_cause_ranks_higher():
    late = make_probe(make_attempts(REFUSED), make_inspection(make_exited_container(143), clock_offset=-90.0))
    assert diagnose_node3(NODE3_DOWN, late).cause is Cause.PROCESS_EXITED
    assert (
        find_clock_problem(NODE3_DOWN, 0xA3, late).summary == "The clock on masternode3 is 90 seconds behind"
    )
    assert not find_clock_problem(
        NODE3_DOWN, 0xA3, make_probe(make_attempts(REFUSED), make_inspection(make_exited_container(143)))
    )


def test_disk_of_unknown_size_is_not_diagnosed_as_full():
    nothing = make_inspection(RUNNING, disk=DiskSpace("/var", 0, 0))
    assert diagnose_node3(ALL_HEALTHY, make_probe(make_attempts(), nothing)).cause is Cause.HEALTHY


def test_expiring_certificate_or_filling_disk_is_diagnosed_only_if_nothing_else_is_wrong():
    facts = make_host_view(3).facts.value
    assert facts is not None
    expiring = replace(facts, certificates=(Certificate("/x/etcd-peer-masternode3.crt", NOW + 86400 * 5),))
    hosts = (make_host_view(1), make_host_view(2), make_host_view(3, facts=Reading(expiring, NOW - 3)))
    report = diagnose_node3(
        make_healthy_view(hosts=hosts), make_probe(make_attempts(), make_inspection(RUNNING))
    )
    assert (
        report.cause is Cause.CERTIFICATE_EXPIRING
        and report.summary == "a certificate on masternode3 expires in 5 days"
    )
    assert report.command == "oc delete secret -n openshift-etcd etcd-peer-masternode3"
    assert (
        diagnose_node3(
            make_view_with_node3(make_down_endpoint(3), hosts=hosts),
            make_probe(make_attempts(REFUSED), make_inspection(RUNNING)),
        ).cause
        is not Cause.CERTIFICATE_EXPIRING
    )
    tight = DiskSpace("/var", 100 * GIB, 6 * GIB, 1_000_000)
    assert (
        diagnose_node3(ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, disk=tight))).cause
        is Cause.DISK_ALMOST_FULL
    )
    assert (
        diagnose_node3(
            ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, time_source=TimeSource()))
        ).cause
        is Cause.NO_TIME_SERVER
    )


def test_tiny_negative_clock_offset_is_not_shown_as_minus_zero():
    report = diagnose_node3(
        ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, clock_offset=-0.03))
    )
    assert next(layer.summary for layer in report.layers if "clock" in layer.summary).endswith("clock +0.0 s")


def test_member_reachable_only_from_its_own_host_has_a_network_problem():
    mixed = (*make_attempts(hosts=(NODE3,)), *make_attempts(CONNECT_TIMEOUT, hosts=NODE_NAMES[:2]))
    report = diagnose_node3(
        make_view_with_node3(make_down_endpoint(3, Fault.SILENT)), make_probe(mixed, make_inspection(RUNNING))
    )
    assert report.cause is Cause.NETWORK and "is not reachable from" in report.one_line_text


def test_member_that_never_started_or_is_not_in_the_member_list_is_diagnosed_as_such():
    members = MemberList(
        0xC1, (make_member(1), make_member(2), make_member(3, name="", client_urls=())), 0xA1
    )
    nodes = tuple(NodeFacts(f"masternode{n}", make_member(n).host_address, True) for n in (1, 2, 3))
    view = make_healthy_view(
        members=Reading(members, NOW - 1),
        endpoints=(make_endpoint(1), make_endpoint(2)),
        api=make_api_reading(nodes=nodes),
    )
    assert diagnose_node3(view, make_probe()).cause is Cause.UNSTARTED
    assert diagnose_member(view, 0xBEEF, make_probe()).cause is Cause.NOT_LISTED


def test_member_that_could_not_be_probed_gets_an_unsure_report_and_no_action():
    down_endpoint = make_down_endpoint(3, Fault.NOT_QUERIED, "no host")
    report = diagnose_node3(
        make_view_with_node3(down_endpoint), make_probe(skipped_hosts=(("masternode1", TLS_TIMEOUT),))
    )
    assert (report.cause, report.confidence, report.advice) == (
        Cause.CANNOT_PROBE,
        Confidence.UNSURE,
        RecommendedAction.LEAVE,
    )
    assert get_layer_status(report, "TCP") is LayerStatus.NOT_CHECKED


def test_diagnosis_is_not_certain_while_probes_are_pending():
    half = make_probe(
        make_attempts(REFUSED),
        make_inspection(make_exited_container(143)),
        pending=("masternode2",),
        duration=None,
    )
    report = diagnose_node3(NODE3_DOWN, half)
    assert report.confidence is Confidence.LIKELY and not report.is_complete


PROBLEMS = st.sampled_from(
    [
        None,
        REFUSED,
        TLS_TIMEOUT,
        CONNECT_TIMEOUT,
        SourceFailure(Fault.TLS, "x"),
        SourceFailure(Fault.NOT_QUERIED, "y"),
    ]
)
CONTAINERS = st.sampled_from(
    [
        None,
        RUNNING,
        replace(RUNNING, process_state="T"),
        make_exited_container(2),
        make_exited_container(0),
        make_exited_container(137),
    ]
)
NODE3_ENDPOINTS = st.sampled_from(
    [
        make_endpoint(3),
        make_down_endpoint(3),
        make_down_endpoint(3, Fault.SILENT),
        make_down_endpoint(3, Fault.TLS),
        make_leaderless_endpoint(3),
    ]
)


@given(NODE3_ENDPOINTS, st.lists(PROBLEMS, max_size=3), CONTAINERS, st.booleans(), st.booleans())
def test_any_probe_result_gives_a_report_that_fits_a_line_and_has_safe_advice(
    third, problems, container, probed, manifest
):
    attempts = tuple(
        attempt
        for name, problem in zip(NODE_NAMES, problems, strict=False)
        for attempt in make_attempts(problem, hosts=(name,))
    )
    report = diagnose_node3(
        make_view_with_node3(third),
        make_probe(attempts, make_inspection(container, has_manifest=manifest) if probed else None),
    )
    assert "\n" not in report.one_line_text and report.summary and report.step
    assert "{" not in report.command and len(report.summary) <= 76, "a line at 80 columns"
    assert len(report.step) <= 74
    # never for a member that responds or can be repaired
    if report.advice is RecommendedAction.REPLACE:
        assert not third.status.get_if_fresh(NOW, 3.5)
        assert report.confidence is not Confidence.UNSURE
    if any(p is None for p in problems):
        assert report.cause not in (Cause.MACHINE_GONE, Cause.NODE_DOWN, Cause.CANNOT_PROBE)


def test_no_two_causes_share_a_code():
    """The second would silently become another name of the first, and lose its row."""
    assert list(Cause.__members__) == [cause.name for cause in Cause]


def test_row_of_a_cause_must_answer_the_safety_questions():
    with pytest.raises(TypeError, match="'can_return', 'on_restart', and 'on_restore'"):
        CauseInfo("swap-on", "its host swaps", RecommendedAction.REPAIR, "Turn swap off")


@pytest.mark.parametrize("info", [cause.info for cause in Cause if cause.info.finding_code])
def test_row_of_a_cause_names_an_existing_finding_code(info):
    assert info.finding_code in list(FindingCode)


def test_every_cause_that_advises_waiting_has_a_time_limit():
    unlimited = [c for c in Cause if c.info.advice is RecommendedAction.WAIT and not c.info.wait_seconds]
    assert unlimited == [Cause.HOST_OVERLOADED]  # its step is to diagnose again


def test_changed_ssh_host_key_is_diagnosed_as_address_reused():
    other = SourceFailure(
        Fault.HOST_KEY_CHANGED, "192.168.50.12 shows another SSH host key than the known one"
    )
    not_ready = NodeFacts(NODE3, "192.168.50.12", False, "unreachable")
    view, probe_result = make_unreachable_node3(api=make_api_with_node3(not_ready))
    hosts = tuple(
        replace(h, link=replace(h.link, problem=other)) if h.name == NODE3 else h for h in view.hosts
    )
    probe_result = replace(
        probe_result, attempts=make_attempts(REFUSED, hosts=NODE_NAMES[:2]), own_host_problem=other
    )
    report = diagnose_node3(replace(view, hosts=hosts), probe_result)
    assert (report.cause, report.advice, report.confidence) == (
        Cause.ADDRESS_REUSED,
        RecommendedAction.REPAIR,
        Confidence.LIKELY,
    ), report.one_line_text
    assert "another machine may have masternode3's address" in report.one_line_text


def test_host_with_a_timed_out_inspection_is_not_down_while_ssh_still_works():
    slow = SourceFailure(Fault.SILENT, "no answer within 4.6 s")
    probe_result = make_probe(make_attempts(REFUSED), None, own_host_problem=slow)
    fresh = replace(make_view_with_node3(make_down_endpoint(3)), now=NOW + 10)
    hosts = tuple(replace(h, link=Reading(0.001, NOW + 9)) if h.name == NODE3 else h for h in fresh.hosts)
    assert diagnose_node3(replace(fresh, hosts=hosts), probe_result).cause is Cause.UNKNOWN
    silent = tuple(replace(h, link=Reading(0.001, NOW - 60)) if h.name == NODE3 else h for h in fresh.hosts)
    assert diagnose_node3(replace(fresh, hosts=silent), probe_result).cause is Cause.NOT_READ
    failed = tuple(replace(h, link=Reading(0.001, NOW - 60, slow)) if h.name == NODE3 else h for h in silent)
    assert diagnose_node3(replace(fresh, hosts=failed), probe_result).cause is Cause.NODE_DOWN


def test_healthy_diagnosis_is_not_certain_if_the_host_clock_could_not_be_read():
    report = diagnose_node3(
        ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, clock_offset=None))
    )
    assert (report.cause, report.confidence) == (Cause.HEALTHY, Confidence.LIKELY)
    assert "its clock could not be read" in report.one_line_text


# What the container logs before etcd itself starts.

DATA_DESTROYED_LINE = (
    'member "https://192.168.50.12:2380" dataDir has been destroyed and must be removed from the cluster'
)
NOT_IN_MEMBER_LIST_LINE = (
    'member "https://192.168.50.12:2380" not found in member list but dataDir exists, check operator logs '
    "for possible scaling problems"
)


def make_starting_container(
    seconds: float, startup: StartupPhase = StartupPhase.FINISHED, **changes: Any
) -> ContainerInfo:
    return replace(RUNNING, started=NOW - seconds, startup=startup, **changes)


def test_starting_etcd_is_given_time_even_without_quorum():
    """All control plane nodes were switched on together."""
    view = make_healthy_view(
        endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)), api=Reading()
    )
    report = diagnose_node3(
        view, make_probe(make_attempts(REFUSED), make_inspection(make_starting_container(100)))
    )
    assert (report.cause, report.advice) == (Cause.STARTING, RecommendedAction.WAIT)


@pytest.mark.parametrize(
    "startup", [StartupPhase.FETCHING_MEMBERS, StartupPhase.WAITING_FOR_PORTS, StartupPhase.OPENING_DATABASE]
)
def test_container_in_a_startup_phase_is_waited_for_not_restarted(startup):
    """Stopping the container would only make it start its wait again, every time."""
    report = diagnose_node3(
        NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(make_starting_container(100, startup)))
    )
    assert (report.cause, report.advice, report.confidence) == (
        Cause.STARTING,
        RecommendedAction.WAIT,
        Confidence.LIKELY,
    ), report.one_line_text
    assert startup.value in report.one_line_text and "crictl stop" not in report.one_line_text


def test_startup_without_log_output_is_waited_for_until_the_timeout():
    assert (
        diagnose_node3(
            NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(make_starting_container(150)))
        ).advice
        is RecommendedAction.WAIT
    )
    assert (
        diagnose_node3(
            NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(make_starting_container(250)))
        ).advice
        is RecommendedAction.RESTART
    )


def test_ports_that_never_become_free_are_diagnosed_as_taken():
    long = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(REFUSED),
            make_inspection(make_starting_container(200, StartupPhase.WAITING_FOR_PORTS)),
        ),
    )
    before = replace(
        make_starting_container(230, StartupPhase.WAITING_FOR_PORTS), state="exited", exit_code=137
    )
    again = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(REFUSED),
            make_inspection(containers=(make_starting_container(20, StartupPhase.WAITING_FOR_PORTS), before)),
        ),
    )
    for report in (long, again):
        assert (report.cause, report.advice) == (
            Cause.PORT_TAKEN,
            RecommendedAction.REPAIR,
        ) and "ss -tanp" in report.command
    stopped = replace(
        make_starting_container(60, StartupPhase.WAITING_FOR_PORTS), state="exited", exit_code=137
    )
    by_hand = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(REFUSED),
            make_inspection(
                containers=(make_starting_container(20, StartupPhase.WAITING_FOR_PORTS), stopped)
            ),
        ),
    )
    assert by_hand.cause is Cause.STARTING, "the previous container was stopped by hand"


def test_hung_startup_calls_for_a_restart_and_means_a_locked_database_if_it_recurs():
    """A restart frees a lock held inside the container. If the lock persists, its holder is elsewhere."""
    slow = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(TLS_TIMEOUT, connected=True),
            make_inspection(make_starting_container(100, StartupPhase.OPENING_DATABASE)),
        ),
    )
    assert (slow.cause, slow.advice) == (Cause.STARTING, RecommendedAction.WAIT), slow.one_line_text
    busy = make_inspection(make_starting_container(600, StartupPhase.OPENING_DATABASE), load=9.0)
    stuck = diagnose_node3(NODE3_DOWN, make_probe(make_attempts(TLS_TIMEOUT, connected=True), busy))
    assert (stuck.cause, stuck.confidence, stuck.advice) == (
        Cause.HUNG,
        Confidence.CERTAIN,
        RecommendedAction.RESTART,
    )
    assert "is stuck starting up" in stuck.one_line_text and "crictl stop" in stuck.command
    before = replace(
        make_starting_container(620, StartupPhase.OPENING_DATABASE), state="exited", exit_code=137
    )
    again = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(TLS_TIMEOUT),
            make_inspection(containers=(make_starting_container(20, StartupPhase.OPENING_DATABASE), before)),
        ),
    )
    assert (again.cause, again.advice) == (
        Cause.DATABASE_LOCKED,
        RecommendedAction.REPAIR,
    ) and "lslocks" in again.command


def test_restarted_container_waiting_again_for_the_member_list_counts_as_starting():
    before = replace(make_starting_container(400, StartupPhase.FETCHING_MEMBERS), state="exited", exit_code=1)
    repeated = make_inspection(
        containers=(make_starting_container(20, StartupPhase.FETCHING_MEMBERS), before)
    )
    assert diagnose_node3(NODE3_DOWN, make_probe(make_attempts(REFUSED), repeated)).cause is Cause.STARTING


def test_startup_that_finds_its_data_destroyed_is_diagnosed_as_data_wiped():
    report = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(REFUSED),
            make_inspection(
                make_exited_container(1, DATA_DESTROYED_LINE), data=DataDirectoryInfo("/var/lib/etcd")
            ),
        ),
    )
    assert (report.cause, report.advice) == (
        Cause.DATA_WIPED,
        RecommendedAction.REPLACE,
    )
    assert "its data was deleted" in report.one_line_text


def test_member_not_yet_in_the_member_list_waits_for_the_operator():
    container = make_starting_container(
        9, StartupPhase.FETCHING_MEMBERS, signatures=find_signatures((NOT_IN_MEMBER_LIST_LINE,), running=True)
    )
    for variant in (container, replace(container, state="exited", exit_code=1)):
        report = diagnose_node3(NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(variant)))
        assert (report.cause, report.advice) == (Cause.NOT_ADDED_YET, RecommendedAction.WAIT), (
            report.one_line_text
        )


def test_panic_message_is_quoted_in_the_reasons():
    report = diagnose_node3(
        NODE3_DOWN,
        make_probe(
            make_attempts(REFUSED),
            make_inspection(make_exited_container(2, "panic: failed to nodeToMember", "exit status 2")),
        ),
    )
    assert str(report.reasons[0]) == "Log: panic: failed to nodeToMember"


def test_advice_for_an_overloaded_host_is_to_wait_not_to_restart_etcd():
    busy = make_inspection(RUNNING, load=9.0)
    report = diagnose_node3(
        make_view_with_node3(make_down_endpoint(3, Fault.SILENT)),
        make_probe(make_attempts(TLS_TIMEOUT, connected=True), busy),
    )
    assert (report.cause, report.advice) == (Cause.HOST_OVERLOADED, RecommendedAction.WAIT), (
        report.one_line_text
    )


def test_host_that_accepts_connections_but_does_not_respond_is_overloaded_not_down():
    """Not even SSH responds, but the machine is overloaded and must not be replaced."""
    late = SourceFailure(Fault.SILENT, "no session within 8 s")
    view = make_view_with_node3(
        make_down_endpoint(3, Fault.SILENT),
        hosts=(make_host_view(1), make_host_view(2), make_host_view(3, link=Reading(0.001, NOW - 60, late))),
    )
    report = diagnose_node3(
        view, make_probe(make_attempts(TLS_TIMEOUT, connected=True), own_host_problem=late)
    )
    assert (report.cause, report.advice) == (Cause.HOST_OVERLOADED, RecommendedAction.WAIT), (
        report.one_line_text
    )
    off = diagnose_node3(view, make_probe(make_attempts(TLS_TIMEOUT), own_host_problem=late))
    assert off.cause is Cause.NODE_DOWN, off.one_line_text


@pytest.mark.parametrize(
    ("view", "probe_result"),
    [
        (NODE3_DOWN, MemberProbeResult(started_at=NOW)),
        (NODE3_DOWN, make_probe(make_attempts(REFUSED))),
        (
            make_view_with_node3(make_down_endpoint(3, Fault.SILENT)),
            make_probe(make_attempts(TLS_TIMEOUT, connected=True), make_inspection(RUNNING)),
        ),
        (make_view_with_node3(make_down_endpoint(3, Fault.SILENT)), make_probe(make_attempts(TLS_TIMEOUT))),
    ],
)
def test_diagnosis_is_not_final_while_a_probe_is_pending(view, probe_result):
    probe_result = replace(probe_result, duration=None, pending=("masternode2",))
    assert diagnose_node3(view, probe_result).cause is Cause.STILL_PROBING and not is_diagnosis_final(
        view, 0xA3, probe_result
    )
    assert (
        diagnose_node3(view, replace(probe_result, duration=20.0, pending=())).cause
        is not Cause.STILL_PROBING
    )


def test_healthy_diagnosis_is_not_final_until_the_host_is_inspected():
    probe_result = make_probe(make_attempts(), duration=None, pending=("its host",))
    assert not is_diagnosis_final(ALL_HEALTHY, 0xA3, probe_result)
    assert is_diagnosis_final(ALL_HEALTHY, 0xA3, replace(probe_result, own_host=make_inspection(RUNNING)))


# Two members with the same name.


def test_advice_for_the_old_member_of_a_rebuilt_host_is_to_remove_only_the_member():
    report = diagnose_member(
        VIEW_WITH_FORMER_MEMBER_DOWN, FORMER_MEMBER.id, make_probe(make_attempts(REFUSED))
    )
    assert (report.cause, report.advice) == (Cause.FORMER_MEMBER, RecommendedAction.REMOVE), (
        report.one_line_text
    )
    assert "etcdctl member remove a9" in report.one_line_text and "192.168.50.18" in report.one_line_text
    assert "crictl" not in report.one_line_text and "kubelet" not in report.one_line_text
    current = diagnose_member(
        VIEW_WITH_FORMER_MEMBER_DOWN, 0xA3, make_probe(make_attempts(), make_inspection(RUNNING))
    )
    assert current.cause is Cause.HEALTHY and "192.168.50.12" in current.one_line_text


def test_host_is_matched_to_the_running_one_of_two_members_with_the_same_name():
    view = make_view_with_duplicate_name(
        make_endpoint(1), make_endpoint(2), make_endpoint(3), make_down_endpoint(9), address=""
    )
    rows = {row.member.id: row for row in assess_cluster_health(view).members}
    assert rows[0xA3].host is not None and rows[0xA3].pod is not None
    assert rows[FORMER_MEMBER.id].host is None and rows[FORMER_MEMBER.id].pod is None


def test_backup_and_restore_map_a_host_to_its_running_member_not_the_former_member():
    third = next(h for h in VIEW_WITH_FORMER_MEMBER_DOWN.hosts if h.name == NODE3)
    on_host, of_host = (
        host_selection.find_member_on_host(VIEW_WITH_FORMER_MEMBER_DOWN, third),
        find_member_on_host(VIEW_WITH_FORMER_MEMBER_DOWN, third),
    )
    assert on_host is not None and on_host.member.id == 0xA3, "backups are taken from there"
    assert of_host is not None and of_host.id == 0xA3, "a restore reads its data"


def test_neither_member_with_a_duplicate_name_is_removed_while_both_are_down():
    known = make_view_with_duplicate_name(
        make_endpoint(1), make_endpoint(2), make_down_endpoint(3), make_down_endpoint(9)
    )
    never = replace(make_down_endpoint(3).status, value=None)
    unknown = make_view_with_duplicate_name(
        make_endpoint(1),
        make_endpoint(2),
        replace(make_down_endpoint(3), status=never),
        replace(make_down_endpoint(9), status=never),
        address="",
    )
    for view in (known, unknown):
        for member_id in (0xA3, FORMER_MEMBER.id):
            assert (
                diagnose_member(view, member_id, make_probe(make_attempts(REFUSED))).advice
                is not RecommendedAction.REMOVE
            )
    assert (
        "Do not remove either until one of them responds"
        in diagnose_member(unknown, 0xA3, make_probe(make_attempts(REFUSED))).one_line_text
    )


def test_former_member_is_identified_by_its_address_while_its_replacement_restarts():
    view = make_view_with_duplicate_name(
        make_endpoint(1), make_endpoint(2), make_down_endpoint(3), make_down_endpoint(9)
    )
    replacement = replace(RUNNING, peer_url="https://192.168.50.12:2380")
    report = diagnose_member(
        view, FORMER_MEMBER.id, make_probe(make_attempts(REFUSED), make_inspection(replacement))
    )
    assert report.advice is RecommendedAction.REMOVE and report.summary.startswith(
        "masternode3 (192.168.50.18) is a former "
    )


def test_former_member_is_removed_only_after_a_failed_connection_attempt():
    assert (
        diagnose_member(VIEW_WITH_FORMER_MEMBER_DOWN, FORMER_MEMBER.id, make_probe()).advice
        is RecommendedAction.LEAVE
    )
    assert (
        diagnose_member(
            VIEW_WITH_FORMER_MEMBER_DOWN,
            FORMER_MEMBER.id,
            make_probe(make_attempts(TLS_TIMEOUT, hosts=NODE_NAMES[:1])),
        ).advice
        is RecommendedAction.REMOVE
    )


def test_advice_without_quorum_is_to_start_other_members_before_removing_a_former_one():
    view = make_view_with_duplicate_name(
        make_leaderless_endpoint(1), make_leaderless_endpoint(2), make_endpoint(3), make_down_endpoint(9)
    )
    assert (
        "Start the other members first"
        in diagnose_member(view, FORMER_MEMBER.id, make_probe(make_attempts(REFUSED))).one_line_text
    )


def test_member_is_diagnosed_as_former_if_etcd_on_its_host_has_another_peer_url():
    """The host was rebuilt at another address, and its new etcd is not in the list yet."""
    other = replace(RUNNING, peer_url="https://192.168.50.99:2380", process_state="T")
    report = diagnose_node3(NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(other)))
    assert (report.cause, report.advice) == (Cause.FORMER_MEMBER, RecommendedAction.REMOVE), (
        report.one_line_text
    )
    assert (
        "192.168.50.99" in " ".join(map(str, report.reasons))
        and "etcdctl member remove a3" in report.one_line_text
    )
    assert "another member" in next(
        layer_result.summary for layer_result in report.layers if layer_result.name == "Container"
    )


def test_member_listed_by_host_name_is_not_mistaken_for_a_former_member():
    """Clusters installed with 4.3 have such members, although their etcd starts with an IP address."""
    third = make_member(3, peer_urls=("https://etcd-2.ocp.lab:2380",))
    members = Reading(MemberList(0xC1, (make_member(1), make_member(2), third), 0xA1), NOW - 1)
    frozen = make_inspection(replace(RUNNING, process_state="T", peer_url="https://192.168.50.12:2380"))
    report = diagnose_node3(
        replace(NODE3_DOWN, members=members), make_probe(make_attempts(TLS_TIMEOUT), frozen)
    )
    assert report.cause is Cause.FROZEN, report.one_line_text


def test_finding_identifies_the_former_member_by_its_address():
    api = make_api_reading(member_report=OperatorMemberReport(3, 4, "masternode3 is unhealthy"))
    findings = collect_findings(
        replace(
            VIEW_WITH_FORMER_MEMBER_DOWN,
            api=api,
            probes={FORMER_MEMBER.id: make_probe(make_attempts(REFUSED))},
        ),
        assess_cluster_health(VIEW_WITH_FORMER_MEMBER_DOWN),
    )
    former = next(f for f in findings if f.key == "member-a9")
    assert former.cause is Cause.FORMER_MEMBER and "masternode3 (192.168.50.18)" in former.summary
    assert former.step is not None and (former.step.kind, former.step.member_id) == (
        NextStepKind.REPLACE,
        0xA9,
    )


def test_client_port_that_serves_no_http_is_not_a_fault():
    """From OpenShift 4.23 on, the client port closes the connection on an HTTP request."""
    closed = SourceFailure(Fault.DROPPED, "it closes the connection without an answer")
    silent = make_probe(
        make_attempts(
            closed, connected=True, certificate=VALID_CERTIFICATE, verify_code=0, verify_message="ok"
        ),
        make_inspection(RUNNING),
    )
    report = diagnose_member(make_healthy_view(), make_member(3).id, silent)
    http = next(layer for layer in report.layers if layer.name == "HTTP")
    assert (http.status, http.summary) == (LayerStatus.UNKNOWN, "no /health on this port")
    assert report.cause is Cause.HEALTHY


def test_every_repairable_cause_has_a_repair_procedure():
    from etcdtui.procedures.repair.member_steps import STRATEGY_BY_REPAIR

    assert {*STRATEGY_BY_REPAIR, RepairKind.CLEAR_NOSPACE} == set(RepairKind)


def test_conclusion_is_labelled_likely_when_the_cause_is_not_certain():
    report = DiagnosisReport(
        "m3", (), Cause.NODE_DOWN, Confidence.LIKELY, "m3 is down", RecommendedAction.LEAVE
    )
    assert to_plain_text(render_conclusion(report, None, False)[-1].line) == "  Diagnosis  likely"


@pytest.mark.parametrize("port", [TLS_TIMEOUT, REFUSED], ids=["silent", "refused"])
@pytest.mark.parametrize("fault", [Fault.SILENT, Fault.REFUSED, Fault.UNREACHABLE, Fault.DROPPED])
def test_api_error_is_shown_but_not_used_as_evidence_about_the_host_or_network(fault, port):
    error = SourceFailure(fault, "The API failed")
    third = make_host_view(3, access_method=AccessMethod.API, link=Reading().with_problem(error, NOW))
    view = make_view_with_node3(
        make_down_endpoint(3, port.fault), hosts=(make_host_view(1), make_host_view(2), third)
    )
    report = diagnose_node3(
        view,
        make_probe(
            make_attempts(port, NODE_NAMES[:2], connected=port is TLS_TIMEOUT), own_host_problem=error
        ),
    )
    assert (report.cause, report.reasons[0].value) == (Cause.UNKNOWN, error.message)


@pytest.mark.parametrize(
    ("ready", "operator", "cause"),
    [
        (True, EtcdOperatorFacts(), Cause.MANIFEST_MISSING),
        (False, EtcdOperatorFacts(), Cause.UNKNOWN),
        (True, EtcdOperatorFacts(installing_node=NODE3), Cause.ROLLOUT),
        (True, EtcdOperatorFacts(installing_node=NODE_NAMES[0]), Cause.MANIFEST_MISSING),
    ],
)
def test_missing_pod_is_blamed_on_the_manifest_only_on_a_ready_node_without_a_rollout(ready, operator, cause):
    error = SourceFailure(Fault.NO_POD, "No pod.")
    hosts = (
        make_host_view(1),
        make_host_view(2),
        make_host_view(3, access_method=AccessMethod.API, link=Reading().with_problem(error, NOW)),
    )
    view = make_view_with_node3(
        make_down_endpoint(3),
        hosts=hosts,
        api=make_api_reading(
            pods=(), nodes=(NodeFacts(NODE3, "192.168.50.12", ready),), etcd_operator=operator
        ),
    )
    assert (
        diagnose_node3(view, make_probe(make_attempts(REFUSED, NODE_NAMES[:2]), own_host_problem=error)).cause
        is cause
    )


def test_disk_is_reported_as_almost_full_before_the_kubelet_starts_evicting_pods():
    disk = DiskSpace("/var", 100 * GIB, 16 * GIB)
    assert (
        diagnose_node3(ALL_HEALTHY, make_probe(make_attempts(), make_inspection(RUNNING, disk=disk))).cause
        is Cause.DISK_ALMOST_FULL
    )


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (make_fatal_log_line("wal: file not found"), Cause.DATA_DAMAGED),
        (make_fatal_log_line("walpb: crc mismatch"), Cause.DATA_DAMAGED),
        ("panic: a3 state.commit 912 is out of range [1, 900]", Cause.DATA_DAMAGED),
        (make_fatal_log_line("failed to open database: input/output error"), Cause.FILESYSTEM_ERROR),
        (
            make_fatal_log_line("open /var/lib/etcd/member/wal: structure needs cleaning"),
            Cause.FILESYSTEM_ERROR,
        ),
        (make_fatal_log_line("failed to open database: cannot allocate memory"), Cause.OUT_OF_MEMORY),
        ("fatal error: runtime: out of memory", Cause.OUT_OF_MEMORY),
        ("panic: runtime error: invalid memory address or nil pointer dereference", Cause.CRASH_LOOP),
    ],
)
def test_crash_is_diagnosed_as_damaged_data_only_if_the_log_mentions_the_data(line, cause):
    assert (
        diagnose_node3(
            NODE3_DOWN, make_probe(make_attempts(REFUSED), make_inspection(make_exited_container(2, line)))
        ).cause
        is cause
    )


@pytest.mark.parametrize(
    ("written_ago", "started_ago", "process", "cause"),
    [
        (2, 3600, "S", Cause.DEFRAGMENTING),
        (2, 3600, "D", Cause.DEFRAGMENTING),
        (2, 3600, "T", Cause.FROZEN),
        (900, 3600, "S", Cause.HUNG),
        (250, 200, "S", Cause.HUNG),
    ],
)
def test_unresponsive_member_is_defragmenting_only_while_it_writes_the_new_file(
    written_ago, started_ago, process, cause
):
    data = DataDirectoryInfo("/var/lib/etcd", True, defrag_written_at=NOW - written_ago)
    inspection = make_inspection(
        replace(RUNNING, process_state=process, started=NOW - started_ago), data=data
    )
    assert (
        diagnose_node3(
            make_view_with_node3(make_down_endpoint(3, Fault.SILENT)),
            make_probe(make_attempts(TLS_TIMEOUT, connected=True), inspection),
        ).cause
        is cause
    )


def test_unstarted_learner_gets_a_single_finding_saying_that_it_does_not_vote():
    spare = make_member(4, name="", client_urls=(), learner=True)
    view = make_healthy_view(
        members=Reading(MemberList(0xC1, (*map(make_member, (1, 2, 3)), spare), 0xA1), NOW)
    )
    (finding,) = [
        candidate
        for candidate in collect_findings(view, assess_cluster_health(view))
        if candidate.member_id == spare.id
    ]
    assert "does not vote" in finding.summary


@pytest.mark.parametrize(
    ("log", "data", "cause"),
    [
        ("first-wal-file-missing", None, Cause.DATA_DAMAGED),
        ("middle-wal-file-missing", None, Cause.DATA_DAMAGED),
        ("last-wal-file-missing", None, Cause.DATA_DAMAGED),
        ("commit-out-of-range", None, Cause.DATA_DAMAGED),
        ("no-wal-file", DataDirectoryInfo("/var/lib/etcd", True, 92 << 20, 0), Cause.DATA_DAMAGED),
        ("no-wal-file", DataDirectoryInfo("/var/lib/etcd", True, 20480, 0), Cause.DATA_WIPED),
    ],
)
def test_damaged_data_is_distinguished_from_deleted_data_in_real_wal_error_logs(log, data, cause):
    lines = (Path(__file__).parents[3] / f"data/last-words/3.5.1-{log}.log").read_text().splitlines()
    report = diagnose_node3(
        NODE3_DOWN,
        make_probe(make_attempts(REFUSED), make_inspection(make_exited_container(2, *lines), data=data)),
    )
    assert (report.cause, report.advice) == (cause, RecommendedAction.REPLACE)


def test_renewal_is_not_advised_when_the_signer_has_expired():
    signer = Certificate("/c/configmaps/etcd-all-bundles/server-ca-bundle.crt", NOW - 3600)
    third = make_host_view(
        3, facts=Reading(replace(make_host_view(3).facts.value, certificates=(signer,)), NOW)
    )
    view = make_view_with_node3(
        make_down_endpoint(3, Fault.TLS), hosts=(make_host_view(1), make_host_view(2), third)
    )
    attempts = make_attempts(
        SourceFailure(Fault.TLS, "expired"), certificate=VALID_CERTIFICATE, verify_code=10, connected=True
    )
    assert diagnose_node3(view, make_probe(attempts, make_inspection(RUNNING))).cause is Cause.TLS


def test_host_that_no_other_host_reaches_is_down_even_if_only_the_api_reported_an_error():
    """Without quorum the API fails by itself, and SSH has never worked for a host that was already off."""
    error = SourceFailure(Fault.UNREACHABLE, "The API failed")
    third = make_host_view(3, access_method=AccessMethod.API, link=Reading().with_problem(error, NOW))
    view = make_view_with_node3(
        make_down_endpoint(3, Fault.SILENT),
        hosts=(make_host_view(1), make_host_view(2), third),
        api=Reading(problem=error),
    )
    probe = make_probe(make_attempts(CONNECT_TIMEOUT, NODE_NAMES[:1]), own_host_problem=error)
    assert diagnose_node3(view, probe).cause is Cause.NODE_DOWN


WRONG_ADDRESS_ATTEMPTS = make_attempts(
    SourceFailure(Fault.TLS, "IP address mismatch"),
    certificate=VALID_CERTIFICATE,
    verify_code=64,
    connected=True,
)


def test_rejected_certificate_explains_a_silent_member_before_its_stalls_do():
    stalls = find_signatures(['{"level":"warn","msg":"slow fdatasync","took":"2s"}'] * 5, running=True)
    inspection = make_inspection(replace(RUNNING, signatures=stalls))
    view = make_view_with_node3(make_down_endpoint(3, Fault.SILENT))
    assert diagnose_node3(view, make_probe(make_attempts(), inspection)).cause is Cause.SLOW_DISK
    report = diagnose_node3(view, make_probe(WRONG_ADDRESS_ATTEMPTS, inspection))
    assert report.cause is Cause.CERTIFICATE_NAME_MISMATCH


def test_quorum_step_names_the_member_to_repair_when_all_members_are_running():
    endpoints = (make_leaderless_endpoint(1), *(make_down_endpoint(n, Fault.SILENT) for n in (2, 3)))
    probe = make_probe(WRONG_ADDRESS_ATTEMPTS)
    probes = {0xA1: make_probe(make_attempts()), 0xA2: probe, 0xA3: probe}
    view = make_healthy_view(endpoints=endpoints, probes=probes, hints=HintStyle(()))
    assert assess_cluster(view).next_steps[0].message.startswith("Repair masternode2 before")


@pytest.mark.parametrize(("size", "is_full"), [(8 * GIB, True), (GIB, False)])
def test_database_under_a_nospace_alarm_is_called_full_only_if_its_size_agrees(size, is_full):
    statuses = {
        n: make_member_status(n, db_size=size, errors=("memberID:9 alarm:NOSPACE ",)) for n in (1, 2, 3)
    }
    endpoints = tuple(make_endpoint(n, status=Reading(status, NOW)) for n, status in statuses.items())
    view = make_healthy_view(endpoints=endpoints)
    report = diagnose_node3(view, make_probe(make_attempts(), make_inspection(RUNNING)))
    assessment = assess_cluster(view)
    assert report.cause is Cause.QUOTA
    assert ("at its quota" in report.summary) is is_full
    assert ("full" in assessment.health.write_outage) is is_full
    assert ("is full" in assessment.findings[0].summary) is is_full


def test_invalid_certificates_are_repaired_before_the_member_that_rejects_them():
    rejecting = make_probe(make_attempts(SourceFailure(Fault.TLS, "bad certificate"), NODE_NAMES[1:]))
    invalid = make_probe(WRONG_ADDRESS_ATTEMPTS)
    endpoints = tuple(make_down_endpoint(number, Fault.TLS) for number in (1, 2, 3))
    view = make_healthy_view(endpoints=endpoints, probes={0xA1: rejecting, 0xA2: invalid, 0xA3: invalid})
    causes = [problem.cause for problem in assess_cluster(view).problems]
    assert causes == [Cause.CERTIFICATE_NAME_MISMATCH, Cause.CERTIFICATE_NAME_MISMATCH, Cause.TLS]


def test_advice_for_a_second_cluster_moves_its_data_so_that_it_is_not_started_again():
    foreign = make_endpoint(3, status=Reading(make_member_status(3, cluster_id=0xC2), NOW))
    assert "move its data aside" in assess_cluster(make_view_with_node3(foreign)).next_steps[0].message
    emptied = make_inspection(has_manifest=False, data=DataDirectoryInfo("/var/lib/etcd", False, None, 0))
    report = diagnose_node3(NODE3_DOWN, make_probe(make_attempts(REFUSED), emptied))
    assert report.advice is RecommendedAction.REPLACE
