"""Plans a replacement: one member after another, without ever putting quorum at risk.

The steps depend on the case (machine gone, node not ready, etcd keeps crashing) and on what the platform does
by itself (operator, Machine API, machine set).
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.etcd.commands import ClientAccess, member_add, member_remove
from etcdtui.model.advice.member_removal import refuses_additions
from etcdtui.model.cluster.etcd_versions import parse
from etcdtui.model.cluster.health import MemberHealth, judge
from etcdtui.model.cluster.surplus_member import surplus
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.members import Member
from etcdtui.procedures.backup import plan as backup
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.debug_pods import opening, reached
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Gate,
    Goal,
    HostCommand,
    KubernetesApi,
    Procedure,
    Step,
)
from etcdtui.procedures.move_aside import data_leaves
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.replace import (
    backup_steps,
    checks,
    machine_steps,
    node_steps,
    operator_steps,
    rejoin_steps,
)
from etcdtui.procedures.replace.decision import (
    Case,
    Command,
    MachineReplacement,
    Platform,
    ReplaceDecision,
    Replacement,
)
from etcdtui.procedures.replace.judgement import Judgement, Standing
from etcdtui.procedures.replace.reasons import summary, why, why_together
from etcdtui.procedures.replace.report import report_step
from etcdtui.procedures.replace.stop_etcd import find_alias, stop_steps
from etcdtui.procedures.replace.survey import case_of, look
from etcdtui.procedures.replace.verdict import judge_removal
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean, listed

KIND = "replace"
LEARNERS = (3, 4, 0)  # the first etcd version with learners


@dataclass(frozen=True, slots=True)
class ReplaceRequest:
    """Replace a failed member; ``marked`` are all members to be replaced, in order."""

    member_id: int
    marked: Sequence[int] = ()
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        for run in context.runs():
            if run.kind == KIND and (run.alive or run.resumable or run.retriable):
                how = "is still running" if run.alive else "was started but not finished"
                raise NotAllowed(
                    f"“{clean(run.title)}” {how}. Two replacements at once can break quorum.",
                    "Use :resume to continue that run, or to abandon it with a reason.",
                    code=Refusal.BUSY,
                )
        view, now, name = context.view, context.now, context.new_id(KIND)
        made = plan(view, self.member_id, context.cluster, procedure_id=name, now=now, marked=self.marked)
        return opening(made, view, reached(view))


def plan(
    view: ClusterView,
    member_id: int,
    world: ClusterAccess,
    *,
    procedure_id: str,
    now: float,
    marked: Collection[int] = (),
) -> Procedure:
    """Plan the replacement of one member, together with the other ``marked`` ones in order.

    Queries the API, which may take a few seconds. Raises NotAllowed if the member may not be removed, or is
    alive.
    """
    row, judged = _chosen(view, member_id, marked, world, now)
    first = _decide(view, row, judged, (), world, now)
    all_of_them, others = _together(view, first, marked, world, now)
    offered, unoffered = _backup(view, world, procedure_id, now)
    reasons = (
        *(sentence for decided in all_of_them for sentence in why(view, decided, now)),
        *why_together(all_of_them),
        *unoffered,
    )
    made = build(procedure_id, view.name, Replacement(all_of_them, offered), reasons)
    warnings = (
        _warning([d.name for d in all_of_them], [judged, *others]),
        _describe_other_dead_nodes(view, all_of_them),
    )
    return replace(
        made,
        warning=" ".join(filter(None, warnings)),
        instead=judged.instead,
        summary=summary(view, all_of_them, bool(offered)),
    )


def _warning(names: Sequence[str], judgements: Sequence[Judgement]) -> str:
    """Return the first member's warning in full, and only the names of further members that have one."""
    against = [(name, one.warning) for name, one in zip(names, judgements, strict=True) if one.warning]
    if not against:
        return ""
    (_, first), *rest = against
    also = f" Also diagnose {listed([name for name, _ in rest])} first (Enter on its row)." if rest else ""
    return f"{first}{also}"


