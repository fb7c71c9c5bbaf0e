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
# Runs the command once _GO arrives, and says so; a shell does the same by itself.
_GATED = ("sh", "-c", 'read -r go && echo && exec "$@"', "sh")
_GO = b"echo\n"

SHELLS = 3  # idle shells kept open for reuse
TRIED = 2.0  # seconds for an idle shell to answer
START = 8.0  # most seconds until a command runs, however long it may take: the checks before it age meanwhile
LAST = 3.0  # least seconds for the last attempt to connect


class PodRunner:
    """One container. ``api`` gives the API client; ``head`` is put before every command.

    All methods may be called from any thread.
    """

    def __init__(self, container: Container, api: Callable[[], Api], head: Sequence[str] = ()) -> None:
        self.container, self._api, self._head = container, api, tuple(head)
        self._lock = threading.Lock()
        self._running: weakref.WeakSet[Exec] = weakref.WeakSet()
        self._shells: list[Shell] = []  # idle ones
        self._closed = False

    @property
    def host(self) -> str:
        return self.container.host

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = OUTPUT_LIMIT
    ) -> Completed:
        """Run a command to its end; the container itself ends it after ``timeout``.

        Raises also UnexpectedOutput beyond ``limit`` bytes of output.
        """
        deadline = time.monotonic() + timeout
        # All images with etcd and all hosts have GNU timeout(1).
        command = wrap.bounded(argv, timeout, True)
        capture = Capture(self.host, tuple(argv), limit)
        status = self._alone(command, stdin, capture, deadline) if stdin else None
        if not stdin:
            status = self._in_shell(command, capture, deadline)
        if status is None or (status in wrap.LIMITED and time.monotonic() >= deadline):
            raise slow(self.host, argv, timeout)
        return capture.completed(status)

    def stream(self, argv: Sequence[str], *, timeout: float) -> Exec:
        return self._start(argv, time.monotonic() + timeout)

    def reconnect(self) -> None:
        """Nothing to reset: failed connections cause no pause here."""

    def close(self) -> None:
        with self._lock:
            self._closed = True
            running = list(self._running)
        for run in running:
            run.close()

    def _in_shell(self, command: Sequence[str], capture: Capture, deadline: float) -> int | None:
        """Run in an idle shell or a new one, which is kept for the next command."""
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
        """Run a command that reads ``stdin``, in an exec of its own."""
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
        """Returns once the command runs, so that its start is never taken for its silence."""
        deadline = min(deadline, time.monotonic() + START)
        words = argv if argv is WORDS else (*_GATED, *argv)
        run = self._connect((*self._head, *words), deadline)
        with self._lock:
            self._running.add(run)
            closed = self._closed
        try:
            if closed:
                raise self._gone()
            with suppress(Dropped):  # reading tells why
                run.send(_GO, TRIED)
            run.await_start(deadline)
        except BaseException:
            run.close()
            raise
        return run

    def _connect(self, words: Sequence[str], deadline: float) -> Exec:
        """While a member of etcd is frozen, some requests to the API hang and the next one works. One that is
        given up runs nothing. The last attempt is for an API that is only slow."""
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
            # Slow or hanging? The next command tries the other way: all its time at once, or in parts.
            pace.outrun = tries > 0
            raise

    def _gone(self) -> Unreachable:
        return Unreachable(f"Nothing was asked of {self.host}: etcdtui let go of that host.")


def _feed(run: Exec, data: bytes, timeout: float) -> None:
    # a command may end without reading its input; other errors reach the reader, too
    with suppress(EtcdTuiError):
        run.send(data, timeout)
