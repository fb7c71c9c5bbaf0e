"""A slow link on the loopback, which counts its bytes. All connections share its bandwidth.

It runs in threads, so the measured program belongs in another process. Headers of packets are not counted.
"""

import re
import socket
import threading
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from queue import Queue

LOOPBACK = "127.0.0.1"
BLOCK_SECONDS = 0.01  # for which one connection has the link to itself
BUFFER_SECONDS = 0.05  # of data that may wait for the link


class Lane:
    """One direction of the link."""

    def __init__(self, megabits: float) -> None:
        self.bytes_per_second, self.sent_bytes = megabits * 1e6 / 8, 0
        self._lock, self._busy_until = threading.Lock(), 0.0

    def reserve(self, size: int) -> float:
        """Return the time at which these bytes will have left."""
        with self._lock:
            self.sent_bytes += size
            self._busy_until = max(self._busy_until, time.monotonic()) + size / self.bytes_per_second
            return self._busy_until


class SlowLink:
    """A context manager. The defaults are those of a VPN at home."""

    def __init__(self, down_mbit: float = 20, up_mbit: float = 5, round_trip_seconds: float = 0.05) -> None:
        self.down, self.up, self._delay = Lane(down_mbit), Lane(up_mbit), round_trip_seconds / 2
        self._listeners: list[socket.socket] = []
        self._connections: set[socket.socket] = set()
        self._is_up = threading.Event()
        self._is_up.set()

    def __enter__(self) -> SlowLink:
        return self

    def __exit__(self, *_: object) -> None:
        _shut_down(*self._listeners, *self._connections)

    @property
    def total_bytes(self) -> int:
        return self.down.sent_bytes + self.up.sent_bytes

    def forward(self, port: int) -> int:
        """Return a port that leads to this one through the link."""
        listener = _make_socket()
        listener.bind((LOOPBACK, 0))
        listener.listen()
        self._listeners.append(listener)
        _start_thread(self._accept, listener, port)
        return listener.getsockname()[1]

    @contextmanager
    def cut(self):
        """Carry nothing meanwhile, and then drop all connections, as a VPN does when it reconnects."""
        self._is_up.clear()
        try:
            yield
        finally:
            _shut_down(*self._connections)
            self._is_up.set()

    def write_config(self, lab_config: Path, directory: Path, *, has_login: bool = False) -> Path:
        """Write a configuration that reaches a lab through the link. It has no store, and no backups yet."""
        lab, text = lab_config.parent, lab_config.read_text()
        directory.mkdir(parents=True, exist_ok=True)
        ports = {port: str(self.forward(int(port))) for port in re.findall(r"(?<=\nport = )\d+", text)}
        text = re.sub(r"(?<=\nport = )\d+", lambda port: ports[port[0]], text)
        keys = re.sub(r"(?<=]:)\d+", lambda port: ports.get(port[0], "1"), (lab / "known_hosts").read_text())
        (directory / "known_hosts").write_text(keys)
        if has_login:
            login = (lab / "kubeconfig").read_text()
            login = re.sub(r"(?<=//127\.0\.0\.1:)\d+", lambda port: str(self.forward(int(port[0]))), login)
            (directory / "kubeconfig").write_text(login)
        else:
            text = re.sub(r"\n(kubeconfig|context) = .*", "", text)
        for name in ("known_hosts", "kubeconfig", "backups"):
            text = text.replace(f'"{lab / name}"', f'"{directory / name}"')
        path = directory / "clusters.toml"
        path.write_text("\n\n".join(table for table in text.split("\n\n") if ".stores]]" not in table))
        return path

    def _accept(self, listener: socket.socket, port: int) -> None:
        with listener, suppress(OSError):
            while True:
                _start_thread(self._relay, listener.accept()[0], port)

    def _relay(self, client: socket.socket, port: int) -> None:
        with client, _make_socket() as server, suppress(OSError):
            self._connections.update((client, server))
            time.sleep(2 * self._delay)  # TCP's handshake
            server.connect((LOOPBACK, port))
            upward = _start_thread(self._carry, client, server, self.up)
            self._carry(server, client, self.down)
            upward.join()
        self._connections.difference_update((client, server))

    def _carry(self, source: socket.socket, target: socket.socket, lane: Lane) -> None:
        in_transit: Queue[tuple[float, bytes]] = Queue(maxsize=256)
        delivery = _start_thread(self._deliver, in_transit, target)
        with suppress(OSError):
            while (block := source.recv(int(lane.bytes_per_second * BLOCK_SECONDS))) and self._is_up.wait():
                left_at = lane.reserve(len(block))
                in_transit.put((left_at + self._delay, block))
                _sleep_until(left_at - BUFFER_SECONDS)
        in_transit.put((0.0, b""))
        delivery.join()

    def _deliver(self, in_transit: Queue[tuple[float, bytes]], target: socket.socket) -> None:
        for due_at, block in iter(in_transit.get, (0.0, b"")):
            _sleep_until(due_at)
            with suppress(OSError):
                target.sendall(block)
        self._is_up.wait()
        _shut_down(target)


def _make_socket() -> socket.socket:
    """The loopback's huge segments would let a sender queue megabytes, which no slow network does."""
    endpoint = socket.socket()
    endpoint.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    endpoint.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    endpoint.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    return endpoint


def _shut_down(*endpoints: socket.socket) -> None:
    for endpoint in endpoints:
        with suppress(OSError):
            endpoint.shutdown(socket.SHUT_RDWR)


def _sleep_until(moment: float) -> None:
    time.sleep(max(0.0, moment - time.monotonic()))


def _start_thread(work, *args) -> threading.Thread:
    thread = threading.Thread(target=work, args=args, daemon=True)
    thread.start()
    return thread
