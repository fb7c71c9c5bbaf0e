"""An HTTPS store that refuses an upload at once, and closes the connection without reading the file."""

import http.server
import ssl
import threading

import pytest

from etcdtui.errors import AuthFailed, Forbidden
from etcdtui.stores.base import StoreFault, StoreFull
from etcdtui.stores.nexus import NexusStore
from tests.live.store_servers import make_certificate
from tests.support.http_servers import QuietHandler

pytestmark = [pytest.mark.live, pytest.mark.tier("ci")]


class RefusingHandler(QuietHandler):
    disable_nagle_algorithm = True  # a reset discards what has not been sent

    def do_HEAD(self):
        self.send_error(404)

    def do_PUT(self):
        self.send_error(*self.server.refusal)


@pytest.mark.parametrize(
    ("refusal", "kind", "hint"),
    [
        ((401,), AuthFailed, "No login was found"),
        ((403,), Forbidden, "No login was found"),
        ((405,), StoreFault, "hosted repository"),
        ((409,), StoreFault, "missing directories"),
        ((413,), StoreFull, "too large"),
        ((400, "Repository is read only: etcd"), StoreFault, "The store is read-only"),
        ((503, "Nexus Repository Manager is in read-only mode"), StoreFault, "The store is read-only"),
        ((500, "No space left on device"), StoreFull, "The store is full"),
    ],
)
def test_early_refusal_of_a_large_upload_is_reported_with_its_cause(
    tmp_path, monkeypatch, refusal, kind, hint
):
    monkeypatch.setenv("no_proxy", "*")
    make_certificate(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "crt", tmp_path / "key")
    with (tmp_path / "file").open("wb") as file:
        file.truncate(64 << 20)  # more than the sockets can buffer
    with http.server.HTTPServer(("127.0.0.1", 0), RefusingHandler) as server:
        server.socket, server.refusal = context.wrap_socket(server.socket, server_side=True), refusal
        store = NexusStore("nexus", f"https://127.0.0.1:{server.server_port}", ca=str(tmp_path / "crt"))
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            with pytest.raises(kind, match=hint):
                store.put(tmp_path / "file", "x", "")
        finally:
            server.shutdown()
