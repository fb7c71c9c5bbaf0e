"""Find the backups that a user refers to by a file, a directory, an archive or a time stamp."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import groupby
from pathlib import Path
from typing import Final

from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.local_files import PART, faults
from etcdtui.model.backups.file_names import AGE, manifest_name
from etcdtui.model.backups.host_files import BackupSet, FoundFile, join, stamp_of
from etcdtui.model.backups.manifest import SUFFIX
from etcdtui.model.hints import name_command
from etcdtui.refusals import Refusal
from etcdtui.text import clean, grouped

STAMP: Final = re.compile(r"\d{4}-\d\d-\d\d_\d{6}")
ARCHIVES: Final = (".tar.gz", ".tgz", ".tar")
PACKED: Final = (".zip", ".tar.zst", ".tar.xz", ".db.gz", ".db.zst", ".db.xz")  # reported, never unpacked
DATABASE: Final = "db"
DEEPEST: Final = 32  # levels below the given directory
MOST: Final = 20_000


@dataclass(frozen=True, slots=True)
class SharedFolder:
    """A directory that may hold backups of several clusters. ``accept`` filters their directories."""

    path: Path
    accept: Callable[[Path], bool]


Folders = Sequence[Path | SharedFolder]


@dataclass(frozen=True, slots=True)
class Found:
    """A backup in ``directory``, or the single ``file`` of it that the user specified.

    ``backup`` is None for a file that is not named like a backup. ``display_path`` is the directory as the
    user knows it, which may be inside an archive.
    """

    folder: Path
    shown: Path
    backup: BackupSet | None = None
    file: str = ""

    @property
    def archive(self) -> bool:
        return self.backup is None and self.file.endswith(ARCHIVES)

    @property
    def snapshot(self) -> Path | None:
        """The specified file, or otherwise the backup's snapshot, even if it is compressed."""
        own = self.backup and (self.backup.snapshot or self.backup.packed)
        name = self.file or (own.name if own else "")
        return self.folder / name if name else None

    def find_resources(self) -> Path | None:
        """Return the backup's resources file, even if only its snapshot was specified. Raises LocalFault."""
        backup = self.backup
        if backup and self.file:
            with faults(f"{clean(str(self.shown))} cannot be accessed"):
                beside = _list(self.folder, os.listdir(self.folder))
            backup = next((each.backup for each in beside if each.snapshot == self.snapshot), None)
        return self.folder / backup.resources.name if backup and backup.resources else None

    @property
    def manifest(self) -> Path | None:
        """The path where the backup's manifest would be, or None if this is not a backup."""
        return self.folder / manifest_name(self.backup) if self.backup else None

    @property
    def refusal(self) -> NotAllowed | None:
        """The reason why this is not read even though it may be a backup, or None."""
        path = clean(str(self.shown / self.file))
        if self.file.endswith(AGE):
            stamp = STAMP.search(self.file)
            return NotAllowed(
                f"{path} is encrypted, so its contents cannot be inspected.",
                "Decrypt it with age -d, or fetch, decrypt and verify the backup from its store with "
                f"{name_command('fetch', stamp[0] if stamp else 'STAMP')}",
                code=Refusal.ENCRYPTED,
            )
        if self.archive and self.shown != self.folder:
            return NotAllowed(
                f"{path} is an archive inside an archive, and is not read.",
                "Unpack the outer one, and specify its directory.",
                code=Refusal.OVER_LIMIT,
            )
        return None


def find(what: str, folders: Callable[[], Folders]) -> list[Found]:
    """Return the backups at the path ``reference``, or those with that stamp in ``get_directories()``.

    Archives are not opened. Raises ConfigError if there is no backup, NotAllowed if it is encrypted or there
    are too many directories, and LocalFault.
    """
    with faults(f"{clean(what)} cannot be accessed"):
        try:
            path = Path(what).expanduser()
        except RuntimeError as exc:
            raise ConfigError(f"{clean(what)}: that user has no home directory on this machine.") from exc
        with suppress(FileNotFoundError, NotADirectoryError, ValueError):
            # Raise any permission error. Since Python 3.14, is_file() reports an inaccessible path as
            # missing.
            path.stat()
        if path.is_file() and path.name.endswith(SUFFIX):
            raise ConfigError(
                f"{clean(what)} is the manifest of a backup, not one of its files.",
                "Specify the snapshot or the directory.",
            )
        found: list[Found] = []
        if path.is_file():
            named = _list(path.parent, [path.name]) or [Found(path.parent, path.parent)]
            found = [replace(named[0], file=path.name)]
        elif what and path.is_dir():
            found = _search(path)
        elif STAMP.fullmatch(what):
            found = _find_stamp(what, folders())
    if readable := [each for each in found if not each.refusal]:
        return readable if STAMP.fullmatch(what) else found  # for a stamp, any copy will do
    if found and (refusal := found[0].refusal):
        raise refusal
    if STAMP.fullmatch(what):
        raise ConfigError(
            f"The files of {what} are not on this machine.",
            f"{name_command('backups')} shows where it is. If it is on a host, press b in its details in the "
            f"dashboard. If it is in a store, copy and verify it with {name_command('fetch', what)}",
        )
    raise none_in(what)


