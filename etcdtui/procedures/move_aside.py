"""Move files aside on a host: the command for that, and where etcd's old data can go."""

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
    """Return whether old data can be renamed out of etcd's data directory on ``host``.

    It cannot if that directory is known to be a mount point.
    """
    known = next((one.facts.value for one in view.hosts if one.name == host), None)
    return known is None or not known.data_mounted


def stays_within(host: str, layout: Layout) -> str:
    """Explain what follows when old data cannot be moved out of etcd's data directory."""
    folder = layout.at(layout.data)
    return (
        f"{folder} on {host} is a separate mount, so the old data stays inside it. Remove the old data "
        f"before cluster-restore.sh is run on {host}: the script stops etcd, then fails if the directory is "
        "not empty."
    )


def check_rename(host: str, source: str, target: str, *, apart: bool | None) -> CheckResult:
    """Check that a planned move is a plain rename. ``crosses_mounts`` is None if the host did not answer."""
    if apart is None:
        return CheckResult(False, unknown(host))
    if apart:
        said = f"{source} on {host} and {target} are on different mounts, so it would be copied. Plan again."
        return CheckResult(False, said)
    return CheckResult(True, f"The data in {source} on {host} can be renamed to {target}.")


def move(sudo: Sequence[str], source: str, target: str) -> tuple[str, ...]:
    """Build the command that moves ``source`` to ``target``."""
    return (*sudo, "sh", "-c", _MOVE, NAME, source, target)
