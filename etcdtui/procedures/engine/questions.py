"""Ask for the confirmations that a step needs, and for those of later steps that are known by then."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.engine.checks import Checker
from etcdtui.procedures.engine.early_questions import (
    is_still_answered,
    list_steps_to_confirm_early,
    merge_offer,
)
from etcdtui.procedures.engine.gates import confirm_gate
from etcdtui.procedures.engine.late_gate import find_pause_to_confirm, make_late_gate
from etcdtui.procedures.engine.procedure import Gate, Procedure, Step, cover_gate
from etcdtui.procedures.engine.session import RunSession, Stopwatch
from etcdtui.procedures.engine.step_outcome import prompt_after_failure
from etcdtui.procedures.states import GateKind


class Questions:
    """Asks the questions of one run, and remembers the answers that were given early."""

    def __init__(self, procedure: Procedure, session: RunSession, checker: Checker) -> None:
        self._procedure, self._session, self._checker = procedure, session, checker
        self._early_answers: dict[str, Gate] = {}  # by the key of their step

    def forget_early_answers(self) -> None:
        self._early_answers.clear()

    def check_and_confirm(self, step: Step, enforce_checks: Callable[[], None]) -> None:
        """Check the step, and get its confirmation and those that can be given early. Then check again."""

        def check_again() -> None:
            self._checker.invalidate_refresh()
            enforce_checks()

        enforce_checks()
        if late_gate := self._resolve_late_gate(step):
            confirm_gate(self._session, step, late_gate)
            check_again()
        since_checks, answer_count = Stopwatch(self._session.runtime), self._session.answer_count
        gate = self._resolve_open_gate(step)
        self._ask_with_later_steps(step, gate)
        while self._session.answer_count != answer_count:
            check_again()
            since_checks, answer_count = Stopwatch(self._session.runtime), self._session.answer_count
            if gate.accepts:
                gate = replace(self._resolve_gate(step), has_changed=True)
                if not gate.accepts.items() <= self._session.history.accepted.items():
                    confirm_gate(self._session, step, gate)
        if since_checks.seconds > self._session.intervals.max_precheck_age:
            enforce_checks()

    def _resolve_open_gate(self, step: Step) -> Gate:
        """Return the step's question, unless the user has answered it early and it is still the same."""
        gate, answered = self._resolve_gate(step), self._early_answers.get(step.key)
        if answered is None or gate.kind is GateKind.NONE:
            return gate
        if is_still_answered(gate, answered, self._session.history.accepted):
            return Gate()
        del self._early_answers[step.key]
        return replace(gate, has_changed=True)

    def _ask_with_later_steps(self, step: Step, gate: Gate) -> None:
        """Ask the step's question, and then those of later steps that are known by now."""
        early_gates = list(self._resolve_early_gates(step))
        if gate.as_fact and early_gates and early_gates[0].kind is GateKind.PHRASE:
            first = early_gates.pop(0)
            confirm_gate(self._session, step, merge_offer(gate, first))
            self._early_answers[first.step] = first
        elif gate.kind is not GateKind.NONE:
            confirm_gate(self._session, step, gate)
        for early_gate in early_gates:
            confirm_gate(self._session, step, early_gate)
            self._early_answers[early_gate.step] = early_gate

    def _resolve_early_gates(self, step: Step) -> Iterator[Gate]:
        for later in list_steps_to_confirm_early(self._procedure, step, self._session.history):
            if later.key in self._early_answers:
                continue
            if later.already_done and self._checker.run_check(step, later.already_done, "Checking").allowed:
                continue
            try:  # under the current step's key, for the progress on the screen
                gate = self._checker.resolve_gate(replace(later, key=step.key, already_done=None))
            except EtcdTuiError:  # it is asked once its step is reached
                continue
            if gate.kind is not GateKind.NONE and not gate.is_task:
                yield replace(gate, step=later.key)

    def _resolve_late_gate(self, step: Step) -> Gate | None:
        procedure, history = self._procedure, self._session.history
        asking_step = cover_gate(step) if step.key in self._early_answers else step
        pause = find_pause_to_confirm(procedure, asking_step, history, self._checker.context.view())
        if pause is None:
            return None
        return self._resolve_gate(
            replace(step, action=None, make_gate=partial(make_late_gate, procedure, step, history, pause))
        )

    def _resolve_gate(self, step: Step) -> Gate:
        try:
            return self._checker.resolve_gate(step)
        except EtcdTuiError as exc:  # the current state could not be read
            prompt_after_failure(self._session, step, str(exc))
