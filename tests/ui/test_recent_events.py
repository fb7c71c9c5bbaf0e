"""Which events a short list keeps, and when the verdict on the logs is shown."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.cluster.measurements.log_review import LoggedEvent, LogReview
from etcdtui.ui.dashboard.events import describe_log_verdict, list_recent_events
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


@pytest.mark.tier("ci")
async def test_older_runs_from_the_journal_do_not_displace_a_newer_crash() -> None:
    crash = LoggedEvent(fakes.NOW, fakes.NOW, "crashed")
    run = LoggedEvent(fakes.NOW - 900, fakes.NOW - 900, "Backup: failed")
    async with drive_app() as driver:
        state = replace(driver.app.state, past=LogReview(run.start, events=(crash, *[run] * 12)))
    assert "crashed" in [event.text for event in list_recent_events(state, 12)]


@pytest.mark.tier("ci")
@pytest.mark.parametrize(("seconds_later", "is_shown"), [(-60, False), (60, True)])
async def test_verdict_on_the_logs_is_not_shown_after_a_later_fault(seconds_later, is_shown) -> None:
    past = LogReview(fakes.NOW - 900, verdict="No warnings.", read_at=fakes.NOW + seconds_later)
    async with drive_app() as driver:
        await driver.show_view(fakes.make_no_quorum_view())
        assert (past.verdict in describe_log_verdict(replace(driver.app.state, past=past))) is is_shown
