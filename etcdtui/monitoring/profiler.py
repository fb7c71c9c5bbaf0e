"""Profiles all members at once, each from its own host. Any part that fails is left out of the profile."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TypeVar
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.etcd import gateway_api
from etcdtui.etcd.client_load import WATCH_ALL_REQUEST, parse_slow_ranges, sample_writes
from etcdtui.etcd.http1 import HttpRequest
from etcdtui.etcd.metrics import Scrape, compute_disk_metrics, parse_scrape
from etcdtui.model.cluster.measurements.profile import (
    AuditSample,
    HostLoad,
    MemberProfile,
    PeerLink,
    Profile,
    SlowRange,
    WriteSample,
)
from etcdtui.model.cluster.measurements.slowness import (
    LOOP_WRITES_PER_SECOND,
    RESPONSIVE_PROCESS_SECONDS,
    has_heavy_writes,
    may_be_running,
)
from etcdtui.model.cluster.member_state import MemberHealth, build_member_rows
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.problems import Problem
from etcdtui.monitoring.gateway_connection import open_gateway_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.member_probe import ProbedCluster
from etcdtui.monitoring.problems import make_problem
from etcdtui.openshift import pod_containers
from etcdtui.openshift.api_objects import PODS_PATH
from etcdtui.openshift.etcd_pod import format_pod_name, has_exec_prefix
from etcdtui.openshift.host import audit_log
from etcdtui.openshift.host.host_load import build_load_script, parse_load
from etcdtui.openshift.host.host_output import make_script_error
from etcdtui.parallel import BackgroundCall, Failure, Outcome, Timeout, Value, call_for_each
from etcdtui.remote.etcd_pipe import GatewayPipe

SAMPLE_WINDOW_SECONDS = 3.0  # between the two readings of each counter
PROFILE_TIMEOUT = 8.0  # seconds; a part that takes longer is left out
RESPONSE_TIMEOUT = 4  # seconds
CONTAINER_RUNTIME_TIMEOUT = 2  # seconds for each call
PING_INTERVAL = 0.1  # seconds
MAX_PEER_PINGS = 12
WRITE_SAMPLE_SECONDS = 1.5
AUDIT_READ_TIMEOUT = 30.0  # seconds
_PEER_PROBE_REQUEST = HttpRequest("GET", "/raft/probing")  # the same request that etcd's own probes send

_T = TypeVar("_T")
_MetricsAndPings = tuple[DiskMetrics, tuple[float, ...]]
_LoadAndSlowRanges = tuple[HostLoad, tuple[SlowRange, ...]]


def take_profile(
    cluster: ProbedCluster, query_hosts: Sequence[QueryHost], clock: Callable[[], float]
) -> Profile:
    """Profile all members that may be running. Blocks for at most ``PROFILE_TIMEOUT`` plus
    ``WRITE_SAMPLE_SECONDS``.
    """
    rows = [row for row in build_member_rows(cluster.view()) if may_be_running(row)]
    pipe_hosts = {
        query_host.host: query_host for query_host in query_hosts if query_host.access.can_open_pipe
    }
    own_hosts = {
        row.member.id: pipe_hosts[row.host.name] for row in rows if row.host and row.host.name in pipe_hosts
    }
    # Each member is queried from its own host if possible, and otherwise from any other.
    any_pipe_host = next(iter(pipe_hosts.values()), None)
    query_host_by_member = {row.member.id: own_hosts.get(row.member.id, any_pipe_host) for row in rows}
    metrics_calls = [
        _start_part(partial(_measure_member, query_host_by_member[row.member.id], row)) for row in rows
    ]
    load_calls = [_start_part(partial(_read_host_load, cluster, row, clock)) for row in rows]
    round_trip_calls = {
        (row.member.id, other.member.id): _start_part(
            partial(_measure_peer_round_trip, own_hosts[row.member.id], other)
        )
        for row in rows
        for other in rows
        if row.member.id in own_hosts and other is not row
    }
    early_sample = _start_part(partial(_sample_writes_if_busy, cluster, query_host_by_member)).wait()
    all_metrics = [call.wait() for call in metrics_calls]
    loads = [call.wait() for call in load_calls]
    round_trips = {member_ids: call.wait() for member_ids, call in round_trip_calls.items()}
    pings: dict[int, tuple[float, ...]] = {}  # only for members that were pinged from their own host
    for row, outcome in zip(rows, all_metrics, strict=True):
        if row.member.id in own_hosts and isinstance(outcome, Value):
            _, member_pings = outcome.value
            pings[row.member.id] = member_pings
    members = [
        _build_member_profile(row, metrics, load, pings.get(row.member.id, ()))
        for row, metrics, load in zip(rows, all_metrics, loads, strict=True)
    ]
    # Every ping includes the round trip from this machine to the host. The fastest ping of the host's own
    # member is little more than that, so it serves as the baseline.
    baselines = {member_id: min(times) for member_id, times in pings.items() if times}
    links = [
        PeerLink(source, target, max(0.0, round_trip.value - baselines[source]))
        for (source, target), round_trip in round_trips.items()
        if source in baselines and isinstance(round_trip, Value)
    ]
    busy_rows = [
        row
        for row, member in zip(rows, members, strict=True)
        if member.metrics and has_heavy_writes(member.metrics)
    ]
    writes = early_sample.value if isinstance(early_sample, Value) else None
    if busy_rows and writes is None:
        # The metrics show heavy writes that the early sample missed, so sample them now.
        busy_row = busy_rows[0]
        sample_late = partial(_watch_and_sample_writes, query_host_by_member[busy_row.member.id], busy_row)
        late_sample = BackgroundCall("sampling the writes", sample_late).wait()
        writes = late_sample.value if isinstance(late_sample, Value) else None
    return Profile(clock(), tuple(members), tuple(links), writes)


def read_audit(cluster: ProbedCluster, clock: Callable[[], float]) -> AuditSample:
    """Read the audit logs of all hosts. Blocks for at most ``AUDIT_READ_TIMEOUT`` seconds."""

    def read_host_log(host: str) -> bytes:
        layout = cluster.get_read_layout(host)
        if has_exec_prefix(layout.sudo):
            raise Unreachable(f"The audit log of {host} can be read only over SSH.")
        completed = cluster.runner(host).run(audit_log.build_audit_script(layout), timeout=AUDIT_READ_TIMEOUT)
        if completed.status == audit_log.MISSING_LOG_EXIT_CODE:
            raise Unreachable(f"{host} has no {audit_log.AUDIT_LOG_PATH}.")
        if not completed.ok:
            raise make_script_error(host, completed.status, completed.stderr_text())
        return completed.stdout

    host_names = [host.name for host in cluster.view().hosts]
    outcomes = call_for_each("reading an audit log", read_host_log, host_names).values()
    outputs = [outcome.value for outcome in outcomes if isinstance(outcome, Value)]
    read_errors = tuple(outcome.error.message for outcome in outcomes if isinstance(outcome, Failure))
    return audit_log.parse_audit(outputs, clock(), read_errors)


def _start_part(measure: Callable[[], _T]) -> BackgroundCall[_T]:
    return BackgroundCall("taking a profile", measure, PROFILE_TIMEOUT)


def _build_member_profile(
    row: MemberHealth,
    metrics: Outcome[_MetricsAndPings],
    load: Outcome[_LoadAndSlowRanges],
    pings: Sequence[float],
) -> MemberProfile:
    """Combine a member's measurements into its profile. A missing part is recorded as the problem."""
    response_delay = sum(pings) / len(pings) - min(pings) if pings else None  # the mean minus the fastest
    member_profile = MemberProfile(row.member.id, response_delay=response_delay)
    if isinstance(load, Value):
        host, ranges = load.value
        member_profile = replace(member_profile, host=host, slow_ranges=ranges)
    else:
        member_profile = replace(member_profile, problem=_explain_missing_part(load))
    if isinstance(metrics, Value):
        disk_metrics, _ = metrics.value
        return replace(member_profile, metrics=disk_metrics)
    return replace(member_profile, problem=_explain_missing_part(metrics))


