"""Reads which OpenShift cluster the hosts' etcd holds. It uses only SSH, because the API is in doubt."""

import threading
import time
from collections.abc import Callable
from contextlib import suppress

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.wait_limits import SSH_GRACE_SECONDS
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHost, QueryHostSelector
from etcdtui.monitoring.hosts.transport_pool import TransportPool
from etcdtui.monitoring.readiness import are_members_queried, is_reached_over_ssh
from etcdtui.monitoring.watchers.stored_version import RETRY_INTERVAL, read_stored_version
from etcdtui.openshift.etcd_pod import has_exec_prefix
from etcdtui.parallel import Value, call_for_each

MEMBERS_TIMEOUT = 3.0  # for a member to answer, before the database files are read instead
FILE_RETRY_INTERVAL = 300.0  # for a database that could not be read


class StoredIdentityReader:
    """Thread-safe. Callers at about the same time share one reading."""

    def __init__(
        self,
        list_configured_names: Callable[[], set[str]],
        state: ClusterState,
        transports: TransportPool,
        selector: QueryHostSelector,
    ) -> None:
        self._list_configured_names = list_configured_names
        self._state, self._transports, self._selector = state, transports, selector
        self._lock = threading.Lock()
        self._ssh_deadline = time.monotonic() + SSH_GRACE_SECONDS
        self._version, self._next_read_at = ClusterVersion(), 0.0
        self._is_from_discovered_hosts = False
        self._sources: object = None  # of the last reading
        self._file_versions: dict[str, ClusterVersion | None] = {}  # by host; each costs a scan of the file
        self._file_retry_at = 0.0

    def read(self) -> ClusterVersion:
        """Return an empty version if it is unknown. Right after startup, this waits briefly for SSH."""
        with self._lock:
            # A restored etcd is read at once, because the writes to the API follow.
            if time.monotonic() < self._next_read_at and self._describe_sources() == self._sources:
                return self._version
            if self._is_ssh_awaited():
                self._state.wait(lambda _: not self._is_ssh_awaited(), self._ssh_deadline - time.monotonic())
            if self._list_hosts():
                sources, has_configured_host = self._describe_sources(), self._has_configured_host()
                self._version = self._read_from_member() or self._read_from_files()
                self._next_read_at = time.monotonic() + RETRY_INTERVAL
                self._sources = sources
                self._is_from_discovered_hosts = not has_configured_host
            return self._version

    def is_superseded(self) -> bool:
        """Return whether a host that the user named can now check an ID from discovered hosts."""
        return self._is_from_discovered_hosts and self._has_configured_host()

    def _has_configured_host(self) -> bool:
        names = self._list_configured_names()
        return any(is_reached_over_ssh(host) for host in self._state.list_hosts() if host.name in names)

    def _describe_sources(self) -> object:
        members = self._state.get_members().value
        return self._list_hosts(), members and members.cluster_id

    def _is_ssh_awaited(self) -> bool:
        if self._has_configured_host():
            return False
        failed_names = {host.name for host in self._state.list_hosts() if host.link.problem}
        transports = map(self._transports.find, self._list_configured_names() - failed_names)
        return any(transport is None or transport.may_get_ssh for transport in transports)

    def _list_hosts(self) -> list[str]:
        """Prefer the hosts that the user named, because the API may have named the others."""
        names = [host.name for host in self._state.list_hosts() if is_reached_over_ssh(host)]
        configured = [name for name in names if name in self._list_configured_names()]
        return configured if configured or self._is_ssh_awaited() else names

    def _read_from_member(self) -> ClusterVersion | None:
        def list_query_hosts() -> list[QueryHost]:
            names, hosts = self._list_hosts(), self._selector.list_usable_hosts()
            return [host for host in hosts if host.host in names and not has_exec_prefix(host.sudo)]

        def is_ready(view: ClusterView) -> bool:
            return bool(list_query_hosts() and (view.choose_best_endpoint() or are_members_queried(view)))

        endpoint = self._state.wait(is_ready, MEMBERS_TIMEOUT).choose_best_endpoint()
        host = next((host for host in list_query_hosts() if host.access.can_run_etcdctl), None)
        if endpoint is not None and host is not None:
            with suppress(EtcdTuiError):
                return read_stored_version(host, endpoint.url)
        return None

    def _read_from_files(self) -> ClusterVersion:
        """A host may hold the data of a former installation, so files that disagree prove nothing."""
        if time.monotonic() >= self._file_retry_at:
            self._file_versions = {name: version for name, version in self._file_versions.items() if version}
            self._file_retry_at = time.monotonic() + FILE_RETRY_INTERVAL
        unread = [name for name in self._list_hosts() if name not in self._file_versions]
        for name, outcome in call_for_each("reading the cluster's ID", self._read_file, unread).items():
            self._file_versions[name] = outcome.value if isinstance(outcome, Value) else None
        versions = filter(None, map(self._file_versions.get, self._list_hosts()))
        by_id = {version.cluster_id: version for version in versions if version.cluster_id}
        return by_id.popitem()[1] if len(by_id) == 1 else ClusterVersion()

    def _read_file(self, name: str) -> ClusterVersion | None:
        from etcdtui.remote.etcd_data import read_cluster_version_on_host

        transport = self._transports.find(name)
        if transport is None or transport.ssh is None:
            return None
        layout = transport.layout
        path = f"{layout.resolve(layout.data)}/member/snap/db"
        return read_cluster_version_on_host(transport.ssh, layout.sudo, path)
