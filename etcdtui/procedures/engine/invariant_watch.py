"""Notices an invariant that breaks during a run, so that no step goes on waiting beside it."""

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantCheck, InvariantState
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT

# Waiting never cures these. The others are violated for a while whenever members or API servers restart.
_LASTING_INVARIANTS = (Invariant.ONE_CLUSTER, Invariant.NO_ALARM, Invariant.SAME_REVISION)


class InvariantWatch:
    """Watches only invariants that have held during the run, because the run may be the cure of another."""

    def __init__(self) -> None:
        self._has_held: set[Invariant] = set()
        self._was_violated: set[Invariant] = set()
        self._refusal: CheckResult | None = None

    @property
    def refusal(self) -> CheckResult | None:
        """What has broken and what to do, as of the last two views. One alone may have an old member list."""
        return self._refusal

    def observe(self, view: ClusterView) -> None:
        is_list_current = view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS) is not None
        all_checks = assess_cluster(view).health.invariants if is_list_current else ()
        checks = [check for check in all_checks if check.invariant in _LASTING_INVARIANTS]
        self._has_held |= {check.invariant for check in checks if check.state is InvariantState.HOLDS}
        broken = [check for check in checks if check.is_violated and check.invariant in self._has_held]
        confirmed = next((check for check in broken if check.invariant in self._was_violated), None)
        self._was_violated = {check.invariant for check in broken}
        self._refusal = refuse_for_violation(view, confirmed) if confirmed else None


def refuse_for_violation(view: ClusterView, violation: InvariantCheck) -> CheckResult:
    message = Advice(f"{violation.summary}.", assess_cluster(view).advise_on_violation(violation))
    return CheckResult(False, message, {OBSTACLES_FACT: [violation.invariant.value]}, Refusal.STATE_CHANGED)
