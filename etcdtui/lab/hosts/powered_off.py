"""The ports of a powered-off host, which neither accept nor refuse connections."""

import contextlib
import socket
from collections.abc import Iterable

from etcdtui.lab import paths


class PortBlackHole:
    """Blocks ports so that connections time out, as they do for a powered-off host.

    A closed port would refuse immediately, which only a running host does. So this class fills a listen queue
    of length zero, after which Linux drops further packets. On other systems, and for ports that are in use,
    connections are refused.
    """

    def __init__(self, ports: Iterable[int]) -> None:
        self._sockets: list[socket.socket] = []
        for port in ports:
            with contextlib.suppress(OSError):
                self._block_port(port)

    def _block_port(self, port: int) -> None:
        """Listen on a port, and fill its queue with connections that are never accepted."""
        listener = socket.socket()
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listener.bind((paths.LOOPBACK, port))
        except OSError:
            listener.close()
            raise
        listener.listen(0)
        self._sockets.append(listener)
        for _ in range(2):
            filler = socket.socket()
            filler.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                filler.connect((paths.LOOPBACK, port))
            self._sockets.append(filler)

    def close(self) -> None:
        """Release the ports."""
        for open_socket in self._sockets:
            # Close without lingering (SO_LINGER on, 0 s), or the port would stay blocked for its owner.
            with contextlib.suppress(OSError):
                open_socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\x01\0\0\0\0\0\0\0")
            open_socket.close()
        self._sockets.clear()
