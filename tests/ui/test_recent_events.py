"""Which events a short list keeps."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.cluster.measurements.log_review import LoggedEvent, LogReview
from etcdtui.ui.dashboard.events import list_recent_events
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


@pytest.mark.tier("ci")
async def test_older_runs_from_the_journal_do_not_displace_a_newer_crash() -> None:
    crash = LoggedEvent(fakes.NOW, fakes.NOW, "crashed")
    run = LoggedEvent(fakes.NOW - 900, fakes.NOW - 900, "Backup: failed")
    async with drive_app() as driver:
        state = replace(driver.app.state, past=LogReview(run.start, events=(crash, *[run] * 12)))
    assert "crashed" in [event.text for event in list_recent_events(state, 12)]
