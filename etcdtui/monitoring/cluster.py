"""The facade of one monitored cluster, which provides views, runners for its hosts, and its API."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError, HostKeyUnknown
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.measurements.profile import PROFILE_SHARED
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.command_log import CommandLog, CommandRecord
from etcdtui.monitoring.diagnoses import DiagnosisWatcher, ProfileWatcher
from etcdtui.monitoring.hosts.connections import ApiWay, Connect, connect
from etcdtui.monitoring.hosts.host_way import HostWay
from etcdtui.monitoring.hosts.host_ways import HostWays
from etcdtui.monitoring.readiness import begun, places_listed
from etcdtui.monitoring.saved_inventory import Memory, path_of
from etcdtui.monitoring.watch_list import NAMED, WatchList
from etcdtui.monitoring.watchers.api_watcher import ApiWatcher
from etcdtui.monitoring.watchers.backup_watchers import Places
from etcdtui.monitoring.watchers.host_watchers import HostWatcher
from etcdtui.monitoring.watchers.prometheus_watcher import PrometheusWatcher
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.host.host_scripts import article_health, article_lines
from etcdtui.openshift.paths import Layout
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.factory import open_backup_locations

if TYPE_CHECKING:
    from contextlib import AbstractContextManager

    from etcdtui.etcd.snapshot.contents import Contents
    from etcdtui.model.cluster.probe import Probe
    from etcdtui.model.space import Space
    from etcdtui.monitoring.listed_keys import ListedKeys
    from etcdtui.remote.kubernetes.api import Api

HEALTH_TIMEOUT = 30.0  # seconds


class Cluster:
    """Monitors a cluster in background threads from ``start`` until ``close``. All other methods are
    thread-safe.

    ``explain_lock`` adds what is known about the run that holds a host's lock. It may read files.
    """

    def __init__(
        self,
        config: ClusterConfig,
        state: Path,
        *,
        locations: BackupLocations | None = None,
        connect: Connect = connect,
        explain_lock: Callable[[Lock], Lock] = lambda lock: lock,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self.config = config
        self.name, self.colour, self.read_only = config.name, config.colour, config.read_only
        self.backup_locations = locations or open_backup_locations(
            config.name, config.backups, config.stores, config.former_directories
        )
        self._clock = clock
        self._log = CommandLog(clock)
        api = config.kubeconfig is not None
        constants = ClusterSettings(config.name, config.read_only, api, self.backup_locations.max_age)
        self._state = ClusterState(constants, clock)
        self._places = Places(self._state, self.backup_locations, self.runner, self.layout_of, config.hosts)
        self._objects = ApiWay(config, self._log)
        self._ways = HostWays(config, connect, self._log, self._objects, self._state.view)
        memory = Memory(path_of(state, config.inventory_name), config.api_cluster)
        self._watched = WatchList(config, self._state, memory, self._ways, self._places, explain_lock)
        self._selector = self._watched.selector
        # It is kept out of the watch list, because procedures wait for the polls of those watchers.
        self._prometheus = PrometheusWatcher(config, self._state, self._objects.get)
        self._profiling = threading.Lock()

    def start(self, on_change: Callable[[], None] = lambda: None) -> None:
        """Start monitoring and return immediately. ``on_change`` is called from other threads."""
        self._state.listen(on_change)
        self._watched.start()

    def keep_diagnosing(self) -> None:
        """Start adding diagnoses of unhealthy members, and a profile of a slow cluster, to the views."""
        self._watched.watch(DiagnosisWatcher(self._state, self))
        self._watched.watch(ProfileWatcher(self._state, self.profile))

    def follow_prometheus(self) -> None:
        """Start adding what OpenShift's monitoring has recorded, or why it is unavailable, to the views."""
        self._prometheus.start()

    def look_back(self, seconds: float) -> None:
        """Set how many seconds of history to read from Prometheus, or 0 for none. Returns immediately."""
        self._prometheus.look_back(seconds)

    def close(self) -> None:
        """Close every watcher and connection. Calls in progress fail with an error."""
        self._watched.close()
        self._prometheus.close()
        for way in self._ways.all():
            way.close()
        self._objects.close()

    # views

    def view(self) -> ClusterView:
        return self._state.view()

    def now(self) -> float:
        return self._clock()

    def refresh(self) -> None:
        """Poll every source and backup location now, including hosts that are backing off after a failure."""
        self._ask(lambda watcher: True)
        self._prometheus.poke()

    def _ask(self, chosen: Callable[[Watcher], bool]) -> Mapping[object, float]:
        """Make the watchers that ``should_poll`` selects poll now.

        Return the watchers that are worth waiting for, each with the time of the request.
        """
        for way in self._ways.all():
            way.reconnect()
        asked = {watcher: watcher.poke() for watcher in self._watched.all() if chosen(watcher)}
        # Hosts that are already unreachable are queried, but not waited for.
        dark = {f"{w} {h.name}" for h in self.view().hosts if h.link.problem for w in ("link", "host")}
        return {watcher: at for watcher, at in asked.items() if watcher.name not in dark}

    def look_again(self, timeout: float) -> ClusterView:
        """Poll every source except the backup locations, and wait up to ``timeout`` seconds for them."""
        end = time.monotonic() + timeout
        self._watched.wait_for_names(min(NAMED, timeout / 2))
        self.wait(begun, timeout / 2)
        asked = self._ask(lambda watcher: not self._places.own(watcher))
        self._state.wait_rounds(asked, end - time.monotonic())
        return self.view()

    def look_at_places(self, timeout: float = 0.0) -> ClusterView:
        """List the backups in every location again, and wait up to ``timeout`` seconds for the listings.

        The API is polled too if it is responding, because a node may just have been cordoned.
        """
        end = time.monotonic() + timeout
        kinds = (HostWatcher,) if self.view().api.problem else (HostWatcher, ApiWatcher)
        asked = self._ask(lambda watcher: isinstance(watcher, kinds) or self._places.lists(watcher))
        self._state.wait_rounds(asked, timeout)
        # Right after startup, some locations may not have been listed yet.
        self.wait(places_listed, end - time.monotonic())
        self._state.wait_rounds(self._ask(self._places.reads), end - time.monotonic())
        return self.view()

    def wait(self, settled: Callable[[ClusterView], bool], timeout: float) -> ClusterView:
        """Block until the view meets ``condition``, for at most ``timeout`` seconds."""
        return self._state.wait(settled, timeout)

    def examine(self, member_id: int, hear: Callable[[Probe], None]) -> Probe:
        """Probe a member. See ``MemberProber.probe_member``."""
        # imported late to speed up startup
        from etcdtui.monitoring.member_probe import Examiner

        return Examiner(self, self._selector.usable, self._clock, self.profile).examine(member_id, hear)

    def profile(self) -> None:
        """Take a profile and add it to the view. Blocks. Callers at about the same time share one profile."""
        from etcdtui.monitoring.profiler import take_profile

        asked = self._clock()
        with self._profiling:
            last = self.view().profile
            if last is None or last.at < asked - PROFILE_SHARED:
                self._state.set_profile(take_profile(self, self._selector.usable(), self._clock))

    def read_audit(self) -> None:
        """Read the most recent entries of the API servers' audit logs into the view. Blocks."""
        from etcdtui.monitoring.profiler import read_audit

        self._state.set_audit(read_audit(self, self._clock))

    def command_log(self) -> Sequence[CommandRecord]:
        return self._log.records()

    # connections

    def runner(self, host: str) -> HostWay:
        """Return the transport to a host. Raises ConfigError if the host is unknown.

        Right after startup, this waits until the hosts' names are known.
        """
        self._watched.wait_for_names()
        way = self._ways.find(self._watched.roster.kept(host))
        if way is None:
            raise ConfigError(f"Cluster {self.name} has no host named {host!r}.")
        return way

    def layout_of(self, host: str) -> Layout:
        known = self._watched.roster.host(host)
        return known.layout if known else self.config.layout

    def looking_layout(self, host: str, *, etcd: bool = False) -> Layout:
        """Return the layout for commands that read the host or, with ``etcd``, that query etcd.

        Such commands may run inside the etcd pod.
        """
        way = self.runner(host)
        return way.asking if etcd else way.looking

    def open_host(self, host: str) -> Reach:
        """Give commands access to the host itself, using a debug pod if only the API can reach it. Blocks.

        Raises Forbidden, which names the missing permission, or Unreachable or one of its subclasses.
        """
        way = self.runner(host)
        way.open()
        self._ask(lambda watcher: isinstance(watcher, HostWatcher))
        return way.reach

    def shut_hosts(self) -> None:
        """Delete every debug pod that ``open_host`` created. Raises the API's errors."""
        self._ways.shut()

    def etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        """Return a host other than ``avoid`` that has etcdctl, and its command prefix. Raises Unreachable."""
        return self._selector.etcdctl(avoid)

    def objects(self) -> Api:
        """Return the logged-in Kubernetes API client.

        Raises ConfigError if no API is configured, and the errors of ``Api.load``.
        """
        return self._objects.get()

    def canonical_health(self) -> tuple[str, str, str]:
        """Run ``etcdctl endpoint health``. Return the host, the command as a user would type it, and its raw
        output.
        """
        query_host = self._selector.chosen()
        layout = self.looking_layout(query_host.host, etcd=True)
        done = query_host.runner.run(article_health(layout), timeout=HEALTH_TIMEOUT)
        said = "\n".join(part for part in (done.out().rstrip(), done.err().rstrip()) if part)
        return query_host.host, "\n".join(article_lines(layout)), f"{said}\nexit {done.status}"

    def open_contents(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> AbstractContextManager[Contents | ListedKeys]:
        """Open the keys of the running cluster. Blocks, and raises the errors of ``open_live_contents``."""
        from etcdtui.monitoring.live_snapshot import open_live

        return open_live(self._selector.chosen(), self.view(), progress, cancelled)

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> Space:
        """Measure what fills the database. Blocks, and raises the errors of ``measure_live_space``."""
        from etcdtui.monitoring.live_snapshot import measure_live

        return measure_live(self._selector.chosen(), self.view(), progress, cancelled)

    def unknown_host_keys(self) -> Sequence[HostKeyUnknown]:
        """Return the host keys that are not in any known_hosts file."""
        return self._watched.keys.unknown()

    def trust(self, key: HostKeyUnknown) -> None:
        """Add a host key to known_hosts once the user has checked its fingerprint, and reconnect."""
        self._watched.keys.trust(key, self._watched.roster.host, self.config.ssh)
        self.refresh()
