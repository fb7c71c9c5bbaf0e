"""Scripts that probe one member: connections to its ports from any host, and the state of its own host.

They follow the rules in ``host_scripts``. Each query has its own timeout, so a slow one
does not prevent the other results.
"""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.etcd.commands import authority, is_address
from etcdtui.model.cluster.probe import Port
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.openshift.paths import Layout
from etcdtui.shell import script

LINES = 50  # meaningful lines of each container's log
# The meaningful lines are rare: etcd logs a line for each query from etcdtui, several per second.
_TAIL = 20_000
MANIFEST = "etcd-pod.yaml"

_TRY = script("look/endpoint")

_HOST = script("look/member")


def try_script(
    layout: Layout, access: HostAccess, targets: Sequence[tuple[Port, str, int]], seconds: int
) -> tuple[str, ...]:
    """Return the command that connects to each (port, address, port number), all in parallel.

    It runs on the host of ``access``. The private key stays on that host, where openssl uses it.
    """
    words: list[str] = []
    for port, address, number in targets:
        bare = address.strip("[]")
        check = "-verify_ip" if is_address(bare) else "-verify_hostname"
        words += [port.value, authority(bare, number), check, bare]
    return (
        *layout.sudo,
        "sh",
        "-c",
        _TRY,
        "etcdtui-try",
        str(seconds),
        access.openssl,
        access.ca,
        access.certificate,
        access.key,
        *words,
    )


def member_script(layout: Layout, seconds: int) -> tuple[str, ...]:
    """Return the command that reads etcd's containers, manifest, data and disk on a host.

    Each container comes with its exit code and last log lines.
    """
    return (
        *layout.sudo,
        "sh",
        "-c",
        _HOST,
        "etcdtui-member",
        str(seconds),
        f"{layout.at(layout.manifests)}/{MANIFEST}",
        layout.at(layout.data),
        str(LINES),
        str(_TAIL),
    )
