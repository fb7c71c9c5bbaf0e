"""Which events a short list keeps, and when the verdict on the logs is shown."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.cluster.measurements.log_review import LoggedEvent, LogReview
from etcdtui.procedures.reports.history.entry import HistoryEntry, Rank
from etcdtui.ui.dashboard.events import describe_log_verdict, list_recent_events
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
async def test_enter_opens_a_run_and_then_the_log_at_its_effect() -> None:
    run = HistoryEntry(
        fakes.NOW - 60, fakes.NOW, "[b]m3 replaced", rank=Rank.RUN, expects=frozenset({Disruption.START})
    )
    start = LoggedEvent(fakes.NOW - 9, fakes.NOW - 8, "m3: start", is_routine=True, kind=Disruption.START)
    async with drive_app() as driver:
        driver.app.dashboard.past_reader.poll = lambda *_: (LogReview(run.start, events=(start,)), (run,))
        await driver.show_view(fakes.make_healthy_view())
        await driver.press("6")
        assert "[b]m3 replaced [+1]" in driver.text and "m3: start" not in driver.text
        await driver.press("enter")
        assert "06:59:51 └ ● m3: start" in driver.text
        await driver.press("down", "enter")
        assert driver.screen_name == "ClusterLogScreen"
