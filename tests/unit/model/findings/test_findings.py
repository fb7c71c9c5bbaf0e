"""Each rule reports its problem with a summary, evidence and a next step, and none on a healthy cluster."""

from dataclasses import replace
from typing import Any

import pytest

from etcdtui.guidance.hints import HintStyle
from etcdtui.model.assessment.headline import choose_status_label
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.certificate_expiry import find_expiring_certificates
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    Certificate,
    DiskSpace,
    NodeFacts,
    OperatorFacts,
    OperatorMemberReport,
    TimeSource,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings import all_rules
from etcdtui.model.findings.all_rules import collect_findings, merge_effects
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.membership.members import DiskMetrics, MemberList, Timing
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.finding_helpers import (
    get_finding,
    list_findings,
    make_changed_host,
    make_faulty_views,
)
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_fsync_endpoint,
    make_healthy_view,
    make_host_backup_files,
    make_host_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
    make_view_with_endpoints,
)


def test_healthy_cluster_has_no_finding_worse_than_advice():
    view = make_healthy_view()
    assert assess_cluster_health(view).level is HealthLevel.HEALTHY
    assert {f.severity for f in list_findings(view)} <= {Severity.ADVICE, Severity.GOOD}
    assert get_finding(view, "good").summary == "3/3 members healthy. Leader: masternode1."
    assert "on the cluster only" in get_finding(view, "backup").summary


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (Fault.REFUSED, "is not running"),
        (Fault.SILENT, "is not responding"),
        (Fault.UNREACHABLE, "no network route"),
        (Fault.DROPPED, "is closing connections"),
        (Fault.TLS, "TLS handshake"),
    ],
)
def test_unreachable_member_finding_names_the_kind_of_failure(fault, expected):
    finding = get_finding(
        make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3, fault)),
        "member-a3",
    )
    # Until its first diagnosis, a silent member may only be defragmenting.
    assert finding.severity is (Severity.WARNING if fault is Fault.SILENT else Severity.CRITICAL)
    assert expected in finding.summary and finding.summary.startswith("masternode3")
    assert finding.evidence_text and "14 s" in finding.evidence_text
    assert finding.next_step


def test_failed_member_finding_warns_that_another_failure_would_lose_quorum():
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    assert assess_cluster_health(view).level is HealthLevel.DEGRADED
    assert "One more failure will lose quorum." in get_finding(view, "member-a3").evidence_text
    assert "Do not reboot other nodes" in get_finding(view, "member-a3").next_step
    step = get_finding(replace(view, hints=HintStyle(())), "member-a3").next_step
    assert step == "Do not reboot other nodes. To see why, run: etcdtui diagnose masternode3"


@pytest.mark.parametrize(("updated_node", "is_mentioned"), [("masternode3", True), ("masternode1", False)])
def test_stopped_member_finding_mentions_a_rollout_only_on_its_own_node(updated_node, is_mentioned):
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    finding = get_finding(replace(view, api=make_api_reading(installing_node=updated_node)), "member-a3")
    assert finding.severity is (Severity.ADVICE if is_mentioned else Severity.CRITICAL)
    assert (finding.cause is Cause.ROLLOUT) == is_mentioned


def test_member_that_stays_down_is_not_explained_by_the_rollout_that_waits_for_it():
    stopped = make_down_endpoint(3)
    stopped = replace(
        stopped,
        status=replace(stopped.status, failing_since=NOW - 600),
        reads=replace(stopped.reads, failing_since=NOW - 600),
    )
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), stopped)
    view = replace(view, api=make_api_reading(installing_node="masternode3"))
    assert get_finding(view, "member-a3").severity is Severity.CRITICAL


def test_missing_voters_are_reported_before_unreachable_hosts_and_unready_nodes():
    nodes = tuple(NodeFacts(f"masternode{n}", f"192.168.50.1{n}", n == 1) for n in (1, 2, 3))
    no_answer = SourceFailure(Fault.SILENT, "It does not answer.")
    degraded = OperatorFacts("etcd", True, False, True, "2 nodes are not Ready")
    view = make_healthy_view(
        members=Reading(MemberList(0xC1, (make_member(1),), 0xA1), NOW - 1),
        endpoints=(make_endpoint(1),),
        api=make_api_reading(nodes=nodes, operators=(degraded, replace(degraded, name="kube-scheduler"))),
        hosts=(
            make_host_view(1),
            *(make_host_view(n, link=Reading(None, None, no_answer, NOW - 9)) for n in (2, 3)),
        ),
    )
    first = list_findings(view)[0]
    assert (first.key, first.severity) == ("voters", Severity.WARNING)
    assert first.summary == "1 member for 3 control plane nodes: one failure loses quorum."
    assert not any(item.key in ("good", "tolerance") for item in list_findings(view))
    assert not any("degraded" in item.summary for item in list_findings(view)), (
        "the degraded operators are an effect"
    )


