"""The steps on the recovery host: verify and copy the backup, copy the current data, run the script.

Current data that cannot be read is renamed instead of copied. Such a host is the last choice for a restore.
"""

from collections.abc import Iterable, Sequence

from etcdtui.errors import CommandFailed, NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, UnreadableDatabase
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.time_taken import compute_backup_age
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.backup.copy_to_host import copy_to_host
from etcdtui.procedures.engine.changes import ChangesFromHistory, StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    GateFactory,
    Goal,
    HostJob,
    LocalWork,
    ProgressFiles,
    Reporter,
    Step,
    StepContext,
    keep_ages_current,
)
from etcdtui.procedures.host_query import describe_unreadable_host
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import (
    HOST_PATHS_FACT,
    add_verified_facts,
    describe_checked_data,
    get_backup,
    locate_local_backup,
)
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.questions import LossQuestion
from etcdtui.procedures.restore.revision_bump import build_restore_command
from etcdtui.procedures.restore.script_output import advise_new_plan, parse_script_progress
from etcdtui.procedures.restore.script_progress import make_script_watcher
from etcdtui.procedures.restore.steps.checks.stale_watches import describe_current_loss, describe_loss
from etcdtui.procedures.restore.steps.checks.verify_backup import make_verify_backup_steps
from etcdtui.procedures.restore.steps.collect_old_data import make_collect_old_data_step
from etcdtui.procedures.restore.steps.database_copies import HOST_COPY_TIMEOUT, make_snapshot_on_host
from etcdtui.procedures.restore.steps.failed_script import (
    check_restored_etcd_started,
    make_failure_diagnoser,
    report_state_after_cancel,
)
from etcdtui.procedures.restore.steps.moved_files import make_data_move_change
from etcdtui.procedures.restore.steps.pod_label import check_pod_label
from etcdtui.procedures.restore.steps.raise_revision import (
    RAISED_DIGEST_FACT,
    check_revision_raised,
    make_raise_revision_step,
)
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer
from etcdtui.procedures.restore.steps.script_changes import (
    COPY_BYTES_PER_SECOND,
    describe_script_cancellation,
    estimate_script_seconds,
    list_script_changes,
    make_script_change_reporter,
)
from etcdtui.procedures.restore.surveying.host_state import (
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.procedures.restore.transfers import estimate_delivery_seconds, estimate_verification_seconds
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.remote.etcd_data import read_database_position
from etcdtui.remote.host_download import compute_digest_on_host
from etcdtui.shell import load_script
from etcdtui.text import format_duration, format_number, format_size, join_with_and, sanitize

HOST_COMMAND_TIMEOUT = 60.0  # seconds

_COPY_FILE_SCRIPT = load_script("restore/copy")
_LIST_DIRECTORY_SCRIPT = '[ ! -e "$1" ] || ls -A -- "$1"'

_SAFETY_COPY_SCRIPT = load_script("restore/safety_copy")


def make_copy_to_host_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps that verify the backup and copy it to the host, before anything is stopped."""
    estimate = estimate_verification_seconds(decision)
    if decision.old_data:
        return make_collect_old_data_step(decision, decision.old_data, estimate), make_deliver_step(decision)
    return (*make_verify_backup_steps(decision, estimate), make_deliver_step(decision))


def make_deliver_step(decision: RestoreDecision) -> Step:
    host, noun = decision.recovery.host, decision.source_noun
    return Step(
        key=step_keys.DELIVER,
        title=f"Write the {noun} on {host}" if decision.source.is_survivor else f"Copy the {noun} to {host}",
        explanation="The script restores from a directory that holds only these two files.",
        action=LocalWork(_copy_backup_to_recovery_host(decision)),
        host=host,
        prechecks=(make_host_identity_check(decision.recovery),),
        cancel_note=f"What was copied stays in {decision.restore_directory} on {host}.",
        skippable=False,
        estimate=estimate_delivery_seconds(decision),
        changes=(StepChange(f"the two files of the {noun} are in {decision.restore_directory}", host=host),),
    )


def make_safety_copy_step(decision: RestoreTargets) -> Step:
    """Return the step that copies the data of the recovery host, once its etcd has stopped."""
    recovery, host = decision.recovery, decision.recovery.host
    data_directory = recovery.layout.resolve(recovery.layout.data)
    safety_copy_path, new_name = decision.safety_copy, decision.unreadable_data
    args = (
        "sh",
        "-c",
        _SAFETY_COPY_SCRIPT,
        "etcdtui-copy-or-rename" if new_name else "etcdtui-safety-copy",
        data_directory,
        safety_copy_path,
        decision.moved_data,
        decision.file_left_in_data_dir,
        *filter(None, [new_name]),
    )
    rename = make_data_move_change(recovery, new_name, "etcd's data, if it cannot be copied")
    return Step(
        key=step_keys.SAFETY_COPY,
        title=f"Copy the data of {host}",
        explanation="If the restore fails, this copy is used to undo it "
        f"({format_size(decision.data_size)}).",
        action=HostJob(
            (*recovery.layout.sudo, *args),
            directory=recovery.layout.resolve(recovery.layout.jobs),
            progress_files=ProgressFiles(safety_copy_path, "member.part"),
            expected_bytes=decision.data_size or None,
        ),
        host=host,
        prechecks=(make_host_identity_check(recovery),),
        already_done=check_safety_copy(decision),
        polls=PollScope.MEMBERS,
        goal=Goal(check_safety_copy(decision), timeout=10.0, polls=PollScope.NOTHING, needs_pod=False),
        cancel_note=f"The copy stops; {data_directory} stays as it is.",
        skippable=False,
        estimate=5.0 + decision.data_size / COPY_BYTES_PER_SECOND,
        changes=(
            StepChange(f"a copy of its data is in {safety_copy_path}", host=host),
            *([rename] if new_name else []),
        ),
        derive_changes=_make_safety_copy_reporter(decision),
    )


def list_script_checks(decision: RestoreTargets) -> tuple[Check, ...]:
    """List the prechecks that the scripts of both kinds of restore share."""
    return (
        make_host_identity_check(decision.recovery),
        check_no_installer(decision),
        check_safety_copy(decision),
        *([check_revision_raised(decision)] if decision.etcd_only else []),
        check_pod_label(decision),
    )


def make_restore_script_steps(
    decision: RestoreDecision, question: LossQuestion, *after_copy: Step
) -> tuple[Step, ...]:
    """Return the steps that run once etcd has been stopped, with ``after_copy`` among them."""
    recovery, host = decision.recovery, decision.recovery.host
    return (
        make_safety_copy_step(decision),
        *after_copy,
        make_raise_revision_step(decision),
        Step(
            key=step_keys.SCRIPT,
            title=f"Restore etcd on {host}",
            explanation=f"OpenShift's script restores the {decision.source_noun}, as etcd's only member.",
            action=HostJob(
                build_restore_command(decision),
                directory=recovery.layout.resolve(recovery.layout.jobs),
                diagnose=make_failure_diagnoser(decision),
                watch=make_script_watcher(decision),
                after_cancel=report_state_after_cancel(decision),
            ),
            host=host,
            covered_gate=question.gate,
            make_gate=question.ask_again,
            prechecks=(*list_script_checks(decision), check_backup_digests(decision)),
            already_done=check_restored_etcd_started(decision),
            cancel_note=describe_script_cancellation(),
            goal=Goal(
                check_script_completed(decision, "cluster-restore.sh"),
                timeout=1.0,
                polls=PollScope.NOTHING,
                needs_pod=False,
            ),
            polls=PollScope.MEMBERS,
            skippable=False,
            estimate=estimate_script_seconds(decision),
            changes=list_script_changes(decision),
            derive_changes=make_script_change_reporter(decision),
        ),
    )


def make_backup_question(decision: RestoreDecision, ask_again: GateFactory | None = None) -> LossQuestion:
    gate = make_restore_gate(decision, describe_loss(decision, decision.highest_revision))
    return LossQuestion(gate, _make_current_restore_gate(decision), ask_again)


@deferred
def _make_current_restore_gate(context: StepContext, decision: RestoreDecision) -> Gate:
    state, decision = describe_checked_data(decision, context), add_verified_facts(decision, context)
    lost = describe_current_loss(decision, context)
    return keep_ages_current(lambda: make_restore_gate(decision, lost, context.now(), state))


def make_restore_gate(
    decision: RestoreDecision, lost: str, now: float | None = None, state: str = ""
) -> Gate:
    """Return the gate before the script. Without ``now``, as in the plan, the backup's age is left out."""
    backup = decision.backup
    age_seconds = None if now is None else compute_backup_age(backup.taken or None, now)
    backup_age = "" if age_seconds is None else f"{format_duration(age_seconds)} old, "
    if decision.had_quorum:  # it is still writing, so a count would be too low
        lost = describe_loss(decision, backup.revision)
    caveat = () if decision.counted or decision.old_data else (("Loss", "cannot be counted in revisions"),)
    unread = join_with_and(decision.unread_hosts)
    return Gate(
        GateKind.PHRASE,
        decision.phrase,
        f"Restore {decision.cluster_label} to {backup.when}? You will lose {lost.rstrip('.')}.",
        facts=(
            ("Backup", f"{backup.stamp}, {backup_age}{state or decision.backup_state}"),
            *((("Skipped", backup.skipped),) if backup.skipped else ()),
            *caveat,
            *((("Unknown", f"the data on {unread} cannot be read, and may be newer"),) if unread else ()),
            ("Undo", f"{format_key(WriteKey.UNDO_RESTORE)}, as long as the copied data is kept"),
        ),
        command=format_typed_command(build_restore_command(decision)),
        action="Restore",
    )


# -- backup


@deferred_work
def _copy_backup_to_recovery_host(
    context: StepContext, report: Reporter, decision: RestoreDecision
) -> CheckResult:
    """Copy the backup's two files into the restore directory on the recovery host, and check them."""
    backup, recovery = get_backup(decision, context), decision.recovery
    runner = context.runner(recovery.host)
    sudo = recovery.layout.sudo
    directory = locate_local_backup(decision, context)
    sources = _list_sources_on_host(context, decision)
    for file, source in zip(backup.files, sources, strict=True):
        report.check_before_change()
        problem = _copy_within_host(context, decision, source, file) if source else ""
        if problem and not (directory / file.name).exists():
            return CheckResult(
                False,
                f"{file.name} could not be written on {recovery.host}: {problem}. "
                "Fix that and try again, or abandon this run and plan again.",
                code=Refusal.FILE_CHANGED,
            )
        if problem or not source:
            copy_to_host(runner, sudo, [file], directory, decision.restore_directory, report)
    if decision.first_database_copy in sources:
        runner.run((*sudo, "rm", "-f", "--", decision.first_database_copy), timeout=HOST_COMMAND_TIMEOUT)
    return check_backup_digests(decision)(context)


def _list_sources_on_host(context: StepContext, decision: RestoreDecision) -> Sequence[str]:
    """Return the recovery host's own paths of the data and the archive, with "" for one that it lacks."""
    backup = decision.backup
    if decision.source.is_survivor:
        return decision.moved_database or decision.first_database_copy, decision.saved_resources
    if decision.old_data:
        return context.get_fact(step_keys.VERIFY, HOST_PATHS_FACT) or ("", "")
    directory = backup.directory if backup.host == decision.recovery.host else backup.recovery_directory
    return [f"{directory}/{file.name}" if directory else "" for file in backup.files]


def _copy_within_host(
    context: StepContext, decision: RestoreDecision, source: str, file: ManifestFile
) -> str:
    """Return why ``file`` could not be made from ``source``, or "" once it is in the restore directory."""
    recovery, directory = decision.recovery, decision.restore_directory
    if _has_file(context, decision, f"{directory}/{file.name}", file.sha256):
        return ""
    if decision.makes_backup and file.name == decision.backup.snapshot.name:
        result = make_snapshot_on_host(context, decision, source, file)
    elif _has_file(context, decision, source, file.sha256):
        args = ("sh", "-c", _COPY_FILE_SCRIPT, "etcdtui-copy", source, directory, file.name)
        result = context.runner(recovery.host).run((*recovery.layout.sudo, *args), timeout=HOST_COPY_TIMEOUT)
    else:
        return f"{source} has changed since it was checked"
    return "" if result.ok else result.reason


def _has_file(context: StepContext, decision: RestoreDecision, path: str, sha256: str) -> bool:
    recovery = decision.recovery
    try:
        return compute_digest_on_host(context.runner(recovery.host), recovery.layout.sudo, path) == sha256
    except CommandFailed:
        return False


@precheck(Refusal.FILE_CHANGED)
def check_restore_directory(context: StepContext, decision: RestoreDecision) -> CheckResult:
    """Check that the restore directory holds the files to restore, and nothing else."""
    recovery, directory = decision.recovery, decision.restore_directory
    argv = (*recovery.layout.sudo, "sh", "-c", _LIST_DIRECTORY_SCRIPT, "etcdtui-list", directory)
    result = context.runner(recovery.host).run(argv, timeout=HOST_COMMAND_TIMEOUT)
    if not result.ok:
        return refuse_as_unknown(describe_unreadable_host(recovery.host))
    paths = {f"{directory}/{name}" for name in result.stdout_text().splitlines()}
    if not context.get_step_history(step_keys.RAISE_REVISION).is_settled:
        paths.discard(decision.raised_snapshot)  # from an interrupted attempt at that step
    expected_paths = _list_expected_digests(decision, context).keys()
    if missing_paths := sorted(expected_paths - paths):
        return CheckResult(False, f"{missing_paths[0]} is missing on {recovery.host}. {advise_new_plan()}")
    if other_paths := sorted(paths - expected_paths):
        return CheckResult(
            False,
            f"{sanitize(other_paths[0], 300)} on {recovery.host} is not part of the backup. "
            "Move it elsewhere, then try again.",
        )
    return CheckResult(True, f"The backup is in {directory} on {recovery.host}.")


@precheck(Refusal.FILE_CHANGED)
def check_backup_digests(context: StepContext, decision: RestoreDecision) -> CheckResult:
    """Check that the files to restore are unchanged. This reads them completely."""
    host, sudo = decision.recovery.host, decision.recovery.layout.sudo
    for path, sha256 in _list_expected_digests(decision, context).items():
        if compute_digest_on_host(context.runner(host), sudo, path) != sha256:
            return CheckResult(
                False, f"{path} on {host} has changed since it was checked. {advise_new_plan()}"
            )
    return CheckResult(True, f"The backup in {decision.restore_directory} on {host} is unchanged.")


def _list_expected_digests(decision: RestoreDecision, context: StepContext) -> dict[str, str]:
    """Return the SHA-256 of each file in the restore directory, by its path."""
    files = get_backup(decision, context).files
    digests = {f"{decision.restore_directory}/{file.name}": file.sha256 for file in files}
    if raised_digest := context.get_fact(step_keys.RAISE_REVISION, RAISED_DIGEST_FACT):
        digests[decision.raised_snapshot] = raised_digest
    return digests


# -- current data


def _make_safety_copy_reporter(decision: RestoreTargets) -> ChangesFromHistory:
    """Return a function that reports the changes of the safety copy step.

    The copy itself changes nothing, but the script moves stray files out of the data directory and prints
    each move.
    """
    host = decision.recovery.host

    def list_changes(history: StepHistory) -> Iterable[StepChange]:
        incomplete_note = "" if history.succeeded else ", possibly incomplete,"
        lines = history.all_output.splitlines()
        rename_line = f"moving {decision.recovery.member_directory} to {decision.unreadable_data}"
        if rename_line in lines:
            yield make_data_move_change(decision.recovery, decision.unreadable_data, "etcd's unreadable data")
        else:
            yield StepChange(f"a copy of its data{incomplete_note} is in {decision.safety_copy}", host=host)
        for line in (line for line in lines if line != rename_line):
            stray_file, separator, destination = line.removeprefix("moving ").partition(" to ")
            if line.startswith("moving ") and separator:
                yield StepChange(f"{stray_file} was moved to {destination}", host=host)

    return list_changes


@precheck(Refusal.FILE_CHANGED)
def check_safety_copy(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the safety copy exists, and that it matches the original data if that still exists."""
    recovery, host = decision.recovery, decision.recovery.host
    state = read_restore_host_state(decision, recovery, context)
    if any(stray != decision.file_left_in_data_dir for stray in state.stray_files):
        return CheckResult(
            False,
            f"{recovery.layout.resolve(recovery.layout.data)} on {host} contains files other than member. "
            "Move them elsewhere, then try again.",
            code=Refusal.FILE_CHANGED,
        )
    if (
        state.has_data
        and parse_script_progress(context.get_step_output(step_keys.SCRIPT)).restore_pod_started
    ):
        return CheckResult(
            False,
            f"{recovery.member_directory} on {host} already holds the restored data, "
            "so the script will not run again. "
            f"Stop here, then {format_key(WriteKey.UNDO_RESTORE)} restores the old data.",
        )
    if state.has_earlier_old_data and (state.has_data or not state.has_safety_copy):
        # The script would delete it, and an undo would mistake it for the data from before this restore.
        return CheckResult(
            False,
            f"{decision.moved_data}/member on {host} is left over from an earlier restore and is in the way. "
            "Move it elsewhere, then try again.",
            code=Refusal.FILE_CHANGED,
        )
    if not state.has_safety_copy:
        if state.has_data:
            return CheckResult(
                False,
                f"There is no copy in {decision.safety_copy} on {host}. {advise_new_plan()}",
                code=Refusal.FILE_CHANGED,
            )
        if decision.unreadable_data and state.has_moved_data:
            message = f"The data of {host} could not be copied, and is kept in {decision.unreadable_data}."
            return CheckResult(True, message)
        return CheckResult(True, f"{host} has no etcd data to copy.", {"no_data": True})
    runner, sudo = context.runner(host), recovery.layout.sudo
    if not state.has_data:
        return CheckResult(True, f"The data of {host} is kept in {decision.safety_copy}.")
    try:
        copy = read_database_position(runner, sudo, decision.safety_copy)
        original = read_database_position(runner, sudo, recovery.layout.resolve(recovery.layout.data))
    except (NotFound, DamagedDatabase, UnreadableDatabase) as exc:
        # Unreadable data was copied as it is, and does not prevent a restore.
        return CheckResult(
            True, f"A copy is in {decision.safety_copy}, but its contents cannot be read: {exc.message}"
        )
    if copy.position != original.position or copy.size != original.size:
        return CheckResult(
            False,
            f"The copy in {decision.safety_copy} on {host} differs from the data. {advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    return CheckResult(
        True,
        f"The data of {host} is kept in {decision.safety_copy}, "
        f"revision {format_number(copy.position.revision)}.",
        {"revision": copy.position.revision, "members": list(copy.position.members)},
    )


@deferred
def check_script_completed(context: StepContext, decision: RestoreTargets, script: str) -> CheckResult:
    """Check that the script's output shows that it completed. Exit code 0 alone is not enough."""
    progress = parse_script_progress(context.get_step_output(step_keys.SCRIPT))
    host = decision.recovery.host
    if not progress.restore_pod_started or progress.error:
        problem = progress.error or "it never started the restore pod"
        return CheckResult(False, f"{script} on {host} exited with code 0, but {problem}. {progress.message}")
    return CheckResult(True, f"{script} on {host} is done. {progress.message} etcd is not responding yet.")
