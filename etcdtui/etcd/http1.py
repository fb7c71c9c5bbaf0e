"""An HTTP/1.1 encoder and parser for pipelined requests on one connection. It opens no sockets."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import lru_cache

import h11

from etcdtui.errors import UnexpectedOutput
from etcdtui.text import sanitize

MAX_HEADER_BYTES = 64 * 1024
MAX_BODY_BYTES = 32 * 1024 * 1024
_EXCERPT_BYTES = 40
_PLACEHOLDER_REQUEST = h11.Request(method="GET", target="/", headers=[("Host", "etcd")])


class NoGateway(UnexpectedOutput):
    """The port does not speak HTTP/1.1, or does not serve etcd's JSON gateway."""


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """An HTTP request. ``body`` is None if it has no body."""

    method: str
    path: str
    body: bytes | None = None
    closes_connection: bool = False
    accepts_gzip: bool = False


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete HTTP response. Header names are in lower case."""

    status: int
    headers: tuple[tuple[str, str], ...] = ()
    body: bytes = b""


def encode_requests(requests: Iterable[HttpRequest], host: str) -> bytes:
    """Encode all requests for one connection, one after the other."""
    return b"".join(_encode_request(request, host) for request in requests)


@lru_cache(maxsize=64)  # each poll sends the same requests
def _encode_request(request: HttpRequest, host: str) -> bytes:
    # No Accept header: etcd's gateway would log a warning for each request that has one.
    head = [f"{request.method} {request.path} HTTP/1.1", f"Host: {host}"]
    if request.closes_connection:
        head.append("Connection: close")
    if request.accepts_gzip:
        head.append("Accept-Encoding: gzip")
    if request.body is not None:
        head += ["Content-Type: application/json", f"Content-Length: {len(request.body)}"]
    if any("\r" in line or "\n" in line for line in head):
        raise ValueError("a request line or header must not contain a line break")
    return "\r\n".join([*head, "", ""]).encode("ascii") + (request.body or b"")


class ResponseParser:
    """An incremental parser for HTTP responses that arrive in arbitrary pieces.

    Invalid data sets ``failure``. Responses completed before that point are still returned, and any further
    data raises the failure.
    """

    def __init__(self) -> None:
        self.failure: UnexpectedOutput | None = None
        self.closing = False  # the server announced that it closes the connection after this response
        self.response_count = 0
        self._start_response(b"")

    @property
    def is_idle(self) -> bool:
        """Whether no partial response is buffered."""
        return self._head is None and not self._connection.trailing_data[0]

    def feed(self, data: bytes) -> list[HttpResponse]:
        """Return the responses that ``data`` completes. Raises UnexpectedOutput after invalid data."""
        return self._parse(data or None)

    def feed_eof(self) -> list[HttpResponse]:
        """Handle the end of the connection: complete a response without a length, or raise if truncated."""
        return self._parse(None if self.is_idle else b"")

    def take_partial_body(self) -> HttpResponse:
        """Remove and return the body received so far, so that a long response need not fit in memory.

        The body of an error response stays buffered, and an empty part is returned instead.
        """
        if self._head is None or self._head.status != 200:
            return HttpResponse(200)
        part = replace(self._head, body=bytes(self._body))
        self._body.clear()
        return part

    def _start_response(self, data: bytes) -> None:
        # h11 does not pipeline as a client, so each response gets a connection and a request of its own.
        self._connection = h11.Connection(h11.CLIENT, max_incomplete_event_size=MAX_HEADER_BYTES)
        self._connection.send(_PLACEHOLDER_REQUEST)
        if data:
            self._connection.receive_data(data)
        self._start = data[:_EXCERPT_BYTES]
        self._head: HttpResponse | None = None
        self._body = bytearray()

    def _parse(self, data: bytes | None) -> list[HttpResponse]:
        """Like h11, take empty ``data`` for the end of the connection."""
        if self.failure is not None:
            raise self.failure
        if data is None:
            return []
        self._connection.receive_data(data)
        self._start += data[: _EXCERPT_BYTES - len(self._start)]
        responses: list[HttpResponse] = []
        try:
            while (response := self._read_response()) is not None:
                responses.append(response)
        except h11.RemoteProtocolError as exc:
            problem = f"A response is not valid HTTP: {sanitize(str(exc), 120)}."
            self.failure = UnexpectedOutput(
                problem if data else "The connection closed in the middle of a response."
            )
        except UnexpectedOutput as exc:
            self.failure = exc
        if self.failure is not None and not responses:
            raise self.failure
        return responses

    def _read_response(self) -> HttpResponse | None:
        """Return the next response, or None if more data is needed. Interim responses are skipped."""
        # h11 would wait for the end of a header, which a port that speaks another protocol never sends.
        if not b"HTTP/1.".startswith(self._start[:7]):
            raise self._make_not_http_error()
        while (event := self._connection.next_event()) is not h11.NEED_DATA:
            if isinstance(event, h11.Response):
                headers = tuple((name.decode(), value.decode("latin-1")) for name, value in event.headers)
                self._head = HttpResponse(event.status_code, headers)
            elif isinstance(event, h11.Data):
                self._body += event.data
                if len(self._body) > MAX_BODY_BYTES:
                    raise UnexpectedOutput(f"A response is longer than {MAX_BODY_BYTES // 1024 // 1024} MiB.")
            elif isinstance(event, h11.EndOfMessage) and self._head is not None:
                response = replace(self._head, body=bytes(self._body))
                remaining_data, is_closed = self._connection.trailing_data
                self.closing |= is_closed or self._connection.their_state is h11.MUST_CLOSE
                self.response_count += 1
                self._start_response(remaining_data)
                return response
        return None

    def _make_not_http_error(self) -> UnexpectedOutput:
        excerpt = sanitize(self._start.decode("latin-1"), _EXCERPT_BYTES)
        if not self.response_count:
            return NoGateway(
                f"The port does not speak HTTP/1.1; its response begins with {excerpt!r}.",
                "etcd may be configured to serve only gRPC on that port.",
            )
        return UnexpectedOutput(f"A response was followed by data that is not HTTP: {excerpt!r}.")
