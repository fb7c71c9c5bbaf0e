"""Restarting OVN-Kubernetes after a restore: which releases need it, and what runs on which node."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, cast

import pytest

from etcdtui.errors import Cancelled, NotFound, Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.openshift import ovn, releases
from etcdtui.procedures.engine.procedure import LocalWork, ManualTask, Reporter, Step, StepContext
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps import check_etcd, restart_ovn
from etcdtui.procedures.restore.steps.restart_ovn import make_ovn_restart_steps
from etcdtui.procedures.states import GateKind
from tests.procedures import FakeRunner, FakeWorld
from tests.support.records import rebuild_from_record
from tests.support.restore.plan import looked, placed, plan
from tests.support.restore.steps import Quiet
from tests.views import healthy

TAKEN = 1_790_000_000.0
BEFORE, AFTER = "2026-09-01T00:00:00Z", "2026-12-01T00:00:00Z"


def decided(**changes: object) -> RestoreDecision:
    told = plan(looked(placed())).decision
    base = replace(told, ovn="4.14 to 4.17", api=True, backup=replace(told.backup, taken=TAKEN))
    return replace(base, **changes)  # type: ignore[arg-type]


class Cluster:
    """An API with one OVN pod per node. A deleted pod is recreated."""

    def __init__(self, *workers: str, network: str = "OVNKubernetes") -> None:
        self.masters, self.workers, self.network = ("masternode1", "masternode2"), workers, network
        self.pods = {name: self.pod(ovn.NODE_APP, name, BEFORE) for name in (*self.masters, *workers)}
        self.pods["control"] = self.pod(ovn.CONTROL_PLANE_APP, "masternode1", BEFORE)
        self.deleted: list[str] = []

    def pod(self, app: str, node: str, created: str) -> dict[str, Any]:
        meta = {"name": f"{app}-{node}", "uid": f"{node}{created}", "creationTimestamp": created}
        ready = [{"type": "Ready", "status": "True"}]
        return {
            "metadata": {**meta, "labels": {"app": app}},
            "spec": {"nodeName": node},
            "status": {"conditions": ready},
        }

    def get(self, path: str) -> dict[str, Any]:
        assert path == ovn.NETWORK_PATH
        return {"status": {"networkType": self.network}}

    def get_list(self, path: str) -> list[dict[str, Any]]:
        if path == ovn.PODS_PATH:
            return list(self.pods.values())
        label = {"node-role.kubernetes.io/master": ""}
        nodes = [(name, label) for name in self.masters] + [(name, {}) for name in self.workers]
        return [{"metadata": {"name": name, "labels": labels}} for name, labels in nodes]

    def delete(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        key, old = next((k, p) for k, p in self.pods.items() if path.endswith(p["metadata"]["name"]))
        assert body["preconditions"]["uid"] == old["metadata"]["uid"]
        self.deleted.append(key)
        app, node = old["metadata"]["labels"]["app"], old["spec"]["nodeName"]
        self.pods[key] = self.pod(app, node if app == ovn.NODE_APP else self.masters[0], AFTER)
        raise NotFound("It is gone already.")


def world(cluster: Cluster | None, runner: FakeRunner | None = None) -> StepContext:
    made = FakeWorld(healthy(), *((runner,) if runner else ()))
    if cluster is not None:
        made.get_api_client = lambda: cluster  # type: ignore[method-assign, assignment, return-value]
    return cast(StepContext, made)


def step(told: RestoreDecision, key: str) -> Step:
    return next(one for one in make_ovn_restart_steps(told) if one.key == key)


@pytest.mark.parametrize(
    ("version", "way", "expected"),
    [
        ("4.10.67", releases.RestoreScriptVariant.ALL_CHECKED, None),
        ("4.12.45", releases.RestoreScriptVariant.ETCD_FIRST, releases.OvnCleanup.MANUAL),
        ("", releases.RestoreScriptVariant.ETCD_FIRST, releases.OvnCleanup.MANUAL),
        ("4.14.1", releases.RestoreScriptVariant.ETCD_FIRST, releases.OvnCleanup.PER_NODE),
        ("4.17.9", releases.RestoreScriptVariant.ETCD_FIRST, releases.OvnCleanup.PER_NODE),
        ("4.18.0", releases.RestoreScriptVariant.ETCD_ONLY, None),
    ],
)
def test_the_release_tells_what_the_documents_ask_for(
    version: str, way: releases.RestoreScriptVariant, expected: releases.OvnCleanup | None
) -> None:
    assert releases.choose_ovn_cleanup(version, way) == expected


def test_it_comes_once_the_single_etcd_runs_and_before_others_join() -> None:
    made = plan(looked(placed()))
    assert made.decision.ovn == releases.OvnCleanup.PER_NODE
    keys = [one.key for one in made.steps]
    ovn_keys = [key for key in keys if key.startswith("ovn")]
    recovery, *others = (made.decision.recovery, *made.decision.reachable_others)
    assert ovn_keys == ["ovn", *(f"ovn {m.host}" for m in (recovery, *others)), "ovn workers"]
    assert keys.index("etcd") < keys.index("ovn") and keys.index("ovn workers") < keys.index("redeploy etcd")


def test_a_run_of_an_earlier_version_goes_on_without_it() -> None:
    made = plan(looked(placed()))
    again = rebuild_from_record(made, without=("ovn",))
    assert [s.key for s in again.steps] == [s.key for s in made.steps if not s.key.startswith("ovn")]


def test_on_a_master_databases_go_services_restart_and_its_pod_is_made_anew() -> None:
    cluster, told = Cluster(), decided()
    host = told.recovery.host
    runner, restart = FakeRunner(host), step(told, f"ovn {host}")
    runner.on("rm -f /var/lib/ovn-ic/etc/*.db && systemctl restart ovs-vswitchd ovsdb-server")
    assert (
        restart.gate.kind is GateKind.CONFIRM
        and restart.gate.optional
        and isinstance(restart.action, LocalWork)
    )
    found = restart.action.run(world(cluster, runner), cast(Reporter, Quiet()))
    assert found.allowed and cluster.deleted == [told.recovery.node] and len(runner.ran) == 1


def test_services_that_do_not_restart_are_told_and_no_pod_is_deleted() -> None:
    cluster, told = Cluster(), decided()
    runner = FakeRunner(told.recovery.host)
    runner.on("sh", status=5, err="Unit ovsdb-server.service not found.\n")
    work = step(told, f"ovn {told.recovery.host}").action.run
    assert work is not None
    found = work(world(cluster, runner), cast(Reporter, Quiet()))
    assert not found.allowed and "ovsdb-server.service not found" in found.reason and not cluster.deleted


def test_a_host_that_drops_the_line_is_waited_for_by_its_name() -> None:
    told, quiet = decided(), Quiet()
    host = told.recovery.host
    runner = FakeRunner(host)
    runner.on("sh", raises=Unreachable(f"{host}: the connection ended."))
    work = step(told, f"ovn {host}").action.run
    quiet.cancelled.set()
    with pytest.raises(Cancelled, match=f"Stopped while waiting for {host}"):
        assert work is not None and work(world(Cluster(), runner), cast(Reporter, quiet))
    assert f"Waiting for {host}" in quiet.said[0]


def test_the_control_planes_pods_alone_are_deleted_first() -> None:
    cluster = Cluster("worker-0")
    work = step(decided(), "ovn").action.run
    assert work is not None and work(world(cluster), cast(Reporter, Quiet())).allowed
    assert cluster.deleted == ["control"]


def test_pods_of_the_control_plane_come_back_elsewhere_than_on_hosts_that_are_off() -> None:
    """Both nodes that ran these pods are lost, which is the usual reason for a restore."""
    cluster, told = Cluster(), decided(others=())
    del cluster.pods["control"]
    for node in ("masternode2", "masternode3"):
        cluster.pods[f"control {node}"] = cluster.pod(ovn.CONTROL_PLANE_APP, node, BEFORE)
    work = step(told, "ovn").action.run
    assert work is not None
    found = work(world(cluster), cast(Reporter, Quiet()))
    assert found.allowed and found.reason.endswith("ovnkube-control-plane pods on masternode1 are ready.")
    assert cluster.deleted == ["control masternode2", "control masternode3"]


def test_other_nodes_are_for_people_and_looked_at() -> None:
    cluster, workers = Cluster("worker-0", "worker-1"), step(decided(), "ovn workers")
    assert isinstance(workers.action, ManualTask) and workers.goal is not None
    assert "for n in $(oc get nodes" in workers.argv[-1] and "ssh core@$n" in workers.argv[-1]
    found = workers.goal.check(world(cluster))
    assert not found.allowed and "worker-0 and worker-1" in found.reason
    cluster.pods["worker-0"] = cluster.pod(ovn.NODE_APP, "worker-0", AFTER)
    assert "not been restarted yet on worker-1." in workers.goal.check(world(cluster)).reason
    cluster.pods["worker-1"] = cluster.pod(ovn.NODE_APP, "worker-1", AFTER)
    assert workers.goal.check(world(cluster)).allowed
    assert workers.goal.check(world(Cluster())).reason == "There are no other nodes."


def test_another_network_is_left_alone() -> None:
    for one in make_ovn_restart_steps(decided()):
        assert one.already_done is not None
        found = one.already_done(world(Cluster("worker-0", network="OpenShiftSDN")))
        assert (
            found.allowed and found.reason == "The network is OpenShiftSDN, so nothing needs to be restarted."
        )
        assert not one.already_done(world(Cluster("worker-0"))).allowed


def test_without_an_api_the_restored_etcd_tells_the_network(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(check_etcd, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    monkeypatch.setattr(restart_ovn, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    told = decided(api=False)
    (by_hand,) = make_ovn_restart_steps(told)
    assert by_hand.already_done is not None and "rm -f /var/lib/ovn-ic/etc/*.db" in by_hand.argv[-1]
    runner = FakeRunner(told.recovery.host)
    runner.on("get", ovn.NETWORK_KEY, out='{"spec":{"networkType":"OpenShiftSDN"}}\n')
    assert by_hand.already_done(world(None, runner)).allowed
    for said in ("", '{"status":{"networkType":"OVNKubernetes"}}', "\x00k8s"):
        runner.on("get", ovn.NETWORK_KEY, out=said)
        assert not by_hand.already_done(world(None, runner)).allowed
    runner.on("get", ovn.NETWORK_KEY, raises=Unreachable("masternode1: no answer."))
    assert "is unknown: masternode1: no answer." in by_hand.already_done(world(None, runner)).reason


def test_where_the_steps_are_not_known_the_document_is_named() -> None:
    (by_hand,) = make_ovn_restart_steps(decided(ovn="4.11 to 4.13"))
    assert "“Restoring to a previous cluster state”" in by_hand.explanation and not by_hand.argv
    assert by_hand.gate.kind is GateKind.CONFIRM
