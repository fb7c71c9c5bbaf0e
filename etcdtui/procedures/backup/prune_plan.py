"""The plan that removes old backups according to a cluster's retention rules, after a confirmation."""

from dataclasses import dataclass
from typing import ClassVar

from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.decision import Retention
from etcdtui.procedures.backup.prune_steps import BACKUPS_REMOVED, Pruner, require_clocks_in_sync
from etcdtui.procedures.backup.spare_copies import DEFAULT_HOST_RULE
from etcdtui.procedures.engine.procedure import Gate, LabelledLines, LocalWork, Procedure, Step
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import join_with_and

KIND = "prune"


@dataclass(frozen=True, slots=True)
class PruneDecision:
    rules: Retention | None


@dataclass(frozen=True, slots=True)
class PruneRequest:
    """A request to remove the backups that the retention rules do not keep."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan_prune(
            context.view, context.cluster.backup_locations, procedure_id=context.make_run_id(KIND)
        )


def plan_prune(view: ClusterView, locations: BackupLocations, *, procedure_id: str) -> Procedure:
    """Plan to remove old backups from the hosts, and from every other location that has a rule.

    Raises NotAllowed if the age of the backups is uncertain.
    """
    require_clocks_in_sync(view, locations)
    return build(procedure_id, view.name, PruneDecision(Retention.from_locations(locations)))


def build(procedure_id: str, cluster: str, decision: PruneDecision) -> Procedure:
    pruner = Pruner(decision.rules, optional=False)
    prune_step = Step(
        key="thin",
        title="Remove old backups",
        explanation="The last verified backup is always kept, as is every backup of another cluster.",
        action=LocalWork(pruner.remove_confirmed),
        gate=Gate(GateKind.CONFIRM, prompt="The backups to be removed are listed first."),
        make_gate=pruner.make_gate,
        cancel_note="Backups that were already removed cannot be recovered.",
        skippable=False,
        changes=(BACKUPS_REMOVED,),
    )
    return Procedure(
        kind=KIND,
        id=procedure_id,
        cluster=cluster,
        title=f"Remove old backups of {cluster}",
        decision=decision,
        steps=(prune_step,),
        conditions=(pruner.make_condition(prune_step.key),),
        summary=_summarise_rules(decision.rules) if decision.rules else (),
        action="List them",
        noun="removal",
    )


def _summarise_rules(rules: Retention) -> LabelledLines:
    """Return one summary line for each location that has a rule."""
    stores = {f"“{name}”": rule for name, rule in rules.stores.items()}
    rules_by_location = {"This machine": rules.here, "Hosts": rules.hosts, **stores}
    lines = tuple(
        (location, f"keep {_describe_rule(rule)}")
        for location, rule in rules_by_location.items()
        if not rule.is_empty
    )
    host_rule = DEFAULT_HOST_RULE.widen(rules.host_minimum)
    default = f"keep {_describe_rule(host_rule)}, and all that have no copy off the cluster"
    return (*lines, ("Hosts", default)) if rules.hosts.is_empty else lines


def _describe_rule(rule: RetentionRule) -> str:
    """List what a rule keeps, such as "the newest 3 and 4 weekly"."""
    parts: list[str] = []
    if rule.count:
        parts.append(f"the newest {rule.count}")
    if rule.days:
        parts.append(f"the last {rule.days:g} days")
    count_by_period = {"daily": rule.daily, "weekly": rule.weekly, "monthly": rule.monthly}
    parts += [f"{count} {period}" for period, count in count_by_period.items() if count]
    return join_with_and(parts)
