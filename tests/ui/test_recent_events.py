"""Which events a short list keeps, and when the verdict on the logs is shown."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcdtui.model.cluster.lock import Lock, RunProgress
from etcdtui.model.cluster.measurements.log_review import LoggedEvent, LogReview
from etcdtui.procedures.reports.history.entry import HistoryEntry
from etcdtui.ui.dashboard.events import describe_log_verdict, list_recent_events
from etcdtui.ui.dashboard.past import _RunReader
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


@pytest.mark.tier("ci")
async def test_older_runs_from_the_journal_do_not_displace_a_newer_crash() -> None:
    crash = LoggedEvent(fakes.NOW, fakes.NOW, "crashed")
    run = HistoryEntry(fakes.NOW - 900, fakes.NOW - 900, "Backup: failed")
    async with drive_app() as driver:
        state = replace(driver.app.state, past=LogReview(run.start, events=(crash,)), runs=(run,) * 12)
    assert "crashed" in [event.text for event in list_recent_events(state, 12)]


@pytest.mark.tier("ci")
@pytest.mark.parametrize(("seconds_later", "is_shown"), [(-60, False), (60, True)])
async def test_verdict_on_the_logs_is_not_shown_after_a_later_fault(seconds_later, is_shown) -> None:
    past = LogReview(fakes.NOW - 900, verdict="No warnings.", read_at=fakes.NOW + seconds_later)
    async with drive_app() as driver:
        await driver.show_view(fakes.make_no_quorum_view())
        assert (past.verdict in describe_log_verdict(replace(driver.app.state, past=past))) is is_shown


@pytest.mark.tier("ci")
async def test_enter_opens_a_run_and_then_the_log_at_its_note() -> None:
    note = HistoryEntry(fakes.NOW - 9, fakes.NOW - 9, "Remaining: a backup", None)
    run = HistoryEntry(fakes.NOW - 60, fakes.NOW, "[b]m3 replaced", details=(note,))
    async with drive_app() as driver:
        driver.app.dashboard.past_reader.poll = lambda *_: (LogReview(1.0), (run,))
        await driver.show_view(fakes.make_healthy_view())
        await driver.press("6")
        assert "[b]m3 replaced [+1]" in driver.text and "Remaining" not in driver.text
        await driver.press("enter")
        assert "06:59:51 └ ○ Remaining: a backup" in driver.text
        await driver.press("down", "enter")
        assert driver.screen_name == "ClusterLogScreen"


def make_locked_view(run, count):
    """The first ``count`` hosts have the lock."""
    view = fakes.make_healthy_view()
    progress = RunProgress(nodes=tuple(host.node for host in view.hosts))
    lock = Lock(run, "ann@desk", "A run", "prod", 600, 20, progress=progress)
    locked = (
        replace(host, facts=replace(host.facts, value=replace(host.facts.value, lock=lock)))
        for host in view.hosts[:count]
    )
    return replace(view, hosts=(*locked, *view.hosts[count:]))


def are_records_read_again(*views):
    reader = _RunReader()
    for view in views:
        reader.poll(Mock(), view, False)
    return reader.are_hosts_due


@pytest.mark.parametrize(
    ("run", "locks_left", "is_read"),
    [("replace-1", 0, True), ("replace-1", 1, True), ("replace-1", 3, False), ("defragment-1", 0, False)],
)
def test_hosts_are_read_only_after_a_run_that_leaves_a_record(run, locks_left, is_read) -> None:
    assert are_records_read_again(make_locked_view(run, 3), make_locked_view(run, locks_left)) is is_read


def test_records_are_read_when_a_host_first_answers() -> None:
    silent, reached = fakes.make_startup_view(), fakes.make_healthy_view()
    assert are_records_read_again(silent, reached)
    assert not are_records_read_again(reached, silent, reached)
