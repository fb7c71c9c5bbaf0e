"""The client for the API server of one host, through that host's oc. The credentials never leave the host.

Each request of oc is raw, which needs no discovery and writes no cache. oc prints no HTTP status, so that is
rebuilt from its message. After a write, an unknown message means that the result is unknown. oc runs without
nice, which has no effect between cgroups, and so would not protect etcd.
"""

import json
import math
import secrets
from collections.abc import Sequence
from dataclasses import replace
from typing import Any
from urllib.parse import urlencode

from etcdtui.advice_text import Advice
from etcdtui.errors import (
    AuthFailed,
    Conflict,
    ConnectionRefused,
    EtcdTuiError,
    HostKeyChanged,
    HostKeyUnknown,
    NameNotResolved,
    RequestTimedOut,
    TlsFailed,
    Unreachable,
)
from etcdtui.etcd.gzip_body import unpack_if_gzip
from etcdtui.guidance.current_hints import format_help_command
from etcdtui.model.cluster.probes.api_server import ETCD_HEALTH_PATH
from etcdtui.openshift import host_oc
from etcdtui.openshift.api_identity import FIELD_MANAGER
from etcdtui.openshift.host_oc import ConnectionFault, OcAnswer
from etcdtui.openshift.json_values import apply_merge_patch, text_at
from etcdtui.openshift.operators import SECRETS_PATH
from etcdtui.openshift.paths import Layout
from etcdtui.remote.kubernetes import api_errors
from etcdtui.remote.kubernetes.api_errors import ApiRequest
from etcdtui.remote.kubernetes.base_client import (
    READ_TIMEOUTS,
    BaseApiClient,
    Query,
    WriteLog,
    is_etcd_secret,
)
from etcdtui.remote.runner import Runner
from etcdtui.text import sanitize

READY_PATH = "/readyz"
READY_TIMEOUTS = (3.0, 5.0)  # seconds
COMMAND_MARGIN_SECONDS = 10  # to connect to the host and start oc
MAX_PATCH_ATTEMPTS = 5

_OC_VERB_BY_METHOD = {"POST": "create", "PUT": "replace", "DELETE": "delete"}
_NO_PATH = "-"
_ERRORS_BEFORE_COMMAND = (ConnectionRefused, NameNotResolved, AuthFailed, HostKeyUnknown, HostKeyChanged)


