"""Rules about the member that is to be removed: it must have failed, and no smaller repair may be enough."""

from collections.abc import Iterator, Sequence

from etcdtui.advice_text import Advice, punctuate
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.failure_evidence import (
    OPERATOR_LAG_REASON,
    FailureEvidence,
    collect_view_evidence,
    describe_evidence,
    find_foreign_hostname,
    is_only_lagging,
    is_own_host_responding,
)
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.cluster.member_state import MemberHealth, MemberState
from etcdtui.model.cluster.operators.operator_presence import (
    API_WAIT_ADVICE,
    advise_on_missing_api,
    shows_etcd_operator,
)
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import STOP_BEFORE_REPLACING_ADVICE, RecommendedAction, Trait, has_trait
from etcdtui.model.diagnosis.reversible_causes import IRREVERSIBLE_ACTIONS
from etcdtui.model.obstacles.obstacle import Obstacle, ObstacleKind, format_as_clause
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.obstacles.successor_rules import format_exchange_command
from etcdtui.model.sources.unknown import (
    PERMISSION_ADVICE,
    Unknown,
    UnknownReason,
    advise_on_rejected_login,
    describe_unknown,
    get_seen,
)
from etcdtui.text import sanitize


def require_failed_target(situation: Situation) -> Iterator[Obstacle]:
    view, row, name = situation.view, situation.target, situation.label
    if row is None:
        return
    if row.is_healthy:
        hint = Advice("To move it to a new host, use", format_exchange_command(view, name))
        yield Obstacle(Refusal.NOTHING_TO_DO, f"{name} is healthy", hint)
        return
    observations = collect_view_evidence(view, row.member)
    sign_of_life = next((item.description for item in observations if not item.is_down), "")
    if is_only_lagging(observations):
        hint = Advice(f"So far {sign_of_life}.", Refusal.OPERATOR_LAGGING.step)
        yield Obstacle(Refusal.OPERATOR_LAGGING, OPERATOR_LAG_REASON, hint)
    elif sign_of_life:
        yield Obstacle(Refusal.MEMBER_ALIVE, sign_of_life, _advise_on_live_member(view, row, observations))


def _advise_on_live_member(
    view: ClusterView, row: MemberHealth, observations: Sequence[FailureEvidence]
) -> str:
    """Return the next step for a member that may still be alive."""
    if row.state is MemberState.FOREIGN and row.problem is not None:
        return row.problem.hint
    has_corrupt_alarm = row.status is not None and row.is_current and "CORRUPT" in row.status.own_alarms
    if has_corrupt_alarm or row.state is MemberState.DIVERGED:
        hashes = view.hints.format_key(ReadKey.HASHES)
        return f"Check whether its data differs from the others ({hashes}). {STOP_BEFORE_REPLACING_ADVICE}"
    evidence = describe_evidence(observations)
    doubt = f"The sources disagree: {evidence}." if evidence else ""
    if evidence and (stale := assess_cluster_health(view).find_violation(Invariant.API_CURRENT)):
        return f"{doubt} {stale.summary}. Restart the API servers first, one at a time."
    return Advice(doubt, view.hints.advise_diagnosis(row.member.label))


def require_own_host_reachable_or_down(situation: Situation) -> Iterator[Obstacle]:
    """A host that now belongs to another member is left alone."""
    row = _find_node_member(situation)
    if row and situation.view.is_name_owner(row.member):
        yield from require_host_reachable_or_down(situation)


