"""The time from the last rollout to the end of a restore, on the simulated cluster with its real delays."""

import os
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

from tests.bench.report import Result
from tests.sim.cluster import SimulatedCluster
from tests.sim.program import Etcdtui
from tests.support.restore.endings import (
    MAX_SECONDS_AFTER_ROLLOUT,
    REAL_GOAL_POLLS,
    RESTORES,
    measure_end_of_restore,
)

PART = "restore-end"


def run_benchmark(directory: Path) -> Iterator[Result]:
    seconds = {}
    for name, (release, plan_restore) in RESTORES.items():
        cluster, state = SimulatedCluster(release=release), directory / name
        state.mkdir()
        with patch.dict(os.environ, XDG_STATE_HOME=str(state)):  # a restore saves its report there
            try:
                etcdtui = Etcdtui(cluster, state, intervals=REAL_GOAL_POLLS)
                seconds[name] = measure_end_of_restore(cluster, etcdtui, plan_restore)
            finally:
                cluster.scheduler.close()
    longest = max(seconds.values())
    yield Result(
        "from the end of the last rollout to the end of a restore",
        f"{longest:.0f} s",
        f"≤ {MAX_SECONDS_AFTER_ROLLOUT} s",
        longest <= MAX_SECONDS_AFTER_ROLLOUT,
        [f"{name}: {value:.0f} s" for name, value in seconds.items()],
    )
