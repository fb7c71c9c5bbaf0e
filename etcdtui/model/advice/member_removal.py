"""Decides whether a member can be removed or added now. This is the verdict next to a marked member. Pure.

The final decision is made from a fresh view, immediately before the change.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.quorum import check_member_removal, compute_quorum, describe_quorum_after_removal
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.membership_rules import describe_etcd_that_needs_all_peers
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind, find_blocker
from etcdtui.model.obstacles.table import WHOLE_CLUSTER, list_obstacles
from etcdtui.model.obstacles.votes import is_failed_voter
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import join_with_and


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
    node = find_member_node(view, target)
    if row is None or node is None:
        verdict = check_member_removal(members, voting_ids, target)
        code = verdict.code if rows else Refusal.STALE_DATA
        return RemovalVerdict(False, verdict.reason, code=code, summary=verdict.reason)
    name = row.member.label
    counts = describe_quorum_after_removal(members, voting_ids, target)
    counts_text = f"Members: {counts}."

    def refuse(cause: str, hint: str, code: Refusal) -> RemovalVerdict:
        summary = f"Cannot remove {name}: {cause}."
        return RemovalVerdict(
            False,
            f"{summary} {counts_text}",
            code=code,
            summary=summary,
            member_counts=counts_text,
            hint=hint,
        )

    if view.read_only:
        return refuse(_describe_read_only_mode(view), "", Refusal.READ_ONLY)
    blocker = find_blocker(list_obstacles(view, Action.REMOVE, node, now=now))
    earlier = _list_marked_before(rows, target, marked)
    if earlier and not (blocker and blocker.code is Refusal.NO_QUORUM):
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
    if blocker:
        return refuse(blocker.reason, blocker.hint, blocker.code)
    verdict = check_member_removal(members, voting_ids, target)
    if is_surplus_member(view, row.member):
        summary = f"No control plane node needs {name}, so just remove it. Quorum holds."
        return RemovalVerdict(True, verdict.reason, summary=summary, member_counts=counts_text)
    notes = _describe_removal_notes(view, row, rows, marked)
    summary = f"Safe to remove {name}: quorum holds.{notes}"
    return RemovalVerdict(True, verdict.reason + notes, summary=summary, member_counts=counts_text)


def check_member_addition(
    view: ClusterView, *, learner: bool = True, now: float | None = None
) -> CheckResult:
    """Check whether another member can be added now."""
    rows = assess_cluster(view).health.members
    quorum = compute_quorum([row.member for row in rows], [row.member.id for row in rows if row.is_voting])
    voter_count = quorum.voters + (0 if learner else 1)
    kind = "learner" if learner else "voting member"
    counts = (
        f"with one more {kind}, {quorum.healthy} of {voter_count} members are healthy, "
        f"{voter_count // 2 + 1} needed"
    )
    if view.read_only:
        message = f"Cannot add a member: {_describe_read_only_mode(view)}; {counts}."
        return CheckResult(False, message, code=Refusal.READ_ONLY)
    action = Action.ADD_LEARNER if learner else Action.ADD_VOTER
    blocker = find_blocker(list_obstacles(view, action, WHOLE_CLUSTER, now=now))
    if blocker is None:
        return CheckResult(True, f"A member can be added: {counts}.")
    code = Refusal.STALE_DATA if blocker.kind is ObstacleKind.UNKNOWN else Refusal.QUORUM_AT_RISK
    return CheckResult(False, f"Cannot add a member: {blocker.reason}; {counts}.", code=code)


def find_addition_blocker(view: ClusterView, *, operator: bool | None = None) -> str:
    """Return what refuses to add members while a failed one is listed: the etcd operator, an old etcd, or "".

    ``operator`` says whether the cluster has an etcd operator. By default this is taken from the view.
    """
    if operator is None:
        operator = view.last_platform.has_etcd_operator is True
    if operator:
        return "the etcd operator"
    return describe_etcd_that_needs_all_peers(assess_cluster(view).health)


def _describe_read_only_mode(view: ClusterView) -> str:
    return f"{view.name} is open in read-only mode"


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


def _describe_removal_order(view: ClusterView, row: MemberHealth, earlier: tuple[MemberHealth, ...]) -> str:
    """Describe when a marked member will be removed, relative to the ``earlier`` ones."""
    name = row.member.label
    first_row = earlier[0]
    first = first_row.member.label
    if is_surplus_member(view, first_row.member):
        return f"one at a time. {name} follows once {first} is removed"
    if is_failed_voter(row) and is_failed_voter(first_row):
        blocker = find_addition_blocker(view)
        if blocker:
            failed_names = join_with_and(
                [earlier_row.member.label for earlier_row in earlier if is_failed_voter(earlier_row)]
            )
            return (
                f"{name} is removed right after {failed_names} in the same procedure, "
                f"because {blocker} adds no member while a failed one is listed"
            )
        if view.api_configured and isinstance(view.last_platform.has_etcd_operator, Unknown):
            return (
                f"one at a time. {name} follows {first}. Whether both are removed first depends on the API, "
                "which has not responded yet"
            )
    return f"one at a time. {name} follows once {first} is replaced"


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
    others = [other for other in rows if other is not row and is_failed_voter(other)]
    blocker = find_addition_blocker(view) if others and is_failed_voter(row) else ""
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
