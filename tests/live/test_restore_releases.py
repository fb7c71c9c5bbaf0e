"""A restore with the script of each OpenShift release: the restored keys, and what watchers see."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from etcdtui.model.advice.restore_advice import AlternativeKind, advise_restore
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.reflector import Reflector, list_current_objects
from tests.live.replacement_runs import assert_settled
from tests.support.labs.restore_runs import (
    PhraseTypingRun,
    plan_lab_restore,
    read_wanted_keys,
    run_lab_etcdctl,
    take_lab_backup,
)
from tests.support.waiting import poll_until

pytestmark = pytest.mark.live
ETCD_3_4_DIRECTORY = Path("/usr/bin")
# Names a directory with an etcd whose restore can raise the revision: 3.5.10 and later.
NEWER_ETCD_VARIABLE = "ETCDTUI_TEST_NEWER_ETCD"
ETCD_DIRECTORY_BY_VERSION = {
    "3.4": ETCD_3_4_DIRECTORY,
    "3.5": None,
    "newer": Path(os.environ.get(NEWER_ETCD_VARIABLE, "")),
}
CASES = ["4.5-3.4", "4.10-3.5", "newest-newer"]  # test_restore.py runs the script of 4.12 to 4.16
LAST_WRITTEN_KEY = "shop-production/late-order-039"  # what more-keys writes last


@pytest.mark.parametrize("case", CASES)
def test_restore_brings_back_exactly_the_keys_of_the_backup_on_three_members(
    case: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    release, _, etcd = case.partition("-")
    directory = ETCD_DIRECTORY_BY_VERSION[etcd]
    if etcd == "newer" and NEWER_ETCD_VARIABLE not in os.environ:
        pytest.skip(
            f"{NEWER_ETCD_VARIABLE} names no directory with an etcd that can raise the revision: "
            "3.5.10 and later"
        )
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with (
        Lab(keys=300, pace=0.2, etcd_dir=directory, release=release) as lab,
        monitor_lab(lab, tmp_path) as monitor,
        Reflector(lab) as reflector,
    ):
        run = change_keys_and_restore(monitor, tmp_path, reflector)
        # Only the newer etcd raises the revision. If a second member joins before the first poll, the initial
        # revision is unknown, and the restore rightly asks for the watchers to be restarted.
        raised = etcd == "newer"
        joined = "and already has" in run.get_last_message("etcd")
        assert was_prompted(run, "watchers") == (not raised or joined)
        if raised:
            assert_reflector_is_current(lab, reflector)
            assert reflector.relists > 0
        else:
            # Restart the watcher, as the step asks.
            with Reflector(lab) as new_reflector:
                assert_reflector_is_current(lab, new_reflector)


def was_prompted(run: PhraseTypingRun, step: str) -> bool:
    return any(
        isinstance(e, StepChanged) and e.step == step and e.state is StepState.WAITING for e in run.events
    )


def assert_reflector_is_current(lab: Lab, reflector: Reflector) -> None:
    """Check that the reflector has all current objects, and none that the restore removed."""
    poll_until(lambda: reflector.items == list_current_objects(lab))
    assert reflector.items and LAST_WRITTEN_KEY not in reflector.items


def change_keys_and_restore(monitor: LabMonitor, state: Path, reflector: Reflector) -> PhraseTypingRun:
    monitor.wait_until_healthy()
    for number in range(20):
        run_lab_etcdctl(monitor, "put", f"/wanted/{number}", "before")
    take_lab_backup(monitor, state)
    before = read_wanted_keys(monitor)
    for number in range(20):
        run_lab_etcdctl(monitor, "put", f"/wanted/later-{number}", "after")
    monitor.lab.run_action("more-keys")
    poll_until(lambda: LAST_WRITTEN_KEY in reflector.items)
    run_lab_etcdctl(monitor, "del", "--prefix", "/wanted/1")  # the accident
    plan = plan_lab_restore(monitor)
    run = PhraseTypingRun(monitor, plan, Journal(state / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.failures, run.events[-3:])
    assert plan.decision.phrase in run.typed_phrases
    monitor.wait_until(
        lambda observed: observed.health.level is HealthLevel.HEALTHY and len(observed.health.members) == 3
    )
    assert read_wanted_keys(monitor) == before
    assert finished.incomplete == ""
    return run


@pytest.mark.tier("ci")
def test_quorum_restore_from_a_surviving_member_loses_no_keys(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=300, pace=0.2, release="newest") as lab, monitor_lab(lab, tmp_path) as monitor:
        restore_from_survivor(monitor, tmp_path)


def restore_from_survivor(monitor: LabMonitor, state: Path) -> None:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/on-all", "1")
    monitor.lab.run_action("freeze", "masternode1")
    monitor.wait_until(lambda observed: not observed.member("masternode1").is_healthy)
    for number in range(20):
        run_lab_etcdctl(monitor, "put", f"/wanted/newer-{number}", "2")
    before = read_wanted_keys(monitor)
    monitor.lab.run_action("freeze", "masternode2")
    monitor.wait_until(lambda observed: observed.health.level is HealthLevel.NO_QUORUM)
    operations = Operations(monitor.cluster, state)
    survey = operations.survey_for_restore()
    assert survey.hosts_with_quorum_restore == {"masternode1", "masternode2", "masternode3"}
    advice = advise_restore(survey.view, survey.survivors, (), survey.hosts_with_quorum_restore)
    assert any(alternative.kind is AlternativeKind.QUORUM for alternative in advice.alternatives)
    plan = operations.plan(QuorumRequest(survey))
    decision = plan.decision
    assert decision.recovery.host in ("masternode2", "masternode3") and decision.accept == ()
    run = PhraseTypingRun(monitor, plan, Journal(state / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.failures, run.events[-3:])
    assert decision.phrase in run.typed_phrases and finished.incomplete == ""
    assert_settled(monitor)
    monitor.wait_until(
        lambda observed: observed.health.level is HealthLevel.HEALTHY and len(observed.health.members) == 3
    )
    assert read_wanted_keys(monitor) == before
