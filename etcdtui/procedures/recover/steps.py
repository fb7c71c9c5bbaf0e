"""The steps of a recovery. Object bodies are kept only in memory, so a resumed run reads the backup again."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path

from etcdtui.errors import Cancelled
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import LocalFileError, compute_sha256
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.openshift.objects.backup_objects import read_objects
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.procedure import (
    INCOMPLETE_FACT,
    NEXT_STEPS_FACT,
    WARNING_FACT,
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
    DispositionReason,
    RecoverDecision,
    RecoveryItem,
    RecoverySource,
    RecoveryStage,
)
from etcdtui.procedures.recover.dispositions import is_being_deleted
from etcdtui.procedures.recover.live_objects import LiveObjects, make_namespace_ref
from etcdtui.procedures.recover.object_bodies import ObjectBody, make_object_ref
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_count, format_number, sanitize

CRD_ESTABLISHED_TIMEOUT = 30.0  # seconds to wait for the API to serve a new CRD's kind
CRD_POLL_INTERVAL = 0.5  # seconds
SECONDS_PER_OBJECT = 0.05  # for the estimated duration of a step
MAX_REPORTED_REFUSALS = 5  # in the final report; the journal has all of them
MAX_NAMES_PER_STEP = 40  # in the explanation of a step

_STAGE_TITLES = {
    RecoveryStage.NAMESPACES: "Create namespaces and definitions",
    RecoveryStage.ACCESS: "Create accounts, roles and policies",
    RecoveryStage.SETTINGS: "Create secrets and settings",
    RecoveryStage.CLAIMS: "Create volume claims",
    RecoveryStage.WORKLOADS: "Create services and workloads",
    RecoveryStage.OTHERS: "Create the other objects",
}


def make_recovery_steps(decision: RecoverDecision) -> tuple[Step, ...]:
    bodies: dict[str, ObjectBody] = {}  # filled by the "read" step, used by the "create" steps
    items_to_create = decision.list_items(Disposition.CREATE)
    source = decision.source
    gate = Gate(
        GateKind.PHRASE if decision.phrase else GateKind.CONFIRM,
        decision.phrase,
        f"Create {text.describe_target(decision)} from the backup {source.stamp}? Any workloads will start.",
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
            "Existing objects are not changed.",
            gate=gate,
            skippable=False,
        ),
        Step(
            "read",
            "Read the backup",
            "It must be the same file that the plan was made from.",
            LocalWork(_load_object_bodies(source, items_to_create, bodies), transient=True),
            prechecks=(_check_same_cluster(source), _precheck_snapshot(source)),
            skippable=False,
        ),
        *(
            Step(
                f"create {stage}",
                _STAGE_TITLES[stage],
                f"{text.format_first_names([str(item) for item in items], MAX_NAMES_PER_STEP)}.",
                LocalWork(_create_objects(items, bodies)),
                prechecks=(_precheck_namespaces(decision.namespaces),),
                cancel_note="Objects that were already created remain.",
                skippable=False,
                estimate=1 + SECONDS_PER_OBJECT * len(items),
                changes=(StepChange(f"objects are created: {text.format_kind_counts(items)}"),),
            )
            for stage, items in items_by_stage.items()
        ),
        Step(
            "report",
            "Report the result",
            "Lists what was recovered and what was not.",
            prechecks=(_report_recovery(decision),),
        ),
    )


def check_snapshot_unchanged(source: RecoverySource) -> CheckResult:
    try:
        if compute_sha256(Path(source.snapshot)) == source.sha256:
            return CheckResult(True, "The snapshot is unchanged.")
        problem = f"{source.snapshot} has changed since it was verified."
    except LocalFileError as error:
        problem = error.message
    advice = "Restore the original file, or make a new plan with another backup."
    return CheckResult(False, f"{problem} {advice}", code=Refusal.FILE_CHANGED)


def check_namespaces_not_terminating(live: LiveObjects, names: Iterable[str]) -> CheckResult:
    for name in names:
        if is_being_deleted(live.find(make_namespace_ref(name))):
            return CheckResult(
                False,
                f"The namespace {sanitize(name)} is still being deleted and accepts no new objects. "
                "Try again when it is gone. "
                f"To see what is blocking it, run: oc describe namespace {sanitize(name)}",
                code=Refusal.NAMESPACE_TERMINATING,
            )
    return CheckResult(True, "No namespace is being deleted.")


@deferred
def _precheck_snapshot(context: StepContext, source: RecoverySource) -> CheckResult:
    return check_snapshot_unchanged(source)


@precheck(Refusal.OTHER_CLUSTER)
def _check_same_cluster(context: StepContext, source: RecoverySource) -> CheckResult:
    current_id = context.view().openshift.cluster_id
    if current_id and source.cluster_id and current_id != source.cluster_id:
        return CheckResult(
            False,
            f"The plan is for the cluster {source.cluster_id}, but this is {current_id}. Make a new plan.",
        )
    return CheckResult(True, "This is the cluster that the plan was made for.")


@deferred
def _precheck_namespaces(context: StepContext, names: Sequence[str]) -> CheckResult:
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
    return CheckResult(True, f"Read {format_count(len(items), 'object')}.")


@deferred_work
def _create_objects(
    context: StepContext, report: Reporter, items: Sequence[RecoveryItem], bodies: Mapping[str, ObjectBody]
) -> CheckResult:
    """Create the items one by one, and report how many were created, already present or refused."""
    live_objects = LiveObjects(retry_while_unreachable(report, context.get_api_client))
    refused, reassigned, existed_count = [], [], 0
    # The API needs a moment before it serves the CRDs that this run created.
    may_have_new_crds = context.get_fact(f"create {RecoveryStage.NAMESPACES}", "back")
    crd_timeout = CRD_ESTABLISHED_TIMEOUT if may_have_new_crds else 0
    deadline = time.monotonic() + crd_timeout
    for number, item in enumerate(items, 1):
        ref = make_object_ref(bodies[item.key])
        while (
            not retry_while_unreachable(report, partial(live_objects.is_kind_served, ref.version, ref.kind))
            and time.monotonic() < deadline
        ):
            if report.cancelled.wait(CRD_POLL_INTERVAL):
                raise Cancelled("Stopped while waiting for a CRD.")
            live_objects.clear_discovery_cache()
        result = retry_while_unreachable(
            report, partial(create_object, live_objects, item, bodies[item.key], report.check_before_change)
        )
        existed_count += result.existed
        if result.refusal and ref.group_kind == "Namespace":  # nothing can be created in it
            return CheckResult(False, f"{item}: {result.refusal}", code=Refusal.ALL_REFUSED)
        if result.refusal:
            refused.append(f"{item}: {result.refusal}")
        if result.reassigned:
            reassigned.append(f"{item} ({result.reassigned})")
        outcome = "was refused" if result.refusal else "is present"
        report.log(f"{number} of {len(items)}: {item} {outcome}")
    recovered_count = len(items) - len(refused)
    counts = {
        "created": recovered_count - existed_count,
        "already present": existed_count,
        "refused": len(refused),
    }
    message = ", ".join(f"{format_number(count)} {label}" for label, count in counts.items() if count)
    facts = {"back": recovered_count, "refused": refused, "renewed": reassigned}
    if refused:
        return CheckResult(True, f"{message}.", facts | {WARNING_FACT: f"{message}."})
    return CheckResult(True, f"{message}.", facts)


@precheck(Refusal.ALL_REFUSED)
def _report_recovery(context: StepContext, decision: RecoverDecision) -> CheckResult:
    """Summarise the results of all stages, with the next steps. Fail if every object was refused."""

    def collect_fact(fact: str) -> list[str]:
        return [line for stage in RecoveryStage for line in context.get_fact(f"create {stage}", fact) or ()]

    refused, reassigned = collect_fact("refused"), collect_fact("renewed")
    planned_count = len(decision.list_items(Disposition.CREATE))
    unrecoverable_count = len(decision.list_items(Disposition.UNRECOVERABLE))
    retry_advice = "Fix the cause, then run the recovery again. Existing objects are left alone."
    if len(refused) == planned_count:
        return CheckResult(False, f"Nothing was recovered. {refused[0]} {retry_advice}")
    lines = refused[:MAX_REPORTED_REFUSALS]
    if refused:
        journal_hint = ""
        if len(refused) > MAX_REPORTED_REFUSALS:
            journal_hint = f"{format_cli_command('journal ID')} lists all {len(refused)}. "
        lines.append(f"{journal_hint}{retry_advice}")
    if reassigned:
        lines.append(
            f"These have new addresses, as the old ones were in use: {text.format_first_names(reassigned)}."
        )
    empty_claim_count = sum(item.reason is DispositionReason.VOLUME_GONE for item in decision.items)
    counts = {
        "refused": len(refused),
        "unrecoverable": unrecoverable_count,
        "without data": empty_claim_count,
    }
    leftovers = ", ".join(f"{format_number(count)} {label}" for label, count in counts.items() if count)
    message = (
        f"Recovered {format_number(planned_count - len(refused))} of "
        f"{format_count(planned_count + unrecoverable_count, 'object')}"
    )
    facts = {INCOMPLETE_FACT: leftovers, NEXT_STEPS_FACT: [*lines, *text.list_follow_ups(decision)]}
    return CheckResult(True, f"{message}; {leftovers}." if leftovers else f"{message}.", facts)
