"""The kinds of procedures, and the rules that the engine applies to each. It is imported at every start."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.errors import NotAllowed
from etcdtui.refusals import Refusal


@dataclass(frozen=True, slots=True)
class Kind:
    """The rules for one kind of procedure.

    ``module`` is relative to ``procedures``. Its ``build`` function makes the plan from a decision.
    """

    module: str
    writes: bool = True  # it changes the cluster, its hosts or its stores
    locks: bool = True  # no other run may change the cluster meanwhile
    # A failure leaves the cluster half changed, so the run keeps its lock and a person decides what to do.
    attended: bool = False
    exclusive: bool = False  # only one run at a time for each cluster on this machine


KINDS: Mapping[str, Kind] = {
    # Two backups in the same second would share their files on the host, and the one that fails deletes them.
    "backup": Kind("backup.plan", locks=False, exclusive=True),
    "bring": Kind("backup.download_plan", locks=False),
    "debt": Kind("replace.guard_debt"),
    "defragment": Kind("repair.defragment_plan"),
    "fetch": Kind("backup.fetch_plan", writes=False, locks=False),
    "leadership": Kind("member.leadership", locks=False),
    "leftovers": Kind("leftover_data"),
    "maintenance": Kind("member.maintenance", writes=False, locks=False),
    "nospace": Kind("repair.nospace_plan"),
    "prune": Kind("backup.prune_plan", locks=False),
    "quorum-restore": Kind("restore.quorum_plan", attended=True),
    "recover": Kind("recover.plan", locks=False),
    "repair": Kind("repair.member_plan"),
    "replace": Kind("replace.plan", attended=True),
    "requests": Kind("node_csrs.plan", locks=False),
    "restore": Kind("restore.plan", attended=True),
    "restore-undone": Kind("restore.undo_plan", attended=True),
    "upload": Kind("backup.upload_plan", locks=False),
}

RESTORES = ("restore", "quorum-restore")


def get_kind(name: str) -> Kind:
    """Return the rules for a kind. A kind from a newer version gets defaults: it is listed, but never
    resumed.
    """
    return KINDS.get(name, Kind("", locks=False))


def refuse_read_only(cluster: str) -> NotAllowed:
    return NotAllowed(
        f"{cluster} is open read-only, so nothing can be changed.",
        "Open it without --read-only, and without read_only in clusters.toml.",
        code=Refusal.READ_ONLY,
    )
