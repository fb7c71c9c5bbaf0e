"""With two faults at once, neither hides the other, and the advice for one is safe despite the other."""

from dataclasses import replace

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.invariants.observations import NetworkSurvey, PortState
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.profile import AccountRequests, AuditSample, PeerLink, ResourceScope
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Cause, Confidence
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.membership.members import Traffic
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.member.leadership import check_can_lead
from etcdtui.procedures.repair.member_plan import _make_refusal
from tests.support.clusters.profiles import (
    LEADER_ID,
    MEMBER_IDS,
    MIB,
    NORMAL_ETCD_LOAD,
    SECOND_ID,
    THIRD_ID,
    add_profile,
    make_member_profile,
)
from tests.support.clusters.views import (
    NOW,
    make_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_open_network,
    make_view_with_endpoints,
)

SLOW_LEADER = make_member_profile(LEADER_ID, fsync=0.04)
THIRD_WITHOUT_LEADER = make_view_with_endpoints(
    make_endpoint(1), make_endpoint(2), make_leaderless_endpoint(3)
)
SLOW_READS = LatencySeries((0.3,) * 9)


def diagnose(view, member_id):
    return diagnose_member(view, member_id, MemberProbeResult(NOW, duration=1))


def block_peer_ports(view, *pairs):
    checks = tuple(
        replace(check, state=PortState.TIMED_OUT, started_at=NOW - 2, blocked_before_at=NOW - 20)
        if {check.source_id, check.target_id} in pairs
        else check
        for check in make_open_network().peer_ports
    )
    return replace(view, network=NetworkSurvey(checks))


def test_slow_leader_hands_over_while_all_other_members_vote():
    assert diagnose(add_profile(SLOW_LEADER), LEADER_ID).next_leader_id == SECOND_ID


def test_follower_that_is_only_slightly_slow_takes_over_from_a_far_slower_leader():
    followers = (make_member_profile(member_id, fsync=0.02) for member_id in (SECOND_ID, THIRD_ID))
    view = add_profile(make_member_profile(LEADER_ID, fsync=0.25), *followers)
    assert diagnose(view, SECOND_ID).cause is Cause.SLOW_DISK
    assert diagnose(view, LEADER_ID).next_leader_id == SECOND_ID


def test_diagnosis_finding_and_refusal_say_why_a_slow_leader_should_not_hand_over():
    view = add_profile(*(make_member_profile(member_id, fsync=0.04) for member_id in MEMBER_IDS))
    view = view.add_probe(LEADER_ID, MemberProbeResult(NOW, duration=1))
    assessment, report = assess_cluster(view), diagnose(view, LEADER_ID)
    finding = next(finding for finding in assessment.findings if finding.member_id == LEADER_ID)
    refusal = _make_refusal(view, LEADER_ID, report, assessment.get_step(LEADER_ID))
    for text in (report.reasons[-1].value, finding.evidence_text, refusal.message):
        assert "not advised, because the best follower, masternode2, is slow too." in text
    assert refusal.hint.endswith("Press L to transfer leadership anyway.")


@pytest.mark.parametrize(
    "view",
    [
        add_profile(SLOW_LEADER, make_member_profile(fsync=1.2), view=THIRD_WITHOUT_LEADER),
        add_profile(SLOW_LEADER, view=make_view_with_endpoints(make_endpoint(1), make_endpoint(2))),
    ],
    ids=["failed with its own cause", "unknown"],
)
def test_slow_leader_keeps_leading_while_another_member_does_not_vote(view):
    report = diagnose(view, LEADER_ID)
    assert (report.cause, report.next_leader_id) == (Cause.SLOW_DISK, None)


@pytest.mark.parametrize(
    "view",
    [
        add_profile(SLOW_LEADER, links=(PeerLink(SECOND_ID, THIRD_ID, ()),)),
        add_profile(SLOW_LEADER, view=block_peer_ports(make_healthy_view(), {SECOND_ID, THIRD_ID})),
    ],
    ids=["in the profile", "in the check of the ports"],
)
def test_follower_with_a_dead_link_to_another_follower_cannot_become_leader(view):
    assert diagnose(view, LEADER_ID).next_leader_id is None
    assert not check_can_lead(view, SECOND_ID, "masternode2").allowed


