"""Unhealthy members are probed for the view; findings and `status` then name the cause."""

from __future__ import annotations

import threading
from dataclasses import replace

import pytest

from etcdtui.cli.status_text import as_json
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import find
from etcdtui.model.findings.finding import Severity
from etcdtui.monitoring import diagnoses
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.diagnoses import DiagnosisWatcher, diagnose_members
from etcdtui.way_on import WayKind
from tests.support.troubles import Situation, TroubledWorld
from tests.views import healthy
from tests.waiting import GIVE_UP


class HeldWorld(TroubledWorld):
    """Its probes end when ``released`` is set."""

    def __init__(self, situation: Situation) -> None:
        super().__init__(situation)
        self.released = threading.Event()
        self.probed: list[int] = []

    def examine(self, member_id: int, hear: object) -> Probe:
        self.probed.append(member_id)
        self.released.wait(GIVE_UP)
        return super().examine(member_id, hear)


class WorldState(ClusterState):
    """The view of a world, with the probes that were recorded."""

    def __init__(self, world: TroubledWorld) -> None:
        super().__init__(ClusterSettings("prod", False, True))
        self.world = world

    def view(self) -> ClusterView:
        return replace(self.world.shown, probes=super().view().probes)


def test_healthy_cluster_is_not_probed() -> None:
    world = HeldWorld(Situation())
    assert not diagnose_members(world).probes and not world.probed


def test_status_names_no_cause_when_the_probe_is_late() -> None:
    world = HeldWorld(Situation(third="hung"))
    view = diagnose_members(world, 0.01)
    world.released.set()
    told = as_json(view, judge(view), find(view, judge(view)))
    assert [one["cause"] for one in told["members"]] == [None, None, None]
    assert (told["findings"][0]["code"], told["findings"][0]["cause"]) == ("member-failed", None)


def test_status_names_a_defragmentation_with_its_age_and_advises_to_wait() -> None:
    view = diagnose_members(TroubledWorld(Situation(third="defragmenting")))
    first, *_ = findings = find(view, judge(view))
    told = as_json(view, judge(view), findings)
    assert told["members"][2]["cause"] == told["findings"][0]["cause"] == "being-defragmented"
    assert first.severity is Severity.WARNING and "for 40 s" in first.sentence
    assert first.way is not None and first.way.kind is WayKind.WAIT


def test_watcher_probes_a_failed_member_once_and_forgets_it_when_it_is_healthy() -> None:
    world = HeldWorld(Situation(third="wal"))
    state = WorldState(world)
    watcher = DiagnosisWatcher(state, world)
    watcher.round()
    watcher.round()
    world.released.set()
    assert 0xA3 in state.wait(lambda view: bool(view.probes), GIVE_UP).probes
    watcher.round()
    assert world.probed == [0xA3]
    world.shown = healthy()
    watcher.round()
    assert not state.view().probes


def test_watcher_repeats_a_probe_that_is_due(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(diagnoses, "AGAIN", 0.0)
    world = HeldWorld(Situation(third="wal"))
    world.released.set()
    state = WorldState(world)
    watcher = DiagnosisWatcher(state, world)

    def is_probed_again(view: ClusterView) -> bool:
        watcher.round()
        return len(world.probed) > 1

    monkeypatch.setattr(diagnoses, "SOONEST", 0.0)
    state.wait(is_probed_again, GIVE_UP)
    assert world.probed[:2] == [0xA3, 0xA3]
