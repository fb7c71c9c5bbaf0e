"""Download of a backup from its host: the product, ``scp`` and paramiko's ``sftp.get`` alternate.

All three log in to the same OpenSSH server on the loopback with its default settings and their own choice
of cipher, and write to the same directory. Every time includes connecting. The product hashes the data,
compares the digest in the snapshot, checks the length and syncs; the others do none of that. The host's
part of the work uses the same cores.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from time import perf_counter
from typing import TypeVar

from tests.bench.delay_proxy import run_delay_proxy
from tests.bench.launch import compare_memory
from tests.bench.report import Result, describe_load
from tests.live.ssh_servers import SSHD, Sshd, get_user_name, stop_on_exit

SNAPSHOT_BYTES = (1 << 30) + (5 << 20)  # bytes before the digest; paramiko would renew its keys twice
MIN_SCP_RATIO, MIN_SFTP_RATIO, MAX_MEMORY_RATIO = 0.9, 2.5, 4.5
MIN_HASHED_RATIO, MIN_DISTANT_RATIO = 0.8, 2.0  # of scp: if the host must hash too, and over a network
ROUND_TRIP_SECONDS = 0.02
T = TypeVar("T")
SCRIPT_TIMEOUT = 90.0  # seconds; paramiko's get can hang if a key renewal coincides with the end
GOAL = f"≥ {MIN_SCP_RATIO} × scp, ≥ {MIN_SFTP_RATIO} × sftp.get"

# Process that only downloads; prints seconds, peak memory in MB, and a profile.
_FETCH_SCRIPT = """
import cProfile, contextlib, io, pstats, sys, time
from pathlib import Path
from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.remote.ssh.ssh_runner import SshRunner
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.host_download import HostFileSpec, download_from_host
port, user, identity, known_hosts, source, target, size, profile = sys.argv[1:]
options = SshOptions(identity=identity, known_hosts=known_hosts, config="none")
runner = SshRunner(resolve_target(ConfiguredHost("host", "127.0.0.1", int(port), user), options))
watch = cProfile.Profile() if profile else contextlib.nullcontext()
start = time.perf_counter()
with watch:
    (fetched,) = download_from_host(runner, [HostFileSpec(source, int(size))], Path(target).parent)
spent = time.perf_counter() - start
runner.close()
assert fetched.size == int(size)
# getrusage would include the peak memory of the parent.
peak = int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024
print(spent, peak)
if profile:
    text = io.StringIO()
    pstats.Stats(watch, stream=text).sort_stats("tottime").print_stats(8)
    print(text.getvalue().partition("percall filename")[2].partition("\\n")[2])
