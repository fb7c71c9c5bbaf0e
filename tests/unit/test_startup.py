"""Little is loaded before the first frame, and a Ctrl-C meanwhile ends the program without any output."""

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

_LIST_EARLY_MODULES = """
import sys
from etcdtui.__main__ import start
from etcdtui.ui import outline
sys.stdin.isatty = sys.stdout.isatty = lambda: True
outline.show_outline = lambda name: sys.exit(print(*sys.modules))
start()
"""
MAX_EARLY_MODULES = 55  # of our own, including packages: the command line, the configuration and the layout
LATE_MODULES = (
    *("textual", "asyncio", "paramiko", "kubernetes"),
    *("etcdtui.monitoring", "etcdtui.procedures", "etcdtui.remote", "etcdtui.model.assessment"),
)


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


def test_first_frame_is_drawn_after_few_imports(tmp_path):
    config = tmp_path / "clusters.toml"
    config.write_text('[clusters.prod]\nhosts = [{ address = "local" }]\n')
    argv = [sys.executable, "-c", _LIST_EARLY_MODULES, "--config", str(config)]
    modules = subprocess.check_output(argv, text=True, timeout=WAIT_TIMEOUT).split()
    own_modules = [name for name in modules if name.startswith("etcdtui.")]
    assert "etcdtui.ui.outline" in own_modules and len(own_modules) <= MAX_EARLY_MODULES, own_modules
    assert not set(LATE_MODULES) & set(modules)
