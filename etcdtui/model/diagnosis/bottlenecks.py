"""Finds why the members whose clients are harmed are slow, what is to blame, and which members merely wait.

A member without harm gets no diagnosis, and a voting member with clear harm always gets one, if only that the
cause is unknown.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache

from etcdtui.model.cluster.identity_key import IdentityKey
from etcdtui.model.cluster.measurements.harm import ONGOING_SECONDS, STALL_SECONDS, HarmLevel
from etcdtui.model.cluster.measurements.latency import SLOW_FSYNC_SECONDS
from etcdtui.model.cluster.measurements.load import is_heavy_load
from etcdtui.model.cluster.measurements.slowness import get_quorum_read_latency, may_be_running
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    CLIENT_LOAD_CAUSES,
    Cause,
    Confidence,
    Culprit,
    CulpritKind,
    Diagnosis,
)
from etcdtui.model.diagnosis.client_rules import diagnose_client_load
from etcdtui.model.diagnosis.link_rules import diagnose_slow_link
from etcdtui.model.diagnosis.profiled_member import ProfiledMember, list_profiled_members
from etcdtui.model.diagnosis.resource_rules import list_host_causes
from etcdtui.model.diagnosis.unexplained_slowness import (
    diagnose_from_history,
    list_local_signs,
    summarize_log,
)

MAX_DELAY_AMPLIFICATION = 4  # A request may wait for several slow steps of another member in a row.
_CAUSES_EXPLAINED_BY_WRITES = (Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.COMPACTING, Cause.SLOW)
_SHARED_PARTS_BY_CAUSE = {
    Cause.SLOW_DISK: "their storage, or a job that runs on every host",
    Cause.SHORT_OF_CPU: "their hypervisor, or a job that runs on every host",
    Cause.SHORT_OF_MEMORY: "the size of the hosts, or a job that runs on each",
    Cause.SLOW: "load from clients, their storage, their hypervisor or the network",
}


def find_bottlenecks(view: ClusterView) -> Mapping[int, Diagnosis]:
    """Return a diagnosis for each member that is slow or slows others down, keyed by member ID."""
    return _find_cached(IdentityKey(view))


def find_shared_cause(view: ClusterView) -> Cause | None:
    """Return the cause that every member has on its own host, if there is one."""
    member_list = view.members.value
    return _get_shared_cause(find_bottlenecks(view), len(member_list.members) if member_list else 0)


@lru_cache(maxsize=4)  # several rules need it at every redraw
def _find_cached(view: IdentityKey[ClusterView]) -> Mapping[int, Diagnosis]:
    members = list_profiled_members(view.value)
    own_causes = {member.id: _list_own_causes(member, members) for member in members}
    suffering_ids = {
        member.id
        for member in members
        if member.harm.is_clear or member.harm.is_degraded or own_causes[member.id]
    }
    client_causes = diagnose_client_load(members, suffering_ids)
    diagnoses = {}
    for member in members:
        candidates = [*client_causes.get(member.id, ()), *own_causes[member.id]]
        if member.has_failed and not _can_slowness_explain_failure(member):
            continue
        if candidates:
            diagnoses[member.id] = _choose_diagnosis(member, candidates)
        elif _needs_explanation(member):
            diagnoses[member.id] = diagnose_from_history(member, members)
    diagnoses = _mark_indirectly_slowed(diagnoses, members)
    if shared_cause := _get_shared_cause(diagnoses, len(members)):
        step = f"Look for a cause that all members share, such as {_SHARED_PARTS_BY_CAUSE[shared_cause]}"
        return {member_id: replace(diagnosis, step=step) for member_id, diagnosis in diagnoses.items()}
    return diagnoses


def _get_shared_cause(diagnoses: Mapping[int, Diagnosis], member_count: int) -> Cause | None:
    causes = {diagnosis.cause for diagnosis in diagnoses.values()}
    is_shared = len(diagnoses) == member_count > 1 and len(causes) == 1
    is_certain = all(diagnosis.confidence is Confidence.CERTAIN for diagnosis in diagnoses.values())
    if is_certain and causes == {Cause.SHORT_OF_CPU}:
        return None  # only a CPU limit makes that certain, and it leaves nothing to look for
    return causes.pop() if is_shared and causes <= _SHARED_PARTS_BY_CAUSE.keys() else None


def _list_own_causes(member: ProfiledMember, members: Sequence[ProfiledMember]) -> list[Diagnosis]:
    """Return the causes on the member's host and links, leaving out those of a backup or a burst."""
    if member.harm.level is HarmLevel.NONE:
        return []
    causes = list_host_causes(member)
    if link_cause := diagnose_slow_link(member, members):
        causes.append(link_cause)
    if _is_slowness_passing(member, members):
        return [
            diagnosis
            for diagnosis in causes
            if diagnosis.confidence is Confidence.CERTAIN and diagnosis.cause is not Cause.SLOW_DISK
        ]
    return causes