def _describe_other_dead_nodes(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> str:
    """Describe the NotReady nodes that this plan leaves in place and the operator would wait for."""
    facts, first = view.api.current(view.now, FRESH_API), decisions[0]
    if facts is None or first.only_removed or not first.platform.operator:
        return ""
    return node_steps.describe_dead_nodes(view, [decision.target.name for decision in decisions])


def _chosen(
    view: ClusterView, member_id: int, marked: Collection[int], world: ClusterAccess, now: float
) -> tuple[MemberHealth, Judgement]:
    """Return the health and the judgement of a member that is down and may be removed. Raises NotAllowed."""
    row = judge(view).member(member_id)
    if row is None:
        raise NotAllowed(
            f"{view.name} has no known member {member_id:x}.",
            "Wait until its members are shown, then choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    judged = judge_removal(view, member_id, marked, now=now)
    if judged.standing is Standing.EXAMINING:
        probe = world.examine(member_id, lambda seen: None)
        judged = judge_removal(view, member_id, marked, now=now, probe=probe)
    if not judged.allowed:
        raise NotAllowed(judged.sentence, judged.hint or judged.arithmetic, code=judged.code)
    return row, judged


def _together(
    view: ClusterView, first: ReplaceDecision, marked: Collection[int], world: ClusterAccess, now: float
) -> tuple[tuple[ReplaceDecision, ...], list[Judgement]]:
    """Return the decisions for all members that must be replaced together, and the judgements of the others.

    If no member can be added while another failed one is in the list, that one is also removed before the
    first returns. It must be marked for that. Raises NotAllowed.
    """
    if not first.ailing or first.only_removed:
        return (first,), []
    who = refuses_additions(view, operator=first.platform.operator)
    if not who:
        return (first,), []
    rows = {one: judge(view).member(one) for one in first.ailing}
    names = listed([row.member.label for row in rows.values() if row])
    if not set(first.ailing) <= set(marked):
        raise NotAllowed(
            f"{names} is unhealthy too, and {who} adds no member while another is unhealthy. "
            f"{first.name} would be removed but could not be replaced.",
            f"Bring {names} back first, or mark it as well (press x on its row).",
            code=Refusal.QUORUM_AT_RISK,
        )
    order = [one for one in marked if one in rows]
    ids = (first.target.id, *order)
    members = {m.id: m for m in first.members}
    together = tuple(members[one] for one in ids)
    made, judgements = [replace(first, together=together, ailing=())], []
    for number, one in enumerate(order, 1):
        gone = ids[:number]
        row, judged = _chosen(view, one, (one,), world, now)
        judgements.append(judged)
        taken = [str(d.platform.successor["metadata"]["name"]) for d in made if d.platform.successor]
        decided = _decide(view, row, judged, taken, world, now)
        made.append(
            replace(
                decided,
                members=tuple(m for m in decided.members if m.id not in gone),
                stamp=f"{decided.stamp}-{number + 1}",
                ailing=(),
                together=together,
            )
        )
    # The other failed members are not expected to answer until the last of them is removed.
    return tuple(replace(d, ailing=ids[number + 1 :]) for number, d in enumerate(made)), judgements


def _decide(
    view: ClusterView,
    row: MemberHealth,
    judged: Judgement,
    taken: Sequence[str],
    world: ClusterAccess,
    now: float,
) -> ReplaceDecision:
    target, member_list = row.member, view.members.value
    assert member_list is not None
    others = [r for r in judge(view).members if r.member.id != target.id]
    urls = [r.member.client_urls[0] for r in others if r.votes and r.member.client_urls]
    host, access = _etcdctl(view, world, target)
    if judged.only_removed:
        if surplus(view, target):
            case = Case.SURPLUS
        elif target.started:
            case = Case.FORMER
        else:
            case = Case.UNSTARTED
        facts = view.api.value
        platform = Platform(operator=facts is not None and facts.etcd_operator)
    else:
        case = case_of(view, target)
        platform = look(_objects(world), view, target, case, taken)
    if row.host:
        own = row.host.name
    elif judged.only_removed:
        own = ""
    else:
        own = target.name
    add = Command("", ())
    learner = all((parse(r.status.version) or LEARNERS) >= LEARNERS for r in others if r.status)
    if not platform.operator and not judged.only_removed:
        argv = member_add(access, target.name, target.peer_urls, learner=learner, endpoints=urls)
        add = Command(host, argv)
    return ReplaceDecision(
        cluster_id=member_list.cluster_id,
        target=target,
        members=member_list.members,
        case=case,
        stamp=time.strftime("%Y-%m-%d_%H%M%S", time.localtime(now)),
        host=own,
        layout=world.layout_of(own),
        remove=Command(host, member_remove(access, target.id, urls)),
        platform=platform,
        add=add,
        learner=learner,
        ailing=tuple(r.member.id for r in others if not r.votes and not r.member.learner),
        beside=data_leaves(view, own),
        hostname=find_alias(view, own, row.member.name),
    )


def _etcdctl(view: ClusterView, world: ClusterAccess, target: Member) -> tuple[str, ClientAccess]:
    """Choose a host for etcdctl other than the member's own. Raises NotAllowed."""
    own = view.host_of(target)
    try:
        return world.etcdctl(own.name if own else "")
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"No host can run the removal of {target.label}: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc


def _objects(world: ClusterAccess) -> KubernetesApi | None:
    """Return the Kubernetes API, or None if none is configured. Raises NotAllowed if it cannot be reached."""
    try:
        return world.objects()
    except ConfigError:
        return None
    except EtcdTuiError as exc:
        raise NotAllowed(f"Planning requires the API: {exc.message}", exc.hint, code=Refusal.NO_API) from exc


def _backup(
    view: ClusterView, world: ClusterAccess, procedure_id: str, now: float
) -> tuple[BackupDecision | None, tuple[str, ...]]:
    """Return the decision for a backup within this procedure, or None and the reason why none is possible."""
    try:
        made = backup.plan(view, world.layout_of, world.backup_locations, procedure_id=procedure_id, now=now)
    except NotAllowed as exc:
        return None, (f"No backup can be taken now: {exc.message}",)
    return made.decided, ()


def build(procedure_id: str, cluster: str, decided: Replacement, reasons: tuple[str, ...] = ()) -> Procedure:
    all_of_them = decided.members
    first, last = all_of_them[0], all_of_them[-1]
    guard = first.platform.operator and first.platform.guard
    steps = [_state(first), *backup_steps.steps(procedure_id, cluster, decided.backup)]
    guard_steps = (operator_steps.guard_off(checks.others_well(first)),) if guard else ()
    steps += _named(0, first, _out(first, guard_steps), OUT)
    for index, d in enumerate(all_of_them[1:], 1):
        steps += _named(index, d, _out(d), OUT)
    # Delete all old nodes before adding any member, whose rollout would otherwise wait for the next old node.
    for index, d in enumerate(all_of_them):
        steps += _named(index, d, node_steps.build_early_deletion(d), NODES_OUT)
    for index, d in enumerate(all_of_them):
        steps += _named(index, d, _in(d), IN)
    if guard:
        steps.append(operator_steps.guard_on(first.platform.overrides))
    deleted_secrets = {name for d in all_of_them for name in d.platform.secrets}
    steps += rejoin_steps.health_steps(last, deleted_secrets)
    steps += node_steps.build_static_pods_check(all_of_them)
    steps.append(report_step(all_of_them))
    verb = "Remove" if first.only_removed else "Replace"
    title = f"{verb} {listed([d.name for d in all_of_them])} in {cluster}"
    return Procedure(
        *(KIND, procedure_id, cluster, title, decided, tuple(steps), reasons),
        action=verb,
        noun="removal" if first.only_removed else "replacement",
    )


def _numbered(key: str, number: int) -> str:
    return f"{key} {number + 1}" if number else key


OUT, IN = "Remove {}", "Add a new member for {}"  # phases when several members are replaced
NODES_OUT = "Delete the old nodes"


def _named(number: int, decided: ReplaceDecision, steps: Iterable[Step], phase: str) -> tuple[Step, ...]:
    """Give the steps of each member unique keys, and titles with its name. ``phase`` is one of the above."""

    def title(step: Step) -> str:
        unambiguous = (
            not decided.together or decided.name in step.title or step.key == operator_steps.GUARD_OFF
        )
        return step.title if unambiguous else f"{step.title} ({decided.name})"

    def phase_of(step: Step) -> str:
        return phase.format(decided.name) if decided.together else step.phase

    return tuple(
        replace(step, key=_numbered(step.key, number), title=title(step), phase=phase_of(step))
        for step in steps
    )


def _out(decided: ReplaceDecision, guard: tuple[Step, ...] = ()) -> tuple[Step, ...]:
    """Build the steps that remove the member."""
    if decided.only_removed:
        return _right_one(decided), _remove(decided)
    return (
        _right_one(decided),
        *(stop_steps(decided) if decided.case is Case.CRASHING else ()),
        *guard,
        _remove(decided),
    )


def _in(decided: ReplaceDecision) -> tuple[Step, ...]:
    """Build the steps that add a new member in its place and wait until it votes."""
    if decided.only_removed:
        return ()
    platform = decided.platform
    steps: list[Step] = []
    if platform.secrets:
        steps.append(operator_steps.secrets(decided))
    steps += machine_steps.steps(decided)
    if _redeploys(platform):
        steps.append(operator_steps.redeploy(decided))
    if platform.operator:
        steps.append(rejoin_steps.scale_up(decided))
    else:
        steps += rejoin_steps.by_hand(decided)
    steps += machine_steps.late_requests(decided)
    return tuple(steps)


def _redeploys(platform: Platform) -> bool:
    return platform.operator and platform.rebuild is MachineReplacement.STAYS


def _state(decided: ReplaceDecision) -> Step:
    return Step(
        key="state",
        title="Verify that quorum is kept",
        why="Members, quorum and alarms are read again.",
        prechecks=(checks.may_go(decided),),
        already_done=checks.removed(decided),
        skippable=False,
    )


def _right_one(decided: ReplaceDecision) -> Step:
    target = decided.target
    needless = (checks.still_unneeded(decided),) if decided.case is Case.SURPLUS else ()
    return Step(
        key="right one",
        title=f"Verify that {decided.name} is down",
        why=f"{decided.name}, ID {target.hex_id}: two independent sources must say that it is down.",
        prechecks=(checks.same_member(decided), checks.dead(decided), checks.may_go(decided), *needless),
        already_done=checks.removed(decided),
        skippable=False,
    )


def _remove(decided: ReplaceDecision) -> Step:
    needless = (checks.still_unneeded(decided),) if decided.case is Case.SURPLUS else ()
    return Step(
        key="remove",
        title=f"Remove {decided.name} from the member list",
        why="While it is listed, it counts toward quorum, and no member can be added safely.",
        action=HostCommand(decided.remove.argv, explain=checks.explain_removal(decided)),
        host=decided.remove.host,
        gate=Gate(GateKind.PHRASE, decided.phrase, f"Remove {decided.name} from the cluster?"),
        ask=checks.ask_name(decided),
        prechecks=(
            checks.reachable(decided.remove.host),
            checks.same_member(decided),
            checks.dead(decided),
            checks.may_go(decided),  # after the probe, which takes long enough for another member to fail
            *needless,
        ),
        already_done=checks.removed(decided),
        verify=Goal(checks.removed_everywhere(decided), 30.0),
        cancel="Once removed, it can only return as a new member.",
        changes=(Change(f"{decided.name} is removed from the member list", "cannot be undone"),),
        skippable=False,
    )
