"""Backup before a replacement: taken within the procedure, or by the user."""

import time
from collections.abc import Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, punctuate
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_cli_command, format_download_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.storage.backup_inventory import (
    find_latest_current_backup,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.forced_backup import FORCED_BACKUP_NOTE
from etcdtui.procedures.backup.recent_backup import MAX_BACKUP_AGE_SECONDS, check_fresh_backup
from etcdtui.procedures.engine.conditions import evaluate_check
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    Goal,
    ManualCommand,
    ManualTask,
    Procedure,
    Step,
    StepContext,
)
from etcdtui.procedures.replace.decision import Replacement
from etcdtui.procedures.replace.sole_backup import (
    list_backup_risks,
    list_discarded_hosts,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_duration

BACKUP_PHASE = "Take a backup"
REMINDER_INTERVAL = 300.0  # seconds between reminders of a step that waits for the user
_BACKUP_STEP_KEYS = ("take", "verify", "bring", "prove", "manifest")  # and every "store …"
_REQUIRED_PROMPT = "Take a backup now? It is required, because the newest may be lost with the host."
_SKIP_ADVICE = "None could be taken when this was planned. If that is still so, skip this step."


def describe_reused_backup(view: ClusterView, *, allow_forced: bool = False) -> str:
    """Describe the recent backup that makes a new one unnecessary. Return "" if there is none."""
    newest = find_latest_current_backup(view, off_cluster=True, allow_forced=allow_forced)
    if newest is None or newest.taken_at is None or view.now - newest.taken_at > MAX_BACKUP_AGE_SECONDS:
        return ""
    clock_time = time.strftime("%H:%M", time.localtime(newest.taken_at))
    return f"using the one from {clock_time} ({format_duration(view.now - newest.taken_at)} old)"


def describe_endangered_backup(view: ClusterView, hosts: Sequence[str]) -> str:
    """Warn if only the replaced hosts have the newest backup. Return "" otherwise."""
    risk = next((risk for risk in list_backup_risks(view, *hosts) if risk.is_listed), None)
    if risk is None:
        return ""
    return Advice(
        f"A backup may be lost with the host: {risk.clause}. To keep it, download it:",
        punctuate(format_download_hint()),
    )


def may_continue_without_backup(view: ClusterView, refusal: NotAllowed) -> bool:
    """Return whether waiting for a backup may be useless, as after a restore.

    A lone member's rollout, and so its restore pod, may last until a second member has joined.
    """
    member_list = view.member_list
    is_alone = not isinstance(member_list, Unknown) and len(member_list.members) == 1
    return is_alone and refusal.code is Refusal.ROLLOUT_RUNNING and not describe_reused_backup(view)


def make_backup_steps(procedure_id: str, cluster: str, replacement: Replacement) -> tuple[Step, ...]:
    """Build the optional steps that take a backup, followed by the step that requires a fresh one.

    If no backup can be taken from here, only the last step is built.
    """
    if replacement.no_backup_reason:
        return (_make_no_backup_step(replacement.no_backup_reason),)
    decision = replacement.backup
    prompt = "Take a backup first? Without one, a failed replacement cannot be undone."
    optional_steps: tuple[Step, ...] = ()
    hosts = list_discarded_hosts(replacement.members)
    host_stays = decision is not None and decision.host not in hosts
    if decision:
        # A member that is already removed gets no later question that would warn of its host's backups.
        has_backup = _check_any_fresh_backup if decision.forced else check_fresh_backup
        optional_steps = make_optional_backup_steps(
            procedure_id, cluster, decision, prompt, has_backup=has_backup, replaced_hosts=hosts
        )
    return (
        *(
            replace(
                step,
                phase=BACKUP_PHASE,
                effects=Effect.WRITES_BACKUP if step.changes else Effect.NONE,
                # A slow link must not keep the cluster without a spare vote. The host keeps its copy.
                is_optional=step.is_optional or (step.key == "bring" and host_stays),
            )
            for step in optional_steps
        ),
        _make_fresh_backup_step(is_possible=decision is not None),
    )


def make_optional_backup_steps(
    procedure_id: str,
    cluster: str,
    decision: BackupDecision,
    prompt: str,
    *,
    has_backup: Check | None,
    replaced_hosts: Sequence[str] = (),
) -> tuple[Step, ...]:
    """Build the steps of a backup that the user may decline.

    ``prompt`` offers the backup, unless the check ``has_backup`` finds one. If one of ``replaced_hosts``
    requires a backup, it can be declined only if it is impossible or has been tried.
    """
    procedure = backup_plan.build(procedure_id, cluster, decision)
    selected = [
        step for step in procedure.steps if step.key in _BACKUP_STEP_KEYS or step.key.startswith("store ")
    ]
    return tuple(
        _make_offer_step(procedure, step, prompt, has_backup, replaced_hosts)
        if step.key == "take"
        else _skip_unless_backup_taken(step)
        for step in selected
    )


def _make_offer_step(
    backup: Procedure, step: Step, offer: str, has_backup: Check | None, replaced_hosts: Sequence[str]
) -> Step:
    """Turn the step into an offer to take a backup.

    If no backup is possible now, the prompt says so instead of blocking the procedure. If that changes
    while the question is open, it is asked again.
    """
    checks = (*(condition.check for condition in backup.list_conditions(step)), *step.prechecks)
    is_forced = backup.get_decision(BackupDecision).forced
    warnings = (("Warning", FORCED_BACKUP_NOTE),) if is_forced else ()

    def build_gate(context: StepContext) -> Gate:
        results = [evaluate_check(check, context) for check in checks]
        refusals = [result.reason for result in results if not result.allowed]
        step_prompt = step.make_gate(context).prompt if step.make_gate else ""
        preamble = " ".join(("A backup is not possible now:", *refusals)) if refusals else step_prompt
        view, history = context.view(), context.get_step_history(step.key)
        risks = list_backup_risks(view, *replaced_hosts)
        was_tried = history.announced or history.attempt > 1
        is_optional = bool(refusals) or was_tried or not any(risk.requires_backup for risk in risks)
        return Gate(
            GateKind.CONFIRM,
            prompt=f"{preamble} {offer if is_optional else _REQUIRED_PROMPT}".strip(),
            facts=(*(("Backup", risk.clause) for risk in risks), *warnings),
            optional=is_optional,
            action="Take it",
            accepts={"is_backup_possible": not refusals},
            as_fact="" if preamble else f"a new backup is {'forced' if is_forced else 'taken'}",
        )

    gate = Gate(GateKind.CONFIRM, prompt=offer, optional=True, action="Take it")
    return replace(step, prechecks=(), gate=gate, make_gate=build_gate, skip_if=has_backup, skippable=True)


def _skip_unless_backup_taken(step: Step) -> Step:
    """Return the step, changed so that it is skipped unless it has a backup to work on."""

    def check_no_backup_taken(context: StepContext) -> CheckResult:
        if any(context.get_fact("bring", name) is True for name in ("skipped", "declined")):
            return CheckResult(True, "the backup was not copied to this machine.")
        # A failed attempt also leaves output behind.
        refused = any(
            context.get_fact("take", name) is True for name in ("skipped", "declined", "not_needed")
        )
        has_run = context.get_step_history("take").succeeded or context.get_step_output("take")
        if has_run and not refused:
            return CheckResult(False, "A backup was taken.")
        return CheckResult(True, "no backup was taken.")

    return replace(step, skip_if=check_no_backup_taken, skippable=True)


def _make_fresh_backup_step(*, is_possible: bool) -> Step:
    explanation = "The next steps cannot be undone. They require a verified backup from the last hour."
    advice = "" if is_possible else _SKIP_ADVICE
    return Step(
        key="backup",
        title="Take a fresh backup",
        explanation=f"{explanation} {advice}".strip(),
        phase=BACKUP_PHASE,
        action=ManualTask((ManualCommand(format_cli_command("backup"), "this machine"),)),
        already_done=_check_any_fresh_backup,
        may_need_no_input=True,
        goal=Goal(_check_backup_taken(advice), REMINDER_INTERVAL, needs_pod=False),
    )


def _make_no_backup_step(reason: str) -> Step:
    title = "Continue without a fresh backup"
    prompt = "A backup may be impossible until a second member joins. Continue without one?"
    facts = (("Reason", reason), ("Risk", "Until then, recent writes exist only on the remaining member."))
    return Step(
        key="without backup",
        title=title,
        explanation="A rollout waits for the missing nodes, so waiting for it here might never end.",
        phase=title,
        gate=Gate(GateKind.CONFIRM, prompt=prompt, facts=facts, action="Continue without"),
        already_done=_check_any_fresh_backup,
        skippable=False,
    )


def _check_any_fresh_backup(context: StepContext) -> CheckResult:
    """A clean backup is offered first. During a rollout, a forced one may be all that can be taken."""
    return check_fresh_backup(context, allow_forced=True)


@deferred
def _check_backup_taken(context: StepContext, advice: str) -> CheckResult:
    result = _check_any_fresh_backup(context)
    return (
        result
        if result.allowed or not advice
        else replace(result, reason=f"No fresh backup was found. {advice}")
    )


def has_required_backup(context: StepContext) -> bool:
    """Return whether the step that requires a fresh backup has found one, and was not skipped."""
    return context.get_step_history("backup").succeeded


def has_backup_from_offer(context: StepContext) -> bool:
    """Return whether the optional steps have verified a new backup, or found a recent one."""
    return context.get_step_history("prove").succeeded or context.get_fact("take", "not_needed") is True
