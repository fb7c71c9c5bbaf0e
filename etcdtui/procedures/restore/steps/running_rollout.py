"""Keeps a restore or its undo from stopping hosts during a rollout of the etcd operator.

The operator's installer writes etcd's manifest regardless of what is there. It can therefore start a member
that was just stopped, or replace the restore pod.
"""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Goal, Step, StepContext, refuse_during_rollout
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.host_state import read_restore_host_state
from etcdtui.text import join_with_and, sanitize

WAIT_STEP_KEY = "no rollout"
WAS_IDLE_FACT = "was_idle"  # missing if the step was skipped, or an older run lacks it
PROMPT_AFTER_SECONDS = 60.0  # soon, because a rollout that never ends may be the reason for the restore
USUAL_WAIT_SECONDS = 600.0


def make_wait_for_rollout_step(decision: RestoreTargets) -> Step:
    return Step(
        key=WAIT_STEP_KEY,
        title="Wait until no rollout is running",
        explanation="An installer of the etcd operator would start a stopped member again.",
        goal=Goal(
            _check_no_rollout(decision),
            timeout=PROMPT_AFTER_SECONDS,
            usual_seconds=USUAL_WAIT_SECONDS,
            alternatives="Keep waiting. If the rollout is stuck, skip this; "
            "etcdtui still checks for a running installer.",
        ),
        added_later=True,
    )


@deferred
def _check_no_rollout(context: StepContext, decision: RestoreTargets) -> CheckResult:
    hosts = decision.stopped_nodes
    try:
        pending = _describe_rollout(context.view(), hosts) or _describe_installers(context, decision, hosts)
    except Unreachable as error:
        # Waiting would not help. The checks before each stop will refuse.
        return CheckResult(True, f"etcdtui checks for installers again before each stop. {error.message}")
    return CheckResult(
        not pending,
        pending or "No etcd operator installer is running or about to run.",
        {WAS_IDLE_FACT: True},
    )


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
        rollout = _describe_rollout(context.view(), hosts_still_to_stop)
        if rollout:
            return refuse_during_rollout(
                f"{rollout} It could start etcd again, so it must finish first. If it is stuck, abandon this "
                "run and plan again: the new run lets you skip the wait."
            )
    installers = _describe_installers(context, decision, [host] if host else hosts)
    if installers:
        return refuse_during_rollout(f"{installers} It writes etcd's manifest, so it must finish first.")
    return CheckResult(True, "No etcd operator installer is running.")


def _describe_rollout(view: ClusterView, hosts: Sequence[ControlPlaneNode]) -> str:
    """Describe a rollout that is about to reach one of these hosts, or return "".

    No installer starts without quorum, or while the operator is waiting for another node.
    """
    facts = view.current_api_facts
    if facts is None or not assess_cluster(view).health.quorum.has_majority:
        return ""
    next_nodes = (facts.installing_node,) if facts.installing_node else facts.nodes_behind
    affected = [sanitize(host.node) for host in hosts if host.node in next_nodes]
    return f"The etcd operator is rolling out a revision to {join_with_and(affected)}." if affected else ""


def _describe_installers(
    context: StepContext, decision: RestoreTargets, hosts: Sequence[ControlPlaneNode]
) -> str:
    busy_hosts = [
        host.host for host in hosts if read_restore_host_state(decision, host, context).installer_running
    ]
    return (
        f"An installer of the etcd operator is running on {join_with_and(busy_hosts)}." if busy_hosts else ""
    )
