"""An HTTP client over one persistent TLS connection to etcd, which a command on the host holds open.

That command is ``openssl s_client`` (see ``commands.make_openssl_pipe_command``), so the private key stays on
the host. Requests are pipelined and answered in order, so a batch takes one round trip. This module starts no
threads.
"""

import contextlib
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from etcdtui.errors import (
    ClientCertificateRejected,
    CommandFailed,
    ConnectionDropped,
    EtcdTuiError,
    TimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.etcd.http1 import HttpRequest, HttpResponse, NoGateway, ResponseParser, encode_requests
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.remote.command_wrapping import wrap_to_exit_on_eof
from etcdtui.remote.runner import Runner, Stream

START_TIMEOUT = 10.0  # seconds for the command to start
SLOW_RESPONSE_FACTOR = 10  # a response that keeps arriving may take this many timeouts
STDERR_TIMEOUT = 1.5  # seconds to wait for the end of standard error, which comes with the exit status


@dataclass(frozen=True, slots=True)
class PipeResponse:
    """The response to request number ``index`` of the last batch, ``seconds`` after the batch was sent."""

    index: int
    response: HttpResponse
    seconds: float


class GatewayPipe:
    """One connection. ``endpoint`` names the other end in messages and in the Host header."""

    def __init__(
        self,
        runner: Runner,
        argv: Sequence[str],
        endpoint: str,
        *,
        start_timeout: float = START_TIMEOUT,
        bulk: bool = False,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Start the command, which connects in the background. Raises the errors of ``Runner.stream``."""
        self.endpoint = endpoint
        self._argv = tuple(argv)
        self._host = runner.host
        self._clock = clock
        self._parser = ResponseParser()
        self._waiting: deque[int] = deque()  # indexes of the requests that have no response yet
        self._ready: deque[PipeResponse] = deque()  # received, but not yet delivered
        self._sent_at = 0.0
        self._closed = False
        self._lost = False  # closed while responses were outstanding
        self._last_error: EtcdTuiError | None = None
        # During its handshake openssl does not notice the end of its input, but the wrapper does.
        self._stream: Stream = runner.stream(
            wrap_to_exit_on_eof(self._argv), timeout=start_timeout, bulk=bulk
        )

    @property
    def is_warm(self) -> bool:
        """Whether etcd has responded before, so that later response times include no TLS handshake."""
        return self._parser.response_count > 0

    @property
    def pending_count(self) -> int:
        """The number of responses that have not been delivered yet, or 0 once the pipe is closed."""
        return 0 if self._closed else len(self._waiting) + len(self._ready)

    @property
    def is_usable(self) -> bool:
        """Whether more requests can be sent on this connection."""
        return not self._closed and not self.pending_count and not self._parser.closing

    def send_requests(self, requests: Sequence[HttpRequest], timeout: float) -> Iterator[PipeResponse]:
        """Send all requests at once, then yield each response as it arrives.

        Raises TimedOut when nothing arrives for ``timeout`` seconds. The pipe then stays open, and
        ``receive_responses`` continues to wait. Any other error closes the pipe: ConnectionRefused,
        Unreachable, TlsFailed, SudoRefused, NoGateway, CommandFailed or UnexpectedOutput.
        """
        if self.pending_count:
            raise ValueError("responses to the last requests are still outstanding: use receive_responses()")
        self._check_open()
        host_header = self.endpoint.partition("://")[2] or self.endpoint  # without the scheme
        data = encode_requests(requests, host_header)
        try:
            self._stream.send(data, timeout)
        except TimedOut as exc:
            self._last_error = exc
            self.close()  # it is unknown how much was sent
            raise
        except Unreachable as exc:
            raise self._close_after_exit(exc) from exc
        self._sent_at = self._clock()
        self._waiting.extend(range(len(requests)))
        return self.receive_responses(timeout)

    def receive_responses(self, timeout: float) -> Iterator[PipeResponse]:
        """Yield the outstanding responses as they arrive. Raises the errors of ``send_requests``."""
        while self.pending_count:
            if not self._ready:
                self._wait_for_response(timeout)
            try:
                response = self._ready.popleft()
            except IndexError:  # closed by another thread
                break
            yield response
        if self._lost:
            raise self._make_closed_error()

    def stream_response(self, request: HttpRequest, timeout: float) -> Iterator[HttpResponse]:
        """Yield one response of any length in parts as it arrives. An error response comes in one piece.

        Raises the errors of ``send_requests``.
        """
        pipe_responses = self.send_requests([request], timeout)
        while not self._ready:
            self._read_and_parse(timeout)
            yield self._parser.take_partial_body()
        yield from (pipe_response.response for pipe_response in pipe_responses)

    def close(self) -> None:
        """Stop the command on the host and drop outstanding responses.

        It is safe to call this twice, and from another thread.
        """
        self._lost = self._lost or self.pending_count > 0
        self._closed = True
        self._waiting.clear()
        self._ready.clear()
        self._stream.close()

    def _wait_for_response(self, timeout: float) -> None:
        """Wait until at least one response is complete."""
        deadline = self._clock() + max(timeout, 1.0) * SLOW_RESPONSE_FACTOR
        while not self._ready:
            self._read_and_parse(timeout)
            if not self._ready and self._clock() > deadline:
                self._last_error = TimedOut(f"{self._label} is sending a response that never ends.")
                self.close()
                raise self._last_error

    def _read_and_parse(self, timeout: float) -> None:
        """Read the next bytes and queue the responses that they complete.

        Any error other than a timeout closes the pipe.
        """
        self._check_open()
        try:
            data = self._stream.receive(timeout)
        except TimedOut as exc:
            raise self._record_timeout(timeout) from exc
        except EtcdTuiError as exc:
            if self._closed:
                raise self._make_closed_error() from exc
            self._last_error = exc
            self.close()
            raise
        if self._closed:
            raise self._make_closed_error()
        arrived_at = self._clock()
        try:
            responses = self._parser.feed(data) if data else self._parser.feed_eof()
        except UnexpectedOutput as exc:
            if data:
                raise self._close_with_error(exc) from exc
            # The stream ended in the middle of a response, which standard error may explain.
            raise self._close_after_exit(exc) from exc
        self._queue_responses(responses, arrived_at)
        if not self._ready and not data:
            raise self._close_after_exit()

    def _queue_responses(self, responses: Sequence[HttpResponse], arrived_at: float) -> None:
        """Match each response to the oldest unanswered request, and queue it for delivery."""
        for response in responses:
            try:
                # Append before removing, so that ``close`` in another thread always sees the request as
                # pending.
                self._ready.append(PipeResponse(self._waiting[0], response, arrived_at - self._sent_at))
                self._waiting.popleft()
            except IndexError:
                if self._closed:
                    raise self._make_closed_error() from None
                raise self._close_with_error(
                    UnexpectedOutput("It sent more responses than were requested.")
                ) from None
            self._last_error = None

    @property
    def _label(self) -> str:
        return f"{self.endpoint} (via {self._host})"

    def _check_open(self) -> None:
        if self._closed:
            raise self._make_closed_error()

    def _make_closed_error(self) -> EtcdTuiError:
        """Return the error for a closed pipe, preferring the earlier error that led to closing it."""
        if self._last_error is not None:
            return self._last_error.with_traceback(None)
        return ConnectionDropped(f"{self._label} had not answered yet when etcdtui closed the connection.")

    def _record_timeout(self, timeout: float) -> TimedOut:
        # openssl prints the certificate chain to standard error after the handshake. Before that, a frozen
        # process (whose kernel accepts the connection) looks the same as lost packets.
        handshake_done = self.is_warm or b"depth=" in self._stream.stderr()
        stage = " after the TLS handshake" if handshake_done else ", not even to the TLS handshake"
        self._last_error = TimedOut(f"{self._label} gave no answer for {timeout:g} s{stage}.")
        return self._last_error

    def _close_with_error(self, error: EtcdTuiError) -> EtcdTuiError:
        self._last_error = type(error)(f"{self._label}: {error.message}", error.hint)
        self.close()
        return self._last_error

    def _close_after_exit(self, error: EtcdTuiError | None = None) -> EtcdTuiError:
        """Close the pipe after the command has exited, and return the cause found in its standard error."""
        cause = self._diagnose_exit(error)
        if self._closed:  # perhaps closed by another thread meanwhile
            return self._make_closed_error()
        self._last_error = cause
        self.close()
        return self._last_error

    def _diagnose_exit(self, error: EtcdTuiError | None) -> EtcdTuiError:
        """Wait briefly for the command's exit code and standard error, and return the error they show."""
        from etcdtui.etcd.stderr_causes import find_cause, find_last_error_line

        stream = self._stream
        deadline = self._clock() + STDERR_TIMEOUT
        # Standard error arrives with the output: a command that ended early has already printed its reason.
        with contextlib.suppress(EtcdTuiError):
            while (remaining := deadline - self._clock()) > 0 and stream.receive(remaining):
                pass
        while stream.status() is None and not self._closed and self._clock() < deadline:
            time.sleep(0.02)
        stderr, status = stream.stderr().decode("utf-8", "replace"), stream.status()
        problem = find_cause(stderr)
        if problem is not None:
            return self._make_problem_error(problem, stderr, status)
        if status in (126, 127):  # the shell's codes for "not executable" and "not found"
            return CommandFailed(
                f"openssl could not be run on {self._host}: {find_last_error_line(stderr) or 'not found'}.",
                argv=self._argv,
                status=status,
                stderr=stderr[-2000:],
            )
        # openssl prints "depth=" during the TLS handshake, so the connection itself worked.
        if not self.is_warm and error is None and "depth=" in stderr:
            return NoGateway(
                f"{self._label} accepts the connection but closes it at the first HTTP request.",
                "etcd may serve HTTP on another port, or its gateway may be disabled.",
            )
        last_line = find_last_error_line(stderr)
        detail = f": {last_line}" if last_line else ""
        return ConnectionDropped(f"{self._label} closed the connection{detail}.")

    def _make_problem_error(self, problem: SourceFailure, stderr: str, status: int | None) -> EtcdTuiError:
        from etcdtui.etcd.stderr_causes import choose_error_class, is_client_certificate_rejected

        is_host_problem = problem.fault in (Fault.LOGIN, Fault.NO_TOOLS)
        prefix = f"On {self._host}" if is_host_problem else f"{self._label}:"
        message = f"{prefix} {problem.message}."
        if problem.fault is Fault.NO_TOOLS:
            code = -1 if status is None else status
            return CommandFailed(message, problem.hint, argv=self._argv, status=code, stderr=stderr[-2000:])
        if is_client_certificate_rejected(stderr):
            return ClientCertificateRejected(message, problem.hint)
        return choose_error_class(problem)(message, problem.hint)
