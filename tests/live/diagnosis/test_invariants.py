"""Real clusters in which every member responds, but an invariant is violated."""

import re
import shutil
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.model.cluster.health import MemberState
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.monitoring import Cluster
from tests.live.lab_client import LabClient
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live

M1, M2, M3 = "masternode1", "masternode2", "masternode3"
CERTIFICATES = "etc/kubernetes/static-pod-resources/etcd-certs"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=50) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path) -> Iterator[LabMonitor]:
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor


def get_violated_invariants(monitor: LabMonitor) -> list[str]:
    """Return the invariants that a new ``etcdtui status`` reports as violated."""
    code, status = monitor.run_status_command()
    assert (code, status["verdict"]) == (1, "DEGRADED")
    return [check["name"] for check in status["invariants"] if check["state"] == "violated"]


def test_every_invariant_is_checked_and_holds_in_a_healthy_cluster(monitor: LabMonitor) -> None:
    monitor.wait_until(
        lambda observed: {check.state for check in observed.health.invariants} == {InvariantState.HOLDS}
    )


def test_alarm_of_a_removed_member_is_a_write_outage(lab: Lab, monitor: LabMonitor) -> None:
    client = LabClient(lab)
    directory = client.root(M1) / CERTIFICATES
    context = ssl.create_default_context(
        cafile=directory / "configmaps/etcd-all-bundles/server-ca-bundle.crt"
    )
    peer = directory / f"secrets/etcd-all-certs/etcd-peer-{M1}"
    context.load_cert_chain(f"{peer}.crt", f"{peer}.key")
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    )
    url = f"{monitor.observe().member(M1).member.client_urls[0]}/v3/maintenance/alarm"
    opener.open(url, b'{"action": "ACTIVATE", "memberID": "4660", "alarm": "CORRUPT"}', WAIT_TIMEOUT).close()
    try:
        observed = monitor.wait_until(lambda observed: bool(observed.health.write_outage))
        assert "1234" in observed.get_finding("alarm-corrupt").evidence_text
        assert get_violated_invariants(monitor) == ["no-alarm"]
    finally:
        client.etcdctl(M1, "alarm disarm")


def test_member_that_votes_behind_a_closed_peer_port_is_named(lab: Lab, monitor: LabMonitor) -> None:
    manifest = LabClient(lab).root(M3) / "etc/kubernetes/manifests/etcd-pod.yaml"
    original = manifest.read_text()
    listen_flag = "--listen-peer-urls=https://127.0.0."
    manifest.write_text(original.replace(f"{listen_flag}1:", f"{listen_flag}2:"))
    try:
        observed = monitor.wait_until(
            lambda observed: observed.health.find_violation(Invariant.PEERS_REACHABLE) is not None
        )
        assert observed.health.violations[0].member_ids == {observed.member(M3).member.id}
        assert get_violated_invariants(monitor) == ["peers-reachable"]
    finally:
        manifest.write_text(original)
    monitor.wait_until(
        lambda observed: not observed.health.violations and not observed.health.has_pending_checks
    )


def test_cluster_with_quorum_is_shown_although_a_lone_restored_member_was_known_first(
    lab: Lab, monitor: LabMonitor, tmp_path: Path
) -> None:
    client = LabClient(lab)
    data = client.root(M3) / "var/lib/etcd/member"
    peer_url = monitor.observe().member(M3).member.peer_urls[0]
    lab.run_action("stop", M3)
    image = lab.directory / "image"
    program = image / "etcdutl" if (image / "etcdutl").exists() else image / "etcdctl"
    options = [
        f"--name={M3}",
        f"--initial-cluster={M3}={peer_url}",
        f"--initial-advertise-peer-urls={peer_url}",
    ]
    restore = [program, "snapshot", "restore", data / "snap/db", "--skip-hash-check", *options]
    subprocess.run([*restore, f"--data-dir={tmp_path}/restored"], check=True, capture_output=True)
    shutil.move(data, tmp_path / "original")
    shutil.move(tmp_path / "restored/member", data)
    for node in (M1, M2):
        lab.run_action("freeze", node)
    lab.run_action("start", M3)
    cluster = Cluster(clusters.load_config(lab.config).get_cluster(None), tmp_path / "new-state")
    cluster.start()
    try:
        newcomer = LabMonitor(lab, cluster, tmp_path)
        newcomer.wait_until(lambda observed: [row.member.name for row in observed.health.members] == [M3])
        for node in (M1, M2):
            lab.run_action("thaw", node)
        observed = newcomer.wait_until(
            lambda observed: observed.health.quorum.healthy == 2 and bool(observed.health.violations)
        )
        assert observed.member(M3).state is MemberState.FOREIGN
        assert observed.health.violations[0].invariant is Invariant.ONE_CLUSTER
    finally:
        cluster.close()
        lab.run_action("stop", M3)
        shutil.rmtree(data)
        shutil.move(tmp_path / "original", data)
        monitor.heal()


def test_member_that_skipped_writes_is_reported_as_holding_different_data(
    lab: Lab, monitor: LabMonitor
) -> None:
    """This test comes last, because it leaves the member damaged."""
    client = LabClient(lab)
    lab.run_action("stop", M3)
    for number in range(20):
        client.etcdctl(M1, f"put /skipped/{number} value")
    status = monitor.observe().member(M1).status
    assert status is not None
    # etcd does not apply entries up to the index that its database claims to contain.
    database = client.root(M3) / "var/lib/etcd/member/snap/db"
    claimed_index = b"consistent_index" + status.raft_applied.to_bytes(8, "big")
    database.write_bytes(
        re.sub(rb"(?s)consistent_index\0{3}.{5}", lambda _: claimed_index, database.read_bytes())
    )
    lab.run_action("start", M3)
    observed = monitor.wait_until(lambda observed: observed.member(M3).state is MemberState.DIVERGED)
    assert observed.get_finding("revisions").subject == M3
    assert get_violated_invariants(monitor) == ["same-revision"]
