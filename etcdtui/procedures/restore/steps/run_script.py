"""The steps on the recovery host: verify and copy the backup, copy the current data, run the script."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from pathlib import Path

from etcdtui.errors import NotFound
from etcdtui.etcd.snapshot.bbolt import Damaged, Unreadable
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.etcd.snapshot.verify_resources import prove_resources
from etcdtui.local_files import Moved
from etcdtui.model.backups.origin import RunningCluster, identify
from etcdtui.model.backups.time_taken import age_of
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.backup.copy_to_host import copy_to_host
from etcdtui.procedures.backup.manifests import correct
from etcdtui.procedures.engine.changes import Change, Changed
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    HostJob,
    LocalWork,
    ProgressFiles,
    Reporter,
    Step,
    StepContext,
    keep_ages_current,
)
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.host_state import all_stopped, pod_stopped, right_host, silent, state_of
from etcdtui.procedures.restore.revision_bump import command
from etcdtui.procedures.restore.script_output import SCRIPT_STEP, heard
from etcdtui.procedures.restore.script_progress import watch
from etcdtui.procedures.restore.steps.failed_script import examine, left, started_already
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer
from etcdtui.procedures.restore.steps.script_changes import (
    COPY_RATE,
    changed_by_script,
    script_changes,
    script_estimate,
    warn_of_stop,
)
from etcdtui.procedures.restore.steps.stale_watches import describe_loss, lost_by_now
from etcdtui.procedures.restore.steps.stop_hosts import list_stop_checks, stop_pod
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.remote.download import Source, fetch, host_digest
from etcdtui.remote.etcd_data import read_position
from etcdtui.shell import script
from etcdtui.text import age, grouped, size

ASK = 60.0  # seconds
COPY = 900.0
UPLOAD_RATE = 20 << 20  # for time estimates
READ_RATE = 200 << 20

_COPY = script("restore/copy")
_LIST = 'ls -A -- "$1"'

_SAFE = script("restore/safety_copy")


def copy_to_host_steps(decided: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps that verify the backup and copy it to the host, before anything is stopped."""
    recovery, host = decided.recovery, decided.recovery.host
    upload = decided.size / UPLOAD_RATE
    return (
        Step(
            key="prove",
            title="Verify the backup again",
            why="Its files may have changed since they were last verified.",
            action=LocalWork(_prove(decided)),
            skippable=False,
            estimate=5.0 + upload + decided.size / READ_RATE,
            changes=(),
        ),
        Step(
            key="deliver",
            title=f"Copy the backup to {host}",
            why="The script restores from a directory that holds only these two files.",
            action=LocalWork(_deliver(decided)),
            host=host,
            prechecks=(right_host(recovery),),
            cancel=f"What was copied stays in {decided.folder} on {host}.",
            skippable=False,
            estimate=5.0 + upload,
            changes=(Change(f"the two files of the backup are in {decided.folder}", host=host),),
        ),
    )


