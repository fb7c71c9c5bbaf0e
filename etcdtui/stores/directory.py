"""A store in a directory on another disk or a mounted share."""

import contextlib
import hashlib
import os
import stat
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from platformdirs.unix import Unix

from etcdtui.errors import NotFound
from etcdtui.local_files import (
    BLOCK_BYTES,
    PART_SUFFIX,
    CancelEvent,
    LocalFileError,
    PartialFile,
    ProgressMeter,
    TransferCallback,
    is_fully_written,
    make_file_error,
    require_free_space,
    sync_directory,
)
from etcdtui.stores.base import (
    DigestMismatch,
    DirectoryPath,
    MountPoint,
    StoreFault,
    StoreFull,
    StoreObjectInfo,
    check_file_count,
    check_object_name,
    is_readable_name,
    make_name_taken_error,
    make_upload_cancelled_error,
    read_file_blocks,
    resolve_object_name,
)
from etcdtui.stores.mounts import require_mounted
from etcdtui.text import sanitize


@dataclass(frozen=True, slots=True)
class DirectorySettings:
    """A directory on another disk or on a mounted share."""

    path: DirectoryPath  # it must exist
    mounted: MountPoint | None = None  # the directory itself or one of its parents

    def open(self, name: str, environ: Mapping[str, str]) -> DirectoryStore:
        state_directory = Unix("etcdtui").user_state_path
        return DirectoryStore(name, self.path, mount_point=self.mounted, state_directory=state_directory)


