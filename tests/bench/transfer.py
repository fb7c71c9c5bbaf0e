"""Download of a backup from its host: the product and ``scp`` alternate.

Both log in to the same OpenSSH server on the loopback with its default settings and their own choice
of cipher, and write to the same directory. Every time includes connecting. The product hashes the data,
compares the digest in the snapshot, checks the length and syncs; scp does none of that. The host's
part of the work uses the same cores. The first figure is from a whole backup in a lab, and the others are
from a process that only downloads.
"""

import hashlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from time import perf_counter

from tests.bench.delay_proxy import run_delay_proxy
from tests.bench.report import Result, describe_load
from tests.bench.vpn.transfers import measure_fast_link
from tests.live.ssh_servers import SSHD, Sshd, get_user_name, stop_on_exit

SNAPSHOT_BYTES = (1 << 30) + (5 << 20)  # bytes before the digest; paramiko would renew its keys twice
MIN_SCP_RATIO = 1.0
MIN_HASHED_RATIO, MIN_DISTANT_RATIO = 0.8, 2.0  # of scp: if the host must hash too, and over a network
ROUND_TRIP_SECONDS = 0.02
SCRIPT_TIMEOUT = 90.0  # seconds

# Process that only downloads; prints the seconds.
_FETCH_SCRIPT = """
import sys, time
from pathlib import Path
from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.remote.ssh.ssh_runner import SshRunner
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.host_download import HostFileSpec, download_from_host
port, user, identity, known_hosts, source, target, size = sys.argv[1:]
options = SshOptions(identity=identity, known_hosts=known_hosts, config="none")
runner = SshRunner(resolve_target(ConfiguredHost("host", "127.0.0.1", int(port), user), options))
start = time.perf_counter()
(fetched,) = download_from_host(runner, [HostFileSpec(source, int(size))], Path(target).parent)
spent = time.perf_counter() - start
runner.close()
assert fetched.size == int(size)
print(spent)
"""


@dataclass(slots=True)
class _Downloaders:
    """The download methods. Each copies ``source`` from the server to a file in ``target_directory``."""

    server: Sshd
    source: Path
    target_directory: Path
    proxy_port: int = 0  # 0 to connect directly

    @property
    def port(self) -> str:
        return str(self.proxy_port or self.server.port)

    def time_scp(self) -> float:
        known = ("-o", f"UserKnownHostsFile={self.server.known}", "-o", "IdentitiesOnly=yes")
        login = ("-F", "none", "-i", str(self.server.user_key), "-P", self.port)
        target = self._prepare_target()
        start = perf_counter()
        args = ("scp", "-q", *login, *known, f"{get_user_name()}@127.0.0.1:{self.source}", str(target))
        subprocess.run(args, check=True, stdin=subprocess.DEVNULL)
        return perf_counter() - start

    def time_fetch(self, source: Path) -> float:
        args = (self.port, get_user_name(), str(self.server.user_key), str(self.server.known))
        target = self._prepare_target().with_name(source.name)
        return float(run_python(_FETCH_SCRIPT, *args, str(source), str(target), str(source.stat().st_size)))

    def _prepare_target(self) -> Path:
        shutil.rmtree(self.target_directory, ignore_errors=True)
        self.target_directory.mkdir(mode=0o700)
        return self.target_directory / "snapshot.db"


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Files are in memory if possible, so that no disk is measured."""
    if not SSHD or not shutil.which("scp"):
        yield Result.from_figure("download of a backup", "not measured: no sshd or no scp here")
        return
    yield measure_fast_link(directory, quick)
    memory = Path("/dev/shm")
    parent = memory if memory.is_dir() and shutil.disk_usage(memory).free > 3 * SNAPSHOT_BYTES else directory
    with (
        stop_on_exit(Sshd(directory / "sshd", "Subsystem sftp internal-sftp")) as server,
        tempfile.TemporaryDirectory(prefix="etcdtui-bench-", dir=parent) as name,
    ):
        source = Path(name) / "source.db"
        write_random_snapshot(source, SNAPSHOT_BYTES >> 3 if quick else SNAPSHOT_BYTES)
        source.with_suffix(".gz").hardlink_to(source)
        near, rounds = _Downloaders(server, source, Path(name) / "here"), 2 if quick else 5
        yield _compare_with_scp("download of a backup", near, source, rounds, MIN_SCP_RATIO)
        title = "the same if the host must hash it too"  # only a snapshot ends with its own digest
        yield _compare_with_scp(title, near, source.with_suffix(".gz"), rounds, MIN_HASHED_RATIO)
        with run_delay_proxy(server.port, ROUND_TRIP_SECONDS / 2) as port:
            known_hosts = server.known.read_text()
            server.known.write_text(known_hosts.replace(f"]:{server.port} ", f"]:{port} "))
            distant = _Downloaders(server, source, Path(name) / "here", port)
            title = f"the same with a round trip of {ROUND_TRIP_SECONDS * 1000:g} ms"
            yield _compare_with_scp(title, distant, source, 1 if quick else 3, MIN_DISTANT_RATIO)


def _compare_with_scp(
    name: str, downloaders: _Downloaders, source: Path, rounds: int, min_ratio: float
) -> Result:
    """The ratio is taken in each round, in which both had the same conditions."""
    pairs = [(downloaders.time_scp(), downloaders.time_fetch(source)) for _ in range(rounds)]
    ratio, size = statistics.median(scp / ours for scp, ours in pairs), source.stat().st_size
    scp_times, own_times = zip(*pairs, strict=True)
    raw = [format_rates("etcdtui", size, own_times), format_rates("scp", size, scp_times), describe_load()]
    return Result(name, f"{ratio:.2f} × scp's speed", f"≥ {min_ratio:g}", ratio >= min_ratio, raw)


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
    """Output of a process that runs ``code``. Raises TimeoutExpired after SCRIPT_TIMEOUT."""
    result = subprocess.run(
        [sys.executable, "-c", code, *args],
        check=True,
        stdout=subprocess.PIPE,
        text=True,
        timeout=SCRIPT_TIMEOUT,
    )
    return result.stdout
