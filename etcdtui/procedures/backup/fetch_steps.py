"""Steps that fetch a backup from a store: download, decrypt, compare with the manifest, and verify.

The store's manifest is saved next to the files (``FETCHED_MANIFEST_FILE``), so that later steps do not need
the store.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui import __version__
from etcdtui.errors import NotAllowed
from etcdtui.local_files import PART, alone_in, faults, landed, own_folder, replace_small, room_for, sha256_of
from etcdtui.model.backups.file_names import AGE
from etcdtui.model.backups.host_files import stamp_of
from etcdtui.model.backups.locations import HERE
from etcdtui.model.backups.manifest import BadManifest, Copy, File, Manifest
from etcdtui.model.backups.manifest_check import corrected
from etcdtui.model.backups.origin import identify
from etcdtui.model.backups.verification import IDENTITY, RESTORED
from etcdtui.model.cluster import backup_inventory
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.arrived import prove_arrived
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext, pass_with
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.base import Store, WrongDigest
from etcdtui.stores.download import fetch
from etcdtui.text import clean, size

NAME = ".fetched.json"
KEPT = frozenset({IDENTITY, RESTORED})
"""Checks whose results cannot be reproduced from the files alone."""


@dataclass(frozen=True, slots=True)
class Wanted:
    """The backup to fetch, as stored in the run's record.

    ``directory`` and ``manifest`` are object names in ``store``. ``folder`` is the name of the local
    directory. ``identity`` is the requested identity file; if it is empty, the one configured when the step
    runs is used.
    """

    stamp: str
    store: str
    directory: str
    manifest: str
    folder: str
    encrypted: bool
    identity: str


@dataclass(frozen=True, slots=True)
class _Piece:
    """One file of the backup, and the object that contains it."""

    file: File
    object: str
    size: int  # size of the object in bytes
    sha256: str | None  # digest of the object; None if the manifest does not have it


def identity_of(store: ConfiguredStore, asked: str) -> Path:
    """Return the identity file that decrypts a store's backups. Raises NotAllowed if none is known."""
    path = Path(asked) if asked else store.identity
    if path is None:
        raise NotAllowed(
            f"The backups in {store.name} are encrypted with age, and no identity is set to decrypt them.",
            'Set age_identity = "~/key.txt" in clusters.toml, or pass --identity FILE.',
            code=Refusal.ENCRYPTED,
        )
    return path


@deferred_work
def fetch_files(context: StepContext, report: Reporter, wanted: Wanted) -> CheckResult:
    """Download both files. The smaller one comes first, so that a wrong identity is noticed early."""
    folder = context.backup_locations.locate(wanted.folder)
    own_folder(folder)
    with alone_in(folder):
        if (manifest := _noted(folder)) is not None and _all_here(folder, manifest):
            return CheckResult(True, f"Both files are already in {folder}.")
        return _fetch(context.backup_locations.store(wanted.store), wanted, folder, report)


def _fetch(configured: ConfiguredStore, wanted: Wanted, folder: Path, report: Reporter) -> CheckResult:
    store = configured.open()
    raw, manifest = _manifest_there(store, wanted)
    replace_small(folder / NAME, raw)
    pieces = sorted(_pieces(store, wanted, manifest), key=lambda piece: piece.size)
    room_for(folder, sum(_missing(folder, piece) for piece in pieces))
    identity = identity_of(configured, wanted.identity) if wanted.encrypted else None
    for piece in pieces:
        if identity is None:
            made = _plain(store, piece, folder, report)
        else:
            made = _opened(store, piece, folder, identity, report)
        report.say(f"{made.name}  {size(made.size)}  sha256 {made.sha256}")
    total = size(sum(piece.file.size for piece in pieces))
    words = ", decrypted" if identity else ""
    return CheckResult(
        True, f"Both files ({total}{words}) are in {folder}, and their SHA-256 digests match the manifest."
    )


def _plain(store: Store, piece: _Piece, folder: Path, report: Reporter) -> File:
    return fetch(
        store,
        piece.object,
        folder / piece.file.name,
        size=piece.size,
        sha256=piece.sha256,
        progress=report.moved,
        cancelled=report.cancelled,
    )


def _opened(store: Store, piece: _Piece, folder: Path, identity: Path, report: Reporter) -> File:
    """Download the encrypted object into a hidden file, then decrypt it. Decryption errors are passed on."""
    from etcdtui.stores.encryption import CannotDecrypt, WrongIdentity, decrypt, identities_in

    target = folder / piece.file.name
    sealed = folder / f".{piece.file.name}{AGE}"
    if landed(target):
        return fetch(store, piece.object, target, size=piece.file.size, sha256=piece.file.sha256)
    identities_in(identity)  # fail before the download if the identity is unusable
    if not _is_there(sealed, piece, report):
        with faults(f"{sealed} cannot be removed"):
            sealed.unlink(missing_ok=True)
        fetch(
            store,
            piece.object,
            sealed,
            size=piece.size,
            sha256=piece.sha256,
            progress=report.moved,
            cancelled=report.cancelled,
        )
    holds = piece.file.size, piece.file.sha256
    try:
        made = decrypt(sealed, target, identity, report.moved, report.cancelled, expected=holds)
    except WrongIdentity:
        raise  # keep the file, because another identity may decrypt it
    except CannotDecrypt:
        sealed.unlink(missing_ok=True)
        raise
    with faults(f"{sealed} cannot be removed"):
        sealed.unlink()
    return made