"""

_SFTP_GET_SCRIPT = """
import sys, time
import paramiko
port, user, identity, source, target = sys.argv[1:]
start = time.perf_counter()
transport = paramiko.Transport(("127.0.0.1", int(port)))
transport.connect(username=user, pkey=paramiko.PKey.from_path(identity))
paramiko.SFTPClient.from_transport(transport).get(source, target)
print(time.perf_counter() - start)
transport.close()
"""


@dataclass(slots=True)
class _Downloaders:
    """The download methods. Each copies ``source`` from the server to a file in ``target_directory``."""

    server: Sshd
    source: Path
    target_directory: Path
    proxy_port: int = 0  # 0 to connect directly
    peaks: list[float] = field(default_factory=list)
    profile: str = ""

    @property
    def port(self) -> str:
        return str(self.proxy_port or self.server.port)

    def time_fetch_without_digest(self) -> float:
        """A file without its own digest, which the host has to hash at the same time."""
        return self._fetch(self.source.with_suffix(".gz"))

    def time_scp(self) -> float:
        return self._scp(synced=False)

    def time_scp_with_sync(self) -> float:
        return self._scp(synced=True)

    def _scp(self, *, synced: bool) -> float:
        known = ("-o", f"UserKnownHostsFile={self.server.known}", "-o", "IdentitiesOnly=yes")
        login = ("-F", "none", "-i", str(self.server.user_key), "-P", self.port)
        target = self._prepare_target()
        start = perf_counter()
        args = ("scp", "-q", *login, *known, f"{get_user_name()}@127.0.0.1:{self.source}", str(target))
        subprocess.run(args, check=True, stdin=subprocess.DEVNULL)
        if synced:
            with target.open("rb") as file:
                os.fsync(file.fileno())
        return perf_counter() - start

    def time_sftp_get(self) -> float:
        args = (self.port, get_user_name(), str(self.server.user_key))
        try:
            result = run_python(_SFTP_GET_SCRIPT, *args, str(self.source), str(self._prepare_target()))
        except subprocess.TimeoutExpired:
            return float("inf")
        return float(result)

    def time_fetch(self) -> float:
        return self._fetch(self.source)

    def _fetch(self, source: Path, profile: str = "") -> float:
        args = (self.port, get_user_name(), str(self.server.user_key), str(self.server.known))
        target = self._prepare_target().with_name(source.name)
        output = run_python(
            _FETCH_SCRIPT, *args, str(source), str(target), str(source.stat().st_size), profile
        )
        first, _, self.profile = output.partition("\n")
        seconds, peak = map(float, first.split())
        self.peaks.append(peak)
        return seconds

    def profile_fetch(self) -> list[str]:
        self._fetch(self.source, profile="yes")
        return [line for line in self.profile.splitlines() if line.strip()]

    def _prepare_target(self) -> Path:
        shutil.rmtree(self.target_directory, ignore_errors=True)
        self.target_directory.mkdir(mode=0o700)
        return self.target_directory / "snapshot.db"


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Goals 8 and 9. Files are in memory if possible, so that no disk is measured."""
    if not SSHD or not shutil.which("scp"):
        yield Result("8 download of a backup", "not measured: no sshd or no scp here", GOAL, None)
        return
    memory = Path("/dev/shm")
    parent = memory if memory.is_dir() and shutil.disk_usage(memory).free > 3 * SNAPSHOT_BYTES else directory
    with (
        stop_on_exit(Sshd(directory / "sshd", "Subsystem sftp internal-sftp")) as server,
        tempfile.TemporaryDirectory(prefix="etcdtui-bench-", dir=parent) as name,
    ):
        source = Path(name) / "source.db"
        write_random_snapshot(source, SNAPSHOT_BYTES >> 3 if quick else SNAPSHOT_BYTES)
        source.with_suffix(".gz").hardlink_to(source)
        yield from _compare_in_memory(_Downloaders(server, source, Path(name) / "here"), 2 if quick else 5)
        yield from _compare_on_disk(_Downloaders(server, source, directory / "here"), 1 if quick else 3)
        with run_delay_proxy(server.port, ROUND_TRIP_SECONDS / 2) as port:
            known_hosts = server.known.read_text()
            server.known.write_text(known_hosts.replace(f"]:{server.port} ", f"]:{port} "))
            distant = _Downloaders(server, source, Path(name) / "here", port)
            yield _compare_with_latency(distant, 1 if quick else 3)


def _compare_in_memory(downloaders: _Downloaders, rounds: int) -> Iterator[Result]:
    size = downloaders.source.stat().st_size
    scp, ours, get, unsealed = run_alternately(
        rounds,
        downloaders.time_scp,
        downloaders.time_fetch,
        downloaders.time_sftp_get,
        downloaders.time_fetch_without_digest,
    )
    to_scp, to_get = _median_ratio(scp, ours), _median_ratio(get, ours)
    met = to_scp >= MIN_SCP_RATIO and to_get >= MIN_SFTP_RATIO
    raw = [
        format_rates("fetch", size, ours),
        format_rates("scp", size, scp),
        format_rates("sftp.get", size, get) + f"; stuck: {get.count(float('inf'))}",
        f"at their best: {min(scp) / min(ours):.2f} × scp, {min(get) / min(ours):.2f} × sftp.get",
        describe_load(),
    ]
    if not met:
        raw += ["profile of the downloading thread:", *downloaders.profile_fetch()]
    yield Result(
        f"8 download of a backup of {size >> 20} MiB",
        f"{to_scp:.2f} × scp, {to_get:.2f} × sftp.get",
        GOAL,
        met,
        raw,
    )
    ratio = _median_ratio(scp, unsealed)
    yield Result(
        "8 the same if the host must hash it too",
        f"{ratio:.2f} × scp",
        f"≥ {MIN_HASHED_RATIO}",
        ratio >= MIN_HASHED_RATIO,
        [format_rates("fetch", size, unsealed)],
    )
    small = downloaders.source.with_name("small.db")
    write_random_snapshot(small, size >> 4)
    peak = max(downloaders.peaks)
    small_downloaders = _Downloaders(downloaders.server, small, downloaders.target_directory)
    small_downloaders.time_fetch()
    yield compare_memory(
        "memory of the download",
        peak,
        MAX_MEMORY_RATIO,
        f"a sixteenth of the size: {small_downloaders.peaks[0]:.0f} MB",
    )


