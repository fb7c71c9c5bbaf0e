"""Phases of a restore: each is one line of the plan and groups several steps."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets

CHECK_PHASE: Final = "Check hosts and scripts"
BRING_UP_PHASE: Final = "Bring up the API and the nodes"
VERIFY_PHASE: Final = "Verify the cluster"


def format_copy_phase(decision: RestoreDecision) -> str:
    """Return the title of the preparation, which includes a fresh backup if one can be taken."""
    source = "old data" if decision.old_data else "backup"
    if decision.verifies_on_host and not decision.fresh.host:
        return f"Check the {source} on {decision.recovery.host}"
    if decision.awaits_verification:
        goal = "save the current state" if decision.fresh.host else f"copy it to {decision.recovery.host}"
        return f"{'Check' if decision.verifies_on_host else 'Verify'} the backup, {goal}"
    if decision.fresh.host:
        return f"Copy the {source}, save the current state"
    return f"Copy the {source} to {decision.recovery.host}"


def format_stop_phase(decision: RestoreTargets) -> str:
    """Return the title of the steps after which no reachable host runs etcd."""
    if not decision.reachable_others:
        return f"Stop etcd on {decision.recovery.host}"
    return f"Stop etcd on {len(decision.stopped_nodes)} hosts"


def format_redeploy_phase(decision: RestoreTargets) -> str:
    """Return the title of the redeployment, which does not wait for the members of hosts that are off."""
    if not decision.missing_nodes:
        return "Redeploy until all members have joined"
    return f"Redeploy with {1 + len(decision.reachable_others)} of {decision.cluster_size} members"


def assign_phase(title: str, *steps: Step) -> Iterator[Step]:
    return (replace(step, phase=title) for step in steps)
