"""An SSH server based on paramiko, for machines without sshd.

It supports public keys and any number of commands, each with real pipes and an exit code. As in OpenSSH,
commands keep running when their connection closes.
"""

import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import paramiko

_CHUNK_BYTES = 64 * 1024


@dataclass(frozen=True, slots=True)
class SshServerSettings:
    """The settings that the lab writes for the server."""

    port: int
    user: str
    host_key: str
    authorized_keys: str
    environment: dict[str, str]
    home: str


class LabSshSession(paramiko.ServerInterface):
    """Handles the authentication and the requests of one connection."""

    def __init__(self, settings: SshServerSettings) -> None:
        self._settings = settings
        self._accepted: list[threading.Thread] = []

    def start_accepted_commands(self) -> None:
        """Start the commands whose requests have been answered."""
        while self._accepted:
            self._accepted.pop().start()

    def get_allowed_auths(self, username: str) -> str:
        return "publickey"

    def check_auth_publickey(self, username: str, key: paramiko.PKey) -> int:
        lines = Path(self._settings.authorized_keys).read_text(encoding="utf-8").splitlines()
        entries = [line.split() for line in lines]  # each is: type, key, optional comment
        authorized_keys = [fields[1] for fields in entries if len(fields) >= 2]
        if username == self._settings.user and key.get_base64() in authorized_keys:
            return paramiko.common.AUTH_SUCCESSFUL
        return paramiko.common.AUTH_FAILED

    def check_channel_request(self, kind: str, chanid: int) -> int:
        if kind == "session":
            return paramiko.common.OPEN_SUCCEEDED
        return paramiko.common.OPEN_FAILED_ADMINISTRATIVELY_PROHIBITED

    def check_channel_exec_request(self, channel: paramiko.Channel, command: bytes) -> bool:
        thread_args = (channel, os.fsdecode(command), self._settings)
        self._accepted.append(threading.Thread(target=run_command, args=thread_args, daemon=True))
        return True


def _reply_then_start_commands(channel: Any, message: Any) -> None:
    # paramiko has no hook that runs after a reply. This call and the table below are the only places where
    # the lab uses its private names.
    paramiko.Channel._handle_request(channel, message)  # type: ignore[attr-defined]
    channel.transport.server_object.start_accepted_commands()


class DeferredStartTransport(paramiko.Transport):
    """Starts a command only after its request has been answered, because a fast command could exit first."""

    _channel_handler_table: ClassVar[dict[int, Any]] = {
        **paramiko.Transport._channel_handler_table,  # type: ignore[attr-defined]
        paramiko.common.MSG_CHANNEL_REQUEST: _reply_then_start_commands,
    }


def run_command(channel: paramiko.Channel, command: str, settings: SshServerSettings) -> None:
    """Run a command with its three streams connected to the channel, and close the channel when it exits."""
    user = {"USER": settings.user, "LOGNAME": settings.user, "SHELL": "/bin/sh"}
    process = subprocess.Popen(
        ["/bin/sh", "-c", command],
        env={**user, **settings.environment},
        cwd=settings.home,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
    )
    assert process.stdin is not None and process.stdout is not None and process.stderr is not None
    outputs = [
        threading.Thread(target=_pump_out, args=(process.stdout.fileno(), channel.sendall), daemon=True),
        threading.Thread(
            target=_pump_out, args=(process.stderr.fileno(), channel.sendall_stderr), daemon=True
        ),
    ]
    # The pump gets its own descriptor. If one were closed twice, its number might belong to another command
    # by the second time.
    with process.stdin:
        threading.Thread(target=_pump_in, args=(channel, os.dup(process.stdin.fileno())), daemon=True).start()
    for thread in outputs:
        thread.start()
    status = process.wait()
    for thread in outputs:
        thread.join()
    with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
        # A negative status is the signal that killed the command. Shells report that as 128 + signal.
        channel.send_exit_status(status if status >= 0 else 128 - status)
        channel.shutdown_write()
        channel.close()
    for stream in (process.stdout, process.stderr):
        with contextlib.suppress(OSError):
            stream.close()


def _pump_out(source: int, send: Callable[[bytes], None]) -> None:
    with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
        while data := os.read(source, _CHUNK_BYTES):
            send(data)


def _pump_in(channel: paramiko.Channel, target: int) -> None:
    """Copy the channel's input to the file descriptor ``target``, then close it."""
    with contextlib.suppress(OSError, EOFError):
        while data := channel.recv(_CHUNK_BYTES):
            view = memoryview(data)
            while view:
                bytes_written = os.write(target, view)
                view = view[bytes_written:]
    with contextlib.suppress(OSError):
        os.close(target)


def serve_forever(settings: SshServerSettings) -> None:
    """Accept connections until killed."""
    key = paramiko.Ed25519Key(filename=settings.host_key)
    with socket.create_server(("127.0.0.1", settings.port), backlog=64) as listener:
        while True:
            connection, _ = listener.accept()
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=_serve_connection, args=(connection, key, settings), daemon=True).start()


def _serve_connection(connection: socket.socket, key: paramiko.PKey, settings: SshServerSettings) -> None:
    """Run the SSH protocol on a connection, and accept its channels until it closes."""
    transport = DeferredStartTransport(connection)
    transport.add_server_key(key)
    try:
        transport.start_server(server=LabSshSession(settings))
    except paramiko.SSHException, OSError, EOFError:
        transport.close()
        return
    open_channels: list[paramiko.Channel] = []
    while transport.is_active():
        # The transport keeps only weak references to its channels, so they would close without this list.
        channel = transport.accept(5)
        open_channels = [existing for existing in open_channels if not existing.closed]
        if channel is not None:
            open_channels.append(channel)


if __name__ == "__main__":
    serve_forever(SshServerSettings(**json.loads(Path(sys.argv[1]).read_text(encoding="utf-8"))))
