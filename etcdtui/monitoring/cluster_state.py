"""The shared state that every watcher writes its results to, and that views are built from.

A single lock protects it. The lock is held only to update dictionaries, never for anything that can block.
"""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from etcdtui.model.backups.locations import BackupCopy, Location, LocationView
from etcdtui.model.cluster.measurements.history import History
from etcdtui.model.cluster.measurements.profile import Audit, Profile
from etcdtui.model.cluster.measurements.recorded import Recorded
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.view import BACKUP_AGE, ClusterView, EndpointView, HostView
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.model.members import MemberList
from etcdtui.model.problems import Problem
from etcdtui.model.readings import Reading
from etcdtui.monitoring.figure_history import record

WAYS = 10  # kept for each host

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ClusterSettings:
    """The settings that stay constant while a cluster is monitored."""

    name: str
    read_only: bool
    api_configured: bool
    max_backup_age: float = BACKUP_AGE  # seconds


class ClusterState:
    """Mutable state behind a lock. ``clock`` returns epoch seconds."""

    def __init__(self, constants: ClusterSettings, clock: Callable[[], float] = time.time) -> None:
        self.clock = clock
        self._constants = constants
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._listener: Callable[[], None] | None = None
        self._members: Reading[MemberList] = Reading()
        self._told = False
        self._endpoints: dict[str, EndpointView] = {}
        self._hosts: dict[str, HostView] = {}
        self._api: Reading[ApiFacts] = Reading()
        self._stored_openshift = ClusterVersion()
        self._places: dict[Location, LocationView] = {}
        self._probes: Mapping[int, Probe] = {}
        self._profile: Profile | None = None
        self._audit: Audit | None = None
        self._history = History()
        self._recorded = Recorded()
        self._speaking = ""
        self._voices = 0
        self._seen_from: tuple[str, ...] = ()
        self._started = clock()
        self._ways: dict[str, deque[float]] = {}
        # For each source, the monotonic time at which its last completed poll started.
        self._rounds: dict[object, float] = {}

    def listen(self, listener: Callable[[], None]) -> None:
        """Call ``listener``, from any thread, after each change."""
        self._listener = listener

    def view(self) -> ClusterView:
        with self._lock:
            return ClusterView(
                name=self._constants.name,
                now=self.clock(),
                members=self._members,
                endpoints=tuple(self._endpoints.values()),
                hosts=tuple(self._hosts.values()),
                api=self._api,
                api_configured=self._constants.api_configured,
                speaking=self._speaking,
                voices=self._voices,
                seen_from=self._seen_from,
                started=self._started,
                read_only=self._constants.read_only,
                places=tuple(self._places.values()),
                max_backup_age=self._constants.max_backup_age,
                stored_openshift=self._stored_openshift,
                probes=self._probes,
                profile=self._profile,
                audit=self._audit,
                history=self._history,
                recorded=self._recorded,
            )

    def wait(self, settled: Callable[[ClusterView], bool], timeout: float) -> ClusterView:
        """Block until the view meets ``condition`` or ``timeout`` seconds pass, and return the view."""
        deadline = time.monotonic() + timeout
        while True:
            view = self.view()
            left = deadline - time.monotonic()
            if left <= 0 or settled(view):
                return view
            with self._changed:
                self._changed.wait(min(left, 0.1))

    def way_to(self, host: str) -> float | None:
        """Return the shortest recent round trip to ``host`` in seconds, which is the latency without
        queueing.
        """
        with self._lock:
            return min(self._ways.get(host, ()), default=None)

    # written by watchers

    def add_host(self, name: str, address: str) -> bool:
        """Add a host. Return False if it is already known, by name or as another host's node."""
        with self._lock:
            if name in self._hosts or any(host.node == name for host in self._hosts.values()):
                return False
            self._hosts[name] = HostView(name, address)
        self._tell()
        return True

    def merge_host(self, name: str, kept: str) -> None:
        """Record that the node ``name`` is the host ``canonical_name``, and drop its separate entry."""
        with self._lock:
            self._hosts.pop(name, None)
            host = self._hosts.get(kept)
            if host is not None and not host.node:
                self._hosts[kept] = replace(host, node=name)
        self._tell()

    def host(self, name: str, change: Callable[[HostView], HostView]) -> None:
        with self._lock:
            if name in self._hosts:
                self._hosts[name] = change(self._hosts[name])
        self._tell()

    def host_answered(self, name: str, seconds: float) -> None:
        """Record a round trip to a host. The listener is notified only if the host was not up before."""
        now, news = self.clock(), False
        with self._lock:
            self._ways.setdefault(name, deque(maxlen=WAYS)).append(seconds)
            if name in self._hosts:
                host = self._hosts[name]
                news = host.link.at is None or host.link.problem is not None
                self._hosts[name] = replace(host, link=host.link.good(seconds, now))
        self._tell(news)

    def host_silent(self, name: str, problem: Problem) -> None:
        """Record that the host did not respond to a ping."""
        now = self.clock()
        self.host(name, lambda host: replace(host, link=host.link.failed(problem, now)))

    def endpoint(self, url: str, change: Callable[[EndpointView], EndpointView]) -> None:
        with self._lock:
            if url in self._endpoints:
                before = self._endpoints[url]
                after = self._endpoints[url] = change(before)
                if (problem := after.status.problem) != before.status.problem:
                    log.info("etcd at %s: %s", url, problem or "responding again", extra={"about": url})
                self._history = record(self._history, self._members.value, before, after, self.clock())
        self._tell()

    def set_endpoints(self, urls: Iterable[str]) -> tuple[set[str], set[str]]:
        """Replace the set of monitored endpoints, and return the added and the removed ones."""
        wanted = list(dict.fromkeys(urls))
        with self._lock:
            gone = set(self._endpoints) - set(wanted)
            new = set(wanted) - set(self._endpoints)
            self._endpoints = {url: self._endpoints.get(url, EndpointView(url)) for url in wanted}
        if gone or new:
            self._tell()
        return new, gone

    def members(self, listed: MemberList) -> None:
        with self._lock:
            self._told = True
            self._members = self._members.good(listed, self.clock())
        self._tell()

    def suppose_members(self, supposed: MemberList, at: float | None = None) -> None:
        """Set a member list from an earlier run or from a host, to be used until a member reports the real
        one.
        """
        with self._lock:
            if not self._told:
                self._members = Reading(supposed, at)
        self._tell()

    @property
    def members_told(self) -> bool:
        """Whether a member has reported the member list during this run."""
        with self._lock:
            return self._told

    def api(self, facts: ApiFacts) -> None:
        log.info("the API is responding", extra={"about": "api"})
        with self._lock:
            self._api = self._api.good(facts, self.clock())
        self._tell()

    def api_failed(self, problem: Problem) -> None:
        log.info("the API request failed: %s", problem, extra={"about": "api"})
        with self._lock:
            self._api = self._api.failed(problem, self.clock())
        self._tell()

    def stored_openshift(self, found: ClusterVersion) -> None:
        """Set OpenShift's cluster ID and release, as stored in etcd or saved by an earlier run."""
        with self._lock:
            self._stored_openshift = found
        self._tell()

    def set_probe(self, member_id: int, probe: Probe | None) -> None:
        """Record the probe of a member, or remove it if ``probe`` is None."""
        with self._lock:
            others = {one: kept for one, kept in self._probes.items() if one != member_id}
            self._probes = others if probe is None else {**others, member_id: probe}
        self._tell()

    def set_recorded(self, recorded: Recorded) -> None:
        with self._lock:
            self._recorded = recorded
        self._tell()

    def set_profile(self, profile: Profile) -> None:
        self._profile = profile
        self._tell()

    def set_audit(self, audit: Audit) -> None:
        self._audit = audit
        self._tell()

    def add_place(self, place: Location) -> None:
        """Register a backup location that has not been listed yet."""
        with self._lock:
            self._places.setdefault(place, LocationView(place))
        self._tell()

    def place_found(self, place: Location, sets: tuple[BackupCopy, ...]) -> None:
        """Record the backups in a location. The listener is not notified if nothing has changed."""
        with self._lock:
            seen = self._places.get(place, LocationView(place))
            # An unchanged listing keeps its tuple, whose identity is a cache key, so nothing is regrouped.
            same = seen.sets.value == sets
            kept = seen.sets.value if same and seen.sets.value is not None else sets
            self._places[place] = replace(seen, sets=seen.sets.good(kept, self.clock()))
        if not same:
            # Fill the cache in this thread, so that the UI does not have to.
            _ = self.view().known_backups
        self._tell(not same or seen.sets.problem is not None)

    def place_failed(self, place: Location, problem: Problem) -> None:
        with self._lock:
            seen = self._places.get(place, LocationView(place))
            self._places[place] = replace(seen, sets=seen.sets.failed(problem, self.clock()))
        self._tell()

    def query_host(self, host: str, usable: int) -> None:
        """Record the host through which etcd is queried, and how many hosts could be used for that."""
        log.info("etcd is queried via %s", host or "no host", extra={"about": "query host"})
        with self._lock:
            self._speaking, self._voices = host, usable
        self._tell()

    def seen_from(self, hosts: tuple[str, ...]) -> None:
        """Record the hosts from which the current problem was checked."""
        with self._lock:
            if hosts == self._seen_from:
                return
            self._seen_from = hosts
        self._tell()

    def source_here(self, source: object) -> None:
        """Register ``source``, so that ``wait_for_polls`` waits for it."""
        with self._lock:
            self._rounds.setdefault(source, float("-inf"))

    def round_done(self, source: object, began: float) -> None:
        """Record that ``source`` finished a poll that started at the monotonic time ``started_at``."""
        with self._changed:
            self._rounds[source] = began
            self._changed.notify_all()

    def source_gone(self, source: object) -> None:
        """Remove ``source``, so that ``wait_for_polls`` does not wait for it."""
        with self._changed:
            self._rounds.pop(source, None)
            self._changed.notify_all()

    def wait_rounds(self, asked: Mapping[object, float], timeout: float) -> bool:
        """Wait until every source has finished a poll that started after its monotonic time in
        ``requested_at``.

        Return False after ``timeout`` seconds. Sources that have not finished any poll yet are waited for
        too, but sources that are removed in the meantime are not.
        """
        deadline = time.monotonic() + timeout
        with self._changed:
            while any(self._rounds.get(source, since) < since for source, since in asked.items()):
                left = deadline - time.monotonic()
                if left <= 0:
                    return False
                self._changed.wait(left)
        return True

    def _tell(self, news: bool = True) -> None:
        with self._changed:
            self._changed.notify_all()
        if news and self._listener is not None:
            self._listener()
