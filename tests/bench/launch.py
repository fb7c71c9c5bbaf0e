"""Runs the real program as a user does: precompiled, in a terminal, with its own state directory."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path

from etcdtui.child_processes import processes
from tests.bench.process_usage import read_resident_megabytes
from tests.bench.report import Result
from tests.bench.terminal import TerminalProgram

PANE_TITLES = ("1 Members", "2 Latency", "3 Backups", "4 Findings")
FOOTER_TEXT = "Quit"
EMPTY_APP_TEXT = "nothing to show"
_EMPTY_APP = f"""
from textual.app import App
from textual.widgets import Static

class EmptyApp(App):
    def compose(self):
        yield Static({EMPTY_APP_TEXT!r})

EmptyApp().run()
"""


def make_environment(directory: Path) -> dict[str, str]:
    """Return an environment with bytecode and state in ``directory``, like an installed package."""
    env = processes.make_python_environment()
    for name in ("PYTHONDONTWRITEBYTECODE", "NO_COLOR", "TEXTUAL_THEME", "COLUMNS", "LINES"):
        env.pop(name, None)
    state = {"XDG_STATE_HOME": str(directory / "state"), "PYTHONPYCACHEPREFIX": str(directory / "pycache")}
    return {**env, **state, "TERM": "xterm-256color", "COLORTERM": "truecolor"}


def start_dashboard(
    config: Path, env: Mapping[str, str], *, option: str = "--config", columns: int = 120, lines: int = 36
) -> TerminalProgram:
    argv = [sys.executable, "-m", "etcdtui", option, str(config)]
    return TerminalProgram(argv, env, columns=columns, lines=lines)


def start_empty_app(env: Mapping[str, str]) -> TerminalProgram:
    """Start a Textual app that only shows ``EMPTY_APP_TEXT``. No Textual app can start faster."""
    return TerminalProgram([sys.executable, "-c", _EMPTY_APP], env, columns=120, lines=36)


def time_python_startup(env: Mapping[str, str]) -> float:
    """Seconds for ``python -c pass``, the minimum start-up time of a Python program."""
    started = time.perf_counter()
    subprocess.run([sys.executable, "-c", "pass"], env=dict(env), cwd=os.sep, check=True)
    return time.perf_counter() - started


def time_empty_app(env: Mapping[str, str]) -> float:
    """Return the seconds until the first frame of an empty Textual app."""
    with start_empty_app(env) as program:
        return program.expect_text(EMPTY_APP_TEXT) - program.started_at


def compare_memory(name: str, megabytes: float, max_ratio: float, *raw: str) -> Result:
    """Compare with the memory of an empty Textual app."""
    with start_empty_app(processes.make_python_environment()) as program:
        program.expect_text(EMPTY_APP_TEXT)
        reference = read_resident_megabytes(program.pid)
    if reference is None:
        return Result(
            name, f"{megabytes:.0f} MB, but there is no /proc to compare", f"≤ {max_ratio:g} ×", None
        )
    sizes = f"{megabytes:.0f} MB against {reference:.0f} MB"
    return Result.from_ratio(name, megabytes / reference, "an empty Textual app", max_ratio, [sizes, *raw])
