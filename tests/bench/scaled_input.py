"""Generates input of any size: snapshots, backups, API objects, host keys, and clusters in a kubeconfig."""

from __future__ import annotations

import http.server
import json
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import yaml

from etcdtui.model.backups.file_names import format_backup_directory_name
from etcdtui.model.backups.manifest import manifest_to_json
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.csrs import V1_PATH
from tests.bench import synthetic_snapshot
from tests.support.backups.local_backups import write_local_copy
from tests.support.recorded_output import RECORDED_VERSIONS

COUNT_FILE = "count"  # holds the requested size
LARGE_VALUE_BYTES, SMALL_VALUE_BYTES = 256 << 10, 200
MAX_DATABASE_BYTES = 16 << 30
"""Ten times the usual size. The file is sparse, so it takes almost no disk space."""

USUAL_COUNTS = {
    "pages": MAX_DATABASE_BYTES
    // 10
    // (LARGE_VALUE_BYTES + synthetic_snapshot.PAGE_BYTES),  # keys that fill so many pages
    "keys": 50_000,
    "backups": 500,
    "objects": 200,
    "host keys": 500,
    "clusters": 10,
}


def write_input(name: str, path: Path, count: int, server: FakeApiServer) -> None:
    """Write ``count`` items of the kind ``name`` into the new directory ``path``."""
    path.mkdir()
    (path / COUNT_FILE).write_text(str(count))
    match name:
        case "pages" | "keys":
            synthetic_snapshot.write_snapshot(
                path / "snapshot.db", count, LARGE_VALUE_BYTES if name == "pages" else SMALL_VALUE_BYTES
            )
        case "backups":
            _write_backups(path, count)
        case "objects":
            _write_kubeconfig(path, 1, f"{server.address}/{count}")
        case "clusters":
            _write_kubeconfig(path, count, server.address)
        case "host keys":
            _write_known_hosts(path / "known_hosts", count)


def _write_backups(path: Path, count: int) -> None:
    """Write one local backup per day, as sparse files."""
    (path / "one").mkdir()
    template = write_local_copy(path / "one", "2026-11-23_020000", RECORDED_VERSIONS[0]).manifest
    assert template is not None and template.resources is not None
    for day in range(count):
        taken = datetime(2026, 11, 23, 2, tzinfo=UTC) - timedelta(days=day)
        stamp = f"{taken:%Y-%m-%d_%H%M%S}"
        snapshot = replace(template.snapshot, name=f"snapshot_{stamp}.db")
        resources = replace(template.resources, name=f"static_kuberesources_{stamp}.tar.gz")
        directory = path / "backups" / format_backup_directory_name(stamp, "masternode1")
        directory.mkdir(parents=True)
        for file in (snapshot, resources):
            with (directory / file.name).open("wb") as opened:
                opened.truncate(file.size)
        manifest = manifest_to_json(replace(template, taken_at=taken, snapshot=snapshot, resources=resources))
        (directory / f"snapshot_{stamp}.manifest.json").write_text(json.dumps(manifest))


def _write_kubeconfig(path: Path, clusters: int, server: str) -> None:
    names = [f"cluster{number}" for number in range(clusters)]
    authority = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0t" * 100
    cluster = {"server": server, "certificate-authority-data": authority}
    content = {
        "current-context": names[0],
        "clusters": [{"name": name, "cluster": dict(cluster)} for name in names],
        "users": [{"name": name, "user": {"token": "sha256~" + "x" * 43}} for name in names],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}} for name in names],
    }
    (path / "kubeconfig").write_text(yaml.safe_dump(content))


def _write_known_hosts(file: Path, count: int) -> None:
    key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
    file.write_text("".join(f"master{number} {key}\n" for number in range(count)))
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(file)], check=True, capture_output=True)


class FakeApiServer(http.server.ThreadingHTTPServer):
    """An API server. Each path starts with the number of nodes and certificate requests to return."""

    daemon_threads = True

    @property
    def address(self) -> str:
        return f"http://127.0.0.1:{self.server_address[1]}"


@contextmanager
def run_api_server() -> Iterator[FakeApiServer]:
    with FakeApiServer(("127.0.0.1", 0), _ListHandler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


class _ListHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        count, _, path = url.path.lstrip("/").partition("/")
        query = parse_qs(url.query)
        body = _make_page(
            f"/{path}", int(count), *(int(query.get(k, ["0"])[0]) for k in ("continue", "limit"))
        )
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Nothing is printed."""


@cache
def _make_page(path: str, count: int, start: int, limit: int) -> bytes:
    make_item = {NODES_PATH: _make_node, V1_PATH: _make_csr}.get(path)
    end = min(start + limit, count)
    items = [make_item(number) for number in range(start, end)] if make_item else []
    return json.dumps(
        {"items": items, "metadata": {"continue": str(end) if items and end < count else ""}}
    ).encode()


def _make_node(number: int) -> dict[str, Any]:
    """A worker. The list of its images makes it large."""
    image = "quay.io/openshift-release-dev/ocp-v4.0-art-dev@sha256:"
    return {
        "metadata": {"name": f"worker{number}", "labels": {"node-role.kubernetes.io/worker": ""}},
        "status": {
            "addresses": [{"type": "InternalIP", "address": f"10.1.{number // 250}.{number % 250}"}],
            "conditions": [{"type": "Ready", "status": "True"}],
            "images": [{"names": [f"{image}{number:032x}{n:032x}"], "sizeBytes": n} for n in range(50)],
        },
    }


def _make_csr(number: int) -> dict[str, Any]:
    signer = "kubernetes.io/kubelet-serving"
    return {"metadata": {"name": f"csr-{number}"}, "spec": {"signerName": signer, "request": "x" * 1000}}
