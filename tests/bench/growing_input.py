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
from tests.bench import made_snapshot
from tests.recorded import VERSIONS
from tests.shelved import placed

COUNT = "count"  # holds the requested size
LARGE, SMALL = 256 << 10, 200
DATABASE = 16 << 30
"""Ten times the usual size. The file is sparse, so it takes almost no disk space."""

USUAL = {
    "pages": DATABASE // 10 // (LARGE + made_snapshot.PAGE),  # keys that fill so many pages
    "keys": 50_000,
    "backups": 500,
    "objects": 200,
    "host keys": 500,
    "clusters": 10,
}


def make(name: str, path: Path, count: int, server: Objects) -> None:
    """Write ``count`` items of the kind ``name`` into the new directory ``path``."""
    path.mkdir()
    (path / COUNT).write_text(str(count))
    match name:
        case "pages" | "keys":
            made_snapshot.write(path / "snapshot.db", count, LARGE if name == "pages" else SMALL)
        case "backups":
            _backups(path, count)
        case "objects":
            _kubeconfig(path, 1, f"{server.address}/{count}")
        case "clusters":
            _kubeconfig(path, count, server.address)
        case "host keys":
            _host_keys(path / "known_hosts", count)


def _backups(path: Path, count: int) -> None:
    """Write one local backup per day, as sparse files."""
    (path / "one").mkdir()
    told = placed(path / "one", "2026-11-23_020000", VERSIONS[0]).manifest
    assert told is not None and told.resources is not None
    for day in range(count):
        taken = datetime(2026, 11, 23, 2, tzinfo=UTC) - timedelta(days=day)
        stamp = f"{taken:%Y-%m-%d_%H%M%S}"
        snapshot = replace(told.snapshot, name=f"snapshot_{stamp}.db")
        resources = replace(told.resources, name=f"static_kuberesources_{stamp}.tar.gz")
        folder = path / "backups" / format_backup_directory_name(stamp, "masternode1")
        folder.mkdir(parents=True)
        for file in (snapshot, resources):
            with (folder / file.name).open("wb") as opened:
                opened.truncate(file.size)
        manifest = manifest_to_json(replace(told, taken_at=taken, snapshot=snapshot, resources=resources))
        (folder / f"snapshot_{stamp}.manifest.json").write_text(json.dumps(manifest))


def _kubeconfig(path: Path, clusters: int, server: str) -> None:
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


def _host_keys(file: Path, count: int) -> None:
    key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
    file.write_text("".join(f"master{number} {key}\n" for number in range(count)))
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(file)], check=True, capture_output=True)


class Objects(http.server.ThreadingHTTPServer):
    """An API server. Each path starts with the number of nodes and certificate requests to return."""

    daemon_threads = True

    @property
    def address(self) -> str:
        return f"http://127.0.0.1:{self.server_address[1]}"


@contextmanager
def api() -> Iterator[Objects]:
    with Objects(("127.0.0.1", 0), _Answer) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


class _Answer(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        count, _, path = url.path.lstrip("/").partition("/")
        query = parse_qs(url.query)
        body = _page(f"/{path}", int(count), *(int(query.get(k, ["0"])[0]) for k in ("continue", "limit")))
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Nothing is printed."""


@cache
def _page(path: str, count: int, begin: int, limit: int) -> bytes:
    made = {NODES_PATH: _node, V1_PATH: _request}.get(path)
    end = min(begin + limit, count)
    items = [made(number) for number in range(begin, end)] if made else []
    return json.dumps(
        {"items": items, "metadata": {"continue": str(end) if items and end < count else ""}}
    ).encode()


def _node(number: int) -> dict[str, Any]:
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


def _request(number: int) -> dict[str, Any]:
    signer = "kubernetes.io/kubelet-serving"
    return {"metadata": {"name": f"csr-{number}"}, "spec": {"signerName": signer, "request": "x" * 1000}}
