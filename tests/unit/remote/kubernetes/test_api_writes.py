"""Writes through the Kubernetes API: the requests that are sent, the command log, and failures."""

from __future__ import annotations

import http.server
import json
import socket
import threading
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from etcdtui.errors import (
    AlreadyExists,
    AuthFailed,
    Conflict,
    ConnectionRefused,
    DatabaseFull,
    EtcdTuiError,
    Forbidden,
    InvalidObject,
    NotAllowed,
    NotFound,
    UnexpectedOutput,
    Unreachable,
    WriteUnconfirmed,
)
from etcdtui.monitoring.command_log import CommandLog
from etcdtui.openshift import oc_command
from etcdtui.remote.kubernetes.api_client import ApiClient
from tests.support.waiting import WAIT_TIMEOUT

ETCD_PATH = "/apis/operator.openshift.io/v1/etcds/cluster"
SECRET_PATH = "/api/v1/namespaces/openshift-etcd/secrets/etcd-peer-masternode3"
MACHINES_PATH = "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"
APPROVAL_PATH = "/apis/certificates.k8s.io/v1/certificatesigningrequests/csr-x/approval"
DISABLE_GUARD_PATCH = {"spec": {"unsupportedConfigOverrides": {"useUnsupported": True, "other": None}}}


class FakeApiServer:
    """Answers every request with ``answer`` (status and body), or breaks off after reading it."""

    def __init__(self) -> None:
        self.answer: tuple[int, bytes] = (200, b"{}")
        self.requests: list[tuple[str, str, str, Any]] = []
        self.behavior = "answer"
        self.stopped = threading.Event()
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def do_POST(self) -> None:
                data = self.rfile.read(int(self.headers.get("Content-Length") or 0))
                media = self.headers.get("Content-Type", "")
                outer.requests.append((self.command, self.path, media, json.loads(data) if data else None))
                self.close_connection = outer.behavior != "answer"
                if outer.behavior == "hang":
                    outer.stopped.wait(WAIT_TIMEOUT)
                if outer.behavior in {"hang", "break"}:
                    return
                status, body = outer.answer
                self.send_response(status)
                self.send_header("Content-Length", str(len(body) + (outer.behavior == "cut") * 9))
                self.end_headers()
                self.wfile.write(body)

            do_PUT = do_PATCH = do_DELETE = do_POST

            def log_message(self, *_: object) -> None:
                pass

        self.http = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.http.daemon_threads = True
        self.address = f"127.0.0.1:{self.http.server_address[1]}"
        self.thread = threading.Thread(target=self.http.serve_forever, args=(0.02,), daemon=True)
        self.thread.start()

    def stop(self) -> None:
        self.stopped.set()
        self.http.shutdown()
        self.http.server_close()
        self.thread.join()


def make_status_response(code: int, message: str, reason: str = "") -> tuple[int, bytes]:
    return code, json.dumps({"kind": "Status", "message": message, "reason": reason}).encode()


def load_client(directory: Path, address: str, log: CommandLog, *, read_only: bool = False) -> ApiClient:
    path = directory / "config"
    text = {
        "current-context": "a",
        "clusters": [{"name": "c", "cluster": {"server": f"http://{address}"}}],
        "users": [{"name": "u", "user": {"token": "secret"}}],
        "contexts": [{"name": "a", "context": {"cluster": "c", "user": "u"}}],
    }
    path.write_text(json.dumps(text))
    api = ApiClient(str(path), log=log, read_only=read_only)
    api.load()
    return api


@pytest.fixture
def server():
    fake_server = FakeApiServer()
    yield fake_server
    fake_server.stop()


@pytest.fixture
def log() -> CommandLog:
    return CommandLog()


@pytest.fixture
def api(server: FakeApiServer, tmp_path: Path, log: CommandLog):
    api_client = load_client(tmp_path, server.address, log)
    yield api_client
    api_client.close()


def test_patch_is_sent_as_a_merge_patch_with_its_null_values(api: ApiClient, server: FakeApiServer) -> None:
    server.answer = 200, b'{"spec": {"x": 1}}'
    assert api.patch(ETCD_PATH, DISABLE_GUARD_PATCH) == {"spec": {"x": 1}}
    assert server.requests == [("PATCH", ETCD_PATH, "application/merge-patch+json", DISABLE_GUARD_PATCH)]


