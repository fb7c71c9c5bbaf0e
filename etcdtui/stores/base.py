"""Interface of all stores, and verified uploads."""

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
"""Maximum number of files listed in a store: those of 30 000 backups."""


class StoreFault(EtcdTuiError):
    """A failed store operation. ``again``: whether a repeated upload may succeed."""

    def __init__(self, message: str, hint: str = "", *, again: bool = True) -> None:
        super().__init__(message, hint)
        self.again = again


class StoreFull(StoreFault):
    """The store has no space left, or limits the object size."""


class WrongDigest(StoreFault):
    """The stored object differs from the uploaded file."""


@dataclass(frozen=True, slots=True)
class Stored:
    """An object in a store. ``size`` in bytes.

    ``modified`` (epoch seconds) and ``digest`` (SHA-256 in hex) are None if the store does not report them.
    """

    name: str
    size: int
    modified: float | None = None
    digest: str | None = None


@dataclass(frozen=True, slots=True)
class Item:
    """A local file to upload as ``name``. ``sha256``: its verified digest in hex."""

    path: Path
    name: str
    sha256: str


@dataclass(frozen=True, slots=True)
class Uploaded:
    """An uploaded file. ``how``: how its content was verified, in a few words."""

    name: str
    size: int
    sha256: str
    how: str


class Store(Protocol):
    """A store outside the cluster. Object names are relative, with ``/`` between parts (``check_name``).

    Every method raises StoreFault, AuthFailed, Forbidden, NotFound, TlsFailed, Unreachable and their
    subclasses; those with ``cancelled`` also Cancelled. Not thread-safe.
    """

    @property
    def name(self) -> str:
        """Name in the configuration."""

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: Progress | None = None,
        cancelled: Cancel | None = None,
    ) -> None:
        """Upload ``file`` completely or not at all. Never overwrites another object (NotAllowed)."""

    def list(self, under: str = "") -> Sequence[Stored]:
        """All objects below the configured prefix, or only those in the folder ``under``."""

    def stat(self, name: str) -> Stored | None:
        """One object; None if it does not exist."""

    def read_back(self, name: str) -> AbstractContextManager[Iterator[bytes]]:
        """Content of an object in blocks. Raises NotFound."""

    def read_on(self, name: str, begin: int) -> AbstractContextManager[tuple[int, Iterator[bytes]]]:
        """Content of an object in blocks, with the offset at which it starts.

        ``begin`` is the requested offset, less than the object's size; stores without range
        requests start at 0. Raises NotFound.
        """

    def delete(self, name: str) -> None:
        """Delete one object, if it exists."""


FilePath = NewType("FilePath", str)
"""Type of a setting: a file; ``~`` is expanded."""
Folder = NewType("Folder", Path)
"""Type of a setting: an absolute path, after ``~`` is expanded."""
MountPoint = NewType("MountPoint", Path)
"""Type of a setting: a required mount point; ``true`` means the folder in ``path``."""


class StoreSettings(Protocol):
    """Settings of one kind of store: a frozen dataclass, declared beside the store.

    Its fields are the keys in clusters.toml, of type ``str``, ``bool`` or one of the three above. A field
    without a default is required.
    """

    def open(self, name: str, environ: Mapping[str, str], /) -> Store:
        """Create the store without connecting. Raises ConfigError for a wrong setting, an unset variable or a
        missing library."""


def upload(
    store: Store,
    items: Sequence[Item],
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
) -> tuple[Uploaded, ...]:
    """Upload ``items`` in order; the last one (the manifest) marks the backup as complete.

    Existing objects are compared instead of uploaded. After an upload the digest in the store is compared; if
    the store reports none, the object is read back. An uploaded object that turns out wrong is deleted.
    Raises NotAllowed if another object has the name, WrongDigest, and the store's errors.
    """
    done: list[Uploaded] = []
    for item in items:
        check_name(item.name)
        if sha256_of(item.path, cancelled) != item.sha256:
            raise NotAllowed(
                f"{item.path} is not what was verified: its SHA-256 is another. "
                f"It is not sent to {store.name}.",
                "Bring the backup off the cluster again.",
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
    if stored is None:
        raise StoreFault(
            f"{store.name} took {item.name} and has no such object now.",
            "Look into the store's own log; the local copy stays.",
        )
    if stored.size != size:
        raise WrongDigest(f"{item.name} has {stored.size} bytes in {store.name}, and {size} here.")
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
    """The object ``name`` if its size and SHA-256 match one of ``known``; else None.

    It is read back if the store reports no digest. Raises like ``Store.read_back``, and Cancelled.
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
    """SHA-256 of an object by reading it completely. Raises like ``Store.read_back``, and Cancelled."""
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
    """Content of a local file in blocks, with progress. Raises ``stop``
    if cancelled. The caller closes it."""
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
    """Raises StoreFault if a location has too many files to be used for backups."""
    if seen > MOST:
        raise StoreFault(
            f"The backups in {store} cannot be listed: it holds more than {MOST} files.",
            "Give the backups a repository, a bucket or a folder of their own.",
            again=False,
        )


def check_name(name: str) -> str:
    """Return ``name`` if every store accepts it as an object name. Raises ConfigError."""
    if len(name) > 900 or not _NAME.fullmatch(name):
        raise ConfigError(
            f"{clean(name)!r} cannot be the name of an object.",
            "Only letters, digits, '.', '_' and '-', with '/' between parts that begin with none of '.-'.",
        )
    return name


def stopped(name: str, store: str) -> Cancelled:
    return Cancelled(
        f"Bringing {name} to {store} was stopped.", "The local copy stays; it can be sent again."
    )


def taken(store: str, name: str) -> NotAllowed:
    return NotAllowed(
        f"{store} has another object called {name}; it is not overwritten.",
        "Look at it there, and move it away if it is not wanted.",
        code=Refusal.FILE_EXISTS,
    )


def secret(environ: Mapping[str, str], variable: str | None, where: str) -> str | None:
    """Value of an environment variable named in the configuration. Raises ConfigError if it is not set."""
    if not variable:
        return None
    value = environ.get(variable)
    if not value:
        raise ConfigError(
            f"The environment variable {variable}, which {where} logs in with, is not set.",
            "Set it where etcdtui is started; it is never written to a file.",
        )
    return value


def _taken_away(store: Store, name: str) -> str:
    """Delete a wrong object after its upload; returns the result and advice in a sentence."""
    stays = f"the local copy stays. If this repeats, do not rely on {store.name}."
    try:
        store.delete(name)
    except EtcdTuiError as exc:
        return f"A wrong object {name} is still there ({exc.message.rstrip('.')}): take it away; {stays}"
    return f"It was taken away there again; {stays}"
