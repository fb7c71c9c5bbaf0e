"""Wait for an operator. Every step that depends on one uses this module.

The etcd operator's status does not say when it was written. After a restore it is the status from the backup,
and after an API outage the operator does nothing for minutes. A status therefore counts only once the
operator has renewed its lease during the wait, which starts after the procedure's last change. No clocks are
compared.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from etcdtui.errors import EtcdTuiError, Forbidden, NotFound
from etcdtui.model.advice.unsettled import GUARD_OFF_COMMAND, describe_dead_target, is_guard_blocking
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.openshift.api_objects import ETCD, parse_conditions
from etcdtui.openshift.operator_activity import LEASE, LOG_COMMAND, parse_renewal
from etcdtui.procedures.engine.procedure import Check, Goal, KubernetesApi, StepContext
from etcdtui.text import age, clean

StatusGoal = Callable[[StepContext, Mapping[str, Any]], CheckResult]
"""Evaluates the operator's resource."""

ROLLOUT_TIMEOUT = 3600.0  # seconds; every member is restarted, often several times
USUAL_ROLLOUT_SECONDS = 900.0
# The operator renews its lease every 26 s, and its conditions were seen to lag by up to 100 s.
STEADY_RENEWALS = 5
# This long is enough instead if the lease is unreadable, or on a single node, where renewals are rare.
STEADY_SECONDS = 120.0
MAX_CONDITIONS_SHOWN = 2

SILENT = (
    "Waiting for the etcd operator to renew its lease, because its status may predate the last "
    "change. After an API outage, that takes about 3 minutes."
)
# These stop a rollout. All other conditions only describe members and nodes that it has not reached yet.
_BLOCKING = ("RevisionController", "NodeInstaller", "InstallerPod", "ClusterMember", "EtcdCertSigner")


class OperatorWait:
    """A check that keeps state between polls. Use one instance for each step.

    ``goal`` evaluates the operator's status. ``members`` is a check of etcd itself, which does not depend on
    the operator. With ``steady``, both must hold until the operator has had time to start another rollout.
    ``path`` may name another operator's resource; ``goal`` must then recognise a new status by its revision.
    """

    def __init__(
        self,
        goal: StatusGoal | None = None,
        *,
        members: Check | None = None,
        steady: bool = False,
        path: str = ETCD,
    ) -> None:
        self._goal, self._members, self._steady, self._path = goal, members, steady, path
        self._last_renewal: float | None = None
        self._has_lease = path == ETCD  # until the API says otherwise
        self._renewals = 0  # since the wait started or the API last failed
        self._holds_since: tuple[int, float] | None = None  # in renewals, and in epoch seconds

    @property
    def is_operator_working(self) -> bool:
        """Whether the operator has renewed its lease during this wait. True if there is no lease to read."""
        return self._renewals > 0 or not self._has_lease

    def as_goal(self, timeout: float = ROLLOUT_TIMEOUT) -> Goal:
        alternatives = (
            f"If there is no progress, read the operator's log: {LOG_COMMAND}" if self._path == ETCD else ""
        )
        return Goal(self, timeout, USUAL_ROLLOUT_SECONDS, alternatives)

    def __call__(self, context: StepContext) -> CheckResult:
        members = self._members(context) if self._members else CheckResult(True, "")
        if self._goal is None and members.allowed:
            return members
        try:
            return self._judge(context, members)
        except EtcdTuiError as error:
            self._last_renewal, self._renewals, self._holds_since = None, 0, None
            self._has_lease = self._path == ETCD
            return CheckResult(False, _join(members.reason, error.message))

    def _judge(self, context: StepContext, members: CheckResult) -> CheckResult:
        api = context.objects()
        if self._path == ETCD:
            self._count_renewal(api)  # first, so that the status is not older than the renewal
        resource = api.get(self._path)
        if not self.is_operator_working:
            return CheckResult(False, _join(members.reason, SILENT))
        status = self._goal(context, resource) if self._goal else CheckResult(True, "")
        message = _join(members.reason, status.reason)
        if not (members.allowed and status.allowed):
            self._holds_since = None
            advice = _advise(context.view()) if self._path == ETCD else ""
            return CheckResult(False, _join(message, _quote_conditions(resource), advice))
        if self._steady and not self._has_held(context.now()):
            hold = f"This must hold for about {age(STEADY_SECONDS)}, in case another rollout follows."
            return CheckResult(False, _join(message, hold))
        return CheckResult(True, message, members.facts)

    def _count_renewal(self, api: KubernetesApi) -> None:
        renewal = parse_renewal(read_optional(api, LEASE))
        self._has_lease = renewal is not None
        if renewal is not None and self._last_renewal is not None and renewal != self._last_renewal:
            self._renewals += 1
        self._last_renewal = renewal

    def _has_held(self, now: float) -> bool:
        if self._holds_since is None:
            self._holds_since = (self._renewals, now)
        renewals_at_start, started_at = self._holds_since
        renewals = self._renewals - renewals_at_start
        seconds = now - started_at
        worked_meanwhile = renewals > 0 or not self._has_lease
        return renewals >= STEADY_RENEWALS or (worked_meanwhile and seconds >= STEADY_SECONDS)


def read_optional(api: KubernetesApi, path: str) -> Mapping[str, Any]:
    """Return an object, or an empty mapping if this release has none or this login may not read it."""
    try:
        return api.get(path)
    except (Forbidden, NotFound):
        return {}


def _quote_conditions(resource: Mapping[str, Any]) -> str:
    degraded = [
        c for c in parse_conditions(dict(resource)) if c.type.endswith("Degraded") and c.status == "True"
    ]
    blocking = [condition for condition in degraded if condition.type.startswith(_BLOCKING)]
    shown = blocking[:MAX_CONDITIONS_SHOWN] or degraded[:1]
    return _join(
        *(f"The operator reports {clean(c.type, 60)}: {clean(c.message, 150).rstrip('.')}." for c in shown)
    )


def _advise(view: ClusterView) -> str:
    """Return the next step for the two obstacles that never clear by themselves, or ""."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return ""
    if dead_target := describe_dead_target(view, facts):
        return f"For now {dead_target.state}. {dead_target.step}"
    health = judge(view)
    if health.nodes and is_guard_blocking(facts, health):
        return f"The quorum guard is blocking it. To turn the quorum guard off: {GUARD_OFF_COMMAND}"
    return ""


def _join(*sentences: str) -> str:
    return " ".join(filter(None, sentences))
