"""Repeats a slow condition in the background, so that a step need not wait for a new result."""

import logging

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.conditions import evaluate_check
from etcdtui.procedures.engine.procedure import Check, StepContext
from etcdtui.procedures.engine.session import Stopwatch

PAUSE_SECONDS = 1.0
MIN_WATCHED_SECONDS = 1.0  # a quicker check is simply repeated
MAX_RESULT_AGE_SECONDS = 25.0  # from the start of its check: two connection timeouts, with a margin

log = logging.getLogger(__name__)


class ConditionWatch:
    """Only a recent pass is reused. Anything else is checked again while the caller waits."""

    def __init__(self, check: Check, context: StepContext) -> None:
        self._check, self._context = check, context
        self._closed = context.runtime.make_flag()
        self._last_pass: tuple[CheckResult, Stopwatch] | None = None
        self._is_running = False

    def check(self, context: StepContext) -> CheckResult:
        last_pass = self._last_pass
        if last_pass and last_pass[1].seconds <= MAX_RESULT_AGE_SECONDS:
            return last_pass[0]
        result = self._evaluate()
        if self._last_pass and not self._is_running:
            self._is_running = True
            context.runtime.start_thread("condition", self._repeat)
        return result

    def close(self) -> None:
        self._closed.set()

    def _evaluate(self) -> CheckResult:
        since_start = Stopwatch(self._context.runtime)
        result = evaluate_check(self._check, self._context)
        is_reusable = result.allowed and since_start.seconds >= MIN_WATCHED_SECONDS
        self._last_pass = (result, since_start) if is_reusable else None
        return result

    def _repeat(self) -> None:
        try:
            while not self._closed.wait(PAUSE_SECONDS) and self._last_pass:
                self._evaluate()
        except Exception:
            log.exception("cannot watch a condition")
        finally:
            self._last_pass, self._is_running = None, False
