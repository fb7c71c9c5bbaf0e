"""Probes one member from all hosts at once. Each host tries the member's ports, and its own host is
inspected.

The scripts on its own host take turns. After ``QUICK_RESULT_SECONDS``, the results so far are enough if
they explain the member's state. A diagnosis that rests on missing responses waits for the rest, up to
``PROBE_TIMEOUT``, because a busy host responds late.
"""

import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Protocol
from urllib.parse import urlsplit

from etcdtui.errors import NotFound, UnexpectedOutput
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.measurements.slowness import may_be_running, needs_profiling
from etcdtui.model.cluster.member_state import MemberState, build_member_rows
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.probes.api_outage import list_members_to_ask_about_api
from etcdtui.model.cluster.probes.host_evidence import HostEvidence
from etcdtui.model.cluster.probes.kept_probe import is_host_alive
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    ContainerInfo,
    HostInspection,
    MemberProbeResult,
    Port,
)
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.check_names import (
    API_SERVER_CHECK,
    EVIDENCE_CHECK,
    LOAD_CHECK,
    MACHINE_CHECK,
    OWN_HOST_CHECK,
)
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring.api_server_inspection import inspect_api_server
from etcdtui.monitoring.hosts.probe_queue import ProbeKind, ProbeQueue
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.problems import make_problem
from etcdtui.openshift import pod_containers
from etcdtui.openshift.api_objects import PODS_PATH
from etcdtui.openshift.etcd_pod import format_pod_name, has_exec_prefix
from etcdtui.openshift.host.failure_output import parse_host_evidence
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import make_script_error
from etcdtui.openshift.host.probe_output import (
    parse_connection_attempts,
    parse_machine_of_node,
    parse_member_probe,
)
from etcdtui.openshift.host.probe_scripts import (
    build_connect_script,
    build_failure_script,
    build_member_script,
)
from etcdtui.openshift.paths import Layout
from etcdtui.parallel import BackgroundCall, Failure, Finished, Value, call_for_each
from etcdtui.remote.runner import Runner

QUICK_RESULT_SECONDS = 4.6
PROBE_TIMEOUT = 25.0
# Seconds for a port to respond: at first, and on a retry if it accepted the connection.
PORT_TIMEOUT, CONNECTED_PORT_TIMEOUT = 3, 15
QUICK_PORT_TIMEOUT = 1  # of an attempt before those, for a member that may be waiting for quorum
HOST_COMMAND_TIMEOUT = 10  # seconds for each command on the member's own host
EVIDENCE_QUERY_TIMEOUT = 5  # seconds for each query for general evidence, and four times that for all

MACHINES_API_PATH = "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"

ProbeCallback = Callable[[MemberProbeResult], None]


class ProbeApi(Protocol):
    """The part of the Kubernetes API that a probe needs."""

    def get_list(
        self, path: str, query: Sequence[tuple[str, str]] = ..., timeout: tuple[float, float] = ...
    ) -> list[dict[str, Any]]:
        """Return all objects of a kind. Raises EtcdTuiError."""

    def get(self, path: str) -> dict[str, Any]:
        """Return one object. Raises EtcdTuiError."""

    def get_text(
        self, path: str, query: Sequence[tuple[str, str]], timeout: tuple[float, float] = ...
    ) -> str:
        """Return a container's log. Raises EtcdTuiError."""


class ProbedHost(Runner, Protocol):
    probe_queue: ProbeQueue


class ProbedCluster(Protocol):
    """The view of a cluster, and its connections to hosts and to the API."""

    def view(self) -> ClusterView: ...
    def runner(self, host: str) -> ProbedHost: ...
    def get_read_layout(self, host: str, *, etcd: bool = False) -> Layout: ...
    def get_api_client(self) -> ProbeApi: ...


@dataclass(frozen=True, slots=True)
class MemberProber:
    """Probes members.

    ``list_query_hosts`` returns the hosts that can query etcd now, and ``clock`` returns epoch seconds.
    """

    cluster: ProbedCluster
    list_query_hosts: Callable[[], Sequence[QueryHost]]
    clock: Callable[[], float] = time.time
    collect_profile: Callable[[], None] = lambda: None  # adds a new profile to the view

    def probe_member(self, member_id: int, on_progress: ProbeCallback) -> MemberProbeResult:
        """Probe a member, blocking for at most ``PROBE_TIMEOUT`` seconds after its turn on the host.

        ``on_progress`` receives partial results from any thread, and the complete result last. The result is
        empty if the member is not in the list.
        """
        view = self.cluster.view()
        members = view.members.value.members if view.members.value else ()
        member = next((candidate for candidate in members if candidate.id == member_id), None)
        if member is None:
            return MemberProbeResult(started_at=self.clock(), duration=0.0)
        return _ProbeRun(self, view, member, on_progress).run()


