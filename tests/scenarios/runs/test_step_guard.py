"""The engine checks a procedure's conditions and locks before every change, however the run got there."""

from dataclasses import replace

import pytest

from etcdtui.errors import AuthFailed, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.conditions import refuse_as_unknown, select_steps
from etcdtui.procedures.engine.procedure import Condition
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2
from tests.sim.console import YesFlag
from tests.sim.jobs import HostLock
from tests.sim.program import INTERVALS
from tests.sim.user import User
from tests.support.procedures.fakes import CONFIRM_GATE, make_check_step, make_procedure
from tests.support.procedures.work_steps import make_work_step

HOLDS = CheckResult(True, "It holds.")
BROKEN = CheckResult(False, "It is broken.", code=Refusal.STATE_CHANGED)
UNKNOWN = refuse_as_unknown("It is unknown.")


class Subject:
    """A procedure that makes the changes "first" and "second", under a condition that a test controls."""

    def __init__(self, cluster, etcdtui):
        self.cluster, self.etcdtui, self.run = cluster, etcdtui, etcdtui.run
        self.changes, self.loss = [], 1
        self.set_result(HOLDS)

    def set_result(self, result, seconds=float("inf")):
        self._result, self._holds_again_at = result, self.cluster.now + seconds

    def break_condition(self):
        self.set_result(BROKEN)

    def check(self, context):
        result = self._result if self.cluster.now < self._holds_again_at else HOLDS
        if isinstance(result, Exception):
            raise result
        return result

    def plan(self, *, first=(), second=(), meanwhile=lambda context: None, locks=False, **condition):
        """``first`` and ``second`` are fields of the steps. ``meanwhile`` runs inside the second one."""
        steps = (
            self._make_step("first", lambda context: None, dict(first)),
            self._make_step("second", meanwhile, dict(second)),
        )
        fields = {"name": "test", "check": self.check, "steps": select_steps(steps)} | condition
        kind = "repair" if locks else "test"
        return replace(make_procedure(*steps), kind=kind, conditions=(Condition(**fields),))

    def _make_step(self, key, prepare, fields):
        def work(context, report):
            prepare(context)
            report.check_before_change()
            self.changes.append(key)
            return HOLDS

        return make_work_step(work, key=key, **fields)

    def make_loss_gate(self, context):
        return replace(CONFIRM_GATE, prompt=f"Lose {self.loss}?", accepts={"loss": self.loss})

    def increase_loss(self):
        self.loss += 1

    def plan_with_accepted_loss(self):
        return self.plan(
            first={"make_gate": self.make_loss_gate},
            check=lambda context: HOLDS if context.get_accepted("loss") == self.loss else BROKEN,
            steps={"second"},
            reconfirm=self.make_loss_gate,
        )

    def lose_lock(self):
        now = int(self.cluster.now)
        self.cluster.hosts[NODE_2].lock = HostLock("restore-of-ann", now, now)

    def lose_ssh(self, *names):
        for name in names or self.cluster.hosts:
            self.cluster.hosts[name].ssh_fault = "refused"


@pytest.fixture
def subject(simulate):
    return Subject(*simulate(has_operator=False, api=False))


def between_steps(action):
    return User().at("first", StepState.DONE, action)


def list_prompts(user):
    return [question.gate.prompt for question in user.questions if question.gate]


def test_step_range_includes_first_and_last_and_rejects_an_unknown_key():
    steps = [make_check_step(key=key) for key in "abcd"]
    assert select_steps(steps, first="b", last="c") == select_steps(steps, after="a", before="d") == set("bc")
    with pytest.raises(ValueError, match="not in list"):
        select_steps(steps, last="e")


def test_condition_that_breaks_at_a_gate_blocks_the_step_however_quick_the_answer(subject):
    plan = subject.plan(second={"gate": CONFIRM_GATE, "may_need_no_input": True})
    finished = subject.run(plan, YesFlag(plan).at("second", StepState.WAITING, subject.break_condition))
    assert (finished.code, subject.changes) == (BROKEN.code, ["first"])


def test_resume_is_refused_without_a_gate_until_the_condition_holds_again(subject):
    plan = subject.plan(second={"gate": CONFIRM_GATE})
    subject.run(plan, User().leave_at("first", StepState.DONE))
    subject.break_condition()
    assert (subject.run(plan).code, subject.changes) == (BROKEN.code, ["first"])
    assert list_prompts(subject.etcdtui.user) == []
    subject.set_result(HOLDS)
    assert (subject.run(plan).ending, subject.changes) == (Ending.DONE, ["first", "second"])


@pytest.mark.parametrize("during", ["local work", "precheck"])
@pytest.mark.parametrize(
    ("fault", "code"), [(Subject.break_condition, BROKEN.code), (Subject.lose_lock, Refusal.LOCKED)]
)
def test_fault_during_slow_work_or_a_slow_precheck_prevents_the_next_change(subject, during, fault, code):
    def take_time(context):
        context.runtime.sleep(INTERVALS.max_precheck_age + 1)
        fault(subject)
        return HOLDS

    options = {"meanwhile": take_time} if during == "local work" else {"second": {"prechecks": (take_time,)}}
    assert (subject.run(subject.plan(locks=True, **options)).code, subject.changes) == (code, ["first"])


