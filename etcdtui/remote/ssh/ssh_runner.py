"""Runner for commands on a host over SSH, with shared persistent connections."""

import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.errors import AuthFailed, EtcdTuiError, HostNotReady, TimedOut, Unreachable
from etcdtui.model.sources.logins import PendingLogin
from etcdtui.remote import command_wrapping
from etcdtui.remote.output_capture import (
    EXIT_GRACE_SECONDS,
    MAX_OUTPUT_BYTES,
    OutputCapture,
    make_timeout_error,
)
from etcdtui.remote.runner import CommandResult, Stream
from etcdtui.remote.ssh.command_channel import SessionRefused, SshCommand, SshStream, StaleConnection
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.connection import ConnectTimeouts, NoCommonAlgorithm, SshConnection, open_connection
from etcdtui.remote.ssh.keywords import explain_ignored_keywords
from etcdtui.remote.ssh.login_shell import format_command
from etcdtui.remote.ssh.pool import ConnectionPool, LoginPause
from etcdtui.remote.ssh.shared_login import get_socket_path, suggest_shared_login
from etcdtui.remote.ssh.shared_runner import SharedRunner

MAX_START_ATTEMPTS = 8
SESSION_RELEASE_SECONDS = 0.05  # sshd still counts a session for a moment after it was closed
RUN_WINDOW_BYTES = 2 * 1024 * 1024
STREAM_WINDOW_BYTES = 8 * 1024 * 1024
"""The window size per channel. 8 MiB is enough for a backup at 20 ms latency, and more costs sshd CPU."""


class _UseSharedLogin(Exception):
    """Nothing was run, and ``runner`` has a connection."""

    def __init__(self, runner: SharedRunner) -> None:
        self.runner = runner


