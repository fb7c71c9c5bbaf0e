"""Reads OpenShift's ClusterVersion from etcd while the API is down, to tell which cluster a backup belongs
to.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import cluster_version
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.watcher import Watcher

PATIENCE = 15.0  # seconds
PAUSE = 30.0  # seconds after a failure


class StoredVersionWatcher(Watcher):
    """Polls until the API or etcd has reported the version. ``on_version_read`` is called if etcd reported
    it.
    """

    period = 2.0

    def __init__(self, state: ClusterState, selector: QueryHostSelector, on_told: Callable[[], None]) -> None:
        super().__init__("cluster version", state)
        self._selector = selector
        self._on_told = on_told
        self._due = 0.0

    def round(self) -> None:
        view = self.state.view()
        api = view.api.value
        if api is not None and api.cluster_id:
            self.closed.set()
            return
        awaited = view.api_configured and api is None and view.api.problem is None
        endpoint = view.best_endpoint()
        if awaited or endpoint is None or (time.monotonic() < self._due and not self.poked):
            return
        self._due = time.monotonic() + PAUSE
        query_host = self._selector.chosen()
        argv = cluster_version.argv(query_host.access.client(query_host.sudo).lasting, endpoint.url)
        done = query_host.runner.run(argv, timeout=PATIENCE)
        if done.ok:
            self.state.stored_openshift(cluster_version.parse_printed(done.out()))
            self.closed.set()
            self._on_told()

    def failed(self, error: EtcdTuiError) -> None:
        """Do nothing. The query is retried later, and the saved version applies until then."""
