"""Server side of WebSockets: the handshake, and messages over a non-blocking connection."""

import contextlib
import select
import ssl
from collections import deque
from email.message import Message

from wsproto.frame_protocol import CloseReason, FrameProtocol, Opcode, ParseFailed
from wsproto.utilities import generate_accept_token

from etcdtui.lab.object_store import make_bad_request_error

MAX_MESSAGE_BYTES = 64 * 1024 * 1024
_READ_BYTES = 64 * 1024
_MAX_READS_PER_CALL = 16  # a client that sends nonstop must not starve its own command
_HUNG_UP = getattr(select, "POLLRDHUP", 0)  # the client has closed its side; only available in Linux


def is_websocket_request(headers: Message) -> bool:
    """Return whether the client requests a WebSocket."""
    return headers.get("Upgrade", "").lower() == "websocket"


def accept_handshake(headers: Message, supported: tuple[str, ...]) -> tuple[str, dict[str, str]]:
    """Return the first of the client's subprotocols that is supported, and the response headers.

    Raises LabApiError if none is supported.
    """
    requested = [protocol.strip() for protocol in headers.get("Sec-WebSocket-Protocol", "").split(",")]
    chosen = next((protocol for protocol in requested if protocol in supported), None)
    if chosen is None:
        raise make_bad_request_error(f"unable to upgrade: the server does not speak any of {requested}")
    accept_token = generate_accept_token(headers.get("Sec-WebSocket-Key", "").encode()).decode()
    return chosen, {
        "Upgrade": "websocket",
        "Connection": "Upgrade",
        "Sec-WebSocket-Accept": accept_token,
        "Sec-WebSocket-Protocol": chosen,
    }


class MessageChannel:
    """The server's end of a WebSocket connection. Only one thread may use it."""

    def __init__(self, connection: ssl.SSLSocket) -> None:
        connection.setblocking(False)
        self._connection = connection
        self._frames = FrameProtocol(client=False, extensions=[])
        self._message = bytearray()  # the fragments so far
        self._send_queue: deque[memoryview] = deque()
        self.is_disconnected = False

    def fileno(self) -> int:
        return self._connection.fileno()

    @property
    def has_unsent_data(self) -> bool:
        """Whether data is still queued for the client, in which case no more should be sent."""
        return bool(self._send_queue)

    def get_poll_mask(self, *, reading: bool) -> int:
        """Return the events to poll for. With ``reading`` False, the client's input is not polled."""
        read_mask = select.POLLIN if reading else _HUNG_UP
        write_mask = select.POLLOUT if self._send_queue else 0
        return read_mask | write_mask

    def receive_messages(self) -> list[bytes]:
        """Return the messages that have arrived, without waiting."""
        messages = []
        try:
            for _ in range(_MAX_READS_PER_CALL):
                if not (data := self._connection.recv(_READ_BYTES)):
                    raise ConnectionError
                self._frames.receive_bytes(data)
                for frame in self._frames.received_frames():
                    if not isinstance(frame.payload, bytes | bytearray):  # a close frame, or text
                        self.is_disconnected = True
                    elif frame.opcode is Opcode.PING:
                        self._queue_frame(self._frames.pong(frame.payload))
                    elif frame.opcode is not Opcode.PONG:
                        self._message += frame.payload
                        if len(self._message) > MAX_MESSAGE_BYTES:
                            raise ParseFailed("too long")
                        if frame.message_finished:
                            messages.append(bytes(self._message))
                            self._message.clear()
        except ssl.SSLWantReadError, ssl.SSLWantWriteError:
            pass  # nothing more has arrived
        except OSError, ValueError, ParseFailed:
            self.is_disconnected = True
        return messages

    def send(self, payload: bytes) -> None:
        """Queue a message for the client."""
        self._queue_frame(self._frames.send_data(payload))

    def flush(self) -> None:
        """Send as much as the client accepts now."""
        try:
            while self._send_queue:
                sent = self._connection.send(self._send_queue[0])
                self._send_queue[0] = self._send_queue[0][sent:]
                if not self._send_queue[0]:
                    self._send_queue.popleft()
        except ssl.SSLWantReadError, ssl.SSLWantWriteError:
            pass  # the client accepts no more for now
        except OSError:
            self.is_disconnected = True
            self._send_queue.clear()

    def close(self, timeout: float) -> None:
        """Send all queued data, close the connection, and wait until the client has closed it too.

        Further input is still read, because otherwise the kernel would discard the last output.
        """
        self._queue_frame(self._frames.close(CloseReason.NORMAL_CLOSURE))
        with contextlib.suppress(OSError):
            poll = select.poll()
            poll.register(self.fileno(), select.POLLOUT)
            while self._send_queue and not self.is_disconnected and poll.poll(timeout * 1000):
                self.flush()
            poll.modify(self.fileno(), select.POLLIN)
            while not self.is_disconnected and poll.poll(timeout * 1000):
                self.receive_messages()

    def _queue_frame(self, frame: bytes | bytearray) -> None:
        self._send_queue.append(memoryview(frame))
        self.flush()
