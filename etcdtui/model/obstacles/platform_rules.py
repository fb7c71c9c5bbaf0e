"""Rules about the operators, nodes and pods around etcd.

A source that is late refuses. What a login or a configuration cannot show is only named.
"""

from collections.abc import Iterator

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.operators.open_items import (
    describe_restore_pod,
    find_restore_pods,
)
from etcdtui.model.cluster.operators.quorum_guard import (
    advise_enabling_quorum_guard,
)
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.unread_sources import select_late
from etcdtui.model.obstacles.obstacle import Obstacle, ObstacleKind
from etcdtui.model.obstacles.restart_rules import RESTARTING_OPERATORS
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, describe_unknown, get_seen, list_unknown
from etcdtui.text import format_duration, join_with_and, sanitize

# The etcd operator's lease lasts 137 s, so a longer time without a renewal is suspicious.
OPERATOR_SILENCE_SECONDS = 180.0
UPDATE_OVERDUE_SECONDS = 3 * 3600.0  # The control plane usually takes one or two hours.
MAX_NAMED_OPERATORS = 4  # in one message


def require_no_external_manager(situation: Situation) -> Iterator[Obstacle]:
    if manager := find_external_manager(situation.view):
        yield Obstacle(Refusal.MANAGED_ELSEWHERE, manager.reason, manager.hint)


def require_no_restore_pod(situation: Situation) -> Iterator[Obstacle]:
    for node, kind in find_restore_pods(situation.view).items():
        item = describe_restore_pod(node, kind)
        yield Obstacle(Refusal.ROLLOUT_RUNNING, item.state, item.step.message)


def require_api_read(situation: Situation) -> Iterator[Obstacle]:
    view, facts = situation.view, situation.view.platform
    # A login with the permissions for monitoring cannot read all of these, so they block only while late.
    optional = (facts.etcd_operator, facts.topology, facts.machines, facts.pools, facts.revision_voters)
    seen_names = {operator.name for operator in facts.seen_operators}
    hint = Advice("To check your access, run:", view.hints.format_cli_command("doctor"))
    if not view.api_configured:
        yield Obstacle.from_warning(
            Refusal.NO_API, "rollouts and nodes were not checked: no API is configured"
        )
    elif view.api_gap is not None:
        state = "has not responded yet" if view.api.read_at is None else "is not responding"
        if view.api.problem:
            verb = "used" if view.api.problem.fault is Fault.OTHER_CLUSTER else "responding"
            state = f"is not {verb}: {sanitize(view.api.problem.message).rstrip('.')}"
        reason = f"rollouts and nodes cannot be checked, because the API {state}"
        yield Obstacle(Refusal.NO_API, reason, hint, kind=ObstacleKind.UNKNOWN)
    elif awaited := (*list_unknown(facts.nodes, facts.pods, facts.operators), *select_late(optional)):
        reason = f"rollouts and nodes cannot be checked without {describe_unknown(awaited)}"
        yield Obstacle(Refusal.NO_API, reason, hint, kind=ObstacleKind.UNKNOWN)
    elif missing := [name for name in CONTROL_PLANE_OPERATORS if name not in seen_names]:
        yield Obstacle(
            Refusal.NO_API, f"the rollout state of {join_with_and(missing)} could not be read", hint
        )
    elif unread := list_unknown(facts.etcd_operator, facts.topology):
        yield Obstacle.from_warning(Refusal.NO_API, f"the API did not show {describe_unknown(unread)}")


def require_quorum_guard(situation: Situation) -> Iterator[Obstacle]:
    if situation.view.platform.seen_etcd_operator.quorum_guard_off:
        yield Obstacle(
            Refusal.QUORUM_AT_RISK,
            "the quorum guard is off, so a rollout could stop a second member",
            advise_enabling_quorum_guard(situation.view, situation.health).message,
        )


def warn_of_silent_operator(situation: Situation) -> Iterator[Obstacle]:
    """This only warns, because the local clock is compared with the cluster's."""
    renewed_at = get_seen(situation.view.platform.lease_renewed, None)
    if renewed_at is not None and (silence := situation.now - renewed_at) > OPERATOR_SILENCE_SECONDS:
        renewal = f"the etcd operator last renewed its lease {format_duration(silence)} ago"
        yield Obstacle.from_warning(Refusal.OPERATOR_LAGGING, f"{renewal}, so its status may be outdated")


def require_no_cluster_update(situation: Situation) -> Iterator[Obstacle]:
    """A reboot may be the cure for a faulty node or a stuck update, so then this only warns."""
    version, node = get_seen(situation.view.platform.version, None), situation.node.api_node
    if version and version.updating:
        update = f"OpenShift is being updated to {sanitize(version.version, 40)}"
        reason = f"{update}, so operators will restart etcd and reboot nodes"
        age = situation.now - (version.update_started_at or situation.now)
        is_stuck = version.is_failing or age > UPDATE_OVERDUE_SECONDS
        row = situation.target
        is_unhealthy = row is not None and row.state not in (MemberState.HEALTHY, MemberState.UNKNOWN)
        if is_stuck or is_unhealthy or (node is not None and (node.update or not node.ready)):
            yield Obstacle.from_warning(Refusal.UPDATE_RUNNING, reason)
        else:
            hint = Advice("Wait until it has finished. To follow it, run:", ShellCommand("oc adm upgrade"))
            yield Obstacle(Refusal.UPDATE_RUNNING, reason, hint)


def warn_of_later_updates(situation: Situation) -> Iterator[Obstacle]:
    """None of these restarts a member now."""
    facts = situation.view.platform
    for pool in facts.seen_pools:
        name = f"{pool.name} machine config pool"
        if pool.paused and pool.updated != pool.nodes:
            reason = f"an update is pending in the paused {name}"
            yield Obstacle.from_warning(Refusal.UPDATE_RUNNING, reason, "Keep it paused.")
        elif pool.degraded:
            yield Obstacle.from_warning(Refusal.UPDATE_RUNNING, f"the {name} is degraded")
    progressing = (operator.name for operator in facts.seen_operators if operator.progressing)
    if names := [sanitize(name, 60) for name in progressing if name not in RESTARTING_OPERATORS]:
        reason = f"other operators are rolling out: {join_with_and(names[:MAX_NAMED_OPERATORS])}"
        yield Obstacle.from_warning(Refusal.ROLLOUT_RUNNING, reason)


def require_ready_nodes_and_pods(situation: Situation) -> Iterator[Obstacle]:
    facts, code = situation.view.platform, Refusal.NODE_NOT_READY
    if isinstance(facts.nodes, Unknown):
        return

    hint = Advice("To see why, run:", ShellCommand("oc get nodes,pods -n openshift-etcd -o wide"))

    def report_unready(name: str, state: str) -> Obstacle:
        is_target = name == situation.node.name
        return Obstacle.from_warning(code, f"{state} already") if is_target else Obstacle(code, state, hint)

    for node in facts.nodes:
        if not node.ready:
            yield report_unready(node.name, f"the node {sanitize(node.name, 100)} is not Ready")
    for member in (row.member for row in situation.health.members if row.member.started):
        if all(node.name != member.name for node in facts.nodes):
            yield Obstacle(code, f"the API has no node {member.label}", hint)
        pod, subject = facts.find_pod_on_node(member.name), f"the etcd pod on {member.label}"
        if isinstance(pod, Unknown):
            continue
        if pod is None:
            yield Obstacle(code, f"{subject} is missing", hint)
        elif not pod.is_ready:
            yield report_unready(member.name, f"{subject} is {pod.ready}/{pod.containers} ready")
