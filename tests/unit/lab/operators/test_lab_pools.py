"""The lab's machine config pools report the same status as real ones, and the lab's actions change it."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.lab.api import machine_config_pools, objects
from etcdtui.lab.faults.actions import ACTIONS
from etcdtui.lab.metadata import build_condition
from etcdtui.lab.object_store import NODES, POOLS, LabObjectStore
from etcdtui.lab.operators import machine_config_pools as pools
from etcdtui.lab.operators.node_joining import register_node
from etcdtui.model.cluster.platform import NodeUpdate, PoolFacts
from etcdtui.openshift.api_objects import parse_nodes, parse_pools

NAMES = ("masternode1", "masternode2", "masternode3")


class Lab:
    """The parts of a lab that the pools need."""

    def __init__(self) -> None:
        self.store = LabObjectStore()
        self.metadata_factory = SimpleNamespace(created_at="2026-11-24T00:00:00Z")
        pools.create_pools(self.store, "master", "worker")
        for name in NAMES:
            register_node(self.store, name)

    def do(self, action: str, node: str = "") -> None:
        nowhere = Path("/nonexistent")
        host = SimpleNamespace(node=SimpleNamespace(name=node, local_path=lambda path: nowhere / path[1:]))
        ACTIONS[action].run(self, *([host] if node else []))

    def nodes(self) -> list[dict[str, Any]]:
        ready = {"conditions": [build_condition("Ready", True, "", "", self.metadata_factory.created_at)]}
        return [{**node, "status": ready} for node in self.store.list(NODES)]

    def pools(self) -> tuple[PoolFacts, ...]:
        return parse_pools(machine_config_pools.list_pools(self))  # type: ignore[arg-type]

    def seen(self, name: str) -> tuple[bool, NodeUpdate]:
        return next((n.cordoned, n.update) for n in parse_nodes(self.nodes()) if n.name == name)


@pytest.fixture
def lab(monkeypatch: pytest.MonkeyPatch) -> Lab:
    made = Lab()
    monkeypatch.setattr(objects, "list_nodes", lambda context: made.nodes())
    return made


def test_nothing_is_done_at_first(lab: Lab) -> None:
    assert lab.pools() == (PoolFacts("master", 3, 3),)
    assert {lab.seen(name) for name in NAMES} == {(False, NodeUpdate.NONE)}


def test_a_pool_calls_itself_updating_for_a_cordoned_node(lab: Lab) -> None:
    lab.do("cordon", "masternode2")
    assert lab.pools() == (PoolFacts("master", 3, 3, updating=True),)
    assert lab.seen("masternode2") == (True, NodeUpdate.NONE)
    lab.do("uncordon", "masternode2")
    assert lab.pools() == (PoolFacts("master", 3, 3),) and not lab.seen("masternode2")[0]


def test_a_rollout_drains_one_node_and_ends(lab: Lab) -> None:
    lab.do("pool-rollout", "masternode2")
    assert lab.pools() == (PoolFacts("master", 3, 0, updating=True),)
    assert lab.seen("masternode2") == (True, NodeUpdate.RUNNING)
    assert lab.seen("masternode1") == (False, NodeUpdate.NONE)
    lab.store.update(POOLS, "master", lambda one: {**one, "spec": {**one["spec"], "paused": True}})
    assert lab.pools() == (PoolFacts("master", 3, 0, paused=True),)
    lab.do("pool-updated")
    assert lab.pools() == (PoolFacts("master", 3, 3, paused=True),)
    assert lab.seen("masternode2") == (False, NodeUpdate.NONE)


def test_an_arbiter_has_a_pool_of_its_own(lab: Lab) -> None:
    lab.do("arbiter", "masternode3")
    assert lab.pools() == (PoolFacts("arbiter", 1, 1), PoolFacts("master", 2, 2))
    assert lab.seen("masternode3") == (False, NodeUpdate.NONE)
    lab.do("pool-rollout", "masternode1")
    lab.do("pool-updated")
    assert lab.pools() == (PoolFacts("arbiter", 1, 1), PoolFacts("master", 2, 2))


def test_a_host_that_is_no_node(lab: Lab) -> None:
    with pytest.raises(NotAllowed, match="no node masternode9"):
        lab.do("cordon", "masternode9")


def test_a_new_configuration_that_the_status_does_not_know_yet(lab: Lab) -> None:
    def pool(had: str) -> PoolFacts:
        (made,) = (one for one in machine_config_pools.list_pools(lab) if one["metadata"]["name"] == "master")  # type: ignore[arg-type]
        (found,) = parse_pools([{**made, "status": {**made["status"], "configuration": {"name": had}}}])
        return found

    wanted = lab.store.list(POOLS)[0]["spec"]["configuration"]["name"]
    assert pool(wanted) == PoolFacts("master", 3, 3)
    assert pool("rendered-master-before") == PoolFacts("master", 3, 3, updating=True)
