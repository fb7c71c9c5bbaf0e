"""The running watchers of a cluster, which are started and stopped as its hosts and members become known.

The watchers are imported where they are started, because the dashboard's first frame needs none of them.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from importlib import import_module
from typing import TYPE_CHECKING, Protocol

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost
from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import is_host_outside_cluster
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import MemberList
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.discovery import (
    list_client_urls,
    list_member_hosts,
    make_provisional_member_list,
)
from etcdtui.monitoring.hosts.host_keys import UnknownHostKeys
from etcdtui.monitoring.hosts.host_registry import HostRegistry
from etcdtui.monitoring.hosts.own_names import OwnNames, learn_from_host, learn_from_members
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.hosts.transport_pool import TransportPool
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.readiness import are_members_queried, has_responded_since, is_verdict_due
from etcdtui.monitoring.state_directory.saved_inventory import SavedClusterState
from etcdtui.monitoring.watchers.backup_watchers import BackupWatchers
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.monitoring.api_router import ApiRouter
    from etcdtui.monitoring.api_servers import ApiServerAccess
    from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
    from etcdtui.monitoring.watchers.host_watchers import HostWatcher, LinkWatcher
    from etcdtui.openshift.host.host_output import HostAccess

    class ApiAccess(ApiServerAccess, Protocol):
        def get_api_router(self) -> ApiRouter: ...


# For this long, a list from a member that has a leader takes priority over other lists.
MEMBER_LIST_PRIORITY_SECONDS = 8.0
LIVENESS_CHECK_TIMEOUT = 0.6  # seconds
# How long the API watcher waits for the members' first responses before it starts.
MAX_API_START_DELAY_SECONDS = 1.5
HOST_NAMES_TIMEOUT = 5.0  # seconds, right after startup
_VERDICT_MODULES = ("etcdtui.model.findings.all_rules", "humanize")


class WatchList:
    """Starts and stops the watchers of a cluster. Thread-safe."""

    def __init__(
        self,
        config: ClusterConfig,
        state: ClusterState,
        saved_state: SavedClusterState,
        transports: TransportPool,
        backup_watchers: BackupWatchers,
        explain_lock: Callable[[Lock], Lock],
        api_access: ApiAccess,
    ) -> None:
        self._config = config
        self._state = state
        self._saved_state = saved_state
        self._transports = transports
        self._backup_watchers = backup_watchers
        self._explain_lock = explain_lock
        self._api_access = api_access
        self.selector = QueryHostSelector(state, self._handle_query_host_change)
        self.registry = HostRegistry(config)
        self.unknown_keys = UnknownHostKeys()
        self._lock = threading.Lock()
        self._watchers: list[Watcher] = []
        self._link_watchers: dict[str, LinkWatcher] = {}
        self._host_watchers: dict[str, HostWatcher] = {}
        self._endpoint_watchers: dict[str, EndpointWatcher] = {}
        self._endpoints_by_host: dict[str, tuple[str, ...]] = {}  # from each host's etcd.env
        self._former_members: MemberList | None = None  # before they shrank to one, as in a restore
        self._closed = False
        self._save_lock = threading.Lock()  # so that the newest view is saved last
        self._names_known = threading.Event()  # set once the hosts are known by name
        self._names_known.set()  # nothing to wait for before ``start``
        self._naming_lock = threading.RLock()  # held while hosts are discovered, merged or renamed
        self._is_host_name_fixed = self._has_given_host_answered = False
        self._set_own_names(saved_state.load().own_names if config.given_host else OwnNames())

    def expect_start(self) -> None:
        self._names_known.clear()

    def start(self, drawing_seconds: float = 0.0) -> None:
        """Start the watchers in the background, and return immediately.

        ``drawing_seconds`` is the time that a screen gets to draw the first verdict before the API is loaded.
        """
        self.expect_start()
        threading.Thread(
            target=self._start_initial_watchers, args=(drawing_seconds,), name="begin", daemon=True
        ).start()

    def close(self) -> None:
        """Close every watcher, and prevent new ones from starting."""
        with self._lock:
            self._closed = True
        for watcher in self.list_watchers():
            watcher.close()

    def list_watchers(self) -> tuple[Watcher, ...]:
        """Return all running watchers."""
        with self._lock:
            return (*self._watchers, *self._endpoint_watchers.values())

    def wait_for_host_names(self, timeout: float = HOST_NAMES_TIMEOUT) -> None:
        """Wait until the hosts' names are known. This blocks only right after startup."""
        self._names_known.wait(timeout)

    def _start_initial_watchers(self, drawing_seconds: float) -> None:
        """Start watching the configured and the saved hosts, then the API and the stores."""
        inventory = self._saved_state.load()
        if inventory.members is not None:
            self._state.set_provisional_members(inventory.members, inventory.at)
            self._watch_endpoints(list_client_urls(inventory.members))
        self._state.set_stored_openshift(ClusterVersion(inventory.openshift_id))
        self.selector.set_preferred_host(inventory.query_host)
        with self._naming_lock:
            for host in self._config.hosts:
                self._add_host(host)
            self._name_silent_host(inventory.members)
            if self._config.discover:
                for name, address in inventory.hosts:
                    self._add_discovered_host(name, address)
        self._names_known.set()
        from etcdtui.monitoring.quorum_recheck import QuorumRecheck
        from etcdtui.monitoring.watchers.peer_port_watcher import PeerPortWatcher
        from etcdtui.monitoring.watchers.stored_version import StoredVersionWatcher
        from etcdtui.monitoring.watchers.unlisted_watcher import UnlistedEndpointWatcher

        self.start_watchers(QuorumRecheck(self._state, self.selector), *self._backup_watchers.fast_watchers)
        self.start_watchers(StoredVersionWatcher(self._state, self.selector, self.persist_inventory))
        self.start_watchers(
            PeerPortWatcher(self._state, self.selector),
            UnlistedEndpointWatcher(self._state, self.selector, self.handle_member_list),
        )
        # The connections are now waiting for the network, so there is time to load what the verdict needs.
        for module in _VERDICT_MODULES:
            import_module(module)
        if self._config.kubeconfig is not None or self._config.host_api:
            # Importing kubernetes slows down every thread, so wait for the first verdict.
            view = self._state.wait(
                lambda view: self._closed or is_verdict_due(view), MAX_API_START_DELAY_SECONDS
            )
            if are_members_queried(view):
                time.sleep(drawing_seconds)
            from etcdtui.monitoring.watchers.api_watcher import ApiWatcher

            api_watcher = ApiWatcher(
                self._config.kubeconfig or None,
                self._config.context,
                self._state,
                self._api_access.get_api_router(),
                self.handle_nodes,
                self.handle_api_response,
            )
            self.start_watchers(api_watcher)
        self.start_watchers(*self._backup_watchers.store_watchers)
        from etcdtui.monitoring.watchers.api_cache_watcher import ApiCacheWatcher

        self.start_watchers(ApiCacheWatcher(self._state, self.selector, self._api_access))

    def start_watchers(self, *watchers: Watcher) -> None:
        with self._lock:
            if self._closed:
                return
            self._watchers.extend(watchers)
        for watcher in watchers:
            watcher.start()

    # hosts

    def _add_host(self, host: ConfiguredHost) -> None:
        """Register a host and start its watchers, unless it is already known."""
        from etcdtui.monitoring.watchers.host_watchers import HostWatcher, LinkWatcher

        with self._lock:
            if self._closed or self._transports.find(host.name):
                return
        if not self._state.add_host(host.name, host.address):
            return
        try:
            transport = self._transports.add(host)
        except EtcdTuiError as error:
            self._state.record_host_failure(host.name, make_problem(error))
            return
        disk_usage = self._saved_state.disk_usage
        watcher = HostWatcher(
            host,
            transport,
            self._state,
            self.selector,
            self._handle_host_access,
            self._explain_lock,
            disk_usage,
        )
        link = LinkWatcher(
            host, transport, self._state, self.selector, watcher.request_poll, self.unknown_keys.record_key
        )
        with self._lock:
            self._link_watchers[host.name] = link
            self._host_watchers[host.name] = watcher
        self.registry.add(host)
        self.start_watchers(link, watcher)

    def _add_discovered_host(self, name: str, address: str) -> None:
        """Add a discovered host, unless it is a known host under another name."""
        with self._naming_lock:
            try:
                resolved = self.registry.resolve_discovered_host(name, address)
            except EtcdTuiError as error:
                if self._state.add_host(sanitize(name), sanitize(address)):
                    self._state.record_host_failure(sanitize(name), make_problem(error))
                return
            if isinstance(resolved, ConfiguredHost):
                self._add_host(resolved)
            elif resolved is not None:
                self._state.merge_host(name, resolved)

    def merge_duplicate_hosts(self, host: ConfiguredHost, access: HostAccess) -> None:
        """Merge discovered hosts that turn out to be the same machine as ``host``."""
        duplicates = self.registry.record_identity(host.name, access)
        for name, canonical_name in duplicates.items():
            self._stop_watching_host(name)  # its runner stays open, because a command may still be using it
            self._state.merge_host(name, canonical_name)
        if duplicates:
            self.persist_inventory()

    def _stop_watching_host(self, name: str) -> None:
        with self._lock:
            self.unknown_keys.record_key(name, None)
            watchers = [self._link_watchers.pop(name, None), self._host_watchers.pop(name, None)]
            self._watchers = [watcher for watcher in self._watchers if watcher not in watchers]
        for watcher in filter(None, watchers):
            watcher.close()
        self.selector.remove_candidate(name)

    def restart_discovery(self) -> None:
        """Keep only the configured hosts, because another cluster's API may have named the rest."""
        if not self._config.hosts:
            return
        with self._naming_lock:
            names = {host.name for host in self._state.list_hosts()} - self.registry.list_configured_names()
            self._watch_endpoints(())
            for name in names:
                self._stop_watching_host(name)
                self.registry.remove(name)
                self._transports.remove(name)
            with self._save_lock:
                self._state.forget_discoveries(names)
                self._saved_state.clear_inventory()
        with self._lock:
            self._endpoints_by_host, self._former_members = {}, None
            for watcher in self._host_watchers.values():
                watcher.read_again()

    def _handle_host_access(self, host: ConfiguredHost, access: HostAccess) -> None:
        """Merge the host's duplicates, and watch the endpoints that its etcd.env lists.

        Those endpoints correct a saved member list until a member reports the real one. After a power cut or
        in the middle of a restore, only that file names all the other hosts.
        """
        with self._naming_lock:
            host = self._identify_host(host, access)
        self._record_configured_endpoints(host, access)
        if self._state.has_live_member_list or not access.endpoints:
            return
        known_members = self._state.get_members().value
        if known_members is None or set(list_client_urls(known_members)) != set(access.endpoints):
            members = self._former_members  # etcd.env has no IDs, and does not always give the names
            if members is None or set(list_client_urls(members)) != set(access.endpoints):
                members = make_provisional_member_list(access)
            self._state.set_provisional_members(members)
            self._name_silent_host(members)
            self._backup_watchers.recheck_backup_origins()
        self._watch_endpoints(access.endpoints)
        self._add_discovered_hosts(peer for peer in access.peers if peer[1])
        self.persist_inventory()  # a run that is resumed needs its hosts, even if none answers then

    def _record_configured_endpoints(self, host: ConfiguredHost, access: HostAccess) -> None:
        """Record where this host expects members, so that an etcd there is found even if it is not listed."""
        with self._lock:
            self._endpoints_by_host[host.name] = access.endpoints
            urls = tuple(sorted({url for urls in self._endpoints_by_host.values() for url in urls}))
            self._state.update_network(lambda network: replace(network, candidate_urls=urls))

    def handle_nodes(self, nodes: Sequence[NodeFacts]) -> None:
        """Add the control plane nodes that the API reported as hosts, if discovery is enabled."""
        if self._config.discover:
            self.wait_for_host_names()
            for node in nodes:
                if node.address:
                    self._add_discovered_host(node.name, node.address)

    def handle_api_response(self) -> None:
        if not self._state.get_api_route().host:  # debug pods need the login
            self._transports.clean_up_old_debug_pods()
        self.persist_inventory()

    def _is_host_responding(self, host: str) -> bool:
        """Ping ``host`` now, and return whether it responds."""
        with self._lock:
            link = self._link_watchers.get(host)
        if link is None:
            return False
        started_at = self._state.clock()
        link.request_poll()
        view = self._state.wait(
            lambda view: has_responded_since(view, host, started_at) is not None, LIVENESS_CHECK_TIMEOUT
        )
        return has_responded_since(view, host, started_at) is True

    # own names

    def fix_host_names(self) -> None:
        """Rename no host from now on. A name that is learned later applies from the next start."""
        self.wait_for_host_names()
        with self._naming_lock:
            self._is_host_name_fixed = True

    def _set_own_names(self, names: OwnNames) -> None:
        self._own_names = names
        if self._config.is_named_after_address:
            self._state.set_own_name(names.cluster)

    def _identify_host(self, host: ConfiguredHost, access: HostAccess) -> ConfiguredHost:
        """Merge the host's duplicates, learn the names that it reports, and return it under its name."""
        given = self._config.given_host
        if given is None:
            self.merge_duplicate_hosts(host, access)
            return host
        is_given_host = replace(host, name=given.name) == given
        if is_given_host:
            host = replace(host, name=self.registry.get_canonical_name(given.name))
        self.merge_duplicate_hosts(host, access)
        self._set_own_names(learn_from_host(self._own_names, access, is_given_host=is_given_host))
        if is_given_host:
            host = replace(host, name=self._rename_given_host(given))
            # From now on, its backups and probes are known under this name.
            self._is_host_name_fixed = self._has_given_host_answered = True
            if self._state.has_live_member_list and (members := self._state.get_members().value):
                self._add_discovered_hosts(list_member_hosts(members))  # an outdated name may have hidden one
        self.persist_inventory()
        return host

    def _name_silent_host(self, members: MemberList | None) -> None:
        given = self._config.given_host
        with self._naming_lock:
            if given is None or self._has_given_host_answered:
                return
            if members is not None:
                self._set_own_names(learn_from_members(self._own_names, given.address, members))
            self._rename_given_host(given)

    def _rename_given_host(self, given: ConfiguredHost) -> str:
        """Give the host its own name if it can have it, and return the name that it has."""
        name, new_name = self.registry.get_canonical_name(given.name), self._own_names.node or given.name
        is_taken = any(host.name == new_name for host in self._state.list_hosts())
        if self._is_host_name_fixed or is_taken or name not in self._host_watchers:
            return name
        self._transports.rename(name, new_name)
        self.registry.rename(name, new_name)
        self._state.rename_host(name, new_name)
        with self._lock:
            link = self._link_watchers[new_name] = self._link_watchers.pop(name)
            watcher = self._host_watchers[new_name] = self._host_watchers.pop(name)
        link.rename_host(new_name)
        watcher.rename_host(new_name)
        self.unknown_keys.record_key(name, None)
        return new_name

    # members

    def handle_member_list(self, member_list: MemberList, has_leader: bool) -> None:
        """Store a member list, and watch its endpoints and any new hosts.

        ``has_leader`` says whether the member that reported it has a leader.
        """
        previous = self._state.get_members()
        known_members = previous.value
        is_previous_current = (
            self._state.has_live_member_list
            and previous.get_if_fresh(self._state.clock(), MEMBER_LIST_PRIORITY_SECONDS) is not None
        )
        # Ignore doubtful lists while another member responds. The list of a member that is cut off may be
        # outdated, and a member that was restored or bootstrapped on its own belongs to another cluster.
        is_other_cluster = known_members is not None and known_members.cluster_id != member_list.cluster_id
        # If that member happened to respond first, the cluster that it left takes over.
        takes_over = known_members is not None and member_list.is_larger_cluster_than(known_members)
        if is_previous_current and (not has_leader or (is_other_cluster and not takes_over)):
            return
        if known_members is not None and len(known_members.members) > len(member_list.members) == 1:
            self._former_members = known_members
        self._state.set_members(member_list)
        # Do this every time, because a thread with an older list may have run in between.
        self._watch_endpoints(list_client_urls(member_list))
        if known_members is not None and known_members.members == member_list.members:
            return
        self._backup_watchers.recheck_backup_origins()
        self._name_silent_host(member_list)
        self._add_discovered_hosts(list_member_hosts(member_list))
        self.persist_inventory()

    def _add_discovered_hosts(self, hosts: Iterable[tuple[str, str]]) -> None:
        if self._config.discover:
            # Otherwise a configured host could be added as a discovered one.
            self.wait_for_host_names()
            for name, address in hosts:
                self._add_discovered_host(name, address)

    def _watch_endpoints(self, urls: Sequence[str]) -> None:
        """Start a watcher for each new endpoint in ``urls``, and stop the watchers of all unlisted ones."""
        from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher

        with self._lock:
            added, removed = self._state.set_endpoints(urls)
            to_stop = [self._endpoint_watchers.pop(url) for url in removed if url in self._endpoint_watchers]
            to_start = [
                EndpointWatcher(
                    url,
                    self._state,
                    self.selector,
                    self.handle_member_list,
                    self._is_host_responding,
                    self._saved_state,
                )
                for url in urls
                if url in added and not self._closed
            ]
            self._endpoint_watchers.update({watcher.url: watcher for watcher in to_start})
        for watcher in to_stop:
            watcher.close()
        for watcher in to_start:
            watcher.start()

    def _handle_query_host_change(self) -> None:
        with self._lock:
            watchers = list(self._endpoint_watchers.values())
        for watcher in watchers:
            watcher.switch_query_host()
        self.persist_inventory()

    def persist_inventory(self) -> None:
        """Save the inventory, without hosts that are no longer in the cluster."""
        with self._save_lock:
            view = self._state.view()
            health = assess_cluster(view).health
            removed_hosts = {host.name for host in view.hosts if is_host_outside_cluster(view, health, host)}
            hosts = [host for host in self.registry.list_hosts() if host.name not in removed_hosts]
            # Whoever loads them may have only the API, which knows a host by its node's name.
            nodes = {host.name: host.node for host in view.hosts}
            hosts = [
                replace(host, name=nodes.get(host.name) or host.name) if host.name == host.address else host
                for host in hosts
            ]
            self._saved_state.save_if_changed(view, hosts, self._own_names)
