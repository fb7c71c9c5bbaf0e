"""Finds the backups that a user means by a file, a folder, an archive or a time stamp."""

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
DATABASE: Final = "db"  # etcd's own name for its file
DEEPEST: Final = 32  # levels of folders below the named one
MOST: Final = 20_000  # folders that are searched


@dataclass(frozen=True, slots=True)
class SharedFolder:
    """A folder that may have backups of several clusters. ``accept`` takes the directory of one backup."""

    path: Path
    accept: Callable[[Path], bool]


Folders = Sequence[Path | SharedFolder]


@dataclass(frozen=True, slots=True)
class Found:
    """A backup in ``folder``, or its single ``file`` that was named; ``backup`` is None for a file of another
    name. ``shown``: the folder as the user knows it, which may be in an archive."""

    folder: Path
    shown: Path
    backup: BackupSet | None = None
    file: str = ""

    @property
    def archive(self) -> bool:
        return self.backup is None and self.file.endswith(ARCHIVES)

    @property
    def snapshot(self) -> Path | None:
        """The named file, or else the backup's snapshot, even if it is compressed."""
        own = self.backup and (self.backup.snapshot or self.backup.packed)
        name = self.file or (own.name if own else "")
        return self.folder / name if name else None

    def find_resources(self) -> Path | None:
        """The second file of the backup, also if only its snapshot was named. Raises LocalFault."""
        backup = self.backup
        if backup and self.file:
            with faults(f"{clean(str(self.shown))} cannot be looked at"):
                beside = _list(self.folder, os.listdir(self.folder))
            backup = next((each.backup for each in beside if each.snapshot == self.snapshot), None)
        return self.folder / backup.resources.name if backup and backup.resources else None

    @property
    def manifest(self) -> Path | None:
        """Where its manifest is, if it has one."""
        return self.folder / manifest_name(self.backup) if self.backup else None

    @property
    def refusal(self) -> NotAllowed | None:
        """Why it is not read, although it may be a backup."""
        path = clean(str(self.shown / self.file))
        if self.file.endswith(AGE):
            stamp = STAMP.search(self.file)
            return NotAllowed(
                f"{path} is encrypted: what it holds cannot be found out from it.",
                f"{name_command('fetch', stamp[0] if stamp else 'STAMP')} brings the backup from its store "
                "to this machine, opens it and proves it. Or decrypt it with age -d.",
                code=Refusal.ENCRYPTED,
            )
        if self.archive and self.shown != self.folder:
            return NotAllowed(
                f"{path} is an archive in an archive, and is not read.",
                "Unpack the outer one, and name its folder.",
                code=Refusal.OVER_LIMIT,
            )
        return None


def find(what: str, folders: Callable[[], Folders]) -> list[Found]:
    """The backups at the path ``what``, or those with that stamp in ``folders()``. Archives are not opened.

    Raises ConfigError if there is none, NotAllowed (encrypted, too many folders), LocalFault.
    """
    with faults(f"{clean(what)} cannot be looked at"):
        try:
            path = Path(what).expanduser()
        except RuntimeError as exc:
            raise ConfigError(f"{clean(what)}: nobody of that name has a home on this machine.") from exc
        with suppress(FileNotFoundError, NotADirectoryError, ValueError):
            path.stat()  # from Python 3.14 on, is_file() calls what it may not look at missing
        if path.is_file() and path.name.endswith(SUFFIX):
            raise ConfigError(
                f"{clean(what)} is the manifest of a backup, not one of its files.",
                "Name the snapshot, or the folder.",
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
        return readable if STAMP.fullmatch(what) else found  # of a stamp any copy will do
    if found and (refusal := found[0].refusal):
        raise refusal
    if STAMP.fullmatch(what):
        raise ConfigError(
            f"The files of {what} are not on this machine.",
            f"Where {name_command('backups')} lists it in a store, {name_command('fetch', what)} copies and "
            "verifies it; on a host, b in its details in the dashboard does.",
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
        f"{clean(what) or 'An empty name'} is no file, no folder with a backup, and no backup on this "
        "machine.",
        "Name a snapshot file, the folder of a backup, or its time stamp as "
        f"{name_command('backups')} shows it.",
    )


@contextmanager
def open_archive(found: Found) -> Iterator[list[Found]]:
    """The backups in an archive, which may be none; anything else as it is. Raises as ``archive.unpack``."""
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
    """The one backup that ``what`` names, and its snapshot. Raises as ``find`` and ``open_archive``."""
    named = find(what, folders)
    with ExitStack() as archives:
        found = [
            (each, each.snapshot)
            for one in (named[:1] if STAMP.fullmatch(what) else named)  # of a stamp any copy will do
            for each in archives.enter_context(open_archive(one))
            if each.snapshot
        ]
        if not found:
            raise none_in(what)
        if len(found) > 1:
            raise NotAllowed(
                f"{clean(what)} holds {len(found)} backups.",
                "Name the snapshot of one; unpack an archive for that.",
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
    """Backups in ``top`` and below it, except in hidden and linked folders."""

    def fail(error: OSError) -> None:
        raise error

    found: list[Found] = []
    for count, (place, below, names) in enumerate(os.walk(top, onerror=fail), 1):
        folder = Path(place)
        if count > MOST or len(folder.parts) - len(top.parts) > DEEPEST:
            raise NotAllowed(
                f"{top} has more than {grouped(MOST)} folders, or {DEEPEST} levels of them.",
                "Name one nearer to the backups.",
                code=Refusal.OVER_LIMIT,
            )
        found += _list(folder, [*names, *filter(stamp_of, below)])
        below[:] = sorted(name for name in below if name[0] != "." and name != "lost+found")
    return found


def _list(folder: Path, names: Iterable[str]) -> list[Found]:
    """The backups among ``names``, and other files that may be or hold one."""
    whole = sorted(name for name in names if not (name.startswith(".") or name.endswith(PART)))
    sets = join(FoundFile("", str(folder), name, 0, 0.0) for name in whole)
    decrypted = {name + AGE for name in whole}
    others = (name for name in whole if _may_hold_one(name) and not (_is_paired(name) or name in decrypted))
    return [Found(folder, folder, each) for each in sets] + [Found(folder, folder, None, n) for n in others]
