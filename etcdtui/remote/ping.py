"""Check that a host responds and measure the round-trip time, using the echo of a running ``cat``."""

import threading
import time
from collections.abc import Callable

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.remote.command_wrapping import LOGIN_SHELL_HINT
from etcdtui.remote.runner import Runner, Stream

RESTART_TIMEOUT = 4.0  # seconds to open a new stream after one has closed


class _EchoExited(Unreachable):
    """``cat`` exited without an error message."""


class Ping:
    """Measures round trips over ``runner``. The stream opens at the first ``ping`` and after a failure.

    ``prefix`` is put before the command, and selects where it runs.
    """

    def __init__(
        self, runner: Runner, prefix: tuple[str, ...] = (), clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._runner, self._clock = runner, clock
        self._command = (*prefix, "cat")
        self._lock = threading.Lock()
        self._stream: Stream | None = None
        self._sequence = 0

    def ping(self, timeout: float) -> float:
        """Return the seconds that one round trip takes.

        Raises TimedOut if the host is frozen, and otherwise the errors of ``Runner.stream``.
        """
        with self._lock:
            try:
                return self._measure(timeout)
            except _EchoExited:  # the host reported the exit, so it is up; try once more
                return self._measure(max(timeout, RESTART_TIMEOUT))

    def _measure(self, timeout: float) -> float:
        deadline = self._clock() + timeout
        if self._stream is None:
            self._stream = self._runner.stream(self._command, timeout=timeout)
            # A slow login may have used up the time.
            deadline = max(deadline, self._clock() + timeout / 2)
            # Discard the first round trip, which includes the time for cat to start.
            self._time_round_trip(deadline, timeout)
        return self._time_round_trip(deadline, timeout)

    def close(self) -> None:
        """Close the stream, but not the runner. A ping in progress fails with an error."""
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close()

    def _time_round_trip(self, deadline: float, timeout: float) -> float:
        """Send one line and return the seconds until its echo arrives. Any failure closes the stream.

        ``timeout`` is only for the error message.
        """
        stream = self._stream
        if stream is None:
            raise Unreachable(f"{self._runner.host} is no longer monitored: etcdtui has disconnected.")
        self._sequence += 1
        line = b"%d\n" % self._sequence
        echo = b""
        started = self._clock()
        try:
            self._send_line(stream, line, max(0.0, deadline - started))
            while len(echo) < len(line):
                block = stream.receive(max(0.0, deadline - self._clock()))
                if not block:
                    raise self._make_exit_error(stream)
                echo += block
        except TimedOut as exc:
            self._discard_stream(stream)
            raise TimedOut(
                f"{self._runner.host} does not answer: no echo within {timeout:g} s.",
                "The machine or the connection to it is frozen.",
            ) from exc
        except BaseException:
            self._discard_stream(stream)
            raise
        if echo != line:
            self._discard_stream(stream)
            raise Unreachable(
                f"{self._runner.host} echoed something other than what was sent.",
                "The login shell of this account may be printing something. Check its .bashrc and .profile.",
            )
        return self._clock() - started

    def _send_line(self, stream: Stream, line: bytes, timeout: float) -> None:
        try:
            stream.send(line, timeout)
        except TimedOut:
            raise
        except Unreachable:
            pass  # the command may have exited; the next read reports why

    def _make_exit_error(self, stream: Stream) -> Unreachable:
        from etcdtui.etcd.stderr_causes import find_last_error_line  # slow to import

        error_line = find_last_error_line(stream.stderr().decode("utf-8", "replace"), 99)
        if not error_line:
            # After ``close``, do not trigger a retry, which would open a new stream.
            error_class = _EchoExited if self._stream is stream else Unreachable
            return error_class(f"The command that checks whether {self._runner.host} is up has exited.")
        return Unreachable(
            f"{self._runner.host} accepts this login but does not run commands: {error_line.rstrip('.')}.",
            LOGIN_SHELL_HINT,
        )

    def _discard_stream(self, stream: Stream) -> None:
        if self._stream is stream:
            self._stream = None
        stream.close()
