"""Faulty members of a real cluster, each repaired according to its cause without losing a key."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.risks import list_restart_risks
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.diagnosis.report import Cause, DiagnosisReport, diagnose_member
from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.member import leadership
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from etcdtui.remote import lock
from tests.live.guiding import keys_of
from tests.live.killing import Victim
from tests.live.labs import Lab
from tests.live.repairing import Repairing, killed, repair_of, resumed
from tests.live.versions import FOUND, VERSIONS
from tests.live.watched import Watched, watched
from tests.waiting import GIVE_UP, until

pytestmark = pytest.mark.live
M2, M3 = "masternode2", "masternode3"
# Each fault and the step that repairs it. In the first two groups etcd is down, and `etcdtui fix --yes`
# works.
DOWN = {"stop": "start", "freeze": "end", "manifest-away": "manifest"}
STUCK = {"hang-start": "end"}  # etcd logs after 10 s what it is waiting for
CERTIFICATES = dict.fromkeys(("expire-cert", "expire-peer-cert", "wrong-cert"), "secrets")
ON_SCREEN = {"fill-disk": "remove", "clock-off": "clock", **CERTIFICATES}
JOINING = {"expire-kubelet-cert": "approve"}
EARLY = {"crowd-disk": "remove", "stop-chrony": "clock", "aging-cert": "secrets"}  # it still works
LONG = {"freeze"} | STUCK.keys() | ON_SCREEN.keys() | EARLY.keys() | JOINING.keys()
CASES = [
    pytest.param(trouble, step, marks=pytest.mark.long if trouble in LONG else ())
    for trouble, step in (DOWN | STUCK | ON_SCREEN | EARLY | JOINING).items()
]


@pytest.fixture(scope="module", params=VERSIONS)
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    with Lab(etcd_dir=FOUND[request.param], keys=300, pace=0.3) as running:
        yield running


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with watched(lab, tmp_path) as watch:
        yield watch
        for action in ("manifest-back", "clock-right", "start-chrony"):
            lab.run_action(action, M3)
        watch.heal()


def diagnosed(watch: Watched) -> DiagnosisReport:
    member = watch.look().member(M3).member.id
    probe = watch.cluster.probe_member(member, lambda seen: None)
    return diagnose_member(watch.cluster.view(), member, probe)


def stuck_by_its_log(found: DiagnosisReport) -> bool:
    """Until etcd logs what it is waiting for, it only seems silent, and a busy host allows no repair for
    that.
    """
    return found.cause is Cause.HUNG and "is stuck starting up" in found.one_line_text


def ailing(watch: Watched, trouble: str) -> None:
    """Inject the fault, and wait until it is noticed."""
    watch.lab.run_action(trouble, M3)
    if trouble in DOWN | STUCK:
        watch.until(lambda seen: not seen.member(M3).is_healthy)
    if trouble in STUCK:
        until(lambda: stuck_by_its_log(diagnosed(watch)), lambda: diagnosed(watch).one_line_text)
    if trouble in JOINING:
        watch.until(lambda seen: any(finding.key == "csrs" for finding in seen.findings))
    if trouble in EARLY:
        watch.cluster.refresh()
        watch.until(
            lambda seen: (
                seen.member(M3).is_healthy
                and any(f.next_step.startswith(f"Press F on {M3}") for f in seen.findings)
            )
        )


@pytest.mark.parametrize(("trouble", "step"), CASES)
def test_a_member_is_repaired_where_it_is(cluster: Watched, tmp_path: Path, trouble: str, step: str) -> None:
    before = keys_of(cluster)
    ailing(cluster, trouble)
    made = repair_of(cluster.cluster, Operations(cluster.cluster, tmp_path), M3)
    run = Repairing(cluster, made, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, finished.message
    assert run.done(step)
    assert made.steps[-1].key != "follow" or run.done("follow").startswith(f"{M3} is healthy")
    cluster.healthy()
    cluster.until(lambda s: s.view.api.value is not None and all(n.ready for n in s.view.api.value.nodes))
    assert keys_of(cluster) == before


def test_one_that_votes_is_not_ended_while_another_is_down(cluster: Watched, tmp_path: Path) -> None:
    cluster.lab.run_action("stop", M2)
    seen = cluster.until(lambda s: not s.member(M2).is_healthy)

    def needs_no_repair() -> bool:
        """On a busy machine it is slow for a while: that is refused, or its leadership is handed over."""
        try:
            made = Operations(cluster.cluster, tmp_path).plan(RepairRequest(seen.member(M3).member.id))
        except NotAllowed as refusal:
            return refusal.code is Refusal.NOTHING_TO_DO
        assert made.kind == leadership.KIND
        return False

    until(needs_no_repair, lambda: diagnosed(cluster).one_line_text)


@pytest.mark.long
def test_a_cause_that_went_away_meanwhile_is_no_reason_to_act(cluster: Watched, tmp_path: Path) -> None:
    cluster.lab.run_action("freeze", M3)
    seen = cluster.until(lambda s: not s.member(M3).is_healthy)
    made = Operations(cluster.cluster, tmp_path).plan(RepairRequest(seen.member(M3).member.id), seen.view)
    cluster.lab.run_action("thaw", M3)
    cluster.until(lambda s: s.health.level is HealthLevel.HEALTHY)
    said: list[str] = []

    def is_called_healthy() -> bool:
        """Just after the thaw it may be called slow; the repair is refused then, too."""
        finished = Repairing(cluster, made, Journal(tmp_path / f"journal-{len(said)}")).run()
        assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.STATE_CHANGED), finished.message
        said.append(finished.message)
        return "no repair is needed" in finished.message

    until(is_called_healthy, lambda: said)


@pytest.mark.long
@pytest.mark.parametrize("trouble", DOWN | STUCK)
def test_a_killed_repair_is_gone_on_with(cluster: Watched, trouble: str) -> None:
    before = keys_of(cluster)
    ailing(cluster, trouble)
    killed(cluster.lab, "fix", M3, "--yes")
    assert "was interrupted" in resumed(cluster.lab)
    cluster.healthy()
    assert keys_of(cluster) == before


@pytest.mark.long
@pytest.mark.parametrize("trouble", ["fill-disk", "clock-off", "expire-cert", "expire-kubelet-cert"])
def test_a_repair_on_the_screen_is_killed_in_every_step(
    cluster: Watched, tmp_path: Path, trouble: str
) -> None:
    """Each process reports the interruption and resumes. A disabled quorum guard is never forgotten."""
    before = keys_of(cluster)
    ailing(cluster, trouble)
    middle = frozenset({StepState.RUNNING.value, StepState.VERIFYING.value})
    victim = Victim(cluster, tmp_path / "ours", middle, repair=True)
    operations = Operations(cluster.cluster, victim.ours)
    while victim.life(victim.at_every_step):
        if quorum_guard.is_disabled(cluster.cluster.get_api_client().get(ETCD_PATH)):
            assert operations.list_guard_reminders(), victim.killed
    assert victim.ending.startswith(Ending.DONE.value), (victim.ending, victim.killed)
    assert (ON_SCREEN | JOINING)[trouble] in {step for step, _ in victim.killed}
    assert len(victim.resumed) == len(victim.killed)
    assert all("was interrupted" in told and told.endswith(".") for told in victim.resumed), victim.resumed
    assert operations.list_guard_reminders() == () and not quorum_guard.is_disabled(
        cluster.cluster.get_api_client().get(ETCD_PATH)
    )
    cluster.healthy()
    assert keys_of(cluster) == before


@pytest.mark.long
def test_nothing_is_repaired_while_somebody_else_changes_the_cluster(cluster: Watched) -> None:
    cluster.lab.run_action("freeze", M3)
    cluster.until(lambda s: not s.member(M3).is_healthy)
    runner, layout = cluster.cluster.runner(M2), cluster.cluster.get_layout(M2)
    other = lock.LockClaim("replace-of-anna", "anna@desk", "Replace masternode1", "lab")
    assert lock.acquire_lock(runner, layout, other, GIVE_UP).result is lock.LockResult.TAKEN
    words = [sys.executable, "-m", "etcdtui", "fix", M3, "--yes", "--config", str(cluster.lab.config)]
    try:
        done = subprocess.run(words, capture_output=True, text=True, timeout=GIVE_UP, check=False)
    finally:
        lock.release_lock(runner, layout, other.run, GIVE_UP)
    assert done.returncode == 2 and "anna@desk" in done.stdout, done.stdout + done.stderr
    assert not cluster.look().member(M3).is_healthy


@pytest.mark.long
def test_node_whose_update_is_stuck_is_repaired_by_typing_but_not_by_yes(
    lab: Lab, cluster: Watched, tmp_path: Path
) -> None:
    lab.run_action("pool-rollout", M3)
    try:
        lab.run_action("stop", M3)
        cluster.until(lambda s: not s.member(M3).is_voting and bool(list_restart_risks(s.view, M3)))
        argv = [sys.executable, "-m", "etcdtui", "fix", M3, "--yes", "--config", str(lab.config)]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=GIVE_UP, check=False)
        on_screen = f"This needs your decision. Start etcdtui --config {lab.config} and continue there."
        assert done.returncode == 2 and on_screen in done.stdout, done.stdout + done.stderr
        made = repair_of(cluster.cluster, Operations(cluster.cluster, tmp_path), M3)
        assert [risk.key for risk in made.decision.accept] == [Refusal.UPDATE_RUNNING]
        finished = Repairing(cluster, made, Journal(tmp_path / "journal")).run()
        assert finished.ending is Ending.DONE, finished.message
    finally:
        lab.run_action("pool-updated")


@pytest.mark.long
def test_renewal_on_a_new_release_waits_for_the_rollout(tmp_path: Path) -> None:
    with Lab(keys=300, pace=0.3, release="newest") as lab, watched(lab, tmp_path) as watch:
        operations = Operations(watch.cluster, tmp_path)
        lab.run_action("expire-cert", M3)
        watch.until(lambda s: not s.member(M3).is_healthy)
        made = repair_of(watch.cluster, operations, M3)
        lab.run_action("progressing")
        finished = Repairing(watch, made, Journal(tmp_path / "refused")).run()
        assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.ROLLOUT_RUNNING)
        assert not quorum_guard.is_disabled(watch.cluster.get_api_client().get(ETCD_PATH))
        lab.run_action("settled")
        finished = Repairing(watch, made, Journal(tmp_path / "journal")).run()
        assert finished.ending is Ending.DONE, finished.message
