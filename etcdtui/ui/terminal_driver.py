"""The driver for POSIX terminals. It ends the app when the terminal goes away, with or without a SIGHUP."""

import asyncio
import os
import shutil
import signal
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any, TextIO

from textual.drivers.linux_driver import LinuxDriver

from etcdtui.ui.base import BaseApp
from etcdtui.ui.rendering.ascii import needs_ascii, to_ascii
from etcdtui.ui.textual_private import wrap_driver_output

HANGUP_EXIT_TIMEOUT = 30


class TerminalDriver(LinuxDriver):
    """Ends the app as quitting does, so that a running procedure can be resumed. Writes ASCII if needed."""

    def __init__(self, app: BaseApp, **options: Any) -> None:
        # If the terminal reports no size, Textual makes two guesses and resizes between them forever.
        options["size"] = options.get("size") or shutil.get_terminal_size()
        super().__init__(app, **options)
        self._request_exit = partial(
            asyncio.get_running_loop().call_soon_threadsafe,
            app.exit_because,
            "the terminal is gone",
            context=copy_context(),
        )
        self.exit_event = _InputStopEvent(self.fileno)
        self._is_ascii = needs_ascii()
        self._is_hung_up = False
        self._terminal_fds = [fd for fd in (0, 1, 2) if os.isatty(fd)]
        wrap_driver_output(self, lambda file: _GuardedOutput(file, self._handle_hangup))
        self._previous_handler = signal.signal(signal.SIGHUP, lambda *_: self._handle_hangup())

    def write(self, data: str) -> None:
        super().write(to_ascii(data) if self._is_ascii else data)

    def run_input_thread(self) -> None:
        with suppress(OSError):
            super().run_input_thread()
        if not self.exit_event.wait(0):  # nobody asked it to stop
            self._handle_hangup()

    def close(self) -> None:
        super().close()
        if not self._is_hung_up:  # a second SIGHUP, from the shell, must not interrupt the cleanup
            signal.signal(signal.SIGHUP, self._previous_handler)
        for fd in self._list_lost_fds():  # later output would fail, including Python's last flush
            with open(os.devnull, "r+b") as null:
                os.dup2(null.fileno(), fd)

    def _handle_hangup(self) -> None:
        if not self._is_hung_up:
            self._is_hung_up = True
            signal.alarm(HANGUP_EXIT_TIMEOUT)  # ends a stuck process, which nobody would see
            self._request_exit()

    def _list_lost_fds(self) -> list[int]:
        return [fd for fd in self._terminal_fds if not os.isatty(fd)]


class _InputStopEvent(threading.Event):
    """Also stops Textual's input loop when the terminal is gone. It would spin at the end of input."""

    def __init__(self, fd: int) -> None:
        super().__init__()
        self._fd = fd

    def is_set(self) -> bool:
        return super().is_set() or not os.isatty(self._fd)


class _GuardedOutput:
    """Reports a failed write. An exception would end Textual's writer, whose queue then blocks the app."""

    def __init__(self, file: TextIO, on_failure: Callable[[], None]) -> None:
        self._file, self._on_failure = file, on_failure

    def write(self, text: str) -> None:
        try:
            self._file.write(text)
        except OSError:
            self._on_failure()

    def flush(self) -> None:
        try:
            self._file.flush()
        except OSError:
            self._on_failure()
