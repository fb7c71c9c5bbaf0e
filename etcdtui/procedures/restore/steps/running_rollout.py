"""Keeps a restore or its undo from stopping hosts during a rollout of the etcd operator.

The operator's installer writes etcd's manifest regardless of what is there. It can therefore start a member
that was just stopped, or replace the restore pod.
"""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.errors import Unreachable
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Goal, Step, StepContext, refuse_for_now
from etcdtui.procedures.restore.decision import Master, RestoreTargets
from etcdtui.procedures.restore.host_state import state_of
from etcdtui.refusals import Refusal
from etcdtui.text import clean, listed

KEY = "no rollout"
WAS_IDLE = "was_idle"  # missing if the step was skipped, or an older run lacks it
ASK_AFTER_SECONDS = 60.0  # soon, because a rollout that never ends may be the reason for the restore
USUAL_SECONDS = 600.0


def make_wait_step(decision: RestoreTargets) -> Step:
    return Step(
        key=KEY,
        title="Wait until no rollout is running",
        why="An installer of the etcd operator would start a stopped member again.",
        verify=Goal(
            _check_no_rollout(decision),
            ASK_AFTER_SECONDS,
            USUAL_SECONDS,
            "Keep waiting. If the rollout is stuck, skip this; etcdtui still checks for a running installer.",
        ),
        added_later=True,
    )


def _list_hosts(decision: RestoreTargets) -> list[Master]:
    """List the hosts in the order in which they are stopped. In an undo, the others include the recovery
    host.
    """
    return list(dict.fromkeys((*decision.reached, decision.recovery)))


@deferred
def _check_no_rollout(context: StepContext, decision: RestoreTargets) -> CheckResult:
    hosts = _list_hosts(decision)
    try:
        pending = _describe_rollout(context.view(), hosts) or _describe_installers(context, decision, hosts)
    # Waiting would not help. The checks before each stop will refuse.
    except Unreachable as error:
        return CheckResult(True, f"etcdtui checks for installers again before each stop. {error.message}")
    return CheckResult(
        not pending, pending or "No etcd operator installer is running or about to run.", {WAS_IDLE: True}
    )


@precheck(Refusal.ROLLOUT_RUNNING)
def check_no_installer(
    context: StepContext, decision: RestoreTargets, host: Master | None = None
) -> CheckResult:
    """Check that no installer can start etcd again.

    This runs right before etcd on ``host`` is stopped or, without a host, for all hosts before the script.
    """
    hosts = _list_hosts(decision)
    if host is not None and context.fact(KEY, WAS_IDLE):
        # A rollout that waits for an already stopped host would never finish.
        rollout = _describe_rollout(context.view(), hosts[hosts.index(host) :])
        if rollout:
            return refuse_for_now(
                f"{rollout} It could start etcd again, so it must finish first. If it is stuck, abandon this "
                "run and plan again: the new run lets you skip the wait."
            )
    installers = _describe_installers(context, decision, [host] if host else hosts)
    if installers:
        return refuse_for_now(f"{installers} It writes etcd's manifest, so it must finish first.")
    return CheckResult(True, "No etcd operator installer is running.")


def _describe_rollout(view: ClusterView, hosts: Sequence[Master]) -> str:
    """Describe a rollout that is about to reach one of these hosts, or return "".

    No installer starts without quorum, or while the operator is waiting for another node.
    """
    facts = view.api.current(view.now, FRESH_API)
    if facts is None or not judge(view).quorum.present:
        return ""
    next_nodes = (facts.installing,) if facts.installing else facts.nodes_behind
    affected = [clean(host.node) for host in hosts if host.node in next_nodes]
    return f"The etcd operator is rolling out a revision to {listed(affected)}." if affected else ""


def _describe_installers(context: StepContext, decision: RestoreTargets, hosts: Sequence[Master]) -> str:
    busy = [host.host for host in hosts if state_of(decision, host, context).installer_running]
    return f"An installer of the etcd operator is running on {listed(busy)}." if busy else ""
