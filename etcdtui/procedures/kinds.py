"""The kinds of procedures, and the rules that the engine applies to each. It is imported at every start."""

from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal


@dataclass(frozen=True, slots=True)
class ProcedureKind:
    """The rules for one kind of procedure.

    ``module`` is relative to ``procedures``. Its ``build`` function makes the plan from a decision.
    """

    module: str
    writes: bool = True  # it changes the cluster, its hosts or its stores
    needs_locks: bool = True  # no other run may change the cluster meanwhile
    # A failure leaves the cluster half changed, so the run keeps its lock and a person decides what to do.
    attended: bool = False
    borrows_lock: bool = False  # it may run while a restore or a replacement waits
    exclusive: bool = False  # only one run at a time for each cluster on this machine
    reads_backups: bool = False  # while it is open, the backups that it could have chosen are kept
    uses_api: bool = False  # it may write to the API, even if none of its steps is an ApiWrites
    revives_node: bool = False  # the operators then go on with whatever that node has held back


KINDS: Mapping[str, ProcedureKind] = {
    # Two backups in the same second would share their files on the host, and the one that fails deletes them.
    "backup": ProcedureKind("backup.backup_plan", needs_locks=False, exclusive=True),
    "bring": ProcedureKind("backup.downloads.download_plan", needs_locks=False),
    "debt": ProcedureKind("replace.guard_reminder"),
    "defragment": ProcedureKind("repair.defragment_plan", borrows_lock=True),
    "fetch": ProcedureKind("backup.downloads.fetch_plan", writes=False, needs_locks=False),
    "leadership": ProcedureKind("member.leadership", needs_locks=False),
    "leftovers": ProcedureKind("leftover_data"),
    "maintenance": ProcedureKind("maintenance.one_node", writes=False, needs_locks=False),
    "nospace": ProcedureKind("repair.nospace_plan", borrows_lock=True),
    "prepare": ProcedureKind("maintenance.prepare", needs_locks=False),
    "prune": ProcedureKind("backup.prune_plan", needs_locks=False),
    "quorum-restore": ProcedureKind("restore.quorum_plan", attended=True, reads_backups=True, uses_api=True),
    "recover": ProcedureKind("recover.plan", needs_locks=False, reads_backups=True, uses_api=True),
    "repair": ProcedureKind("repair.member_plan", borrows_lock=True, revives_node=True),
    "replace": ProcedureKind("replace.replace_plan", attended=True, uses_api=True),
    "requests": ProcedureKind("node_csrs.csr_plan", needs_locks=False, uses_api=True, revives_node=True),
    "restore": ProcedureKind("restore.plan", attended=True, reads_backups=True, uses_api=True),
    "restore-undone": ProcedureKind(
        "restore.undo.undo_plan", attended=True, reads_backups=True, uses_api=True
    ),
    "rolling": ProcedureKind("maintenance.rolling", needs_locks=False, exclusive=True),
    "upload": ProcedureKind("backup.upload_plan", needs_locks=False),
}

RESTORE_KINDS = ("restore", "quorum-restore")


def get_kind(name: str) -> ProcedureKind:
    """Return the rules for a kind of procedure.

    An unknown kind, from a newer version, gets defaults. Its runs are listed, but never resumed.
    """
    return KINDS.get(name, ProcedureKind("", needs_locks=False))


def make_read_only_error(cluster: str) -> NotAllowed:
    return NotAllowed(
        f"{cluster} is open read-only, so nothing can be changed.",
        "Open it without --read-only, and without read_only in clusters.toml.",
        code=Refusal.READ_ONLY,
    )
