"""Prune old backups on hosts, on this machine and in stores. They are listed before they are removed.

During a long removal, it checks every few seconds whether the rules still keep the same backups.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from etcdtui.advice_text import Advice
from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import PART_SUFFIX, PartialFile, lock_directory, sync_directory, translate_os_errors
from etcdtui.model.backups.file_names import ENCRYPTED_SUFFIX, format_manifest_name
from etcdtui.model.backups.listing import WRITE_IDLE_SECONDS
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.backups.origin import Origin, RunningCluster, identify_origin
from etcdtui.model.backups.retention import (
    RetentionCandidate,
    RetentionResult,
    RetentionRule,
    apply_retention_rule,
)
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, describe_unknown, list_unknown
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import Retention
from etcdtui.procedures.backup.downloads.download import DOWNLOAD_RECORD_FILE
from etcdtui.procedures.backup.downloads.fetch_steps import FETCHED_MANIFEST_FILE
from etcdtui.procedures.backup.foreign_backups import describe_exempt_backups
from etcdtui.procedures.backup.host_selection import MAX_CLOCK_OFFSET_SECONDS
from etcdtui.procedures.backup.needed_copies import (
    NeededCopy,
    describe_needed_backups,
    find_needed_copies,
    get_copy_key,
)
from etcdtui.procedures.backup.open_runs import are_locks_awaited, are_locks_unread
from etcdtui.procedures.backup.spare_copies import DEFAULT_HOST_RULE, find_unspared_copies
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    LabelledLines,
    Reporter,
    StepContext,
    pass_with_warnings,
)
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.states import GateKind
from etcdtui.shell import load_script
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.kept_versions import describe_kept_versions
from etcdtui.text import format_count, format_duration, format_size, join_with_and, sanitize

REMOVE_TIMEOUT = 60.0  # seconds for removing files on a host
LISTING_TIMEOUT = 30.0  # seconds to wait for fresh listings of all locations
AUXILIARY_FILE_PATTERNS = (
    DOWNLOAD_RECORD_FILE,
    FETCHED_MANIFEST_FILE,
    ".*.age",
    "*.refuted",
    f"*.json.*{PART_SUFFIX}",
)
"""Auxiliary files next to a backup: download records, encrypted files from an interrupted transfer,
damaged files and their manifests, and partial versions of any of these.
"""
EXIT_FILES_EXIST = 3  # the script found that the backup's files exist again
BACKUPS_REMOVED: Final = StepChange("old backups are removed", "cannot be undone")
_REMOVE_ORPHAN_SCRIPT = load_script("backup/remove_orphan_manifest")
_BACKUP_DIRECTORY_PATTERN = re.compile(r"\d{4}-\d\d-\d\d_\d{6}-")
_BACKUP_FILE_PATTERN = re.compile(
    r"(?:snapshot_\d{4}-\d\d-\d\d_\d{6}(?:__POSSIBLY_DIRTY__)?(?:\.db|\.manifest\.json)"
    r"|static_kuberesources_\d{4}-\d\d-\d\d_\d{6}(?:__POSSIBLY_DIRTY__)?\.tar\.gz)(?:\.age|\.part)?\Z"
)


@dataclass(frozen=True, slots=True)
class PruneCandidate:
    """A backup to remove from one location, and the reason. Removing one that ``is_spare`` loses nothing."""

    copy: BackupCopy
    reason: str
    is_spare: bool = False

    @property
    def key(self) -> tuple[str, str, str]:
        return self.copy.location.name, self.copy.file_set.directory, self.copy.file_set.stamp


def make_rule_lookup(locations: BackupLocations) -> Callable[[Location], RetentionRule]:
    """Return a function that gives the configured retention rule of a location."""
    stores = {store.name: store.rule for store in locations.stores}

    def get_rule(location: Location) -> RetentionRule:
        match location.kind:
            case LocationKind.HOST:
                return locations.rule_on_hosts
            case LocationKind.LOCAL:
                return locations.rule
        return stores.get(location.name, RetentionRule())

    return get_rule


def apply_retention_rules(
    view: ClusterView, locations: BackupLocations, now: float
) -> Mapping[Location, RetentionResult]:
    """Decide what to keep and what to remove in each location that has a rule and can be listed.

    Hosts always have one. Their default is only for backups that etcdtui has taken itself.
    """
    has_default = locations.rule_on_hosts.is_empty
    default = DEFAULT_HOST_RULE.widen(locations.host_minimum)
    get_rule = make_rule_lookup(replace(locations, rule_on_hosts=default) if has_default else locations)
    cluster = get_cluster_identity(view)
    unavailable = _find_unlisted(view)
    candidates_by_location: dict[Location, list[RetentionCandidate]] = {}
    for backup in view.known_backups:
        for copy in backup.copies:
            is_own = copy.manifest is not None and copy.manifest.is_taken_by_etcdtui
            if has_default and copy.location.is_host and not is_own:
                continue
            if not (backup.is_pre_update or _is_managed_elsewhere(view, locations, copy)):
                candidate = _make_retention_candidate(backup, copy, cluster)
                candidates_by_location.setdefault(copy.location, []).append(candidate)
    return {
        location: apply_retention_rule(candidates, get_rule(location), now, zone=None)
        for location, candidates in candidates_by_location.items()
        if location not in unavailable and not get_rule(location).is_empty
    }


def _find_unlisted(view: ClusterView) -> Mapping[Location, Unknown]:
    """A listing that is older than the wait for a new one may show backups that are gone by now."""
    return find_unlisted_locations(view, LISTING_TIMEOUT)


def _require_local_listing(view: ClusterView) -> None:
    """Raise NotAllowed without it, because only a local copy records that a backup failed its rehearsal."""
    if gaps := list_unknown(_find_unlisted(view).get(LOCAL_MACHINE)):
        raise NotAllowed(
            f"Could not list the backups on {describe_unknown(gaps)}. It is unknown which backups failed "
            "their rehearsal, so none are removed.",
            "Check the backup directory, then try again.",
            code=Refusal.STALE_DATA,
        )


def _describe_kept_backups(view: ClusterView, locations: BackupLocations, now: float) -> str:
    """Describe what the rules are not applied to: other clusters' backups, and unlisted locations."""
    get_rule = make_rule_lookup(locations)
    names = [
        sanitize(location.label, 100) for location in _find_unlisted(view) if not get_rule(location).is_empty
    ]
    unlisted_note = f"Not listed, and so not pruned: {join_with_and(names)}." if names else ""
    return f"{describe_exempt_backups(apply_retention_rules(view, locations, now))} {unlisted_note}".strip()


