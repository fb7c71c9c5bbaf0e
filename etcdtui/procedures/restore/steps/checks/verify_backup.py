"""Verifies the backup before a restore stops anything. A damaged copy is never proposed again."""

import shutil
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import msgspec

from etcdtui.advice_text import Advice, encode_as_text
from etcdtui.errors import NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key, get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.origin import OriginVerdict, RunningCluster, identify_origin
from etcdtui.model.backups.verification import SnapshotFacts
from etcdtui.model.cluster.storage.surviving_data import is_same_cluster
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.accept_steps import make_accept_risk_step
from etcdtui.procedures.backup.damaged_copies import invalidate_host_copy, move_changed_files_aside
from etcdtui.procedures.backup.downloads.fetch_steps import download_store_copy
from etcdtui.procedures.backup.downloads.host_files import fetch_from_host
from etcdtui.procedures.backup.downloads.verify_download import make_progress_callback
from etcdtui.procedures.backup.verification import (
    BackupVerification,
    list_local_files,
    record_damage,
    record_verification,
    verify_backup,
)
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import (
    Gate,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    pass_with_warnings,
)
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.acceptance import find_identity_risk, find_release_risk
from etcdtui.procedures.restore.chosen_backup import COLLECTED_BACKUP_FACT, COUNTED_FACT, locate_local_backup
from etcdtui.procedures.restore.decision import (
    IDENTITY_RISK,
    RELEASE_RISK,
    ChosenBackup,
    OldFile,
    RestoreDecision,
)
from etcdtui.procedures.restore.steps.checks.encryption_keys import MissingKeys, require_keys
from etcdtui.procedures.restore.steps.database_copies import (
    check_on_recovery_host,
    collect_archive,
    require_api_server_keys,
)
from etcdtui.procedures.states import GateKind, StepState
from etcdtui.remote.host_download import HostFileSpec
from etcdtui.stores.base import DigestMismatch
from etcdtui.text import format_number

_RISKS_FACT = "risks"


def make_verify_backup_steps(decision: RestoreDecision, estimate: float) -> tuple[Step, ...]:
    """Return the verification and, after a first one, the questions that only its result can answer."""
    backup = decision.backup

    def list_changes(history: StepHistory) -> Iterable[StepChange]:
        if backup.host and backup.is_verified and history.state is StepState.FAILED:
            yield StepChange("the backup is marked as damaged", host=backup.host, is_certain=False)

    title, explanation = (
        "Verify the backup",
        "Every byte of both files is checked, before anything is stopped.",
    )
    if decision.verifies_on_host:
        title = f"Check the backup on {backup.host}"
        explanation = "Its checksum, structure, cluster and revision are checked there, but not its entries."
    elif backup.source:
        title = f"Fetch the backup from {backup.source} and verify it"
    elif backup.is_verified:
        title, explanation = f"{title} again", "Its files may have changed since they were last verified."
    verification = Step(
        key=step_keys.VERIFY,
        local_until=step_keys.DELIVER,
        title=title,
        explanation=explanation,
        action=LocalWork(
            _verify_on_host(decision) if decision.verifies_on_host else _fetch_and_verify(decision)
        ),
        source_host=backup.host,
        stores=(backup.store_copy.store,) if backup.store_copy else (),
        skippable=False,
        estimate=estimate,
        changes=(),
        derive_changes=list_changes,
    )
    if backup.is_verified:
        return (verification,)
    return (
        verification,
        _make_question_step(decision, IDENTITY_RISK, "Confirm the backup's cluster"),
        _make_question_step(decision, RELEASE_RISK, "Confirm the backup's release"),
    )


def _make_question_step(decision: RestoreDecision, risk_key: str, title: str) -> Step:
    expected = (make_accept_risk_step(risk).gate for risk in decision.accept if risk.key == risk_key)
    return Step(
        key=f"accept {risk_key}",
        title=title,
        explanation="You are asked unless the backup is known to match this cluster.",
        gate=next(expected, Gate(GateKind.CONFIRM, prompt=f"{title}.")),
        make_gate=_ask_about_risk(risk_key),
        may_need_no_input=True,
        skippable=False,
    )


def list_accepted_risks(decision: RestoreDecision, context: StepContext) -> list[AcceptableRisk]:
    """List the risks that the user was asked about. A first verification can add or clear some."""
    main_risks = [risk for risk in decision.accept if risk not in decision.extra_risks]
    found = context.get_fact(step_keys.VERIFY, _RISKS_FACT) if decision.awaits_verification else None
    return [*main_risks, *decision.early_risks, *msgspec.convert(found or [], list[AcceptableRisk])]


