"""Phases of a restore: each is one line of the plan and groups several steps."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from etcdtui.procedures.engine.procedure import Step

CHECK_PHASE: Final = "Check hosts and scripts"
STOP_PHASE: Final = "Stop the control plane"
BRING_UP_PHASE: Final = "Bring up the API and the nodes"
REDEPLOY_PHASE: Final = "Redeploy until all members have joined"
VERIFY_PHASE: Final = "Verify the cluster"


def assign_phase(title: str, *steps: Step) -> Iterator[Step]:
    return (replace(step, phase=title) for step in steps)
