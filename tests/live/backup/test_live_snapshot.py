"""The keys of a real etcd, read from a streamed snapshot, and compared with an earlier one."""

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
from tests.data.record import EtcdCluster, run_etcd_cluster
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS
from tests.support.clusters.views import make_endpoint, make_healthy_view

pytestmark = [pytest.mark.live, pytest.mark.tier("ci")]
KEY_COUNT = 45


@pytest.fixture(scope="module", params=VERSIONS)
def cluster(request: pytest.FixtureRequest) -> Iterator[EtcdCluster]:
    with run_etcd_cluster(ETCD_DIRECTORIES[request.param], members=1) as started:
        put_keys_at_once(
            started, *(f"/kubernetes.io/pods/prod/web-{number:03}" for number in range(KEY_COUNT))
        )
        yield started


@pytest.fixture
def runner() -> Iterator[LocalRunner]:
    local = LocalRunner("here")
    yield local
    local.close()


def run_etcdctl(cluster: EtcdCluster, *args: str, stdin: str = "") -> None:
    subprocess.run(
        cluster.make_etcdctl_command(*args),
        input=stdin.encode(),
        check=True,
        capture_output=True,
        env={"ETCDCTL_API": "3"},
    )


def put_key(cluster: EtcdCluster, key: str) -> None:
    run_etcdctl(cluster, "put", "--", key, "value")


def put_keys_at_once(cluster: EtcdCluster, *keys: str) -> None:
    """Write the keys in one transaction, so that they share a revision."""
    puts = "".join(f"put {key} value\n" for key in keys)
    run_etcdctl(cluster, "txn", stdin=f"\n{puts}\n\n")


def open_keys(
    cluster: EtcdCluster, runner: LocalRunner, *, openssl: str = "openssl", stop: bool = False
) -> AbstractContextManager[SnapshotReader]:
    certificate, key = cluster.client
    access = HostAccess(
        ca=str(cluster.authority.ca),
        certificate=str(certificate),
        key=str(key),
        openssl=openssl,
        etcdctl=str(cluster.binaries / "etcdctl"),
    )
    view = make_healthy_view(
        endpoints=(replace(make_endpoint(1), url=cluster.endpoints[0], port=cluster.clients["m1"]),)
    )
    host = QueryHost("here", runner, access, (), 1)
    return open_live_contents(lambda _: host, view, lambda *_: None, lambda: stop)


@pytest.mark.parametrize("openssl", ["openssl", ""], ids=["gateway", "etcdctl"])
def test_comparison_with_live_keys_finds_the_changes_since_a_snapshot(
    cluster, runner, tmp_path, monkeypatch, openssl
):
    monkeypatch.setattr(listed_keys, "KEYS_PER_PAGE", 10)
    snapshot = tmp_path / "snapshot.db"
    run_etcdctl(cluster, "del", "/later")
    run_etcdctl(cluster, "del", "/new")
    put_keys_at_once(cluster, "/b", "/a")
    put_key(cluster, "/gone")
    run_etcdctl(cluster, "snapshot", "save", str(snapshot))
    put_key(cluster, "/kubernetes.io/pods/prod/web-007")
    put_key(cluster, "/new")
    run_etcdctl(cluster, "del", "/gone")
    with SnapshotReader(snapshot) as before, open_keys(cluster, runner, openssl=openssl) as now:
        put_key(cluster, "/later")
        changes = compare_entries(before.iter_live_keys(), now.iter_live_keys(), exact=False)
        assert now.find_last_revision() == before.find_last_revision() + 3
    assert [change.key for change in changes.added] == ["/new"]
    assert [change.key for change in changes.changed] == ["/kubernetes.io/pods/prod/web-007"]
    assert [change.key for change in changes.removed] == ["/gone"]
    assert changes.unchanged == KEY_COUNT - 1 + 2


@pytest.mark.parametrize("openssl", ["openssl", ""], ids=["gateway", "etcdctl"])
def test_reading_live_keys_can_be_cancelled(cluster, runner, openssl):
    with pytest.raises(Cancelled), open_keys(cluster, runner, openssl=openssl, stop=True):
        pass
