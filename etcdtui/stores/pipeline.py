"""Download one file from a host or a store: streamed, hashed in transit, resumable and verified."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol, TypeVar

from etcdtui.errors import Cancelled, Dropped, EtcdTuiError, NotAllowed
from etcdtui.local_files import Cancel, Landing, Meter, Progress, landed, sha256_of, taken
from etcdtui.model.backups.manifest import File
from etcdtui.stores.digests import RunningDigest
from etcdtui.text import clean, size

T = TypeVar("T")
Blocks = Generator[tuple[int, bytes], None, None]
"""The blocks of a file, each with its offset. An empty block gives the caller a chance to cancel."""


class Source(Protocol):
    """The file ``name`` in ``location``, with its hex ``sha256`` if that is known in advance.

    A read starts at a multiple of ``resume_alignment`` bytes.
    """

    place: str
    name: str
    size: int
    sha256: str | None
    step: int

    def read(self, begin: int) -> Blocks:
        """Yield the blocks from ``start``, or from 0 if seeking is impossible.

        Raises NotAllowed if the file has changed.
        """

    def ask_digest(self) -> str | None:
        """Return the SHA-256 as the source computes it, or None if that cannot be relied on."""

    def choose_pause(self, error: EtcdTuiError, failures: int, silence: float) -> float:
        """Return the seconds to wait before the next attempt, or raise to give up.

        ``failures`` counts the failed attempts, and ``silence`` the seconds, since the last new byte.
        """

    def reject(self, why: str) -> EtcdTuiError:
        """Return the error for content that does not match."""


@dataclass(slots=True)
class Download:
    """Downloads ``source`` to ``<target>.part`` and then renames it to ``target`` (mode 0600)."""

    source: Source
    target: Path
    progress: Progress | None
    cancelled: Cancel | None
    _landing: Landing | None = None

    def run(self, stack: ExitStack) -> File:
        """Download and verify the file. ``stack`` holds the lock on the ``.part`` file until ``commit``.

        Raises NotAllowed if the source changed, a different file exists here, or another etcdtui is
        downloading it. Also raises LocalFault, Cancelled and the source's errors. The ``.part`` file is kept
        unless its content is wrong.
        """
        source, meter = self.source, Meter(self.target.name, self.source.size, self.progress)
        if landed(self.target):
            meter.at(0, "checking the existing file")
            here = sha256_of(self.target, self.cancelled)
            if here != (source.sha256 or self._retry(source.ask_digest, meter)):
                raise taken(self.target)
            return File(self.target.name, source.size, here)
        landing = self._landing = stack.enter_context(Landing(self.target))
        try:
            return File(self.target.name, source.size, self._fill(landing, meter))
        except NotAllowed:
            landing.discard()
            raise
        except EtcdTuiError as error:
            if landing.length:
                kept = f"{size(landing.length)} of {size(source.size)} are kept in {landing.part}"
                error.hint = f"{error.hint} {kept}; the next attempt resumes from there.".lstrip()
            raise

    def settle(self) -> None:
        """Give the verified file its final name. Raises NotAllowed or LocalFault."""
        if self._landing is not None:
            self._landing.settle()

    def _fill(self, landing: Landing, meter: Meter) -> str:
        source, resumed = self.source, landing.length >= self.source.step
        received, sealed = self._retry(lambda: self._receive(landing, meter), meter)
        landing.sync()
        # A snapshot ends with its own digest, so the source does not have to compute one.
        expected = source.sha256 or (received if sealed else self._retry(source.ask_digest, meter))
        if expected in (None, received):
            return received
        if resumed:  # what an earlier attempt left was not the beginning of this file
            landing.take_up(0)
            return self._fill(landing, meter)
        landing.discard()
        raise source.reject(
            f"its SHA-256 is {received[:16]}… instead of {str(expected)[:16]}…. The download was discarded"
        )

    def _receive(self, landing: Landing, meter: Meter) -> tuple[str, bool]:
        """Make one attempt. Return the SHA-256, and whether the file ends with a valid digest of itself."""
        source = self.source
        with ExitStack() as stack:

            def hash_from(at: int) -> RunningDigest:
                sums = RunningDigest(landing.take_up(at, self.cancelled), at, source.size)
                return stack.enter_context(sums)

            sums = hash_from(min(landing.length, source.size) // source.step * source.step)
            for offset, block in stack.enter_context(closing(source.read(landing.length))):
                self._pause(0)
                if offset != landing.length:
                    meter.at(0, f"{source.place} cannot resume; starting again from the beginning.")
                    sums = hash_from(0)
                if offset + len(block) > source.size:
                    raise source.reject(f"it has more than {source.size} bytes")
                sums.update(block)
                landing.write(block)
                meter.at(landing.length)
            if landing.length < source.size:
                raise Dropped(f"{source.place} stopped sending {source.name} after {size(landing.length)}.")
            return sums.hexdigest(), sums.sealed

    def _retry(self, attempt: Callable[[], T], meter: Meter) -> T:
        """Repeat ``attempt`` for as long as the source allows. New bytes reset the failure count."""
        failures, since, most = 0, 0.0, self._length
        while True:
            try:
                return attempt()
            except EtcdTuiError as error:
                if not failures or self._length > most:
                    failures, since, most = 0, time.monotonic(), max(most, self._length)
                pause = self.source.choose_pause(error, failures, time.monotonic() - since)
                failures += 1
                meter.at(self._length, f"{clean(error.message, 160)} Trying again in {pause:g} s.")
                self._pause(pause)

    @property
    def _length(self) -> int:
        return self._landing.length if self._landing else 0

    def _pause(self, seconds: float) -> None:
        if seconds and self.cancelled:
            self.cancelled.wait(seconds)
        elif seconds:
            time.sleep(seconds)
        if self.cancelled and self.cancelled.is_set():
            raise Cancelled(f"Fetching {self.source.name} from {self.source.place} was stopped.")
