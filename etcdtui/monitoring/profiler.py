"""Profiles all members at once, each from its own host. Any part that fails is left out of the profile."""

from __future__ import annotations

import contextlib
import logging
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, wait
from dataclasses import replace
from functools import partial
from typing import Any, TypeVar
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.etcd import gateway_api
from etcdtui.etcd.client_load import WATCH_ALL, parse_slow_ranges, sample_writes
from etcdtui.etcd.http1 import Request
from etcdtui.etcd.metrics import Scrape, between, scrape
from etcdtui.model.cluster.measurements.profile import (
    Audit,
    HostLoad,
    Link,
    MemberProfile,
    Profile,
    SlowRange,
    WriteSample,
)
from etcdtui.model.cluster.measurements.slowness import LOOP, PROMPT, may_run, writes_much
from etcdtui.model.cluster.member_state import MemberHealth, member_rows
from etcdtui.model.members import DiskMetrics
from etcdtui.monitoring.gateway_connection import open_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.member_probe import ProbedCluster
from etcdtui.monitoring.problems import problem_of
from etcdtui.openshift import pod_containers
from etcdtui.openshift.api_objects import PODS
from etcdtui.openshift.etcd_pod import is_exec, pod_on
from etcdtui.openshift.host import audit_log
from etcdtui.openshift.host.host_load import build_load_script, parse_load
from etcdtui.openshift.host.host_output import script_failed
from etcdtui.remote.etcd_pipe import GatewayPipe

WINDOW = 3.0  # between the two readings of each counter
LONGEST = 8.0  # seconds; a part that takes longer is left out
PATIENCE = 4  # seconds
RUNTIME = 2  # seconds for each call
PAUSE = 0.1  # seconds
PEER_PINGS = 12
WATCH = 1.5
AUDIT = 30.0  # seconds
_PEER_PAGE = Request("GET", "/raft/probing")  # the same request that etcd's own probes send

log = logging.getLogger(__name__)

_T = TypeVar("_T")
_Measured = tuple[DiskMetrics, tuple[float, ...]]
_Loaded = tuple[HostLoad, tuple[SlowRange, ...]]


def take_profile(
    cluster: ProbedCluster, query_hosts: Sequence[QueryHost], clock: Callable[[], float]
) -> Profile:
    """Profile all members that may be running. Blocks for at most ``PROFILE_TIMEOUT`` plus
    ``WRITE_SAMPLE_SECONDS``.
    """
    rows = [row for row in member_rows(cluster.view()) if may_run(row)]
    pipes = {query_host.host: query_host for query_host in query_hosts if query_host.access.can_pipe}
    own = {row.member.id: pipes[row.host.name] for row in rows if row.host and row.host.name in pipes}
    through = {row.member.id: own.get(row.member.id) or next(iter(pipes.values()), None) for row in rows}
    measured = [_start(partial(_measure_member, through[row.member.id], row)) for row in rows]
    loaded = [_start(partial(_read_load, cluster, row, clock)) for row in rows]
    trips = {
        (row.member.id, other.member.id): _start(partial(_ping_peer, own[row.member.id], other))
        for row in rows
        for other in rows
        if row.member.id in own and other is not row
    }
    early = _start(partial(_watch_if_busy, cluster, through))
    parts: list[Future[Any]] = [*measured, *loaded, *trips.values(), early]
    wait(parts, LONGEST)
    pings = {
        row.member.id: done.result()[1]
        for row, done in zip(rows, measured, strict=True)
        if row.member.id in own and _has_result(done)
    }
    members = [
        _join(row, metrics_future, load, pings.get(row.member.id, ()))
        for row, metrics_future, load in zip(rows, measured, loaded, strict=True)
    ]
    # Every ping includes the round trip from this machine to the host. The fastest ping of the host's own
    # member is little more than that, so it serves as the baseline.
    ways = {member_id: min(times) for member_id, times in pings.items() if times}
    links = [
        Link(source, target, max(0.0, trip.result() - ways[source]))
        for (source, target), trip in trips.items()
        if source in ways and _has_result(trip)
    ]
    busy = [
        row
        for row, member in zip(rows, members, strict=True)
        if member.metrics and writes_much(member.metrics)
    ]
    writes = early.result() if _has_result(early) else None
    if busy and writes is None:
        late = _start(partial(_watch_writes, through[busy[0].member.id], busy[0]))
        writes = None if late.exception() else late.result()
    return Profile(clock(), tuple(members), tuple(links), writes)


def read_audit(cluster: ProbedCluster, clock: Callable[[], float]) -> Audit:
    """Read the audit logs of all hosts. Blocks for at most ``AUDIT_READ_TIMEOUT`` seconds."""

    def read(host: str) -> bytes:
        layout = cluster.looking_layout(host)
        if is_exec(layout.sudo):
            raise Unreachable(f"The audit log of {host} can be read only over SSH.")
        done = cluster.runner(host).run(audit_log.build_audit_script(layout), timeout=AUDIT)
        if done.status == audit_log.MISSING:
            raise Unreachable(f"{host} has no {audit_log.PATH}.")
        if not done.ok:
            raise script_failed(host, done.status, done.err())
        return done.stdout

    outputs, unread = [], []
    for future in [_start(partial(read, host.name)) for host in cluster.view().hosts]:
        try:
            outputs.append(future.result())
        except Exception as error:
            unread.append(_explain_error(error).message)
    return audit_log.parse_audit(outputs, clock(), tuple(unread))


