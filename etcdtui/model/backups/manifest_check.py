"""Compares a manifest with the files next to it. Pure.

Only values that the files contain are compared, which excludes etcd's cluster ID, the cluster's name and the
etcd version. OpenShift's cluster ID and release are in the snapshot. Differences in them are corrected
instead of reported, because a stored manifest may have those of the cluster that was connected.

Any other difference fails the check, because the manifest was edited or belongs to another backup.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import (
    IDENTITY_CHECK,
    OPENSHIFT_CHECK,
    Check,
    CheckOutcome,
    ResourcesVerification,
    SnapshotFacts,
    SnapshotVerification,
    make_openshift_checks,
)
from etcdtui.model.membership.members import Member
from etcdtui.text import format_count, format_number, join_with_and

MANIFEST_CHECK: Final = "manifest"
MAX_LISTED_DIFFERENCES: Final = 4
MISMATCH_EXPLANATION: Final = "it was edited or belongs to another file"

Mismatch = tuple[str, str]
"""The value in the manifest, with its name, and the value in the file."""


def check_snapshot_against_manifest(manifest: Manifest, verification: SnapshotVerification) -> Check:
    """Check that this is the snapshot that the manifest describes, with the recorded contents."""
    mismatches = (
        _compare_snapshot_facts(manifest, verification.facts) if verification.facts is not None else ()
    )
    return _check_file(manifest.snapshot, verification, "snapshot", tuple(mismatches))


def check_resources_against_manifest(manifest: Manifest, verification: ResourcesVerification) -> Check:
    """Check that this is the manifest's resources file. An unreadable file has no revisions to compare."""
    mismatches = _compare_resource_revisions(manifest, verification) if verification.is_good else ()
    return _check_file(manifest.resources, verification, "resources file", tuple(mismatches))


def correct_cluster_identity(manifest: Manifest, facts: SnapshotFacts) -> Manifest:
    """Return ``manifest`` with the cluster ID and release from the snapshot, or unchanged if it has none.

    If the manifest named another cluster, its cluster name, etcd ID and identity check are removed, because
    they belong to that cluster.
    """
    actual = facts.openshift
    claimed = manifest.openshift
    if not actual.cluster_id or actual == claimed:
        return manifest
    other_checks = tuple(check for check in manifest.checks if check.name != OPENSHIFT_CHECK)
    updated = replace(
        manifest,
        openshift_id=actual.cluster_id,
        openshift_version=actual.version,
        checks=(*other_checks, *make_openshift_checks(actual)),
    )
    if not actual.is_different_cluster(claimed):
        return updated
    checks = tuple(check for check in updated.checks if check.name != IDENTITY_CHECK)
    return replace(updated, cluster="", cluster_id="", checks=checks)


def _check_file(
    recorded: ManifestFile | None,
    verification: SnapshotVerification | ResourcesVerification,
    file_kind: str,
    content_mismatches: Sequence[Mismatch],
) -> Check:
    """Check a file's digest, size, contents and name against its entry in the manifest."""
    if recorded is None:
        message = (
            f"The manifest does not list {verification.name}, "
            "so it is not the file that was verified earlier."
        )
        return Check(MANIFEST_CHECK, CheckOutcome.FAILED, message)
    mismatches: list[Mismatch] = []
    if recorded.size != verification.size:
        mismatches.append((f"{format_number(recorded.size)} bytes", format_number(verification.size)))
    mismatches += content_mismatches
    if recorded.sha256 != verification.sha256:
        actual_digest = f"{verification.sha256[:16]}…" if verification.sha256 else "unknown"
        message = (
            f"{verification.name} is not the file that was verified earlier: its SHA-256 is "
            f"{actual_digest}, but the manifest says {recorded.sha256[:16]}…."
        )
        if mismatches:
            message += f" {_describe_mismatches(mismatches, file_kind)}."
        return Check(MANIFEST_CHECK, CheckOutcome.FAILED, message)
    if mismatches:
        message = f"{_describe_mismatches(mismatches, file_kind)}: {MISMATCH_EXPLANATION}."
        return Check(MANIFEST_CHECK, CheckOutcome.FAILED, message)
    if recorded.name != verification.name:
        message = f"The manifest describes {recorded.name}, not {verification.name}: {MISMATCH_EXPLANATION}."
        return Check(MANIFEST_CHECK, CheckOutcome.FAILED, message)
    return Check(MANIFEST_CHECK, CheckOutcome.OK, f"{verification.name} is unchanged since it was verified.")


