"""Harm to clients is judged over minutes, and a harmed member is never diagnosed as healthy."""

from dataclasses import replace

import pytest
from hypothesis import given, strategies

from etcdtui.model.assessment.headline import choose_status_label
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.harm import HarmLevel, assess_harm
from etcdtui.model.cluster.measurements.history import FAILED_READ
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.profile import LogEventKind
from etcdtui.model.cluster.measurements.slowness import has_any_slow_read
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Cause, Confidence, RecommendedAction
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.model.membership.members import Timing, Traffic
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.profiles import (
    LEADER_ID,
    MEMBER_IDS,
    SECOND_ID,
    THIRD_ID,
    add_profile,
    add_reads,
    make_log,
    make_member_profile,
    make_metrics,
)
from tests.support.clusters.views import NOW, make_endpoint, make_healthy_view, make_view_with_endpoints


def rate(view, member=THIRD_ID):
    return assess_harm(view)[member].level


def make_view_with_metrics(metrics):
    return make_view_with_endpoints(
        make_endpoint(1), make_endpoint(2), make_endpoint(3, metrics=Reading(metrics, NOW))
    )


def make_operation_log(start_kind, end_kind, start_age, end_age):
    return make_log([start_age], 0, start_kind) + make_log([end_age], 0, end_kind)


@pytest.mark.parametrize(
    ("log", "level"),
    [
        (make_log([20, 70, 130, 200], 0.12), HarmLevel.NONE),  # stray delays
        (make_log([20, 21, 22], 0.4), HarmLevel.NONE),  # one burst
        (make_log([20, 50, 80], 0.4), HarmLevel.CLEAR),
        (make_log(range(5, 200, 10), 0.12), HarmLevel.CLEAR),
        (make_log(range(20, 35), 0.15), HarmLevel.CLEAR),
        (make_log([20], 4.0), HarmLevel.CLEAR),
        (make_log([20, 50, 80], 1.5), HarmLevel.SEVERE),
        (make_log(range(1, 40), 0.6), HarmLevel.SEVERE),
        (make_log(range(20, 60), 0.6), HarmLevel.CLEAR),  # it has ended
        (make_log(range(70, 110), 0.6), HarmLevel.NONE),
        (make_log([160, 190, 220], 1.5) + make_log([5], 0.12), HarmLevel.NONE),
        (make_log([20, 50, 80], 0.9, LogEventKind.LARGE_READ), HarmLevel.NONE),
        (make_log([20, 50, 80], 0, LogEventKind.ELECTION), HarmLevel.CLEAR),
    ],
)
def test_level_depends_on_repetition_duration_and_age(log, level):
    assert rate(add_profile(make_member_profile(log=log))) is level


@pytest.mark.parametrize("seconds", [1.5, FAILED_READ])
def test_own_reads_alone_show_harm_but_give_no_warning(seconds):
    view = add_reads(make_healthy_view(), [20, 50, 80], seconds)
    assert (rate(view), rate(view, SECOND_ID)) == (HarmLevel.CLEAR, HarmLevel.NONE)


@pytest.mark.parametrize("seconds", [1.5, FAILED_READ])
@pytest.mark.parametrize("is_logged", [False, True])
def test_slow_reads_of_all_members_at_once_are_slight_unless_etcd_confirms_them(seconds, is_logged):
    ages = [20, 50, 80]
    view = add_profile(make_member_profile(log=make_log(ages, 0.4))) if is_logged else make_healthy_view()
    for number in (1, 2, 3):
        view = add_reads(view, [age + number / 2 for age in ages], seconds, f"masternode{number}")
    assert rate(view, SECOND_ID) is (HarmLevel.CLEAR if is_logged else HarmLevel.SLIGHT)
    findings = collect_findings(view, assess_cluster_health(view))
    assert any(finding.member_id for finding in findings) is is_logged


@pytest.mark.parametrize(("seconds", "label"), [(0.4, "HEALTHY"), (1.5, "WARNING")])
def test_harm_without_a_known_cause_changes_the_header_only_if_it_is_severe(seconds, label):
    view = add_profile(make_member_profile(log=make_log([20, 50, 80], seconds)))
    health = assess_cluster_health(view)
    findings = collect_findings(view, health)
    assert FindingCode.REQUESTS_SLOW in [finding.code for finding in findings]
    assert choose_status_label(health, findings)[0] == label


@pytest.mark.parametrize(
    ("samples", "expected"), [((0.002, 0.003), False), ((0.3, 0.002), True), ((None,), True)]
)
def test_one_slow_or_late_read_is_enough_for_a_one_off_command_to_look_closer(samples, expected):
    view = make_healthy_view()
    first, *others = view.endpoints
    view = replace(view, endpoints=(replace(first, linearizable=LatencySeries(samples)), *others))
    assert has_any_slow_read(view) is expected


def test_histograms_show_harm_and_a_delay_that_is_also_logged_counts_once():
    slow = replace(make_metrics(), window=10.0, requests=Timing(300, slow_count=30, slowest=0.5))

    def make_view(*ages):
        return make_view_with_metrics(
            replace(make_metrics(), intervals=tuple((NOW - age, slow) for age in ages))
        )

    assert rate(make_view(80, 50, 20)) is HarmLevel.CLEAR
    assert (
        rate(add_profile(make_member_profile(log=make_log([27, 57], 0.5)), view=make_view(50, 20)))
        is HarmLevel.NONE
    )


