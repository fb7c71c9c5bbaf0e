"""Keys that are pressed before the app is loaded."""

import signal
import socket
import sys
from collections.abc import Iterator

import pytest

from tests.support.terminal import TerminalProgram, make_environment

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
    """A dashboard that is still loading, and whose host never answers."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        config = tmp_path / "clusters.toml"
        config.write_text(
            f'[clusters.prod]\nhosts = [{{ address = "127.0.0.1:{listener.getsockname()[1]}" }}]\n'
        )
        argv = [sys.executable, "-c", _SLOW_PROGRAM, "--config", str(config)]
        env = make_environment(tmp_path)
        del env["PYTHONPYCACHEPREFIX"]  # an empty cache would mean compiling every library
        with TerminalProgram(argv, env, columns=80, lines=24) as started:
            started.expect_text("waiting for a key")
            yield started


@pytest.mark.tier("ci")
def test_keys_pressed_during_the_start_act_once_the_app_is_loaded(program):
    program.send(":quit\r")
    program.expect_text("exit code 0, same modes: True.")


@pytest.mark.tier("ci")
def test_ctrl_c_during_the_start_leaves_the_terminal_as_it_was(program):
    program.process.send_signal(signal.SIGINT)
    program.expect_text("exit code 130, same modes: True.")
