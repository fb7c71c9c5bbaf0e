"""The socket below an SSH connection."""

import socket
import sys

import pytest

from etcdtui.remote.ssh.ssh_socket import SshSocket
from tests.support.waiting import WAIT_TIMEOUT


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has TCP_QUICKACK")
def test_reading_returns_the_data_and_turns_delayed_acknowledgements_off():
    with socket.create_server(("127.0.0.1", 0)) as listener, SshSocket() as client:
        client.settimeout(WAIT_TIMEOUT)
        client.connect(listener.getsockname())
        with listener.accept()[0] as server:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
            server.sendall(b"x")
            assert client.recv(1) == b"x"
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
            server.sendall(b"y")
            assert client.recv(1) == b"y"
            assert client.getsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK) == 1


def test_data_that_was_read_ahead_is_returned_before_the_end_of_file():
    near, far = socket.socketpair()
    with SshSocket(fileno=near.detach()) as client:
        with far:
            far.sendall(b"abcdef")
        assert [client.recv(size) for size in (1, 2, 100, 1)] == [b"a", b"bc", b"def", b""]


def test_closing_ends_a_read_that_still_holds_the_socket():
    near, far = socket.socketpair()
    with far, near.dup() as reader:
        reader.settimeout(WAIT_TIMEOUT)
        SshSocket(fileno=near.detach()).close()
        assert reader.recv(1) == b""
