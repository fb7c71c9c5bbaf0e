"""Keeps a restore or its undo from stopping hosts during a rollout of the etcd operator.

The operator's installer writes etcd's manifest regardless of what is there. It can therefore start a member
that was just stopped, or replace the restore pod.

A rollout itself causes elections and brief outages of the API, so neither shows that it is over.

Once a rollout was seen, only a new answer from the API or a lasting loss of quorum ends the wait. If the user
skips a stuck rollout, later steps still wait for a running installer.
"""

from collections.abc import Sequence

from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.platform_facts import ApiPart, EtcdOperatorFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, UnknownReason, describe_unknown
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Goal, Step, StepContext, refuse_during_rollout
from etcdtui.procedures.pod_watch import watch_pods
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.source import RestoreSource
from etcdtui.procedures.restore.surveying.host_state import read_host_states
from etcdtui.text import join_with_and, sanitize

WAIT_STEP_KEY = "no rollout"
WAS_IDLE_FACT = "was_idle"  # missing if the step was skipped
HAD_NO_QUORUM_FACT = "had_no_quorum"  # the wait ended during a lasting loss of quorum
PROMPT_AFTER_SECONDS = 60.0  # soon, because a rollout that never ends may be the reason for the restore
USUAL_WAIT_SECONDS = 600.0
LASTING_QUORUM_LOSS_SECONDS = 45.0  # an election was seen to take 35 s after the leader's restart
LAST_ROLLOUT_MAX_AGE_SECONDS = 900.0  # by then, it has ended, or has stopped together with the API
LASTING_API_FAILURE_SECONDS = 30.0


def make_wait_for_rollout_step(decision: RestoreTargets) -> Step:
    return Step(
        key=WAIT_STEP_KEY,
        title="Wait until no rollout is running",
        explanation="An installer of the etcd operator would start a stopped member again.",
        goal=watch_pods(
            Goal(
                _check_no_rollout(decision),
                timeout=PROMPT_AFTER_SECONDS,
                usual_seconds=USUAL_WAIT_SECONDS,
                alternatives="Keep waiting. If the rollout is stuck, skip this; "
                "etcdtui still checks for a running installer.",
            )
        ),
    )


@deferred
def _check_no_rollout(context: StepContext, decision: RestoreTargets) -> CheckResult:
    view, hosts = context.view(), decision.stopped_nodes
    has_no_quorum = _is_quorum_lost(view, decision)
    try:
        if not has_no_quorum and (rollout := _describe_possible_rollout(view, hosts)):
            has_no_quorum = view.api_gap is not None and _is_quorum_stopped(context, decision)
            if not has_no_quorum:
                return CheckResult(False, rollout)
        installers = _describe_installers(context, decision, hosts)
    except Unreachable as error:
        return refuse_as_unknown(
            f"{error.message} If the host does not come back, abandon this run and plan again."
        )
    if installers:
        return CheckResult(False, installers)
    facts = {WAS_IDLE_FACT: True, HAD_NO_QUORUM_FACT: has_no_quorum}
    operator = view.platform.etcd_operator
    if isinstance(operator, Unknown) and not has_no_quorum:
        message = f"No etcd operator installer is running. Could not check {describe_unknown([operator])}."
        return CheckResult(True, message, facts)
    return CheckResult(True, "No etcd operator installer is running or about to run.", facts)


@precheck(Refusal.ROLLOUT_RUNNING)
def check_no_installer(
    context: StepContext, decision: RestoreTargets, host: ControlPlaneNode | None = None
) -> CheckResult:
    """Check that no installer can start etcd again.

    This runs right before etcd on ``host`` is stopped or, without a host, for all hosts before the script.
    """
    hosts = decision.stopped_nodes
    if host is not None and context.get_fact(WAIT_STEP_KEY, WAS_IDLE_FACT):
        # A rollout that waits for an already stopped host would never finish.
        hosts_still_to_stop = hosts[hosts.index(host) :]
        view = context.view()
        is_loss_expected = is_stopped_after_majority(decision, host) or context.get_fact(
            WAIT_STEP_KEY, HAD_NO_QUORUM_FACT
        )
        has_majority = assess_cluster(view).health.quorum.has_majority
        has_no_quorum = _is_quorum_lost(view, decision) or (is_loss_expected and not has_majority)
        if not has_no_quorum and (rollout := _describe_possible_rollout(view, hosts_still_to_stop)):
            return refuse_during_rollout(
                f"{rollout} A rollout could start etcd again, so it must finish first. If it is stuck, "
                "abandon this run and plan again: the new run lets you skip the wait."
            )
    installers = _describe_installers(context, decision, [host] if host else hosts)
    if installers:
        return refuse_during_rollout(f"{installers} It writes etcd's manifest, so it must finish first.")
    return CheckResult(True, "No etcd operator installer is running.")


