"""The Markdown incident report: findings, procedures and commands, without secrets or injected markup."""

from __future__ import annotations

import stat
import time
from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.history import FAILED_READ, GraphMetric, MetricHistory, TimelineEvent
from etcdtui.model.cluster.measurements.prometheus_data import PrometheusData
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.logs.digest import LogDigest
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.command_log import CommandRecord
from etcdtui.monitoring.logs.session import LogSnapshot
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.report_files import save_report
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.incident import Incident, format_markdown
from etcdtui.procedures.reports.incident_chart import draw_chart
from etcdtui.procedures.reports.timeline import Timeline
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view, make_member
from tests.support.procedures.fakes import FakeContext, FakeDecision, run_procedure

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


@pytest.fixture(autouse=True)
def _utc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()


def record_findings(timeline: Timeline, at: float, findings: list[Finding]) -> None:
    view = replace(make_healthy_view(), now=at)
    timeline.update(view, assess_cluster_health(view), findings)


def make_incident(
    view: ClusterView | None = None, timeline: Timeline | None = None, *commands: CommandRecord
) -> Incident:
    view, timeline = view or make_healthy_view(), timeline or Timeline()
    return Incident(
        view,
        assess_cluster_health(view),
        (DOWN,),
        timeline.events,
        commands,
        NOW - 60,
        timeline.dropped_count,
    )


def test_report_states_the_times_that_each_log_covers():
    logs = LogSnapshot(hosts=("a", "b"), total_count=2, time_ranges={"a": (60.0, 120.0)})
    lines = format_markdown(make_incident(), [], logs=logs).splitlines()
    assert "- a: 1970-01-01 00:01:00 +0000 to 1970-01-01 00:02:00 +0000" in lines
    assert "- b: no lines" in lines


def test_report_lists_the_episodes_of_harm_in_the_logs():
    episode = Mock(host="a", start=60.0, describe=lambda: "crashed 3 times")
    logs = LogSnapshot(hosts=("a",), total_count=2, digest=LogDigest([episode]))
    assert "- 1970-01-01 00:01:00 +0000  a: crashed 3 times" in format_markdown(make_incident(), [], logs)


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
    text = format_markdown(make_incident(None, timeline), ())
    assert f"no longer reported: {SLOW.summary}" in text and "cleared" not in text
    assert "no longer reported: masternode3 is down." not in text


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


def test_timeline_is_bounded_and_the_report_counts_dropped_events():
    timeline = Timeline(max_events=4)
    for n in range(6):
        record_findings(timeline, NOW + n, [SLOW] if n % 2 == 0 else [])
    assert len(timeline.events) == 4
    assert timeline.dropped_count == 2
    assert "2 older lines dropped" in format_markdown(make_incident(None, timeline), ())


def test_report_includes_members_findings_procedures_and_commands(tmp_path):
    journal = Journal(tmp_path)
    step = Step("look", "Look at it", "To know.")
    procedure = Procedure(
        "maintenance", "maintenance-1", "prod", "Maintenance of masternode2", FakeDecision(), (step,)
    )
    run_procedure(procedure, journal, context=FakeContext(make_healthy_view()))
    timeline = Timeline()
    record_findings(timeline, NOW - 30, [DOWN])
    record_findings(timeline, NOW - 5, [])
    command = CommandRecord(
        1, NOW - 20, "masternode1", "sudo -n etcdctl member list", "…", 1, 0.5, "refused", repeat_count=3
    )
    text = format_markdown(make_incident(None, timeline, command), journal.list_runs("prod"))
    assert text.startswith("# Incident on prod\n")
    assert "| masternode1 | 00000000000000a1 | healthy | leader |" in text or "| masternode1 |" in text
    assert "**critical**: masternode3 is down. Error: connection refused" in text
    assert "cleared: masternode3 is down." in text
    assert text.index("  **critical**: masternode3 is down.") < text.index("cleared: masternode3 is down.")
    assert "### Maintenance of masternode2" in text
    assert "masternode1 $ sudo -n etcdctl member list  [exit 1 after 0.5 s, 3 times: refused]" in text


def test_report_omits_old_procedures(tmp_path):
    journal = Journal(tmp_path)
    procedure = Procedure("x", "x-1", "prod", "Long ago", FakeDecision(), (Step("a", "A", "B"),))
    run_procedure(procedure, journal, context=FakeContext(make_healthy_view()))
    later = replace(make_healthy_view(), now=time.time() + NOW + 90_000)
    assert "Long ago" not in format_markdown(make_incident(later), journal.list_runs())


