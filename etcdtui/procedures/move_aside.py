"""Move files aside on a host: the command for that, and where etcd's old data can go."""

from collections.abc import Sequence

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.host_query import describe_unreadable_host

MOVE_SCRIPT_NAME = "etcdtui-move"  # the script's name, which distinguishes it from others

# Arguments: SOURCE DESTINATION. A repeated run may find the file already moved.
MOVE_SCRIPT = '[ ! -e "$1" ] || mv -n -- "$1" "$2"'


def can_move_data_out(view: ClusterView, host: str) -> bool:
    """Return whether old data can be renamed out of etcd's data directory on ``host``.

    It cannot if that directory is known to be a mount point.
    """
    facts = next((host_view.facts.value for host_view in view.hosts if host_view.name == host), None)
    return facts is None or not facts.data_is_mount_point


def is_data_mount_unknown(view: ClusterView, host: str) -> bool:
    facts = next((host_view.facts.value for host_view in view.hosts if host_view.name == host), None)
    return facts is None or facts.data_is_mount_point is None


def describe_mounted_data(host: str, layout: Layout) -> str:
    """Explain what follows when old data cannot be moved out of etcd's data directory."""
    directory = layout.resolve(layout.data)
    return (
        f"{directory} on {host} is a separate mount, so the old data stays inside it. Remove the old data "
        f"before cluster-restore.sh is run on {host}: the script stops etcd, then fails if the directory is "
        "not empty."
    )


def check_move_is_rename(host: str, source: str, target: str, *, crosses_mounts: bool | None) -> CheckResult:
    """Check that a planned move is a plain rename. ``crosses_mounts`` is None if the host did not answer."""
    if crosses_mounts is None:
        return refuse_as_unknown(describe_unreadable_host(host))
    if crosses_mounts:
        message = (
            f"{source} on {host} and {target} are on different mounts, so the data would be copied. "
            "Plan again."
        )
        return CheckResult(False, message)
    return CheckResult(True, f"The data in {source} on {host} can be renamed to {target}.")


def build_move_command(sudo: Sequence[str], source: str, target: str) -> tuple[str, ...]:
    """Build the command that moves ``source`` to ``target``."""
    return (*sudo, "sh", "-c", MOVE_SCRIPT, MOVE_SCRIPT_NAME, source, target)
