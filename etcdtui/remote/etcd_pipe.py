"""An HTTP client over one persistent TLS connection to etcd, which a command on the host holds open.

That command is ``openssl s_client`` (see ``commands.make_openssl_pipe_command``), so the private key stays on
the host. Requests are pipelined and answered in order, so a batch takes one round trip. This module starts no
threads.
"""

from __future__ import annotations

import contextlib
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from etcdtui.errors import (
    CommandFailed,
    Dropped,
    EtcdTuiError,
    TimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.etcd.http1 import NoGateway, Request, Response, ResponseParser, encode
from etcdtui.etcd.stderr_causes import choose_error, explain, last_words
from etcdtui.model.problems import Fault, Problem
from etcdtui.remote.command_wrapping import ending_with_stdin
from etcdtui.remote.runner import Runner, Stream

START = 10.0  # seconds for the command to start
LONGEST = 10  # a response that keeps arriving may take this many timeouts
LAST_WORDS = 1.5  # seconds to wait for the end of standard error, which comes with the exit status


@dataclass(frozen=True, slots=True)
class PipeResponse:
    """The response to request number ``index`` of the last batch, ``seconds`` after the batch was sent."""

    index: int
    response: Response
    seconds: float


class GatewayPipe:
    """One connection. ``endpoint`` names the other end in messages and in the Host header."""

    def __init__(
        self,
        runner: Runner,
        argv: Sequence[str],
        endpoint: str,
        *,
        start: float = START,
        bulk: bool = False,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Start the command, which connects in the background. Raises the errors of ``Runner.stream``."""
        self.endpoint = endpoint
        self._argv = tuple(argv)
        self._host = runner.host
        self._clock = clock
        self._parser = ResponseParser()
        self._waiting: deque[int] = deque()
        self._ready: deque[PipeResponse] = deque()
        self._sent = 0.0
        self._closed = False
        self._lost = False  # closed while responses were outstanding
        self._why: EtcdTuiError | None = None
        # During its handshake openssl does not notice the end of its input, but the wrapper does.
        self._stream: Stream = runner.stream(ending_with_stdin(self._argv), timeout=start, bulk=bulk)

    @property
    def warm(self) -> bool:
        """Whether etcd has responded before, so that later response times include no TLS handshake."""
        return self._parser.answered > 0

    @property
    def outstanding(self) -> int:
        """The number of responses that have not been delivered yet, or 0 once the pipe is closed."""
        return 0 if self._closed else len(self._waiting) + len(self._ready)

    @property
    def usable(self) -> bool:
        """Whether more requests can be sent on this connection."""
        return not self._closed and not self.outstanding and not self._parser.closing

    def ask(self, requests: Sequence[Request], patience: float) -> Iterator[PipeResponse]:
        """Send all requests at once, then yield each response as it arrives.

        Raises TimedOut when nothing arrives for ``timeout`` seconds. The pipe then stays open, and
        ``receive_responses`` continues to wait. Any other error closes the pipe: ConnectionRefused,
        Unreachable, TlsFailed, SudoRefused, NoGateway, CommandFailed or UnexpectedOutput.
        """
        if self.outstanding:
            raise ValueError("responses to the last requests are still outstanding: use receive_responses()")
        self._check_open()
        data = encode(requests, self.endpoint.partition("://")[2] or self.endpoint)
        try:
            self._stream.send(data, patience)
        except TimedOut as exc:
            self._why = exc
            self.close()  # it is unknown how much was sent
            raise
        except Unreachable as exc:
            raise self._ended(exc) from exc
        self._sent = self._clock()
        self._waiting.extend(range(len(requests)))
        return self.more(patience)

    def more(self, patience: float) -> Iterator[PipeResponse]:
        """Yield the outstanding responses as they arrive. Raises the errors of ``send_requests``."""
        while self.outstanding:
            if not self._ready:
                self._receive(patience)
            try:
                answer = self._ready.popleft()
            except IndexError:  # closed by another thread
                break
            yield answer
        if self._lost:
            raise self._gone()

    def download(self, request: Request, patience: float) -> Iterator[Response]:
        """Yield one response of any length in parts as it arrives. An error response comes in one piece.

        Raises the errors of ``send_requests``.
        """
        answers = self.ask([request], patience)
        while not self._ready:
            self._read(patience)
            yield self._parser.take_part()
        yield from (answer.response for answer in answers)

    def close(self) -> None:
        """Stop the command on the host and drop outstanding responses.

        It is safe to call this twice, and from another thread.
        """
        self._lost = self._lost or self.outstanding > 0
        self._closed = True
        self._waiting.clear()
        self._ready.clear()
        self._stream.close()

    def _receive(self, patience: float) -> None:
        """Wait until at least one response is complete."""
        longest = self._clock() + max(patience, 1.0) * LONGEST
        while not self._ready:
            self._read(patience)
            if not self._ready and self._clock() > longest:
                self._why = TimedOut(f"{self._label} is sending a response that never ends.")
                self.close()
                raise self._why

    def _read(self, patience: float) -> None:
        """Read the next bytes from the stream and parse them."""
        self._check_open()
        try:
            data = self._stream.receive(patience)
        except TimedOut as exc:
            raise self._silent(patience) from exc
        except EtcdTuiError as exc:
            if self._closed:
                raise self._gone() from exc
            self._why = exc
            self.close()
            raise
        if self._closed:
            raise self._gone()
        arrived = self._clock()
        try:
            responses = self._parser.feed(data) if data else self._parser.end()
        except UnexpectedOutput as exc:
            if data:
                raise self._failed(exc) from exc
            # The stream ended in the middle of a response, which standard error may explain.
            raise self._ended(exc) from exc
        self._take(responses, arrived)
        if not self._ready and not data:
            raise self._ended()

    def _take(self, responses: Sequence[Response], arrived: float) -> None:
        for response in responses:
            try:
                # In this order, so that ``close`` in another thread always finds it outstanding.
                self._ready.append(PipeResponse(self._waiting[0], response, arrived - self._sent))
                self._waiting.popleft()
            except IndexError:
                if self._closed:
                    raise self._gone() from None
                raise self._failed(UnexpectedOutput("It sent more responses than were requested.")) from None
            self._why = None

    @property
    def _label(self) -> str:
        return f"{self.endpoint} (via {self._host})"

    def _check_open(self) -> None:
        if self._closed:
            raise self._gone()

    def _gone(self) -> EtcdTuiError:
        """Return the error for a closed pipe, preferring the earlier error that led to closing it."""
        if self._why is not None:
            return self._why.with_traceback(None)
        return Dropped(f"{self._label} had not answered yet when etcdtui closed the connection.")

    def _silent(self, patience: float) -> TimedOut:
        # openssl prints the certificate chain to standard error after the handshake. Before that, a frozen
        # process (whose kernel accepts the connection) looks the same as lost packets.
        shaken = self.warm or b"depth=" in self._stream.stderr()
        told = " after the TLS handshake" if shaken else ", not even to the TLS handshake"
        self._why = TimedOut(f"{self._label} gave no answer for {patience:g} s{told}.")
        return self._why

    def _failed(self, error: EtcdTuiError) -> EtcdTuiError:
        self._why = type(error)(f"{self._label}: {error.message}", error.hint)
        self.close()
        return self._why

    def _ended(self, error: EtcdTuiError | None = None) -> EtcdTuiError:
        """Close the pipe after the command has exited, and return the cause found in its standard error."""
        cause = self._cause(error)
        if self._closed:  # perhaps closed by another thread meanwhile
            return self._gone()
        self._why = cause
        self.close()
        return self._why

    def _cause(self, error: EtcdTuiError | None) -> EtcdTuiError:
        stream = self._stream
        until = self._clock() + LAST_WORDS
        # Standard error arrives with the output: a command that ended early has already printed its reason.
        with contextlib.suppress(EtcdTuiError):
            while (left := until - self._clock()) > 0 and stream.receive(left):
                pass
        while stream.status() is None and not self._closed and self._clock() < until:
            time.sleep(0.02)
        stderr, status = stream.stderr().decode("utf-8", "replace"), stream.status()
        problem = explain(stderr)
        if problem is not None:
            return self._error(problem, stderr, status)
        if status in (126, 127):
            return CommandFailed(
                f"openssl could not be run on {self._host}: {last_words(stderr) or 'not found'}.",
                argv=self._argv,
                status=status,
                said=stderr[-2000:],
            )
        if not self.warm and error is None and "depth=" in stderr:
            return NoGateway(
                f"{self._label} accepts the connection but closes it at the first HTTP request.",
                "etcd may serve HTTP on another port, or its gateway may be disabled.",
            )
        words = last_words(stderr)
        why = f": {words}" if words else ""
        return Dropped(f"{self._label} closed the connection{why}.")

    def _error(self, problem: Problem, stderr: str, status: int | None) -> EtcdTuiError:
        where = f"On {self._host}" if problem.fault in (Fault.LOGIN, Fault.NO_TOOLS) else f"{self._label}:"
        message = f"{where} {problem.message}."
        if problem.fault is Fault.NO_TOOLS:
            code = -1 if status is None else status
            return CommandFailed(message, problem.hint, argv=self._argv, status=code, said=stderr[-2000:])
        return choose_error(problem)(message, problem.hint)
