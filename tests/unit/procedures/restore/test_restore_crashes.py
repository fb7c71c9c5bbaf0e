"""A restore that is interrupted at any step, in any way, can be resumed or fully undone."""

from __future__ import annotations

import shlex
import shutil
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import Procedure, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.change_report import list_changes, summarise_changes
from etcdtui.procedures.restore.decision import STATIC_PODS, ControlPlaneNode
from etcdtui.procedures.restore.steps.stop_hosts import make_can_stop_check
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.procedures import CutJournal, Killed
from tests.restoring import OLD, Node, Restoring, Typist, decided
from tests.support.restore.crashes import digest
from tests.views import healthy

__all__ = ["digest"]

pytestmark = pytest.mark.long

STEPS = [
    *(f"stop {pod} masternode2" for pod in STATIC_PODS),
    "aside masternode2",
    "stop etcd masternode1",
    "safe",
    "restore",
]


@pytest.fixture
def hosts(tmp_path: Path) -> Restoring:
    return Restoring(tmp_path)


def lines_of(hosts: Restoring) -> list[tuple[str, str]]:
    """Run a whole restore, and return the kind and step of each journal line."""
    finished, _ = hosts.run()
    assert finished.ending is Ending.DONE and hosts.restored, finished.message
    return [(e.kind, e.step) for e in hosts.journal.read_run("restore-1").entries]


def cuts(lines: list[tuple[str, str]]) -> Iterator[tuple[int, str]]:
    """Yield the points where kill -9 is most dangerous: around the start and the end of each command."""
    for number, (kind, _) in enumerate(lines, 1):
        if kind in ("command", "started", "ended"):
            yield from ((number, how) for how in ("torn", "after"))


def test_killed_around_every_command_it_comes_to_the_same_end_and_nothing_runs_twice(
    hosts: Restoring, tmp_path: Path
) -> None:
    at = list(cuts(lines_of(hosts)))
    assert len(at) >= 2 * (2 * 6 + 3 * 2)  # six commands with two lines, two jobs with three
    for number, how in at:
        again = Restoring(tmp_path / f"{number}-{how}")
        with pytest.raises(Killed):
            again.run(journal=CutJournal(again.directory, number, how))
        finished, human = again.run()
        assert finished.ending is Ending.DONE, (number, how, finished.message, human.questions)
        assert again.restored and again.twice == [], (number, how, again.twice)
        assert len(again.jobs.began) == 2, (number, how, again.jobs.began)


@pytest.mark.parametrize(
    ("shown", "word"),
    [(healthy(), "has returned"), (healthy(endpoints=(), api=Reading()), "its state is unknown now")],
)
def test_a_quorum_that_came_back_while_nobody_watched_is_not_stopped_by_a_resume(
    hosts: Restoring, tmp_path: Path, shown: ClusterView, word: str
) -> None:
    first = "stop etcd masternode2"
    began = lines_of(hosts).index(("command", first)) + 1
    again = Restoring(tmp_path / "again")
    with pytest.raises(Killed):
        again.run(journal=CutJournal(again.directory, began, "before"))
    again.context.shown = shown
    finished, _ = again.run()
    assert finished.ending is Ending.REFUSED and word in finished.message
    assert again.one.did == again.two.did == [] and again.jobs.began == []
    again.context.shown = hosts.context.shown
    finished, _ = again.run()  # the refusal skipped no step
    assert finished.ending is Ending.DONE and again.restored


def test_what_is_begun_on_the_first_host_is_ended_and_a_known_quorum_stops_the_next() -> None:
    told, context = decided(), Restoring(Path("/nowhere")).context
    (other,) = told.reachable_others

    def may(master: ControlPlaneNode) -> tuple[bool, str]:
        verdict = make_can_stop_check(told, master)(cast(StepContext, context))
        return verdict.allowed, verdict.reason

    context.shown = healthy(endpoints=(), api=Reading())
    assert not may(other)[0] and may(told.recovery)[0]  # by then, the quorum can rarely be read
    context.shown = healthy()
    assert not may(other)[0]
    allowed, said = may(told.recovery)
    assert not allowed and "nothing more will be stopped" in said
    node = context.runners["masternode2"]
    assert isinstance(node, Node)
    del node.paths[other.get_manifest_path("etcd")]
    assert may(other)[0]


