"""Run a command in a container over ``pods/exec``, with the stream interface of ``remote.runner``."""

from __future__ import annotations

import json
import re
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import urllib3.exceptions

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import (
    ConnectionDropped,
    EtcdTuiError,
    KubeletUnreachable,
    NotFound,
    PodMissing,
    RequestTimedOut,
    TimedOut,
    Unreachable,
)
from etcdtui.remote.kubernetes import api_errors, websocket
from etcdtui.remote.kubernetes.kubeconfig_loader import get_proxy
from etcdtui.remote.kubernetes.transport_errors import make_transport_error
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient

# The first byte of each WebSocket message is its channel.
_STDIN, _STDOUT, _STDERR, _STATUS = b"\x00", 1, 2, 3
STDIN_CHUNK_BYTES = 32 * 1024  # per WebSocket message
# Seconds without traffic before a ping is sent. Load balancers close connections after 30 idle seconds.
PING_INTERVAL = 10.0
# The API server gives no code for these causes, only the text of its own client or of the kubelet.
_KUBELET_UNREACHABLE_PATTERN = re.compile(r"dialing backend|error sending request")
_KUBELET_TLS_PATTERN = re.compile(r"\b(tls|x509): ")
_NO_CONTAINER_PATTERN = re.compile(
    r"container not found|pod does not exist|is not created or running|CONTAINER_EXITED|in a completed pod"
    r"|cannot exec in a stopped|is not valid for pod"
)


@dataclass(frozen=True, slots=True)
class ExecTarget:
    """A container to run commands in. ``host`` is the name of its machine in messages."""

    host: str
    namespace: str
    pod: str
    name: str

    @property
    def exec_path(self) -> str:
        return f"/api/v1/namespaces/{self.namespace}/pods/{self.pod}/exec"


def start_exec(api: ApiClient, container: ExecTarget, argv: Sequence[str], deadline: float) -> PodExecStream:
    """Request that ``argv`` runs in the container. Use ``wait_until_started`` to learn when it does.

    Raises PodMissing and the errors of ``ApiClient.get``.
    """
    seconds = max(0.1, deadline - time.monotonic())
    query = [("container", container.name)]
    query += [("command", arg) for arg in argv]
    query += [(name, "true") for name in ("stdin", "stdout", "stderr")]
    # This request is never sent. It only describes the call in error messages.
    request = api_errors.ApiRequest("get", container.exec_path, (round(seconds, 1), round(seconds, 1)))
    try:
        return PodExecStream(
            container, websocket.open_websocket(api.settings, container.exec_path, query, seconds)
        )
    except websocket.UpgradeRefused as exc:
        raise _make_handshake_error(api, container, request, exc) from exc
    except urllib3.exceptions.ReadTimeoutError as exc:
        raise RequestTimedOut(
            f"The API {api.server} did not start a command on {container.host} within {seconds:.2g} s."
        ) from exc
    except (urllib3.exceptions.HTTPError, OSError, ValueError) as exc:
        raise make_transport_error(api.server, request, exc, get_proxy(api.settings)) from exc


def _make_handshake_error(
    api: ApiClient, container: ExecTarget, request: api_errors.ApiRequest, refused: websocket.UpgradeRefused
) -> EtcdTuiError:
    """Return the error for an exec request that the API refused to upgrade to a WebSocket."""
    error = api_errors.make_status_error(
        api.server, api.credentials_source, request, refused.status, refused.body
    )
    reason = api_errors.parse_status_message(refused.body)
    if isinstance(error, NotFound):
        return PodMissing(f"The API has no pod {container.pod} on {container.host}.")
    if refused.status < 500 and not _NO_CONTAINER_PATTERN.search(reason):
        return error
    return _make_start_error(container, reason)


def _make_start_error(container: ExecTarget, reason: str) -> Unreachable:
    # The kubelet's URL holds the whole command, and would push the cause out of the message.
    """Return the error for a command that did not start, classified by the ``reason`` that the API gave."""
    short_reason = re.sub(r'Internal error occurred: |Post "[^"]*": ', "", reason)
    detail = sanitize(short_reason.strip(), 200).rstrip(".") or "no reason given"
    if _KUBELET_TLS_PATTERN.search(short_reason):
        return Unreachable(
            f"TLS between the API and the kubelet of {container.host} is failing: {detail}.",
            Advice("Check for pending CSRs of that node:", ShellCommand("oc get csr")),
        )
    if _KUBELET_UNREACHABLE_PATTERN.search(reason):
        return KubeletUnreachable(
            f"The API cannot reach {container.host}: its kubelet does not answer ({detail}).",
            "Check the machine and its kubelet, over SSH or its console.",
        )
    error_class = PodMissing if _NO_CONTAINER_PATTERN.search(reason) else Unreachable
    return error_class(f"The API cannot start a command on {container.host}: {detail}.")