def _explain_missing_part(outcome: Failure | Timeout) -> Problem:
    if isinstance(outcome, Failure):
        return make_problem(outcome.error)
    return make_problem(TimedOut(f"No response within {PROFILE_TIMEOUT:g} s."))


def _open_member_pipe(query_host: QueryHost | None, row: MemberHealth, *, bulk: bool = False) -> GatewayPipe:
    if query_host is None or row.endpoint is None:
        raise Unreachable(f"No host can query {row.member.label} for its metrics.")
    return open_gateway_pipe(query_host, row.endpoint.url, row.endpoint.port or None, bulk=bulk)


def _time_request(pipe: GatewayPipe, request: HttpRequest) -> float:
    return next(pipe.send_requests([request], RESPONSE_TIMEOUT)).seconds


def _scrape_metrics(pipe: GatewayPipe) -> Scrape:
    reply = next(pipe.send_requests([gateway_api.make_metrics_request()], RESPONSE_TIMEOUT))
    return parse_scrape(gateway_api.parse_metrics(reply.response), time.monotonic())


def _measure_member(query_host: QueryHost | None, row: MemberHealth) -> _MetricsAndPings:
    """Scrape the member's metrics at both ends of the sample window, and ping it in between."""
    with contextlib.closing(_open_member_pipe(query_host, row)) as pipe:
        first_scrape = _scrape_metrics(pipe)
        pings = []
        while time.monotonic() - first_scrape.taken_at < SAMPLE_WINDOW_SECONDS:
            pings.append(_time_request(pipe, gateway_api.make_ping_request()))
            time.sleep(PING_INTERVAL)
        return compute_disk_metrics(first_scrape, _scrape_metrics(pipe)), tuple(pings)


