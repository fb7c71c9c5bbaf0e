"""Checks again from other hosts before "no quorum" is reported, because the query host may be isolated."""

from __future__ import annotations

import time

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.health import Level, MemberHealth, judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.problems import Fault
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.watcher import Watcher

LOOK = 1.4  # from each host


class QuorumRecheck(Watcher):
    """Tries one query host after another while members fail to respond and the health is unknown."""

    period = 0.4

    def __init__(self, state: ClusterState, selector: QueryHostSelector) -> None:
        super().__init__("doubt", state)
        self._selector = selector
        self._from = ""
        self._since = 0.0

    def round(self) -> None:
        view = self.state.view()
        doubtful = _doubtful(view)
        if not doubtful:
            self._from = ""
            if judge(view).level is not Level.NO_QUORUM:
                self.state.seen_from(())
            return
        if view.speaking != self._from:
            self._from, self._since = view.speaking, time.monotonic()
        # Until a busy host has queried the members, their problems are still those that the previous host
        # saw.
        asked = all(row.endpoint and row.endpoint.asked_through == view.speaking for row in doubtful)
        if not asked or time.monotonic() - self._since < LOOK or view.speaking in view.seen_from:
            return
        seen = (*view.seen_from, view.speaking)
        self.state.seen_from(seen)
        self._selector.another(seen)

    def failed(self, error: EtcdTuiError) -> None:
        """Do nothing, because this watcher only reads the shared state."""


def _doubtful(view: ClusterView) -> list[MemberHealth]:
    """Return the members that failed to respond, if the cluster's health is unknown."""
    health = judge(view)
    if not view.speaking or health.level is not Level.UNKNOWN:
        return []
    return [row for row in health.members if row.problem and row.problem.fault is not Fault.NOT_ASKED]
