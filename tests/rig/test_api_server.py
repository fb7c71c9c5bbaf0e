"""The client against a genuine API server on the loopback. Needs no container and no node."""

from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from etcdtui.errors import Conflict, DatabaseFull, Forbidden, KubeletUnreachable, PodMissing, Unreachable
from etcdtui.lab.paths import LOOPBACK, find_free_ports
from etcdtui.openshift.operators import SECRETS_PATH, build_secret_path
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.debug_pod import DebugPod
from etcdtui.remote.kubernetes.pod_exec import ExecTarget
from etcdtui.remote.kubernetes.pod_runner import PodRunner
from tests.rig import openshift
from tests.rig.api_server import start_api_server
from tests.rig.control_plane import run_command
from tests.rig.layout import ETCD, PLAN
from tests.rig.openshift import make_object
from tests.support.clusters.api_facts import read_platform_facts
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.rig

MAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """With one node, whose kubelet's port is closed."""
    with (
        start_api_server(tmp_path_factory.mktemp("api"), quota=16 * 2**20) as (kubectl, etcd),
        ExitStack() as stack,
    ):
        (kubelet,) = find_free_ports(1)
        openshift.install_objects(kubectl)
        for namespace in ("default", "openshift-etcd"):
            kubectl("create", "serviceaccount", "-n", namespace, "default")
        api = ApiClient(str(kubectl.kubeconfig))
        api.load()
        stack.callback(api.close)
        status = {
            "addresses": [{"type": "InternalIP", "address": LOOPBACK}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": kubelet}},
        }
        api.create("/api/v1/nodes", make_object("v1", "Node", "m0", status=status))
        spec = {"nodeName": "m0", "containers": [{"name": "etcdctl", "image": "etcd"}]}
        kubectl.apply(make_object("v1", "Pod", "etcd-m0", {"namespace": "openshift-etcd"}, spec=spec))
        yield SimpleNamespace(api=api, kubectl=kubectl, etcd=etcd)


def test_cluster_information_is_read_completely_from_a_real_api_server(server):
    facts = read_platform_facts(server.api.get_list, server.api.get)
    assert facts.version.version == PLAN.release.openshift_version and not dict(facts.iter_unknown_parts())


def test_list_of_several_pages_is_complete(server, monkeypatch):
    monkeypatch.setattr("etcdtui.remote.kubernetes.base_client.BaseApiClient.list_page_size", 2)
    names = [item["metadata"]["name"] for item in server.api.get_list("/api/v1/namespaces")]
    assert names == [item["metadata"]["name"] for item in server.kubectl.get("namespaces")["items"]]


def test_etcd_secret_is_read_without_its_private_key(server):
    secret = make_object("v1", "Secret", "etcd-peer-m0", stringData={"tls.key": "private"})
    uid = server.api.create(SECRETS_PATH, secret)["metadata"]["uid"]
    fetched = server.api.get(build_secret_path("etcd-peer-m0"))
    assert (
        fetched["metadata"]["uid"] == uid
        and fetched["metadata"]["creationTimestamp"]
        and "data" not in fetched
    )


def test_write_of_an_outdated_object_is_a_conflict(server):
    old = server.api.create(MAPS, make_object("v1", "ConfigMap", "one"))
    server.api.patch(f"{MAPS}/one", {"data": {"key": "value"}})
    with pytest.raises(Conflict):
        server.api.put(f"{MAPS}/one", old)
    with pytest.raises(Conflict):
        server.api.delete(f"{MAPS}/one", {"preconditions": {"uid": "another"}})


def test_forbidden_read_names_the_missing_permission(server, tmp_path):
    api = ApiClient(str(server.kubectl.log_in("default", "default", tmp_path / "kubeconfig")))
    api.load()
    with pytest.raises(Forbidden) as refusal:
        api.get_list(MAPS)
    api.close()
    assert refusal.value.permission == "list configmaps -n default"


@pytest.mark.parametrize("method", ["run", "stream"])
@pytest.mark.parametrize(("pod", "error"), [("etcd-m0", KubeletUnreachable), ("etcd-m1", PodMissing)])
def test_command_that_cannot_start_in_a_pod_raises_an_error_specific_to_the_cause(server, method, pod, error):
    runner = PodRunner(ExecTarget("m0", "openshift-etcd", pod, "etcdctl"), lambda: server.api)
    with pytest.raises(error):
        getattr(runner, method)(("true",), timeout=WAIT_TIMEOUT)


def test_creating_a_debug_pod_under_nospace_fails_with_database_space_exceeded(server):
    """This test must run last, because the database stays full."""
    put = (ETCD / "etcdctl", f"--endpoints={server.etcd}", "put", "/filler")
    assert not all(run_command(*put, stdin="x" * 2**20, check=False) for _ in range(100))
    with pytest.raises(Unreachable, match="database space exceeded") as caught:
        DebugPod("m0", "m0", "/jobs", lambda: server.api).ensure_runner()
    assert isinstance(caught.value.__cause__, DatabaseFull)