class DirectoryStore:
    """Stores objects as files with mode 0600 in ``directory``.

    The directory must already exist, because its absence may mean that the share is not mounted.
    ``mount_point`` is a required mount point at or above it, other than the root. Mounts that the system
    has configured are required too, as are those that were seen before and noted in ``state_directory``.
    """

    privacy_advice = "Mount the share with private modes, such as file_mode=0600,dir_mode=0700"

    def __init__(
        self,
        name: str,
        directory: Path,
        *,
        mount_point: Path | None = None,
        state_directory: Path | None = None,
    ) -> None:
        self._name, self._directory, self._mount_point = name, directory, mount_point
        self._state_directory = state_directory

    @property
    def name(self) -> str:
        return self._name

    def is_on_own_disk(self) -> bool:
        """Return whether it is on a disk of this machine. Linux gives a share no block device."""
        with self._convert_errors("it cannot be accessed"):
            return os.major(self._directory.stat().st_dev) != 0

    def is_public(self, name: str) -> bool:
        """Look at the mode that a new file gets there. A share may refuse a private one, or ignore it."""
        with self._convert_errors(f"{name} cannot be written"):
            self._check_available()
            nearest = next(path for path in self._get_object_path(name).parents if path.is_dir())
            with tempfile.TemporaryFile(dir=nearest, prefix=".") as file:
                with contextlib.suppress(OSError):
                    os.fchmod(file.fileno(), 0o600)
                return bool(os.fstat(file.fileno()).st_mode & stat.S_IROTH)

    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: TransferCallback | None = None,
        cancelled: CancelEvent | None = None,
    ) -> None:
        """Upload a file. An interrupted upload starts again from the beginning."""
        target = self._directory / check_object_name(name)
        with self._convert_errors(f"{name} cannot be written"), self._create_directories(target.parent):
            size = file.stat().st_size
            require_free_space(target.parent, size)
            if os.path.lexists(target):
                raise make_name_taken_error(self._name, name)
            with PartialFile(target) as partial_file:
                partial_file.resume_at(0)
                try:
                    running_digest = hashlib.sha256()
                    cancel_error = make_upload_cancelled_error(name, self._name)
                    meter = ProgressMeter(name, size, progress)
                    with contextlib.closing(read_file_blocks(file, meter, cancel_error, cancelled)) as blocks:
                        for block in blocks:
                            partial_file.write(block)
                            running_digest.update(block)
                    if running_digest.hexdigest() != digest:
                        raise DigestMismatch(
                            f"{file} differs from what was verified: its SHA-256 does not match.",
                            "Check the disk of this machine.",
                        )
                    partial_file.sync()
                    if os.path.lexists(target):  # it may have appeared during the copy
                        raise make_name_taken_error(self._name, name)
                    partial_file.commit()
                except BaseException:
                    with contextlib.suppress(LocalFileError):
                        partial_file.discard()
                    raise

    def list(
        self, under: str = "", limit: int | None = None, on_unreadable: Callable[[str], None] | None = None
    ) -> list[StoreObjectInfo]:
        """List the objects. Files outside ``under`` need not be readable."""

        def on_error(error: OSError) -> None:
            if isinstance(error, FileNotFoundError):
                return
            if on_unreadable is None:
                raise error
            on_unreadable(os.path.relpath(error.filename, self._directory))

        files: list[StoreObjectInfo] = []
        with self._convert_errors("it cannot be listed"):
            self._check_available()
            top = self._get_object_path(under) if under else self._directory
            for directory, subdirectories, names in os.walk(top, onerror=on_error):
                # Assigning in place makes os.walk skip the file system's own directories, such as #recycle.
                subdirectories[:] = sorted(
                    name for name in subdirectories if name[0] not in ".#@$" and name != "lost+found"
                )
                check_file_count(self._name, len(files) + len(names), limit)
                for name in sorted(names):
                    path = Path(directory, name)
                    object_name = path.relative_to(self._directory).as_posix()
                    if not is_readable_name(object_name):
                        continue
                    try:
                        file_stat = path.lstat()
                    except OSError as error:
                        on_error(error)
                        continue
                    if stat.S_ISREG(file_stat.st_mode) and not name.endswith(PART_SUFFIX):
                        files.append(StoreObjectInfo(object_name, file_stat.st_size, file_stat.st_mtime))
        return files

    def stat(self, name: str) -> StoreObjectInfo | None:
        with self._convert_errors(f"{name} cannot be accessed"):
            self._check_available()
            try:
                file_stat = self._get_object_path(name).lstat()
            except FileNotFoundError:
                return None
        return StoreObjectInfo(name, file_stat.st_size, file_stat.st_mtime)

    @contextlib.contextmanager
    def open_object(self, name: str) -> Iterator[Iterator[bytes]]:
        """Open an object, reading from the disk instead of the page cache."""
        with self.open_object_at(name, 0) as (_, blocks):
            yield blocks

    @contextlib.contextmanager
    def open_object_at(self, name: str, start: int) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Open an object at ``start``, reading from the disk instead of the page cache."""
        with self._convert_errors(f"{name} cannot be read"):
            self._check_available()
            try:
                fd = os.open(self._get_object_path(name), os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
            except FileNotFoundError as exc:
                raise NotFound(
                    f"{self._name} has no {name}.", "Use another location or another backup."
                ) from exc
            try:
                if sys.platform == "linux":
                    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
                os.lseek(fd, start, os.SEEK_SET)
                yield start, iter(lambda: os.read(fd, BLOCK_BYTES), b"")
            finally:
                os.close(fd)

    def delete(self, name: str) -> None:
        with self._convert_errors(f"{name} cannot be deleted"):
            self._check_available()
            path = self._get_object_path(name)
            with contextlib.suppress(FileNotFoundError):
                # called for its side effect: it removes temporary files left by a crash
                is_fully_written(path)
                path.unlink()
                sync_directory(path.parent)

    def _get_object_path(self, name: str) -> Path:
        return self._directory / resolve_object_name(name)

    def _check_available(self) -> None:
        """Raise StoreFault unless the directory exists and its share, if it has one, is mounted."""
        if not self._directory.is_dir():
            raise StoreFault(
                f"{self._name} is unavailable: there is no directory {self._directory}.",
                "Mount the share, or create the directory.",
            )
        require_mounted(self._name, self._directory, self._state_directory)
        if self._mount_point is None:
            return
        mount_point = Path(os.path.realpath(self._mount_point))
        is_root = mount_point == mount_point.parent
        if is_root or not mount_point.is_mount():
            raise StoreFault(
                f"{self._name} is unavailable: nothing is mounted at {self._mount_point}.",
                "Mount the share. If it is mounted further up, set that directory in clusters.toml, like "
                'mounted = "/mnt/nas".',
            )
        if not Path(os.path.realpath(self._directory)).is_relative_to(mount_point):
            raise StoreFault(
                f"{self._name} is unavailable: {self._directory} is not under the mount point "
                f"{self._mount_point}.",
                "Correct path or mounted in clusters.toml.",
            )

    @contextlib.contextmanager
    def _create_directories(self, directory: Path) -> Iterator[None]:
        """Create ``directory`` and its parents. If the block fails, remove those that are still empty."""
        self._check_available()
        missing = [path for path in (directory, *directory.parents) if not path.exists()]
        created: list[Path] = []
        try:
            for path in reversed(missing):
                try:
                    path.mkdir(mode=0o700)
                    created.append(path)
                except FileExistsError:
                    # If it is a directory, another etcdtui has just created it.
                    if not path.is_dir():
                        raise
                sync_directory(path.parent)
            yield
        except BaseException:
            with contextlib.suppress(OSError):  # no longer empty
                for path in reversed(created):
                    path.rmdir()
            raise

    @contextlib.contextmanager
    def _convert_errors(self, failure_text: str) -> Iterator[None]:
        """Raise local file errors in the block as StoreFault, or as StoreFull if the disk is full."""
        try:
            yield
        except LocalFileError as exc:
            raise self._make_fault(exc) from exc
        except OSError as exc:
            path_note = f" ({sanitize(os.fsdecode(exc.filename), 300)})" if exc.filename else ""
            message = f"{failure_text}: {exc.strerror or exc}{path_note}."
            raise self._make_fault(make_file_error(message, exc.errno)) from exc

    def _make_fault(self, error: LocalFileError) -> StoreFault:
        error_class = StoreFull if error.disk_full else StoreFault
        return error_class(f"{self._name}: {error.message}", error.hint)
