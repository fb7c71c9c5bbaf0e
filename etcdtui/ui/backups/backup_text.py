"""Details of one backup, as paragraphs."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.model.backups.contents import TALLY_HEADER, ContentSummary, Tally, truncate_tallies
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, LocationKind
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.model.backups.verification import DATABASE_COPY_CAVEAT, Check, all_passed, describe_revision_lag
from etcdtui.model.cluster.storage.backup_inventory import (
    choose_download_source,
    find_unavailable_locations,
    get_cluster_identity,
    is_from_other_cluster,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.procedures.backup.verification import BackupVerification
from etcdtui.text import (
    format_count,
    format_duration,
    format_number,
    format_short_duration,
    format_size,
    join_with_and,
    sanitize,
)
from etcdtui.ui.backups.symbols import (
    OUTCOME_SYMBOLS,
    format_backup_status,
    format_backup_time,
    format_copy_status,
    format_location_name,
    sort_copies_by_safety,
)
from etcdtui.ui.rendering.document_rows import TITLE_WIDTH, make_heading, make_titled_row
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, fit_to_width

if TYPE_CHECKING:
    from etcdtui.procedures.backup.rehearsal import RehearsalResult

NAME_COLUMN_WIDTH = 44  # width of a name in the content lists, in cells
SUMMARY_TITLE_WIDTH = 12


def render_title(view: ClusterView, backup: Backup) -> Line:
    text, role = format_backup_status(backup, is_from_other_cluster(view, backup))
    return (f"Backup {format_backup_time(backup)}", Role.STRONG), (f"  {text}", role)


def render_details(view: ClusterView, backup: Backup, *, has_key_hints: bool = True) -> list[Paragraph]:
    """Render what is known about a backup without opening its files."""
    warnings = _render_warnings(view, backup, _format_verify_hint(view, backup) if has_key_hints else "")
    paragraphs = [*warnings, *_render_time_and_size(view, backup)]
    manifest = backup.manifest
    if manifest is not None:
        paragraphs += [*_render_identity(view, manifest), *_render_versions(view, manifest)]
    paragraphs += make_heading("Copies", format_count(len(backup.location_labels), "location"))
    for copy in sort_copies_by_safety(backup):
        paragraphs += _render_copy(copy)
    if manifest is not None:
        paragraphs += make_heading(
            "Checks",
            f"{_format_datetime(manifest.verified_at.timestamp())} by etcdtui "
            f"{sanitize(manifest.etcdtui_version, 20)}",
        )
        paragraphs += render_checks(manifest.checks)
    return paragraphs


def render_summary(view: ClusterView, backup: Backup) -> list[Paragraph]:
    """Render a backup's warnings, contents and locations for a narrow pane, from its listing alone."""

    def make_row(title: str, text: str, role: Role = Role.PLAIN) -> Paragraph:
        label = f"{title} ".ljust(SUMMARY_TITLE_WIDTH)
        return Paragraph(((label, Role.MUTED), (text, role)), SUMMARY_TITLE_WIDTH)

    paragraphs = list(_render_warnings(view, backup, verify_hint=""))  # its keys work only on the page
    if backup.manifest is not None and (mismatch := _describe_version_mismatch(view, backup.manifest)):
        paragraphs.append(Paragraph((("▲ ", Role.WARN), (mismatch, Role.PLAIN)), 2))
    if not paragraphs:
        paragraphs = [
            Paragraph((("✓ ", Role.GOOD), ("Verified, with a copy off the cluster", Role.STRONG)), 2)
        ]
    paragraphs.append(Paragraph(()))
    manifest = backup.manifest
    if manifest is None:
        paragraphs.append(make_row("Contents", f"{format_size(backup.size)}, not read yet"))
    else:
        keys = f"{format_number(manifest.live_keys)} keys, {format_size(backup.size)}"
        paragraphs.append(make_row("Contents", keys))
        paragraphs.append(make_row("Revision", format_number(manifest.revision)))
        if not is_from_other_cluster(view, backup):
            paragraphs.append(make_row("", _describe_lag_behind_cluster(view, manifest), Role.MUTED))
        paragraphs.append(make_row("Versions", _format_versions(manifest)))
    paragraphs += make_heading("Locations")
    unavailable_locations = find_unavailable_locations(view)
    for copy in sort_copies_by_safety(backup):
        status, role = format_copy_status(copy)
        if copy.location in unavailable_locations:
            status, role = f"○ cannot be listed now; was {status[2:]}", Role.MUTED
        paragraphs.append(make_row(format_location_name(copy.location), status, role))
    return paragraphs


