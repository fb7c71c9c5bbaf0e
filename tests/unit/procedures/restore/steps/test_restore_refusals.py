"""The cases in which a restore is refused before anything runs on a host."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.backups.locations import BackupCopy
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Procedure, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps import etcd_only
from etcdtui.procedures.restore.steps.stop_hosts import (
    check_quorum_still_lost,
    make_confirm_off_steps,
    make_stop_other_hosts_steps,
)
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote import lock
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockClaim
from tests.procedures import (
    FakeRunner,
    FakeWorld,
    Human,
    UserAnswer,
    check_step,
    command_step,
    go,
    procedure,
    run,
)
from tests.restoring import Restoring
from tests.support.restore.plan import (
    GIB,
    decided,
    looked,
    lost,
    member,
    placed,
    plan,
    report,
    survivors,
)
from tests.support.restore.steps import Place, place
from tests.views import endpoint, gone, healthy

__all__ = ["place"]

FOREIGN = placed(name="other", members=(member(9, peer_urls=(), client_urls=()),))
FULL = {name: (GIB >> 4, "/dev/sda4") for name in ("data", "parent", "folder")}


@pytest.mark.parametrize(
    ("backup", "said"),
    [
        (placed(manifest=False), "never verified"),
        (placed(only=1), "is incomplete"),
        (FOREIGN, "from another cluster"),
    ],
    ids=["unverified", "incomplete", "foreign"],
)
def test_a_backup_that_must_not_be_restored_has_no_plan(backup: BackupCopy, said: str) -> None:
    with pytest.raises(NotAllowed, match=said):
        plan(looked(backup), backup=backup.file_set.stamp)


def test_too_little_disk_has_no_plan() -> None:
    full = {n: report(n, disks=FULL) for n in (1, 2, 3)}
    with pytest.raises(NotAllowed, match="64M free but needs"):
        plan(looked(placed(), reports=full))


# -- typed phrases


def typed(made: Procedure, key: str, text: str, tmp_path: Path) -> tuple[Ending, list[str]]:
    """Run a single step, type ``text`` at its gate, and stop at any further prompt."""
    human = Human(go(text), UserAnswer(UserChoice.STOP))
    ran: list[str] = []
    after = check_step(
        key="after", prechecks=(lambda context: ran.append("after") or CheckResult(True, "So."),)
    )
    alone = procedure(made.get_step(key), after, id_=f"typed-{len(list(tmp_path.iterdir()))}")
    finished, human = run(alone, Journal(tmp_path), human=human, context=FakeWorld(lost()))
    return finished.ending, [*ran, *(q.message for q in human.questions)]


@pytest.mark.parametrize(
    ("key", "phrase", "changes"),
    [
        ("accept release", "accept 4.16.2 on 4.16.3", {"version": "4.16.2"}),
        ("accept newer", "lose 100 revisions", {}),
    ],
    ids=["other z-stream", "older than current data"],
)
def test_what_may_go_wrong_goes_on_only_when_it_is_typed_exactly(
    key: str, phrase: str, changes: dict[str, str], tmp_path: Path
) -> None:
    seen = looked(placed(**changes), found=survivors(900, 900, 900, running=frozenset({1})))  # type: ignore[arg-type]
    made = plan(seen)
    assert made.get_step(key).gate.phrase == phrase and not made.get_step(key).skippable
    for wrong in ("yes", phrase.upper(), phrase[:-1], ""):
        ending, said = typed(made, key, wrong, tmp_path)
        assert ending is Ending.CANCELLED and "after" not in said, wrong
        assert any("Nothing has run" in sentence for sentence in said), wrong
    ending, said = typed(made, key, phrase, tmp_path)
    assert ending is Ending.DONE and "after" in said


# -- a host that the user confirms to be off


@pytest.mark.parametrize("running", [True, False])
def test_a_host_whose_etcd_runs_is_not_off_by_being_typed_so(
    place: Place, tmp_path: Path, running: bool
) -> None:
    url = healthy().endpoints[1].url
    silent = replace(place.other, reached=False, client_url=url)
    place.decided = replace(place.decided, others=(silent,))
    runner = FakeRunner("masternode2")
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    view = healthy() if running else healthy(endpoints=(endpoint(1), gone(2), endpoint(3)))
    (step,) = make_confirm_off_steps(place.decided)
    human = Human(go("masternode2 is off"))
    finished, human = run(
        procedure(step), Journal(tmp_path / "j"), human=human, context=FakeWorld(view, runner)
    )
    if running:
        assert finished.ending is Ending.REFUSED and "the host is not off" in finished.message
        assert not human.questions  # refused before the prompt
    else:
        assert finished.ending is Ending.DONE


# -- a quorum that came back


def test_a_quorum_that_came_back_after_the_plan_is_not_taken_down() -> None:
    dead = survivors(700, 700, 700, running=frozenset())
    made = decided(looked(placed(), found=dead))

    def told(view: ClusterView, of: RestoreDecision = made) -> tuple[bool, str]:
        verdict = check_quorum_still_lost(of)(cast(StepContext, FakeWorld(view)))
        return verdict.allowed, verdict.reason

    assert told(lost())[0]
    for view in (healthy(), healthy(endpoints=(endpoint(1), gone(2), gone(3)))):
        allowed, said = told(view)
        assert not allowed and "has returned" in said and "Plan again" in said
    allowed, said = told(healthy(endpoints=(), api=Reading()))
    assert not allowed and "its state is unknown now" in said and "plan again" in said
    # The user accepted the loss of a healthy cluster when this plan was made.
    accepted = decided(looked(placed(), view=healthy(), found=dead))
    assert told(healthy(), accepted)[0]


def test_the_quorum_is_read_again_with_hosts_and_scripts(tmp_path: Path) -> None:
    dead = survivors(700, 700, 700, running=frozenset())
    step = plan(looked(placed(), found=dead)).get_step("check")
    runners = [FakeRunner(f"masternode{n}") for n in (1, 2, 3)]
    for runner in runners:
        runner.on("true")
    finished, _ = run(procedure(step), Journal(tmp_path), context=FakeWorld(healthy(), *runners))
    assert finished.ending is Ending.REFUSED and "has returned" in finished.message


def test_a_plan_that_waited_until_the_members_were_back_stops_nothing(tmp_path: Path) -> None:
    hosts = Restoring(tmp_path)
    hosts.context.shown = healthy()
    finished, _ = hosts.run()
    assert finished.ending is Ending.REFUSED and "has returned" in finished.message
    assert hosts.old and not hosts.one.did and not hosts.two.did


def test_where_no_other_host_is_reached_it_is_asked_all_the_same(place: Place) -> None:
    """The recovery host's own etcd, the only one left, is stopped too."""
    silent = replace(place.other, reached=False)
    for others in ((), (silent,)):
        told = replace(place.decided, others=others)
        for steps in (make_stop_other_hosts_steps(told), etcd_only.make_stop_etcd_steps(told)):
            (begin,) = steps
            assert begin.key == "begin" and begin.gate.phrase == "prod" and not begin.skippable
            assert "masternode1" in begin.gate.prompt and "masternode2" not in begin.gate.prompt


