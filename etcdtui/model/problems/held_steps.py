"""Holds back a step while an answer that could change it is still on its way, or a procedure is running.

A source that has failed holds nothing back, because the step may be what brings it back.
"""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.lock import LOCK_OVERDUE_SECONDS
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.unread_sources import (
    SourceKind,
    find_running_lock,
    list_late_locks,
    list_unread_sources,
    select_late,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.diagnosis.routine_rules import list_unread_routine_facts
from etcdtui.model.diagnosis.unread_rules import advise_waiting_for_answer, describe_missing_evidence

LOCK_HELD_PROBLEM = "lock-held"  # the code of the finding about that procedure
_MEMBERSHIP_KINDS = (NextStepKind.REPLACE, NextStepKind.EXCHANGE)
_SELF_CHECKING_KINDS = (NextStepKind.REPAIR, NextStepKind.APPROVE)  # They examine the live cluster first.


def hold_back_step(view: ClusterView, health: ClusterHealth, node: ClusterNode, step: NextStep) -> NextStep:
    """Return the step, or the wait that takes its place."""
    if _rests_on_tables(view, node) and step.kind not in _SELF_CHECKING_KINDS:
        message = "To find the cause, add its log, or run"
        return replace(make_live_check(view, message), member_id=step.member_id, node=step.node)
    if _changes_members(step) and find_running_lock(view):
        return make_procedure_wait(step)
    if step.kind in (NextStepKind.WAIT, NextStepKind.DIAGNOSE) or step.problem == Cause.NOT_READ:
        return step
    return wait_for_late_facts(view, step, _list_needed_facts(view, health, node, step))


def make_live_check(view: ClusterView, message: str) -> NextStep:
    """Return the step that stands in for a change, for which a table is never enough."""
    command = view.hints.format_cli_command("diagnose", "--ssh", "core@NODE")
    return make_manual_step(message, command, changes_nothing=True)


def _rests_on_tables(view: ClusterView, node: ClusterNode) -> bool:
    """A table has no times and no logs, so it shows neither a cause nor whether a wait is overdue."""
    probe = view.probes.get(node.row.member.id) if node.row else None
    return view.pasted is not None and bool(view.pasted.members) and not (probe and probe.own_host)


def wait_for_late_facts(view: ClusterView, step: NextStep, facts: Sequence[object]) -> NextStep:
    """Return the step, or a wait if any of these facts is late."""
    late = select_late(facts)
    if not late:
        return step
    missing = describe_missing_evidence(view, late)
    return make_answer_wait(view, step, f"The next step depends on {missing}. ")


def make_procedure_wait(step: NextStep) -> NextStep:
    message = "Wait for the running procedure, which may be dealing with this."
    return _make_wait(step, message, LOCK_HELD_PROBLEM, LOCK_OVERDUE_SECONDS)


def make_answer_wait(view: ClusterView, step: NextStep, lead_in: str = "") -> NextStep:
    message = Advice(lead_in.rstrip(), advise_waiting_for_answer(view))
    return _make_wait(step, message, Cause.NOT_READ, Cause.NOT_READ.info.wait_seconds)


def _make_wait(step: NextStep, message: str, problem: str, seconds: float) -> NextStep:
    return NextStep(
        NextStepKind.WAIT, message, step.member_id, step.node, problem=problem, wait_seconds=seconds
    )


def _changes_members(step: NextStep) -> bool:
    kinds = (step.kind, step.fallback.kind if step.fallback else None)
    return any(kind in _MEMBERSHIP_KINDS for kind in kinds) or has_trait(step.problem, Trait.CHANGES_MEMBERS)


def _list_needed_facts(
    view: ClusterView, health: ClusterHealth, node: ClusterNode, step: NextStep
) -> list[object]:
    facts: list[object] = []
    if step.kind is not NextStepKind.REPAIR:  # a repair takes the lock, so it finds another one by itself
        facts += list_late_locks(view)
    label = node.row.member.label if node.row else ""
    facts += (s.unknown for s in list_unread_sources(view) if s.kind is SourceKind.MEMBER and s.name == label)
    if health.level is HealthLevel.NO_QUORUM:
        return facts  # the API cannot answer
    if node.row is not None:
        facts += list_unread_routine_facts(view, health, node.row, step.problem)
    if _changes_members(step):
        platform = view.platform
        facts += (platform.nodes, platform.etcd_operator, platform.machines, platform.csr_nodes)
    return facts
