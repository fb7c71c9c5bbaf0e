"""The plan that removes old backups according to a cluster's retention rules, after a confirmation."""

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
    """A request to remove the backups that the retention rules do not keep."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, context.cluster.backup_locations, procedure_id=context.new_id(KIND))


def plan(view: ClusterView, locations: BackupLocations, *, procedure_id: str) -> Procedure:
    """Plan to remove old backups from every location that has a rule.

    Raises NotAllowed if there is no rule, or if the age of the backups is uncertain.
    """
    if all(rule.empty for rule in locations.rules):
        raise NotAllowed(
            f"{view.name} has no retention rule, so no backups are removed.",
            "Set keep in clusters.toml, or pass --keep.",
            code=Refusal.NOTHING_TO_DO,
        )
    sure_of_the_time(view, locations)
    return build(procedure_id, view.name, PruneDecision(Retention.of(locations)))


def build(procedure_id: str, cluster: str, decided: PruneDecision) -> Procedure:
    thinning = Thinning(decided.rules, optional=False)
    thin = Step(
        key="thin",
        title="Remove old backups",
        why="The last verified backup is always kept, as is every backup of another cluster.",
        action=LocalWork(thinning.work),
        gate=Gate(GateKind.CONFIRM, prompt="The backups to be removed are listed first."),
        ask=thinning.ask,
        cancel="Backups that were already removed cannot be recovered.",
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
    """Return one summary line for each location that has a rule."""
    stores = {f"“{name}”": rule for name, rule in rules.stores.items()}
    kept = {"This machine": rules.here, "Hosts": rules.hosts, **stores}
    return tuple((place, f"keep {_kept(rule)}") for place, rule in kept.items() if not rule.empty)


def _kept(rule: Rule) -> str:
    parts = (
        f"the newest {rule.count}" if rule.count else "",
        f"the last {rule.days:g} days" if rule.days else "",
        *(f"{number} {name}" for name in ("daily", "weekly", "monthly") if (number := getattr(rule, name))),
    )
    return listed([part for part in parts if part])
