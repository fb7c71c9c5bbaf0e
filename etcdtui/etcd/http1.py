"""An HTTP/1.1 encoder and parser for pipelined requests on one connection. It opens no sockets."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from etcdtui.errors import UnexpectedOutput
from etcdtui.text import clean

HEAD_LIMIT = 64 * 1024
BODY_LIMIT = 32 * 1024 * 1024
_LINE_LIMIT = 1024
_STATUS_LINE = re.compile(rb"HTTP/1\.[01] ([1-5]\d\d)(?: [^\r\n]*)?\Z")
_CHUNK_SIZE = re.compile(rb"([0-9A-Fa-f]{1,8})[ \t]*(?:;.*)?\Z", re.DOTALL)
_NAME = re.compile(rb"[!#$%&'*+\-.^_`|~0-9A-Za-z]+\Z")


class NoGateway(UnexpectedOutput):
    """The port does not speak HTTP/1.1, or does not serve etcd's JSON gateway."""


@dataclass(frozen=True, slots=True)
class Request:
    """An HTTP request. ``body`` is None if it has no body."""

    method: str
    path: str
    body: bytes | None = None


@dataclass(frozen=True, slots=True)
class Response:
    """A complete HTTP response. Header names are in lower case."""

    status: int
    headers: tuple[tuple[str, str], ...] = ()
    body: bytes = b""


_State = Callable[[list[Response]], bool]


def encode(requests: Iterable[Request], host: str) -> bytes:
    """Encode all requests for one connection, one after the other."""
    return b"".join(_encoded(request, host) for request in requests)


