"""Checks again from other hosts before "no quorum" is reported, because the query host may be isolated."""

import time

from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.watcher import Watcher

OBSERVATION_SECONDS = 1.4  # from each host
IDLE_POLL_INTERVAL, OBSERVING_POLL_INTERVAL = 0.5, 0.25  # seconds


class QuorumRecheck(Watcher):
    """Tries one query host after another while members fail to respond and the health is unknown."""

    period = IDLE_POLL_INTERVAL
    is_aligned = True

    def __init__(self, state: ClusterState, selector: QueryHostSelector) -> None:
        super().__init__("doubt", state)
        self._selector = selector
        self._observing_host = ""
        self._observing_since = 0.0

    def poll(self) -> None:
        """Switch to another query host once the current one has seen the failures for long enough."""
        view = self.read_view()
        health = assess_cluster(view).health
        failed_rows = _list_unconfirmed_failures(view, health)
        self.period = OBSERVING_POLL_INTERVAL if failed_rows else IDLE_POLL_INTERVAL
        if not failed_rows:
            self._observing_host = ""
            if health.level is not HealthLevel.NO_QUORUM:
                self.state.set_checked_from(())
            return
        if view.query_host != self._observing_host:
            self._observing_host, self._observing_since = view.query_host, time.monotonic()
        # Until a busy host has queried the members, their problems are still those that the previous host
        # saw.
        all_queried = all(row.endpoint and row.endpoint.query_host == view.query_host for row in failed_rows)
        if (
            not all_queried
            or time.monotonic() - self._observing_since < OBSERVATION_SECONDS
            or view.query_host in view.checked_from
        ):
            return
        checked_from = (*view.checked_from, view.query_host)
        self.state.set_checked_from(checked_from)
        self._selector.select_untried_host(checked_from)

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing, because this watcher only reads the shared state."""


def _list_unconfirmed_failures(view: ClusterView, health: ClusterHealth) -> list[MemberHealth]:
    """Return the members that failed to respond, if the cluster's health is unknown."""
    if not view.query_host or health.level is not HealthLevel.UNKNOWN:
        return []
    return [row for row in health.members if row.problem and row.problem.fault is not Fault.NOT_QUERIED]