def test_dropped_connections_at_every_step_lead_to_the_same_end(hosts: Restoring, tmp_path: Path) -> None:
    for key in STEPS:
        for how in ("lost response", "unreachable"):
            again = Restoring(tmp_path / f"{key}-{how}".replace(" ", "-"))
            made = again.procedure
            node = again.one if made.get_step(key).host == "masternode1" else again.two
            human = Typist(made)

            def drop(engine: object, node: Node = node, how: str = how) -> None:
                if how == "lost response":
                    node.dropped = 2
                else:
                    node.silent = 2

            human.on.append((_runs(key), drop))
            finished, _ = again.run(made, human=human)
            assert finished.ending is Ending.DONE, (key, how, finished.message, human.stuck)
            assert again.restored and again.twice == [], (key, how, again.twice)


def _runs(key: str) -> Callable[[Event], bool]:
    """Return a predicate that matches only the first start of the step."""
    told = False

    def fits(event: Event) -> bool:
        nonlocal told
        here = isinstance(event, StepChanged) and event.step == key and event.state is StepState.RUNNING
        found, told = here and not told, told or here
        return found

    return fits


@pytest.mark.parametrize("key", STEPS)
def test_after_an_abort_at_any_step_the_journal_tells_the_commands_that_put_it_back(
    hosts: Restoring, key: str
) -> None:
    """The commands run host by host, as the journal lists them. Other tests cover the undo procedure."""
    made = hosts.procedure
    finished, _ = hosts.run(made, human=Typist(made, lambda e: e.step == key))
    assert finished.ending is Ending.STOPPED
    run = hosts.journal.read_run(made.id)
    found = list_changes(run)
    assert {one.host for one in found} == {
        node.host for node in (hosts.one, hosts.two) if any(what[0] == "mv" for what in node.did)
    }
    assert finished.message.endswith(summarise_changes(made, build_history(run.entries)))
    for one in found:
        assert f"On {one.host}: " in finished.message and (one.moved_to or one.clause) in finished.message
    for one in backwards(found):
        node = hosts.one if one.host == "masternode1" else hosts.two
        assert node.run(shlex.split(one.undo), timeout=1).ok, one.undo
    assert hosts.old


def backwards(found: Sequence[StepChange]) -> list[StepChange]:
    """Return the changes that can be undone, in the order of undoing them."""
    return sorted((one for one in found if one.undo), key=lambda one: one.undo_order)


@pytest.mark.parametrize(("fail", "data"), [("manifests", False), ("data", True)])
def test_a_script_that_ends_half_way_is_put_back_by_what_the_journal_says(
    hosts: Restoring, fail: str, data: bool
) -> None:
    hosts.jobs.fail = fail
    made = hosts.procedure
    human = Typist(made)
    human.stuck = ["", "", "", ""]  # no second try: the script ended half-way
    finished, _ = hosts.run(made, human=human)
    assert finished.ending is Ending.FAILED
    told = finished.message.partition("On masternode1: ")[2]
    assert ("/var/lib/etcd-backup/member" in told) is data
    assert ("it has moved the old data away" in told) is data
    assert hosts.one.now == ({} if data else {"/var/lib/etcd/member": OLD})
    for one in backwards(list_changes(hosts.journal.read_run(made.id))):
        node = hosts.one if one.host == "masternode1" else hosts.two
        node.run(shlex.split(one.undo), timeout=1)
    assert hosts.old


