"""The keys of a real etcd, read from a streamed snapshot, and compared with an earlier one."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import replace

import pytest

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.diff import compare_entries
from etcdtui.monitoring import listed_keys
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.live_snapshot import open_live_contents
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.local import LocalRunner
from tests.data.record import Trio, trio
from tests.live.versions import FOUND, VERSIONS
from tests.views import endpoint, healthy

pytestmark = pytest.mark.live
COUNT = 45


@pytest.fixture(scope="module", params=VERSIONS)
def cluster(request: pytest.FixtureRequest) -> Iterator[Trio]:
    with trio(FOUND[request.param], members=1) as one:
        for number in range(COUNT):
            put(one, f"/kubernetes.io/pods/prod/web-{number:03}")
        yield one


@pytest.fixture
def runner() -> Iterator[LocalRunner]:
    local = LocalRunner("here")
    yield local
    local.close()


def etcdctl(cluster: Trio, *words: str) -> None:
    subprocess.run(cluster.etcdctl(*words), check=True, capture_output=True, env={"ETCDCTL_API": "3"})


def put(cluster: Trio, key: str) -> None:
    etcdctl(cluster, "put", "--", key, "value")


def open_keys(
    cluster: Trio, runner: LocalRunner, *, openssl: str = "openssl", stop: bool = False
) -> AbstractContextManager[SnapshotReader]:
    certificate, key = cluster.client
    access = HostAccess(
        ca=str(cluster.authority.ca),
        certificate=str(certificate),
        key=str(key),
        openssl=openssl,
        etcdctl=str(cluster.binaries / "etcdctl"),
    )
    view = healthy(endpoints=(replace(endpoint(1), url=cluster.endpoints[0], port=cluster.clients["m1"]),))
    return open_live_contents(QueryHost("here", runner, access, (), 1), view, lambda *_: None, lambda: stop)


@pytest.mark.parametrize("openssl", ["openssl", ""], ids=["gateway", "etcdctl"])
def test_comparison_finds_what_changed_since_a_snapshot(cluster, runner, tmp_path, monkeypatch, openssl):
    monkeypatch.setattr(listed_keys, "KEYS_PER_PAGE", 10)
    snapshot = tmp_path / "snapshot.db"
    etcdctl(cluster, "del", "/later")
    etcdctl(cluster, "del", "/new")
    subprocess.run(
        cluster.etcdctl("txn"),
        input=b"\nput /b 1\nput /a 2\n\n\n",
        check=True,
        capture_output=True,
        env={"ETCDCTL_API": "3"},
    )
    put(cluster, "/gone")
    etcdctl(cluster, "snapshot", "save", str(snapshot))
    put(cluster, "/kubernetes.io/pods/prod/web-007")
    put(cluster, "/new")
    etcdctl(cluster, "del", "/gone")
    with SnapshotReader(snapshot) as before, open_keys(cluster, runner, openssl=openssl) as now:
        put(cluster, "/later")
        found = compare_entries(before.iter_live_keys(), now.iter_live_keys(), exact=False)
        assert now.find_last_revision() == before.find_last_revision() + 3
    assert [one.key for one in found.added] == ["/new"]
    assert [one.key for one in found.changed] == ["/kubernetes.io/pods/prod/web-007"]
    assert [one.key for one in found.removed] == ["/gone"]
    assert found.unchanged == COUNT - 1 + 2


@pytest.mark.parametrize("openssl", ["openssl", ""], ids=["gateway", "etcdctl"])
def test_reading_ends_when_it_is_stopped(cluster, runner, openssl):
    with pytest.raises(Cancelled), open_keys(cluster, runner, openssl=openssl, stop=True):
        pass
