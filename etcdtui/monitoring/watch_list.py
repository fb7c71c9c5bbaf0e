"""The running watchers of a cluster, which are started and stopped as its hosts and members become known."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence

from etcdtui.config.clusters import ClusterConfig, Host
from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.health import judge, not_in_cluster
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.model.members import MemberList
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.discovery import host_part, supposed, urls_of
from etcdtui.monitoring.hosts.host_keys import HostKeys
from etcdtui.monitoring.hosts.host_registry import HostRegistry
from etcdtui.monitoring.hosts.host_ways import HostWays
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.problems import problem_of
from etcdtui.monitoring.quorum_recheck import QuorumRecheck
from etcdtui.monitoring.readiness import heard_since, verdict_due
from etcdtui.monitoring.saved_inventory import Memory
from etcdtui.monitoring.watchers.api_watcher import ApiWatcher
from etcdtui.monitoring.watchers.backup_watchers import Places
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from etcdtui.monitoring.watchers.host_watchers import HostWatcher, LinkWatcher
from etcdtui.monitoring.watchers.stored_version import StoredVersionWatcher
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.text import clean

# For this long, a list from a member that has a leader takes priority over other lists.
LIST_HOLDS = 8.0
PROOF = 0.6  # seconds
# How long the API watcher waits for the members' first responses before it starts.
GIVE_WAY = 1.5
NAMED = 5.0  # seconds, right after startup


class WatchList:
    """Starts and stops the watchers of a cluster. Thread-safe."""

    def __init__(
        self,
        config: ClusterConfig,
        state: ClusterState,
        memory: Memory,
        ways: HostWays,
        places: Places,
        explain_lock: Callable[[Lock], Lock],
    ) -> None:
        self._config, self._state, self._memory, self._ways = config, state, memory, ways
        self._places, self._explain_lock = places, explain_lock
        self.selector = QueryHostSelector(state, self._query_host_changed)
        self.roster = HostRegistry(config)
        self.keys = HostKeys()
        self._lock = threading.Lock()
        self._watchers: list[Watcher] = []
        self._links: dict[str, LinkWatcher] = {}
        self._lookers: dict[str, HostWatcher] = {}
        self._endpoints: dict[str, EndpointWatcher] = {}
        self._closed = False
        self._saving = threading.Lock()  # so that the newest view is saved last
        self._named = threading.Event()  # set once the hosts are known by name
        self._named.set()  # nothing to wait for before ``start``

    def start(self) -> None:
        """Start the watchers in the background, and return immediately."""
        self._named.clear()
        threading.Thread(target=self._begin, name="begin", daemon=True).start()

    def close(self) -> None:
        """Close every watcher, and prevent new ones from starting."""
        with self._lock:
            self._closed = True
        for watcher in self.all():
            watcher.close()

    def all(self) -> tuple[Watcher, ...]:
        """Return all running watchers."""
        with self._lock:
            return (*self._watchers, *self._endpoints.values())

    def wait_for_names(self, timeout: float = NAMED) -> None:
        """Wait until the hosts' names are known. This blocks only right after startup."""
        self._named.wait(timeout)

    def _begin(self) -> None:
        remembered = self._memory.recall()
        if remembered.members is not None:
            self._state.suppose_members(remembered.members, remembered.at)
            self._watch_endpoints(urls_of(remembered.members))
        self._state.stored_openshift(ClusterVersion(remembered.openshift_id))
        self.selector.prefer(remembered.speaking)
        for host in self._config.hosts:
            self._add_host(host)
        if self._config.discover:
            for name, address in remembered.hosts:
                self._add_found(name, address)
        self._named.set()
        self.watch(QuorumRecheck(self._state, self.selector), *self._places.near)
        self.watch(StoredVersionWatcher(self._state, self.selector, self.remember))
        if self._config.kubeconfig is not None:
            # Importing kubernetes slows down every thread, so wait for the first verdict.
            self._state.wait(lambda view: self._closed or verdict_due(view), GIVE_WAY)
            login = self._config.kubeconfig or None, self._config.context
            self.watch(ApiWatcher(*login, self._state, self.nodes_told, self.api_answered))
        self.watch(*self._places.stores)

    def watch(self, *watchers: Watcher) -> None:
        with self._lock:
            if self._closed:
                return
            self._watchers.extend(watchers)
        for watcher in watchers:
            watcher.start()

    # hosts

    def _add_host(self, host: Host) -> None:
        with self._lock:
            if self._closed or self._ways.find(host.name):
                return
        if not self._state.add_host(host.name, host.address):
            return
        try:
            way = self._ways.add(host)
        except EtcdTuiError as error:
            self._state.host_silent(host.name, problem_of(error))
            return
        disks = self._memory.disks
        watcher = HostWatcher(
            host, way, self._state, self.selector, self._host_told, self._explain_lock, disks
        )
        link = LinkWatcher(host, way, self._state, self.selector, watcher.poke, self.keys.heard)
        with self._lock:
            self._links[host.name] = link
            self._lookers[host.name] = watcher
        self.roster.add(host)
        self.watch(link, watcher)

    def _add_found(self, name: str, address: str) -> None:
        """Add a discovered host, unless it is a known host under another name."""
        try:
            found = self.roster.find(name, address)
        except EtcdTuiError as error:
            if self._state.add_host(clean(name), clean(address)):
                self._state.host_silent(clean(name), problem_of(error))
            return
        if isinstance(found, Host):
            self._add_host(found)
        elif found is not None:
            self._state.merge_host(name, found)

    def identified(self, host: Host, access: HostAccess) -> None:
        """Merge discovered hosts that turn out to be the same machine as ``host``."""
        same = self.roster.identified(host.name, access)
        for name, kept in same.items():
            with self._lock:
                # Leave the runner open, because a command may still be using it.
                self.keys.heard(name, None)
                watchers: list[Watcher] = [self._links.pop(name), self._lookers.pop(name)]
                self._watchers = [watcher for watcher in self._watchers if watcher not in watchers]
            for watcher in watchers:
                watcher.close()
            self.selector.unable(name)
            self._state.merge_host(name, kept)
        if same:
            self.remember()

    def _host_told(self, host: Host, access: HostAccess) -> None:
        """Watch the endpoints from a host's etcd.env. They correct a saved member list until a member
        responds.
        """
        self.identified(host, access)
        if self._state.members_told or not access.endpoints:
            return
        known = self._state.view().members.value
        if known is None or set(urls_of(known)) != set(access.endpoints):
            self._state.suppose_members(supposed(access))
            self._places.identify_again()
        self._watch_endpoints(access.endpoints)

    def nodes_told(self, nodes: Sequence[NodeFacts]) -> None:
        """Add the control plane nodes that the API reported as hosts, if discovery is enabled."""
        if self._config.discover:
            self.wait_for_names()
            for node in nodes:
                if node.address:
                    self._add_found(node.name, node.address)

    def api_answered(self) -> None:
        self._ways.sweep()
        self.remember()

    def _alive(self, host: str) -> bool:
        """Ping ``host`` now, and return whether it responds."""
        with self._lock:
            link = self._links.get(host)
        if link is None:
            return False
        began = self._state.clock()
        link.poke()
        view = self._state.wait(lambda view: heard_since(view, host, began) is not None, PROOF)
        return heard_since(view, host, began) is True

    # members

    def members_told(self, listed: MemberList, leader_known: bool) -> None:
        """Handle a member list. ``has_leader`` says whether the member that reported it has a leader."""
        before = self._state.view().members
        known = before.value
        holds = self._state.members_told and before.current(self._state.clock(), LIST_HOLDS) is not None
        # Ignore doubtful lists while another member responds. The list of a member that is cut off may be
        # outdated, and a member that was restored or bootstrapped on its own belongs to another cluster.
        foreign = known is not None and known.cluster_id != listed.cluster_id
        if holds and (foreign or not leader_known):
            return
        self._state.members(listed)
        # Do this every time, because a thread with an older list may have run in between.
        self._watch_endpoints(urls_of(listed))
        if known is not None and known.members == listed.members:
            return
        self._places.identify_again()
        if self._config.discover:
            # Otherwise a configured host could be added as a discovered one.
            self.wait_for_names()
            for member in listed.members:
                address = host_part(member.client_urls[0]) if member.client_urls else ""
                # If members share a name, only the API knows which of them runs on the host.
                if member.name and address and not member.apart:
                    self._add_found(member.name, address)
        self.remember()

    def _watch_endpoints(self, urls: Sequence[str]) -> None:
        with self._lock:
            new, gone = self._state.set_endpoints(urls)
            ended = [self._endpoints.pop(url) for url in gone if url in self._endpoints]
            begun = [
                EndpointWatcher(url, self._state, self.selector, self.members_told, self._alive, self._memory)
                for url in urls
                if url in new and not self._closed
            ]
            self._endpoints.update({watcher.url: watcher for watcher in begun})
        for watcher in ended:
            watcher.close()
        for watcher in begun:
            watcher.start()

    def _query_host_changed(self) -> None:
        with self._lock:
            watchers = list(self._endpoints.values())
        for watcher in watchers:
            watcher.turn()
        self.remember()

    def remember(self) -> None:
        """Save the inventory, without hosts that are no longer in the cluster."""
        with self._saving:
            view = self._state.view()
            health = judge(view)
            gone = {host.name for host in view.hosts if not_in_cluster(view, health, host)}
            self._memory.keep(view, [host for host in self.roster.hosts() if host.name not in gone])
