"""Stands in for ``monitoring.Cluster``: the view of a simulated cluster, and access to it.

The view is kept by the real ``ClusterState``, the hosts are reached through the real ``HostTransport``, and
backups are listed by the real watchers. The other sources are read when the view is asked for and they are
due, so a value is as old as it may be in the real program.
"""

from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import permutations

from etcdtui.errors import ConfigError, EtcdTuiError, Unreachable
from etcdtui.etcd.cluster_version import CLUSTER_VERSION_KEY, parse_value
from etcdtui.etcd.commands import ClientAccess
from etcdtui.lab.object_store import CSRS, NODES
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.api_needs import ApiNeeds
from etcdtui.model.cluster.invariants.observations import NetworkSurvey, PeerPortCheck, UnlistedEndpoint
from etcdtui.model.cluster.measurements.latency import LatencySeries, ReadTimes
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.probes.api_outage import list_members_to_ask_about_api
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.storage.database_usage import KeyGroup, SpaceUsage
from etcdtui.model.cluster.view import EndpointTransport
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import get_seen
from etcdtui.monitoring.api_reader import ApiReadings
from etcdtui.monitoring.api_router import ApiRouter, Login
from etcdtui.monitoring.cluster_identity import ClusterIdentity
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.crash_memory import CrashMemory
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.quorum_recheck import OBSERVATION_SECONDS
from etcdtui.monitoring.watchers.api_watcher import FACTS_INTERVAL, HOST_FACTS_INTERVAL, MAX_READ_ROUNDS
from etcdtui.monitoring.watchers.backup_watchers import BackupWatchers
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.csrs import SAMPLE_SIZE
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.openshift.node_lists import MIN_NODES_TO_SELECT
from etcdtui.procedures.engine.locking.leftover_locks import explain_lock
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.recent_run_reader import RecentRunReader
from etcdtui.remote.host_api_client import HostApiClient
from tests.sim import observations
from tests.sim.api import ApiClient, ApiReader, HostApiReader
from tests.sim.api_pods import inspect_api_server
from tests.sim.api_scripts import offers_api
from tests.sim.cluster import OPENSHIFT_ID
from tests.sim.connections import CONNECT_TIMEOUT, ApiConnection, SshConnection
from tests.sim.containers import read_crash_before_boot
from tests.sim.discovery import Discovery
from tests.sim.faults import read_release
from tests.sim.files import LAYOUT
from tests.sim.openshift_scripts import ETCDCTL

ENDPOINT_INTERVAL, LINK_INTERVAL, HOST_INTERVAL = 1.0, 3.0, 15.0  # seconds
REFRESH_SECONDS, PROBE_SECONDS = 0.2, 0.5
FAST_READS, SLOW_READS = LatencySeries((0.002,) * 10), LatencySeries((0.3,) * 10)
NOT_QUERIED = SourceFailure(Fault.NOT_QUERIED, "No host can be used to query etcd.")


