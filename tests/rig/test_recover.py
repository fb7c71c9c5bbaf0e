"""A deleted namespace comes back, judged by the genuine API server, controllers and kubelet."""

import json

import pytest

from tests.rig.driving import etcdtui, kill_at, kubectl, wait
from tests.rig.layout import FILES, IMAGE, NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

PASSWORD = "correct-horse"


def apply(text):
    return kubectl("apply", "-f", "-", stdin=text, check=False)


def get(*words):
    return kubectl.get("-n", "shop", *words)


def run_in_pod(script):
    return kubectl("exec", "-n", "shop", "deploy/web", "--", "sh", "-c", script, check=False)


def test_deleted_namespace_comes_back_after_a_kill_and_other_changes_stay(tmp_path):
    shop = (FILES / "shop.yaml").read_text().replace("@IMAGE@", IMAGE).replace("@NODE@", NODES[2].name)
    wait(lambda: apply(shop))  # until the new kind is served
    wait(lambda: run_in_pod("echo orders | tee /data/file"))
    wait(lambda: get("job", "migrate")["status"].get("completionTime"))
    before = get("service", "web")["spec"]
    etcdtui("ssh", "backup")
    (snapshot,) = tmp_path.glob("**/snapshot_*.db")
    recover = ("recover", snapshot.stem.removeprefix("snapshot_"), "-n", "shop", "--yes")

    kubectl("delete", "namespace", "shop", "--wait=false")
    wait(lambda: kubectl("get", "namespace", "shop", "--ignore-not-found") == "")
    port = before["ports"][0]["nodePort"]
    kubectl("create", "service", "nodeport", "newer", "--tcp=80", f"--node-port={port}")

    kill_at("create access", "ssh", *recover)
    assert get("deployments")["items"] == []
    etcdtui("ssh", "resume", "--yes")

    assert wait(lambda: run_in_pod("cat /data/file; echo $password $colour")) == f"orders\n{PASSWORD} blue\n"
    after = get("service", "web")["spec"]
    assert after["clusterIP"] == before["clusterIP"] and after["ports"][0]["nodePort"] != port
    assert get("widget", "one")["spec"] == {"size": 3}
    assert get("jobs")["items"] == []
    assert (
        kubectl("auth", "can-i", "-n", "shop", "get", "pods", "--as=system:serviceaccount:shop:web")
        == "yes\n"
    )
    assert kubectl.get("service", "newer")["spec"]["ports"][0]["nodePort"] == port
    assert json.loads(etcdtui("ssh", *recover, "--json"))["ending"] == "done"  # nothing to do
    journals = [path.read_text() for path in tmp_path.glob("**/journal/*.jsonl")]
    assert journals and PASSWORD not in "".join(journals)
    kubectl("delete", "namespace/shop", "service/newer", "--wait=false")
