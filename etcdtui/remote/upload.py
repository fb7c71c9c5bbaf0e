"""Upload a file to a host. The upload is resumable, is verified there, and never overwrites a file."""

import time
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from etcdtui.advice_text import Advice
from etcdtui.errors import (
    Cancelled,
    CommandFailed,
    ConnectionDropped,
    NotAllowed,
    TimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.etcd.stderr_causes import find_last_error_line
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import CancelEvent, ProgressMeter, TransferCallback, translate_os_errors
from etcdtui.remote.compression import compress_frame
from etcdtui.remote.host_download import compute_digest_on_host
from etcdtui.remote.link import Direction, choose_codecs, record_traffic
from etcdtui.remote.runner import Runner, Stream
from etcdtui.shell import load_script
from etcdtui.text import sanitize

UPLOAD_CHUNK_BYTES: Final = 256 * 1024
RETRY_DELAYS: Final = (0.5, 1.0, 2.0, 4.0, 8.0)
"""Seconds before each retry. The sequence restarts whenever the host has received more bytes."""
STARTED_RETRY_FACTOR: Final = 4  # more attempts once data has been sent, to outlast a cut of two minutes
MIN_FRAMES_IN_FLIGHT: Final = 2
MAX_QUEUE_SECONDS: Final = 0.1  # of further frames, which wait for the link ahead of the polls
_CANCEL_POLL_INTERVAL = 0.25  # seconds
_COMMAND_TIMEOUT = 30.0  # seconds for a short command
_STALL_TIMEOUT = 30.0  # seconds without progress after which the upload fails
_EXIT_STATUS_TIMEOUT = 2.0  # seconds to wait for the exit code of a command that stopped reading

_UPLOAD_STATE_SCRIPT = load_script("backup/upload_state")
_APPEND_SCRIPT = load_script("transfer/append")
_DISCARD_SCRIPT = 'rm -f -- "$1.part"'
# Flushes only this file, because flushing every disk would slow etcd down. An old sync takes no file
# argument.
_COMMIT_SCRIPT = '{ sync -- "$1.part" 2>/dev/null || sync; }; mv -n -- "$1.part" "$1" && [ ! -e "$1.part" ]'


def upload_to_host(
    runner: Runner,
    source: Path,
    target: str,
    *,
    sha256: str,
    sudo: Sequence[str] = (),
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
) -> None:
    """Upload ``source`` to the absolute path ``target`` (mode 0600), creating its directory (0700).

    Raises NotAllowed if a different file exists, UnexpectedOutput if the digest is wrong after the upload,
    CommandFailed, LocalFileError, Cancelled, and Unreachable with its subclasses. After a failure,
    ``<target>.part`` is kept unless its content is wrong or the host cannot write it, since a full disk would
    stop etcd there.
    """
    upload = _HostUpload(runner, source, target, sha256, tuple(sudo), cancelled)
    meter = ProgressMeter(source.name, upload.size, progress)
    while True:
        try:
            upload.attempt(meter)
            return
        except Unreachable as exc:
            upload.failures += 1
            if upload.failures > len(RETRY_DELAYS) * (STARTED_RETRY_FACTOR if upload.sent_bytes else 1):
                if upload.sent_bytes:
                    exc.hint = Advice(exc.hint, "The partial upload is kept there for the next attempt.")
                raise
            delay = RETRY_DELAYS[min(upload.failures, len(RETRY_DELAYS)) - 1]
            meter.update(upload.sent_bytes, f"{sanitize(exc.message, 160)} Trying again in {delay:g} s.")
        if cancelled is None:
            time.sleep(delay)
        elif cancelled.wait(delay):
            raise upload.make_cancelled_error()


def _wait_for_exit(stream: Stream) -> None:
    """Wait briefly for the exit code, which may follow the end of the output."""
    deadline = time.monotonic() + _EXIT_STATUS_TIMEOUT
    with suppress(Unreachable):
        while stream.receive(_EXIT_STATUS_TIMEOUT) and time.monotonic() < deadline:
            pass
        while stream.status() is None and time.monotonic() < deadline:
            time.sleep(0.02)


class _HostUpload:
    def __init__(
        self,
        runner: Runner,
        source: Path,
        target: str,
        sha256: str,
        sudo: tuple[str, ...],
        cancelled: CancelEvent | None,
    ) -> None:
        self._runner, self._source, self._target = runner, source, target
        self._sha256, self._sudo, self._cancelled = sha256, sudo, cancelled
        with translate_os_errors(f"{source} cannot be read"):
            self.size = source.stat().st_size
        self.sent_bytes = 0  # including those of earlier attempts
        self.confirmed_bytes = 0  # found on the host at the last check
        self.failures = 0  # failed attempts since the last progress

    def make_cancelled_error(self) -> Cancelled:
        return Cancelled(
            f"The upload of {self._source.name} to {self._runner.host} was stopped.",
            f"{self.sent_bytes} bytes are kept in {self._target}.part, "
            "and the next attempt resumes from there.",
        )

    def attempt(self, meter: ProgressMeter) -> None:
        """Make one attempt, resuming after the bytes that are already on the host."""
        host = self._runner.host
        state = self._run_script(_UPLOAD_STATE_SCRIPT).strip()
        if state == "whole":  # the target exists; otherwise the state is the size of the partial file
            if compute_digest_on_host(self._runner, self._sudo, self._target) != self._sha256:
                raise NotAllowed(
                    f"A different file already exists at {self._target} on {host}; it was not overwritten.",
                    "Check that file, and move it away if it is not needed.",
                    code=Refusal.FILE_EXISTS,
                )
            return
        bytes_on_host = int(state) if state.isdigit() else 0
        resumed = bytes_on_host > 0
        if bytes_on_host > self.size:
            self._run_script(_DISCARD_SCRIPT)
            self._run_script(_UPLOAD_STATE_SCRIPT)  # creates the partial file again
            bytes_on_host = 0
        if bytes_on_host > self.confirmed_bytes:
            self.failures = 0
        self.sent_bytes = self.confirmed_bytes = bytes_on_host
        error_line = self._send_missing_bytes(meter)
        meter.update(self.sent_bytes, "verifying its SHA-256 on the host")
        if compute_digest_on_host(self._runner, self._sudo, f"{self._target}.part") != self._sha256:
            self._run_script(_DISCARD_SCRIPT)
            if resumed:  # the resumed part was not the beginning of this file
                self.attempt(meter)
                return
            if error_line:
                raise self._make_write_error(error_line)
            raise UnexpectedOutput(
                f"{self._source.name} was corrupted on its way to {host}: its SHA-256 does not match. The "
                "uploaded copy was deleted.",
                "Try again. If this happens again, check the memory and the disk of both machines.",
            )
        self._run_script(_COMMIT_SCRIPT)

    def _send_missing_bytes(self, meter: ProgressMeter) -> str:
        """Send the missing bytes, and return the last error line of the receiving command."""
        remaining = self.size - self.sent_bytes
        if not remaining:
            return ""
        codecs = choose_codecs(self._runner, Direction.UP, remaining)
        arguments = (self._target, str(self.sent_bytes), str(remaining), " ".join(codecs))
        command = (*self._sudo, "sh", "-c", _APPEND_SCRIPT, "etcdtui-receive-file", *arguments)
        stream = self._runner.stream(command, timeout=_COMMAND_TIMEOUT, bulk=True)
        try:
            try:
                if codecs:
                    self._send_frames(stream, meter)
                else:
                    for block in self._read_blocks(meter):
                        stream.send(block, _STALL_TIMEOUT)
                stream.receive(_STALL_TIMEOUT)
            except Unreachable:
                _wait_for_exit(stream)
                # Without a failing exit code, the connection broke. With one, the command itself exited, for
                # example on a full disk, which is reported below.
                if not stream.status():
                    raise
            error_line = find_last_error_line(stream.stderr().decode("utf-8", "replace"))
            if stream.status() not in (0, None):
                self._run_script(_DISCARD_SCRIPT)
                raise self._make_write_error(error_line)
            return error_line
        finally:
            stream.close()

    def _send_frames(self, stream: Stream, meter: ProgressMeter) -> None:
        """Send compressed frames as fast as the host confirms them, so that no long queue builds up."""
        codec = self._receive_reply(stream).decode("ascii", "replace").strip()
        send_times: deque[float] = deque()  # of unconfirmed frames
        confirmation_times: list[float] = []  # of the last round trip
        round_trip = _STALL_TIMEOUT
        for block in self._read_blocks(meter):
            frame = compress_frame(codec, block)
            while len(send_times) >= max(MIN_FRAMES_IN_FLIGHT, len(confirmation_times) + 1):
                count, now = len(self._receive_reply(stream)), time.monotonic()
                for _ in range(min(count, len(send_times))):
                    round_trip = min(round_trip, now - send_times.popleft())
                since = now - round_trip - MAX_QUEUE_SECONDS
                confirmation_times = [at for at in confirmation_times if at > since] + [now] * count
            send_times.append(time.monotonic())
            stream.send(b"%d\n" % len(frame) + frame, _STALL_TIMEOUT)
        unconfirmed_count = len(send_times)
        while unconfirmed_count > 0:
            unconfirmed_count -= len(self._receive_reply(stream))
        stream.send(b"0\n", _STALL_TIMEOUT)

    def _receive_reply(self, stream: Stream) -> bytes:
        deadline = time.monotonic() + _STALL_TIMEOUT
        while time.monotonic() < deadline:
            self._raise_if_cancelled()
            with suppress(TimedOut):
                reply = stream.receive(_CANCEL_POLL_INTERVAL)
                if not reply:
                    raise ConnectionDropped(f"{self._runner.host} stopped receiving {self._source.name}.")
                record_traffic(self._runner)
                return reply
        raise TimedOut(f"{self._runner.host} confirmed no data for {_STALL_TIMEOUT:g} s.")

    def _raise_if_cancelled(self) -> None:
        if self._cancelled is not None and self._cancelled.is_set():
            raise self.make_cancelled_error()

    def _read_blocks(self, meter: ProgressMeter) -> Iterator[bytes]:
        """Yield the missing blocks. Each counts as sent when the next one is requested."""
        with translate_os_errors(f"{self._source} cannot be read"), self._source.open("rb") as file:
            file.seek(self.sent_bytes)
            while block := file.read(min(UPLOAD_CHUNK_BYTES, self.size - self.sent_bytes)):
                self._raise_if_cancelled()
                yield block
                self.sent_bytes += len(block)
                meter.update(self.sent_bytes)

    def _make_write_error(self, reason: str, status: int = -1) -> CommandFailed:
        return CommandFailed(
            f"{self._target} on {self._runner.host} cannot be written: {reason or 'no reason was given'}.",
            "Check the disk and the permissions there.",
            status=status,
        )

    def _run_script(self, script: str) -> str:
        command = (*self._sudo, "sh", "-c", script, "etcdtui-deliver", self._target)
        result = self._runner.run(command, timeout=_COMMAND_TIMEOUT)
        if not result.ok:
            raise self._make_write_error(find_last_error_line(result.stderr_text()), result.status)
        return result.stdout_text()
