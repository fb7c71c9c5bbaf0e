"""Replacement without the API and the operator: etcdtui adds the member as a learner and promotes it."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.monitoring import Cluster
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.guiding import GONE, Guided, keys_of, plan_of, whole
from tests.live.labs import Lab
from tests.live.watched import Watched

pytestmark = [pytest.mark.live, pytest.mark.drill]

OLD = Path("/usr/bin")


@pytest.mark.parametrize("folder", [None, OLD], ids=["etcd 3.5", "etcd 3.4"])
def test_added_caught_up_and_promoted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, folder: Path | None
) -> None:
    if folder is not None and not (folder / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=100, pace=0.3, etcd_dir=folder) as lab:
        lab.run_action("api-down")  # the operator is idle while the API is down
        told = [line for line in lab.config.read_text().splitlines() if not line.startswith("kubeconfig")]
        alone = tmp_path / "clusters.toml"
        alone.write_text("\n".join(told))
        cluster = Cluster(clusters.load_config(alone).get_cluster(None), tmp_path / "state")
        cluster.start()
        try:
            _walk(Watched(lab, cluster, tmp_path), tmp_path)
        finally:
            cluster.close()


def _walk(watch: Watched, state: Path) -> None:
    watch.until(lambda seen: _well(seen.health.level, len(seen.health.members)))
    before = keys_of(watch)
    target = watch.look().member(GONE).member.id
    watch.lab.run_action("damage-data", GONE)
    watch.until(lambda seen: not seen.member(GONE).is_healthy and not seen.member(GONE).is_current)
    operations = Operations(watch.cluster, state)
    made = plan_of(watch, operations, target)
    keys = [step.key for step in made.steps]
    assert keys[keys.index("remove") :] == ["remove", "add", "start", "promote", "whole", "hash", "report"]
    decision = made.decision.members[0]

    def put_back() -> None:
        """Do the manual step: restore the manifest with the current member list, as a joining member."""
        told = Path(decision.moved_manifest_path).read_text()
        for name, value in (("CLUSTER", decision.initial_cluster), ("CLUSTER_STATE", "existing")):
            told, count = re.subn(rf"(name: ETCD_INITIAL_{name}\n\s+value: ).*", rf"\g<1>{value}", told)
            assert count == 1
        Path(decision.manifest_path).write_text(told)

    guided = Guided(watch, made, Journal(state / "journal"), {("start", StepState.WAITING): put_back})
    finished = guided.run()
    assert finished.ending is Ending.DONE, (finished.message, guided.awaited[-3:])
    assert "--learner" in made.get_step("add").argv and "is voting" in guided.done("promote")
    assert (
        f"{GONE}=https://" in made.get_step("start").explanation
        and "existing" in made.get_step("start").explanation
    )
    whole(watch, operations, target)
    assert "identical keys" in guided.done("hash")
    assert before <= keys_of(watch)


def _well(level: HealthLevel, members: int) -> bool:
    return level is HealthLevel.HEALTHY and members == 3
