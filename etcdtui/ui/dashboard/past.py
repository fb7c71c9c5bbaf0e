"""Reads what happened before the dashboard was opened, from etcd's logs and the journal."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.measurements.log_review import RECENT_SECONDS, LoggedEvent, LogReview
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.wait_limits import SOURCES_TIMEOUT
from etcdtui.monitoring.readiness import is_view_complete
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp

MIN_READ_INTERVAL = 30.0  # seconds


class PastReader:
    """Reads once, and again only on request, because the hosts may be overloaded already."""

    def __init__(self) -> None:
        self._review: LogReview | None = None
        self._is_due = True
        self._finished_at: float | None = None  # None until the current read ends

    def poll(self, app: BaseApp, view: ClusterView) -> LogReview | None:
        """Return what has been read, and start a read if one is due. Call it after the first verdict."""
        if view.log_review is not None:
            return view.log_review
        # The way to each host must be known first.
        if self._is_due and (is_view_complete(view) or view.now - view.started > SOURCES_TIMEOUT):
            self._is_due, self._finished_at = False, None
            app.call_after_refresh(self._start, app)
        return self._review

    def request_read(self, app: BaseApp) -> None:
        if self._finished_at is not None and app.clock() - self._finished_at >= MIN_READ_INTERVAL:
            self._is_due = True

    def _start(self, app: BaseApp) -> None:
        def finish(review: LogReview) -> None:
            self._review, self._finished_at = review, app.clock()
            app.update_state()

        def report(error: EtcdTuiError) -> None:
            finish(LogReview(0.0, gaps=(str(error),)))

        run_in_background(app, lambda: _read_past(app), finish, report, name="events")


def _read_past(app: BaseApp) -> LogReview:
    from etcdtui.monitoring.logs.overview import read_log_review
    from etcdtui.procedures.states import Ending

    view = app.cluster.view()
    review = replace(read_log_review(app.cluster.make_log_reader()), read_at=view.now)
    try:
        runs = app.procedures.list_runs()
    except EtcdTuiError as error:
        return replace(review, gaps=(*review.gaps, f"Earlier runs are not listed. {error}"))
    run_events = (
        LoggedEvent(
            run.started_at,
            run.started_at,
            f"{run.title}: {run.ending or 'not finished'}",
            is_routine=run.ending is not Ending.FAILED,
        )
        for run in runs
        # Later runs and finished backups have their own events.
        if view.now - RECENT_SECONDS <= run.started_at < view.started
        and not (run.kind == "backup" and run.ending is Ending.DONE)
    )
    return replace(review, events=(*review.events, *run_events))
