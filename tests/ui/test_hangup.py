"""The dashboard ends when its terminal goes away."""

import os
import pty
import select
import signal
import socket
import subprocess
import sys

import pytest

from tests.support.terminal import FOOTER_TEXT, make_environment
from tests.support.waiting import WAIT_TIMEOUT

_PROGRAM = """
import os, runpy, sys
class Announcer:
    def find_spec(self, name, *rest):
        if name == "textual":
            os.write(1, b"loading textual")  # print may write twice, and fail on the closed terminal
sys.meta_path.insert(0, Announcer())
runpy.run_module("etcdtui", run_name="__main__")
"""


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("awaited_text", "sends_sighup"),
    [
        (FOOTER_TEXT, False),
        (FOOTER_TEXT, True),
        pytest.param("loading textual", False, marks=pytest.mark.tier("all")),
    ],
)
def test_dashboard_exits_with_0_when_its_terminal_is_closed(tmp_path, awaited_text, sends_sighup):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        config = tmp_path / "clusters.toml"
        config.write_text(
            f'[clusters.prod]\nhosts = [{{ address = "127.0.0.1:{listener.getsockname()[1]}" }}]\n'
        )
        terminal, child_end = pty.openpty()  # it reports no size, like a serial console
        process = subprocess.Popen(
            [sys.executable, "-c", _PROGRAM, "--config", str(config)],
            stdin=child_end,
            stdout=child_end,
            stderr=child_end,
            env=make_environment(tmp_path),
            start_new_session=True,
        )
        os.close(child_end)
        try:
            output = b""
            while awaited_text.encode() not in output:
                assert select.select([terminal], [], [], WAIT_TIMEOUT)[0], output
                output += os.read(terminal, 65536)
            if sends_sighup:
                process.send_signal(signal.SIGHUP)
            os.close(terminal)
            assert process.wait(WAIT_TIMEOUT) == 0
        finally:
            process.kill()
            process.wait()
