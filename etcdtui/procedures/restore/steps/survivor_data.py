"""The steps that restore a surviving member's own database with cluster-restore.sh.

The database is copied on its host before anything is stopped. That copy is verified, here or there, and
becomes the snapshot where it is. Only if the member applies more until it stops is that done again.

A download stays as a backup, but has no checksum of its values.
"""

from dataclasses import asdict, replace
from typing import Final

from etcdtui.advice_text import Advice
from etcdtui.errors import NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import choose_wording, format_cli_command, format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.verification import SnapshotFacts
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import (
    WARNING_FACT,
    Gate,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    pass_with_warnings,
)
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import (
    COLLECTED_BACKUP_FACT,
    describe_checked_data,
    fetch_delivered_files,
    get_backup,
    locate_local_backup,
)
from etcdtui.procedures.restore.decision import ChosenBackup, OldFile, RestoreDecision
from etcdtui.procedures.restore.questions import LossQuestion
from etcdtui.procedures.restore.revision_bump import build_restore_command
from etcdtui.procedures.restore.script_output import advise_new_plan
from etcdtui.procedures.restore.steps import database_copies
from etcdtui.procedures.restore.steps.checks.encryption_keys import MissingKeys
from etcdtui.procedures.restore.steps.checks.larger_loss import describe_accepted_loss
from etcdtui.procedures.restore.steps.run_script import (
    make_deliver_step,
    make_restore_script_steps,
)
from etcdtui.procedures.restore.steps.save_resources import save_resources
from etcdtui.procedures.restore.surveying.databases import get_database_path, read_database
from etcdtui.procedures.restore.surveying.host_state import make_host_identity_check
from etcdtui.procedures.restore.transfers import estimate_verification_seconds
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.text import format_number

# Revision, consistent index and members. A digest would not do, because etcd writes at every start and stop.
POSITION_FACT: Final = "position"


def make_verify_survivor_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps before the stop."""
    host = decision.recovery.host
    verb = "Verify"
    explanation = "A copy of its database is downloaded. Nothing is stopped unless every page is intact."
    if decision.verifies_on_host:
        verb = "Check"
        explanation = "The structure of a copy of its database is checked there, but not its entries."
    verify_step = Step(
        key=step_keys.VERIFY,
        title=f"{verb} the data of {host}",
        explanation=explanation,
        action=LocalWork(_verify_current_data(decision)),
        host=host,
        prechecks=(make_host_identity_check(decision.recovery),),
        local_until=step_keys.DELIVER,
        skippable=False,
        estimate=estimate_verification_seconds(decision),
        changes=(),
    )
    return verify_step, make_deliver_step(decision)


def make_survivor_script_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps that run once etcd has been stopped."""
    verify_step = Step(
        key=step_keys.VERIFY_STOPPED,
        title=f"{'Check' if decision.verifies_on_host else 'Verify'} the stopped member's data",
        explanation="If it has new writes since the first copy, that check is repeated.",
        action=LocalWork(_verify_stopped_data(decision)),
        host=decision.recovery.host,
        prechecks=(make_host_identity_check(decision.recovery),),
        skippable=False,
        polls=PollScope.MEMBERS,
        estimate=2.0,
        changes=(),
    )
    after_copy = [] if decision.moved_database else [verify_step]
    return make_restore_script_steps(decision, make_survivor_question(decision), *after_copy)


def make_survivor_question(decision: RestoreDecision) -> LossQuestion:
    gate = _make_gate(decision, decision.lost, f"revision {format_number(decision.planned_revision)}")
    return LossQuestion(gate, _make_current_gate(decision))


def _make_gate(decision: RestoreDecision, lost: str, data: str, warning: str = "") -> Gate:
    question = f"Continue {decision.cluster} with only the data on {decision.recovery.host}?"
    return Gate(
        GateKind.PHRASE,
        decision.phrase,
        f"{warning} {question} Lost: {lost.rstrip('.')}.".lstrip(),
        facts=(
            ("Data", data),
            ("Undo", f"{format_key(WriteKey.UNDO_RESTORE)}, as long as the copied data is kept"),
        ),
        command=format_typed_command(build_restore_command(decision)),
        action="Restore",
    )


@deferred
def _make_current_gate(context: StepContext, decision: RestoreDecision) -> Gate:
    data = describe_checked_data(decision, context)
    warning = context.get_fact(step_keys.VERIFY, WARNING_FACT) or ""
    return _make_gate(decision, describe_accepted_loss(decision, context), data, warning)


