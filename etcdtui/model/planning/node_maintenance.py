"""Words the table's answer to whether a member can be taken down now. Pure.

Tell the user that a node may go down only with a view from ``procedures.take_down.observe_for_take_down``.
Any other view lacks the probes, so use it only to find reasons against that.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth, MemberState, describe_member_state
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.operators.open_items import is_rollout_due
from etcdtui.model.cluster.quorum import Quorum
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.api_server_rules import is_api_server_ready
from etcdtui.model.obstacles.backup_rules import describe_newest_backup
from etcdtui.model.obstacles.obstacle import (
    Action,
    Obstacle,
    ObstacleKind,
    format_as_clause,
    format_as_sentence,
)
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.obstacles.votes import compute_dependable_quorum
from etcdtui.model.planning.member_return import describe_failure_tolerance
from etcdtui.model.sources.unknown import list_unknown
from etcdtui.text import format_count, join_with_and


@dataclass(frozen=True, slots=True)
class MaintenanceVerdict:
    """Whether a member can be taken down. ``message`` says so in one line."""

    allowed: bool
    message: str
    obstacles: tuple[Obstacle, ...] = ()
    headline: str = ""  # the message without its reasons, if it can do without them
    passed_checks: tuple[str, ...] = ()
    main_checks: tuple[str, ...] = ()  # those of them that say what remains if something goes wrong
    remaining_quorum: Quorum | None = None  # while the member is down
    label: str = ""  # of the member, if the question was about one
    member_verdicts: tuple[MaintenanceVerdict, ...] = ()  # if the question was about any member

    @property
    def blockers(self) -> tuple[Obstacle, ...]:
        return tuple(obstacle for obstacle in self.obstacles if obstacle.is_blocking)

    @property
    def warnings(self) -> tuple[Obstacle, ...]:
        """The obstacles that do not refuse. What was merely not checked comes last."""
        warnings = (obstacle for obstacle in self.obstacles if not obstacle.is_blocking)
        return tuple(sorted(warnings, key=lambda obstacle: obstacle.kind is ObstacleKind.UNCHECKED))

    @property
    def is_unknown(self) -> bool:
        """Whether it is refused only because data is missing."""
        return {blocker.kind for blocker in self.blockers} == {ObstacleKind.UNKNOWN}


class TakeDownRefused(NotAllowed):
    """The node check refuses to let the node go down."""

    def __init__(self, verdict: MaintenanceVerdict) -> None:
        super().__init__(verdict.message, code=verdict.blockers[0].code)
        self.hint, self.obstacles = "", verdict.obstacles  # the message ends with the step


def check_take_down(
    view: ClusterView,
    member_id: int,
    *,
    leadership_moves: bool = False,
    excused: Collection[Refusal] = (),
    action: Action = Action.TAKE_DOWN,
) -> MaintenanceVerdict:
    """Check whether this member can be down for a while now, for example for a reboot or a repair.

    ``leadership_moves`` means that leadership is moved to another member first. The reasons that are
    ``excused`` are dealt with before it goes down.
    """
    node = find_member_node(view, member_id)
    if node is None or node.row is None:
        kind = ObstacleKind.FAULT if assess_cluster(view).health.members else ObstacleKind.UNKNOWN
        unlisted = Obstacle(Refusal.BAD_REQUEST, "it is not in the member list", kind=kind)
        return _make_verdict(f"{member_id:x}", [unlisted])
    name = node.row.member.label
    obstacles = [
        _add_advice(view, obstacle)
        for obstacle in list_obstacles(view, action, node)
        if obstacle.code not in excused and not (leadership_moves and obstacle.code is Refusal.MEMBER_LEADS)
    ]
    # Each of these two makes all other reasons beside the point.
    own_faults = (o for o in obstacles if o.is_blocking and member_id in o.member_ids)
    if outage := next(own_faults, None):
        message = f"{outage.sentence} Take no other node down until it is healthy."
        return MaintenanceVerdict(False, message, (outage,), label=name)
    if external := [obstacle for obstacle in obstacles if obstacle.code is Refusal.MANAGED_ELSEWHERE]:
        return _make_verdict(name, external)
    remaining = compute_dependable_quorum(view, without=member_id)
    has_backup = Refusal.NO_BACKUP not in (*excused, *(obstacle.code for obstacle in obstacles))
    backup = format_as_sentence(describe_newest_backup(view)) if has_backup else ""
    main = tuple(filter(None, (_describe_quorum(node.row, remaining), backup)))
    passed = (
        *main,
        *_describe_members(view, node.row, remaining, obstacles),
        *_describe_platform(view, obstacles),
    )
    verdict = _make_verdict(name, obstacles)
    return replace(verdict, passed_checks=passed, main_checks=main, remaining_quorum=remaining)


def _make_verdict(name: str, obstacles: Sequence[Obstacle]) -> MaintenanceVerdict:
    verdict = MaintenanceVerdict(False, "", tuple(obstacles), label=name)
    if verdict.blockers:
        headline = f"Do not take {name} down:"
        return replace(verdict, headline=headline, message=Advice(headline, _summarize(verdict.blockers)))
    headline = f"{name} can go down now."
    note = Advice("Note:", _summarize(verdict.warnings)) if verdict.warnings else ""
    return replace(verdict, allowed=True, headline=headline, message=Advice(headline, note))


def check_take_down_any(view: ClusterView, *, done: Collection[int] = ()) -> MaintenanceVerdict:
    """Check whether any single voter can go down now, and which. Members in ``done`` are skipped."""
    health = assess_cluster(view).health
    rows = [
        candidate
        for candidate in health.members
        if not candidate.member.learner and candidate.member.id not in done
    ]
    if not rows:
        message = "All members are done." if health.members else "No member is known."
        return MaintenanceVerdict(False, message)
    # Unhealthy members come first, because they best explain why no other member can go down.
    rows.sort(key=lambda row: row.is_healthy)
    verdicts = tuple(check_take_down(view, row.member.id) for row in rows)
    assessed = list(zip(rows, verdicts, strict=True))
    allowed = [(row, verdict) for row, verdict in assessed if verdict.allowed]
    if not allowed:
        blockers = _find_common([verdict.blockers for verdict in verdicts])
        blockers = blockers or tuple(verdict.blockers[0] for verdict in verdicts)
        message = Advice("No member can go down now:", _summarize(blockers))
        return MaintenanceVerdict(False, message, blockers, member_verdicts=verdicts)
    # Refusals come first. Beside a crashing member, only that one is allowed, which must not read as a yes.
    sentences = [*_describe_blocked_members(verdicts)]
    sentences.append(f"One member can go down now: {_format_candidates([row for row, _ in allowed])}.")
    # A warning about the API servers may apply to one member only, and matters most.
    all_warnings = (warning for _, verdict in allowed for warning in verdict.warnings)
    about_api = [warning for warning in all_warnings if warning.code is Refusal.LAST_API_SERVER][:1]
    common = _find_common([verdict.warnings for _, verdict in allowed])
    if warnings := tuple(dict.fromkeys((*about_api, *common))):
        sentences.append(Advice("Note:", _summarize(warnings)))
    return MaintenanceVerdict(True, Advice(*sentences), warnings, member_verdicts=verdicts)


def describe_refused_members(view: ClusterView) -> str:
    """Return why some or all members must stay up, or "". This needs no probes, and never says yes."""
    verdict = check_take_down_any(view)
    return Advice(*_describe_blocked_members(verdict.member_verdicts)) if verdict.allowed else verdict.message


def format_reboot_answer(view: ClusterView) -> str:
    """Word the result of a backup whose optional copies are still to come."""
    rows = assess_cluster(view).health.members
    is_paused = any(row.is_healthy and row.endpoint and row.endpoint.is_latency_paused for row in rows)
    note = " Read latency is not measured during a transfer." if is_paused else ""
    return Advice(f"The backup is verified on this machine.{note}", check_take_down_any(view).message)


def _format_candidates(rows: Sequence[MemberHealth]) -> str:
    """Format the members that can go down, such as "a or b; c last (leader)"."""
    followers = " or ".join(row.member.label for row in rows if row.role != "leader")
    leader_suffix = " last (leader)" if followers else " (leader)"
    leader = "".join(f"{row.member.label}{leader_suffix}" for row in rows if row.role == "leader")
    return "; ".join(part for part in (followers, leader) if part)


def _describe_blocked_members(verdicts: Sequence[MaintenanceVerdict]) -> Iterator[str]:
    """Yield why members must stay up. Members with the same reasons share one message."""
    by_reasons: dict[tuple[str, ...], list[MaintenanceVerdict]] = {}
    for verdict in verdicts:
        if not verdict.allowed:
            by_reasons.setdefault(tuple(blocker.reason for blocker in verdict.blockers), []).append(verdict)
    for first, *others in by_reasons.values():
        yield first.message
        if others:
            yield f"The same applies to {join_with_and([verdict.label for verdict in others])}."


def _find_common(groups: Sequence[Sequence[Obstacle]]) -> tuple[Obstacle, ...]:
    return tuple(obstacle for obstacle in groups[0] if all(obstacle in group for group in groups))


def _summarize(obstacles: Sequence[Obstacle]) -> str:
    """Return the first obstacle, worded to follow a colon, and the number of the others."""
    first, *others = obstacles
    text = Advice(f"{first.reason}.", first.hint)
    return Advice(text, f"({format_count(len(others), 'more reason')}.)") if others else text


def _add_advice(view: ClusterView, obstacle: Obstacle) -> Obstacle:
    """Describe an unhealthy member or a violated invariant as the findings do."""
    assessment = assess_cluster(view)
    if obstacle.violation:
        return replace(obstacle, hint=assessment.advise_on_violation(obstacle.violation))
    is_about_member = obstacle.member_ids and obstacle.code is not Refusal.QUORUM_AT_RISK
    row = assessment.health.find_member(obstacle.member_ids[0]) if is_about_member else None
    if row is None:
        return obstacle
    obstacle = replace(obstacle, code=Refusal.MEMBER_UNHEALTHY)
    if problem := assessment.find_problem(row.member.id):
        reason = format_as_clause(problem.summary)
        return replace(obstacle, reason=reason, hint=problem.step.instruction, next_step=problem.step)
    return replace(obstacle, reason=f"{row.member.label} {describe_member_state(row.state)}")


def _describe_quorum(target: MemberHealth, remaining: Quorum) -> str:
    if not remaining.has_majority:
        return ""
    if target.member.learner:
        return f"{target.member.label} is a learner: the quorum does not change."
    counts = f"{remaining.healthy} of {remaining.voters}"
    return f"Quorum holds without it ({counts}); {describe_failure_tolerance(remaining)}."


def _describe_members(
    view: ClusterView, target: MemberHealth, remaining: Quorum, obstacles: Sequence[Obstacle]
) -> Iterator[str]:
    """Describe what is in order about the other voters, the leader and the invariants."""
    health, name = assess_cluster(view).health, target.member.label
    excluded_ids = {target.member.id, *(id_ for obstacle in obstacles for id_ in obstacle.member_ids)}
    healthy = (
        r for r in health.members if r.state is MemberState.HEALTHY and r.member.id not in excluded_ids
    )
    if names := [row.member.label for row in healthy if row.lag is not None and row.lag <= MAX_LAG_ENTRIES]:
        yield f"{join_with_and(names)} {'is' if len(names) == 1 else 'are'} healthy and up to date."
    others = (row for row in health.members if row.member.id != target.member.id)
    if names := [row.member.label for row in others if is_api_server_ready(view, row)]:
        yield f"The API server is ready on {join_with_and(names)}."
    if health.leader and all(o.code not in (Refusal.NO_LEADER, Refusal.MEMBER_LEADS) for o in obstacles):
        if health.leader.member.id != target.member.id:
            yield f"{health.leader.member.label} is the leader, not {name}."
        elif remaining.voters > 1:
            yield f"Leadership moves away from {name} first."
    for check in health.invariants:
        if check.state is InvariantState.HOLDS and check.invariant is not Invariant.API_CURRENT:
            yield f"{check.summary}."


def _describe_platform(view: ClusterView, obstacles: Sequence[Obstacle]) -> Iterator[str]:
    """Describe each subject whose sources were read, and about which there is no obstacle."""
    facts, codes = view.platform, {obstacle.code for obstacle in obstacles}
    if Refusal.UPDATE_RUNNING not in codes and not list_unknown(facts.nodes, facts.machines, facts.pools):
        yield "No other control plane node is cordoned, being updated or deleted."
    is_api_read = not any(obstacle.code is Refusal.NO_API and obstacle.is_blocking for obstacle in obstacles)
    if is_api_read and Refusal.ROLLOUT_RUNNING not in codes and is_rollout_due(view) is False:
        yield "No rollout is running."
    if Refusal.NODE_NOT_READY not in codes and not list_unknown(facts.nodes, facts.pods):
        yield "All control plane nodes and etcd pods are ready."
    if codes.isdisjoint({Refusal.BUSY, Refusal.NO_HOST, Refusal.STALE_DATA}):
        yield "No backup is running."