def render_checks(results: Sequence[Check]) -> list[Paragraph]:
    """Render one line for each check, with its details below it."""
    paragraphs = []
    for check in results:
        symbol, role = OUTCOME_SYMBOLS[check.outcome]
        name = fit_to_width(sanitize(check.name, TITLE_WIDTH - 3), TITLE_WIDTH - 2)
        line = ((f"{symbol} ", role), (name, Role.MUTED), (sanitize(check.message), _choose_text_role(role)))
        paragraphs.append(Paragraph(line, TITLE_WIDTH))
        paragraphs += [
            Paragraph(((" " * TITLE_WIDTH, Role.PLAIN), (sanitize(detail), Role.MUTED)), TITLE_WIDTH)
            for detail in check.details
        ]
    return paragraphs


def render_reverification(
    verification: BackupVerification, cluster_version: ClusterVersion
) -> list[Paragraph]:
    """Render the result of verifying the local copy again. ``cluster_version`` is the open cluster's."""
    symbol, role = ("✓ ", Role.GOOD) if verification.is_good else ("✗ ", Role.BAD)
    verdicts = [verification.snapshot.format_verdict(get_hint_style())]
    if verification.resources:
        verdicts.append(verification.resources.verdict)
    else:
        verdicts.append("The resources archive is missing, so this is not a backup.")
    paragraphs = [Paragraph(((symbol, role), (sanitize(" ".join(verdicts), 1000), role)), 2)]
    if verification.manifest_checks and not all_passed(verification.manifest_checks):
        advice = "Do not restore from this copy: it differs from the backup that was verified."
        paragraphs.append(Paragraph((("→ ", Role.KEY), (advice, Role.PLAIN)), 2))
    facts = verification.snapshot.facts
    origin = identify_origin(facts, RunningCluster(openshift=cluster_version))
    if origin.is_foreign:
        warning = f"Never restore it to this cluster. {origin.evidence}"
        paragraphs.append(Paragraph((("✗ ", Role.BAD), (warning, Role.PLAIN)), 2))
    labelled_facts = facts.descriptions if facts is not None else ()
    return [
        *paragraphs,
        *render_checks(verification.checks),
        *(make_titled_row(f"· {title}", sanitize(text)) for title, text in labelled_facts),
    ]


def render_rehearsal(rehearsal: RehearsalResult) -> list[Paragraph]:
    """Render the result of a restore rehearsal."""
    symbol, role = OUTCOME_SYMBOLS[rehearsal.outcome]
    text = f"{rehearsal.message} {format_duration(rehearsal.seconds)}. {rehearsal.manifest_note}".strip()
    paragraphs = [Paragraph(((f"{symbol} ", role), (sanitize(text, 1000), _choose_text_role(role))), 2)]
    if rehearsal.hint:
        paragraphs.append(Paragraph((("→ ", Role.KEY), (sanitize(rehearsal.hint, 1000), Role.PLAIN)), 2))
    return [*paragraphs, *render_checks(rehearsal.checks)]


def render_contents(summary: ContentSummary) -> list[Paragraph]:
    """Render the contents of a backup by kind, by namespace and by prefix."""
    paragraphs = [make_titled_row(title, text) for title, text in summary.totals]
    for title, tallies in summary.titled_tallies:
        paragraphs += _render_tallies(title, tallies)
    return paragraphs


def _render_tallies(title: str, tallies: Sequence[Tally]) -> Iterator[Paragraph]:
    yield Paragraph(())
    yield Paragraph(((fit_to_width(title, NAME_COLUMN_WIDTH), Role.MUTED), (TALLY_HEADER, Role.MUTED)))
    top_tallies, remainder = truncate_tallies(tallies)
    for tally in top_tallies:
        name = "  " + fit_to_width(sanitize(tally.name) or "–", NAME_COLUMN_WIDTH - 2)
        yield Paragraph(((name, Role.PLAIN), (tally.formatted_numbers, Role.PLAIN)))
    if remainder is not None:
        name = "  " + fit_to_width(remainder.name, NAME_COLUMN_WIDTH - 2)
        yield Paragraph(((name + remainder.formatted_numbers, Role.MUTED),))


