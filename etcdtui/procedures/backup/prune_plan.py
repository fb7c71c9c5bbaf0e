"""Plan for removing old backups by a cluster's retention rules, after a confirmation."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.retention import Rule
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.decision import Retention
from etcdtui.procedures.backup.prune_steps import REMOVED, Thinning, sure_of_the_time
from etcdtui.procedures.engine.procedure import Gate, Labelled, LocalWork, Procedure, Step
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import listed

KIND = "prune"


@dataclass(frozen=True, slots=True)
class PruneDecision:
    rules: Retention | None


@dataclass(frozen=True, slots=True)
class PruneRequest:
    """Remove backups beyond the retention rules."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, context.cluster.backup_locations, procedure_id=context.new_id(KIND))


def plan(view: ClusterView, locations: BackupLocations, *, procedure_id: str) -> Procedure:
    """Remove old backups from all locations with a rule. Raises NotAllowed if there is no rule, or if the
    age of backups is uncertain."""
    if all(rule.empty for rule in locations.rules):
        raise NotAllowed(
            f"{view.name} has no rule for which backups to keep, so none is removed.",
            "Set keep in clusters.toml, or give --keep.",
            code=Refusal.NOTHING_TO_DO,
        )
    sure_of_the_time(view, locations)
    return build(procedure_id, view.name, PruneDecision(Retention.of(locations)))


def build(procedure_id: str, cluster: str, decided: PruneDecision) -> Procedure:
    thinning = Thinning(decided.rules, optional=False)
    thin = Step(
        key="thin",
        title="Remove old backups",
        why="The last verified backup always stays, as does every backup of another cluster.",
        action=LocalWork(thinning.work),
        gate=Gate(GateKind.CONFIRM, prompt="What the rules remove is listed first."),
        ask=thinning.ask,
        cancel="What is removed stays removed.",
        skippable=False,
        changes=(REMOVED,),
    )
    return Procedure(
        *(KIND, procedure_id, cluster, f"Remove old backups of {cluster}", decided, (thin,)),
        summary=_summary(decided.rules) if decided.rules else (),
        action="List them",
        noun="removal",
    )


def _summary(rules: Retention) -> Labelled:
    """The rule of each location, in words."""
    stores = {f"“{name}”": rule for name, rule in rules.stores.items()}
    kept = {"This machine": rules.here, "Hosts": rules.hosts, **stores}
    return tuple((place, f"keep {_kept(rule)}") for place, rule in kept.items() if not rule.empty)


def _kept(rule: Rule) -> str:
    parts = (
        f"the newest {rule.count}" if rule.count else "",
        f"all of {rule.days:g} days" if rule.days else "",
        *(f"{number} {name}" for name in ("daily", "weekly", "monthly") if (number := getattr(rule, name))),
    )
    return listed([part for part in parts if part])
