"""Complete verification of a snapshot compared with ``etcdutl snapshot status``.

A real etcd creates two snapshots, unless they were kept from an earlier run: 10 000 large values
(1 GiB), and 500 000 small ones. Both programs alternate on each with the file in the page cache, and
their medians are compared. etcdutl only checks the structure, while the verification also hashes
every byte. ``hashlib.file_digest`` of the same file is shown as the lower limit. Peak memory is
measured in a process that does nothing else.
"""

import base64
import hashlib
import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from etcdtui.lab.paths import find_free_ports
from tests.bench.report import Result, describe_load
from tests.data.record import find_etcd_binaries

CASES = {"large": (10_000, 100 << 10), "small": (500_000, 200)}  # number of keys, bytes of each value
MAX_SLOWDOWN = 1.5
_VERIFY_SCRIPT = """
import sys, time
from pathlib import Path
from etcdtui.etcd.snapshot.verify import verify_snapshot
start = time.perf_counter()
result = verify_snapshot(Path(sys.argv[1]))
seconds = time.perf_counter() - start
# getrusage would include the peak memory of the parent.
peak = int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024
print(seconds, peak, result.is_good, result.facts.revision, result.facts.entries)
"""


@contextmanager
def run_single_etcd(binaries: Path, directory: Path) -> Iterator[int]:
    """Run one etcd without TLS; returns its client port."""
    ports = find_free_ports(2)
    client, peer = (f"http://127.0.0.1:{port}" for port in ports)
    argv = [str(binaries / "etcd"), "--name", "m1", "--data-dir", str(directory / "data")]
    argv += ["--listen-client-urls", client, "--advertise-client-urls", client]
    argv += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
    argv += ["--initial-cluster", f"m1={peer}", "--unsafe-no-fsync", "--snapshot-count", "500"]
    argv += ["--quota-backend-bytes", str(8 << 30), "--max-txn-ops", "2000"]
    argv += ["--max-request-bytes", str(32 << 20), "--log-level", "error"]
    process = subprocess.Popen(argv)
    try:
        yield ports[0]
    finally:
        process.kill()
        process.wait()


def fill_with_keys(port: int, keys: int, size: int) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=120)
    batch = max(1, min(1000, (4 << 20) // size))
    for first in range(0, keys, batch):
        puts = [
            {"requestPut": {"key": _b64(_make_key(number)), "value": _b64(os.urandom(size))}}
            for number in range(first, min(keys, first + batch))
        ]
        for attempt in range(50):
            try:
                connection.request("POST", "/v3/kv/txn", json.dumps({"success": puts}))
                response = connection.getresponse()
                body = response.read()
                break
            except OSError:
                connection.close()
                time.sleep(0.2)
                if attempt == 49:
                    raise
        if response.status != 200:
            raise RuntimeError(f"etcd returned {response.status}: {body[:200]!r}")


def _make_key(number: int) -> bytes:
    return f"/kubernetes.io/configmaps/namespace-{number % 97:02d}/name-{number:07d}".encode()


def _b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def ensure_snapshot(directory: Path, name: str, binaries: Path) -> Path:
    path = directory / f"{name}.db"
    if not path.exists():
        print(f"making {path} …", flush=True)
        with (
            tempfile.TemporaryDirectory(prefix="etcdtui-bench-") as scratch,
            run_single_etcd(binaries, Path(scratch)) as port,
        ):
            fill_with_keys(port, *CASES[name])
            argv = [str(binaries / "etcdctl"), f"--endpoints=127.0.0.1:{port}", "snapshot", "save"]
            environment = {**os.environ, "ETCDCTL_API": "3"}
            subprocess.run([*argv, str(path)], check=True, capture_output=True, env=environment)
    return path


def _compare_with_etcdutl(path: Path, etcdutl: Path, rounds: int) -> Iterator[Result]:
    verify_times, etcdutl_times, hash_times, peaks = [], [], [], []
    for _ in range(rounds):
        start = time.perf_counter()
        etcdutl_run = subprocess.run(
            [str(etcdutl), "snapshot", "status", str(path), "-w", "json"], check=True, capture_output=True
        )
        etcdutl_times.append(time.perf_counter() - start)
        status = json.loads(etcdutl_run.stdout)
        verify_run = subprocess.run(
            [sys.executable, "-c", _VERIFY_SCRIPT, str(path)], check=True, capture_output=True, text=True
        )
        seconds, peak, good, revision, entries = verify_run.stdout.split()
        if (good, int(revision), int(entries)) != ("True", status["revision"], status["totalKey"]):
            raise RuntimeError(f"the results differ: {verify_run.stdout} {status}")
        verify_times.append(float(seconds))
        peaks.append(float(peak))
        hash_times.append(_time_hashing(path))
    verify_seconds, etcdutl_seconds, hash_seconds = (
        statistics.median(times) for times in (verify_times, etcdutl_times, hash_times)
    )
    raw = [
        f"{name}: {' '.join(f'{t:.2f}' for t in times)} s"
        for name, times in (
            ("verification", verify_times),
            ("etcdutl", etcdutl_times),
            ("sha256 alone", hash_times),
        )
    ]
    raw.append(
        f"sha256 alone takes {hash_seconds / etcdutl_seconds:.2f} × etcdutl, "
        f"verification {verify_seconds / hash_seconds:.2f} × sha256"
    )
    raw.append(describe_load())
    size = f"{path.stat().st_size >> 20} MiB"
    name = f"full verification of {path.name}, {size}"
    yield Result(
        name,
        f"{verify_seconds / etcdutl_seconds:.2f} × etcdutl",
        f"≤ {MAX_SLOWDOWN}",
        verify_seconds <= etcdutl_seconds * MAX_SLOWDOWN,
        raw,
    )
    yield Result.from_figure(f"peak memory, {size}", f"{max(peaks):.0f} MB")


def _time_hashing(path: Path) -> float:
    """Seconds to hash the file."""
    start = time.perf_counter()
    with path.open("rb") as file:
        hashlib.file_digest(file, "sha256")
    return time.perf_counter() - start


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """The snapshots are kept in ``directory`` for later runs."""
    binaries = list(find_etcd_binaries().values())[-1]
    directory.mkdir(parents=True, exist_ok=True)
    for name in CASES:
        yield from _compare_with_etcdutl(
            ensure_snapshot(directory, name, binaries), binaries / "etcdutl", 2 if quick else 7
        )
