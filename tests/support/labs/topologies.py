"""Runs etcdtui in a separate process with its own state and data directory."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from tests.waiting import GIVE_UP


def said(folder: Path, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "etcdtui", *words],
        capture_output=True,
        text=True,
        timeout=GIVE_UP,
        env={**os.environ, "XDG_STATE_HOME": str(folder), "XDG_DATA_HOME": str(folder)},
        check=False,
    )