@deferred
def _ask_about_risk(context: StepContext, risk_key: str) -> Gate:
    risks = msgspec.convert(context.get_fact(step_keys.VERIFY, _RISKS_FACT), list[AcceptableRisk])
    return next((make_accept_risk_step(risk).gate for risk in risks if risk.key == risk_key), Gate())


@deferred_work
def _fetch_and_verify(context: StepContext, report: Reporter, decision: RestoreDecision) -> CheckResult:
    backup, directory = decision.backup, locate_local_backup(decision, context)
    if not (backup.source or backup.directory):
        message = "Only the machine that started this run can read its backup. Nothing has been stopped."
        return CheckResult(False, f"{message} {_advise_new_plan()}.", code=Refusal.NO_BACKUP)
    if damage := _download_backup(context, report, backup, directory):
        return _reject_copy(context, report, backup, damage)
    snapshot, archive = (directory / file.name for file in backup.files)
    result = verify_backup(
        snapshot, archive, make_progress_callback(report, snapshot), report.cancelled.is_set
    )
    for check in result.checks:
        report.log(f"{check.name}: {check.message}")
    damage = result.damage
    if not damage and backup.is_verified and _describe_files(result) != backup.files:
        damage = f"The files in {directory} are not those that were verified earlier."
        record_damage(list_local_files(snapshot, archive), damage)
    if damage:
        if backup.source and not backup.is_verified:
            shutil.rmtree(directory, ignore_errors=True)  # only this download uses it
        return _reject_copy(context, report, backup, damage)
    if backup.source and not backup.is_verified:
        record_verification(backup.listed_files, result, download=snapshot)
    assert result.snapshot.facts is not None and result.resources is not None
    verdict = f"{result.snapshot.format_verdict(get_hint_style())} {result.resources.verdict}"
    warning = ""
    if result.snapshot.facts.may_be_encrypted:
        try:
            verdict = f"{verdict} {require_keys(snapshot, archive)}".rstrip()
        except MissingKeys as error:
            return _reject_pair(backup, error)
        warning = require_api_server_keys(
            context, report, decision, (OldFile("", str(snapshot)), result.snapshot.facts)
        )
    return _compare_with_plan(
        context,
        decision,
        result.snapshot.facts,
        _describe_files(result),
        pass_with_warnings(verdict, warning),
    )


@deferred_work
def _verify_on_host(context: StepContext, report: Reporter, decision: RestoreDecision) -> CheckResult:
    """Only damage is recorded, because a backup is listed as verified only after the full verification."""
    backup = decision.backup
    snapshot_path, archive_path = (f"{backup.directory}/{file.name}" for file in backup.files)
    try:
        checked = check_on_recovery_host(context, report, decision, snapshot_path)
        if not checked.has_digest:
            raise DamagedDatabase("The sha256 at the end of the snapshot is missing.")
        database = OldFile(backup.host, snapshot_path), checked.facts
        archive, keys_note = collect_archive(
            context, report, decision, database, OldFile(backup.host, archive_path), "check"
        )
        files = (ManifestFile(backup.snapshot.name, checked.size, checked.sha256), archive)
        if backup.is_verified and files != backup.files:
            raise DamagedDatabase("It has changed since it was verified.")
    except NotFound as error:
        return CheckResult(False, f"{error.message} {_advise_next(backup)}", code=Refusal.NO_BACKUP)
    except MissingKeys as error:
        return _reject_pair(backup, error)
    except DamagedDatabase as error:
        damage = f"The backup on {backup.host} is NOT good. {error.message}"
        return _reject_copy(context, report, backup, damage)
    warning = require_api_server_keys(context, report, decision, database) if keys_note else ""
    verdict = (
        f"{backup.snapshot.name} on {backup.host} has a valid checksum and structure, at revision "
        f"{format_number(checked.facts.revision)}. Its entries were not checked. {keys_note}"
    ).rstrip()
    return _compare_with_plan(context, decision, checked.facts, files, pass_with_warnings(verdict, warning))


