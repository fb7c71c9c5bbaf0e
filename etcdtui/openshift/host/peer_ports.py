"""Builds and parses the script that connects from one host to the peer ports of other members."""

from collections.abc import Sequence
from urllib.parse import urlsplit

from etcdtui.model.cluster.invariants.observations import PortState
from etcdtui.model.membership.members import Member
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.shell import load_script

CONNECT_TIMEOUT = 2  # seconds; long enough for a lost SYN packet to be sent again
_DEFAULT_PEER_PORT = 2380
_STATE_BY_KEYWORD = {
    "open": PortState.OPEN,
    "refused": PortState.REFUSED,
    "timeout": PortState.TIMED_OUT,
    "unreachable": PortState.NO_ROUTE,
}


def build_peer_port_script(
    sudo: Sequence[str], access: HostAccess, targets: Sequence[Member]
) -> tuple[str, ...]:
    """Return the command that tries the first peer URL of each target. The private key stays on the host."""
    arguments: list[str] = []
    for member in targets:
        try:
            url = urlsplit(member.peer_urls[0])
            address, port = url.hostname, url.port or _DEFAULT_PEER_PORT
        except ValueError:
            continue  # it is reported as not checked
        if address:
            arguments += [member.hex_id, address, str(port)]
    openssl = access.openssl if access.can_open_pipe else ""
    settings = (str(CONNECT_TIMEOUT), openssl, access.ca, access.certificate, access.key)
    return (*sudo, "sh", "-c", load_script("probe/peers"), "etcdtui-peers", *settings, *arguments)


def parse_peer_ports(stdout: bytes, targets: Sequence[Member]) -> dict[int, PortState]:
    """Return the state of each target's peer port by member ID. Unexpected output means "not checked"."""
    lines = stdout.decode("utf-8", "replace").splitlines()
    keyword_by_label = {label: keyword for label, _, keyword in (line.partition(" ") for line in lines)}
    return {
        member.id: _STATE_BY_KEYWORD.get(keyword_by_label.get(member.hex_id, ""), PortState.NOT_CHECKED)
        for member in targets
    }