class SshRunner:
    """Runs commands on one host over SSH. It connects at the first call. All methods are thread-safe.

    Polls repeat nearly the same text, so with ``compresses_polls`` they get one compressed connection.
    """

    def __init__(
        self,
        target: SshTarget,
        *,
        timeouts: ConnectTimeouts | None = None,
        max_connections: int = 3,
        compresses_polls: bool = False,
        pause: LoginPause | None = None,
    ) -> None:
        self.target = target
        self._timeouts = timeouts or ConnectTimeouts()
        connect_timeout = sum(hop.connect_timeout for hop in (*target.jumps, target))
        self._pool = ConnectionPool(target.name, self._connect, max_connections, connect_timeout, pause)
        self._pinned: dict[str, SshRunner] = {}  # by fingerprint
        self._has_gnu_timeout: bool | None = None
        self._compresses_polls = compresses_polls and target.compression is None
        self._poll_connection: SshConnection | None = None
        self._poll_login_lock = threading.Lock()
        self._shared = SharedRunner(target.name, str(get_socket_path(target)))

    @property
    def host(self) -> str:
        return self.target.name

    @property
    def pending_login(self) -> PendingLogin | None:
        return self._pool.pending_login

    @property
    def login_allowance(self) -> float:
        return self._pool.login_allowance

    @property
    def ignored_keywords(self) -> tuple[str, ...]:
        hops = (*self.target.jumps, self.target)
        return tuple(dict.fromkeys(keyword for hop in hops for keyword in hop.ignored_keywords))

    def reconnect(self) -> None:
        """Forget earlier failures, so that the next call tries at once."""
        for runner in (self, *self._pinned.values()):
            runner._pool.reset_backoff()

    def pin_host_key(self, fingerprint: str) -> SshRunner:
        target = replace(self.target, pinned_key=fingerprint)
        runner = SshRunner(target, timeouts=self._timeouts, pause=self._pool.pause)
        return self._pinned.setdefault(fingerprint, runner)

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = MAX_OUTPUT_BYTES
    ) -> CommandResult:
        """Run a command to completion. The host itself kills it after ``timeout``.

        A ``status`` of -1 means that a signal killed it. Also raises UnexpectedOutput if the output exceeds
        ``limit`` bytes.
        """
        deadline = time.monotonic() + timeout

        # The command is built after connecting, because the first connection probes for GNU timeout.
        def build_command() -> str:
            has_timeout = self._has_gnu_timeout is not False
            limited_argv = command_wrapping.wrap_with_timeout(argv, timeout, has_timeout)
            return format_command(command_wrapping.wrap_with_markers(limited_argv))

        try:
            ssh_command, connection, deadline = self._start_command(build_command, deadline, RUN_WINDOW_BYTES)
        except _UseSharedLogin as shared:
            return shared.runner.run(argv, timeout=timeout, stdin=stdin, limit=limit)
        try:
            return _run_to_completion(ssh_command, tuple(argv), stdin, deadline, timeout, limit)
        finally:
            ssh_command.close()
            self._pool.release(connection)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        command = format_command(command_wrapping.wrap_with_markers(argv))
        try:
            ssh_command, connection, _ = self._start_command(
                lambda: command, time.monotonic() + timeout, STREAM_WINDOW_BYTES, exclusive=bulk
            )
        except _UseSharedLogin as shared:
            return shared.runner.stream(argv, timeout=timeout)
        return SshStream(ssh_command, lambda: self._pool.release(connection))

    def close(self) -> None:
        for runner in (self, *self._pinned.values()):
            runner._pool.close()
            runner._shared.close()

    def _start_command(
        self, build_command: Callable[[], str], deadline: float, window: int, *, exclusive: bool = False
    ) -> tuple[SshCommand, SshConnection, float]:
        """Start a command on a pooled connection, which the caller must release.

        Return both, and the deadline, which a slow login postpones.
        """
        refusal: Exception | None = None
        # Only a command that certainly did not reach the host is retried.
        for _ in range(MAX_START_ATTEMPTS):
            started, allowance = time.monotonic(), self.login_allowance
            connection = self._acquire(deadline, exclusive=exclusive)
            deadline += min(allowance, time.monotonic() - started)
            try:
                ssh_command = _start_with_retry(connection, self.host, build_command(), deadline, window)
                return ssh_command, connection, deadline
            except SessionRefused as exc:
                self._pool.release_after_refusal(connection)
                refusal = exc
            except StaleConnection as exc:
                self._pool.release(connection)
                refusal = exc
            except BaseException:
                self._pool.release(connection)
                raise
        raise Unreachable(
            f"{self.host} refuses further sessions: {refusal}.",
            "Its sshd allows too few (MaxSessions), or hung commands are using them up.",
        ) from refusal

    def _acquire(self, deadline: float, *, exclusive: bool) -> SshConnection:
        """Return one of etcdtui's own connections. Raises _UseSharedLogin if one of ssh must serve instead.

        ssh_config's ControlPath is never used: it may lead to another cluster's host of the same name.
        """
        if self._shared.is_open():
            raise _UseSharedLogin(self._shared)
        try:
            return self._pool.acquire(deadline, exclusive=exclusive)
        except EtcdTuiError as error:
            step = suggest_shared_login(self.target) if self._may_ssh_succeed(error) else ""
            if step not in error.hint:  # the pool repeats errors
                error.hint = Advice(error.hint, step)
            raise

    def _may_ssh_succeed(self, error: EtcdTuiError) -> bool:
        if isinstance(error, AuthFailed | NoCommonAlgorithm):
            return not isinstance(error, HostNotReady)
        has_worked = self._has_gnu_timeout is not None
        if not isinstance(error, Unreachable) or (has_worked and isinstance(error, TimedOut)):
            return False
        # A ProxyCommand may want to ask its user something.
        has_proxy_command = any(hop.proxy_command for hop in (*self.target.jumps, self.target))
        return has_proxy_command or bool(explain_ignored_keywords(self.ignored_keywords, error))

    def _log_in(self, on_phase: Callable[[str], None]) -> SshConnection:
        is_missing = self._compresses_polls and not (self._poll_connection and self._poll_connection.is_alive)
        if not (is_missing and self._poll_login_lock.acquire(blocking=False)):
            return open_connection(self.target, self._timeouts, on_phase)
        try:
            connection = open_connection(replace(self.target, compression=True), self._timeouts, on_phase)
            connection.is_for_polls, self._poll_connection = True, connection
            return connection
        finally:
            self._poll_login_lock.release()

    def _connect(self, on_phase: Callable[[str], None]) -> SshConnection:
        connection = self._log_in(on_phase)
        if self._has_gnu_timeout is None:
            on_phase("a first command")
            try:
                self._has_gnu_timeout = _probe_gnu_timeout(
                    connection, self.host, connection.transport.channel_timeout
                )
            except BaseException:
                connection.close()
                raise
        return connection


