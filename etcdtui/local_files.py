"""Writes local files safely: into a locked ``.part`` file that is synced and renamed, never over another
file.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import hashlib
import os
import stat
import sys
import time
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed
from etcdtui.refusals import Refusal
from etcdtui.text import size as bytes_text

PART = ".part"
BLOCK = 1024 * 1024
"""Size in bytes of the blocks that are read, written and hashed."""

_FULL = {errno.ENOSPC, errno.EDQUOT, errno.EFBIG}
_NO_LINKS = {errno.EPERM, errno.EOPNOTSUPP, errno.ENOSYS, errno.EMLINK, errno.EACCES}
_NUDGE = 32 * BLOCK
_MOMENT = 10.0  # seconds; by then another process must have written its small file
_OFTEN = 0.1  # seconds between progress updates
_RECENT = 5.0  # seconds over which the rate is averaged


class Cancel(Protocol):
    """A flag that is set when the user cancels, for example a ``threading.Event``."""

    def is_set(self) -> bool: ...

    def wait(self, timeout: float | None = None) -> bool: ...


@dataclass(frozen=True, slots=True)
class Moved:
    """The progress of a transfer in bytes.

    ``rate`` is in bytes per second. It and ``seconds_left`` are None if unknown. ``note`` names the current
    task if that is not a transfer, and is empty otherwise.
    """

    name: str
    done: int
    total: int
    rate: float | None = None
    left: float | None = None
    note: str = ""


Progress = Callable[[Moved], None]


class LocalFault(EtcdTuiError):
    """A local file could not be read or written."""

    def __init__(self, message: str, hint: str = "", *, full: bool = False) -> None:
        super().__init__(message, hint)
        self.full = full


class Meter:
    """Converts byte counts into progress updates, at most ten per second."""

    def __init__(self, name: str, total: int, tell: Progress | None) -> None:
        self._name, self._total, self._tell = name, total, tell
        self._seen: deque[tuple[float, int]] = deque()
        self._last = 0.0

    def at(self, done: int, note: str = "") -> None:
        """Report ``done`` bytes. A ``note`` restarts the measurement of the rate."""
        now = time.monotonic()
        if note:
            self._seen.clear()
        elif now - self._last < _OFTEN and done != self._total:
            return
        self._last = now
        self._seen.append((now, done))
        while len(self._seen) > 2 and now - self._seen[0][0] > _RECENT:
            self._seen.popleft()
        if self._tell is None:
            return
        began, before = self._seen[0]
        rate = (done - before) / (now - began) if now > began and done > before else None
        left = (self._total - done) / rate if rate else None
        self._tell(Moved(self._name, done, self._total, rate, left, note))


class Landing:
    """The file ``<target>.part``, opened and locked, including whatever an earlier attempt wrote to it.

    Raises NotAllowed if another etcdtui is writing it, and LocalFileError for disk errors.
    """

    def __init__(self, target: Path) -> None:
        self.target, self.part = target, target.with_name(target.name + PART)
        self._nudged = 0
        with faults(f"{self.part} cannot be written"):
            self._fd = self._open()
        self.length = os.fstat(self._fd).st_size

    def _open(self) -> int:
        while True:
            fd = os.open(self.part, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
            try:
                if not stat.S_ISREG(os.fstat(fd).st_mode):
                    raise NotAllowed(
                        f"{self.part} is not a regular file.",
                        "Check what it is, and move it out of the way.",
                        code=Refusal.UNSAFE_FILE,
                    )
                # On a share without locks the digest at the end is still verified.
                if not _locked(fd):
                    raise NotAllowed(
                        f"Another etcdtui process is writing {self.part}.",
                        "Wait for it to finish, or stop it.",
                        code=Refusal.BUSY,
                    )
                # If it was renamed between opening and locking, the lock is not on the .part file.
                with contextlib.suppress(FileNotFoundError):
                    if os.path.samestat(os.fstat(fd), os.stat(self.part, follow_symlinks=False)):
                        with contextlib.suppress(PermissionError):  # a share may not support modes
                            os.fchmod(fd, 0o600)
                        return fd
            except BaseException:
                os.close(fd)
                raise
            os.close(fd)

    def __enter__(self) -> Landing:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file and keep it, unless it is empty. May be called twice."""
        if self._fd < 0:
            return
        try:
            if self.length == 0:
                self._drop()
        finally:
            fd, self._fd = self._fd, -1
            os.close(fd)

    def take_up(self, length: int, cancelled: Cancel | None = None) -> hashlib._Hash:
        """Keep the first ``length`` bytes, truncate the rest, and return their running digest."""
        digest = hashlib.sha256()
        with faults(f"{self.part} cannot be read"):
            os.ftruncate(self._fd, length)
            os.lseek(self._fd, 0, os.SEEK_SET)
            self.length, self._nudged = length, length
            left = length
            while left and (block := os.read(self._fd, min(BLOCK, left))):
                digest.update(block)
                left -= len(block)
                if cancelled and cancelled.is_set():
                    raise Cancelled(f"Reading {self.part} was cancelled. The file has been kept.")
        return digest

    def write(self, block: bytes) -> None:
        """Append a block. Raises LocalFileError, in which case what was already written is kept."""
        view = memoryview(block)
        with faults(f"{self.part} cannot be written"):
            while len(view):
                written = os.write(self._fd, view)
                view = view[written:]
                self.length += written
            if sys.platform == "linux" and self.length - self._nudged >= _NUDGE:
                # Start writeback now without blocking, so that the final sync has less to do.
                os.posix_fadvise(self._fd, self._nudged, _NUDGE, os.POSIX_FADV_DONTNEED)
                self._nudged += _NUDGE

    def sync(self) -> None:
        """Wait until the content is on disk. Raises LocalFileError."""
        with faults(f"{self.part} cannot be written"):
            os.fsync(self._fd)

    def discard(self) -> None:
        """Delete the ``.part`` file."""
        self.length = 0
        with faults(f"{self.part} cannot be removed"):
            self.close()

    def settle(self) -> None:
        """Give the synced file its final name. Raises NotAllowed if that name is taken."""
        with faults(f"{self.target} cannot be written"):
            try:
                # Unlike a rename, a link never replaces an existing file.
                os.link(self.part, self.target)
                self._drop()
            except FileExistsError as exc:
                raise taken(self.target) from exc
            except OSError as exc:
                if exc.errno not in _NO_LINKS:
                    raise
                if os.path.lexists(self.target):
                    raise taken(self.target) from exc
                os.rename(self.part, self.target)
            sync_folder(self.target.parent)
        fd, self._fd = self._fd, -1
        os.close(fd)

    def _drop(self) -> None:
        # Call this only once, while holding the lock. Afterwards the name may belong to another etcdtui.
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.part)


