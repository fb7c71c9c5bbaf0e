"""Rewrites the stored screens, the stored plans and the manual's examples.

Run ``python -m tests.tools.regenerate``. Further arguments go to pytest.
"""

import os
import subprocess
import sys
from pathlib import Path

TESTS = Path(__file__).parents[1]

if __name__ == "__main__":
    screens = sorted(
        path for path in TESTS.glob("ui/**/test_*.py") if "assert_frame" in path.read_text("utf-8")
    )
    plans = TESTS / "scenarios" / "runs" / "test_stored_plans.py"
    command = [sys.executable, "-m", "pytest", "--tier", "ci", plans, *screens, *sys.argv[1:]]
    sys.exit(subprocess.call(command, env={**os.environ, "ETCDTUI_UPDATE_FRAMES": "1"}))
