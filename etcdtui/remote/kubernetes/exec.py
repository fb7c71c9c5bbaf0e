"""Run a command in a container over ``pods/exec``, with the stream interface of ``remote.runner``."""

from __future__ import annotations

import json
import re
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from urllib3 import exceptions as http

from etcdtui.errors import (
    Dropped,
    EtcdTuiError,
    KubeletSilent,
    NotFound,
    PodMissing,
    TimedOut,
    Unanswered,
    Unreachable,
)
from etcdtui.remote.kubernetes import errors, websocket
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api import Api

_STDIN, _STDOUT, _STDERR, _STATUS = b"\x00", 1, 2, 3
PIECE = 32 * 1024  # per WebSocket message
# Seconds without traffic before a ping is sent. Load balancers close connections after 30 idle seconds.
QUIET = 10.0
# The API server gives no code for these causes, only the text of its own client or of the kubelet.
_NO_KUBELET = re.compile(r"dialing backend|error sending request")
_KUBELET_TLS = re.compile(r"\b(tls|x509): ")
_NO_CONTAINER = re.compile(
    r"container not found|pod does not exist|is not created or running|CONTAINER_EXITED|in a completed pod"
    r"|cannot exec in a stopped|is not valid for pod"
)


@dataclass(frozen=True, slots=True)
class Container:
    """A container to run commands in. ``host`` is the name of its machine in messages."""

    host: str
    namespace: str
    pod: str
    name: str

    @property
    def path(self) -> str:
        return f"/api/v1/namespaces/{self.namespace}/pods/{self.pod}/exec"


def start(api: Api, container: Container, argv: Sequence[str], deadline: float) -> Exec:
    """Request that ``argv`` runs in the container. Use ``wait_until_started`` to learn when it does.

    Raises PodMissing and the errors of ``ApiClient.get``.
    """
    seconds = max(0.1, deadline - time.monotonic())
    query = [("container", container.name), *(("command", word) for word in argv)]
    query += [(name, "true") for name in ("stdin", "stdout", "stderr")]
    request = errors.Request("get", container.path, (round(seconds, 1), round(seconds, 1)))
    try:
        return Exec(container, websocket.connect(api.settings, container.path, query, seconds))
    except websocket.Refused as exc:
        raise _refused(api, container, request, exc) from exc
    except http.ReadTimeoutError as exc:
        raise Unanswered(
            f"The API {api.server} did not start a command on {container.host} within {seconds:.2g} s."
        ) from exc
    except (http.HTTPError, OSError, ValueError) as exc:
        raise errors.unreachable(api.server, request, exc, api.settings.proxy) from exc


def _refused(
    api: Api, container: Container, request: errors.Request, refused: websocket.Refused
) -> EtcdTuiError:
    error = errors.refusal(api.server, api.source, request, refused.status, refused.body)
    reason = errors.message(refused.body)
    if isinstance(error, NotFound):
        return PodMissing(f"The API has no pod {container.pod} on {container.host}.")
    if refused.status < 500 and not _NO_CONTAINER.search(reason):
        return error
    return _explain_failed_start(container, reason)


def _explain_failed_start(container: Container, reason: str) -> Unreachable:
    # The kubelet's URL holds the whole command, and would push the cause out of the message.
    short = re.sub(r'Internal error occurred: |Post "[^"]*": ', "", reason)
    said = clean(short.strip(), 200).rstrip(".") or "no reason given"
    if _KUBELET_TLS.search(short):
        return Unreachable(
            f"TLS between the API and the kubelet of {container.host} is failing: {said}.",
            "Check for pending CSRs of that node: oc get csr",
        )
    if _NO_KUBELET.search(reason):
        return KubeletSilent(
            f"The API cannot reach {container.host}: its kubelet does not answer ({said}).",
            "Check the machine and its kubelet, over SSH or its console.",
        )
    failure = PodMissing if _NO_CONTAINER.search(reason) else Unreachable
    return failure(f"The API cannot start a command on {container.host}: {said}.")


