"""The dashboard's memory during an hour of faults, random keys and resizes."""

import itertools
import random
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import HEALTHY_VERDICT, start_dashboard
from tests.bench.process_usage import read_resident_megabytes
from tests.bench.report import Result
from tests.support.terminal import TerminalProgram

PART = "soak"
SLOPE_MINUTES = 20
PAUSE_SECONDS = 0.5
ESC = "\x1b"
# Without q, the colon and the palette, so that no random text can quit or name a host.
KEYS = (
    *"123456jkgGsSfytdlaxrewzHJ@?/<>[]pKC0ov\t\r\r\r\r\r",
    *(f"{ESC}[{end}" for end in "ABCD"),
    *[ESC] * 10,
)
COMMANDS = "diagnose logs details marks doctor hashes health journal log manual theme help graphs events"
LAB_ACTIONS = (
    ("stop", "masternode3"),
    ("start", "masternode3"),
    ("freeze", "masternode2"),
    ("thaw", "masternode2"),
    ("api-down", None),
    ("api-up", None),
    ("power-off", "masternode1"),
    ("power-on", "masternode1"),
    ("stop-ssh", "masternode2"),
    ("start-ssh", "masternode2"),
    ("quorum-loss", None),
    ("quorum-back", None),
)


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    rng = random.Random(1)
    series: list[float] = []
    with Lab() as lab:
        with start_dashboard(lab.config, directory) as program:
            program.expect_text(*HEALTHY_VERDICT)  # compiling would add to the memory
        with start_dashboard(lab.config, directory, "--read-only") as program:
            program.expect_text(*HEALTHY_VERDICT)
            for minute, (action, node) in zip(range(1, 3 if quick else 61), itertools.cycle(LAB_ACTIONS)):
                lab.run_action(action, node)
                while time.monotonic() < program.started_at + minute * 60:
                    _send_random_input(program, rng)
                megabytes = read_resident_megabytes(program.pid)
                assert megabytes, (
                    f"The dashboard has ended, or there is no /proc: {program.get_output_tail()}"
                )
                series.append(megabytes)
                yield Result(f"memory in minute {minute} of the soak", f"{megabytes:.1f} MB", "", None)
    last = series[-SLOPE_MINUTES:]
    slope = statistics.linear_regression(range(len(last)), last).slope
    yield Result.from_figure(f"growth in the last {len(last)} minutes", f"{slope:+.2f} MB a minute")


def _send_random_input(program: TerminalProgram, rng: random.Random) -> None:
    draw = rng.random()
    if draw < 0.03:
        program.resize(columns=rng.randint(40, 200), lines=rng.randint(12, 60))
    elif draw < 0.07:
        for keys in (ESC, ESC, f":{rng.choice(COMMANDS.split())}\r"):
            program.send(keys)
            time.sleep(PAUSE_SECONDS)
    else:
        program.send(rng.choice(KEYS))
    time.sleep(PAUSE_SECONDS)
