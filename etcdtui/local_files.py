"""Writes local files safely: to ``.part``, locked, synced and renamed, never over another file."""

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
_MOMENT = 10.0  # seconds after which a small file must be written
_OFTEN = 0.1  # seconds between progress updates
_RECENT = 5.0  # seconds over which the rate is averaged


class Cancel(Protocol):
    """Cancellation by the user, for example a ``threading.Event``."""

    def is_set(self) -> bool: ...

    def wait(self, timeout: float | None = None) -> bool: ...


@dataclass(frozen=True, slots=True)
class Moved:
    """Progress in bytes. ``rate``: bytes a second, ``left``: seconds, both None if unknown.

    ``note``: present task if it is not a transfer; empty otherwise.
    """

    name: str
    done: int
    total: int
    rate: float | None = None
    left: float | None = None
    note: str = ""


Progress = Callable[[Moved], None]


class LocalFault(EtcdTuiError):
    """A local file could not be read or written. ``full``: the disk is full."""

    def __init__(self, message: str, hint: str = "", *, full: bool = False) -> None:
        super().__init__(message, hint)
        self.full = full


class Meter:
    """Converts byte counts into progress updates, at most ten a second."""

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
    """The partial file ``<target>.part``, opened and locked, with the content of an earlier attempt.

    Raises NotAllowed if another etcdtui is writing it, LocalFault for disk errors.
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
                        f"{self.part} is no ordinary file.",
                        "Look at it and take it away.",
                        code=Refusal.UNSAFE_FILE,
                    )
                # On a share without locks the digest at the end is still verified.
                if not _locked(fd):
                    raise NotAllowed(
                        f"Another etcdtui is just writing {self.part}.",
                        "Let it finish, or stop it there.",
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
                    raise Cancelled(f"Reading {self.part} again was stopped; it is kept.")
        return digest

    def write(self, block: bytes) -> None:
        """Append. Raises LocalFault, with ``full`` for a full disk; the written part is kept."""
        view = memoryview(block)
        with faults(f"{self.part} cannot be written"):
            while len(view):
                written = os.write(self._fd, view)
                view = view[written:]
                self.length += written
            if sys.platform == "linux" and self.length - self._nudged >= _NUDGE:
                # Starts writing to disk now without blocking, instead of everything during the sync.
                os.posix_fadvise(self._fd, self._nudged, _NUDGE, os.POSIX_FADV_DONTNEED)
                self._nudged += _NUDGE

    def sync(self) -> None:
        """Wait until the content is on disk. Raises LocalFault."""
        with faults(f"{self.part} cannot be written"):
            os.fsync(self._fd)

    def discard(self) -> None:
        """Delete the ``.part`` file."""
        self.length = 0
        with faults(f"{self.part} cannot be removed"):
            self.close()

    def settle(self) -> None:
        """Give the synced file its final name. Raises NotAllowed if another file has it."""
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
        # Once, and while it is locked: afterwards the name may belong to another etcdtui.
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.part)


def landed(target: Path) -> bool:
    """Whether the file is complete.

    Removes a ``.part`` link to the same file, left by a crash in ``settle``, which
    would mark it as incomplete forever.
    """
    part = target.with_name(target.name + PART)
    with contextlib.suppress(OSError):
        if part.samefile(target):
            part.unlink()
    return target.exists()


def own_folder(folder: Path) -> None:
    """Create ``folder`` with mode 0700, or check that others have no
    access. Raises NotAllowed or LocalFault."""
    with faults(f"{folder} cannot be made"):
        missing = [p for p in (folder, *folder.parents) if not p.exists()]
        for each in reversed(missing):
            each.mkdir(mode=0o700, exist_ok=True)
            sync_folder(each.parent)
        mode = stat.S_IMODE(folder.stat().st_mode)
    if mode & 0o077:
        raise NotAllowed(
            f"{folder} is open to others (mode {mode:o}), and a backup holds every secret of the cluster.",
            f"Run chmod 700 {folder}, or name another folder.",
            code=Refusal.UNSAFE_FILE,
        )


@contextlib.contextmanager
def alone_in(folder: Path) -> Iterator[None]:
    """Hold an exclusive lock on ``folder``. Raises NotAllowed if another etcdtui has it, or LocalFault."""
    with faults(f"{folder} cannot be opened"):
        fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        if not _locked(fd):
            raise NotAllowed(
                f"Another etcdtui is at work on the backup in {folder}.",
                "Let it finish, then try again.",
                code=Refusal.BUSY,
            )
        yield
    finally:
        os.close(fd)


@contextlib.contextmanager
def alone_at(file: Path) -> Iterator[None]:
    """Hold an exclusive lock for ``file`` while data that belongs to it is read, changed and written.

    Others wait. Does nothing if the file does not exist. Raises NotAllowed when
    the lock stays taken, and LocalFault.
    """
    until = time.monotonic() + _MOMENT
    with contextlib.ExitStack() as stack:
        with faults(f"{file} cannot be opened"), contextlib.suppress(FileNotFoundError):
            fd = os.open(file, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
            stack.callback(os.close, fd)
            while not _locked(fd):
                if time.monotonic() > until:
                    raise NotAllowed(
                        f"Another etcdtui is at work on {file}.",
                        "Let it finish, then try again.",
                        code=Refusal.BUSY,
                    )
                time.sleep(0.02)
        yield


def _locked(fd: int) -> bool:
    """Whether the lock is available. True on network shares without locks."""
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError:
        pass
    return True


def sha256_of(path: Path, cancelled: Cancel | None = None) -> str:
    """SHA-256 of a local file in hex. Raises LocalFault or Cancelled."""
    digest = hashlib.sha256()
    with faults(f"{path} cannot be read"), path.open("rb", buffering=0) as file:
        while block := file.read(BLOCK):
            digest.update(block)
            if cancelled and cancelled.is_set():
                raise Cancelled(f"Reading {path} was stopped.")
    return digest.hexdigest()


def replace_small(target: Path, content: bytes) -> None:
    """Write a small file atomically over its previous version. Raises LocalFault.

    Each process has its own ``.part`` file, so that none renames a partial file of another.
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
        f"{path} is already there and is another file; it is not overwritten.",
        "Move it away if it is not wanted.",
        code=Refusal.FILE_EXISTS,
    )


def room_for(folder: Path, count: int, hint: str = "Make room there, or name another folder.") -> None:
    """Raises LocalFault if the disk of ``folder`` has less than ``count`` bytes free."""
    with faults(f"{folder} cannot be looked at"):
        room = os.statvfs(folder)
    free = room.f_bavail * room.f_frsize
    if free < count:
        text = f"{folder} has {bytes_text(free)} free, and {bytes_text(count)} are needed."
        raise LocalFault(text, hint, full=True)


def sync_folder(folder: Path) -> None:
    """Make changed names in ``folder`` survive a power failure. Raises OSError."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(fd)
    except OSError as exc:
        if exc.errno not in (errno.EINVAL, errno.ENOTSUP):  # some shares cannot sync a folder
            raise
    finally:
        os.close(fd)


@contextlib.contextmanager
def faults(what: str) -> Iterator[None]:
    """Convert an OSError of the block into a LocalFault that starts with ``what``."""
    try:
        yield
    except OSError as exc:
        full = exc.errno in _FULL
        reason = os.strerror(exc.errno) if exc.errno else str(exc)
        raise LocalFault(
            f"{what}: {reason}.",
            "Make room there and try again." if full else "Check the folder and its owner.",
            full=full,
        ) from exc