def _is_there(sealed: Path, piece: _Piece, report: Reporter) -> bool:
    """Return whether an earlier attempt downloaded the object.

    If its digest is unknown, only the size is compared; decryption will detect any damage.
    """
    if not landed(sealed) or sealed.stat().st_size != piece.size:
        return False
    return piece.sha256 is None or sha256_of(sealed, report.cancelled) == piece.sha256


@deferred_work
def prove_here(context: StepContext, report: Reporter, wanted: Wanted) -> CheckResult:
    """Verify every byte of both files, and only then write their manifest."""
    folder = context.backup_locations.locate(wanted.folder)
    with alone_in(folder):
        return _prove(context, wanted, folder, report)


def _prove(context: StepContext, wanted: Wanted, folder: Path, report: Reporter) -> CheckResult:
    fetched_manifest = _noted(folder)
    if fetched_manifest is None:
        raise NotAllowed(
            f"etcdtui has not fetched a backup to {folder}.", "Fetch it again.", code=Refusal.NO_BACKUP
        )
    digests = {file.name: file.sha256 for file in fetched_manifest.files}
    if {stamp_of(name) for name in digests} != {wanted.stamp}:
        said = f"{folder} does not contain the backup {clean(wanted.stamp)}: {clean(', '.join(digests))}."
        raise NotAllowed(said, "Use another backup.", code=Refusal.BAD_BACKUP)
    came = prove_arrived(folder, wanted.store, digests, report)
    if rejected := came.reject_if_bad():
        return rejected
    proof, now = came.proof, manifests.moment(context.now())
    assert proof.facts is not None
    checks = (*came.checks, *(check for check in fetched_manifest.checks if check.name in KEPT))
    manifest = corrected(
        replace(fetched_manifest, etcdtui=__version__, proven=now, checks=checks), proof.facts
    )
    copy = Copy(HERE.label, str(folder), now, f"sha256 made here, as the manifest in {wanted.store} says")
    manifest = came.keep(manifests.with_copy(manifest, copy))
    whose = identify(proof.facts, backup_inventory.identity_of(context.view()))
    if not manifest.good:
        return CheckResult(
            False, f"{proof.name} arrived intact, but {manifests.NOT_RESTORED}", code=Refusal.BAD_BACKUP
        )
    if whose.foreign and manifest.openshift_id != fetched_manifest.openshift_id:
        said = f"{proof.name} must not be restored here. {whose.sentence}"
        return CheckResult(False, said, code=Refusal.OTHER_CLUSTER)
    note = "" if whose.foreign is False else whose.sentence
    return pass_with(f"{proof.verdict} {came.resources.verdict} Both are in {folder}.", note)


def _manifest_there(store: Store, wanted: Wanted) -> tuple[bytes, Manifest]:
    """Return the store's manifest, both raw and parsed.

    Raises BadManifest, or NotAllowed if it does not describe a verified backup with both files.
    """
    name = f"{wanted.directory}/{wanted.manifest}"
    raw = manifests.raw_in(store, name)
    manifest = manifests.parsed(raw, f"{name} of {store.name}")
    if not manifest.good or manifest.resources is None:
        raise NotAllowed(
            f"The backup {wanted.stamp} in {store.name} was never verified with both files.",
            "Use another backup.",
            code=Refusal.BAD_BACKUP,
        )
    return raw, manifest


def _pieces(store: Store, wanted: Wanted, manifest: Manifest) -> list[_Piece]:
    if not wanted.encrypted:
        return [_Piece(f, f"{wanted.directory}/{f.name}", f.size, f.sha256) for f in manifest.files]
    known = {s.name: s for copy in manifest.copies if copy.place == store.name for s in copy.encrypted}
    pieces = []
    for file in manifest.files:
        name = f"{wanted.directory}/{file.name}{AGE}"
        there, sealed = store.stat(name), known.get(file.name + AGE)
        if there is None:
            raise NotAllowed(
                f"{name} is no longer in {store.name}.",
                "Use another location or another backup.",
                code=Refusal.FILE_CHANGED,
            )
        if sealed is not None and sealed.size != there.size:
            raise WrongDigest(
                f"{name} in {store.name} has {there.size} bytes, but its manifest says {sealed.size}.",
                "It has changed since it was uploaded. Use another location or another backup.",
            )
        pieces.append(_Piece(file, name, there.size, sealed.sha256 if sealed else None))
    return pieces


def _missing(folder: Path, piece: _Piece) -> int:
    """Return the number of bytes that still have to be written for a file."""
    if (folder / piece.file.name).exists():
        return 0
    sealed = piece.object.endswith(AGE)
    name = f".{piece.file.name}{AGE}" if sealed else piece.file.name
    there = 0
    for path in (folder / name, folder / f"{name}{PART}"):
        with suppress(OSError):
            there = max(there, path.stat().st_size)
    return max(0, piece.size - there) + (piece.file.size if sealed else 0)


def _noted(folder: Path) -> Manifest | None:
    """Return the store's manifest as saved by an earlier download, or None. Raises LocalFault."""
    with suppress(BadManifest):  # an invalid one will be downloaded again
        return manifests.read(folder / NAME)
    return None


def _all_here(folder: Path, manifest: Manifest) -> bool:
    try:
        paths = [(folder / file.name, file.size) for file in manifest.files]
        return all(landed(path) and path.stat().st_size == size for path, size in paths)
    except OSError:
        return False
