"""The incident report and its timeline of findings: one page, without secrets or injected markup."""

import stat
import time
from dataclasses import replace

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.measurements.prometheus_data import PrometheusData
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.journal.report_files import save_report
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, RunSummary
from etcdtui.procedures.reports.incident import Incident, format_report, make_incident
from etcdtui.procedures.reports.timeline import FindingEvent, Timeline
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view

DOWN = Finding(
    FindingCode.MEMBER_FAILED,
    "down",
    Severity.CRITICAL,
    "masternode3 is down.",
    make_rows("Error", "connection refused"),
    make_manual_step("Look."),
    "masternode3",
)
SLOW = Finding(FindingCode.MEMBER_SLOW, "slow", Severity.WARNING, "masternode2 is slow.")
NO_LOGS = LogReview(0.0)


@pytest.fixture(autouse=True)
def _utc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()


def record_findings(timeline: Timeline, at: float, findings: list[Finding]) -> None:
    view = replace(make_healthy_view(), now=at)
    timeline.update(view, assess_cluster_health(view), findings)


def write_report(timeline=None, view=None, runs=(), logs=NO_LOGS) -> str:
    """Return the report of a dashboard that has watched for a minute."""
    view = replace(view or make_healthy_view(), started=NOW - 60)
    return format_report(Incident(view, (), timeline.events if timeline else (), NOW - 60), logs, runs)


def make_run(start, text="m3 replaced", **facts) -> HistoryEntry:
    summary = RunSummary(text, "ann@desk", **facts)
    return HistoryEntry(start, start + 5, text, Severity.GOOD, Outcome.ENDED, key=str(start), run=summary)


def test_timeline_records_when_findings_appear_and_disappear():
    timeline = Timeline()
    record_findings(timeline, NOW - 30, [DOWN])
    record_findings(timeline, NOW - 20, [replace(DOWN, evidence=make_rows("Error", "other words")), SLOW])
    record_findings(timeline, NOW - 10, [SLOW])
    events = [(event.at - NOW, event.appeared, event.finding.key) for event in timeline.events]
    assert events == [(-30, True, "down"), (-20, True, "slow"), (-10, False, "down")]
    assert timeline.since == NOW - 30


def test_finding_that_is_listed_under_its_cause_has_neither_ended_nor_begun_again():
    timeline = Timeline()
    record_findings(timeline, NOW, [SLOW])
    record_findings(timeline, NOW + 1, [replace(DOWN, effect_keys=("slow",))])
    record_findings(timeline, NOW + 2, [SLOW])
    record_findings(timeline, NOW + 3, [])
    events = [(event.at - NOW, event.appeared, event.finding.key) for event in timeline.events]
    assert events == [(0, True, "slow"), (1, True, "down"), (2, False, "down"), (3, False, "slow")]


def test_report_does_not_call_a_fault_cleared_when_the_cluster_drops_out_of_sight():
    timeline = Timeline()
    record_findings(timeline, NOW - 9, [DOWN, SLOW])
    outdated = replace(make_healthy_view(), now=NOW + 3600)
    timeline.update(outdated, assess_cluster_health(outdated), [])
    text = write_report(timeline)
    assert "masternode2 is slow (no longer reported after" in text and "(lasted" not in text


@pytest.mark.parametrize("code", [FindingCode.ALERT_FIRING, FindingCode.HOST_SHARED, FindingCode.ROLLOUT_DUE])
@pytest.mark.parametrize(("age", "is_solved"), [(1, True), (600, False)])
def test_fault_is_solved_only_if_its_source_has_responded_recently(code, age, is_solved):
    timeline = Timeline()
    record_findings(timeline, NOW, [Finding(code, "fault", Severity.WARNING, "A fault.")])
    view = make_healthy_view(
        api=Reading(make_api_reading().value, NOW - age),
        api_configured=True,
        prometheus=PrometheusData(alerts=Reading((), NOW - age)),
    )
    timeline.update(view, assess_cluster_health(view), [])
    assert (timeline.events[-1].appeared, timeline.events[-1].is_solved) == (False, is_solved)


@pytest.mark.parametrize(("seconds", "is_solved"), [(30, True), (90, False)])
def test_fault_is_solved_afterwards_only_if_its_source_responds_again_soon(seconds, is_solved):
    timeline = Timeline()
    record_findings(timeline, NOW - seconds - 1, [SLOW])
    unread = replace(make_healthy_view(), endpoints=(), now=NOW - seconds)
    timeline.update(unread, assess_cluster_health(unread), [])
    assert not timeline.events[-1].is_solved
    record_findings(timeline, NOW, [])
    assert (timeline.events[-1].at, timeline.events[-1].is_solved) == (NOW - seconds, is_solved)


def test_finding_is_recorded_again_when_its_severity_increases():
    timeline = Timeline()
    record_findings(timeline, NOW, [SLOW])
    record_findings(timeline, NOW, [replace(SLOW, severity=Severity.CRITICAL)])
    assert [event.finding.severity for event in timeline.events] == [Severity.WARNING, Severity.CRITICAL]