def _is_managed_elsewhere(view: ClusterView, locations: BackupLocations, copy: BackupCopy) -> bool:
    """Return whether the copy is outside etcdtui's backup directory, on this machine or on a host.

    Such backups are left to their owners and do not count towards a rule.
    """
    if copy.location.kind is LocationKind.LOCAL:
        return bool(locations.former_directories) and locations.is_in_former_directory(
            copy.file_set.directory
        )
    if not copy.location.is_host:
        return False
    facts = next((host.facts.value for host in view.hosts if host.name == copy.location.name), None)
    if not facts or not facts.backup_directory:
        return False
    return not f"{copy.file_set.directory}/".startswith(f"{facts.backup_directory}/")


def require_clocks_in_sync(view: ClusterView, locations: BackupLocations) -> None:
    """Raise NotAllowed if a rule counts days and a host's clock differs from the local one, or none was read.

    With a wrong clock, every backup could look too old.
    """
    if not any(rule.days for rule in (*locations.rules, locations.host_minimum)):
        return
    if view.hosts and all(host.facts.value is None for host in view.hosts):
        raise NotAllowed(
            "No host's clock could be compared with this machine's. The age of backups is uncertain, so "
            "none are removed.",
            advise_on_connection(view),
            code=Refusal.STALE_DATA,
        )
    for host in view.hosts:
        # A slow answer has no offset, unless it shows that the clock is wrong.
        offset = host.facts.value.clock_offset if host.facts.value else None
        if offset is not None and abs(offset) > MAX_CLOCK_OFFSET_SECONDS:
            direction = "ahead of" if offset > 0 else "behind"
            raise NotAllowed(
                f"The clock of {host.name} is {format_duration(abs(offset))} {direction} this machine's. "
                "The age of backups is uncertain, so none are removed.",
                "Compare chrony on the hosts with this machine's clock, then try again.",
                code=Refusal.CLOCK_OFF,
            )


