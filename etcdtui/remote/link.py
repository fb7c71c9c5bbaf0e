"""Measures the link to a host, for estimates and to decide whether compression saves time.

While one of our own transfers moves data, polls add ``Link.allowance`` to their timeouts and sample no
latency, so that a busy link does not make a member look slow.
"""

import math
import os
import re
import zlib
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from etcdtui.errors import ConnectionDropped, EtcdTuiError, TimedOut, UnexpectedOutput
from etcdtui.remote.runner import Runner, Stream
from etcdtui.runtime import THREADED_RUNTIME, Runtime
from etcdtui.shell import load_script

CODEC_BYTES_PER_SECOND = {"zstd": 130e6, "gzip": 35e6}  # at level 1 on one core, the preferred one first
MIN_CODEC_LEAD = 2.0  # a compressor that barely outruns the link is not worth the host's CPU
MAX_BYTES_PER_SECOND = 200e6  # disks and digests limit a faster link
ASSUMED_RATIO = 3.5  # within a factor of 2 of databases that compress 2 to 7 times
TRANSFER_ROUND_TRIPS = 15  # for the commands before and after the data
NEARBY_ROUND_TRIP_SECONDS = 0.002
FAR_ROUND_TRIP_SECONDS = 0.01  # from here on a probe takes seconds, and compression nearly always wins
BUSY_SECONDS = 3.0  # for which a transfer's last bytes may still delay others
BUSY_ALLOWANCE_SECONDS = 5.0  # added to the timeouts of polls, for the queue in a router
MAX_MEASUREMENT_AGE_SECONDS = 600.0
PROBE_SIZES = (4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20)
MIN_PROBE_SECONDS = 0.3
PROBE_TIMEOUT = 8.0
PROBE_ATTEMPTS = 2
MIN_COMPRESSED_BYTES = 256 << 10
MIN_PROBED_BYTES = 32 << 20  # a smaller transfer gains less than a probe costs
SAMPLE_BLOCK_BYTES = 128 << 10

_HEADER_PATTERN = re.compile(rb"(\w+) +(\d+) +(\d+)\n")


class Direction(Enum):
    DOWN = "down"
    UP = "up"


def find_link(runner: Runner) -> Link | None:
    """Return the link of a cluster's transport. A bare connection has none."""
    link = getattr(runner, "link", None)
    return link if isinstance(link, Link) else None


def estimate_download(runner: Runner, size: int, sample: str | Path = "") -> float | None:
    """Return the seconds that ``size`` plain bytes take, or None if the link cannot be measured. Blocks.

    ``sample`` is a file with such data: a string for one on the host, or a Path for a local one.
    """
    link = find_link(runner)
    return link.estimate_seconds(Direction.DOWN, size, sample) if link else None


def estimate_upload(runner: Runner, size: int, sample: str | Path = "") -> float | None:
    """Like ``estimate_download``, towards the host."""
    link = find_link(runner)
    return link.estimate_seconds(Direction.UP, size, sample) if link else None


def choose_codecs(runner: Runner, direction: Direction, size: int | None = None) -> tuple[str, ...]:
    """Return the compressors that would shorten a transfer, the best first. This may probe the link."""
    link = find_link(runner)
    return link.choose_codecs(direction, size) if link else ()


def record_traffic(runner: Runner) -> None:
    """Note that a transfer is filling the link."""
    if link := find_link(runner):
        link.record_traffic()


@dataclass(slots=True)
class LinkLoad:
    """Shared by the links to all hosts, because their bottleneck is usually at this end."""

    busy_until: float = -math.inf  # monotonic