def test_untrusted_text_cannot_inject_markup_or_escape_codes():
    nasty = "[x](http://evil) <script> `a` | **b** \x1b[2J # \u202egnp"
    view = make_healthy_view()
    member_list = view.members.value
    assert member_list is not None
    members = (replace(make_member(1), name=nasty), *member_list.members[1:])
    view = replace(
        view, name=nasty, members=replace(view.members, value=replace(member_list, members=members))
    )
    command = CommandRecord(1, NOW, "masternode1", "echo '```\n# heading'", "…", 0, 0.1)
    text = format_markdown(make_incident(view, None, command), ())
    assert "\x1b" not in text
    assert "\u202e" not in text
    assert "<script>" not in text
    assert "[x](http" not in text
    assert "````text" in text, "the fence is longer than any in the text"
    assert not [line for line in text.splitlines() if line.startswith("# heading")]


def test_report_redacts_secrets():
    command = CommandRecord(
        1,
        NOW,
        "m",
        "curl -H 'Authorization: Bearer abc123' https://u:pw1@h/ --password=pw2",
        "…",
        0,
        0.1,
        "token=t0k",
    )
    timeline = Timeline()
    record_findings(timeline, NOW, [replace(DOWN, evidence=make_rows("Error", "secret_access_key=s3cr3t"))])
    text = format_markdown(make_incident(None, timeline, command), ())
    assert not [word for word in ("abc123", "pw1", "pw2", "t0k", "s3cr3t") if word in text]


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


def test_chart_draws_a_bar_for_the_duration_of_each_finding():
    timeline = Timeline()
    record_findings(timeline, NOW - 600, [])
    record_findings(timeline, NOW - 300, [DOWN])
    record_findings(timeline, NOW - 150, [SLOW])
    chart = draw_chart(timeline.events, (), NOW - 600, NOW)
    axis, down, slow = chart
    assert axis.split() == ["14:03", "14:08", "14:13"]
    assert all(len(line) <= 76 for line in chart)
    assert down.startswith("masternode3 is down.") and slow.startswith("masternode2 is slow.")
    assert len(down) == slow.index("━"), "the second begins where the first ends"
    assert len(slow) == 76, "the finding is still active"
    assert down.count("━") == slow.count("━")


def test_chart_is_empty_when_there_is_only_advice():
    timeline = Timeline()
    record_findings(timeline, NOW, [replace(SLOW, severity=Severity.ADVICE)])
    assert draw_chart(timeline.events, (), NOW, NOW) == []


def test_chart_bar_ends_when_a_finding_is_downgraded_to_advice():
    timeline = Timeline()
    record_findings(timeline, NOW - 600, [SLOW])
    record_findings(timeline, NOW - 300, [replace(SLOW, severity=Severity.ADVICE)])
    record_findings(timeline, NOW - 200, [])
    _, slow = draw_chart(timeline.events, (), NOW - 600, NOW)
    assert 16 <= slow.count("━") <= 19, "half of the time"


def test_report_includes_metric_peaks_and_elections():
    start, history = NOW // 10 * 10 - 20, MetricHistory()
    for after, name, value in (
        (0, "a|b", 0.002),
        (4, "a|b", 0.25),
        (10, "a|b", FAILED_READ),
        (12, "c", 0.003),
    ):
        history = history.add_sample(GraphMetric.READ, name, start + after, value)
    history = history.add_events([TimelineEvent(start, True, "c")])
    lines = format_markdown(make_incident(replace(make_healthy_view(), history=history)), []).splitlines()
    first = lines.index(r"| From | a\|b | c |") + 2
    assert [line.split(" | ", 1)[1] for line in lines[first : first + 2]] == ["250 | – |", "failed | 3 |"]
    assert any(line.endswith("c elected") for line in lines)


def test_each_cause_of_a_lasting_fault_is_one_event():
    timeline = Timeline()
    for cause in (None, Cause.CRASH_LOOP, None, Cause.CRASH_LOOP, Cause.DISK_FULL):
        record_findings(timeline, NOW, [replace(DOWN, cause=cause)])
    assert [event.finding.cause for event in timeline.events] == [None, Cause.CRASH_LOOP, Cause.DISK_FULL]