def _determine_origin(copy: BackupCopy, cluster: RunningCluster) -> Origin:
    """Determine which cluster a backup belongs to.

    Because a removal cannot be undone, it counts as this cluster's only if the etcd cluster ID matches too.
    """
    manifest = copy.manifest
    if copy.damage:  # what is left of it may be needed
        return Origin.UNKNOWN
    if manifest is None:
        # Partial files in this cluster's own directory were left by an abandoned fetch.
        is_leftover = (
            copy.location == LOCAL_MACHINE
            and copy.file_set.has_partial_file
            and not (copy.manifest_error or copy.manifest_unread)
        )
        return Origin.THIS if is_leftover and cluster.etcd_id else Origin.UNKNOWN
    origin = identify_origin(manifest, cluster).origin
    has_same_etcd_id = bool(cluster.etcd_id) and manifest.cluster_id == cluster.etcd_id
    if origin is Origin.THIS and not has_same_etcd_id:
        return Origin.UNKNOWN
    return origin


def select_removable(
    view: ClusterView, locations: BackupLocations, now: float, runs: Iterable[RunRecord]
) -> tuple[tuple[PruneCandidate, ...], list[NeededCopy], str]:
    """Return what to remove, the expired copies that are still needed, and why the hosts spare no others.

    Backups come by location and newest first, and then manifests without files.
    """
    expired = [
        PruneCandidate(ruling.backup.key, ", ".join(ruling.reasons))  # type: ignore[arg-type]
        for outcome in apply_retention_rules(view, locations, now).values()
        for ruling in outcome.delete
    ]
    unspared_note = ""
    if locations.rule_on_hosts.is_empty:
        expired, unspared_note = _drop_unspared(view, expired)
    needed = find_needed_copies(view, [candidate.copy for candidate in expired], runs)
    needed_keys = {get_copy_key(entry.copy) for entry in needed}
    backups = (candidate for candidate in expired if get_copy_key(candidate.copy) not in needed_keys)
    return (*backups, *_find_orphaned_manifests(view, locations)), needed, unspared_note


def _drop_unspared(view: ClusterView, expired: Sequence[PruneCandidate]) -> tuple[list[PruneCandidate], str]:
    on_hosts = [candidate for candidate in expired if candidate.copy.location.is_host]
    elsewhere = [candidate for candidate in expired if not candidate.copy.location.is_host]
    unspared, note = find_unspared_copies(
        view,
        [candidate.copy for candidate in on_hosts],
        [candidate.copy for candidate in elsewhere],
        _find_unlisted(view),
    )
    spare = [replace(candidate, is_spare=True) for candidate in on_hosts if candidate.copy not in unspared]
    return spare + elsewhere, note


def _find_orphaned_manifests(view: ClusterView, locations: BackupLocations) -> Iterator[PruneCandidate]:
    """Yield this cluster's manifests whose files are gone. An interrupted removal leaves them behind."""
    get_rule = make_rule_lookup(locations)
    cluster = get_cluster_identity(view)
    unavailable = _find_unlisted(view)
    for location_view in view.locations:
        if location_view.location in unavailable or get_rule(location_view.location).is_empty:
            continue
        for copy in location_view.copies.value or ():
            manifest = copy.manifest
            if manifest is None or copy.file_set.files:
                continue
            is_from_this_cluster = _determine_origin(copy, cluster) is Origin.THIS
            if not is_from_this_cluster or _is_managed_elsewhere(view, locations, copy):
                continue
            expected_name = manifest.snapshot.name.removesuffix(".db") + MANIFEST_SUFFIX
            if format_manifest_name(copy.file_set) == expected_name:
                yield PruneCandidate(copy, "its files are already gone")


def format_by_location(candidates: Sequence[PruneCandidate]) -> LabelledLines:
    """Return a line for the backups, and one for the leftover manifests, in each location."""
    by_location: dict[str, list[PruneCandidate]] = {}
    for candidate in candidates:
        by_location.setdefault(candidate.copy.location.label, []).append(candidate)
    lines: list[tuple[str, str]] = []
    for label, in_location in by_location.items():
        file_sets = [candidate.copy.file_set for candidate in in_location]
        backup_stamps = [file_set.stamp for file_set in file_sets if file_set.files]
        manifest_stamps = [file_set.stamp for file_set in file_sets if not file_set.files]
        for noun, stamps in (("backup", backup_stamps), ("leftover manifest", manifest_stamps)):
            if stamps:
                lines.append((label, f"{format_count(len(stamps), noun)}: {join_with_and(stamps)}"))
    return tuple(lines)


