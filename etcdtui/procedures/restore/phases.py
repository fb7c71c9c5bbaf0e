"""Phases of a restore: each is one line of the plan and groups several steps."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.restore.decision import RestoreTargets

CHECK_PHASE: Final = "Check hosts and scripts"
STOP_PHASE: Final = "Stop the control plane"
BRING_UP_PHASE: Final = "Bring up the API and the nodes"
VERIFY_PHASE: Final = "Verify the cluster"


def format_redeploy_phase(decision: RestoreTargets) -> str:
    """Return the title of the redeployment, which does not wait for the members of hosts that are off."""
    if not decision.powered_off_others:
        return "Redeploy until all members have joined"
    return f"Redeploy with {1 + len(decision.reachable_others)} of {1 + len(decision.others)} members"


def assign_phase(title: str, *steps: Step) -> Iterator[Step]:
    return (replace(step, phase=title) for step in steps)
