"""The kinds of procedures, and the rules that the engine applies to each. Every start reads this."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.errors import NotAllowed
from etcdtui.refusals import Refusal


@dataclass(frozen=True, slots=True)
class Kind:
    """``module``, below ``procedures``, has ``build``, which makes the plan from its decision."""

    module: str
    writes: bool = True  # it changes the cluster, its hosts or its stores
    locks: bool = True  # no other run may change the cluster meanwhile
    attended: bool = (
        False  # a failure leaves the cluster half changed: it keeps its lock, and a person decides
    )
    exclusive: bool = False  # one run at a time for a cluster on this machine


KINDS: Mapping[str, Kind] = {
    # Two backups of the same second share their files on the host, and the one that fails deletes them.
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
    """The journal may hold kinds of a newer version, which are listed but never resumed."""
    return KINDS.get(name, Kind("", locks=False))


def refuse_read_only(cluster: str) -> NotAllowed:
    return NotAllowed(
        f"{cluster} is opened read-only: nothing is changed.",
        "Open it without --read-only, and without read_only in clusters.toml.",
        code=Refusal.READ_ONLY,
    )
