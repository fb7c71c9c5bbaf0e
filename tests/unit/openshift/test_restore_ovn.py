"""Restarting OVN-Kubernetes after a restore: which releases need it, and what runs on which node."""

from dataclasses import replace
from typing import Any, cast

import pytest

from etcdtui.errors import Cancelled, NotFound, UnexpectedOutput, Unreachable
from etcdtui.lab.api.selectors import matches_selectors
from etcdtui.openshift import ovn, releases
from etcdtui.procedures.engine.procedure import LocalWork, ManualTask, Reporter, Step, StepContext
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.states import GateKind
from tests.support.clusters.views import make_healthy_view
from tests.support.ordering import assert_in_order
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.restore.builders import make_backup_copy, make_restore_plan, make_restore_survey
from tests.support.restore.sandbox import FakeReporter

OLD_SCRIPT = releases.RestoreScriptVariant.ALL_CHECKED  # early builds of 4.11 to 4.13 still have it
BACKUP_TIME = 1_790_000_000.0
BEFORE, AFTER = "2026-09-01T00:00:00Z", "2026-12-01T00:00:00Z"


def make_ovn_decision(**changes: object) -> RestoreDecision:
    decision = make_restore_plan(make_restore_survey(make_backup_copy())).decision
    base = replace(decision, ovn="4.14 to 4.17", backup=replace(decision.backup, taken=BACKUP_TIME))
    return replace(base, **changes)