def _find_stamp(stamp: str, folders: Folders) -> list[Found]:
    found: dict[Path, list[Found]] = {}
    for folder in folders:
        parent = folder if isinstance(folder, Path) else folder.path
        for place, files in groupby(sorted(parent.glob(f"[!.]*/*_{stamp}*")), lambda file: file.parent):
            if place not in found and (isinstance(folder, Path) or folder.accept(place)):
                found[place] = _list(place, (file.name for file in files))
    return [each for backups in found.values() for each in backups]


def none_in(what: str) -> ConfigError:
    return ConfigError(
        f"{clean(what) or 'An empty name'} is not a file, a directory with a backup, or a backup on this "
        "machine.",
        f"Specify a snapshot file, the directory of a backup, or a time stamp from {name_command('backups')}",
    )


@contextmanager
def open_archive(found: Found) -> Iterator[list[Found]]:
    """Yield the backups in an archive, possibly none. A match that is no archive is yielded as it is.

    Raises the errors of ``archive.unpack_archive``.
    """
    if not found.archive:
        yield [found]
        return
    from etcdtui.stores import archive

    with archive.unpack(found.folder / found.file, _is_of_backup) as top:
        shown = found.shown / found.file
        inside = _search(top)
        yield [replace(each, shown=shown / each.folder.relative_to(top)) for each in inside]


@contextmanager
def open_backup(what: str, folders: Callable[[], Folders]) -> Iterator[tuple[Found, Path]]:
    """Yield the single backup that ``reference`` identifies, and the path of its snapshot.

    Raises the errors of ``find_local_backups`` and ``open_archive``.
    """
    named = find(what, folders)
    with ExitStack() as archives:
        found = [
            (each, each.snapshot)
            # For a stamp, any copy will do
            for one in (named[:1] if STAMP.fullmatch(what) else named)
            for each in archives.enter_context(open_archive(one))
            if each.snapshot
        ]
        if not found:
            raise none_in(what)
        if len(found) > 1:
            raise NotAllowed(
                f"{clean(what)} holds {len(found)} backups.",
                "Specify the snapshot of one of them. If they are in an archive, unpack it first.",
                code=Refusal.SEVERAL_BACKUPS,
            )
        if refusal := found[0][0].refusal:
            raise refusal
        yield found[0]


def _is_of_backup(name: str) -> bool:
    return _is_paired(name) or _may_hold_one(name) or name.endswith(SUFFIX)


def _may_hold_one(name: str) -> bool:
    return name == DATABASE or name.endswith((".db", AGE, *ARCHIVES, *PACKED))


def _is_paired(name: str) -> bool:
    return bool(stamp_of(name)) or (name.startswith("static_kuberesources_") and not name.endswith(AGE))


def _search(top: Path) -> list[Found]:
    """Return the backups in and below ``top``, skipping hidden and symlinked directories."""

    def fail(error: OSError) -> None:
        raise error

    found: list[Found] = []
    for count, (place, below, names) in enumerate(os.walk(top, onerror=fail), 1):
        folder = Path(place)
        if count > MOST or len(folder.parts) - len(top.parts) > DEEPEST:
            raise NotAllowed(
                f"{top} has more than {grouped(MOST)} directories, or more than {DEEPEST} levels.",
                "Specify a directory closer to the backups.",
                code=Refusal.OVER_LIMIT,
            )
        found += _list(folder, [*names, *filter(stamp_of, below)])
        below[:] = sorted(name for name in below if name[0] != "." and name != "lost+found")
    return found


def _list(folder: Path, names: Iterable[str]) -> list[Found]:
    """Return the backups among ``names``, and other files that may be or contain a backup."""
    whole = sorted(name for name in names if not (name.startswith(".") or name.endswith(PART)))
    sets = join(FoundFile("", str(folder), name, 0, 0.0) for name in whole)
    decrypted = {name + AGE for name in whole}
    others = (name for name in whole if _may_hold_one(name) and not (_is_paired(name) or name in decrypted))
    return [Found(folder, folder, each) for each in sets] + [Found(folder, folder, None, n) for n in others]
