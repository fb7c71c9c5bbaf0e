"""A TCP socket that spares an SSH login the wait for a delayed acknowledgement."""

from __future__ import annotations

import socket
import sys
from contextlib import suppress

MAX_QUICK_ACK_READS = 64  # more than a login and its first command take


class QuickAckSocket(socket.socket):
    """Acknowledges the first data that it receives at once, on systems that can do so.

    Until its first command runs, sshd holds a packet back while the previous one is unacknowledged (Nagle's
    algorithm), and Linux delays acknowledgements by 40 ms. Both sides would wait that long after the login.
    """

    _read_count = 0

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        data = super().recv(size, flags)
        if sys.platform == "linux" and self._read_count < MAX_QUICK_ACK_READS:
            self._read_count += 1
            with suppress(OSError):  # another thread may have closed the socket
                self.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)  # the kernel resets it by itself
        return data
