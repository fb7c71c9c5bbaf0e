"""The control connection to a running lab: one line of JSON each way over loopback, protected by a token."""

from __future__ import annotations

import json
import secrets
import socket
import socketserver
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

from etcdtui.errors import CommandFailed, ConfigError, EtcdTuiError, NotAllowed, Unreachable
from etcdtui.lab import paths as places
from etcdtui.lab.hosts.certificates import write_private

Do = Callable[[str, str | None], str]


class ControlServer:
    """Accepts commands until it is closed, and passes them to ``run_action``."""

    def __init__(self, directory: Path, do: Do) -> None:
        self._token = secrets.token_hex(16)
        self._server = _Server((places.LOOPBACK, 0), self._token, do)
        threading.Thread(target=self._server.serve_forever, args=(0.1,), daemon=True).start()
        self._file = places.lab_file(directory)

    def publish(self, pid: int) -> None:
        """Write lab.json, which makes the lab available."""
        told = {"port": self._server.server_address[1], "token": self._token, "pid": pid}
        write_private(self._file, json.dumps(told).encode())

    def close(self) -> None:
        """Stop listening."""
        self._server.shutdown()
        self._server.server_close()


def send(directory: Path, action: str, node: str | None = None, *, timeout: float = 60) -> str:
    """Run an action in the lab in ``directory`` and return its output. Raises EtcdTuiError."""
    known = read(directory)
    order = {"token": known["token"], "action": action, "node": node}
    try:
        with socket.create_connection((places.LOOPBACK, int(known["port"])), timeout) as connection:
            connection.sendall(json.dumps(order).encode() + b"\n")
            line = connection.makefile("rb").readline()
            answer = json.loads(line)
    except (OSError, ValueError) as exc:
        raise Unreachable(
            f"The lab in {directory} is not responding: {exc}.", "Is `etcdtui lab up` still running there?"
        ) from exc
    if answer.get("ok"):
        return str(answer.get("text", ""))
    if answer.get("refused"):
        raise NotAllowed(str(answer.get("text")))
    raise CommandFailed(str(answer.get("text")))


def read(directory: Path) -> dict[str, Any]:
    """Read the lab.json in a directory. Raises ConfigError."""
    try:
        return dict(json.loads(places.lab_file(directory).read_text(encoding="utf-8")))
    except (OSError, ValueError) as exc:
        raise ConfigError(
            f"There is no running lab in {directory}.", f"Start one with: etcdtui lab up {directory}"
        ) from exc


class _Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    block_on_close = False
    allow_reuse_address = True

    def __init__(self, address: tuple[str, int], token: str, do: Do) -> None:
        self.token, self.do = token, do
        super().__init__(address, _Handler)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore the error, because it is normal for clients to disconnect."""


class _Handler(socketserver.StreamRequestHandler):
    server: _Server

    def handle(self) -> None:
        try:
            order = json.loads(self.rfile.readline(65536))
            if not secrets.compare_digest(str(order.get("token")), self.server.token):
                self._answer(ok=False, text="The lab rejected the token.")
                return
            self._answer(ok=True, text=self.server.do(str(order["action"]), order.get("node")))
        except NotAllowed as exc:
            self._answer(ok=False, refused=True, text=str(exc))
        except EtcdTuiError as exc:
            self._answer(ok=False, text=str(exc))
        except (ValueError, KeyError, OSError) as exc:
            self._answer(ok=False, text=f"The lab could not run the action: {exc}.")

    def _answer(self, **answer: object) -> None:
        self.wfile.write(json.dumps(answer).encode() + b"\n")
