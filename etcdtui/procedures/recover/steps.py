"""The steps of a recovery. Object bodies are kept only in memory, so a resumed run reads the backup again."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path

from etcdtui.advice_text import Advice, ShellCommand, punctuate
from etcdtui.errors import Cancelled
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import LocalFileError, compute_sha256
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown
from etcdtui.openshift.objects.backup_objects import read_objects
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.procedure import (
    WARNING_FACT,
    Condition,
    Gate,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.recover import text
from etcdtui.procedures.recover.create import create_object
from etcdtui.procedures.recover.decision import (
    Disposition,
    RecoverDecision,
    RecoveryItem,
    RecoverySource,
    RecoveryStage,
)
from etcdtui.procedures.recover.final_steps import DEVIATIONS_FACT, make_final_steps
from etcdtui.procedures.recover.live_objects import LiveObjects, make_namespace_ref
from etcdtui.procedures.recover.object_bodies import ObjectBody, ObjectRef, is_being_deleted, make_object_ref
from etcdtui.procedures.recover.presence import CHECKED_DISPOSITIONS
from etcdtui.procedures.recover.result_text import format_counts
from etcdtui.procedures.states import GateKind
from etcdtui.runtime import Runtime
from etcdtui.text import format_large_count, format_number, sanitize

CRD_ESTABLISHED_TIMEOUT = 30.0  # seconds to wait for the API to serve a new CRD's kind
CRD_POLL_INTERVAL = 0.5  # seconds
SECONDS_PER_OBJECT = 0.05  # for the estimated duration of a step
MAX_NAMES_PER_STEP = 40  # in the explanation of a step

_STAGE_TITLES = {
    RecoveryStage.NAMESPACES: "Create namespaces and definitions",
    RecoveryStage.ACCESS: "Create accounts, roles and policies",
    RecoveryStage.SETTINGS: "Create secrets and settings",
    RecoveryStage.CLAIMS: "Create volume claims",
    RecoveryStage.WORKLOADS: "Create services and workloads",
    RecoveryStage.OTHERS: "Create the other objects",
}
_LABEL_BY_DISPOSITION = {
    Disposition.EXISTS: "already present",
    Disposition.HOLD_BACK: "held back",
    Disposition.UNRECOVERABLE: "refused",
}


def make_recovery_steps(decision: RecoverDecision) -> tuple[Step, ...]:
    bodies: dict[str, ObjectBody] = {}  # filled by the "read" step, used by the later ones
    items_to_create = decision.list_items(Disposition.CREATE)
    checked_items = [item for item in decision.items if item.disposition in CHECKED_DISPOSITIONS]
    source = decision.source
    gate = Gate(
        GateKind.PHRASE if decision.phrase else GateKind.CONFIRM,
        decision.phrase,
        text.format_question(decision),
        action="Recover",
    )
    items_by_stage: dict[RecoveryStage, list[RecoveryItem]] = {}
    for stage in RecoveryStage:
        stage_items = [item for item in items_to_create if item.stage is stage]
        if stage_items:
            items_by_stage[stage] = stage_items
    return (
        Step(
            "confirm",
            "Confirm the recovery",
            "Existing objects are not overwritten.",
            gate=gate,
            skippable=False,
        ),
        Step(
            "read",
            "Read the backup",
            "It must be the same file that the plan was made from.",
            LocalWork(_load_object_bodies(source, checked_items, bodies), transient=True),
            prechecks=(_precheck_snapshot(source),),
            skippable=False,
        ),
        *(
            Step(
                f"create {stage}",
                _STAGE_TITLES[stage],
                f"{text.format_first_names([str(item) for item in items], MAX_NAMES_PER_STEP)}.",
                LocalWork(_create_objects(items, bodies), outline=text.format_kind_counts(items)),
                cancel_note="Objects that were already created remain.",
                skippable=False,
                estimate=1 + SECONDS_PER_OBJECT * len(items),
                changes=(StepChange(f"objects are created: {text.format_kind_counts(items)}"),),
            )
            for stage, items in items_by_stage.items()
        ),
        *make_final_steps(decision, bodies),
    )


def make_recovery_conditions(decision: RecoverDecision, steps: Sequence[Step]) -> tuple[Condition, ...]:
    changing_keys = frozenset(step.key for step in steps if step.changes)
    return (
        Condition("same cluster", _check_same_cluster(decision.source), changing_keys | {"read"}),
        Condition("namespaces accept objects", _check_namespaces(decision.namespaces), changing_keys),
    )


def check_snapshot_unchanged(source: RecoverySource) -> CheckResult:
    try:
        if compute_sha256(Path(source.snapshot)) == source.sha256:
            return CheckResult(True, "The snapshot is unchanged.")
        problem = f"{source.snapshot} has changed since it was verified."
    except LocalFileError as error:
        problem = error.message
    advice = "Restore the original file, or make a new plan with another backup."
    return CheckResult(False, Advice(problem, advice), code=Refusal.FILE_CHANGED)


def check_namespaces_not_terminating(live: LiveObjects, names: Iterable[str]) -> CheckResult:
    for name in names:
        if is_being_deleted(live.find(make_namespace_ref(name))):
            return CheckResult(
                False,
                Advice(
                    f"The namespace {sanitize(name)} is still being deleted and accepts no new objects. "
                    "Try again when it is gone. To see what is blocking it, run:",
                    ShellCommand(f"oc describe namespace {sanitize(name)}"),
                ),
                code=Refusal.NAMESPACE_TERMINATING,
            )
    return CheckResult(True, "No namespace is being deleted.")


@deferred
def _precheck_snapshot(context: StepContext, source: RecoverySource) -> CheckResult:
    return check_snapshot_unchanged(source)


@precheck(Refusal.OTHER_CLUSTER)
def _check_same_cluster(context: StepContext, source: RecoverySource) -> CheckResult:
    view = context.view()
    version, message = view.platform.version, "This is the cluster that the plan was made for."
    if source.cluster_id and isinstance(version, Unknown):
        # A login that may only create objects can never read the cluster's ID.
        lacks_permission = version.problem is not None and version.problem.fault is Fault.PERMISSION
        if view.api_configured and not lacks_permission:
            message = "The API has not confirmed which cluster this is. Try again when it answers."
            return refuse_as_unknown(message, Refusal.NO_API)
        message = f"The API could not confirm which cluster this is ({version.explanation})."
    current_id = view.openshift.cluster_id
    if current_id and source.cluster_id and current_id != source.cluster_id:
        return CheckResult(
            False,
            f"The plan is for the cluster {source.cluster_id}, but this is {current_id}. Make a new plan.",
        )
    return CheckResult(True, message)


@deferred
def _check_namespaces(context: StepContext, names: Sequence[str]) -> CheckResult:
    return check_namespaces_not_terminating(LiveObjects(context.get_api_client()), names)


@deferred_work
def _load_object_bodies(
    context: StepContext,
    report: Reporter,
    source: RecoverySource,
    items: Sequence[RecoveryItem],
    bodies: dict[str, ObjectBody],
) -> CheckResult:
    """Read the items from the backup into ``bodies``. Fail if one of them cannot be read."""
    names = {parse_object_name(item.key) for item in items}
    stored_objects = read_objects(
        Path(source.snapshot), Path(source.resources), names.__contains__, report.cancelled.is_set
    )
    problems = {}
    for stored in stored_objects:
        if stored.body is None:
            problems[stored.key] = stored.problem
        else:
            bodies[stored.key] = stored.body
    for item in items:
        if item.key not in bodies:
            return CheckResult(False, f"{item} can no longer be read. {problems.get(item.key, '')}".strip())
    return CheckResult(True, f"Read {format_large_count(len(items), 'object')}.")


@deferred_work
def _create_objects(
    context: StepContext,
    report: Reporter,
    items: Sequence[RecoveryItem],
    bodies: Mapping[str, ObjectBody],
) -> CheckResult:
    """Create the items one by one, and record those that were not created as planned."""
    live_objects = LiveObjects(retry_while_unreachable(report, context.get_api_client))
    deviations: dict[str, tuple[str, str]] = {}
    refused = []
    counts = dict.fromkeys(("created", *_LABEL_BY_DISPOSITION.values()), 0)
    # The API needs a moment before it serves the CRDs that this run created.
    may_have_new_crds = context.get_fact(f"create {RecoveryStage.NAMESPACES}", "back")
    deadline = context.runtime.monotonic() + (CRD_ESTABLISHED_TIMEOUT if may_have_new_crds else 0)
    for number, item in enumerate(items, 1):
        ref = make_object_ref(bodies[item.key])
        _wait_until_served(context.runtime, report, live_objects, ref, deadline)
        claims = [bodies[key] for key in item.claims]
        create = partial(create_object, live_objects, item, bodies[item.key], required_claims=claims)
        result = retry_while_unreachable(report, partial(create, before_change=report.check_before_change))
        if result.refusal and ref.group_kind == "Namespace":  # nothing can be created in it
            return CheckResult(
                False,
                Advice(punctuate(f"{item}: {result.refusal}"), Refusal.ALL_REFUSED.step),
                code=Refusal.ALL_REFUSED,
            )
        label = "created"
        if result.deviation:
            deviations[item.key] = (result.deviation.reason.value, result.deviation.detail)
            label = _LABEL_BY_DISPOSITION[result.deviation.reason.disposition]
        if result.refusal:
            refused.append(f"{item}: {result.refusal}")
        counts[label] += 1
        report.log(f"{format_number(number)} of {format_number(len(items))}: {item} {label}")
    message = f"{format_counts(counts)}."
    present_count = counts["created"] + counts[_LABEL_BY_DISPOSITION[Disposition.EXISTS]]
    facts = {
        "back": present_count,
        "refused": refused,
        DEVIATIONS_FACT: deviations,
    }
    if present_count < len(items):
        return CheckResult(True, message, facts | {WARNING_FACT: message})
    return CheckResult(True, message, facts)


def _wait_until_served(
    runtime: Runtime, report: Reporter, live_objects: LiveObjects, ref: ObjectRef, deadline: float
) -> None:
    """Wait until the API serves the object's kind, or until the monotonic ``deadline``."""
    find_version = partial(live_objects.find_served_version, ref)
    while not retry_while_unreachable(report, find_version) and runtime.monotonic() < deadline:
        if report.cancelled.wait(CRD_POLL_INTERVAL):
            raise Cancelled("Stopped while waiting for a CRD.")
        live_objects.clear_discovery_cache()
