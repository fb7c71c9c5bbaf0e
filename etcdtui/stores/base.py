"""The interface of all stores, and verified uploads to them."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Generator, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import NewType, Protocol

from etcdtui.errors import Cancelled, ConfigError, EtcdTuiError, NotAllowed
from etcdtui.local_files import BLOCK, Cancel, Meter, Progress, sha256_of
from etcdtui.model.backups.manifest import File
from etcdtui.refusals import Refusal
from etcdtui.text import clean

SILENCE = 60.0
"""Seconds without a byte from a store after which it counts as stalled."""

_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*(?:/[A-Za-z0-9_][A-Za-z0-9._-]*)*")


MOST = 100_000
"""The most files to list in a store, which is enough for 30,000 backups."""


class StoreFault(EtcdTuiError):
    """A failed store operation. ``retryable`` says whether repeating the upload may succeed."""

    def __init__(self, message: str, hint: str = "", *, again: bool = True) -> None:
        super().__init__(message, hint)
        self.again = again


class StoreFull(StoreFault):
    """The store has no space left, or limits the object size."""


class WrongDigest(StoreFault):
    """The stored object differs from the uploaded file."""


@dataclass(frozen=True, slots=True)
class Stored:
    """An object in a store, with its ``size`` in bytes.

    ``modified`` (epoch seconds) and ``digest`` (SHA-256 in hex) are None if the store does not report them.
    """

    name: str
    size: int
    modified: float | None = None
    digest: str | None = None


@dataclass(frozen=True, slots=True)
class Item:
    """A local file to upload as ``name``, with its verified ``sha256`` in hex."""

    path: Path
    name: str
    sha256: str


@dataclass(frozen=True, slots=True)
class Uploaded:
    """An uploaded file. ``verified_by`` says in a few words how its content was verified."""

    name: str
    size: int
    sha256: str
    how: str


class Store(Protocol):
    """A store outside the cluster. It is not thread-safe.

    Object names are relative paths separated by ``/`` (see ``check_object_name``). Every method can raise
    StoreFault, AuthFailed, Forbidden, NotFound, TlsFailed, Unreachable and their subclasses. Methods that
    take ``cancelled`` also raise Cancelled.
    """

    @property
    def name(self) -> str:
        """The store's name in the configuration."""

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: Progress | None = None,
        cancelled: Cancel | None = None,
    ) -> None:
        """Upload ``file`` completely or not at all. Raises NotAllowed rather than overwrite an object."""

    def list(self, under: str = "") -> Sequence[Stored]:
        """List all objects below the configured prefix, or only those in the directory ``under``."""

    def stat(self, name: str) -> Stored | None:
        """Return the metadata of one object, or None if it does not exist."""

    def read_back(self, name: str) -> AbstractContextManager[Iterator[bytes]]:
        """Open an object for reading in blocks. Raises NotFound."""

    def read_on(self, name: str, begin: int) -> AbstractContextManager[tuple[int, Iterator[bytes]]]:
        """Open an object for reading at ``start``, and yield the actual offset and the blocks.

        ``start`` must be less than the object's size. Stores without range requests start at 0. Raises
        NotFound.
        """

    def delete(self, name: str) -> None:
        """Delete one object, if it exists."""


FilePath = NewType("FilePath", str)
"""The type of a setting that names a file. ``~`` is expanded."""
Folder = NewType("DirectoryPath", Path)
"""The type of a setting that must be an absolute path after ``~`` is expanded."""
MountPoint = NewType("MountPoint", Path)
"""The type of a setting that names a required mount point. ``true`` means the directory in ``path``."""


class StoreSettings(Protocol):
    """The settings of one kind of store, as a frozen dataclass declared next to that store.

    Its fields are the keys in clusters.toml. Each is a ``str``, a ``bool`` or one of the three types above. A
    field without a default is required.
    """

    def open(self, name: str, environ: Mapping[str, str], /) -> Store:
        """Create the store without connecting to it.

        Raises ConfigError for an invalid setting, an unset variable or a missing library.
        """


def upload(
    store: Store,
    items: Sequence[Item],
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
) -> tuple[Uploaded, ...]:
    """Upload ``items`` in order. The last one, the manifest, marks the backup as complete.

    An object that already exists is compared instead of uploaded. After an upload, the store's digest is
    compared, or the object is read back if the store reports none. An uploaded object that does not match is
    deleted. Raises NotAllowed if a different object has the name, DigestMismatch, and the store's errors.
    """
    done: list[Uploaded] = []
    for item in items:
        check_name(item.name)
        if sha256_of(item.path, cancelled) != item.sha256:
            raise NotAllowed(
                f"{item.path} has changed since it was verified: its SHA-256 does not match. "
                f"It was not uploaded to {store.name}.",
                "Fetch the backup from the cluster again.",
                code=Refusal.FILE_CHANGED,
            )
        before = store.stat(item.name)
        if before is None:
            store.put(item.path, item.name, item.sha256, progress, cancelled)
        stored = store.stat(item.name)
        size = item.path.stat().st_size
        try:
            how = _compared(store, item, size, stored, progress, cancelled)
        except WrongDigest as exc:
            if before is not None:
                raise taken(store.name, item.name) from exc
            raise WrongDigest(exc.message, _taken_away(store, item.name)) from exc
        done.append(Uploaded(item.name, size, item.sha256, how))
    return tuple(done)