class _ProbeRun:
    """One run of a probe. Results that arrive after it has finished are ignored."""

    def __init__(
        self, prober: MemberProber, view: ClusterView, member: Member, on_progress: ProbeCallback
    ) -> None:
        self._prober = prober
        self._cluster = prober.cluster
        self._clock = prober.clock
        self._on_progress = on_progress
        self._member = member
        member_node = find_member_node(view, member.id)
        self._own_host = member_node.host if member_node else None
        self._is_host_alive = self._own_host is not None and is_host_alive(self._own_host, view.now)
        self._deadline = time.monotonic() + PROBE_TIMEOUT
        self._targets = _list_targets(member)
        self._hosts = view.hosts
        node = self._own_host.node if self._own_host and self._own_host.node else member.name
        # Skip an API that is down, instead of waiting for its timeout.
        api_is_responding = view.api_configured and view.api.problem is None
        self._node = node if api_is_responding and view.is_name_owner(member) else ""
        # Do not spend time on a profile while a member is down, as a replacement or a restore may be waiting.
        self._should_profile = needs_profiling(view) and all(map(may_be_running, build_member_rows(view)))
        self._has_failed = any(
            row.member.id == member.id and not row.is_voting and not (member.learner and row.is_current)
            for row in build_member_rows(view)
        )
        self._should_inspect_api = member.id in list_members_to_ask_about_api(view)
        health = assess_cluster(view).health
        self._may_await_quorum = (
            self._is_host_alive
            and health.level is HealthLevel.NO_QUORUM
            and any(
                row.member.id == member.id and row.state is MemberState.UNRESPONSIVE for row in health.members
            )
        )
        self._lock = threading.Lock()
        self._result_arrived = threading.Condition(self._lock)
        self._probe = MemberProbeResult(started_at=prober.clock())
        self._is_finished = False

    def run(self) -> MemberProbeResult:
        """Run all checks in parallel until they finish, the diagnosis is final, or the probe times out."""
        started_at = time.monotonic()
        checks = self._plan_checks()
        self._probe = replace(self._probe, pending=tuple(check_name for check_name, _ in checks))
        self._on_progress(self._probe)
        for check_name, check in checks:
            BackgroundCall(
                f"checking {check_name}", check, on_finished=partial(self._finish_check, check_name)
            )
        with self._result_arrived:
            while self._probe.pending:
                elapsed = time.monotonic() - started_at
                # The inspection has its own timeout, which starts with its turn.
                timeout = 2 * PROBE_TIMEOUT if self._awaits_inspection else PROBE_TIMEOUT
                if elapsed >= timeout:
                    break
                if elapsed >= QUICK_RESULT_SECONDS and self._is_diagnosis_final():
                    break
                next_deadline = QUICK_RESULT_SECONDS if elapsed < QUICK_RESULT_SECONDS else timeout
                self._result_arrived.wait(next_deadline - elapsed)
            self._is_finished = True
            final = complete_probe(self._probe, time.monotonic() - started_at)
        self._on_progress(final)
        return final

    @property
    def _awaits_inspection(self) -> bool:
        if self._own_host is None or OWN_HOST_CHECK not in self._probe.pending:
            return False
        view = self._cluster.view()
        return any(host.name == self._own_host.name and is_host_alive(host, view.now) for host in view.hosts)

    def _is_diagnosis_final(self) -> bool:
        if self._awaits_inspection:
            return False  # procedures need the host's state, whatever the cause is
        awaits_evidence = not {EVIDENCE_CHECK, API_SERVER_CHECK}.isdisjoint(self._probe.pending)
        if awaits_evidence and self._probe.own_host is not None:
            return False  # the host responds, and its evidence may change the cause
        profile_pending = LOAD_CHECK in self._probe.pending
        return assess_cluster(self._cluster.view()).is_diagnosis_final(
            self._member.id, self._probe, profiling=profile_pending
        )

    def _plan_checks(self) -> list[tuple[str, Callable[[], MemberProbeResult]]]:
        """Return the checks to run, each with its name. Hosts that cannot try the ports are recorded as
        skipped.
        """
        checks: list[tuple[str, Callable[[], MemberProbeResult]]] = []
        query_hosts = {query_host.host: query_host for query_host in self._prober.list_query_hosts()}
        for host in self._hosts:
            query_host = query_hosts.get(host.name)
            if (
                query_host is not None
                and query_host.access.can_open_pipe
                and query_host.access.openssl
                and self._targets
            ):
                checks.append((host.name, partial(self._check_ports_with_retry, query_host)))
            elif self._targets:
                self._probe = replace(
                    self._probe,
                    skipped_hosts=(*self._probe.skipped_hosts, (host.name, _explain_unusable_host(host))),
                )
        if self._own_host is not None:
            in_turn = partial(self._check_in_turn, self._own_host)
            checks.append((OWN_HOST_CHECK, partial(in_turn, ProbeKind.MEMBER, self._inspect_host)))
            if self._has_failed:
                checks.append((EVIDENCE_CHECK, partial(in_turn, ProbeKind.EVIDENCE, self._collect_evidence)))
            if self._should_inspect_api:
                checks.append(
                    (API_SERVER_CHECK, partial(in_turn, ProbeKind.API_SERVER, self._inspect_api_server))
                )
        if self._node:
            checks.append((MACHINE_CHECK, self._read_machine))
        if self._should_profile:
            checks.append((LOAD_CHECK, self._collect_profile))
        return checks

    def _check_in_turn(
        self, host: HostView, kind: ProbeKind, check: Callable[[HostView], MemberProbeResult]
    ) -> MemberProbeResult:
        """Run a check on the member's own host when no other is running there, and the inspection first."""
        # Turns would only add up the timeouts of a host that is off. The etcd pod has no crictl.
        if not self._is_host_alive or has_exec_prefix(self._cluster.get_read_layout(host.name).sudo):
            return check(host)
        if kind is not ProbeKind.MEMBER:
            with self._result_arrived:
                self._result_arrived.wait_for(
                    lambda: OWN_HOST_CHECK not in self._probe.pending, PROBE_TIMEOUT
                )
                if self._probe.own_host is None or time.monotonic() >= self._deadline:
                    return MemberProbeResult()
        queue = self._cluster.runner(host.name).probe_queue
        return queue.run(kind, partial(check, host), self._deadline - time.monotonic())

    def _finish_check(self, check_name: str, outcome: Finished[MemberProbeResult]) -> None:
        if isinstance(outcome, Failure):
            result = _make_failed_result(check_name, make_problem(outcome.error))
        else:
            result = outcome.value
        self._merge_result(result, check_name)

    def _merge_result(self, result: MemberProbeResult, finished_check: str = "") -> bool:
        """Merge a result into the probe. ``finished_check`` names the check that this result completes, if
        any.

        Return False if the probe has already finished.
        """
        with self._result_arrived:
            if self._is_finished:
                return False
            current = self._probe
            retried = {(attempt.host, attempt.port) for attempt in result.attempts}
            attempts = (
                *(attempt for attempt in current.attempts if (attempt.host, attempt.port) not in retried),
                *result.attempts,
            )
            self._probe = replace(
                current,
                attempts=tuple(sorted(attempts, key=lambda attempt: attempt.host)),
                own_host=result.own_host or current.own_host,
                machine=result.machine or current.machine,
                host_evidence=result.host_evidence or current.host_evidence,
                api_server=result.api_server or current.api_server,
                own_host_problem=result.own_host_problem or current.own_host_problem,
                skipped_hosts=current.skipped_hosts + result.skipped_hosts,
                pending=tuple(check_name for check_name in current.pending if check_name != finished_check),
            )
            self._result_arrived.notify_all()
            merged = self._probe
            if merged.pending:  # ``run`` reports the complete probe
                self._on_progress(merged)
            return True

    def _check_ports_with_retry(self, query_host: QueryHost) -> MemberProbeResult:
        """Try the member's ports, report the results, and try again if a port timed out.

        The retry waits longer if the port accepted the connection: a process may respond late, but the kernel
        of a running host does not.
        """
        if self._may_await_quorum:
            quick_result = self._check_ports(query_host, QUICK_PORT_TIMEOUT)
            if not _list_timeouts(quick_result) or self._is_silence_explained(quick_result):
                return quick_result
        first_result = self._check_ports(query_host, PORT_TIMEOUT)
        timed_out = _list_timeouts(first_result)
        if not timed_out or self._is_silence_explained(first_result) or not self._merge_result(first_result):
            return first_result
        was_connected = any(attempt.connected for attempt in timed_out)
        return self._check_ports(query_host, CONNECTED_PORT_TIMEOUT if was_connected else PORT_TIMEOUT)

    def _is_silence_explained(self, result: MemberProbeResult) -> bool:
        """An etcd that has not joined a quorum since its start answers its peers, but no client."""
        is_only_for_clients = all(a.port is Port.CLIENT and a.connected for a in _list_timeouts(result))
        if not (self._may_await_quorum and is_only_for_clients):
            return False
        with self._result_arrived:
            self._result_arrived.wait_for(
                lambda: OWN_HOST_CHECK not in self._probe.pending, QUICK_PORT_TIMEOUT
            )
            container = self._probe.own_host.latest_container if self._probe.own_host else None
        if container is None or not container.is_running:
            return False
        return container.find_signature("unjoined") is not None and not container.find_signature("serves")

    def _check_ports(self, query_host: QueryHost, seconds: int) -> MemberProbeResult:
        """Try the member's ports from one host, waiting up to ``seconds`` for each."""
        argv = build_connect_script(
            self._cluster.get_read_layout(query_host.host, etcd=True),
            query_host.access,
            self._targets,
            seconds,
        )
        completed = query_host.runner.run(argv, timeout=PROBE_TIMEOUT)
        if not completed.ok and not completed.stdout:
            raise make_script_error(query_host.host, completed.status, completed.stderr_text())
        target_by_port = {port: f"{address}:{number}" for port, address, number in self._targets}
        attempts: tuple[ConnectionAttempt, ...] = parse_connection_attempts(
            completed.stdout, query_host.host, target_by_port, seconds
        )
        return MemberProbeResult(attempts=attempts)

    def _inspect_host(self, host: HostView) -> MemberProbeResult:
        """Read the state of the member's own host. From inside the etcd pod, its containers come from the
        API.
        """
        layout = self._cluster.get_read_layout(host.name)
        started_at = self._clock()
        completed = self._cluster.runner(host.name).run(
            build_member_script(layout, HOST_COMMAND_TIMEOUT), timeout=PROBE_TIMEOUT
        )
        if not completed.ok and not completed.stdout:
            raise make_script_error(host.name, completed.status, completed.stderr_text())
        request_times = RequestTimes(started_at, self._clock())
        inspection: HostInspection = parse_member_probe(completed.stdout, host.name, layout, request_times)
        if has_exec_prefix(layout.sudo):
            inspection = replace(
                inspection,
                runtime_responded=True,
                has_host_access=False,
                containers=self._read_containers_from_api(host),
            )
        return MemberProbeResult(own_host=inspection)

    def _read_containers_from_api(self, host: HostView) -> tuple[ContainerInfo, ...]:
        """Return the state of etcd's containers from the API, for a host whose container runtime is
        inaccessible.
        """
        api = self._cluster.get_api_client()
        path = f"{PODS_PATH}/{format_pod_name(host.node or host.name)}"
        logs = []
        for query in pod_containers.build_log_queries():
            try:
                logs.append(api.get_text(f"{path}/log", query))
            except NotFound, UnexpectedOutput:  # no previous container, or its log is gone
                logs.append("")
        return pod_containers.parse_pod_containers(api.get(path), logs, self._clock())

    def _collect_evidence(self, host: HostView) -> MemberProbeResult:
        """Collect general evidence from the host or, without access to it, from the pod's status."""
        layout = self._cluster.get_read_layout(host.name)
        if has_exec_prefix(layout.sudo):
            return MemberProbeResult(host_evidence=self._read_evidence_from_api(host))
        completed = self._cluster.runner(host.name).run(
            build_failure_script(layout, EVIDENCE_QUERY_TIMEOUT), timeout=PROBE_TIMEOUT
        )
        return MemberProbeResult(host_evidence=parse_host_evidence(completed.stdout, host.name, layout))

    def _read_evidence_from_api(self, host: HostView) -> HostEvidence | None:
        if not self._node:  # the API is down
            return None
        api = self._cluster.get_api_client()
        path = f"{PODS_PATH}/{format_pod_name(host.node or host.name)}"
        containers = pod_containers.list_pod_containers(api.get(path))

        def read_log(name: str) -> str:
            query = (("container", name), ("tailLines", str(pod_containers.LAST_OUTPUT_LINES)))
            return api.get_text(f"{path}/log", query)

        started_names = [container.name for container in containers if container.created is not None]
        logs = call_for_each("reading a container's log", read_log, started_names, EVIDENCE_QUERY_TIMEOUT)
        last_lines = {
            name: pod_containers.parse_last_output(log.value)
            for name, log in logs.items()
            if isinstance(log, Value)
        }
        return HostEvidence(
            tuple(
                replace(container, last_lines=last_lines.get(container.name, ())) for container in containers
            )
        )

    def _inspect_api_server(self, host: HostView) -> MemberProbeResult:
        layout = self._cluster.get_read_layout(host.name)
        server = inspect_api_server(self._cluster.runner(host.name), layout, host.name, host.node)
        return MemberProbeResult(api_server=server)

    def _collect_profile(self) -> MemberProbeResult:
        self._prober.collect_profile()
        return MemberProbeResult()

    def _read_machine(self) -> MemberProbeResult:
        try:
            items = self._cluster.get_api_client().get_list(MACHINES_API_PATH, timeout=(1.5, 2.5))
        except NotFound:  # without a Machine API, the hosts are managed manually
            items = []
        return MemberProbeResult(machine=parse_machine_of_node(items, self._node))


