"""When two of five members have failed, both are removed first, and then replaced one at a time."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.member_removal import find_addition_blocker
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.replace import guard_reminder
from etcdtui.procedures.states import Ending, StepState
from tests.procedures import CutJournal, Killed, run
from tests.replacing import FakeApi, Situation, Willing, reply
from tests.support.procedures.replace_five import FIVE, FOUR, Five, two_down

pytestmark = pytest.mark.long

PHRASES = {
    "remove": "masternode4",
    "remove 2": "masternode5",
    "machine old": "prod-master-3",
    "machine old 2": "prod-master-4",
}


class Agrees(Willing):
    def __call__(self, event: object) -> None:
        if isinstance(event, StepChanged) and event.choices and self.engine is not None:
            self.events.append(event)
            self.engine.answer(reply(event, PHRASES))
        else:
            super().__call__(event)  # type: ignore[arg-type]


def removals(context: Situation) -> list[str]:
    return [argv[-1] for argv in context.ran if "remove" in argv]


def test_both_leave_before_one_comes_and_the_second_only_after_the_first(tmp_path: Path) -> None:
    context, human = Five(), Agrees()
    made = context.plan(FOUR, marked=[FOUR, FIVE])
    assert made.title == "Replace masternode4 and masternode5 in prod"
    assert any("are removed one after the other" in reason for reason in made.reasons)
    reasons = " ".join(made.reasons)
    assert "3 of 3 healthy afterwards, 2 needed; now 3 of 4" in reasons
    assert made.get_step("scale 2").title == "Wait for the new member (masternode5)"
    keys = [step.key for step in made.steps]
    assert len(set(keys)) == len(keys)
    order = ["remove", "right one 2", "remove 2", "old node", "old node 2"]
    order += ["machine new", "scale", "machine new 2", "scale 2", "whole"]
    assert [key for key in keys if key in order] == order
    finished, _ = run(made, Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.DONE, finished.message
    assert removals(context) == ["a4", "a5"] and not context.api_.guard_off and not context.locked
    assert {m.id for m in context.members} == {0xA1, 0xA2, 0xA3, 0xB6, 0xB7}
    done = {
        e.step: e.message for e in human.events if isinstance(e, StepChanged) and e.state is StepState.DONE
    }
    assert "masternode6" in done["scale"] and "masternode7" in done["scale 2"]
    assert "masternode6" in done["node"] and "masternode7" in done["node 2"]
    assert "5/5 members healthy, no alarm, tolerates 2 failures." in done["whole"]
    assert "masternode4 (a4) and masternode5 (a5) were replaced by" in finished.message


@pytest.mark.parametrize("cut", range(1, 200, 7))
def test_killed_at_any_line_it_goes_on(tmp_path: Path, cut: int) -> None:
    context = Five()
    made = context.plan(FOUR, marked=[FOUR, FIVE])
    try:
        finished, _ = run(made, CutJournal(tmp_path, cut, "after"), context=context, human=Agrees())
    except Killed:
        runs = Journal(tmp_path).list_runs("prod")
        assert bool(guard_reminder.find_guard_reminders(runs)) or not context.api_.guard_off
        again = rebuild_for_resume(runs[0]) if runs else made
        finished, _ = run(again, Journal(tmp_path), context=context, human=Agrees())
    assert finished.ending is Ending.DONE, finished.message
    assert removals(context) == ["a4", "a5"] and not context.api_.guard_off and not context.locked


def test_what_was_decided_comes_back_from_the_record() -> None:
    made = Five().plan(FOUR, marked=[FOUR, FIVE])
    first, second = made.decision.members
    assert [m.id for m in first.together] == [m.id for m in second.together] == [FOUR, FIVE]
    assert (first.replaced_earlier, [m.id for m in first.replaced_later]) == ((), [FIVE])
    assert ([m.id for m in second.replaced_earlier], second.replaced_later) == ([FOUR], ())
    assert (
        FOUR not in {m.id for m in second.members}
        and second.final_voter_count == 5
        and second.final_failure_tolerance == 2
    )
    names = {str(d.platform.successor["metadata"]["name"]) for d in (first, second)}
    assert names == {"prod-master-5", "prod-master-6"} and first.stamp != second.stamp
    assert "masternode5=" not in first.initial_cluster
    assert {"masternode4=", "masternode5="} <= {
        w.partition("h")[0] for w in second.initial_cluster.split(",")
    }


def test_the_second_that_failed_must_be_marked_too() -> None:
    with pytest.raises(
        NotAllowed, match="masternode5 is unhealthy too, and the etcd operator adds no member"
    ):
        Five().plan(FOUR, marked=[FOUR])


def test_where_etcd_adds_although_one_is_away_the_second_waits_for_its_own_guide() -> None:
    told = tuple(
        replace(e, status=replace(e.status, value=replace(e.status.value, version="3.5.30")))  # type: ignore[type-var]
        for e in two_down().endpoints
    )
    context = Situation(two_down(endpoints=told), FakeApi())
    assert find_addition_blocker(context.shown, operator=False) == ""
    made = context.plan(FOUR, marked=[FOUR, FIVE])
    assert [step.key for step in made.steps if step.key.startswith("remove")] == ["remove"]
    old = Situation(two_down(), FakeApi())
    assert find_addition_blocker(old.shown, operator=False) == "etcd 3.5.14"
    keys = [step.key for step in old.plan(FOUR, marked=[FOUR, FIVE]).steps]
    assert keys.index("remove 2") < keys.index("add") < keys.index("add 2")
