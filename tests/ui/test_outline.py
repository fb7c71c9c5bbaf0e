"""The first frame is drawn before the app is loaded, and hands the terminal over to it."""

from __future__ import annotations

import signal
import socket
import sys
from collections.abc import Iterator

import pytest
from rich.cells import cell_len

from etcdtui.ui.outline import CLOSE_SCREEN, OPEN_SCREEN, render_outline
from tests.bench.launch import make_environment
from tests.bench.terminal import TerminalProgram

# The app is not loaded until a key has been pressed, as on a very slow machine.
_SLOW_PROGRAM = """
import select, signal, sys, termios
class Slow:
    def find_spec(self, name, *rest):
        if name == "textual":
            print("waiting for a key", flush=True)
            # Python handles a signal that arrives just before a system call only when that call returns.
            while not select.select([0], [], [], 0.05)[0]:
                pass
sys.meta_path.insert(0, Slow())
signal.signal(signal.SIGINT, signal.default_int_handler)
from etcdtui.__main__ import start
modes = termios.tcgetattr(0)
print(f"exit code {start()}, same modes: {termios.tcgetattr(0) == modes}.")
"""


@pytest.fixture
def program(tmp_path) -> Iterator[TerminalProgram]:
    """A dashboard that shows its outline, and whose host never answers."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        config = tmp_path / "clusters.toml"
        config.write_text(
            f'[clusters.prod]\nhosts = [{{ address = "127.0.0.1:{listener.getsockname()[1]}" }}]\n'
        )
        argv = [sys.executable, "-c", _SLOW_PROGRAM, "--config", str(config)]
        env = make_environment(tmp_path)
        del env["PYTHONPYCACHEPREFIX"]  # an empty cache would mean compiling every library
        with TerminalProgram(argv, env, columns=80, lines=24) as started:
            started.expect_text("prod", "STARTING", "1 Members", "waiting for a key")
            yield started


@pytest.mark.parametrize(("width", "height"), [(80, 24), (120, 36), (200, 55), (40, 12), (5, 3), (1, 1)])
def test_outline_fits_any_terminal_whatever_the_name(width, height):
    lines = render_outline("東京\x1b[2J" * 20, width, height)
    assert len(lines) == max(1, height - 1) and "\x1b" not in lines[0]
    assert {cell_len(line) for line in lines if line} == {width}


@pytest.mark.tier("ci")
def test_keys_pressed_on_the_outline_act_once_the_app_is_loaded(program):
    program.send(":quit\r")
    program.expect_text("exit code 0, same modes: True.")
    assert program.count_output(OPEN_SCREEN) == program.count_output(CLOSE_SCREEN) == 1


@pytest.mark.tier("ci")
def test_ctrl_c_on_the_outline_restores_the_terminal(program):
    program.process.send_signal(signal.SIGINT)
    program.expect_text("exit code 130, same modes: True.")
    assert program.count_output(CLOSE_SCREEN) == 1
