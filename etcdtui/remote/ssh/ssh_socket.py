"""A TCP socket that is tuned for the way in which paramiko and sshd use it."""

import socket
import sys
from contextlib import suppress

MAX_QUICK_ACK_READS = 64  # more than a login and its first command take
READ_AHEAD_BYTES = 16384


class SshSocket(socket.socket):
    """A socket for one reader, which must not use ``select``, because data may have been read ahead."""

    _read_count = 0
    _unread = b""

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        """Read ahead. paramiko reads each packet in two parts, and each system call switches threads."""
        if not self._unread:
            self._unread = super().recv(max(size, READ_AHEAD_BYTES), flags)
            self._acknowledge_early_data()
        data, self._unread = self._unread[:size], self._unread[size:]
        return data

    def _acknowledge_early_data(self) -> None:
        """Acknowledge the first data at once, on systems that can do so.

        Until its first command runs, sshd holds a packet back while the previous one is unacknowledged
        (Nagle's algorithm), and Linux delays acknowledgements by 40 ms. Both sides would wait that long.
        """
        if sys.platform == "linux" and self._read_count < MAX_QUICK_ACK_READS:
            self._read_count += 1
            with suppress(OSError):  # another thread may have closed the socket
                self.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)  # the kernel resets it by itself

    def close(self) -> None:
        """Also wake the threads that are blocked on the socket, which closing alone does not."""
        with suppress(OSError):  # it is not connected, or already closed
            self.shutdown(socket.SHUT_RDWR)
        super().close()
