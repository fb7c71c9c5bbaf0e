"""A Ctrl-C while the program is still loading ends it without any output."""

from __future__ import annotations

import signal
import subprocess
import sys

import pytest

from tests.waiting import GIVE_UP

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
    ("before", "code", "said"),
    [("signal.default_int_handler", -signal.SIGINT, ""), ("signal.SIG_IGN", 0, "etcdtui ")],
    ids=["default", "ignored, as under nohup"],
)
def test_an_interruption_while_it_loads_is_no_traceback(before: str, code: int, said: str) -> None:
    words = [sys.executable, "-c", _PROGRAM.format(before=before)]
    done = subprocess.run(words, capture_output=True, text=True, timeout=GIVE_UP, check=False)
    assert (done.returncode, done.stderr) == (code, "")
    assert done.stdout.startswith(said) and bool(done.stdout) is bool(said)
