"""Reads what happened from etcd's logs and the records of runs."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.unread_sources import list_known_locks
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.wait_limits import SOURCES_TIMEOUT
from etcdtui.monitoring.readiness import is_view_complete
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp

if TYPE_CHECKING:
    from etcdtui.procedures.reports.history.entry import HistoryEntry

MIN_READ_INTERVAL = 30.0  # seconds
OPEN_RUN_INTERVAL = 10.0  # seconds between reads of the journal while a run is active


class PastReader:
    """Reads the logs once, and again only on request, because the hosts may be overloaded already."""

    def __init__(self) -> None:
        self._review: LogReview | None = None
        self._is_due = True
        self._finished_at: float | None = None  # None until the current read ends
        self._runs = _RunReader()
        self._names_by_id: dict[str, str] = {}  # the logs go on naming a member's ID after its removal

    def poll(
        self, app: BaseApp, view: ClusterView, is_running: bool
    ) -> tuple[LogReview | None, tuple[HistoryEntry, ...]]:
        """Return the logs and the runs, and start the reads that are due. Call it after the first verdict."""
        if view.log_review is not None:
            return view.log_review, ()
        members = view.members.value.members if view.members.value else ()
        self._names_by_id |= {member.hex_id: member.name for member in members if member.name}
        # The way to each host must be known first.
        if is_view_complete(view) or view.now - view.started > SOURCES_TIMEOUT:
            if self._is_due:
                self._is_due, self._finished_at, self._runs.are_hosts_due = False, None, True
                app.call_after_refresh(self._start, app)
            if view.origin is None:
                self._runs.poll(app, view, is_running)
        review = self._review
        return review and replace(review, gaps=review.gaps + self._runs.gaps), self._runs.entries

    def request_read(self, app: BaseApp) -> None:
        if self._finished_at is not None and app.clock() - self._finished_at >= MIN_READ_INTERVAL:
            self._is_due = True

    def _start(self, app: BaseApp) -> None:
        def finish(review: LogReview) -> None:
            self._review, self._finished_at = review, app.clock()
            app.update_state()

        def report(error: EtcdTuiError) -> None:
            finish(LogReview(0.0, gaps=(str(error),)))

        names_by_id = dict(self._names_by_id)
        run_in_background(app, lambda: _read_logs(app, names_by_id), finish, report, name="events")


class _RunReader:
    """Reads the journal while runs are active, and the hosts' records when there may be new ones."""

    def __init__(self) -> None:
        self.entries: tuple[HistoryEntry, ...] = ()
        self.gaps: tuple[str, ...] = ()
        self.are_hosts_due = True
        self._awaited_records: set[str] = set()  # the IDs of open runs that will leave one
        self._reached_hosts: set[str] = set()
        self._activity: object = None  # when the last read began
        self._finished_at: float | None = 0.0  # None during a read

    def poll(self, app: BaseApp, view: ClusterView, is_running: bool) -> None:
        locks = [lock.main for lock in list_known_locks(view) if not view.has_run_ended(lock.main)]
        awaited = {lock.run for lock in locks if lock.is_restore or lock.is_replacement}
        reached = {
            host.name for host in view.hosts if host.access_method.has_host_access and host.facts.value
        }
        self.are_hosts_due |= bool(self._awaited_records - awaited or reached - self._reached_hosts)
        self._awaited_records = awaited
        self._reached_hosts |= reached
        if self._finished_at is None:
            return
        starts = [event for event in view.history.events if not event.is_election]
        activity = ({lock.run for lock in locks}, starts, is_running)
        is_active = is_running or any(math.isinf(entry.end) for entry in self.entries)
        is_outdated = is_active and app.clock() - self._finished_at >= OPEN_RUN_INTERVAL
        if self.are_hosts_due or is_outdated or activity != self._activity:
            app.call_after_refresh(self._start, app, asks_hosts=self.are_hosts_due)
            self.are_hosts_due, self._activity, self._finished_at = False, activity, None

    def _start(self, app: BaseApp, *, asks_hosts: bool) -> None:
        def finish(entries: tuple[HistoryEntry, ...], gaps: tuple[str, ...] = ()) -> None:
            self._finished_at = app.clock()
            if (entries, gaps) != (self.entries, self.gaps):
                self.entries, self.gaps = entries, gaps
                app.update_state()

        def report(error: EtcdTuiError) -> None:
            finish((), (f"Runs are not listed. {error}",))

        run_in_background(
            app, lambda: app.procedures.list_run_entries(asks_hosts=asks_hosts), finish, report, name="runs"
        )


def _read_logs(app: BaseApp, names_by_id: dict[str, str]) -> LogReview:
    from etcdtui.monitoring.logs.overview import read_log_review
    from etcdtui.procedures.reports.history.build import list_former_names

    view = app.cluster.view()
    names_by_id = list_former_names(view) | names_by_id
    review = read_log_review(app.cluster.make_log_reader(), former_names=names_by_id)
    return replace(review, read_at=view.now)
