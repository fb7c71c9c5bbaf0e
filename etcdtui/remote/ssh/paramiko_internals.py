"""Every use of paramiko's private API, each with its reason. Check them before upgrading paramiko."""

import queue
import socket
import threading
import time
import zlib
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial

import paramiko
from paramiko import common
from paramiko.agent import AgentSSH
from paramiko.auth_handler import AuthHandler
from paramiko.transport import _active_threads  # type: ignore[attr-defined]

# paramiko rekeys every 512 MiB by default and can deadlock if that coincides with a channel's end; this is
# OpenSSH's own limit for AES.
REKEY_BYTES = 2**36
MAX_PACKET_BYTES = 256 << 10  # as in OpenSSH
_LOGIN_REPLIES = (common.MSG_USERAUTH_SUCCESS, common.MSG_USERAUTH_FAILURE, common.MSG_USERAUTH_PK_OK)


class BoundedDecompressor:
    """Takes the place of paramiko's, which lets a packet grow a thousandfold."""

    def __init__(self) -> None:
        self._zlib = zlib.decompressobj()

    def __call__(self, data: bytes) -> bytes:
        try:
            packet = self._zlib.decompress(data, MAX_PACKET_BYTES + 1)
        except zlib.error as error:
            raise paramiko.SSHException("a compressed packet is damaged") from error
        if len(packet) > MAX_PACKET_BYTES or self._zlib.eof:
            raise paramiko.SSHException("a compressed packet has an invalid length")
        return packet


class PatchedTransport(paramiko.Transport):
    """A paramiko Transport with a few fixes.

    It requests a host certificate only if a CA is known for the host, and it notices at once when the
    connection has closed.
    """

    _kex_info: dict[str, type]
    _compression_info: dict[str, tuple[type | None, type | None]]

    def __init__(self, sock: socket.socket | paramiko.Channel, request_certificate: bool) -> None:
        super().__init__(sock)
        self._request_certificate = request_certificate
        self.packetizer.REKEY_BYTES = REKEY_BYTES
        self._compression_info = {
            name: (compressor, BoundedDecompressor if compressor else None)
            for name, (compressor, _) in self._compression_info.items()
        }
        # paramiko knows this exchange only by its old name, which hardened servers leave out.
        if curve25519 := self._kex_info.get("curve25519-sha256@libssh.org"):
            self._kex_info = {**self._kex_info, "curve25519-sha256": curve25519}
            self.get_security_options().kex = (*self.preferred_kex, "curve25519-sha256")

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


