"""Cost of the idle dashboard and of monitoring nine members, and response time while all hosts are frozen."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.demo import Lab
from tests.bench import process_usage
from tests.bench.large_lab import run_large_lab
from tests.bench.launch import PANE_TITLES, make_environment, start_dashboard
from tests.bench.report import Result, describe_load, format_milliseconds, median, p95
from tests.bench.startup import HEALTHY_VERDICT
from tests.bench.terminal import TerminalProgram

SETTLE_SECONDS = 12.0
NAME = "7 key to screen while every SSH server is frozen"
GOAL = "< 100 ms, < 1 s"
IDLE_SIZES = ((120, 36), (200, 55))
MAX_IDLE_CORE_SHARE = 0.05


def measure_idle_dashboard(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    """Measure the CPU use of the dashboard of a healthy cluster while no key is pressed."""
    goal = f"≤ {MAX_IDLE_CORE_SHARE:.0%} of a core"
    for columns, lines in IDLE_SIZES:
        name = f"the idle dashboard, {columns}×{lines}"
        with start_dashboard(
            lab.config, make_environment(directory), columns=columns, lines=lines
        ) as program:
            if program.wait_for_text(*HEALTHY_VERDICT, timeout=30) is None:
                yield Result(name, f"no verdict: {program.get_output_tail()}", goal, None)
                continue
            time.sleep(SETTLE_SECONDS)
            before, started = process_usage.read_cpu_seconds(program.pid), time.monotonic()
            written = program.bytes_written
            time.sleep(15 if quick else 45)  # a multiple of the interval at which hosts are read
            after, elapsed = process_usage.read_cpu_seconds(program.pid), time.monotonic() - started
            output = (program.bytes_written - written) / elapsed
        if before is None or after is None:
            yield Result(name, "not measured: the program is gone, or there is no /proc", goal, None)
            continue
        share = (after - before) / elapsed
        details = [f"over {elapsed:.0f} s; {output / 1000:.1f} kB/s to the terminal", describe_load()]
        yield Result(name, f"{share:.1%} of a core", goal, share <= MAX_IDLE_CORE_SHARE, details)


def measure_large_cluster(directory: Path, nodes: int, quick: bool) -> Iterator[Result]:
    """Goal 6."""
    name, goal = f"6 watching {nodes} members each second, 160×50", "≤ 6 % of a core, ≤ 110 MB"
    try:
        with (
            run_large_lab(nodes) as lab,
            start_dashboard(lab.config, make_environment(directory), columns=160, lines=50) as program,
        ):
            healthy_at = program.wait_for_text("HEALTHY", f"{nodes}/{nodes} healthy", timeout=60)
            time.sleep(SETTLE_SECONDS)
            before, written, started = (
                process_usage.read_cpu_seconds(program.pid),
                program.bytes_written,
                time.monotonic(),
            )
            time.sleep(10 if quick else 40)
            after, elapsed = process_usage.read_cpu_seconds(program.pid), time.monotonic() - started
            megabytes = process_usage.read_resident_megabytes(program.pid)
            output = (program.bytes_written - written) / elapsed
    except EtcdTuiError as error:
        yield Result(name, f"not measured: {error}", goal, None)
        return
    if before is None or after is None or megabytes is None:
        yield Result(name, "not measured: the program is gone, or there is no /proc", goal, None)
        return
    share = (after - before) / elapsed
    yield Result(
        name,
        f"{share * 100:.1f} % of a core, {megabytes:.0f} MB",
        goal,
        share <= 0.06 and megabytes <= 110,
        [
            f"over {elapsed:.0f} s; {output / 1000:.1f} kB/s to the terminal; "
            f"{'all were healthy before' if healthy_at else 'they were never all healthy'}",
            describe_load(),
        ],
    )


def measure_keys(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    """Goal 7. Only a newly focused pane repaints its title."""
    nodes = [f"masternode{n}" for n in (1, 2, 3)]
    with start_dashboard(lab.config, make_environment(directory)) as program:
        healthy = program.wait_for_text(*HEALTHY_VERDICT, timeout=20)
        if healthy is None:
            yield Result(NAME, f"no verdict: {program.get_output_tail()}", GOAL, None)
            return
        before = _time_pane_keys(program, 10 if quick else 30)
        try:
            for node in nodes:
                lab.run_action("freeze-ssh", node)
            frozen = time.monotonic()
            time.sleep(1.0)
            keys = _time_pane_keys(program, 25 if quick else 80)
            lasted = time.monotonic() - frozen
            pressed = program.send("q")
            exited_at = program.wait_for_exit(15)
        finally:
            for node in nodes:
                lab.run_action("thaw-ssh", node)
    frozen_times = [key for key in keys if key is not None]
    normal_times = [key for key in before if key is not None]
    if not frozen_times or not normal_times:
        yield Result(NAME, "never seen", GOAL, None)
        return
    quit_seconds = exited_at - pressed if exited_at else None
    yield Result(
        NAME,
        f"median {median(frozen_times) * 1e3:.0f} ms, p95 {p95(frozen_times) * 1e3:.0f} ms "
        f"({p95(frozen_times) / p95(normal_times):.1f} × the p95 before); "
        f"q to exit {f'{quit_seconds:.2f} s' if quit_seconds else 'never'}",
        GOAL,
        p95(frozen_times) < 0.1
        and quit_seconds is not None
        and quit_seconds < 1.0
        and len(frozen_times) == len(keys),
        [
            format_milliseconds("frozen", frozen_times)
            + f"; not seen within 2 s: {len(keys) - len(frozen_times)}",
            format_milliseconds("before", normal_times) + f"; frozen for {lasted:.1f} s",
            describe_load(),
        ],
    )


def _time_pane_keys(program: TerminalProgram, times: int) -> list[float | None]:
    durations: list[float | None] = []
    for number in itertools.islice(itertools.cycle((2, 3, 4, 1)), times):
        since = program.get_position()
        pressed = program.send(str(number))
        displayed_at = program.wait_for_text(PANE_TITLES[number - 1], timeout=2, since=since)
        durations.append(None if displayed_at is None else displayed_at - pressed)
        time.sleep(0.137)  # not a divisor of a second, to cover all times between two frames
    return durations
