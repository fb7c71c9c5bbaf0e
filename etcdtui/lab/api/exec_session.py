"""Implements ``pods/exec``: runs a command in a container and carries its streams over WebSocket channels."""

from __future__ import annotations

import contextlib
import json
import os
import select
import signal
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass

from etcdtui.children import processes
from etcdtui.lab.api.websocket import Messages
from etcdtui.lab.hosts.containers import Entered
from etcdtui.lab.hosts.pod import mounted
from etcdtui.lab.metadata import Document

V4, V5 = "v4.channel.k8s.io", "v5.channel.k8s.io"
_STDIN, _STDOUT, _STDERR, _STATUS, _CLOSE = 0, 1, 2, 3, 255
_PIECE = 32 * 1024  # the same as in the real server
_INPUT = 256 * 1024
_LOOK = 0.25  # seconds between checks whether the container still runs


@dataclass(frozen=True, slots=True)
class Rules:
    """Options of an exec session.

    ``idle_timeout`` is the number of seconds without traffic after which a load balancer closes the
    connection.
    """

    protocol: str
    stdin: bool
    idle: float


def run(messages: Messages, entered: Entered, rules: Rules, there: Callable[[], bool]) -> None:
    """Run the command until it exits, the client disconnects, or its container stops.

    As in a real cluster, a disconnect closes the command's input but does not kill it.
    """
    try:
        process = subprocess.Popen(
            list(entered.words),
            env=dict(entered.environment),
            cwd=entered.folder,
            stdin=subprocess.PIPE if rules.stdin else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
    except OSError as exc:
        messages.send(bytes([_STATUS]) + json.dumps(_not_started(entered.words[0], exc)).encode())
        messages.close(5)
        return
    with process:
        try:
            status = _Session(messages, process, rules, entered).serve(there)
            if status is not None:
                messages.send(bytes([_STATUS]) + json.dumps(_ended(status)).encode())
                messages.close(5)
        finally:
            if not there():
                processes.signal_all(processes.family([process.pid]), signal.SIGKILL)
            for stream in (process.stdin, process.stdout, process.stderr):
                if stream is not None:
                    with contextlib.suppress(OSError):
                        stream.close()


class _Session:
    """Connects one process to one client."""

    def __init__(
        self, messages: Messages, process: subprocess.Popen[bytes], rules: Rules, entered: Entered
    ) -> None:
        assert process.stdout is not None and process.stderr is not None
        self._messages, self._process, self._rules = messages, process, rules
        self._channels = {process.stdout.fileno(): _STDOUT, process.stderr.fileno(): _STDERR}
        self._stdin = process.stdin.fileno() if process.stdin is not None else None
        self._entered, self._typed = entered, b""
        self._input = bytearray()
        self._input_ends = False
        for number in (*self._channels, *([self._stdin] if self._stdin is not None else [])):
            os.set_blocking(number, False)

    def serve(self, there: Callable[[], bool]) -> int | None:
        """Relay the streams until the command exits.

        Return its exit code, or None if the session broke off.
        """
        heard = time.monotonic()
        while self._channels or self._process.poll() is None:
            if self._turn():
                heard = time.monotonic()
            if self._messages.ended or not there() or time.monotonic() - heard > self._rules.idle:
                return None
        code = self._process.wait()
        return code if code >= 0 else 128 - code

    def _turn(self) -> bool:
        """Wait briefly for events and process them. Return whether any data was transferred."""
        poll = select.poll()
        poll.register(self._messages, self._messages.events(reading=len(self._input) < _INPUT))
        if not self._messages.full:
            for number in self._channels:
                poll.register(number, select.POLLIN)
        if self._input and self._stdin is not None:
            poll.register(self._stdin, select.POLLOUT)
        ready = dict(poll.poll(_LOOK * 1000 if self._channels else 10))
        moved = False
        if ready.get(self._messages.fileno(), 0) & ~(select.POLLIN | select.POLLOUT):
            self._messages.ended = True
        elif self._messages.fileno() in ready:
            self._messages.flush()
            for message in self._messages.received():
                self._take(message)
                moved = True
        self._feed()
        for number, channel in list(self._channels.items()):
            if number in ready:
                moved = True
                data = os.read(number, _PIECE)
                if data:
                    self._messages.send(bytes([channel]) + data)
                else:
                    del self._channels[number]
        return moved

    def _take(self, message: bytes) -> None:
        if message[:1] == bytes([_STDIN]):
            self._input += self._as_here(message[1:]) if self._entered.typed else message[1:]
        elif message == bytes([_CLOSE, _STDIN]) and self._rules.protocol == V5:
            self._input_ends = True

    def _as_here(self, typed: bytes) -> bytes:
        """Return the complete lines typed into a shell, with container paths replaced by local ones."""
        lines, end, self._typed = (self._typed + typed).rpartition(b"\n")
        text = mounted((lines + end).decode("utf-8", "surrogateescape"), self._entered.mounts)
        return text.encode("utf-8", "surrogateescape")

    def _feed(self) -> None:
        if self._stdin is None:
            return
        try:
            while self._input:
                del self._input[: os.write(self._stdin, self._input[: 64 * 1024])]
        except BlockingIOError:
            return
        except OSError:  # the command does not read its input
            self._input_ends = True
        if self._input_ends:
            assert self._process.stdin is not None
            with contextlib.suppress(OSError):
                self._process.stdin.close()
            self._stdin, self._input = None, bytearray()


def _ended(code: int) -> Document:
    if code == 0:
        return {"metadata": {}, "status": "Success"}
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"command terminated with non-zero exit code: exit status {code}",
        "reason": "NonZeroExitCode",
        "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
    }


def _not_started(program: str, exc: OSError) -> Document:
    why = "executable file not found in $PATH" if isinstance(exc, FileNotFoundError) else str(exc.strerror)
    text = f'error executing command in container: exec: "{program}": {why}'
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"Internal error occurred: {text}",
        "reason": "InternalError",
        "details": {"causes": [{"message": text}]},
        "code": 500,
    }