def _format_verify_hint(view: ClusterView, backup: Backup) -> str:
    """Return a hint about the key that verifies the backup, or an empty string if no key does."""
    if any(copy.location == LOCAL_MACHINE for copy in backup.copies):
        return " Press v to verify it."
    source = choose_download_source(view, backup, from_hosts=not view.read_only)
    return " Press b to download and verify it." if source is not None else ""


def _render_warnings(view: ClusterView, backup: Backup, verify_hint: str) -> Iterator[Paragraph]:
    """Render a warning for each reason why the backup may be unusable, outdated or at risk of loss."""

    def make_warning(text: str, role: Role = Role.WARN) -> Paragraph:
        return Paragraph((("✗ " if role is Role.BAD else "▲ ", role), (text, Role.PLAIN)), 2)

    is_verified = False
    if any(copy.file_set.writing for copy in backup.copies):
        yield make_warning("This backup is still being written and cannot be used yet.")
    elif backup.is_packed and not backup.is_damaged:
        unpack_hint = " Press b to make a plain copy here and verify it." if verify_hint else ""
        yield make_warning(f"Its snapshot is packed.{unpack_hint}")
    elif not backup.has_both_files:
        yield make_warning("This backup is incomplete: a restore needs both files in full.", Role.BAD)
    elif backup.is_damaged:
        damage = next(copy.damage for copy in backup.copies if copy.damage)
        yield make_warning(f"This backup is damaged. {sanitize(damage, 600)}", Role.BAD)
    elif not backup.is_verified:
        yield make_warning(f"Not verified: only names and sizes were checked.{verify_hint}")
    else:
        is_verified = True
    if is_from_other_cluster(view, backup):
        yield make_warning(
            f"It belongs to another cluster. Never restore it to {sanitize(view.name, 60)}.", Role.BAD
        )
    if backup.is_database_copy:
        yield make_warning(f"It is a copy of etcd's database file: {DATABASE_COPY_CAVEAT}.")
    elif backup.is_pre_restore:
        yield make_warning("It was taken just before a restore, without checking the operators.", Role.PLAIN)
    elif backup.is_pre_update:
        yield make_warning("OpenShift took it before an update, so it may be from an earlier release.")
    elif backup.dirty:
        yield make_warning("It was forced, and is marked as possibly dirty: pods may have been changing.")
    if backup.has_both_files and all(copy.location.is_on_cluster for copy in backup.copies):
        yield make_warning("It is stored only on the cluster and would be lost with it.")
    elif is_verified and not backup.is_off_cluster:
        yield make_warning("No off-cluster copy has been verified.")
    elif is_verified and not _has_listed_off_cluster_copy(view, backup):
        yield make_warning("No verified off-cluster copy can be listed now.")
    taken = backup.taken_at
    if taken is not None and view.now - taken > view.max_backup_age:
        yield make_warning(
            f"It is older than {format_duration(view.max_backup_age)}, the limit for the latest backup."
        )
    for copy in backup.copies:
        if copy.manifest_error:
            yield make_warning(sanitize(copy.manifest_error), Role.BAD)


def _has_listed_off_cluster_copy(view: ClusterView, backup: Backup) -> bool:
    unavailable_locations = find_unavailable_locations(view)
    return any(
        copy.is_verified and not copy.location.is_on_cluster and copy.location not in unavailable_locations
        for copy in backup.copies
    )


def _describe_version_mismatch(view: ClusterView, manifest: Manifest) -> str:
    """Say that the backup is from another z-stream than the cluster has now, or return an empty string."""
    current_version = view.openshift.version
    if current_version and manifest.z_stream and current_version != manifest.z_stream:
        return f"The cluster has {sanitize(current_version, 40)} now; a restore needs the same z-stream."
    return ""


