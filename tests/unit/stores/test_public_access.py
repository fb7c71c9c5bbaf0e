"""A store that everybody can read is refused, and a private one is not."""

import importlib.util
from email.utils import formatdate

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.stores.base import StoreFault
from etcdtui.stores.nexus import NexusStore
from etcdtui.stores.public_access import require_private
from etcdtui.stores.s3 import S3Store
from tests.support.aws import isolate_aws_environment
from tests.support.http_servers import QuietHandler, serve

NEEDS_BOTO = pytest.mark.skipif(not importlib.util.find_spec("boto3"), reason="boto3 is not installed")


class Handler(QuietHandler):
    """The server's ``anonymous`` has the statuses for a missing and an existing file without a login."""

    def do_PUT(self):
        self.server.files[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200)

    def do_GET(self):
        exists = self.path in self.server.files
        statuses = (404, 200) if self.headers["Authorization"] else self.server.anonymous
        self.send_response(statuses[exists])
        self.send_header("Content-Length", "0")
        self.send_header("Last-Modified", formatdate(usegmt=True))
        self.end_headers()

    do_HEAD = do_GET

    def do_DELETE(self):
        del self.server.files[self.path]
        self.respond(204)


@pytest.fixture
def server():
    with serve(Handler) as server:
        server.files = {}
        yield server


def open_store(kind, server, request):
    url = f"http://{server.address}"
    if kind != "s3":
        path = "repository/etcd" if kind == "nexus" else "dav"
        return NexusStore("far", f"{url}/{path}", login=("me", "secret"), plain=True)
    request.getfixturevalue("shared_boto_loader")
    isolate_aws_environment(request.getfixturevalue("monkeypatch"))
    return S3Store("far", "etcd", endpoint=url, region="eu", plain=True)


@pytest.mark.parametrize(
    ("kind", "anonymous"),
    [
        ("nexus", (404, 200)),
        ("http", (404, 200)),
        ("http", (403, 200)),
        pytest.param("s3", (403, 206), marks=NEEDS_BOTO),
    ],
)
def test_store_that_everybody_can_read_is_refused(server, request, kind, anonymous):
    server.anonymous = anonymous
    with pytest.raises(NotAllowed, match="Everybody can read far") as refusal:
        require_private(open_store(kind, server, request), "prod/a")
    assert "age_recipients" in refusal.value.hint and not server.files


@pytest.mark.parametrize(
    ("kind", "status"),
    [
        ("nexus", 401),
        ("nexus", 403),
        ("nexus", 404),
        ("http", 404),
        pytest.param("s3", 403, marks=NEEDS_BOTO),
    ],
)
def test_private_store_is_accepted_and_keeps_its_login(server, request, kind, status):
    server.anonymous = (status, status)
    store = open_store(kind, server, request)
    require_private(store, "prod/a")
    assert store.stat("prod/a/x") is None and not server.files


def test_server_error_does_not_pass_for_a_denial(server, request):
    server.anonymous = (503, 503)
    with pytest.raises(StoreFault, match="Could not check who can read"):
        require_private(open_store("nexus", server, request), "prod/a")