class Pruner:
    """Asks for confirmation, then removes exactly what was listed.

    It uses the recorded ``rules``, or the currently configured ones if they are None.
    """

    def __init__(self, rules: Retention | None = None, *, optional: bool = True) -> None:
        self._rules = rules
        self._optional = optional
        self._confirmed_keys: frozenset[tuple[str, str, str]] = frozenset()
        self._queue: list[PruneCandidate] = []  # what the running step has yet to remove
        self._removed: list[PruneCandidate] = []

    def make_condition(self, step_key: str) -> Condition:
        """Return the condition that the backups that allow a removal still exist.

        If it breaks, the step starts again and keeps whatever is needed now. That needs no new question.
        """
        return Condition("backups are superseded", self._check_queue_removable, frozenset({step_key}))

    def _check_queue_removable(self, context: StepContext) -> CheckResult:
        if queued_keys := {candidate.key for candidate in self._queue}:
            removable, _ = self._find_removable(context)
            if not queued_keys <= {candidate.key for candidate in removable}:
                return CheckResult(False, "The backups have changed. Try again.", code=Refusal.STATE_CHANGED)
        return CheckResult(True, "Only backups that the retention rules do not keep are removed.")

    def make_gate(self, context: StepContext) -> Gate:
        """Return the gate that lists what will be removed.

        No question is asked if there is nothing to remove, or if that cannot be determined. The step's action
        reports those cases. Nor does a backup ask about spare copies, or a timer without --yes would fill the
        disks.
        """
        removable: tuple[PruneCandidate, ...] = ()
        with suppress(NotAllowed):
            removable, exempt_note = self._find_removable(context)
        self._confirmed_keys = frozenset(candidate.key for candidate in removable)
        if all(candidate.is_spare and self._optional for candidate in removable):
            return Gate()
        total = format_size(sum(candidate.copy.file_set.size for candidate in removable))
        prompt = f"Remove {format_count(len(removable), 'old backup')} ({total})? This cannot be undone."
        facts = format_by_location(removable)
        if exempt_note:
            facts = (*facts, ("Kept", exempt_note))
        return Gate(GateKind.CONFIRM, prompt=prompt, optional=self._optional, facts=facts, action="Remove")

    def remove_confirmed(self, context: StepContext, report: Reporter) -> CheckResult:
        """Remove the backups that were listed and that the rules still allow to be removed."""
        if not get_cluster_identity(context.view()).etcd_id:
            return CheckResult(
                False,
                Advice(
                    "No member has responded, so it is unknown which backups are this cluster's.",
                    advise_on_connection(context.view()),
                ),
            )
        still_removable, exempt_note = self._find_removable(context)
        removable = [candidate for candidate in still_removable if candidate.key in self._confirmed_keys]
        if still_removable and not self._confirmed_keys:
            return CheckResult(False, "The old backups could not be listed for confirmation. Try again.")
        _remove_empty_local_directories(context.backup_locations.directory, context.now())
        if not removable and not self._removed:
            return CheckResult(True, f"No backups needed to be removed. {exempt_note}".rstrip())
        self._queue = removable
        try:
            errors, warnings = self._remove_queued(context, report)
        finally:
            self._queue = []
        context.refresh_backup_listings(LISTING_TIMEOUT)
        removed_count = len(self._removed)
        if errors:
            return CheckResult(
                False, f"{removed_count} of {removed_count + len(errors)} removed. {errors[0]}"
            )
        manifest_count = sum(not candidate.copy.file_set.files for candidate in self._removed)
        counts = _format_counts(removed_count - manifest_count, manifest_count)
        return pass_with_warnings(f"{counts} removed. {exempt_note}".rstrip(), *warnings)

    def _remove_queued(self, context: StepContext, report: Reporter) -> tuple[list[str], list[str]]:
        """Remove the queued backups. Return the errors, and a warning for each host that went down.

        A backup has told the user by now that a node can reboot.
        """
        errors, warnings = [], []
        copies = (candidate.copy for candidate in reversed(self._queue) if candidate.copy.file_set.files)
        for location, copy in {copy.location: copy for copy in copies}.items():
            if location.kind is LocationKind.STORE:
                open_store = context.backup_locations.get_store(location.name).open
                warnings.append(describe_kept_versions(open_store, copy))
        while self._queue:
            report.check_before_change()
            candidate = self._queue.pop(0)
            label = f"{candidate.copy.location.label}: {candidate.copy.file_set.stamp}"
            try:
                remove_backup_copy(context, candidate.copy)
            except EtcdTuiError as exc:
                report.log(f"NOT removed {label}: {exc.message}")
                location = candidate.copy.location
                if isinstance(exc, Unreachable) and location.is_host:
                    warnings.append(f"{location.label} has stopped responding, so it keeps old backups.")
                    self._queue = [other for other in self._queue if other.copy.location != location]
                else:
                    errors.append(str(exc))
            else:
                self._removed.append(candidate)
                report.log(f"removed {label} ({candidate.reason})")
        return errors, warnings

    def _find_removable(self, context: StepContext) -> tuple[tuple[PruneCandidate, ...], str]:
        """Return the backups to remove, and a message about those that are kept regardless of the rules."""
        locations = (
            self._rules.apply_to(context.backup_locations) if self._rules else context.backup_locations
        )
        view = context.refresh_backup_listings(LISTING_TIMEOUT)
        require_clocks_in_sync(view, locations)
        _require_local_listing(view)
        removable, needed, unspared_note = select_removable(
            view, locations, context.now(), context.list_runs()
        )
        # After a backup, pruning is a side issue, and the only host may be rebooting already.
        if not self._optional and are_locks_awaited(view) and any(entry.run for entry in needed):
            raise NotAllowed(
                "No host answers, so it is unknown whether a restore needs old backups. None are removed.",
                advise_on_connection(view),
                code=Refusal.STALE_DATA,
            )
        notes = [
            *describe_needed_backups(needed),
            unspared_note,
            _describe_kept_backups(view, locations, context.now()),
        ]
        if removable and are_locks_unread(view):
            notes.append("Without SSH, it was not checked whether a colleague is restoring a backup.")
        return removable, " ".join(filter(None, notes))


