"""How long a restore takes the API down: the plan's estimate, and what the run has measured."""

from __future__ import annotations

import math
from collections.abc import Sequence, Set
from typing import Final

from etcdtui.procedures.engine.conditions import select_steps
from etcdtui.procedures.engine.procedure import ALREADY_DONE_FACT, Step, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.source import RestoreSource
from etcdtui.procedures.restore.transfers import describe_unmeasured_transfer
from etcdtui.text import format_duration

API_SEEN_AT_FACT: Final = "seen_at"  # epoch seconds


def describe_expected_outage(
    decision: RestoreTargets, steps: Sequence[Step], settled_keys: Set[str] = frozenset()
) -> str:
    keys = select_steps(steps, first=_get_first_outage_key(decision), last=step_keys.API_STARTED)
    minutes = round(sum(step.duration for step in steps if step.key in keys - settled_keys) / 60)
    unmeasured = ""
    if isinstance(decision, RestoreDecision) and step_keys.DELIVER in keys - settled_keys:
        unmeasured = describe_unmeasured_transfer(decision)
    if keys & settled_keys:
        return f"etcd and the API, for about {max(minutes, 1)} min more{unmeasured}"
    text = f"etcd and the API, for about {minutes} min{unmeasured}"
    return (
        f"{text} in two outages: etcd restarts once"
        if decision.source is RestoreSource.MEMBER_IN_PLACE
        else text
    )


def describe_measured_outage(decision: RestoreTargets, context: StepContext) -> str:
    """Return a sentence, or "" if the run has not watched it all. The API may have returned a bit earlier."""
    first_step = context.get_step_history(_get_first_outage_key(decision))
    started_at, ended_at = first_step.reached_at, context.get_fact(step_keys.API_STARTED, API_SEEN_AT_FACT)
    was_stopped = all(
        context.get_fact(step_keys.name_pod_stop(n.host), ALREADY_DONE_FACT) for n in decision.stopped_nodes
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
