"""Keeps a restore or its undo from stopping hosts during a rollout of the etcd operator.

The operator's installer writes etcd's manifest whatever lies there. So it can start a member that was just
stopped, or replace the restore pod.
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
WAS_IDLE = "was_idle"  # its fact; missing if it was skipped, or an older run lacks the step
ASK_AFTER_SECONDS = 60.0  # soon, because a rollout that never ends may be the reason for the restore
USUAL_SECONDS = 600.0


def make_wait_step(decision: RestoreTargets) -> Step:
    return Step(
        key=KEY,
        title="Wait until no rollout runs",
        why="An installer of the etcd operator would start a stopped member again.",
        verify=Goal(
            _check_no_rollout(decision),
            ASK_AFTER_SECONDS,
            USUAL_SECONDS,
            "Keep waiting. If the rollout is stuck, skip this; a running installer is still checked for.",
        ),
        added_later=True,
    )


def _list_hosts(decision: RestoreTargets) -> list[Master]:
    """In the order in which they are stopped. An undo has the recovery host among the others."""
    return list(dict.fromkeys((*decision.reached, decision.recovery)))


@deferred
def _check_no_rollout(context: StepContext, decision: RestoreTargets) -> CheckResult:
    hosts = _list_hosts(decision)
    try:
        pending = _describe_rollout(context.view(), hosts) or _describe_installers(context, decision, hosts)
    except Unreachable as error:  # waiting would not help; the checks before each stop refuse
        return CheckResult(True, f"Installers are checked for again before each stop. {error.message}")
    return CheckResult(
        not pending, pending or "No installer of the etcd operator runs or is about to.", {WAS_IDLE: True}
    )


@precheck(Refusal.ROLLOUT_RUNNING)
def check_no_installer(
    context: StepContext, decision: RestoreTargets, host: Master | None = None
) -> CheckResult:
    """Right before etcd of ``host`` is stopped; without one, before the script, for all hosts."""
    hosts = _list_hosts(decision)
    if host is not None and context.fact(KEY, WAS_IDLE):
        # A rollout that waits for a host that is stopped already would never end.
        rollout = _describe_rollout(context.view(), hosts[hosts.index(host) :])
        if rollout:
            return refuse_for_now(
                f"{rollout} It could start etcd again, so it must finish first. If it is stuck, abandon this "
                "run and plan again: the new run lets you skip the wait."
            )
    installers = _describe_installers(context, decision, [host] if host else hosts)
    if installers:
        return refuse_for_now(f"{installers} It writes etcd's manifest, so it must end first.")
    return CheckResult(True, "No installer of the etcd operator runs.")


def _describe_rollout(view: ClusterView, hosts: Sequence[Master]) -> str:
    """Without a quorum no installer starts, nor while the operator waits for another node."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None or not judge(view).quorum.present:
        return ""
    next_nodes = (facts.installing,) if facts.installing else facts.nodes_behind
    affected = [clean(host.node) for host in hosts if host.node in next_nodes]
    return f"The etcd operator is rolling out a revision to {listed(affected)}." if affected else ""


def _describe_installers(context: StepContext, decision: RestoreTargets, hosts: Sequence[Master]) -> str:
    busy = [host.host for host in hosts if state_of(decision, host, context).installer_running]
    return f"An installer of the etcd operator is running on {listed(busy)}." if busy else ""