def _describe_mismatches(mismatches: Sequence[Mismatch], file_kind: str) -> str:
    listed = mismatches[:MAX_LISTED_DIFFERENCES]
    recorded_values = join_with_and([recorded for recorded, _ in listed])
    actual_values = join_with_and([actual for _, actual in listed])
    unlisted_count = len(mismatches) - len(listed)
    suffix = f" (and {format_count(unlisted_count, 'more difference')})" if unlisted_count else ""
    return f"The manifest says {recorded_values}, but the {file_kind} has {actual_values}{suffix}"


def _compare_snapshot_facts(manifest: Manifest, facts: SnapshotFacts) -> Iterator[Mismatch]:
    """Yield each value in which the manifest differs from the snapshot's contents."""
    if manifest.revision != facts.revision:
        yield f"revision {format_number(manifest.revision)}", format_number(facts.revision)
    for expected, actual_value, singular, plural in (
        (manifest.live_keys, facts.live_keys, "live key", "live keys"),
        (manifest.entries, facts.entries, "entry", "entries"),
        (manifest.revisions, facts.revisions, "key revision", "key revisions"),
    ):
        if expected != actual_value:
            noun = singular if expected == 1 else plural
            yield f"{format_number(expected)} {noun}", format_number(actual_value)
    if manifest.storage_version != facts.storage_version:
        yield f"storage version {manifest.storage_version or 'none'}", facts.storage_version or "none"
    yield from _compare_member_lists(manifest.members, facts.members)


def _compare_member_lists(recorded: Iterable[Member], actual: Iterable[Member]) -> Iterator[Mismatch]:
    recorded_by_id = {member.id: member for member in recorded}
    actual_by_id = {member.id: member for member in actual}
    if recorded_by_id.keys() != actual_by_id.keys():
        yield f"members {_format_members(recorded_by_id.values())}", _format_members(actual_by_id.values())
    for member_id in sorted(recorded_by_id.keys() & actual_by_id.keys()):
        yield from _compare_member(recorded_by_id[member_id], actual_by_id[member_id])


def _format_members(members: Iterable[Member]) -> str:
    return join_with_and([f"{member.stored_label} ({member.hex_id})" for member in members]) or "none"


def _compare_member(recorded: Member, actual: Member) -> Iterator[Mismatch]:
    of_member = f"of member {recorded.hex_id}"
    for title, expected, actual_value in (
        ("name", recorded.name, actual.name),
        ("peer URLs", join_with_and(recorded.peer_urls), join_with_and(actual.peer_urls)),
        ("client URLs", join_with_and(recorded.client_urls), join_with_and(actual.client_urls)),
        ("role", _describe_role(recorded), _describe_role(actual)),
    ):
        if expected != actual_value:
            yield f"{title} {expected or 'none'} {of_member}", actual_value or "none"


def _describe_role(member: Member) -> str:
    return "learner" if member.learner else "voter"


def _compare_resource_revisions(
    manifest: Manifest, verification: ResourcesVerification
) -> Iterator[Mismatch]:
    recorded = dict(manifest.resource_revisions)
    actual = dict(verification.revisions)
    for pod in sorted(recorded.keys() | actual.keys()):
        if recorded.get(pod) != actual.get(pod):
            recorded_text = format_number(recorded[pod]) if pod in recorded else "none"
            actual_text = format_number(actual[pod]) if pod in actual else "none"
            yield f"revision {recorded_text} of {pod}", actual_text
