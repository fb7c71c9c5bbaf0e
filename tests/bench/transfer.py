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

from tests.bench.report import Result, load
from tests.live.reach_sshd import SSHD, Sshd, me, stopping

SIZE = (1 << 30) + (5 << 20)  # bytes before the digest; paramiko would renew its keys twice
SCP, SFTP, MEMORY = 0.85, 2.5, 150.0  # multiples of the others' rates; MB
T = TypeVar("T")
STUCK = 90.0  # seconds; paramiko's get can hang if a key renewal coincides with the end
GOAL = f"≥ {SCP} × scp, ≥ {SFTP} × sftp.get"

# Process that only downloads; prints seconds, peak memory in MB, and a profile.
_FETCH = """
import cProfile, contextlib, io, pstats, resource, sys, time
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
print(spent, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024)
if profile:
    text = io.StringIO()
    pstats.Stats(watch, stream=text).sort_stats("tottime").print_stats(8)
    print(text.getvalue().partition("percall filename")[2].partition("\\n")[2])
"""

_GET = """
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
class _Ways:
    """The download methods. Each copies ``source`` from the server to a file in ``target_directory``."""

    server: Sshd
    source: Path
    there: Path
    peaks: list[float] = field(default_factory=list)
    profile: str = ""

    def unsealed(self) -> float:
        """A file without its own digest, which the host has to hash at the same time."""
        return self._fetch(self.source.with_suffix(".gz"))

    def scp(self) -> float:
        return self._scp(synced=False)

    def scp_synced(self) -> float:
        return self._scp(synced=True)

    def _scp(self, *, synced: bool) -> float:
        known = ("-o", f"UserKnownHostsFile={self.server.known}", "-o", "IdentitiesOnly=yes")
        login = ("-F", "none", "-i", str(self.server.user_key), "-P", str(self.server.port))
        target = self._target()
        begin = perf_counter()
        words = ("scp", "-q", *login, *known, f"{me()}@127.0.0.1:{self.source}", str(target))
        subprocess.run(words, check=True, stdin=subprocess.DEVNULL)
        if synced:
            with target.open("rb") as file:
                os.fsync(file.fileno())
        return perf_counter() - begin

    def get(self) -> float:
        words = (str(self.server.port), me(), str(self.server.user_key))
        try:
            done = python(_GET, *words, str(self.source), str(self._target()))
        except subprocess.TimeoutExpired:
            return float("inf")
        return float(done)

    def fetch(self) -> float:
        return self._fetch(self.source)

    def _fetch(self, source: Path, profile: str = "") -> float:
        words = (str(self.server.port), me(), str(self.server.user_key), str(self.server.known))
        target = self._target().with_name(source.name)
        said = python(_FETCH, *words, str(source), str(target), str(source.stat().st_size), profile)
        first, _, self.profile = said.partition("\n")
        spent, peak = map(float, first.split())
        self.peaks.append(peak)
        return spent

    def profiled(self) -> list[str]:
        self._fetch(self.source, profile="yes")
        return [line for line in self.profile.splitlines() if line.strip()]

    def _target(self) -> Path:
        shutil.rmtree(self.there, ignore_errors=True)
        self.there.mkdir(mode=0o700)
        return self.there / "snapshot.db"


def measure(folder: Path, quick: bool) -> Iterator[Result]:
    """Goals 8 and 9. Files are in memory if possible, so that no disk is measured."""
    if not SSHD or not shutil.which("scp"):
        yield Result("8 download of a backup", "not measured: no sshd or no scp here", GOAL, None)
        return
    memory = Path("/dev/shm")
    place = memory if memory.is_dir() and shutil.disk_usage(memory).free > 3 * SIZE else folder
    with (
        stopping(Sshd(folder / "sshd", "Subsystem sftp internal-sftp")) as server,
        tempfile.TemporaryDirectory(prefix="etcdtui-bench-", dir=place) as name,
    ):
        source = Path(name) / "source.db"
        snapshot(source, SIZE >> 3 if quick else SIZE)
        source.with_suffix(".gz").hardlink_to(source)
        yield from _compare(_Ways(server, source, Path(name) / "here"), 2 if quick else 5)
        yield from _on_disk(_Ways(server, source, folder / "here"), 1 if quick else 3)


def _compare(ways: _Ways, rounds: int) -> Iterator[Result]:
    size = ways.source.stat().st_size
    scp, ours, get, unsealed = turns(rounds, ways.scp, ways.fetch, ways.get, ways.unsealed)
    to_scp, to_get = _ratio(scp, ours), _ratio(get, ours)
    met = to_scp >= SCP and to_get >= SFTP
    raw = [
        rates("fetch", size, ours),
        rates("fetch of a file that the host must hash too", size, unsealed),
        rates("scp", size, scp),
        rates("sftp.get", size, get) + f"; stuck: {get.count(float('inf'))}",
        f"at their best: {min(scp) / min(ours):.2f} × scp, {min(get) / min(ours):.2f} × sftp.get",
        f"where the host must hash too: {_ratio(scp, unsealed):.2f} × scp; " + load(),
    ]
    if not met:
        raw += ["profile of the downloading thread:", *ways.profiled()]
    yield Result(
        f"8 download of a backup of {size >> 20} MiB",
        f"{to_scp:.2f} × scp, {to_get:.2f} × sftp.get",
        GOAL,
        met,
        raw,
    )
    small = ways.source.with_name("small.db")
    snapshot(small, size >> 4)
    peak = max(ways.peaks)
    less = _Ways(ways.server, small, ways.there)
    less.fetch()
    yield Result(
        "9 memory of the download",
        f"{peak:.0f} MB",
        f"≤ {MEMORY:.0f} MB, whatever the size",
        peak <= MEMORY,
        [f"a sixteenth of the size: {less.peaks[0]:.0f} MB"],
    )


def _on_disk(ways: _Ways, rounds: int) -> Iterator[Result]:
    """Compare downloads to a directory on disk, where syncing takes time. For information only."""
    size = ways.source.stat().st_size
    scp, synced, ours = turns(rounds, ways.scp, ways.scp_synced, ways.fetch)
    ratio = _ratio(synced, ours)
    yield Result(
        "8 the same download to disk",
        f"{ratio:.2f} × scp and a sync of its file",
        f"≥ {SCP}",
        ratio >= SCP,
        [
            rates("fetch", size, ours),
            rates("scp and sync", size, synced),
            rates("scp alone", size, scp),
            load(),
        ],
    )


def turns(rounds: int, *ways: Callable[[], T]) -> Sequence[list[T]]:
    """Times of each method in seconds; the methods alternate."""
    times: Sequence[list[T]] = [[] for _ in ways]
    for _ in range(rounds):
        for way, found in zip(ways, times, strict=True):
            found.append(way())
    return times


def _ratio(theirs: Sequence[float], ours: Sequence[float]) -> float:
    """Median ratio of both times in each round, which had the same conditions."""
    return statistics.median(them / us for them, us in zip(theirs, ours, strict=True))


def rates(name: str, size: int, seconds: Sequence[float]) -> str:
    """Median and all rates for ``size`` bytes."""
    shown = " ".join(f"{size / each / (1 << 20):.0f}" for each in seconds)
    return f"{name}: median {size / statistics.median(seconds) / (1 << 20):.0f} MiB/s of {shown}"


def snapshot(path: Path, size: int) -> None:
    """Random bytes, like encrypted secrets, followed by their digest as in a snapshot."""
    digest, block = hashlib.sha256(), os.urandom(1 << 20)
    with path.open("wb") as file:
        for at in range(0, size, len(block)):
            piece = at.to_bytes(8, "little") + block[8 : min(len(block), size - at)]
            file.write(piece)
            digest.update(piece)
        file.write(digest.digest())


def python(code: str, *words: str) -> str:
    """Output of a process that runs ``code``. Raises TimeoutExpired after STUCK seconds."""
    done = subprocess.run(
        [sys.executable, "-c", code, *words], check=True, stdout=subprocess.PIPE, text=True, timeout=STUCK
    )
    return done.stdout
