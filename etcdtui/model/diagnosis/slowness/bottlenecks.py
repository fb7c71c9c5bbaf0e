"""Finds why the members whose clients are harmed are slow, what is to blame, and which members merely wait.

A member without harm gets no diagnosis, and a voting member with clear harm always gets one, if only that the
cause is unknown.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.measurements.harm import ONGOING_SECONDS, STALL_SECONDS, HarmLevel
from etcdtui.model.cluster.measurements.latency import SLOW_FSYNC_SECONDS
from etcdtui.model.cluster.measurements.load import is_heavy_load
from etcdtui.model.cluster.measurements.slowness import get_quorum_read_latency, may_be_running
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    Cause,
    Confidence,
    Culprit,
    CulpritKind,
    Diagnosis,
    Trait,
    has_trait,
)
from etcdtui.model.diagnosis.slowness.client_rules import diagnose_client_load
from etcdtui.model.diagnosis.slowness.link_rules import diagnose_slow_link
from etcdtui.model.diagnosis.slowness.profiled_member import ProfiledMember, list_profiled_members
from etcdtui.model.diagnosis.slowness.resource_rules import diagnose_snapshot, list_host_causes
from etcdtui.model.diagnosis.slowness.unexplained_slowness import (
    diagnose_from_history,
    list_local_signs,
    summarize_log,
)
from etcdtui.model.membership.members import Timing
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.unknown import get_seen

MAX_DELAY_AMPLIFICATION = 4  # A request may wait for several slow steps of another member in a row.


def find_shared_cause(view: ClusterView) -> Cause | None:
    """Return the cause that every member has on its own host, if there is one."""
    member_list = get_seen(view.member_list, None)
    return _get_shared_cause(find_bottlenecks(view), len(member_list.members) if member_list else 0)


@cache_per_view
def find_bottlenecks(view: ClusterView) -> Mapping[int, Diagnosis]:
    """Return a diagnosis for each member that is slow or slows others down, keyed by member ID."""
    members = list_profiled_members(view)
    if not any(member.is_profiled or member.harm.level or member.has_failed for member in members):
        return {}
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
        elif snapshot := _find_snapshot(member, members):
            diagnoses[member.id] = snapshot
        elif _needs_explanation(member):
            diagnoses[member.id] = diagnose_from_history(member)
    diagnoses = _mark_indirectly_slowed(diagnoses, members)
    if shared_cause := _get_shared_cause(diagnoses, len(members)):
        step = f"Look for a cause that all members share, such as {shared_cause.info.shared_suspects}"
        return {member_id: replace(diagnosis, step=step) for member_id, diagnosis in diagnoses.items()}
    return diagnoses


def _get_shared_cause(diagnoses: Mapping[int, Diagnosis], member_count: int) -> Cause | None:
    causes = {diagnosis.cause for diagnosis in diagnoses.values()}
    is_shared = len(diagnoses) == member_count > 1 and len(causes) == 1
    is_certain = all(diagnosis.confidence is Confidence.CERTAIN for diagnosis in diagnoses.values())
    if is_certain and causes == {Cause.SHORT_OF_CPU}:
        return None  # only a CPU limit makes that certain, and it leaves nothing to look for
    return causes.pop() if is_shared and all(cause.info.shared_suspects for cause in causes) else None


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


def _find_snapshot(member: ProfiledMember, members: Sequence[ProfiledMember]) -> Diagnosis | None:
    if member.harm.level is HarmLevel.NONE or member.has_failed:
        return None
    senders = (member, *members) if _needs_explanation(member) else (member,)
    return next(filter(None, (diagnose_snapshot(member, sender) for sender in senders)), None)


def _needs_explanation(member: ProfiledMember) -> bool:
    if member.has_failed:
        return may_be_running(member.row) and member.is_stalling
    return (member.row.is_voting and member.harm.is_clear) or bool(member.harm.severe_symptoms)


def _can_slowness_explain_failure(member: ProfiledMember) -> bool:
    """Return whether the member is slow enough to miss its deadlines, or else may be cut off."""
    if member.has_dead_link:
        return False
    metrics = member.profile.metrics
    return (
        (member.is_profiled and (metrics is None or metrics.traffic.defragmenting))
        or member.is_stalling
        or member.measured_delay >= STALL_SECONDS / 2
    )


def _choose_diagnosis(member: ProfiledMember, candidates: Sequence[Diagnosis]) -> Diagnosis:
    """Return the most certain diagnosis, with the harm and the other diagnoses added to its reasons."""
    has_very_slow_disk = member.fsync_timing.mean >= SLOW_FSYNC_SECONDS and any(
        diagnosis.cause is Cause.SLOW_DISK for diagnosis in candidates
    )

    def rank(diagnosis: Diagnosis) -> tuple[int, bool]:
        # Load explains more than a busy disk or CPU, but not a cause that has evidence of its own.
        is_secondary = has_trait(diagnosis.cause, Trait.CLIENT_LOAD) or not _is_independent_cause(diagnosis)
        if has_very_slow_disk:
            is_secondary |= diagnosis.cause is Cause.SHORT_OF_CPU  # it was too mild to explain the fsyncs
        elif diagnosis.cause is Cause.SLOW_DISK:
            is_secondary = not _names_process(diagnosis)
        return list(Confidence).index(diagnosis.confidence), is_secondary

    primary, *others = sorted(candidates, key=rank)
    reasons = dict.fromkeys((*primary.reasons, *member.harm.list_evidence(member.view.now)))
    other_causes = make_rows("Also", *(other.summary for other in others))
    return replace(primary, reasons=(*reasons, *other_causes), log_entries=summarize_log(member))


def _mark_indirectly_slowed(
    diagnoses: Mapping[int, Diagnosis], members: Sequence[ProfiledMember]
) -> dict[int, Diagnosis]:
    """Mark the members that are slow only because of another member.

    Every member stores what clients write, and every quorum read waits for the leader and for a majority.
    """
    updated = dict(diagnoses)
    diagnosed = [member for member in members if member.id in diagnoses]
    loaded = [member for member in diagnosed if has_trait(diagnoses[member.id].cause, Trait.CLIENT_LOAD)]
    culprits = [
        member
        for member in diagnosed
        if diagnoses[member.id].cause is not Cause.SLOW or any(list_local_signs(member))
    ]
    for member in members:
        diagnosis = diagnoses.get(member.id)
        source = next((other for other in loaded if _is_slowed_by_load(member, other, diagnoses)), None)
        is_failed_but_connected = member.has_failed and member.row.is_running and not member.has_dead_link
        is_culprit = any(culprit is member for culprit in culprits)
        may_be_waiting = not is_culprit and (diagnosis is not None or is_failed_but_connected)
        if diagnosis and source and not _has_slowest_disk_by_far(member, members):
            summary = f"{member.name} is slowed down by the load on {source.name}"
            reasons = diagnosis.reasons
        elif may_be_waiting and (source := _find_awaited_member(member, culprits, members)):
            role = "leader" if source.row.role == "leader" else "member"
            summary = f"{member.name} is waiting for the slow {role} {source.name}"
            reasons = member.harm.list_evidence(member.view.now)
        else:
            continue
        cause = diagnoses[source.id]
        updated[member.id] = Diagnosis(
            Cause.WAITING_FOR_MEMBER,
            summary,
            (EvidenceRow("Cause", cause.summary), *reasons),
            Confidence.UNSURE if cause.confidence is Confidence.UNSURE else Confidence.LIKELY,
            f"Diagnose {source.name}. Change nothing on this member",
            culprits=(Culprit(CulpritKind.MEMBER, source.name),),
        )
    return updated


def _is_slowed_by_load(
    member: ProfiledMember, loaded: ProfiledMember, diagnoses: Mapping[int, Diagnosis]
) -> bool:
    diagnosis = diagnoses.get(member.id)
    if diagnosis is None or not _is_delay_explained(member, loaded):
        return False
    if diagnoses[loaded.id].cause is Cause.WRITE_LOAD:
        may_follow = has_trait(diagnosis.cause, Trait.MAY_FOLLOW_WRITE_LOAD)
        return may_follow and not _is_independent_cause(diagnosis)
    # Reads reach the other members only through raft, and through hardware that the hosts share.
    has_own_fault = member.has_failed or any(symptom.is_local for symptom in member.harm.severe_symptoms)
    return diagnosis.cause is Cause.SLOW and not has_own_fault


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
    # Large reads are no harm to the client that asks for them, but they hold up others.
    requests = culprit.profile.metrics.requests if culprit.profile.metrics else Timing()
    return longest_wait <= MAX_DELAY_AMPLIFICATION * max(culprit_delay, requests.mean, requests.slowest)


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
