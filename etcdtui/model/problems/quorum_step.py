"""Chooses the step towards a lost quorum. A restore loses writes, so it is the last resort."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from etcdtui.advice_text import Advice, lower_first, punctuate
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth, MemberState
from etcdtui.model.cluster.quorum import Quorum
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.unread_sources import (
    SourceKind,
    find_running_lock,
    list_unread_sources,
)
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.diagnosis.causes import FIND_OVERLOAD_STEP, Cause, Trait, has_trait
from etcdtui.model.diagnosis.member_rules import get_diagnosis
from etcdtui.model.problems.held_steps import make_live_check, make_procedure_wait, wait_for_late_facts
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.model.problems.quorum_outlook import Prospect, assess_quorum_outlook, format_choice_of_members
from etcdtui.model.problems.remedies import make_restore_step
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.pasted_output import PastedOutput
from etcdtui.text import join_with_and

_RUNNING = (Prospect.RESPONDING, Prospect.WAITING_FOR_PEERS)


def choose_quorum_step(view: ClusterView, health: ClusterHealth, problems: Sequence[NodeProblem]) -> NextStep:
    if view.pasted is not None:
        return _advise_on_pasted_output(view, health, view.pasted)
    step, untrusted = _choose_cure(view, health, problems), _list_untrusted_hosts(health)
    if step.node and step.kind is not NextStepKind.DIAGNOSE and _may_outlook_change(view, health):
        step = replace(step, message=Advice(step.message, "This advice is provisional."))
    if not untrusted or assess_quorum_outlook(view, health).prospect <= Prospect.STOPPED:
        return step  # the hosts that were read are enough for a quorum
    # If the user declines a key, its host counts as one that stays down.
    otherwise = step.fallback if step.problem == Cause.NODE_DOWN else step
    return replace(_advise_trusting_keys(view, untrusted), fallback=otherwise)


def _may_outlook_change(view: ClusterView, health: ClusterHealth) -> bool:
    """A member that is starting, or has no diagnosis yet, is counted on, but may turn out to be damaged."""
    outlook = assess_quorum_outlook(view, health)
    stopped = outlook.select_members(Prospect.STOPPED, Prospect.DATA_UNCERTAIN)
    diagnoses = (get_diagnosis(view, row.member.id) for row in stopped)
    is_unsettled = any(report is None or has_trait(report.cause, Trait.RESTARTING) for report in diagnoses)
    return is_unsettled and outlook.prospect is not Prospect.LOST


def _advise_on_pasted_output(view: ClusterView, health: ClusterHealth, pasted: PastedOutput) -> NextStep:
    """It does not show whether a member can return, so it never leads to a restore."""
    voters = [row for row in health.members if not row.member.learner]
    own_ids = {member.member_id for member in pasted.members if pasted.is_own_address(member)}
    states = (MemberState.DOWN, MemberState.UNRESPONSIVE)
    silent = [row for row in voters if row.state in states and row.member.id in own_ids]
    running_count = sum(row.is_running or row.state is MemberState.NO_LEADER for row in voters)
    missing_count = Quorum(len(voters), running_count).needed - running_count
    cure = ""
    if silent and running_count and missing_count > 0:
        cure = f"Bring back {format_choice_of_members(silent, missing_count)} (no data loss). "
    step = make_live_check(view, f"{cure}Do not restore yet. To find the cause, run")
    return replace(step, problem=Cause.NO_QUORUM)


def _choose_cure(view: ClusterView, health: ClusterHealth, problems: Sequence[NodeProblem]) -> NextStep:
    make_manual_step = partial(NextStep, NextStepKind.MANUAL, problem=Cause.NO_QUORUM)
    manager = find_external_manager(view)
    if manager is not None and manager.recovery_hint:
        return make_manual_step(manager.recovery_hint)
    outlook, restore = assess_quorum_outlook(view, health), _advise_restore(view)
    ready = [problem for problem in problems if not problem.must_wait]
    if outlook.prospect is Prospect.LOST:
        step = ready[0].step if ready else restore  # a restore needs disk space and a correct clock
        lead = "Too few members can come back" + (", so prepare for a restore" if ready else "")
        return replace(step, message=Advice(f"{lead}.", step.message))
    if not ready and health.is_stalled_with_leader:
        return make_manual_step(f"{FIND_OVERLOAD_STEP}.")
    if not ready and not _are_roles_known(view):
        names = join_with_and([row.member.label for row in outlook.select_members(*_RUNNING)])
        check = view.hints.format_instruction(
            WriteKey.RESTORE, "check whether a restore is needed", view.read_only
        )
        doubt = Advice(
            f"etcd is running on {names}, but it is unknown which members vote.",
            "Check port 2380 between them, both ways. If it is open,",
            lower_first(check),
        )
        return make_manual_step(doubt, fallback=restore)
    if not ready:
        return make_manual_step("Enough members are running. Check port 2380 between them, both ways.")
    if outlook.prospect is Prospect.HOST_DOWN:  # waiting for another member cannot bring quorum back
        ready.sort(key=lambda problem: problem.step.kind is NextStepKind.WAIT)
    step = ready[0].step
    fallback = _choose_cure(view, health, ready[1:]) if ready[1:] else restore
    rows = [row for prospect, row in outlook.voters if Prospect.STOPPED <= prospect <= outlook.prospect]
    names = format_choice_of_members(rows, outlook.count_missing_votes(Prospect.STOPPED))
    row = ready[0].node.row
    # A host that refuses the connection is running, even if it cannot be inspected.
    is_host_up = row is not None and row.state is MemberState.DOWN and step.problem == Cause.UNKNOWN
    if row in outlook.select_members(Prospect.HOST_DOWN) and not is_host_up:
        otherwise = Advice("Otherwise,", lower_first(restore.message))
        step = make_manual_step("", step.member_id, step.node, problem=Cause.NODE_DOWN)
        return replace(
            step, message=Advice(f"Bring back {names} (no data loss).", otherwise), fallback=fallback
        )
    names_node = step.kind in (NextStepKind.REPAIR, NextStepKind.DIAGNOSE) or has_trait(
        step.problem, Trait.CERTIFICATE
    )
    instruction = step.message if names_node else Advice(f"{step.node}:", step.message)
    if step.kind is NextStepKind.WAIT:  # there is nothing to repair, and no reason to think of a restore
        return replace(step, message=instruction, fallback=None)
    key = view.hints.format_write_key(WriteKey.RESTORE, view.read_only)
    message = view.hints.choose_wording(
        Advice(punctuate(instruction), cite_hint("Restoring", key, " comes last.")),
        Advice(f"Repair {names or step.node} before you consider a restore.", instruction),
    )
    return replace(step, message=message, fallback=fallback if step.kind is NextStepKind.MANUAL else None)


def _are_roles_known(view: ClusterView) -> bool:
    """Everybody votes in a provisional list, and a saved one may be of other members."""
    member_list = view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS)
    return member_list is not None and not member_list.is_provisional


def _list_untrusted_hosts(health: ClusterHealth) -> list[str]:
    """Such a host is up, and nothing is known about its data."""
    hosts = filter(None, (row.host for row in health.members))
    return [host.name for host in hosts if host.link.problem and host.link.problem.fault is Fault.HOST_KEY]


def _advise_trusting_keys(view: ClusterView, hosts: Sequence[str]) -> NextStep:
    keys = f"the SSH host {'keys' if hosts[1:] else 'key'} of {join_with_and(hosts)}"
    message = view.hints.choose_wording(
        f"Use :trust to check {keys}. The next step depends on the data there.",
        f"Check and trust {keys}, with ssh or in the dashboard. The next step depends on the data there.",
    )
    return NextStep(NextStepKind.MANUAL, message, problem=Cause.NOT_READ)


def _advise_restore(view: ClusterView) -> NextStep:
    """A host or a member that has yet to answer may bring the quorum back, or show a running restore."""
    if find_running_lock(view):
        return make_procedure_wait(make_restore_step(view))
    kinds = (SourceKind.HOST, SourceKind.MEMBER)
    unknowns = [source.unknown for source in list_unread_sources(view) if source.kind in kinds]
    return wait_for_late_facts(view, make_restore_step(view), unknowns)
