"""A deleted namespace comes back, judged by the genuine API server, controllers and kubelet."""

import json

import pytest

from tests.rig.driving import kill_at, kubectl, run_etcdtui, wait_until
from tests.rig.layout import FILES, IMAGE, NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

PASSWORD = "correct-horse"


def apply_manifest(text):
    return kubectl("apply", "-f", "-", stdin=text, check=False)


def get_in_shop(*args):
    return kubectl.get("-n", "shop", *args)


def run_in_pod(script):
    return kubectl("exec", "-n", "shop", "deploy/web", "--", "sh", "-c", script, check=False)


def test_killed_namespace_recovery_resumes_and_keeps_newer_objects(tmp_path):
    shop = (FILES / "shop.yaml").read_text().replace("@IMAGE@", IMAGE).replace("@NODE@", NODES[2].name)
    wait_until(lambda: apply_manifest(shop))  # until the new kind is served
    wait_until(lambda: run_in_pod("echo orders | tee /data/file"))
    wait_until(lambda: get_in_shop("job", "migrate")["status"].get("completionTime"))
    before = get_in_shop("service", "web")["spec"]
    run_etcdtui("ssh", "backup")
    (snapshot,) = tmp_path.glob("**/snapshot_*.db")
    recover = ("recover", snapshot.stem.removeprefix("snapshot_"), "-n", "shop", "--yes")

    kubectl("delete", "namespace", "shop", "--wait=false")
    wait_until(lambda: kubectl("get", "namespace", "shop", "--ignore-not-found") == "")
    port = before["ports"][0]["nodePort"]
    kubectl("create", "service", "nodeport", "newer", "--tcp=80", f"--node-port={port}")

    kill_at("create access", "ssh", *recover)
    assert get_in_shop("deployments")["items"] == []
    run_etcdtui("ssh", "resume", "--yes")

    assert (
        wait_until(lambda: run_in_pod("cat /data/file; echo $password $colour"))
        == f"orders\n{PASSWORD} blue\n"
    )
    after = get_in_shop("service", "web")["spec"]
    assert after["clusterIP"] == before["clusterIP"] and after["ports"][0]["nodePort"] != port
    assert get_in_shop("widget", "one")["spec"] == {"size": 3}
    assert get_in_shop("jobs")["items"] == []
    assert (
        kubectl("auth", "can-i", "-n", "shop", "get", "pods", "--as=system:serviceaccount:shop:web")
        == "yes\n"
    )
    assert kubectl.get("service", "newer")["spec"]["ports"][0]["nodePort"] == port
    assert json.loads(run_etcdtui("ssh", *recover, "--json"))["ending"] == "done"  # nothing to do
    journals = [path.read_text() for path in tmp_path.glob("**/journal/*.jsonl")]
    assert journals and PASSWORD not in "".join(journals)
    kubectl("delete", "namespace/shop", "service/newer", "--wait=false")
