"""Works out from each member's diagnosis how a lost quorum can be regained. Pure.

The findings, the repairs and the restore all rely on this module.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum

from etcdtui.model.advice.surviving_data import Survivor
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import DIES_OF_DATA, Cause
from etcdtui.model.diagnosis.report import get_diagnosis
from etcdtui.model.hints import ReadKey, name_diagnosis, pick
from etcdtui.model.write_keys import WriteKey, advise_repair, name_repair
from etcdtui.text import listed
from etcdtui.way_on import WayKind, WayOn


class Prospect(IntEnum):
    """How likely a member is to vote again, best first."""

    ANSWERS = 0
    WAITS = 1  # when started without quorum, etcd is silent until its peers join
    STOPPED = 2  # with its data intact
    DOUBTFUL = 3  # its data may be intact
    AWAY = 4  # its host may come back
    LOST = 5


_BY_CAUSE = {
    **dict.fromkeys(DIES_OF_DATA, Prospect.LOST),
    **dict.fromkeys((Cause.REMOVED, Cause.FORMER, Cause.OTHER_CLUSTER, Cause.MACHINE_GONE), Prospect.LOST),
    **dict.fromkeys((Cause.NODE_DOWN, Cause.IMPOSTOR), Prospect.AWAY),
    **dict.fromkeys((Cause.CRASH_LOOP, Cause.FILESYSTEM), Prospect.DOUBTFUL),
}


@dataclass(frozen=True, slots=True)
class QuorumReturn:
    """The prospect of each voter, best first, and the number of votes that a quorum needs."""

    voters: tuple[tuple[Prospect, MemberHealth], ...]
    needed: int

    @property
    def prospect(self) -> Prospect:
        """The prospect of the last member that a quorum needs."""
        return self.voters[self.needed - 1][0]

    def select(self, *prospects: Prospect) -> list[MemberHealth]:
        return [row for prospect, row in self.voters if prospect in prospects]

    def count_missing(self, prospect: Prospect) -> int:
        """Return how many votes are still missing if all members with a better prospect come back."""
        return self.needed - sum(one < prospect for one, _ in self.voters)


def assess_return(
    view: ClusterView, health: ClusterHealth, ranked: Sequence[Survivor] | None = None
) -> QuorumReturn:
    """Assess the prospect of each voter.

    ``ranked`` is the data that was found on the hosts, newest first. Without it, a member's data counts as
    intact unless a diagnosis says otherwise.
    """
    data = {one.name: one for one in ranked or ()}
    place = {name: number for number, name in enumerate(data)}
    voters = [
        (_judge_voter(view, row, data.get(row.member.label), surveyed=ranked is not None), row)
        for row in health.members
        if not row.member.learner
    ]
    voters.sort(
        key=lambda voter: (voter[0], not is_startable(view, voter[1]), place.get(voter[1].member.label, 0))
    )
    return QuorumReturn(tuple(voters), health.quorum.needed)


def _judge_voter(view: ClusterView, row: MemberHealth, data: Survivor | None, *, surveyed: bool) -> Prospect:
    intact = data is not None and data.usable
    # A member that is down now has stopped since its data was read.
    if row.runs or (intact and data is not None and data.running and row.state is not MemberState.DOWN):
        return Prospect.ANSWERS
    seen = get_diagnosis(view, row.member.id)
    by_cause = _BY_CAUSE.get(seen.cause) if seen else None
    link = row.host.link if row.host else None
    # A host that has not responded yet may be off, unless it refused a connection.
    reached = link is not None and not link.problem and (link.at is not None or row.state is MemberState.DOWN)
    if by_cause is Prospect.LOST or (by_cause is Prospect.AWAY and not intact):
        return by_cause
    if by_cause is None and row.state is MemberState.SILENT and (intact or reached):
        return Prospect.STOPPED if seen and seen.cause is Cause.FROZEN else Prospect.WAITS
    if intact or (reached and not surveyed):
        return by_cause or Prospect.STOPPED
    if not reached:
        return Prospect.AWAY
    return Prospect.DOUBTFUL if data is not None and data.unread else Prospect.LOST


def is_startable(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether etcdtui can start this member, as far as is known."""
    seen = get_diagnosis(view, row.member.id)
    return seen.repairable if seen else row.state is MemberState.DOWN


def advise_recovery(view: ClusterView, health: ClusterHealth) -> WayOn:
    """Return how to regain quorum. A restore is the last resort, because it loses all writes since the
    backup.
    """
    other = keeper(view)
    if other is not None and other.recovery:
        return WayOn(WayKind.BY_HAND, other.recovery)
    found = assess_return(view, health)
    restore_step = WriteKey.RESTORE.to("restore", view.read_only)
    if found.prospect is Prospect.LOST:
        return WayOn(WayKind.RESTORE, f"Too few members can come back. {restore_step}")
    fallback = pick(
        f"Otherwise, {restore_step[:1].lower()}{restore_step[1:]}",
        f"Otherwise, restore from a backup: {WriteKey.RESTORE.shown(view.read_only)}",
    )
    if found.prospect <= Prospect.WAITS:
        first = found.select(Prospect.WAITS) or found.select(Prospect.ANSWERS)
        step = pick("Press Enter on each member to diagnose it.", f"Find the cause with {ReadKey.DIAGNOSE}.")
        return WayOn(WayKind.DIAGNOSE, f"{step} {fallback}", first[0].member.id)
    rows = [row for prospect, row in found.voters if Prospect.STOPPED <= prospect <= found.prospect]
    missing = found.count_missing(Prospect.STOPPED)
    startable = [row for row in rows if is_startable(view, row)]
    where = "its row" if missing == 1 else "each row"
    if found.prospect is Prospect.AWAY:
        kind, step = WayKind.BY_HAND, f"Bring back {name_some(rows, missing)} (no data loss)."
    elif found.prospect is Prospect.STOPPED and len(startable) >= missing:
        kind, names = WayKind.REPAIR, name_some(startable, missing)
        step = pick(
            advise_repair("start etcd (no data loss)", view.read_only, "NODE", row=names),
            f"Start etcd on {names}: {name_repair(where, view.read_only)} (no data loss).",
        )
    else:
        kind, step = WayKind.DIAGNOSE, f"Repair etcd on {name_some(rows, missing)} ({name_diagnosis(where)})."
    return WayOn(kind, f"{step} {fallback}", rows[0].member.id)


def name_some(rows: Sequence[MemberHealth], count: int) -> str:
    """Format a choice of ``count`` members, such as "a or b" or "2 of a, b and c"."""
    names = [row.member.label for row in rows]
    if len(names) <= count:
        return listed(names)
    return f"{', '.join(names[:-1])} or {names[-1]}" if count == 1 else f"{count} of {listed(names)}"
