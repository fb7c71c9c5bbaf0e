"""The decoder, with a genuine API server as the judge. Needs no container and no node."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdtui.cli.extract import is_selected
from etcdtui.cli.main import main
from etcdtui.openshift.objects.backup_objects import read_objects
from etcdtui.openshift.objects.manifest import strip_server_fields
from tests.rig.api_server import start_api_server
from tests.rig.control_plane import run_command
from tests.rig.driving import wait_until
from tests.rig.layout import ETCD
from tests.support.objects import STAMP, make_encryption_config, write_resources_archive

pytestmark = pytest.mark.rig

OBJECTS = Path(__file__).parent / "files/objects.yaml"
WIDGET = {
    "apiVersion": "example.com/v1",
    "kind": "Widget",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"size": 1.5, "count": 2**53 + 1, "parts": [{}, [], "", False]},
}
NOT_STORED = ("componentstatuses", "events.events.k8s.io")  # the second is another view of events
ABSENT = "absent"
# What the server adds or converts when it reads: kind, field, ours.
ADDED_ON_READING = {
    ("PersistentVolumeClaim", ".status.phase", ABSENT),
    ("StatefulSet", ".spec.volumeClaimTemplates.0.apiVersion", ABSENT),
    ("StatefulSet", ".spec.volumeClaimTemplates.0.kind", ABSENT),
    ("Job", ".metadata.labels", ABSENT),
    ("DeviceClass", ".apiVersion", "resource.k8s.io/v1beta2"),
}
only_plain = pytest.mark.parametrize("server", ["plain"], indirect=True)


@pytest.fixture(scope="module", params=["plain", "aescbc", "aesgcm"])
def server(request, tmp_path_factory):
    """With a cipher, all kinds are encrypted."""
    directory, backup = tmp_path_factory.mktemp("api"), tmp_path_factory.mktemp("backup")
    # its lease changes constantly
    config, options = None, ["--feature-gates=APIServerIdentity=false"]
    if request.param != "plain":
        config = make_encryption_config({(request.param, "7"): bytes(range(32))}, ["*.*"])
        (directory / "encryption").write_bytes(config)
        options += [f"--encryption-provider-config={directory}/encryption"]
    with start_api_server(directory, *options) as (kubectl, etcd):
        kubectl("apply", "-f", OBJECTS)
        wait_until(lambda: kubectl("apply", "-f", "-", stdin=json.dumps(WIDGET), check=False))
        snapshot = backup / f"snapshot_{STAMP}.db"

        def save():
            run_command(ETCD / "etcdctl", f"--endpoints={etcd}", "snapshot", "save", snapshot)

        save()
        resources = write_resources_archive(backup, config)
        yield SimpleNamespace(
            kubectl=kubectl, save=save, snapshot=snapshot, resources=resources, cipher=request.param
        )


def index_objects(objects):
    return {(o["kind"], o["metadata"].get("namespace", ""), o["metadata"]["name"]): o for o in objects}


def list_versions(objects):
    return {name: item["metadata"]["resourceVersion"] for name, item in objects.items()}


def list_differences(ours, theirs, path=""):
    if isinstance(ours, list) and isinstance(theirs, list):
        ours, theirs = dict(enumerate(ours)), dict(enumerate(theirs))
    if isinstance(ours, dict) and isinstance(theirs, dict):
        for name in {*ours, *theirs}:
            yield from list_differences(ours.get(name, ABSENT), theirs.get(name, ABSENT), f"{path}.{name}")
    elif repr(ours) != repr(theirs):
        yield path, str(ours)


def test_every_stored_object_equals_what_the_api_server_prints(server):
    names = server.kubectl("api-resources", "--verbs=list", "-o", "name").split()
    kinds = ",".join(name for name in names if name not in NOT_STORED)

    def read_both_at_one_revision():
        server.save()
        served = index_objects(server.kubectl.get(kinds, "-A", "--show-managed-fields")["items"])
        stored = list(
            read_objects(server.snapshot, server.resources, lambda name: is_selected(name, None, ""))
        )
        assert [
            (item.key, item.problem, item.unknown_fields)
            for item in stored
            if item.problem or item.unknown_fields
        ] == []
        ours = index_objects(item.body for item in stored)
        return list_versions(ours) == list_versions(served) and (ours, served)

    ours, served = wait_until(read_both_at_one_revision)
    assert len({kind for kind, _, _ in served}) >= 45
    differences = {
        (name[0], *item) for name, body in served.items() for item in list_differences(ours[name], body)
    }
    assert differences == ADDED_ON_READING


def test_verify_command_names_the_cipher_and_decrypts_the_values(server, capsys):
    assert main(["verify", str(server.snapshot.parent), "--json"]) == 0
    checks = json.loads(capsys.readouterr().out)["files"][0]["checks"]
    outcomes = [(c["outcome"], c["details"][0].split()[0]) for c in checks if c["name"] == "encryption"]
    assert outcomes == ([] if server.cipher == "plain" else [("ok", server.cipher)])


@only_plain
def test_masked_secret_is_refused_by_the_api_server(server, capsys):
    assert main(["extract", str(server.snapshot), "secret/login"]) == 0
    masked = capsys.readouterr().out
    for manifest in (masked, masked.replace("name: login", "name: other")):
        with pytest.raises(AssertionError, match="illegal base64"):
            server.kubectl("apply", "-f", "-", stdin=manifest)


@only_plain
@pytest.mark.parametrize("output", ["yaml", "json"])
def test_extracted_objects_can_be_applied_and_equal_the_originals(server, output, tmp_path):
    file, kubectl = tmp_path / "shop", server.kubectl
    args = ["extract", str(server.snapshot), "-n", "shop", "-o", output, "--with-secrets", f"--file={file}"]
    assert main(args) == 0
    kinds = ("configmaps,secrets,statefulsets,cronjobs,roles,widgets", "-n", "shop")
    before = [strip_server_fields(item) for item in kubectl.get(*kinds)["items"]]
    kubectl("delete", *kinds, "--all", "--wait=false")
    kubectl("apply", "-f", file)
    after = [strip_server_fields(item) for item in kubectl.get(*kinds)["items"]]
    for item in (*before, *after):
        del item["metadata"]["annotations"]  # only what apply notes
    assert after == before
