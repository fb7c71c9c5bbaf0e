"""The commands that move data back work in a real shell, and change nothing if they are run late."""

import os
import subprocess
import sys
from dataclasses import replace

import pytest

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.probes.host_evidence import HostEvidence
from etcdtui.model.cluster.probes.probe import DataDirectoryInfo, HostInspection, MemberProbeResult
from etcdtui.model.diagnosis.causes import Cause, Diagnosis
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.moved_data import account_for_moved_data, diagnose_data_restored_by_hand
from tests.support.clusters.views import NOW, make_down_endpoint, make_view_with_endpoints

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="mv -T is a GNU option")
WIPED = Diagnosis(Cause.DATA_WIPED, "")
DATA, IN_TMP, EARLIER = "etcd/member", "tmp/etcd/member", "home/core/assets/old-member-data/member"
MANIFEST, SAVED, API_SAVED = "etcd-pod.yaml", "manifests-backup/etcd-pod.yaml", "manifests-backup/api.yaml"


def make_evidence(root, moved, size=None, *, has_manifest=False, saved=SAVED):
    data = DataDirectoryInfo(f"{root}/etcd", size is not None, size)
    host = HostInspection(
        "masternode3", has_manifest=has_manifest, manifest_path=f"{root}/{MANIFEST}", data=data
    )

    def make_probe(manifest):
        found = HostEvidence(moved_data=f"{root}/{moved}", moved_manifests=(f"{root}/{manifest}",))
        return MemberProbeResult(NOW, own_host=host, host_evidence=found, duration=1.0)

    view = make_view_with_endpoints(*map(make_down_endpoint, (1, 2, 3))).add_probe(0xA2, make_probe(SAVED))
    health = assess_cluster_health(view)
    return Evidence(view, health, health.find_member(0xA3), make_probe(saved))


def run(root, command, paths, crictl="true"):
    """Create the files and databases, run the command, and return where each one has moved."""
    for path in paths:
        file = root / (path if path.endswith(".yaml") else f"{path}/snap/db")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(path)
    script = f'sudo() {{ "$@"; }}; crictl() {{ {crictl}; }}; {command}'
    subprocess.run(("sh", "-c", script), check=False)
    files = (file for file in root.rglob("*") if file.is_file())
    places = {file.read_text(): os.path.relpath(file, root).removesuffix("/snap/db") for file in files}
    assert set(places) == set(paths)
    return {path: place for path, place in places.items() if place != path}


@pytest.mark.parametrize(("later", "moves"), [((), {IN_TMP: DATA}), ((MANIFEST,), {}), ((DATA,), {})])
def test_data_returns_from_tmp_by_a_rename_unless_the_host_has_changed(tmp_path, later, moves):
    command = account_for_moved_data(make_evidence(tmp_path, IN_TMP), WIPED).command
    assert command.endswith(f"mv -T {tmp_path}/{DATA}.returning {tmp_path}/{DATA}")
    assert run(tmp_path, command, (IN_TMP, *later)) == moves


@pytest.mark.parametrize(
    ("paths", "crictl", "moves"),
    [
        ((DATA, EARLIER), "true", {DATA: "etcd/restore-unused", EARLIER: DATA}),
        ((DATA, EARLIER, MANIFEST), "true", {}),
        ((DATA, EARLIER), "echo 0123abc", {}),
        ((DATA, EARLIER), "false", {}),
        ((DATA,), "true", {}),
    ],
)
def test_restored_data_is_exchanged_only_while_etcd_is_seen_to_be_stopped(tmp_path, paths, crictl, moves):
    command = diagnose_data_restored_by_hand(make_evidence(tmp_path, EARLIER, 92 << 20)).command
    assert run(tmp_path, command, paths, crictl) == moves


@pytest.mark.parametrize(
    ("paths", "moves"), [((EARLIER, API_SAVED), {MANIFEST: SAVED}), ((EARLIER,), {}), ((API_SAVED,), {})]
)
def test_etcd_is_stopped_only_while_the_restore_is_unfinished(tmp_path, paths, moves):
    (tmp_path / SAVED).parent.mkdir()
    evidence = make_evidence(tmp_path, EARLIER, 92 << 20, has_manifest=True, saved=API_SAVED)
    assert run(tmp_path, diagnose_data_restored_by_hand(evidence).command, (MANIFEST, *paths)) == moves


def test_only_a_database_that_is_seen_to_be_new_makes_way_for_moved_data():
    new = make_evidence("", IN_TMP, 20 << 10)
    assert account_for_moved_data(new, WIPED).cause is Cause.DATA_MOVED
    assert account_for_moved_data(make_evidence("", IN_TMP, 92 << 20), WIPED) is None
    unread = replace(new.probe, own_host=replace(new.probe.own_host, data=None))
    assert account_for_moved_data(replace(new, probe=unread), WIPED).cause is Cause.DATA_WIPED
