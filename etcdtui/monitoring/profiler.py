"""Profiles all members at once, each from its own host. Any part that fails is left out of the profile.

The parts record each measurement as they make it, so the profile has what was measured by its deadline.

From 10 writes per second, it watches all keys for at most 1.5 seconds, 300 writes or 8 MiB. The values pass
through memory, but only their size is kept. It reads at most 5,000 lines of etcd's log.
"""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import pairwise
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.etcd import gateway_api
from etcdtui.etcd.client_load import WATCH_ALL_REQUEST, sample_writes
from etcdtui.etcd.http1 import HttpRequest
from etcdtui.etcd.metrics import (
    Scrape,
    compute_disk_metrics,
    compute_lifetime_metrics,
    has_restarted,
    parse_scrape,
)
from etcdtui.model.cluster.measurements.harm import (
    assess_harm,
    has_slow_requests,
    is_fsync_elevated,
)
from etcdtui.model.cluster.measurements.latency import RTT_RECOMMENDED_SECONDS
from etcdtui.model.cluster.measurements.load import (
    FAST_LOOP_WRITES_PER_SECOND,
    has_heavy_writes,
    is_heavy_load,
)
from etcdtui.model.cluster.measurements.profile import (
    HostLoad,
    MemberProfile,
    PeerLink,
    Profile,
    WriteSample,
)
from etcdtui.model.cluster.measurements.slowness import may_be_running
from etcdtui.model.cluster.member_state import MemberHealth, build_member_rows
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.failures import SourceFailure
from etcdtui.monitoring.gateway_connection import open_gateway_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.logged_delays import get_clock_offset, has_recent_delays, read_slow_log
from etcdtui.monitoring.member_probe import ProbedCluster
from etcdtui.monitoring.problems import make_problem
from etcdtui.openshift.etcd_pod import has_exec_prefix
from etcdtui.openshift.host.host_load import build_load_script, parse_load
from etcdtui.openshift.host.host_output import make_script_error
from etcdtui.openshift.host.slow_log_script import SlowLog
from etcdtui.parallel import BackgroundCall, Failure, Outcome, Value
from etcdtui.remote.etcd_pipe import GatewayPipe

SLICE_SECONDS = 1.5  # between two scrapes of the metrics
# A profile takes the longer time if anything looks slow or busy, to tell a burst from lasting trouble.
SAMPLE_WINDOW_SECONDS, EXTENDED_WINDOW_SECONDS = 3.0, 6.0
MIN_HISTORY_SECONDS = 60.0  # So does one without this much history, as in a one-off command.
PROFILE_TIMEOUT = 8.0  # seconds; what has not been measured by then is left out
RESPONSE_TIMEOUT = 4  # seconds
CONTAINER_RUNTIME_TIMEOUT = 2  # seconds for each call
PING_INTERVAL, PEER_PING_INTERVAL = 0.1, 0.2  # seconds
WRITE_SAMPLE_SECONDS = 1.5
_PEER_PROBE_REQUEST = HttpRequest("GET", "/raft/probing")  # the same request that etcd's own probes send


class _Window:
    """The time during which all parts of a profile measure. Any part can extend it."""

    def __init__(self) -> None:
        self._started_at = time.monotonic()
        self._extended = threading.Event()

    def extend(self) -> None:
        self._extended.set()

    @property
    def seconds_left(self) -> float:
        seconds = EXTENDED_WINDOW_SECONDS if self._extended.is_set() else SAMPLE_WINDOW_SECONDS
        return self._started_at + seconds - time.monotonic()

    @property
    def is_open(self) -> bool:
        return self.seconds_left > 0


