"""Rehearse a restore into a temporary local etcd, and compare its contents with the verified backup.

No cluster is touched. The result is stored in the manifest next to the snapshot, as the check ``restored``.
"""

from __future__ import annotations

import hashlib
import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.children.etcd_binaries import VARIABLE, Binaries
from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.etcd.snapshot.bbolt import Damaged
from etcdtui.etcd.snapshot.contents import Contents
from etcdtui.etcd.snapshot.samples import Sample, sample_of, sampled
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.model.backups.manifest import BadManifest, Manifest
from etcdtui.model.backups.manifest_check import corrected
from etcdtui.model.backups.verification import (
    RESTORED,
    UNPROVEN,
    Check,
    FileKind,
    Outcome,
    Proof,
    SnapshotFacts,
    counted_grouped,
)
from etcdtui.procedures.backup import manifests
from etcdtui.remote.scratch_etcd import Died, KeyRecord, ScratchEtcd
from etcdtui.text import clean, counted, grouped, listed

# keys whose values are compared, in addition to the first, the last and the newest
SAMPLES = 64
MOST = 5
# Receives the current activity, the amount done and the total (0 if unknown).
Tell = Callable[[str, int, int], None]


@dataclass(frozen=True, slots=True)
class Rehearsed:
    """The result of a rehearsal.

    ``outcome`` is OK if the restored data matches what was verified, FAILED if it does not, and
    NOT_APPLICABLE if the rehearsal could not run. ``etcd_version`` is the version that restored it,
    ``seconds`` is the total duration, and ``started_at`` is in epoch seconds. ``cluster`` is the name in the
    manifest, or empty if there is no manifest.
    """

    snapshot: Path
    outcome: Outcome
    sentence: str
    hint: str = ""
    etcd: str = ""
    at: float = 0.0
    seconds: float = 0.0
    proof: Proof | None = None
    checks: tuple[Check, ...] = ()
    kept: str = ""  # where the result was saved, or why it was not
    cluster: str = ""

    @property
    def check(self) -> Check:
        """The result as a check for the manifest."""
        moment = manifests.moment(self.at).isoformat(timespec="seconds")
        details = (f"rehearsed {moment}", *([f"etcd {self.etcd}"] if self.etcd else []))
        return Check(RESTORED, self.outcome, self.sentence, details)


def rehearse(
    snapshot: Path, find: Callable[[], Binaries], tell: Tell, cancelled: Callable[[], bool]
) -> Rehearsed:
    """Verify the file, restore it with the etcd from ``find_binaries``, compare, clean up, and save the
    result.

    Raises Cancelled. All other errors are reported in the result.
    """
    now, began = time.time(), time.monotonic()
    try:
        done = _tried(snapshot, find, tell, cancelled)
    except Cancelled:
        raise
    except EtcdTuiError as error:
        done = _untried(snapshot, error)
    return _remembered(replace(done, at=now, seconds=time.monotonic() - began, cluster=_cluster(snapshot)))


def _tried(
    snapshot: Path, find: Callable[[], Binaries], tell: Tell, cancelled: Callable[[], bool]
) -> Rehearsed:
    proof = prove(
        snapshot,
        progress=lambda bytes_done, total: tell(f"verifying {snapshot.name}", bytes_done, total),
        cancelled=cancelled,
        etcd_hash=True,
    )
    if not (proof.good or proof.unsealed) or proof.facts is None:
        return Rehearsed(snapshot, Outcome.FAILED, f"It was not restored: {proof.verdict}", proof=proof)
    other = _other(snapshot, proof)
    if other:
        return Rehearsed(snapshot, Outcome.FAILED, other, proof=proof)
    binaries = find()
    done = Rehearsed(snapshot, Outcome.OK, "", etcd=binaries.version, proof=proof)
    older = _older(binaries.version, proof.facts)
    if older:
        return replace(done, outcome=Outcome.NOT_APPLICABLE, sentence=older[0], hint=older[1])
    samples = sampled(snapshot, SAMPLES, seed=secrets.randbits(32), cancelled=cancelled)
    try:
        checks = tuple(_restored(snapshot, proof, samples, binaries, tell, cancelled))
    except Died as died:
        outcome = Outcome.NOT_APPLICABLE if died.ours else Outcome.FAILED
        sentence = f"It could not be restored with etcd {binaries.version}: {died.message}"
        return replace(done, outcome=outcome, sentence=sentence, hint=died.hint)
    wrong = next((check for check in checks if not check.ok), None)
    if wrong is not None:
        sentence = f"Restored with etcd {binaries.version}, it does NOT match the backup: {wrong.sentence}"
        return replace(done, outcome=Outcome.FAILED, sentence=sentence, checks=checks)
    facts = proof.facts
    sentence = (
        f"Restored with etcd {binaries.version}, it matches the backup: revision "
        f"{grouped(max(1, facts.last_revision))}, {counted_grouped(facts.live_keys, 'live key')}, "
        f"{counted(len(samples), 'object')} compared by value."
    )
    hint = ""
    if proof.unsealed:
        hint = "It has no digest (--skip-hash-check), so a changed value would go unnoticed."
    if proof.good and proof.kind is not FileKind.SNAPSHOT:
        hint = f"It is a copy of etcd's database file: {UNPROVEN}."
    return replace(done, sentence=sentence, hint=hint, checks=checks)