def test_timeline_is_bounded_and_claims_no_watch_of_what_it_has_dropped():
    timeline = Timeline(max_events=4)
    for n in range(6):
        record_findings(timeline, NOW + n, [SLOW] if n % 2 == 0 else [])
    assert (len(timeline.events), timeline.since) == (4, NOW + 2)


def test_cured_cause_is_still_the_cause_and_the_cure_has_its_owner():
    timeline = Timeline()
    record_findings(timeline, NOW - 30, [replace(DOWN, cause=Cause.DISK_FULL)])
    record_findings(timeline, NOW - 5, [])
    assert write_report(timeline, runs=[make_run(NOW - 10, cause="The same")]).splitlines()[2:7] == [
        "- **Impact:** The incident lasted 25 s, from 2026-09-21 14:12:50 UTC to 14:13:15. "
        "etcdtui saw no loss of quorum. etcd on masternode3 was out of service for 25 s.",
        "- **Cause:** masternode3 is down (seen at 14:12:50).",
        "- **What was done:** m3 replaced, by ann@desk from 14:13:10 to 14:13:15.",
        "- **Data lost:** None while etcdtui was watching (since 14:12:20). "
        "etcd kept its quorum, and no restore was run.",
        "- **What remains:** Nothing that etcdtui can see. 3/3 members healthy.",
    ]


def test_process_that_has_not_watched_denies_neither_an_outage_nor_a_loss():
    runs = [make_run(NOW - 900, cause="m3's database is corrupt")]
    text = format_report(make_incident(make_healthy_view()), NO_LOGS, runs)
    assert "Whether there was an outage is unknown" in text and "**Data lost:** Unknown" in text
    assert "**Cause:** m3's database is corrupt" in text


def test_fault_that_has_eased_to_advice_remains_but_does_not_prolong_the_incident():
    eased = replace(SLOW, severity=Severity.ADVICE, summary="Slow from time to time.")
    changes = [FindingEvent(NOW - 30, True, SLOW), FindingEvent(NOW - 20, True, eased)]
    text = format_report(
        Incident(make_healthy_view(), [eased], changes, NOW - 60), NO_LOGS, [make_run(NOW - 25)]
    )
    assert "is not over" not in text and "  - Slow from time to time." in text


def test_report_is_about_the_last_grave_incident():
    runs = [
        make_run(NOW - 90_000, "old", cause="old"),
        make_run(NOW - 9000, loss="A loss."),
        make_run(NOW - 9),
    ]
    text = write_report(runs=runs)
    assert "old" not in text and "**Data lost:** A loss." in text


def test_summary_has_at_most_20_lines_however_much_happened():
    findings = [
        replace(DOWN, key=f"{n}", summary=f"Fault {n}.", code=FindingCode.DISK_FULL) for n in range(50)
    ]
    changes = [FindingEvent(NOW - 50, True, finding) for finding in findings]
    runs = [make_run(NOW - n, loss="A loss.") for n in range(10, 40)]
    text = format_report(Incident(make_healthy_view(), findings, changes, NOW - 60), NO_LOGS, runs)
    assert text.splitlines().index("## Timeline") <= 20 and len(text.splitlines()) < 50


def test_outside_text_stays_text_and_loses_its_secrets():
    nasty = "[x](http://evil) <script> `a` | **b** _c_ \x1b[2J \n# heading \u202egnp --password=pw2"
    timeline = Timeline()
    record_findings(timeline, NOW, [replace(DOWN, summary=nasty)])
    runs = [make_run(NOW - 9, nasty, cause=nasty, loss=nasty, remaining_work=nasty)]
    text = write_report(timeline, replace(make_healthy_view(), name=nasty), runs, LogReview(0, gaps=(nasty,)))
    forbidden = (
        "\x1b",
        "\u202e",
        "<script>",
        "[x](",
        "http://",
        "`a`",
        "**b**",
        " _c_",
        "\n# heading",
        "pw2",
    )
    assert not [part for part in forbidden if part in text]


def test_saved_reports_are_private_and_never_overwritten(tmp_path):
    directory = tmp_path / "state" / "incidents"
    first = save_report(directory, "prod/../[red]", "one\n", NOW)
    second = save_report(directory, "prod/../[red]", "two\n", NOW)
    assert first.parent == directory
    assert first != second, "no report is overwritten"
    assert (first.read_text(), second.read_text()) == ("one\n", "two\n")
    assert stat.S_IMODE(first.stat().st_mode) == 0o600
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700


def test_saving_to_an_unwritable_directory_raises_an_error(tmp_path):
    (tmp_path / "file").write_text("")
    with pytest.raises(EtcdTuiError, match="cannot be written"):
        save_report(tmp_path / "file" / "incidents", "prod", "x", NOW)


def test_each_cause_of_a_lasting_fault_is_one_event():
    timeline = Timeline()
    for cause in (None, Cause.CRASH_LOOP, None, Cause.CRASH_LOOP, Cause.DISK_FULL):
        record_findings(timeline, NOW, [replace(DOWN, cause=cause)])
    assert [event.finding.cause for event in timeline.events] == [None, Cause.CRASH_LOOP, Cause.DISK_FULL]
