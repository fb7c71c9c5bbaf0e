"""The script that tries peer ports, run against sockets on this machine."""

import shutil
import socket
import subprocess
from contextlib import ExitStack

import pytest

from etcdtui.model.cluster.invariants.observations import PortState
from etcdtui.model.membership.members import Member
from etcdtui.monitoring.read_only_commands import is_read_only_command
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.openshift.host.peer_ports import build_peer_port_script, parse_peer_ports


def make_peer(member_id: int, port: object) -> Member:
    return Member(member_id, f"node{member_id}", (f"https://127.0.0.1:{port}",))


@pytest.mark.skipif(not shutil.which("bash") or not shutil.which("timeout"), reason="needs bash and timeout")
def test_script_tells_open_and_refusing_ports_from_a_url_that_it_cannot_try():
    with ExitStack() as stack:
        listening = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        refusing = stack.enter_context(socket.socket())
        refusing.bind(("127.0.0.1", 0))
        targets = [
            make_peer(1, listening.getsockname()[1]),
            make_peer(2, refusing.getsockname()[1]),
            make_peer(3, "x"),
        ]
        argv = build_peer_port_script((), HostAccess(), targets)
        stdout = subprocess.run(argv, capture_output=True, check=True).stdout
    assert parse_peer_ports(stdout, targets) == {
        1: PortState.OPEN,
        2: PortState.REFUSED,
        3: PortState.NOT_CHECKED,
    }
    assert is_read_only_command(argv)


@pytest.mark.parametrize("stdout", [b"", b"sudo: a password is required\n", b"1 unknown\n", b"\xff\x00 1"])
def test_unexpected_output_is_no_evidence_of_a_closed_port(stdout):
    assert parse_peer_ports(stdout, [make_peer(1, 2380)]) == {1: PortState.NOT_CHECKED}
