"""Writes local files safely: into a locked ``.part`` file that is synced and renamed, never over another
file.
"""

import contextlib
import errno
import fcntl
import hashlib
import os
import shlex
import stat
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.text import format_size

PART_SUFFIX = ".part"
BLOCK_BYTES = 1024 * 1024
"""Size in bytes of the blocks that are read, written and hashed."""

_DISK_FULL_ERRNOS = {errno.ENOSPC, errno.EDQUOT, errno.EFBIG}
# Shares differ in how they refuse a call that they do not have.
_UNSUPPORTED_ERRNOS = {errno.EOPNOTSUPP, errno.ENOTSUP, errno.ENOSYS, errno.EINVAL}
_MODE_UNSUPPORTED_ERRNOS = {*_UNSUPPORTED_ERRNOS, errno.EPERM, errno.EACCES}
_LINK_UNSUPPORTED_ERRNOS = {*_MODE_UNSUPPORTED_ERRNOS, errno.EMLINK, errno.EXDEV}
_WRITEBACK_BYTES = 32 * BLOCK_BYTES
_LOCK_TIMEOUT = 10.0  # seconds; by then another process must have written its small file
_PROGRESS_INTERVAL = 0.1  # seconds between progress updates
_RATE_WINDOW_SECONDS = 5.0  # seconds over which the rate is averaged


class CancelEvent(Protocol):
    """A flag that is set when the user cancels, for example a ``threading.Event``."""

    def is_set(self) -> bool: ...

    def wait(self, timeout: float | None = None) -> bool: ...


@dataclass(frozen=True, slots=True)
class TransferProgress:
    """The progress of a transfer in bytes.

    ``rate`` is in bytes per second. It and ``seconds_left`` are None if unknown. ``note`` names the current
    task if that is not a transfer, and is empty otherwise.
    """

    name: str
    done: int
    total: int
    rate: float | None = None
    seconds_left: float | None = None
    note: str = ""


TransferCallback = Callable[[TransferProgress], None]


class LocalFileError(EtcdTuiError):
    """A local file could not be read or written."""

    def __init__(self, message: str, hint: str = "", *, disk_full: bool = False) -> None:
        super().__init__(message, hint)
        self.disk_full = disk_full


class ProgressMeter:
    """Converts byte counts into progress updates, at most ten per second."""

    def __init__(self, name: str, total: int, on_progress: TransferCallback | None) -> None:
        self._name, self._total, self._on_progress = name, total, on_progress
        self._samples: deque[tuple[float, int]] = deque()  # the time and the bytes done, oldest first
        self._last_report_time = 0.0

    def update(self, done: int, note: str = "") -> None:
        """Report ``done`` bytes. A ``note`` restarts the measurement of the rate."""
        now = time.monotonic()
        if note:
            self._samples.clear()
        elif now - self._last_report_time < _PROGRESS_INTERVAL and done != self._total:
            return
        self._last_report_time = now
        self._samples.append((now, done))
        while len(self._samples) > 2:
            oldest_time, _ = self._samples[0]
            if now - oldest_time <= _RATE_WINDOW_SECONDS:
                break
            self._samples.popleft()
        if self._on_progress is None:
            return
        first_time, first_count = self._samples[0]
        rate = (done - first_count) / (now - first_time) if now > first_time and done > first_count else None
        seconds_left = (self._total - done) / rate if rate else None
        self._on_progress(TransferProgress(self._name, done, self._total, rate, seconds_left, note))


