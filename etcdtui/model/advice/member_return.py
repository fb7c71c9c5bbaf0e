"""Tracks a member going down and coming back, for example during a reboot. Pure."""

from __future__ import annotations

from etcdtui.model.cluster.health import MemberHealth, MemberState, in_words, judge
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.quorum import CheckResult, Quorum, quorum_of
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.text import counted, listed

AWAY = frozenset({MemberState.DOWN, MemberState.SILENT})
# A member counts as down after this long without a response. A single response may just be late.
LATE = 10.0


def away(view: ClusterView, member_id: int) -> MemberHealth | None:
    """Return the member's row if its etcd is known to be down.

    Return None if it responds, could not be checked, or has only been silent for a moment.
    """
    row = judge(view).member(member_id)
    if row is None or row.state not in AWAY:
        return None
    late = row.state is MemberState.SILENT and row.since is not None and view.now - row.since < LATE
    return None if late else row


def back(view: ClusterView, member_id: int) -> CheckResult:
    """Check whether a member is healthy again, including its raft lag, its pod and its node."""
    row = judge(view).member(member_id)
    if row is None:
        return CheckResult(False, f"{member_id:x} is no longer in the member list.")
    name = row.member.label
    if not row.current or not (row.well or row.state is MemberState.LEARNER):
        return CheckResult(False, f"{name} {in_words(row.state)}.")
    if row.lag is None:
        return CheckResult(False, f"{name} is responding, but its lag is not known yet.")
    if row.lag > LAGGING:
        return CheckResult(False, f"{name} is catching up with the leader.")
    word = "healthy, but slow" if row.state is MemberState.SLOW else row.state.value
    signs = [f"{word}, {counted(row.lag, 'entry', 'entries')} behind the leader"]
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        unseen = (
            " Its node and pod could not be checked: the API is not responding."
            if view.api_configured
            else ""
        )
        return CheckResult(True, f"{name} is {signs[0]}.{unseen}")
    pod = facts.pod_on(row.member.name)
    if pod is not None:
        if not pod_ready(facts, row.member.name):
            containers = f"{pod.ready}/{pod.containers} ready"
            return CheckResult(False, f"etcd on {name} is healthy, but its pod is not ready ({containers}).")
        signs.append(f"pod {pod.ready}/{pod.containers}")
    node = next((n for n in facts.nodes if n.name == row.member.name), None)
    if node is not None:
        if not node.ready:
            return CheckResult(False, f"etcd on {name} is healthy, but its node is not Ready yet.")
        signs.append("node Ready")
    return CheckResult(True, f"{name} is {listed(signs)}.")


def unhealthy_others(view: ClusterView, member_id: int) -> str:
    """Return a warning about other voters that are unhealthy while this member is down, or "" if there are
    none.
    """
    health = judge(view)
    rest = [row for row in health.members if row.member.id != member_id and not row.member.learner]
    unwell = [row for row in rest if not row.well]
    if not unwell:
        return ""
    states = listed([f"{row.member.label} {in_words(row.state)}" for row in unwell])
    quorum = quorum_of([r.member for r in health.members], [r.member.id for r in rest if r.votes])
    if quorum.present:
        return f"WARNING: {states}. Quorum holds; {spare(quorum)}. Do not touch any other member."
    row = health.member(member_id)
    name = row.member.label if row else f"{member_id:x}"
    return (
        f"WARNING: {states}. Other healthy members: {quorum.healthy} ({quorum.needed} needed). "
        f"Start {name} now, and do not touch anything else."
    )


def spare(quorum: Quorum) -> str:
    """Describe how many more failures the cluster can tolerate."""
    if not quorum.tolerance:
        return "no further failure is tolerated"
    return f"{counted(quorum.tolerance, 'further failure')} tolerated"


def pod_ready(facts: ApiFacts, node: str) -> bool:
    """Return whether all containers of the etcd pod on this node are ready."""
    pod = facts.pod_on(node)
    return pod is not None and pod.containers > 0 and pod.ready >= pod.containers
