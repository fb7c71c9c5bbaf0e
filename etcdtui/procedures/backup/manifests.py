"""Backup manifests, which are created after verification and stored next to every copy."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from etcdtui import __version__
from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed
from etcdtui.local_files import alone_at, faults, replace_small
from etcdtui.model.backups.file_names import manifest_name
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.listing import LARGEST, parse_manifest
from etcdtui.model.backups.manifest import SUFFIX, BadManifest, Copy, File, Manifest, to_json
from etcdtui.model.backups.manifest_check import corrected
from etcdtui.model.backups.origin import Origin, RunningCluster, identify
from etcdtui.model.backups.verification import Check, Proof, ResourcesProof
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.model.hints import name_command, pick
from etcdtui.model.write_keys import WriteKey
from etcdtui.refusals import Refusal
from etcdtui.remote.download import host_digest
from etcdtui.remote.runner import Runner
from etcdtui.shell import script
from etcdtui.stores.base import Store

PLACING = 30.0  # seconds
NOT_RESTORED: Final = "a rehearsal could not restore it. Rehearse it again, or use another backup."

_PLACE = script("backup/place")


def manifest_of(
    view: ClusterView,
    made: BackupSet,
    proof: Proof,
    resources: ResourcesProof | None,
    checks: Sequence[Check],
    *,
    taken: float,
    proven: float,
    copies: Sequence[Copy],
    present: ClusterVersion,
    just_taken: bool = True,
) -> Manifest:
    """Build the manifest of a verified backup. Times are epoch seconds. Raises NotAllowed.

    The cluster's current versions are recorded only if the backup was ``just_taken``. The OpenShift cluster
    stored in the snapshot takes precedence over ``current_version``, which is the observed one.
    """
    facts = proof.facts
    if facts is None:
        raise NotAllowed(
            f"No manifest can be written for {proof.name}: its contents are unknown.", code=Refusal.BAD_BACKUP
        )
    api = view.api.current(view.now, FRESH_API)
    listed = view.members.value
    host = next((h for h in view.hosts if h.name == made.host), None)
    names = {made.host}
    if host:
        names.add(host.node)
        names.add(host.facts.value.hostname if host.facts.value else "")
    member = next((m for m in listed.members if m.name in names), None) if listed else None
    endpoint = view.endpoint_of(member) if member else None
    status = endpoint.status.value if endpoint else None
    # A snapshot does not contain etcd's cluster ID. Recording the current ID for a backup from before a
    # restore would let the retention rules remove that backup.
    known = tuple(m for m in listed.members if m.listed) if listed else ()
    origin = identify(facts, RunningCluster(members=known, openshift=present)).origin
    current = origin is Origin.THIS or (just_taken and origin is not Origin.BEFORE_RESTORE)
    manifest = Manifest(
        etcdtui=__version__,
        taken=moment(taken),
        proven=moment(proven),
        snapshot=File(proof.name, proof.size, proof.sha256),
        resources=File(resources.name, resources.size, resources.sha256) if resources else None,
        cluster=view.name,
        members=facts.members,
        revision=facts.revision,
        live_keys=facts.live_keys,
        entries=facts.entries,
        revisions=facts.revisions,
        checks=tuple(checks),
        cluster_id=f"{listed.cluster_id:x}" if current and listed and listed.cluster_id else "",
        openshift_id=present.cluster_id if just_taken or facts.openshift.cluster_id else "",
        openshift_version=api.version if api and just_taken else "",
        etcd_version=status.version if status and just_taken else "",
        storage_version=facts.storage_version,
        member=member.name if member else "",
        host=made.host,
        resource_revisions=resources.revisions if resources else (),
        copies=tuple(copies),
    )
    return corrected(manifest, facts)


def with_copy(manifest: Manifest, copy: Copy) -> Manifest:
    """Return the manifest with ``copy`` added. It replaces an earlier copy in the same location."""
    others = tuple(other for other in manifest.copies if other.place != copy.place)
    return replace(manifest, copies=(*others, copy))


def content(manifest: Manifest) -> bytes:
    """Encode the manifest. The bytes are the same for every location."""
    return (json.dumps(to_json(manifest), indent=2, ensure_ascii=False) + "\n").encode()


def correct(snapshot: Path, proof: Proof) -> str:
    """Correct the OpenShift cluster in the manifest next to a verified snapshot.

    Return a message if the manifest named another cluster, even if it could not be corrected.
    """
    path = beside(snapshot)
    facts = proof.facts
    wrong = ""
    if facts is None or not facts.openshift.cluster_id:
        return ""
    try:
        with alone_with(path):
            if (manifest := read(path)) is None:
                return ""
            right = corrected(manifest, facts)
            if right == manifest or manifest.snapshot.sha256 != proof.sha256:
                return ""
            if manifest.openshift_id not in ("", right.openshift_id):
                wrong = f"The manifest named the wrong cluster ({manifest.openshift_id})"
            replace_with(path, right)
    except EtcdTuiError as fault:
        return f"{wrong} and could not be corrected: {fault.message}" if wrong else ""
    return f"{wrong} and has been corrected." if wrong else ""


def refute(path: Path) -> str:
    """Rename a manifest that turned out to be wrong, so that the copy no longer counts as verified.

    Return a message that says so, or "" if there is no manifest. Raises LocalFault.
    """
    aside = path.with_name(f"{path.name}.refuted")
    with alone_with(path), faults(f"{path} cannot be renamed"):
        try:
            os.replace(path, aside)
        except FileNotFoundError:
            return ""
    return f"This copy no longer counts as verified. Its manifest was renamed to {aside.name}."


def alone_with(path: Path) -> AbstractContextManager[None]:
    """Lock the manifest at ``path`` against other etcdtui processes while it is read and rewritten.

    Raises NotAllowed, LocalFault.
    """
    return alone_at(path.with_name(path.name.removesuffix(SUFFIX) + ".db"))


def keep(folder: Path, made: BackupSet, manifest: Manifest) -> None:
    """Write the manifest beside the local files, replacing an older one. Raises LocalFault."""
    replace_with(folder / manifest_name(made), manifest)


def replace_with(path: Path, manifest: Manifest) -> None:
    """Write the manifest to ``path`` atomically. Raises LocalFault."""
    replace_small(path, content(manifest))


def note_copy(path: Path, copied: Manifest, copy: Copy) -> None:
    """Add ``copy`` to the local manifest at ``path``.

    Copying takes a long time, so the manifest may have changed since it was read as ``copied_manifest``.
    Raises NotAllowed if the backup was removed, replaced or found to be bad in the meantime.
    """
    with alone_with(path):
        now = kept(path.parent)[1] if path.exists() else None
        if now is None or not now.good or now.snapshot != copied.snapshot:
            verify = pick("v in its details", name_command("verify", str(path.parent)))
            raise NotAllowed(
                f"The backup in {path.parent} failed verification or was removed while it was being copied. "
                f"The copy in {copy.place} gets no manifest and does not count as a backup.",
                f"Verify it again ({verify}), or take another backup.",
                code=Refusal.FILE_CHANGED,
            )
        replace_with(path, with_copy(now, copy))


def kept(folder: Path) -> tuple[Path, Manifest]:
    """Return the path and the manifest in ``directory``. See ``load_manifest_with_bytes`` for errors."""
    path, manifest, _ = kept_as_written(folder)
    return path, manifest


def kept_as_written(folder: Path) -> tuple[Path, Manifest, bytes]:
    """Return the path, the parsed manifest and the raw bytes of the manifest in ``directory``.

    Raises NotAllowed unless there is exactly one. Also raises BadManifest and LocalFault.
    """
    with faults(f"{folder} cannot be read"):
        files = sorted(folder.glob(f"*{SUFFIX}"))
    if len(files) != 1:
        raise NotAllowed(
            f"{folder} has {'more than one' if files else 'no'} manifest, so its backup is not verified.",
            f"Resume the run that copied it ({WriteKey.RESUME}), or copy it from the cluster again.",
            code=Refusal.BAD_BACKUP,
        )
    with faults(f"{files[0]} cannot be read"):
        raw = files[0].read_bytes()
    return files[0], parsed(raw, str(files[0])), raw


def read(path: Path) -> Manifest | None:
    """Return the manifest at ``path``, or None if there is no such file. Raises BadManifest, LocalFault."""
    with faults(f"{path} cannot be read"), suppress(FileNotFoundError), path.open("rb") as file:
        return parsed(file.read(LARGEST + 1), str(path))
    return None


def beside(snapshot: Path) -> Path:
    """Return the path of the manifest that belongs to a snapshot."""
    return snapshot.with_name(snapshot.name.removesuffix(".db") + SUFFIX)


def parsed(raw: bytes, where: str) -> Manifest:
    """Parse a manifest. Raises BadManifest with a message that names ``source``."""
    reading = parse_manifest(raw, where)
    if reading.manifest is None:
        raise BadManifest(reading.trouble)
    return reading.manifest


def raw_in(store: Store, name: str) -> bytes:
    """Return the raw bytes of the manifest ``name`` in a store.

    Raises NotAllowed if the object is too large to be a manifest. The store's errors are passed on.
    """
    raw = bytearray()
    with store.read_back(name) as blocks:
        for block in blocks:
            raw += block
            if len(raw) > LARGEST:
                raise NotAllowed(
                    f"{name} in {store.name} is far too large to be a manifest.",
                    "Check that object in the store.",
                    code=Refusal.OVER_LIMIT,
                )
    return bytes(raw)


def place_on_host(runner: Runner, sudo: Sequence[str], path: str, raw: bytes, sha256: str) -> None:
    """Write the manifest beside the files on a host, and verify it there.

    Raises CommandFailed and the Runner's errors.
    """
    done = runner.run((*sudo, "sh", "-c", _PLACE, "place-manifest", path, sha256), timeout=PLACING, stdin=raw)
    if not done.ok:
        raise CommandFailed(f"{path} on {runner.host} cannot be written: {done.reason}.", said=done.err())
    there = host_digest(runner, sudo, path)
    if there != sha256:
        raise CommandFailed(
            f"{path} on {runner.host} does not match what was written: its SHA-256 is {there[:16]}…."
        )


def moment(epoch: float) -> datetime:
    """Convert epoch seconds to the timezone-aware time that manifests store."""
    return datetime.fromtimestamp(epoch, UTC)