def test_create_and_put_send_the_object_as_json(api: ApiClient, server: FakeApiServer) -> None:
    body = {"kind": "Machine", "metadata": {"name": "prod-master-3"}, "spec": {}}
    server.answer = 201, json.dumps(body).encode()
    assert api.create(MACHINES_PATH, body) == body
    assert api.put(f"{MACHINES_PATH}/prod-master-3", body) == body
    assert [(method, url, sent) for method, url, _, sent in server.requests] == [
        ("POST", MACHINES_PATH, body),
        ("PUT", f"{MACHINES_PATH}/prod-master-3", body),
    ]
    assert {media for _, _, media, _ in server.requests} == {"application/json"}


def test_delete_sends_options_only_when_preconditions_are_given(
    api: ApiClient, server: FakeApiServer
) -> None:
    api.delete(SECRET_PATH)
    api.delete(SECRET_PATH, {"preconditions": {"uid": "u-1"}})
    assert server.requests[0][::3] == ("DELETE", None)
    assert server.requests[1][3] == {
        "kind": "DeleteOptions",
        "apiVersion": "v1",
        "preconditions": {"uid": "u-1"},
    }


def test_dry_run_delete_with_options_sets_dry_run_in_the_body(api: ApiClient, server: FakeApiServer) -> None:
    api.delete(SECRET_PATH, {"preconditions": {"uid": "u-1"}}, dry_run=True)
    assert server.requests[0][3]["dryRun"] == ["All"]


def test_dry_run_patch_is_marked_in_the_query_and_the_command_log(
    api: ApiClient, server: FakeApiServer, log: CommandLog
) -> None:
    api.patch(ETCD_PATH, DISABLE_GUARD_PATCH, dry_run=True)
    assert urlsplit(server.requests[0][1]).query == "dryRun=All"
    assert log.records()[0].command.endswith("--dry-run=server")


@pytest.mark.parametrize(
    ("answer", "error", "expected"),
    [
        (
            make_status_response(401, "Unauthorized"),
            AuthFailed,
            "does not accept the credentials.*Nothing was written",
        ),
        (make_status_response(404, "no such"), NotFound, "has no etcd/cluster: no such"),
        (make_status_response(409, "modified", "Conflict"), Conflict, "did not patch etcd/cluster.*modified"),
        (make_status_response(409, "is there", "AlreadyExists"), AlreadyExists, "is there"),
        (
            make_status_response(422, 'spec.x: Invalid value: "7"'),
            InvalidObject,
            'refuses to patch etcd/cluster: spec.x: .*"7"',
        ),
        (make_status_response(400, "bad"), InvalidObject, "bad"),
        (make_status_response(429, "slow down"), Unreachable, "too busy.*Nothing was written"),
        (
            make_status_response(500, "etcdserver: request timed out"),
            WriteUnconfirmed,
            "request timed out.*unknown whether",
        ),
        (
            make_status_response(500, "etcdserver: mvcc: database space exceeded"),
            DatabaseFull,
            "etcd is full",
        ),
        ((502, b"<html>"), WriteUnconfirmed, "error 502: <html>.*unknown whether"),
        ((200, b"success"), UnexpectedOutput, "not JSON.*the request succeeded"),
    ],
)
def test_failed_write_reports_whether_it_was_applied_and_is_not_retried(
    api: ApiClient,
    server: FakeApiServer,
    log: CommandLog,
    answer: tuple[int, bytes],
    error: type[EtcdTuiError],
    expected: str,
) -> None:
    server.answer = answer
    with pytest.raises(error, match=expected) as caught:
        api.patch(ETCD_PATH, DISABLE_GUARD_PATCH)
    assert len(server.requests) == 1  # a write is never retried automatically
    assert log.records()[0].error == caught.value.message


def test_throttled_write_is_not_reported_as_unconfirmed(api: ApiClient, server: FakeApiServer) -> None:
    server.answer = make_status_response(429, "slow down")
    with pytest.raises(Unreachable) as caught:
        api.delete(SECRET_PATH)
    assert not isinstance(caught.value, WriteUnconfirmed)


