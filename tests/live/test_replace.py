"""Replacing a member of a running control plane, or only removing it if it belongs to no node."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.procedures.service import Operations
from tests.live.guiding import GONE, keys_of, planned, replaced
from tests.live.lab_client import debug_pods
from tests.live.labs import Lab
from tests.live.watched import Watched, watched

pytestmark = [pytest.mark.live, pytest.mark.long]

KEYS = 300


@pytest.fixture
def cluster(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Watched]:
    """A separate control plane for each test, with the etcd from the directory in the parameter."""
    folder: Path | None = getattr(request, "param", None)
    if folder is not None and not (folder / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=KEYS, pace=0.3, etcd_dir=folder) as lab, watched(lab, tmp_path) as watch:
        yield watch


@pytest.mark.parametrize("cluster", [Path("/usr/bin")], indirect=True, ids=["etcd 3.4"])
@pytest.mark.drill
def test_a_machine_that_is_gone(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    before = keys_of(cluster)
    cluster.lab.run_action("destroy-node", GONE)
    guided = replaced(cluster, tmp_path)
    assert "Approved: csr-" in guided.done("csr client")
    assert "masternode4" in guided.done("node")
    assert before <= keys_of(cluster)


def test_a_crash_loop_on_damaged_data(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    before = keys_of(cluster)
    cluster.lab.run_action("damage-data", GONE)
    guided = replaced(cluster, tmp_path)
    kept = guided.done("aside")
    assert "/etcd-replaced-20" in kept and Path(kept.split(" ")[6]).is_dir()
    layout = cluster.cluster.get_layout(GONE)
    there = {path.name for path in Path(layout.resolve(layout.data)).iterdir()}
    assert there <= {"member", "revision.json"}, "leftovers would block the next restore"
    assert {row.member.name for row in cluster.look().health.members} == {f"masternode{n}" for n in (1, 2, 3)}
    assert before <= keys_of(cluster)


@pytest.mark.parametrize("trouble", ["destroy-node", "damage-data"])
@pytest.mark.drill
def test_hosts_without_ssh(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, trouble: str) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(ssh="none", keys=KEYS, pace=0.3) as lab, watched(lab, tmp_path) as watch:
        before = keys_of(watch)
        lab.run_action(trouble, GONE)
        replaced(watch, tmp_path)
        assert before <= keys_of(watch)
        watch.cluster.delete_debug_pods()
        assert debug_pods(lab) == []


@pytest.mark.drill
def test_a_member_that_no_node_needs_is_only_removed(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    cluster.lab.run_action("leftover-member")
    cluster.until(lambda seen: any(not row.member.started for row in seen.health.members))
    guided = replaced(cluster, tmp_path, name="", guard=False)
    assert guided.made.title.startswith("Remove unstarted https://127.0.0.1:9")
    assert not {"guard off", "secrets", "host"} & {step.key for step in guided.made.steps}


@pytest.mark.drill
def test_a_bare_metal_machine_is_refused_before_anything_is_deleted(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    cluster.lab.run_action("bare-metal")
    cluster.lab.run_action("destroy-node", GONE)
    with pytest.raises(NotAllowed, match="a new Machine gets no host until you register one"):
        planned(cluster, Operations(cluster.cluster, tmp_path))
    assert len(cluster.cluster.get_api_client().get_list(MACHINES_PATH)) == 3
    assert GONE in {row.member.name for row in cluster.look().health.members}
