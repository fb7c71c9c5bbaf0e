"""Download both files of a backup, compare their digests, and then verify every byte.

What was learned from the host is saved next to the files (``DownloadRecord``), so that later steps do not
need the host, which may fail at any time.
"""

import json
import os
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import lock_directory, translate_os_errors, write_file_atomically
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import RecordedCopy
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.backups.time_taken import UNKNOWN_CLOCK, resolve_backup_time
from etcdtui.model.backups.verification import describe_revision_lag
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.procedures.backup import manifests, verify_on_host
from etcdtui.procedures.backup.decision import BackupDecision, BackupPaths
from etcdtui.procedures.backup.downloads.host_files import fetch_from_host
from etcdtui.procedures.backup.downloads.verify_download import OUTCOME_SYMBOLS, verify_downloaded_files
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext, pass_with_warnings
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.remote.host_download import HostFileSpec
from etcdtui.text import format_size

DOWNLOAD_RECORD_FILE = ".arrival.json"
_LISTING_RETRY_TIMEOUT = 15.0  # seconds; after that, a new backup on another member is quicker
BackupPathsResolver = Callable[[StepContext], BackupPaths]


@dataclass(frozen=True, slots=True)
class DownloadRecord:
    """What was known about a downloaded backup on its host.

    ``taken`` is in epoch seconds on the local clock. ``digests`` maps file names to SHA-256 digests in hex,
    as computed on the host. ``just_taken`` is true if the same run took and downloaded the backup.
    """

    host: str
    directory: str
    stamp: str
    taken: float
    digests: dict[str, str]
    just_taken: bool

    def save(self, directory: Path) -> None:
        """Write the record into ``directory``. Raises LocalFileError."""
        write_file_atomically(directory / DOWNLOAD_RECORD_FILE, json.dumps(asdict(self)).encode())

    @classmethod
    def load(cls, directory: Path) -> DownloadRecord | None:
        """Read the record in ``directory``, or return None if there is no valid one. Raises
        LocalFileError."""
        path = directory / DOWNLOAD_RECORD_FILE
        if not path.exists():
            return None
        with translate_os_errors(f"{path} cannot be read"):
            raw = path.read_bytes()
        try:
            return cls(**json.loads(raw))
        except ValueError, TypeError:
            return None


def _choose_paths(context: StepContext, stamp: str, host: str) -> BackupPaths:
    """A download that was started under the host's former name stays where it is."""
    host_view = context.view().find_host(host)
    if host_view and host_view.former_name:
        former_paths = BackupPaths.for_backup(context.backup_locations, stamp, host_view.former_name)
        if os.path.isdir(former_paths.directory):
            return former_paths
    return BackupPaths.for_backup(context.backup_locations, stamp, host)


@deferred
def resolve_backup_paths(context: StepContext, decision: BackupDecision) -> BackupPaths:
    """Return the paths of this run's backup. The host is queried only if it has not been downloaded yet."""
    if decision.stamp:
        stamps: tuple[str, ...] = (decision.stamp,)
    else:
        stamps = verify_on_host.parse_stamps(context.get_step_output("take"))
    for stamp in stamps:
        backup_paths = _choose_paths(context, stamp, decision.host)
        if DownloadRecord.load(backup_paths.directory) is not None:
            return backup_paths
    backup = decision.require_backup(context)
    return _choose_paths(context, backup.stamp, decision.host)


@deferred_work
def download_backup_files(context: StepContext, report: Reporter, decision: BackupDecision) -> CheckResult:
    """Download both files, hashing them in transit, and compare the digests with the host's."""
    deadline = context.now() + _LISTING_RETRY_TIMEOUT
    backup = retry_while_unreachable(
        report,
        lambda: decision.require_backup(context),
        decision.host,
        has_time=lambda: context.now() < deadline,
    )
    backup_paths = _choose_paths(context, backup.stamp, decision.host)
    sources = [HostFileSpec(f"{backup.directory}/{file.name}", file.size) for file in backup.files]
    downloaded_files = fetch_from_host(
        context, report, decision.host, sources, backup_paths.directory, decision.layout
    )
    for file in downloaded_files:
        report.log(f"{file.path.name}  {format_size(file.size)}  sha256 {file.sha256}")
    digests = {file.path.name: file.sha256 for file in downloaded_files}
    just_taken = not decision.stamp  # a plan has a stamp only if the backup already existed
    taken_at = _estimate_time_taken(context.view(), backup, just_taken=just_taken)
    record = DownloadRecord(backup.host, backup.directory, backup.stamp, taken_at, digests, just_taken)
    record.save(backup_paths.directory)
    total = format_size(sum(file.size for file in downloaded_files))
    return CheckResult(
        True, f"Both files ({total}) are in {backup_paths.directory}, and their SHA-256 digests match."
    )


