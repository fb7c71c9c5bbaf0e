"""Plans a defragmentation, which returns the free pages in the members' databases to the file system.

The run waits up to 90 s for a member that restarts. It stops if the API stays silent, because a rollout could
go unnoticed. Without SSH, etcdctl runs in etcd's pod, and debug pods only take the lock.
"""

from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import CheckRefused, EtcdTuiError, NotAllowed, NotFound, NothingToDo
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.planning.defragmentation import (
    MIN_GAIN_BYTES,
    NOSPACE,
    check_defragmentation,
    describe_known_defects,
    get_database_size,
    order_for_defragmentation,
)
from etcdtui.model.planning.risks import (
    AcceptableRisk,
    list_risks,
    make_version_defect_risk,
)
from etcdtui.model.sources.failures import ACCESS_FAULTS
from etcdtui.openshift.operators import DISABLE_DEFRAG_PATH
from etcdtui.procedures.accept_steps import make_accept_risk_step, summarise_risks
from etcdtui.procedures.backup.recent_backup import check_fresh_backup, make_backup_conditions
from etcdtui.procedures.engine.conditions import select_steps
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Condition,
    Gate,
    LabelledLines,
    Procedure,
    Step,
    StepContext,
)
from etcdtui.procedures.obstacle_checks import (
    Intent,
    add_probes,
    check_no_new_risk,
    name_missing_probes,
)
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.repair import defragment_steps
from etcdtui.procedures.repair.defragment_steps import DefragmentTarget
from etcdtui.procedures.repair.refusals import refuse_if_externally_managed
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_count, format_size, join_with_and

KIND = "defragment"
_INTENT = Intent(Action.DEFRAGMENT)


@dataclass(frozen=True, slots=True)
class DefragmentDecision:
    turns: tuple[DefragmentTarget, ...]
    accept: tuple[AcceptableRisk, ...] = ()
    has_api: bool = False  # the API answered during planning, so the user expects rollouts to be noticed
    unread_parts: tuple[str, ...] = ()  # of the API, which had failed by then, and which the plan named


@dataclass(frozen=True, slots=True)
class DefragmentRequest:
    """A request to defragment the members that would free enough space, one at a time."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        procedure = plan_defragmentation(
            add_probes(context).view, context.cluster, procedure_id=context.make_run_id(KIND)
        )
        return add_debug_pod_steps(procedure, context.view)


def plan_defragmentation(view: ClusterView, cluster: ClusterAccess, *, procedure_id: str) -> Procedure:
    """Plan to defragment every member that would free enough space, the leader last.

    Queries the API, which may take a few seconds. Raises NotAllowed if no member would benefit, or if
    defragmenting could lose data or quorum.
    """
    refuse_if_externally_managed(view, "defragmenting is not allowed")
    health = assess_cluster(view).health
    databases = {
        member_health: database
        for member_health in order_for_defragmentation(health)
        if (database := get_database_size(member_health)) is not None
    }
    if not databases:
        for problem in (host.link.problem for host in view.hosts):
            if problem is not None and problem.fault in ACCESS_FAULTS:
                raise NotAllowed(
                    f"No member can be defragmented: {problem.message}", problem.hint, code=Refusal.NO_HOST
                )
        raise NotAllowed(
            "No member is reporting its database size.",
            advise_on_connection(view, "See its findings."),
            code=Refusal.STALE_DATA,
        )
    for member_health in databases:
        if member_health.has_only_nospace_alarm:
            raise NotAllowed(
                f"Defragmenting alone does not clear the {NOSPACE} alarm.",
                get_hint_style().advise_repair("clear the alarm", False, member_health.member.label),
                code=Refusal.ALARM,
            )
    sizes = ", ".join(
        f"{member_health.member.label} {database.description}"
        for member_health, database in databases.items()
    )
    worthwhile_members = [
        member_health for member_health, database in databases.items() if database.is_worth_defragmenting
    ]
    if not worthwhile_members:
        raise NothingToDo(
            f"No member would free enough space: {sizes}.",
            f"At least {format_size(MIN_GAIN_BYTES)} must be reclaimable.",
        )
    for member_health in worthwhile_members:
        verdict = check_defragmentation(view, member_health.member.id)
        if not verdict.allowed:
            raise CheckRefused(verdict)
    if blocker := find_blocker(Intent(Action.START_DEFRAGMENTATION).list_obstacles(view)):
        raise NotAllowed(
            f"The defragmentation can wait, and {blocker.reason}.", blocker.hint, code=blocker.code
        )
    obstacles = _INTENT.list_obstacles(view)
    risks = list_risks(obstacles)
    defect = " ".join(describe_known_defects(health, view.hints))
    if defect:  # this etcd version may lose data, so a fresh backup is required
        backup_check = check_fresh_backup(cluster)
        if not backup_check.allowed:
            raise NotAllowed(defect, backup_check.reason, code=backup_check.code)
        risks += (make_version_defect_risk(view.name, defect),)
    try:
        targets = defragment_steps.list_defragment_targets(
            view, cluster, [member_health.member.id for member_health in worthwhile_members]
        )
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"No member can be defragmented: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc
    reasons = (
        f"Databases: {sizes}.",
        *_describe_automatic_defragmentation(view, cluster),
    )
    failed_parts = tuple(part.value for part, gap in view.platform.iter_unknown_parts() if not gap.is_late)
    decision = DefragmentDecision(targets, risks, view.api_gap is None, failed_parts)
    procedure = build(procedure_id, view.name, decision, reasons)
    return name_missing_probes(procedure, obstacles)


def _describe_automatic_defragmentation(view: ClusterView, cluster: ClusterAccess) -> tuple[str, ...]:
    """Return a note on the etcd operator's automatic defragmentation, if the operator has that feature."""
    if not view.last_platform.is_auto_defrag_seen:
        return ()
    try:
        cluster.get_api_client().get(DISABLE_DEFRAG_PATH)
    except NotFound:
        return (
            "The etcd operator defragments automatically once about half of a database is free. Waiting "
            "costs only disk space.",
        )
    except EtcdTuiError:
        return ()
    return ("The ConfigMap etcd-disable-defrag turns off the etcd operator's automatic defragmentation.",)


