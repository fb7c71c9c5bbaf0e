"""Audit logs are read through a loopback API server when the hosts have no SSH."""

import contextlib
import json
import subprocess
import threading
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui import parallel
from etcdtui.monitoring import audit_reader
from etcdtui.openshift.etcd_pod import build_pod_layout
from etcdtui.openshift.host import audit_log
from etcdtui.openshift.paths import Layout
from tests.support.clusters.views import NODE_NAMES, make_healthy_view
from tests.support.http_servers import QuietHandler, load_client, serve
from tests.support.waiting import WAIT_TIMEOUT

TAIL_BYTES = 2000
DENIAL = 'nodes "m" is forbidden: User "dev" cannot get resource "nodes/proxy" in API group ""'


def make_event(account: str, verb: str = "list", **changes) -> bytes:
    event = {
        "stage": "ResponseComplete",
        "verb": verb,
        "user": {"username": account},
        "objectRef": {"resource": "secrets", "namespace": "shop"},
        "requestReceivedTimestamp": "2026-09-21T02:00:00.000000Z",
        "stageTimestamp": "2026-09-21T02:00:00.500000Z",
        **changes,
    }
    return json.dumps(event, separators=(",", ":")).encode() + b"\n"


LOG = make_event("earlier") * 100 + make_event("scanner") * 20


class NodeProxyHandler(QuietHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        status, body = self.server.respond(int(self.headers["Range"].removeprefix("bytes=-")))
        with contextlib.suppress(ConnectionError):
            self.respond(status, body)


@pytest.fixture
def server():
    with serve(NodeProxyHandler) as server:
        yield server


@pytest.fixture
def read_audit(server, tmp_path, monkeypatch):
    monkeypatch.setattr(audit_log, "API_TAIL_BYTES", TAIL_BYTES)
    api = load_client(tmp_path, f"http://{server.address}")
    cluster = SimpleNamespace(
        view=make_healthy_view,
        get_read_layout=lambda host: build_pod_layout(f"etcd-{host}"),
        get_login_client=lambda: api,
    )
    yield lambda: audit_reader.read_audit(cluster, lambda: 1.0)
    api.close()


def test_only_the_end_of_each_log_is_read_through_the_node_proxy(server, read_audit):
    server.respond = lambda size: (206, LOG[-size:])
    audit = read_audit()
    event_count = len(NODE_NAMES) * (TAIL_BYTES // len(make_event("scanner")))
    assert [(row.account, row.count) for row in audit.requests] == [("scanner", event_count)]
    assert not audit.read_errors
    assert sorted(server.requests) == [
        f"/api/v1/nodes/{name}/proxy/logs/kube-apiserver/audit.log" for name in NODE_NAMES
    ]


@pytest.mark.parametrize(
    ("status", "body", "message"),
    [
        (403, json.dumps({"message": DENIAL}).encode(), "for the permission “get nodes/proxy”, or use SSH"),
        (404, b"404 page not found", "serves no /var/log/kube-apiserver/audit.log for masternode1"),
        (200, LOG, "did not send the end of the audit log of masternode1. Read it with: oc adm node-logs"),
    ],
    ids=["forbidden", "missing", "range ignored"],
)
def test_log_that_cannot_be_read_is_explained_and_names_no_account(server, read_audit, status, body, message):
    server.respond = lambda size: (status, body)
    audit = read_audit()
    assert message in audit.read_errors[0] and not audit.requests and not audit.is_outdated


@pytest.mark.parametrize(
    ("limit", "value"), [("_API_TIMEOUTS", (WAIT_TIMEOUT, 0.1)), ("AUDIT_READ_TIMEOUT", 0.1)]
)
def test_log_that_does_not_arrive_is_given_up(server, read_audit, monkeypatch, limit, value):
    released = threading.Event()
    server.respond = lambda size: (206, b"") if released.wait(WAIT_TIMEOUT) else (500, b"")
    monkeypatch.setattr(audit_reader, limit, value)
    try:
        assert "masternode1 did not arrive in time" in read_audit().read_errors[0]
    finally:
        released.set()


def test_downloaded_log_is_reduced_to_what_the_script_prints_on_the_host(tmp_path):
    layout = Layout(str(tmp_path), sudo=())
    log = Path(layout.resolve(audit_log.AUDIT_LOG_PATH))
    log.parent.mkdir(parents=True)
    events = [
        b'cut line","verb":"list"}\n',
        make_event("Jane Doe", objectRef={"resource": "nodes"}),
        make_event("sync", "update", requestObject={"username": "hunter2"}),
        make_event("kubelet", "watch"),
        make_event("unfinished", stage="RequestReceived"),
        make_event("no object", objectRef=None),
        b"[1]\n\xff\n",
    ]
    log.write_bytes(b"".join(events))
    printed = subprocess.run(audit_log.build_audit_script(layout), capture_output=True, check=True).stdout
    assert audit_log.extract_requests(log.read_bytes()) == printed and printed.count(b"\n") == 2


def test_line_break_in_a_field_does_not_add_a_request():
    event = make_event("a\nb", objectRef={"resource": "pods", "namespace": "x y\nz"})
    assert audit_log.extract_requests(event).endswith(b" list pods x_y_z a b\n")


def test_bug_while_reading_an_audit_log_is_reported_as_a_read_error(monkeypatch):
    monkeypatch.setattr(parallel, "log", Mock())
    cluster = SimpleNamespace(view=make_healthy_view, get_read_layout=Mock(side_effect=KeyError("defect")))
    assert len(audit_reader.read_audit(cluster, lambda: 1.0).read_errors) == 3
