"""Reminds the user that the quorum guard is still off, based on the journal or else on the API.

The journal records that the guard will be turned off before that happens, so neither an abort nor kill -9 can
hide it. Only the API shows a guard that somebody else turned off.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.quorum_guard import (
    is_guard_needed_now,
)
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.unread_sources import list_known_locks
from etcdtui.model.cluster.view import API_MAX_AGE_SECONDS, ClusterView
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.kinds import KINDS
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.replace.decision import Replacement
from etcdtui.procedures.replace.steps.operator_steps import (
    GUARD_OFF_KEY,
    GUARD_ON_FIRST_KEY,
    GUARD_ON_KEY,
    make_enable_guard_step,
)
from etcdtui.procedures.states import Ending, StepState
from etcdtui.text import format_duration, sanitize

KIND = "debt"
RECENT_RUN_SECONDS = 24 * 3600.0


@dataclass(frozen=True, slots=True)
class GuardReminder:
    """The guard is off, or may be. ``since`` is epoch seconds, ``overrides`` the previous value.

    ``run`` is empty if no run of this machine left it off. ``awaited_voters`` is the cluster's full size if
    the guard stays off on purpose because members are missing, and otherwise 0.
    """

    run: str
    cluster: str
    title: str
    who: str
    since: float
    overrides: Any = None
    awaited_voters: int = 0

    def describe(self, now: float) -> str:
        if not self.run:
            return (
                f"The quorum guard of {sanitize(self.cluster)} is off, but no run on this machine has left "
                f"it "
                "off. First find out whether somebody is replacing a member."
            )
        cause = "ended before turning it on again"
        if self.awaited_voters:
            cause = "left it off so that the missing members could join"
        return (
            f"The quorum guard of {sanitize(self.cluster)} has been off for "
            f"{format_duration(now - self.since)}: "
            f"“{sanitize(self.title)}” by {sanitize(self.who)} {cause}."
        )


@dataclass(frozen=True, slots=True)
class GuardDecision:
    overrides: Any


@dataclass(frozen=True, slots=True)
class GuardRequest:
    """Turn the quorum guard on again."""

    reminder: GuardReminder
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        procedure = plan_enable_guard(self.reminder, procedure_id=context.make_run_id(KIND))
        return add_debug_pod_steps(
            replace(procedure, warning=describe_missing_members(self.reminder, context.view)), context.view
        )


def describe_missing_members(reminder: GuardReminder, view: ClusterView) -> str:
    """Return a warning if the cluster still lacks members, which the quorum guard could keep from joining."""
    health = assess_cluster(view).health
    # The number of nodes is not enough, because the user deletes those that are off before rebuilding them.
    expected_voters = max(health.expected_members, reminder.awaited_voters)
    if not 0 < health.quorum.voters < expected_voters or is_guard_needed_now(view):
        return ""
    return (
        f"Only {health.quorum.voters} of {expected_voters} members are voting. "
        "With the quorum guard on, the etcd operator might not add the others. "
        "Turn it on after they have joined."
    )


def is_reminder_due(reminder: GuardReminder, view: ClusterView) -> bool:
    """Return whether to prompt unasked. A guard that is off on purpose stays off while that helps."""
    if reminder.run and not reminder.awaited_voters:
        return True
    if not reminder.run and list_known_locks(view):  # that run may still need it off
        return False
    if is_guard_needed_now(view):
        return True
    health = assess_cluster(view).health
    expected_voters = max(health.expected_members, reminder.awaited_voters)
    return health.all_voters_healthy and health.quorum.voters >= expected_voters


def find_guard_reminders(runs: Iterable[RunRecord]) -> tuple[GuardReminder, ...]:
    """Return a reminder for each inactive run of a cluster that left the quorum guard off, newest first.

    No reminder is needed if the run itself or any later one turned the guard on.
    """
    ordered = sorted(runs, key=lambda run: run.started_at, reverse=True)
    reminders = []
    for run in ordered:
        since = _find_guard_off_time(run)
        if (
            since is None
            or run.is_alive
            or any(_has_enabled_guard_since(other, since) for other in ordered if other is not run)
        ):
            continue
        decision = read_decision(run, object)
        decision = getattr(decision, "second_restore", None) or decision  # of an undo
        overrides = getattr(decision, "overrides", None)
        awaited_voters = _count_awaited_voters(decision) if run.ending is Ending.DONE else 0
        reminders.append(
            GuardReminder(
                run.id, run.cluster_label, run.title, str(run.who), since, overrides, awaited_voters
            )
        )
    return tuple(reminders) or _find_inherited_reminder(ordered)


def _find_inherited_reminder(runs: Sequence[RunRecord]) -> tuple[GuardReminder, ...]:
    """Cover a replacement that found the guard off, as after a colleague's restore, and left it so."""
    for run in runs:
        if run.is_alive or not any(step.key == GUARD_ON_KEY for step in run.steps):
            continue
        if any(_has_enabled_guard_since(other, run.started_at) for other in runs):
            break
        decision = read_decision(run, Replacement)
        if decision and (platform := decision.members[0].platform).enables_guard:
            details = (run.title, str(run.who), run.started_at, platform.overrides, platform.lasting_size)
            return (GuardReminder(run.id, run.cluster_label, *details),)
    return ()


