"""The socket that acknowledges the packets of a login at once."""

from __future__ import annotations

import socket
import sys

import pytest

from etcdtui.remote.ssh.quick_ack import QuickAckSocket
from tests.support.waiting import WAIT_TIMEOUT


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has TCP_QUICKACK")
def test_reading_returns_the_data_and_turns_delayed_acknowledgements_off():
    with socket.create_server(("127.0.0.1", 0)) as listener, QuickAckSocket() as client:
        client.settimeout(WAIT_TIMEOUT)
        client.connect(listener.getsockname())
        with listener.accept()[0] as server:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
            server.sendall(b"xy")
            assert client.recv(1) == b"x"
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
            assert client.recv(1) == b"y"
            assert client.getsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK) == 1
