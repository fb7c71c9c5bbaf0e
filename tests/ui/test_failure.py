"""A bug in the program gives a short message instead of a traceback, which would show local variables."""

from __future__ import annotations

import socket
import sys

from tests.bench.program import environment
from tests.bench.terminal import Program
from tests.waiting import GIVE_UP

FAILS = """
import sys
from etcdtui.cli.main import main
from etcdtui.ui.app import EtcdTui

def action_help(self):
    secret = "a local variable"
    raise ValueError("no such page")

EtcdTui.action_help = action_help
sys.exit(main(sys.argv[1:]))
"""


def test_an_error_in_the_program_is_a_sentence(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        config = tmp_path / "clusters.toml"
        config.write_text(
            f'[clusters.prod]\nhosts = [{{ address = "127.0.0.1:{taken.getsockname()[1]}" }}]\n'
        )
        words = [sys.executable, "-c", FAILS, "--config", str(config), "--log-file", str(tmp_path / "log")]
        with Program(words, environment(tmp_path), columns=80, lines=24) as program:
            assert program.when("1 Members", timeout=GIVE_UP), program.last_words()
            program.send("?")
            assert program.ended(GIVE_UP), program.last_words()
            shown = program.text()[-3000:]
    assert program.process.returncode == 70
    assert "etcdtui itself failed" in shown and "no such page" in shown
    assert "Traceback" not in shown and "a local variable" not in shown
    logged = (tmp_path / "log").read_text()
    assert "in action_help" in logged and "ValueError" in logged and "a local variable" not in logged
