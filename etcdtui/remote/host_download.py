"""Download files from a host."""

import contextlib
import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import (
    CommandFailed,
    ConnectionDropped,
    EtcdTuiError,
    NotAllowed,
    SudoRefused,
    TimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import (
    BLOCK_BYTES,
    CancelEvent,
    TransferCallback,
    ensure_private_directory,
    require_free_space,
)
from etcdtui.remote.compression import compress_streams
from etcdtui.remote.runner import Runner
from etcdtui.shell import load_script
from etcdtui.stores.pipeline import Download, OffsetBlocks
from etcdtui.text import format_duration, format_size, sanitize

RETRY_DELAYS = (0.5, 1.0, 2.0, 4.0, 8.0, 15.0)
"""Seconds before each retry after a dropped connection. The sequence restarts whenever bytes arrive."""

RETRY_TIMEOUT = 120.0
"""After a failure, the download gives up when no byte has arrived for this many seconds, over all attempts.
"""

_COMMAND_TIMEOUT = 20.0  # seconds for a command to start or for a stat
_STALL_TIMEOUT = 30.0  # seconds of silence until the connection counts as lost
_DIGEST_TIMEOUT = 900.0  # seconds for the host to finish its digest after the last byte
_CANCEL_POLL_INTERVAL = 0.25  # seconds

# Arguments: FILE. Prints "SIZE VERSION"; the version is only compared.
_STAT_SCRIPT = r"""stat -L -c '%s %y/%i' -- "$1" 2>/dev/null || stat -L -f '%z %Fm/%i' -- "$1" """

DIGEST_SCRIPT = load_script("common/digest")

# Arguments: FILE. Prints its SHA-256.
_SHA256_SCRIPT = DIGEST_SCRIPT + r"""sum <"$1" """

_SEND_SCRIPT = load_script("backup/send")

_REPORTED_DIGEST_PATTERN = re.compile(rb"^etcdtui-sha256 ([0-9a-f]{64})\b", re.MULTILINE)
_SHA256_PATTERN = re.compile(r"[0-9a-f]{64}\b")
_NOISE_PATTERN = re.compile(r"records (in|out)|bytes .*(copied|transferred)|^etcdtui-sha256 ")


@dataclass(frozen=True, slots=True)
class FetchedHostFile:
    """A downloaded file, with its ``size`` in bytes and the hex ``sha256`` from the host or the snapshot."""

    path: Path
    size: int
    sha256: str


@dataclass(frozen=True, slots=True)
class HostFileSpec:
    """A file on a host, with its absolute ``path``, expected ``size`` in bytes and hex SHA-256 if known.

    An unknown digest is read from the end of a snapshot, or computed by the host.
    """

    path: str
    size: int
    sha256: str | None = None

    @property
    def name(self) -> str:
        return self.path.rpartition("/")[2]


def download_from_host(
    runner: Runner,
    sources: Sequence[HostFileSpec],
    directory: Path,
    *,
    sudo: Sequence[str] = (),
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
    retry_timeout: float = RETRY_TIMEOUT,
    clock: Callable[[], float] = time.monotonic,
) -> tuple[FetchedHostFile, ...]:
    """Download a set of files into ``directory`` (mode 0700, files 0600), either all of them or none.

    The files get their final names once the last one is verified. After a crash between two renames, call
    this again.

    A dropped connection is retried until ``retry_timeout`` seconds pass without a byte. Raises the errors of
    ``Download.run``, and Unreachable, CommandFailed, SudoRefused or UnexpectedOutput for failures on the
    host.
    """
    ensure_private_directory(directory)
    require_free_space(directory, sum(_count_missing_bytes(source, directory) for source in sources))
    downloads = [
        Download(
            _HostFileSource(runner, sudo, source, retry_timeout, clock),
            directory / source.name,
            progress,
            cancelled,
            clock,
        )
        for source in sources
    ]
    with contextlib.ExitStack() as stack:
        files = [download.run(stack) for download in downloads]
        for download in downloads:
            download.commit()
    return tuple(FetchedHostFile(directory / file.name, file.size, file.sha256) for file in files)


def compute_digest_on_host(runner: Runner, sudo: Sequence[str], path: str) -> str:
    """Return the SHA-256 of a file, computed on the host. Raises CommandFailed and the Runner's errors."""
    result = runner.run((*sudo, "sh", "-c", _SHA256_SCRIPT, "sha256", path), timeout=_DIGEST_TIMEOUT)
    match = _SHA256_PATTERN.match(result.stdout_text().strip())
    if not result.ok or not match:
        raise _make_read_error(runner.host, path, result.stderr_text())
    return match[0]


def _count_missing_bytes(source: HostFileSpec, directory: Path) -> int:
    """Return how many bytes are left to download, counting a complete or partial local file."""
    for name in (source.name, f"{source.name}.part"):
        with contextlib.suppress(OSError):
            return max(0, source.size - (directory / name).stat().st_size)
    return source.size


class _HostFileSource:
    """Implements ``pipeline.DownloadSource`` for a file on a host."""

    resume_alignment = BLOCK_BYTES  # dd skips whole blocks

    def __init__(
        self,
        runner: Runner,
        sudo: Sequence[str],
        source: HostFileSpec,
        retry_timeout: float,
        clock: Callable[[], float],
    ) -> None:
        self._runner, self._sudo, self._path, self._retry_timeout = runner, sudo, source.path, retry_timeout
        self._clock = clock
        self.location = runner.host
        self.name = source.name
        self.size = source.size
        self.sha256 = source.sha256
        self._version = ""  # the mtime and inode when the file was first checked
        self._digest = ""

    def read(self, start: int) -> OffsetBlocks:
        """Yield the file from byte ``start`` as (offset, block), and check that it does not change meanwhile.

        While no data arrives, empty blocks are yielded so that the caller can cancel.
        """
        if not self._version:
            self._check_unchanged()
        runner = compress_streams(self._runner, self.size - start)
        # A snapshot contains its own digest, so the host computes one only if that does not match. A
        # compressor would hold back the last bytes while the host does so.
        is_compressed = runner is not self._runner
        digest_mode = "no" if self.sha256 or self.name.endswith(".db") or is_compressed else "sum"
        args = ("send-file", self._path, str(start // BLOCK_BYTES), digest_mode)
        stream = runner.stream(
            (*self._sudo, "sh", "-c", _SEND_SCRIPT, *args), timeout=_COMMAND_TIMEOUT, bulk=True
        )
        offset, last_received_at = start, self._clock()
        with contextlib.closing(stream):
            yield offset, b""
            while True:
                try:
                    block = stream.receive(_CANCEL_POLL_INTERVAL)
                except TimedOut as exc:
                    # Short waits, to notice a cancellation; only a long silence counts as a timeout.
                    is_computing_digest = digest_mode == "sum" and offset == self.size
                    limit = _DIGEST_TIMEOUT if is_computing_digest else _STALL_TIMEOUT
                    if self._clock() - last_received_at >= limit:
                        raise TimedOut(f"{self.location} sent nothing for {limit:g} s.", exc.hint) from exc
                    yield offset, b""
                    continue
                if not block:
                    break
                if offset + len(block) > self.size:  # the file may have grown
                    self._check_unchanged()
                yield offset, block
                offset += len(block)
                last_received_at = self._clock()
            stderr = stream.stderr()
        self._check_unchanged()
        if offset < self.size and _find_error_line(stderr):
            raise _make_read_error(self.location, self._path, stderr.decode("utf-8", "replace"))
        match = _REPORTED_DIGEST_PATTERN.search(stderr)
        self._digest = match[1].decode() if match else ""

    def fetch_digest(self) -> str:
        return self._digest or compute_digest_on_host(self._runner, self._sudo, self._path)

    def choose_retry_delay(self, error: EtcdTuiError, failures: int, silence: float) -> float:
        """Return the seconds to wait before the next attempt. Raises if retrying is pointless or has timed
        out.
        """
        if not isinstance(error, Unreachable):
            raise error
        if silence >= self._retry_timeout:
            raise ConnectionDropped(
                f"{self.name} could not be fetched from {self.location}: "
                f"no data arrived for {format_duration(silence)}. "
                f"{error.message}",
                "Check the connection to the host.",
            ) from error
        return RETRY_DELAYS[min(failures, len(RETRY_DELAYS) - 1)]

    def make_corruption_error(self, reason: str) -> UnexpectedOutput:
        return UnexpectedOutput(
            f"{self._path} from {self.location} was corrupted in transit: {reason}.",
            "Fetch it again. If this happens again, check the memory and the disk of both machines.",
        )

    def _check_unchanged(self) -> None:
        """Raise NotAllowed if the size or version (mtime and inode) of the file has changed."""
        result = self._runner.run(
            (*self._sudo, "sh", "-c", _STAT_SCRIPT, "look-at-file", self._path), timeout=_COMMAND_TIMEOUT
        )
        length, _, version = result.stdout_text().strip().partition(" ")
        if not result.ok or not length.isdigit():
            raise _make_read_error(self.location, self._path, result.stderr_text())
        if int(length) != self.size:
            change = f"changed size from {format_size(self.size)} to {format_size(int(length))}"
        elif self._version not in ("", version):
            change = "changed while it was being fetched"
        else:
            self._version = version
            return
        raise NotAllowed(
            f"{self._path} on {self.location} {change}.",
            "Something is still writing to it. Refresh the list, and choose a finished backup.",
            code=Refusal.FILE_CHANGED,
        )


def _find_error_line(stderr: bytes) -> str:
    """Return the last line of standard error that is an error message, or an empty string."""
    for raw_line in reversed(stderr.decode("utf-8", "replace").splitlines()):
        line = raw_line.strip()
        if line and not _NOISE_PATTERN.search(line):
            return sanitize(line, 200)
    return ""


def _make_read_error(host: str, path: str, stderr: str) -> CommandFailed | SudoRefused:
    reason = _find_error_line(stderr.encode()) or "no reason was given"
    if reason.startswith("sudo:"):
        return SudoRefused(
            f"sudo on {host} refused the command: {reason}.",
            "Allow the login user to run commands without a password there.",
        )
    return CommandFailed(f"{path} on {host} cannot be read: {reason}.", stderr=stderr)
