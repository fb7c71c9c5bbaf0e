"""Each rule reports its problem with a summary, evidence and a next step, and none on a healthy cluster."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from etcdtui.guidance.hints import HintStyle
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.certificate_expiry import find_expiring_certificates
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import (
    Certificate,
    DiskSpace,
    NodeFacts,
    OperatorFacts,
    OperatorMemberReport,
    TimeSource,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings import all_rules
from etcdtui.model.findings.all_rules import collect_findings, merge_effects
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.findings.headline import choose_status_label
from etcdtui.model.membership.members import DiskMetrics, MemberList, Timing
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.findings import changed, found, one, troubled
from tests.views import (
    MIB,
    NOW,
    api,
    backup_files,
    endpoint,
    flushing,
    gone,
    healthy,
    host,
    leaderless,
    member,
    status,
    with_endpoints,
)


def test_a_healthy_cluster_has_nothing_worse_than_advice() -> None:
    view = healthy()
    assert assess_cluster_health(view).level is HealthLevel.HEALTHY
    assert {f.severity for f in found(view)} <= {Severity.ADVICE, Severity.GOOD}
    assert one(view, "good").summary == "3/3 members healthy. Leader: masternode1."
    assert "on the cluster only" in one(view, "backup").summary


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        (Fault.REFUSED, "is not running"),
        (Fault.SILENT, "is not responding"),
        (Fault.UNREACHABLE, "no network route"),
        (Fault.DROPPED, "is closing connections"),
        (Fault.TLS, "TLS handshake"),
    ],
)
def test_an_unreachable_member_says_why_as_far_as_it_is_told_apart(fault: Fault, words: str) -> None:
    finding = one(with_endpoints(endpoint(1), endpoint(2), gone(3, fault)), "member-a3")
    assert finding.severity is Severity.CRITICAL
    assert words in finding.summary and finding.summary.startswith("masternode3")
    assert finding.evidence and "14 s" in finding.evidence
    assert finding.next_step


def test_one_member_down_warns_that_no_more_may_fail() -> None:
    view = with_endpoints(endpoint(1), endpoint(2), gone(3))
    assert assess_cluster_health(view).level is HealthLevel.DEGRADED
    assert "One more failure will lose quorum." in one(view, "member-a3").evidence
    assert "Do not reboot other nodes" in one(view, "member-a3").next_step
    step = one(replace(view, hints=HintStyle(())), "member-a3").next_step
    assert step == "Do not reboot other nodes. To see why, run: etcdtui diagnose masternode3"


def test_fewer_voters_than_nodes_stand_first_though_hosts_and_nodes_are_away() -> None:
    nodes = tuple(NodeFacts(f"masternode{n}", f"192.168.50.1{n}", n == 1) for n in (1, 2, 3))
    away = Problem(Fault.SILENT, "It does not answer.")
    degraded = OperatorFacts("etcd", True, False, True, "2 nodes are not Ready")
    view = healthy(
        members=Reading(MemberList(0xC1, (member(1),), 0xA1), NOW - 1),
        endpoints=(endpoint(1),),
        api=api(nodes=nodes, operators=(degraded, replace(degraded, name="kube-scheduler"))),
        hosts=(host(1), *(host(n, link=Reading(None, None, away, NOW - 9)) for n in (2, 3))),
    )
    first = found(view)[0]
    assert (first.key, first.severity) == ("voters", Severity.WARNING)
    assert first.summary == "1 member for 3 control plane nodes: one failure loses quorum."
    assert not any(each.key in ("good", "tolerance") for each in found(view))
    assert not any("degraded" in each.summary for each in found(view)), "the degraded operators are an effect"


def test_no_quorum_comes_first_and_says_that_restoring_is_the_last_resort() -> None:
    view = with_endpoints(leaderless(1), gone(2), gone(3))
    first = found(view)[0]
    assert first.key == "quorum" and first.severity is Severity.CRITICAL
    assert first.next_step.endswith("Otherwise, press R to restore.")
    assert "masternode1" in first.evidence


def test_without_a_host_to_ask_through_members_are_unknown_and_hosts_are_blamed() -> None:
    dead = Problem(Fault.REFUSED, "masternode1: connection refused on port 22.")
    unasked = Problem(Fault.NOT_QUERIED, "No host can be asked.")
    view = healthy(
        hosts=tuple(host(n, link=Reading(0.001, NOW - 60, dead, NOW - 60)) for n in (1, 2, 3)),
        endpoints=tuple(
            endpoint(n, status=Reading(status(n), NOW - 60, unasked, NOW - 60)) for n in (1, 2, 3)
        ),
        api=Reading(None, None, Problem(Fault.REFUSED, "connection refused"), NOW - 60),
        query_host="",
    )
    assert assess_cluster_health(view).level is HealthLevel.UNKNOWN
    first, *others = found(view)
    assert (first.key, first.severity) == ("no-host", Severity.CRITICAL)
    assert "The state of etcd is unknown." in first.evidence
    assert not any(f.key.startswith(("member", "host-", "unknown")) for f in others)
    assert "api" in [f.key for f in others]


def test_a_network_that_is_away_is_one_finding() -> None:
    away = Problem(Fault.SILENT, "No answer within 3 s.")
    view = healthy(
        hosts=tuple(host(n, link=Reading(0.001, NOW - 60, away, NOW - 60)) for n in (1, 2, 3)),
        endpoints=(),
        api=Reading(None, None, away, NOW - 60),
        query_host="",
    )
    first, *others = found(view)
    assert first.summary == "No host is reachable over SSH (no answer)." and "VPN" in first.next_step
    assert "The Kubernetes API is not responding." in first.evidence
    assert not [f.key for f in others if f.severity in (Severity.CRITICAL, Severity.WARNING)]


def test_alarms_tell_the_order_of_repair() -> None:
    alarmed = status(1, errors=("memberID:161 alarm:NOSPACE ",))
    view = with_endpoints(endpoint(1, status=Reading(alarmed, NOW)), endpoint(2), endpoint(3))
    assert assess_cluster_health(view).level is HealthLevel.DEGRADED
    finding = one(view, "nospace")
    order = [finding.next_step.index(word) for word in ("compact", "defragment", "disarm")]
    assert order == sorted(order)


def test_a_learner_is_named_and_does_not_count() -> None:
    listed = MemberList(0xC1, (member(1), member(2), member(3), member(4, learner=True)))
    learner = endpoint(4, status=Reading(status(4, learner=True, raft_applied=400), NOW - 0.5))
    view = replace(
        healthy(members=Reading(listed, NOW)), endpoints=(endpoint(1), endpoint(2), endpoint(3), learner)
    )
    assert (
        assess_cluster_health(view).quorum.voters == 3
        and assess_cluster_health(view).level is HealthLevel.HEALTHY
    )
    assert "600 entries behind" in one(view, "learner").evidence


def test_a_slow_member_is_told_from_a_slow_quorum() -> None:
    own = endpoint(3, serializable=LatencySeries((0.4,) * 6), linearizable=LatencySeries((0.5,) * 6))
    assert "masternode3 is slow" in one(with_endpoints(endpoint(1), endpoint(2), own), "slow").summary
    all_slow = with_endpoints(*(endpoint(n, linearizable=LatencySeries((0.5,) * 6)) for n in (1, 2, 3)))
    assert "masternode1" in one(all_slow, "quorum-slow").next_step


@pytest.mark.parametrize(
    ("fsync", "severity"), [(0.009, None), (0.011, Severity.ADVICE), (0.812, Severity.WARNING)]
)
def test_fsync_is_judged_on_two_scales(fsync: float, severity: Severity | None) -> None:
    view = with_endpoints(flushing(1, fsync), endpoint(2), endpoint(3))
    findings = [f for f in found(view) if "WAL fsync" in f.summary]
    assert [f.severity for f in findings] == ([severity] if severity else [])
    word = "WARNING" if severity is Severity.WARNING else "HEALTHY"
    assert choose_status_label(assess_cluster_health(view), found(view))[0] == word


def test_a_slow_disk_is_one_finding_whatever_else_is_slow_for_it() -> None:
    slow = LatencySeries((0.4,) * 6)
    view = with_endpoints(endpoint(1), endpoint(2), flushing(3, 0.812, serializable=slow))
    told = [f for f in found(view) if "slow" in f.summary or "p99" in f.summary]
    assert [f.key for f in told] == ["slow-disk"]
    assert "backend commit p99 40.0 ms" in told[0].evidence and "400 ms" in told[0].evidence


def test_slow_disks_of_several_members_are_one_finding() -> None:
    view = with_endpoints(flushing(1, 0.6), flushing(2, 0.812), flushing(3, 0.6))
    (told,) = [f for f in found(view) if f.severity is Severity.WARNING]
    assert told.summary == "Slow disks (up to 812 ms): masternode1, masternode2 and masternode3."
    assert told.member_id == 0xA2 and told.next_step.startswith(
        "Press Enter to diagnose masternode2. It is the"
    )
    assert "masternode3: WAL fsync p99 600 ms" in told.evidence and "storage that they share" in told.evidence
    assert one(replace(view, hints=HintStyle(())), "slow-disk").next_step.startswith(
        "masternode2 is the slowest."
    )


def test_a_slow_member_is_no_effect_of_anothers_slow_disk() -> None:
    late = endpoint(2, serializable=LatencySeries((0.4,) * 6))
    keys = [f.key for f in found(with_endpoints(endpoint(1), late, flushing(3, 0.812)))]
    assert {"slow-a2", "slow-disk"} <= set(keys)


def test_what_only_the_operator_reports_is_not_called_healthy() -> None:
    view = healthy(endpoints=(), query_host="")
    assert assess_cluster_health(view).source == "operator"
    assert choose_status_label(assess_cluster_health(view), found(view)) == (
        "NOT CHECKED",
        HealthLevel.UNKNOWN,
    )


def test_what_a_silent_member_measured_before_is_of_no_use() -> None:
    slow = replace(flushing(1, 0.8).metrics, read_at=NOW - 300)
    findings = found(with_endpoints(endpoint(1, metrics=slow), endpoint(2), endpoint(3)))
    assert not [f.key for f in findings if f.key.startswith(("fsync", "commit", "rtt", "slow-disk"))]


@pytest.mark.parametrize(
    ("share", "severity"), [(0.70, None), (0.80, Severity.WARNING), (0.90, Severity.CRITICAL)]
)
def test_sizes_near_the_quota(share: float, severity: Severity | None) -> None:
    large = status(2, db_size=int(share * 8 * 1024 * MIB), db_in_use=int(share * 8 * 1024 * MIB))
    view = with_endpoints(endpoint(1), endpoint(2, status=Reading(large, NOW)), endpoint(3))
    assert [f.severity for f in found(view) if "quota" in f.key] == ([severity] if severity else [])


def test_members_on_different_versions_and_in_different_clusters() -> None:
    view = with_endpoints(
        endpoint(1), endpoint(2), endpoint(3, status=Reading(status(3, version="3.4.23", cluster_id=9), NOW))
    )
    assert "3.4.23: masternode3" in one(view, "versions").evidence
    assert one(view, "cluster-ids").severity is Severity.CRITICAL


def test_the_worst_known_defect_of_a_running_version_is_told_with_advice() -> None:
    view = with_endpoints(*(endpoint(n, status=Reading(status(n, version="3.5.1"), NOW)) for n in (1, 2, 3)))
    finding = one(view, "defect-3.5.1")
    assert "data inconsistency" in finding.summary and "3.5.6" in finding.next_step
    assert assess_cluster_health(view).level is HealthLevel.HEALTHY


def test_the_api_down_and_the_operator_behind() -> None:
    down = healthy(api=Reading(None, None, Problem(Fault.REFUSED, "connection refused"), NOW - 30))
    assert one(down, "api").severity is Severity.WARNING
    stale = replace(
        with_endpoints(endpoint(1), endpoint(2), gone(3)),
        api=api(member_report=OperatorMemberReport(3, 3, "3 members are available", NOW - 9000)),
    )
    assert "3 of 3 members available" in one(stale, "member-a3").evidence


def test_answers_of_an_api_that_proves_nothing_are_not_to_be_trusted() -> None:
    finding = one(healthy(api=api(authenticated=False)), "api-unauthenticated")
    assert "not authenticated" in finding.summary and "insecure-skip-tls-verify" in finding.evidence
    assert finding.severity is Severity.WARNING


def first_of(count: int, *, learner: bool = False, known: int = 3) -> Finding:
    nodes = tuple(NodeFacts(f"masternode{n}", "", True) for n in range(1, known + 1))
    listed = [member(n, learner=learner and n == count) for n in range(1, count + 1)]
    view = replace(
        healthy(),
        members=Reading(MemberList(0xC1, tuple(listed), 0xA1), NOW - 1),
        endpoints=tuple(endpoint(n) for n in range(1, count + 1)),
        api=api(nodes=nodes),
    )
    return next(f for f in collect_findings(view, assess_cluster_health(view)) if f.key == "voters")


def test_what_makes_the_voters_as_many_as_the_nodes_is_named() -> None:
    two = first_of(2).next_step
    assert two == "Wait for the etcd operator to add masternode3. Do not reboot any node."
    joining = first_of(3, learner=True).next_step
    assert joining == "Wait for masternode3 to catch up and vote. Do not reboot any node."
    # A leftover node whose member was replaced should be deleted. Three voters tolerate a reboot.
    three = first_of(3, known=4)
    assert three.summary == "3 members for 4 control plane nodes: 1 failure tolerated."
    assert "add masternode4" in three.next_step and "delete that node" in three.evidence
    assert "Before any reboot: m." in three.evidence


def test_a_node_on_its_way_down() -> None:
    nodes = tuple(NodeFacts(f"masternode{n}", "", True, cordoned=n == 2) for n in (1, 2, 3))
    told = one(healthy(api=api(nodes=nodes)), "leaving")
    assert (told.summary, told.subject) == ("masternode2 is cordoned.", "masternode2")
    assert told.severity is Severity.ADVICE and "oc adm uncordon masternode2" in told.next_step


def test_nodes_operators_and_pods() -> None:
    view = healthy(
        api=api(
            nodes=(NodeFacts("masternode1", "", True), NodeFacts("other", "", False, "kubelet stopped")),
            operators=(
                OperatorFacts("kube-apiserver", True, True, False, "3 nodes at revision 7"),
                OperatorFacts("etcd", True, False, True, "bad"),
            ),
        )
    )
    assert "other" in one(view, "nodes").evidence and "masternode2" in one(view, "nodes").evidence
    assert one(view, "node-other").evidence == "kubelet stopped"
    assert "rolling out" in one(view, "rolling-kube-apiserver").summary
    assert "degraded" in one(view, "operator-etcd").summary


def test_a_guard_that_is_off() -> None:
    told = one(healthy(api=api(quorum_guard_off=True)), "guard")
    assert told.severity is Severity.WARNING and ":guard" in told.next_step
    assert not [f for f in found(healthy(api=api())) if f.key == "guard"]


def test_disks_clocks_and_certificates_of_hosts() -> None:
    facts = host(1).facts.value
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
    view = healthy(hosts=(host(1, facts=Reading(bad, NOW)), host(2), host(3)))
    assert "3.0M of 100M free" in one(view, "disk").summary
    assert "clock is 90 s behind" in one(view, "clock").summary
    assert one(view, "ended.crt").severity is Severity.CRITICAL
    assert one(view, "soon.crt").summary.endswith("expires in 5 d.")
    assert one(view, "ended.crt").summary.endswith("expired 3 d ago.")
    assert not [f for f in found(view) if "fine.crt" in f.key]


def test_a_data_disk_that_is_full_is_more_than_a_warning() -> None:
    facts = host(1).facts.value
    assert facts is not None
    full = replace(facts, data_disk=DiskSpace("/var", 100 * MIB, 0), backup_disk=None)
    finding = one(healthy(hosts=(host(1, facts=Reading(full, NOW)),)), "disk")
    assert finding.severity is Severity.CRITICAL and "is full (0B free)" in finding.summary
    assert "Do not delete etcd's own files" in finding.next_step
    no_inode = replace(full, data_disk=DiskSpace("/var", 100 * MIB, 50 * MIB, 0))
    view = healthy(hosts=(host(1, facts=Reading(no_inode, NOW)),))
    assert "no inodes left" in one(view, "disk").summary


def test_what_will_fail_next_week_is_told_with_its_time_and_its_key() -> None:
    """A disk that is filling up, a certificate about to expire, and a clock without a time server."""
    gib, hour = 1024 * MIB, 3600.0
    filling = tuple((NOW - n * hour, (50 - n) * gib) for n in range(10, 0, -1))
    first = one(healthy(hosts=(replace(host(1), disk_history=filling),)), "disk")
    assert first.summary == "masternode1: the etcd disk will be full in 2 d 2 h."
    assert "grown by 1.0G per hour over the last 10 h" in first.evidence
    ends = (Certificate("/x/etcd-peer-masternode1.crt", NOW + 86400 * 5),)
    second = one(healthy(hosts=(changed(1, certificates=ends),)), "certificate")
    assert second.summary == "masternode1: etcd-peer-masternode1.crt expires in 5 d."
    third = one(healthy(hosts=(changed(1, time_source=TimeSource("ntp1", 0.1, 5 * hour)), host(2))), "clock")
    assert third.summary == "masternode1: clock has had no time server for 5 h."
    for finding in (first, second, third):
        assert finding.next_step.startswith("Press F on masternode1 to ") and finding.member_id == 0xA1


def test_a_disk_that_grew_for_minutes_or_once_or_was_cleaned_is_no_finding() -> None:
    gib, hour = 1024 * MIB, 3600
    once = tuple((NOW - n * hour, (20 if n > 7 else 50) * gib) for n in range(10, 0, -1))
    cleaned = ((NOW - 25 * hour, 99 * gib), (NOW - 24 * hour, 50 * gib))
    for points in (((NOW - 1800, 40 * gib),), once, cleaned):
        view = healthy(hosts=(replace(host(1), disk_history=points),))
        assert not [f for f in found(view) if f.key.startswith("disk")]


def test_a_clock_on_which_all_hosts_agree_is_right() -> None:
    view = healthy(hosts=tuple(changed(n, clock_offset=-30.0) for n in (1, 2, 3)))
    assert one(view, "clock").summary == "This machine's clock is 30 s ahead."
    alone = healthy(hosts=(changed(1, clock_offset=-30.0), host(2), host(3)))
    assert one(alone, "clock").next_step == "Press F on masternode1 to sync it with its time server."


def codes(view: ClusterView, *wanted: FindingCode) -> list[FindingCode]:
    return [finding.code for finding in found(view) if finding.code in wanted]


CLOCKS = (FindingCode.CLOCK_OFF, FindingCode.LOCAL_CLOCK_OFF, FindingCode.NO_TIME_SERVER)


@pytest.mark.parametrize(
    "source", [TimeSource(alternative_source="PTP", disabled=True), TimeSource(alternative_source="local")]
)
def test_clock_without_a_server_by_design_is_a_finding_only_when_it_is_off(source: TimeSource) -> None:
    assert not codes(healthy(hosts=(changed(1, time_source=source), host(2))), *CLOCKS)
    off = changed(1, time_source=source, clock_offset=9.0)
    assert codes(healthy(hosts=(off, host(2))), *CLOCKS) == [FindingCode.CLOCK_OFF]


def test_slow_host_agrees_with_the_others_within_its_round_trip() -> None:
    slow = changed(1, clock_offset=-32.0, clock_error=2.5)
    assert codes(healthy(hosts=(slow, host(2), host(3))), *CLOCKS) == [FindingCode.CLOCK_OFF]
    others = (changed(n, clock_offset=-30.0) for n in (2, 3))
    assert codes(healthy(hosts=(slow, *others)), *CLOCKS) == [FindingCode.LOCAL_CLOCK_OFF]


def with_certificates(signer: int, own: int, version: str = "4.16.3") -> ClusterView:
    """Return a cluster whose signer and peer certificates expire in the given numbers of days."""
    bundle = Certificate("/c/configmaps/etcd-all-bundles/server-ca-bundle.crt", NOW + signer * 86400)
    peers = {n: Certificate(f"/c/secrets/etcd-peer-masternode{n}.crt", NOW + own * 86400) for n in (1, 2, 3)}
    hosts = tuple(changed(n, certificates=(bundle, peer)) for n, peer in peers.items())
    return healthy(hosts=hosts, api=api(version=version))


CERTIFICATES = (FindingCode.SIGNER_EXPIRES, FindingCode.CERTIFICATE_EXPIRES, FindingCode.CERTIFICATE_EXPIRED)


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
def test_signer_that_ends_is_one_finding_without_a_renewal(days: int, severities: list[Severity]) -> None:
    view = with_certificates(signer=days, own=days)
    told = [(f.code, f.severity, f.member_id) for f in found(view) if f.code in CERTIFICATES]
    assert told == [(FindingCode.SIGNER_EXPIRES, severity, None) for severity in severities]
    assert not find_expiring_certificates(view.hosts[0].facts.value, "masternode1", NOW)


def test_advice_on_a_signer_depends_on_the_release() -> None:
    views = (with_certificates(300, 300, version) for version in ("4.15.2", "4.16.3", "4.17.0"))
    assert len({one(view, "signer").next_step for view in views}) == 3


def test_member_certificate_is_overdue_half_a_year_before_its_end() -> None:
    assert not codes(with_certificates(signer=1500, own=210), *CERTIFICATES)
    assert (
        codes(with_certificates(signer=1500, own=179), *CERTIFICATES) == [FindingCode.CERTIFICATE_EXPIRES] * 3
    )


@pytest.mark.parametrize(("name", "count"), [("kube-apiserver", 1), ("dns", 0)])
def test_rollout_is_a_finding_only_for_the_control_plane(name: str, count: int) -> None:
    view = healthy(api=api(operators=(OperatorFacts(name, True, True, False),)))
    assert len(codes(view, FindingCode.OPERATOR_PROGRESSING)) == count


@pytest.mark.parametrize(("commit", "code"), [(0.3, FindingCode.DISK_LATENCY), (0.6, FindingCode.DISK_SLOW)])
def test_slow_commit_is_a_warning_from_the_limit_of_the_alert(commit: float, code: FindingCode) -> None:
    metrics = Reading(DiskMetrics(0.004, commit, window=10.0, commit=Timing(40, 0.01, commit)), NOW)
    view = with_endpoints(endpoint(1, metrics=metrics), endpoint(2), endpoint(3))
    assert codes(view, FindingCode.DISK_LATENCY, FindingCode.DISK_SLOW) == [code]


def test_free_pages_count_by_the_part_in_use_and_are_left_to_the_operator() -> None:
    def fragmented(used: int, **facts: object) -> list[str]:
        first = endpoint(1, status=Reading(status(1, db_size=400 * MIB, db_in_use=used * MIB), NOW))
        view = healthy(endpoints=(first, endpoint(2), endpoint(3)), api=api(**facts))
        return [" ".join(f.next_step.split()[:3]) for f in found(view) if f.code is FindingCode.FRAGMENTED]

    assert fragmented(90) == []
    assert fragmented(110) == ["The operator should"]
    assert (
        fragmented(110, version="4.8.2") == fragmented(110, topology="SingleReplica") == ["Defragment at a"]
    )


def test_certificates_that_expire_together_are_one_finding() -> None:
    names = ("peer", "serving", "serving-metrics")
    ends = tuple(
        Certificate(f"/x/etcd-{name}-masternode1.crt", NOW + 86400 * (5 + number))
        for number, name in enumerate(names)
    )
    late = Certificate("/x/old.crt", NOW - 3600)
    first, second = (
        f for f in found(healthy(hosts=(changed(1, certificates=(*ends, late)),))) if "certificate" in f.key
    )
    assert first.summary == "masternode1: old.crt expired 1 h ago." and first.severity is Severity.CRITICAL
    assert second.summary == "masternode1: 3 certificates expire, the first in 5 d."
    assert all(name in second.evidence for name in names) and second.next_step.startswith(
        "Press F on masternode1"
    )


def test_what_is_missing_on_a_host_is_told_part_by_part() -> None:
    lacking = host(1, missing_tools=("/x/etcd.env cannot be read", "no client key is named"))
    finding = one(healthy(hosts=(lacking, host(2), host(3))), "missing")
    assert finding.evidence.startswith("/x/etcd.env cannot be read; no client key is named.")


def test_a_host_that_only_the_configuration_still_knows_is_no_trouble() -> None:
    off = Reading(0.001, NOW - 60, Problem(Fault.SILENT, "No answer within 3 s."), NOW - 50)
    replaced = host(3, name="masternode9", node="", address="192.168.50.99", link=off)
    view = healthy(hosts=(host(1), host(2), host(3), replaced))
    finding = one(view, "left-masternode9")
    assert finding.severity is Severity.ADVICE and "remove it from there" in finding.next_step
    silent = healthy(hosts=(host(1), host(2), host(3, link=off)))
    assert one(silent, "host-masternode3").severity is Severity.WARNING, "a member's host is missed"


def test_old_missing_and_half_written_backups() -> None:
    none = healthy(hosts=tuple(host(n) for n in (1, 3)))
    assert "No backup found" in one(none, "backup").summary
    facts = host(2).facts.value
    assert facts is not None
    old = replace(facts, backups=tuple(replace(f, modified=NOW - 86400 * 3) for f in facts.backups))
    assert "3 d old" in one(healthy(hosts=(host(2, facts=Reading(old, NOW)),)), "backup").summary
    half = ListedFile("masternode2", "/b", "snapshot_2026-09-22_020000.db.part", 12, NOW - 300)
    torn = replace(facts, backups=(*facts.backups, half))
    finding = one(healthy(hosts=(host(2, facts=Reading(torn, NOW)),)), "half")
    assert "incomplete" in finding.summary and half.name in finding.evidence


def test_a_backup_dated_in_the_future_is_not_taken_for_a_young_one() -> None:
    """The clock of its host was wrong when it was taken, and is right now."""
    facts = host(2).facts.value
    assert facts is not None
    files = [replace(f, modified=NOW + 86400 * 900) for f in backup_files(2, "2031-01-01_020000")]
    ahead = replace(facts, backups=tuple(files))
    finding = one(healthy(hosts=(host(2, facts=Reading(ahead, NOW)),)), "backup")
    assert "dated in the future" in finding.summary and "clocks" in finding.evidence
    old = (replace(f, modified=NOW - 86400 * 3) for f in facts.backups)
    both = replace(facts, backups=(*files, *old))
    assert "3 d old" in one(healthy(hosts=(host(2, facts=Reading(both, NOW)),)), "backup").summary


def test_backup_files_that_are_not_shown_are_told() -> None:
    two = host(2)
    assert two.facts.value is not None
    many = replace(two, facts=Reading(replace(two.facts.value, omitted_backup_files=12), NOW))
    told = [f for f in found(healthy(hosts=(host(1), many, host(3)))) if "not shown" in f.summary]
    assert [(f.severity, f.subject) for f in told] == [(Severity.ADVICE, "masternode2")]
    assert "12 files" in told[0].summary


def test_what_a_running_job_writes_is_being_written_not_half_written() -> None:
    facts = host(2).facts.value
    assert facts is not None
    part = ListedFile("masternode2", "/b", "snapshot_2026-09-22_020000.db.part", 12, NOW - 3)
    busy = replace(facts, backups=(*facts.backups, part), writing_since=NOW - 5)
    view = healthy(hosts=(host(2, facts=Reading(busy, NOW)),))
    assert [b.completeness.value for b in view.backups] == ["being written", "2 files"]
    assert not [f for f in found(view) if "half" in f.key]


def test_findings_are_sorted_worst_first_and_their_keys_are_unique() -> None:
    view = replace(with_endpoints(leaderless(1), gone(2), gone(3, Fault.SILENT)), api=api())
    findings = found(view)
    order = list(Severity)
    assert [order.index(f.severity) for f in findings] == sorted(order.index(f.severity) for f in findings)
    assert len({f.key for f in findings}) == len(findings)


def test_a_finding_is_two_lines_at_80_columns() -> None:
    for view in troubled():
        for finding in found(view):
            assert len(finding.summary) <= 74, finding.summary
            assert len(finding.next_step) <= 72, finding.next_step
            assert finding.next_step or finding.severity is Severity.GOOD, finding


def test_one_trouble_is_one_finding_with_the_cause_first() -> None:
    """The effects concern its pod, its node, the operator and the fault tolerance."""
    view = troubled()[1]
    first = found(view)[0]
    assert (first.key, first.member_id) == ("member-a3", 0xA3)
    for effect in ("CrashLoopBackOff", "not Ready", "etcd is degraded", "One more failure will lose quorum"):
        assert effect in first.evidence
    subjects = [f.key for f in found(view) if f.severity in (Severity.CRITICAL, Severity.WARNING)]
    assert not [key for key in subjects if key.startswith(("pod-", "operator-", "tolerance"))]


def test_an_effect_keeps_its_weight() -> None:
    mild = Finding(FindingCode.FRAGMENTED, "cause", Severity.ADVICE, "Cause.")
    grave = Finding(FindingCode.NO_TOLERANCE, "effect", Severity.CRITICAL, "Effect.", effect_of=("cause",))
    alone = Finding(FindingCode.NO_TOLERANCE, "other", Severity.WARNING, "Other.", effect_of=("gone",))
    first, second = merge_effects([mild, grave, alone])
    assert (first.severity, first.evidence) == (Severity.CRITICAL, "Effect.")
    assert second == alone, "its cause is not there"


@pytest.mark.parametrize(
    ("endpoints", "step"),
    [
        ((leaderless(1), gone(2), gone(3)), "Press F on masternode2 or masternode3 to start etcd"),
        (
            (gone(1), gone(2), gone(3)),
            "Press F on 2 of masternode1, masternode2 and masternode3 to start etcd",
        ),
    ],
)
def test_the_members_that_bring_a_lost_quorum_back_are_named(endpoints: Any, step: str) -> None:
    assert one(with_endpoints(*endpoints), "quorum").next_step.startswith(step)


def test_only_a_member_on_a_host_that_answers_is_named() -> None:
    off = Reading(0.001, NOW - 60, Problem(Fault.SILENT, "No answer."), NOW - 50)
    view = with_endpoints(leaderless(1), gone(2), gone(3))
    finding = one(replace(view, hosts=(host(1), host(2, link=off), host(3))), "quorum")
    assert finding.next_step.startswith("Press F on masternode3 to start etcd (no data loss).")
    assert finding.member_id == 0xA3


def test_certificate_requests_that_wait() -> None:
    finding = one(healthy(api=api(pending_csrs=2)), "csrs")
    assert finding.summary == "2 certificate requests pending." and ":csr" in finding.next_step


def test_an_expired_certificate_and_the_handshake_that_fails_are_one_finding() -> None:
    facts = host(3).facts.value
    assert facts is not None
    expired = replace(facts, certificates=(Certificate("/x/etcd-serving-masternode3.crt", NOW - 3600),))
    view = with_endpoints(endpoint(1), endpoint(2), gone(3, Fault.TLS))
    view = replace(view, hosts=(host(1), host(2), host(3, facts=Reading(expired, NOW))))
    first, *others = found(view)
    assert first.summary == "masternode3: TLS handshake is failing"
    assert "etcd-serving-masternode3.crt expired 1 h ago." in first.evidence
    assert not [f for f in others if "certificate" in f.key]


def test_a_silent_host_that_was_not_reached_yet_is_not_to_be_started() -> None:
    """Such a host may have no power, whereas a refused connection shows that a host is on."""
    unheard = Reading()
    hosts = (host(1), replace(host(2), link=unheard), replace(host(3), link=unheard))
    silent = with_endpoints(gone(1, Fault.SILENT), gone(2, Fault.SILENT), gone(3))
    step = one(replace(silent, hosts=hosts), "quorum").next_step
    assert step.startswith("Press F on masternode3 to start etcd")
    both = with_endpoints(leaderless(1), gone(2, Fault.SILENT), gone(3, Fault.SILENT))
    step = one(replace(both, hosts=hosts), "quorum").next_step
    assert step.startswith("Bring back masternode2 or masternode3 ")


def test_a_member_that_waits_for_its_peers_is_not_to_be_started() -> None:
    """When started without quorum, etcd keeps its port open but does not respond."""
    off = Reading(0.001, NOW - 60, Problem(Fault.SILENT, "No answer."), NOW - 50)
    hosts = (host(1), replace(host(2), link=off), host(3))
    view = with_endpoints(gone(1, Fault.SILENT), gone(2, Fault.SILENT), gone(3))
    finding = one(replace(view, hosts=hosts), "quorum")
    assert finding.next_step.startswith("Press F on masternode3 to start etcd (no data loss).")


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        (Fault.REFUSED, "masternode3: etcd is not running (connection refused)"),
        (Fault.SILENT, "masternode3: host unreachable, etcd not responding"),
    ],
)
def test_a_host_that_refuses_a_connection_is_not_called_unreachable(fault: Fault, said: str) -> None:
    view = with_endpoints(endpoint(1), endpoint(2), gone(3, fault))
    silent = Problem(Fault.SILENT, "masternode3 does not answer by SSH.")
    hosts = (*view.hosts[:2], replace(view.hosts[2], link=Reading(problem=silent, failing_since=NOW - 3)))
    assert one(replace(view, hosts=hosts), "member").summary == said


@pytest.mark.logs_exception("KeyError")
def test_a_defect_in_one_rule_hides_no_other_finding(monkeypatch: pytest.MonkeyPatch) -> None:
    def disk_shape(view: ClusterView, health: object) -> Any:
        raise KeyError("odd \x1b")

    expected = found(healthy())
    monkeypatch.setattr(all_rules, "RULES", (disk_shape, *all_rules.RULES))
    defect, *others = found(healthy())
    assert tuple(others) == expected
    assert "the rule “disk shape” failed" in defect.summary and "\x1b" not in defect.evidence


@pytest.mark.parametrize(
    ("view", "key", "step"),
    [
        (healthy(), "backup", "Run :help backup to see how to take one and copy it off."),
        (
            with_endpoints(leaderless(1), gone(2), gone(3)),
            "quorum",
            "Press Enter on masternode2 or masternode3 to see how to start etcd (no data loss). "
            "Otherwise, run :help restore to see how to restore.",
        ),
        (
            healthy(api=api(pending_csrs=2)),
            "csrs",
            "Review and approve them: oc adm certificate approve NAME",
        ),
        (
            healthy(api=api(quorum_guard_off=True)),
            "guard",
            "To turn the quorum guard on, run: oc edit etcd cluster",
        ),
    ],
)
def test_in_read_only_mode_the_next_step_is_one_that_is_left(view: ClusterView, key: str, step: str) -> None:
    assert one(replace(view, read_only=True), key).next_step == step