class Link:
    """What is known of the link to one host. ``get_prefix`` returns the sudo or the pod for a probe."""

    def __init__(
        self,
        runner: Runner,
        get_prefix: Callable[[], Sequence[str]],
        runtime: Runtime = THREADED_RUNTIME,
        load: LinkLoad | None = None,
    ) -> None:
        self._runner, self._get_prefix, self._runtime = runner, get_prefix, runtime
        self._speeds: dict[Direction, tuple[float, float]] = {}  # bytes per second, and when measured
        self._ratios: dict[str, float] = {}  # by path on the host
        self._load = load or LinkLoad()
        self._host_codec = ""
        self._round_trip = math.inf  # the shortest, in seconds

    @property
    def allowance(self) -> float:
        """The seconds by which our own transfer may delay an answer, or 0 if none is moving data."""
        return BUSY_ALLOWANCE_SECONDS if self._runtime.monotonic() < self._load.busy_until else 0.0

    @property
    def _is_distant(self) -> bool:
        return NEARBY_ROUND_TRIP_SECONDS < self._round_trip < math.inf

    def record_traffic(self) -> None:
        self._load.busy_until = self._runtime.monotonic() + BUSY_SECONDS

    def record_round_trip(self, seconds: float) -> None:
        self._round_trip = min(self._round_trip, seconds)

    def estimate_seconds(self, direction: Direction, size: int, sample: str | Path) -> float | None:
        host_sample = sample if isinstance(sample, str) else ""
        if self._get_speed(direction) is None or host_sample not in self._ratios:
            self._probe(direction, host_sample)
        speed = self._get_speed(direction)
        if speed is None:
            return None
        if self._host_codec in self.choose_codecs(direction, size):
            ratio = self._ratios.get(sample) if isinstance(sample, str) else _sample_local_ratio(sample)
            speed = min(speed * (ratio or ASSUMED_RATIO), CODEC_BYTES_PER_SECOND[self._host_codec])
        return TRANSFER_ROUND_TRIPS * self._round_trip + size / speed

    def choose_codecs(self, direction: Direction, size: int | None) -> tuple[str, ...]:
        if size is not None and size < MIN_COMPRESSED_BYTES:
            return ()
        is_large = (size or 0) >= MIN_PROBED_BYTES
        is_in_doubt = self._is_distant and self._round_trip < FAR_ROUND_TRIP_SECONDS
        if is_large and is_in_doubt and self._get_speed(direction) is None:
            self._probe(direction, "")
        speed = self._get_speed(direction)
        if speed is None:
            return tuple(CODEC_BYTES_PER_SECOND) if self._is_distant else ()
        codecs = tuple(name for name, rate in CODEC_BYTES_PER_SECOND.items() if rate > MIN_CODEC_LEAD * speed)
        # A nearby host that seems a little slow is short of CPU, and a compressor would make that worse.
        return codecs if self._is_distant or (is_large and "gzip" in codecs) else ()

    def _get_speed(self, direction: Direction) -> float | None:
        speed, measured_at = self._speeds.get(direction, (None, 0.0))
        return speed if self._runtime.now() - measured_at < MAX_MEASUREMENT_AGE_SECONDS else None

    def _probe(self, direction: Direction, sample: str) -> None:
        """Measure what is missing. If every attempt fails, it stays unknown."""
        for _ in range(PROBE_ATTEMPTS):
            with suppress(EtcdTuiError):
                self._probe_once(direction, sample)
                return

    def _probe_once(self, direction: Direction, sample: str) -> None:
        arguments = ("etcdtui-measure-link", " ".join(CODEC_BYTES_PER_SECOND), sample)
        command = (*self._get_prefix(), "sh", "-c", load_script("transfer/probe"), *arguments)
        with closing(self._runner.stream(command, timeout=PROBE_TIMEOUT, bulk=True)) as stream:
            header = _HEADER_PATTERN.fullmatch(stream.receive(PROBE_TIMEOUT))
            if header is None:
                raise UnexpectedOutput("The probe did not start.")
            self._host_codec = header[1].decode()
            self._ratios[sample] = int(header[2]) / max(1, int(header[3]))
            if self._get_speed(direction) is None:
                self._speeds[direction] = self._measure_speed(stream, direction), self._runtime.now()

    def _measure_speed(self, stream: Stream, direction: Direction) -> float:
        """Move growing amounts, until one takes long enough to hide the latency and TCP's slow start."""
        round_trip = min(self._time_exchange(stream, 0, 1) for _ in range(2))
        self.record_round_trip(round_trip)
        for size in PROBE_SIZES:
            up, down = (size, 1) if direction is Direction.UP else (0, size)
            seconds = self._time_exchange(stream, up, down) - round_trip
            if seconds > max(MIN_PROBE_SECONDS, 4 * round_trip):
                # A single slow exchange may be a hiccup, or share the link with a poll.
                seconds = min(seconds, self._time_exchange(stream, up, down) - round_trip)
                if seconds > MIN_PROBE_SECONDS / 2:
                    break
        return size / max(seconds, size / MAX_BYTES_PER_SECOND)

    def _time_exchange(self, stream: Stream, up: int, down: int) -> float:
        request = b"%d %d\n" % (up, down) + os.urandom(up)  # random, because SSH or a VPN may compress
        started_at = self._runtime.monotonic()
        if self._is_distant:
            self.record_traffic()
        stream.send(request, PROBE_TIMEOUT)
        while down > 0:
            block = stream.receive(PROBE_TIMEOUT)
            if not block:
                raise ConnectionDropped("The probe ended early.")
            if self._runtime.monotonic() - started_at > PROBE_TIMEOUT:
                raise TimedOut("The probe took too long.")
            down -= len(block)
        return self._runtime.monotonic() - started_at


def _sample_local_ratio(path: Path) -> float | None:
    """Return how many times blocks from all over a file compress, or None if it cannot be read."""
    try:
        with path.open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            offsets = range(size // 16, size, max(SAMPLE_BLOCK_BYTES, size // 8))
            sample = b"".join(os.pread(file.fileno(), SAMPLE_BLOCK_BYTES, offset) for offset in offsets)
    except OSError:
        return None
    return len(sample) / len(zlib.compress(sample, 1))
