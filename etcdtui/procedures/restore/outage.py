"""How long a restore takes the API down: the plan's estimate, and what the run has measured."""

import math
from collections.abc import Callable, Sequence, Set
from typing import Final

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Trait, has_trait
from etcdtui.model.planning.outage import Outage
from etcdtui.procedures.engine.conditions import select_steps
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import ALREADY_DONE_FACT, Step
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.source import RestoreSource
from etcdtui.procedures.restore.transfers import describe_unmeasured_transfer
from etcdtui.text import format_duration

API_SEEN_AT_FACT: Final = "seen_at"  # epoch seconds
CAUSE_FACT: Final = "cause"  # of the first step: what was wrong with the cluster, for people


def describe_cause(view: ClusterView) -> str:
    """Describe the faults that a restore meets, or return "" if it meets none."""
    assessment = assess_cluster(view)
    diagnoses = filter(None, (assessment.get_diagnosis(row.member.id) for row in assessment.health.members))
    faults = [diagnosis.summary for diagnosis in diagnoses if not has_trait(diagnosis.cause, Trait.DEPENDENT)]
    if assessment.health.level is HealthLevel.NO_QUORUM:
        faults.insert(0, "quorum was lost")
    return "; ".join(faults)


def estimate_outage(
    decision: RestoreTargets, steps: Sequence[Step], settled_keys: Set[str] = frozenset()
) -> Outage:
    keys = select_steps(steps, first=_get_first_outage_key(decision), last=step_keys.API_STARTED)
    seconds = max(60.0, sum(step.duration for step in steps if step.key in keys - settled_keys))
    unmeasured = ""
    if isinstance(decision, RestoreDecision) and step_keys.DELIVER in keys - settled_keys:
        unmeasured = describe_unmeasured_transfer(decision)
    if keys & settled_keys:
        return Outage(seconds, f"more{unmeasured}")
    when = f"{describe_outage_start(decision)}{unmeasured}"
    if decision.source is RestoreSource.MEMBER_IN_PLACE:
        when += ", in two outages"  # etcd restarts once
    return Outage(seconds, when)


def describe_outage_start(decision: RestoreTargets) -> str:
    return "from now" if decision.was_down else "after you confirm"


def describe_measured_outage(decision: RestoreTargets, get_history: Callable[[str], StepHistory]) -> str:
    """Return a sentence, or "" if the run has not watched it all. The API may have returned a bit earlier."""
    first_step = get_history(_get_first_outage_key(decision))
    started_at, ended_at = (
        first_step.reached_at,
        get_history(step_keys.API_STARTED).facts.get(API_SEEN_AT_FACT),
    )
    was_stopped = all(
        get_history(step_keys.name_pod_stop(n.host)).facts.get(ALREADY_DONE_FACT)
        for n in decision.stopped_nodes
    )
    if (
        was_stopped
        or not started_at
        or not ended_at
        or ended_at < started_at
        or 0 < first_step.resumed_at <= ended_at
    ):
        return ""
    seconds = math.ceil(ended_at - started_at)
    limit = seconds if seconds < 60 else 60 * math.ceil(seconds / 60)
    start = "the start of this run" if decision.was_down else "the first stop"
    return f"The API was back within {format_duration(limit)} of {start}."


def _get_first_outage_key(decision: RestoreTargets) -> str:
    """If the cluster is already down, the preparation prolongs the outage."""
    if decision.was_down:
        return step_keys.CHECK_HOSTS
    return step_keys.name_pod_stop(decision.stopped_nodes[0].host)
