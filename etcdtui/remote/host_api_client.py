"""Reads from the API server of one host, with that host's oc. The credentials never leave the host."""

from __future__ import annotations

import json
import re
from typing import Any

from etcdtui.errors import NotFound, UnexpectedOutput, Unreachable
from etcdtui.openshift.api_ready import get_localhost_kubeconfig
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.watches import HTTP_GONE
from etcdtui.remote.runner import CommandResult, Runner
from etcdtui.shell import load_script

REQUEST_TIMEOUT = 5  # seconds
COMMAND_MARGIN_SECONDS = 10  # to connect to the host and start oc

_READ_SCRIPT = load_script("probe/api_server")
_STATUS_REASON_PATTERN = re.compile(r"^Error from server \((\w+)\)", re.MULTILINE)


class HostApiClient:
    """Its methods raise the errors of the runner, Unreachable, NotFound and UnexpectedOutput."""

    def __init__(self, runner: Runner, layout: Layout) -> None:
        self._runner, self._layout = runner, layout

    def get(self, path: str) -> dict[str, Any]:
        """Return the object or list at ``path``, which may include a query."""
        result = self._run_oc(path, REQUEST_TIMEOUT)
        self._require_success(path, result)
        return self._parse_object(result.stdout)

    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]:
        """Return the events after revision ``since``. A 410 response becomes the equivalent ERROR event."""
        query = f"watch=1&resourceVersion={since}&timeoutSeconds={seconds}"
        result = self._run_oc(f"{path}?{query}", seconds + REQUEST_TIMEOUT)
        if _find_status_reason(result) in ("Gone", "Expired"):
            return [{"type": "ERROR", "object": {"kind": "Status", "code": HTTP_GONE}}]
        self._require_success(path, result)
        return [self._parse_object(line) for line in result.stdout.splitlines() if line.strip()]

    def _run_oc(self, path: str, seconds: int) -> CommandResult:
        arguments = (get_localhost_kubeconfig(self._layout), path, str(seconds))
        argv = (*self._layout.sudo, "sh", "-c", _READ_SCRIPT, "etcdtui-api-read", *arguments)
        return self._runner.run(argv, timeout=seconds + COMMAND_MARGIN_SECONDS)

    def _require_success(self, path: str, result: CommandResult) -> None:
        if _find_status_reason(result) == "NotFound":
            raise NotFound(f"The API server on {self._runner.host} has no {path}.")
        if not result.ok:
            raise Unreachable(f"The API server on {self._runner.host} cannot be queried: {result.reason}.")

    def _parse_object(self, body: bytes) -> dict[str, Any]:
        try:
            document = json.loads(body)
        except ValueError:
            document = None
        if not isinstance(document, dict):
            raise UnexpectedOutput(f"The API server on {self._runner.host} did not respond with an object.")
        return document


def _find_status_reason(result: CommandResult) -> str:
    match = _STATUS_REASON_PATTERN.search(result.stderr_text())
    return match[1] if match else ""