@deferred_work
def verify_local_backup(
    context: StepContext, report: Reporter, resolve_paths: BackupPathsResolver
) -> CheckResult:
    """Verify every byte of both files and write the result into the manifest beside them."""
    directory = resolve_paths(context).directory
    record = DownloadRecord.load(directory)
    if record is None:
        raise NotAllowed(
            f"etcdtui has not downloaded a backup to {directory}.",
            "Copy it from the cluster again.",
            code=Refusal.NO_BACKUP,
        )
    with lock_directory(directory):
        return _verify_and_write_manifest(context, report, directory, record)


def _verify_and_write_manifest(
    context: StepContext, report: Reporter, directory: Path, record: DownloadRecord
) -> CheckResult:
    """Verify the downloaded files, check which cluster they belong to, and write their manifest.

    The result is a failure if they are damaged, belong to another cluster, or failed an earlier rehearsal.
    """
    downloaded = verify_downloaded_files(directory, record.host, record.digests, report)
    if rejected := downloaded.reject_if_bad():
        return rejected
    verification = downloaded.snapshot_verification
    view, now = context.view(), context.now()
    assert verification.facts is not None
    # A cluster ID that is only cached must not invalidate a backup that was just taken from this cluster.
    current_version = ClusterVersion() if view.is_cluster_id_cached and record.just_taken else view.openshift
    running_cluster = replace(get_cluster_identity(view), openshift=current_version)
    identity = identify_origin(verification.facts, running_cluster)
    report.log(f"{OUTCOME_SYMBOLS[identity.check.outcome]} {identity.check.name}: {identity.evidence}")
    refusal = CheckResult(
        False,
        f"{verification.name} must not be restored here. {identity.evidence} Use another backup.",
        code=Refusal.OTHER_CLUSTER,
    )
    if identity.is_foreign and not verification.facts.openshift.is_different_cluster(current_version):
        return refusal  # write no manifest, because it could not name the other cluster
    copies = (
        RecordedCopy(record.host, record.directory, manifests.to_utc_datetime(now), "sha256 made there"),
        RecordedCopy(LOCAL_MACHINE.name, str(directory), manifests.to_utc_datetime(now), "sha256 made here"),
    )
    manifest = manifests.build_manifest(
        view,
        downloaded.backup,
        verification,
        downloaded.resources_verification,
        [*downloaded.checks, identity.check],
        taken_at=record.taken,
        verified_at=now,
        copies=copies,
        current_version=current_version,
        just_taken=record.just_taken,
    )
    known_manifests = [
        copy.manifest for backup in view.known_backups for copy in backup.copies if copy.manifest
    ]
    manifest = downloaded.save_manifest(manifest, known_manifests)
    if identity.is_foreign:
        return refusal
    if not manifest.is_good:
        return CheckResult(
            False,
            f"{verification.name} is intact, but {manifests.REHEARSAL_FAILED_MESSAGE}",
            code=Refusal.BAD_BACKUP,
        )
    messages = [verification.format_verdict(get_hint_style()), downloaded.resources_verification.verdict]
    warnings: list[str] = []
    live_revisions = [
        endpoint.status.value.revision for endpoint in view.endpoints if endpoint.status.value is not None
    ]
    if live_revisions:
        comparison = describe_revision_lag(verification.facts.last_revision, max(live_revisions))
        if verification.facts.last_revision > max(live_revisions):
            warnings.append(comparison)
        else:
            messages.append(comparison)
    if identity.is_foreign is None:  # it is unknown which cluster the backup belongs to
        warnings.append(f"{identity.evidence} A restore will ask you to type a confirmation.")
    return pass_with_warnings(" ".join(messages), *warnings)


def _estimate_time_taken(view: ClusterView, backup: BackupSet, *, just_taken: bool) -> float:
    """Return the time at which the snapshot was started, on the local clock."""
    facts = next((host.facts.value for host in view.hosts if host.name == backup.host), None)
    clock_offset = facts.clock_offset if facts else None
    modified_on_host = backup.snapshot.modified if backup.snapshot else backup.last_modified
    written_at = modified_on_host - (clock_offset or 0.0)
    host_clock = facts.clock if facts else UNKNOWN_CLOCK
    stamp_time = resolve_backup_time(backup.stamp, written_at, host_clock)
    # The file of a new backup was not copied, so its time is better than a stamp that disagrees with it.
    return stamp_time.timestamp if stamp_time and (stamp_time.certain or not just_taken) else written_at
