"""The kinds of procedures: what plans each of them, and its command on the command line.

Data alone, because the command line reads it at every start.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Kind:
    """``request``: its planning module below ``procedures``, and the class of its request there.

    With a ``command`` it also runs without the screen, as ``etcdtui COMMAND``; ``purpose`` is its line in the
    help. ``of_member``: the request takes the ID of a member, and the command the name of its node.
    """

    request: str
    command: str = ""
    purpose: str = ""
    of_member: bool = False


KINDS: Mapping[str, Kind] = {
    "backup": Kind("backup.plan:BackupRequest"),
    "bring": Kind("backup.download_plan:DownloadRequest"),
    "debt": Kind("replace.guard_debt:GuardRequest"),
    "defragment": Kind(
        "repair.defragment_plan:DefragmentRequest", "defrag", "defragment the members, one after another"
    ),
    "fetch": Kind("backup.fetch_plan:FetchRequest"),
    "leadership": Kind("member.leadership:LeadershipRequest"),
    "leftovers": Kind("leftover_data:LeftoversRequest"),
    "maintenance": Kind("member.maintenance:MaintenanceRequest"),
    "nospace": Kind("repair.nospace_plan:NospaceRequest"),
    "prune": Kind("backup.prune_plan:PruneRequest"),
    "quorum-restore": Kind("restore.quorum_plan:QuorumRequest"),
    "repair": Kind("repair.member_plan:RepairRequest", "fix", "repair a member in place", of_member=True),
    "replace": Kind("replace.plan:ReplaceRequest"),
    "requests": Kind("node_csrs.plan:CsrRequest"),
    "restore": Kind("restore.plan:RestoreRequest"),
    "restore-undone": Kind("restore.undo_plan:UndoRequest"),
    "upload": Kind("backup.upload_plan:UploadRequest"),
}
"""Backups, restores and others have commands of their own, in ``cli/``: they take more options."""

RESTORES = ("restore", "quorum-restore")