class Monitor:
    """With ``first_hosts``, it finds the others as the program does. Otherwise it knows them all."""

    def __init__(
        self, cluster, runtime, config, locations, *, uses_ssh, link_interval=LINK_INTERVAL, first_hosts=None
    ):
        self._link_interval = link_interval
        self._cluster, self.runtime, self.config, self._uses_ssh = cluster, runtime, config, uses_ssh
        self.name, self.read_only, self.backup_locations = config.name, config.read_only, locations
        self._has_api = config.kubeconfig is not None
        settings = ClusterSettings(
            self.name, self.read_only, self._has_api, locations.max_age, config.host_api
        )
        self._state = ClusterState(settings, self.now)
        self._crashes = CrashMemory(locations.directory.parent)
        self._state.looping_ids = self._crashes.list_looping_ids(self.now())
        recent_runs = RecentRunReader(locations.directory.parent / "journal", config, self.now)
        # The record of a running replacement is too slow to read at every poll, and would end that list.
        self._state.read_recent_runs = lambda: () if self._is_replacing() else recent_runs.read()
        login = Login(self._make_login_client) if self._has_api else None
        self._identity = ClusterIdentity(
            self._state, partial(self._read_stored_identity, cluster), on_misled=self._restart_discovery
        )
        self._router = ApiRouter(
            self._state, login, self._open_host_api, self._get_router_view, self.now, self._identity
        )
        self._is_reading_via_hosts = self._is_host_read_due = False
        self._login_error = None
        self._backups = BackupWatchers(self._state, locations, self.runner, self.get_layout)
        self._transports, self._link_problems, self._ping_requests = {}, {}, {}
        self.api_connections = []
        self._due_at = {}  # by the method that reads a source
        self._api_readings = ApiReadings(self.now)
        self._api_source = self._api_facts = self._view = None
        self._published_facts, self._unpolled_parts = None, ()
        self._discovery = None
        if first_hosts is None:
            self._start_from_saved_inventory()
        else:
            self._discovery = Discovery(cluster, self._state, self.configure_host, locations.directory.parent)
            self._discovery.start(first_hosts)

    def _is_replacing(self):
        locks = (host.lock for host in self._cluster.hosts.values() if host.is_on)
        return any(lock and lock.run.startswith("replace-") for lock in locks)

    def _start_from_saved_inventory(self):
        cluster = self._cluster
        state = cluster.state or cluster.last_agreed_state
        self._state.set_provisional_members(MemberList(0, state.members))
        self._state.set_endpoints(url for member in state.members for url in member.client_urls)
        if cluster.has_operator:
            self._state.set_stored_openshift(ClusterVersion(OPENSHIFT_ID, read_release(state)))
        names = {*state.objects[NODES], *(member.name for member in state.members)}
        for name in sorted(names & cluster.hosts.keys()):
            self._add_host(name)

    # -- Views

    def now(self):
        return self.runtime.now()

    def view(self):
        now = self.now()
        if self._view is not None and self._view.now == now:
            return self._view
        self._cluster.etcd.settle()
        for read, interval in (
            (self._read_api, FACTS_INTERVAL),
            (self._read_hosts, HOST_INTERVAL),
            (self._read_endpoints, ENDPOINT_INTERVAL),
        ):
            if now >= self._due_at.get(read, now):
                self._due_at[read] = now + interval
                read()
        if self._is_host_read_due:
            self._read_api_via_hosts()
        self._view = self._state.view()
        return self._view

    def refresh_view(self, timeout, scope=PollScope.EVERYTHING):
        deadline = self.now() + timeout
        for name, transport in self._transports.items():
            transport.reconnect()
            self._ping_requests[name].set()
        self.runtime.sleep(min(REFRESH_SECONDS, timeout))
        # A host that has just fallen silent is waited for, but not one that is known to be unreachable.
        while self.now() < deadline and any(
            request.is_set() and not self._link_problems.get(name)
            for name, request in self._ping_requests.items()
        ):
            self.runtime.sleep(1.0)
        self._due_at.pop(self._read_endpoints, None)
        if scope is PollScope.EVERYTHING:
            self._api_readings.expire_caches()
        api_due_at = self._due_at.get(self._read_api, 0.0)
        if scope not in (PollScope.NOTHING, PollScope.MEMBERS):
            self._due_at.clear()
        if isinstance(scope, PollScope) or self.now() >= api_due_at:
            return self.view()
        self._unpolled_parts, self._view = set(ApiPart) - scope, None
        view = self.view()
        self._unpolled_parts, self._due_at[self._read_api] = (), api_due_at
        return view

    def refresh_backup_listings(self, timeout=0.0):
        self.refresh_view(timeout or CONNECT_TIMEOUT)
        for watcher in (*self._backups.fast_watchers, *self._backups.store_watchers):
            watcher.poll_was_requested = True
            try:
                watcher.poll()
            except EtcdTuiError as error:
                watcher.record_error(error)
        self._view = None
        return self.view()

    def wait(self, condition, timeout):
        deadline = self.now() + timeout
        while not condition(self.view()) and self.now() < deadline:
            self.runtime.sleep(ENDPOINT_INTERVAL)
        return self.view()

    # -- Hosts

    def configure_host(self, name):
        if name not in self._transports:
            self._add_host(name)

    def _add_host(self, name):
        cluster = self._cluster
        ssh, api = self._make_connections(name)
        ssh, api = ssh if self._uses_ssh else None, api if self._has_api else None
        if api:
            api.check_login = self._identity.check_login
        self.api_connections.append(api)
        self._transports[name] = HostTransport(
            LAYOUT, partial(etcd_pod.format_pod_name, name), ssh, api, self.runtime
        )
        self._ping_requests[name] = self.runtime.make_flag()
        self._ping_requests[name].set()
        self._state.add_host(name, cluster.hosts[name].address)
        self._state.update_host(name, lambda host: replace(host, node=name))
        self.runtime.start_thread("link", partial(self._watch_link, name))

    def _make_connections(self, name):
        return SshConnection(self._cluster, name), ApiConnection(self._cluster, name)

    def _watch_link(self, name):
        transport, request = self._transports[name], self._ping_requests[name]
        while True:
            problem = None
            try:
                transport.ping(CONNECT_TIMEOUT + 1)
            except EtcdTuiError as error:
                problem = make_problem(error)
                self._state.record_host_failure(name, problem)
            if self._link_problems.get(name, NOT_QUERIED) != problem:
                self._link_problems[name] = problem
                self._due_at.pop(self._read_hosts, None)
            request.clear()
            request.wait(max(self._link_interval, HOST_INTERVAL if problem else 0))

    def _list_usable_hosts(self):
        hosts = (
            self._cluster.hosts[name]
            for name in self._transports
            if self._link_problems.get(name, True) is None
        )
        return [host for host in hosts if host.is_on]

    def _read_hosts(self):
        for host in self._list_usable_hosts():
            has_host_access = self._transports[host.name].access_method.has_host_access
            facts = observations.read_host_facts(self._cluster, host, has_host_access=has_host_access)
            if facts.lock and facts.lock.main.is_interrupted:  # the journal is too slow for every poll
                journal = Journal(self.backup_locations.directory.parent / "journal")
                facts = replace(facts, lock=explain_lock(journal, facts.lock))
            self._state.update_host(host.name, partial(replace, facts=Reading(facts, self.now())))
            if self._transports[host.name].access_method is AccessMethod.SSH:
                self._state.update_host(host.name, partial(replace, offers_api=offers_api(self._cluster)))
            if self._discovery:
                self._discovery.read_etcd_env(host)

    def _restart_discovery(self):
        if self._discovery:
            self._discovery.clear_inventory()

    def _read_stored_identity(self, cluster):
        """Only data on a host with SSH says which cluster this is."""
        hosts = (cluster.hosts[name] for name in self._transports if self._uses_ssh and cluster.has_operator)
        states = (host.data.state for host in hosts if host.is_on and not host.ssh_fault and host.data)
        values = {state.keys.get(CLUSTER_VERSION_KEY.decode()) for state in states} - {None}
        return parse_value(values.pop()) if len(values) == 1 else ClusterVersion()

    def _read_links(self):
        for name, transport in self._transports.items():
            changes = {"access_method": transport.access_method}
            if self._link_problems.get(name, True) is None:
                changes["link"] = Reading(0.001, self.now())
            self._state.update_host(name, partial(replace, **changes))

    # -- The API

    def _read_api(self):
        self._login_error = None
        if self._has_api:
            try:
                self._read_parts(ApiReader(self._cluster))
            except EtcdTuiError as error:
                self._login_error = error
            self._router.record_login_result(self._login_error)
        self._is_host_read_due = not self._has_api or self._login_error is not None

    def _read_api_via_hosts(self):
        """This follows the other sources, because it depends on the hosts and on quorum."""
        router, error = self._router, self._login_error
        if router.is_awaiting_hosts():
            return
        self._is_host_read_due = False
        if router.can_stand_in(error) if error else self._state.view().api_configured:
            self._is_reading_via_hosts, error = True, None
            try:
                router.call_hosts(self._read_parts)
                self._due_at[self._read_api] = self.now() + HOST_FACTS_INTERVAL
            except EtcdTuiError as host_error:
                error = host_error
            finally:
                self._is_reading_via_hosts = False
        if error:
            self._state.record_api_failure(make_problem(error))

    def _read_parts(self, reader):
        if error := reader.find_error():
            raise error
        for _ in range(MAX_READ_ROUNDS):
            self._read_parts_once(reader, self._find_api_needs())
            if not self._find_api_needs().list_unmet_parts(self._api_facts):
                break

    def _find_api_needs(self):
        """A view is costly, and short lists are read in full whatever is needed."""
        store = self._cluster.store
        is_short = len(store.get_all(NODES)) < MIN_NODES_TO_SELECT and len(store.get_all(CSRS)) < SAMPLE_SIZE
        was_selected = self._api_facts is not None and self._api_facts.searched_nodes is not None
        return ApiNeeds() if is_short and not was_selected else self._state.view().api_needs

    def _read_parts_once(self, reader, needs):
        cluster = self._cluster
        if reader.host is None:
            self._identity.check_login(reader)
        # Parsing takes most of a simulation's time, so it is skipped if nothing has changed.
        source = (
            cluster.etcd.quorum.state.objects,
            {**cluster.api.errors},
            {**cluster.operators.other_conditions},
            reader.host,
            needs,
        )
        if source != self._api_source:
            get_list, get = reader.get_list, reader.get
            if reader.host is None:
                get_list, get = partial(self._get_with_login, get_list), partial(self._get_with_login, get)
            failures = [self._api_readings.read(part, get_list, get, needs) for part in ApiPart]
            if all(
                error or part is ApiPart.REVISION_VOTERS
                for part, error in zip(ApiPart, failures, strict=True)
            ):
                raise failures[0]
            self._api_source, self._api_facts = source, self._api_readings.combine()
        readings = {
            part: reading if reading.problem else replace(reading, read_at=self.now())
            for part, reading in self._api_facts.readings.items()
        }
        old, old_values = self._published_facts, {}
        for part in self._unpolled_parts if old else ():
            readings[part] = old.readings[part]
            old_values[part.name.lower()] = getattr(old, part.name.lower())
        facts = self._published_facts = replace(self._api_facts, readings=readings, **old_values)
        if reader.host is None:
            self._identity.check_login_facts(reader.server, facts)
        self._state.set_api_facts(facts)
        for node in get_seen(self._api_facts.nodes, ()):
            if node.name not in self._transports:
                self._add_host(node.name)

    def _get_with_login(self, get, path, *query):
        return self._router.watch_for_refusal(("get", path), partial(get, path, *query))

    def _make_login_client(self):
        return ApiClient(self._cluster)

    def _open_host_api(self, name):
        """A view takes no time, so it reads from the host's API server without oc."""
        if self._is_reading_via_hosts:
            return HostApiReader(self._cluster, self._cluster.hosts[name])
        return HostApiClient(self._transports[name].ssh, LAYOUT, read_only=self.read_only)

    def _get_router_view(self):
        return self._state.view() if self._is_reading_via_hosts else self.view()

    # -- Members

    def _find_host(self, url):
        return observations.find_host(self._cluster, url)

    def _read_endpoints(self):
        self._read_links()
        cluster, sources = self._cluster, self._list_usable_hosts()
        # Like the real program, it asks via another host if the first one cannot reach a member.
        problems = {
            host: _find_least_problem(cluster, host, sources)
            for host in cluster.hosts.values()
            if sources and host.is_on
        }
        responding = [host for host, problem in problems.items() if problem is None]
        self._state.set_query_host(sources[0].name if sources else "", len(sources))
        if responding:
            best = max(responding, key=lambda host: cluster.etcd.find_quorum(host) is not None)
            data = best.etcd.data
            self._state.set_members(MemberList(data.state.cluster_id, data.state.members, data.member_id))
            self._state.set_endpoints(url for member in data.state.members for url in member.client_urls)
            if self._discovery:
                self._discovery.read_member(data.state)
        view = self._state.view()
        for endpoint in view.endpoints:
            host = self._find_host(endpoint.url)
            problem = (
                problems.get(host, SourceFailure(Fault.SILENT, "No answer.")) if sources else NOT_QUERIED
            )
            self._state.update_endpoint(
                endpoint.url, partial(self._update_endpoint, host, problem, view.query_host)
            )
        self._state.update_network(lambda _: self._survey_network(view, sources, responding))
        self._recheck_lost_quorum(view, sources)
        if cluster.etcd.quorum:
            hosts = [host for host in sources if self._transports[host.name].access_method.has_host_access]
            self._state.set_api_caches(cluster.api.survey_caches(hosts, may_sample=hosts != sources))

    def _recheck_lost_quorum(self, view, sources):
        """Silent members are queried from one host after the other, to confirm that quorum is lost."""
        statuses = (endpoint.status for endpoint in view.endpoints)
        failing_since = [
            status.failing_since for status in statuses if status.problem and status.failing_since
        ]
        count = 0
        if failing_since and self._cluster.etcd.quorum is None:
            count = int((self.now() - max(failing_since)) / OBSERVATION_SECONDS)
        self._state.set_checked_from(tuple(host.name for host in sources[:count]))

    def _update_endpoint(self, host, problem, query_host, endpoint):
        now = self.now()
        if problem is not None:
            status, reads = (
                endpoint.status.with_problem(problem, now),
                endpoint.reads.with_problem(problem, now),
            )
            return replace(endpoint, status=status, reads=reads, query_host=query_host)
        status = self._cluster.read_status(host)
        reads = Reading(ReadTimes(0.002, 0.001, 0.001), now)
        latency = SLOW_READS if host.is_slow else FAST_READS
        return replace(
            endpoint,
            member_id=status.member_id,
            status=Reading(status, now),
            reads=reads if status.leader_id else endpoint.reads.with_problem(observations.NO_LEADER, now),
            linearizable=latency,
            serializable=latency,
            diskless=latency,
            metrics=Reading(observations.read_metrics(self._cluster, host), now),
            transport=EndpointTransport.PIPE,
            query_host=query_host,
            progress=endpoint.progress.with_status(endpoint.status.value, status, now),
        )

    def _survey_network(self, view, sources, responding):
        now, members = self.now(), view.members.value.members if view.members.value else ()
        hosts = {
            member.id: self._find_host(member.client_urls[0]) for member in members if member.client_urls
        }
        blocked_at = {
            (c.source_id, c.target_id): c.started_at for c in view.network.peer_ports if c.state.is_blocked
        }
        checks = tuple(
            PeerPortCheck(
                source.id,
                target.id,
                observations.check_port(self._cluster, target.peer_urls[0], hosts[source.id]),
                now,
                blocked_at.get((source.id, target.id)),
            )
            for source, target in permutations(members, 2)
            if hosts.get(source.id) in sources and target.peer_urls
        )
        unlisted = tuple(self._describe_unlisted(host) for host in responding if host not in hosts.values())
        return NetworkSurvey(checks, tuple(endpoint.url for endpoint in unlisted), unlisted)

    def _describe_unlisted(self, host):
        status, data = self._cluster.read_status(host), host.etcd.data
        members = MemberList(data.state.cluster_id, data.state.members, data.member_id)
        return UnlistedEndpoint(host.client_url, self.now(), status, members, bool(status.leader_id))

    def probe_member(self, member_id, on_progress):
        started_at = self.now()
        probe = self._run_probe(self.refresh_view(CONNECT_TIMEOUT), member_id, started_at)
        return self._remember_crashes(member_id, probe)

    def _remember_crashes(self, member_id, probe):
        probe = self._crashes.record(self.view(), member_id, probe)
        self._state.looping_ids = self._crashes.list_looping_ids(self.now())
        return probe

    def _run_probe(self, view, member_id, started_at):
        cluster = self._cluster
        member = next((member for member in view.members.value.members if member.id == member_id), None)
        if member is None:
            return MemberProbeResult(started_at, duration=PROBE_SECONDS)
        sources = self._list_usable_hosts()
        attempts = tuple(
            attempt
            for source in sources
            for attempt in observations.attempt_connections(cluster, member, source)
        )
        result = MemberProbeResult(started_at, attempts)
        own_host = find_member_node(view, member_id).host
        if own_host and cluster.hosts[own_host.name] in sources:
            host, has_host_access = cluster.hosts[own_host.name], own_host.access_method.has_host_access
            inspection = observations.inspect_host(cluster, host, has_host_access=has_host_access)
            if has_host_access:
                crash = read_crash_before_boot(host)
                inspection = replace(inspection, uptime=cluster.now - host.booted_at, crash_before_boot=crash)
            result = replace(
                result, own_host=inspection, host_evidence=observations.collect_host_evidence(cluster, host)
            )
            if member_id in list_members_to_ask_about_api(view):
                result = replace(result, api_server=inspect_api_server(cluster, host))
        elif own_host:
            result = replace(result, own_host_problem=own_host.link.problem)
        if view.api_configured and view.api.problem is None and cluster.etcd.quorum:
            result = replace(result, machine=observations.describe_machine(cluster, member.name))
        is_silent = any(attempt.problem and attempt.problem.fault is Fault.SILENT for attempt in attempts)
        self.runtime.sleep(CONNECT_TIMEOUT if is_silent else PROBE_SECONDS)
        return replace(result, duration=self.now() - started_at)

    def collect_profile(self):
        """The simulation has no load to measure."""

    def measure_space(self, progress, cancelled):
        self.runtime.sleep(PROBE_SECONDS)
        endpoint = self.view().choose_best_endpoint()
        if endpoint is None:
            raise Unreachable("No member sends a snapshot.")
        status, state = endpoint.status.value, self._find_host(endpoint.url).etcd.data.state
        group = KeyGroup("configmaps", "shop", len(state.keys), state.live_bytes, state.history_bytes)
        return SpaceUsage(status.db_size, status.db_in_use, (group,))

    # -- Access

    def command_log(self):
        return ()

    def get_layout(self, host):
        return LAYOUT

    def runner(self, host):
        if host not in self._transports:
            raise ConfigError(f"Cluster {self.name} has no host named {host!r}.")
        return self._transports[host]

    def open_host(self, host):
        transport = self.runner(host)
        transport.open_host_access()
        self._due_at.clear()
        return transport.access_method

    def delete_debug_pods(self):
        for transport in self._transports.values():
            with suppress(EtcdTuiError):
                transport.delete_debug_pod()

    def find_etcdctl(self, avoid=""):
        cluster = self._cluster
        hosts = [
            host
            for host in self._list_usable_hosts()
            if host.name != avoid and cluster.find_etcdctl_container(host)
        ]
        if not hosts:
            raise Unreachable("No control plane host with etcdctl can be reached.")
        host = max(hosts, key=lambda host: cluster.etcd.find_quorum(host) is not None)
        sudo = self._transports[host.name].etcd_query_layout.sudo
        if etcd_pod.has_exec_prefix(sudo):
            return host.name, ClientAccess(sudo=sudo)
        access = HostAccess(
            ca="ca.crt",
            certificate="peer.crt",
            key="peer.key",
            etcdctl=ETCDCTL if host.files.exists(ETCDCTL) else "",
            container=cluster.find_etcdctl_container(host),
        )
        return host.name, access.make_client_access(sudo).with_container_lookup

    def get_api_client(self):
        if not self._has_api and not self.view().api_configured:
            raise ConfigError("No API is configured.")
        return self._router

    def get_api_router(self):
        return self._router

    def get_login_client(self):
        if not self._has_api:
            raise ConfigError("No kubeconfig is configured.")
        api = self._make_login_client()
        self._identity.check_login(api)
        return api


def _find_least_problem(cluster, host, sources):
    problem = observations.find_client_problem(cluster, host, sources[0])
    return observations.find_client_problem(cluster, host, host) if problem and host in sources else problem