class FakeOvnApi:
    """An API with one OVN pod per node. A deleted pod is recreated."""

    def __init__(self, *workers: str, network: str = "OVNKubernetes") -> None:
        self.control_plane_nodes, self.workers, self.network = (
            ("masternode1", "masternode2"),
            workers,
            network,
        )
        self.pods = {
            name: self.make_pod(ovn.NODE_APP, name, BEFORE) for name in (*self.control_plane_nodes, *workers)
        }
        self.pods["control"] = self.make_pod(ovn.CONTROL_PLANE_APP, "masternode1", BEFORE)
        self.deleted: list[str] = []
        self.sent_count = 0

    def make_pod(self, app: str, node: str, created: str) -> dict[str, Any]:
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

    def get_list(self, path: str, query: Any = ()) -> list[dict[str, Any]]:
        items = [item for item in self._list_all(path) if matches_selectors(item, dict(query))]
        self.sent_count += len(items)
        return items

    def _list_all(self, path: str) -> list[dict[str, Any]]:
        if path == ovn.PODS_PATH:
            return list(self.pods.values())
        label = {"node-role.kubernetes.io/master": ""}
        nodes = [(name, label) for name in self.control_plane_nodes] + [(name, {}) for name in self.workers]
        return [{"metadata": {"name": name, "labels": labels}} for name, labels in nodes]

    def delete(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        key, old = next((k, p) for k, p in self.pods.items() if path.endswith(p["metadata"]["name"]))
        assert body["preconditions"]["uid"] == old["metadata"]["uid"]
        self.deleted.append(key)
        app, node = old["metadata"]["labels"]["app"], old["spec"]["nodeName"]
        self.pods[key] = self.make_pod(
            app, node if app == ovn.NODE_APP else self.control_plane_nodes[0], AFTER
        )
        raise NotFound("It is gone already.")


def make_context(cluster: FakeOvnApi | None, runner: FakeRunner | None = None) -> StepContext:
    context = FakeContext(make_healthy_view(), *((runner,) if runner else ()))
    if cluster is not None:
        context.get_api_client = lambda: cluster
    return cast(StepContext, context)


def find_ovn_step(decision: RestoreDecision, key: str) -> Step:
    return next(ovn_step for ovn_step in make_steps_for_decision(decision) if ovn_step.key == key)


@pytest.mark.parametrize(
    ("version", "expected"),
    [
        ("4.10.67", None),
        ("4.11.0", releases.OvnCleanup.MANUAL),
        ("4.13.9", releases.OvnCleanup.MANUAL),
        ("4.14.1", releases.OvnCleanup.PER_NODE),
        ("4.17.9", releases.OvnCleanup.PER_NODE),
        ("4.18.0", None),
    ],
)
def test_ovn_cleanup_method_depends_on_the_release(version, expected):
    assert releases.get_ovn_cleanup(version) == expected
    assert bool(releases.choose_ovn_cleanup(version, OLD_SCRIPT)) == bool(expected)


def test_unknown_release_is_planned_with_ovn_steps_but_never_guessed():
    assert releases.choose_ovn_cleanup("", OLD_SCRIPT)
    with pytest.raises(UnexpectedOutput):
        releases.get_ovn_cleanup("")


def test_ovn_steps_run_after_etcd_starts_and_before_it_is_redeployed():
    restore_plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    keys = [ovn_step.key for ovn_step in restore_plan.steps]
    recovery, *others = (restore_plan.decision.recovery, *restore_plan.decision.reachable_others)
    per_host = (f"ovn {m.host}" for m in (recovery, *others))
    assert_in_order(keys, "etcd", "ovn", *per_host, "ovn workers", "redeploy etcd")


def test_node_step_deletes_databases_restarts_services_and_recreates_the_pod():
    cluster, decision = FakeOvnApi(), make_ovn_decision()
    host = decision.recovery.host
    runner, restart = FakeRunner(host), find_ovn_step(decision, f"ovn {host}")
    runner.on("rm -f /var/lib/ovn-ic/etc/*.db && systemctl restart ovs-vswitchd ovsdb-server")
    assert restart.gate.kind is GateKind.NONE and isinstance(restart.action, LocalWork)
    verdict = restart.action.run(make_context(cluster, runner), cast(Reporter, FakeReporter()))
    assert verdict.allowed and cluster.deleted == [decision.recovery.node] and len(runner.commands) == 1


def test_failed_service_restart_is_reported_and_no_pod_is_deleted():
    cluster, decision = FakeOvnApi(), make_ovn_decision()
    runner = FakeRunner(decision.recovery.host)
    runner.on("sh", status=5, err="Unit ovsdb-server.service not found.\n")
    work = find_ovn_step(decision, f"ovn {decision.recovery.host}").action.run
    assert work is not None
    verdict = work(make_context(cluster, runner), cast(Reporter, FakeReporter()))
    assert not verdict.allowed and "ovsdb-server.service not found" in verdict.reason and not cluster.deleted


def test_node_step_waits_for_a_host_that_drops_the_connection():
    decision, reporter = make_ovn_decision(), FakeReporter()
    host = decision.recovery.host
    runner = FakeRunner(host)
    runner.on("sh", raises=Unreachable(f"{host}: the connection ended."))
    work = find_ovn_step(decision, f"ovn {host}").action.run
    reporter.cancelled.set()
    with pytest.raises(Cancelled, match=f"Stopped while waiting for {host}"):
        assert work is not None and work(make_context(FakeOvnApi(), runner), cast(Reporter, reporter))
    assert f"Waiting for {host}" in reporter.lines[0]


def test_first_ovn_step_deletes_only_the_control_plane_pods():
    cluster = FakeOvnApi("worker-0")
    work = find_ovn_step(make_ovn_decision(), "ovn").action.run
    assert work is not None and work(make_context(cluster), cast(Reporter, FakeReporter())).allowed
    assert cluster.deleted == ["control"]


def test_ovn_control_plane_pods_of_lost_hosts_are_recreated_on_the_recovery_host():
    """Both nodes that ran these pods are lost, which is the usual reason for a restore."""
    cluster, decision = FakeOvnApi(), make_ovn_decision(others=())
    del cluster.pods["control"]
    for node in ("masternode2", "masternode3"):
        cluster.pods[f"control {node}"] = cluster.make_pod(ovn.CONTROL_PLANE_APP, node, BEFORE)
    work = find_ovn_step(decision, "ovn").action.run
    assert work is not None
    verdict = work(make_context(cluster), cast(Reporter, FakeReporter()))
    assert verdict.allowed and verdict.reason.endswith("ovnkube-control-plane pods on masternode1 are ready.")
    assert cluster.deleted == ["control masternode2", "control masternode3"]


def test_worker_step_is_manual_and_completes_when_all_worker_pods_are_new():
    cluster, workers = FakeOvnApi("worker-0", "worker-1"), find_ovn_step(make_ovn_decision(), "ovn workers")
    assert isinstance(workers.action, ManualTask) and workers.goal is not None
    command = workers.argv[-1]
    host_oc = f"ssh core@{make_ovn_decision().recovery.node} sudo oc --kubeconfig="
    assert command.count(host_oc) == command.count("oc ") == 2 and "ssh core@$n" in command
    verdict = workers.goal.check(make_context(cluster))
    assert not verdict.allowed and "worker-0 and worker-1" in verdict.reason
    cluster.pods["worker-0"] = cluster.make_pod(ovn.NODE_APP, "worker-0", AFTER)
    assert "not been restarted yet on worker-1." in workers.goal.check(make_context(cluster)).reason
    cluster.pods["worker-1"] = cluster.make_pod(ovn.NODE_APP, "worker-1", AFTER)
    assert workers.goal.check(make_context(cluster)).allowed
    assert workers.goal.check(make_context(FakeOvnApi())).reason == "There are no other nodes."


def test_no_cleanup_is_chosen_for_another_network_type():
    choice = find_ovn_step(make_ovn_decision(), "network")
    verdict = choice.goal.check(make_context(FakeOvnApi("worker-0", network="OpenShiftSDN")))
    assert verdict.allowed and not verdict.facts and "OpenShiftSDN" in verdict.reason


def test_wait_for_many_workers_polls_one_and_passes_only_when_all_are_restarted():
    api = FakeOvnApi(*(f"worker-{number}" for number in range(10)))
    check, context = find_ovn_step(make_ovn_decision(), "ovn workers").goal.check, make_context(api)
    assert not check(context).allowed
    api.sent_count = 0
    assert "worker-9 and up to 9 more" in check(context).reason and api.sent_count == 2
    for name in reversed(api.workers):
        assert not check(context).allowed
        api.pods[name] = api.make_pod(ovn.NODE_APP, name, AFTER)
    assert check(context).allowed