def _is_slowness_passing(member: ProfiledMember, members: Sequence[ProfiledMember]) -> bool:
    """Return whether mild slowness in the profile came with an expected activity or a burst of load."""
    if member.harm.is_clear or member.has_failed or member.fsync_timing.median >= SLOW_FSYNC_SECONDS:
        return False
    is_burst = any(
        any(map(is_heavy_load, other.profile.slices)) and not other.profile.shows_throughout(is_heavy_load)
        for other in members
    )
    return member.harm.is_expected or (is_burst and not member.harm.is_degraded)


def _needs_explanation(member: ProfiledMember) -> bool:
    if member.has_failed:
        return may_be_running(member.row) and member.is_stalling
    return member.row.is_voting and member.harm.is_clear


def _can_slowness_explain_failure(member: ProfiledMember) -> bool:
    """Return whether the member is slow enough to miss its deadlines, or else may be cut off."""
    if member.has_dead_link:
        return False
    metrics = member.profile.metrics
    return (
        metrics is None
        or metrics.traffic.defragmenting
        or member.is_stalling
        or member.measured_delay >= STALL_SECONDS / 2
    )


def _choose_diagnosis(member: ProfiledMember, candidates: Sequence[Diagnosis]) -> Diagnosis:
    """Return the most certain diagnosis, with the harm and the other diagnoses added to its reasons."""

    def rank(diagnosis: Diagnosis) -> tuple[int, bool]:
        # Load explains more than a busy disk or CPU, but not a cause that has evidence of its own.
        is_mild_disk = (
            diagnosis.cause is Cause.SLOW_DISK
            and member.fsync_timing.mean < SLOW_FSYNC_SECONDS
            and not _names_process(diagnosis)
        )
        is_independent = diagnosis.cause not in CLIENT_LOAD_CAUSES and _is_independent_cause(diagnosis)
        return list(Confidence).index(diagnosis.confidence), not is_independent or is_mild_disk

    primary, *others = sorted(candidates, key=rank)
    history = member.harm.describe(member.view.now)[len(member.harm.steady_symptoms) :]
    symptoms = member.harm.steady_symptoms if primary.cause in CLIENT_LOAD_CAUSES else ()
    return replace(
        primary,
        reasons=(*primary.reasons, *symptoms, *history, *(f"also: {other.summary}" for other in others)),
        log_entries=summarize_log(member),
    )


