"""The cache of a genuine API server while its etcd returns to a snapshot. Needs no container and no node."""

import os
import shutil
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.invariants.api_caches import CacheState
from etcdtui.monitoring.api_servers import probe_watches, query_api_servers, read_cached_revisions
from etcdtui.monitoring.watchers.api_cache_watcher import (
    compare_caches,
    read_cached_versions,
    read_stored_versions,
)
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.watches import WatchResult
from etcdtui.remote.etcdctl_client import EtcdctlClient
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.local import LocalRunner
from etcdtui.runtime import THREADED_RUNTIME
from tests.rig.api_server import LoopbackEtcd, start_api_server_on
from tests.rig.control_plane import run_command
from tests.rig.layout import ETCD, KUBERNETES
from tests.support.waiting import poll_until

pytestmark = pytest.mark.rig

HOSTS = ("m0",)


@pytest.fixture
def server(tmp_path, monkeypatch):
    """The server, with this machine as its host."""
    (tmp_path / "oc").symlink_to(KUBERNETES / "bin/kubectl")
    monkeypatch.setenv("PATH", f"{tmp_path}:{ETCD}:{os.environ['PATH']}")
    layout = Layout(root=str(tmp_path), sudo=())
    kubeconfig = Path(layout.node_kubeconfigs) / "localhost.kubeconfig"
    kubeconfig.parent.mkdir(parents=True)
    with LoopbackEtcd(tmp_path) as etcd, start_api_server_on(etcd.url, tmp_path) as kubectl:
        shutil.copy(kubectl.kubeconfig, kubeconfig)
        kubectl("create", "namespace", "openshift-etcd")
        api = ApiClient(str(kubeconfig))
        api.load()
        yield SimpleNamespace(
            etcd=etcd,
            kubectl=kubectl,
            runtime=THREADED_RUNTIME,
            runner=LocalRunner,
            get_layout=lambda host: layout,
            get_api_client=lambda: api,
        )
        api.close()


def check_cache(server, hosts=HOSTS):
    """Without hosts, check a sample with the user's credentials."""
    results = query_api_servers(server, hosts, read_cached_versions)
    etcdctl = EtcdctlClient(LocalRunner("m0"), ClientAccess(sudo=()))
    return compare_caches(results, partial(read_stored_versions, etcdctl, server.etcd.url), None, 0.0).checks[
        0
    ]


def test_cache_is_stale_after_the_revision_went_back_until_a_restore_raises_it(server, tmp_path):
    etcd, snapshot = server.etcd, tmp_path / "snapshot.db"
    etcdctl = partial(run_command, ETCD / "etcdctl", f"--endpoints={etcd.url}")
    create_configmap = partial(server.kubectl, "create", "configmap", "-n", "openshift-etcd")
    create_configmap("kept")
    etcdctl("snapshot", "save", snapshot)
    for _ in range(30):
        etcdctl("put", "/filler", "1")
    create_configmap("undone")
    poll_until(lambda: check_cache(server).state is CacheState.CURRENT)

    etcd.stop()
    (highest,) = (result.value for result in read_cached_revisions(server, HOSTS))
    etcd.restore(snapshot)
    assert check_cache(server).state is check_cache(server, ()).state is CacheState.STALE
    assert probe_watches(server, HOSTS, highest)[0].value is WatchResult.SILENT

    for _ in range(60):
        etcdctl("put", "/filler", "1")
    overtaken = check_cache(server)
    assert overtaken.state is CacheState.STALE and "undone" in overtaken.detail

    etcd.stop()
    etcd.restore(snapshot, "--bump-revision=1000", "--mark-compacted")
    poll_until(lambda: probe_watches(server, HOSTS, highest)[0].value is WatchResult.GONE)
    assert check_cache(server).state is CacheState.CURRENT
