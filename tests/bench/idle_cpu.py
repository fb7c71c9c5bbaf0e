"""The idle dashboard's CPU time and memory."""

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.demo import Lab
from tests.bench import process_usage
from tests.bench.large_lab import run_large_lab
from tests.bench.launch import SETTLE_SECONDS, start_dashboard
from tests.bench.report import Result
from tests.support.terminal import TerminalProgram

WINDOW_SECONDS = 20  # a multiple of the interval at which the metrics and the API are read


def run_benchmark(directory: Path, member_counts: Sequence[int], quick: bool) -> Iterator[Result]:
    for members in member_counts:
        name = f"the idle dashboard with {members} members"
        try:
            with run_large_lab(members) as lab:
                with _run_idle_dashboard(lab, members, directory):
                    pass  # compiling would add to the memory
                for _ in range(1 if quick else 2):
                    with _run_idle_dashboard(lab, members, directory) as program:
                        yield Result.from_figure(name, _measure_usage(program))
        except EtcdTuiError as error:
            yield Result.from_figure(name, f"not measured: {error}")


@contextmanager
def _run_idle_dashboard(lab: Lab, members: int, directory: Path) -> Iterator[TerminalProgram]:
    with start_dashboard(lab.config, directory) as program:
        if program.wait_for_text(f"{members}/{members} healthy", timeout=90) is None:
            raise EtcdTuiError(f"The members were never all healthy: {program.get_output_tail()}")
        time.sleep(SETTLE_SECONDS)
        yield program


def _measure_usage(program: TerminalProgram) -> str:
    before, started = process_usage.read_cpu_seconds(program.pid), time.monotonic()
    time.sleep(WINDOW_SECONDS)
    after, elapsed = process_usage.read_cpu_seconds(program.pid), time.monotonic() - started
    megabytes = process_usage.read_resident_megabytes(program.pid)
    if before is None or after is None or megabytes is None:
        raise EtcdTuiError(f"The dashboard is not running, or there is no /proc: {program.get_output_tail()}")
    return f"{(after - before) / elapsed:.2%} of a core, {megabytes:.0f} MB"
