"""The log view: its first screen, loading compared with lnav, and keys while it follows a busy log."""

import os
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import start_dashboard
from tests.bench.report import Result, format_milliseconds, median, p95
from tests.support.logs.sample_lines import add_runtime_time, generate_busy_log
from tests.support.terminal import TerminalProgram, make_environment

LARGE_LOG_BYTES = 50_000_000
LOADED_LINES = 200_000
FOLLOWED_LINES_PER_SECOND = 2000
START_TIME = 1_790_000_000.0
TIMEOUT = 120.0  # seconds
_FIRST_ROW_TEXT = "took too long"


def measure_saved_logs(directory: Path, quick: bool) -> Iterator[Result]:
    env, rounds = make_environment(directory), 1 if quick else 5
    large_logs = [directory / f"member-{number}.log" for number in range(3)]
    for number, path in enumerate(large_logs):
        with path.open("w") as file:
            lines = _generate_saved_log(number)
            while file.tell() < LARGE_LOG_BYTES:
                file.writelines(islice(lines, 1000))
    _time_view(large_logs, env, _FIRST_ROW_TEXT)  # compiles the modules
    times = [_time_view(large_logs, env, _FIRST_ROW_TEXT)[0] for _ in range(rounds)]
    yield Result.from_times("first screen of three logs of 50 MB", times, median)

    log = directory / "loaded.log"
    with log.open("w") as file:
        file.writelines(islice(_generate_saved_log(0), LOADED_LINES))
    lnav = shutil.which("lnav")
    times, lnav_times, peak_bytes = [], [], 0
    for _ in range(rounds):
        seconds, memory_bytes = _time_view([log], env, f"{LOADED_LINES:,} lines")
        times.append(seconds)
        peak_bytes = max(peak_bytes, memory_bytes)
        if lnav:
            lnav_times.append(_time_lnav(lnav, log, directory))
    yield Result.from_figure("memory for 200,000 lines", f"{peak_bytes / 2**20:.0f} MB")
    raw = [format_milliseconds("start of the program to all lines on screen", times)]
    name, goal = "loading 200,000 lines", "3 × lnav"
    if lnav_times:
        ratio = median(times) / median(lnav_times)
        raw.append(format_milliseconds("lnav without a screen, to the last line", lnav_times))
        yield Result(name, f"{ratio:.2f} × lnav", goal, ratio <= 3, raw)
    else:
        yield Result(name, "lnav is not on the PATH", goal, None, raw)


def _generate_saved_log(seed: int) -> Iterator[str]:
    """Yield lines as must-gather saves them."""
    for number, line in enumerate(generate_busy_log(seed, START_TIME, 40)):
        yield add_runtime_time(START_TIME + number / 40, line) + "\n"


def _time_view(paths: Sequence[Path], env: Mapping[str, str], text: str) -> tuple[float, int]:
    """Return the seconds until the view shows the text, and its peak memory in bytes."""
    argv = [sys.executable, "-m", "etcdtui", "logs", "--interactive", "--from", *map(str, paths)]
    with TerminalProgram(argv, env, columns=120, lines=36) as program:
        shown_at = program.wait_for_text(text, timeout=TIMEOUT)
        assert shown_at is not None, program.get_output_tail()
        peak = re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{program.pid}/status").read_text())
        assert peak is not None
        return shown_at - program.started_at, int(peak[1]) * 1024


def _time_lnav(lnav: str, log: Path, directory: Path) -> float:
    """Return the seconds that lnav needs to index a log and print its last line."""
    started_at = time.monotonic()
    command = [lnav, "-n", "-c", ":goto 100%", str(log)]
    env = {"PATH": os.defpath, "HOME": str(directory)}
    subprocess.run(command, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
    return time.monotonic() - started_at


def measure_following(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    """Add lines to a member's log, and time a key in the dashboard's view of it, with every line unfolded."""
    log = next(lab.directory.glob("nodes/masternode1/var/log/pods/*etcd*/etcd/0.log"))
    with start_dashboard(lab.config, directory) as program:
        times = _time_following(program, log, 30 if quick else 150)
        has_dropped = "were dropped" in program.text()
    result = Result.from_times("key to screen while following 2,000 lines a second", times, p95)
    yield replace(result, met=False, raw=[*result.raw, "lines were dropped"]) if has_dropped else result


def _time_following(program: TerminalProgram, log: Path, rounds: int) -> list[float]:
    stopped = threading.Event()
    writer = threading.Thread(target=_append_lines, args=(log, stopped))
    program.expect_text("masternode3", "leader")
    program.time_key("l", "following")
    program.send("0z")
    times = []
    writer.start()
    try:
        program.expect_text(_FIRST_ROW_TEXT)
        for expected, pause_seconds in (("paused", 0.05), ("following", 0.67)) * rounds:
            times.append(program.time_key("f", expected))
            time.sleep(pause_seconds)
    finally:
        stopped.set()
        writer.join()
    return times


def _append_lines(log: Path, stopped: threading.Event) -> None:
    started_at, written_count = time.monotonic(), 0
    lines = generate_busy_log(0, time.time(), FOLLOWED_LINES_PER_SECOND)
    with log.open("ab", buffering=0) as file:
        while not stopped.wait(0.05):
            due_count = int((time.monotonic() - started_at) * FOLLOWED_LINES_PER_SECOND)
            file.write("".join(f"{line}\n" for line in islice(lines, due_count - written_count)).encode())
            written_count = due_count
