"""A Ctrl-C while the program is still loading ends it without any output."""

from __future__ import annotations

import signal
import subprocess
import sys

import pytest

from tests.support.waiting import WAIT_TIMEOUT

# The signal arrives while the command line module is being imported.
_PROGRAM = """
import os, signal, sys
signal.signal(signal.SIGINT, {before})
class Meanwhile:
    def find_spec(self, name, *rest):
        if name == "etcdtui.cli.main":
            os.kill(os.getpid(), signal.SIGINT)
sys.meta_path.insert(0, Meanwhile())
sys.argv = ["etcdtui", "--version"]
from etcdtui.__main__ import start
start()
"""


@pytest.mark.parametrize(
    ("handler", "code", "expected"),
    [("signal.default_int_handler", -signal.SIGINT, ""), ("signal.SIG_IGN", 0, "etcdtui ")],
    ids=["default", "ignored, as under nohup"],
)
def test_ctrl_c_during_startup_prints_no_traceback(handler, code, expected):
    argv = [sys.executable, "-c", _PROGRAM.format(before=handler)]
    completed = subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False)
    assert (completed.returncode, completed.stderr) == (code, "")
    assert completed.stdout.startswith(expected) and bool(completed.stdout) is bool(expected)
