"""The interface of all stores, and verified uploads to them."""

import hashlib
import re
from collections.abc import Callable, Collection, Generator, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import NewType, Protocol

from etcdtui.errors import Cancelled, ConfigError, EtcdTuiError, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import BLOCK_BYTES, CancelEvent, ProgressMeter, TransferCallback, compute_sha256
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.text import sanitize

STALL_TIMEOUT = 60.0
"""Seconds without a byte from a store after which it counts as stalled."""

TOP_DIRECTORY = "."
"""The directory of the objects that are in none."""

OWN_NAME_PATTERN = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*(?:/[A-Za-z0-9_][A-Za-z0-9._-]*)*")
"""The names that etcdtui gives to objects, which every store accepts."""

MAX_LISTED_FILES = 100_000
"""The most files to list in a store, which is enough for 30,000 backups."""


class StoreFault(EtcdTuiError):
    """A failed store operation. ``retryable`` says whether repeating the upload may succeed."""

    def __init__(self, message: str, hint: str = "", *, retryable: bool = True) -> None:
        super().__init__(message, hint)
        self.retryable = retryable


class StoreFull(StoreFault):
    """The store has no space left, or limits the object size."""


class TooManyFiles(StoreFault):
    """A listing has exceeded its limit."""


class DigestMismatch(StoreFault):
    """The stored object differs from the uploaded file."""


@dataclass(frozen=True, slots=True)
class StoreObjectInfo:
    """An object in a store, with its ``size`` in bytes.

    ``modified`` (epoch seconds) and ``digest`` (SHA-256 in hex) are None if the store does not report them.
    ``archived_as`` is the storage class of a listed object that cannot be read until it is restored.
    """

    name: str
    size: int
    modified: float | None = None
    digest: str | None = None
    archived_as: str = ""


@dataclass(frozen=True, slots=True)
class UploadItem:
    """A local file to upload as ``name``, with its verified ``sha256`` in hex."""

    path: Path
    name: str
    sha256: str


@dataclass(frozen=True, slots=True)
class UploadedFile:
    """An uploaded file. ``verified_by`` says in a few words how its content was verified."""

    name: str
    size: int
    sha256: str
    verified_by: str


class BackupStore(Protocol):
    """A store outside the cluster. It is not thread-safe.

    Object names are relative paths separated by ``/`` (see ``is_readable_name``). Every method can raise
    StoreFault, AuthFailed, Forbidden, NotFound, TlsFailed, Unreachable and their subclasses. Methods that
    take ``cancelled`` also raise Cancelled.
    """

    @property
    def name(self) -> str:
        """The store's name in the configuration."""

    @property
    def privacy_advice(self) -> str:
        """How to keep everybody else from reading the store, as a sentence without its full stop."""

    def is_public(self, name: str) -> bool | None:
        """Return whether everybody can read the object ``name``, or could once it exists.

        Returns None if the answer shows nothing about an object that does not exist yet.
        """

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: TransferCallback | None = None,
        cancelled: CancelEvent | None = None,
    ) -> None:
        """Upload ``file`` completely or not at all. Raises NotAllowed rather than overwrite an object."""

    def list(
        self, under: str = "", limit: int | None = None, on_unreadable: Callable[[str], None] | None = None
    ) -> Sequence[StoreObjectInfo]:
        """List all objects below the configured prefix, or only those in the directory ``under``.

        Raises TooManyFiles beyond ``limit``. With ``on_unreadable``, a path that cannot be read is passed
        to that, and is no error.
        """

    def stat(self, name: str) -> StoreObjectInfo | None:
        """Return the metadata of one object, or None if it does not exist."""

    def open_object(self, name: str) -> AbstractContextManager[Iterator[bytes]]:
        """Open an object for reading in blocks. Raises NotFound."""

    def open_object_at(self, name: str, start: int) -> AbstractContextManager[tuple[int, Iterator[bytes]]]:
        """Open an object for reading at ``start``, and yield the actual offset and the blocks.

        ``start`` must be less than the object's size. Stores without range requests start at 0. Raises
        NotFound.
        """

    def delete(self, name: str) -> None:
        """Delete one object, if it exists."""