class PartialFile:
    """The file ``<target>.part``, opened and locked, including whatever an earlier attempt wrote to it.

    Raises NotAllowed if another etcdtui is writing it, and LocalFileError for disk errors.
    """

    def __init__(self, target: Path) -> None:
        self.target = target
        self.part_path = target.with_name(target.name + PART_SUFFIX)
        self.has_private_mode = False  # stays so on a share without file modes
        self._writeback_offset = 0
        with translate_os_errors(f"{self.part_path} cannot be written"):
            self._fd = self._open()
        self.length = os.fstat(self._fd).st_size

    def _open(self) -> int:
        """Open and lock the ``.part`` file, and return its descriptor. Retry if it is renamed in the
        meantime.
        """
        while True:
            fd = os.open(self.part_path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
            try:
                if not stat.S_ISREG(os.fstat(fd).st_mode):
                    raise NotAllowed(
                        f"{self.part_path} is not a regular file.",
                        "Check what it is, and move it out of the way.",
                        code=Refusal.UNSAFE_FILE,
                    )
                # On a share without locks the digest at the end is still verified.
                if not _try_lock(fd):
                    raise NotAllowed(
                        f"Another etcdtui process is writing {self.part_path}.",
                        "Wait for it to finish, or stop it.",
                        code=Refusal.BUSY,
                    )
                # If it was renamed between opening and locking, the lock is not on the .part file.
                with contextlib.suppress(FileNotFoundError):
                    if os.path.samestat(os.fstat(fd), os.stat(self.part_path, follow_symlinks=False)):
                        self.has_private_mode = _try_set_private_mode(fd)
                        return fd
            except BaseException:
                os.close(fd)
                raise
            os.close(fd)

    def __enter__(self) -> PartialFile:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file and keep it, unless it is empty. May be called twice."""
        if self._fd < 0:
            return
        try:
            if self.length == 0:
                self._unlink_part()
        finally:
            fd, self._fd = self._fd, -1
            os.close(fd)

    def resume_at(self, length: int, cancelled: CancelEvent | None = None) -> hashlib._Hash:
        """Keep the first ``length`` bytes, truncate the rest, and return their running digest."""
        digest = hashlib.sha256()
        with translate_os_errors(f"{self.part_path} cannot be read"):
            if os.fstat(self._fd).st_size != length:  # some shares cannot truncate
                os.ftruncate(self._fd, length)
            os.lseek(self._fd, 0, os.SEEK_SET)
            self.length = length
            self._writeback_offset = length
            remaining = length
            while remaining and (block := os.read(self._fd, min(BLOCK_BYTES, remaining))):
                digest.update(block)
                remaining -= len(block)
                if cancelled and cancelled.is_set():
                    raise Cancelled(f"Reading {self.part_path} was cancelled. The file has been kept.")
        return digest

    def write(self, block: bytes) -> None:
        """Append a block. Raises LocalFileError, in which case what was already written is kept."""
        view = memoryview(block)
        with translate_os_errors(f"{self.part_path} cannot be written"):
            while len(view):
                written = os.write(self._fd, view)
                view = view[written:]
                self.length += written
            if sys.platform == "linux" and self.length - self._writeback_offset >= _WRITEBACK_BYTES:
                # Start writeback now without blocking, so that the final sync has less to do.
                os.posix_fadvise(self._fd, self._writeback_offset, _WRITEBACK_BYTES, os.POSIX_FADV_DONTNEED)
                self._writeback_offset += _WRITEBACK_BYTES

    def sync(self) -> None:
        """Wait until the content is on disk. Raises LocalFileError."""
        with translate_os_errors(f"{self.part_path} cannot be written"):
            _sync_if_supported(self._fd)

    def discard(self) -> None:
        """Delete the ``.part`` file."""
        self.length = 0  # close() deletes an empty file
        with translate_os_errors(f"{self.part_path} cannot be removed"):
            self.close()

    def commit(self) -> None:
        """Give the synced file its final name. Raises NotAllowed if that name is taken."""
        with translate_os_errors(f"{self.target} cannot be written"):
            try:
                # Unlike a rename, a link never replaces an existing file.
                os.link(self.part_path, self.target)
                self._unlink_part()
            except FileExistsError as exc:
                raise make_file_exists_error(self.target) from exc
            except OSError as exc:
                if exc.errno not in _LINK_UNSUPPORTED_ERRNOS:
                    raise
                # This file system has no hard links, so check the name and then rename.
                if os.path.lexists(self.target):
                    raise make_file_exists_error(self.target) from exc
                os.rename(self.part_path, self.target)
            sync_directory(self.target.parent)
        fd, self._fd = self._fd, -1
        os.close(fd)

    def _unlink_part(self) -> None:
        # Call this only once, while holding the lock. Afterwards the name may belong to another etcdtui.
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.part_path)


def is_fully_written(target: Path) -> bool:
    """Return whether the file exists under its final name.

    A crash in ``PartialFile.commit`` can leave a ``.part`` link to the same file, which would mark it as
    incomplete forever. Such a link is removed.
    """
    part_path = target.with_name(target.name + PART_SUFFIX)
    with contextlib.suppress(OSError):
        if part_path.samefile(target):
            part_path.unlink()
    return target.exists()


def ensure_private_directory(directory: Path) -> None:
    """Create the directory with mode 0700, or check that others cannot access it.

    Raises NotAllowed or LocalFileError.
    """
    with translate_os_errors(f"{directory} cannot be created"):
        missing = [path for path in (directory, *directory.parents) if not path.exists()]
        for new_directory in reversed(missing):
            new_directory.mkdir(mode=0o700, exist_ok=True)
            sync_directory(new_directory.parent)
        mode = stat.S_IMODE(directory.stat().st_mode)
    if mode & 0o077:
        raise NotAllowed(
            f"{directory} is accessible to others (mode {mode:o}), "
            "but a backup contains all of the cluster's secrets.",
            Advice(
                "Choose another directory, or run:", ShellCommand(f"chmod 700 {shlex.quote(str(directory))}")
            ),
            code=Refusal.UNSAFE_FILE,
        )


@contextlib.contextmanager
def lock_directory(directory: Path) -> Iterator[None]:
    """Hold an exclusive lock on a directory.

    Raises NotAllowed if another etcdtui holds it, and LocalFileError.
    """
    with translate_os_errors(f"{directory} cannot be opened"):
        fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        if not _try_lock(fd):
            raise NotAllowed(
                f"Another etcdtui process is working on the backup in {directory}.",
                "Wait for it to finish, then try again.",
                code=Refusal.BUSY,
            )
        yield
    finally:
        os.close(fd)


@contextlib.contextmanager
def lock_file(file: Path) -> Iterator[None]:
    """Hold an exclusive lock on ``file`` while data that belongs to it is read, changed and written.

    Other processes wait for the lock. Does nothing if the file does not exist. Raises NotAllowed if the lock
    is not released in time, and LocalFileError.
    """
    deadline = time.monotonic() + _LOCK_TIMEOUT
    with contextlib.ExitStack() as stack:
        with translate_os_errors(f"{file} cannot be opened"), contextlib.suppress(FileNotFoundError):
            fd = os.open(file, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
            stack.callback(os.close, fd)
            while not _try_lock(fd):
                if time.monotonic() > deadline:
                    raise NotAllowed(
                        f"Another etcdtui process is working on {file}.",
                        "Wait for it to finish, then try again.",
                        code=Refusal.BUSY,
                    )
                time.sleep(0.02)
        yield


def _try_lock(fd: int) -> bool:
    """Try to take the lock and return whether that worked. Always True on network shares without locks."""
    try:  # filelock would need a second file, whereas this locks the file or directory itself
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError:
        pass
    return True


def _try_set_private_mode(fd: int) -> bool:
    """Set mode 0600 and return whether that worked. A share may refuse the mode, or silently ignore it."""
    try:
        os.fchmod(fd, 0o600)
    except OSError as exc:
        if exc.errno not in _MODE_UNSUPPORTED_ERRNOS:
            raise
        return False
    return not os.fstat(fd).st_mode & 0o077


def _sync_if_supported(fd: int) -> None:
    try:
        os.fsync(fd)
    except OSError as exc:
        if exc.errno not in _UNSUPPORTED_ERRNOS:
            raise


def compute_sha256(path: Path, cancelled: CancelEvent | None = None) -> str:
    """Return the SHA-256 of a local file in hex. Raises LocalFileError or Cancelled."""
    digest = hashlib.sha256()
    with translate_os_errors(f"{path} cannot be read"), path.open("rb", buffering=0) as file:
        while block := file.read(BLOCK_BYTES):
            digest.update(block)
            if cancelled and cancelled.is_set():
                raise Cancelled(f"Reading {path} was cancelled.")
    return digest.hexdigest()


def write_file_atomically(
    target: Path, content: bytes, *, is_public: bool = False, sync: bool = True
) -> None:
    """Write a small file atomically, replacing its previous version. Raises LocalFileError.

    Each thread of each process uses its own ``.part`` file, so that it never renames another's partial file.
    With ``is_public``, every user can read the file, regardless of the umask. Without ``sync``, a crash of
    this machine may lose it.
    """
    part_path = target.with_name(f"{target.name}.{threading.get_native_id()}{PART_SUFFIX}")
    with translate_os_errors(f"{target} cannot be written"):
        with contextlib.suppress(FileNotFoundError):
            part_path.unlink()
        fd = os.open(part_path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        try:
            with os.fdopen(fd, "wb") as file:
                if is_public:
                    os.fchmod(fd, 0o644)
                file.write(content)
                if sync:
                    file.flush()
                    os.fsync(fd)
            os.replace(part_path, target)
        except OSError:
            part_path.unlink(missing_ok=True)
            raise
        if sync:
            sync_directory(target.parent)


def make_file_exists_error(path: Path) -> NotAllowed:
    return NotAllowed(
        f"{path} already exists and will not be overwritten.",
        "Move the existing file out of the way if you no longer need it.",
        code=Refusal.FILE_EXISTS,
    )


def require_free_space(
    directory: Path, needed_bytes: int, hint: str = "Free up space, or choose another directory."
) -> None:
    """Raise LocalFileError if the disk of ``directory`` has less than ``needed_bytes`` free."""
    with translate_os_errors(f"The free space in {directory} cannot be checked"):
        stats = os.statvfs(directory)
    free = stats.f_bavail * stats.f_frsize
    if stats.f_blocks and free < needed_bytes:  # a share that does not know its size reports no blocks
        message = f"{directory} has {format_size(free)} free, but {format_size(needed_bytes)} is needed."
        raise LocalFileError(message, hint, disk_full=True)


def sync_directory(directory: Path) -> None:
    """Make changed names in ``directory`` survive a power failure. Raises OSError."""
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        _sync_if_supported(fd)
    finally:
        os.close(fd)


@contextlib.contextmanager
def translate_os_errors(message_prefix: str) -> Iterator[None]:
    """Convert an OSError in the block into a LocalFileError whose message starts with ``message_prefix``."""
    try:
        yield
    except OSError as exc:
        reason = os.strerror(exc.errno) if exc.errno else str(exc)
        raise make_file_error(f"{message_prefix}: {reason}.", exc.errno) from exc


def make_file_error(message: str, error_number: int | None) -> LocalFileError:
    return LocalFileError(
        message, suggest_file_remedy(error_number), disk_full=error_number in _DISK_FULL_ERRNOS
    )


def suggest_file_remedy(error_number: int | None) -> str:
    match error_number:
        case errno.ENOSPC:
            return "Free up space and try again."
        case errno.EDQUOT:
            return "Free up space or raise the quota, and try again."
        case errno.EFBIG:
            return "Raise the limit on file size (ulimit -f), or use a file system that allows larger files."
        case errno.EROFS:
            return "Mount it writable, or choose another directory."
        case errno.ESTALE | errno.ENOTCONN | errno.EHOSTDOWN:
            return "Check the server of the share, and mount it again."
        case errno.EIO:
            return "Check the disk or the share, and the kernel's log."
    return "Check the directory and its owner."
