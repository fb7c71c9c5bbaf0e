"""CPU time and memory for input of the usual size, and for ten times as much, as ratios.

Each measurement runs in its own process, which first does the same work on tiny input, so that imports are
not counted.
"""

from __future__ import annotations

import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from etcdtui.model.sources.readings import Reading
from tests.bench import scaled_input
from tests.bench.report import Result, describe_load
from tests.bench.scaled_input import COUNT_FILE, USUAL_COUNTS
from tests.support.clusters.api_facts import (
    read_platform_facts,
)

SCALE_FACTOR = 10
MAX_GROWTH = 1.2 * SCALE_FACTOR  # linear, and some noise
WARM_UP_COUNT = 10
NOISE_FLOOR = 0.02, 4.0  # seconds and MB below which growth is not compared
GOAL = f"each ≤ {MAX_GROWTH:g} ×"


def _check_pages(path: Path) -> None:
    """Check the structure without hashing the file, which has its own benchmark."""
    from etcdtui.etcd.snapshot.bbolt import PagedFile, read_meta_pages
    from etcdtui.etcd.snapshot.bbolt_check import check_structure
    from etcdtui.etcd.snapshot.meta_buckets import BucketCollector

    collected = BucketCollector()
    with PagedFile(path / "snapshot.db") as file:
        structure = check_structure(
            file, read_meta_pages(file)[0][0], collected.make_visitors(), lambda _: None
        )
    if structure.problem_count:
        raise RuntimeError(structure.problems[0])
    _check_count(path, {collected.counter.live_keys})


def _read_snapshot(path: Path) -> None:
    from etcdtui.etcd.snapshot.contents import SnapshotReader
    from etcdtui.etcd.snapshot.verify import verify_snapshot

    facts = verify_snapshot(path / "snapshot.db").facts
    with SnapshotReader(path / "snapshot.db") as contents:
        counts = {facts.live_keys if facts else 0, contents.summarize().keys}
    _check_count(path, counts)


def _list_backups(path: Path) -> None:
    from etcdtui.model.cluster.health_rules import assess_cluster_health
    from etcdtui.model.findings.all_rules import collect_findings
    from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
    from etcdtui.monitoring.watchers.backup_watchers import LocalBackupsWatcher
    from etcdtui.openshift.host.host_clock import RequestTimes
    from etcdtui.openshift.host.host_output import parse_full_probe
    from etcdtui.openshift.host.host_scripts import build_full_probe_script
    from etcdtui.openshift.paths import Layout

    state = ClusterState(ClusterSettings("prod", False, False))
    LocalBackupsWatcher(path / "backups", state).poll()
    layout = Layout(root=str(path), backups="/backups", sudo=())
    output = subprocess.run(build_full_probe_script(layout), check=True, stdout=subprocess.PIPE).stdout
    facts = Reading(parse_full_probe(output, RequestTimes(0.0, 0.0)), time.time())
    state.add_host("masternode1", "10.0.0.1")
    state.update_host("masternode1", lambda host: replace(host, facts=facts))
    view = state.view()
    collect_findings(view, assess_cluster_health(view))
    _check_count(path, {sum(backup.is_verified for backup in view.known_backups)})


def _list_api_objects(path: Path) -> None:

    from etcdtui.remote.kubernetes.api_client import ApiClient

    with closing(ApiClient(str(path / "kubeconfig"))) as api:
        api.load()
        facts = read_platform_facts(api.get_list, api.get, now=float("inf"))
        _check_count(path, {len(facts.other_nodes), len(facts.csr_nodes)})


def _read_host_keys(path: Path) -> None:
    from etcdtui.remote.ssh import known_hosts

    known = known_hosts.read_known_hosts([str(path / "known_hosts")])
    _check_count(path, {len(known.entries)})
    assert len(known.find_host_keys("master9")) == 1


def _load_kubeconfig(path: Path) -> None:
    from etcdtui.remote.kubernetes.api_client import ApiClient

    with closing(ApiClient(str(path / "kubeconfig"))) as api:
        api.load()


WORKLOADS: dict[str, Callable[[Path], None]] = {
    "pages": _check_pages,
    "keys": _read_snapshot,
    "backups": _list_backups,
    "objects": _list_api_objects,
    "host keys": _read_host_keys,
    "clusters": _load_kubeconfig,
}


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Goal 12."""
    with scaled_input.run_api_server() as server:
        for name, usual in USUAL_COUNTS.items():
            warm_up, usual_input, large_input = (
                directory / f"{name} {size}" for size in ("few", "some", "many")
            )
            for path, count in (
                (warm_up, WARM_UP_COUNT),
                (usual_input, usual),
                (large_input, SCALE_FACTOR * usual),
            ):
                scaled_input.write_input(name, path, count, server)
            runs = [
                (
                    _measure_in_subprocess(name, warm_up, usual_input),
                    _measure_in_subprocess(name, warm_up, large_input),
                )
                for _ in range(1 if quick else 3)
            ]
            (time_1, time_10), (memory_1, memory_10) = (
                [statistics.median(run[size][metric] for run in runs) for size in (0, 1)] for metric in (0, 1)
            )
            time_ratio, memory_ratio = (
                time_10 / max(time_1, NOISE_FLOOR[0]),
                memory_10 / max(memory_1, NOISE_FLOOR[1]),
            )
            yield Result(
                f"12 {SCALE_FACTOR * usual:,} {name} against {usual:,}",
                f"{time_ratio:.1f} × the time, {memory_ratio:.1f} × the memory",
                GOAL,
                time_ratio <= MAX_GROWTH and memory_ratio <= MAX_GROWTH,
                [
                    f"{time_1:.2f} s, {memory_1:.0f} MB; {time_10:.2f} s, {memory_10:.0f} MB; "
                    f"{describe_load()}"
                ],
            )
            for path in (warm_up, usual_input, large_input):
                shutil.rmtree(path)


def _measure_in_subprocess(name: str, warm_up: Path, path: Path) -> tuple[float, float]:
    """Return the CPU seconds and the MB that ``path`` takes beyond the warm-up input."""
    argv = [sys.executable, "-m", "tests.bench.growth", name, str(warm_up), str(path)]
    completed = subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True)
    seconds, memory = map(float, completed.stdout.split())
    return seconds, memory


def _check_count(path: Path, counts: set[int]) -> None:
    expected = int((path / COUNT_FILE).read_text())
    if counts != {expected}:
        raise RuntimeError(f"{counts} found instead of {expected} in {path}")


def _read_cpu_seconds() -> float:
    """Return the CPU time of this process and its children."""
    return time.process_time() + sum(os.times()[2:4])


def _read_peak_megabytes() -> float:
    """Return the peak memory so far. ``resource`` would include that of the parent process."""
    match = re.search(r"^VmHWM:\s+(\d+) kB$", Path("/proc/self/status").read_text(), re.MULTILINE)
    assert match is not None
    return int(match[1]) / 1024


if __name__ == "__main__":
    work, warm_up_path, path = WORKLOADS[sys.argv[1]], Path(sys.argv[2]), Path(sys.argv[3])
    work(warm_up_path)
    memory_before, cpu_before = _read_peak_megabytes(), _read_cpu_seconds()
    work(path)
    print(_read_cpu_seconds() - cpu_before, _read_peak_megabytes() - memory_before)