class HostApiClient(BaseApiClient):
    """Raises the same errors as the direct client. A failure of the runner is an outage: Unreachable."""

    list_page_size = 250  # a runner takes 8 MB of output, and a Node may have 30 kB without gzip

    def __init__(
        self, runner: Runner, layout: Layout, log: WriteLog | None = None, *, read_only: bool = False
    ) -> None:
        super().__init__(log, read_only=read_only)
        self._runner, self._layout, self.host = runner, layout, runner.host
        self._prefetched: dict[str, OcAnswer] = {}

    @property
    def server(self) -> str:
        return f"on {self.host}"

    def require_ready(self) -> None:
        """Raise an error unless this server is ready and can use etcd.

        One that is still starting may deny that an object exists.
        """
        answer, etcd_answer = self._read([READY_PATH, ETCD_HEALTH_PATH], READY_TIMEOUTS[1], SECRETS_PATH)
        self._prefetched[READY_PATH] = answer
        try:
            self.get_text(READY_PATH, (), READY_TIMEOUTS)
        except Unreachable as error:
            if failed_checks := host_oc.list_failed_checks(answer.errors):
                message = f"The API {self.server} is not ready: {', '.join(failed_checks)} failed."
                raise Unreachable(message, error.hint) from error
            raise
        if etcd_answer.status and host_oc.has_etcd_check_failed(etcd_answer.errors):
            raise Unreachable(
                f"The API {self.server} is running, but cannot use etcd.",
                Advice("See", format_help_command("api-down")),
            )

    def prefetch(self, requests: Sequence[tuple[str, Query | None]]) -> None:
        """Read objects, and lists with their queries, in one command. Each answer serves one request."""
        urls = [
            path if query is None else _build_url(path, self._add_paging(query)) for path, query in requests
        ]
        self._prefetched = dict(zip(urls, self._read(urls, READ_TIMEOUTS[1], SECRETS_PATH), strict=True))

    def _request_body(self, method: str, request: ApiRequest, query: Query, content_type: str = "") -> bytes:
        if method in ("POST", "PUT", "PATCH"):  # or the server would record oc as the owner of the fields
            query = (*query, ("fieldManager", FIELD_MANAGER))
        url = _build_url(request.path, query)
        if method == "PATCH":
            return self._patch(request, url)
        if method == "DELETE":
            # oc sends a body in any case, and then the server ignores the query and would delete for real.
            dry_run = {"dryRun": ["All"]} if request.dry_run else {}
            options = {"kind": "DeleteOptions", "apiVersion": "v1", **(request.body or {}), **dry_run}
            return self._send(request, method, url, options)
        if method != "GET":
            return self._send(request, method, url, request.body)
        answer = self._prefetched.pop(url, None) or self._read([url], request.timeout[1], SECRETS_PATH)[0]
        body = self._require_success(request, answer)
        if is_etcd_secret(request.path):  # as the direct client gets it, so that it is not taken for empty
            metadata = self._parse_object(request, body).get("metadata", {})
            partial = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": metadata}
            return json.dumps(partial).encode()
        return body

    def _patch(self, request: ApiRequest, url: str) -> bytes:
        """Do what the server does for a merge patch: replace the object unless it has changed meanwhile.

        ``oc patch`` has no raw form. It needs discovery, and older releases take the patch only as an
        argument and know no subresources.
        """
        read = replace(request, verb="get", body=None)
        attempts_left = 1 if text_at(request.body, "metadata", "resourceVersion") else MAX_PATCH_ATTEMPTS
        while True:
            (answer,) = self._read([request.path], READ_TIMEOUTS[1], _NO_PATH)
            current = self._parse_object(read, self._require_success(read, answer))
            try:
                return self._send(request, "PUT", url, apply_merge_patch(current, request.body))
            except Conflict:
                attempts_left -= 1
                if not attempts_left:
                    raise

    def _read(self, urls: Sequence[str], timeout: float, hidden_secrets_path: str) -> list[OcAnswer]:
        marker, seconds = _make_marker(), math.ceil(timeout)
        argv = host_oc.build_read_command(self._layout, marker, seconds, urls, hidden_secrets_path)
        rounds = math.ceil(len(urls) / host_oc.PARALLEL_READS)
        try:
            result = self._runner.run(argv, timeout=rounds * seconds + COMMAND_MARGIN_SECONDS)
            output = unpack_if_gzip(result.stdout)
        except EtcdTuiError as error:
            raise self._make_outage_error(error.message, error.hint) from error
        answers = host_oc.parse_answers(output, marker)
        if len(answers) != len(urls):
            raise self._make_outage_error(f"{result.reason}.")
        return answers

    def _send(self, request: ApiRequest, method: str, url: str, body: Any) -> bytes:
        marker, seconds = _make_marker(), math.ceil(request.timeout[1])
        argv = host_oc.build_write_command(self._layout, marker, seconds, _OC_VERB_BY_METHOD[method], url)
        try:
            result = self._runner.run(
                argv, timeout=seconds + COMMAND_MARGIN_SECONDS, stdin=json.dumps(body).encode()
            )
        except _ERRORS_BEFORE_COMMAND as error:
            raise self._make_outage_error(error.message, error.hint) from error
        except EtcdTuiError as error:
            reason = f"its answer was lost ({error.message.rstrip('.')})"
            raise api_errors.make_unconfirmed_write_error(self.server, request, reason) from error
        if answers := host_oc.parse_answers(result.stdout, marker):
            return self._require_success(request, answers[0])
        if result.status == host_oc.NOT_STARTED_EXIT_CODE:
            raise self._make_outage_error(f"{result.reason}.")
        raise api_errors.make_unconfirmed_write_error(self.server, request, f"oc failed ({result.reason})")

    def _require_success(self, request: ApiRequest, answer: OcAnswer) -> bytes:
        if answer.status == 0:
            return answer.body
        response = host_oc.rebuild_response(answer.errors)
        if response is None:
            raise self._make_connection_error(request, answer)
        error = api_errors.make_status_error(self.server, "that node's kubeconfig", request, *response)
        if isinstance(error, AuthFailed):
            error.hint = Advice("Its certificate may have expired. See", format_help_command("api-down"))
        raise error

    def _make_connection_error(self, request: ApiRequest, answer: OcAnswer) -> EtcdTuiError:
        reason = sanitize(answer.errors.rpartition("\n")[2], 200).rstrip(".") or f"exit code {answer.status}"
        fault = host_oc.classify_connection_fault(answer.errors)
        if fault is ConnectionFault.REFUSED:
            return ConnectionRefused(
                f"The API {self.server} refuses the connection: nothing is listening there.",
                "Is the API server up?",
            )
        if fault is ConnectionFault.TLS:
            return TlsFailed(
                f"The TLS handshake with the API {self.server} failed: {reason}.",
                Advice("See", format_help_command("api-down")),
            )
        if request.is_write:
            return api_errors.make_unconfirmed_write_error(self.server, request, f"oc failed ({reason})")
        if fault is ConnectionFault.TIMEOUT:
            return RequestTimedOut(
                f"The API {self.server} gave no answer to {request.path} within {request.timeout[1]:g} s."
            )
        return self._make_outage_error(f"{reason}.")

    def _make_outage_error(self, detail: str, hint: str = "") -> Unreachable:
        return Unreachable(f"The API {self.server} cannot be queried: {detail}", hint)


def _build_url(path: str, query: Query) -> str:
    if not query:
        return path
    return f"{path}{'&' if '?' in path else '?'}{urlencode(list(query))}"


def _make_marker() -> str:
    """A log may contain any fixed text."""
    return secrets.token_hex(8)
