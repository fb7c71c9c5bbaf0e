"""Download files from a host."""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import (
    CommandFailed,
    Dropped,
    EtcdTuiError,
    NotAllowed,
    SudoRefused,
    TimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.local_files import BLOCK, Cancel, Progress, own_folder, room_for
from etcdtui.refusals import Refusal
from etcdtui.remote.runner import Runner
from etcdtui.shell import script
from etcdtui.stores.pipeline import Blocks, Download
from etcdtui.text import age, clean, size

PAUSES = (0.5, 1.0, 2.0, 4.0, 8.0, 15.0)
"""Seconds before each retry after a dropped connection. The sequence restarts whenever bytes arrive."""

PATIENCE = 120.0
"""After a failure, the download gives up when no byte has arrived for this many seconds, over all attempts.
"""

_START = 20.0  # seconds for a command to start or for a stat
_STALL = 30.0  # seconds of silence until the connection counts as lost
_SUM = 900.0  # seconds for the host to finish its digest after the last byte
_SLICE = 0.25  # seconds

# Arguments: FILE. Prints "SIZE VERSION"; the version is only compared.
_LOOK = r"""stat -L -c '%s %y/%i' -- "$1" 2>/dev/null || stat -L -f '%z %Fm/%i' -- "$1" """

DIGEST = script("common/digest")

# Arguments: FILE. Prints its SHA-256.
_SUM_ONLY = DIGEST + r"""sum <"$1" """

_SEND = script("backup/send")

_SAID = re.compile(rb"^etcdtui-sha256 ([0-9a-f]{64})\b", re.MULTILINE)
_HEX = re.compile(r"[0-9a-f]{64}\b")
_NOISE = re.compile(r"records (in|out)|bytes .*(copied|transferred)|^etcdtui-sha256 ")


@dataclass(frozen=True, slots=True)
class Fetched:
    """A downloaded file, with its ``size`` in bytes and the hex ``sha256`` from the host or the snapshot."""

    path: Path
    size: int
    sha256: str


@dataclass(frozen=True, slots=True)
class Source:
    """A file on a host, with its absolute ``path``, expected ``size`` in bytes and hex SHA-256 if known.

    An unknown digest is read from the end of a snapshot, or computed by the host.
    """

    path: str
    size: int
    sha256: str | None = None

    @property
    def name(self) -> str:
        return self.path.rpartition("/")[2]


def fetch(
    runner: Runner,
    sources: Sequence[Source],
    folder: Path,
    *,
    sudo: Sequence[str] = (),
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
    patience: float = PATIENCE,
) -> tuple[Fetched, ...]:
    """Download a set of files into ``directory`` (mode 0700, files 0600), either all of them or none.

    The files get their final names once the last one is verified. After a crash between two renames, call
    this again.

    A dropped connection is retried until ``retry_timeout`` seconds pass without a byte. Raises the errors of
    ``Download.run``, and Unreachable, CommandFailed, SudoRefused or UnexpectedOutput for failures on the
    host.
    """
    own_folder(folder)
    room_for(folder, sum(_missing(source, folder) for source in sources))
    downloads = [
        Download(_HostFile(runner, sudo, source, patience), folder / source.name, progress, cancelled)
        for source in sources
    ]
    with contextlib.ExitStack() as stack:
        files = [download.run(stack) for download in downloads]
        for download in downloads:
            download.settle()
    return tuple(Fetched(folder / file.name, file.size, file.sha256) for file in files)


def host_digest(runner: Runner, sudo: Sequence[str], path: str) -> str:
    """Return the SHA-256 of a file, computed on the host. Raises CommandFailed and the Runner's errors."""
    done = runner.run((*sudo, "sh", "-c", _SUM_ONLY, "sha256", path), timeout=_SUM)
    found = _HEX.match(done.out().strip())
    if not done.ok or not found:
        raise _failed(runner.host, path, done.err())
    return found[0]


def _missing(source: Source, folder: Path) -> int:
    for name in (source.name, f"{source.name}.part"):
        with contextlib.suppress(OSError):
            return max(0, source.size - (folder / name).stat().st_size)
    return source.size


class _HostFile:
    """Implements ``pipeline.DownloadSource`` for a file on a host."""

    step = BLOCK  # dd skips whole blocks

    def __init__(self, runner: Runner, sudo: Sequence[str], source: Source, patience: float) -> None:
        self._runner, self._sudo, self._path, self._patience = runner, sudo, source.path, patience
        self.place, self.name, self.size, self.sha256 = runner.host, source.name, source.size, source.sha256
        self._version = self._digest = ""

    def read(self, begin: int) -> Blocks:
        if not self._version:
            self._look()
        # A snapshot contains its own digest, so the host computes one only if that does not match.
        want = "no" if self.sha256 or self.name.endswith(".db") else "sum"
        words = ("send-file", self._path, str(begin // BLOCK), want)
        stream = self._runner.stream((*self._sudo, "sh", "-c", _SEND, *words), timeout=_START, bulk=True)
        offset, heard = begin, time.monotonic()
        with contextlib.closing(stream):
            yield offset, b""
            while True:
                try:
                    block = stream.receive(_SLICE)
                except TimedOut as exc:
                    # Short waits, to notice a cancellation; only a long silence counts as a timeout.
                    limit = _SUM if want == "sum" and offset == self.size else _STALL
                    if time.monotonic() - heard >= limit:
                        raise TimedOut(f"{self.place} sent nothing for {limit:g} s.", exc.hint) from exc
                    yield offset, b""
                    continue
                if not block:
                    break
                if offset + len(block) > self.size:
                    self._look()
                yield offset, block
                offset, heard = offset + len(block), time.monotonic()
            stderr = stream.stderr()
        self._look()
        if offset < self.size and _reason(stderr):
            raise _failed(self.place, self._path, stderr.decode("utf-8", "replace"))
        said = _SAID.search(stderr)
        self._digest = said[1].decode() if said else ""

    def ask_digest(self) -> str:
        return self._digest or host_digest(self._runner, self._sudo, self._path)

    def choose_pause(self, error: EtcdTuiError, failures: int, silence: float) -> float:
        if not isinstance(error, Unreachable):
            raise error
        if silence >= self._patience:
            raise Dropped(
                f"{self.name} could not be fetched from {self.place}: no data arrived for {age(silence)}. "
                f"{error.message}",
                "Check the connection to the host.",
            ) from error
        return PAUSES[min(failures, len(PAUSES) - 1)]

    def reject(self, why: str) -> UnexpectedOutput:
        return UnexpectedOutput(
            f"{self._path} from {self.place} was corrupted in transit: {why}.",
            "Fetch it again. If this happens again, check the memory and the disk of both machines.",
        )

    def _look(self) -> None:
        """Raise NotAllowed if the size or version (mtime and inode) of the file has changed."""
        done = self._runner.run((*self._sudo, "sh", "-c", _LOOK, "look-at-file", self._path), timeout=_START)
        length, _, version = done.out().strip().partition(" ")
        if not done.ok or not length.isdigit():
            raise _failed(self.place, self._path, done.err())
        if int(length) != self.size:
            how = f"changed size from {size(self.size)} to {size(int(length))}"
        elif self._version not in ("", version):
            how = "changed while it was being fetched"
        else:
            self._version = version
            return
        raise NotAllowed(
            f"{self._path} on {self.place} {how}.",
            "Something is still writing to it. Refresh the list, and choose a finished backup.",
            code=Refusal.FILE_CHANGED,
        )


def _reason(stderr: bytes) -> str:
    """Return the last line of standard error that is an error message, or an empty string."""
    lines = [line.strip() for line in stderr.decode("utf-8", "replace").splitlines()]
    return next((clean(line, 200) for line in reversed(lines) if line and not _NOISE.search(line)), "")


def _failed(host: str, path: str, stderr: str) -> CommandFailed | SudoRefused:
    said = _reason(stderr.encode()) or "no reason was given"
    if said.startswith("sudo:"):
        return SudoRefused(
            f"sudo on {host} refused the command: {said}.",
            "Allow the login user to run commands without a password there.",
        )
    return CommandFailed(f"{path} on {host} cannot be read: {said}.", said=stderr)
