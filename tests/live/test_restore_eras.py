"""A restore on each OpenShift release, with etcd 3.4 and 3.5: the restored keys, and what watchers see."""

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
from tests.live.guiding import assert_settled
from tests.live.labs import Lab
from tests.live.reflector import Reflector, fresh
from tests.live.watched import Watched, watched
from tests.support.labs.restore import Typing, backed_up, keys, on_etcd, planned
from tests.waiting import until

pytestmark = [pytest.mark.live, pytest.mark.long]
OLD = Path("/usr/bin")
# Names a directory with an etcd whose restore can raise the revision: 3.5.10 and later.
NEWER = "ETCDTUI_TEST_NEWER_ETCD"
FOLDERS = {"3.4": OLD, "3.5": None, "newer": Path(os.environ.get(NEWER, ""))}
CASES = [
    "4.5-3.4",
    "4.10-3.5",
    "4.12-3.4",
    "4.12-3.5",
    "4.12-newer",
    "4.16-3.5",
    "4.16-newer",
    "newest-3.5",
    "newest-newer",
]
LATE = "shop-production/late-order-039"  # what more-keys writes last


@pytest.mark.parametrize("case", CASES)
@pytest.mark.drill
def test_exactly_the_keys_of_the_backup_are_back_on_three_members(
    case: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    era, _, etcd = case.partition("-")
    folder = FOLDERS[etcd]
    if etcd == "newer" and NEWER not in os.environ:
        pytest.skip(f"{NEWER} names no directory with an etcd that can raise the revision: 3.5.10 and later")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with (
        Lab(keys=300, pace=0.2, etcd_dir=folder, release=era) as lab,
        watched(lab, tmp_path) as watch,
        Reflector(lab) as watching,
    ):
        run = there_and_back(watch, tmp_path, watching)
        # Only the newer etcd raises the revision. If a second member joins before the first poll, the initial
        # revision is unknown, and the restore rightly asks for the watchers to be restarted.
        raised = etcd == "newer"
        joined = "and already has" in run.sentence("etcd")
        assert was_asked(run, "watchers") == (not raised or joined)
        if raised:
            sees_what_is_there(lab, watching)
            assert watching.relists > 0
        else:
            # Restart the watcher, as the step asks.
            with Reflector(lab) as anew:
                sees_what_is_there(lab, anew)


@pytest.mark.drill
def test_pods_that_the_script_forgets_are_put_back_and_the_api_comes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with (
        Lab(keys=300, pace=0.2, release="4.16") as lab,
        watched(lab, tmp_path) as watch,
        Reflector(lab) as watching,
    ):
        for number in (1, 2, 3):
            lab.run_action("forget-pods", f"masternode{number}")
        run = there_and_back(watch, tmp_path, watching)
        assert was_asked(run, "manifests")


def was_asked(run: Typing, step: str) -> bool:
    return any(
        isinstance(e, StepChanged) and e.step == step and e.state is StepState.WAITING for e in run.events
    )


def sees_what_is_there(lab: Lab, watching: Reflector) -> None:
    """Check that the reflector has all current objects, and none that the restore removed."""
    until(lambda: watching.items == fresh(lab))
    assert watching.items and LATE not in watching.items


def there_and_back(watch: Watched, state: Path, watching: Reflector) -> Typing:
    watch.healthy()
    for number in range(20):
        on_etcd(watch, "put", f"/wanted/{number}", "before")
    backed_up(watch, state)
    before = keys(watch)
    for number in range(20):
        on_etcd(watch, "put", f"/wanted/later-{number}", "after")
    watch.lab.run_action("more-keys")
    until(lambda: LATE in watching.items)
    on_etcd(watch, "del", "--prefix", "/wanted/1")  # the accident
    made = planned(watch)
    run = Typing(watch, made, Journal(state / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.stuck, run.events[-3:])
    assert made.decision.phrase in run.typed
    watch.until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert keys(watch) == before
    assert finished.incomplete == ""
    return run


def test_the_data_of_a_survivor_goes_on_and_nothing_is_lost(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=300, pace=0.2, release="newest") as lab, watched(lab, tmp_path) as watch:
        survivor_goes_on(watch, tmp_path)


def survivor_goes_on(watch: Watched, state: Path) -> None:
    watch.healthy()
    on_etcd(watch, "put", "/wanted/on-all", "1")
    watch.lab.run_action("freeze", "masternode1")
    watch.until(lambda s: not s.member("masternode1").is_healthy)
    for number in range(20):
        on_etcd(watch, "put", f"/wanted/newer-{number}", "2")
    before = keys(watch)
    watch.lab.run_action("freeze", "masternode2")
    watch.until(lambda s: s.health.level is HealthLevel.NO_QUORUM)
    operations = Operations(watch.cluster, state)
    seen = operations.survey_for_restore()
    assert seen.hosts_with_quorum_restore == {"masternode1", "masternode2", "masternode3"}
    told = advise_restore(seen.view, seen.survivors, (), seen.hosts_with_quorum_restore)
    assert any(way.kind is AlternativeKind.QUORUM for way in told.alternatives)
    made = operations.plan(QuorumRequest(seen))
    decision = made.decision
    assert decision.recovery.host in ("masternode2", "masternode3") and decision.accept == ()
    run = Typing(watch, made, Journal(state / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.stuck, run.events[-3:])
    assert decision.phrase in run.typed and finished.incomplete == ""
    assert_settled(watch)
    watch.until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert keys(watch) == before