def _start_with_retry(
    connection: SshConnection, name: str, command: str, deadline: float, window: int
) -> SshCommand:
    """Start a command. A refused session is requested once more, which costs less than another login."""
    try:
        return SshCommand.start(connection, name, command, deadline=deadline, window=window)
    except SessionRefused:
        time.sleep(SESSION_RELEASE_SECONDS)
        return SshCommand.start(connection, name, command, deadline=deadline, window=window)


def _probe_gnu_timeout(connection: SshConnection, name: str, timeout: float) -> bool:
    """Return whether ``TIMEOUT_PROBE_COMMAND`` succeeds on the host."""
    deadline = time.monotonic() + timeout
    try:
        ssh_command = SshCommand.start(
            connection,
            name,
            format_command(command_wrapping.TIMEOUT_PROBE_COMMAND),
            deadline=deadline,
            window=RUN_WINDOW_BYTES,
        )
    except (SessionRefused, StaleConnection) as exc:
        raise Unreachable(
            f"{name} accepts the login but refuses to open a session: {exc}.", "Check MaxSessions there."
        ) from exc
    try:
        return _run_to_completion(
            ssh_command, command_wrapping.TIMEOUT_PROBE_COMMAND, b"", deadline, timeout, MAX_OUTPUT_BYTES
        ).ok
    finally:
        ssh_command.close()


def _run_to_completion(
    ssh_command: SshCommand, argv: tuple[str, ...], stdin: bytes, deadline: float, timeout: float, limit: int
) -> CommandResult:
    """Send the input and read the output until the command exits."""
    capture = OutputCapture(ssh_command.name, argv, limit)
    unsent: memoryview | None = memoryview(stdin)
    timeout_error = make_timeout_error(ssh_command.name, argv, timeout)
    watchdog_seconds = max(0.0, deadline - time.monotonic()) + 2 * EXIT_GRACE_SECONDS
    with ssh_command.link.close_on_timeout(watchdog_seconds):
        wait_until = deadline
        while True:
            if unsent is not None:
                unsent = _write_stdin(ssh_command, unsent)
            now = time.monotonic()
            if now >= wait_until:
                if wait_until != deadline:  # the grace period is over, too
                    raise timeout_error
                wait_until = now + EXIT_GRACE_SECONDS
            # Poll while there is input left to send, because no event signals new window space.
            wake_at = wait_until if unsent is None else min(wait_until, now + 0.01)
            if not ssh_command.wait_for_output(wake_at):
                continue
            out, err = ssh_command.read_output()
            if out or err:
                capture.add(out, err)
            elif (
                ssh_command.is_output_closed
                and not ssh_command.channel.recv_ready()
                and not ssh_command.channel.recv_stderr_ready()
            ):
                break
    status = ssh_command.wait_for_exit(max(wait_until, time.monotonic() + EXIT_GRACE_SECONDS))
    # The host's own timeout may kill the command just before the deadline is checked here.
    was_killed = status in (-1, *command_wrapping.TIMEOUT_EXIT_CODES)  # -1 means by a signal
    if status is None or (was_killed and time.monotonic() >= deadline):
        raise timeout_error
    return capture.make_result(status)


def _write_stdin(ssh_command: SshCommand, unsent: memoryview) -> memoryview | None:
    """Send what fits of the input and return the rest, or None once there is nothing more to send."""
    try:
        unsent = ssh_command.write_input(unsent)
    except OSError:
        return None  # a command may exit without reading its input
    if len(unsent):
        return unsent
    ssh_command.close_input()
    return None