def safe_steps(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that stop etcd on the recovery host and copy its data."""
    recovery, host = decided.recovery, decided.recovery.host
    data, safe = recovery.layout.at(recovery.layout.data), decided.safety_copy
    words = (
        "sh",
        "-c",
        _SAFE,
        "etcdtui-safety-copy",
        data,
        safe,
        decided.moved_data,
        decided.file_left_in_data_dir,
    )
    return (
        stop_pod(decided, recovery, "etcd", *list_stop_checks(decided, recovery)),
        Step(
            key="safe",
            title=f"Copy the data of {host}",
            why=f"If the restore fails, this copy is used to undo it ({size(decided.data_size)}).",
            action=HostJob(
                (*recovery.layout.sudo, *words),
                directory=recovery.layout.at(recovery.layout.jobs),
                measure=ProgressFiles(safe, "member.part"),
                expected=decided.data_size or None,
            ),
            host=host,
            prechecks=(right_host(recovery), pod_stopped(decided, recovery, "etcd")),
            already_done=safety_copy_matches(decided),
            verify=Goal(safety_copy_matches(decided), 10.0),
            cancel=f"The copy stops; {data} stays as it is.",
            skippable=False,
            estimate=5.0 + decided.data_size / COPY_RATE,
            changes=(Change(f"a copy of its data is in {safe}", host=host),),
            changed=_copied(decided),
        ),
    )


def run_steps(decided: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps that run once the other hosts have been stopped."""
    recovery, host = decided.recovery, decided.recovery.host
    return (
        *safe_steps(decided),
        Step(
            key=SCRIPT_STEP,
            title=f"Restore etcd on {host}",
            why="OpenShift's own script starts etcd from the backup, as its only member.",
            action=HostJob(
                command(decided),
                directory=recovery.layout.at(recovery.layout.jobs),
                examine=examine(decided),
                watch=watch(decided),
                after_cancel=left(decided),
            ),
            host=host,
            gate=_gate(decided, describe_loss(decided, decided.highest_revision)),
            ask=_ask_to_restore(decided),
            prechecks=(
                right_host(recovery),
                check_no_installer(decided),
                all_stopped(decided),
                *(silent(decided, master) for master in decided.off),
                safety_copy_matches(decided),
                pod_stopped(decided, recovery, "etcd"),
                exactly_the_pair(decided),
            ),
            already_done=started_already(decided),
            cancel=warn_of_stop(),
            verify=Goal(ran_through(decided, "cluster-restore.sh"), 1.0),
            skippable=False,
            estimate=script_estimate(decided),
            changes=script_changes(decided),
            changed=changed_by_script(decided),
        ),
    )


@deferred
def _ask_to_restore(context: StepContext, decision: RestoreDecision) -> Gate:
    lost = lost_by_now(decision, context)
    return keep_ages_current(lambda: _gate(decision, lost, context.now()))


def _gate(decided: RestoreDecision, lost: str, now: float | None = None) -> Gate:
    """Return the gate before the script. Without ``now``, as in the plan, the backup's age is left out."""
    backup = decided.backup
    seconds = None if now is None else age_of(backup.taken or None, now)
    backup_age = "" if seconds is None else f"{age(seconds)} old, "
    return Gate(
        GateKind.PHRASE,
        decided.phrase,
        f"Restore {decided.named} to {backup.when}? You will lose {lost.rstrip('.')}.",
        facts=(
            ("Backup", f"{backup.stamp}, {backup_age}verified, revision {grouped(backup.revision)}"),
            ("Undo", f"{WriteKey.UNDO_RESTORE}, as long as the copied data is kept"),
        ),
        command=shlex.join(command(decided)),
        action="Restore",
    )


# -- backup


def locate_backup(decided: RestoreDecision, context: StepContext) -> Path:
    """Return the local directory of the backup's files, where they are now or will be after the download."""
    backup = decided.backup
    return context.backup_locations.locate(backup.home) if backup.host else Path(backup.directory)


@deferred_work
def _prove(context: StepContext, report: Reporter, decided: RestoreDecision) -> CheckResult:
    backup, folder = decided.backup, locate_backup(decided, context)
    if backup.host:
        fetch(
            context.runner(backup.host),
            [Source(f"{backup.directory}/{f.name}", f.size, f.sha256) for f in backup.files],
            folder,
            sudo=context.layout_of(backup.host).sudo,
            progress=report.moved,
            cancelled=report.cancelled,
        )
    proof = prove(
        folder / backup.snapshot.name,
        progress=lambda done, total: report.moved(Moved(f"the verification of {backup.stamp}", done, total)),
        cancelled=report.cancelled.is_set,
    )
    resources = prove_resources(folder / backup.resources.name, cancelled=report.cancelled.is_set)
    for check in (*proof.checks, *resources.checks):
        report.say(f"{check.name}: {check.sentence}")
    if not proof.good:
        return CheckResult(False, f"{proof.verdict} It will not be restored.")
    if not resources.good:
        return CheckResult(False, f"{resources.verdict} It will not be restored.")
    told = (backup.snapshot.sha256, backup.resources.sha256)
    if (proof.sha256, resources.sha256) != told:
        return CheckResult(False, f"The SHA-256 of the files in {folder} does not match the manifest.")
    whose = identify(proof.facts, RunningCluster(openshift=context.view().openshift))
    if whose.foreign:
        correct(folder / backup.snapshot.name, proof)  # so that no other plan uses it
        return CheckResult(False, f"{backup.snapshot.name} will not be restored. {whose.sentence}")
    return CheckResult(True, f"{proof.verdict} {resources.verdict}")


@deferred_work
def _deliver(context: StepContext, report: Reporter, decided: RestoreDecision) -> CheckResult:
    backup, recovery = decided.backup, decided.recovery
    runner = context.runner(recovery.host)
    sudo = recovery.layout.sudo
    folder = locate_backup(decided, context)
    if backup.host == recovery.host:
        for file in backup.files:
            words = ("sh", "-c", _COPY, "etcdtui-copy", f"{backup.directory}/{file.name}", decided.folder)
            runner.run((*sudo, *words), timeout=COPY)
    copy_to_host(runner, sudo, backup.files, folder, decided.folder, report)
    return exactly_the_pair(decided)(context)


@precheck(Refusal.FILE_CHANGED)
def exactly_the_pair(context: StepContext, decided: RestoreDecision) -> CheckResult:
    """Check that the directory on the recovery host holds the two verified files, unchanged, and nothing
    else.
    """
    recovery, host = decided.recovery, decided.recovery.host
    runner, sudo = context.runner(host), recovery.layout.sudo
    done = runner.run((*sudo, "sh", "-c", _LIST, "etcdtui-list", decided.folder), timeout=ASK)
    there = set(done.out().splitlines())
    wanted = {file.name for file in decided.backup.files}
    if not done.ok or there != wanted:
        return CheckResult(
            False,
            f"{decided.folder} on {host} must hold exactly the two files of the backup. "
            "Fix that, then try again.",
            code=Refusal.FILE_CHANGED,
        )
    for file in decided.backup.files:
        if host_digest(runner, sudo, f"{decided.folder}/{file.name}") != file.sha256:
            return CheckResult(
                False,
                f"{decided.folder}/{file.name} on {host} is not the verified file. Copy it there again.",
                code=Refusal.FILE_CHANGED,
            )
    return CheckResult(True, f"The verified backup is in {decided.folder} on {host}.")


# -- current data


def _copied(decided: RestoreTargets) -> Changed:
    """Return a function that reports the changes of the safety copy step.

    The copy itself changes nothing, but the script moves stray files out of the data directory and prints
    each move.
    """
    host = decided.recovery.host

    def changed(past: StepHistory) -> Iterable[Change]:
        part = "" if past.succeeded else ", possibly incomplete,"
        yield Change(f"a copy of its data{part} is in {decided.safety_copy}", host=host)
        for line in past.printed.splitlines():
            stray, to, folder = line.removeprefix("moving ").partition(" to ")
            if line.startswith("moving ") and to:
                yield Change(f"{stray} was moved to {folder}", host=host)

    return changed


@precheck(Refusal.FILE_CHANGED)
def safety_copy_matches(context: StepContext, decided: RestoreTargets) -> CheckResult:
    """Check that the safety copy exists, and that it matches the original data if that still exists."""
    recovery, host = decided.recovery, decided.recovery.host
    state = state_of(decided, recovery, context)
    if any(stray != decided.file_left_in_data_dir for stray in state.strays):
        return CheckResult(
            False,
            f"{recovery.layout.at(recovery.layout.data)} on {host} contains files other than member. "
            "Move them elsewhere, then try again.",
            code=Refusal.FILE_CHANGED,
        )
    if state.data and heard(context.output_of(SCRIPT_STEP)).restoring:
        return CheckResult(
            False,
            f"{recovery.data} on {host} already holds the restored data, so the script will not run again. "
            f"Stop here, then {WriteKey.UNDO_RESTORE} restores the old data.",
        )
    if state.kept and (state.data or not state.safe):
        # The script would delete it, and an undo would mistake it for the data from before this restore.
        return CheckResult(
            False,
            f"{decided.moved_data}/member on {host} is left over from an earlier restore and is in the way. "
            "Move it elsewhere, then try again.",
            code=Refusal.FILE_CHANGED,
        )
    if not state.safe:
        if state.data:
            return CheckResult(
                False,
                f"There is no copy in {decided.safety_copy} on {host}. {advise_new_plan()}",
                code=Refusal.FILE_CHANGED,
            )
        return CheckResult(True, f"{host} has no etcd data to copy.", {"no_data": True})
    runner, sudo = context.runner(host), recovery.layout.sudo
    if not state.data:
        return CheckResult(True, f"The data of {host} is kept in {decided.safety_copy}.")
    try:
        copy = read_position(runner, sudo, decided.safety_copy)
        data = read_position(runner, sudo, recovery.layout.at(recovery.layout.data))
    except (NotFound, Damaged, Unreadable) as exc:
        # Unreadable data was copied as it is, and does not prevent a restore.
        return CheckResult(
            True, f"A copy is in {decided.safety_copy}, but its contents cannot be read: {exc.message}"
        )
    if copy.position != data.position or copy.size != data.size:
        return CheckResult(
            False,
            f"The copy in {decided.safety_copy} on {host} differs from the data. {advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    return CheckResult(
        True,
        f"The data of {host} is kept in {decided.safety_copy}, revision {grouped(copy.position.revision)}.",
        {"revision": copy.position.revision},
    )


@deferred
def ran_through(context: StepContext, decided: RestoreTargets, script: str) -> CheckResult:
    """Check that the script's output shows that it completed. Exit code 0 alone is not enough."""
    told = heard(context.output_of(SCRIPT_STEP))
    host = decided.recovery.host
    if not told.restoring or told.trouble:
        why = told.trouble or "it never started the restore pod"
        return CheckResult(False, f"{script} on {host} exited with code 0, but {why}. {told.sentence}")
    return CheckResult(True, f"{script} on {host} is done. {told.sentence} etcd is not responding yet.")


def advise_new_plan() -> str:
    return f"Stop here, then {WriteKey.UNDO_RESTORE}, and plan again."