FilePath = NewType("FilePath", str)
"""The type of a setting that names a file. ``~`` is expanded."""
DirectoryPath = NewType("DirectoryPath", Path)
"""The type of a setting that must be an absolute path after ``~`` is expanded."""
MountPoint = NewType("MountPoint", Path)
"""The type of a setting that names a required mount point. ``true`` means the directory in ``path``."""


class StoreSettings(Protocol):
    """The settings of one kind of store, as a frozen dataclass declared next to that store.

    Its fields are the keys in clusters.toml. Each is a ``str``, a ``bool`` or one of the three types above. A
    field without a default is required.
    """

    def open(self, name: str, environ: Mapping[str, str], /) -> BackupStore:
        """Create the store without connecting to it.

        Raises ConfigError for an invalid setting, an unset variable or a missing library.
        """


def upload_and_verify(
    store: BackupStore,
    items: Sequence[UploadItem],
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
) -> tuple[UploadedFile, ...]:
    """Upload ``items`` in order. The last one, the manifest, marks the backup as complete.

    An object that already exists is compared instead of uploaded. After an upload, the store's digest is
    compared, or the object is read back if the store reports none. An uploaded object that does not match is
    deleted. Raises NotAllowed if a different object has the name, DigestMismatch, and the store's errors.
    """
    uploaded: list[UploadedFile] = []
    for item in items:
        check_object_name(item.name)
        if compute_sha256(item.path, cancelled) != item.sha256:
            raise NotAllowed(
                f"{item.path} has changed since it was verified: its SHA-256 does not match. "
                f"It was not uploaded to {store.name}.",
                "Fetch the backup from the cluster again.",
                code=Refusal.FILE_CHANGED,
            )
        existing = store.stat(item.name)
        if existing is None:
            store.put(item.path, item.name, item.sha256, progress, cancelled)
        stored = store.stat(item.name)
        size = item.path.stat().st_size
        try:
            verified_by = _verify_stored_object(store, item, size, stored, progress, cancelled)
        except DigestMismatch as exc:
            if existing is not None:
                raise make_name_taken_error(store.name, item.name) from exc
            hint = _delete_corrupt_object(store, item.name)
            raise DigestMismatch(exc.message, hint) from exc
        uploaded.append(UploadedFile(item.name, size, item.sha256, verified_by))
    return tuple(uploaded)


def _verify_stored_object(
    store: BackupStore,
    item: UploadItem,
    size: int,
    stored: StoreObjectInfo | None,
    progress: TransferCallback | None,
    cancelled: CancelEvent | None,
) -> str:
    """Check that the stored object matches ``item``, and return how that was verified."""
    if stored is None:
        raise StoreFault(
            f"{store.name} accepted {item.name}, but the object is not there.",
            "Check the store's own log, and any rule that moves or removes new files.",
        )
    if stored.size != size:
        raise DigestMismatch(f"{item.name} has {stored.size} bytes in {store.name}, but {size} here.")
    stored_digest, verified_by = _get_stored_digest(store, item.name, stored, progress, cancelled)
    if stored_digest.lower() != item.sha256:
        raise DigestMismatch(
            f"{item.name} is not the same in {store.name}: "
            f"its SHA-256 is {sanitize(stored_digest[:16])}… there and "
            f"{item.sha256[:16]}… here ({verified_by})."
        )
    return verified_by


def _get_stored_digest(
    store: BackupStore,
    name: str,
    stored: StoreObjectInfo,
    progress: TransferCallback | None,
    cancelled: CancelEvent | None,
) -> tuple[str, str]:
    """Return an object's SHA-256 and how it was obtained: from the store, or by reading the object back."""
    if stored.digest is not None:
        return stored.digest, "the store's SHA-256"
    return compute_object_digest(store, name, stored.size, progress, cancelled), "read back"


def find_matching_object(
    store: BackupStore,
    name: str,
    known_files: Collection[ManifestFile],
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
) -> UploadedFile | None:
    """Return the object ``name`` if its size and SHA-256 match one of ``known_files``, or else None.

    The object is read back if the store reports no digest. Raises Cancelled and the store's errors.
    """
    stored = store.stat(name)
    if stored is None or stored.size not in {file.size for file in known_files}:
        return None
    digest, verified_by = _get_stored_digest(store, name, stored, progress, cancelled)
    if (stored.size, digest.lower()) not in {(file.size, file.sha256) for file in known_files}:
        return None
    return UploadedFile(name, stored.size, digest.lower(), verified_by)


