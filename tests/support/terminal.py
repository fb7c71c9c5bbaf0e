"""Runs a program in a pseudo-terminal, and measures when it prints a text or responds to a key."""

import contextlib
import os
import pty
import re
import signal
import subprocess
import termios
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

from etcdtui.child_processes import processes

FOOTER_TEXT = "Quit"
EXPECT_TIMEOUT = 90.0  # seconds
_ESCAPES = re.compile(
    rb"\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)|\x1bP.*?\x1b\\|\x1b[ -/]*[0-~]"
)


def make_environment(directory: Path) -> dict[str, str]:
    """Return an environment with bytecode and state in ``directory``, like an installed package."""
    env = processes.make_python_environment()
    for name in ("PYTHONDONTWRITEBYTECODE", "NO_COLOR", "TEXTUAL_THEME", "COLUMNS", "LINES"):
        env.pop(name, None)
    state = {"XDG_STATE_HOME": str(directory / "state"), "PYTHONPYCACHEPREFIX": str(directory / "pycache")}
    return {**env, **state, "TERM": "xterm-256color", "COLORTERM": "truecolor"}


class TerminalProgram:
    """A program that starts immediately. ``started_at`` is the monotonic time just before its start."""

    def __init__(self, argv: Sequence[str], env: Mapping[str, str], *, columns: int, lines: int) -> None:
        self._pty, child_end = pty.openpty()
        termios.tcsetwinsize(child_end, (lines, columns))
        self._blocks: list[tuple[float, bytes]] = []
        self._changed = threading.Condition()
        self._is_closed = False
        self.started_at = time.monotonic()
        self.process = subprocess.Popen(
            argv, stdin=child_end, stdout=child_end, stderr=child_end, env=dict(env), start_new_session=True
        )
        os.close(child_end)
        threading.Thread(target=self._read, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    @property
    def pid(self) -> int:
        return self.process.pid

    def send(self, keys: str) -> float:
        """Press keys and return the monotonic time just before. Does nothing if the program has exited."""
        now = time.monotonic()
        with contextlib.suppress(OSError):
            os.write(self._pty, keys.encode())
        return now

    def resize(self, *, columns: int, lines: int) -> None:
        termios.tcsetwinsize(self._pty, (lines, columns))
        self.process.send_signal(signal.SIGWINCH)  # the terminal is not the program's controlling one

    def get_position(self) -> int:
        """Return the current position in the output, for ``wait_for_text``."""
        with self._changed:
            return len(self._blocks)

    def wait_for_text(self, *marks: str | re.Pattern[str], timeout: float, since: int = 0) -> float | None:
        """Return the monotonic time at which the last of these texts appeared, or None after the timeout."""
        deadline = time.monotonic() + timeout
        patterns = [re.compile(re.escape(mark)) if isinstance(mark, str) else mark for mark in marks]
        position = since
        with self._changed:
            while True:
                while position < len(self._blocks):
                    position += 1
                    text = self._strip_escapes(since, position)
                    if all(mark.search(text) for mark in patterns):
                        return self._blocks[position - 1][0]
                remaining = deadline - time.monotonic()
                if remaining <= 0 or self._is_closed:
                    return None
                self._changed.wait(remaining)

    def expect_text(self, *marks: str | re.Pattern[str], since: int = 0) -> float:
        """Return the monotonic time at which the last of these texts appeared. They must appear."""
        shown_at = self.wait_for_text(*marks, timeout=EXPECT_TIMEOUT, since=since)
        assert shown_at is not None, f"{marks} did not appear: {self.get_output_tail()}"
        return shown_at

    def time_key(self, key: str, mark: str | re.Pattern[str]) -> float:
        """Press a key, and return the seconds until the text appears."""
        position = self.get_position()
        pressed_at = self.send(key)
        return self.expect_text(mark, since=position) - pressed_at

    def text(self) -> str:
        """Complete output without escape sequences."""
        with self._changed:
            return self._strip_escapes(0, len(self._blocks))

    def get_output_tail(self) -> str:
        """End of the output in one line."""
        return " ".join(self.text().split())[-200:]

    def wait_for_exit(self, timeout: float) -> float | None:
        """Return the monotonic time of the exit, or None after the timeout."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(timeout)
            return time.monotonic()
        return None

    def close(self) -> None:
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(2)
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def _strip_escapes(self, since: int, until: int) -> str:
        output = b"".join(data for _, data in self._blocks[since:until])
        return _ESCAPES.sub(b"", output).decode("utf-8", "replace")

    def _read(self) -> None:
        while True:
            try:
                data = os.read(self._pty, 65536)
            except OSError:  # the other end is closed
                data = b""
            with self._changed:
                if data:
                    self._blocks.append((time.monotonic(), data))
                else:
                    self._is_closed = True
                self._changed.notify_all()
            if not data:
                os.close(self._pty)
                return
