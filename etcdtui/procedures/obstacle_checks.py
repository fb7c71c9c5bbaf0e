"""Asks for the obstacles of an action for a planner or a condition, with the probes that they need."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import ClusterNode, find_member_node
from etcdtui.model.cluster.unread_sources import SourceKind, UnreadSource
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Action, Obstacle, ObstacleKind
from etcdtui.model.obstacles.table import list_obstacles, needs_probes
from etcdtui.model.planning.risks import AcceptableRisk, list_risks
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.diagnoses import PROBE_WAIT_TIMEOUT
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import ClusterAccess, Condition, Gate, Procedure, StepContext
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind

_ACCEPTED_RISKS = "risks"  # what the user accepted during the run, in addition to those of the plan


@dataclass(frozen=True, slots=True)
class Intent:
    """An action on a member, which may have left the member list by now, or else on the whole cluster."""

    action: Action
    member_id: int | None = None
    name: str = ""
    excused: Collection[int] = ()

    def list_obstacles(self, view: ClusterView) -> list[Obstacle]:
        node = find_member_node(view, self.member_id) if self.member_id is not None else None
        return list_obstacles(view, self.action, node or ClusterNode(self.name), excused=self.excused)


def probe_voters(cluster: ClusterAccess, view: ClusterView | None = None) -> ClusterView:
    """Return ``view``, or else the newest one, with a probe of each voting member. Takes a few seconds.

    Only a probe shows a member that is between two crashes.
    """
    rows = assess_cluster(view or cluster.view()).health.members
    return probe_members(cluster, [row.member.id for row in rows if row.is_voting], view)


def probe_members(
    cluster: ClusterAccess, member_ids: Collection[int], view: ClusterView | None = None
) -> ClusterView:
    outcomes = call_for_each(
        "probing a member",
        lambda member_id: cluster.probe_member(member_id, lambda progress: None),
        member_ids,
        PROBE_WAIT_TIMEOUT,
        cluster.runtime,
    )
    probes = {id_: outcome.value for id_, outcome in outcomes.items() if isinstance(outcome, Value)}
    view = view or cluster.view()
    return replace(view, probes={**view.probes, **probes})


def add_probes(context: PlanContext) -> PlanContext:
    return replace(context, view=probe_voters(context.cluster, context.view))


def name_missing_probes(procedure: Procedure, obstacles: Iterable[Obstacle]) -> Procedure:
    """Add the members whose probe would have mattered to what the plan names as not read."""
    unread = (
        UnreadSource(SourceKind.CONTAINERS, obstacle.unprobed_name, obstacle.source)
        for obstacle in obstacles
        if obstacle.unprobed_name and obstacle.source is not None
    )
    return replace(procedure, unread=(*procedure.unread, *unread))


def observe_for(cluster: ClusterAccess, action: Action, kind: ObstacleKind) -> ClusterView:
    """Return a view with the evidence for the action's obstacles of this kind."""
    return probe_voters(cluster) if needs_probes(action, kind) else cluster.view()


def refuse_for(obstacle: Obstacle, message: str = "", code: Refusal | None = None) -> CheckResult:
    """Return a refusal that the engine repeats for a while if it rests on missing data.

    ``code`` replaces that of an obstacle which does not.
    """
    if obstacle.kind in (ObstacleKind.UNKNOWN, ObstacleKind.UNCHECKED):
        return refuse_as_unknown(message or obstacle.message, obstacle.code)
    return CheckResult(False, message or obstacle.message, code=code or obstacle.code)


def find_awaited_source(obstacles: Iterable[Obstacle], *, expects_api: bool = False) -> Obstacle | None:
    """Return a source that is late. With ``expects_api``, the API is also waited for if it has failed."""
    for obstacle in obstacles:
        if obstacle.source is None:
            continue
        problem = obstacle.source.problem
        lacks_permission = problem is not None and problem.fault is Fault.PERMISSION
        if obstacle.is_late or (expects_api and obstacle.code is Refusal.NO_API and not lacks_permission):
            return obstacle
    return None


@deferred
def check_no_new_risk(
    context: StepContext, intent: Intent, accepted: Sequence[AcceptableRisk], *, expects_api: bool = False
) -> CheckResult:
    """Check that the user has accepted every risk of the action."""
    obstacles = intent.list_obstacles(observe_for(context, intent.action, ObstacleKind.RISK))
    if risk := _find_new_risk(obstacles, accepted):
        advice = "Try again when that has ended. If it lasts, end this run and accept it in a new plan."
        return CheckResult(False, Advice(risk.sentence, advice), code=Refusal(risk.key))
    return _check_sources(obstacles, expects_api)


def make_renewable_risk_condition(
    intent: Intent, accepted: Sequence[AcceptableRisk], keys: frozenset[str]
) -> Condition:
    """Return a condition that asks about a new risk, for a run that must not be left half done.

    It does not wait for the API. Where that matters, ``check_api_read`` follows the more telling conditions.
    """

    def observe(context: StepContext) -> tuple[list[Obstacle], AcceptableRisk | None]:
        obstacles = intent.list_obstacles(observe_for(context, intent.action, ObstacleKind.RISK))
        return obstacles, _find_new_risk(obstacles, accepted, context.get_accepted(_ACCEPTED_RISKS) or ())

    def check(context: StepContext) -> CheckResult:
        obstacles, risk = observe(context)
        if risk is None:
            return _check_sources((o for o in obstacles if o.code is not Refusal.NO_API), expects_api=False)
        return CheckResult(False, risk.sentence, code=Refusal(risk.key))

    def make_gate(context: StepContext) -> Gate:
        _, risk = observe(context)
        if risk is None:
            return Gate(GateKind.CONFIRM, prompt="The risk has passed. Continue?")
        return Gate(
            GateKind.PHRASE,
            risk.phrase,
            f"{risk.sentence} Stop here and resume when that has ended, or accept the risk.",
            action="Accept",
            accepts={_ACCEPTED_RISKS: [*(context.get_accepted(_ACCEPTED_RISKS) or ()), _identify(risk)]},
        )

    return Condition("no new risk", check, keys, reconfirm=make_gate)


@deferred
def check_api_read(context: StepContext, intent: Intent) -> CheckResult:
    """Check that the API shows the action's risks, as far as the login permits."""
    obstacles = intent.list_obstacles(context.view())
    return _check_sources((o for o in obstacles if o.code is Refusal.NO_API), expects_api=True)


def _identify(risk: AcceptableRisk) -> str:
    return f"{risk.key} {risk.phrase}"


def _find_new_risk(
    obstacles: Iterable[Obstacle], planned: Sequence[AcceptableRisk], accepted_later: Collection[str] = ()
) -> AcceptableRisk | None:
    accepted = {*map(_identify, planned), *accepted_later}
    return next((risk for risk in list_risks(obstacles) if _identify(risk) not in accepted), None)


def _check_sources(obstacles: Iterable[Obstacle], expects_api: bool) -> CheckResult:
    if awaited := find_awaited_source(obstacles, expects_api=expects_api):
        return refuse_for(awaited)
    return CheckResult(True, "No other risk is known.")
