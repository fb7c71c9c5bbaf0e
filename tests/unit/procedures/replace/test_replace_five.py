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
from tests.support.procedures.fake_replacement import (
    ConfirmingUser,
    FakeApi,
    FakeReplacementCluster,
    answer_question,
)
from tests.support.procedures.fakes import CrashingJournal, Killed, run_procedure
from tests.support.procedures.five_member_cluster import (
    FIFTH_MEMBER_ID,
    FOURTH_MEMBER_ID,
    FakeFiveMemberCluster,
    make_view_with_two_members_down,
)

pytestmark = pytest.mark.tier("ci")

PHRASES = {
    "remove": "masternode4",
    "remove 2": "masternode5",
    "machine old": "prod-master-3",
    "machine old 2": "prod-master-4",
}


class TwoMemberConfirmingUser(ConfirmingUser):
    def __call__(self, event: object) -> None:
        if isinstance(event, StepChanged) and event.choices and self.engine is not None:
            self.events.append(event)
            self.engine.answer(answer_question(event, PHRASES))
        else:
            super().__call__(event)  # type: ignore[arg-type]


def list_removed_ids(context: FakeReplacementCluster) -> list[str]:
    return [argv[-1] for argv in context.write_commands if "remove" in argv]


def test_both_failed_members_are_removed_before_the_new_members_join_in_turn(tmp_path: Path) -> None:
    context, user = FakeFiveMemberCluster(), TwoMemberConfirmingUser()
    plan = context.plan(FOURTH_MEMBER_ID, marked=[FOURTH_MEMBER_ID, FIFTH_MEMBER_ID])
    assert plan.title == "Replace masternode4 and masternode5 in prod"
    assert any("are removed one after the other" in reason for reason in plan.reasons)
    reasons = " ".join(plan.reasons)
    assert "3 of 3 healthy afterwards, 2 needed; now 3 of 4" in reasons
    assert plan.get_step("scale 2").title == "Wait for the new member (masternode5)"
    keys = [step.key for step in plan.steps]
    assert len(set(keys)) == len(keys)
    order = ["remove", "right one 2", "remove 2", "old node", "old node 2"]
    order += ["machine new", "scale", "machine new 2", "scale 2", "whole"]
    assert [key for key in keys if key in order] == order
    finished, _ = run_procedure(plan, Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.DONE, finished.message
    assert (
        list_removed_ids(context) == ["a4", "a5"]
        and not context.fake_api.is_guard_off
        and not context.lock_holders
    )
    assert {m.id for m in context.members} == {0xA1, 0xA2, 0xA3, 0xB6, 0xB7}
    done = {
        e.step: e.message for e in user.events if isinstance(e, StepChanged) and e.state is StepState.DONE
    }
    assert "masternode6" in done["scale"] and "masternode7" in done["scale 2"]
    assert "masternode6" in done["node"] and "masternode7" in done["node 2"]
    assert "5/5 members healthy, no alarm, tolerates 2 failures." in done["whole"]
    assert "masternode4 (a4) and masternode5 (a5) were replaced by" in finished.message


@pytest.mark.parametrize("crash_line", range(1, 200, 7))
def test_replacement_killed_at_any_journal_line_resumes_and_finishes(tmp_path: Path, crash_line: int) -> None:
    context = FakeFiveMemberCluster()
    plan = context.plan(FOURTH_MEMBER_ID, marked=[FOURTH_MEMBER_ID, FIFTH_MEMBER_ID])
    try:
        finished, _ = run_procedure(
            plan,
            CrashingJournal(tmp_path, crash_line, "after"),
            context=context,
            user=TwoMemberConfirmingUser(),
        )
    except Killed:
        runs = Journal(tmp_path).list_runs("prod")
        assert bool(guard_reminder.find_guard_reminders(runs)) or not context.fake_api.is_guard_off
        again = rebuild_for_resume(runs[0]) if runs else plan
        finished, _ = run_procedure(again, Journal(tmp_path), context=context, user=TwoMemberConfirmingUser())
    assert finished.ending is Ending.DONE, finished.message
    assert (
        list_removed_ids(context) == ["a4", "a5"]
        and not context.fake_api.is_guard_off
        and not context.lock_holders
    )


def test_plan_stores_the_replacement_order_and_the_new_machine_names_of_both_members() -> None:
    plan = FakeFiveMemberCluster().plan(FOURTH_MEMBER_ID, marked=[FOURTH_MEMBER_ID, FIFTH_MEMBER_ID])
    first, second = plan.decision.members
    assert (
        [m.id for m in first.together]
        == [m.id for m in second.together]
        == [FOURTH_MEMBER_ID, FIFTH_MEMBER_ID]
    )
    assert (first.replaced_earlier, [m.id for m in first.replaced_later]) == ((), [FIFTH_MEMBER_ID])
    assert ([m.id for m in second.replaced_earlier], second.replaced_later) == ([FOURTH_MEMBER_ID], ())
    assert (
        FOURTH_MEMBER_ID not in {m.id for m in second.members}
        and second.final_voter_count == 5
        and second.final_failure_tolerance == 2
    )
    names = {str(d.platform.successor["metadata"]["name"]) for d in (first, second)}
    assert names == {"prod-master-5", "prod-master-6"} and first.stamp != second.stamp
    assert "masternode5=" not in first.initial_cluster
    assert {"masternode4=", "masternode5="} <= {
        w.partition("h")[0] for w in second.initial_cluster.split(",")
    }


def test_replacement_is_refused_unless_the_user_selected_both_failed_members() -> None:
    with pytest.raises(
        NotAllowed, match="masternode5 is unhealthy too, and the etcd operator adds no member"
    ):
        FakeFiveMemberCluster().plan(FOURTH_MEMBER_ID, marked=[FOURTH_MEMBER_ID])


def test_members_are_replaced_separately_if_etcd_can_add_a_member_while_another_is_down() -> None:
    endpoints = tuple(
        replace(e, status=replace(e.status, value=replace(e.status.value, version="3.5.30")))  # type: ignore[type-var]
        for e in make_view_with_two_members_down().endpoints
    )
    context = FakeReplacementCluster(make_view_with_two_members_down(endpoints=endpoints), FakeApi())
    assert find_addition_blocker(context.current_view, operator=False) == ""
    plan = context.plan(FOURTH_MEMBER_ID, marked=[FOURTH_MEMBER_ID, FIFTH_MEMBER_ID])
    assert [step.key for step in plan.steps if step.key.startswith("remove")] == ["remove"]
    old = FakeReplacementCluster(make_view_with_two_members_down(), FakeApi())
    assert find_addition_blocker(old.current_view, operator=False) == "etcd 3.5.14"
    keys = [step.key for step in old.plan(FOURTH_MEMBER_ID, marked=[FOURTH_MEMBER_ID, FIFTH_MEMBER_ID]).steps]
    assert keys.index("remove 2") < keys.index("add") < keys.index("add 2")