def test_lost_quorum_finding_comes_first_and_offers_restore_as_the_last_resort():
    view = make_view_with_endpoints(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
    first = list_findings(view)[0]
    assert first.key == "quorum" and first.severity is Severity.CRITICAL
    assert first.next_step.endswith("Restoring (R) comes last.")
    assert "masternode1" in first.evidence_text


def test_unreachable_hosts_are_reported_instead_of_members_of_unknown_state():
    refused = SourceFailure(Fault.REFUSED, "masternode1: connection refused on port 22.")
    not_queried = SourceFailure(Fault.NOT_QUERIED, "No host can be asked.")
    view = make_healthy_view(
        hosts=tuple(make_host_view(n, link=Reading(0.001, NOW - 60, refused, NOW - 60)) for n in (1, 2, 3)),
        endpoints=tuple(
            make_endpoint(n, status=Reading(make_member_status(n), NOW - 60, not_queried, NOW - 60))
            for n in (1, 2, 3)
        ),
        api=Reading(None, None, SourceFailure(Fault.REFUSED, "connection refused"), NOW - 60),
        query_host="",
    )
    assert assess_cluster_health(view).level is HealthLevel.UNKNOWN
    first, *others = list_findings(view)
    assert (first.key, first.severity) == ("no-host", Severity.CRITICAL)
    assert "The state of etcd is unknown." in first.evidence_text
    assert not any(f.key.startswith(("member", "host-", "unknown")) for f in others)
    assert "api" in [f.key for f in others]


def test_network_outage_gives_a_single_finding():
    no_answer = SourceFailure(Fault.SILENT, "No answer within 3 s.")
    view = make_healthy_view(
        hosts=tuple(make_host_view(n, link=Reading(0.001, NOW - 60, no_answer, NOW - 60)) for n in (1, 2, 3)),
        endpoints=(),
        api=Reading(None, None, no_answer, NOW - 60),
        query_host="",
    )
    first, *others = list_findings(view)
    assert first.summary == "No host is reachable over SSH (no answer)." and "VPN" in first.next_step
    assert "The Kubernetes API is not responding." in first.evidence_text
    assert not [f.key for f in others if f.severity in (Severity.CRITICAL, Severity.WARNING)]


def test_nospace_finding_advises_compact_defragment_and_disarm_in_that_order():
    alarmed = make_member_status(1, errors=("memberID:161 alarm:NOSPACE ",), db_size=8 << 30)
    view = make_view_with_endpoints(
        make_endpoint(1, status=Reading(alarmed, NOW)), make_endpoint(2), make_endpoint(3)
    )
    assert assess_cluster_health(view).level is HealthLevel.DEGRADED
    finding = get_finding(view, "nospace")
    order = [finding.next_step.index(verb) for verb in ("compact", "defragment", "disarm")]
    assert order == sorted(order)


def test_learner_has_a_finding_with_its_lag_and_is_not_counted_as_a_voter():
    listed = MemberList(0xC1, (make_member(1), make_member(2), make_member(3), make_member(4, learner=True)))
    learner = make_endpoint(
        4, status=Reading(make_member_status(4, learner=True, raft_applied=400), NOW - 0.5)
    )
    view = replace(
        make_healthy_view(members=Reading(listed, NOW)),
        endpoints=(make_endpoint(1), make_endpoint(2), make_endpoint(3), learner),
    )
    assert (
        assess_cluster_health(view).quorum.voters == 3
        and assess_cluster_health(view).level is HealthLevel.HEALTHY
    )
    assert "Behind leader: 600 entries" in get_finding(view, "learner").evidence_text


def test_slow_member_and_slow_quorum_are_different_findings():
    own = make_endpoint(3, serializable=LatencySeries((0.4,) * 6), linearizable=LatencySeries((0.5,) * 6))
    assert (
        "masternode3 is slow"
        in get_finding(make_view_with_endpoints(make_endpoint(1), make_endpoint(2), own), "slow").summary
    )
    all_slow = make_view_with_endpoints(
        *(make_endpoint(n, linearizable=LatencySeries((0.5,) * 6)) for n in (1, 2, 3))
    )
    assert get_finding(all_slow, "slow").code is FindingCode.QUORUM_SLOW


@pytest.mark.parametrize(
    ("fsync", "severity"), [(0.009, None), (0.011, Severity.ADVICE), (0.812, Severity.WARNING)]
)
def test_fsync_latency_is_advice_or_a_warning_depending_on_its_size(fsync, severity):
    view = make_view_with_endpoints(make_fsync_endpoint(1, fsync), make_endpoint(2), make_endpoint(3))
    findings = [f for f in list_findings(view) if "WAL fsync" in f.summary]
    assert [f.severity for f in findings] == ([severity] if severity else [])
    label = "WARNING" if severity is Severity.WARNING else "HEALTHY"
    assert choose_status_label(assess_cluster_health(view), list_findings(view))[0] == label


def test_slow_disk_and_the_latencies_it_causes_give_a_single_finding():
    slow = LatencySeries((0.4,) * 6)
    view = make_view_with_endpoints(
        make_endpoint(1), make_endpoint(2), make_fsync_endpoint(3, 0.812, serializable=slow)
    )
    reported = [f for f in list_findings(view) if "slow" in f.summary or "p99" in f.summary]
    assert [f.code for f in reported] == [FindingCode.DISK_SLOW]
    assert (
        "WAL fsync p99: 812 ms (limit 10 ms)" in reported[0].evidence_text
        and "400 ms" in reported[0].evidence_text
    )


def test_slow_disks_of_several_members_give_a_single_finding():
    view = make_view_with_endpoints(
        make_fsync_endpoint(1, 0.6), make_fsync_endpoint(2, 0.812), make_fsync_endpoint(3, 0.6)
    )
    (reported,) = [f for f in list_findings(view) if f.severity is Severity.WARNING]
    assert reported.summary == "All members have slow disks." and "their storage" in reported.next_step
    assert "masternode2: WAL fsync p99 812 ms" in reported.evidence_text
    assert "masternode3: WAL fsync p99 600 ms" in reported.evidence_text


def test_slow_member_is_not_merged_into_the_slow_disk_finding_of_another_member():
    late = make_endpoint(2, serializable=LatencySeries((0.4,) * 6))
    keys = [
        f.key
        for f in list_findings(
            make_view_with_endpoints(make_endpoint(1), late, make_fsync_endpoint(3, 0.812))
        )
    ]
    assert {"slow-a2", "slow-a3"} <= set(keys)


def test_status_is_labelled_not_checked_when_health_is_known_only_from_the_operator():
    view = make_healthy_view(endpoints=(), query_host="")
    assert assess_cluster_health(view).source == "operator"
    assert choose_status_label(assess_cluster_health(view), list_findings(view)) == (
        "NOT CHECKED",
        HealthLevel.UNKNOWN,
    )


def test_stale_disk_metrics_give_no_finding():
    slow = replace(make_fsync_endpoint(1, 0.8).metrics, read_at=NOW - 300)
    findings = list_findings(
        make_view_with_endpoints(make_endpoint(1, metrics=slow), make_endpoint(2), make_endpoint(3))
    )
    assert not [f.key for f in findings if f.key.startswith(("fsync", "commit", "rtt", "slow"))]


@pytest.mark.parametrize(
    ("fraction", "severity"), [(0.70, None), (0.80, Severity.WARNING), (0.90, Severity.CRITICAL)]
)
def test_quota_finding_gets_more_severe_as_the_database_fills(fraction, severity):
    large = make_member_status(
        2, db_size=int(fraction * 8 * 1024 * MIB), db_in_use=int(fraction * 8 * 1024 * MIB)
    )
    view = make_view_with_endpoints(
        make_endpoint(1), make_endpoint(2, status=Reading(large, NOW)), make_endpoint(3)
    )
    assert [f.severity for f in list_findings(view) if "quota" in f.key] == ([severity] if severity else [])


def test_mismatched_versions_and_cluster_ids_are_reported():
    view = make_view_with_endpoints(
        make_endpoint(1),
        make_endpoint(2),
        make_endpoint(3, status=Reading(make_member_status(3, version="3.4.23", cluster_id=9), NOW)),
    )
    assert "3.4.23: masternode3" in get_finding(view, "versions").evidence_text
    assert get_finding(view, "cluster-ids").severity is Severity.CRITICAL


def test_worst_known_defect_of_the_running_version_is_reported_with_advice():
    view = make_view_with_endpoints(
        *(make_endpoint(n, status=Reading(make_member_status(n, version="3.5.1"), NOW)) for n in (1, 2, 3))
    )
    finding = get_finding(view, "defect-3.5.1")
    assert "data inconsistency" in finding.summary and "3.5.6" in finding.next_step
    assert assess_cluster_health(view).level is HealthLevel.HEALTHY


def test_api_outage_is_a_warning_and_a_member_finding_quotes_a_stale_operator_count():
    down = make_healthy_view(
        api=Reading(None, None, SourceFailure(Fault.REFUSED, "connection refused"), NOW - 30)
    )
    assert get_finding(down, "api").severity is Severity.WARNING
    stale = replace(
        make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
        api=make_api_reading(member_report=OperatorMemberReport(3, 3, "3 members are available", NOW - 9000)),
    )
    assert "3 of 3 members available" in get_finding(stale, "member-a3").evidence_text


def test_api_server_without_certificate_verification_is_a_warning():
    finding = get_finding(make_healthy_view(api=make_api_reading(authenticated=False)), "api-unauthenticated")
    assert "not authenticated" in finding.summary and "insecure-skip-tls-verify" in finding.evidence_text
    assert finding.severity is Severity.WARNING


def get_voters_finding(count: int, *, learner: bool = False, node_count: int = 3, new: int = 0) -> Finding:
    numbers = range(1, node_count + 1)
    nodes = tuple(NodeFacts(f"masternode{n}", "", True, created_at=NOW * (n == new)) for n in numbers)
    listed = [make_member(n, learner=learner and n == count) for n in range(1, count + 1)]
    view = replace(
        make_healthy_view(),
        members=Reading(MemberList(0xC1, tuple(listed), 0xA1), NOW - 1),
        endpoints=tuple(make_endpoint(n) for n in range(1, count + 1)),
        api=make_api_reading(nodes=nodes),
    )
    return next(f for f in collect_findings(view, assess_cluster_health(view)) if f.key == "voters")


def test_missing_voters_finding_explains_how_the_missing_member_will_join():
    assert get_voters_finding(2).cause is Cause.POD_MISSING
    joining = get_voters_finding(3, learner=True).step
    assert (joining.problem, joining.node, joining.wait_seconds) == (Cause.CATCHING_UP, "masternode3", 600)
    # A leftover node whose member was replaced should be deleted. Three voters tolerate a reboot.
    three = get_voters_finding(3, node_count=4, new=3)
    assert three.summary == "3 members for 4 control plane nodes: 1 failure tolerated."
    assert three.step.node == "masternode4" and "drain it and power it off" in three.next_step
    assert get_voters_finding(3, node_count=4).cause is Cause.POD_MISSING, "without a successor, it stays"


def test_cordoned_node_is_reported_with_the_uncordon_command():
    nodes = tuple(NodeFacts(f"masternode{n}", "", True, cordoned=n == 2) for n in (1, 2, 3))
    reported = get_finding(make_healthy_view(api=make_api_reading(nodes=nodes)), "leaving")
    assert (reported.summary, reported.subject) == ("masternode2 is cordoned.", "masternode2")
    assert reported.severity is Severity.ADVICE and "oc adm uncordon masternode2" in reported.next_step


def test_node_problems_and_operator_rollouts_or_failures_are_reported():
    view = make_healthy_view(
        api=make_api_reading(
            nodes=(NodeFacts("masternode1", "", True), NodeFacts("other", "", False, "kubelet stopped")),
            operators=(
                OperatorFacts("kube-apiserver", True, True, False, "3 nodes at revision 7"),
                OperatorFacts("etcd", True, False, True, "bad"),
            ),
        )
    )
    assert (
        "other" in get_finding(view, "voters").evidence_text
        and "masternode2" in get_finding(view, "nodes").evidence_text
    )
    assert set(get_finding(view, "voters").effect_keys) == {"node-other", "operator-etcd"}
    assert "rolling out" in get_finding(view, "rolling-kube-apiserver").summary
    assert "Operator etcd is degraded" in get_finding(view, "voters").evidence_text


def test_disabled_quorum_guard_gives_a_warning():
    reported = get_finding(make_healthy_view(api=make_api_reading(quorum_guard_off=True)), "guard")
    assert reported.severity is Severity.WARNING and ":guard" in reported.next_step
    assert not [f for f in list_findings(make_healthy_view(api=make_api_reading())) if f.key == "guard"]


def test_low_disk_space_clock_skew_and_expiring_certificates_are_reported():
    facts = make_host_view(1).facts.value
    assert facts is not None
    bad = replace(
        facts,
        data_disk=DiskSpace("/var", 100 * MIB, 3 * MIB),
        backup_disk=None,
        clock_offset=-90.0,
        certificates=(
            Certificate("/x/ended.crt", NOW - 86400 * 3),
            Certificate("/x/soon.crt", NOW + 86400 * 5),
            Certificate("/x/fine.crt", NOW + 86400 * 500),
        ),
    )
    view = make_healthy_view(
        hosts=(make_host_view(1, facts=Reading(bad, NOW)), make_host_view(2), make_host_view(3))
    )
    assert "3.0M of 100M free" in get_finding(view, "disk").evidence_text
    assert "is 90 seconds behind" in get_finding(view, "clock").summary
    certificates = get_finding(view, "certificate")
    assert certificates.severity is Severity.CRITICAL and certificates.summary.endswith("expired 3 days ago.")
    assert "soon.crt" in certificates.evidence_text and "fine.crt" not in certificates.evidence_text


def test_data_disk_without_free_space_or_inodes_is_critical():
    facts = make_host_view(1).facts.value
    assert facts is not None
    full = replace(facts, data_disk=DiskSpace("/var", 100 * MIB, 0), backup_disk=None)
    finding = get_finding(make_healthy_view(hosts=(make_host_view(1, facts=Reading(full, NOW)),)), "disk")
    assert finding.severity is Severity.CRITICAL and "0B of 100M free" in finding.evidence_text
    assert finding.next_step == "Press F on masternode1 to free space."
    no_inode = replace(full, data_disk=DiskSpace("/var", 100 * MIB, 50 * MIB, 0))
    view = make_healthy_view(hosts=(make_host_view(1, facts=Reading(no_inode, NOW)),))
    assert "no inodes left" in get_finding(view, "disk").evidence_text


def test_disk_certificate_and_clock_warnings_give_a_time_span_and_the_key_to_press():
    """A disk that is filling up, a certificate about to expire, and a clock without a time server."""
    gib, hour = 1024 * MIB, 3600.0
    filling = tuple((NOW - n * hour, (50 - n) * gib) for n in range(10, 0, -1))
    first = get_finding(make_healthy_view(hosts=(replace(make_host_view(1), disk_history=filling),)), "disk")
    assert first.summary == "masternode1's etcd disk will be full in 2 days and 2 hours."
    assert "Growth: 1.0G per hour over the last 10 hours" in first.evidence_text
    expiring = (Certificate("/x/etcd-peer-masternode1.crt", NOW + 86400 * 5),)
    second = get_finding(
        make_healthy_view(hosts=(make_changed_host(1, certificates=expiring),)), "certificate"
    )
    assert second.summary == "A certificate on masternode1 expires in 5 days."
    third = get_finding(
        make_healthy_view(
            hosts=(make_changed_host(1, time_source=TimeSource("ntp1", 0.1, 5 * hour)), make_host_view(2))
        ),
        "clock",
    )
    assert "no time server" in third.summary and "5 hours ago" in third.evidence_text
    for finding in (first, second, third):
        assert finding.next_step.startswith("Press F on masternode1 to ") and finding.member_id == 0xA1


def test_brief_isolated_or_reversed_disk_growth_gives_no_finding():
    gib, hour = 1024 * MIB, 3600
    once = tuple((NOW - n * hour, (20 if n > 7 else 50) * gib) for n in range(10, 0, -1))
    cleaned = ((NOW - 25 * hour, 99 * gib), (NOW - 24 * hour, 50 * gib))
    for points in (((NOW - 1800, 40 * gib),), once, cleaned):
        view = make_healthy_view(hosts=(replace(make_host_view(1), disk_history=points),))
        assert not [f for f in list_findings(view) if f.key.startswith("disk")]


def test_local_clock_is_blamed_when_all_hosts_agree_with_each_other():
    view = make_healthy_view(hosts=tuple(make_changed_host(n, clock_offset=-30.0) for n in (1, 2, 3)))
    assert get_finding(view, "clock").summary == "This machine's clock is 30 seconds ahead."
    alone = make_healthy_view(
        hosts=(make_changed_host(1, clock_offset=-30.0), make_host_view(2), make_host_view(3))
    )
    assert get_finding(alone, "clock").next_step == "Press F on masternode1 to sync it with its time server."


def list_codes(view: ClusterView, *wanted: FindingCode) -> list[FindingCode]:
    return [finding.code for finding in list_findings(view) if finding.code in wanted]


CLOCK_CODES = (FindingCode.CLOCK_OFF, FindingCode.LOCAL_CLOCK_OFF, FindingCode.NO_TIME_SERVER)


@pytest.mark.parametrize(
    "source", [TimeSource(alternative_source="PTP", disabled=True), TimeSource(alternative_source="local")]
)
def test_clock_configured_without_a_time_server_is_reported_only_if_it_is_wrong(source):
    assert not list_codes(
        make_healthy_view(hosts=(make_changed_host(1, time_source=source), make_host_view(2))), *CLOCK_CODES
    )
    off = make_changed_host(1, time_source=source, clock_offset=9.0)
    assert list_codes(make_healthy_view(hosts=(off, make_host_view(2))), *CLOCK_CODES) == [
        FindingCode.CLOCK_OFF
    ]


def test_clock_comparison_allows_for_the_round_trip_time_of_a_slow_host():
    slow = make_changed_host(1, clock_offset=-32.0, clock_error=2.5)
    assert list_codes(
        make_healthy_view(hosts=(slow, make_host_view(2), make_host_view(3))), *CLOCK_CODES
    ) == [FindingCode.CLOCK_OFF]
    others = (make_changed_host(n, clock_offset=-30.0) for n in (2, 3))
    assert list_codes(make_healthy_view(hosts=(slow, *others)), *CLOCK_CODES) == [FindingCode.LOCAL_CLOCK_OFF]


def with_certificates(signer_days: int, peer_days: int, version: str = "4.16.3") -> ClusterView:
    """Return a cluster whose signer and peer certificates expire in the given numbers of days."""
    bundle = Certificate("/c/configmaps/etcd-all-bundles/server-ca-bundle.crt", NOW + signer_days * 86400)
    peers = {
        n: Certificate(f"/c/secrets/etcd-peer-masternode{n}.crt", NOW + peer_days * 86400) for n in (1, 2, 3)
    }
    hosts = tuple(make_changed_host(n, certificates=(bundle, peer)) for n, peer in peers.items())
    return make_healthy_view(hosts=hosts, api=make_api_reading(version=version))


CERTIFICATE_CODES = (
    FindingCode.SIGNER_EXPIRES,
    FindingCode.CERTIFICATE_EXPIRES,
    FindingCode.CERTIFICATE_EXPIRED,
)


@pytest.mark.parametrize(
    ("days", "severities"),
    [
        (731, []),
        (729, [Severity.WARNING]),
        (364, [Severity.CRITICAL]),
        (20, [Severity.CRITICAL]),
        (-1, [Severity.CRITICAL]),
    ],
)
def test_expiring_signer_is_reported_once_instead_of_for_each_member_certificate(days, severities):
    view = with_certificates(signer_days=days, peer_days=days)
    reported = [(f.code, f.severity, f.member_id) for f in list_findings(view) if f.code in CERTIFICATE_CODES]
    assert reported == [(FindingCode.SIGNER_EXPIRES, severity, None) for severity in severities]
    assert not find_expiring_certificates(view.hosts[0].facts.value, "masternode1", NOW)


def test_advice_for_an_expiring_signer_depends_on_the_openshift_release():
    views = (with_certificates(300, 300, version) for version in ("4.15.2", "4.16.3", "4.17.0"))
    assert len({get_finding(view, "signer").next_step for view in views}) == 3


@pytest.mark.parametrize(
    ("days", "severity"), [(700, Severity.ADVICE), (366, Severity.ADVICE), (364, Severity.CRITICAL)]
)
def test_signer_needs_nothing_until_the_operator_should_have_rotated_it(days, severity):
    finding = get_finding(with_certificates(days, days, "4.17.0"), "signer")
    assert finding.severity is severity
    assert ("Nothing is needed" in finding.next_step) is (severity is Severity.ADVICE)


@pytest.mark.parametrize(("days", "is_refused"), [(6, True), (8, False)])
def test_peer_certificate_that_may_expire_during_a_repair_keeps_the_node_up(days, is_refused):
    verdict = check_take_down(with_certificates(1500, days), 0xA2)
    obstacles = [obstacle for obstacle in verdict.obstacles if "certificate" in obstacle.reason]
    assert {obstacle.is_blocking for obstacle in obstacles} == {is_refused}


def test_member_certificate_is_reported_half_a_year_before_it_expires():
    assert not list_codes(with_certificates(signer_days=1500, peer_days=210), *CERTIFICATE_CODES)
    assert (
        list_codes(with_certificates(signer_days=1500, peer_days=179), *CERTIFICATE_CODES)
        == [FindingCode.CERTIFICATE_EXPIRES] * 3
    )


@pytest.mark.parametrize(("name", "count"), [("kube-apiserver", 1), ("dns", 0)])
def test_rollout_is_reported_only_for_control_plane_operators(name, count):
    view = make_healthy_view(api=make_api_reading(operators=(OperatorFacts(name, True, True, False),)))
    assert len(list_codes(view, FindingCode.OPERATOR_PROGRESSING)) == count


@pytest.mark.parametrize(
    "api_facts",
    [
        {"operators": (OperatorFacts("etcd", True, True, False),)},
        {"operators": (OperatorFacts("etcd", True, True, False),), "nodes_behind": ("masternode2",)},
        {"operators": (OperatorFacts("etcd", True, False, False),), "nodes_behind": ("masternode2",)},
        {"operators": (), "nodes_behind": ("masternode2",)},
    ],
    ids=["progressing", "both sources", "the ClusterOperator lags", "the ClusterOperator is unreadable"],
)
def test_rollout_gives_one_piece_of_advice_and_leaves_the_cluster_healthy(api_facts):
    view = make_healthy_view(api=make_api_reading(**api_facts))
    finding, health = get_finding(view, "rolling-etcd"), assess_cluster_health(view)
    assert (
        finding.severity is Severity.ADVICE and "backup" in (finding.summary + finding.evidence_text).lower()
    )
    assert len(list_codes(view, FindingCode.OPERATOR_PROGRESSING)) == 1
    assert choose_status_label(health, collect_findings(view, health)) == ("HEALTHY", HealthLevel.HEALTHY)


@pytest.mark.parametrize(("count", "subject"), [(1, "Operator etcd is"), (4, "4 operators are")])
def test_rollouts_of_degraded_operators_give_one_finding_of_their_own(count, subject):
    operators = tuple(OperatorFacts(name, True, True, True) for name in CONTROL_PLANE_OPERATORS[:count])
    view = make_healthy_view(api=make_api_reading(operators=operators))
    assert get_finding(view, "rolling-degraded").summary == f"{subject} rolling out. Backups have to wait."
    assert len(list_codes(view, FindingCode.OPERATOR_PROGRESSING)) == 1


@pytest.mark.parametrize(("commit", "code"), [(0.3, FindingCode.DISK_LATENCY), (0.6, FindingCode.DISK_SLOW)])
def test_slow_commit_counts_as_a_slow_disk_only_above_the_alert_threshold(commit, code):
    metrics = Reading(DiskMetrics(0.004, commit, window=10.0, commit=Timing(40, 0.01, commit)), NOW)
    view = make_view_with_endpoints(make_endpoint(1, metrics=metrics), make_endpoint(2), make_endpoint(3))
    assert list_codes(view, FindingCode.DISK_LATENCY, FindingCode.DISK_SLOW) == [code]


def test_fragmentation_is_left_to_the_operator_unless_it_does_not_defragment():
    def list_advice_verbs(used: int, **facts: object) -> list[str]:
        first = make_endpoint(
            1, status=Reading(make_member_status(1, db_size=400 * MIB, db_in_use=used * MIB), NOW)
        )
        view = make_healthy_view(
            endpoints=(first, make_endpoint(2), make_endpoint(3)), api=make_api_reading(**facts)
        )
        return [
            " ".join(f.next_step.split()[:3]) for f in list_findings(view) if f.code is FindingCode.FRAGMENTED
        ]

    assert list_advice_verbs(90) == []
    assert list_advice_verbs(110) == ["The operator should"]
    assert (
        list_advice_verbs(110, version="4.8.2")
        == list_advice_verbs(110, topology="SingleReplica")
        == ["Defragment at a"]
    )


def test_certificates_that_expire_together_give_a_single_finding():
    names = ("peer", "serving", "serving-metrics")
    expiring = tuple(
        Certificate(f"/x/etcd-{name}-masternode1.crt", NOW + 86400 * (5 + number))
        for number, name in enumerate(names)
    )
    late = Certificate("/x/old.crt", NOW - 3600)
    (finding,) = (
        f
        for f in list_findings(
            make_healthy_view(hosts=(make_changed_host(1, certificates=(*expiring, late)),))
        )
        if "certificate" in f.key
    )
    assert finding.summary.endswith("expired 1 hour ago.") and finding.severity is Severity.CRITICAL
    assert all(name in finding.evidence_text for name in names)
    assert finding.next_step.startswith("Press F on masternode1")


def test_each_missing_tool_or_file_on_a_host_is_listed_in_the_evidence():
    lacking = make_host_view(1, missing_tools=("/x/etcd.env cannot be read", "no client key is named"))
    finding = get_finding(make_healthy_view(hosts=(lacking, make_host_view(2), make_host_view(3))), "missing")
    assert finding.evidence_text.startswith("Error: /x/etcd.env cannot be read. no client key is named.")


def test_unreachable_host_that_is_only_left_in_the_configuration_is_just_advice():
    off = Reading(0.001, NOW - 60, SourceFailure(Fault.SILENT, "No answer within 3 s."), NOW - 50)
    replaced = make_host_view(3, name="masternode9", node="", address="192.168.50.99", link=off)
    view = make_healthy_view(hosts=(make_host_view(1), make_host_view(2), make_host_view(3), replaced))
    finding = get_finding(view, "left-masternode9")
    assert finding.severity is Severity.ADVICE and "remove it from there" in finding.next_step
    silent = make_healthy_view(hosts=(make_host_view(1), make_host_view(2), make_host_view(3, link=off)))
    assert get_finding(silent, "host-masternode3").severity is Severity.WARNING, "a member's host is missed"


def test_missing_old_and_incomplete_backups_are_reported():
    none = make_healthy_view(hosts=tuple(make_host_view(n) for n in (1, 3)))
    assert "No backup found" in get_finding(none, "backup").summary
    facts = make_host_view(2).facts.value
    assert facts is not None
    old = replace(facts, backups=tuple(replace(f, modified=NOW - 86400 * 3) for f in facts.backups))
    assert (
        "3 days old"
        in get_finding(
            make_healthy_view(hosts=(make_host_view(2, facts=Reading(old, NOW)),)), "backup"
        ).summary
    )
    half = ListedFile("masternode2", "/b", "snapshot_2026-09-22_020000.db.part", 12, NOW - 300)
    torn = replace(facts, backups=(*facts.backups, half))
    finding = get_finding(make_healthy_view(hosts=(make_host_view(2, facts=Reading(torn, NOW)),)), "half")
    assert "incomplete" in finding.summary and half.name in finding.evidence_text


def test_backup_dated_in_the_future_does_not_count_as_recent():
    """The clock of its host was wrong when it was taken, and is right now."""
    facts = make_host_view(2).facts.value
    assert facts is not None
    files = [replace(f, modified=NOW + 86400 * 900) for f in make_host_backup_files(2, "2031-01-01_020000")]
    ahead = replace(facts, backups=tuple(files))
    finding = get_finding(make_healthy_view(hosts=(make_host_view(2, facts=Reading(ahead, NOW)),)), "backup")
    assert "dated in the future" in finding.summary and "clocks" in finding.evidence_text
    old = (replace(f, modified=NOW - 86400 * 3) for f in facts.backups)
    both = replace(facts, backups=(*files, *old))
    assert (
        "3 days old"
        in get_finding(
            make_healthy_view(hosts=(make_host_view(2, facts=Reading(both, NOW)),)), "backup"
        ).summary
    )


def test_backup_files_omitted_from_the_listing_are_reported():
    two = make_host_view(2)
    assert two.facts.value is not None
    many = replace(two, facts=Reading(replace(two.facts.value, omitted_backup_files=12), NOW))
    reported = [
        f
        for f in list_findings(make_healthy_view(hosts=(make_host_view(1), many, make_host_view(3))))
        if "not shown" in f.summary
    ]
    assert [(f.severity, f.subject) for f in reported] == [(Severity.ADVICE, "masternode2")]
    assert "12 files" in reported[0].summary


def test_backup_written_by_a_running_job_is_not_reported_as_incomplete():
    facts = make_host_view(2).facts.value
    assert facts is not None
    part = ListedFile("masternode2", "/b", "snapshot_2026-09-22_020000.db.part", 12, NOW - 3)
    busy = replace(facts, backups=(*facts.backups, part), writing_since=NOW - 5)
    view = make_healthy_view(hosts=(make_host_view(2, facts=Reading(busy, NOW)),))
    assert [b.completeness.value for b in view.backups] == ["being written", "2 files"]
    assert not [f for f in list_findings(view) if "half" in f.key]


def test_findings_are_sorted_worst_first_and_their_keys_are_unique():
    view = replace(
        make_view_with_endpoints(
            make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3, Fault.SILENT)
        ),
        api=make_api_reading(),
    )
    findings = list_findings(view)
    order = list(Severity)
    assert [order.index(f.severity) for f in findings] == sorted(order.index(f.severity) for f in findings)
    assert len({f.key for f in findings}) == len(findings)


