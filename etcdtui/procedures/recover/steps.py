"""The steps of a recovery. Object bodies are kept only in memory, so a resumed run reads the backup again."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path

from etcdtui.errors import Cancelled
from etcdtui.local_files import LocalFault, sha256_of
from etcdtui.model.backups.contents import key_name
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.hints import name_command
from etcdtui.openshift.objects.backup_objects import read_objects
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    LEFT,
    NEXT_STEPS,
    WARNING,
    Gate,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.recover import text
from etcdtui.procedures.recover.bodies import Body, refer_to
from etcdtui.procedures.recover.create import create_object
from etcdtui.procedures.recover.decision import Fate, Item, Reason, RecoverDecision, Source, Stage
from etcdtui.procedures.recover.fates import is_deleting
from etcdtui.procedures.recover.live_objects import LiveObjects, refer_to_namespace
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean, counted, grouped

ESTABLISHED = 30.0  # seconds to wait for the API to serve a new CRD's kind
PAUSE = 0.5  # seconds
EACH = 0.05  # for the estimated duration of a step
SHOWN = 5  # in the final report; the journal has all of them

_TITLES = {
    Stage.NAMESPACES: "Create namespaces and definitions",
    Stage.ACCESS: "Create accounts, roles and policies",
    Stage.SETTINGS: "Create secrets and settings",
    Stage.CLAIMS: "Create volume claims",
    Stage.WORKLOADS: "Create services and workloads",
    Stage.OTHERS: "Create the other objects",
}


def make_steps(decided: RecoverDecision) -> tuple[Step, ...]:
    bodies: dict[str, Body] = {}
    created, source = decided.list_items(Fate.CREATE), decided.source
    gate = Gate(
        GateKind.PHRASE if decided.phrase else GateKind.CONFIRM,
        decided.phrase,
        f"Create {text.name_target(decided)} from the backup {source.stamp}? Any workloads will start.",
        action="Recover",
    )
    stages = {stage: items for stage in Stage if (items := [one for one in created if one.stage is stage])}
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
            LocalWork(_read(source, created, bodies), transient=True),
            prechecks=(_same_cluster(source), _same_file(source)),
            skippable=False,
        ),
        *(
            Step(
                f"create {stage}",
                _TITLES[stage],
                f"{text.name_some([str(item) for item in items], 40)}.",
                LocalWork(_create(items, bodies)),
                prechecks=(_not_terminating(decided.namespaces),),
                cancel="Objects that were already created remain.",
                skippable=False,
                estimate=1 + EACH * len(items),
                changes=(Change(f"objects are created: {text.count_kinds(items)}"),),
            )
            for stage, items in stages.items()
        ),
        Step(
            "report",
            "Report the result",
            "Lists what was recovered and what was not.",
            prechecks=(_report(decided),),
        ),
    )


def check_file(source: Source) -> CheckResult:
    try:
        if sha256_of(Path(source.snapshot)) == source.sha256:
            return CheckResult(True, "The snapshot is unchanged.")
        trouble = f"{source.snapshot} has changed since it was verified."
    except LocalFault as error:
        trouble = error.message
    way = "Restore the original file, or make a new plan with another backup."
    return CheckResult(False, f"{trouble} {way}", code=Refusal.FILE_CHANGED)


def check_namespaces(live: LiveObjects, names: Iterable[str]) -> CheckResult:
    for name in names:
        if is_deleting(live.find(refer_to_namespace(name))):
            return CheckResult(
                False,
                f"The namespace {clean(name)} is still being deleted and accepts no new objects. Try again "
                f"when it is gone. To see what is blocking it, run: oc describe namespace {clean(name)}",
                code=Refusal.NAMESPACE_TERMINATING,
            )
    return CheckResult(True, "No namespace is being deleted.")


@deferred
def _same_file(world: StepContext, source: Source) -> CheckResult:
    return check_file(source)


@precheck(Refusal.OTHER_CLUSTER)
def _same_cluster(world: StepContext, source: Source) -> CheckResult:
    now = world.view().openshift.cluster_id
    if now and source.cluster_id and now != source.cluster_id:
        return CheckResult(
            False, f"The plan is for the cluster {source.cluster_id}, but this is {now}. Make a new plan."
        )
    return CheckResult(True, "This is the cluster that the plan was made for.")


@deferred
def _not_terminating(world: StepContext, names: Sequence[str]) -> CheckResult:
    return check_namespaces(LiveObjects(world.objects()), names)


@deferred_work
def _read(
    world: StepContext, report: Reporter, source: Source, items: Sequence[Item], bodies: dict[str, Body]
) -> CheckResult:
    names = {key_name(item.key) for item in items}
    found = read_objects(
        Path(source.snapshot), Path(source.resources), names.__contains__, report.cancelled.is_set
    )
    problems = {}
    for one in found:
        if one.body is None:
            problems[one.key] = one.problem
        else:
            bodies[one.key] = one.body
    for item in items:
        if item.key not in bodies:
            return CheckResult(False, f"{item} can no longer be read. {problems.get(item.key, '')}".strip())
    return CheckResult(True, f"Read {counted(len(items), 'object')}.")


@deferred_work
def _create(
    world: StepContext, report: Reporter, items: Sequence[Item], bodies: Mapping[str, Body]
) -> CheckResult:
    live = LiveObjects(patiently(report, world.objects))
    refused, renewed, existed = [], [], 0
    # The API needs a moment before it serves the CRDs that this run created.
    end = time.monotonic() + (ESTABLISHED if world.fact(f"create {Stage.NAMESPACES}", "back") else 0)
    for number, item in enumerate(items, 1):
        ref = refer_to(bodies[item.key])
        while not patiently(report, partial(live.serves, ref.version, ref.kind)) and time.monotonic() < end:
            if report.cancelled.wait(PAUSE):
                raise Cancelled("Stopped while waiting for a CRD.")
            live.forget_kinds()
        outcome = patiently(
            report, partial(create_object, live, item, bodies[item.key], report.before_change)
        )
        existed += outcome.existed
        if outcome.refusal and ref.group_kind == "Namespace":  # nothing can be created in it
            return CheckResult(False, f"{item}: {outcome.refusal}", code=Refusal.ALL_REFUSED)
        if outcome.refusal:
            refused.append(f"{item}: {outcome.refusal}")
        if outcome.renewed:
            renewed.append(f"{item} ({outcome.renewed})")
        report.say(f"{number} of {len(items)}: {item} {'was refused' if outcome.refusal else 'is present'}")
    back = len(items) - len(refused)
    counts = {"created": back - existed, "already present": existed, "refused": len(refused)}
    sentence = ", ".join(f"{grouped(count)} {word}" for word, count in counts.items() if count)
    facts = {"back": back, "refused": refused, "renewed": renewed}
    return CheckResult(True, f"{sentence}.", (facts | {WARNING: f"{sentence}."}) if refused else facts)


@precheck(Refusal.ALL_REFUSED)
def _report(world: StepContext, decided: RecoverDecision) -> CheckResult:
    def collect(fact: str) -> list[str]:
        return [line for stage in Stage for line in world.fact(f"create {stage}", fact) or ()]

    refused, renewed = collect("refused"), collect("renewed")
    planned, lost = len(decided.list_items(Fate.CREATE)), len(decided.list_items(Fate.LOST))
    again = "Fix the cause, then run the recovery again. Existing objects are left alone."
    if len(refused) == planned:
        return CheckResult(False, f"Nothing was recovered. {refused[0]} {again}")
    lines = refused[:SHOWN]
    if refused:
        more = f"{name_command('journal ID')} lists all {len(refused)}. " if refused[SHOWN:] else ""
        lines.append(f"{more}{again}")
    if renewed:
        lines.append(f"These have new addresses, as the old ones were in use: {text.name_some(renewed)}.")
    empty = sum(item.reason is Reason.VOLUME_GONE for item in decided.items)
    counts = {"refused": len(refused), "unrecoverable": lost, "without data": empty}
    left = ", ".join(f"{grouped(count)} {word}" for word, count in counts.items() if count)
    sentence = f"Recovered {grouped(planned - len(refused))} of {counted(planned + lost, 'object')}"
    facts = {LEFT: left, NEXT_STEPS: [*lines, *text.list_losses(decided)]}
    return CheckResult(True, f"{sentence}; {left}." if left else f"{sentence}.", facts)