def _compared(
    store: Store,
    item: Item,
    size: int,
    stored: Stored | None,
    progress: Progress | None,
    cancelled: Cancel | None,
) -> str:
    """Check that the stored object matches ``item``, and return how that was verified."""
    if stored is None:
        raise StoreFault(
            f"{store.name} accepted {item.name}, but the object is not there.",
            "Check the store's own log. The local copy is kept.",
        )
    if stored.size != size:
        raise WrongDigest(f"{item.name} has {stored.size} bytes in {store.name}, but {size} here.")
    how, there = "the store's SHA-256", stored.digest
    if there is None:
        how, there = "read back", digest_of(store, item.name, size, progress, cancelled)
    if there.lower() != item.sha256:
        raise WrongDigest(
            f"{item.name} is not the same in {store.name}: its SHA-256 is {clean(there[:16])}… there and "
            f"{item.sha256[:16]}… here ({how})."
        )
    return how


def already_in(
    store: Store,
    name: str,
    known: Collection[File],
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
) -> Uploaded | None:
    """Return the object ``name`` if its size and SHA-256 match one of ``known_files``, or else None.

    The object is read back if the store reports no digest. Raises Cancelled and the store's errors.
    """
    there = store.stat(name)
    if there is None or there.size not in {file.size for file in known}:
        return None
    how, digest = "the store's SHA-256", there.digest
    if digest is None:
        how, digest = "read back", digest_of(store, name, there.size, progress, cancelled)
    if (there.size, digest.lower()) not in {(file.size, file.sha256) for file in known}:
        return None
    return Uploaded(name, there.size, digest.lower(), how)


def digest_of(
    store: Store, name: str, size: int, progress: Progress | None = None, cancelled: Cancel | None = None
) -> str:
    """Read a whole object and return its SHA-256. Raises Cancelled and the store's errors."""
    digest, meter, done = hashlib.sha256(), Meter(f"{name} read back", size, progress), 0
    with store.read_back(name) as blocks:
        for block in blocks:
            digest.update(block)
            done += len(block)
            meter.at(done)
            if cancelled and cancelled.is_set():
                raise stopped(name, store.name)
    return digest.hexdigest()


def blocks_of(
    file: Path, meter: Meter, stop: Cancelled, cancelled: Cancel | None
) -> Generator[bytes, None, None]:
    """Yield the blocks of a local file and report progress. The caller must close the generator.

    Raises ``cancel_error`` if the upload is cancelled.
    """
    with file.open("rb", buffering=0) as source:
        done = 0
        meter.at(0)
        while block := source.read(BLOCK):
            if cancelled and cancelled.is_set():
                raise stop
            yield block
            done += len(block)
            meter.at(done)


def check_count(store: str, seen: int) -> None:
    """Raise StoreFault if a location has too many files to be used for backups."""
    if seen > MOST:
        raise StoreFault(
            f"The backups in {store} cannot be listed: it holds more than {MOST} files.",
            "Give the backups their own repository, bucket or directory.",
            again=False,
        )


def check_name(name: str) -> str:
    """Return ``name`` if every store accepts it as an object name. Raises ConfigError."""
    if len(name) > 900 or not _NAME.fullmatch(name):
        raise ConfigError(
            f"{clean(name)!r} is not a valid object name.",
            "Use only letters, digits, '.', '_' and '-', with '/' between parts. "
            "A part must not start with '.' or '-'.",
        )
    return name


def stopped(name: str, store: str) -> Cancelled:
    return Cancelled(
        f"The upload of {name} to {store} was stopped.", "The local copy is kept and can be uploaded again."
    )


def taken(store: str, name: str) -> NotAllowed:
    return NotAllowed(
        f"{store} already has a different object called {name}; it was not overwritten.",
        "Check that object, and move it away if it is not needed.",
        code=Refusal.FILE_EXISTS,
    )


def secret(environ: Mapping[str, str], variable: str | None, where: str) -> str | None:
    """Return an environment variable named in the configuration. Raises ConfigError if it is not set."""
    if not variable:
        return None
    value = environ.get(variable)
    if not value:
        raise ConfigError(
            f"The environment variable {variable}, which {where} logs in with, is not set.",
            "Set it in the environment that starts etcdtui. It is never written to a file.",
        )
    return value


def _taken_away(store: Store, name: str) -> str:
    """Delete an object that did not match after its upload, and return a hint that says how that went."""
    stays = f"The local copy is kept. If this happens again, do not rely on {store.name}."
    try:
        store.delete(name)
    except EtcdTuiError as exc:
        return f"The corrupt object {name} is still there ({exc.message.rstrip('.')}). Delete it. {stays}"
    return f"It was deleted from the store. {stays}"
