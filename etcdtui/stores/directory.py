"""A store in a directory on another disk or a mounted share."""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import ConfigError, NotFound
from etcdtui.local_files import (
    BLOCK,
    PART,
    Cancel,
    Landing,
    LocalFault,
    Meter,
    Progress,
    landed,
    room_for,
    sync_folder,
)
from etcdtui.stores.base import (
    Folder,
    MountPoint,
    Stored,
    StoreFault,
    StoreFull,
    WrongDigest,
    blocks_of,
    check_count,
    check_name,
    stopped,
    taken,
)
from etcdtui.text import clean


@dataclass(frozen=True, slots=True)
class DirectorySettings:
    """A directory on another disk or on a mounted share."""

    path: Folder  # it must exist
    mounted: MountPoint | None = None  # the directory itself or one of its parents

    def open(self, name: str, environ: Mapping[str, str]) -> DirectoryStore:
        return DirectoryStore(name, self.path, mounted=self.mounted)


class DirectoryStore:
    """Stores objects as files with mode 0600 in ``directory``.

    The directory must already exist, because its absence may mean that the share is not mounted.
    ``mount_point`` is a required mount point at or above it, other than the root, or None to skip that check.
    """

    def __init__(self, name: str, folder: Path, *, mounted: Path | None = None) -> None:
        self._name, self._folder, self._mounted = name, folder, mounted

    @property
    def name(self) -> str:
        return self._name

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: Progress | None = None,
        cancelled: Cancel | None = None,
    ) -> None:
        """Upload a file. An interrupted upload starts again from the beginning."""
        target = self._path(name)
        with self._faults(f"{name} cannot be written"), self._made(target.parent):
            size = file.stat().st_size
            room_for(target.parent, size)
            if os.path.lexists(target):
                raise taken(self._name, name)
            with Landing(target) as landing:
                landing.take_up(0)
                try:
                    made = hashlib.sha256()
                    stop = stopped(name, self._name)
                    meter = Meter(name, size, progress)
                    with contextlib.closing(blocks_of(file, meter, stop, cancelled)) as blocks:
                        for block in blocks:
                            landing.write(block)
                            made.update(block)
                    if made.hexdigest() != digest:
                        raise WrongDigest(
                            f"{file} differs from what was verified: its SHA-256 does not match.",
                            "Check the disk of this machine.",
                        )
                    landing.sync()
                    if os.path.lexists(target):
                        raise taken(self._name, name)
                    landing.settle()
                except BaseException:
                    with contextlib.suppress(LocalFault):
                        landing.discard()
                    raise

    def list(self, under: str = "") -> list[Stored]:
        """List the objects. Files outside ``under`` need not be readable.

        Names that are not valid in a store, such as those of copied directories, are skipped.
        """
        files: list[Stored] = []
        with self._faults("it cannot be listed"):
            self._there()
            top = self._path(under) if under else self._folder
            for folder, folders, names in os.walk(top, onerror=_unless_gone):
                folders[:] = sorted(f for f in folders if not f.startswith("."))
                check_count(self._name, len(files))
                for name in sorted(names):
                    path = Path(folder, name)
                    with contextlib.suppress(FileNotFoundError, ConfigError):
                        ours = check_name(path.relative_to(self._folder).as_posix())
                        seen = path.lstat()
                        if stat.S_ISREG(seen.st_mode) and not name.endswith(PART):
                            files.append(Stored(ours, seen.st_size, seen.st_mtime))
        return files

    def stat(self, name: str) -> Stored | None:
        with self._faults(f"{name} cannot be accessed"):
            self._there()
            try:
                seen = self._path(name).lstat()
            except FileNotFoundError:
                return None
        return Stored(name, seen.st_size, seen.st_mtime)

    @contextlib.contextmanager
    def read_back(self, name: str) -> Iterator[Iterator[bytes]]:
        """Open an object, reading from the disk instead of the page cache."""
        with self.read_on(name, 0) as (_, blocks):
            yield blocks

    @contextlib.contextmanager
    def read_on(self, name: str, begin: int) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Open an object at ``start``, reading from the disk instead of the page cache."""
        with self._faults(f"{name} cannot be read"):
            self._there()
            try:
                fd = os.open(self._path(name), os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
            except FileNotFoundError as exc:
                raise NotFound(f"{self._name} has no {name}.") from exc
            try:
                if sys.platform == "linux":
                    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
                os.lseek(fd, begin, os.SEEK_SET)
                yield begin, iter(lambda: os.read(fd, BLOCK), b"")
            finally:
                os.close(fd)

    def delete(self, name: str) -> None:
        with self._faults(f"{name} cannot be deleted"):
            self._there()
            path = self._path(name)
            with contextlib.suppress(FileNotFoundError):
                landed(path)  # removes temporary files left by a crash, to free their space
                path.unlink()
                sync_folder(path.parent)

    def _path(self, name: str) -> Path:
        return self._folder / check_name(name)

    def _there(self) -> None:
        if not self._folder.is_dir():
            raise StoreFault(
                f"{self._name} is unavailable: there is no directory {self._folder}.",
                "Mount the share, or create the directory. The local copy is kept.",
            )
        if self._mounted is None:
            return
        point = Path(os.path.realpath(self._mounted))
        if point == point.parent or not point.is_mount():
            raise StoreFault(
                f"{self._name} is unavailable: nothing is mounted at {self._mounted}.",
                "Mount the share. If it is mounted further up, set that directory in clusters.toml, like "
                'mounted = "/mnt/nas". The local copy is kept.',
            )
        if not Path(os.path.realpath(self._folder)).is_relative_to(point):
            raise StoreFault(
                f"{self._name} is unavailable: {self._folder} is not under the mount point {self._mounted}.",
                "Correct path or mounted in clusters.toml. The local copy is kept.",
            )

    @contextlib.contextmanager
    def _made(self, folder: Path) -> Iterator[None]:
        """Create ``directory`` and its parents. If the block fails, remove those that are still empty."""
        self._there()
        missing = [p for p in (folder, *folder.parents) if not p.exists()]
        made: list[Path] = []
        try:
            for each in reversed(missing):
                try:
                    each.mkdir(mode=0o700)
                    made.append(each)
                except FileExistsError:
                    if not each.is_dir():
                        raise  # otherwise another etcdtui has created it
                sync_folder(each.parent)
            yield
        except BaseException:
            with contextlib.suppress(OSError):  # no longer empty
                for each in reversed(made):
                    each.rmdir()
            raise

    @contextlib.contextmanager
    def _faults(self, what: str) -> Iterator[None]:
        try:
            yield
        except LocalFault as exc:
            kind = StoreFull if exc.full else StoreFault
            raise kind(f"{self._name}: {exc.message}", f"{exc.hint} The local copy is kept.".strip()) from exc
        except OSError as exc:
            which = f" ({clean(os.fsdecode(exc.filename), 300)})" if exc.filename else ""
            raise StoreFault(
                f"{self._name}: {what}: {exc.strerror or exc}{which}.",
                "Check the share and its permissions. The local copy is kept.",
            ) from exc


def _unless_gone(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error
