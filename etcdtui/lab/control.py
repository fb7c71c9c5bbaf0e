"""The control connection to a running lab: one line of JSON each way over loopback, protected by a token."""

import json
import secrets
import shlex
import socket
import socketserver
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import CommandFailed, ConfigError, EtcdTuiError, NotAllowed, TimedOut, Unreachable
from etcdtui.lab import paths
from etcdtui.lab.hosts.certificates import write_private_file
from etcdtui.lab.timing import SETUP_TIMEOUT

ActionRunner = Callable[[str, str | None], str]


class ControlServer:
    """Accepts commands until it is closed, and passes them to ``run_action``."""

    def __init__(self, directory: Path, run_action: ActionRunner) -> None:
        self._token = secrets.token_hex(16)
        self._server = _ControlTcpServer((paths.LOOPBACK, 0), self._token, run_action)
        threading.Thread(target=self._server.serve_forever, args=(0.1,), daemon=True).start()
        self._lab_file = paths.get_lab_file_path(directory)

    def publish(self, pid: int) -> None:
        """Write lab.json, which makes the lab available."""
        port = self._server.server_address[1]
        connection_info = {"port": port, "token": self._token, "pid": pid}
        write_private_file(self._lab_file, json.dumps(connection_info).encode())

    def close(self) -> None:
        """Stop listening."""
        self._server.shutdown()
        self._server.server_close()


def send_action(
    directory: Path, action: str, node: str | None = None, *, timeout: float = SETUP_TIMEOUT
) -> str:
    """Run an action in the lab in ``directory`` and return its output. Raises EtcdTuiError."""
    connection_info = read_lab_file(directory)
    request = {"token": connection_info["token"], "action": action, "node": node}
    try:
        with socket.create_connection((paths.LOOPBACK, int(connection_info["port"])), timeout) as connection:
            connection.sendall(json.dumps(request).encode() + b"\n")
            line = connection.makefile("rb").readline()
            response = json.loads(line)
    except TimeoutError as exc:
        raise TimedOut(
            f"The lab in {directory} did not finish “{action}” within {timeout:g} s.",
            "This machine may be overloaded. Stop other work, then try again.",
        ) from exc
    except (OSError, ValueError) as exc:
        raise Unreachable(
            f"The lab in {directory} is not responding: {exc}.", "Is it still running there?"
        ) from exc
    if response.get("ok"):
        return str(response.get("text", ""))
    if response.get("refused"):
        raise NotAllowed(str(response.get("text")))
    raise CommandFailed(str(response.get("text")))


def read_lab_file(directory: Path) -> dict[str, Any]:
    """Read the lab.json in a directory. Raises ConfigError."""
    try:
        return dict(json.loads(paths.get_lab_file_path(directory).read_text(encoding="utf-8")))
    except (OSError, ValueError) as exc:
        raise ConfigError(
            f"There is no running lab in {directory}.",
            Advice("Start one with:", ShellCommand(f"etcdtui lab up {shlex.quote(str(directory))}")),
        ) from exc


class _ControlTcpServer(socketserver.ThreadingTCPServer):
    daemon_threads = True
    block_on_close = False
    allow_reuse_address = True

    def __init__(self, address: tuple[str, int], token: str, run_action: ActionRunner) -> None:
        self.token, self.run_action = token, run_action
        super().__init__(address, _ControlRequestHandler)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore the error, because it is normal for clients to disconnect."""


class _ControlRequestHandler(socketserver.StreamRequestHandler):
    server: _ControlTcpServer

    def handle(self) -> None:
        """Read one request, check its token, run its action, and send the output or the error."""
        try:
            request = json.loads(self.rfile.readline(65536))
            if not secrets.compare_digest(str(request.get("token")), self.server.token):
                self._send_response(ok=False, text="The lab rejected the token.")
                return
            output = self.server.run_action(str(request["action"]), request.get("node"))
            self._send_response(ok=True, text=output)
        except NotAllowed as exc:
            self._send_response(ok=False, refused=True, text=str(exc))
        except EtcdTuiError as exc:
            self._send_response(ok=False, text=str(exc))
        except (ValueError, KeyError, OSError) as exc:
            self._send_response(ok=False, text=f"The lab could not run the action: {exc}.")

    def _send_response(self, **response: object) -> None:
        self.wfile.write(json.dumps(response).encode() + b"\n")
