"""Run SSH sessions over a connection that ``ssh`` holds, through its control socket.

In the proxy mode of OpenSSH's PROTOCOL.mux, ssh relays the packets of channels and does the encryption.
paramiko has no such mode, so this module replaces private methods. Check them before upgrading paramiko.
"""

from __future__ import annotations

import socket
import struct
import threading
import time

import paramiko
from paramiko.packet import Packetizer

from etcdtui.remote.ssh.paramiko_internals import MAX_PACKET_BYTES, PatchedTransport

_HELLO, _VERSION = 0x00000001, 4
_PROXY_REQUEST, _PROXY_REPLY = 0x1000000F, 0x8000000F
_CLOSE_TIMEOUT = 2.0  # seconds


class _PlainPacketizer(Packetizer):
    """Packets with a length, and without padding, encryption or a checksum."""

    def __init__(self, sock: socket.socket) -> None:
        super().__init__(sock)
        self._send_lock = threading.Lock()

    def write_all(self, out: object) -> None:
        """Drop paramiko's greeting, which is all that it writes directly."""

    def send_frame(self, body: bytes) -> None:
        with self._send_lock:
            super().write_all(struct.pack(">I", len(body)) + body)

    def read_frame(self) -> bytes:
        (length,) = struct.unpack(">I", self.read_all(4))
        if not 2 <= length <= MAX_PACKET_BYTES:
            raise paramiko.SSHException("ssh sent a packet with an invalid length")
        return self.read_all(length)

    def send_message(self, data: paramiko.Message) -> None:
        self.send_frame(b"\0" + data.asbytes())  # the first byte is the length of the padding

    def read_message(self) -> tuple[int, paramiko.Message]:
        frame = self.read_frame()
        message = paramiko.Message(frame[2:])
        message.seqno = 0
        return frame[1], message


class SharedTransport(PatchedTransport):
    """A transport that starts after the login. ``start_client`` fails if ssh does not agree to relay."""

    packetizer: _PlainPacketizer

    def __init__(self, sock: socket.socket) -> None:
        super().__init__(sock, request_certificate=False)
        self.packetizer = _PlainPacketizer(sock)
        self.daemon = True

    def close(self) -> None:
        # ssh ends its whole connection if the host confirms a channel of a client that has left.
        deadline = time.monotonic() + _CLOSE_TIMEOUT
        self.clear_to_send.clear()
        while self.channel_events and self.is_active() and time.monotonic() < deadline:
            time.sleep(0.01)  # paramiko has no event for this
        super().close()

    def _check_banner(self) -> None:
        for request, expected in (((_HELLO, _VERSION), _HELLO), ((_PROXY_REQUEST, 0), _PROXY_REPLY)):
            self.packetizer.send_frame(struct.pack(">II", *request))
            if not self.packetizer.read_frame().startswith(struct.pack(">I", expected)):
                raise paramiko.SSHException("ssh does not share its connection")

    def _send_kex_init(self) -> None:
        self.packetizer.complete_handshake()
        self.clear_to_send.set()
        assert self.completion_event
        self.completion_event.set()

    def _expect_packet(self, *_kinds: int) -> None:
        """No key exchange follows."""
