"""Runs the real program as a user does: precompiled, in a terminal, with its own state directory."""

import os
import re
import sys
from pathlib import Path

from tests.support.releases import ROOT
from tests.support.terminal import TerminalProgram, make_environment

HEALTHY_VERDICT = (re.compile("HEALTHY|WARNING"), "3/3 healthy")  # a lab without a backup gets a warning
SETTLE_SECONDS = 12.0  # after the verdict, until the work of the start is over


def make_measuring_environment(directory: Path) -> dict[str, str]:
    """With the real thresholds, a busy machine looks like a slow cluster, which etcdtui would profile."""
    return make_environment(directory) | {
        "PYTHONPATH": f"{ROOT}{os.pathsep}{ROOT / 'tests/support/child_startup'}",
        "ETCDTUI_TEST_SLOWNESS_FACTOR": "100",
    }


def start_dashboard(config: Path, directory: Path, *flags: str) -> TerminalProgram:
    """Start the dashboard, with its own state for each lab."""
    env = make_measuring_environment(directory) | {"XDG_STATE_HOME": str(config.parent / "dashboard-state")}
    argv = [sys.executable, "-m", "etcdtui", "--config", str(config), *flags]
    return TerminalProgram(argv, env, columns=120, lines=36)