class PodExecStream:
    """A running command. One reader and one writer may use it at the same time."""

    MAX_STDERR_BYTES = 65536

    def __init__(self, container: ExecTarget, socket: websocket.WebSocket) -> None:
        self.container, self._socket = container, socket
        self._early_output: tuple[bytes, bytes] | None = None  # output that came with the start
        self._stderr = bytearray()
        self._status: int | None = None
        self._finished = False
        self._read_lock = threading.Lock()

    def wait_until_started(self, deadline: float) -> None:
        """Wait for the command's first byte of output, and drop it. Raises Unreachable and its subclasses.

        The API server accepts the WebSocket before it asks the kubelet, and starting a process takes the
        container runtime up to seconds.
        """
        stderr = b""
        while (output := self.read_output(deadline)) is not None:
            out, err = output
            stderr = (stderr + err)[-self.MAX_STDERR_BYTES :]
            if out:
                rest = out[1:]  # the first byte only confirms the start
                self._early_output = (rest, stderr) if rest or stderr else None
                return
            if self._finished:
                raise _make_start_error(self.container, stderr.decode("utf-8", "replace"))
        raise RequestTimedOut(
            f"The API accepted a command for {self.container.host}, but did not start it in time."
        )

    def read_output(self, deadline: float) -> tuple[bytes, bytes] | None:
        """Return new bytes of standard output and standard error, or None at the deadline.

        Both are empty once the command has exited. Raises Unreachable if the connection closed before that.
        """
        with self._read_lock:
            early, self._early_output = self._early_output, None
            if early is not None:
                return early
            while not self._finished:
                now = time.monotonic()
                if now - self._socket.last_sent_at > PING_INTERVAL:
                    self._socket.ping()
                try:
                    messages = self._socket.receive(min(deadline, now + PING_INTERVAL))
                except websocket.WebSocketClosed as exc:
                    raise self._make_disconnect_error(exc) from exc
                out, err = self._demultiplex(messages)
                if out or err:
                    return out, err
                if not messages and time.monotonic() >= deadline:
                    return None
            return b"", b""

    def send(self, data: bytes, timeout: float) -> None:
        """Write all of ``data`` to standard input. Raises TimedOut or Unreachable."""
        deadline = time.monotonic() + timeout
        try:
            for offset in range(0, len(data), STDIN_CHUNK_BYTES):
                if not self._socket.send(_STDIN + data[offset : offset + STDIN_CHUNK_BYTES], deadline):
                    self.close()
                    raise TimedOut(f"{self.container.host} accepted no more input within {timeout:g} s.")
        except websocket.WebSocketClosed as exc:
            raise self._make_disconnect_error(exc) from exc

    def receive(self, timeout: float) -> bytes:
        deadline = time.monotonic() + timeout
        while (output := self.read_output(deadline)) is not None:
            out, err = output
            self._stderr += err[: max(0, self.MAX_STDERR_BYTES - len(self._stderr))]
            if out or not err:  # both are empty once the command has exited
                return out
        raise TimedOut(f"{self.container.host} sent no output for {timeout:g} s.")

    def stderr(self) -> bytes:
        return bytes(self._stderr)

    def status(self) -> int | None:
        """Return the exit code, or None while the command is running."""
        return self._status

    def close(self) -> None:
        self._socket.close()

    def _demultiplex(self, messages: list[bytes]) -> tuple[bytes, bytes]:
        """Split messages into standard output and standard error, and record the exit code if it arrives."""
        out, err = [], []
        for message in messages:
            if not message:
                continue
            channel, payload = message[0], message[1:]
            if channel == _STDOUT:
                out.append(payload)
            elif channel == _STDERR:
                err.append(payload)
            elif channel == _STATUS and payload:
                self._finished = True
                self._status, detail = _parse_exit_status(payload)
                err.append(detail)
        return b"".join(out), b"".join(err)

    def _make_disconnect_error(self, closed: websocket.WebSocketClosed) -> Unreachable:
        host = self.container.host
        if closed.closed_locally:
            return Unreachable(f"A command on {host} was stopped: etcdtui closed the connection.")
        detail = f" ({sanitize(str(closed), 120)})" if str(closed) else ""
        return ConnectionDropped(
            f"The API's connection to {host} broke while a command was running{detail}.",
            "Check the connection. It is unknown whether the command finished.",
        )


def _parse_exit_status(message: bytes) -> tuple[int, bytes]:
    """Return the exit code, and an error message if the command could not be started."""
    try:
        status: Any = json.loads(message)
        if status["status"] == "Success":
            return 0, b""
        causes = status.get("details", {}).get("causes") or [{}]
        if status.get("reason") == "NonZeroExitCode":
            return int(causes[0]["message"]), b""  # the message is the exit code
        return 127, str(status.get("message", "")).encode()  # as in a shell that cannot run the command
    except ValueError, KeyError, TypeError, AttributeError:
        return -1, message[:400]