def landed(target: Path) -> bool:
    """Return whether the file exists under its final name.

    A crash in ``PartialFile.commit`` can leave a ``.part`` link to the same file, which would mark it as
    incomplete forever. Such a link is removed.
    """
    part = target.with_name(target.name + PART)
    with contextlib.suppress(OSError):
        if part.samefile(target):
            part.unlink()
    return target.exists()


def own_folder(folder: Path) -> None:
    """Create the directory with mode 0700, or check that others cannot access it.

    Raises NotAllowed or LocalFileError.
    """
    with faults(f"{folder} cannot be created"):
        missing = [p for p in (folder, *folder.parents) if not p.exists()]
        for each in reversed(missing):
            each.mkdir(mode=0o700, exist_ok=True)
            sync_folder(each.parent)
        mode = stat.S_IMODE(folder.stat().st_mode)
    if mode & 0o077:
        raise NotAllowed(
            f"{folder} is accessible to others (mode {mode:o}), but a backup contains all of the cluster's "
            "secrets.",
            f"Choose another directory, or run: chmod 700 {folder}",
            code=Refusal.UNSAFE_FILE,
        )


@contextlib.contextmanager
def alone_in(folder: Path) -> Iterator[None]:
    """Hold an exclusive lock on a directory.

    Raises NotAllowed if another etcdtui holds it, and LocalFileError.
    """
    with faults(f"{folder} cannot be opened"):
        fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        if not _locked(fd):
            raise NotAllowed(
                f"Another etcdtui process is working on the backup in {folder}.",
                "Wait for it to finish, then try again.",
                code=Refusal.BUSY,
            )
        yield
    finally:
        os.close(fd)