def _compare_with_plan(
    context: StepContext,
    decision: RestoreDecision,
    facts: SnapshotFacts,
    files: tuple[ManifestFile, ...],
    verdict: CheckResult,
) -> CheckResult:
    """Check an intact backup against the cluster, and pass on its facts if the plan had to do without."""
    backup = decision.backup
    cluster = _identify_cluster(context, decision)
    origin = identify_origin(facts, cluster)
    if origin.is_foreign:
        advice = _advise_next_backup(backup)
        message = Advice(f"{backup.snapshot.name} will not be restored. {origin.evidence}", advice)
        return CheckResult(False, message, code=Refusal.OTHER_CLUSTER)
    if backup.is_verified:
        return verdict
    if backup.revision not in (0, facts.revision, facts.last_revision):
        return CheckResult(
            False,
            f"{backup.snapshot.name} has revision {format_number(facts.revision)}, but was chosen for "
            f"revision {format_number(backup.revision)}. {_advise_new_plan()}.",
            code=Refusal.FILE_CHANGED,
        )
    snapshot, resources = files
    verified = replace(
        backup,
        revision=facts.revision,
        live_keys=facts.live_keys,
        version=facts.openshift.version,
        snapshot=snapshot,
        resources=resources,
    )
    member_ids = [member.id for member in facts.members]
    step_facts = {
        COLLECTED_BACKUP_FACT: msgspec.to_builtins(verified, enc_hook=encode_as_text),
        COUNTED_FACT: is_same_cluster(member_ids, decision.newest_member_ids) is not False,
        _RISKS_FACT: msgspec.to_builtins(
            _list_risks(decision, cluster, origin, facts), enc_hook=encode_as_text
        ),
    }
    return CheckResult(True, verdict.reason, {**verdict.facts, **step_facts})


def _identify_cluster(context: StepContext, decision: RestoreDecision) -> RunningCluster:
    """Prefer what the plan read on the hosts to an ID that an earlier session saved."""
    view, planned = context.view(), decision.identity
    openshift = (
        view.openshift if view.openshift.version or not planned.openshift.cluster_id else planned.openshift
    )
    # The plan has compared the members of a verified backup, with the help of its manifest.
    return (
        RunningCluster(openshift=openshift)
        if decision.backup.is_verified
        else replace(planned, openshift=openshift)
    )


def _list_risks(
    decision: RestoreDecision, cluster: RunningCluster, origin: OriginVerdict, facts: SnapshotFacts
) -> list[AcceptableRisk]:
    label = f"backup of {decision.backup.when}"
    risks = (
        find_identity_risk(decision.cluster, origin, decision.backup.stamp, label),
        find_release_risk(decision.cluster, cluster.openshift.version, facts.openshift.version, label),
    )
    return [risk for risk in risks if risk is not None]


def _describe_files(result: BackupVerification) -> tuple[ManifestFile, ...]:
    files = (result.snapshot, result.resources)
    return tuple(ManifestFile(file.name, file.size, file.sha256) for file in files if file)


def _download_backup(context: StepContext, report: Reporter, backup: ChosenBackup, directory: Path) -> str:
    """Return what is wrong with the files in their location, or "" once they are in ``directory``."""
    from etcdtui.stores.encryption import CannotDecrypt, WrongIdentity

    if backup.source and backup.is_verified:
        move_changed_files_aside(directory, backup.files, report)
    try:
        if backup.host:
            files = [
                HostFileSpec(f"{backup.directory}/{file.name}", file.size, file.sha256 or None)
                for file in backup.files
            ]
            fetch_from_host(context, report, backup.host, files, directory)
        elif backup.store_copy:
            download_store_copy(context, report, backup.store_copy)
    except WrongIdentity:
        raise
    except (CannotDecrypt, DigestMismatch) as error:
        return error.message
    return ""


def _reject_copy(context: StepContext, report: Reporter, backup: ChosenBackup, damage: str) -> CheckResult:
    """A download has the digests of the files in their location, so those are as bad."""
    note = record_damage(backup.listed_files, damage) if backup.source else ""
    if backup.host:
        invalidate_host_copy(
            context, report, backup.host, f"{backup.directory}/{backup.snapshot.name}", damage
        )
    parts = (damage, "This copy will not be restored.", note, _advise_next(backup))
    return CheckResult(False, " ".join(filter(None, parts)), code=Refusal.BAD_BACKUP)


def _reject_pair(backup: ChosenBackup, error: MissingKeys) -> CheckResult:
    """Neither file is damaged, so the backup stays in the list."""
    other_backup = f"the backup {backup.next_backup}" if backup.next_backup else "other data"
    return CheckResult(
        False,
        f"{error.message} The API could not read its Secrets, so nothing was stopped. {_advise_new_plan()}, "
        f"with {other_backup}, or with this snapshot and an archive from its own time.",
        code=Refusal.BAD_BACKUP,
    )


def _advise_new_plan() -> str:
    return f"Abandon this run ({format_key(WriteKey.ABANDON)}) and plan again"


def _advise_next(backup: ChosenBackup) -> str:
    if backup.next_choice:
        return f"{_advise_new_plan()}, to use {backup.next_choice}."
    return _advise_next_backup(backup)


def _advise_next_backup(backup: ChosenBackup) -> str:
    if backup.next_backup:
        return f"{_advise_new_plan()}, to use the backup {backup.next_backup}."
    return f"{_advise_new_plan()}, to see what other data there is."