def _mark_indirectly_slowed(
    diagnoses: Mapping[int, Diagnosis], members: Sequence[ProfiledMember]
) -> dict[int, Diagnosis]:
    """Mark the members that are slow only because of another member.

    Every member stores what clients write, and every quorum read waits for the leader and for a majority.
    """
    updated = dict(diagnoses)
    diagnosed = [member for member in members if member.id in diagnoses]
    writer = next((member for member in diagnosed if diagnoses[member.id].cause is Cause.WRITE_LOAD), None)
    culprits = [
        member
        for member in diagnosed
        if diagnoses[member.id].cause is not Cause.SLOW or any(list_local_signs(member))
    ]
    for member in members:
        diagnosis = diagnoses.get(member.id)
        if (
            writer is not None
            and diagnosis is not None
            and diagnosis.cause in _CAUSES_EXPLAINED_BY_WRITES
            and not _is_independent_cause(diagnosis)
            and _is_delay_explained(member, writer)
            and not _has_slowest_disk_by_far(member, members)
        ):
            summary = f"{member.name} is slowed down by the writes sent to {writer.name}"
            updated[member.id] = _make_waiting_diagnosis(
                writer, summary, (diagnosis.summary, *diagnosis.reasons)
            )
            continue
        is_failed_but_connected = member.has_failed and member.row.is_running and not member.has_dead_link
        if any(culprit is member for culprit in culprits) or (
            diagnosis is None and not is_failed_but_connected
        ):
            continue
        if awaited := _find_awaited_member(member, culprits, members):
            role = "leader" if awaited.row.role == "leader" else "member"
            summary = f"{member.name} is waiting for the slow {role} {awaited.name}"
            awaited_diagnosis = diagnoses[awaited.id]
            reasons = (awaited_diagnosis.summary, *member.harm.describe(member.view.now))
            waiting = _make_waiting_diagnosis(awaited, summary, reasons)
            if awaited_diagnosis.confidence is Confidence.UNSURE:
                waiting = replace(waiting, confidence=Confidence.UNSURE)
            updated[member.id] = waiting
    return updated


def _find_awaited_member(
    member: ProfiledMember, culprits: Sequence[ProfiledMember], members: Sequence[ProfiledMember]
) -> ProfiledMember | None:
    """Return the slow leader, or a slow follower that the majority needs, if it explains the delays."""
    voters = [other for other in members if not other.row.member.learner]
    culprit_ids = {culprit.id for culprit in culprits}
    fast_count = sum(other.row.is_running and other.id not in culprit_ids for other in voters)
    needs_slow_follower = fast_count <= len(voters) // 2
    candidates = [
        culprit
        for culprit in culprits
        if (culprit.row.role == "leader" or needs_slow_follower) and _is_delay_explained(member, culprit)
    ]
    return max(
        candidates, key=lambda culprit: (culprit.row.role == "leader", culprit.measured_delay), default=None
    )


def _is_delay_explained(member: ProfiledMember, culprit: ProfiledMember) -> bool:
    """Return whether the culprit is slow enough to account for the delays of the member."""
    if member.has_failed:
        return max(culprit.measured_delay, culprit.longest_completed_wait) >= STALL_SECONDS / 2
    waits = [
        episode.worst
        for episode in member.harm.episodes
        if member.harm.is_recurring or member.view.now - episode.end <= ONGOING_SECONDS
    ]
    longest_wait = max(get_quorum_read_latency(member.row), *waits, 0.0)
    culprit_delay = max(culprit.measured_delay, culprit.harm.worst, get_quorum_read_latency(culprit.row))
    return longest_wait <= MAX_DELAY_AMPLIFICATION * culprit_delay


def _has_slowest_disk_by_far(member: ProfiledMember, members: Sequence[ProfiledMember]) -> bool:
    """Return whether the other members store the same writes much faster, so that those are no excuse."""
    other_means = [
        other.fsync_timing.mean for other in members if other is not member and other.fsync_timing.count
    ]
    own_mean = member.fsync_timing.mean
    return bool(other_means) and own_mean >= max(
        SLOW_FSYNC_SECONDS, MAX_DELAY_AMPLIFICATION * max(other_means)
    )


def _names_process(diagnosis: Diagnosis) -> bool:
    return any(culprit.kind is CulpritKind.PROCESS for culprit in diagnosis.culprits)


def _is_independent_cause(diagnosis: Diagnosis) -> bool:
    return diagnosis.confidence is Confidence.CERTAIN or _names_process(diagnosis)


def _make_waiting_diagnosis(slow_member: ProfiledMember, summary: str, reasons: tuple[str, ...]) -> Diagnosis:
    name = slow_member.name
    step = f"Diagnose {name}. Change nothing on this member"
    return Diagnosis(
        Cause.WAITING_FOR_MEMBER, summary, reasons, step=step, culprits=(Culprit(CulpritKind.MEMBER, name),)
    )