def _restored(
    snapshot: Path,
    proof: Proof,
    samples: tuple[Sample, ...],
    binaries: Binaries,
    tell: Tell,
    cancelled: Callable[[], bool],
) -> Iterator[Check]:
    facts = proof.facts
    assert facts is not None
    with ScratchEtcd(binaries, cancelled) as etcd:
        tell("reading the snapshot status with etcd's own tool", 0, 0)
        yield _status(etcd, snapshot, facts, binaries)
        tell("restoring it", 0, 0)
        etcd.restore(snapshot, sealed=not proof.unsealed)
        tell(f"starting etcd {binaries.version}", 0, 0)
        etcd.start()
        tell("comparing", 0, len(samples))
        yield _revision(etcd.revision(), facts)
        if facts.auth:  # etcd would require a password, so read its database file instead
            etcd.stop()
            yield from _on_disk(etcd.database, facts, samples, cancelled)
            return
        at = facts.last_revision
        yield _count(etcd.count(at), facts)
        wrong = []
        for number, sample in enumerate(samples, 1):
            if cancelled():
                raise Cancelled("The rehearsal was stopped. Nothing was left behind.")
            wrong += _differs(sample, _as_sample(sample.key, etcd.key(sample.key, at)))
            tell("comparing", number, len(samples))
        yield _objects(wrong, len(samples))


def _status(etcd: ScratchEtcd, snapshot: Path, facts: SnapshotFacts, binaries: Binaries) -> Check:
    """Check that etcd computes the same revision, hash and key count for the file as etcdtui does."""
    status = etcd.status_of(snapshot)
    ours = (facts.revision, facts.etcd_hash)
    theirs = (status.get("revision"), status.get("hash"))
    # The entry of a raised revision counts as a stored key, but no request returns it.
    counts = (facts.entries, facts.live_keys, facts.live_keys + facts.raised)
    same = ours == theirs and status.get("totalKey") in counts
    if same:
        sentence = f"etcd {binaries.version} computes the same hash for the file: {facts.etcd_hash:x}."
        return Check("etcd's hash", Outcome.OK, sentence)
    sentence = (
        f"etcd {binaries.version} reports revision and hash {clean(str(theirs), 60)}, "
        f"but etcdtui computed {ours}."
    )
    return Check("etcd's hash", Outcome.FAILED, sentence)


def _revision(found: int, facts: SnapshotFacts) -> Check:
    wanted = max(1, facts.last_revision)
    # A lease that expires immediately deletes its keys, which adds a revision.
    same = found == wanted or (facts.leases > 0 and found > wanted)
    said = f"It is at revision {grouped(found)}"
    said += "." if same else f", but the backup is at {grouped(wanted)}."
    return Check("revision", Outcome.OK if same else Outcome.FAILED, said)


def _count(found: int, facts: SnapshotFacts) -> Check:
    same = found == facts.live_keys
    said = f"It has {counted_grouped(found, 'live key')}"
    said += "." if same else f", but the backup has {grouped(facts.live_keys)}."
    return Check("keys", Outcome.OK if same else Outcome.FAILED, said)


