"""Upload a file to a host. The upload is resumable, is verified there, and never overwrites a file."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from etcdtui.errors import Cancelled, CommandFailed, NotAllowed, UnexpectedOutput, Unreachable
from etcdtui.etcd.stderr_causes import last_words
from etcdtui.local_files import Cancel, Meter, Progress, faults
from etcdtui.refusals import Refusal
from etcdtui.remote.download import host_digest
from etcdtui.remote.runner import Runner, Stream
from etcdtui.shell import script
from etcdtui.text import clean

BLOCK: Final = 256 * 1024
PAUSES: Final = (0.5, 1.0, 2.0, 4.0, 8.0)
"""Seconds before each retry. The sequence restarts whenever the host has received more bytes."""
_ASK = 30.0  # seconds for a short command
_STALL = 30.0  # seconds without progress after which the upload fails
_ENDING = 2.0  # seconds to wait for the exit code of a command that stopped reading

_LOOK = script("backup/arrived")
# Arguments: FILE BYTES. Appends that many bytes of standard input to the partial file.
_TAKE = 'exec head -c "$2" >>"$1.part"'
_DROP = 'rm -f -- "$1.part"'
# Flushes only this file, because flushing every disk would slow etcd down. An old sync takes no file
# argument.
_NAME = '{ sync -- "$1.part" 2>/dev/null || sync; }; mv -n -- "$1.part" "$1" && [ ! -e "$1.part" ]'


def deliver(
    runner: Runner,
    source: Path,
    target: str,
    *,
    sha256: str,
    sudo: Sequence[str] = (),
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
) -> None:
    """Upload ``source`` to the absolute path ``target`` (mode 0600), creating its directory (0700).

    Raises NotAllowed if a different file exists, UnexpectedOutput if the digest is wrong after the upload,
    CommandFailed, LocalFault, Cancelled, and Unreachable with its subclasses. After a failure,
    ``<target>.part`` is kept unless its content is wrong or the host cannot write it, since a full disk would
    stop etcd there.
    """
    way = _Way(runner, source, target, sha256, tuple(sudo), cancelled)
    meter = Meter(source.name, way.size, progress)
    while True:
        try:
            way.go(meter)
            return
        except Unreachable as exc:
            way.failures += 1
            # Bytes that were just sent may have arrived. Allow one more attempt, which finds out.
            extra_attempts = 1 if way.gone > way.arrived else 0
            if way.failures > len(PAUSES) + extra_attempts:
                if way.gone:
                    exc.hint = f"{exc.hint} The partial upload is kept there for the next attempt.".strip()
                raise
            pause = PAUSES[min(way.failures, len(PAUSES)) - 1]
            meter.at(way.gone, f"{clean(exc.message, 160)} Trying again in {pause:g} s.")
        if cancelled is None:
            time.sleep(pause)
        elif cancelled.wait(pause):
            raise way.stopped()


class _Way:
    def __init__(
        self,
        runner: Runner,
        source: Path,
        target: str,
        sha256: str,
        sudo: tuple[str, ...],
        cancelled: Cancel | None,
    ) -> None:
        self._runner, self._source, self._target = runner, source, target
        self._sha256, self._sudo, self._cancelled = sha256, sudo, cancelled
        with faults(f"{source} cannot be read"):
            self.size = source.stat().st_size
        self.gone = 0  # including those of earlier attempts
        self.arrived = 0  # found on the host at the last check
        self.failures = 0  # failed attempts since the last progress

    def stopped(self) -> Cancelled:
        return Cancelled(
            f"The upload of {self._source.name} to {self._runner.host} was stopped.",
            f"{self.gone} bytes are kept in {self._target}.part, and the next attempt resumes from there.",
        )

    def go(self, meter: Meter) -> None:
        """Make one attempt, resuming after the bytes that are already on the host."""
        host = self._runner.host
        there = self._run(_LOOK).strip()
        if there == "whole":
            if host_digest(self._runner, self._sudo, self._target) != self._sha256:
                raise NotAllowed(
                    f"A different file already exists at {self._target} on {host}; it was not overwritten.",
                    "Check that file, and move it away if it is not needed.",
                    code=Refusal.FILE_EXISTS,
                )
            return
        arrived = int(there) if there.isdigit() else 0
        resumed = arrived > 0
        if arrived > self.size:
            self._run(_DROP)
            self._run(_LOOK)
            arrived = 0
        if arrived > self.arrived:
            self.failures = 0
        self.gone = self.arrived = arrived
        complaint = self._send(meter)
        meter.at(self.gone, "verifying its SHA-256 on the host")
        if host_digest(self._runner, self._sudo, f"{self._target}.part") != self._sha256:
            self._run(_DROP)
            if resumed:  # the resumed part was not the beginning of this file
                self.go(meter)
                return
            if complaint:
                raise self._unwritable(complaint)
            raise UnexpectedOutput(
                f"{self._source.name} was corrupted on its way to {host}: its SHA-256 does not match. The "
                "uploaded copy was deleted.",
                "Try again. If this happens again, check the memory and the disk of both machines.",
            )
        self._run(_NAME)

    def _send(self, meter: Meter) -> str:
        """Send the missing bytes, and return the last error line of the receiving command."""
        left = self.size - self.gone
        if not left:
            return ""
        words = (*self._sudo, "sh", "-c", _TAKE, "etcdtui-take-file", self._target, str(left))
        stream = self._runner.stream(words, timeout=_ASK, bulk=True)
        try:
            try:
                self._feed(stream, meter)
                stream.receive(_STALL)
            except Unreachable:
                with suppress(Unreachable):
                    stream.receive(_ENDING)
                if not stream.status():
                    # The connection broke. Otherwise the command itself exited, for example on a full disk.
                    raise
            complaint = last_words(stream.stderr().decode("utf-8", "replace"))
            if stream.status() not in (0, None):
                self._run(_DROP)
                raise self._unwritable(complaint)
            return complaint
        finally:
            stream.close()

    def _feed(self, stream: Stream, meter: Meter) -> None:
        with faults(f"{self._source} cannot be read"), self._source.open("rb") as file:
            file.seek(self.gone)
            while block := file.read(min(BLOCK, self.size - self.gone)):
                if self._cancelled is not None and self._cancelled.is_set():
                    raise self.stopped()
                stream.send(block, _STALL)
                self.gone += len(block)
                meter.at(self.gone)

    def _unwritable(self, reason: str, status: int = -1) -> CommandFailed:
        return CommandFailed(
            f"{self._target} on {self._runner.host} cannot be written: {reason or 'no reason was given'}.",
            "Check the disk and the permissions there.",
            status=status,
        )

    def _run(self, script: str) -> str:
        words = (*self._sudo, "sh", "-c", script, "etcdtui-deliver", self._target)
        done = self._runner.run(words, timeout=_ASK)
        if not done.ok:
            raise self._unwritable(last_words(done.err()), done.status)
        return done.out()
