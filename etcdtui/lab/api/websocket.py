"""Server side of WebSockets: the handshake, and messages over a non-blocking connection."""

from __future__ import annotations

import contextlib
import select
import ssl
from collections import deque
from email.message import Message

from wsproto.frame_protocol import CloseReason, FrameProtocol, Opcode, ParseFailed
from wsproto.utilities import generate_accept_token

from etcdtui.lab.object_store import bad_request

LONGEST = 64 * 1024 * 1024
_BLOCK = 64 * 1024
_READS = 16  # a client that sends nonstop must not starve its own command
_HUNG_UP = getattr(select, "POLLRDHUP", 0)  # the client has closed its side; only available in Linux


def wanted(headers: Message) -> bool:
    """Return whether the client requests a WebSocket."""
    return headers.get("Upgrade", "").lower() == "websocket"


def answer(headers: Message, known: tuple[str, ...]) -> tuple[str, dict[str, str]]:
    """Return the first of the client's subprotocols that is supported, and the response headers.

    Raises ApiRefusal if none is supported.
    """
    asked = [word.strip() for word in headers.get("Sec-WebSocket-Protocol", "").split(",")]
    chosen = next((word for word in asked if word in known), None)
    if chosen is None:
        raise bad_request(f"unable to upgrade: the server does not speak any of {asked}")
    proof = generate_accept_token(headers.get("Sec-WebSocket-Key", "").encode()).decode()
    return chosen, {
        "Upgrade": "websocket",
        "Connection": "Upgrade",
        "Sec-WebSocket-Accept": proof,
        "Sec-WebSocket-Protocol": chosen,
    }


class Messages:
    """The server's end of a WebSocket connection. Only one thread may use it."""

    def __init__(self, connection: ssl.SSLSocket) -> None:
        connection.setblocking(False)
        self._connection = connection
        self._frames = FrameProtocol(client=False, extensions=[])
        self._message = bytearray()  # the fragments so far
        self._out: deque[memoryview] = deque()
        self.ended = False

    def fileno(self) -> int:
        return self._connection.fileno()

    @property
    def full(self) -> bool:
        """Whether data is still queued for the client, in which case no more should be sent."""
        return bool(self._out)

    def events(self, *, reading: bool) -> int:
        """Return the events to poll for. With ``reading`` False, the client's input is not polled."""
        return (select.POLLIN if reading else _HUNG_UP) | (select.POLLOUT if self._out else 0)

    def received(self) -> list[bytes]:
        """Return the messages that have arrived, without waiting."""
        found = []
        try:
            for _ in range(_READS):
                if not (data := self._connection.recv(_BLOCK)):
                    raise ConnectionError
                self._frames.receive_bytes(data)
                for frame in self._frames.received_frames():
                    if not isinstance(frame.payload, bytes | bytearray):  # a close frame, or text
                        self.ended = True
                    elif frame.opcode is Opcode.PING:
                        self._put(self._frames.pong(frame.payload))
                    elif frame.opcode is not Opcode.PONG:
                        self._message += frame.payload
                        if len(self._message) > LONGEST:
                            raise ParseFailed("too long")
                        if frame.message_finished:
                            found.append(bytes(self._message))
                            self._message.clear()
        except (ssl.SSLWantReadError, ssl.SSLWantWriteError):
            pass
        except (OSError, ValueError, ParseFailed):
            self.ended = True
        return found

    def send(self, payload: bytes) -> None:
        """Queue a message for the client."""
        self._put(self._frames.send_data(payload))

    def flush(self) -> None:
        """Send as much as the client accepts now."""
        try:
            while self._out:
                sent = self._connection.send(self._out[0])
                self._out[0] = self._out[0][sent:]
                if not self._out[0]:
                    self._out.popleft()
        except (ssl.SSLWantReadError, ssl.SSLWantWriteError):
            pass
        except OSError:
            self.ended = True
            self._out.clear()

    def close(self, patience: float) -> None:
        """Send all queued data, close the connection, and wait until the client has closed it too.

        Further input is still read, because otherwise the kernel would discard the last output.
        """
        self._put(self._frames.close(CloseReason.NORMAL_CLOSURE))
        with contextlib.suppress(OSError):
            poll = select.poll()
            poll.register(self.fileno(), select.POLLOUT)
            while self._out and not self.ended and poll.poll(patience * 1000):
                self.flush()
            poll.modify(self.fileno(), select.POLLIN)
            while not self.ended and poll.poll(patience * 1000):
                self.received()

    def _put(self, frame: bytes | bytearray) -> None:
        self._out.append(memoryview(frame))
        self.flush()
