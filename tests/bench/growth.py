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
from tests.bench import growing_input
from tests.bench.growing_input import COUNT, USUAL
from tests.bench.report import Result, load

MORE = 10
MOST = 1.2 * MORE  # linear, and some noise
FEW = 10
LEAST = 0.02, 4.0  # seconds and MB below which growth is not compared
GOAL = f"each ≤ {MOST:g} ×"


def _pages(path: Path) -> None:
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
    _expect(path, {collected.counter.live_keys})


def _snapshot(path: Path) -> None:
    from etcdtui.etcd.snapshot.contents import SnapshotReader
    from etcdtui.etcd.snapshot.verify import verify_snapshot

    facts = verify_snapshot(path / "snapshot.db").facts
    with SnapshotReader(path / "snapshot.db") as contents:
        counts = {facts.live_keys if facts else 0, contents.summarize().keys}
    _expect(path, counts)


def _backups(path: Path) -> None:
    from etcdtui.model.cluster.health import assess_cluster_health
    from etcdtui.model.findings.all_rules import collect_findings
    from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
    from etcdtui.monitoring.watchers.backup_watchers import LocalBackupsWatcher
    from etcdtui.openshift.host.host_clock import RequestTimes
    from etcdtui.openshift.host.host_output import parse_full_probe
    from etcdtui.openshift.host.host_scripts import build_full_probe_script
    from etcdtui.openshift.paths import Layout

    board = ClusterState(ClusterSettings("prod", False, False))
    LocalBackupsWatcher(path / "backups", board).poll()
    layout = Layout(root=str(path), backups="/backups", sudo=())
    said = subprocess.run(build_full_probe_script(layout), check=True, stdout=subprocess.PIPE).stdout
    facts = Reading(parse_full_probe(said, RequestTimes(0.0, 0.0)), time.time())
    board.add_host("masternode1", "10.0.0.1")
    board.update_host("masternode1", lambda host: replace(host, facts=facts))
    view = board.view()
    collect_findings(view, assess_cluster_health(view))
    _expect(path, {sum(backup.is_verified for backup in view.known_backups)})


def _objects(path: Path) -> None:
    from etcdtui.openshift.api_objects import collect_api_facts
    from etcdtui.openshift.csrs import count_pending_csrs
    from etcdtui.remote.kubernetes.api_client import ApiClient

    with closing(ApiClient(str(path / "kubeconfig"))) as api:
        api.load()
        facts = collect_api_facts(api.get_list, api.get)
        _expect(path, {len(facts.other_nodes), count_pending_csrs(api.get_list, facts, float("inf"))})


def _host_keys(path: Path) -> None:
    from etcdtui.remote.ssh import known_hosts

    known = known_hosts.read_known_hosts([str(path / "known_hosts")])
    _expect(path, {len(known.entries)})
    assert len(known.find_host_keys("master9")) == 1


def _kubeconfig(path: Path) -> None:
    from etcdtui.remote.kubernetes.api_client import ApiClient

    with closing(ApiClient(str(path / "kubeconfig"))) as api:
        api.load()


WORK: dict[str, Callable[[Path], None]] = {
    "pages": _pages,
    "keys": _snapshot,
    "backups": _backups,
    "objects": _objects,
    "host keys": _host_keys,
    "clusters": _kubeconfig,
}


def measure(folder: Path, quick: bool) -> Iterator[Result]:
    """Goal 12."""
    with growing_input.api() as server:
        for name, usual in USUAL.items():
            few, some, many = (folder / f"{name} {size}" for size in ("few", "some", "many"))
            for path, count in ((few, FEW), (some, usual), (many, MORE * usual)):
                growing_input.make(name, path, count, server)
            runs = [
                (_measured(name, few, some), _measured(name, few, many)) for _ in range(1 if quick else 3)
            ]
            (time_1, time_10), (memory_1, memory_10) = (
                [statistics.median(run[size][what] for run in runs) for size in (0, 1)] for what in (0, 1)
            )
            longer, larger = time_10 / max(time_1, LEAST[0]), memory_10 / max(memory_1, LEAST[1])
            yield Result(
                f"12 {MORE * usual:,} {name} against {usual:,}",
                f"{longer:.1f} × the time, {larger:.1f} × the memory",
                GOAL,
                longer <= MOST and larger <= MOST,
                [f"{time_1:.2f} s, {memory_1:.0f} MB; {time_10:.2f} s, {memory_10:.0f} MB; {load()}"],
            )
            for path in (few, some, many):
                shutil.rmtree(path)


def _measured(name: str, few: Path, path: Path) -> tuple[float, float]:
    """Return the CPU seconds and the MB that ``path`` takes beyond the warm-up input."""
    words = [sys.executable, "-m", "tests.bench.growth", name, str(few), str(path)]
    done = subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True)
    took, memory = map(float, done.stdout.split())
    return took, memory


def _expect(path: Path, found: set[int]) -> None:
    wanted = int((path / COUNT).read_text())
    if found != {wanted}:
        raise RuntimeError(f"{found} found instead of {wanted} in {path}")


def _spent() -> float:
    """Return the CPU time of this process and its children."""
    return time.process_time() + sum(os.times()[2:4])


def _peak() -> float:
    """Return the peak memory so far. ``resource`` would include that of the parent process."""
    found = re.search(r"^VmHWM:\s+(\d+) kB$", Path("/proc/self/status").read_text(), re.MULTILINE)
    assert found is not None
    return int(found[1]) / 1024


if __name__ == "__main__":
    work, few, path = WORK[sys.argv[1]], Path(sys.argv[2]), Path(sys.argv[3])
    work(few)
    before, began = _peak(), _spent()
    work(path)
    print(_spent() - began, _peak() - before)