@deferred_work
def _verify_current_data(context: StepContext, report: Reporter, decision: RestoreDecision) -> CheckResult:
    host = decision.recovery.host
    other_member = format_cli_command("restore --dry-run --quorum --host NAME")
    advice = (
        "Nothing was stopped. Try again, or abandon this run. Then choose another member or a backup: "
        f"{choose_wording('press R, then o or b', other_member)}."
    )
    try:
        path = decision.moved_database or database_copies.copy_member_database(context, report, decision)
        snapshot, facts = database_copies.collect_snapshot(
            context, report, decision, OldFile(host, path), "current"
        )
    except (NotFound, DamagedDatabase) as error:
        return CheckResult(False, Advice(f"The data of {host} cannot be used. {error.message}", advice))
    packing = save_resources(decision)(context, report)
    try:
        archive, keys_note = database_copies.collect_archive(
            context,
            report,
            decision,
            (OldFile(host, path), facts),
            OldFile(host, decision.saved_resources),
            "current",
        )
    except MissingKeys as error:
        message = Advice(f"The old data on {host} cannot be used. {error.message}", advice)
        return CheckResult(False, message, code=Refusal.BAD_BACKUP)
    except (NotFound, DamagedDatabase) as error:
        problem = packing.facts.get(WARNING_FACT) or error.message
        return CheckResult(
            False, Advice(f"The restore needs the static pods' files of {host}. {problem}", advice)
        )
    backup = database_copies.describe_collected_backup(decision.backup, facts, snapshot, archive)
    note = database_copies.describe_verification(context, decision, OldFile(host, path), facts.revision)
    note = f"{note} {keys_note}".rstrip()
    result = _report_snapshot(backup, note, facts, decision.planned_revision, advice)
    return replace(result, facts={**result.facts, POSITION_FACT: _read_position(context, host, path)})


def _read_position(context: StepContext, host: str, path: str) -> list[int | None] | None:
    position = read_database(context, host, path).position
    return [position.revision, position.index, *sorted(position.members)] if position else None


@deferred_work
def _verify_stopped_data(context: StepContext, report: Reporter, decision: RestoreDecision) -> CheckResult:
    recovery, first = decision.recovery, get_backup(decision, context)
    path = get_database_path(decision.copied_data)
    position = _read_position(context, recovery.host, path)
    if position and position == context.get_fact(step_keys.VERIFY, POSITION_FACT):
        return CheckResult(True, f"The data of {recovery.host} has not changed since it was checked.")
    if not decision.verifies_on_host:
        fetch_delivered_files(decision, context, report, [first.resources])
    database = OldFile(recovery.host, path)
    try:
        snapshot, facts = database_copies.collect_snapshot(context, report, decision, database, "stopped")
    except (NotFound, DamagedDatabase) as error:
        return CheckResult(
            False,
            Advice(
                f"The data of {recovery.host} cannot be used since it was stopped. {error.message} Its "
                f"first copy passed the same check, at revision {format_number(first.revision)}.",
                _advise_first_copy(context, decision),
            ),
        )
    backup = database_copies.describe_collected_backup(decision.backup, facts, snapshot, first.resources)
    note = database_copies.describe_verification(context, decision, database, facts.revision)
    result = _report_snapshot(backup, note, facts, first.revision, advise_new_plan())
    if not result.allowed:
        return result
    report.check_before_change()
    outcome = database_copies.make_snapshot_on_host(context, decision, path, backup.snapshot)
    if not outcome.ok:
        message = f"The snapshot could not be made on {recovery.host}: {outcome.reason}."
        return CheckResult(False, f"{message} Fix that, then try again.")
    return result


def _advise_first_copy(context: StepContext, decision: RestoreDecision) -> str:
    directory = locate_local_backup(decision, context)
    download = ""
    if not (directory / decision.backup.snapshot.name).exists():
        download = f"copy {decision.restore_directory} from that host to {directory}, "
    command = format_cli_command("restore --dry-run --backup", str(directory))
    return Advice(f"To restore that, abandon this run, {download}then run:", command)


def _report_snapshot(
    backup: ChosenBackup, note: str, facts: SnapshotFacts, expected_revision: int, advice: str
) -> CheckResult:
    """Record the snapshot as the one to restore, unless it lacks writes that the member had before."""
    host, revision = backup.host, format_number(facts.revision)
    if facts.revision < expected_revision:
        return CheckResult(
            False,
            Advice(
                f"The database of {host} is at revision {revision}, but its data was at "
                f"{format_number(expected_revision)}.",
                advice,
            ),
        )
    result = pass_with_warnings(
        f"The data of {host} {note}",
        *database_copies.list_alarm_warnings(facts),
    )
    return replace(result, facts={**result.facts, COLLECTED_BACKUP_FACT: asdict(backup)})