def test_every_finding_fits_two_lines_at_80_columns():
    for view in make_faulty_views():
        for finding in list_findings(view):
            assert len(finding.summary) <= 74, finding.summary
            assert len(finding.next_step) <= 72, finding.next_step
            assert finding.next_step or finding.severity is Severity.GOOD, finding


def test_failed_member_and_its_effects_are_merged_into_the_first_finding():
    """The effects concern its pod, its node, the operator and the fault tolerance."""
    view = make_faulty_views()[1]
    first = list_findings(view)[0]
    assert (first.key, first.member_id) == ("member-a3", 0xA3)
    for effect in ("CrashLoopBackOff", "not Ready", "etcd is degraded", "One more failure will lose quorum"):
        assert effect in first.evidence_text
    subjects = [f.key for f in list_findings(view) if f.severity in (Severity.CRITICAL, Severity.WARNING)]
    assert not [key for key in subjects if key.startswith(("pod-", "operator-", "tolerance"))]


def test_merged_finding_takes_the_higher_severity_of_its_effect():
    mild = Finding(FindingCode.FRAGMENTED, "cause", Severity.ADVICE, "Cause.")
    grave = Finding(FindingCode.NO_TOLERANCE, "effect", Severity.CRITICAL, "Effect.", effect_of=("cause",))
    alone = Finding(FindingCode.NO_TOLERANCE, "other", Severity.WARNING, "Other.", effect_of=("gone",))
    first, second = merge_effects([mild, grave, alone])
    assert (first.severity, first.evidence_text) == (Severity.CRITICAL, "Effect: Effect.")
    assert second == alone, "its cause is not there"


