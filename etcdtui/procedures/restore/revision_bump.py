"""Decides whether a restore raises the revision, which makes API clients list again. No I/O.

A script that raises it on request starts a pod that passes two extra flags to etcd. An etcd without those
flags would never start.

From OpenShift 4.18, the scripts add 1.2 times maxRaftIndex in revision.json, or 0.2 times in a quorum
restore, so etcdtui sets that number once etcd has stopped. On 4.12 to 4.17, they add a billion on request. If
that is too little, and before 4.12, the host's etcdutl raises the revision in a copy of the snapshot.
"""

import math
from collections.abc import Iterable
from fractions import Fraction
from typing import Final

from etcdtui.model.backups.revision_bump import DEFAULT_REVISION_BUMP
from etcdtui.model.cluster.etcd_versions import format_min_bump_version, parse_version, supports_revision_bump
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.data_inventory import DataInventory
from etcdtui.openshift.releases import RESTORE_SCRIPT_NAME, RevisionBump, parse_restore_script
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.engine.procedure import LabelledLines
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.text import sanitize

MIN_REVISION_MARGIN: Final = DEFAULT_REVISION_BUMP // 2
"""How far above the highest known revision etcd must start. A host that is off may have got further."""

ENABLE_BUMP_VARIABLE: Final = "ETCD_ETCDCTL_RESTORE_ENABLE_BUMP"

_RESTART_CLIENTS_ADVICE: Final = "Afterwards, restart the clients that watch the API"
_RAISE_SNAPSHOT_NOTE: Final = "Unless the host's etcdutl can raise it, restart the API's clients afterwards"
_CLIENTS_RELIST_NOTE: Final = "API clients will relist automatically"


def find_restore_etcd_version(view: ClusterView, backup_version: str) -> str:
    """Return the version of etcd in the restore pod, or "" if it is unknown.

    This is the oldest version that any member has reported, or that the backup's manifest records.
    """
    member_versions = [endpoint.status.value.version for endpoint in view.endpoints if endpoint.status.value]
    return _find_oldest_version(version for version in (*member_versions, backup_version) if version)


def _find_oldest_version(versions: Iterable[str]) -> str:
    """Return the oldest version. An unreadable one counts as oldest, because its features are unknown."""
    return min(versions, key=lambda version: parse_version(version) or (0, 0, 0), default="")


def estimate_lost_restore_revision(data: DataInventory, old_data_directory: str) -> int:
    """Return where an earlier restore has started if nothing of its cluster can be read any more, or else 0.

    After a reboot, no API server remembers that either. The only trace is the data that its script moved.
    """
    if any(member.position for member in data.members):
        return 0
    moved = (
        entry
        for entry in data.databases
        if entry.position and entry.path.startswith(f"{old_data_directory}/")
    )
    return max((entry.revision + DEFAULT_REVISION_BUMP for entry in moved), default=0)


def compute_script_bump(decision: RestoreTargets, raft_index: int | None) -> int:
    """Return what the restore pod adds to the revision. ``raft_index`` is from revision.json, or None."""
    if not decision.etcd_only:
        return DEFAULT_REVISION_BUMP if decision.requests_bump else 0
    if raft_index is None:
        return DEFAULT_REVISION_BUMP
    return math.floor(raft_index * _get_bump_factor(decision))


def will_raise_snapshot(decision: RestoreTargets) -> bool:
    """Return whether the plan already shows that a copy of the snapshot is needed, and can be raised."""
    highest = max(decision.highest_revision, decision.earlier_revision)
    return (
        decision.requests_bump
        and decision.planned_revision + DEFAULT_REVISION_BUMP < highest + MIN_REVISION_MARGIN
    )


def compute_raft_index(decision: RestoreTargets, bump: int) -> int:
    """Return the number in revision.json with which the restore pod adds at least ``bump``."""
    return math.ceil(bump / _get_bump_factor(decision))


def _get_bump_factor(decision: RestoreTargets) -> Fraction:
    return Fraction("1.2") if decision.source.uses_snapshot else Fraction("0.2")


def decide_revision_bump(bump: RevisionBump, host: str, etcd_version: str) -> tuple[bool, str]:
    """Return whether to ask the host's script to raise the revision, and a sentence about the result.

    ``etcd_version`` is that of the etcd which the script will start, or empty if unknown.
    """
    script = f"{RESTORE_SCRIPT_NAME} on {host}"
    etcd_supports_bump = supports_revision_bump(etcd_version)
    if etcd_supports_bump is False:
        min_version = format_min_bump_version(etcd_version)
        return False, (
            f"{script} cannot raise the revision: "
            f"etcd {sanitize(etcd_version)} has no --bump-revision (added in "
            f"{min_version}). {_RESTART_CLIENTS_ADVICE}."
        )
    if bump is RevisionBump.NEVER:
        return False, f"{script} does not raise the revision. {_RAISE_SNAPSHOT_NOTE}."
    if bump is RevisionBump.ALWAYS:
        return False, f"{script} raises the revision by itself, so {_CLIENTS_RELIST_NOTE}."
    if etcd_supports_bump is None:
        return False, (
            f"{script} is not asked to raise the revision: its etcd version is unknown, and an etcd "
            f"without --bump-revision would never start. {_RAISE_SNAPSHOT_NOTE}."
        )
    return (
        True,
        f"etcd {sanitize(etcd_version)} supports raising the revision, so {script} will be told to do that. "
        f"{_CLIENTS_RELIST_NOTE}.",
    )


def summarize_client_restarts(decision: RestoreDecision) -> LabelledLines:
    """Return the plan's line about the restarts that are left to the user, if they are already certain."""
    if not decision.etcd_without_bump:
        return ()
    version = sanitize(decision.etcd_without_bump)
    return (("Clients", f"you restart them afterwards: etcd {version} cannot raise the revision"),)


def build_restore_command(decision: RestoreDecision) -> tuple[str, ...]:
    """Return the command that runs cluster-restore.sh."""
    bump_environment = ("env", f"{ENABLE_BUMP_VARIABLE}=true") if decision.requests_bump else ()
    return (
        *decision.recovery.layout.sudo,
        *bump_environment,
        decision.script_path,
        decision.restore_directory,
    )


def is_bump_still_supported(decision: RestoreTargets, report: HostReport) -> bool:
    """Return whether the script still supports what the plan asks of it."""
    script_behaviour = parse_restore_script(report.script)
    if not decision.requests_bump:
        return True
    return script_behaviour is not None and script_behaviour.bump is RevisionBump.ON_REQUEST
