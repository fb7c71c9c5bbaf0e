"""Decides how the cluster continues from a survivor: with quorum-restore.sh, or from its database. No I/O."""

from dataclasses import dataclass

from etcdtui.model.cluster.storage.surviving_data import Survivor
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.restore.host_choice import RecoveryHostCandidate
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.survivor_choice import (
    assess_survivor_loss,
    choose_survivor,
    explain_snapshot_route,
)


@dataclass(frozen=True, slots=True)
class SurvivorRoute:
    """The survivor, its host, and what is lost. ``reasons`` explain the choice."""

    candidate: RecoveryHostCandidate
    survivor: Survivor
    uses_quorum_script: bool
    lost: str
    risks: tuple[AcceptableRisk, ...]
    reasons: tuple[str, ...]


def choose_survivor_route(survey: Survey, requested_host: str | None) -> SurvivorRoute:
    """Return the route on that host, by default on the one with the newest data. Raises NotAllowed."""
    candidate, reasons = choose_survivor(survey, requested_host)
    survivor, host = candidate.survivor, candidate.host.name
    assert survivor is not None
    why = explain_snapshot_route(candidate)
    lost, risks = assess_survivor_loss(survey, survivor)
    if why:
        reasons += (f"{host} {why}, so cluster-restore.sh restores its own database.",)
    return SurvivorRoute(candidate, survivor, not why, lost, (*risks, *candidate.risks), reasons)