def _start(work: Callable[[], _T]) -> Future[_T]:
    """Run ``work`` in a daemon thread, because an executor's threads would delay the program's exit."""
    future: Future[_T] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:
            if not isinstance(error, EtcdTuiError):
                log.exception("a part of the profile failed")
            future.set_exception(error)

    threading.Thread(target=run, name="profile", daemon=True).start()
    return future


def _has_result(future: Future[Any]) -> bool:
    return future.done() and future.exception() is None


def _join(
    row: MemberHealth, measured: Future[_Measured], loaded: Future[_Loaded], pings: Sequence[float]
) -> MemberProfile:
    response_delay = sum(pings) / len(pings) - min(pings) if pings else None
    found = MemberProfile(row.member.id, lateness=response_delay)
    try:
        host, ranges = loaded.result(0)
        found = replace(found, host=host, ranges=ranges)
    except Exception as error:
        found = _note_problem(found, error)
    try:
        found = replace(found, metrics=measured.result(0)[0])
    except Exception as error:
        found = _note_problem(found, error)
    return found


def _note_problem(found: MemberProfile, error: Exception) -> MemberProfile:
    return replace(found, problem=problem_of(_explain_error(error)))


def _explain_error(error: Exception) -> EtcdTuiError:
    if isinstance(error, EtcdTuiError):
        return error
    if isinstance(error, TimeoutError):
        return TimedOut(f"No response within {LONGEST:g} s.")
    return EtcdTuiError(
        f"etcdtui failed to read this: {type(error).__name__}.", "To log the details, add --log-file PATH."
    )


def _open(query_host: QueryHost | None, row: MemberHealth, *, bulk: bool = False) -> GatewayPipe:
    if query_host is None or row.endpoint is None:
        raise Unreachable(f"No host can query {row.member.label} for its metrics.")
    return open_pipe(query_host, row.endpoint.url, row.endpoint.port or None, bulk=bulk)


def _ping(pipe: GatewayPipe, request: Request) -> float:
    return next(pipe.ask([request], PATIENCE)).seconds


def _scrape(pipe: GatewayPipe) -> Scrape:
    answer = next(pipe.ask([gateway_api.metrics()], PATIENCE))
    return scrape(gateway_api.parse_metrics(answer.response), time.monotonic())


def _measure_member(query_host: QueryHost | None, row: MemberHealth) -> _Measured:
    with contextlib.closing(_open(query_host, row)) as pipe:
        before, pings = _scrape(pipe), []
        while time.monotonic() - before.taken < WINDOW:
            pings.append(_ping(pipe, gateway_api.unknown_page()))
            time.sleep(PAUSE)
        return between(before, _scrape(pipe)), tuple(pings)


def _ping_peer(query_host: QueryHost, row: MemberHealth) -> float:
    """Return the fastest of several round trips to the member's peer port.

    A busy process delays only some of them, whereas a slow network delays all.
    """
    url = row.member.peer_urls[0]
    with contextlib.closing(open_pipe(query_host, url, urlsplit(url).port or 2380)) as pipe:
        _ping(pipe, _PEER_PAGE)  # includes the TLS handshake
        times = [_ping(pipe, _PEER_PAGE)]
        while len(times) < PEER_PINGS and min(times) > PROMPT / 2 and sum(times) < WINDOW / 2:
            times.append(_ping(pipe, _PEER_PAGE))
        return min(times)


def _read_load(cluster: ProbedCluster, row: MemberHealth, clock: Callable[[], float]) -> _Loaded:
    if row.host is None:
        raise Unreachable(f"The host of {row.member.label} is not known.")
    name, layout = row.host.name, cluster.looking_layout(row.host.name)
    done = cluster.runner(name).run(build_load_script(layout, WINDOW, RUNTIME), timeout=LONGEST)
    if not done.ok:
        raise script_failed(name, done.status, done.err())
    load, ranges = parse_load(done.stdout, name)
    if is_exec(layout.sudo):
        load = replace(load, others=())  # a container sees only its own processes
        with contextlib.suppress(EtcdTuiError):
            path = f"{PODS}/{pod_on(row.host.node or name)}/log"
            ranges = parse_slow_ranges(
                cluster.objects().text(path, pod_containers.queries()[0]).split("\n"), clock()
            )
    return load, ranges


def _watch_if_busy(cluster: ProbedCluster, through: Mapping[int, QueryHost | None]) -> WriteSample | None:
    """Sample the writes during the profile's window if the revision is rising fast.

    The revision reveals heavy writing sooner than the metrics do.
    """
    before = {row.member.id: row.status.revision for row in member_rows(cluster.view()) if row.status}
    time.sleep(WINDOW - WATCH)
    for row in member_rows(cluster.view()):
        grown = row.status.revision - before.get(row.member.id, row.status.revision) if row.status else 0
        # Statuses arrive every second, so these two are up to two seconds apart.
        if grown >= 2 * LOOP:
            return _watch_writes(through.get(row.member.id), row)
    return None


def _watch_writes(query_host: QueryHost | None, row: MemberHealth) -> WriteSample | None:
    def download(pipe: GatewayPipe) -> Iterator[bytes]:
        end = time.monotonic() + WATCH
        with contextlib.suppress(TimedOut):
            for part in pipe.download(WATCH_ALL, WATCH):
                yield part.body
                if time.monotonic() > end:
                    return

    with contextlib.suppress(EtcdTuiError), contextlib.closing(_open(query_host, row, bulk=True)) as pipe:
        return sample_writes(download(pipe))
    return None
