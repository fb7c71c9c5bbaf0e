"""The WebSocket client and the lab's server, tested with frames built here instead of by the library."""

import http.server
import socket
import ssl
import threading
import time
from base64 import b64encode
from contextlib import ExitStack
from hashlib import sha1
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st
from kubernetes.client import Configuration

import etcdtui.lab.api.websocket
from etcdtui.errors import RequestTimedOut, Unreachable
from etcdtui.lab.api.websocket import MessageChannel
from etcdtui.remote.kubernetes import websocket
from etcdtui.remote.kubernetes.pod_exec import ExecTarget, start_exec
from tests.data.record import CertificateAuthority
from tests.support.http_servers import relay
from tests.support.waiting import WAIT_TIMEOUT

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10


def make_frame(kind, payload, last=True, masked=False):
    head = bytes([last << 7 | kind, masked << 7 | len(payload)])
    return head + bytes(4 * masked) + payload


def receive_messages(client):
    return client.receive(time.monotonic() + WAIT_TIMEOUT)


@pytest.fixture
def socket_pair():
    client_socket, server_socket = socket.socketpair()
    with client_socket, server_socket:
        server_socket.settimeout(WAIT_TIMEOUT)
        yield websocket.WebSocket(client_socket), server_socket


@given(st.lists(st.lists(st.binary(max_size=125), min_size=1, max_size=4), max_size=4), st.integers(1, 200))
def test_fragments_are_reassembled_for_any_chunk_size(messages, size):
    sent = b"".join(
        make_frame(CONTINUATION if number else BINARY, part, last=number == len(parts) - 1)
        for parts in messages
        for number, part in enumerate(parts)
    )
    client_socket, server_socket = socket.socketpair()
    with client_socket, server_socket:
        client, received = websocket.WebSocket(client_socket), []
        for offset in range(0, len(sent), size):
            server_socket.sendall(sent[offset : offset + size])
            received += client.receive(0)
    assert received == [b"".join(parts) for parts in messages]


def test_ping_between_fragments_is_answered_and_not_returned_as_data(socket_pair):
    client, server = socket_pair
    between = make_frame(PING, b"hi") + make_frame(PONG, b"ho")
    server.sendall(make_frame(BINARY, b"\x01ab", last=False) + between + make_frame(CONTINUATION, b"\x03cd"))
    assert receive_messages(client) == [b"\x01ab\x03cd"]
    pong = server.recv(100)
    assert pong[:2] == bytes([0x80 | PONG, 0x82])
    assert bytes(byte ^ mask for byte, mask in zip(pong[6:], pong[2:4], strict=True)) == b"hi"


@pytest.mark.parametrize(
    ("end", "expected"),
    [
        (make_frame(CLOSE, b"\x03\xe8going away") + make_frame(BINARY, b"late"), "going away"),
        (make_frame(CLOSE, b""), "the connection closed"),
        (make_frame(BINARY, b"half", last=False) + make_frame(CLOSE, b""), "the connection closed"),
        (make_frame(BINARY, b"x" * 101), "more than"),
        (
            make_frame(BINARY, b"x" * 60, last=False) + make_frame(CONTINUATION, b"x" * 60, last=False),
            "more than",
        ),
        (b"\x82\x7f\x7f" + b"\xff" * 7 + b"x" * 101, "more than"),
        (make_frame(CONTINUATION, b"of nothing"), "not a WebSocket message"),
        (make_frame(BINARY, b"x", masked=True), "not a WebSocket message"),
        (b"HTTP/1.1 502 Bad Gateway\r\n", "not a WebSocket message"),
    ],
)
def test_messages_before_a_close_or_bad_frame_are_delivered_and_later_ones_dropped(
    socket_pair, monkeypatch, end, expected
):
    monkeypatch.setattr(websocket, "MAX_MESSAGE_BYTES", 100)
    client, server = socket_pair
    server.sendall(make_frame(BINARY, b"x" * 100) + make_frame(TEXT, b"text") + end)
    assert receive_messages(client) == [b"x" * 100, b"text"]
    for _ in range(2):
        with pytest.raises(websocket.WebSocketClosed, match=expected) as caught:
            receive_messages(client)
        assert not caught.value.closed_locally


def test_last_message_arrives_although_its_ping_cannot_be_answered(socket_pair):
    client, server = socket_pair
    server.sendall(make_frame(BINARY, b"status") + make_frame(PING, b""))
    server.close()
    assert receive_messages(client) == [b"status"]