def _render_time_and_size(view: ClusterView, backup: Backup) -> Iterator[Paragraph]:
    taken_at = backup.taken_at
    manifest = backup.manifest
    age_seconds = backup.age(view.now)
    if age_seconds is not None:
        age_text = f"{format_short_duration(age_seconds)} ago"
    else:
        age_text = "in the future according to this machine's clock"
    moment = sanitize(backup.stamp, 40) if taken_at is None else f"{_format_datetime(taken_at)}, {age_text}"
    guess_note = "" if backup.backup_time is None or backup.backup_time.certain else ", judging by its name"
    yield make_titled_row("Taken", moment + guess_note)
    if manifest is not None:
        names = [sanitize(name, 60) for name in (manifest.member, manifest.host) if name]
        source = " as ".join(dict.fromkeys(names))  # only one name if the member and its host share it
        yield make_titled_row("Taken on", source or "–")
    yield make_titled_row("Size", f"{format_size(backup.size)}  ({format_number(backup.size)} bytes)")


def _render_identity(view: ClusterView, manifest: Manifest) -> Iterator[Paragraph]:
    """Render the backup's revision, how far it is behind the cluster, and which cluster it is from."""
    origin = identify_origin(manifest, get_cluster_identity(view))
    yield make_titled_row(
        "Revision", f"{format_number(manifest.revision)}, {format_number(manifest.live_keys)} live keys"
    )
    if not origin.is_foreign:  # revisions of different clusters are not comparable
        yield make_titled_row("", _describe_lag_behind_cluster(view, manifest), Role.MUTED)
    # is_foreign is None if the origin is unknown, which also deserves a warning.
    identity_role = Role.PLAIN if origin.is_foreign is False else Role.WARN
    yield make_titled_row("Identity", sanitize(origin.evidence, 1000), identity_role)
    former_name = f"named {sanitize(manifest.cluster, 60)} at the time" if manifest.cluster else ""
    etcd_id = f"etcd {manifest.cluster_id}" if manifest.cluster_id else ""
    parts = (former_name, etcd_id, sanitize(manifest.openshift_id, 60))
    yield make_titled_row("", ", ".join(part for part in parts if part), Role.MUTED)


def _describe_lag_behind_cluster(view: ClusterView, manifest: Manifest) -> str:
    statuses = [endpoint.status.value for endpoint in view.endpoints]
    live_revisions = [status.revision for status in statuses if status is not None and status.revision]
    if not live_revisions:
        return "The live revision is unknown."
    return describe_revision_lag(manifest.revision, max(live_revisions))


def _format_versions(manifest: Manifest) -> str:
    parts = (
        ("OpenShift", manifest.openshift_version),
        ("etcd", manifest.etcd_version),
        ("storage", manifest.storage_version),
    )
    versions = [f"{name} {sanitize(version, 40)}" for name, version in parts if version]
    return " · ".join(versions) or "unknown"


def _render_versions(view: ClusterView, manifest: Manifest) -> Iterator[Paragraph]:
    yield make_titled_row("Versions", _format_versions(manifest))
    if mismatch := _describe_version_mismatch(view, manifest):
        yield make_titled_row("", f"▲ {mismatch}", Role.WARN)
    if manifest.resource_revisions:
        pods = [f"{sanitize(pod, 60)} {revision}" for pod, revision in manifest.resource_revisions]
        yield make_titled_row("Static pods", f"revisions {join_with_and(pods)}")


def _render_copy(copy: BackupCopy) -> Iterator[Paragraph]:
    """Render a copy's location and status, then its directory and files."""
    text, role = format_copy_status(copy)
    location_label = f"{format_location_name(copy.location)}  ".ljust(TITLE_WIDTH)
    yield Paragraph(((location_label, Role.STRONG), (text, role)), TITLE_WIDTH)
    yield make_titled_row("", sanitize(copy.file_set.directory, 1000), Role.MUTED)
    for file in copy.file_set.files:
        mode = f"  mode {file.mode:o}" if copy.location.kind is not LocationKind.STORE else ""
        permissions_warning = "  ▲ readable by others" if mode and file.mode & 0o077 else ""
        yield make_titled_row(
            "",
            f"{sanitize(copy.get_stored_name(file), 200)}  "
            f"{format_size(file.size)}{mode}{permissions_warning}",
            Role.WARN if permissions_warning else Role.PLAIN,
        )


def _choose_text_role(role: Role) -> Role:
    return Role.PLAIN if role is Role.GOOD else role


def _format_datetime(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(timestamp))