def _count_awaited_voters(decision: object) -> int:
    """Return the cluster's full size if this is the decision of a restore with hosts off, or else 0."""
    if not getattr(decision, "powered_off_others", ()):
        return 0
    return 1 + len(getattr(decision, "others", ()))


def is_guard_back_on(reminder: GuardReminder, view: ClusterView) -> bool:
    """Return whether the API has since shown the quorum guard on, because somebody turned it on by hand."""
    operator = view.platform.seen_etcd_operator
    # The reminder stays unless the resource was read, and the operator has reported in it.
    if not operator.conditions or operator.quorum_guard_off:
        return False
    # A reading from around the time when the guard was turned off may still show the old state.
    read_time = view.platform.readings.get(ApiPart.ETCD_OPERATOR, view.api).read_at or 0.0
    return read_time > reminder.since + API_MAX_AGE_SECONDS


def find_external_reminders(view: ClusterView) -> tuple[GuardReminder, ...]:
    """Return a reminder that belongs to no run if the API says that the quorum guard is off."""
    if not view.platform.seen_etcd_operator.quorum_guard_off:
        return ()
    return (GuardReminder(run="", cluster=view.name, title="", who="", since=view.now),)


def find_reminders_after_runs(runs: Iterable[RunRecord], view: ClusterView) -> tuple[GuardReminder, ...]:
    """Remind whoever has just changed the cluster of a guard that somebody else left off.

    The owner of a run whose lock was broken or borrowed may never return. Those who only watch get a finding.
    """
    recent = [run for run in runs if view.now - run.updated_at < RECENT_RUN_SECONDS]
    kinds = [KINDS[run.kind] for run in recent if run.kind in KINDS]
    has_changed_cluster = any(kind.needs_locks or kind.uses_api for kind in kinds)
    is_view_outdated = any(_has_enabled_guard_since(run, view.now - API_MAX_AGE_SECONDS) for run in recent)
    return find_external_reminders(view) if has_changed_cluster and not is_view_outdated else ()


def _find_guard_off_time(run: RunRecord) -> float | None:
    """Return when the run turned the quorum guard off (epoch seconds), or None unless it left it off."""
    since = None
    for entry in run.entries:
        if entry.kind == "work" and entry.step == GUARD_OFF_KEY:
            since = entry.at
        elif _is_guard_enabled_entry(entry):
            since = None
    return since


def _has_enabled_guard_since(run: RunRecord, since: float) -> bool:
    return any(_is_guard_enabled_entry(entry) and entry.at >= since for entry in run.entries)


def _is_guard_enabled_entry(entry: JournalEntry) -> bool:
    done = entry.get_text("state") == StepState.DONE.value
    return entry.kind == "state" and entry.step in (GUARD_ON_KEY, GUARD_ON_FIRST_KEY) and done


def plan_enable_guard(reminder: GuardReminder, *, procedure_id: str) -> Procedure:
    """Plan turning the quorum guard on again."""
    return build(procedure_id, reminder.cluster, GuardDecision(reminder.overrides))


def build(procedure_id: str, cluster: str, decision: GuardDecision) -> Procedure:
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Turn on the quorum guard of {cluster}",
        decision,
        (make_enable_guard_step(decision.overrides),),
        summary=(("Why", "without it, a rollout can break quorum"),),
        action="Turn on",
    )