@pytest.mark.parametrize(
    ("endpoints", "step"),
    [
        (
            (make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)),
            "Repair masternode2 or masternode3 before",
        ),
        (
            (make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)),
            "Repair 2 of masternode1, masternode2 and masternode3 before",
        ),
    ],
)
def test_lost_quorum_finding_names_the_members_to_start(endpoints, step):
    view = replace(make_view_with_endpoints(*endpoints), hints=HintStyle(()))
    assert get_finding(view, "quorum").next_step.startswith(step)


def test_lost_quorum_finding_names_only_members_on_reachable_hosts():
    off = Reading(0.001, NOW - 60, SourceFailure(Fault.SILENT, "No answer."), NOW - 50)
    view = make_view_with_endpoints(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
    finding = get_finding(
        replace(view, hosts=(make_host_view(1), make_host_view(2, link=off), make_host_view(3))), "quorum"
    )
    assert finding.next_step.startswith("Press Enter on masternode3 ")
    assert finding.member_id == 0xA3


def test_pending_certificate_requests_are_reported():
    finding = get_finding(make_healthy_view(api=make_api_reading(csr_nodes=("worker1", "worker2"))), "csrs")
    assert finding.summary == "2 certificate requests pending." and "oc adm" in finding.next_step
    of_known_node = get_finding(make_healthy_view(api=make_api_reading(csr_nodes=("masternode3",))), "csrs")
    assert ":csr" in of_known_node.next_step


def test_expired_certificate_is_merged_into_the_tls_handshake_finding():
    facts = make_host_view(3).facts.value
    assert facts is not None
    expired = replace(facts, certificates=(Certificate("/x/etcd-serving-masternode3.crt", NOW - 3600),))
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3, Fault.TLS))
    view = replace(
        view, hosts=(make_host_view(1), make_host_view(2), make_host_view(3, facts=Reading(expired, NOW)))
    )
    first, *others = list_findings(view)
    assert first.summary == "masternode3: TLS handshake is failing"
    assert "A certificate on masternode3 expired 1 hour ago." in first.evidence_text
    assert not [f for f in others if "certificate" in f.key]


