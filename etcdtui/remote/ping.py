"""Check that a host responds and measure the round-trip time, using the echo of a running ``cat``."""

from __future__ import annotations

import threading
import time

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.etcd.stderr_causes import last_words
from etcdtui.remote.runner import Runner, Stream

RESTART = 4.0  # seconds to open a new stream after one has closed


class _EchoEnded(Unreachable):
    """``cat`` exited without an error message."""


class Ping:
    """Measures round trips over ``runner``. The stream opens at the first ``ping`` and after a failure.

    ``prefix`` is put before the command, and selects where it runs.
    """

    def __init__(self, runner: Runner, head: tuple[str, ...] = ()) -> None:
        self._runner = runner
        self._words = (*head, "cat")
        self._lock = threading.Lock()
        self._stream: Stream | None = None
        self._count = 0

    def ping(self, timeout: float) -> float:
        """Return the seconds that one round trip takes.

        Raises TimedOut if the host is frozen, and otherwise the errors of ``Runner.stream``.
        """
        with self._lock:
            try:
                return self._measure(timeout)
            except _EchoEnded:  # the host reported the exit, so it is up; try once more
                return self._measure(max(timeout, RESTART))

    def _measure(self, timeout: float) -> float:
        deadline = time.monotonic() + timeout
        if self._stream is None:
            self._stream = self._runner.stream(self._words, timeout=timeout)
            # The first round trip also includes the time for cat to start.
            self._trip(deadline, timeout)
        return self._trip(deadline, timeout)

    def close(self) -> None:
        """Close the stream, but not the runner. A ping in progress fails with an error."""
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close()

    def _trip(self, deadline: float, timeout: float) -> float:
        stream = self._stream
        if stream is None:
            raise Unreachable(f"{self._runner.host} is no longer monitored: etcdtui has disconnected.")
        self._count += 1
        line = b"%d\n" % self._count
        got = b""
        started = time.monotonic()
        try:
            self._send(stream, line, max(0.0, deadline - started))
            while len(got) < len(line):
                block = stream.receive(max(0.0, deadline - time.monotonic()))
                if not block:
                    raise self._ended(stream)
                got += block
        except TimedOut as exc:
            self._drop(stream)
            raise TimedOut(
                f"{self._runner.host} does not answer: no echo within {timeout:g} s.",
                "The machine or the connection to it is frozen.",
            ) from exc
        except BaseException:
            self._drop(stream)
            raise
        if got != line:
            self._drop(stream)
            raise Unreachable(
                f"{self._runner.host} echoed something other than what was sent.",
                "The login shell of this account may be printing something. Check its .bashrc and .profile.",
            )
        return time.monotonic() - started

    def _send(self, stream: Stream, line: bytes, timeout: float) -> None:
        try:
            stream.send(line, timeout)
        except TimedOut:
            raise
        except Unreachable:
            pass  # the command may have exited; the next read reports why

    def _ended(self, stream: Stream) -> Unreachable:
        said = last_words(stream.stderr().decode("utf-8", "replace"), 99)
        if not said:
            # After ``close``, do not trigger a retry, which would open a new stream.
            kind = _EchoEnded if self._stream is stream else Unreachable
            return kind(f"The command that checks whether {self._runner.host} is up has exited.")
        return Unreachable(
            f"{self._runner.host} accepts this login but does not run commands: {said.rstrip('.')}.",
            "Log in as a user with a shell and sudo (core on OpenShift).",
        )

    def _drop(self, stream: Stream) -> None:
        if self._stream is stream:
            self._stream = None
        stream.close()