def remove_backup_copy(context: StepContext, copy: BackupCopy) -> None:
    """Remove the files of one backup from one location. The manifest goes last, because it identifies them.

    Raises NotAllowed if a name is not that of a backup file. The location's errors are passed on.
    """
    names = [copy.get_stored_name(file) for file in copy.file_set.files]
    names.append(format_manifest_name(copy.file_set))
    for name in names:
        if not _BACKUP_FILE_PATTERN.fullmatch(name):
            raise NotAllowed(
                f"{sanitize(name)} is not the name of a backup file, so it was not removed.",
                "Check that file, and remove it by hand if it is not needed.",
                code=Refusal.FILE_EXISTS,
            )
    location, directory = copy.location, copy.file_set.directory
    if not copy.file_set.files:
        _remove_orphaned_manifest(context, copy)
        return
    match location.kind:
        case LocationKind.HOST:
            layout = context.get_layout(location.name)
            argv = (*layout.sudo, "rm", "-f", "--", *(f"{directory}/{name}" for name in names))
            result = context.runner(location.name).run(argv, timeout=REMOVE_TIMEOUT)
            if not result.ok:
                reason = result.reason
                message = f"The backup {copy.file_set.stamp} on {location.name} was not removed"
                raise CommandFailed(f"{message}: {reason}.", stderr=reason)
            _remove_empty_copy_directory(context, copy)
        case LocationKind.LOCAL:
            _remove_local_files(Path(directory), names)
        case LocationKind.STORE:
            store = context.backup_locations.get_store(location.name).open()
            for name in names:
                store.delete(f"{directory}/{name}")


def _remove_orphaned_manifest(context: StepContext, copy: BackupCopy) -> None:
    """Remove a manifest after checking again that its files are gone. Raises like ``remove_backup_copy``."""
    location, directory = copy.location, copy.file_set.directory
    name = format_manifest_name(copy.file_set)
    manifest = copy.manifest
    assert manifest is not None
    possible_names = [
        file.name + suffix for file in manifest.files for suffix in ("", PART_SUFFIX, ENCRYPTED_SUFFIX)
    ]
    exists_error = NotAllowed(
        f"The backup {copy.file_set.stamp} has reappeared {location.phrase}, so its manifest is kept.",
        "Check that location.",
        code=Refusal.FILE_EXISTS,
    )
    match location.kind:
        case LocationKind.HOST:
            sudo = context.get_layout(location.name).sudo
            paths = (f"{directory}/{file_name}" for file_name in (name, *possible_names))
            argv = (*sudo, "sh", "-c", _REMOVE_ORPHAN_SCRIPT, "remove-manifest", *paths)
            result = context.runner(location.name).run(argv, timeout=REMOVE_TIMEOUT)
            if result.status == EXIT_FILES_EXIST:
                raise exists_error
            if not result.ok:
                reason = result.reason
                raise CommandFailed(
                    f"Cannot remove {directory}/{name} on {location.name}: {reason}.", stderr=reason
                )
            _remove_empty_copy_directory(context, copy)
        case LocationKind.LOCAL:
            _remove_local_files(Path(directory), [name], unless_present=possible_names)
        case LocationKind.STORE:
            store = context.backup_locations.get_store(location.name).open()
            if any(store.stat(f"{directory}/{file_name}") for file_name in possible_names):
                raise exists_error
            store.delete(f"{directory}/{name}")


