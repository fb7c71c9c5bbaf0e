"""A host's oc, played by the genuine kubectl, gets the same results and errors as the direct client."""

import json
import os
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdtui import errors
from etcdtui.etcd.gzip_body import unpack_if_gzip
from etcdtui.lab.paths import LOOPBACK, find_free_ports
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.monitoring.api_reader import ApiReadings
from etcdtui.monitoring.command_log import CommandLog, LoggedRunner
from etcdtui.openshift import csrs
from etcdtui.openshift.api_identity import FIELD_MANAGER
from etcdtui.openshift.operators import SECRETS_PATH, build_secret_path
from etcdtui.openshift.paths import Layout
from etcdtui.remote.host_api_client import HostApiClient
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.api_errors import AnonymousForbidden
from etcdtui.remote.local import LocalRunner
from tests.rig import openshift
from tests.rig.api_server import start_api_server
from tests.rig.layout import KUBERNETES
from tests.rig.openshift import make_object
from tests.support.clusters.api_facts import read_platform_facts
from tests.support.large_cluster import add_workers

pytestmark = pytest.mark.rig

MAPS, NODES = "/api/v1/namespaces/default/configmaps", "/api/v1/nodes"


@pytest.fixture(scope="module")
def kubectl(tmp_path_factory):
    with start_api_server(tmp_path_factory.mktemp("api")) as (kubectl, _):
        openshift.install_objects(kubectl)
        yield kubectl


class RecordingRunner(LocalRunner):
    output = b""

    def run(self, argv, **options):
        result = super().run(argv, **options)
        self.output += unpack_if_gzip(result.stdout) + result.stderr
        return result


@pytest.fixture
def host(kubectl, tmp_path, monkeypatch):
    """This machine as a host, whose ``kubeconfig`` a test may rewrite."""
    (tmp_path / "oc").symlink_to(KUBERNETES / "bin/kubectl")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    layout, log, runner = Layout(root=str(tmp_path), sudo=()), CommandLog(), RecordingRunner("m0")
    kubeconfig = Path(layout.node_kubeconfigs, "localhost-recovery.kubeconfig")
    kubeconfig.parent.mkdir(parents=True)
    shutil.copy(kubectl.kubeconfig, kubeconfig)
    api = HostApiClient(LoggedRunner(runner, log), layout, log)
    return SimpleNamespace(api=api, kubeconfig=kubeconfig, log=log, runner=runner)


@pytest.fixture(params=["direct", "host"])
def open_api(request, host):
    """Returns a function that opens either client on the host's kubeconfig."""

    def open_client():
        if request.param == "host":
            return host.api
        api = ApiClient(str(host.kubeconfig))
        api.load()
        request.addfinalizer(api.close)
        return api

    return open_client


def create_map(api, **fields):
    body = make_object("v1", "ConfigMap", "", {"generateName": "map-"}, **fields)
    created = api.create(MAPS, body)
    return f"{MAPS}/{created['metadata']['name']}", created


def edit_kubeconfig(path, section, **values):
    document = json.loads(path.read_text())
    entry = document[f"{section}s"][0]
    entry[section] = values if section == "user" else entry[section] | values
    path.write_text(json.dumps(document))


def test_cluster_information_takes_one_command_and_equals_that_of_the_direct_client(host):
    direct = ApiClient(str(host.kubeconfig))
    direct.load()
    host.api.require_ready()
    host.api.prefetch(ApiReadings(lambda: 0.0).list_first_requests(ApiPart))
    facts = read_platform_facts(host.api.get_list, host.api.get)
    assert facts == read_platform_facts(direct.get_list, direct.get) and facts.version
    assert len(host.log.records()) == 2
    direct.close()


@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
def test_reads_do_not_start_oc(host, tmp_path):
    (tmp_path / "oc").unlink()
    (tmp_path / "oc").symlink_to(shutil.which("false"))
    host.api.require_ready()
    assert host.api.get("/api/v1/namespaces/default")["metadata"]["name"] == "default"
    with pytest.raises(errors.NotFound):
        host.api.get(f"{MAPS}/absent")


def test_merge_patch_removes_nulls_and_respects_subresources(open_api):
    api = open_api()
    path, _ = create_map(api, data={"a": "1", "b": "2"})
    patched = api.patch(path, {"data": {"a": None, "c": "3"}})
    assert patched["data"] == {"b": "2", "c": "3"}
    assert {entry["manager"] for entry in patched["metadata"]["managedFields"]} == {FIELD_MANAGER}

    name = api.create(NODES, make_object("v1", "Node", "", {"generateName": "n-"}))["metadata"]["name"]
    node = api.patch(
        f"{NODES}/{name}/status", {"spec": {"unschedulable": True}, "status": {"phase": "Running"}}
    )
    assert "unschedulable" not in node["spec"] and node["status"]["phase"] == "Running"


