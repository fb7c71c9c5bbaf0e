"""A WebSocket to the API server. The Kubernetes library connects as usual, and wsproto does the framing.

The library's own WebSocket blocks inside TLS, has no timeout, and supports neither SOCKS nor impersonation.
Here TLS calls never block and share one lock, so one thread can read while another writes, and any thread can
close the connection.
"""

import contextlib
import http.client
import select
import socket
import ssl
import threading
import time
from collections.abc import Sequence
from typing import Any
from urllib.parse import urlencode

import kubernetes  # noqa: F401 - before its submodule, or threads that import them at once lock each other
from kubernetes.client.rest import RESTClientObject
from urllib3 import HTTPHeaderDict, Timeout
from wsproto.frame_protocol import FrameProtocol, Opcode, ParseFailed
from wsproto.utilities import generate_accept_token, generate_nonce

from etcdtui.errors import Unreachable
from etcdtui.remote.kubernetes.kubeconfig_loader import get_impersonation_headers
from etcdtui.remote.kubernetes.tls import configure_tls_like_oc

_READ_BYTES = 256 * 1024
MAX_MESSAGE_BYTES = 64 * 1024 * 1024  # API servers send 32 KiB


class UpgradeRefused(Exception):
    """The API responded without upgrading to a WebSocket. Carries the response's ``status`` and ``body``."""

    def __init__(self, status: int, body: bytes) -> None:
        super().__init__(f"status {status}")
        self.status, self.body = status, body


class WebSocketClosed(Exception):
    """The connection has closed. ``closed_locally`` is set if etcdtui closed it."""

    def __init__(self, closed_locally: bool = False, reason: str = "") -> None:
        super().__init__(reason or "the connection closed")
        self.closed_locally = closed_locally


class WebSocket:
    """One reader and one writer may use it at the same time; any thread may call ``close``."""

    def __init__(self, connection: ssl.SSLSocket | socket.socket) -> None:
        connection.setblocking(False)
        self._connection = connection
        self._tls_lock = threading.Lock()  # held for every TLS call, never while waiting
        self._write_lock = threading.Lock()  # held from the first to the last byte of a message
        self._polling_threads = 0
        self._closed = False
        self._frames = FrameProtocol(client=True, extensions=[])  # its two directions share no state
        self._message = bytearray()  # the fragments so far
        self._close_reason: str | None = None  # once set, nothing more is read
        self.last_sent_at = time.monotonic()

    def receive(self, deadline: float) -> list[bytes]:
        """Wait for messages and return them, or an empty list at the deadline. Raises WebSocketClosed."""
        while True:
            messages = self._take_complete_messages()
            if messages:
                return messages
            data, wants_write = self._read_nonblocking()
            if data:
                self._frames.receive_bytes(data)
            elif not self._wait_until_ready(select.POLLOUT if wants_write else select.POLLIN, deadline):
                return []

    def send(self, payload: bytes, deadline: float) -> bool:
        """Send one message. Raises WebSocketClosed.

        Returns False at the deadline. Part of the message may have been sent by then, so the connection is
        unusable.
        """
        with self._write_lock:
            return self._send_frame(self._frames.send_data(payload), deadline)

    def ping(self) -> None:
        """Send a ping, so that no proxy closes an idle connection."""
        self._send_control_frame(self._frames.ping())

    def close(self) -> None:
        """Close the connection and wake waiting threads. It is safe to call twice, and from any thread."""
        with self._tls_lock:
            if self._closed:
                return
            self._closed = True
            with contextlib.suppress(OSError):
                # Not SSLSocket.shutdown, which would remove TLS from under a reader.
                socket.socket.shutdown(self._connection, socket.SHUT_RDWR)
            self._close_socket_if_unused()

    def _take_complete_messages(self) -> list[bytes]:
        """Return the complete messages. Raises WebSocketClosed after a close, once none are left."""
        messages: list[bytes] = []
        try:
            frames = self._frames.received_frames() if self._close_reason is None else ()
            for frame in frames:
                payload = frame.payload.encode() if isinstance(frame.payload, str) else frame.payload
                if isinstance(payload, tuple):  # a close frame
                    _code, self._close_reason = payload
                elif frame.opcode is Opcode.PING:
                    self._send_control_frame(self._frames.pong(payload))
                elif frame.opcode is not Opcode.PONG:
                    self._message += payload
                    if len(self._message) > MAX_MESSAGE_BYTES:
                        self._close_reason = f"it sent a message of more than {MAX_MESSAGE_BYTES >> 20} MiB"
                        break
                    if frame.message_finished:
                        messages.append(bytes(self._message))
                        self._message.clear()
        except ParseFailed:
            self._close_reason = "it sent something that is not a WebSocket message"
        if not messages and self._close_reason is not None:
            raise WebSocketClosed(reason=self._close_reason)
        return messages

    def _send_control_frame(self, frame: bytes | bytearray) -> None:
        # Skip the frame while a message is being sent, which shows just as well that we are alive. If the
        # connection has closed, the next read reports it.
        if self._write_lock.acquire(blocking=False):
            try:
                with contextlib.suppress(WebSocketClosed):
                    self._send_frame(frame, time.monotonic() + 1.0)
            finally:
                self._write_lock.release()

    def _read_nonblocking(self) -> tuple[bytes, bool]:
        """Return the received bytes and whether TLS has to write first. Raises WebSocketClosed."""
        with self._tls_lock:
            if self._closed:
                raise WebSocketClosed(closed_locally=True)
            try:
                data = self._connection.recv(_READ_BYTES)
            except ssl.SSLWantReadError, BlockingIOError:
                return b"", False
            except ssl.SSLWantWriteError:
                return b"", True
            except (OSError, ValueError) as exc:
                raise WebSocketClosed(reason=str(exc)) from exc
        if not data:
            raise WebSocketClosed
        return data, False

    def _send_frame(self, frame: bytes | bytearray, deadline: float) -> bool:
        """Send all of ``frame``. Return False if the deadline comes first. Raises WebSocketClosed."""
        rest = memoryview(frame)
        while True:
            event = select.POLLOUT
            with self._tls_lock:
                if self._closed:
                    raise WebSocketClosed(closed_locally=True)
                try:
                    sent_bytes = self._connection.send(rest)
                    rest = rest[sent_bytes:]
                except ssl.SSLWantWriteError, BlockingIOError:
                    pass
                except ssl.SSLWantReadError:
                    event = select.POLLIN
                except (OSError, ValueError) as exc:
                    raise WebSocketClosed(reason=str(exc)) from exc
            if not rest:
                self.last_sent_at = time.monotonic()
                return True
            if not self._wait_until_ready(event, deadline):
                return False

    def _wait_until_ready(self, event: int, deadline: float) -> bool:
        """Wait until the connection is ready for ``event`` or closed. Return False at the deadline."""
        with self._tls_lock:
            if self._closed:
                raise WebSocketClosed(closed_locally=True)
            self._polling_threads += 1
            descriptor = self._connection.fileno()
        try:
            poll = select.poll()
            poll.register(descriptor, event)
            return bool(poll.poll(max(0.0, deadline - time.monotonic()) * 1000))
        finally:
            with self._tls_lock:
                self._polling_threads -= 1
                self._close_socket_if_unused()

    def _close_socket_if_unused(self) -> None:
        # A closed descriptor may be reused for another file at once, so it
        # stays open while a thread polls it.
        if self._closed and not self._polling_threads:
            self._connection.close()


