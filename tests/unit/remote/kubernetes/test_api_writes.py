"""Writes through the Kubernetes API: the requests that are sent, the command log, and failures."""

import json
import ssl
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import urllib3

from etcdtui.errors import (
    AlreadyExists,
    AuthFailed,
    Conflict,
    ConnectionRefused,
    DatabaseFull,
    Forbidden,
    InvalidObject,
    NotAllowed,
    NotFound,
    TlsFailed,
    UnexpectedOutput,
    Unreachable,
    WriteUnconfirmed,
)
from etcdtui.monitoring.command_log import CommandLog
from etcdtui.openshift import oc_command
from etcdtui.remote.kubernetes.api_errors import ApiBusy, ApiRequest
from etcdtui.remote.kubernetes.transport_errors import make_transport_error
from tests.support.http_servers import QuietHandler, find_closed_address, load_client, serve
from tests.support.waiting import WAIT_TIMEOUT, poll_until

ETCD_PATH = "/apis/operator.openshift.io/v1/etcds/cluster"
SECRET_PATH = "/api/v1/namespaces/openshift-etcd/secrets/etcd-peer-masternode3"
MACHINES_PATH = "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"
APPROVAL_PATH = "/apis/certificates.k8s.io/v1/certificatesigningrequests/csr-x/approval"
DISABLE_GUARD_PATCH = {"spec": {"unsupportedConfigOverrides": {"useUnsupported": True, "other": None}}}


class WriteHandler(QuietHandler):
    """Answers with the server's ``answer`` (status and body), or breaks off after reading it."""

    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        server, data = self.server, self.rfile.read(int(self.headers.get("Content-Length") or 0))
        media = self.headers.get("Content-Type", "")
        server.requests.append((self.command, self.path, media, json.loads(data) if data else None))
        self.close_connection = server.behavior != "answer"
        if server.behavior == "hang":
            server.stopped.wait(WAIT_TIMEOUT)
        elif server.behavior != "break":
            status, body = server.answer
            self.respond(status, body, len(body) + (server.behavior == "cut") * 9)

    do_PUT = do_PATCH = do_DELETE = do_POST


def make_status_response(code: int, message: str, reason: str = "") -> tuple[int, bytes]:
    return code, json.dumps({"kind": "Status", "message": message, "reason": reason}).encode()


@pytest.fixture
def server():
    with serve(WriteHandler) as server:
        server.answer, server.behavior = (200, b"{}"), "answer"
        yield server


@pytest.fixture
def log() -> CommandLog:
    return CommandLog()


@pytest.fixture
def api(server, tmp_path: Path, log: CommandLog):
    api_client = load_client(tmp_path, f"http://{server.address}", log=log)
    yield api_client
    api_client.close()


def test_patch_is_sent_as_a_merge_patch_with_its_null_values(api, server):
    server.answer = 200, b'{"spec": {"x": 1}}'
    assert api.patch(ETCD_PATH, DISABLE_GUARD_PATCH) == {"spec": {"x": 1}}
    assert server.requests == [("PATCH", ETCD_PATH, "application/merge-patch+json", DISABLE_GUARD_PATCH)]


def test_create_and_put_send_the_object_as_json(api, server):
    body = {"kind": "Machine", "metadata": {"name": "prod-master-3"}, "spec": {}}
    server.answer = 201, json.dumps(body).encode()
    assert api.create(MACHINES_PATH, body) == body
    assert api.put(f"{MACHINES_PATH}/prod-master-3", body) == body
    assert [(method, url, sent) for method, url, _, sent in server.requests] == [
        ("POST", MACHINES_PATH, body),
        ("PUT", f"{MACHINES_PATH}/prod-master-3", body),
    ]
    assert {media for _, _, media, _ in server.requests} == {"application/json"}


def test_delete_sends_options_only_when_preconditions_are_given(api, server):
    api.delete(SECRET_PATH)
    api.delete(SECRET_PATH, {"preconditions": {"uid": "u-1"}})
    assert server.requests[0][::3] == ("DELETE", None)
    assert server.requests[1][3] == {
        "kind": "DeleteOptions",
        "apiVersion": "v1",
        "preconditions": {"uid": "u-1"},
    }


def test_dry_run_delete_with_options_sets_dry_run_in_the_body(api, server):
    api.delete(SECRET_PATH, {"preconditions": {"uid": "u-1"}}, dry_run=True)
    assert server.requests[0][3]["dryRun"] == ["All"]


def test_strict_creation_asks_the_server_to_reject_unknown_fields(api, server):
    api.create("/api/v1/namespaces/a/secrets", {"kind": "Secret"}, dry_run=True, strict=True)
    assert urlsplit(server.requests[0][1]).query == "dryRun=All&fieldValidation=Strict"


def test_dry_run_patch_is_marked_in_the_query_and_the_command_log(api, server, log):
    api.patch(ETCD_PATH, DISABLE_GUARD_PATCH, dry_run=True)
    assert urlsplit(server.requests[0][1]).query == "dryRun=All"
    assert log.records()[0].command.endswith("--dry-run=server")


