"""Runs etcdtui in a separate process with its own state and data directory."""

import os
import subprocess
import sys
from pathlib import Path

from tests.support.waiting import WAIT_TIMEOUT


def run_etcdtui(directory: Path, *args: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "etcdtui", *args],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT,
        env={**os.environ, "XDG_STATE_HOME": str(directory), "XDG_DATA_HOME": str(directory)},
        check=False,
    )
