"""The archive of a lab's real etcd, over SSH without quorum and through the API alone."""

import json

import pytest

from tests.live.labs import Lab
from tests.support.archives import read_archive
from tests.support.labs.command_line import run_etcdtui

pytestmark = pytest.mark.live


def conclude(result):
    status = json.loads(result.stdout)
    steps = [(step["action"], step["node"], step["problem"]) for step in status["next_steps"]]
    return (
        result.returncode,
        status["verdict"],
        {finding["cause"] for finding in status["findings"]},
        steps[:1],
    )


@pytest.mark.parametrize("transport", ["ssh", "api"])
def test_archive_has_the_logs_and_opens_with_the_live_conclusions(transport, tmp_path):
    path, report = tmp_path / "case.tar.gz", tmp_path / "report.md"
    with Lab(keys=10, **({"ssh": "none"} if transport == "api" else {})) as lab:
        options = ("--config", str(lab.config), "--read-only")
        if transport == "ssh":
            lab.run_action("stop", "masternode2")
            lab.run_action("stop", "masternode3")
        gathered = run_etcdtui(tmp_path, "gather", "--file", str(path), "--report", str(report), *options)
        assert gathered.returncode == 0, gathered.stdout + gathered.stderr
        live = run_etcdtui(tmp_path, "status", "--json", *options)
    assert live.returncode == (2 if transport == "ssh" else 0)
    assert conclude(run_etcdtui(tmp_path, "status", "--json", "--from", str(path))) == conclude(live)
    files = read_archive(path)
    for text in (report.read_text(), files["etcdtui/report.md"]):
        assert "**Data lost:** Unknown" in text and ("etcd had no quorum" in text) is (transport == "ssh")
    for node in ("masternode1", "masternode2", "masternode3"):
        assert "raft" in files[f"namespaces/openshift-etcd/pods/etcd-{node}/etcd/etcd/logs/current.log"]
    assert len(json.loads(files["etcd_info/member_list.json"])["members"]) == 3
    assert ("cluster-scoped-resources/core/nodes/masternode1.yaml" in files) is (transport == "api")
    assert not any("PRIVATE KEY" in text for text in files.values())