@dataclass(slots=True)
class _Recording:
    """What has been measured of one member so far. Each field is written by one thread."""

    row: MemberHealth
    query_host: QueryHost | None
    is_own_host: bool
    scrapes: list[tuple[float, Scrape]] = field(default_factory=list)  # with epoch seconds
    pings: list[float] = field(default_factory=list)
    # Pings right after a slow one. A process that keeps pausing is fast only then.
    follow_up_pings: list[float] = field(default_factory=list)
    host_loads: list[HostLoad] = field(default_factory=list)
    peer_pings: dict[int, list[float]] = field(default_factory=dict)  # by the member ID of the target
    log: SlowLog | None = None
    peer_urls: dict[int, str] = field(default_factory=dict)  # by member ID

    @property
    def fastest_ping(self) -> float:
        return min((*self.pings, *self.follow_up_pings), default=0.0)

    def compute_metrics(self) -> DiskMetrics | None:
        scrapes = list(self.scrapes)
        if len(scrapes) < 2 or has_restarted(scrapes[0][1], scrapes[-1][1]):
            return None
        intervals = tuple(
            (ended_at, compute_disk_metrics(before, after))
            for (_, before), (ended_at, after) in pairwise(scrapes)
        )
        return replace(compute_disk_metrics(scrapes[0][1], scrapes[-1][1]), intervals=intervals)


def take_profile(
    cluster: ProbedCluster, query_hosts: Sequence[QueryHost], clock: Callable[[], float]
) -> Profile:
    """Profile all members that may be running. Blocks for at most ``PROFILE_TIMEOUT``."""
    deadline = time.monotonic() + PROFILE_TIMEOUT

    def start_part(measure: Callable[..., object], *args: object) -> BackgroundCall[object]:
        return BackgroundCall("taking a profile", partial(measure, *args), deadline - time.monotonic())

    view, window = cluster.view(), _Window()
    has_history = view.now - view.started >= MIN_HISTORY_SECONDS
    if not has_history or any(harm.is_clear for harm in assess_harm(view).values()):
        window.extend()
    recordings = [
        _start_recording(row, query_hosts) for row in build_member_rows(view) if may_be_running(row)
    ]
    members_with_url = [recording.row.member for recording in recordings if recording.row.member.peer_urls]
    for recording in recordings:
        recording.peer_urls = {member.id: member.peer_urls[0] for member in members_with_url}
    member_calls = [
        (
            start_part(_measure_member, recording, window, clock),
            start_part(_measure_host, cluster, recording, window),
            start_part(_read_log, cluster, recording, window, clock),
        )
        for recording in recordings
    ]
    link_calls = [
        start_part(_measure_link, source, target.row, window)
        for source in recordings
        for target in recordings
        if source.is_own_host and target is not source and target.row.member.peer_urls
    ]
    write_sample = start_part(_sample_writes_if_busy, recordings, window).wait()
    outcomes = [[call.wait() for call in calls] for calls in member_calls]
    for call in link_calls:
        call.wait()
    members = tuple(
        _build_member_profile(recording, *parts)
        for recording, parts in zip(recordings, outcomes, strict=True)
    )
    links = tuple(link for recording in recordings for link in _build_links(recording))
    writes = write_sample.value if isinstance(write_sample, Value) else None
    return Profile(clock(), members, links, writes if isinstance(writes, WriteSample) else None)


def _start_recording(row: MemberHealth, query_hosts: Sequence[QueryHost]) -> _Recording:
    """Choose the host that queries the member: its own if possible, and otherwise any other."""
    pipe_hosts = [query_host for query_host in query_hosts if query_host.access.can_open_pipe]
    own_host = next((host for host in pipe_hosts if row.host and host.host == row.host.name), None)
    return _Recording(row, own_host or next(iter(pipe_hosts), None), is_own_host=own_host is not None)


