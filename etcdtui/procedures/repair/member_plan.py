"""Plans a member's repair: probes the member from every host, then chooses the repair for the cause."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed, NothingToDo
from etcdtui.model.advice.next_step import advise_member
from etcdtui.model.advice.risks import list_disturbances
from etcdtui.model.cluster.health import Level, in_words, judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.diagnosis.causes import Advice, Cause
from etcdtui.model.diagnosis.report import Examination, examine
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.accept_steps import ask_to_accept, summarise
from etcdtui.procedures.engine.debug_pods import opening
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.node_csrs.plan import CsrRequest
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.repair import member_checks as checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.repair.member_steps import REPAIRS, repair_steps
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.repair.refusals import refuse_everywhere
from etcdtui.procedures.replace.operator_steps import GUARD_OFF
from etcdtui.refusals import Refusal
from etcdtui.text import listed
from etcdtui.way_on import WayKind, WayOn

KIND = "repair"


@dataclass(frozen=True, slots=True)
class RepairRequest:
    """A request to repair whatever makes this member unhealthy."""

    member_id: int
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Diagnose the member and plan its repair.

        Queries every host, which may take a few seconds. Raises NotAllowed, with an alternative, if there is
        no suitable repair.
        """
        view, world, member_id = context.view, context.cluster, self.member_id
        refuse_everywhere(view, "repairs are not allowed")
        if judge(view).member(member_id) is None:
            raise NotAllowed(
                f"{view.name} has no known member {member_id:x}.",
                "Wait until its members are shown, then choose one of them.",
                code=Refusal.BAD_REQUEST,
            )
        probe = world.examine(member_id, lambda seen: None)
        view = world.view()
        view = replace(view, probes={**view.probes, member_id: probe})
        # Until the members responded, this member may only have been inferred from a host's files.
        row = judge(view).member(member_id)
        if row is None:
            raise NotAllowed(
                f"The member list of {view.name} has changed in the meantime.",
                "Choose the member again.",
                code=Refusal.STATE_CHANGED,
            )
        context = replace(context, view=view)
        found = examine(view, member_id, probe)
        # To the API, a kubelet that waits for its certificate looks like a stopped one.
        unseen = found.cause is Cause.KUBELET_STOPPED and found.needs_ssh
        if (found.cause is Cause.NOTHING or unseen) and (made := _requests(context, row.member.name)):
            return made
        way = advise_member(view, judge(view), row)
        alone = way.member_id == member_id and judge(view).level is not Level.NO_QUORUM
        # The next step depends on the state of the other members.
        if not (alone or _is_repair(way, member_id)):
            view = replace(view, probes={**diagnose_members(world).probes, member_id: probe})
            way = advise_member(view, judge(view), row)
        if found.cause is Cause.QUOTA and _is_repair(way, member_id):
            return NospaceRequest().plan(context)
        if found.heir_id is not None and _is_repair(way, member_id):
            made = LeadershipRequest(found.heir_id).plan(context)
            return replace(made, summary=(("Cause", found.trouble), *made.summary))
        if not _is_repair(way, member_id) or row.host is None:
            raise _refuse(view, found, way)
        repair = REPAIRS[found.cause]
        host = row.host.name
        decided = RepairDecision(
            member_id, row.member.name, host, found.cause, found.trouble, world.layout_of(host)
        )
        if repair.guarded:
            decided = replace(decided, accept=list_disturbances(view, decided.name))
        try:
            decided = repair.decide(world, probe, decided)
        except EtcdTuiError as exc:
            if isinstance(exc, NotAllowed):
                raise
            raise NotAllowed(
                f"{found.name} cannot be repaired now: {exc.message}", exc.hint, code=Refusal.NO_REPAIR
            ) from exc
        made = build(context.new_id(KIND), view.name, decided, found.because)
        quorum = checks.spared(view, member_id, found.cause)
        return opening(replace(made, summary=(*made.summary, ("Quorum", _clause(quorum)))), view)


def build(
    procedure_id: str, cluster: str, decided: RepairDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    steps: tuple[Step, ...] = repair_steps(decided)
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Repair {decided.name} in {cluster}",
        decided,
        (*map(ask_to_accept, decided.accept), *steps),
        reasons,
        summary=(("Cause", decided.what), ("Repair", _repair(steps)), *summarise(decided.accept)),
        noun="repair",
    )


def _repair(steps: tuple[Step, ...]) -> str:
    """Return the title of the step that performs the repair."""
    return next(step.title for step in steps if step.key != GUARD_OFF)


def _clause(verdict: CheckResult) -> str:
    return verdict.reason.rstrip(".")


def _requests(context: PlanContext, node: str) -> Procedure | None:
    """Plan the approval of certificate requests, if the member is healthy but its node is not Ready."""
    facts = context.view.api.current(context.view.now, FRESH_API)
    known = facts.node(node) if facts else None
    if known is None or known.ready:
        return None
    try:
        return CsrRequest(known.name).plan(context)
    except NotAllowed:
        return None


def _is_repair(way: WayOn, member_id: int) -> bool:
    return (way.kind, way.member_id) == (WayKind.REPAIR, member_id)


def _refuse(view: ClusterView, found: Examination, way: WayOn) -> NotAllowed:
    """Return the error that explains why there is no repair, and what to do instead."""
    if not found.ails:
        return NothingToDo(f"{found.trouble}: no repair is needed.")
    evidence = f" Evidence: {found.because[0].rstrip('.')}." if found.because else ""
    if found.needs_ssh:
        return NotAllowed(
            f"{found.trouble}. Repairing it needs SSH.{evidence}", code=Refusal.NEEDS_SSH, way=way
        )
    if found.repairable:
        rows = [row for row in judge(view).members if not row.well and row.member.label != found.name]
        others = listed([f"{row.member.label} {in_words(row.state)}" for row in rows])
        why = f"It cannot be repaired while {others}" if others else "Its host is unknown"
        return NotAllowed(f"{found.trouble}. {why}.", code=Refusal.MEMBER_UNHEALTHY, way=way)
    if found.cause in (Cause.UNKNOWN, Cause.UNASKED) and evidence:
        why = evidence
    elif found.advice is Advice.REPLACE:
        why = " It cannot be repaired in place."
    elif way.kind is WayKind.WAIT:
        why = " A repair would only interfere."
    else:
        why = " etcdtui has no repair for that."
    return NotAllowed(f"{found.trouble}.{why}", code=Refusal.NO_REPAIR, way=way)