class LoginExchange(AuthHandler):
    """The requests of one login (RFC 4252). They raise TimeoutError, or the error of a lost connection.

    paramiko signs without asking whether the server accepts the key. It also signs in the transport's thread,
    where an agent's refusal ends the connection.
    """

    def __init__(self, transport: paramiko.Transport, user: str) -> None:
        super().__init__(transport)
        self.username = self._user = user
        self.remaining_methods: list[str] = []
        self.is_partly_authenticated = False
        self.banner_text = ""  # what the server has sent for the user since the last request
        self._is_service_accepted = False
        self._replies: queue.SimpleQueue[tuple[int, paramiko.Message]] = queue.SimpleQueue()
        transport.auth_handler = self
        # The first request follows without waiting for the reply, which saves a round trip.
        self._send(common.cMSG_SERVICE_REQUEST, "ssh-userauth")

    def try_without_key(self) -> None:
        self._request("none")

    def choose_algorithm(self, key: paramiko.PKey) -> str:
        """Return the signature algorithm for ``key``, or "" if there is none in common with the server."""
        key_type = key.public_blob.key_type if key.public_blob else key.get_name()
        while "rsa" in key_type and not self._is_service_accepted:
            self._receive()  # the server lists its algorithms before that reply
        try:
            return str(self._finalize_pubkey_algorithm(key_type))  # type: ignore[attr-defined]
        except paramiko.SSHException:
            return ""

    def offer_key(self, key: paramiko.PKey, algorithm: str) -> bool:
        """Return whether the server wants a signature from ``key``."""
        return self._request("publickey", False, algorithm, _encode_key(key)) == common.MSG_USERAUTH_PK_OK

    def sign(self, key: paramiko.PKey, algorithm: str) -> bytes:
        """Sign the login, without sending anything. Raises the errors of the key or its agent."""
        data = self._get_session_blob(key, "ssh-connection", self._user, algorithm)  # type: ignore[attr-defined]
        return bytes(key.sign_ssh_data(data, algorithm))

    def send_signature(self, key: paramiko.PKey, algorithm: str, signature: bytes) -> None:
        self._request("publickey", True, algorithm, _encode_key(key), signature)

    @property
    def _handler_table(self) -> dict[int, Callable[[paramiko.Message], None]]:
        kinds = (common.MSG_SERVICE_ACCEPT, common.MSG_USERAUTH_BANNER, *_LOGIN_REPLIES)
        return {kind: partial(self._queue_reply, kind) for kind in kinds}

    def _queue_reply(self, kind: int, message: paramiko.Message) -> None:
        if kind == common.MSG_USERAUTH_SUCCESS:  # the transport must know before it reads on
            self._parse_userauth_success(message)  # type: ignore[attr-defined]
        if kind == common.MSG_USERAUTH_BANNER:
            self.banner_text = message.get_string().decode(errors="replace")
        else:
            self._replies.put((kind, message))

    def _request(self, *fields: str | bytes | bool) -> int:
        self.banner_text = ""
        self._send(common.cMSG_USERAUTH_REQUEST, self._user, "ssh-connection", *fields)
        kind = self._receive()
        return kind if kind in _LOGIN_REPLIES else self._receive()

    def _send(self, kind: bytes, *fields: str | bytes | bool) -> None:
        message = paramiko.Message()
        message.add_byte(kind)
        message.add(*fields)
        self.transport._send_message(message)  # type: ignore[attr-defined]

    def _receive(self) -> int:
        deadline = time.monotonic() + self.transport.auth_timeout
        while time.monotonic() < deadline:
            with suppress(queue.Empty):
                kind, message = self._replies.get(timeout=0.1)
                self._is_service_accepted = True
                if kind == common.MSG_USERAUTH_FAILURE:
                    self.remaining_methods = message.get_list()
                    self.is_partly_authenticated |= message.get_boolean()
                return kind
            if not self.transport.is_active():
                raise self.transport.get_exception() or EOFError()
        raise TimeoutError


def _encode_key(key: paramiko.PKey) -> bytes:
    return key.public_blob.key_blob if key.public_blob else key.asbytes()


class StickyEvent(threading.Event):
    """An event that paramiko can set, but not clear."""

    def clear(self) -> None:
        pass

    def reset(self) -> None:
        super().clear()


class PacketQueue:
    """The received output of a channel, for one reader that waits for ``wakeup``.

    It takes the place of paramiko's buffer, which copies each byte three times, and moves all unread bytes
    on every read.
    """

    def __init__(self, wakeup: threading.Event) -> None:
        self._wakeup = wakeup
        self._packets: deque[bytes] = deque()

    def __len__(self) -> int:
        return sum(map(len, self._packets.copy()))

    def feed(self, data: bytes) -> None:
        if data:
            self._packets.append(data)
            self._wakeup.set()

    def close(self) -> None:
        self._wakeup.set()

    def read_ready(self) -> bool:
        return bool(self._packets)

    def read(self, size: int, timeout: float | None = None) -> bytes:
        """Return whole packets until they have ``size`` bytes or none is left. Never waits."""
        packets = []
        while self._packets and size > 0:
            packets.append(self._packets.popleft())
            size -= len(packets[-1])
        return b"".join(packets)


def prepare_channel(channel: paramiko.Channel) -> StickyEvent:
    """Fix the race conditions of a new channel, and return an event that is set by either output.

    Call this before the command is started. ``recv`` and ``recv_stderr`` no longer wait afterwards.
    """
    wakeup = StickyEvent()
    channel.in_buffer = PacketQueue(wakeup)  # type: ignore[assignment]
    channel.in_stderr_buffer = PacketQueue(wakeup)  # type: ignore[assignment]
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
