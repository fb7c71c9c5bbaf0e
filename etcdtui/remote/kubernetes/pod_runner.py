"""Runner for commands in a container, through the Kubernetes API."""

from __future__ import annotations

import threading
import time
import weakref
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from etcdtui.errors import Dropped, EtcdTuiError, TimedOut, Unreachable
from etcdtui.remote import command_wrapping as wrap
from etcdtui.remote.kubernetes.exec import Container, Exec, start
from etcdtui.remote.kubernetes.shell import WORDS, Shell
from etcdtui.remote.output_capture import OUTPUT_LIMIT, Capture, slow
from etcdtui.remote.runner import Completed

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api import Api

# Arguments: BYTES COMMAND... Ends standard input after that many bytes, because a WebSocket cannot close it.
_FED = 'n=$1; shift; head -c "$n" | "$@"'
# Waits for _START_SIGNAL, prints a newline to confirm, then runs the command. A shell does the same by
# itself.
_GATED = ("sh", "-c", 'read -r go && echo && exec "$@"', "sh")
_GO = b"echo\n"

SHELLS = 3  # kept open for reuse
TRIED = 2.0  # seconds for an idle shell to answer
# Seconds for a command to start, whatever its own timeout, because the checks made before it go stale.
START = 8.0
LAST = 3.0


class PodRunner:
    """Runs commands in one container. All methods are thread-safe.

    ``api`` returns the API client, and ``prefix`` is put before every command.
    """

    def __init__(self, container: Container, api: Callable[[], Api], head: Sequence[str] = ()) -> None:
        self.container, self._api, self._head = container, api, tuple(head)
        self._lock = threading.Lock()
        self._running: weakref.WeakSet[Exec] = weakref.WeakSet()
        self._shells: list[Shell] = []
        self._closed = False

    @property
    def host(self) -> str:
        return self.container.host

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = OUTPUT_LIMIT
    ) -> Completed:
        """Run a command to completion. The container itself kills it after ``timeout``.

        Also raises UnexpectedOutput if the output exceeds ``limit`` bytes.
        """
        deadline = time.monotonic() + timeout
        # All images with etcd and all hosts have GNU timeout(1).
        command = wrap.bounded(argv, timeout, True)
        capture = Capture(self.host, tuple(argv), limit)
        if stdin:
            status = self._alone(command, stdin, capture, deadline)
        else:
            status = self._in_shell(command, capture, deadline)
        if status is None or (status in wrap.LIMITED and time.monotonic() >= deadline):
            raise slow(self.host, argv, timeout)
        return capture.completed(status)

    def stream(self, argv: Sequence[str], *, timeout: float) -> Exec:
        return self._start(argv, time.monotonic() + timeout)

    def reconnect(self) -> None:
        """Do nothing, because this runner does not back off after failed connections."""

    def close(self) -> None:
        with self._lock:
            self._closed = True
            running = list(self._running)
        for run in running:
            run.close()

    def _in_shell(self, command: Sequence[str], capture: Capture, deadline: float) -> int | None:
        """Run the command in an idle or new shell, and keep that shell for the next command."""
        shell = self._shell(deadline)
        try:
            status = shell.ask(command, capture, deadline)
        except BaseException:
            shell.close()
            raise
        with self._lock:
            keep = status is not None and not self._closed and len(self._shells) < SHELLS
            if keep:
                self._shells.append(shell)
        if not keep:
            shell.close()
        return status

    def _shell(self, deadline: float) -> Shell:
        while True:
            with self._lock:
                shell = self._shells.pop() if self._shells else None
            if shell is None:
                return Shell(self._start(WORDS, deadline))
            if shell.alive(min(deadline, time.monotonic() + TRIED)):
                return shell
            shell.close()

    def _alone(self, command: Sequence[str], stdin: bytes, capture: Capture, deadline: float) -> int | None:
        """Run a command that reads ``stdin`` in its own exec session."""
        run = self._start(("sh", "-c", _FED, "sh", str(len(stdin)), *command), deadline)
        try:
            # Write in a thread: the command may block until its output is read.
            left = deadline - time.monotonic()
            threading.Thread(target=_feed, args=(run, stdin, left), daemon=True).start()
            while (got := run.take(deadline)) is not None:
                if got == (b"", b""):
                    break
                capture.add(*got)
            return run.status()
        finally:
            run.close()

    def _start(self, argv: Sequence[str], deadline: float) -> Exec:
        """Start a command and wait until it runs, so that a slow start is not mistaken for silence."""
        deadline = min(deadline, time.monotonic() + START)
        words = argv if argv is WORDS else (*_GATED, *argv)
        run = self._connect((*self._head, *words), deadline)
        with self._lock:
            self._running.add(run)
            closed = self._closed
        try:
            if closed:
                raise self._gone()
            with suppress(Dropped):  # the next read reports the cause
                run.send(_GO, TRIED)
            run.await_start(deadline)
        except BaseException:
            run.close()
            raise
        return run

    def _connect(self, words: Sequence[str], deadline: float) -> Exec:
        """Open an exec session, with several short attempts first and a long one for an API that is just
        slow.

        While an etcd member is frozen, some API requests hang and the next one works. An abandoned attempt
        runs nothing.
        """
        api = self._api()
        pace = api.handshakes

        def attempt(until: float) -> Exec:
            began = time.monotonic()
            run = start(api, self.container, words, until)
            pace.record(time.monotonic() - began)
            return run

        brief = pace.brief
        tries = 0 if pace.outrun else int((deadline - time.monotonic() - max(LAST, brief)) / brief)
        for _ in range(tries):
            with suppress(TimedOut):
                return attempt(time.monotonic() + brief)
        try:
            return attempt(deadline)
        except TimedOut:
            # The API may be slow or hanging. The next command tries the other strategy: one long attempt, or
            # several short ones.
            pace.outrun = tries > 0
            raise

    def _gone(self) -> Unreachable:
        return Unreachable(f"Nothing was run on {self.host}: etcdtui has disconnected from that host.")


def _feed(run: Exec, data: bytes, timeout: float) -> None:
    # A command may exit without reading its input. Any other error also reaches the reader.
    with suppress(EtcdTuiError):
        run.send(data, timeout)
