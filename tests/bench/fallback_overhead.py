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
from tests.bench.launch import FOOTER_TEXT, make_environment, start_dashboard
from tests.bench.refresh import Refresher, time_call
from tests.bench.report import Result, describe_load, format_milliseconds, median
from tests.bench.startup import HEALTHY_VERDICT
from tests.bench.transfer import run_alternately

MAX_SLOWDOWN = 1.1  # times as long
GOAL = f"≤ {MAX_SLOWDOWN:g} ×"
BACKUP_TIMEOUT = 120.0  # seconds


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    with Lab(keys=300) as lab:
        config_text = lab.config.read_text()
        pinned = directory / "ssh.toml"
        pinned.write_text(config_text.replace("[clusters.lab]\n", '[clusters.lab]\nreach = "ssh"\n', 1))
        with_fallback, ssh_only = _Setup(lab.config, directory), _Setup(pinned, directory)
        for setup in (with_fallback, ssh_only):  # compiles the modules and saves an inventory
            setup.time_start()
        starts = run_alternately(4 if quick else 14, with_fallback.time_start, ssh_only.time_start)
        for number, label in enumerate(("the first frame", "the first verdict")):
            yield _make_result(label, *([times[number] for times in samples] for samples in starts))
        yield _measure_refresh(with_fallback, ssh_only, 10 if quick else 60)
        yield _make_result(
            "a backup", *run_alternately(1 if quick else 5, with_fallback.time_backup, ssh_only.time_backup)
        )


class _Setup:
    """The program with a given configuration."""

    def __init__(self, config: Path, directory: Path) -> None:
        self.config, self._env = config, make_environment(directory)

    def time_start(self) -> tuple[float, float]:
        """Seconds to the first frame, and to the verdict."""
        with start_dashboard(self.config, self._env) as program:
            frame, verdict = (
                program.wait_for_text(*marks, timeout=30) for marks in ((FOOTER_TEXT,), HEALTHY_VERDICT)
            )
            if frame is None or verdict is None:
                raise RuntimeError(f"no verdict: {program.get_output_tail()}")
            return frame - program.started_at, verdict - program.started_at

    def make_refresher(self) -> Refresher:
        config, log = clusters.load_config(self.config).get_cluster(None), CommandLog(time.time)
        view = ClusterView(config.name, 0.0)
        transport = TransportPool(
            config, create_host_runner, log, SharedApiClient(config, log).get, lambda: view
        ).add(config.hosts[0])
        return Refresher(transport, transport.host, transport.etcd_query_layout)

    def time_backup(self) -> float:
        args = ["-m", "etcdtui", "backup", "--config", str(self.config), "--host", "masternode2", "--yes"]
        started = time.perf_counter()
        subprocess.run(
            [sys.executable, *args], env=self._env, check=True, capture_output=True, timeout=BACKUP_TIMEOUT
        )
        return time.perf_counter() - started


def _measure_refresh(with_fallback: _Setup, ssh_only: _Setup, rounds: int) -> Result:
    refreshers = with_fallback.make_refresher(), ssh_only.make_refresher()
    try:
        for _ in range(5):
            for refresher in refreshers:
                refresher.refresh()

        def make_timer(refresher: Refresher) -> Callable[[], float]:
            return lambda: time_call(refresher.refresh)

        return _make_result("a refresh", *run_alternately(rounds, *map(make_timer, refreshers)))
    finally:
        for refresher in refreshers:
            refresher.close()


def _make_result(label: str, with_fallback: list[float], ssh_only: list[float]) -> Result:
    ratio = median(
        [
            fallback_seconds / ssh_seconds
            for fallback_seconds, ssh_seconds in zip(with_fallback, ssh_only, strict=True)
        ]
    )
    return Result(
        f"{label} over SSH, with the API as a fallback",
        f"{ratio:.2f} × as long",
        GOAL,
        ratio <= MAX_SLOWDOWN,
        [
            format_milliseconds("with fallback", with_fallback),
            format_milliseconds("SSH only", ssh_only),
            describe_load(),
        ],
    )
