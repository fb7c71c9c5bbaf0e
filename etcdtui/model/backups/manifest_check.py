"""Compares a manifest with the files next to it. Pure.

Only values that the files contain are compared, which excludes etcd's cluster ID, the cluster's name and the
etcd version. OpenShift's cluster ID and release are in the snapshot. Differences in them are corrected
instead of reported, because earlier releases of etcdtui recorded those of the connected cluster.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from etcdtui.model.backups.manifest import File, Manifest
from etcdtui.model.backups.verification import (
    IDENTITY,
    OPENSHIFT,
    Check,
    Outcome,
    Proof,
    ResourcesProof,
    SnapshotFacts,
    openshift_check,
)
from etcdtui.model.members import Member
from etcdtui.text import counted, grouped, listed

NAME: Final = "manifest"
MOST: Final = 4
EDITED: Final = "it was edited or belongs to another file"

Difference = tuple[str, str]
"""The value in the manifest, with its name, and the value in the file."""


def snapshot_against(manifest: Manifest, proof: Proof) -> Check:
    """Check that this is the snapshot that the manifest describes, with the recorded contents."""
    facts = _of_snapshot(manifest, proof.facts) if proof.facts is not None else ()
    return _check(manifest.snapshot, proof, "snapshot", tuple(facts))


def resources_against(manifest: Manifest, proof: ResourcesProof) -> Check:
    """Check that this is the manifest's resources file. An unreadable file has no revisions to compare."""
    facts = _of_resources(manifest, proof) if proof.good else ()
    return _check(manifest.resources, proof, "resources file", tuple(facts))


def corrected(manifest: Manifest, facts: SnapshotFacts) -> Manifest:
    """Return ``manifest`` with the cluster ID and release from the snapshot, or unchanged if it has none.

    If the manifest named another cluster, its cluster name, etcd ID and identity check are removed, because
    they belong to that cluster.
    """
    actual, claimed = facts.openshift, manifest.openshift
    if not actual.cluster_id or actual == claimed:
        return manifest
    others = tuple(check for check in manifest.checks if check.name != OPENSHIFT)
    right = replace(
        manifest,
        openshift_id=actual.cluster_id,
        openshift_version=actual.version,
        checks=(*others, *openshift_check(actual)),
    )
    if not actual.other_than(claimed):
        return right
    checks = tuple(check for check in right.checks if check.name != IDENTITY)
    return replace(right, cluster="", cluster_id="", checks=checks)


def _check(
    named: File | None, proof: Proof | ResourcesProof, what: str, facts: Sequence[Difference]
) -> Check:
    if named is None:
        text = f"The manifest does not list {proof.name}, so it is not the file that was verified earlier."
        return Check(NAME, Outcome.FAILED, text)
    sizes = [(f"{grouped(named.size)} bytes", grouped(proof.size))] if named.size != proof.size else []
    differences = [*sizes, *facts]
    if named.sha256 != proof.sha256:
        text = (
            f"{proof.name} is not the file that was verified earlier: its SHA-256 is "
            f"{proof.sha256[:16] or 'not known'}…, but the manifest says {named.sha256[:16]}…."
        )
        return Check(
            NAME, Outcome.FAILED, f"{text} {_contradiction(differences, what)}." if differences else text
        )
    if differences:
        return Check(NAME, Outcome.FAILED, f"{_contradiction(differences, what)}: {EDITED}.")
    if named.name != proof.name:
        text = f"The manifest describes {named.name}, not {proof.name}: {EDITED}."
        return Check(NAME, Outcome.FAILED, text)
    return Check(NAME, Outcome.OK, f"{proof.name} is unchanged since it was verified.")


def _contradiction(differences: Sequence[Difference], what: str) -> str:
    says, holds = (
        listed([says for says, _ in differences[:MOST]]),
        listed([holds for _, holds in differences[:MOST]]),
    )
    rest = len(differences) - MOST
    more = f" (and {counted(rest, 'more difference')})" if rest > 0 else ""
    return f"The manifest says {says}, but the {what} has {holds}{more}"


def _of_snapshot(manifest: Manifest, facts: SnapshotFacts) -> Iterator[Difference]:
    if manifest.revision != facts.revision:
        yield f"revision {grouped(manifest.revision)}", grouped(facts.revision)
    for says, holds, one, many in (
        (manifest.live_keys, facts.live_keys, "live key", "live keys"),
        (manifest.entries, facts.entries, "entry", "entries"),
        (manifest.revisions, facts.revisions, "key revision", "key revisions"),
    ):
        if says != holds:
            yield f"{grouped(says)} {one if says == 1 else many}", grouped(holds)
    if manifest.storage_version != facts.storage_version:
        yield f"storage version {manifest.storage_version or 'none'}", facts.storage_version or "none"
    yield from _of_members(manifest.members, facts.members)


def _of_members(recorded: Iterable[Member], held: Iterable[Member]) -> Iterator[Difference]:
    then, now = {member.id: member for member in recorded}, {member.id: member for member in held}
    if then.keys() != now.keys():
        says, holds = (listed([f"{m.label} ({m.hex_id})" for m in each.values()]) for each in (then, now))
        yield f"members {says or 'none'}", holds or "none"
    for key in sorted(then.keys() & now.keys()):
        yield from _of_member(then[key], now[key])


def _of_member(recorded: Member, actual: Member) -> Iterator[Difference]:
    of = f"of member {recorded.hex_id}"
    for title, says, holds in (
        ("name", recorded.name, actual.name),
        ("peer URLs", listed(recorded.peer_urls), listed(actual.peer_urls)),
        ("client URLs", listed(recorded.client_urls), listed(actual.client_urls)),
        ("role", _role(recorded), _role(actual)),
    ):
        if says != holds:
            yield f"{title} {says or 'none'} {of}", holds or "none"


def _role(member: Member) -> str:
    return "learner" if member.learner else "voter"


def _of_resources(manifest: Manifest, proof: ResourcesProof) -> Iterator[Difference]:
    then, now = dict(manifest.resource_revisions), dict(proof.revisions)
    for pod in sorted(then.keys() | now.keys()):
        if then.get(pod) != now.get(pod):
            says, holds = (grouped(at[pod]) if pod in at else "none" for at in (then, now))
            yield f"revision {says} of {pod}", holds