@pytest.mark.parametrize(
    ("answer", "error", "expected"),
    [
        (make_status_response(401, "Unauthorized"), AuthFailed, "does not accept the credentials"),
        (make_status_response(404, "no such"), NotFound, "has no etcd/cluster: no such"),
        (make_status_response(409, "modified", "Conflict"), Conflict, "did not patch etcd/cluster.*modified"),
        (make_status_response(409, "is there", "AlreadyExists"), AlreadyExists, "is there"),
        (
            make_status_response(422, 'spec.x: Invalid value: "7"'),
            InvalidObject,
            'refuses to patch etcd/cluster: spec.x: .*"7"',
        ),
        (make_status_response(400, "bad"), InvalidObject, "bad"),
        (make_status_response(429, "slow down"), ApiBusy, "too busy"),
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
    api, server, log, answer, error, expected
):
    server.answer = answer
    with pytest.raises(error, match=expected) as caught:
        api.patch(ETCD_PATH, DISABLE_GUARD_PATCH)
    assert len(server.requests) == 1  # a write is never retried automatically
    assert log.records()[0].error == caught.value.message


def test_throttled_write_is_not_reported_as_unconfirmed(api, server):
    server.answer = make_status_response(429, "slow down")
    with pytest.raises(Unreachable) as caught:
        api.delete(SECRET_PATH)
    assert not isinstance(caught.value, WriteUnconfirmed)


def test_forbidden_write_names_the_missing_permission(api, server):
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
def test_write_is_unconfirmed_when_the_response_is_lost(api, server, behavior):
    server.behavior = behavior
    with pytest.raises(
        WriteUnconfirmed, match=r"was asked to patch etcd/cluster.*unknown whether this took effect"
    ):
        api.patch(
            ETCD_PATH,
            DISABLE_GUARD_PATCH,
            timeout=(WAIT_TIMEOUT, 0.1 if behavior == "hang" else WAIT_TIMEOUT),
        )
    assert len(poll_until(lambda: server.requests)) == 1


def test_lost_response_is_not_mistaken_for_an_earlier_refusal_that_is_being_handled(api, server, tmp_path):
    server.behavior = "break"
    with closing(load_client(tmp_path, f"http://{find_closed_address()}")) as closed_api:
        try:
            closed_api.get(ETCD_PATH)
        except ConnectionRefused:
            with pytest.raises(WriteUnconfirmed):
                api.patch(ETCD_PATH, DISABLE_GUARD_PATCH)
    assert len(server.requests) == 1


@pytest.mark.parametrize(
    ("cause", "expected"),
    [
        (TimeoutError("timed out"), WriteUnconfirmed),
        (ssl.SSLError(1, "[SSL: SSLV3_ALERT_BAD_RECORD_MAC] ssl/tls alert bad record mac"), WriteUnconfirmed),
        (ssl.SSLError(1, "[SSL: TLSV1_ALERT_UNKNOWN_CA] tlsv1 alert unknown ca"), TlsFailed),
        (ssl.SSLError(1, "[SSL: TLSV1_ALERT_DECRYPT_ERROR] tlsv1 alert decrypt error"), TlsFailed),
        (ssl.SSLError(1, "[SSL: SSLV3_ALERT_BAD_CERTIFICATE] ssl/tls alert bad certificate"), TlsFailed),
    ],
    ids=repr,
)
def test_only_a_failed_handshake_shows_that_a_write_was_not_sent(cause, expected):
    pool = urllib3.HTTPSConnectionPool("api.alerting.example.com")
    if isinstance(cause, TimeoutError):
        exc = urllib3.exceptions.ReadTimeoutError(pool, ETCD_PATH, "Read timed out.")
    else:
        exc = urllib3.exceptions.SSLError(cause)
    exc.__cause__ = cause
    assert type(make_transport_error(pool.host, ApiRequest("patch", ETCD_PATH, (1, 1)), exc)) is expected


def test_refused_connection_is_not_an_unconfirmed_write(tmp_path, log):
    api = load_client(tmp_path, f"http://{find_closed_address()}", log=log)
    with pytest.raises(ConnectionRefused, match="nothing is listening"):
        api.patch(ETCD_PATH, DISABLE_GUARD_PATCH)
    api.close()


def test_read_only_client_sends_no_writes(tmp_path, server, log):
    api = load_client(tmp_path, f"http://{server.address}", log=log, read_only=True)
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


def test_every_write_is_logged_as_the_equivalent_oc_command(api, server, log):
    api.patch(ETCD_PATH, {"spec": {"a": None}})
    api.delete(SECRET_PATH)
    api.create(MACHINES_PATH, {"metadata": {"name": "m-3"}})
    api.put(APPROVAL_PATH, {"status": {"conditions": [{"type": "Approved"}]}})
    assert [(r.host, r.status, r.command) for r in log.records()] == [
        (server.address, 0, """oc patch etcd/cluster --type=merge -p '{"spec": {"a": null}}'"""),
        (server.address, 0, "oc delete secret -n openshift-etcd etcd-peer-masternode3 --wait=false"),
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
def test_requests_are_formatted_as_oc_commands_without_secret_data(verb, path, body, command):
    line = " ".join(oc_command.build_oc_command(verb, path, body))
    assert command in line
    assert "hush" not in line
