"""Wait for an operator. Every step that depends on one uses this module.

The etcd operator's status does not say when it was written. After a restore it is the status from the backup,
and after an API outage the operator does nothing for minutes. A status therefore counts only once the
operator has renewed its lease during the wait, which starts after the procedure's last change. No clocks are
compared.

A goal must also hold for ``STEADY_SECONDS``, unless it rules out another revision.
"""

from collections.abc import Callable, Mapping
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import EtcdTuiError, Forbidden, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.blocked_join import advise_returning_manifest, find_member_blocking_joins
from etcdtui.model.cluster.operators.open_items import (
    ROLLOUT_OVERDUE_SECONDS,
    describe_blocked_rollout,
)
from etcdtui.model.cluster.operators.operator_progress import quote_conditions, reports_only_missing_pods
from etcdtui.model.cluster.operators.quorum_guard import (
    GUARD_OFF_COMMAND,
    find_blocked_node,
    is_guard_blocking,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.api_objects import ETCD_PATH, parse_conditions
from etcdtui.openshift.operator_activity import LEASE_PATH, LOG_COMMAND, parse_lease_renewal_time
from etcdtui.procedures.engine.procedure import Check, Goal, KubernetesApi, StepContext
from etcdtui.text import format_duration

StatusGoal = Callable[[StepContext, Mapping[str, Any]], CheckResult]
"""Evaluates the operator's resource."""

ROLLOUT_TIMEOUT = 3600.0  # seconds; every member is restarted, often several times
USUAL_ROLLOUT_SECONDS = 900.0
# The operator renews its lease every 26 s, and its conditions were seen to lag by up to 100 s.
STEADY_RENEWALS = 5
# This many seconds suffice instead if the lease is unreadable, or on a single node, where renewals are rare.
STEADY_SECONDS = 120.0

USUAL_RENEWAL_SECONDS = 70.0  # also on a single node

# In the result of a goal: True if it has seen that no revision is due, and None if a hold is of no use.
PROVEN_FACT = "no_revision_due"

AWAITING_LEASE_MESSAGE = (
    "Waiting for the etcd operator to renew its lease, because its status may predate the last change."
)
LATE_LEASE_NOTE = "After an API outage, that takes about 3 minutes."


class OperatorWait:
    """A check that keeps state between polls. Use one instance for each step.

    ``goal`` evaluates the operator's status. ``members`` is a check of etcd itself, which does not depend on
    the operator. With ``is_operator_back``, an earlier step has waited for the lease, so a proven goal does
    not wait for it again. With ``is_milestone``, a later step waits for further rollouts, so nothing is held.
    ``path`` may name another operator's resource; ``goal`` must then recognise a new status by its revision.
    """

    def __init__(
        self,
        goal: StatusGoal | None = None,
        *,
        members: Check | None = None,
        is_operator_back: bool = False,
        is_milestone: bool = False,
        path: str = ETCD_PATH,
    ) -> None:
        self._goal, self._check_members, self._path = goal, members, path
        self._is_operator_back = is_operator_back
        self._may_hold = goal is not None and not is_milestone
        self._started_at: float | None = None
        self._last_renewal: float | None = None
        self._has_lease = path == ETCD_PATH  # until the API says otherwise
        self._renewals = 0  # since the wait started or the API last failed
        # The renewal count and the epoch time at which the goal began to hold
        self._holds_since: tuple[int, float] | None = None

    @property
    def is_operator_working(self) -> bool:
        """Whether the operator has renewed its lease during this wait. True if there is no lease to read."""
        return self._renewals > 0 or not self._has_lease

    def as_goal(self, timeout: float = ROLLOUT_TIMEOUT) -> Goal:
        """Return this check as the goal of a step."""
        alternatives = ""
        if self._path == ETCD_PATH:
            alternatives = Advice(
                "If there is no progress, read the operator's log:", ShellCommand(LOG_COMMAND)
            )
        return Goal(self, timeout, usual_seconds=USUAL_ROLLOUT_SECONDS, alternatives=alternatives)

    def __call__(self, context: StepContext) -> CheckResult:
        """Poll once, and return whether the members and the operator's status have reached the goal."""
        members_result = self._check_members(context) if self._check_members else CheckResult(True, "")
        if self._goal is None and members_result.allowed:
            return members_result
        try:
            return self._evaluate_status(context, members_result)
        except EtcdTuiError as error:
            # After an API failure the status may be outdated again, so start counting from the beginning.
            self._last_renewal = None
            self._renewals = 0
            self._holds_since = None
            self._has_lease = self._path == ETCD_PATH
            return CheckResult(False, _join_messages(members_result.reason, error.message))

    def _evaluate_status(self, context: StepContext, members_result: CheckResult) -> CheckResult:
        """Read the operator's status, and combine the result of the goal with ``members_result``.

        The status does not count until the operator has renewed its lease during this wait.
        """
        api = context.get_api_client()
        if self._path == ETCD_PATH:
            self._count_renewal(api)  # first, so that the status is not older than the renewal
        resource = api.get(self._path)
        self._started_at = self._started_at or context.now()
        status = CheckResult(True, "")
        if self._goal and (self.is_operator_working or self._is_operator_back):
            status = self._goal(context, resource)
        is_proven = status.facts.get(PROVEN_FACT, False)
        if not (self.is_operator_working or is_proven):
            note = LATE_LEASE_NOTE if context.now() - self._started_at > USUAL_RENEWAL_SECONDS else ""
            return CheckResult(False, _join_messages(members_result.reason, AWAITING_LEASE_MESSAGE, note))
        message = _join_messages(members_result.reason, status.reason)
        if not (members_result.allowed and status.allowed):
            self._holds_since = None
            advice = _suggest_next_step(context.view()) if self._path == ETCD_PATH else ""
            conditions = parse_conditions(dict(resource))
            is_early = context.now() - self._started_at < ROLLOUT_OVERDUE_SECONDS
            if not advice and is_early and reports_only_missing_pods(conditions):
                advice = "That is usual until the rollout has reached every node."
            quotes = quote_conditions(conditions)
            return CheckResult(False, _join_messages(message, quotes, advice))
        if self._may_hold and is_proven is False and not self._has_held_long_enough(context.now()):
            hold_message = (
                f"This must hold for up to {format_duration(STEADY_SECONDS)}, "
                "in case another rollout follows."
            )
            return CheckResult(False, _join_messages(message, hold_message))
        return CheckResult(True, message, members_result.facts)

    def _count_renewal(self, api: KubernetesApi) -> None:
        renewal = parse_lease_renewal_time(read_optional_object(api, LEASE_PATH))
        self._has_lease = renewal is not None
        if renewal is not None and self._last_renewal is not None and renewal != self._last_renewal:
            self._renewals += 1
        self._last_renewal = renewal

    def _has_held_long_enough(self, now: float) -> bool:
        """Return whether the goal has held for long enough that the operator could have started a rollout."""
        if self._holds_since is None:
            self._holds_since = (self._renewals, now)
        renewals_at_start, started_at = self._holds_since
        renewals = self._renewals - renewals_at_start
        seconds = now - started_at
        worked_meanwhile = renewals > 0 or not self._has_lease
        return renewals >= STEADY_RENEWALS or (worked_meanwhile and seconds >= STEADY_SECONDS)


def read_optional_object(api: KubernetesApi, path: str) -> Mapping[str, Any]:
    """Return an object, or an empty mapping if this release has none or this login may not read it."""
    try:
        return api.get(path)
    except Forbidden, NotFound:
        return {}


def _suggest_next_step(view: ClusterView) -> str:
    """Return advice if a member, a stuck installer or the quorum guard blocks the rollout, and "" otherwise.

    None of these clears by itself.
    """
    if node := find_member_blocking_joins(view):
        return f"The new member on {node.name} has no pod. {advise_returning_manifest(node)}."
    if stuck_target := describe_blocked_rollout(view):
        return Advice(f"For now {stuck_target.state}.", stuck_target.step.message)
    health, operator = assess_cluster(view).health, view.platform.seen_etcd_operator
    # The only member after a restore has to restart in any case.
    is_single = health.quorum.voters == 1 and health.expected_members and is_guard_blocking(operator, health)
    if is_single or find_blocked_node(view):
        return Advice(
            "The quorum guard is blocking the rollout. To turn the quorum guard off:",
            ShellCommand(GUARD_OFF_COMMAND),
        )
    return ""


def _join_messages(*messages: str) -> str:
    return Advice(*messages)
