"""The shared state that every watcher writes its results to, and that views are built from.

A single lock protects it. The lock is held only to update dictionaries, never for anything that can block.
"""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from operator import attrgetter
from typing import TYPE_CHECKING

from etcdtui.awaited import waiting_for
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.model.backups.copy_readings import CopyReading
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationView
from etcdtui.model.cluster.api_route import ApiRoute
from etcdtui.model.cluster.control_plane_size import RecentRun, apply_recent_runs
from etcdtui.model.cluster.invariants.api_caches import CacheSurvey
from etcdtui.model.cluster.invariants.observations import NetworkSurvey
from etcdtui.model.cluster.measurements.history import MetricHistory
from etcdtui.model.cluster.measurements.prometheus_data import PrometheusData
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.view import DEFAULT_MAX_BACKUP_AGE_SECONDS, ClusterView, EndpointView, HostView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.hosts.own_machine import mark_locations_on_host
from etcdtui.monitoring.metric_recording import record_endpoint_metrics

if TYPE_CHECKING:
    from etcdtui.model.cluster.measurements.profile import AuditSample, Profile
    from etcdtui.model.cluster.probes.probe import MemberProbeResult
    from etcdtui.remote.runner import LoginStatus

MAX_ROUND_TRIP_SAMPLES = 10  # kept for each host
LONE_MEMBER_SILENCE_SECONDS = 5.0  # after this long, its member list is in doubt
MAX_SHARED_VIEW_AGE_SECONDS = 1.2  # a little more than the time between two updates of the screen

log = logging.getLogger(__name__)
MAX_LOCAL_ROUND_TRIP_SECONDS = 0.015


@dataclass(frozen=True, slots=True)
class ClusterSettings:
    """The settings that stay constant while a cluster is monitored."""

    name: str
    read_only: bool
    has_login: bool
    max_backup_age: float = DEFAULT_MAX_BACKUP_AGE_SECONDS  # seconds
    host_api: bool = False  # whether the hosts' oc may be used


def _summarize_condition(endpoint: EndpointView) -> tuple[object, ...]:
    """Return the parts of an endpoint that stay the same from poll to poll while nothing happens to it."""
    status = endpoint.status.value
    return (
        endpoint.status.problem,
        endpoint.reads.problem,
        endpoint.reads.read_at is None,
        status and (status.cluster_id, status.member_id, status.leader_id, status.learner, status.errors),
    )


_VARYING_FACTS = {"clock_offset", "clock_error", "time_source", "data_disk", "backup_disk"}
_get_steady_facts = attrgetter(
    *(f.name for f in fields(HostFacts) if f.compare and f.name not in _VARYING_FACTS)
)
_get_host_fields = attrgetter(*(f.name for f in fields(HostView) if f.compare and f.name != "facts"))


def _summarize_host(host: HostView) -> tuple[object, ...]:
    """Return the same for a host. Its disks and its clock differ at every reading, so they are rounded."""
    facts = host.facts.value
    if facts is None:
        return (host,)
    return (
        _get_host_fields(host),
        _get_steady_facts(facts),
        host.facts.problem,
        [
            100 * disk.free // disk.total
            for disk in (facts.data_disk, facts.backup_disk)
            if disk and disk.total
        ],
        round(facts.clock_offset or 0.0),
        facts.time_source and facts.time_source.server,
    )


def _list_faults(facts: PlatformFacts) -> list[Fault | None]:
    return [reading.problem.fault if reading.problem else None for reading in facts.readings.values()]


def _is_responding_promptly(endpoint: EndpointView) -> bool:
    has_problem = endpoint.status.problem or endpoint.reads.problem
    return not has_problem and (endpoint.linearizable.last or 0.0) <= SLOW_READ_SECONDS


