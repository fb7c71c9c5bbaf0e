"""Labs whose hosts fail and come back: the symptoms, and how the operator reacts."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.live.lab_client import ETCD, MACHINES, NODES, SECRETS, LabClient
from tests.live.labs import Lab
from tests.support.waiting import poll_until

pytestmark = pytest.mark.live

M1, M2, M3 = "masternode1", "masternode2", "masternode3"
ETCD_3_4_DIRECTORY = Path("/usr/bin")
CERTIFICATE_KINDS = ("peer", "serving", "serving-metrics")


@pytest.fixture(scope="module")
def recent() -> Iterator[LabClient]:
    """A lab with the demo's etcd. Every test leaves three healthy members, though their names may change."""
    with Lab(keys=200, pace=0.05) as running:
        yield LabClient(running)


@pytest.fixture(scope="module")
def old() -> Iterator[LabClient]:
    """The same with etcd 3.4."""
    if not (ETCD_3_4_DIRECTORY / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    with Lab(etcd_dir=ETCD_3_4_DIRECTORY, keys=200, pace=0.05) as running:
        yield LabClient(running)


@pytest.fixture(params=["recent", "old"])
def lab(request: pytest.FixtureRequest) -> LabClient:
    client = request.getfixturevalue(request.param)
    assert isinstance(client, LabClient)
    return client


def inject_and_heal_fault(lab: LabClient, fault: str, heal: str, read_symptom: Callable[[], Any]) -> Any:
    lab.lab.run_action(fault, M3)
    symptom = poll_until(read_symptom)
    lab.lab.run_action(heal, M3)
    poll_until(lambda: lab.get_availability_message() == "3 members are available")
    return symptom


def get_crash_loop_termination(lab: LabClient) -> Any:
    """Return how etcd's container last terminated, once it has restarted repeatedly."""
    etcd = lab.get_etcd_container(M3)
    return etcd["restartCount"] >= 2 and etcd["lastState"].get("terminated")


def test_etcd_crash_loops_on_damaged_data(recent: LabClient) -> None:
    logs = ""

    def read_symptom() -> Any:
        nonlocal logs
        logs = "".join(path.read_text() for path in recent.root(M3).glob("var/log/pods/*/etcd/*.log"))
        return get_crash_loop_termination(recent)

    termination = inject_and_heal_fault(recent, "damage-data", "repair-data", read_symptom)
    assert (termination["exitCode"], termination["reason"]) == (2, "Error")
    assert "newBackend" in termination["message"], "a panic ends with its stack trace"
    assert "invalid database" in logs


def test_etcd_refuses_to_start_with_wiped_data(recent: LabClient) -> None:
    before = recent.get_etcd_container(M3)["restartCount"]

    def read_symptom() -> Any:
        return recent.get_etcd_container(M3)["restartCount"] > before + 1 and get_crash_loop_termination(
            recent
        )

    termination = inject_and_heal_fault(recent, "wipe-data", "unwipe-data", read_symptom)
    assert termination["exitCode"] == 1
    assert "dataDir has been destroyed and must be removed from the cluster" in termination["message"]


def test_crictl_lists_the_exited_container_after_a_crash(recent: LabClient) -> None:
    recent.lab.run_action("crash", M2)
    poll_until(lambda: recent.get_etcd_container(M2)["lastState"])
    listed = recent.ssh(M2, "sudo crictl ps -a --name '^etcd$' --state exited -q").split()
    assert len(listed) == 1
    assert '"exitCode": 137' in recent.ssh(M2, f"sudo crictl inspect {listed[0]}")
    poll_until(lambda: recent.get_availability_message() == "3 members are available")


def test_powered_off_host_times_out_and_its_node_becomes_unknown(recent: LabClient) -> None:
    def is_unreachable() -> bool:
        node = recent.read_status()["nodes"][M3]
        for port in (node["ssh_port"], node["client_port"]):
            with socket.socket() as probe, pytest.raises(TimeoutError):
                probe.settimeout(0.3)
                probe.connect(("127.0.0.1", port))
        degraded = recent.get_condition("NodeControllerDegraded")
        return (
            recent.get_ready_status(M3) == "Unknown"
            and "Kubelet stopped posting node status" in degraded["message"]
        )

    inject_and_heal_fault(recent, "power-off", "power-on", is_unreachable)
    poll_until(lambda: recent.get_ready_status(M3) == "True")


def test_injected_clock_skew_shifts_the_host_time_until_the_clock_is_reset(recent: LabClient) -> None:
    recent.lab.run_action("clock-off", M2)
    host_time, real_time = (int(recent.ssh(M2, f"{date} +%s")) for date in ("date", "/bin/date"))
    assert 85 < host_time - real_time < 95
    recent.lab.run_action("clock-right", M2)
    assert abs(int(recent.ssh(M2, "date +%s")) - int(recent.ssh(M2, "/bin/date +%s"))) < 5


def test_deleting_a_namespace_removes_only_the_keys_of_that_namespace(recent: LabClient) -> None:
    keys = "get --prefix /kubernetes.io/ --keys-only"
    before = recent.etcdctl(M1, keys).split()
    doomed = [key for key in before if "/shop-production/" in f"{key}/"]
    assert recent.lab.run_action("delete-namespace").startswith(f"Deleted {len(doomed)} keys")
    after = recent.etcdctl(M1, keys).split()
    assert doomed and not set(doomed) & set(after)
    assert {k for k in before if "/leases/" not in k} - set(doomed) <= set(after)


def test_destroyed_host_is_replaced_by_a_new_machine(lab: LabClient) -> None:
    """The Machine is deleted and recreated, and its CSRs are approved. The new Node satisfies the quorum
    guard.
    """
    first, _, lost = lab.list_nodes()
    new_node, revision = f"masternode{int(lost[-1]) + 1}", lab.get_revision()
    digest = lab.etcdctl(first, "get --prefix /kubernetes.io/pods --print-value-only | cksum")
    lab.lab.run_action("destroy-node", lost)
    poll_until(lambda: lost in lab.get_availability_message())
    lab.remove_member(first, lost)
    old = next(m for m in lab.get(MACHINES)["items"] if m["status"]["nodeRef"]["name"] == lost)
    assert old["status"]["phase"] == "Failed"
    assert old["status"]["providerStatus"]["instanceState"] == "terminated"
    name = old["metadata"]["name"]
    new = {key: old[key] for key in ("kind", "apiVersion")} | {
        "metadata": {"name": f"{name[:-1]}{int(name[-1]) + 1}", "labels": old["metadata"]["labels"]},
        "spec": {"providerSpec": old["spec"]["providerSpec"]},
    }
    assert lab.request("DELETE", f"{MACHINES}/{name}")[0] == 200
    assert lab.request("POST", MACHINES, new)[0] == 201
    poll_until(lambda: lab.request("GET", f"{NODES}/{lost}")[0] == 404)
    for kind in CERTIFICATE_KINDS:
        assert lab.request("DELETE", f"{SECRETS}/etcd-{kind}-{lost}")[0] == 200
    poll_until(
        lambda: "quorum of 2 which is not" in lab.get_condition("RevisionControllerDegraded")["message"]
    )
    assert lab.get_revision() == revision, "the guard stops the revision for the two that are left"
    lab.approve("kube-apiserver-client-kubelet", new_node)
    poll_until(lambda: lab.get_ready_status(new_node) == "False")
    lab.approve("kubelet-serving", new_node)
    poll_until(lambda: lab.get_ready_status(new_node) == "True")
    poll_until(lambda: lab.is_rolled_out(revision + 1))
    assert lab.etcdctl(new_node, "get --prefix /kubernetes.io/pods --print-value-only | cksum") == digest
    assert all(
        lab.request("GET", f"{SECRETS}/etcd-{kind}-{new_node}")[0] == 200 for kind in CERTIFICATE_KINDS
    )
    assert f'name = "{new_node}"' in lab.lab.config.read_text()
    assert lab.ssh(new_node, "hostname") == f"{new_node}\n"


def test_member_whose_data_was_moved_away_is_redeployed(recent: LabClient) -> None:
    """Move the pod and data away, remove the member, disable the quorum guard, and force a redeployment."""
    first, node, _ = recent.list_nodes()
    root, revision = recent.root(node), recent.get_revision()
    stop_pods_and_move_data(recent, node)
    recent.remove_member(first, node)
    recent.set_quorum_guard(on=False)
    recent.patch(ETCD, {"forceRedeploymentReason": "single-master-recovery-1"})
    poll_until(lambda: recent.is_rolled_out(revision + 1))
    recent.set_quorum_guard(on=True)
    assert (root / "aside/etcd/member").is_dir()


def test_restore_on_a_single_host_grows_back_to_three_members(old: LabClient) -> None:
    """Stop the other hosts, restore a backup, disable the quorum guard, and force redeployments."""
    first, *others = old.list_nodes()
    root, tools, revision = old.root(first), f"{old.root(first)}/usr/local/bin", old.get_revision()
    old.etcdctl(first, "put before yes")
    old.ssh(first, f"sudo {tools}/cluster-backup.sh {root}/home/core/backup")
    old.etcdctl(first, "put after yes")
    for node in others:
        stop_pods_and_move_data(old, node)
    old.ssh(first, f"sudo -E {tools}/cluster-restore.sh {root}/home/core/backup")
    poll_until(lambda: old.get_availability_message() == "1 members are available")
    assert "after" not in old.etcdctl(first, "get --keys-only --prefix ''").split()
    old.set_quorum_guard(on=False)
    old.patch(ETCD, {"forceRedeploymentReason": "recovery-1"})
    poll_until(lambda: old.is_rolled_out(revision + 1))
    old.set_quorum_guard(on=True)
    for node in (first, *others):
        assert old.etcdctl(node, "get before --print-value-only") == "yes\n"
    apiservers = "/apis/operator.openshift.io/v1/kubeapiservers/cluster"
    summary = "/apis/config.openshift.io/v1/clusteroperators/kube-apiserver"
    assert old.get_condition("Degraded", summary)["status"] == "True", "nobody has started them on the others"
    old.patch(apiservers, {"forceRedeploymentReason": "recovery-1"})
    wanted = "3 nodes are active; 3 nodes are at revision 10"
    poll_until(lambda: old.get_condition("StaticPodsAvailable", apiservers)["message"] == wanted)
    assert old.get_condition("Degraded", summary)["status"] == "False"


def stop_pods_and_move_data(lab: LabClient, node: str) -> None:
    """Stop the static pods of a host, and move etcd's data away."""
    prefix = f"cd {lab.root(node)} && mkdir -p aside"
    lab.ssh(node, f"{prefix} && sudo mv etc/kubernetes/manifests/*.yaml aside")
    poll_until(lambda: lab.read_status()["nodes"][node]["pid"] is None)
    lab.ssh(node, f"{prefix} && sudo mv var/lib/etcd aside")
