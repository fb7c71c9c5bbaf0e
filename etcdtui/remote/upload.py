"""Upload of a file to a host: resumable, verified there, never overwriting another file."""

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
"""Seconds before each further attempt; the series restarts whenever the host has got more."""
_ASK = 30.0  # seconds for a short command
_STALL = 30.0  # seconds without progress after which the upload fails
_ENDING = 2.0  # seconds in which a command that takes no more tells its exit code

_LOOK = script("backup/arrived")
# Arguments: FILE BYTES. Appends that many bytes of standard input to the partial file.
_TAKE = 'exec head -c "$2" >>"$1.part"'
_DROP = 'rm -f -- "$1.part"'
# Flushes this file alone: flushing every disk would slow etcd down. An old sync knows no files.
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
    """Upload ``source`` to ``target`` (absolute, mode 0600) on the host; its folder is created (0700).

    Raises NotAllowed (a different file exists), UnexpectedOutput (wrong digest after the upload),
    CommandFailed, LocalFault, Cancelled, Unreachable and its subclasses. The ``<target>.part`` file stays,
    unless its content is wrong or the host cannot write it: a full disk would stop etcd there.
    """
    way = _Way(runner, source, target, sha256, tuple(sudo), cancelled)
    meter = Meter(source.name, way.size, progress)
    while True:
        try:
            way.go(meter)
            return
        except Unreachable as exc:
            way.failures += 1
            # Whether bytes that were just sent have arrived is known after the next look.
            if way.failures > len(PAUSES) + (way.gone > way.arrived):
                if way.gone:
                    exc.hint = f"{exc.hint} What has arrived is kept there for the next attempt.".strip()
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
        self.gone = 0  # bytes sent, including those of earlier attempts
        self.arrived = 0  # bytes on the host at the last look
        self.failures = 0  # attempts that broke off since more had arrived

    def stopped(self) -> Cancelled:
        return Cancelled(
            f"Bringing {self._source.name} to {self._runner.host} was stopped.",
            f"{self.gone} bytes are kept in {self._target}.part there; the next attempt continues there.",
        )

    def go(self, meter: Meter) -> None:
        """One attempt, continuing after the bytes that are already there."""
        host = self._runner.host
        there = self._run(_LOOK).strip()
        if there == "whole":
            if host_digest(self._runner, self._sudo, self._target) != self._sha256:
                raise NotAllowed(
                    f"{self._target} on {host} is there already and is another file; it is not overwritten.",
                    "Look at it, and move it away if it is not wanted.",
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
        meter.at(self.gone, "comparing its SHA-256 there")
        if host_digest(self._runner, self._sudo, f"{self._target}.part") != self._sha256:
            self._run(_DROP)
            if resumed:  # the resumed part was not the beginning of this file
                self.go(meter)
                return
            if complaint:
                raise self._unwritable(complaint)
            raise UnexpectedOutput(
                f"{self._source.name} did not arrive on {host} as it is: its SHA-256 is another there. What "
                "came was thrown away.",
                "Try again; if this repeats, check the memory and the disk of both machines.",
            )
        self._run(_NAME)

    def _send(self, meter: Meter) -> str:
        """Send the missing bytes; returns what the command there complained about."""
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
                    raise  # the connection broke; else the command itself ended, as on a full disk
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
            "Look at the disk and the rights there.",
            status=status,
        )

    def _run(self, script: str) -> str:
        words = (*self._sudo, "sh", "-c", script, "etcdtui-deliver", self._target)
        done = self._runner.run(words, timeout=_ASK)
        if not done.ok:
            raise self._unwritable(last_words(done.err()), done.status)
        return done.out()
