"""The lab's machine config pools report the same status as real ones, and the lab's actions change it."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.lab.api import machine_config_pools, objects, writes
from etcdtui.lab.api.resources import RESOURCES_BY_PATH
from etcdtui.lab.faults.actions import ACTIONS
from etcdtui.lab.metadata import build_condition
from etcdtui.lab.object_store import NODES, POOLS, LabObjectStore
from etcdtui.lab.operators import machine_config_pools as pools
from etcdtui.lab.operators.provisioning.node_joining import register_node
from etcdtui.model.cluster.platform import NodeUpdate, PoolFacts
from etcdtui.openshift.api_objects import POOLS_PATH, parse_nodes, parse_pools

NAMES = ("masternode1", "masternode2", "masternode3")


class FakeLab:
    """The parts of a lab that the pools need."""

    def __init__(self) -> None:
        self.store = LabObjectStore()
        self.metadata_factory = SimpleNamespace(created_at="2026-11-24T00:00:00Z")
        pools.create_pools(self.store, "master", "worker")
        for name in NAMES:
            register_node(self.store, name)

    def run_action(self, action: str, node: str = "") -> None:
        nowhere = Path("/nonexistent")
        host = SimpleNamespace(node=SimpleNamespace(name=node, local_path=lambda path: nowhere / path[1:]))
        ACTIONS[action].run(self, *([host] if node else []))

    def list_nodes(self) -> list[dict[str, Any]]:
        ready = {"conditions": [build_condition("Ready", True, "", "", self.metadata_factory.created_at)]}
        return [{**node, "status": ready} for node in self.store.list(NODES)]

    def list_pools(self) -> tuple[PoolFacts, ...]:
        return parse_pools(machine_config_pools.list_pools(self))

    def get_node_state(self, name: str) -> tuple[bool, NodeUpdate]:
        return next((n.cordoned, n.update) for n in parse_nodes(self.list_nodes()) if n.name == name)


@pytest.fixture
def lab(monkeypatch: pytest.MonkeyPatch) -> FakeLab:
    fake_lab = FakeLab()
    monkeypatch.setattr(objects, "list_nodes", lambda context: fake_lab.list_nodes())
    return fake_lab


def test_new_pool_is_up_to_date_and_no_node_is_cordoned(lab):
    assert lab.list_pools() == (PoolFacts("master", 3, 3),)
    assert {lab.get_node_state(name) for name in NAMES} == {(False, NodeUpdate.NONE)}


def test_pool_reports_updating_while_a_node_is_cordoned(lab):
    lab.run_action("cordon", "masternode2")
    assert lab.list_pools() == (PoolFacts("master", 3, 3, updating=True),)
    assert lab.get_node_state("masternode2") == (True, NodeUpdate.NONE)
    lab.run_action("uncordon", "masternode2")
    assert lab.list_pools() == (PoolFacts("master", 3, 3),) and not lab.get_node_state("masternode2")[0]


def test_pool_rollout_cordons_a_node_until_the_update_finishes(lab):
    lab.run_action("pool-rollout", "masternode2")
    assert lab.list_pools() == (PoolFacts("master", 3, 0, updating=True),)
    assert lab.get_node_state("masternode2") == (True, NodeUpdate.RUNNING)
    assert lab.get_node_state("masternode1") == (False, NodeUpdate.NONE)
    lab.store.update(POOLS, "master", lambda pool: {**pool, "spec": {**pool["spec"], "paused": True}})
    assert lab.list_pools() == (PoolFacts("master", 3, 0, paused=True),)
    lab.run_action("pool-updated")
    assert lab.list_pools() == (PoolFacts("master", 3, 3, paused=True),)
    assert lab.get_node_state("masternode2") == (False, NodeUpdate.NONE)


def test_arbiter_node_has_its_own_pool(lab):
    lab.run_action("arbiter", "masternode3")
    assert lab.list_pools() == (PoolFacts("arbiter", 1, 1), PoolFacts("master", 2, 2))
    assert lab.get_node_state("masternode3") == (False, NodeUpdate.NONE)
    lab.run_action("pool-rollout", "masternode1")
    lab.run_action("pool-updated")
    assert lab.list_pools() == (PoolFacts("arbiter", 1, 1), PoolFacts("master", 2, 2))


def test_cordoning_an_unknown_node_is_refused(lab):
    with pytest.raises(NotAllowed, match="no node masternode9"):
        lab.run_action("cordon", "masternode9")


def test_pool_is_updating_while_its_status_lags_behind_a_new_configuration(lab):
    def parse_pool_with(configuration: str) -> PoolFacts:
        (document,) = (
            item for item in machine_config_pools.list_pools(lab) if item["metadata"]["name"] == "master"
        )
        (facts,) = parse_pools(
            [{**document, "status": {**document["status"], "configuration": {"name": configuration}}}]
        )
        return facts

    desired = lab.store.list(POOLS)[0]["spec"]["configuration"]["name"]
    assert parse_pool_with(desired) == PoolFacts("master", 3, 3)
    assert parse_pool_with("rendered-master-before") == PoolFacts("master", 3, 3, updating=True)


def test_merge_patch_pauses_a_pool_and_keeps_its_configuration(lab):
    lab.machines = SimpleNamespace(metal=SimpleNamespace(admit=lambda resource, after, *_, **__: after))
    lab.run_action("pool-rollout", "masternode2")
    resource, patch = RESOURCES_BY_PATH[POOLS_PATH], {"spec": {"paused": True}}
    writes.update_object(lab, resource, "master", "", patch, writes.MERGE_PATCH_TYPE, dry_run=False)
    assert lab.list_pools() == (PoolFacts("master", 3, 0, paused=True),)
