"""Rules for changing the member list.

They are stricter than etcd's own, which only protect the current quorum and so allow removing a healthy
member while another has never started.
"""

from collections.abc import Collection, Iterator

from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.member_state import MemberHealth, MemberState
from etcdtui.model.cluster.quorum import Quorum, check_member_removal, compute_quorum
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.model.obstacles.quorum_rules import NO_QUORUM_REASON
from etcdtui.model.obstacles.situation import Situation, join_labels, list_ids
from etcdtui.model.obstacles.votes import describe_states, is_failed_voter
from etcdtui.text import format_duration, join_with_and

MAX_VIEW_AGE_SECONDS = 5.0  # an older view is too stale for a change of the member list
# etcd does not count a reconnected member for this long (HealthInterval). There is one sample per second.
RECONNECT_SETTLE_SECONDS = 5
JOINT_REMOVAL_REASON = "the etcd operator adds no member while a failed one is listed"


def require_write_mode(situation: Situation) -> Iterator[Obstacle]:
    if situation.view.read_only:
        reason = f"{situation.view.name} is open in read-only mode"
        yield Obstacle(Refusal.READ_ONLY, reason, "Open it without --read-only.")


def require_earlier_marks_removed(situation: Situation) -> Iterator[Obstacle]:
    row, health = situation.target, situation.health
    if row is None or health.level is HealthLevel.NO_QUORUM:  # waiting would not help
        return
    if earlier := _list_marked_before(health.members, row.member.id, situation.removal.marked):
        yield Obstacle(
            Refusal.BUSY, _describe_removal_order(situation.view, row, earlier), "Replace them in that order."
        )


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
        failed_names = join_with_and([other.member.label for other in earlier if is_failed_voter(other)])
        return (
            f"{name} is removed right after {failed_names} in the same procedure, "
            f"because {JOINT_REMOVAL_REASON}"
        )
    return f"one at a time. {name} follows once {first} is replaced"


def require_fresh_quorum(situation: Situation) -> Iterator[Obstacle]:
    view, rows = situation.view, situation.health.members
    # Without quorum all data is stale, and a refresh would not help.
    if situation.health.level is HealthLevel.NO_QUORUM:
        restore = view.hints.format_write_key(WriteKey.RESTORE, view.read_only)
        diagnose = situation.diagnosis_hint
        hint = Advice(
            "Regain quorum first.",
            cite_hint("Diagnose a failed member", diagnose),
            cite_hint("Or restore", restore),
        )
        yield Obstacle(Refusal.NO_QUORUM, NO_QUORUM_REASON, hint)
        return
    if view.members.read_at is None or not all(row.member.listed for row in rows):
        yield Obstacle.from_missing_data("the member list is still unknown")
        return
    age = measure_view_age(view, situation.now)
    if age > MAX_VIEW_AGE_SECONDS:
        reason = f"the data about the members is {format_duration(age)} old"
        yield Obstacle.from_missing_data(reason, advise_on_connection(situation.view))


def measure_view_age(view: ClusterView, now: float) -> float:
    """Return the age of the member list or of a voter's last read, whichever is oldest."""
    rows = assess_cluster_health(view).members
    read_ages = (row.endpoint.reads.age(now) for row in rows if row.is_voting and row.endpoint)
    return max(filter(None, (view.members.age(now), *read_ages)), default=0.0)


def require_surplus_removed_first(situation: Situation) -> Iterator[Obstacle]:
    """A learner does not wait for a surplus voter, because that waits for the learner."""
    view, target = situation.view, situation.target
    if target is None or target.member.learner or not _count_votes(situation.health).has_majority:
        return
    surplus = [row for row in situation.peers if is_failed_voter(row) and is_surplus_member(view, row.member)]
    if surplus and not is_surplus_member(view, target.member):
        reason = f"remove the surplus member {surplus[0].member.label} first"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Then try again.", member_ids=list_ids(surplus))


def require_quorum_after_removal(situation: Situation) -> Iterator[Obstacle]:
    target, rows = situation.target, situation.health.members
    if target is None:
        return
    if target.state is MemberState.UNKNOWN:
        yield Obstacle.from_missing_data("its state is unknown")
    members, voting_ids = [row.member for row in rows], list_ids(row for row in rows if row.is_voting)
    if check_member_removal(members, voting_ids, target.member.id).allowed:
        return
    after = compute_quorum([member for member in members if member.id != target.member.id], voting_ids)
    if not after.voters:
        reason = "it is the last voting member"
    elif not _count_votes(situation.health).has_majority:
        reason = "too few members are responding for a quorum"
    elif after.has_majority:
        reason = "another member has failed; replace that one"
    else:
        reason = "quorum would be lost"
    failed = list(filter(is_failed_voter, situation.peers))
    if not failed:
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Keep it until another member has joined.")
        return
    reason = f"{reason} ({describe_states(failed)})"
    if all(row.state is MemberState.UNKNOWN for row in failed):
        yield Obstacle.from_missing_data(reason, advise_on_connection(situation.view), list_ids(failed))
    else:
        hint = cite_hint(f"Repair {join_labels(failed)} first", situation.diagnosis_hint)
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, hint, list_ids(failed))


def require_learner_promoted_first(situation: Situation) -> Iterator[Obstacle]:
    learners = situation.other_learners
    if learners and situation.target and not situation.target.member.learner:
        reason = f"wait until the learner {join_labels(learners)} is promoted"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Then try again.", member_ids=list_ids(learners))


def require_settled_connections(situation: Situation) -> Iterator[Obstacle]:
    """etcd always removes a disconnected member. Otherwise it counts only those connected for 5 s."""
    reconnected, quorum = _list_recently_reconnected(situation.health), _count_votes(situation.health)
    is_connected = situation.target is not None and situation.target.is_voting
    if reconnected and is_connected and quorum.healthy - len(reconnected) - 1 < quorum.needed_after_removal:
        returned = f"{join_labels(reconnected)} came back less than {RECONNECT_SETTLE_SECONDS} s ago"
        yield Obstacle(
            Refusal.QUORUM_AT_RISK, f"{returned}, so etcd would refuse", "Try again in a few seconds."
        )


def _count_votes(health: ClusterHealth) -> Quorum:
    """Count what etcd itself reports, because the cluster's health may rest on the operator's status."""
    rows = health.members
    return compute_quorum([row.member for row in rows], list_ids(row for row in rows if row.is_voting))


def _list_recently_reconnected(health: ClusterHealth) -> list[MemberHealth]:
    """Return the members that are responding again after failing a few seconds ago."""
    # There is one sample per second, and None stands for a failed read.
    return [
        row
        for row in health.members
        if row.is_voting
        and row.endpoint is not None
        and row.endpoint.transport is not EndpointTransport.ETCDCTL
        and None in row.endpoint.linearizable.samples[-RECONNECT_SETTLE_SECONDS:]
    ]
