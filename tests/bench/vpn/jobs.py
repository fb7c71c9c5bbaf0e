"""Runs a job of either version through a link, and notes the time and the bytes at each of its events."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection
from dataclasses import dataclass, field
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.baseline import CURRENT, REPOSITORY, SLOWNESS_FACTOR, STARTUP_DIRECTORY
from tests.bench.launch import make_environment
from tests.bench.vpn.link import SlowLink
from tests.support.releases import extract_release

CUT_SECONDS = 60.0


@dataclass
class JobRecord:
    events: dict[tuple[str, str], dict] = field(default_factory=dict)  # the first of each step and state

    def measure(self, quantity: str, first: str = "job", last: str = "") -> float:
        """Return the "seconds" or "bytes" from the start of one step to the end of another."""
        return self.events[last or first, "done"][quantity] - self.events[first, "running"][quantity]

    @property
    def result(self) -> dict:
        return self.events["job", "done"]


def run_job(
    job: str,
    lab: Lab,
    parent: Path,
    link: SlowLink | None,
    *,
    version: str = CURRENT,
    cut_steps: Collection[str] = (),
) -> JobRecord:
    """Run it as a user who has no files yet. The link is cut halfway through each of ``cut_steps``."""
    directory, record = Path(tempfile.mkdtemp(prefix=f"{job}-", dir=parent)), JobRecord()
    source = REPOSITORY if version == CURRENT else extract_release(version, parent, STARTUP_DIRECTORY)
    env = make_environment(parent) | {
        "PYTHONPATH": f"{source}{os.pathsep}{source / STARTUP_DIRECTORY}",
        "ETCDTUI_TEST_SLOWNESS_FACTOR": str(SLOWNESS_FACTOR),
    }
    link = link or _NoLink()
    argv = [
        sys.executable,
        "-P",
        Path(__file__).with_name("player.py"),
        link.write_config(lab.config, directory),
        job,
    ]
    with (
        subprocess.Popen(argv, env=env, stdout=subprocess.PIPE) as player,
        (directory / "events.json").open("w") as log,
    ):
        for event in map(json.loads, player.stdout):
            if (key := (event["step"], event["state"])) in record.events:
                continue
            record.events[key] = event | {"seconds": time.monotonic(), "bytes": link.total_bytes}
            print(json.dumps(record.events[key]), file=log, flush=True)
            if event["state"] == "halfway" and event["step"] in cut_steps:
                with link.cut():
                    time.sleep(CUT_SECONDS)
    assert ("job", "done") in record.events, list(record.events.values())[-3:]
    return record


class _NoLink(SlowLink):
    def forward(self, port: int) -> int:
        return port