@pytest.mark.parametrize(
    "kinds",
    [
        (LogEventKind.BACKUP_STARTED, LogEventKind.BACKUP_FINISHED),
        (LogEventKind.DEFRAG_STARTED, LogEventKind.DEFRAG_FINISHED),
    ],
)
def test_operation_explains_the_delays_of_its_member_and_of_all_if_that_is_the_leader(kinds):
    stall, operation = make_log(range(20, 40), 2.0), make_operation_log(*kinds, 42, 21)
    for operating, harmed in ((LEADER_ID, []), (THIRD_ID, [LEADER_ID, SECOND_ID])):
        members = [
            make_member_profile(m, log=stall + operation if m == operating else stall) for m in MEMBER_IDS
        ]
        view = add_profile(*members)
        assert [member for member in MEMBER_IDS if rate(view, member)] == harmed


def test_repeated_defragmentation_is_the_cause_instead_of_an_excuse():
    kinds, ages = (LogEventKind.DEFRAG_STARTED, LogEventKind.DEFRAG_FINISHED), (20, 50, 80, 110)
    log = make_log(ages, 2.0) + [event for age in ages for event in make_operation_log(*kinds, age + 2, age)]
    report = diagnose_member(
        add_profile(make_member_profile(log=log)), THIRD_ID, MemberProbeResult(NOW, duration=1)
    )
    assert (report.cause, report.confidence) == (Cause.DEFRAGMENTING, Confidence.LIKELY)
    assert report.step.startswith("Find the job") and report.advice is RecommendedAction.REPAIR


def test_repeated_defragmentation_is_not_blamed_for_delays_at_other_times():
    kinds, ages = (LogEventKind.DEFRAG_STARTED, LogEventKind.DEFRAG_FINISHED), (200, 220, 240, 260)
    operations = [event for age in ages for event in make_operation_log(*kinds, age + 2, age)]
    view = add_profile(make_member_profile(log=make_log((20, 50, 80), 2.0) + operations))
    assert diagnose_member(view, THIRD_ID, MemberProbeResult(NOW, duration=1)).cause is Cause.SLOW


@pytest.mark.parametrize("read_interval", [1, 15])
def test_outage_that_ended_with_a_start_is_not_slowness(read_interval):
    def make_view(started):
        view = make_view_with_metrics(replace(make_metrics(), started=int(started)))
        return add_reads(view, range(20, 90, read_interval), FAILED_READ)

    assert (rate(make_view(NOW - 23)), rate(make_view(NOW - 9000))) == (HarmLevel.NONE, HarmLevel.CLEAR)


def test_slow_fsyncs_during_a_backup_are_not_a_slow_disk():
    member = make_member_profile(fsync=0.05, requests=0.05, log=make_log([9], 0, LogEventKind.BACKUP_STARTED))
    member = replace(member, metrics=replace(member.metrics, traffic=Traffic(90 << 20, snapshot=True)))
    assert (
        diagnose_member(add_profile(member), THIRD_ID, MemberProbeResult(NOW, duration=1)).cause
        is Cause.SENDING_SNAPSHOT
    )


def test_one_pause_during_the_profile_is_harm_unless_all_members_show_it():
    paused = [replace(make_member_profile(m), response_delays=(0.0,) * 50 + (0.8,)) for m in MEMBER_IDS]
    assert (rate(add_profile(paused[2])), rate(add_profile(*paused))) == (HarmLevel.CLEAR, HarmLevel.NONE)


EVENTS = strategies.lists(
    strategies.builds(
        lambda age, seconds, kind: make_log([age], seconds, kind)[0],
        strategies.floats(0, 320),
        strategies.floats(0, 8),
        strategies.sampled_from(LogEventKind),
    ),
    max_size=25,
)


@given(strategies.tuples(EVENTS, EVENTS, EVENTS))
def test_diagnosis_and_findings_agree_with_the_harm_and_a_log_alone_is_never_certain(logs):
    view = add_profile(*(make_member_profile(m, log=log) for m, log in zip(MEMBER_IDS, logs, strict=True)))
    for member in MEMBER_IDS:
        report = diagnose_member(view, member, MemberProbeResult(NOW, duration=1))
        if report.cause is not Cause.SENDING_SNAPSHOT:
            assert report.has_problem == (rate(view, member) >= HarmLevel.CLEAR)
        assert not report.has_problem or report.confidence is not Confidence.CERTAIN
    findings = collect_findings(view, assess_cluster_health(view))
    assert FindingCode.INTERNAL_ERROR not in [finding.code for finding in findings]
    severities = {finding.severity for finding in findings if finding.member_id}
    worst = max(rate(view, member) for member in MEMBER_IDS)
    assert bool(severities) == (worst >= HarmLevel.CLEAR)
    assert (Severity.WARNING in severities) == (worst is HarmLevel.SEVERE)