def test_close_by_another_thread_wakes_the_reader(socket_pair):
    client, _ = socket_pair
    threading.Thread(target=client.close).start()
    with pytest.raises(websocket.WebSocketClosed) as caught:
        receive_messages(client)
    assert caught.value.closed_locally


class UpgradeHandler(http.server.BaseHTTPRequestHandler):
    """Sends its first message in one packet with the headers."""

    def do_GET(self):
        key = self.headers["Sec-WebSocket-Key"] if self.path == "/right?" else ""
        accept_key = b64encode(sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode()).digest())
        head = b"HTTP/1.1 101 Switching Protocols\r\nSec-WebSocket-Accept: %s\r\n\r\n" % accept_key
        self.wfile.write(head + make_frame(BINARY, b"first"))


class TunnelHandler(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self):
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        relay(self.connection, int(self.path.rpartition(":")[2]))


@pytest.fixture
def make_settings(tmp_path):
    """Return a factory of settings for a server that responds once, optionally behind a proxy."""
    authority = CertificateAuthority(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue("server"))

    def serve(handler, scheme):
        server = servers.enter_context(http.server.HTTPServer(("127.0.0.1", 0), handler))
        if scheme == "https":
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.handle_request, daemon=True).start()
        return f"{scheme}://127.0.0.1:{server.server_port}"

    def make_settings(scheme, proxy=None):
        settings = Configuration(
            host=serve(UpgradeHandler, scheme), ssl_ca_cert=str(authority.ca), retries=False
        )
        settings.proxy, settings.no_proxy = proxy and serve(TunnelHandler, proxy), ""
        return settings

    with ExitStack() as servers:
        yield make_settings


@pytest.mark.parametrize(("scheme", "proxy"), [("http", None), ("https", None), ("https", "http")])
def test_message_sent_together_with_the_handshake_is_not_lost(make_settings, scheme, proxy):
    client = websocket.open_websocket(make_settings(scheme, proxy), "/right", [], WAIT_TIMEOUT)
    assert receive_messages(client) == [b"first"]
    client.close()


def test_handshake_with_a_wrong_accept_key_is_refused(make_settings):
    with pytest.raises(websocket.UpgradeRefused):
        websocket.open_websocket(make_settings("http"), "/wrong", [], WAIT_TIMEOUT)


def test_https_server_behind_an_https_proxy_is_refused(make_settings):
    with pytest.raises(Unreachable, match="https://"):
        websocket.open_websocket(make_settings("https", "https"), "/right", [], WAIT_TIMEOUT)


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_unanswered_handshake_times_out_at_its_deadline(scheme):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        settings = Configuration(host=f"{scheme}://127.0.0.1:{silent.getsockname()[1]}", retries=False)
        settings.proxy = None
        with pytest.raises(RequestTimedOut):
            start_exec(
                Mock(settings=settings), ExecTarget("m0", "n", "p", "c"), ["true"], time.monotonic() + 0.3
            )


class FakeClientSocket:
    """The socket of a client that has sent ``data`` to the lab."""

    def __init__(self, data):
        self.unread, self.sent = [data], b""

    def setblocking(self, _):
        pass

    def recv(self, _):
        if not self.unread:
            raise ssl.SSLWantReadError
        return self.unread.pop()

    def send(self, data):
        self.sent += data
        return len(data)


def test_lab_server_reassembles_fragments_around_a_ping():
    frames = [(BINARY, b"\x00ab", False), (PING, b"hi", True), (CONTINUATION, b"cd", True)]
    client = FakeClientSocket(b"".join(make_frame(*frame, masked=True) for frame in frames))
    messages = MessageChannel(client)
    assert messages.receive_messages() == [b"\x00abcd"]
    assert (client.sent, messages.is_disconnected) == (make_frame(PONG, b"hi"), False)


@pytest.mark.parametrize(
    "end",
    [make_frame(CLOSE, b"", masked=True), make_frame(BINARY, b"x" * 101, masked=True), b"\x83\x80\0\0\0\0"],
)
def test_lab_server_disconnects_on_a_close_oversized_message_or_bad_frame(monkeypatch, end):
    monkeypatch.setattr(etcdtui.lab.api.websocket, "MAX_MESSAGE_BYTES", 100)
    messages = MessageChannel(FakeClientSocket(make_frame(BINARY, b"last", masked=True) + end))
    assert (messages.receive_messages(), messages.is_disconnected) == ([b"last"], True)