def compute_object_digest(
    store: BackupStore,
    name: str,
    size: int,
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
) -> str:
    """Read a whole object and return its SHA-256. Raises Cancelled and the store's errors."""
    digest = hashlib.sha256()
    meter = ProgressMeter(f"{name} read back", size, progress)
    bytes_read = 0
    with store.open_object(name) as blocks:
        for block in blocks:
            digest.update(block)
            bytes_read += len(block)
            meter.update(bytes_read)
            if cancelled and cancelled.is_set():
                raise make_upload_cancelled_error(name, store.name)
    return digest.hexdigest()


def read_file_blocks(
    file: Path, meter: ProgressMeter, cancel_error: Cancelled, cancelled: CancelEvent | None
) -> Generator[bytes]:
    """Yield the blocks of a local file and report progress. The caller must close the generator.

    Raises ``cancel_error`` if the upload is cancelled.
    """
    with file.open("rb", buffering=0) as source:
        bytes_read = 0
        meter.update(0)
        while block := source.read(BLOCK_BYTES):
            if cancelled and cancelled.is_set():
                raise cancel_error
            yield block
            bytes_read += len(block)
            meter.update(bytes_read)


def check_file_count(store_name: str, count: int, limit: int | None) -> None:
    """Raise TooManyFiles beyond ``limit``, or if a location has too many files to be used for backups."""
    limit = limit or MAX_LISTED_FILES
    if count > limit:
        raise TooManyFiles(
            f"The backups in {store_name} cannot be listed: it holds more than {limit} files.",
            "Give the backups their own repository, bucket or directory.",
            retryable=False,
        )


def check_object_name(name: str) -> str:
    """Return ``name`` if every store accepts it for a new object. Raises ConfigError."""
    if len(name) > 900 or not OWN_NAME_PATTERN.fullmatch(name):
        raise ConfigError(
            f"{sanitize(name)!r} is not a valid object name.",
            "Use only letters, digits, '.', '_' and '-', with '/' between parts. "
            "A part must not start with '.' or '-'.",
        )
    return name


def is_readable_name(name: str) -> bool:
    """Return whether an object, whoever has named it, is visible and lies within its store."""
    parts = name.split("/")
    return name.isprintable() and "\\" not in name and all(part and part[0] != "." for part in parts)


def resolve_object_name(name: str) -> str:
    """Return an object's name without ``TOP_DIRECTORY``. Raises ConfigError."""
    name = name.removeprefix(f"{TOP_DIRECTORY}/")
    return name if is_readable_name(name) else check_object_name(name)


def make_upload_cancelled_error(name: str, store_name: str) -> Cancelled:
    return Cancelled(
        f"The upload of {name} to {store_name} was stopped.",
        "Upload it again when it suits you. The local copy is kept.",
    )


def make_name_taken_error(store_name: str, name: str) -> NotAllowed:
    return NotAllowed(
        f"{store_name} already has a different object called {name}; it was not overwritten.",
        "Check that object, and move it away if it is not needed.",
        code=Refusal.FILE_EXISTS,
    )


def read_secret_variable(environ: Mapping[str, str], variable: str | None, store_label: str) -> str | None:
    """Return an environment variable named in the configuration. Raises ConfigError if it is not set."""
    if not variable:
        return None
    value = environ.get(variable)
    if not value:
        raise ConfigError(
            f"The environment variable {variable}, which {store_label} logs in with, is not set.",
            "Set it in the environment that starts etcdtui. It is never written to a file.",
        )
    return value


def _delete_corrupt_object(store: BackupStore, name: str) -> str:
    """Delete an object that did not match after its upload, and return a hint that says how that went."""
    advice = f"Upload it again. If this happens again, do not rely on {store.name}."
    try:
        store.delete(name)
    except EtcdTuiError as exc:
        return f"The corrupt object {name} is still there ({exc.message.rstrip('.')}). Delete it. {advice}"
    return f"It was deleted from the store. {advice}"
