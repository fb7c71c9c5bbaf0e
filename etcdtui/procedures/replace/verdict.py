"""Judges a member that is marked for removal. Both the mark and the plan use this judgement. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.member_removal import Removal, mark_verdict
from etcdtui.model.advice.next_step import STOP_FIRST, list_full
from etcdtui.model.cluster.health import MemberHealth, MemberState, judge
from etcdtui.model.cluster.probe import MachineSeen, Probe
from etcdtui.model.cluster.surplus_member import surplus
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Advice
from etcdtui.model.diagnosis.report import Examination, examine
from etcdtui.model.members import Member
from etcdtui.procedures.engine.procedure import ManualCommand
from etcdtui.procedures.replace.death_evidence import OPERATOR_LAGS, Sign, in_one, is_only_lagging, signs_of
from etcdtui.procedures.replace.decision import Case
from etcdtui.procedures.replace.judgement import Judgement, Standing
from etcdtui.procedures.replace.survey import bare_metal, case_of
from etcdtui.refusals import Refusal


def judge_removal(
    view: ClusterView,
    member_id: int,
    marked: Collection[int] = (),
    *,
    now: float | None = None,
    probe: Probe | None = None,
) -> Judgement:
    """Judge the removal of the member ``member_id`` among those ``marked``, in their order.

    ``probe`` is the member's last probe. Without one it is unknown whether a smaller repair is enough.
    """
    verdict = mark_verdict(view, member_id, marked, now=now)
    row = judge(view).member(member_id)
    if row is None:
        return Judgement(
            Standing.REFUSED, verdict.short, hint="Choose a member that is shown.", code=Refusal.BAD_REQUEST
        )
    other = keeper(view)
    if other is not None:
        why, hint = other.why, other.hint
        return Judgement(
            Standing.REFUSED,
            f"Cannot replace {row.member.label}: {why}.",
            hint=hint,
            code=Refusal.MANAGED_ELSEWHERE,
        )
    if not verdict.allowed:
        standing = Standing.WAITS if verdict.waits else Standing.REFUSED
        return Judgement(standing, verdict.short, verdict.sums, verdict.hint, code=verdict.code)
    if row.well:
        return Judgement(
            Standing.NEEDLESS,
            f"{row.member.label} is healthy: nothing to replace.",
            hint="For a new host, see “Replacing a healthy etcd member” in OpenShift's documentation.",
            code=Refusal.NOTHING_TO_DO,
        )
    signs = signs_of(view, row.member)
    alive = next((sign.sentence for sign in signs if not sign.dead), "")
    if is_only_lagging(signs):
        return Judgement(
            Standing.REFUSED,
            f"Cannot remove {row.member.label} yet: {OPERATOR_LAGS}",
            hint=f"So far {alive}.",
            code=Refusal.OPERATOR_LAGGING,
        )
    if alive:
        told = f"Cannot remove {row.member.label}: {alive}."
        return Judgement(Standing.REFUSED, told, hint=_first(row, signs), code=Refusal.MEMBER_ALIVE)
    if surplus(view, row.member):
        return _allow(view, verdict, only_removed=True)
    if not row.member.started:
        told = f"a control plane node may need {row.member.label}. Wait until it starts."
        return Judgement(Standing.DISCOURAGED, _against(told), verdict.sums, only_removed=True, warning=told)
    has_host = view.holds_name(row.member)  # otherwise its host now belongs to another member
    try:
        case = case_of(view, row.member) if has_host else Case.FORMER
        if probe is not None and probe.machine is not None and case is not Case.CRASHING:
            _refuse_bare_metal(row.member, probe.machine)
    except NotAllowed as refusal:
        return Judgement(Standing.REFUSED, refusal.message, verdict.sums, refusal.hint, code=refusal.code)
    if probe is None:
        told = f"Diagnosing {row.member.label}: a restart may be enough."
        return Judgement(Standing.EXAMINING, told, verdict.sums)
    seen = examine(view, member_id, probe)
    if not has_host and seen.advice is not Advice.REMOVE:
        told = f"Cannot remove {row.member.label}: {seen.what.removeprefix(f'{seen.name} ')}."
        hint = "Press Enter on its row to diagnose it."
        return Judgement(Standing.REFUSED, told, verdict.sums, hint, code=Refusal.MEMBER_ALIVE)
    if seen.advice in {Advice.REPLACE, Advice.REMOVE}:
        return _allow(view, verdict, only_removed=seen.advice is Advice.REMOVE)
    return _discouraged(seen, verdict.sums)


def _allow(view: ClusterView, verdict: Removal, *, only_removed: bool) -> Judgement:
    if not list_full(view, judge(view), by_operator=not only_removed):
        return Judgement(Standing.ALLOWED, verdict.short, verdict.sums, only_removed=only_removed)
    told = (
        "its steps write to the API, which fails during a NOSPACE alarm. Free space first: :help maintenance"
    )
    return Judgement(
        Standing.DISCOURAGED, _against(told), verdict.sums, only_removed=only_removed, warning=told
    )


def _first(row: MemberHealth, signs: Sequence[Sign]) -> str:
    """Return the next step for a member that may still be alive."""
    if row.state is MemberState.FOREIGN and row.problem is not None:
        return row.problem.hint
    if row.status is not None and row.current and "CORRUPT" in row.status.own_alarms:
        return f"Check whether its data differs from the others (:hashes). {STOP_FIRST}"
    down = in_one(signs)
    doubt = f"The sources disagree: {down}. " if down else ""
    return f"{doubt}Press Enter on its row to diagnose it."


def _discouraged(seen: Examination, sums: str) -> Judgement:
    """Advise against the removal because a smaller repair is enough. Name its key if etcdtui can run it."""
    command = ManualCommand(seen.command, seen.host) if seen.command else None
    if seen.repairable:
        key = f"F on {seen.name}"
        told = f"{seen.what}. {key}: {seen.step[:1].lower()}{seen.step[1:]}."
        warning = f"{seen.what}. {seen.step}: press Esc, then {key}."
    else:
        told = warning = f"{seen.what}. {seen.step}."
    return Judgement(Standing.DISCOURAGED, _against(told), sums, warning=warning, instead=command)


def _against(why: str) -> str:
    return f"Not recommended: {why}"


def _refuse_bare_metal(member: Member, machine: MachineSeen) -> None:
    if machine.name and machine.bare_metal:
        raise bare_metal(member, machine.name)
