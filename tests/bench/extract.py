"""``etcdtui extract`` of one namespace compared with ``verify --contents``, by processor time.

The snapshot has 1 GiB of Deployments and ConfigMaps, 128 in each namespace.
"""

from __future__ import annotations

import hashlib
import statistics
from collections.abc import Iterator
from pathlib import Path

from etcdtui.etcd.snapshot.verify import DIGEST_BYTES
from etcdtui.openshift.objects.encode import encode_value
from tests.bench import synthetic_snapshot
from tests.bench.report import Result, describe_load
from tests.bench.space import MAX_MEGABYTES, run_program

KEY_COUNT, NAMESPACE_COUNT = 131_072, 1024


def _list_values() -> Iterator[tuple[str, bytes]]:
    variables = [{"name": f"OPTION_{n}", "value": "a value of some length"} for n in range(25)]
    pod = {"containers": [{"name": name, "image": "web", "env": variables} for name in ("web", "proxy")]}
    bodies = {
        "deployments": {"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"template": {"spec": pod}}},
        "configmaps": {"apiVersion": "v1", "kind": "ConfigMap", "data": {"text": "a line of text\n" * 700}},
    }
    values = [(kind, encode_value({**body, "metadata": {"name": "web"}})) for kind, body in bodies.items()]
    for number in range(KEY_COUNT):
        kind, value = values[number // NAMESPACE_COUNT % 2]
        yield f"/kubernetes.io/{kind}/team-{number % NAMESPACE_COUNT}/web-{number}", value


def _write_snapshot(path: Path) -> None:
    synthetic_snapshot.write_values(path, dict(_list_values()))
    with path.open("r+b") as file:
        file.truncate(path.stat().st_size - DIGEST_BYTES)
        file.write(hashlib.file_digest(file, "sha256").digest())


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Measure the extraction. The snapshot is kept in ``directory`` for later runs."""
    directory.mkdir(parents=True, exist_ok=True)
    if not (path := directory / "objects.db").exists():
        _write_snapshot(path)
    rounds = [
        (
            *run_program("extract", str(path), "-n", "team-7"),
            run_program("verify", "--contents", str(path))[0],
        )
        for _ in range(1 if quick else 3)
    ]
    extract_times, peaks, verify_times = zip(*rounds, strict=True)
    extract_seconds, verify_seconds = statistics.median(extract_times), statistics.median(verify_times)
    title = f"extract of {KEY_COUNT // NAMESPACE_COUNT} objects from {path.stat().st_size >> 20} MiB"
    raw = [f"extract {extract_seconds:.2f} s, verify --contents {verify_seconds:.2f} s", describe_load()]
    yield Result(
        title,
        f"{extract_seconds / verify_seconds:.2f} × verify",
        "≤ 1",
        extract_seconds <= verify_seconds,
        raw,
    )
    yield Result(
        f"memory of {title}", f"{max(peaks):.0f} MB", f"< {MAX_MEGABYTES:.0f} MB", max(peaks) < MAX_MEGABYTES
    )
