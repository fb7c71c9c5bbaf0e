"""Plan of a defragmentation, which returns free pages of the members' databases to their disks."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed, NotFound, NothingToDo
from etcdtui.model.advice.defragmentation import (
    LEAST_GAIN,
    NOSPACE,
    database_of,
    defects,
    in_turn,
    is_only_full,
    may_defragment,
)
from etcdtui.model.advice.risks import Acceptance, describe_defect, list_disturbances
from etcdtui.model.cluster.health import advise_access, judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.problems import ACCESS
from etcdtui.model.write_keys import advise_repair
from etcdtui.openshift.operators import NO_DEFRAGMENTATION
from etcdtui.procedures.accept_steps import ask_to_accept, summarise, undisturbed
from etcdtui.procedures.engine.debug_pods import opening
from etcdtui.procedures.engine.procedure import ClusterAccess, Gate, Labelled, Procedure, Step
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.repair import defragment_steps as defragment
from etcdtui.procedures.repair.defragment_steps import Turn
from etcdtui.procedures.repair.refusals import refuse_everywhere
from etcdtui.procedures.replace.checks import fresh_backup
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import counted, listed, size

KIND = "defragment"


@dataclass(frozen=True, slots=True)
class DefragmentDecision:
    turns: tuple[Turn, ...]
    accept: tuple[Acceptance, ...] = ()


@dataclass(frozen=True, slots=True)
class DefragmentRequest:
    """Defragment the members that would gain enough, one after another."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        made = plan(context.view, context.cluster, procedure_id=context.new_id(KIND))
        return opening(made, context.view)


def plan(view: ClusterView, world: ClusterAccess, *, procedure_id: str) -> Procedure:
    """Defragment every member that would gain enough, the leader last. Queries
    the API, which may take some seconds.

    Raises NotAllowed if none would, or if it could cost data or the quorum.
    """
    refuse_everywhere(view, "nothing is defragmented")
    health = judge(view)
    databases = {row: database for row in in_turn(health) if (database := database_of(row)) is not None}
    if not databases:
        for problem in (host.link.problem for host in view.hosts):
            if problem is not None and problem.fault in ACCESS:
                raise NotAllowed(
                    f"No member can be defragmented: {problem.message}", problem.hint, code=Refusal.NO_HOST
                )
        raise NotAllowed(
            "No member tells the size of its database now.",
            advise_access(view) or "See its findings.",
            code=Refusal.STALE_DATA,
        )
    if full := next(filter(is_only_full, databases), None):
        raise NotAllowed(
            f"A defragmentation alone does not end the alarm {NOSPACE}.",
            advise_repair("end the alarm", False, full.member.label),
            code=Refusal.ALARM,
        )
    sizes = ", ".join(f"{row.member.label} {database.sentence}" for row, database in databases.items())
    worth = [row for row, database in databases.items() if database.worthwhile]
    if not worth:
        raise NothingToDo(
            f"No member would gain enough by it: {sizes}.", f"At least {size(LEAST_GAIN)} must be free."
        )
    verdict = may_defragment(view, worth[0].member.id, leads=True)
    if not verdict.allowed:
        raise NotAllowed(verdict.reason, code=verdict.code)
    accept = list_disturbances(view)
    if defect := " ".join(defects(health)):
        backup = fresh_backup(world)
        if not backup.allowed:
            raise NotAllowed(defect, backup.reason, code=backup.code)
        accept += (describe_defect(view.name, defect),)
    try:
        turns = defragment.turns_of(view, world, [row.member.id for row in worth])
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"No member can be defragmented: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc
    alone = (
        ("There is one member alone: the API does not answer until it is done.",)
        if len(databases) == 1
        else ()
    )
    reasons = (f"Databases: {sizes}.", *alone, *_by_itself(view, world))
    return build(procedure_id, view.name, DefragmentDecision(turns, accept), reasons)


def _by_itself(view: ClusterView, world: ClusterAccess) -> tuple[str, ...]:
    """A note on the automatic defragmentation by the etcd operator, if it does that."""
    facts = view.api.value
    if facts is None or not facts.defragments:
        return ()
    try:
        world.objects().get(NO_DEFRAGMENTATION)
    except NotFound:
        return (
            "The etcd operator defragments by itself once about half of a database is free. Waiting costs "
            "nothing but disk space.",
        )
    except EtcdTuiError:
        return ()
    return ("The ConfigMap etcd-disable-defrag keeps the etcd operator from defragmenting by itself.",)


def gains(turns: tuple[Turn, ...]) -> Labelled:
    """Each member with its expected gain."""
    return tuple((turn.name, f"{size(turn.database.gain)} of {size(turn.file)}") for turn in turns)


def _ask_to_accept(risk: Acceptance) -> Step:
    step = ask_to_accept(risk)
    return replace(step, prechecks=(fresh_backup,)) if risk.key == Refusal.VERSION_DEFECT else step


def build(
    procedure_id: str, cluster: str, decided: DefragmentDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    turns = decided.turns
    names = [turn.name for turn in turns]
    quiet = undisturbed(decided.accept)
    first = Step(
        key="check",
        title="Check that members may be defragmented",
        why="One member at a time does not respond for a moment: all others must be healthy.",
        prechecks=(
            defragment.may_begin([turn.member for turn in turns], out_of_space=False, leads=True),
            quiet,
        ),
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Defragment {counted(len(turns), 'member')}, one after another?",
            facts=(*gains(turns), ("Order", listed(names))),
            action="Defragment",
        ),
        skippable=False,
    )
    steps = (
        *map(_ask_to_accept, decided.accept),
        first,
        *defragment.steps(turns, quiet),
        defragment.summary_step(turns),
    )
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Defragment {listed(names)} in {cluster}",
        decided,
        steps,
        reasons,
        summary=(*gains(turns), *summarise(decided.accept)),
        changed=lambda _, history: defragment.tell_progress(turns, history),
        noun="defragmentation",
    )
