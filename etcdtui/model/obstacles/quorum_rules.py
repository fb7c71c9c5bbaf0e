"""Rules that count votes."""

from collections.abc import Iterator

from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.obstacles.member_rules import accept_failing_peers
from etcdtui.model.obstacles.obstacle import Obstacle, ObstacleKind
from etcdtui.model.obstacles.situation import Situation, join_labels, list_ids
from etcdtui.model.obstacles.votes import (
    compute_dependable_quorum,
    describe_states,
    find_imminent_failure,
    is_failed_voter,
)
from etcdtui.text import format_count

NO_QUORUM_REASON = "the cluster has no quorum"


def require_quorum(situation: Situation) -> Iterator[Obstacle]:
    if situation.health.quorum.has_majority:
        return
    if unknown := [row for row in situation.voters if row.state is MemberState.UNKNOWN]:
        yield Obstacle.from_missing_data(
            f"the state of {join_labels(unknown)} is unknown", advise_on_connection(situation.view)
        )
    else:
        hint = cite_hint("Diagnose a failed member first", situation.diagnosis_hint)
        yield Obstacle(Refusal.NO_QUORUM, NO_QUORUM_REASON, hint)


def require_dependable_quorum_without_target(situation: Situation) -> Iterator[Obstacle]:
    view, name = situation.view, situation.node.name
    remaining = compute_dependable_quorum(view, without=situation.node.member_id)
    if remaining.has_majority:
        return
    if not situation.peers:
        reason = f"{name} is the only member: the whole cluster stops while it is down"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Take a backup, and plan for that outage.")
    elif failing := [row for row in situation.peers if find_imminent_failure(view, row)]:
        reason = f"quorum would depend on {join_labels(failing)}, which may fail at any moment"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, member_ids=list_ids(failing))
    else:
        failed = list(filter(is_failed_voter, situation.peers))
        unknown_count = sum(row.state is MemberState.UNKNOWN for row in failed)
        may_hold = remaining.healthy + unknown_count >= remaining.needed
        yield Obstacle(
            Refusal.QUORUM_AT_RISK,
            f"quorum would be lost: {remaining.healthy} of {format_count(remaining.voters, 'member')} "
            f"healthy without {name}, {remaining.needed} needed",
            "" if failed else "Add a member first, or plan for that outage.",
            member_ids=list_ids(failed),
            kind=ObstacleKind.UNKNOWN if may_hold else ObstacleKind.FAULT,
        )


def require_quorum_without_hung_target(situation: Situation) -> Iterator[Obstacle]:
    """A hung member may still be voting. It can also be stopped if there is no quorum to lose."""
    if compute_dependable_quorum(situation.view, without=situation.node.member_id).has_majority:
        return
    quorum, failed = situation.health.quorum, list(filter(is_failed_voter, situation.peers))
    voting_count = len(situation.peers) - len(failed)
    if voting_count >= quorum.needed:
        yield from accept_failing_peers(situation)
    elif unknown := [row for row in failed if row.state is MemberState.UNKNOWN]:
        # They may be part of a quorum that needs this member.
        reason = f"the state of {join_labels(unknown)} is unknown"
        yield Obstacle.from_missing_data(reason, advise_on_connection(situation.view), list_ids(unknown))
    elif voting_count:
        reason = f"only {voting_count} of {quorum.voters} members vote without it ({quorum.needed} needed)"
        if failed:
            reason = f"{describe_states(failed)}, so {reason}"
            yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Repair that first.", list_ids(failed))
        else:  # no member can join while it hangs
            hint = cite_hint("Diagnose it again", situation.diagnosis_hint)
            awaited = [situation.target] if situation.target else []
            yield Obstacle(Refusal.QUORUM_AT_RISK, reason, hint, list_ids(awaited))


def require_no_other_restart(situation: Situation) -> Iterator[Obstacle]:
    """The restart may interrupt a small cluster, but must not cost quorum while another member is away."""
    quorum, failed = situation.health.quorum, list(filter(is_failed_voter, situation.peers))
    if not failed or quorum.fault_tolerance:
        return
    if quorum.has_majority:
        reason = f"quorum depends on {situation.node.name} now"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Wait until all members are voting.", list_ids(failed))
    elif situation.health.is_electing:
        yield Obstacle.from_missing_data("the members may be electing a leader", "Try again.")
    elif unknown := [row for row in failed if row.state is MemberState.UNKNOWN]:
        reason = f"the state of {join_labels(unknown)} is unknown"
        yield Obstacle.from_missing_data(reason, advise_on_connection(situation.view), list_ids(unknown))


def require_spare_vote(situation: Situation) -> Iterator[Obstacle]:
    failed = list(filter(is_failed_voter, situation.peers))
    if not situation.health.quorum.fault_tolerance:
        hint = f"Repair {join_labels(failed)} first." if failed else "Add a member first."
        yield Obstacle(Refusal.QUORUM_AT_RISK, "quorum would be lost", hint, list_ids(failed))
