"""Tracks a member going down and coming back, for example during a reboot. Pure."""

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth, MemberState, describe_member_state
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.platform import NodeFacts, PodFacts
from etcdtui.model.cluster.quorum import Quorum, compute_quorum
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import describe_unknown, list_unknown
from etcdtui.text import format_count, join_with_and

DOWN_STATES = frozenset({MemberState.DOWN, MemberState.UNRESPONSIVE})
# A member counts as down after this long without a response. A single response may just be late.
DOWN_AFTER_SECONDS = 10.0


def find_down_member(view: ClusterView, member_id: int) -> MemberHealth | None:
    """Return the member's row if its etcd is known to be down.

    Return None if it responds, could not be checked, or has only been silent for a moment.
    """
    row = assess_cluster(view).health.find_member(member_id)
    if row is None or row.state not in DOWN_STATES:
        return None
    may_be_late = (
        row.state is MemberState.UNRESPONSIVE
        and row.since is not None
        and view.now - row.since < DOWN_AFTER_SECONDS
    )
    return None if may_be_late else row


def check_member_recovered(view: ClusterView, member_id: int) -> CheckResult:
    """Check whether a member is healthy again, including its raft lag, its pod and its node."""
    row = assess_cluster(view).health.find_member(member_id)
    if row is None:
        return CheckResult(False, f"{member_id:x} is no longer in the member list.")
    name = row.member.label
    if not row.is_current or not (row.is_healthy or row.state is MemberState.LEARNER):
        return CheckResult(False, f"{name} {describe_member_state(row.state)}.")
    if row.lag is None:
        return CheckResult(False, f"{name} is responding, but its lag is still unknown.")
    if row.lag > MAX_LAG_ENTRIES:
        return CheckResult(False, f"{name} is catching up with the leader.")
    state = "healthy, but slow" if row.state is MemberState.SLOW else row.state.value
    etcd_state = f"{state}, {format_count(row.lag, 'entry', 'entries')} behind the leader"
    facts = view.platform
    pod, node = facts.find_pod_on_node(row.member.name), facts.find_node(row.member.name)
    evidence = [etcd_state]
    if isinstance(pod, PodFacts):
        if not pod.is_ready:
            containers = f"{pod.ready}/{pod.containers} ready"
            return CheckResult(False, f"etcd on {name} is healthy, but its pod is not ready ({containers}).")
        evidence.append(f"pod {pod.ready}/{pod.containers}")
    if isinstance(node, NodeFacts):
        if not node.ready:
            return CheckResult(False, f"etcd on {name} is healthy, but its node is not Ready yet.")
        evidence.append("node Ready")
    unread = list_unknown(node, pod) if view.api_configured else ()
    if any(part.is_late for part in unread):
        return CheckResult(False, f"etcd on {name} is healthy. Waiting for {describe_unknown(unread)}.")
    unchecked_note = f" Not checked: {describe_unknown(unread)}." if unread else ""
    return CheckResult(True, f"{name} is {join_with_and(evidence)}.{unchecked_note}")


def describe_member_problem(view: ClusterView, member_id: int) -> str:
    """Return the member's diagnosis with its step, or "" if it has none."""
    problem = assess_cluster(view).find_problem(member_id)
    return Advice(f"{problem.summary}.", problem.step.instruction) if problem else ""


def describe_other_unhealthy_members(view: ClusterView, member_id: int) -> str:
    """Return a warning about other voters that are unhealthy while this member is down, or "" if there are
    none.
    """
    health = assess_cluster(view).health
    other_voters = [row for row in health.members if row.member.id != member_id and not row.member.learner]
    unhealthy = [row for row in other_voters if not row.is_healthy]
    if not unhealthy:
        return ""
    states = join_with_and([f"{row.member.label} {describe_member_state(row.state)}" for row in unhealthy])
    quorum = compute_quorum(
        [other.member for other in health.members],
        [other.member.id for other in other_voters if other.is_voting],
    )
    if quorum.has_majority:
        return (
            f"WARNING: {states}. Quorum holds; {describe_failure_tolerance(quorum)}. "
            "Do not touch any other member."
        )
    row = health.find_member(member_id)
    name = row.member.label if row else f"{member_id:x}"
    return (
        f"WARNING: {states}. Other healthy members: {quorum.healthy} ({quorum.needed} needed). "
        f"Start {name} now, and do not touch anything else."
    )


def describe_failure_tolerance(quorum: Quorum) -> str:
    """Describe how many more failures the cluster can tolerate."""
    if not quorum.fault_tolerance:
        return "no further failure is tolerated"
    return f"{format_count(quorum.fault_tolerance, 'further failure')} tolerated"
