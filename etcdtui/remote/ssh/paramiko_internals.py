"""Every use of paramiko's private API, each with its reason. Check them before upgrading paramiko."""

from __future__ import annotations

import socket
import subprocess
import threading
from types import SimpleNamespace

import paramiko
from paramiko.agent import AgentSSH
from paramiko.transport import _active_threads  # type: ignore[attr-defined]

# paramiko rekeys every 512 MiB by default and can deadlock if that coincides with a channel's end; this is
# OpenSSH's own limit for AES.
REKEY_BYTES = 2**36


class PatchedTransport(paramiko.Transport):
    """A paramiko Transport with two fixes.

    It requests a host certificate only if a CA is known for the host, and it notices at once when the
    connection has closed.
    """

    def __init__(self, sock: socket.socket | paramiko.Channel, request_certificate: bool) -> None:
        super().__init__(sock)
        self._request_certificate = request_certificate
        self.packetizer.REKEY_BYTES = REKEY_BYTES

    def is_active(self) -> bool:
        # paramiko closes the channels of a lost connection before it marks the connection inactive. In
        # between, an interrupted command would appear to have finished.
        return super().is_active() and self in _active_threads

    @property
    def preferred_keys(self) -> tuple[str, ...]:
        # paramiko always offers certificates, and after the plain keys.
        plain = tuple(name for name in super().preferred_keys if "-cert-" not in name)
        certificates = tuple(f"{name}-cert-v01@openssh.com" for name in plain)
        return (*certificates, *plain) if self._request_certificate else plain


class StickyEvent(threading.Event):
    """An event that paramiko can set, but not clear."""

    def clear(self) -> None:
        pass

    def reset(self) -> None:
        super().clear()


def prepare_channel(channel: paramiko.Channel) -> StickyEvent:
    """Fix the race conditions of a new channel, and return an event that is set by either output."""
    # paramiko would clear a shared event when one output is empty, even if the other is not.
    wakeup = StickyEvent()
    channel.in_buffer.set_event(wakeup)
    channel.in_stderr_buffer.set_event(wakeup)
    # paramiko clears this event after it saw the channel open. If the connection ends in between,
    # it waits forever for an answer to the command.
    channel.event = StickyEvent()
    # paramiko builds a message under this lock but sends it afterwards, so its reply to the host's close
    # can go out first. sshd then drops the connection, with all commands on it. A reentrant lock lets us
    # hold it until the message is sent.
    channel.lock = threading.RLock()  # type: ignore[assignment]
    channel.out_buffer_cv = threading.Condition(channel.lock)
    return wakeup


def send_data(channel: paramiko.Channel, data: bytes) -> int:
    """Call ``Channel.send`` so that the data cannot be sent after the channel's close message."""
    with channel.lock:
        return channel.send(data)


def send_eof(channel: paramiko.Channel) -> None:
    """Call ``Channel.shutdown_write`` so that the EOF cannot be sent after the channel's close message."""
    with channel.lock:
        channel.shutdown_write()


class SocketAgent(AgentSSH):
    """The ssh-agent on any socket; paramiko's own class supports only SSH_AUTH_SOCK and has no timeout."""

    def __init__(self, path: str, timeout: float) -> None:
        super().__init__()
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            connection.settimeout(timeout)
            connection.connect(path)
            self._connect(connection)  # type: ignore[attr-defined]
        except BaseException:
            connection.close()
            raise

    def close(self) -> None:
        self._close()  # type: ignore[attr-defined]


def isolate_match_exec() -> None:
    """Run the ``Match exec`` commands of ssh_config without a terminal and with a timeout.

    paramiko would run them through invoke, with our keyboard and screen and no timeout.
    """

    def run(command: str, **_: object) -> SimpleNamespace:
        try:
            result = subprocess.run(
                command, shell=True, stdin=subprocess.DEVNULL, capture_output=True, timeout=5.0
            )
        except subprocess.TimeoutExpired:
            return SimpleNamespace(ok=False)
        return SimpleNamespace(ok=result.returncode == 0)

    paramiko.config.invoke = SimpleNamespace(run=run)  # type: ignore[attr-defined]
