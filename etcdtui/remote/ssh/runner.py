"""Runner for commands on a host over SSH, with shared persistent connections."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Sequence

from etcdtui.errors import Unreachable
from etcdtui.remote import command_wrapping as wrap
from etcdtui.remote.output_capture import MOMENT, OUTPUT_LIMIT, Capture, slow
from etcdtui.remote.runner import Completed
from etcdtui.remote.ssh.channel import Broken, Exec, NoSession, SshStream
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.connection import Limits, Link, connect
from etcdtui.remote.ssh.pool import Pool

RUN_WINDOW = 2 * 1024 * 1024
STREAM_WINDOW = 8 * 1024 * 1024
"""The window size per channel. 8 MiB is enough for a backup at 20 ms latency, and more costs sshd CPU."""


class SshRunner:
    """Runs commands on one host over SSH. It connects at the first call. All methods are thread-safe."""

    def __init__(self, target: SshTarget, *, limits: Limits | None = None, connections: int = 3) -> None:
        self.target = target
        self._limits = limits or Limits()
        self._pool = Pool(target.name, self._connect, connections)
        self._has_timeout: bool | None = None

    @property
    def host(self) -> str:
        return self.target.name

    def reconnect(self) -> None:
        """Forget earlier failures, so that the next call tries at once."""
        self._pool.reconnect_now()

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = OUTPUT_LIMIT
    ) -> Completed:
        """Run a command to completion. The host itself kills it after ``timeout``.

        A ``status`` of -1 means that a signal killed it. Also raises UnexpectedOutput if the output exceeds
        ``limit`` bytes.
        """
        deadline = time.monotonic() + timeout

        def command() -> str:
            return shlex.join(wrap.framed(wrap.bounded(argv, timeout, self._has_timeout is not False)))

        run, link = self._start(command, deadline, RUN_WINDOW)
        try:
            return _finish(run, tuple(argv), stdin, deadline, timeout, limit)
        finally:
            run.close()
            self._pool.release(link)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> SshStream:
        command = shlex.join(wrap.framed(argv))
        run, link = self._start(lambda: command, time.monotonic() + timeout, STREAM_WINDOW, alone=bulk)
        return SshStream(run, lambda: self._pool.release(link))

    def close(self) -> None:
        self._pool.close()

    def _start(
        self, command: Callable[[], str], deadline: float, window: int, *, alone: bool = False
    ) -> tuple[Exec, Link]:
        refusal: Exception | None = None
        # Only a command that certainly did not reach the host is retried.
        for _ in range(4):
            link = self._pool.acquire(deadline, alone=alone)
            try:
                return Exec.start(link, self.host, command(), deadline=deadline, window=window), link
            except NoSession as exc:
                self._pool.refused(link)
                refusal = exc
            except Broken as exc:
                self._pool.release(link)
                refusal = exc
            except BaseException:
                self._pool.release(link)
                raise
        raise Unreachable(
            f"{self.host} refuses further sessions: {refusal}.",
            "Its sshd allows too few (MaxSessions), or hung commands are using them up.",
        ) from refusal

    def _connect(self, phase: Callable[[str], None]) -> Link:
        link = connect(self.target, self._limits, phase)
        if self._has_timeout is None:
            phase(f"{self.host} did not run a first command")
            try:
                self._has_timeout = _probe(link, self.host, self._limits.channel)
            except BaseException:
                link.close()
                raise
        return link


def _probe(link: Link, name: str, timeout: float) -> bool:
    """Return whether ``TIMEOUT_PROBE_COMMAND`` succeeds on the host."""
    deadline = time.monotonic() + timeout
    try:
        run = Exec.start(link, name, shlex.join(wrap.PROBE), deadline=deadline, window=RUN_WINDOW)
    except (NoSession, Broken) as exc:
        raise Unreachable(
            f"{name} accepts the login but refuses to open a session: {exc}.", "Check MaxSessions there."
        ) from exc
    try:
        return _finish(run, wrap.PROBE, b"", deadline, timeout, OUTPUT_LIMIT).ok
    finally:
        run.close()


def _finish(
    run: Exec, argv: tuple[str, ...], stdin: bytes, deadline: float, timeout: float, limit: int
) -> Completed:
    """Send the input and read the output until the command exits."""
    capture = Capture(run.name, argv, limit)
    rest: memoryview | None = memoryview(stdin)
    late = slow(run.name, argv, timeout)
    with run.link.guard(max(0.0, deadline - time.monotonic()) + 2 * MOMENT):
        end = deadline
        while True:
            if rest is not None:
                rest = _feed(run, rest)
            now = time.monotonic()
            if now >= end:
                if end != deadline:  # the grace period is over, too
                    raise late
                end = now + MOMENT
            # Poll while there is input left to send, because no event signals new window space.
            if not run.wait(min(end, now + 0.01) if rest is not None else end):
                continue
            out, err = run.take()
            if out or err:
                capture.add(out, err)
            elif run.ended and not run.channel.recv_ready() and not run.channel.recv_stderr_ready():
                break
    status = run.status(max(end, time.monotonic() + MOMENT))
    # The host's own timeout may kill the command just before the deadline is checked here.
    if status is None or (status in (-1, *wrap.LIMITED) and time.monotonic() >= deadline):
        raise late
    return capture.completed(status)


def _feed(run: Exec, rest: memoryview) -> memoryview | None:
    """Send what fits of the input and return the rest, or None once there is nothing more to send."""
    try:
        rest = run.feed(rest)
    except OSError:
        return None  # a command may exit without reading its input
    if len(rest):
        return rest
    run.hang_up()
    return None
