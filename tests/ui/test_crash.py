"""A bug in the program gives a short message instead of a traceback, which would show local variables."""

import socket
import sys

import pytest

from tests.support.terminal import TerminalProgram, make_environment
from tests.support.waiting import WAIT_TIMEOUT

CRASHING_SCRIPT = """
import sys
from etcdtui.cli.main import main
from etcdtui.ui.app import EtcdTui

def action_help(self):
    secret = "a local variable"
    raise ValueError("no such page")

EtcdTui.action_help = action_help
sys.exit(main(sys.argv[1:]))
"""


@pytest.mark.tier("ci")
def test_crash_is_reported_without_a_traceback_or_local_variables(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        config = tmp_path / "clusters.toml"
        config.write_text(
            f'[clusters.prod]\nhosts = [{{ address = "127.0.0.1:{listener.getsockname()[1]}" }}]\n'
        )
        argv = [
            sys.executable,
            "-c",
            CRASHING_SCRIPT,
            "--config",
            str(config),
            "--log-file",
            str(tmp_path / "log"),
        ]
        with TerminalProgram(argv, make_environment(tmp_path), columns=80, lines=24) as program:
            assert program.wait_for_text("1 Members", timeout=WAIT_TIMEOUT), program.get_output_tail()
            program.send("?")
            assert program.wait_for_exit(WAIT_TIMEOUT), program.get_output_tail()
            program.expect_text("etcdtui itself failed", "no such page")  # the output is read in a thread
            output = program.text()[-3000:]
    assert program.process.returncode == 70
    assert "etcdtui itself failed" in output and "no such page" in output
    assert "Traceback" not in output and "a local variable" not in output
    logged = (tmp_path / "log").read_text()
    assert "in action_help" in logged and "ValueError" in logged and "a local variable" not in logged
