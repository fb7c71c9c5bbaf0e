"""The facade of one monitored cluster, which provides views, runners for its hosts, and its API."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError, HostKeyUnknown
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.control_plane_size import RecentRun
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.model.sources.wait_limits import SOURCES_TIMEOUT
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.command_log import CommandLog, CommandRecord
from etcdtui.monitoring.crash_memory import CrashMemory
from etcdtui.monitoring.diagnoses import DiagnosisWatcher, ProfileWatcher
from etcdtui.monitoring.hosts.connections import RunnerFactory, SharedApiClient, create_host_runner
from etcdtui.monitoring.hosts.host_keys import clear_key_problems
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.monitoring.hosts.transport_pool import TransportPool
from etcdtui.monitoring.readiness import (
    are_locations_listed,
    has_lost_quorum,
    is_api_down_without_quorum,
    is_startup_finished,
    is_verdict_awaiting_login,
)
from etcdtui.monitoring.state_directory.saved_inventory import SavedClusterState, get_inventory_path
from etcdtui.monitoring.watch_list import HOST_NAMES_TIMEOUT, WatchList
from etcdtui.monitoring.watchers.backup_watchers import BackupWatchers
from etcdtui.monitoring.watchers.prometheus_watcher import PrometheusWatcher
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.paths import Layout
from etcdtui.runtime import THREADED_RUNTIME
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.factory import open_backup_locations

if TYPE_CHECKING:
    from contextlib import AbstractContextManager

    from etcdtui.etcd.commands import ClientAccess
    from etcdtui.etcd.snapshot.contents import SnapshotReader
    from etcdtui.model.cluster.probes.probe import MemberProbeResult
    from etcdtui.model.cluster.storage.database_usage import SpaceUsage
    from etcdtui.model.space.inventory import KeyInventory
    from etcdtui.monitoring.api_router import ApiRouter
    from etcdtui.monitoring.cluster_identity import ClusterIdentity
    from etcdtui.monitoring.listed_keys import ListedKeys
    from etcdtui.monitoring.logs.collector import LogReader
    from etcdtui.remote.host_api_client import HostApiClient
    from etcdtui.remote.kubernetes.api_client import ApiClient

HEALTH_CHECK_TIMEOUT = 30.0  # seconds
VERDICT_DRAWING_SECONDS = 0.15
MAX_LOGINS_BEFORE_VERDICT = 3  # one after another, on a host that allows one session for each


class Cluster:
    """Monitors a cluster in background threads from ``start`` until ``close``. All other methods are
    thread-safe.

    ``explain_lock`` adds what is known about the run that holds a host's lock. It may block briefly, and
    so may ``read_recent_runs``.

    Its records are stored under ``name``. The name to show, and to have typed, is that of its views.
    """

    runtime = THREADED_RUNTIME

    def __init__(
        self,
        config: ClusterConfig,
        state: Path,
        *,
        locations: BackupLocations | None = None,
        connect: RunnerFactory = create_host_runner,
        explain_lock: Callable[[Lock], Lock] = lambda lock: lock,
        read_recent_runs: Callable[[], Sequence[RecentRun]] = tuple,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self.config = config
        self.name, self.colour, self.read_only = config.name, config.colour, config.read_only
        self.backup_locations = locations or open_backup_locations(
            config.name, config.backups, config.stores, config.former_directories
        )
        self._clock = clock
        self._log = CommandLog(clock)
        has_login = config.kubeconfig is not None
        settings = ClusterSettings(
            config.name, config.read_only, has_login, self.backup_locations.max_age, config.host_api
        )
        self._state = ClusterState(settings, clock)
        self._state.read_recent_runs = read_recent_runs
        self._backup_watchers = BackupWatchers(
            self._state, self.backup_locations, self.runner, self.get_layout, config.hosts
        )
        self._api_client = SharedApiClient(config, self._log)
        self._transports = TransportPool(
            config,
            connect,
            self._log,
            self.get_login_client,
            self._state.view,
            lambda: self.get_api_router().identity.raise_known_mismatch(),
        )
        self._state.list_login_statuses = self._transports.list_login_statuses
        self.extends_waits = True  # false if the user has set a limit of their own
        saved_state = SavedClusterState(get_inventory_path(state, config.inventory_name), config.api_cluster)
        self._watchers = WatchList(
            config, self._state, saved_state, self._transports, self._backup_watchers, explain_lock, self
        )
        self._selector = self._watchers.selector
        # It is kept out of the watch list, because procedures wait for the polls of those watchers.
        self._prometheus = PrometheusWatcher(config, self._state, self.get_login_client)
        self._profile_lock = threading.Lock()
        self._crashes = CrashMemory(state)
        self._state.looping_ids = self._crashes.list_looping_ids(clock())
        self._router_lock = threading.Lock()
        self._router: ApiRouter | None = None

    def expect_start(self) -> None:
        """Make calls that need the hosts wait for ``start``, instead of finding none."""
        self._watchers.expect_start()

    def start(self, on_change: Callable[[], None] | None = None) -> None:
        """Start monitoring and return immediately. ``on_change`` is called from other threads."""
        self._state.set_listener(on_change or (lambda: None))
        self._watchers.start(VERDICT_DRAWING_SECONDS if on_change else 0.0)

    def start_diagnosing(self) -> None:
        """Start adding diagnoses of unhealthy members, and a profile of a slow cluster, to the views."""
        self._watchers.start_watchers(DiagnosisWatcher(self._state, self))
        self._watchers.start_watchers(ProfileWatcher(self._state, self.collect_profile))

    def start_prometheus_polling(self) -> None:
        """Start adding what OpenShift's monitoring has recorded, or why it is unavailable, to the views."""
        self._prometheus.start()

    def set_history_span(self, seconds: float) -> None:
        """Set how many seconds of history to read from Prometheus, or 0 for none. Returns immediately."""
        self._prometheus.set_history_span(seconds)

    def close(self) -> None:
        """Close every watcher and connection. Calls in progress fail with an error."""
        self._watchers.close()
        self._prometheus.close()
        for transport in self._transports.list_transports():
            transport.close()
        self._api_client.close()

    # views

    def view(self) -> ClusterView:
        return self._state.view()

    def now(self) -> float:
        return self._clock()

    def refresh(self) -> None:
        """Poll every source and backup location now, including hosts that are backing off after a failure."""
        self._trigger_polls(lambda watcher: True)
        self._prometheus.request_poll()

    def _trigger_polls(
        self, should_poll: Callable[[Watcher], bool], api_parts: frozenset[ApiPart] | None = None
    ) -> Mapping[object, float]:
        """Make the watchers that ``should_poll`` selects poll now.

        Return the watchers that are worth waiting for, each with the time of the request.
        """
        from etcdtui.monitoring.watchers.api_watcher import ApiWatcher

        def request_poll(watcher: Watcher) -> float:
            if api_parts is not None and isinstance(watcher, ApiWatcher):
                return watcher.request_parts(api_parts)
            return watcher.request_poll()

        for transport in self._transports.list_transports():
            transport.reconnect()
        requested_at = {
            watcher: request_poll(watcher)
            for watcher in self._watchers.list_watchers()
            if should_poll(watcher)
        }
        # Hosts that are already unreachable are queried, but not waited for.
        unreachable_watchers = {
            f"{prefix} {host.name}"
            for host in self.view().hosts
            if host.link.problem
            for prefix in ("link", "host")
        }
        return {
            watcher: timestamp
            for watcher, timestamp in requested_at.items()
            if watcher.name not in unreachable_watchers
        }

    def refresh_view(
        self, timeout: float, scope: PollScope | frozenset[ApiPart] = PollScope.EVERYTHING
    ) -> ClusterView:
        """Poll the sources, never the backup locations, and wait up to ``timeout`` seconds for them.

        The API is not waited for if it is already failing and the members have just confirmed that there is
        no quorum. Its request would only run into a timeout. Nor is a member that is still silent once the
        other sources have answered, because its open request would have shown an answer at once.
        """
        from etcdtui.monitoring.watchers.api_watcher import ApiWatcher
        from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
        from etcdtui.monitoring.watchers.host_watchers import LinkWatcher

        deadline = time.monotonic() + timeout
        self._watchers.wait_for_host_names(min(HOST_NAMES_TIMEOUT, timeout / 2))
        self.wait(is_startup_finished, timeout / 2)
        api_parts = scope if isinstance(scope, frozenset) else None
        types = (
            (Watcher,)
            if scope is PollScope.EVERYTHING or api_parts is not None
            else (EndpointWatcher, LinkWatcher)
        )
        requested_at = self._trigger_polls(
            lambda watcher: isinstance(watcher, types) and not self._backup_watchers.includes(watcher),
            api_parts,
        )

        def is_silent(source: object) -> bool:
            return isinstance(source, EndpointWatcher) and source.is_silent

        without_api = {
            source: at for source, at in requested_at.items() if not isinstance(source, ApiWatcher)
        }
        self._state.wait_for_polls(without_api, deadline - time.monotonic(), is_silent)
        if not is_api_down_without_quorum(self.view()):
            self._state.wait_for_polls(requested_at, deadline - time.monotonic(), is_silent)
        return self.view()

    def refresh_backup_listings(self, timeout: float = 0.0) -> ClusterView:
        """List the backups in every location again, and wait up to ``timeout`` seconds for the listings.

        The API is polled too if it is responding, because a node may just have been cordoned.
        """
        from etcdtui.monitoring.watchers.api_watcher import ApiWatcher
        from etcdtui.monitoring.watchers.host_watchers import HostWatcher

        deadline = time.monotonic() + timeout
        view = self.view()
        watcher_types = (
            (HostWatcher,) if view.api.problem or has_lost_quorum(view) else (HostWatcher, ApiWatcher)
        )
        requested_at = self._trigger_polls(
            lambda watcher: (
                isinstance(watcher, watcher_types) or self._backup_watchers.is_location_watcher(watcher)
            )
        )
        self._state.wait_for_polls(requested_at, timeout)
        # Right after startup, some locations may not have been listed yet.
        self.wait(are_locations_listed, deadline - time.monotonic())
        # The manifests are read last, because they depend on the listings.
        requested_at = self._trigger_polls(self._backup_watchers.is_manifest_watcher)
        self._state.wait_for_polls(requested_at, deadline - time.monotonic())
        return self.view()

    def wait(self, condition: Callable[[ClusterView], bool], timeout: float) -> ClusterView:
        """Block until the view meets ``condition``, for at most ``timeout`` seconds.

        The time starts again after a slow login without which there is no verdict.
        """
        view = self._state.wait(condition, timeout)
        for _ in range(MAX_LOGINS_BEFORE_VERDICT if self.extends_waits and timeout > 0 else 0):
            if not is_verdict_awaiting_login(view) or condition(view):
                break
            self._state.wait(
                lambda later: condition(later) or not is_verdict_awaiting_login(later),
                view.login_allowance,
            )
            view = self._state.wait(condition, timeout)
        return view

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        """Probe a member. See ``MemberProber.probe_member``."""
        # imported late to speed up startup
        from etcdtui.monitoring.member_probe import MemberProber

        prober = MemberProber(self, self._selector.list_usable_hosts, self._clock, self.collect_profile)
        probe = prober.probe_member(
            member_id, lambda part: on_progress(self._crashes.add_to(member_id, part))
        )
        probe = self._crashes.record(self.view(), member_id, probe)
        self._state.looping_ids = self._crashes.list_looping_ids(self._clock())
        return probe

    def collect_profile(self) -> None:
        """Take a profile and add it to the view. Blocks. Callers at about the same time share one profile."""
        from etcdtui.model.cluster.measurements.profile import PROFILE_REUSE_SECONDS
        from etcdtui.monitoring.profiler import take_profile

        requested_at = self._clock()
        with self._profile_lock:
            last_profile = self.view().profile
            if last_profile is None or last_profile.at < requested_at - PROFILE_REUSE_SECONDS:
                self._state.set_profile(take_profile(self, self._selector.list_usable_hosts(), self._clock))

    def read_audit(self) -> None:
        """Read the most recent entries of the API servers' audit logs into the view. Blocks."""
        from etcdtui.monitoring.audit_reader import read_audit

        self._state.set_audit(read_audit(self, self._clock))

    def make_log_reader(self) -> LogReader:
        """Return a reader for the hosts' logs. Nothing is read until it is started."""
        from etcdtui.monitoring.logs.cluster_logs import ClusterLogReader

        return ClusterLogReader(self)

    def command_log(self) -> Sequence[CommandRecord]:
        return self._log.records()

    # connections

    def runner(self, host: str) -> HostTransport:
        """Return the transport to a host. Raises ConfigError if the host is unknown.

        Right after startup, this waits until the hosts' names are known.
        """
        self._watchers.wait_for_host_names()
        transport = self._transports.find(self._watchers.registry.get_canonical_name(host))
        if transport is None:
            raise ConfigError(f"Cluster {self.view().name} has no host named {host!r}.")
        return transport

    def fix_host_names(self) -> None:
        """Keep the hosts' names as they are, because a run relies on them."""
        self._watchers.fix_host_names()

    def get_layout(self, host: str) -> Layout:
        registered = self._watchers.registry.get_host(host)
        return registered.layout if registered else self.config.layout

    def get_read_layout(self, host: str, *, etcd: bool = False) -> Layout:
        """Return the layout for commands that read the host or, with ``etcd``, that query etcd.

        Such commands may run inside the etcd pod.
        """
        transport = self.runner(host)
        return transport.etcd_query_layout if etcd else transport.host_read_layout

    def open_host(self, host: str) -> AccessMethod:
        """Give commands access to the host itself, using a debug pod if only the API can reach it. Blocks.

        Raises Forbidden, which names the missing permission, or Unreachable or one of its subclasses.
        """
        from etcdtui.monitoring.watchers.host_watchers import HostWatcher

        transport = self.runner(host)
        transport.open_host_access()
        self._trigger_polls(lambda watcher: isinstance(watcher, HostWatcher))
        return transport.access_method

    def delete_debug_pods(self) -> None:
        """Delete every debug pod that ``open_host`` created. Raises the API's errors."""
        self._transports.delete_debug_pods()

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        """Return a host other than ``avoid`` that has etcdctl, and its command prefix. Raises Unreachable."""
        return self._selector.find_etcdctl(avoid)

    def get_api_client(self) -> ApiRouter:
        """Return the Kubernetes API, through the user's login or the oc of a host.

        Raises ConfigError if there is neither. Right after startup, this waits for the hosts to say so.
        """
        router = self.get_api_router()
        if not router.has_login:
            self._watchers.wait_for_host_names()
            view = self.wait(lambda _: not router.is_awaiting_hosts(), SOURCES_TIMEOUT)
            if not view.api_configured:
                raise ConfigError(
                    f"No API is configured for {view.name}, and the oc of its hosts cannot be used.",
                    "Set its kubeconfig in clusters.toml, or use --kubeconfig.",
                )
        return router

    def get_login_client(self) -> ApiClient:
        """Return the client of the user's login alone, for commands in pods. Blocks.

        Raises ClusterMismatch, and the errors of logging in and of a request.
        """
        api = self._api_client.get()
        self._watchers.wait_for_host_names()
        self.get_api_router().identity.check_login_before_command(api)
        return api

    def get_api_router(self) -> ApiRouter:
        """Return the router, whether or not it has a route. It is made late to speed up startup."""
        from etcdtui.config.kube_contexts import find_server
        from etcdtui.config.kubeconfig import is_impersonating, uses_token
        from etcdtui.monitoring.api_router import ApiRouter, Login

        with self._router_lock:
            if self._router is None:
                kubeconfig, context, login = self.config.kubeconfig, self.config.context, None
                if kubeconfig is not None:
                    _, server = find_server(kubeconfig, context)
                    login = Login(
                        self._api_client.get,
                        server.host,
                        lambda: is_impersonating(kubeconfig, context),
                        uses_token(kubeconfig, context),
                    )
                self._router = ApiRouter(
                    self._state,
                    login,
                    self._open_host_api,
                    self._state.get_shared_view,
                    time.monotonic,
                    self._make_identity(),
                )
            return self._router

    def _make_identity(self) -> ClusterIdentity:
        from etcdtui.monitoring.cluster_identity import ClusterIdentity
        from etcdtui.monitoring.stored_identity import StoredIdentityReader

        reader = StoredIdentityReader(
            self._watchers.registry.list_configured_names, self._state, self._transports, self._selector
        )
        return ClusterIdentity(
            self._state,
            reader.read,
            self._api_client.read_kubeconfig_times,
            self._watchers.restart_discovery,
            reader.is_superseded,
        )

    def _open_host_api(self, host: str) -> HostApiClient:
        from etcdtui.remote.host_api_client import HostApiClient

        transport = self.runner(host)
        return HostApiClient(
            transport.ssh or transport, transport.layout, self._log, read_only=self.read_only
        )

    def run_etcdctl_health(self) -> tuple[str, str, str]:
        """Run ``etcdctl endpoint health``. Return the host, the command as a user would type it, and its raw
        output.
        """
        from etcdtui.openshift.host.host_scripts import (
            build_documented_health_command,
            format_documented_health_commands,
        )

        query_host = self._selector.get_selected_host()
        layout = self.get_read_layout(query_host.host, etcd=True)
        completed = query_host.runner.run(
            build_documented_health_command(layout), timeout=HEALTH_CHECK_TIMEOUT
        )
        output = "\n".join(
            part for part in (completed.stdout_text().rstrip(), completed.stderr_text().rstrip()) if part
        )
        typed_commands = "\n".join(format_documented_health_commands(layout))
        return query_host.host, typed_commands, f"{output}\nexit {completed.status}"

    def open_contents(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> AbstractContextManager[SnapshotReader | ListedKeys]:
        """Open the keys of the running cluster. Blocks, and raises the errors of ``open_live_contents``."""
        from etcdtui.monitoring.live_snapshot import open_live_contents

        return open_live_contents(self._selector.get_gateway_host, self.view(), progress, cancelled)

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> SpaceUsage:
        """Measure what fills the database. Blocks, and raises the errors of ``measure_live_space``."""
        from etcdtui.monitoring.live_snapshot import measure_live_space

        return measure_live_space(self._selector.get_gateway_host, self.view(), progress, cancelled)

    def take_inventory(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> KeyInventory:
        """Measure the database and list its keys. Blocks, and raises like ``measure_space``."""
        from etcdtui.monitoring.live_snapshot import take_live_inventory

        return take_live_inventory(self._selector.get_gateway_host, self.view(), progress, cancelled)

    def unknown_host_keys(self) -> Sequence[HostKeyUnknown]:
        """Return the host keys that are not in any known_hosts file."""
        return self._watchers.unknown_keys.list_keys()

    def trust(self, key: HostKeyUnknown) -> None:
        """Add a host key to known_hosts once the user has checked its fingerprint, and reconnect."""
        self._watchers.unknown_keys.trust(key)
        for host in self._state.list_hosts():
            self._state.update_host(host.name, lambda current: clear_key_problems(key, current))
        self.refresh()
