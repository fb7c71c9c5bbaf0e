"""Runs a job through a link, and notes the time and the bytes at each of its events."""

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection
from dataclasses import dataclass, field
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import make_measuring_environment
from tests.bench.vpn.link import SlowLink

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
    cut_steps: Collection[str] = (),
) -> JobRecord:
    """Run it as a user who has no files yet. The link is cut halfway through each of ``cut_steps``."""
    directory, record = Path(tempfile.mkdtemp(prefix=f"{job}-", dir=parent)), JobRecord()
    env = make_measuring_environment(parent)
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
