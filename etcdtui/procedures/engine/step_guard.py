"""Decide on fresh data whether a step may act: the locks, the procedure's conditions and its own prechecks.

Every change passes through here, however the run got to it: from the previous step, a question, a wait, a
retry or a resume.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.checks import READING_CLUSTER_MESSAGE, Checker
from etcdtui.procedures.engine.condition_watch import ConditionWatch
from etcdtui.procedures.engine.conditions import (
    CheckState,
    evaluate_check,
    get_check_state,
    is_outage,
    refuse_as_unknown,
)
from etcdtui.procedures.engine.gates import confirm_gate
from etcdtui.procedures.engine.locking.locks import RunLocks
from etcdtui.procedures.engine.procedure import (
    TEMPORARY_REFUSAL_FACT,
    Check,
    Condition,
    GateFactory,
    Procedure,
    Step,
)
from etcdtui.procedures.engine.session import RunSession, Stopwatch
from etcdtui.procedures.engine.step_outcome import prompt_after_failure
from etcdtui.text import format_duration

CHECKING_MESSAGE = "Checking before this step"


@dataclass(frozen=True, slots=True)
class _Verdict:
    """The result of one check. ``label`` names its kind in the journal."""

    label: str
    result: CheckResult
    condition: Condition | None = None


class StepGuard:
    """Checks the steps of one run before they act."""

    def __init__(self, procedure: Procedure, session: RunSession, checker: Checker, locks: RunLocks) -> None:
        self._procedure, self._session, self._checker, self._locks = procedure, session, checker, locks
        self._since_check = Stopwatch(session.runtime)
        self._watches: dict[str, ConditionWatch] = {}  # by the name of the condition
        self._answer_count = 0
        # combined result of the last prechecks that all passed
        self.precheck_result = CheckResult(True, "")

    def find_refusal(self, step: Step) -> CheckResult | None:
        """Return why the step must not act now, or None. Raises a StepOutcome.

        A refusal that may clear by itself is waited out. If what the user confirmed has changed, they are
        asked again. After either, everything is checked again.
        """
        session = self._session
        waited, waiting_for = Stopwatch(session.runtime), ""
        while True:
            verdicts = self._check_once(step, waiting_for)
            refusal = _find_refused(verdicts)
            if refusal is None:
                self._record(step, verdicts)
                self.precheck_result = _combine_prechecks(verdicts)
                self._since_check = Stopwatch(session.runtime)
                return None
            if not waiting_for:  # the first checks may have taken long themselves
                waited = Stopwatch(session.runtime)
            if refusal.result.reason != waiting_for:
                self._record(step, [refusal] if waiting_for else verdicts)
            make_gate = refusal.condition.reconfirm if refusal.condition else None
            if waited.seconds < self._get_wait_limit(refusal):
                waiting_for = refusal.result.reason
                session.report_progress(step, waiting_for)
                session.wait_for_answer(step, session.intervals.goal_poll_interval)
                session.raise_if_interrupted()
            elif make_gate and get_check_state(refusal.result) is CheckState.BROKEN:
                self._ask_again(step, make_gate)
                waiting_for = ""
            else:
                return refusal.result

    def do_conditions_still_hold(self, step: Step) -> bool:
        """Check the locks and conditions between two changes of local work, unless that was just done.

        This runs on the thread of the work, so it records and asks nothing.
        """
        intervals, context = self._session.intervals, self._checker.context
        if self._since_check.seconds <= intervals.max_precheck_age:
            return True
        checking = Stopwatch(self._session.runtime)
        if not self._locks.are_still_held(step):
            return False
        if conditions := self._procedure.list_conditions(step):
            if step.polls is not PollScope.NOTHING:
                context.refresh_view(intervals.refresh_timeout, step.polls)
            checks = (self._choose_check(step, condition) for condition in conditions)
            if not all(evaluate_check(check, context).allowed for check in checks):
                return False
        self._since_check = Stopwatch(self._session.runtime)
        return checking.seconds <= intervals.max_check_seconds

    def close_watches(self) -> None:
        for watch in self._watches.values():
            watch.close()
        self._watches = {}

    def _choose_check(self, step: Step, condition: Condition) -> Check:
        """Use the condition's watch if the step may. The user may have changed anything before an answer."""
        if not condition.watched_steps:
            return condition.check
        is_watched = step.key in condition.watched_steps and not condition.is_doubted(
            self._checker.context.view()
        )
        if not is_watched or self._answer_count != self._session.answer_count:
            self.close_watches()
        self._answer_count = self._session.answer_count
        if not is_watched:
            return condition.check
        watch = ConditionWatch(condition.check, self._checker.context)
        return self._watches.setdefault(condition.name, watch).check

    def _check_once(self, step: Step, waiting_for: str) -> list[_Verdict]:
        """Run the checks, each kind up to its first refusal. ``waiting_for`` stays on the screen meanwhile.

        The conditions come last, because a precheck can take minutes, as when it reads a whole snapshot.
        They also run after a refused precheck, which may only be the symptom of a broken condition.
        """
        runtime, intervals = self._session.runtime, self._session.intervals
        checking = Stopwatch(runtime)
        if refusal := self._lock_and_poll(step, waiting_for):
            return [refusal]
        since_poll, prechecks = Stopwatch(runtime), []
        for check in step.prechecks:
            result = self._checker.run_check(step, check, waiting_for or CHECKING_MESSAGE)
            prechecks.append(_Verdict("precheck", result))
            if not result.allowed:
                break
        if since_poll.seconds > intervals.max_precheck_age:
            checking = Stopwatch(runtime)
            if refusal := self._lock_and_poll(step, waiting_for):
                return [refusal]
        verdicts: list[_Verdict] = []
        for condition in self._procedure.list_conditions(step):
            progress = waiting_for or condition.progress or f"{CHECKING_MESSAGE}: {condition.name}"
            result = self._checker.run_check(step, self._choose_check(step, condition), progress)
            verdicts.append(_Verdict(f"condition “{condition.name}”", result, condition))
            if not result.allowed:
                return verdicts
        if checking.seconds > intervals.max_check_seconds:
            message = f"The checks took {format_duration(checking.seconds)}, so they may be outdated."
            return [_Verdict("condition", refuse_as_unknown(f"{message} Try again."))]
        return verdicts + prechecks

    def _lock_and_poll(self, step: Step, waiting_for: str) -> _Verdict | None:
        """Confirm the locks and poll the sources. Return the refusal if a lock is not held."""
        # Lock first, because until then another run could change what is being checked.
        lock_result = self._locks.acquire(step, on_new_lock=self._checker.invalidate_refresh)
        if self._procedure.list_conditions(step) or step.prechecks or not lock_result.allowed:
            self._checker.ensure_fresh_view(step, waiting_for or READING_CLUSTER_MESSAGE)
        return None if lock_result.allowed else _Verdict("lock", lock_result)

    def _get_wait_limit(self, refusal: _Verdict) -> float:
        """Return for how many seconds the checks are repeated before the user is asked."""
        if refusal.result.facts.get(TEMPORARY_REFUSAL_FACT):
            return self._session.intervals.rollout_timeout
        if is_outage(refusal.result) and _may_be_restarting(self._checker.context.view()):
            return self._session.intervals.restart_outage_timeout
        if is_outage(refusal.result) or (refusal.condition and refusal.condition.may_recover):
            return self._session.intervals.outage_timeout
        return 0.0

    def _ask_again(self, step: Step, make_gate: GateFactory) -> None:
        session = self._session
        try:
            gate = session.run_with_progress(step, partial(make_gate, self._checker.context), "Checking")
        except EtcdTuiError as exc:
            prompt_after_failure(session, step, str(exc))
        confirm_gate(session, step, replace(gate, has_changed=True))

    def _record(self, step: Step, verdicts: Sequence[_Verdict]) -> None:
        for verdict in verdicts:
            self._checker.record_result(step, verdict.label, verdict.result)


def _may_be_restarting(view: ClusterView) -> bool:
    """Return whether the API has failed while the operator was installing a revision."""
    return view.api_gap is not None and bool(view.last_platform.seen_etcd_operator.installing_node)


def _find_refused(verdicts: Sequence[_Verdict]) -> _Verdict | None:
    return next((verdict for verdict in verdicts if not verdict.result.allowed), None)


def _combine_prechecks(verdicts: Sequence[_Verdict]) -> CheckResult:
    results = [verdict.result for verdict in verdicts if verdict.label == "precheck"]
    facts = {name: fact for result in results for name, fact in result.facts.items()}
    return CheckResult(True, Advice(*(result.reason for result in results)), facts)