def _build_member_profile(
    recording: _Recording,
    metrics_outcome: Outcome[object],
    host_outcome: Outcome[object],
    log_outcome: Outcome[object],
) -> MemberProfile:
    """Combine a member's measurements into its profile. The first missing part is recorded as the problem."""
    pings = list(recording.pings) if recording.is_own_host else []
    fastest_ping = recording.fastest_ping
    response_delays = tuple(ping - fastest_ping for ping in pings)
    metrics, log = recording.compute_metrics(), recording.log
    # A fault that comes and goes shows in the reading that caught it.
    host = max(recording.host_loads, key=_rate_contention, default=None)
    problem = None
    if metrics is None:
        problem = _explain_missing_part(metrics_outcome)
    elif host is None:
        problem = _explain_missing_part(host_outcome)
    elif log is None:
        problem = _explain_missing_part(log_outcome)
        message = f"Its log could not be read, so only the last seconds were checked. {problem.message}"
        problem = replace(problem, message=message)
    lifetime = None
    if recording.scrapes:
        scraped_at, first_scrape = recording.scrapes[0]
        lifetime = compute_lifetime_metrics(first_scrape, scraped_at + get_clock_offset(recording.row))
    return MemberProfile(
        recording.row.member.id,
        metrics,
        response_delay=sum(response_delays) / len(response_delays) if response_delays else None,
        host=host,
        slow_ranges=log.ranges if log else (),
        problem=problem,
        response_delays=response_delays,
        log_events=log.events if log else (),
        lifetime=lifetime,
        is_log_truncated=log is not None and log.is_truncated,
    )


def _rate_contention(load: HostLoad) -> float:
    cpu_contention = load.etcd.waiting + load.etcd.throttled if load.etcd else 0.0
    return cpu_contention + load.steal + (load.device.busy if load.device else 0.0)


def _build_links(recording: _Recording) -> Iterator[PeerLink]:
    """Yield the links from the member's host, without the round trip from this machine to that host.

    The fastest ping of the host's own member is little more than that, so it serves as the baseline.
    """
    if not recording.pings:
        return
    baseline = recording.fastest_ping
    for target_id, times in list(recording.peer_pings.items()):
        round_trips = tuple(max(0.0, seconds - baseline) for seconds in list(times))
        address = urlsplit(recording.peer_urls[target_id]).netloc
        kernel_times = [
            seconds
            for load in recording.host_loads
            for peer, seconds in load.kernel_round_trips
            if peer == address
        ]
        yield PeerLink(recording.row.member.id, target_id, round_trips, max(kernel_times, default=None))


def _explain_missing_part(outcome: Outcome[object]) -> SourceFailure:
    if isinstance(outcome, Failure):
        return make_problem(outcome.error)
    return make_problem(TimedOut(f"No response within {PROFILE_TIMEOUT:g} s."))


def _open_member_pipe(query_host: QueryHost | None, row: MemberHealth, *, bulk: bool = False) -> GatewayPipe:
    if query_host is None or row.endpoint is None:
        raise Unreachable(f"No host can query {row.member.label} for its metrics.")
    return open_gateway_pipe(query_host, row.endpoint.url, row.endpoint.port or None, bulk=bulk)


def _time_request(pipe: GatewayPipe, request: HttpRequest, times: list[float]) -> None:
    """Append the duration of the request to ``times``. One that times out is appended too, and raises."""
    try:
        times.append(next(pipe.send_requests([request], RESPONSE_TIMEOUT)).seconds)
    except TimedOut:
        times.append(RESPONSE_TIMEOUT)
        raise


def _measure_member(recording: _Recording, window: _Window, clock: Callable[[], float]) -> None:
    """Scrape the member's metrics at both ends of each slice, and ping it in between."""

    def scrape(pipe: GatewayPipe) -> Scrape:
        reply = next(pipe.send_requests([gateway_api.make_metrics_request()], RESPONSE_TIMEOUT))
        latest = parse_scrape(gateway_api.parse_metrics(reply.response), time.monotonic())
        recording.scrapes.append((clock(), latest))
        return latest

    with contextlib.closing(_open_member_pipe(recording.query_host, recording.row)) as pipe:
        before = scrape(pipe)
        while len(recording.scrapes) < 2 or window.seconds_left > SLICE_SECONDS / 3:
            while time.monotonic() - before.taken_at < SLICE_SECONDS:
                _time_request(pipe, gateway_api.make_ping_request(), recording.pings)
                if recording.pings[-1] > RTT_RECOMMENDED_SECONDS:
                    _time_request(pipe, gateway_api.make_ping_request(), recording.follow_up_pings)
                time.sleep(PING_INTERVAL)
            after = scrape(pipe)
            metrics = compute_disk_metrics(before, after)
            if is_fsync_elevated(metrics.fsync) or has_slow_requests(metrics) or is_heavy_load(metrics):
                window.extend()
            before = after


