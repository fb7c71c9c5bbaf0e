"""An HTTP/1.1 encoder and parser for pipelined requests on one connection. It opens no sockets."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import lru_cache

from etcdtui.errors import UnexpectedOutput
from etcdtui.text import sanitize

MAX_HEADER_BYTES = 64 * 1024
MAX_BODY_BYTES = 32 * 1024 * 1024
_MAX_LINE_BYTES = 1024
_MAX_TRAILER_LINES = 100
_STATUS_LINE_PATTERN = re.compile(rb"HTTP/1\.[01] ([1-5]\d\d)(?: [^\r\n]*)?\Z")
_CHUNK_SIZE_PATTERN = re.compile(rb"([0-9A-Fa-f]{1,8})[ \t]*(?:;.*)?\Z", re.DOTALL)
_HEADER_NAME_PATTERN = re.compile(rb"[!#$%&'*+\-.^_`|~0-9A-Za-z]+\Z")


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


# A parser state consumes buffered bytes, appends any completed response to the list, and returns whether
# parsing can continue without more data.
_State = Callable[[list[HttpResponse]], bool]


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


@lru_cache(maxsize=64)  # only the date differs from one poll to the next
def _parse_header(line: bytes) -> tuple[str, str]:
    name, colon, value = line.partition(b":")
    if not colon or not _HEADER_NAME_PATTERN.match(name):
        raise UnexpectedOutput("A response has a malformed header.")
    return name.decode("ascii").lower(), value.strip(b" \t").decode("latin-1")


class ResponseParser:
    """An incremental parser for HTTP responses that arrive in arbitrary pieces.

    Invalid data sets ``failure``. Responses completed before that point are still returned, and any further
    data raises the failure.
    """

    def __init__(self) -> None:
        self.failure: UnexpectedOutput | None = None
        self.closing = False  # the server announced that it closes the connection after this response
        self.response_count = 0
        self._buffer = bytearray()
        self._status = 0
        self._headers: tuple[tuple[str, str], ...] = ()
        self._body = bytearray()
        self._remaining_bytes = 0
        self._trailer_count = 0
        self._state: _State = self._parse_head

    @property
    def is_idle(self) -> bool:
        """Whether no partial response is buffered."""
        return self._state == self._parse_head and not self._buffer

    def feed(self, data: bytes) -> list[HttpResponse]:
        """Return the responses that ``data`` completes. Raises UnexpectedOutput after invalid data."""
        if self.failure is not None:
            raise self.failure
        self._buffer += data
        responses: list[HttpResponse] = []
        try:
            while self._state(responses):
                pass
        except UnexpectedOutput as exc:
            self.failure = exc
            self._buffer.clear()
            if not responses:
                raise
        return responses

    def take_partial_body(self) -> HttpResponse:
        """Remove and return the body received so far, so that a long response need not fit in memory.

        The body of an error response stays buffered, and an empty part is returned instead.
        """
        if self._status != 200:
            return HttpResponse(200)
        part = HttpResponse(200, self._headers, bytes(self._body))
        self._body.clear()
        return part

    def feed_eof(self) -> list[HttpResponse]:
        """Handle the end of the connection: complete a response without a length, or raise if truncated."""
        if self.failure is not None:
            raise self.failure
        responses: list[HttpResponse] = []
        if self._state == self._parse_body_until_eof:
            self._finish_response(responses)
        elif not self.is_idle:
            self.failure = UnexpectedOutput("The connection closed in the middle of a response.")
            raise self.failure
        return responses

    def _parse_head(self, responses: list[HttpResponse]) -> bool:
        """Parse the status line and the headers. Return False if more data is needed."""
        buffer = self._buffer
        if not buffer:
            return False
        if buffer[:7] != b"HTTP/1."[: len(buffer)]:  # the buffer may hold only part of that prefix
            raise self._make_not_http_error(bytes(buffer[:40]))
        end = buffer.find(b"\r\n\r\n", 0, MAX_HEADER_BYTES + 4)
        if end < 0:
            if len(buffer) > MAX_HEADER_BYTES:
                raise UnexpectedOutput("The headers of a response are too long.")
            return False
        status_line, *header_lines = bytes(buffer[:end]).split(b"\r\n")
        del buffer[: end + 4]
        match = _STATUS_LINE_PATTERN.match(status_line)
        if match is None:
            raise self._make_not_http_error(status_line)
        headers = tuple(map(_parse_header, header_lines))
        status = int(match[1])
        if status < 200:  # an interim response, which is skipped
            if status == 101:
                raise UnexpectedOutput("The server unexpectedly switched to another protocol.")
            return True
        self._status, self._headers = status, headers
        self._body.clear()
        self._state = self._choose_body_state(responses)
        return True

    def _choose_body_state(self, responses: list[HttpResponse]) -> _State:
        """Return the parser state for the body of the current response. An empty body completes it."""
        fields = dict(reversed(self._headers))  # the first of repeated headers wins
        if "close" in fields.get("connection", "").lower():
            self.closing = True
        encoding = fields.get("transfer-encoding", "").lower().strip()
        length = fields.get("content-length")
        if self._status in (204, 304):  # these never have a body
            length, encoding = "0", ""
        if encoding == "chunked":
            return self._parse_chunk_size
        if encoding:
            raise UnexpectedOutput(
                f"A response has the unknown transfer encoding {sanitize(encoding, 40)!r}."
            )
        if length is None:
            self.closing = True
            return self._parse_body_until_eof
        is_number = length.isascii() and length.isdigit() and len(length) <= 12
        if not is_number or int(length) > MAX_BODY_BYTES:
            raise UnexpectedOutput(f"A response has the invalid length {sanitize(length, 40)!r}.")
        self._remaining_bytes = int(length)
        if self._remaining_bytes:
            return self._parse_sized_body
        self._finish_response(responses)
        return self._parse_head

    def _parse_sized_body(self, responses: list[HttpResponse]) -> bool:
        if not self._take_body_bytes(self._remaining_bytes):
            return False
        self._finish_response(responses)
        return True

    def _parse_body_until_eof(self, responses: list[HttpResponse]) -> bool:
        self._body += self._buffer
        self._buffer.clear()
        self._check_body_size()
        return False

    def _parse_chunk_size(self, responses: list[HttpResponse]) -> bool:
        line = self._take_line()
        if line is None:
            return False
        match = _CHUNK_SIZE_PATTERN.match(line)
        if match is None:
            raise UnexpectedOutput("A chunk of a response has an invalid size.")
        self._remaining_bytes = int(match[1], 16)
        if self._remaining_bytes > MAX_BODY_BYTES:
            raise UnexpectedOutput("A chunk of a response is too large.")
        # A chunk of size 0 ends the body.
        self._state = self._parse_chunk if self._remaining_bytes else self._parse_trailer
        return True

    def _parse_chunk(self, responses: list[HttpResponse]) -> bool:
        """Parse the data of a chunk and the line break after it. Return False if more data is needed."""
        if self._remaining_bytes:
            if not self._take_body_bytes(self._remaining_bytes):
                return False
            self._check_body_size()
        if len(self._buffer) < 2:
            return False
        if self._buffer[:2] != b"\r\n":
            raise UnexpectedOutput("A chunk of a response is longer than its declared size.")
        del self._buffer[:2]
        self._state = self._parse_chunk_size
        return True

    def _parse_trailer(self, responses: list[HttpResponse]) -> bool:
        """Skip one line of the trailer. An empty line completes the response."""
        line = self._take_line()
        if line is None:
            return False
        if line:
            self._trailer_count += 1
            if self._trailer_count > _MAX_TRAILER_LINES:
                raise UnexpectedOutput("The trailer of a response is too long.")
            return True
        self._finish_response(responses)
        return True

    def _take_body_bytes(self, count: int) -> bool:
        """Move up to ``count`` buffered bytes to the body, and return whether all were available."""
        piece = self._buffer[:count]
        self._body += piece
        del self._buffer[: len(piece)]
        self._remaining_bytes = count - len(piece)
        return not self._remaining_bytes

    def _take_line(self) -> bytes | None:
        """Remove and return the next line from the buffer, or None if it is not complete yet."""
        end = self._buffer.find(b"\r\n", 0, _MAX_LINE_BYTES + 2)
        if end < 0:
            if len(self._buffer) > _MAX_LINE_BYTES:
                raise UnexpectedOutput("A line of a response is too long.")
            return None
        line = bytes(self._buffer[:end])
        del self._buffer[: end + 2]
        return line

    def _check_body_size(self) -> None:
        if len(self._body) > MAX_BODY_BYTES:
            raise UnexpectedOutput(f"A response is longer than {MAX_BODY_BYTES // 1024 // 1024} MiB.")

    def _finish_response(self, responses: list[HttpResponse]) -> None:
        responses.append(HttpResponse(self._status, self._headers, bytes(self._body)))
        self.response_count += 1
        self._body.clear()
        self._trailer_count = 0
        self._state = self._parse_head

    def _make_not_http_error(self, start: bytes) -> UnexpectedOutput:
        excerpt = sanitize(start.decode("latin-1"), 40)
        if not self.response_count:
            return NoGateway(
                f"The port does not speak HTTP/1.1; its response begins with {excerpt!r}.",
                "etcd may be configured to serve only gRPC on that port.",
            )
        return UnexpectedOutput(f"A response was followed by data that is not HTTP: {excerpt!r}.")
