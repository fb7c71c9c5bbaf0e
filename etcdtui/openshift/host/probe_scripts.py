"""Scripts that probe one member: connections to its ports from any host, and the state of its own host.

They follow the rules in ``host_scripts``. Each query has its own timeout, so a slow one
does not prevent the other results.
"""

from collections.abc import Sequence

from etcdtui.etcd.commands import format_host_port, is_ip_address
from etcdtui.model.cluster.probes.probe import Port
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

MAX_LOG_LINES = 50  # meaningful lines of each container's log
# The meaningful lines are rare: etcd logs a line for each query from etcdtui, several per second.
_SEARCHED_LOG_LINES = 20_000
MANIFEST = "etcd-pod.yaml"

_CONNECT_SCRIPT = load_script("probe/endpoint")

_MEMBER_SCRIPT = load_script("probe/member")

_FAILURE_SCRIPT = load_script("probe/failure")


def build_connect_script(
    layout: Layout, access: HostAccess, targets: Sequence[tuple[Port, str, int]], seconds: int
) -> tuple[str, ...]:
    """Return the command that connects to each (port, address, port number), all in parallel.

    It runs on the host of ``access``. The private key stays on that host, where openssl uses it.
    """
    args: list[str] = []
    for port, address, number in targets:
        bare_address = address.strip("[]")
        verify_flag = "-verify_ip" if is_ip_address(bare_address) else "-verify_hostname"
        args += [port.value, format_host_port(bare_address, number), verify_flag, bare_address]
    return (
        *layout.sudo,
        "sh",
        "-c",
        _CONNECT_SCRIPT,
        "etcdtui-try",
        str(seconds),
        access.openssl,
        access.ca,
        access.certificate,
        access.key,
        *args,
    )


def build_member_script(layout: Layout, seconds: int) -> tuple[str, ...]:
    """Return the command that reads etcd's containers, manifest, data and disk on a host.

    Each container comes with its exit code and last log lines.
    """
    return (
        *layout.sudo,
        "sh",
        "-c",
        _MEMBER_SCRIPT,
        "etcdtui-member",
        str(seconds),
        f"{layout.resolve(layout.manifests)}/{MANIFEST}",
        layout.resolve(layout.data),
        str(MAX_LOG_LINES),
        str(_SEARCHED_LOG_LINES),
        layout.resolve("/var"),
    )


def build_failure_script(layout: Layout, seconds: int) -> tuple[str, ...]:
    """Return the command that collects general evidence from the host of a failed member."""
    return (
        *layout.sudo,
        "sh",
        "-c",
        _FAILURE_SCRIPT,
        "etcdtui-failure",
        str(seconds),
        layout.root,
        f"{layout.resolve(layout.manifests)}/{MANIFEST}",
        layout.resolve(layout.resources),
        layout.resolve(layout.data),
    )
