"""Overhead of the API fallback while SSH works, compared with ``reach = "ssh"``.

The two configurations alternate, so that both see the same load.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.lab.demo import Lab
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.command_log import CommandLog
from etcdtui.monitoring.hosts.connections import SharedApiClient, create_host_runner
from etcdtui.monitoring.hosts.transport_pool import TransportPool
from tests.bench.program import PANES, dashboard, environment
from tests.bench.refresh import Talk, timed
from tests.bench.report import Result, load, median, milliseconds
from tests.bench.start import VERDICT
from tests.bench.transfer import turns

MOST = 1.1  # times as long
GOAL = f"≤ {MOST:g} ×"
BACKUP = 120.0  # seconds


def measure(folder: Path, quick: bool) -> Iterator[Result]:
    with Lab(keys=300) as lab:
        told = lab.config.read_text()
        pinned = folder / "ssh.toml"
        pinned.write_text(told.replace("[clusters.lab]\n", '[clusters.lab]\nreach = "ssh"\n', 1))
        both, alone = _Ways(lab.config, folder), _Ways(pinned, folder)
        for ways in (both, alone):  # compiles the modules and saves an inventory
            ways.start()
        starts = turns(4 if quick else 14, both.start, alone.start)
        for number, what in enumerate(("the first frame", "the first verdict")):
            yield _result(what, *([times[number] for times in each] for each in starts))
        yield _refresh(both, alone, 10 if quick else 60)
        yield _result("a backup", *turns(1 if quick else 5, both.backup, alone.backup))


class _Ways:
    """The program with a given configuration."""

    def __init__(self, config: Path, folder: Path) -> None:
        self.config, self._env = config, environment(folder)

    def start(self) -> tuple[float, float]:
        """Seconds to the first frame, and to the verdict."""
        with dashboard(self.config, self._env) as program:
            frame, verdict = (program.when(*marks, timeout=30) for marks in (PANES, VERDICT))
            if frame is None or verdict is None:
                raise RuntimeError(f"no verdict: {program.last_words()}")
            return frame - program.began, verdict - program.began

    def talk(self) -> Talk:
        config, log = clusters.load_config(self.config).get_cluster(None), CommandLog(time.time)
        view = ClusterView(config.name, 0.0)
        way = TransportPool(config, create_host_runner, log, SharedApiClient(config, log), lambda: view).add(
            config.hosts[0]
        )
        return Talk(way, way.host, way.etcd_query_layout)

    def backup(self) -> float:
        words = ["-m", "etcdtui", "backup", "--config", str(self.config), "--host", "masternode2", "--yes"]
        began = time.perf_counter()
        subprocess.run(
            [sys.executable, *words], env=self._env, check=True, capture_output=True, timeout=BACKUP
        )
        return time.perf_counter() - began


def _refresh(both: _Ways, alone: _Ways, rounds: int) -> Result:
    talks = both.talk(), alone.talk()
    try:
        for _ in range(5):
            for talk in talks:
                talk.refresh()

        def through(talk: Talk) -> Callable[[], float]:
            return lambda: timed(talk.refresh)

        return _result("a refresh", *turns(rounds, *map(through, talks)))
    finally:
        for talk in talks:
            talk.close()


def _result(what: str, both: list[float], alone: list[float]) -> Result:
    ratio = median([one / other for one, other in zip(both, alone, strict=True)])
    return Result(
        f"{what} over SSH, with the API as a fallback",
        f"{ratio:.2f} × as long",
        GOAL,
        ratio <= MOST,
        [milliseconds("with fallback", both), milliseconds("SSH only", alone), load()],
    )