@contextlib.contextmanager
def alone_at(file: Path) -> Iterator[None]:
    """Hold an exclusive lock on ``file`` while data that belongs to it is read, changed and written.

    Other processes wait for the lock. Does nothing if the file does not exist. Raises NotAllowed if the lock
    is not released in time, and LocalFileError.
    """
    until = time.monotonic() + _MOMENT
    with contextlib.ExitStack() as stack:
        with faults(f"{file} cannot be opened"), contextlib.suppress(FileNotFoundError):
            fd = os.open(file, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
            stack.callback(os.close, fd)
            while not _locked(fd):
                if time.monotonic() > until:
                    raise NotAllowed(
                        f"Another etcdtui process is working on {file}.",
                        "Wait for it to finish, then try again.",
                        code=Refusal.BUSY,
                    )
                time.sleep(0.02)
        yield


def _locked(fd: int) -> bool:
    """Try to take the lock and return whether that worked. Always True on network shares without locks."""
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError:
        pass
    return True


def sha256_of(path: Path, cancelled: Cancel | None = None) -> str:
    """Return the SHA-256 of a local file in hex. Raises LocalFileError or Cancelled."""
    digest = hashlib.sha256()
    with faults(f"{path} cannot be read"), path.open("rb", buffering=0) as file:
        while block := file.read(BLOCK):
            digest.update(block)
            if cancelled and cancelled.is_set():
                raise Cancelled(f"Reading {path} was cancelled.")
    return digest.hexdigest()


def replace_small(target: Path, content: bytes) -> None:
    """Write a small file atomically, replacing its previous version. Raises LocalFileError.

    Each process uses its own ``.part`` file, so that it never renames another process's partial file.
    """
    part = target.with_name(f"{target.name}.{os.getpid()}{PART}")
    with faults(f"{target} cannot be written"):
        with contextlib.suppress(FileNotFoundError):
            part.unlink()
        fd = os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        with os.fdopen(fd, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        os.replace(part, target)
        sync_folder(target.parent)


def taken(path: Path) -> NotAllowed:
    return NotAllowed(
        f"{path} already exists and will not be overwritten.",
        "Move the existing file out of the way if you no longer need it.",
        code=Refusal.FILE_EXISTS,
    )


def room_for(folder: Path, count: int, hint: str = "Free up space, or choose another directory.") -> None:
    """Raise LocalFileError if the disk of ``directory`` has less than ``needed_bytes`` free."""
    with faults(f"The free space in {folder} cannot be checked"):
        room = os.statvfs(folder)
    free = room.f_bavail * room.f_frsize
    if free < count:
        text = f"{folder} has {bytes_text(free)} free, but {bytes_text(count)} is needed."
        raise LocalFault(text, hint, full=True)


def sync_folder(folder: Path) -> None:
    """Make changed names in ``directory`` survive a power failure. Raises OSError."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(fd)
    except OSError as exc:
        # some shares cannot sync a directory
        if exc.errno not in (errno.EINVAL, errno.ENOTSUP):
            raise
    finally:
        os.close(fd)


@contextlib.contextmanager
def faults(what: str) -> Iterator[None]:
    """Convert an OSError in the block into a LocalFileError whose message starts with ``message_prefix``."""
    try:
        yield
    except OSError as exc:
        full = exc.errno in _FULL
        reason = os.strerror(exc.errno) if exc.errno else str(exc)
        raise LocalFault(
            f"{what}: {reason}.",
            "Free up space and try again." if full else "Check the directory and its owner.",
            full=full,
        ) from exc
