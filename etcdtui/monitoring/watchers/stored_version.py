"""Reads OpenShift's ClusterVersion from etcd while the API is down, to tell which cluster a backup belongs
to.
"""

import time
from collections.abc import Callable

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import cluster_version
from etcdtui.model.cluster.platform_facts import VersionFacts
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.unknown import Unknown
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHost, QueryHostSelector
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed

RETRY_INTERVAL = 30.0  # seconds after a failure


def read_stored_version(host: QueryHost, url: str) -> ClusterVersion:
    """Read the version from the member at ``url``. Raises EtcdctlFailed and the Runner's errors."""
    access = host.access.make_client_access(host.sudo).with_container_lookup
    argv = cluster_version.make_read_command(access, url)
    output = EtcdctlClient(host.runner).run("read the cluster version", argv)
    return cluster_version.parse_etcdctl_output(output)


class StoredVersionWatcher(Watcher):
    """Polls until the API or etcd has reported the version. ``on_version_read`` is called if etcd reported
    it.
    """

    period = 2.0

    def __init__(
        self, state: ClusterState, selector: QueryHostSelector, on_version_read: Callable[[], None]
    ) -> None:
        super().__init__("cluster version", state)
        self._selector = selector
        self._on_version_read = on_version_read
        self._next_attempt_at = 0.0

    def poll(self) -> None:
        """Read the version from etcd if the API cannot provide it, and stop polling once it is known."""
        view = self.read_view()
        version = view.last_platform.version
        if isinstance(version, VersionFacts) and version.cluster_id:
            self.closed.set()
            return
        is_api_pending = isinstance(version, Unknown) and version.is_late
        endpoint = view.choose_best_endpoint()
        if (
            is_api_pending
            or endpoint is None
            or (time.monotonic() < self._next_attempt_at and not self.poll_was_requested)
        ):
            return
        self._next_attempt_at = time.monotonic() + RETRY_INTERVAL
        try:
            stored = read_stored_version(self._selector.get_gateway_host(endpoint), endpoint.url)
        except EtcdctlFailed:
            return  # A later poll tries again.
        self.state.set_stored_openshift(stored)
        self.closed.set()
        self._on_version_read()

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing. The query is retried later, and the saved version applies until then."""
