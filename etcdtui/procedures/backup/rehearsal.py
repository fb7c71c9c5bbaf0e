"""Rehearsal of a restore: into a temporary local etcd, whose contents are compared with the verified backup.

No cluster is touched. The result is stored in the manifest beside the snapshot, as the check ``restored``.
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

SAMPLES = 64  # keys whose values are compared, besides the first, the last and the newest
MOST = 5  # most differences that are listed
Tell = Callable[[str, int, int], None]  # current activity, done, total; 0 if unknown


@dataclass(frozen=True, slots=True)
class Rehearsed:
    """Result of a rehearsal. ``outcome``: OK restored as verified, FAILED
    not, NOT_APPLICABLE it could not run.

    ``etcd`` is the version that restored it, ``seconds`` the total duration, ``at`` epoch seconds.
    ``cluster`` is the name in the manifest; empty without one.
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
    kept: str = ""  # where the result is stored, or why it is not
    cluster: str = ""

    @property
    def check(self) -> Check:
        """The result as a check of the manifest."""
        moment = manifests.moment(self.at).isoformat(timespec="seconds")
        details = (f"rehearsed {moment}", *([f"etcd {self.etcd}"] if self.etcd else []))
        return Check(RESTORED, self.outcome, self.sentence, details)


def rehearse(
    snapshot: Path, find: Callable[[], Binaries], tell: Tell, cancelled: Callable[[], bool]
) -> Rehearsed:
    """Verify the file, restore it with the etcd from ``find``, compare, clean up, and store the result.

    Raises Cancelled; all other errors are part of the outcome.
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
        progress=lambda done, total: tell(f"proving {snapshot.name}", done, total),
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
        sentence = f"Restored with etcd {binaries.version} it is NOT what was verified: {wrong.sentence}"
        return replace(done, outcome=Outcome.FAILED, sentence=sentence, checks=checks)
    facts = proof.facts
    sentence = (
        f"Restored with etcd {binaries.version} it is what was verified: revision "
        f"{grouped(max(1, facts.last_revision))}, {counted_grouped(facts.live_keys, 'live key')}, "
        f"{counted(len(samples), 'object')} compared by value."
    )
    hint = "It has no digest (--skip-hash-check): a changed value would not show." if proof.unsealed else ""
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
        tell("asking etcd's own program about the file", 0, 0)
        yield _status(etcd, snapshot, facts, binaries)
        tell("restoring it", 0, 0)
        etcd.restore(snapshot, sealed=not proof.unsealed)
        tell(f"starting etcd {binaries.version}", 0, 0)
        etcd.start()
        tell("comparing", 0, len(samples))
        yield _revision(etcd.revision(), facts)
        if facts.auth:  # it requires a password, so its database file is read instead
            etcd.stop()
            yield from _on_disk(etcd.database, facts, samples, cancelled)
            return
        at = facts.last_revision
        yield _count(etcd.count(at), facts)
        wrong = []
        for number, sample in enumerate(samples, 1):
            if cancelled():
                raise Cancelled("The rehearsal was stopped; nothing is left of it.")
            wrong += _differs(sample, _as_sample(sample.key, etcd.key(sample.key, at)))
            tell("comparing", number, len(samples))
        yield _objects(wrong, len(samples))


def _status(etcd: ScratchEtcd, snapshot: Path, facts: SnapshotFacts, binaries: Binaries) -> Check:
    """Comparison of etcd's own hash of the file with ours."""
    status = etcd.status_of(snapshot)
    ours = (facts.revision, facts.etcd_hash)
    theirs = (status.get("revision"), status.get("hash"))
    # The entry of a raised revision counts as a stored key, but no request returns it.
    counts = (facts.entries, facts.live_keys, facts.live_keys + facts.raised)
    same = ours == theirs and status.get("totalKey") in counts
    if same:
        sentence = f"etcd {binaries.version} makes the same hash of the file, {facts.etcd_hash:x}."
        return Check("etcd's hash", Outcome.OK, sentence)
    sentence = f"etcd {binaries.version} reads revision and hash {clean(str(theirs), 60)}, we {ours}."
    return Check("etcd's hash", Outcome.FAILED, sentence)


def _revision(found: int, facts: SnapshotFacts) -> Check:
    wanted = max(1, facts.last_revision)
    # A lease that expires at once deletes its keys, which adds a revision.
    same = found == wanted or (facts.leases > 0 and found > wanted)
    said = f"It is at revision {grouped(found)}"
    said += "." if same else f", and {grouped(wanted)} was verified."
    return Check("revision", Outcome.OK if same else Outcome.FAILED, said)


def _count(found: int, facts: SnapshotFacts) -> Check:
    same = found == facts.live_keys
    said = f"{counted_grouped(found, 'key')} live in it"
    said += "." if same else f", and {grouped(facts.live_keys)} were verified."
    return Check("keys", Outcome.OK if same else Outcome.FAILED, said)


def _objects(wrong: list[str], count: int) -> Check:
    if wrong:
        said = f"{len(wrong)} of {counted(count, 'object')} differ: {listed(wrong[:MOST])}."
        return Check("objects", Outcome.FAILED, said)
    return Check("objects", Outcome.OK, f"{counted(count, 'object')} from everywhere, all the same.")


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
    return [] if found == proven else [clean(proven.text, 100)]


def _other(snapshot: Path, proof: Proof) -> str:
    """Why the file is not the manifest's; empty if it is, or without a manifest."""
    told = _valid_manifest(snapshot)
    if told is None or told.snapshot.sha256 == proof.sha256:
        return ""
    return f"{proof.name} was not restored: it is not the file that was verified, its SHA-256 differs."


def _older(version: str, facts: SnapshotFacts) -> tuple[str, str] | None:
    """Why this etcd version is unsuitable: an older one cannot read data of a newer one."""
    needed = max(_minor(facts.cluster_version), _minor(facts.storage_version))
    if _minor(version) >= needed:
        return None
    wanted = f"{needed[0]}.{needed[1]}"
    return (
        f"The etcd here is {version}, and the backup was written by etcd {wanted}: an older one cannot "
        "restore it.",
        f"Put etcd {wanted} into a folder and name that in {VARIABLE}.",
    )


def _minor(version: str) -> tuple[int, int]:
    parts = version.split(".")
    if len(parts) >= 2 and parts[0].isdigit() and parts[1].isdigit():
        return int(parts[0]), int(parts[1])
    return 0, 0


def reject(file: Path, error: EtcdTuiError) -> Rehearsed:
    """The result for a file from which no snapshot could be taken."""
    done = replace(_untried(file, error), at=time.time())
    if isinstance(error, Damaged):
        return replace(done, outcome=Outcome.FAILED, sentence=f"It was not restored: {error.message}")
    return done


def _untried(snapshot: Path, error: EtcdTuiError) -> Rehearsed:
    return Rehearsed(snapshot, Outcome.NOT_APPLICABLE, f"It could not be tried: {error.message}", error.hint)


def _valid_manifest(snapshot: Path) -> Manifest | None:
    """The valid manifest beside the snapshot, if there is one. Raises LocalFault."""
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
    """Store the result in the manifest; a failure to write it does not change the result."""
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
        return replace(done, kept=f"That could not be written into its manifest: {fault.message}")
    return replace(done, kept=f"That is written into {path.name}.")
