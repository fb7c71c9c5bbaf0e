"""Decides whether a member can be removed or added now. This is the verdict next to a marked member. Pure.

The check is stricter than etcd's own, which only protects the current quorum and so allows removing a healthy
member while another has never started. The final decision is made from a fresh view, immediately before the
change.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.etcd_versions import parse_version
from etcdtui.model.cluster.health import HealthLevel, MemberHealth, MemberState, describe_member_state
from etcdtui.model.cluster.quorum import check_member_removal, compute_quorum, describe_quorum_after_removal
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.model.membership.members import Member
from etcdtui.text import format_duration, join_with_and

NO_QUORUM_REASON = "the cluster has no quorum"
MAX_VIEW_AGE_SECONDS = 5.0  # an older view is too stale for this decision
# etcd does not count a reconnected member for this long (HealthInterval). There is one sample per second.
RECONNECT_SETTLE_SECONDS = 5
# In each minor release, older versions of etcd refuse to add a member while any peer is disconnected.
MIN_3_5_VERSION_FOR_DEGRADED_ADD = (3, 5, 30)
MIN_3_6_VERSION_FOR_DEGRADED_ADD = (3, 6, 11)


@dataclass(frozen=True, slots=True)
class RemovalVerdict(CheckResult):
    """Whether a member can be removed.

    ``summary`` is the decision and its cause, ``member_counts`` is the quorum arithmetic, and ``reason`` has
    both. ``must_wait`` means that the removal is only refused until another marked member is replaced.
    """

    summary: str = ""
    member_counts: str = ""
    must_wait: bool = False
    hint: str = ""


def assess_member_removal(
    view: ClusterView, target: int, marked: Collection[int] = (), *, now: float | None = None
) -> RemovalVerdict:
    """Check whether ``target`` can be removed. ``marked`` lists all marked members in order.

    Pass ``now`` in epoch seconds if the view may be outdated.
    """
    rows = assess_cluster(view).health.members
    row = next((other for other in rows if other.member.id == target), None)
    members = [other.member for other in rows]
    voting_ids = [other.member.id for other in rows if other.is_voting]
    if row is None:
        verdict = check_member_removal(members, voting_ids, target)
        return RemovalVerdict(verdict.allowed, verdict.reason, code=verdict.code, summary=verdict.reason)
    name = row.member.label
    counts = describe_quorum_after_removal(members, voting_ids, target)
    counts_text = f"Members: {counts}."

    def refuse(cause: str, hint: str = "", code: Refusal = Refusal.QUORUM_AT_RISK) -> RemovalVerdict:
        summary = f"Cannot remove {name}: {cause}."
        return RemovalVerdict(
            False,
            f"{summary} {counts_text}",
            code=code,
            summary=summary,
            member_counts=counts_text,
            hint=hint,
        )

    obstacle = _find_general_obstacle(view, rows, now)
    if obstacle:
        if obstacle == NO_QUORUM_REASON:
            diagnose = view.hints.format_diagnosis_hint("its row")
            restore = view.hints.format_write_key(WriteKey.RESTORE, view.read_only)
            quorum_hint = (
                f"Regain quorum first. Diagnose a failed member ({diagnose}), or restore ({restore})."
            )
            return refuse(obstacle, quorum_hint, Refusal.NO_QUORUM)
        return refuse(obstacle, code=Refusal.READ_ONLY if view.read_only else Refusal.STALE_DATA)
    is_surplus = is_surplus_member(view, row.member)
    failed_surplus = [
        other.member
        for other in rows
        if other is not row and _is_failed_voter(other) and is_surplus_member(view, other.member)
    ]
    if failed_surplus and not is_surplus and compute_quorum(members, voting_ids).has_majority:
        return refuse(f"remove the surplus member {failed_surplus[0].label} first")
    earlier = _list_marked_before(rows, target, marked)
    if earlier:
        order = _describe_removal_order(view, row, earlier)
        summary = f"Waiting: {order}."
        return RemovalVerdict(
            False,
            f"{summary} {counts_text}",
            code=Refusal.BUSY,
            summary=summary,
            member_counts=counts_text,
            must_wait=True,
        )
    if row.state is MemberState.UNKNOWN:
        return refuse("its state is unknown", code=Refusal.STALE_DATA)
    verdict = check_member_removal(members, voting_ids, target)
    if not verdict.allowed:
        failed_rows = [other for other in rows if other.member.id != target and _is_failed_voter(other)]
        cause = _describe_quorum_obstacle(members, voting_ids, target)
        also_failed = ""
        hint = ""
        if failed_rows:
            failures = join_with_and(
                [f"{other.member.label} {describe_member_state(other.state)}" for other in failed_rows]
            )
            failed_names = join_with_and([other.member.label for other in failed_rows])
            cause += f" ({failures})"
            also_failed = f" Also failed: {failures}."
            hint = f"Repair {failed_names} first ({view.hints.format_diagnosis_hint('its row')})."
        summary = f"Cannot remove {name}: {cause}."
        return RemovalVerdict(
            False,
            f"{verdict.reason}{also_failed}",
            code=verdict.code,
            summary=summary,
            member_counts=counts_text,
            hint=hint,
        )
    learners = [other.member.label for other in rows if other.member.learner]
    if learners and not row.member.learner:
        return refuse(f"wait until the learner {join_with_and(learners)} is promoted")
    reconnected = _list_recently_reconnected(rows)
    settled_count = len(voting_ids) - len(reconnected)
    # etcd always allows removing a disconnected member. Otherwise it only counts the members that have been
    # connected for 5 s.
    if row.is_voting and settled_count - 1 < compute_quorum(members, voting_ids).needed_after_removal:
        reconnect_note = f"{join_with_and(reconnected)} came back less than {RECONNECT_SETTLE_SECONDS} s ago"
        return refuse(f"{reconnect_note}, so etcd would refuse")
    if is_surplus:
        summary = f"No control plane node needs {name}, so just remove it. Quorum holds."
        return RemovalVerdict(True, verdict.reason, summary=summary, member_counts=counts_text)
    notes = _describe_removal_notes(view, row, rows, marked)
    summary = f"Safe to remove {name}: quorum holds.{notes}"
    return RemovalVerdict(True, verdict.reason + notes, summary=summary, member_counts=counts_text)


def _describe_quorum_obstacle(members: Collection[Member], voting_ids: Collection[int], target: int) -> str:
    """Return why the number of voters does not allow the removal."""
    after = compute_quorum([member for member in members if member.id != target], voting_ids)
    if not after.voters:
        return "it is the last voting member"
    if not compute_quorum(members, voting_ids).has_majority:
        return "too few members are responding for a quorum"
    return "another member has failed; replace that one" if after.has_majority else "quorum would be lost"


def check_member_addition(
    view: ClusterView, *, learner: bool = True, version: str = "", now: float | None = None
) -> CheckResult:
    """Check whether another member can be added now.

    ``version`` is the oldest etcd version in the cluster, by default the oldest that a member reports.
    """
    rows = assess_cluster(view).health.members
    members = [other.member for other in rows]
    voting_ids = [other.member.id for other in rows if other.is_voting]
    quorum = compute_quorum(members, voting_ids)
    voter_count = quorum.voters + (0 if learner else 1)
    needed = voter_count // 2 + 1
    kind = "learner" if learner else "voting member"
    counts = f"with one more {kind}, {quorum.healthy} of {voter_count} members are healthy, {needed} needed"

    def refuse(reason: str) -> CheckResult:
        return CheckResult(False, f"Cannot add a member: {reason}; {counts}.")

    obstacle = _find_general_obstacle(view, rows, now)
    if obstacle:
        return refuse(obstacle)
    if not quorum.has_majority:
        return refuse(f"the cluster has no quorum, which needs {quorum.needed} members")
    if quorum.healthy < needed:
        return refuse("the cluster would stop until the new member votes")
    learner_names = [other.member.label for other in rows if other.member.learner]
    if learner and learner_names:
        return refuse(
            f"{join_with_and(learner_names)} is already a learner, and etcd allows only one at a time"
        )
    failed_names = [other.member.label for other in rows if _is_failed_voter(other)]
    if not learner and failed_names:
        return refuse(f"{join_with_and(failed_names)} has failed and must be removed first")
    disconnected = [
        other.member.label for other in rows if not other.is_voting and other.state is not MemberState.LEARNER
    ]
    reconnected = _list_recently_reconnected(rows)
    disconnected += reconnected
    oldest = _find_oldest_version(rows, version)
    if disconnected and not _can_add_while_degraded(oldest):
        message = (
            f"{_describe_old_etcd(oldest)} adds no member until {join_with_and(disconnected)} has "
            f"been connected for {RECONNECT_SETTLE_SECONDS} s"
        )
        return refuse(message)
    connected = quorum.healthy - len(reconnected)
    required = (quorum.voters + 1) // 2 + 1  # a majority of the voters plus the new member
    if connected < required:
        connection_counts = (
            f"{connected} members have been connected for {RECONNECT_SETTLE_SECONDS} s, {required} needed"
        )
        return refuse(f"etcd counts the new member as down ({connection_counts})")
    return CheckResult(True, f"A member can be added: {counts}.")


def find_addition_blocker(view: ClusterView, *, operator: bool | None = None) -> str:
    """Return what refuses to add members while a failed one is listed: the etcd operator, an old etcd, or "".

    ``operator`` says whether the cluster has an etcd operator. By default this is taken from the view.
    """
    facts = view.last_api_facts
    if operator is None:
        operator = facts is not None and facts.has_etcd_operator
    if operator:
        return "the etcd operator"
    oldest = _find_oldest_version(assess_cluster(view).health.members, "")
    return "" if _can_add_while_degraded(oldest) else _describe_old_etcd(oldest)


def _find_general_obstacle(view: ClusterView, rows: tuple[MemberHealth, ...], now: float | None) -> str:
    """Return why the member list cannot be changed at all, or "" if it can."""
    if view.read_only:
        return f"{view.name} is open in read-only mode"
    # Without quorum all data is stale, and a refresh would not help.
    if assess_cluster(view).health.level is HealthLevel.NO_QUORUM:
        return NO_QUORUM_REASON
    reference_time = view.now if now is None else max(now, view.now)
    member_list_age = view.members.age(reference_time)
    if member_list_age is None or any(not row.member.listed for row in rows):
        return "the member list is still unknown"
    ages = [member_list_age]
    for row in rows:
        if row.is_voting and row.endpoint:
            read_age = row.endpoint.reads.age(reference_time)
            if read_age is not None:
                ages.append(read_age)
    if max(ages) > MAX_VIEW_AGE_SECONDS:
        return (
            f"the data shown is {format_duration(max(ages))} old; "
            f"{view.hints.choose_wording('press r to refresh', 'refresh')} first"
        )
    return ""


def _list_marked_before(
    rows: tuple[MemberHealth, ...], target: int, marked: Collection[int]
) -> tuple[MemberHealth, ...]:
    """Return the members that were marked before ``target``, in order."""
    earlier_rows = []
    for marked_id in marked:
        if marked_id == target:
            break
        earlier_rows += [row for row in rows if row.member.id == marked_id]
    return tuple(earlier_rows)


def _is_failed_voter(row: MemberHealth) -> bool:
    return not row.is_voting and not row.member.learner


def _describe_removal_order(view: ClusterView, row: MemberHealth, earlier: tuple[MemberHealth, ...]) -> str:
    """Describe when a marked member will be removed, relative to the ``earlier`` ones."""
    name = row.member.label
    first_row = earlier[0]
    first = first_row.member.label
    if is_surplus_member(view, first_row.member):
        return f"one at a time. {name} follows once {first} is removed"
    if _is_failed_voter(row) and _is_failed_voter(first_row):
        blocker = find_addition_blocker(view)
        if blocker:
            failed_names = join_with_and(
                [earlier_row.member.label for earlier_row in earlier if _is_failed_voter(earlier_row)]
            )
            return (
                f"{name} is removed right after {failed_names} in the same procedure, "
                f"because {blocker} adds no member while a failed one is listed"
            )
        if view.api_configured and view.last_api_facts is None:
            return (
                f"one at a time. {name} follows {first}. Whether both are removed first depends on the API, "
                "which has not responded yet"
            )
    return f"one at a time. {name} follows once {first} is replaced"


def _list_recently_reconnected(rows: tuple[MemberHealth, ...]) -> list[str]:
    """Return the members that are responding again after failing a few seconds ago."""
    # There is one sample per second, and None stands for a failed read.
    return [
        other.member.label
        for other in rows
        if other.is_voting
        and other.endpoint is not None
        and other.endpoint.transport is not EndpointTransport.ETCDCTL
        and None in other.endpoint.linearizable.samples[-RECONNECT_SETTLE_SECONDS:]
    ]


def _describe_removal_notes(
    view: ClusterView, row: MemberHealth, rows: tuple[MemberHealth, ...], marked: Collection[int]
) -> str:
    """Return the advice that is shown with a permitted removal."""
    notes = []
    if row.is_voting:
        notes.append("It is healthy and needs no replacement.")
    if row.role == "leader":
        key = view.hints.format_write_key(WriteKey.LEADERSHIP, view.read_only)
        notes.append(f"It is the leader, so move leadership first ({key}).")
    others = [other for other in rows if other is not row and _is_failed_voter(other)]
    blocker = find_addition_blocker(view) if others and _is_failed_voter(row) else ""
    if blocker:
        explanation = f"{blocker} adds no member while a failed one is listed"
        marked_names = [other.member.label for other in others if other.member.id in marked]
        unmarked_names = [other.member.label for other in others if other.member.id not in marked]
        if marked_names:
            verb = "is" if len(marked_names) == 1 else "are"
            notes.append(
                f"{join_with_and(marked_names)} {verb} removed right after it, because {explanation}."
            )
        if unmarked_names:
            notes.append(f"Also mark {join_with_and(unmarked_names)}, because {explanation}.")
    elif others:
        notes.append(f"Then replace {join_with_and([other.member.label for other in others])}.")
    return "".join(f" {note}" for note in notes)


def _find_oldest_version(rows: tuple[MemberHealth, ...], version: str) -> str:
    """Return ``version`` if it is given, otherwise the oldest version that a member reports, or "" if none
    does.
    """
    if version:
        return version
    versions: list[tuple[tuple[int, ...], str]] = []
    for status in (row.status for row in rows if row.status):
        number = parse_version(status.version)
        if number:
            versions.append((number, status.version))
    if not versions:
        return ""
    _, oldest = min(versions)
    return oldest


def _describe_old_etcd(version: str) -> str:
    """Return "etcd" with its version, or with the affected versions if that is unknown."""
    return f"etcd {version}" if version else "etcd before 3.5.30 and 3.6.11"


def _can_add_while_degraded(version: str) -> bool:
    """Return whether this etcd version adds a member while a minority of its peers is disconnected."""
    number = parse_version(version)
    if number is None:
        return False
    if number[:2] == (3, 5):
        return number >= MIN_3_5_VERSION_FOR_DEGRADED_ADD
    return number >= MIN_3_6_VERSION_FOR_DEGRADED_ADD
