"""Recovers the namespace that the demo deletes, through the lab's API."""

import base64
import json
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.drill.backups import open_backup_session
from etcdtui.lab.sample_keys import NAMESPACE_TO_DELETE
from tests.live.lab_client import MERGE, LabClient
from tests.live.labs import Lab
from tests.support.labs.command_line import run_etcdtui
from tests.support.waiting import poll_until

pytestmark = pytest.mark.live

NAMESPACE = f"/api/v1/namespaces/{NAMESPACE_TO_DELETE}"
READER_ACCOUNT = {
    "user": "reader",
    "rules": [{"verbs": ["get", "list"], "apiGroups": ["*"], "resources": ["*"]}],
}


def test_deleted_namespace_is_recovered_and_a_second_run_changes_nothing(tmp_path: Path) -> None:
    with Lab(nodes=1, keys=300, pace=0.2) as lab:
        client = LabClient(lab)

        def compare_keys() -> tuple[int, int]:
            difference = json.loads(lab.run_action("compare-keys"))
            return difference["missing"], difference["changed"]

        def read_namespace_entries() -> list[dict[str, object]]:
            output = client.etcdctl("masternode1", "get --prefix /kubernetes.io/ --keys-only -w json")
            entries = json.loads(output)["kvs"]
            return [
                entry for entry in entries if NAMESPACE_TO_DELETE.encode() in base64.b64decode(entry["key"])
            ]

        with open_backup_session(clusters.load_config(lab.config).get_cluster(None), tmp_path) as take_backup:
            take_backup()
        (snapshot,) = (lab.directory / "backups").rglob("snapshot_*.db")
        recover = ("--config", str(lab.config), "recover", snapshot.stem.removeprefix("snapshot_"), "--yes")
        old_uid = client.get(NAMESPACE)["metadata"]["uid"]
        lab.run_action("remember-keys")
        lab.run_action("delete-namespace")
        assert compare_keys() != (0, 0) and not read_namespace_entries()
        settings = {"metadata": {"name": "settings"}}
        assert client.request("POST", f"{NAMESPACE}/configmaps", settings)[0] == 404

        first_run = run_etcdtui(tmp_path, *recover, "-n", NAMESPACE_TO_DELETE)
        assert first_run.returncode == 0, first_run.stdout + first_run.stderr
        poll_until(lambda: compare_keys() == (0, 0))
        deployments = f"/apis/apps/v1/namespaces/{NAMESPACE_TO_DELETE}/deployments"
        poll_until(lambda: all(item["status"] for item in client.get(deployments)["items"]))
        metadata = client.get(NAMESPACE)["metadata"]
        assert metadata["uid"] != old_uid
        assert [entry["manager"] for entry in metadata["managedFields"]] == ["lab"]
        entries = read_namespace_entries()

        second_run = run_etcdtui(tmp_path, *recover, "-n", NAMESPACE_TO_DELETE)
        assert second_run.returncode == 0, second_run.stdout + second_run.stderr
        assert (
            client.request("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE_TO_DELETE}})[0]
            == 409
        )
        assert client.request("PATCH", NAMESPACE, {"metadata": {"resourceVersion": "1"}}, MERGE)[0] == 409
        assert client.request("DELETE", NAMESPACE)[0] == 405
        (lab.directory / "api" / "accounts.json").write_text(json.dumps({"reader-token": READER_ACCOUNT}))
        assert LabClient(lab, "reader-token").request("POST", f"{NAMESPACE}/configmaps", settings)[0] == 403
        assert read_namespace_entries() == entries
