"""Implements ``pods/exec``: runs a command in a container and carries its streams over WebSocket channels."""

import contextlib
import json
import os
import select
import signal
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass

from etcdtui.child_processes import processes
from etcdtui.lab.api.websocket import MessageChannel
from etcdtui.lab.hosts.containers import ContainerCommand
from etcdtui.lab.hosts.pod import translate_mount_paths
from etcdtui.lab.metadata import Document

V4, V5 = "v4.channel.k8s.io", "v5.channel.k8s.io"
_STDIN, _STDOUT, _STDERR, _STATUS, _CLOSE = 0, 1, 2, 3, 255
_MESSAGE_BYTES = 32 * 1024  # the same as in the real server
_MAX_UNREAD_INPUT_BYTES = 256 * 1024
_CONTAINER_CHECK_INTERVAL = 0.25  # seconds between checks whether the container still runs
_EXIT_CHECK_INTERVAL_MS = 10  # between checks whether the command has exited, once its output has ended
_CLOSE_TIMEOUT = 5  # seconds


@dataclass(frozen=True, slots=True)
class ExecOptions:
    """Options of an exec session.

    ``idle_timeout`` is the number of seconds without traffic after which a load balancer closes the
    connection.
    """

    protocol: str
    stdin: bool
    idle_timeout: float


def run_exec_session(
    messages: MessageChannel,
    command: ContainerCommand,
    options: ExecOptions,
    is_container_running: Callable[[], bool],
) -> None:
    """Run the command until it exits, the client disconnects, or its container stops.

    As in a real cluster, a disconnect closes the command's input but does not kill it.
    """
    try:
        process = subprocess.Popen(
            list(command.argv),
            env=dict(command.environment),
            cwd=command.cwd,
            stdin=subprocess.PIPE if options.stdin else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
    except OSError as exc:
        messages.send(bytes([_STATUS]) + json.dumps(_build_start_failure(command.argv[0], exc)).encode())
        messages.close(_CLOSE_TIMEOUT)
        return
    with process:
        try:
            exit_code = _ExecSession(messages, process, options, command).serve(is_container_running)
            if exit_code is not None:
                messages.send(bytes([_STATUS]) + json.dumps(_build_exit_status(exit_code)).encode())
                messages.close(_CLOSE_TIMEOUT)
        finally:
            if not is_container_running():
                processes.signal_all(processes.list_process_tree([process.pid]), signal.SIGKILL)
            for stream in (process.stdin, process.stdout, process.stderr):
                if stream is not None:
                    with contextlib.suppress(OSError):
                        stream.close()


class _ExecSession:
    """Connects one process to one client."""

    def __init__(
        self,
        messages: MessageChannel,
        process: subprocess.Popen[bytes],
        options: ExecOptions,
        command: ContainerCommand,
    ) -> None:
        assert process.stdout is not None and process.stderr is not None
        self._messages = messages
        self._process = process
        self._options = options
        self._channels = {process.stdout.fileno(): _STDOUT, process.stderr.fileno(): _STDERR}
        self._stdin = process.stdin.fileno() if process.stdin is not None else None
        self._command = command
        self._partial_line = b""
        self._input = bytearray()
        self._input_finished = False
        for fd in self._channels:
            os.set_blocking(fd, False)
        if self._stdin is not None:
            os.set_blocking(self._stdin, False)

    def serve(self, is_container_running: Callable[[], bool]) -> int | None:
        """Relay the streams until the command exits.

        Return its exit code, or None if the session broke off.
        """
        last_activity = time.monotonic()
        while self._channels or self._process.poll() is None:
            if self._transfer_data():
                last_activity = time.monotonic()
            if (
                self._messages.is_disconnected
                or not is_container_running()
                or time.monotonic() - last_activity > self._options.idle_timeout
            ):
                return None
        code = self._process.wait()
        # A negative code is the signal that killed the command. Shells report that as 128 + signal.
        return code if code >= 0 else 128 - code

    def _transfer_data(self) -> bool:
        """Wait briefly for events and process them. Return whether any data was transferred."""
        poll = select.poll()
        can_accept_input = len(self._input) < _MAX_UNREAD_INPUT_BYTES
        poll.register(self._messages, self._messages.get_poll_mask(reading=can_accept_input))
        if not self._messages.has_unsent_data:  # read more output only when the client has caught up
            for fd in self._channels:
                poll.register(fd, select.POLLIN)
        if self._input and self._stdin is not None:
            poll.register(self._stdin, select.POLLOUT)
        timeout_ms = _CONTAINER_CHECK_INTERVAL * 1000 if self._channels else _EXIT_CHECK_INTERVAL_MS
        ready = dict(poll.poll(timeout_ms))
        transferred = False
        client_events = ready.get(self._messages.fileno(), 0)
        if client_events & ~(select.POLLIN | select.POLLOUT):  # an error or a hangup
            self._messages.is_disconnected = True
        elif self._messages.fileno() in ready:
            self._messages.flush()
            for message in self._messages.receive_messages():
                self._handle_message(message)
                transferred = True
        self._write_stdin()
        for fd, channel in list(self._channels.items()):
            if fd in ready:
                transferred = True
                data = os.read(fd, _MESSAGE_BYTES)
                if data:
                    self._messages.send(bytes([channel]) + data)
                else:
                    del self._channels[fd]
        return transferred

    def _handle_message(self, message: bytes) -> None:
        """Queue the input that a client sent, or note that it has closed stdin."""
        channel, payload = message[:1], message[1:]
        if channel == bytes([_STDIN]):
            if self._command.is_interactive_shell:
                payload = self._translate_paths(payload)
            self._input += payload
        elif message == bytes([_CLOSE, _STDIN]) and self._options.protocol == V5:
            self._input_finished = True

    def _translate_paths(self, typed: bytes) -> bytes:
        """Return the complete lines typed into a shell, with container paths replaced by local ones."""
        lines, end, self._partial_line = (self._partial_line + typed).rpartition(b"\n")
        text = translate_mount_paths((lines + end).decode("utf-8", "surrogateescape"), self._command.mounts)
        return text.encode("utf-8", "surrogateescape")

    def _write_stdin(self) -> None:
        """Write as much queued input as the command accepts, and close its stdin after the last of it."""
        if self._stdin is None:
            return
        try:
            while self._input:
                bytes_written = os.write(self._stdin, self._input[: 64 * 1024])
                del self._input[:bytes_written]
        except BlockingIOError:
            return
        except OSError:  # the command does not read its input
            self._input_finished = True
        if self._input_finished:
            assert self._process.stdin is not None
            with contextlib.suppress(OSError):
                self._process.stdin.close()
            self._stdin, self._input = None, bytearray()


def _build_exit_status(code: int) -> Document:
    if code == 0:
        return {"metadata": {}, "status": "Success"}
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"command terminated with non-zero exit code: exit status {code}",
        "reason": "NonZeroExitCode",
        "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
    }


def _build_start_failure(program: str, exc: OSError) -> Document:
    reason = "executable file not found in $PATH" if isinstance(exc, FileNotFoundError) else str(exc.strerror)
    text = f'error executing command in container: exec: "{program}": {reason}'
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"Internal error occurred: {text}",
        "reason": "InternalError",
        "details": {"causes": [{"message": text}]},
        "code": 500,
    }