class _UnbufferedResponse(http.client.HTTPResponse):
    """A response that does not read ahead, because the first messages may directly follow the headers."""

    def __init__(self, sock: socket.socket, *args: Any, **options: Any) -> None:
        super().__init__(sock, *args, **options)
        self.fp.close()
        self.fp = sock.makefile("rb", 1)


def open_websocket(settings: Any, path: str, query: Sequence[tuple[str, str]], timeout: float) -> WebSocket:
    """Open a WebSocket with the Kubernetes library's ``settings``.

    Raises UpgradeRefused, Unreachable and urllib3's errors.
    """
    key = generate_nonce()
    headers = HTTPHeaderDict(get_impersonation_headers(settings))
    headers.extend({auth["key"]: auth["value"] for auth in settings.auth_settings().values()})
    headers["Connection"] = "Upgrade"
    headers["Upgrade"] = "websocket"
    headers["Sec-WebSocket-Key"] = key.decode()
    headers["Sec-WebSocket-Version"] = "13"
    headers["Sec-WebSocket-Protocol"] = "v5.channel.k8s.io,v4.channel.k8s.io"
    url = f"{settings.host}{path}?{urlencode(query)}"
    with RESTClientObject(settings).pool_manager as manager:
        configure_tls_like_oc(manager)
        pool: Any = manager.connection_from_url(url)
        pool.ConnectionCls = type(
            "Connection", (pool.ConnectionCls,), {"response_class": _UnbufferedResponse}
        )
        response: Any = manager.request(
            "GET", url, headers=headers, timeout=Timeout(total=timeout), preload_content=False
        )
    with contextlib.closing(pool), response:
        accepted = response.headers.get("Sec-WebSocket-Accept") == generate_accept_token(key).decode()
        if response.status != 101 or not accepted or response.connection.is_closed:
            raise UpgradeRefused(response.status, response.read(_READ_BYTES))
        if not isinstance(response.connection.sock, socket.socket):  # TLS within TLS, which always blocks
            raise Unreachable(
                "Commands in pods cannot go through an https:// proxy.",
                "Set proxy-url in the kubeconfig to an http:// or socks5:// proxy, or use SSH.",
            )
        # Take the socket from urllib3, so that it stays open when the response is closed.
        connection = response.connection.sock
        response.connection.sock = None
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return WebSocket(connection)