class Exec:
    """A running command. One reader and one writer may use it at the same time."""

    STDERR_LIMIT = 65536

    def __init__(self, container: Container, socket: websocket.WebSocket) -> None:
        self.container, self._socket = container, socket
        self._early: tuple[bytes, bytes] | None = None  # output that came with the start
        self._err = bytearray()
        self._status: int | None = None
        self._ended = False
        self._reading = threading.Lock()

    def await_start(self, deadline: float) -> None:
        """Wait for the command's first byte of output, and drop it. Raises Unreachable and its subclasses.

        The API server accepts the WebSocket before it asks the kubelet, and starting a process takes the
        container runtime up to seconds.
        """
        said = b""
        while (got := self.take(deadline)) is not None:
            out, err = got
            said = (said + err)[-self.STDERR_LIMIT :]
            if out:
                self._early = (out[1:], said) if out[1:] or said else None
                return
            if self._ended:
                raise _explain_failed_start(self.container, said.decode("utf-8", "replace"))
        raise Unanswered(
            f"The API accepted a command for {self.container.host}, but did not start it in time."
        )

    def take(self, deadline: float) -> tuple[bytes, bytes] | None:
        """Return new bytes of standard output and standard error, or None at the deadline.

        Both are empty once the command has exited. Raises Dropped if the connection closed before that.
        """
        with self._reading:
            early, self._early = self._early, None
            if early is not None:
                return early
            while not self._ended:
                now = time.monotonic()
                if now - self._socket.last_sent > QUIET:
                    self._socket.ping()
                try:
                    messages = self._socket.receive(min(deadline, now + QUIET))
                except websocket.Ended as exc:
                    raise self._broke(exc) from exc
                out, err = self._sort(messages)
                if out or err:
                    return out, err
                if not messages and time.monotonic() >= deadline:
                    return None
            return b"", b""

    def send(self, data: bytes, timeout: float) -> None:
        """Write all of ``data`` to standard input. Raises TimedOut or Unreachable."""
        deadline = time.monotonic() + timeout
        try:
            for at in range(0, len(data), PIECE):
                if not self._socket.send(_STDIN + data[at : at + PIECE], deadline):
                    self.close()
                    raise TimedOut(f"{self.container.host} accepted no more input within {timeout:g} s.")
        except websocket.Ended as exc:
            raise self._broke(exc) from exc

    def receive(self, timeout: float) -> bytes:
        deadline = time.monotonic() + timeout
        while (got := self.take(deadline)) is not None:
            out, err = got
            self._err += err[: max(0, self.STDERR_LIMIT - len(self._err))]
            if out or not err:
                return out
        raise TimedOut(f"{self.container.host} sent no output for {timeout:g} s.")

    def stderr(self) -> bytes:
        return bytes(self._err)

    def status(self) -> int | None:
        """Return the exit code, or None while the command is running."""
        return self._status

    def close(self) -> None:
        self._socket.close()

    def _sort(self, messages: list[bytes]) -> tuple[bytes, bytes]:
        out, err = [], []
        for message in messages:
            channel = message[0] if message else _STATUS + 1
            if channel == _STDOUT:
                out.append(message[1:])
            elif channel == _STDERR:
                err.append(message[1:])
            elif channel == _STATUS and len(message) > 1:
                self._ended = True
                self._status, detail = _outcome(message[1:])
                err.append(detail)
        return b"".join(out), b"".join(err)

    def _broke(self, ended: websocket.Ended) -> Unreachable:
        host = self.container.host
        if ended.ours:
            return Unreachable(f"A command on {host} was stopped: etcdtui closed the connection.")
        why = f" ({clean(str(ended), 120)})" if str(ended) else ""
        return Dropped(
            f"The API's connection to {host} broke while a command was running{why}.",
            "It is unknown whether the command finished.",
        )


def _outcome(message: bytes) -> tuple[int, bytes]:
    """Return the exit code, and an error message if the command could not be started."""
    try:
        status: Any = json.loads(message)
        if status["status"] == "Success":
            return 0, b""
        causes = status.get("details", {}).get("causes") or [{}]
        if status.get("reason") == "NonZeroExitCode":
            return int(causes[0]["message"]), b""
        return 127, str(status.get("message", "")).encode()
    except (ValueError, KeyError, TypeError, AttributeError):
        return -1, message[:400]