def _compare_on_disk(downloaders: _Downloaders, rounds: int) -> Iterator[Result]:
    """Compare downloads to a directory on disk, where syncing takes time. For information only."""
    size = downloaders.source.stat().st_size
    scp, synced, ours = run_alternately(
        rounds, downloaders.time_scp, downloaders.time_scp_with_sync, downloaders.time_fetch
    )
    ratio = _median_ratio(synced, ours)
    yield Result(
        "8 the same download to disk",
        f"{ratio:.2f} × scp and a sync of its file",
        f"≥ {MIN_SCP_RATIO}",
        ratio >= MIN_SCP_RATIO,
        [
            format_rates("fetch", size, ours),
            format_rates("scp and sync", size, synced),
            format_rates("scp alone", size, scp),
            describe_load(),
        ],
    )


def _compare_with_latency(downloaders: _Downloaders, rounds: int) -> Result:
    """Compare downloads through a proxy that delays every byte. It uses the same cores too."""
    size = downloaders.source.stat().st_size
    scp, ours = run_alternately(rounds, downloaders.time_scp, downloaders.time_fetch)
    ratio = _median_ratio(scp, ours)
    return Result(
        f"8 the same download with a round trip of {ROUND_TRIP_SECONDS * 1000:g} ms",
        f"{ratio:.2f} × scp",
        f"≥ {MIN_DISTANT_RATIO:g}",
        ratio >= MIN_DISTANT_RATIO,
        [format_rates("fetch", size, ours), format_rates("scp", size, scp), describe_load()],
    )


def run_alternately(rounds: int, *methods: Callable[[], T]) -> Sequence[list[T]]:
    """Times of each method in seconds; the methods alternate."""
    times: Sequence[list[T]] = [[] for _ in methods]
    for _ in range(rounds):
        for method, results in zip(methods, times, strict=True):
            results.append(method())
    return times


def _median_ratio(theirs: Sequence[float], ours: Sequence[float]) -> float:
    """Median ratio of both times in each round, which had the same conditions."""
    return statistics.median(them / us for them, us in zip(theirs, ours, strict=True))


def format_rates(name: str, size: int, seconds: Sequence[float]) -> str:
    """Median and all rates for ``size`` bytes."""
    all_rates = " ".join(f"{size / duration / (1 << 20):.0f}" for duration in seconds)
    return f"{name}: median {size / statistics.median(seconds) / (1 << 20):.0f} MiB/s of {all_rates}"


def write_random_snapshot(path: Path, size: int) -> None:
    """Random bytes, like encrypted secrets, followed by their digest as in a snapshot."""
    digest, block = hashlib.sha256(), os.urandom(1 << 20)
    with path.open("wb") as file:
        for offset in range(0, size, len(block)):
            piece = offset.to_bytes(8, "little") + block[8 : min(len(block), size - offset)]
            file.write(piece)
            digest.update(piece)
        file.write(digest.digest())


def run_python(code: str, *args: str) -> str:
    """Output of a process that runs ``code``. Raises TimeoutExpired after STUCK seconds."""
    result = subprocess.run(
        [sys.executable, "-c", code, *args],
        check=True,
        stdout=subprocess.PIPE,
        text=True,
        timeout=SCRIPT_TIMEOUT,
    )
    return result.stdout