def complete_probe(probe: MemberProbeResult, elapsed: float) -> MemberProbeResult:
    """End a probe after ``elapsed`` seconds, and record its outstanding checks as timed out."""
    timeout_problem = SourceFailure(Fault.SILENT, f"no response within {elapsed:.0f} s")
    # The remaining checks are named after hosts. A host counts as skipped if it delivered nothing.
    accounted_for = {OWN_HOST_CHECK, MACHINE_CHECK, LOAD_CHECK, EVIDENCE_CHECK, API_SERVER_CHECK}
    accounted_for.update(attempt.host for attempt in probe.attempts)
    timed_out_hosts = [(name, timeout_problem) for name in probe.pending if name not in accounted_for]
    return replace(
        probe,
        pending=(),
        unfinished=probe.pending,
        duration=elapsed,
        skipped_hosts=(*probe.skipped_hosts, *timed_out_hosts),
        own_host_problem=timeout_problem if OWN_HOST_CHECK in probe.pending else probe.own_host_problem,
    )


def make_unstarted_probe(started_at: float) -> MemberProbeResult:
    """Return a probe that has no results yet, so that its member does not count as checked."""
    return MemberProbeResult(started_at=started_at, pending=(OWN_HOST_CHECK,))


def _make_failed_result(check_name: str, problem: SourceFailure) -> MemberProbeResult:
    """Return the result of a check that failed. An unreachable API or host is reported by another."""
    if check_name in (MACHINE_CHECK, EVIDENCE_CHECK, API_SERVER_CHECK):
        return MemberProbeResult()
    if check_name == OWN_HOST_CHECK:
        return MemberProbeResult(own_host_problem=problem)
    return MemberProbeResult(skipped_hosts=((check_name, problem),))


def _list_timeouts(result: MemberProbeResult) -> list[ConnectionAttempt]:
    return [
        attempt for attempt in result.attempts if attempt.problem and attempt.problem.fault is Fault.SILENT
    ]


def _list_targets(member: Member) -> tuple[tuple[Port, str, int], ...]:
    """Return the address and number of the member's client port and peer port, from its first URLs."""
    targets = []
    for port, urls, default_port in (
        (Port.CLIENT, member.client_urls, 2379),
        (Port.PEER, member.peer_urls, 2380),
    ):
        parts = urlsplit(urls[0]) if urls else None
        if parts is not None and parts.hostname:
            targets.append((port, parts.hostname, parts.port or default_port))
    return tuple(targets)


def _explain_unusable_host(host: HostView) -> SourceFailure:
    """Return the reason why a host cannot try the member's ports."""
    if host.link.problem is not None:
        return host.link.problem
    if host.facts.problem is not None:
        return host.facts.problem
    missing = "; ".join(host.missing_tools) or "it has no openssl, or its access to etcd is still unknown"
    return SourceFailure(Fault.NO_TOOLS, missing)
