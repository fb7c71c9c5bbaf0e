"""Phases of a restore: each is one line of the plan and groups several steps."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from etcdtui.procedures.engine.procedure import Step

CHECK: Final = "Check hosts and scripts"
STOP: Final = "Stop the control plane"
BRING_UP: Final = "Bring up the API and the nodes"
REDEPLOY: Final = "Redeploy until all members have joined"
VERIFY: Final = "Verify the cluster"


def in_phase(title: str, *steps: Step) -> Iterator[Step]:
    return (replace(step, phase=title) for step in steps)