def test_etcd_start_is_not_advised_on_a_host_that_has_never_responded():
    """Such a host may have no power, whereas a refused connection shows that a host is on."""
    no_reading = Reading()
    hosts = (
        make_host_view(1),
        replace(make_host_view(2), link=no_reading),
        replace(make_host_view(3), link=no_reading),
    )
    silent = make_view_with_endpoints(
        make_down_endpoint(1, Fault.SILENT), make_down_endpoint(2, Fault.SILENT), make_down_endpoint(3)
    )
    step = get_finding(replace(silent, hosts=hosts), "quorum").next_step
    assert step.startswith("Press Enter on masternode3 ")
    both = make_view_with_endpoints(
        make_leaderless_endpoint(1), make_down_endpoint(2, Fault.SILENT), make_down_endpoint(3, Fault.SILENT)
    )
    step = get_finding(replace(both, hosts=hosts), "quorum").next_step
    assert step.startswith("Bring back masternode2 or masternode3 ")


def test_etcd_start_is_not_advised_for_a_member_that_is_waiting_for_its_peers():
    """When started without quorum, etcd keeps its port open but does not respond."""
    off = Reading(0.001, NOW - 60, SourceFailure(Fault.SILENT, "No answer."), NOW - 50)
    hosts = (make_host_view(1), replace(make_host_view(2), link=off), make_host_view(3))
    view = make_view_with_endpoints(
        make_down_endpoint(1, Fault.SILENT), make_down_endpoint(2, Fault.SILENT), make_down_endpoint(3)
    )
    finding = get_finding(replace(view, hosts=hosts), "quorum")
    assert finding.next_step.startswith("Press Enter on masternode3 ")


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (Fault.REFUSED, "masternode3: etcd is not running (connection refused)"),
        (Fault.SILENT, "masternode3: host unreachable, etcd not responding"),
    ],
)
def test_host_is_not_called_unreachable_if_it_refuses_connections_to_etcd(fault, expected):
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3, fault))
    silent = SourceFailure(Fault.SILENT, "masternode3 does not answer by SSH.")
    hosts = (*view.hosts[:2], replace(view.hosts[2], link=Reading(problem=silent, failing_since=NOW - 3)))
    assert get_finding(replace(view, hosts=hosts), "member").summary == expected