def _objects(wrong: list[str], count: int) -> Check:
    if wrong:
        said = f"{len(wrong)} of {counted(count, 'object')} differ: {listed(wrong[:MOST])}."
        return Check("objects", Outcome.FAILED, said)
    return Check("objects", Outcome.OK, f"{counted(count, 'object')} sampled, no differences.")


def _on_disk(
    database: Path, facts: SnapshotFacts, samples: tuple[Sample, ...], cancelled: Callable[[], bool]
) -> Iterator[Check]:
    with Contents(database, cancelled=cancelled) as contents:
        found = {entry.key: entry.revision for entry in contents.live()}
        yield _count(len(found), facts)
        there = [found[sample.key] for sample in samples if sample.key in found]
        now = {sample.key: sample for sample in map(sample_of, contents.values(there))}
    wrong = [key for sample in samples for key in _differs(sample, now.get(sample.key))]
    yield _objects(wrong, len(samples))


def _as_sample(key: bytes, found: KeyRecord | None) -> Sample | None:
    if found is None:
        return None
    digest = hashlib.sha256(found.value).hexdigest()
    return Sample(key, found.created, found.modified, found.version, found.lease, digest)


def _differs(proven: Sample, found: Sample | None) -> list[str]:
    """Return a list with the sample's key if the restored value differs, and an empty list otherwise."""
    return [] if found == proven else [clean(proven.text, 100)]


def _other(snapshot: Path, proof: Proof) -> str:
    """Return a message if the file is not the one in its manifest, or "" if it is or has no manifest."""
    told = _valid_manifest(snapshot)
    if told is None or told.snapshot.sha256 == proof.sha256:
        return ""
    return f"{proof.name} was not restored: its SHA-256 differs from that of the file that was verified."


def _older(version: str, facts: SnapshotFacts) -> tuple[str, str] | None:
    """Return a message and a hint if this etcd is too old to read the snapshot, and None otherwise."""
    needed = max(_minor(facts.cluster_version), _minor(facts.storage_version))
    if _minor(version) >= needed:
        return None
    wanted = f"{needed[0]}.{needed[1]}"
    return (
        f"The local etcd is {version}, which is too old to restore a backup written by etcd {wanted}.",
        f"Put etcd {wanted} in a directory and set {VARIABLE} to it.",
    )


def _minor(version: str) -> tuple[int, int]:
    parts = version.split(".")
    if len(parts) >= 2 and parts[0].isdigit() and parts[1].isdigit():
        return int(parts[0]), int(parts[1])
    return 0, 0


def reject(file: Path, error: EtcdTuiError) -> Rehearsed:
    """Return the result for a file from which no snapshot could be extracted."""
    done = replace(_untried(file, error), at=time.time())
    if isinstance(error, Damaged):
        return replace(done, outcome=Outcome.FAILED, sentence=f"It was not restored: {error.message}")
    return done


def _untried(snapshot: Path, error: EtcdTuiError) -> Rehearsed:
    message = f"The rehearsal could not run: {error.message}"
    return Rehearsed(snapshot, Outcome.NOT_APPLICABLE, message, error.hint)


def _valid_manifest(snapshot: Path) -> Manifest | None:
    """Return the valid manifest next to the snapshot, if there is one. Raises LocalFault."""
    with suppress(BadManifest):
        manifest = manifests.read(manifests.beside(snapshot))
        return manifest if manifest and manifest.snapshot.name == snapshot.name else None
    return None


def _cluster(snapshot: Path) -> str:
    with suppress(EtcdTuiError):
        told = _valid_manifest(snapshot)
        return told.cluster if told else ""
    return ""


def _remembered(done: Rehearsed) -> Rehearsed:
    """Save the result in the manifest. A failure to write it does not change the outcome."""
    if done.outcome is Outcome.NOT_APPLICABLE:
        return done
    path = manifests.beside(done.snapshot)
    try:
        with manifests.alone_with(path):
            if (manifest := _valid_manifest(done.snapshot)) is None:
                return done
            if done.proof is not None and done.proof.facts is not None:
                manifest = corrected(manifest, done.proof.facts)
            checks = [check for check in manifest.checks if check.name != RESTORED]
            manifests.replace_with(path, replace(manifest, checks=(*checks, done.check)))
    except EtcdTuiError as fault:
        return replace(done, kept=f"The result could not be saved in the manifest: {fault.message}")
    return replace(done, kept=f"The result is saved in {path.name}.")