class ClusterState:
    """Mutable state behind a lock. ``clock`` returns epoch seconds."""

    def __init__(self, settings: ClusterSettings, clock: Callable[[], float] = time.time) -> None:
        self.clock = clock
        self.list_login_statuses: Callable[[], list[LoginStatus]] = list
        self.read_recent_runs: Callable[[], Sequence[RecentRun]] = tuple
        self.looping_ids: tuple[int, ...] = ()
        self._recent_runs: Sequence[RecentRun] = ()
        self._settings = settings
        self._own_name = ""
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._listener: Callable[[], None] | None = None
        self._shared_view: ClusterView | None = None
        self._members: Reading[MemberList] = Reading()
        self._has_live_member_list = False
        self._endpoints: dict[str, EndpointView] = {}
        self._hosts: dict[str, HostView] = {}
        self._api: Reading[PlatformFacts] = Reading()
        self._api_route = ApiRoute(settings.has_login, settings.host_api)
        self._stored_openshift = ClusterVersion()
        self._copy_readings: tuple[CopyReading, ...] = ()
        self._locations: dict[Location, LocationView] = {}
        self._own_locations = frozenset({LOCAL_MACHINE})  # those on this machine's disks
        self._probes: Mapping[int, MemberProbeResult] = {}
        self._network = NetworkSurvey()
        self._api_caches: CacheSurvey | None = None
        self._profile: Profile | None = None
        self._audit: AuditSample | None = None
        self._history = MetricHistory()
        self._prometheus = PrometheusData()
        self._query_host = ""
        self._query_host_count = 0
        self._checked_from: tuple[str, ...] = ()
        self._started = clock()
        self._round_trips: dict[str, deque[float]] = {}
        # For each source, the monotonic time at which its last completed poll started.
        self._last_poll_starts: dict[object, float] = {}

    def set_listener(self, listener: Callable[[], None]) -> None:
        """Call ``listener``, from any thread, after each change that should be shown at once.

        It is not called for routine measurements, which a screen picks up every second.
        """
        self._listener = listener

    def view(self) -> ClusterView:
        """Return a new view of this instant."""
        statuses = self.list_login_statuses()
        logins = [login for status in statuses if (login := status.pending_login)]
        with self._lock:
            names = {host.former_name or host.name: host.name for host in self._hosts.values()}
            now = self.clock()
            view = ClusterView(
                name=self._own_name or self._settings.name,
                former_name=self._settings.name if self._own_name else "",
                now=now,
                members=self._members,
                endpoints=tuple(self._endpoints.values()),
                hosts=tuple(self._hosts.values()),
                api=self._api,
                api_configured=self._is_api_configured(),
                api_route=self._api_route,
                query_host=self._query_host,
                query_host_count=self._query_host_count,
                checked_from=self._checked_from,
                pending_logins=tuple(
                    replace(login, host=names[login.host]) for login in logins if login.host in names
                ),
                login_allowance=max((status.login_allowance for status in statuses), default=0.0),
                started=self._started,
                read_only=self._settings.read_only,
                hints=get_hint_style(),
                locations=mark_locations_on_host(
                    self._locations.values(), self._own_locations, self._hosts.values(), now
                ),
                max_backup_age=self._settings.max_backup_age,
                copy_readings=self._copy_readings,
                stored_openshift=self._stored_openshift,
                probes=self._probes,
                network=self._network,
                api_caches=self._api_caches,
                profile=self._profile,
                audit=self._audit,
                history=self._history,
                prometheus=self._prometheus,
                looping_ids=self.looping_ids,
            )
            self._shared_view = apply_recent_runs(view, self._recent_runs)
            return self._shared_view

    def _is_api_configured(self) -> bool:
        offers = (host.offers_api or host.is_api_offer_pending for host in self._hosts.values())
        return self._settings.has_login or (self._settings.host_api and any(offers))

    def get_shared_view(self) -> ClusterView:
        """Return a view that lacks at most the last second's routine measurements.

        What is derived from a view is cached with it, so the watchers need not evaluate again what the
        screen has just evaluated. Anything that decides on a change to the cluster must use ``view``.
        """
        view = self._shared_view
        if view is not None and 0 <= self.clock() - view.now < MAX_SHARED_VIEW_AGE_SECONDS:
            return view
        return self.view()

    def get_endpoint(self, url: str) -> EndpointView | None:
        with self._lock:
            return self._endpoints.get(url)

    def list_hosts(self) -> tuple[HostView, ...]:
        with self._lock:
            return tuple(self._hosts.values())

    def get_api_route(self) -> ApiRoute:
        return self._api_route

    def get_members(self) -> Reading[MemberList]:
        return self._members

    def wait(self, condition: Callable[[ClusterView], bool], timeout: float) -> ClusterView:
        """Block until the view meets ``condition`` or ``timeout`` seconds pass, and return the view."""
        deadline = time.monotonic() + timeout
        while True:
            view = self.view()
            remaining = deadline - time.monotonic()
            if remaining <= 0 or condition(view):
                return view
            with self._changed:
                self._changed.wait(min(remaining, 0.1))

    def is_distant(self) -> bool:
        """Return whether even the nearest host is beyond a local network, so that bytes are worth saving."""
        round_trips = (self.get_min_round_trip(host.name) for host in self.list_hosts())
        return min(filter(None, round_trips), default=0.0) > MAX_LOCAL_ROUND_TRIP_SECONDS

    def get_min_round_trip(self, host: str) -> float | None:
        """Return the shortest recent round trip to ``host`` in seconds, which is the latency without
        queueing.
        """
        with self._lock:
            return min(self._round_trips.get(host, ()), default=None)

    def get_max_round_trip(self, host: str) -> float:
        """Return the longest recent round trip to ``host`` in seconds, or 0 if there is none."""
        with self._lock:
            return max(self._round_trips.get(host, ()), default=0.0)

    # written by watchers

    def add_host(self, name: str, address: str) -> bool:
        """Add a host. Return False if it is already known, by name or as another host's node."""
        with self._lock:
            if name in self._hosts or any(host.node == name for host in self._hosts.values()):
                return False
            self._hosts[name] = HostView(name, address)
        self._notify()
        return True

    def set_own_name(self, name: str) -> None:
        """Show the cluster under the name that its hosts report."""
        if name != self._own_name:
            self._own_name = name
            self._notify()

    def rename_host(self, name: str, new_name: str) -> None:
        """Give a host the name of its node, or else its first name again."""
        with self._lock:
            host = self._hosts[name]
            first_name = host.former_name or name
            if new_name == first_name:
                self._hosts[name] = replace(host, name=new_name, node="", former_name="")
            else:
                self._hosts[name] = replace(host, name=new_name, node=new_name, former_name=first_name)
            self._hosts = {host.name: host for host in self._hosts.values()}
        self._notify()

    def merge_host(self, name: str, canonical_name: str) -> None:
        """Record that the node ``name`` is the host ``canonical_name``, and drop its separate entry."""
        with self._lock:
            self._hosts.pop(name, None)
            host = self._hosts.get(canonical_name)
            if host is not None and not host.node:
                self._hosts[canonical_name] = replace(host, node=name)
        self._notify()

    def forget_discoveries(self, host_names: Iterable[str]) -> None:
        """Drop these hosts and the members, which may be those of another cluster."""
        with self._lock:
            for name in host_names:
                self._hosts.pop(name, None)
            self._members, self._has_live_member_list = Reading(), False
            self._probes, self._network, self._history = {}, NetworkSurvey(), MetricHistory()
        self._notify()

    def update_host(self, name: str, update: Callable[[HostView], HostView]) -> None:
        with self._lock:
            before = self._hosts.get(name)
            if before is None:
                return
            after = self._hosts[name] = update(before)
        self._notify(_summarize_host(after) != _summarize_host(before))

    def record_round_trip(self, name: str, seconds: float) -> None:
        """Record a round trip to a host. The listener is notified only if the host was not up before."""
        now = self.clock()
        is_significant = False
        with self._lock:
            self._round_trips.setdefault(name, deque(maxlen=MAX_ROUND_TRIP_SAMPLES)).append(seconds)
            if name in self._hosts:
                host = self._hosts[name]
                is_significant = host.link.read_at is None or host.link.problem is not None
                self._hosts[name] = replace(host, link=host.link.with_value(seconds, now))
        self._notify(is_significant)

    def record_host_failure(self, name: str, problem: SourceFailure, ssh_fault: Fault | None = None) -> None:
        """Record that the host did not respond to a ping."""
        now = self.clock()
        self.update_host(
            name, lambda host: replace(host, link=host.link.with_problem(problem, now), ssh_fault=ssh_fault)
        )

    def update_endpoint(self, url: str, update: Callable[[EndpointView], EndpointView]) -> None:
        """Apply ``update`` to an endpoint, log any change in its problem, and record its metrics."""
        is_significant = False
        with self._lock:
            if url in self._endpoints:
                before = self._endpoints[url]
                after = self._endpoints[url] = update(before)
                is_significant = _summarize_condition(after) != _summarize_condition(before)
                if not _is_responding_promptly(after):
                    self._shared_view = None
                if (problem := after.status.problem) != before.status.problem:
                    log.info("etcd at %s: %s", url, problem or "responding again", extra={"about": url})
                self._history = record_endpoint_metrics(
                    self._history, self._members.value, before, after, self.clock()
                )
        self._notify(is_significant)

    def set_endpoints(self, urls: Iterable[str]) -> tuple[set[str], set[str]]:
        """Replace the set of monitored endpoints, and return the added and the removed ones."""
        unique_urls = list(dict.fromkeys(urls))
        with self._lock:
            removed = set(self._endpoints) - set(unique_urls)
            added = set(unique_urls) - set(self._endpoints)
            self._endpoints = {url: self._endpoints.get(url) or EndpointView(url) for url in unique_urls}
        if removed or added:
            self._notify()
        return added, removed

    def set_members(self, member_list: MemberList) -> None:
        with self._lock:
            known = self._members.value if self._has_live_member_list else None
            self._has_live_member_list = True
            self._members = self._members.with_value(member_list, self.clock())
        # The members take turns to report the same list.
        self._notify(
            known is None
            or (known.cluster_id, known.members) != (member_list.cluster_id, member_list.members)
        )

    def set_provisional_members(self, member_list: MemberList, saved_at: float | None = None) -> None:
        """Set a member list from an earlier run or from a host, to be used until a member reports the real
        one.
        """
        with self._lock:
            if not self._has_live_member_list:
                self._members = Reading(member_list, saved_at)
        self._notify()

    @property
    def has_live_member_list(self) -> bool:
        """Whether a member has reported the member list during this run, and it has not expired."""
        with self._lock:
            return self._has_live_member_list

    def expire_list_of_silent_member(self) -> bool:
        """Treat the list like a saved one if its only member is silent, and return whether that is so.

        A lone member needs no peers, so it may be back on the data of a larger cluster, as after the undo of
        a restore. etcd cannot report that, because it serves nothing until it has quorum.
        """
        with self._lock:
            member_list, age = self._members.value, self._members.age(self.clock()) or 0.0
            problems = (endpoint.status.problem for endpoint in self._endpoints.values())
            is_silent = any(problem and problem.fault is Fault.SILENT for problem in problems)
            is_alone = member_list is not None and len(member_list.members) == 1
            if is_expired := is_alone and is_silent and age >= LONE_MEMBER_SILENCE_SECONDS:
                self._has_live_member_list = False
            return is_expired

    def set_api_route(self, route: ApiRoute) -> None:
        if route != self._api_route:
            self._api_route = route
            self._notify()

    def set_api_facts(self, facts: PlatformFacts) -> None:
        log.info("the API is responding", extra={"about": "api"})
        self._recent_runs = self.read_recent_runs()  # they explain the newest of these nodes
        with self._lock:
            last = self._api.value
            is_unchanged = facts == last and last is not None and _list_faults(facts) == _list_faults(last)
            is_significant = self._api.problem is not None or not is_unchanged
            self._api = self._api.with_value(facts, self.clock())
        self._notify(is_significant)

    def record_api_failure(self, problem: SourceFailure) -> None:
        log.info("the API request failed: %s", problem, extra={"about": "api"})
        with self._lock:
            if problem.fault is Fault.OTHER_CLUSTER and self._api.value is not None:
                self._api, self._prometheus, self._api_caches = Reading(), PrometheusData(), None
            self._api = self._api.with_problem(problem, self.clock())
        self._notify()

    def set_stored_openshift(self, version: ClusterVersion) -> None:
        """Set OpenShift's cluster ID and release, as stored in etcd or saved by an earlier run."""
        with self._lock:
            self._stored_openshift = version
        self._notify()

    def set_probe(self, member_id: int, probe: MemberProbeResult | None) -> None:
        """Record the probe of a member, or remove it if ``probe`` is None."""
        with self._lock:
            other_probes = {
                probed_id: other_probe
                for probed_id, other_probe in self._probes.items()
                if probed_id != member_id
            }
            self._probes = other_probes if probe is None else {**other_probes, member_id: probe}
        self._notify()

    def update_network(self, update: Callable[[NetworkSurvey], NetworkSurvey]) -> None:
        with self._lock:
            self._network = update(self._network)
        self._notify()

    def set_api_caches(self, survey: CacheSurvey) -> None:
        self._api_caches = survey
        self._notify()

    def set_prometheus_data(self, data: PrometheusData) -> None:
        with self._lock:
            self._prometheus = data
        self._notify()

    def set_profile(self, profile: Profile) -> None:
        self._profile = profile
        self._notify()

    def set_audit(self, audit: AuditSample) -> None:
        self._audit = audit
        self._notify()

    def add_location(self, location: Location) -> None:
        """Register a backup location that has not been listed yet."""
        with self._lock:
            self._locations.setdefault(location, LocationView(location))
        self._notify()

    def add_own_location(self, location: Location) -> None:
        """Note that a store is on a disk of this machine."""
        with self._lock:
            self._own_locations |= {location}

    def record_listing(
        self, location: Location, copies: tuple[BackupCopy, ...], search_gap: str = ""
    ) -> None:
        """Record the backups in a location. The listener is not notified if nothing has changed."""
        with self._lock:
            listing = self._locations.get(location, LocationView(location))
            # An unchanged listing keeps its tuple, whose identity is a cache key, so nothing is regrouped.
            is_unchanged = listing.copies.value == copies
            if is_unchanged and listing.copies.value is not None:
                copies = listing.copies.value
            self._locations[location] = replace(
                listing, copies=listing.copies.with_value(copies, self.clock()), search_gap=search_gap
            )
        if not is_unchanged:
            # Fill the cache in this thread, so that the UI does not have to.
            _ = self.view().known_backups
        had_failed = listing.copies.problem is not None
        self._notify(is_significant=not is_unchanged or had_failed)

    def record_copy_readings(self, readings: tuple[CopyReading, ...]) -> None:
        """Record what verifications have found. An unchanged tuple is kept, like an unchanged listing."""
        with self._lock:
            if readings == self._copy_readings:
                return
            self._copy_readings = readings
        self._notify()

    def record_listing_failure(self, location: Location, problem: SourceFailure) -> None:
        with self._lock:
            listing = self._locations.get(location, LocationView(location))
            self._locations[location] = replace(
                listing, copies=listing.copies.with_problem(problem, self.clock())
            )
        self._notify()

    def set_query_host(self, host: str, usable_count: int) -> None:
        """Record the host through which etcd is queried, and how many hosts could be used for that."""
        log.info("etcd is queried via %s", host or "no host", extra={"about": "query host"})
        with self._lock:
            if (self._query_host, self._query_host_count) == (host, usable_count):
                return
            self._query_host, self._query_host_count = host, usable_count
        self._notify()

    def set_checked_from(self, hosts: tuple[str, ...]) -> None:
        """Record the hosts from which the current problem was checked."""
        with self._lock:
            if hosts == self._checked_from:
                return
            self._checked_from = hosts
        self._notify()

    def register_source(self, source: object) -> None:
        """Register ``source``, so that ``wait_for_polls`` waits for it."""
        with self._lock:
            self._last_poll_starts.setdefault(source, float("-inf"))

    def record_poll_finished(self, source: object, started_at: float) -> None:
        """Record that ``source`` finished a poll that started at the monotonic time ``started_at``."""
        with self._changed:
            self._last_poll_starts[source] = started_at
            self._changed.notify_all()

    def unregister_source(self, source: object) -> None:
        """Remove ``source``, so that ``wait_for_polls`` does not wait for it."""
        with self._changed:
            self._last_poll_starts.pop(source, None)
            self._changed.notify_all()

    def wait_for_polls(
        self,
        requested_at: Mapping[object, float],
        timeout: float,
        is_current: Callable[[object], bool] = lambda source: False,
    ) -> bool:
        """Wait until every source has finished a poll that started after its monotonic time in
        ``requested_at``, or ``is_current`` without one.

        Return False after ``timeout`` seconds. Sources that have not finished any poll yet are waited for
        too, but sources that are removed in the meantime are not.
        """
        deadline = time.monotonic() + timeout

        def list_pending() -> list[str]:
            # A source that has been removed has no entry, and so counts as finished.
            return [
                str(source)
                for source, since in requested_at.items()
                if self._last_poll_starts.get(source, since) < since and not is_current(source)
            ]

        with waiting_for(list_pending), self._changed:
            while list_pending():
                remaining = deadline - time.monotonic()
                if remaining <= 0:
                    return False
                self._changed.wait(remaining)
        return True

    def _notify(self, is_significant: bool = True) -> None:
        with self._changed:
            if is_significant:
                self._shared_view = None
            self._changed.notify_all()
        if is_significant and self._listener is not None:
            self._listener()