@pytest.mark.logs_exception("KeyError")
def test_exception_in_a_rule_is_reported_and_hides_no_other_finding(monkeypatch):
    def disk_shape(view: ClusterView, health: object) -> Any:
        raise KeyError("odd \x1b")

    expected = list_findings(make_healthy_view())
    monkeypatch.setattr(all_rules, "RULES", (disk_shape, *all_rules.RULES))
    defect, *others = list_findings(make_healthy_view())
    assert tuple(others) == expected
    assert "the rule “disk shape” failed" in defect.summary and "\x1b" not in defect.evidence_text


@pytest.mark.parametrize(
    ("view", "key", "step"),
    [
        (make_healthy_view(), "backup", "Run :help backup to see how to take one and copy it off."),
        (
            make_view_with_endpoints(
                make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)
            ),
            "quorum",
            "Press Enter on masternode2 to diagnose it. Restoring (:help restore) comes last.",
        ),
        (
            make_healthy_view(api=make_api_reading(csr_nodes=("worker1", "worker2"))),
            "csrs",
            "Review the CSRs: oc get csr. To approve: oc adm certificate approve NAME",
        ),
        (
            make_healthy_view(api=make_api_reading(quorum_guard_off=True)),
            "guard",
            "To turn the quorum guard on, run: oc edit etcd cluster",
        ),
    ],
)
def test_next_step_in_read_only_mode_suggests_no_key_that_changes_the_cluster(view, key, step):
    assert get_finding(replace(view, read_only=True), key).next_step == step


@pytest.mark.parametrize(
    "code", [FindingCode.HOST_UNREADABLE, FindingCode.QUORUM_GUARD_OFF, FindingCode.BACKUP_OLD]
)
def test_warning_that_concerns_no_member_changes_the_label_but_advice_does_not(code):
    health, warning = assess_cluster_health(make_healthy_view()), Finding(code, "key", Severity.WARNING, "")
    assert choose_status_label(health, [warning])[0] == "WARNING"
    assert choose_status_label(health, [replace(warning, severity=Severity.ADVICE)])[0] == "HEALTHY"