def _measure_link(source: _Recording, target: MemberHealth, window: _Window) -> None:
    """Time round trips to the target's peer port throughout, because a link may be slow only at times."""
    assert source.query_host is not None
    url, times = target.member.peer_urls[0], list[float]()
    with contextlib.closing(open_gateway_pipe(source.query_host, url, urlsplit(url).port or 2380)) as pipe:
        try:
            _time_request(pipe, _PEER_PROBE_REQUEST, [])  # includes the TLS handshake
        except Unreachable:
            source.peer_pings[target.member.id] = []
            raise
        while not times or window.is_open:
            try:
                _time_request(pipe, _PEER_PROBE_REQUEST, times)
            finally:
                source.peer_pings[target.member.id] = times
            if sum(seconds - min(times) > RTT_RECOMMENDED_SECONDS for seconds in times) >= 2:
                window.extend()
            # Right after a slow response, a process that keeps pausing is fast, and a slow link is not.
            if times[-1] - source.fastest_ping <= RTT_RECOMMENDED_SECONDS:
                time.sleep(PEER_PING_INTERVAL)


def _measure_host(cluster: ProbedCluster, recording: _Recording, window: _Window) -> None:
    """Measure the load on the member's host, and again if the window has been extended meanwhile."""
    host = recording.row.host
    if host is None:
        raise Unreachable(f"The host of {recording.row.member.label} is unknown.")
    layout = cluster.get_read_layout(host.name)
    peer_ports = sorted({urlsplit(url).port or 2380 for url in recording.peer_urls.values()})
    seconds = SAMPLE_WINDOW_SECONDS
    while seconds >= SLICE_SECONDS and len(recording.host_loads) < 2:
        script = build_load_script(layout, round(seconds, 1), CONTAINER_RUNTIME_TIMEOUT, peer_ports)
        completed = cluster.runner(host.name).run(script, timeout=PROFILE_TIMEOUT)
        if not completed.ok:
            raise make_script_error(host.name, completed.status, completed.stderr_text())
        load = parse_load(completed.stdout, host.name)
        if has_exec_prefix(layout.sudo):  # the script ran inside the etcd pod, which sees only itself
            load = replace(load, other_processes=())
        recording.host_loads.append(load)
        seconds = min(window.seconds_left, SAMPLE_WINDOW_SECONDS)


def _read_log(
    cluster: ProbedCluster, recording: _Recording, window: _Window, clock: Callable[[], float]
) -> None:
    recording.log = read_slow_log(cluster, recording.row, clock)
    if has_recent_delays(recording.log, clock()):
        window.extend()


def _sample_writes_if_busy(recordings: Sequence[_Recording], window: _Window) -> WriteSample | None:
    """Sample the writes once, as soon as the latest slice of any member shows that there are many."""
    seen_counts = [1] * len(recordings)
    while window.is_open:
        for index, recording in enumerate(recordings):
            scrapes = list(recording.scrapes)
            if len(scrapes) <= seen_counts[index]:
                continue
            seen_counts[index] = len(scrapes)
            metrics = compute_disk_metrics(scrapes[-2][1], scrapes[-1][1])
            if has_heavy_writes(metrics):
                if metrics.traffic.writes >= FAST_LOOP_WRITES_PER_SECOND:
                    window.extend()  # A loop is reported without delays, so it must be seen to last.
                return _watch_and_sample_writes(recording.query_host, recording.row)
        time.sleep(PING_INTERVAL)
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