def test_patch_is_applied_again_after_a_concurrent_change(host, kubectl, monkeypatch):
    path, created = create_map(host.api)
    run, labels = host.runner.run, ["other=client"]

    def change_before_the_first_write(argv, **options):
        if options["stdin"] and labels:
            kubectl("label", "configmap", created["metadata"]["name"], labels.pop())
        return run(argv, **options)

    monkeypatch.setattr(host.runner, "run", change_before_the_first_write)
    patched = host.api.patch(path, {"data": {"a": "1"}})
    assert (patched["metadata"]["labels"], patched["data"]) == ({"other": "client"}, {"a": "1"})


def test_dry_runs_change_nothing(open_api):
    api = open_api()
    path, created = create_map(api)
    api.create(MAPS, make_object("v1", "ConfigMap", "dry"), dry_run=True)
    api.patch(path, {"data": {"a": "1"}}, dry_run=True)
    api.delete(path, dry_run=True)
    api.delete(path, {"preconditions": {"uid": created["metadata"]["uid"]}}, dry_run=True)
    assert api.get(path) == created
    with pytest.raises(errors.NotFound):
        api.get(f"{MAPS}/dry")


def test_rejected_writes_raise_their_own_errors(open_api):
    api = open_api()
    path, old = create_map(api)
    api.patch(path, {"data": {"a": "1"}})
    old_version = {"metadata": {"resourceVersion": old["metadata"]["resourceVersion"]}, "data": {"a": "2"}}
    for expected, write in (
        (
            errors.AlreadyExists,
            lambda: api.create(MAPS, make_object("v1", "ConfigMap", old["metadata"]["name"])),
        ),
        (errors.InvalidObject, lambda: api.create(MAPS, make_object("v1", "ConfigMap", "No_Name"))),
        (
            errors.InvalidObject,
            lambda: api.create(MAPS, make_object("v1", "ConfigMap", "x", y=1), strict=True),
        ),
        (errors.Conflict, lambda: api.put(path, old)),
        (errors.Conflict, lambda: api.patch(path, old_version)),
        (errors.Conflict, lambda: api.delete(path, {"preconditions": {"uid": "another"}})),
        (errors.NotFound, lambda: api.patch(f"{MAPS}/absent", {"data": {}})),
        (errors.NotFound, lambda: api.delete(f"{MAPS}/absent")),
        (errors.NotFound, lambda: api.get_list("/apis/absent.example.com/v1/things")),
        (errors.Forbidden, lambda: api.delete("/api/v1/namespaces/default")),
    ):
        with pytest.raises(errors.EtcdTuiError) as raised:
            write()
        assert type(raised.value) is expected
    api.delete(path, {"preconditions": {"uid": old["metadata"]["uid"]}})
    with pytest.raises(errors.NotFound):
        api.get(path)


def test_list_is_paged_and_watched(open_api):
    api = open_api()
    whole = api.get("/api/v1/namespaces")["items"]
    api.list_page_size = 2
    assert api.get_list("/api/v1/namespaces") == whole and len(whole) > 2
    path, created = create_map(api)
    api.delete(path)
    events = api.watch(MAPS, int(created["metadata"]["resourceVersion"]), 1)
    assert [event["type"] for event in events] == ["DELETED"]


@pytest.mark.parametrize("fault", ["token", "closed port", "name"])
def test_write_that_cannot_have_been_applied_is_not_unconfirmed(host, open_api, fault):
    section, values, expected = {
        "token": ("user", {"token": "expired"}, errors.AuthFailed),
        "closed port": (
            "cluster",
            {"server": f"https://{LOOPBACK}:{find_free_ports(1)[0]}"},
            errors.ConnectionRefused,
        ),
        "name": ("cluster", {"tls-server-name": "another"}, errors.TlsFailed),
    }[fault]
    edit_kubeconfig(host.kubeconfig, section, **values)
    with pytest.raises(expected):
        create_map(open_api())


def test_kubeconfig_without_credentials_is_recognised_as_anonymous(host):
    edit_kubeconfig(host.kubeconfig, "user")
    api = ApiClient(str(host.kubeconfig))
    api.load()
    with pytest.raises(AnonymousForbidden):
        api.get_list(NODES)
    api.close()


def test_key_in_an_etcd_secret_is_neither_fetched_nor_logged(host):
    key = "cHJpdmF0ZSBrZXk="
    uid = host.api.create(SECRETS_PATH, make_object("v1", "Secret", "peer", data={"tls.key": key}))[
        "metadata"
    ]["uid"]
    host.runner.output = b""
    fetched = host.api.get(build_secret_path("peer"))
    assert fetched["metadata"]["uid"] == uid and "data" not in fetched
    assert key.encode() not in host.runner.output and key not in repr(host.log.records())


@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
def test_pending_request_beyond_the_first_page_is_found_through_the_table(host, request):
    direct = ApiClient(str(host.kubeconfig))
    direct.load()
    request.addfinalizer(direct.close)
    add_workers(direct, 1, csrs.SAMPLE_SIZE + 5)
    spec = direct.get(f"{csrs.V1_PATH}/csr-0")["spec"]
    direct.create(csrs.V1_PATH, {"metadata": {"name": "last"}, "spec": spec})
    for api in (direct, host.api):
        found = csrs.fetch_pending_requests(api.get_list, csrs.V1_PATH, may_sample=True)
        assert "last" in [item.name for item in csrs.parse_csrs(found.items)] and not found.is_sample
