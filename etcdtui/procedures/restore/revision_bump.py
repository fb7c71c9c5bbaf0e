"""Decides whether a restore raises the revision, which makes API clients list again. No I/O.

A script that raises it on request starts a pod that passes two extra flags to etcd. An etcd without those
flags would never start.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from etcdtui.model.cluster.etcd_versions import parse, raises, raises_since
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.revision_bump import RAISE
from etcdtui.openshift.releases import RESTORE, Bump, parse_restore
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.text import clean, grouped

VARIABLE: Final = "ETCD_ETCDCTL_RESTORE_ENABLE_BUMP"

_AFTERWARDS: Final = "Afterwards, restart the clients that watch the API"
_AGAIN: Final = "API clients will relist automatically"


def etcd_version_of(view: ClusterView, backup: str) -> str:
    """Return the version of etcd in the restore pod, or "" if it is unknown.

    This is the oldest version that any member has reported, or that the backup's manifest records.
    """
    told = [e.status.value.version for e in view.endpoints if e.status.value]
    return _oldest(version for version in (*told, backup) if version)


def _oldest(versions: Iterable[str]) -> str:
    """Return the oldest version. An unreadable one counts as oldest, because its features are unknown."""
    return min(versions, key=lambda version: parse(version) or (0, 0, 0), default="")


def amount(bump: Bump, raft_index: int | None) -> int:
    """Return the amount by which a restore raises the revision.

    A script that always raises it uses 1.2 times the highest raft index in the host's revision.json, if that
    file exists.
    """
    return RAISE if bump is not Bump.ALWAYS or raft_index is None else raft_index * 6 // 5


def raising(bump: Bump, host: str, version: str, raised: int, seen: int) -> tuple[bool, str]:
    """Return whether to ask the host's script to raise the revision, and a sentence about the result.

    ``etcd_version`` is that of the etcd which the script will start, or empty if unknown. ``bumped_revision``
    is the revision after the bump. ``highest_revision`` is the highest ever seen, which an earlier restore
    may have raised.
    """
    script = f"{RESTORE} on {host}"
    able = raises(version)
    if bump is Bump.NEVER:
        return False, f"{script} does not raise the revision. {_AFTERWARDS}."
    if able is False:
        since = raises_since(version)
        return False, (
            f"{script} cannot raise the revision: etcd {clean(version)} has no --bump-revision (added in "
            f"{since}). {_AFTERWARDS}."
        )
    if seen >= raised:
        return False, (
            f"{script} does not raise the revision above {grouped(seen)}, which etcd reached after this "
            f"backup. {_AFTERWARDS}."
        )
    if bump is Bump.ALWAYS:
        return False, f"{script} raises the revision by itself, so {_AGAIN}."
    if able is None:
        return False, (
            f"{script} is not asked to raise the revision: its etcd version is unknown, and an etcd "
            f"without --bump-revision would never start. {_AFTERWARDS}."
        )
    return True, f"{script} is asked to raise the revision, which etcd {clean(version)} supports. {_AGAIN}."


def command(decided: RestoreDecision) -> tuple[str, ...]:
    """Return the command that runs cluster-restore.sh."""
    asked = ("env", f"{VARIABLE}=true") if decided.bump else ()
    return (*decided.recovery.layout.sudo, *asked, decided.script, decided.folder)


def still_asked(decided: RestoreDecision, report: HostReport) -> bool:
    """Return whether the script still supports what the plan asks of it."""
    does = parse_restore(report.script)
    return not decided.bump or (does is not None and does.bump is Bump.ON_REQUEST)
