"""Reminds the user that the quorum guard is still off, based on the journal or else on the API.

The journal records that the guard will be turned off before that happens, so neither an abort nor kill -9 can
hide it. Only the API shows a guard that somebody else turned off.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.procedures.engine.debug_pods import opening
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import Entry, RunRecord
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.replace.operator_steps import GUARD_OFF, GUARD_ON, guard_on
from etcdtui.procedures.states import StepState
from etcdtui.text import age, clean

KIND = "debt"


@dataclass(frozen=True, slots=True)
class GuardReminder:
    """The guard is off, or may be. ``since`` is epoch seconds, ``overrides`` the previous value.

    ``run`` is empty if no run of this machine turned it off.
    """

    run: str
    cluster: str
    title: str
    who: str
    since: float
    overrides: Any = None

    def sentence(self, now: float) -> str:
        if not self.run:
            return (
                f"The quorum guard of {clean(self.cluster)} is off, but no run on this machine turned it "
                "off. First find out whether somebody is replacing a member."
            )
        return (
            f"The quorum guard of {clean(self.cluster)} has been off for {age(now - self.since)}: "
            f"“{clean(self.title)}” by {clean(self.who)} ended before turning it on again."
        )


@dataclass(frozen=True, slots=True)
class GuardDecision:
    overrides: Any


@dataclass(frozen=True, slots=True)
class GuardRequest:
    """Turn the quorum guard on again."""

    debt: GuardReminder
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        made = plan(self.debt, procedure_id=context.new_id(KIND))
        return opening(replace(made, warning=_warn_of_missing_members(context.view)), context.view)


def _warn_of_missing_members(view: ClusterView) -> str:
    health = judge(view)
    if not health.nodes:
        return ""
    return (
        f"Only {health.quorum.voters} of {health.nodes} members are voting. With the quorum guard on, the "
        "etcd operator might not add the others. Turn it on after they have joined."
    )


def owed(runs: Iterable[RunRecord]) -> tuple[GuardReminder, ...]:
    """Return a reminder for each inactive run of a cluster that left the quorum guard off, newest first.

    No reminder is needed if the run itself or any later one turned the guard on.
    """
    ordered = sorted(runs, key=lambda run: run.began, reverse=True)
    reminders = []
    for run in ordered:
        since = _open(run)
        if since is None or run.alive or any(_paid(other, since) for other in ordered if other is not run):
            continue
        overrides = getattr(read_decision(run), "overrides", None)
        reminders.append(GuardReminder(run.id, run.cluster, run.title, str(run.who), since, overrides))
    return tuple(reminders)


def back_on(debt: GuardReminder, view: ClusterView) -> bool:
    """Return whether the API has since shown the quorum guard on, because somebody turned it on by hand."""
    facts, read = view.api.current(view.now, FRESH_API), view.api.at or 0.0
    # If there are no conditions, the operator's resource could not be read.
    return bool(facts and facts.conditions and not facts.guard_off) and read > debt.since + FRESH_API


def by_others(view: ClusterView) -> tuple[GuardReminder, ...]:
    """Return a reminder that belongs to no run if the API says that the quorum guard is off."""
    facts = view.api.current(view.now, FRESH_API)
    return (GuardReminder("", view.name, "", "", view.now),) if facts is not None and facts.guard_off else ()


def _open(run: RunRecord) -> float | None:
    """Return when the run turned the quorum guard off (epoch seconds), or None unless it left it off."""
    since = None
    for entry in run.entries:
        if entry.kind == "work" and entry.step == GUARD_OFF:
            since = entry.at
        elif _put_on(entry):
            since = None
    return since


def _paid(run: RunRecord, since: float) -> bool:
    return any(_put_on(entry) and entry.at >= since for entry in run.entries)


def _put_on(entry: Entry) -> bool:
    done = entry.text("state") == StepState.DONE.value
    return entry.kind == "state" and entry.step == GUARD_ON and done


def plan(debt: GuardReminder, *, procedure_id: str) -> Procedure:
    """Plan turning the quorum guard on again."""
    return build(procedure_id, debt.cluster, GuardDecision(debt.overrides))


def build(procedure_id: str, cluster: str, decided: GuardDecision) -> Procedure:
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Turn on the quorum guard of {cluster}",
        decided,
        (guard_on(decided.overrides),),
        summary=(("Why", "without it, a rollout can break quorum"),),
        action="Turn on",
    )