def is_stopped_after_majority(decision: RestoreTargets, host: ControlPlaneNode) -> bool:
    """Return whether the restore's earlier stops leave too few members for quorum."""
    position = decision.stopped_nodes.index(host)
    return position > 0 and 2 * (len(decision.stopped_nodes) - position) <= decision.cluster_size


def _describe_possible_rollout(view: ClusterView, hosts: Sequence[ControlPlaneNode]) -> str:
    """Describe a rollout that is or may be about to reach one of these hosts, or return "".

    An API that stays unreadable does not block a restore, unless a recent answer showed a rollout.
    """
    operator = view.platform.etcd_operator
    if not isinstance(operator, Unknown):
        affected = _join_next_nodes(operator, hosts) if operator else ""
        return f"The etcd operator is rolling out a revision to {affected}." if affected else ""
    last_seen = view.last_platform.seen_etcd_operator
    age = view.last_platform.readings.get(ApiPart.ETCD_OPERATOR, view.api).age(view.now) or 0.0
    was_due = any(host.node in (last_seen.installing_node, *last_seen.nodes_behind) for host in hosts)
    if was_due and age < LAST_ROLLOUT_MAX_AGE_SECONDS:
        return f"The etcd operator was rolling out a revision. Waiting for {describe_unknown([operator])}."
    return f"Waiting for {describe_unknown([operator])}." if _may_answer_soon(view, operator) else ""


def _join_next_nodes(operator: EtcdOperatorFacts, hosts: Sequence[ControlPlaneNode]) -> str:
    """No installer starts while the operator is waiting for another node."""
    next_nodes = (operator.installing_node,) if operator.installing_node else operator.nodes_behind
    return join_with_and([sanitize(host.node) for host in hosts if host.node in next_nodes])


def _may_answer_soon(view: ClusterView, operator: Unknown) -> bool:
    """Return whether the request for the operator's status is late, or has only just begun to fail."""
    if operator.reason is not UnknownReason.FAILED:
        return operator.is_late
    part = view.last_platform.readings.get(ApiPart.ETCD_OPERATOR)
    times = (view.api.failing_since, part.failing_since if part else None)
    return view.now - min(filter(None, times), default=0.0) < LASTING_API_FAILURE_SECONDS


def _is_quorum_lost(view: ClusterView, decision: RestoreTargets) -> bool:
    """Return whether quorum is lost, and not just for an election. No installer starts without it."""
    health = assess_cluster(view).health
    is_undo = decision.source is RestoreSource.OLD_DATA
    if health.level is HealthLevel.NO_QUORUM and not (decision.may_have_had_quorum or is_undo):
        return True  # it was already lost when this was planned
    failed_count = sum(
        row.since is not None and view.now - row.since >= LASTING_QUORUM_LOSS_SECONDS
        for row in health.members
        if not (row.is_voting or row.member.learner or row.state is MemberState.UNKNOWN)
    )
    return failed_count > 0 and health.quorum.voters - failed_count < health.quorum.needed


def _is_quorum_stopped(context: StepContext, decision: RestoreTargets) -> bool:
    """Return whether an earlier run has stopped so many members that the API cannot come back by itself."""
    stopped_count = sum(
        state.runtime_responded
        and "etcd" not in state.running_containers
        and node.get_manifest_path("etcd") not in state.manifests
        for node, state in read_host_states(decision, decision.stopped_nodes, context)
    )
    return 2 * stopped_count >= decision.cluster_size


def _describe_installers(
    context: StepContext, decision: RestoreTargets, hosts: Sequence[ControlPlaneNode]
) -> str:
    busy_hosts = [
        node.host for node, state in read_host_states(decision, hosts, context) if state.installer_running
    ]
    return (
        f"An installer of the etcd operator is running on {join_with_and(busy_hosts)}." if busy_hosts else ""
    )