def _measure_peer_round_trip(query_host: QueryHost, row: MemberHealth) -> float:
    """Return the fastest of several round trips to the member's peer port.

    A busy process delays only some of them, whereas a slow network delays all.
    """
    url = row.member.peer_urls[0]
    with contextlib.closing(open_gateway_pipe(query_host, url, urlsplit(url).port or 2380)) as pipe:
        _time_request(pipe, _PEER_PROBE_REQUEST)  # includes the TLS handshake
        times = [_time_request(pipe, _PEER_PROBE_REQUEST)]
        # Stop early once one round trip is fast, or half of the sample window is used up.
        while (
            len(times) < MAX_PEER_PINGS
            and min(times) > RESPONSIVE_PROCESS_SECONDS / 2
            and sum(times) < SAMPLE_WINDOW_SECONDS / 2
        ):
            times.append(_time_request(pipe, _PEER_PROBE_REQUEST))
        return min(times)


def _read_host_load(
    cluster: ProbedCluster, row: MemberHealth, clock: Callable[[], float]
) -> _LoadAndSlowRanges:
    """Measure the load on the member's host, and read the slow reads from etcd's log."""
    if row.host is None:
        raise Unreachable(f"The host of {row.member.label} is not known.")
    name = row.host.name
    layout = cluster.get_read_layout(name)
    completed = cluster.runner(name).run(
        build_load_script(layout, SAMPLE_WINDOW_SECONDS, CONTAINER_RUNTIME_TIMEOUT), timeout=PROFILE_TIMEOUT
    )
    if not completed.ok:
        raise make_script_error(name, completed.status, completed.stderr_text())
    load, ranges = parse_load(completed.stdout, name)
    if has_exec_prefix(layout.sudo):  # the script ran inside the etcd pod
        load = replace(load, other_processes=())  # a container sees only its own processes
        with contextlib.suppress(EtcdTuiError):
            path = f"{PODS_PATH}/{format_pod_name(row.host.node or name)}/log"
            current_log_query = pod_containers.build_log_queries()[0]
            log_text = cluster.get_api_client().get_text(path, current_log_query)
            ranges = parse_slow_ranges(log_text.split("\n"), clock())
    return load, ranges


def _sample_writes_if_busy(
    cluster: ProbedCluster, query_host_by_member: Mapping[int, QueryHost | None]
) -> WriteSample | None:
    """Sample the writes during the profile's window if the revision is rising fast.

    The revision reveals heavy writing sooner than the metrics do.
    """
    initial_revisions = {
        row.member.id: row.status.revision for row in build_member_rows(cluster.view()) if row.status
    }
    time.sleep(SAMPLE_WINDOW_SECONDS - WRITE_SAMPLE_SECONDS)
    for row in build_member_rows(cluster.view()):
        if row.status is None:
            continue
        new_revisions = row.status.revision - initial_revisions.get(row.member.id, row.status.revision)
        # Statuses arrive every second, so these two are up to two seconds apart.
        if new_revisions >= 2 * LOOP_WRITES_PER_SECOND:
            return _watch_and_sample_writes(query_host_by_member.get(row.member.id), row)
    return None


def _watch_and_sample_writes(query_host: QueryHost | None, row: MemberHealth) -> WriteSample | None:
    """Watch all keys for ``WRITE_SAMPLE_SECONDS`` and summarize the writes. Return None on any error."""

    def download(pipe: GatewayPipe) -> Iterator[bytes]:
        deadline = time.monotonic() + WRITE_SAMPLE_SECONDS
        with contextlib.suppress(TimedOut):
            for part in pipe.stream_response(WATCH_ALL_REQUEST, WRITE_SAMPLE_SECONDS):
                yield part.body
                if time.monotonic() > deadline:
                    return

    with (
        contextlib.suppress(EtcdTuiError),
        contextlib.closing(_open_member_pipe(query_host, row, bulk=True)) as pipe,
    ):
        return sample_writes(download(pipe))
    return None
