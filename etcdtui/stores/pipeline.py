"""Download one file from a host or a store: streamed, hashed in transit, resumable and verified."""

import time
from collections.abc import Callable, Generator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from etcdtui.advice_text import Advice
from etcdtui.errors import Cancelled, ConnectionDropped, EtcdTuiError, NotAllowed
from etcdtui.local_files import (
    CancelEvent,
    PartialFile,
    ProgressMeter,
    TransferCallback,
    compute_sha256,
    is_fully_written,
    make_file_exists_error,
)
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.stores.digests import RunningDigest
from etcdtui.text import format_size, sanitize

OffsetBlocks = Generator[tuple[int, bytes]]
"""The blocks of a file, each with its offset. An empty block gives the caller a chance to cancel."""


class DownloadSource(Protocol):
    """The file ``name`` in ``location``, with its hex ``sha256`` if that is known in advance.

    A read starts at a multiple of ``resume_alignment`` bytes.
    """

    location: str
    name: str
    size: int
    sha256: str | None
    resume_alignment: int

    def read(self, start: int) -> OffsetBlocks:
        """Yield the blocks from ``start``, or from 0 if seeking is impossible.

        Raises NotAllowed if the file has changed.
        """

    def fetch_digest(self) -> str | None:
        """Return the SHA-256 as the source computes it, or None if that cannot be relied on."""

    def choose_retry_delay(self, error: EtcdTuiError, failures: int, silence: float) -> float:
        """Return the seconds to wait before the next attempt, or raise to give up.

        ``failures`` counts the failed attempts, and ``silence`` the seconds, since the last new byte.
        """

    def make_corruption_error(self, reason: str) -> EtcdTuiError:
        """Return the error for content that does not match."""


@dataclass(slots=True)
class Download:
    """Downloads ``source`` to ``<target>.part`` and then renames it to ``target`` (mode 0600)."""

    source: DownloadSource
    target: Path
    progress: TransferCallback | None
    cancelled: CancelEvent | None
    clock: Callable[[], float] = time.monotonic
    _partial_file: PartialFile | None = None

    def run(self, stack: ExitStack) -> ManifestFile:
        """Download and verify the file. ``stack`` holds the lock on the ``.part`` file until ``commit``.

        Raises NotAllowed if the source changed, a different file exists here, or another etcdtui is
        downloading it. Also raises LocalFileError, Cancelled and the source's errors. The ``.part`` file is
        kept unless its content is wrong.
        """
        source = self.source
        meter = ProgressMeter(self.target.name, source.size, self.progress)
        if is_fully_written(self.target):
            meter.update(0, "checking the existing file")
            local_digest = compute_sha256(self.target, self.cancelled)
            expected_digest = source.sha256 or self._retry(source.fetch_digest, meter)
            if local_digest != expected_digest:
                raise make_file_exists_error(self.target)
            return ManifestFile(self.target.name, source.size, local_digest)
        partial_file = self._partial_file = stack.enter_context(PartialFile(self.target))
        try:
            return ManifestFile(self.target.name, source.size, self._download_and_verify(partial_file, meter))
        except NotAllowed:
            partial_file.discard()
            raise
        except EtcdTuiError as error:
            if partial_file.length:
                progress_note = (
                    f"{format_size(partial_file.length)} of {format_size(source.size)} are kept in "
                    f"{partial_file.part_path}"
                )
                error.hint = Advice(error.hint, f"{progress_note}; the next attempt resumes from there.")
            raise

    def commit(self) -> None:
        """Give the verified file its final name. Raises NotAllowed or LocalFileError."""
        if self._partial_file is not None:
            self._partial_file.commit()

    def _download_and_verify(self, partial_file: PartialFile, meter: ProgressMeter) -> str:
        """Complete the download and return its SHA-256. If a resumed download is wrong, start over once."""
        source = self.source
        resumed = partial_file.length >= source.resume_alignment
        received_digest, has_valid_trailer = self._retry(
            lambda: self._download_once(partial_file, meter), meter
        )
        partial_file.sync()
        if not source.sha256 and has_valid_trailer:
            # A snapshot ends with its own digest, so the source does not have to compute one.
            return received_digest
        expected_digest = source.sha256 or self._retry(source.fetch_digest, meter)
        if expected_digest is None or expected_digest == received_digest:
            return received_digest
        if resumed:  # what an earlier attempt left was not the beginning of this file
            partial_file.resume_at(0)
            return self._download_and_verify(partial_file, meter)
        partial_file.discard()
        raise source.make_corruption_error(
            f"its SHA-256 is {received_digest[:16]}… instead of {expected_digest[:16]}…. "
            "The download was discarded"
        )

    def _download_once(self, partial_file: PartialFile, meter: ProgressMeter) -> tuple[str, bool]:
        """Make one attempt. Return the SHA-256, and whether the file ends with a valid digest of itself."""
        source = self.source
        with ExitStack() as stack:

            def resume_at(start: int) -> RunningDigest:
                digest_so_far = partial_file.resume_at(start, self.cancelled)
                return stack.enter_context(RunningDigest(digest_so_far, start, source.size))

            kept_bytes = min(partial_file.length, source.size)
            aligned_start = kept_bytes - kept_bytes % source.resume_alignment
            running_digest = resume_at(aligned_start)
            for offset, block in stack.enter_context(closing(source.read(partial_file.length))):
                self._sleep_unless_cancelled(0)  # only checks for a cancellation
                if offset != partial_file.length:
                    meter.update(0, f"{source.location} cannot resume; starting again from the beginning.")
                    running_digest = resume_at(0)
                if offset + len(block) > source.size:
                    raise source.make_corruption_error(f"it has more than {source.size} bytes")
                running_digest.update(block)
                partial_file.write(block)
                meter.update(partial_file.length)
            if partial_file.length < source.size:
                received_size = format_size(partial_file.length)
                raise ConnectionDropped(
                    f"{source.location} stopped sending {source.name} after {received_size}."
                )
            return running_digest.hexdigest(), running_digest.has_valid_trailer

    def _retry[T](self, attempt: Callable[[], T], meter: ProgressMeter) -> T:
        """Repeat ``attempt`` for as long as the source allows. New bytes reset the failure count."""
        failures = 0
        stalled_since = 0.0
        furthest_bytes = self._downloaded_bytes
        while True:
            try:
                return attempt()
            except EtcdTuiError as error:
                if not failures or self._downloaded_bytes > furthest_bytes:
                    failures = 0
                    stalled_since = self.clock()
                    furthest_bytes = max(furthest_bytes, self._downloaded_bytes)
                delay = self.source.choose_retry_delay(error, failures, self.clock() - stalled_since)
                failures += 1
                meter.update(
                    self._downloaded_bytes, f"{sanitize(error.message, 160)} Trying again in {delay:g} s."
                )
                self._sleep_unless_cancelled(delay)

    @property
    def _downloaded_bytes(self) -> int:
        return self._partial_file.length if self._partial_file else 0

    def _sleep_unless_cancelled(self, seconds: float) -> None:
        if seconds and self.cancelled:
            self.cancelled.wait(seconds)
        elif seconds:
            time.sleep(seconds)
        if self.cancelled and self.cancelled.is_set():
            raise Cancelled(f"Fetching {self.source.name} from {self.source.location} was stopped.")
