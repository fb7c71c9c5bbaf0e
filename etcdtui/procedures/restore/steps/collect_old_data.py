"""Makes a verified backup from the data that a restore replaced, so that it can be undone."""

import shutil
from collections.abc import Callable, Sequence
from dataclasses import asdict, replace
from functools import partial
from typing import Final

from etcdtui.advice_text import Advice, punctuate
from etcdtui.errors import NotAllowed, NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.host_files import PRE_RESTORE_PREFIX
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.verification import SnapshotFacts
from etcdtui.procedures.backup.forced_backup import build_forced_backup_script
from etcdtui.procedures.backup.verify_on_host import list_backup_directory
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext, pass_with_warnings
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import (
    COLLECTED_BACKUP_FACT,
    HOST_PATHS_FACT,
    locate_local_backup,
)
from etcdtui.procedures.restore.decision import ControlPlaneNode, OldData, OldFile, RestoreDecision
from etcdtui.procedures.restore.revision_bump import MIN_REVISION_MARGIN
from etcdtui.procedures.restore.steps import database_copies
from etcdtui.procedures.restore.steps.checks.encryption_keys import MissingKeys
from etcdtui.procedures.restore.steps.safety_backup import BACKUP_TIMEOUT, REFRESH_TIMEOUT
from etcdtui.procedures.restore.steps.save_resources import save_resources
from etcdtui.procedures.restore.surveying.databases import (
    get_own_database_path,
    read_database,
    read_moved_databases,
)
from etcdtui.text import format_number, join_with_and

SOURCE_FACT: Final = "source"  # the position in ``OldData.databases`` of the one that was used


def make_collect_old_data_step(decision: RestoreDecision, old_data: OldData, estimate: float) -> Step:
    return Step(
        key=step_keys.VERIFY,
        local_until=step_keys.DELIVER,
        title="Check the old data" if decision.verifies_on_host else "Download and verify the old data",
        explanation="The newest database from before the restore that passes becomes a snapshot.",
        action=LocalWork(_collect_old_data(decision, old_data)),
        skippable=False,
        estimate=estimate,
        changes=(),
    )


@deferred_work
def _collect_old_data(
    context: StepContext, report: Reporter, decision: RestoreDecision, old_data: OldData
) -> CheckResult:
    databases = [_follow_move(context, file) for file in old_data.databases]
    source, (verified, snapshot, facts) = _use_first_intact(
        report, databases, partial(_collect_database, context, report, decision)
    )
    save_resources(decision)(context, report)
    current_resources = OldFile(decision.recovery.host, decision.saved_resources)
    resources, (archive, keys_note) = _use_first_intact(
        report,
        (*old_data.archives, current_resources),
        partial(database_copies.collect_archive, context, report, decision, (verified, facts)),
    )
    backup = database_copies.describe_collected_backup(decision.backup, facts, snapshot, archive)
    warnings = _list_data_warnings(context, facts, old_data.last_revision)
    if keys_note:
        warnings.append(database_copies.require_api_server_keys(context, report, decision, (verified, facts)))
    if resources is current_resources:
        warnings.append("The static pods' old files are gone or unusable, so the current ones are used.")
    note = database_copies.describe_verification(context, decision, source, facts.revision)
    result = pass_with_warnings(f"{source.path} on {source.host} {note} {keys_note}".rstrip(), *warnings)
    collected = {
        COLLECTED_BACKUP_FACT: asdict(backup),
        SOURCE_FACT: databases.index(source),
        HOST_PATHS_FACT: [
            file.path if file.host == decision.recovery.host else "" for file in (verified, resources)
        ],
    }
    return replace(result, facts={**result.facts, **collected})


def _collect_database(
    context: StepContext, report: Reporter, decision: RestoreDecision, file: OldFile, download_name: str
) -> tuple[OldFile, ManifestFile, SnapshotFacts]:
    """Also return the file that was verified. etcd's check cannot open one that a member has locked."""
    may_be_open = file.path == get_own_database_path(context, file.host)
    if may_be_open and (node := _find_writing_member(context, decision, file.host)):
        file = replace(file, path=_save_member_snapshot(context, report, decision, node))
        target = locate_local_backup(decision, context) / decision.backup.snapshot.name
        # An interrupted download was of another snapshot.
        shutil.rmtree(database_copies.locate_download(target, download_name), ignore_errors=True)
    elif may_be_open and database_copies.is_verified_in_place(decision, file):
        file = replace(file, path=database_copies.copy_member_database(context, report, decision))
    return file, *database_copies.collect_snapshot(context, report, decision, file, download_name)


