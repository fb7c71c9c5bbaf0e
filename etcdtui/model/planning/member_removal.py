"""Words the table's answer on changing the member list, and adds the counts of members. Pure.

The final decision is made from a fresh view, immediately before the change.
"""

from collections.abc import Collection

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.quorum import check_member_removal, describe_quorum_after_removal
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.obstacles.membership_rules import JOINT_REMOVAL_REASON
from etcdtui.model.obstacles.obstacle import Action, Obstacle, RemovalFacts, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.obstacles.votes import is_failed_voter
from etcdtui.text import join_with_and


def assess_member_removal(
    view: ClusterView, target: int, marked: Collection[int] = (), *, now: float | None = None
) -> CheckResult:
    """Check whether ``target`` can leave the member list. ``marked`` lists all marked members in order.

    Pass ``now`` in epoch seconds if the view may be outdated.
    """
    members, voting_ids = _list_members_and_votes(view)
    result, node = check_member_removal(members, voting_ids, target), find_member_node(view, target)
    if node is None or node.row is None:
        return CheckResult(False, result.reason, code=result.code if members else Refusal.STALE_DATA)
    obstacles = list_obstacles(view, Action.REMOVE_FROM_LIST, node, now=now, removal=RemovalFacts(marked))
    if blocker := find_blocker(obstacles):
        refusal = describe_refused_removal(node.row.member.label, blocker)
        reason = Advice(refusal, describe_member_counts(view, target), blocker.hint)
        return CheckResult(False, reason, code=blocker.code)
    if is_surplus_member(view, node.row.member):
        return CheckResult(True, result.reason)
    return CheckResult(True, result.reason + _describe_removal_notes(view, node.row, marked))


def describe_refused_removal(name: str, blocker: Obstacle) -> str:
    if blocker.unprobed_name:
        return f"Diagnosing {name}: {blocker.reason}."
    match blocker.code:
        case Refusal.BUSY:
            return f"Waiting: {blocker.reason}."
        case Refusal.NOTHING_TO_DO:
            return f"{blocker.reason}: nothing to replace."
        case Refusal.OPERATOR_LAGGING:
            return f"Cannot remove {name} yet: {blocker.reason}."
        case Refusal.MANAGED_ELSEWHERE:
            return f"Cannot replace {name}: {blocker.reason}."
    return f"Cannot remove {name}: {blocker.reason}."


def describe_safe_removal(view: ClusterView, row: MemberHealth, marked: Collection[int]) -> str:
    if is_surplus_member(view, row.member):
        return f"No control plane node needs {row.member.label}, so just remove it. Quorum holds."
    return f"Safe to remove {row.member.label}: quorum holds.{_describe_removal_notes(view, row, marked)}"


def describe_member_counts(view: ClusterView, target: int) -> str:
    return f"Members: {describe_quorum_after_removal(*_list_members_and_votes(view), target)}."


def _list_members_and_votes(view: ClusterView) -> tuple[list[Member], list[int]]:
    rows = assess_cluster(view).health.members
    return [row.member for row in rows], [row.member.id for row in rows if row.is_voting]


def _describe_removal_notes(view: ClusterView, row: MemberHealth, marked: Collection[int]) -> str:
    """Return the advice that is shown with a permitted removal."""
    notes = []
    if row.is_voting:
        notes.append("It is healthy and needs no replacement.")
    if row.role == "leader":
        key = view.hints.format_write_key(WriteKey.LEADERSHIP, view.read_only)
        notes.append(cite_hint("It is the leader, so move leadership first", key))
    rows = assess_cluster(view).health.members
    others = [other for other in rows if other is not row and is_failed_voter(other)]
    if others and is_failed_voter(row):
        marked_names = [other.member.label for other in others if other.member.id in marked]
        unmarked_names = [other.member.label for other in others if other.member.id not in marked]
        if marked_names:
            verb = "is" if len(marked_names) == 1 else "are"
            names = join_with_and(marked_names)
            notes.append(f"{names} {verb} removed right after it, because {JOINT_REMOVAL_REASON}.")
        if unmarked_names:
            notes.append(f"Also mark {join_with_and(unmarked_names)}, because {JOINT_REMOVAL_REASON}.")
    elif others:
        notes.append(f"Then replace {join_with_and([other.member.label for other in others])}.")
    return "".join(f" {note}" for note in notes)