def require_host_reachable_or_down(situation: Situation) -> Iterator[Obstacle]:
    """etcd has to be stopped on a host that is running."""
    view, row, name = situation.view, situation.target, situation.label
    if row is None:
        return
    nodes, host, is_responding = view.platform.nodes, row.host, is_own_host_responding(view, row)
    if not view.api_configured and shows_etcd_operator(view):
        reason = "replacing it requires the API, because OpenShift's etcd operator adds the members"
        yield Obstacle(Refusal.NO_API, reason, advise_on_missing_api(view))
    if isinstance(nodes, Unknown) and view.api_configured and (nodes.is_late or not is_responding):
        reason = f"replacing it requires the API, which has not shown {describe_unknown([nodes])}"
        if advice := advise_on_rejected_login([nodes]):
            yield Obstacle(Refusal.NO_API, reason, advice)
        elif nodes.reason is UnknownReason.FORBIDDEN:
            yield Obstacle(Refusal.NO_ACCESS, reason, PERMISSION_ADVICE)
        else:
            yield Obstacle(Refusal.NO_API, reason, API_WAIT_ADVICE, kind=ObstacleKind.UNKNOWN)
    if is_responding:
        return
    node = next((node for node in get_seen(nodes, ()) if node.name == row.member.name), None)
    foreign_name = sanitize(find_foreign_hostname(view, row), 100)
    if node is None and host is not None and host.link.problem is None and not foreign_name:
        reason = "its host has neither answered nor failed, so it may be running"
        yield Obstacle.from_missing_data(reason, "Try again in a few seconds.")
    elif node is not None and node.ready:
        if foreign_name:
            fault = f"the host that answers SSH at its address calls itself {foreign_name}"
            fault += ", so it may be another machine"
            hint = f"Find out which of them is {name}, then start again."
        else:
            fault = "it cannot be reached by SSH"
            hint = f"Make {name} reachable by SSH, then start again."
            if host and host.link.problem:
                fault += f": {format_as_clause(host.link.problem.message)}"
        reason = f"its node is Ready, so its etcd must be stopped first, but {fault}"
        yield Obstacle(Refusal.NO_HOST, reason, hint)


def require_diagnosis(situation: Situation) -> Iterator[Obstacle]:
    """If its host now belongs to another member, the diagnosis must also show that it is left over."""
    view, row, diagnosis = situation.view, _find_node_member(situation), situation.removal.diagnosis
    if row is None:
        return
    hint = view.hints.advise_diagnosis(situation.label)
    if diagnosis is None:
        reason = "its fault has to be confirmed before it is replaced"
        yield Obstacle(
            Refusal.STALE_DATA, reason, hint, kind=ObstacleKind.UNKNOWN, unprobed_name=situation.label
        )
    elif not view.is_name_owner(row.member) and diagnosis.advice is not RecommendedAction.REMOVE:
        yield Obstacle(Refusal.MEMBER_ALIVE, diagnosis.summary, hint)


def warn_of_needed_unstarted_member(situation: Situation) -> Iterator[Obstacle]:
    row, diagnosis = situation.target, situation.removal.diagnosis
    if row is None or row.member.started or is_surplus_member(situation.view, row.member):
        return
    if diagnosis is None or diagnosis.advice is not RecommendedAction.REMOVE:
        hint = punctuate(diagnosis.step) if diagnosis else "Diagnose it first."
        yield Obstacle.from_warning(
            Refusal.MEMBER_ALIVE, f"a control plane node may need {situation.label}", hint
        )


def warn_of_smaller_repair(situation: Situation) -> Iterator[Obstacle]:
    """Also warn of a fault of the host that would break the new member too."""
    view, fault, first_fault = situation.view, situation.removal.diagnosis, situation.removal.first_fault
    if fault is None or _find_node_member(situation) is None:
        return
    if first_fault and has_trait(first_fault.cause, Trait.BREAKS_NEW_MEMBER):
        fault = first_fault
    elif fault.advice in IRREVERSIBLE_ACTIONS or fault.is_host_presumed_lost:
        return
    if fault.is_repairable:
        repair = fault.cause.info.repair
        hint = view.hints.advise_repair(repair.goal if repair else "repair it", view.read_only, fault.name)
    else:
        hint = Advice(*(punctuate(text) for text in (fault.step, fault.conditional_replacement) if text))
    yield Obstacle(Refusal.MEMBER_UNHEALTHY, fault.summary, hint, kind=ObstacleKind.WARNING, diagnosis=fault)


def _find_node_member(situation: Situation) -> MemberHealth | None:
    """Return the target, unless it never started or no node needs it, so that there is nothing to repair."""
    row = situation.target
    return row if row and row.member.started and not is_surplus_member(situation.view, row.member) else None
