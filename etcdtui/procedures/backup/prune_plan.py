"""Plan for removing old backups by a cluster's retention rules, after a confirmation."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.retention import Rule, rule_of_words
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.prune_steps import REMOVED, Thinning, sure_of_the_time, written
from etcdtui.procedures.engine.procedure import Gate, Labelled, LocalWork, Procedure, Step
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import listed

KIND = "prune"


@dataclass(frozen=True, slots=True)
class PruneRequest:
    """Remove backups beyond the retention rules."""

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, context.cluster.backup_locations, procedure_id=context.new_id(KIND))


def plan(view: ClusterView, locations: BackupLocations, *, procedure_id: str) -> Procedure:
    """Remove old backups from all locations with a rule. Raises NotAllowed if there is no rule, if the
    cluster is read-only, or if the age of backups is uncertain."""
    if view.read_only:
        raise NotAllowed(
            f"{view.name} is opened read-only: no backup is removed.", "Open it without --read-only."
        )
    if all(rule.empty for rule in locations.rules):
        raise NotAllowed(
            f"{view.name} has no rule for which backups to keep, so none is removed.",
            "Set keep in clusters.toml, or give --keep.",
        )
    sure_of_the_time(view, locations)
    return _procedure(procedure_id, view.name, written(locations))


def rebuild(kind: str, procedure_id: str, cluster: str, parameters: Mapping[str, str]) -> Procedure:
    """Rebuild the procedure with the rules in its record. Raises ValueError."""
    if kind != KIND:
        raise ValueError(f"{kind!r} removes no backups")
    return _procedure(procedure_id, cluster, parameters.get("rules", ""))


def _procedure(procedure_id: str, cluster: str, rules: str) -> Procedure:
    thinning = Thinning(rules, optional=False)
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
        *(KIND, procedure_id, cluster, f"Remove old backups of {cluster}", {"rules": rules}, (thin,)),
        summary=_summary(rules),
        action="List them",
        noun="removal",
    )


def _summary(rules: str) -> Labelled:
    """The rule of each location, in words."""
    told = json.loads(rules) if rules else {}
    stores = {f"“{name}”": words for name, words in told.get("stores", {}).items()}
    kept = {"This machine": told.get("here"), "Hosts": told.get("hosts"), **stores}
    return tuple((place, f"keep {_kept(rule_of_words(words))}") for place, words in kept.items() if words)


def _kept(rule: Rule) -> str:
    parts = (
        f"the newest {rule.count}" if rule.count else "",
        f"all of {rule.days:g} days" if rule.days else "",
        *(f"{number} {name}" for name in ("daily", "weekly", "monthly") if (number := getattr(rule, name))),
    )
    return listed([part for part in parts if part])
