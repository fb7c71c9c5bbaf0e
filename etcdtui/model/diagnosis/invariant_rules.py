"""Rules for a member that responds, but breaks a guarantee of the cluster."""

from __future__ import annotations

from etcdtui.model.diagnosis.causes import Diagnosis
from etcdtui.model.diagnosis.evidence import Evidence


def diagnose_stalled_writes(evidence: Evidence) -> Diagnosis | None:
    return None


def diagnose_broken_invariant(evidence: Evidence) -> Diagnosis | None:
    return None