def summarise_reclaimable_space(targets: tuple[DefragmentTarget, ...]) -> LabelledLines:
    """Return a row for each member, with the space that it is expected to free."""
    return tuple(
        (target.name, f"{format_size(target.database.gain)} of {format_size(target.file)}")
        for target in targets
    )


def _make_accept_risk_step(risk: AcceptableRisk) -> Step:
    """Return the step that accepts the risk. Accepting a defect of etcd also requires a fresh backup."""
    step = make_accept_risk_step(risk)
    return replace(step, prechecks=(check_fresh_backup,)) if risk.key == Refusal.VERSION_DEFECT else step


def build(
    procedure_id: str, cluster: str, decision: DefragmentDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    targets = decision.turns
    names = [target.name for target in targets]
    check_step = Step(
        key="check",
        title="Check that members can be defragmented",
        explanation="Each member in turn stops responding for a moment, so all others must be healthy.",
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Defragment {format_count(len(targets), 'member')}, one after another?",
            facts=(*summarise_reclaimable_space(targets), ("Order", join_with_and(names))),
            action="Defragment",
        ),
        skippable=False,
    )
    steps = (
        *map(_make_accept_risk_step, decision.accept),
        check_step,
        *defragment_steps.make_defragment_steps(targets),
        defragment_steps.make_final_check_step(targets),
    )
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Defragment {join_with_and(names)} in {cluster}",
        decision,
        steps,
        reasons,
        summary=(*summarise_reclaimable_space(targets), *summarise_risks(decision.accept)),
        outage=defragment_steps.estimate_outage(targets),
        describe_changes=lambda _, history: defragment_steps.describe_progress(targets, history),
        conditions=_make_conditions(decision, steps),
        noun="defragmentation",
    )


def _make_conditions(decision: DefragmentDecision, steps: tuple[Step, ...]) -> tuple[Condition, ...]:
    conditions: tuple[Condition, ...] = ()
    if any(risk.key == Refusal.VERSION_DEFECT for risk in decision.accept):
        keys = frozenset(target.key for target in decision.turns)
        conditions = make_backup_conditions(keys)
    return (
        *conditions,
        *defragment_steps.make_member_conditions(decision.turns, steps, "check"),
        Condition("no new risk", _check_undisturbed(decision), select_steps(steps, first="check")),
    )


@deferred
def _check_undisturbed(context: StepContext, decision: DefragmentDecision) -> CheckResult:
    unread_parts = {part for part, _ in context.view().platform.iter_unknown_parts()}
    is_expected = bool(unread_parts) and unread_parts.issubset(decision.unread_parts)
    expects_api = decision.has_api and not is_expected
    result = check_no_new_risk(_INTENT, decision.accept, expects_api=expects_api)(context)
    if result.code is not Refusal.NO_API:
        return result
    return replace(
        result, reason=Advice(result.reason, "A plan that is made without the API does without this check.")
    )
