"""Works out from each member's diagnosis how a lost quorum can be regained. Pure.

The findings, the repairs and the restore all rely on this module.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import TYPE_CHECKING

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    CanReturn,
    Cause,
    RecommendedAction,
    ReversibleCause,
    Trait,
    has_trait,
)
from etcdtui.model.diagnosis.member_rules import get_diagnosis
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.text import join_with_and

if TYPE_CHECKING:
    from etcdtui.model.cluster.storage.surviving_data import DataPosition, Survivor


class Prospect(IntEnum):
    """How likely a member is to vote again, best first."""

    RESPONDING = 0
    WAITING_FOR_PEERS = 1  # when started without quorum, etcd is silent until its peers join
    STOPPED = 2  # with its data intact
    DATA_UNCERTAIN = 3  # its data may be intact
    HOST_DOWN = 4  # its host may come back
    LOST = 5


_PROSPECT_BY_RETURN = {
    CanReturn.WITH_ITS_DATA: None,
    CanReturn.DATA_UNCERTAIN: Prospect.DATA_UNCERTAIN,
    CanReturn.HOST_DOWN: Prospect.HOST_DOWN,
    CanReturn.FATAL_DATA: Prospect.LOST,
    CanReturn.GONE: Prospect.LOST,
}


@dataclass(frozen=True, slots=True)
class QuorumOutlook:
    """The prospect of each voter, best first, and the number of votes that a quorum needs."""

    voters: tuple[tuple[Prospect, MemberHealth], ...]
    needed: int

    @property
    def prospect(self) -> Prospect:
        """The prospect of the last member that a quorum needs."""
        prospect, _ = self.voters[self.needed - 1]
        return prospect

    def select_members(self, *prospects: Prospect) -> list[MemberHealth]:
        return [row for prospect, row in self.voters if prospect in prospects]

    def count_missing_votes(self, prospect: Prospect) -> int:
        """Return how many votes are still missing if all members with a better prospect come back."""
        return self.needed - sum(voter_prospect < prospect for voter_prospect, _ in self.voters)


def assess_quorum_outlook(
    view: ClusterView, health: ClusterHealth, ranked: Sequence[Survivor] | None = None
) -> QuorumOutlook:
    """Assess the prospect of each voter.

    ``ranked`` is the data that was found on the hosts, newest first. Without it, a member's data counts as
    intact unless a diagnosis says otherwise.
    """
    survivors_by_name = {survivor.name: survivor for survivor in ranked or ()}
    rank_by_name = {name: index for index, name in enumerate(survivors_by_name)}
    newest = next((survivor.position for survivor in ranked or () if survivor.is_usable), None)
    voters = []
    for row in health.members:
        survivor = survivors_by_name.get(row.member.label)
        prospect = _assess_voter(view, row, survivor, surveyed=ranked is not None)
        if _is_voter(row, prospect, survivor, newest):
            voters.append((prospect, row))
    listed_count = sum(not row.member.learner for row in health.members)
    quorum = replace(health.quorum, voters=health.quorum.voters + len(voters) - listed_count)

    def sort_key(voter: tuple[Prospect, MemberHealth]) -> tuple[Prospect, bool, int]:
        """Sort by prospect. Among equals, prefer a member that can be started, then the newest data."""
        prospect, row = voter
        return prospect, not is_startable(view, row), rank_by_name.get(row.member.label, 0)

    voters.sort(key=sort_key)
    return QuorumOutlook(tuple(voters), quorum.needed)


def _is_voter(
    row: MemberHealth, prospect: Prospect, own: Survivor | None, newest: DataPosition | None
) -> bool:
    """Without quorum, the member list may be a saved or a provisional one, so the databases decide."""
    if newest is None:
        return not row.member.learner
    if row.member.learner:
        return newest.shows_voter(row.member.id)
    if row.member.label not in newest.learners:
        return True
    # A database that was not read may have its promotion.
    return not own.is_learner if own is not None and own.is_usable else prospect is not Prospect.LOST


def _assess_voter(
    view: ClusterView, row: MemberHealth, survivor: Survivor | None, *, surveyed: bool
) -> Prospect:
    """Return how likely this member is to vote again.

    ``survivor`` is the data that was found on its host. ``surveyed`` says whether the hosts were searched.
    """
    if _is_responding(row, survivor):
        return Prospect.RESPONDING
    diagnosis = get_diagnosis(view, row.member.id)
    by_cause = _assess_cause(diagnosis)
    if by_cause is Prospect.LOST or _can_never_start(view, row, diagnosis):
        return Prospect.LOST
    probe = view.probes.get(row.member.id)
    if survivor is not None and survivor.is_usable:
        return by_cause or _assess_intact_data(row, diagnosis, probe)
    if by_cause is Prospect.HOST_DOWN or not _is_host_reachable(row):
        return Prospect.HOST_DOWN
    if surveyed and not (survivor is not None and survivor.unreadable):
        return _assess_unusable_data(survivor, diagnosis)
    # Its data has not been read.
    if by_cause is None and (silent := _assess_silent_process(row, diagnosis, probe)):
        return silent
    if surveyed:
        return Prospect.DATA_UNCERTAIN
    return by_cause or Prospect.STOPPED


def _is_responding(row: MemberHealth, survivor: Survivor | None) -> bool:
    was_running = survivor is not None and survivor.is_usable and survivor.running
    # A member that is down now has stopped since its data was read.
    return row.is_running or (was_running and row.state is not MemberState.DOWN)


def _assess_cause(diagnosis: DiagnosisReport | None) -> Prospect | None:
    """Return the prospect that follows from the cause alone, if any does."""
    if diagnosis is None:
        return None
    prospect = _PROSPECT_BY_RETURN[diagnosis.cause.info.can_return]
    if prospect is Prospect.LOST and diagnosis.may_need_replacement:
        return Prospect.DATA_UNCERTAIN  # a reversible cause has not been ruled out
    return prospect


def _can_never_start(view: ClusterView, row: MemberHealth, diagnosis: DiagnosisReport | None) -> bool:
    """Return whether the member stays down, whatever the state of its data."""
    if diagnosis is not None and diagnosis.advice is RecommendedAction.REMOVE:
        return True
    facts = row.host.facts.value if row.host else None
    has_restore_pod = facts is not None and facts.restore_pod is RestorePod.BACKUP
    if has_restore_pod and diagnosis is not None and diagnosis.cause is Cause.MISCONFIGURED:
        return True  # that pod never starts on existing data, and the usual one must not
    node = find_member_node(view, row.member.id)
    # An unstarted member has no data, and the API that could name its host needs quorum.
    return not row.member.started and not (node and (node.host or node.api_node or node.machine))


def _is_host_reachable(row: MemberHealth) -> bool:
    if row.host is None or row.host.link.problem:
        return False
    # A host that has not responded yet may be off, unless it refused a connection.
    return row.host.link.read_at is not None or row.state is MemberState.DOWN


def _assess_intact_data(
    row: MemberHealth, diagnosis: DiagnosisReport | None, probe: MemberProbeResult | None
) -> Prospect:
    if silent := _assess_silent_process(row, diagnosis, probe):
        return silent
    if probe is None or probe.own_host is None:
        return Prospect.DATA_UNCERTAIN  # only its log shows damage outside the database
    return Prospect.STOPPED


def _assess_unusable_data(survivor: Survivor | None, diagnosis: DiagnosisReport | None) -> Prospect:
    """The data may only seem to be missing or foreign, because its disk is not mounted."""
    if diagnosis is not None and (diagnosis.may_need_replacement or diagnosis.cause is Cause.NOT_MOUNTED):
        return Prospect.DATA_UNCERTAIN
    is_mount_ruled_out = diagnosis is not None and ReversibleCause.MOUNT in diagnosis.ruled_out
    if survivor is not None and survivor.has_no_data and not is_mount_ruled_out:
        return Prospect.DATA_UNCERTAIN
    return Prospect.LOST


def _is_etcd_seen_running(probe: MemberProbeResult) -> bool:
    """Silence does not show that: under load, or behind a firewall, a closed port is silent too."""
    container = probe.own_host.latest_container if probe.own_host else None
    return (container is not None and container.is_running) or any(
        attempt.certificate for attempt in probe.attempts
    )


def _assess_silent_process(
    row: MemberHealth, diagnosis: DiagnosisReport | None, probe: MemberProbeResult | None
) -> Prospect | None:
    """Return the prospect of an etcd that runs but does not respond, or None for any other."""
    if row.state is not MemberState.UNRESPONSIVE or diagnosis is None or probe is None:
        return None
    if not _is_etcd_seen_running(probe):
        return None
    if diagnosis.cause is Cause.FROZEN:
        return Prospect.STOPPED
    containers = probe.own_host.containers if probe.own_host else ()
    has_crashed = not all(run.is_running or run.was_killed or run.is_cause_resolved for run in containers)
    if has_crashed and has_trait(diagnosis.cause, Trait.INCONCLUSIVE | Trait.UNEXAMINED):
        return Prospect.DATA_UNCERTAIN  # it may be between two crashes
    return Prospect.WAITING_FOR_PEERS


def is_startable(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether etcdtui can start this member, as far as is known."""
    diagnosis = get_diagnosis(view, row.member.id)
    return diagnosis.is_repairable if diagnosis else row.state is MemberState.DOWN


def format_choice_of_members(rows: Sequence[MemberHealth], count: int) -> str:
    """Format a choice of ``count`` members, such as "a or b" or "2 of a, b and c"."""
    names = [row.member.label for row in rows]
    if not 0 < count < len(names):
        return join_with_and(names)
    if count == 1:
        return f"{', '.join(names[:-1])} or {names[-1]}"
    return f"{count} of {join_with_and(names)}"