def test_conditions_are_checked_once_after_a_slow_precheck(subject):
    calls = []

    def take_time(context):
        calls.append("precheck")
        context.runtime.sleep(INTERVALS.max_precheck_age + 1)
        return HOLDS

    plan = subject.plan(
        check=lambda context: calls.append("condition") or HOLDS, second={"prechecks": (take_time,)}
    )
    subject.run(plan)
    assert calls[:3] == ["condition", "precheck", "condition"]  # the first is for the step before


def test_condition_that_took_too_long_to_check_counts_as_unknown(subject):
    plan = subject.plan(check=lambda context: context.runtime.sleep(INTERVALS.max_check_seconds + 1) or HOLDS)
    assert (subject.run(plan).code, subject.changes) == (Refusal.STALE_DATA, [])


def test_condition_that_stays_unknown_blocks_the_step_and_cannot_be_confirmed(subject):
    user = between_steps(lambda: subject.set_result(UNKNOWN))
    finished = subject.run(subject.plan(reconfirm=subject.make_loss_gate), user)
    assert (finished.code, subject.changes, list_prompts(user)) == (Refusal.STALE_DATA, ["first"], [])


@pytest.mark.parametrize(
    ("result", "may_recover", "is_waited_out"),
    [
        (UNKNOWN, False, True),
        (Unreachable("No route."), False, True),
        (AuthFailed("The key is refused."), False, False),
        (BROKEN, False, False),
        (BROKEN, True, True),
    ],
)
def test_brief_outage_is_waited_out_without_a_question(subject, result, may_recover, is_waited_out):
    user = between_steps(lambda: subject.set_result(result, seconds=30))
    subject.run(subject.plan(may_recover=may_recover), user)
    assert ("second" in subject.changes, not user.questions) == (is_waited_out, is_waited_out)


@pytest.mark.parametrize("wait", ["gate", "outage"])
def test_step_that_somebody_else_did_during_a_wait_does_not_run(subject, wait):
    answers = iter([BROKEN, HOLDS])
    second, user = {"already_done": lambda context: next(answers)}, User()
    if wait == "gate":
        second["gate"] = CONFIRM_GATE
    else:
        user = between_steps(lambda: subject.set_result(UNKNOWN, seconds=30))
    assert (subject.run(subject.plan(second=second), user).ending, subject.changes) == (
        Ending.DONE,
        ["first"],
    )


# -- what the user confirmed

AT_OR_AFTER_THE_GATE = pytest.mark.parametrize("state", [StepState.WAITING, StepState.DONE])


@AT_OR_AFTER_THE_GATE
def test_user_is_asked_once_more_if_what_they_accepted_changes(subject, state):
    user = User().at("first", state, subject.increase_loss)
    subject.run(subject.plan_with_accepted_loss(), user)
    assert (list_prompts(user), subject.changes) == (["Lose 1?", "Lose 2?"], ["first", "second"])


@AT_OR_AFTER_THE_GATE
def test_yes_flag_does_not_answer_a_question_that_has_changed(subject, state):
    plan = subject.plan_with_accepted_loss()
    user = YesFlag(plan).at("first", state, subject.increase_loss)
    subject.run(plan, user)
    assert list_prompts(user) == ["Lose 1?", "Lose 2?"]
    assert subject.changes == (["first"] if state is StepState.DONE else [])


def test_resumed_run_remembers_what_was_accepted_and_not_what_was_declined(subject):
    plan = subject.plan_with_accepted_loss()
    subject.run(plan, between_steps(subject.increase_loss).answers("second", UserChoice.STOP))
    subject.loss = 1
    assert subject.run(plan).ending is Ending.DONE and not subject.etcdtui.user.questions


# -- locks and protective steps


@pytest.mark.parametrize(
    ("fault", "runs"), [(Subject.break_condition, True), (Subject.lose_ssh, True), (Subject.lose_lock, False)]
)
def test_protective_step_is_blocked_only_by_the_lock_of_another_run(subject, fault, runs):
    subject.run(
        subject.plan(locks=True, second={"is_protective": True}), between_steps(lambda: fault(subject))
    )
    assert ("second" in subject.changes) is runs


@pytest.mark.parametrize(
    ("host", "unreachable", "runs"), [("", (), False), (NODE_2, (NODE_2,), False), (NODE_1, (NODE_2,), True)]
)
def test_step_needs_a_confirmed_lock_on_its_own_host_or_else_on_any(subject, host, unreachable, runs):
    user = between_steps(lambda: subject.lose_ssh(*unreachable))
    finished = subject.run(subject.plan(locks=True, second={"host": host}), user)
    assert ("second" in subject.changes) is runs and (runs or finished.code is Refusal.LOCKED)


def test_run_displaced_at_a_gate_stops_refreshing_its_other_locks_and_changes_nothing(subject):
    cluster, locks = subject.cluster, []

    def displace_and_wait():
        subject.lose_lock()
        for _ in range(2):
            cluster.advance(120)
            locks.append(replace(cluster.hosts[NODE_1].lock))

    user = User().at("second", StepState.WAITING, displace_and_wait)
    late_question = {"gate": CONFIRM_GATE, "may_need_no_input": True}
    finished = subject.run(subject.plan(locks=True, second=late_question), user)
    assert (finished.code, subject.changes) == (Refusal.LOCKED, ["first"])
    assert locks[0] == locks[1] and cluster.lock_holders[NODE_2] == "restore-of-ann"