# -- another user holds the lock


def test_another_operator_at_work_refuses_before_anything_is_done(place: Place, tmp_path: Path) -> None:
    layout = Layout(root=str(tmp_path / "lock"), sudo=())
    place.world.layout = layout
    runner = LocalRunner("masternode1")
    claim = LockClaim("replace-of-john", "john@desk", "Replace masternode2", "prod")
    lock.acquire_lock(runner, layout, claim, 10.0)
    change = command_step(host="masternode1", argv=("touch", str(tmp_path / "touched")))
    made = replace(procedure(change), kind="restore")
    place.world.shown = healthy(hosts=tuple(h for h in healthy().hosts if h.name == "masternode1"))
    finished, human = run(made, Journal(tmp_path / "j"), context=place.world)
    assert finished.ending is Ending.REFUSED, human.questions
    assert "john@desk" in finished.message and not (tmp_path / "touched").exists()


def test_a_restore_locks_the_hosts() -> None:
    assert plan(looked(placed())).needs_locks


# -- a whole run


def test_a_host_that_was_started_again_meanwhile_stops_the_script(tmp_path: Path) -> None:
    """Someone restores etcd's manifest on another host while the safety copy is being made."""
    hosts = Restoring(tmp_path)
    made = hosts.procedure

    class Meddling(Human):
        def __call__(self, event: object) -> None:
            if isinstance(event, StepChanged) and (event.step, event.state) == ("safe", StepState.DONE):
                hosts.two.paths["/etc/kubernetes/manifests/etcd-pod.yaml"] = "again"
            super().__call__(event)  # type: ignore[arg-type]

    phrases = [s.gate.phrase for s in made.steps if s.gate.phrase]
    human = Meddling(go(phrases[0]), UserAnswer(UserChoice.STOP))
    finished, human = hosts.run(made, human=human)  # type: ignore[arg-type]
    assert finished.ending is Ending.STOPPED and ("cluster-restore.sh",) not in hosts.one.did
    assert "masternode2" in finished.message and "put it back" in finished.message