def test_one_slow_fsync_of_the_leader_does_not_explain_a_member_with_blocked_ports():
    metrics = SLOW_LEADER.metrics
    leader = replace(SLOW_LEADER, metrics=replace(metrics, fsync=replace(metrics.fsync, slowest=0.512)))
    cut_off = block_peer_ports(THIRD_WITHOUT_LEADER, {LEADER_ID, THIRD_ID}, {SECOND_ID, THIRD_ID})
    assert diagnose(add_profile(leader, view=cut_off), THIRD_ID).cause is not Cause.WAITING_FOR_MEMBER


def test_writes_do_not_explain_a_disk_that_is_far_slower_than_those_of_its_peers():
    writes = Traffic(MIB, 50_000, 120)
    view = add_profile(
        make_member_profile(LEADER_ID, traffic=writes),
        make_member_profile(SECOND_ID, traffic=Traffic(MIB, 200_000, 120)),
        make_member_profile(fsync=0.9, device=None, traffic=writes),
    )
    assert diagnose(view, THIRD_ID).cause is Cause.SLOW_DISK


def test_account_with_a_few_quick_lists_is_not_blamed_for_heavy_reads():
    requests = AccountRequests(
        "system:serviceaccount:shop:web", "list", ResourceScope("pods", "shop"), 3, 0.03
    )
    view = add_profile(make_member_profile(requests=0.05, traffic=Traffic(60 * MIB)))
    report = diagnose(replace(view, audit=AuditSample(NOW, 60, (requests,))), THIRD_ID)
    assert (report.cause, report.culprits) == (Cause.LARGE_READS, ())


def test_leader_that_is_slow_only_from_this_machine_is_not_blamed_and_keeps_leading():
    far_leader = make_endpoint(1, linearizable=SLOW_READS, serializable=SLOW_READS, diskless=SLOW_READS)
    view = add_profile(view=make_view_with_endpoints(far_leader, make_endpoint(2), make_endpoint(3)))
    report = diagnose(view, LEADER_ID)
    assert (report.confidence, report.next_leader_id) == (Confidence.UNSURE, None)


def test_members_that_are_all_slow_without_a_cause_get_the_step_for_a_shared_cause():
    endpoints = [make_endpoint(n, linearizable=SLOW_READS, serializable=SLOW_READS) for n in (1, 2, 3)]
    profiles = [make_member_profile(member_id, requests=0.3) for member_id in MEMBER_IDS]
    view = add_profile(*profiles, view=make_view_with_endpoints(*endpoints))
    assert "all members share" in diagnose(view, THIRD_ID).step


def test_cpu_limit_on_all_members_keeps_its_own_step():
    throttled = replace(NORMAL_ETCD_LOAD, throttled=0.9)
    view = add_profile(*[make_member_profile(m, lateness=0.05, etcd=throttled) for m in MEMBER_IDS])
    assert diagnose(view, THIRD_ID).step == "Remove etcd's CPU limit"


def test_compaction_that_delays_no_request_is_no_problem():
    view = add_profile(make_member_profile(traffic=Traffic(compacting=0.35)))
    assert not diagnose(view, THIRD_ID).has_problem


def test_timeouts_of_members_that_follow_a_leader_are_not_blamed_on_the_network():
    timed_out = Reading(None, None, SourceFailure(Fault.NO_QUORUM_READ, "The read timed out."), NOW - 13)
    view = make_view_with_endpoints(*[make_endpoint(n, reads=timed_out) for n in (1, 2, 3)])
    view = replace(view, probes=dict.fromkeys(MEMBER_IDS, MemberProbeResult(NOW, duration=1)))
    report = diagnose(view, THIRD_ID)
    assert report.confidence is Confidence.UNSURE and Cause.WRITE_LOAD in report.alternative_causes
    assert assess_cluster(view).get_step(THIRD_ID).message.startswith("Look for heavy load")


def test_members_without_a_leader_have_certainly_lost_quorum():
    view = make_view_with_endpoints(*[make_leaderless_endpoint(n) for n in (1, 2, 3)])
    report = diagnose(view, THIRD_ID)
    assert (report.cause, report.confidence) == (Cause.NO_QUORUM, Confidence.CERTAIN)