def _find_writing_member(
    context: StepContext, decision: RestoreDecision, host: str
) -> ControlPlaneNode | None:
    """Old members that have a leader again write all the time, so their files cannot be copied."""
    view = context.refresh_view(REFRESH_TIMEOUT)
    urls = {
        endpoint.url
        for endpoint in view.endpoints
        if (status := endpoint.status.get_if_fresh(view.now, endpoint.max_age)) and status.leader_id
    }
    nodes = (decision.recovery, *decision.reachable_others)
    return next((node for node in nodes if node.host == host and node.client_url in urls), None)


def _save_member_snapshot(
    context: StepContext, report: Reporter, decision: RestoreDecision, node: ControlPlaneNode
) -> str:
    """Take a pre-restore backup of a running member, and return the path of its snapshot."""
    runner, layout = context.runner(node.host), node.layout
    directory = f"{layout.resolve(layout.backups)}/{PRE_RESTORE_PREFIX}{decision.stamp}-old-data"
    report.log(f"etcd on {node.host} is writing to the old data. Saving a snapshot in {directory}")
    report.check_before_change()
    script = build_forced_backup_script(layout, directory, node.client_url)
    argv = (*layout.sudo, "timeout", "-k", "10", str(BACKUP_TIMEOUT), *script)
    result = runner.run(argv, timeout=BACKUP_TIMEOUT + 30)
    backups = list_backup_directory(runner, layout.sudo, directory).backups if result.ok else ()
    if not (names := [backup.snapshot.name for backup in backups if backup.snapshot]):
        raise NotAllowed(
            f"No snapshot of the old data could be saved on {node.host}: {result.reason}.",
            "Nothing was stopped. Fix that and try again.",
            code=Refusal.FILE_CHANGED,
        )
    return f"{directory}/{max(names)}"


def _follow_move(context: StepContext, file: OldFile) -> OldFile:
    """Return where a database is now. etcd's pod archives the data of a host that joins the cluster again."""
    if file.path != get_own_database_path(context, file.host):
        return file
    current = read_database(context, file.host, file.path)
    if current.revision == file.revision:
        return file
    moved = (entry for entry in read_moved_databases(context, file.host) if entry.revision == file.revision)
    if entry := next(moved, None):
        return replace(file, path=entry.path)
    # The old members may have written more. Data that is far ahead, or behind, is the restored cluster's.
    may_be_old = current.is_unread or 0 < current.revision - file.revision < MIN_REVISION_MARGIN
    return file if may_be_old else replace(file, path="")


def _use_first_intact[T](
    report: Reporter, files: Sequence[OldFile], collect: Callable[[OldFile, str], T]
) -> tuple[OldFile, T]:
    """Return the first file that exists and is not damaged, and what ``collect`` has made of it."""
    problem = "is intact"
    for number, file in enumerate(files):
        if not file.path:
            report.log(f"The old data in etcd's directory on {file.host} is gone.")
            continue
        try:
            result = collect(file, str(number))
        except NotFound as error:
            report.log(error.message)
        except DamagedDatabase as damage:
            report.log(f"{file.path} on {file.host} cannot be used. {damage.message}")
        except MissingKeys as error:
            report.log(f"{file.path} on {file.host} cannot be used. {error.message}")
            problem = "has the keys of the encrypted data"
        else:
            return file, result
    locations = join_with_and([f"{file.path or 'the old data'} on {file.host}" for file in files])
    raise NotAllowed(
        f"None of these files {problem}: {locations}. Nothing was stopped.",
        Advice("Abandon this run, and restore a backup:", punctuate(format_key(WriteKey.RESTORE))),
        code=Refusal.DATA_MISSING,
    )


def _list_data_warnings(context: StepContext, facts: SnapshotFacts, last_revision: int) -> list[str]:
    warnings = database_copies.list_alarm_warnings(facts)
    if facts.revision < last_revision:
        warnings.append(
            f"The old cluster's last writes, up to revision {format_number(last_revision)}, are lost."
        )
    old_version, version = facts.openshift.version, context.view().openshift.version
    if old_version and version and old_version != version:
        warnings.append(f"This data is from OpenShift {old_version}, so it may not start on {version}.")
    return warnings