def _encoded(request: Request, host: str) -> bytes:
    # No Accept header: etcd's gateway would log a warning for each request that has one.
    head = [f"{request.method} {request.path} HTTP/1.1", f"Host: {host}"]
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
        self.answered = 0
        self._buffer = bytearray()
        self._status = 0
        self._headers: tuple[tuple[str, str], ...] = ()
        self._body = bytearray()
        self._wanted = 0
        self._trailers = 0
        self._state: _State = self._head

    @property
    def idle(self) -> bool:
        """Whether no partial response is buffered."""
        return self._state == self._head and not self._buffer

    def feed(self, data: bytes) -> list[Response]:
        """Return the responses that ``data`` completes. Raises UnexpectedOutput after invalid data."""
        if self.failure is not None:
            raise self.failure
        self._buffer += data
        done: list[Response] = []
        try:
            while self._state(done):
                pass
        except UnexpectedOutput as exc:
            self.failure = exc
            self._buffer.clear()
            if not done:
                raise
        return done

    def take_part(self) -> Response:
        """Remove and return the body of a successful response so far, so that it can be any length."""
        if self._status != 200:
            return Response(200)
        part = Response(200, self._headers, bytes(self._body))
        self._body.clear()
        return part

    def end(self) -> list[Response]:
        """Handle the end of the connection: complete a response without a length, or raise if truncated."""
        if self.failure is not None:
            raise self.failure
        done: list[Response] = []
        if self._state == self._until_end:
            self._finish(done)
        elif not self.idle:
            self.failure = UnexpectedOutput("The connection closed in the middle of a response.")
            raise self.failure
        return done

    def _head(self, done: list[Response]) -> bool:
        buffer = self._buffer
        if not buffer:
            return False
        if buffer[:7] != b"HTTP/1."[: len(buffer)]:
            raise self._garbage(bytes(buffer[:40]))
        end = buffer.find(b"\r\n\r\n", 0, HEAD_LIMIT + 4)
        if end < 0:
            if len(buffer) > HEAD_LIMIT:
                raise UnexpectedOutput("The headers of a response are too long.")
            return False
        first, *rest = bytes(buffer[:end]).split(b"\r\n")
        del buffer[: end + 4]
        match = _STATUS_LINE.match(first)
        if match is None:
            raise self._garbage(first)
        headers = tuple(self._header(line) for line in rest)
        status = int(match[1])
        if status < 200:
            if status == 101:
                raise UnexpectedOutput("The server unexpectedly switched to another protocol.")
            return True
        self._status, self._headers = status, headers
        self._body.clear()
        self._state = self._body_state(done)
        return True

    def _body_state(self, done: list[Response]) -> _State:
        """Return the parser state for the body of the current response. An empty body completes it."""
        fields = dict(reversed(self._headers))
        if "close" in fields.get("connection", "").lower():
            self.closing = True
        coding = fields.get("transfer-encoding", "").lower().strip()
        length = fields.get("content-length")
        if self._status in (204, 304):
            length, coding = "0", ""
        if coding == "chunked":
            return self._chunk_size
        if coding:
            raise UnexpectedOutput(f"A response has the unknown transfer encoding {clean(coding, 40)!r}.")
        if length is None:
            self.closing = True
            return self._until_end
        if not (length.isascii() and length.isdigit() and len(length) <= 12) or int(length) > BODY_LIMIT:
            raise UnexpectedOutput(f"A response has the invalid length {clean(length, 40)!r}.")
        self._wanted = int(length)
        if self._wanted:
            return self._sized
        self._finish(done)
        return self._head

    def _sized(self, done: list[Response]) -> bool:
        if not self._take(self._wanted):
            return False
        self._finish(done)
        return True

    def _until_end(self, done: list[Response]) -> bool:
        self._body += self._buffer
        self._buffer.clear()
        self._bounded()
        return False

    def _chunk_size(self, done: list[Response]) -> bool:
        line = self._line()
        if line is None:
            return False
        match = _CHUNK_SIZE.match(line)
        if match is None:
            raise UnexpectedOutput("A chunk of a response has an invalid size.")
        self._wanted = int(match[1], 16)
        if self._wanted > BODY_LIMIT:
            raise UnexpectedOutput("A chunk of a response is too large.")
        self._state = self._chunk if self._wanted else self._trailer
        return True

    def _chunk(self, done: list[Response]) -> bool:
        if self._wanted:
            if not self._take(self._wanted):
                return False
            self._bounded()
        if len(self._buffer) < 2:
            return False
        if self._buffer[:2] != b"\r\n":
            raise UnexpectedOutput("A chunk of a response is longer than its declared size.")
        del self._buffer[:2]
        self._state = self._chunk_size
        return True

    def _trailer(self, done: list[Response]) -> bool:
        line = self._line()
        if line is None:
            return False
        if line:
            self._trailers += 1
            if self._trailers > 100:
                raise UnexpectedOutput("The trailer of a response is too long.")
            return True
        self._finish(done)
        return True

    def _take(self, count: int) -> bool:
        """Move up to ``count`` buffered bytes to the body, and return whether all were available."""
        piece = self._buffer[:count]
        self._body += piece
        del self._buffer[: len(piece)]
        self._wanted = count - len(piece)
        return not self._wanted

    def _line(self) -> bytes | None:
        end = self._buffer.find(b"\r\n", 0, _LINE_LIMIT + 2)
        if end < 0:
            if len(self._buffer) > _LINE_LIMIT:
                raise UnexpectedOutput("A line of a response is too long.")
            return None
        line = bytes(self._buffer[:end])
        del self._buffer[: end + 2]
        return line

    def _bounded(self) -> None:
        if len(self._body) > BODY_LIMIT:
            raise UnexpectedOutput(f"A response is longer than {BODY_LIMIT // 1024 // 1024} MiB.")

    def _finish(self, done: list[Response]) -> None:
        done.append(Response(self._status, self._headers, bytes(self._body)))
        self.answered += 1
        self._body.clear()
        self._trailers = 0
        self._state = self._head

    def _header(self, line: bytes) -> tuple[str, str]:
        name, colon, value = line.partition(b":")
        if not colon or not _NAME.match(name):
            raise UnexpectedOutput("A response has a malformed header.")
        return name.decode("ascii").lower(), value.strip(b" \t").decode("latin-1")

    def _garbage(self, start: bytes) -> UnexpectedOutput:
        said = clean(start.decode("latin-1"), 40)
        if not self.answered:
            return NoGateway(
                f"The port does not speak HTTP/1.1; its response begins with {said!r}.",
                "etcd may be configured to serve only gRPC on that port.",
            )
        return UnexpectedOutput(f"A response was followed by data that is not HTTP: {said!r}.")