def aborted(hosts: Restoring, key: str) -> None:
    made = hosts.procedure
    hosts.run(made, human=Typist(made, lambda e: e.step == key))
    hosts.journal.abandon(made.id, "It is being undone.", 1.0)


def undo(hosts: Restoring) -> Procedure:
    made = undo_plan.plan_undo(
        hosts.journal.read_run("restore-1"), procedure_id="undo-1", stamp="20260921-160000"
    )
    return replace(made, steps=tuple(s for s in made.steps if s.key != "quorum"), lockless=True)


@pytest.mark.parametrize("key", STEPS)
def test_the_way_back_after_an_abort_at_every_step(hosts: Restoring, key: str) -> None:
    aborted(hosts, key)
    began = [what for node in (hosts.one, hosts.two) for what in node.did]
    if not began:
        with pytest.raises(NotAllowed, match="nothing to undo"):
            undo(hosts)
        return
    if key == "restore" and hosts.jobs.began[-1].endswith("restore"):
        with pytest.raises(NotAllowed, match="may still be running"):
            undo(hosts)
        return
    finished, human = hosts.run(undo(hosts))
    assert finished.ending is Ending.DONE, (finished.message, human.questions)
    assert hosts.old


@pytest.mark.parametrize("fail", ["", "manifests", "data"])
def test_the_way_back_after_the_script(hosts: Restoring, fail: str) -> None:
    hosts.jobs.fail = fail
    made = hosts.procedure
    human = Typist(made)
    human.stuck = ["", "", "", ""]
    hosts.run(made, human=human)
    run = hosts.journal.read_run(made.id)
    if run.ending is not Ending.DONE:
        hosts.journal.abandon(made.id, "It is being undone.", 1.0)
    finished, _ = hosts.run(undo(hosts))
    assert finished.ending is Ending.DONE and hosts.old, finished.message


@pytest.mark.drill  # slow, because it crashes fifty times
def test_the_way_back_killed_around_every_command_comes_to_its_end(tmp_path: Path) -> None:
    first = Restoring(tmp_path / "first")
    first.run()
    shutil.copytree(first.directory, tmp_path / "kept")
    kept = [dict(node.paths) for node in (first.one, first.two)]
    first.run(undo(first))
    lines = [(e.kind, e.step) for e in first.journal.read_run("undo-1").entries]
    for number, how in cuts(lines):
        shutil.copytree(tmp_path / "kept", tmp_path / f"{number}-{how}")
        again = Restoring(tmp_path / f"{number}-{how}")
        again.one.paths, again.two.paths = map(dict, kept)
        with pytest.raises(Killed):
            again.run(undo(again), journal=CutJournal(again.directory, number, how))
        finished, human = again.run(undo(again))
        assert finished.ending is Ending.DONE, (number, how, finished.message, human.questions)
        assert again.old and again.twice == [], (number, how, again.twice)


def test_the_phrase_of_the_script_has_to_be_typed_exactly(tmp_path: Path) -> None:
    hosts = Restoring(tmp_path)
    made = hosts.procedure
    typed: list[str] = []

    class Wrong(Typist):
        def __call__(self, event: Event) -> None:
            if isinstance(event, StepChanged) and event.step == "restore" and event.choices:
                self.events.append(event)
                assert self.engine is not None
                text = ["prod", "prod 2026-09-21", "PROD 2026-09-21 02:00"][len(typed) :][:1]
                typed.extend(text or ["stopped"])
                choice = UserChoice.PROCEED if text else UserChoice.STOP
                self.engine.answer(UserAnswer(choice, "".join(text), "restore"))
                return
            super().__call__(event)

    finished, human = hosts.run(made, human=Wrong(made))
    assert finished.ending is Ending.STOPPED and len(typed) == 4
    assert ("cluster-restore.sh",) not in hosts.one.did
    assert any("not “prod 2026-09-21 02:00”" in q.message for q in human.questions)
    assert Journal(tmp_path).read_run(made.id).is_resumable
