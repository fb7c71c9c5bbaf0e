"""Rules that check that the backups in all locations are verified, recent, off-cluster and complete."""

from collections.abc import Iterator
from functools import lru_cache

from etcdtui import text
from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.file_names import format_manifest_name
from etcdtui.model.backups.locations import Backup, BackupCopy, Location, LocationView
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.identity_key import IdentityKey
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_doubted_backups,
    describe_outdating_event,
    describe_searched_directories,
    describe_searched_stores,
    find_all_pending_uploads,
    find_latest_current_backup,
    find_latest_verified_backup,
    list_own_backups,
)
from etcdtui.model.cluster.unread_sources import SourceKind, has_late_source
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.findings.host_backups import (
    COMPARE_CLOCKS_NOTE,
    advise_copying_backup_off,
    advise_taking_backup,
    describe_no_backup_found,
)
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_rows

UPLOAD_GRACE_SECONDS = 900.0  # For this long after its verification, a backup may still be uploading.
MAX_LISTED_BACKUPS = 3  # in one sentence


def check_latest_verified_backup(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report whether the latest verified backup is missing, too old, only on the cluster, or fine."""
    if not _list_non_host_locations(view):
        return
    latest = find_latest_verified_backup(view)
    latest_off_cluster = find_latest_current_backup(view, off_cluster=True)
    if latest_off_cluster is not None and _get_backup_age(view, latest_off_cluster) <= view.max_backup_age:
        yield Finding(
            FindingCode.BACKUP_GOOD,
            "backup",
            Severity.GOOD,
            "Last verified backup off the cluster: "
            f"{text.format_duration(_get_backup_age(view, latest_off_cluster))} old.",
            make_rows("Backup", _describe_backup_locations(latest_off_cluster)),
        )
    elif has_late_source(view, SourceKind.HOST, SourceKind.LOCATION):
        return  # A location that has not been listed yet may have the missing backup.
    elif latest is None:
        yield _make_no_verified_backup_finding(view, health)
    elif event := describe_outdating_event(view, latest):
        yield Finding(
            FindingCode.BACKUP_OLD,
            "backup",
            Severity.WARNING,
            f"The last verified backup is from before {event}.",
            make_rows("Backup", _describe_backup_locations(latest))
            + make_rows("Risk", "Restoring it would not bring the cluster back as it is now."),
            advise_taking_backup(view, health),
        )
    elif _get_backup_age(view, latest) > view.max_backup_age:
        newest = list_own_backups(view)[0]  # verified or not
        evidence = (
            EvidenceRow(
                "Age",
                text.format_duration(_get_backup_age(view, latest)),
                text.format_duration(view.max_backup_age),
                is_over_limit=True,
            ),
            EvidenceRow("Backup", _describe_backup_locations(latest)),
            *make_rows(
                "Not verified", _describe_backup_locations(newest) if newest.stamp > latest.stamp else ""
            ),
        )
        yield Finding(
            FindingCode.BACKUP_OLD,
            "backup",
            Severity.WARNING,
            f"The last verified backup is {text.format_duration(_get_backup_age(view, latest))} old.",
            evidence,
            advise_taking_backup(view, health),
        )
    else:
        if latest_off_cluster is None:
            summary = (
                f"The last backup ({text.format_duration(_get_backup_age(view, latest))} old) is on "
                "the cluster only."
            )
        else:
            summary = (
                "The last backup off the cluster is "
                f"{text.format_duration(_get_backup_age(view, latest_off_cluster))} old."
            )
        yield Finding(
            FindingCode.BACKUP_NOT_OFF_CLUSTER,
            "backup",
            Severity.WARNING,
            summary,
            make_rows("Backup", *map(_describe_backup_locations, filter(None, (latest, latest_off_cluster)))),
            advise_copying_backup_off(view, health),
        )


def _make_no_verified_backup_finding(view: ClusterView, health: ClusterHealth) -> Finding:
    """Return the finding that no usable backup exists: it is missing, unverified or dated in the future."""
    unreachable = [host.name for host in view.hosts if host.facts.value is None]
    unreachable += [
        listing.location.label for listing in _list_non_host_locations(view) if not listing.is_listed
    ]

    backups = list_own_backups(view)
    future_backup = next(
        (backup for backup in backups if backup.is_verified and backup.age(view.now) is None), None
    )
    newest = next(iter(backups), None)
    step = advise_taking_backup(view, health)
    if future_backup is not None:
        code = FindingCode.BACKUP_AGE_UNKNOWN
        summary = "The last verified backup is dated in the future; its age is unknown."
        evidence: EvidenceRows = (
            EvidenceRow("Backup", _describe_backup_locations(future_backup)),
            COMPARE_CLOCKS_NOTE,
        )
    elif newest is None:
        code = FindingCode.BACKUP_MISSING
        summary = describe_no_backup_found(view)
        evidence = make_rows("Hosts", describe_searched_directories(view))
        evidence += make_rows("Stores", describe_searched_stores(view))
        if doubt := describe_doubted_backups(view):
            evidence += make_rows("Note", doubt)
        elif any(backup.has_both_files for backup in view.known_backups):
            evidence += make_rows("Note", "The backups that were found are from another cluster.")
    else:
        code = FindingCode.BACKUP_UNVERIFIED
        is_forced = newest.dirty and newest.is_verified
        summary = "Only forced backups have been verified." if is_forced else "No backup has been verified."
        note = " (packed)" if newest.is_packed else ""
        if newest.is_damaged:
            note = " (damaged)"
        evidence = make_rows("Latest backup", _describe_backup_locations(newest) + note)
    evidence += make_rows("Not reached", text.join_with_and(unreachable))
    if code is not FindingCode.BACKUP_MISSING:
        step = make_manual_step(step.message)
    if unverified := find_backup_to_verify(view):
        command = view.hints.format_cli_command("verify", unverified.stamp)
        step = make_manual_step(Advice("To verify the latest one, run:", command))
    return Finding(code, "backup", Severity.WARNING, summary, evidence, step)


def find_backup_to_verify(view: ClusterView) -> Backup | None:
    """Return the newest backup if it is recent and lacks only a verification. No new one is needed then."""
    newest = next(iter(list_own_backups(view)), None)
    if newest is None or newest.is_verified or newest.dirty or not newest.is_usable:
        return None
    if describe_outdating_event(view, newest):
        return None
    return newest if _get_backup_age(view, newest) <= view.max_backup_age else None


def check_unavailable_locations(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each store or directory that cannot be listed, with its error message."""
    for listing in _list_non_host_locations(view):
        problem = listing.copies.problem
        if problem is None:
            continue
        listing_age = listing.copies.age(view.now)
        age = "" if listing_age is None else f"{text.format_duration(listing_age)} old"
        retry_step = view.hints.choose_wording("Press r to try again.", "Run the command again.")
        yield Finding(
            FindingCode.LOCATION_UNLISTED,
            f"place-{text.sanitize(listing.location.name)}",
            Severity.WARNING,
            f"Backups {text.sanitize(listing.location.phrase)} cannot be listed.",
            make_rows("Error", problem.message) + make_rows("Listing shown", age),
            make_manual_step(text.sanitize(problem.hint) or retry_step),
            text.sanitize(listing.location.name),
        )


def check_missing_uploads(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report verified backups that are missing from a store."""
    missing_by_store: dict[str, list[Backup]] = {}
    for backup, store in find_all_pending_uploads(view):
        missing_by_store.setdefault(store, []).append(backup)
    for store, backups in missing_by_store.items():
        verification_times = [
            backup.manifest.verified_at.timestamp() for backup in backups if backup.manifest is not None
        ]
        may_be_uploading = all(
            view.now - verified_at < UPLOAD_GRACE_SECONDS for verified_at in verification_times
        )
        advice = view.hints.choose_wording(
            view.hints.format_instruction(WriteKey.UPLOAD, "upload them", view.read_only),
            advise_taking_backup(view, health).message,  # no command only uploads
        )
        yield Finding(
            FindingCode.UPLOAD_MISSING,
            f"owed-{text.sanitize(store)}",
            Severity.ADVICE if may_be_uploading else Severity.WARNING,
            f"Store “{text.sanitize(store)}” is missing "
            f"{text.format_count(len(backups), 'verified backup')}.",
            make_rows("Backups", _join_truncated([backup.stamp for backup in backups]))
            + make_rows("Note", "The next backup will also be uploaded there."),
            make_manual_step(advice),
            text.sanitize(store),
        )


def check_damaged_backups(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report incomplete copies, mismatched manifests, and backups that were taken with --force."""
    if not _list_non_host_locations(view):
        return
    for listing in view.locations:
        incomplete, mismatched = _find_faulty_copies(IdentityKey(listing.copies.value or ()))
        label = text.sanitize(listing.location.name)
        if incomplete and not listing.location.is_host:
            descriptions = [
                f"{copy.file_set.stamp} ({_describe_incompleteness(copy)})" for copy in incomplete
            ]
            yield Finding(
                FindingCode.BACKUP_INCOMPLETE,
                f"half-{label}",
                Severity.ADVICE,
                f"{text.format_count(len(incomplete), 'incomplete backup')} "
                f"{text.sanitize(listing.location.phrase)}.",
                make_rows("Backups", _join_truncated(descriptions))
                + make_rows("Note", "An interrupted upload or download can be repeated."),
                make_manual_step(FindingCode.BACKUP_INCOMPLETE.step),
                label,
            )
        if mismatched:
            mismatches = make_rows(
                "Manifest", *map(_describe_manifest_mismatch, mismatched[:MAX_LISTED_BACKUPS])
            )
            if len(mismatched) > MAX_LISTED_BACKUPS:
                mismatches += make_rows("Also", f"{len(mismatched) - MAX_LISTED_BACKUPS} more")
            manifests = "its manifest" if len(mismatched) == 1 else "their manifests"
            yield Finding(
                FindingCode.MANIFEST_MISMATCH,
                f"manifest-{label}",
                Severity.WARNING,
                f"{text.format_count(len(mismatched), 'backup does', 'backups do')} not match "
                f"{manifests} {text.sanitize(listing.location.phrase)}.",
                mismatches,
                make_manual_step(
                    Advice(
                        "Verify it before you restore from it:", view.hints.format_cli_command("verify STAMP")
                    )
                ),
                label,
            )
    dirty = _find_dirty_backups(IdentityKey(list_own_backups(view)))
    if dirty:
        described_backups = [
            f"{backup.stamp} ({text.join_with_and(backup.location_labels)})" for backup in dirty
        ]
        yield Finding(
            FindingCode.BACKUP_DIRTY,
            "dirty",
            Severity.ADVICE,
            f"{text.format_count(len(dirty), 'backup')} may be inconsistent: taken by force.",
            make_rows("Backups", _join_truncated(described_backups)),
            make_manual_step("Restore from another backup if you can."),
        )


@lru_cache(maxsize=32)
def _find_faulty_copies(
    copies: IdentityKey[tuple[BackupCopy, ...]],
) -> tuple[tuple[BackupCopy, ...], tuple[BackupCopy, ...]]:
    """Return the incomplete copies and the copies with a wrong manifest. The result is cached per listing."""
    with_files = [copy for copy in copies.value if copy.file_set.files]  # skip orphaned manifests
    incomplete = tuple(copy for copy in with_files if not copy.has_both_files and not copy.file_set.writing)
    mismatched = tuple(
        copy
        for copy in with_files
        if copy.manifest_error or (copy.is_complete and copy.manifest is not None and not copy.is_verified)
    )
    return incomplete, mismatched


@lru_cache(maxsize=16)
def _find_dirty_backups(backups: IdentityKey[tuple[Backup, ...]]) -> tuple[Backup, ...]:
    return tuple(
        backup
        for backup in backups.value
        if backup.dirty and not (backup.is_pre_restore or backup.is_pre_update)
    )


def _describe_incompleteness(copy: BackupCopy) -> str:
    backup_set = copy.file_set
    if copy.encrypted and backup_set.snapshot is not None and backup_set.resources is not None:
        return "half-written"
    return backup_set.completeness.value


def _describe_manifest_mismatch(copy: BackupCopy) -> str:
    if copy.manifest_error:
        return copy.manifest_error
    name = format_manifest_name(copy.file_set)
    if not copy.matches_manifest:
        return f"{name} lists other file names or sizes than the backup has."
    failed_checks = [check.name for check in copy.manifest.checks if not check.ok] if copy.manifest else []
    check_list = text.sanitize(text.join_with_and(failed_checks)) or "none passed"
    return f"{name} reports failed checks: {check_list}."


def _list_non_host_locations(view: ClusterView) -> list[LocationView]:
    return [listing for listing in view.locations if not listing.location.is_host]


def _get_backup_age(view: ClusterView, backup: Backup) -> float:
    """Return the backup's age in seconds. An unknown age counts as very old."""
    age = backup.age(view.now)
    return view.now if age is None else age


def _describe_backup_locations(backup: Backup) -> str:
    locations = dict.fromkeys(_format_copy_location(copy.location) for copy in backup.copies)
    return f"{backup.stamp}, {text.join_with_and(list(locations))}"


def _format_copy_location(location: Location) -> str:
    host_note = " (a host of the cluster)" if location.on_host else ""
    return f"{text.sanitize(location.phrase)}{host_note}"


def _join_truncated(items: list[str]) -> str:
    listed_items = items[:MAX_LISTED_BACKUPS]
    if len(items) > MAX_LISTED_BACKUPS:
        listed_items.append(f"{len(items) - MAX_LISTED_BACKUPS} more")
    return text.join_with_and(listed_items)


RULES: tuple[Rule, ...] = (
    check_latest_verified_backup,
    check_unavailable_locations,
    check_missing_uploads,
    check_damaged_backups,
)