def _remove_empty_copy_directory(context: StepContext, copy: BackupCopy) -> None:
    """Remove the directory of a copy that came from another host, unless it still contains files."""
    directory, host = copy.file_set.directory, copy.location.name
    has_own_directory = Path(directory).name.startswith(f"{copy.file_set.stamp}-")
    if has_own_directory:
        with suppress(EtcdTuiError):  # the backup itself is gone, which is what matters
            context.runner(host).run(
                (*context.get_layout(host).sudo, "rmdir", "--", directory), timeout=REMOVE_TIMEOUT
            )


def _remove_local_files(directory: Path, names: Sequence[str], unless_present: Sequence[str] = ()) -> None:
    """Remove the files ``names``, of which the last is the manifest, and the auxiliary files.

    Raises NotAllowed if any file in ``unless_present`` exists.
    """
    with (
        lock_directory(directory),
        translate_os_errors(f"{directory} cannot be cleaned up"),
        ExitStack() as locks,
    ):
        # Lock the partial files too: their transfer may be stalled rather than over.
        for part in directory.glob(f"*{PART_SUFFIX}"):
            locks.enter_context(PartialFile(part.with_name(part.name.removesuffix(PART_SUFFIX))))
        manifest_path = directory / names[-1]
        locks.enter_context(manifests.lock_manifest(manifest_path))
        if any((directory / name).exists() for name in unless_present):
            raise NotAllowed(
                f"A backup has reappeared in {directory}, so its manifest is kept.",
                "Check that directory.",
                code=Refusal.FILE_EXISTS,
            )
        auxiliary_paths = [path for pattern in AUXILIARY_FILE_PATTERNS for path in directory.glob(pattern)]
        # As long as the manifest is left, the next run finishes the removal.
        for path in (*(directory / name for name in names[:-1]), *auxiliary_paths, manifest_path):
            path.unlink(missing_ok=True)
        try:
            directory.rmdir()
        except OSError:  # it contains other files
            sync_directory(directory)
        else:
            sync_directory(directory.parent)


def _remove_empty_local_directories(parent: Path, now: float) -> None:
    """Remove what a kill after the last file has left. A new directory may be about to get a download."""
    with suppress(OSError), os.scandir(parent) as entries:
        for entry in entries:
            with suppress(OSError):  # above all, if it is not empty
                if (
                    _BACKUP_DIRECTORY_PATTERN.match(entry.name)
                    and now - entry.stat().st_mtime > WRITE_IDLE_SECONDS
                ):
                    os.rmdir(entry)


def _format_counts(backup_count: int, manifest_count: int) -> str:
    parts = []
    if backup_count or not manifest_count:
        parts.append(format_count(backup_count, "old backup"))
    if manifest_count:
        parts.append(format_count(manifest_count, "leftover manifest"))
    return join_with_and(parts)


def _make_retention_candidate(
    backup: Backup, copy: BackupCopy, cluster: RunningCluster
) -> RetentionCandidate:
    """Collect what a retention rule needs to know about one copy of a backup."""
    manifest = copy.manifest
    return RetentionCandidate(
        key=copy,
        taken_at=manifest.taken_at.timestamp() if manifest else copy.file_set.taken_at,
        origin=_determine_origin(copy, cluster),
        verified=copy.is_verified,
        complete=copy.is_complete,
        recognised=copy.file_set.compressed_snapshot is None,
        busy=copy.file_set.writing,
        dirty=copy.file_set.dirty,
        # This includes the copy that was rehearsed, which holds the only record of the failure.
        failed_rehearsal=backup.failed_rehearsal is not None,
        backup_id=id(backup),
    )
