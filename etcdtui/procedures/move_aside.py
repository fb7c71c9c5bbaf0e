"""Moving files away on a host: the command, and the destination of etcd's old data."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.host_query import unknown

NAME = "etcdtui-move"  # the script's name, which distinguishes it from others

# Arguments: SOURCE DESTINATION. A repeated run may find the file already moved.
_MOVE = '[ ! -e "$1" ] || mv -n -- "$1" "$2"'


def data_leaves(view: ClusterView, host: str) -> bool:
    """Whether old data can be renamed out of etcd's folder on ``host``:
    not if that is a known mount point."""
    known = next((one.facts.value for one in view.hosts if one.name == host), None)
    return known is None or not known.data_mounted


def stays_within(host: str, layout: Layout) -> str:
    """The consequence if old data cannot leave etcd's folder."""
    folder = layout.at(layout.data)
    return (
        f"{folder} on {host} is a mount of its own, so the old data stays inside it. Remove the old data "
        f"before cluster-restore.sh is run on {host}: the script stops etcd, then fails on a folder that is "
        "not empty."
    )


def check_rename(host: str, source: str, target: str, *, apart: bool | None) -> CheckResult:
    """Whether a planned move is a rename. ``apart``: it crosses mounts; None if the host did not tell."""
    if apart is None:
        return CheckResult(False, unknown(host))
    if apart:
        said = f"{source} on {host} is on another mount than {target}: it would be copied. Plan again."
        return CheckResult(False, said)
    return CheckResult(True, f"The data in {source} on {host} can be renamed to {target}.")


def move(sudo: Sequence[str], source: str, target: str) -> tuple[str, ...]:
    """The command that moves ``source`` to ``target``."""
    return (*sudo, "sh", "-c", _MOVE, NAME, source, target)
