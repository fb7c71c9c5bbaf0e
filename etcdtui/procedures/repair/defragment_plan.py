"""Plans a defragmentation, which returns the free pages in the members' databases to the file system."""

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
    """A request to defragment the members that would free enough space, one at a time."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        made = plan(context.view, context.cluster, procedure_id=context.new_id(KIND))
        return opening(made, context.view)


def plan(view: ClusterView, world: ClusterAccess, *, procedure_id: str) -> Procedure:
    """Plan to defragment every member that would free enough space, the leader last.

    Queries the API, which may take a few seconds. Raises NotAllowed if no member would benefit, or if
    defragmenting could lose data or quorum.
    """
    refuse_everywhere(view, "defragmenting is not allowed")
    health = judge(view)
    databases = {row: database for row in in_turn(health) if (database := database_of(row)) is not None}
    if not databases:
        for problem in (host.link.problem for host in view.hosts):
            if problem is not None and problem.fault in ACCESS:
                raise NotAllowed(
                    f"No member can be defragmented: {problem.message}", problem.hint, code=Refusal.NO_HOST
                )
        raise NotAllowed(
            "No member is reporting its database size.",
            advise_access(view) or "See its findings.",
            code=Refusal.STALE_DATA,
        )
    if full := next(filter(is_only_full, databases), None):
        raise NotAllowed(
            f"Defragmenting alone does not clear the {NOSPACE} alarm.",
            advise_repair("clear the alarm", False, full.member.label),
            code=Refusal.ALARM,
        )
    sizes = ", ".join(f"{row.member.label} {database.sentence}" for row, database in databases.items())
    worth = [row for row, database in databases.items() if database.worthwhile]
    if not worth:
        raise NothingToDo(
            f"No member would free enough space: {sizes}.",
            f"At least {size(LEAST_GAIN)} must be reclaimable.",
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
    alone: tuple[str, ...] = ()
    if len(databases) == 1:
        alone = ("There is only one member, so the API will not respond until it is done.",)
    reasons = (f"Databases: {sizes}.", *alone, *_by_itself(view, world))
    return build(procedure_id, view.name, DefragmentDecision(turns, accept), reasons)


def _by_itself(view: ClusterView, world: ClusterAccess) -> tuple[str, ...]:
    """Return a note on the etcd operator's automatic defragmentation, if the operator has that feature."""
    facts = view.api.value
    if facts is None or not facts.defragments:
        return ()
    try:
        world.objects().get(NO_DEFRAGMENTATION)
    except NotFound:
        return (
            "The etcd operator defragments automatically once about half of a database is free. Waiting "
            "costs only disk space.",
        )
    except EtcdTuiError:
        return ()
    return ("The ConfigMap etcd-disable-defrag turns off the etcd operator's automatic defragmentation.",)


def gains(turns: tuple[Turn, ...]) -> Labelled:
    """Return a row for each member, with the space that it is expected to free."""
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
        title="Check that members can be defragmented",
        why="Each member in turn stops responding for a moment, so all others must be healthy.",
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