def test_forbidden_write_names_the_missing_permission(api: ApiClient, server: FakeApiServer) -> None:
    message = (
        'secrets "etcd-peer-masternode3" is forbidden: User "jane" cannot delete resource "secrets" in API '
        'group "" in the namespace "openshift-etcd"'
    )
    server.answer = make_status_response(403, message, "Forbidden")
    with pytest.raises(
        Forbidden, match="jane lacks permission to delete secrets in namespace openshift-etcd"
    ):
        api.delete(SECRET_PATH)
    message = (
        'etcds.operator.openshift.io "cluster" is forbidden: User "jane" cannot patch resource "etcds" in '
        'API group "operator.openshift.io" at the cluster scope'
    )
    server.answer = make_status_response(403, message, "Forbidden")
    with pytest.raises(Forbidden, match=r"to patch etcds\.operator\.openshift\.io\.") as caught:
        api.patch(ETCD_PATH, {})
    assert "“patch etcds.operator.openshift.io”" in caught.value.hint


@pytest.mark.parametrize("behavior", ["break", "cut", "hang"])
def test_write_is_unconfirmed_when_the_response_is_lost(
    api: ApiClient, server: FakeApiServer, behavior: str
) -> None:
    server.behavior = behavior
    with pytest.raises(
        WriteUnconfirmed, match=r"was asked to patch etcd/cluster.*unknown whether this took effect"
    ):
        api.patch(ETCD_PATH, DISABLE_GUARD_PATCH, timeout=(1.0, 0.4))
    assert len(server.requests) == 1


def test_refused_connection_reports_that_nothing_was_written(tmp_path: Path, log: CommandLog) -> None:
    with socket.create_server(("127.0.0.1", 0)) as gone:
        address = f"127.0.0.1:{gone.getsockname()[1]}"
    api = load_client(tmp_path, address, log)
    with pytest.raises(ConnectionRefused, match="Nothing was written"):
        api.patch(ETCD_PATH, DISABLE_GUARD_PATCH)
    api.close()


def test_read_only_client_sends_no_writes(tmp_path: Path, server: FakeApiServer, log: CommandLog) -> None:
    api = load_client(tmp_path, server.address, log, read_only=True)
    for write in (
        lambda: api.patch(ETCD_PATH, DISABLE_GUARD_PATCH),
        lambda: api.delete(SECRET_PATH),
        lambda: api.create(MACHINES_PATH, {}),
        lambda: api.put(APPROVAL_PATH, {}),
    ):
        with pytest.raises(NotAllowed, match="is read-only"):
            write()
    assert (server.requests, log.records()) == ([], ())
    api.close()


def test_every_write_is_logged_as_the_equivalent_oc_command(
    api: ApiClient, server: FakeApiServer, log: CommandLog
) -> None:
    api.patch(ETCD_PATH, {"spec": {"a": None}})
    api.delete(SECRET_PATH)
    api.create(MACHINES_PATH, {"metadata": {"name": "m-3"}})
    api.put(APPROVAL_PATH, {"status": {"conditions": [{"type": "Approved"}]}})
    assert [(r.host, r.status, r.command) for r in log.records()] == [
        (server.address, 0, """oc patch etcd/cluster --type=merge -p '{"spec": {"a": null}}'"""),
        (
            server.address,
            0,
            "oc delete secret -n openshift-etcd etcd-peer-masternode3 --wait=false",
        ),
        (server.address, 0, "oc create -n openshift-machine-api -f m-3.yaml"),
        (server.address, 0, "oc adm certificate approve csr-x"),
    ]


@pytest.mark.parametrize(
    ("verb", "path", "body", "command"),
    [
        ("patch", SECRET_PATH, {"data": {"tls.key": "hush"}}, "secret/etcd-peer-masternode3"),
        ("get", "/apis/a.io/v1/things", None, "oc get things.a.io -o json"),
        ("delete", "/api/v1/nodes/n1", None, "oc delete node n1 --wait=false"),
        ("replace", APPROVAL_PATH, {"status": {"conditions": [{"type": "Denied"}]}}, "deny csr-x"),
    ],
)
def test_requests_are_formatted_as_oc_commands_without_secret_data(
    verb: Any, path: str, body: Any, command: str
) -> None:
    line = " ".join(oc_command.build_oc_command(verb, path, body))
    assert command in line
    assert "hush" not in line
