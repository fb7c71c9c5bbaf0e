"""Decides from the state of all other members whether a member can be taken down now. Pure.

Only recent readings can allow it, and a source that is late blocks. What a login or a configuration cannot
show, such as anything from an API that is not configured, is named but does not block.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.advice.departures import check_departing_nodes
from etcdtui.model.advice.member_return import DOWN_STATES, describe_failure_tolerance
from etcdtui.model.advice.reasons import (
    Weight,
    WeightedReason,
    make_blocker,
    make_ok_reason,
    make_unknown_blocker,
    make_warning,
)
from etcdtui.model.advice.recent_backup import check_recent_backup
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState, describe_member_state
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.operators.open_items import (
    advise_enabling_quorum_guard,
    describe_restore_pod,
    find_restore_pods,
    is_revision_pending,
)
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    NodeFacts,
    OperatorFacts,
)
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.quorum import Quorum
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.unread_sources import list_late_locks, select_late
from etcdtui.model.cluster.view import (
    ClusterView,
)
from etcdtui.model.diagnosis.slowness.next_leader import choose_next_leader
from etcdtui.model.obstacles.obstacle import Action, Obstacle, ObstacleKind
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.obstacles.votes import compute_dependable_quorum
from etcdtui.model.sources.unknown import Unknown, describe_unknown, get_seen, list_unknown
from etcdtui.text import format_count, format_duration, join_with_and, sanitize

# The etcd operator's lease lasts 137 s, so a longer time without a renewal is suspicious.
OPERATOR_SILENCE_SECONDS = 180.0
MAX_NAMED_OPERATORS = 4  # in one message
MACHINE_CONFIG_OPERATOR = "machine-config"  # this operator reboots hosts, one at a time


@dataclass(frozen=True, slots=True)
class MaintenanceVerdict:
    """Whether a member can be taken down.

    ``message`` is the verdict in one line, ``reasons`` has all reasons for and against, and
    ``remaining_quorum`` is the quorum while the member is down.
    """

    allowed: bool
    message: str
    reasons: tuple[WeightedReason, ...]
    remaining_quorum: Quorum | None = None

    @property
    def is_unknown(self) -> bool:
        """Whether it is refused only because data is missing."""
        blockers = [reason for reason in self.reasons if reason.weight is Weight.BLOCKER]
        return bool(blockers) and all(reason.is_unknown for reason in blockers)

    def get_messages(self, weight: Weight) -> tuple[str, ...]:
        """Return the messages of all reasons that have this weight."""
        return tuple(reason.message for reason in self.reasons if reason.weight is weight)


def check_take_down(
    view: ClusterView, member_id: int, *, leadership_moves: bool = False
) -> MaintenanceVerdict:
    """Check whether this member can be down for a while now, for example for a reboot or a repair.

    ``leadership_moves`` means that leadership is moved to another member first.
    """
    health = assess_cluster(view).health
    row, node = health.find_member(member_id), find_member_node(view, member_id)
    if row is None or node is None:
        message = f"Do not take {member_id:x} down: it is not in the member list."
        reason = WeightedReason(Weight.BLOCKER, message, is_unknown=not health.members)
        return MaintenanceVerdict(False, message, (reason,))
    name = row.member.label
    if row.state in DOWN_STATES or row.state is MemberState.UNSTARTED:
        problem = assess_cluster(view).find_problem(member_id)
        message = f"{problem.summary if problem else name}. Take no other node down until it is healthy."
        return MaintenanceVerdict(False, message, (_make_unhealthy_member_reason(view, row),))
    obstacles = list_obstacles(view, Action.TAKE_DOWN, node)
    case = _MaintenanceCase(view, health, row, obstacles, leadership_moves)
    reasons = tuple(_check_external_manager(case))
    if not reasons:  # the rules only apply if etcd is not managed externally
        reasons = tuple(reason for rule in _RULES for reason in rule(case))
    allowed = all(reason.weight is not Weight.BLOCKER for reason in reasons)
    verdict = MaintenanceVerdict(allowed, "", reasons, case.remaining_quorum)
    if not allowed:
        blockers = _summarize_messages(verdict.get_messages(Weight.BLOCKER))
        return replace(verdict, message=f"Do not take {name} down: {blockers}")
    warnings = verdict.get_messages(Weight.WARNING)
    note = f" Note: {_summarize_messages(warnings)}" if warnings else ""
    return replace(verdict, message=f"{name} can go down now.{note}")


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
        return MaintenanceVerdict(False, message, (WeightedReason(Weight.BLOCKER, message),))
    # Unhealthy members come first, because they best explain why no other member can go down.
    rows.sort(key=lambda row: row.is_healthy)
    verdicts = [check_take_down(view, row.member.id) for row in rows]
    reasons = tuple(WeightedReason(_get_verdict_weight(verdict), verdict.message) for verdict in verdicts)
    assessed = list(zip(rows, verdicts, strict=True))
    allowed = [(row, verdict) for row, verdict in assessed if verdict.allowed]
    blocked = [(row, verdict) for row, verdict in assessed if not verdict.allowed]
    if not allowed:
        objections = _find_common_messages(verdicts, Weight.BLOCKER)
        if not objections:  # use the first blocker of each member
            objections = tuple(verdict.get_messages(Weight.BLOCKER)[0] for verdict in verdicts)
        message = f"No member can go down now: {_summarize_messages(objections)}"
        return MaintenanceVerdict(False, message, reasons)
    sentences = [f"One member can go down now: {_format_candidates([row for row, _ in allowed])}."]
    warnings = _find_common_messages([verdict for _, verdict in allowed], Weight.WARNING)
    if warnings:
        sentences.append(f"Note: {_summarize_messages(warnings)}")
    sentences += _describe_blocked_members(blocked)
    return MaintenanceVerdict(True, " ".join(sentences), reasons)


def _format_candidates(rows: Sequence[MemberHealth]) -> str:
    """Format the members that can go down, such as "a or b; c last (leader)"."""
    followers = " or ".join(row.member.label for row in rows if row.role != "leader")
    leader_suffix = " last (leader)" if followers else " (leader)"
    leader = "".join(f"{row.member.label}{leader_suffix}" for row in rows if row.role == "leader")
    return "; ".join(part for part in (followers, leader) if part)


def _describe_blocked_members(blocked: Sequence[tuple[MemberHealth, MaintenanceVerdict]]) -> Iterator[str]:
    """Yield why these members must stay up. Members with the same reasons share one message."""
    by_reasons: dict[tuple[str, ...], list[tuple[MemberHealth, MaintenanceVerdict]]] = {}
    for row, verdict in blocked:
        by_reasons.setdefault(verdict.get_messages(Weight.BLOCKER), []).append((row, verdict))
    for first, *others in by_reasons.values():
        _, first_verdict = first
        yield first_verdict.message
        if others:
            yield f"The same applies to {join_with_and([row.member.label for row, _ in others])}."


def _get_verdict_weight(verdict: MaintenanceVerdict) -> Weight:
    if not verdict.allowed:
        return Weight.BLOCKER
    return Weight.WARNING if verdict.get_messages(Weight.WARNING) else Weight.OK


def _find_common_messages(verdicts: Sequence[MaintenanceVerdict], weight: Weight) -> tuple[str, ...]:
    """Return the messages of this weight that all verdicts have in common."""
    message_lists = [verdict.get_messages(weight) for verdict in verdicts]
    return tuple(
        message for message in message_lists[0] if all(message in messages for messages in message_lists)
    )


def _summarize_messages(messages: Sequence[str]) -> str:
    """Return the first message, adapted to follow a colon, and the number of further messages."""
    word, _, rest = messages[0].partition(" ")
    lowered = f"{word.lower()} {rest}" if word in _LOWERCASE_AFTER_COLON else messages[0]
    remaining = len(messages) - 1
    return f"{lowered} ({format_count(remaining, 'more reason')}.)" if remaining else lowered


# Only these opening words are lower-cased after a colon, because others may be names.
_LOWERCASE_AFTER_COLON = frozenset(
    {"A", "An", "How", "It", "No", "Other", "Quorum", "Rollouts", "Running", "The"}
)


# -- one function for each rule


@dataclass(frozen=True, slots=True)
class _MaintenanceCase:
    view: ClusterView
    health: ClusterHealth
    row: MemberHealth
    obstacles: Sequence[Obstacle]
    leadership_moves: bool = False

    @property
    def name(self) -> str:
        return self.row.member.label

    @property
    def other_voters(self) -> tuple[MemberHealth, ...]:
        """All voters except this member."""
        target_id = self.row.member.id
        return tuple(
            other
            for other in self.health.members
            if other.member.id != target_id and not other.member.learner
        )

    @property
    def remaining_quorum(self) -> Quorum:
        """The quorum while the member is down."""
        return compute_dependable_quorum(self.view, without=self.row.member.id)


def _report_obstacles(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Word what blocks. An unhealthy member is described by its diagnosis and its next step."""
    for obstacle in filter(lambda obstacle: obstacle.is_blocking, case.obstacles):
        is_about_member = obstacle.member_ids and obstacle.code is not Refusal.QUORUM_AT_RISK
        row = case.health.find_member(obstacle.member_ids[0]) if is_about_member else None
        reason = (
            _make_unhealthy_member_reason(case.view, row)
            if row
            else make_blocker(obstacle.message, obstacle.code)
        )
        yield replace(reason, is_unknown=obstacle.kind is ObstacleKind.UNKNOWN)
    yield from (make_warning(obstacle.message) for obstacle in case.obstacles if obstacle.unprobed_name)


def _describe_quorum(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    remaining = case.remaining_quorum
    if not remaining.has_majority:
        return
    if case.row.member.learner:
        yield make_ok_reason(f"{case.name} is a learner: the quorum does not change.")
    else:
        yield make_ok_reason(
            f"Quorum holds: {remaining.healthy} of {format_count(remaining.voters, 'member')} healthy "
            f"without {case.name}, {remaining.needed} needed; {describe_failure_tolerance(remaining)}."
        )


def _check_target_member(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    state = case.row.state
    if state in {MemberState.UNKNOWN, MemberState.FOREIGN}:
        blocker = make_blocker(f"{case.name} {describe_member_state(state)}.", Refusal.MEMBER_UNHEALTHY)
        yield replace(blocker, is_unknown=state is MemberState.UNKNOWN)
    elif state not in {MemberState.HEALTHY, MemberState.LEARNER}:
        yield make_warning(f"{case.name} {describe_member_state(state)} already.")


def _make_unhealthy_member_reason(view: ClusterView, row: MemberHealth) -> WeightedReason:
    problem = assess_cluster(view).find_problem(row.member.id)
    if problem is None:
        return make_blocker(
            f"{row.member.label} {describe_member_state(row.state)}.", Refusal.MEMBER_UNHEALTHY
        )
    message = f"{problem.summary}. {problem.step.message}"
    return WeightedReason(Weight.BLOCKER, message, Refusal.MEMBER_UNHEALTHY, problem.step)


def _describe_other_members(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Describe the members that are no obstacle."""
    obstructing_ids = {member_id for obstacle in case.obstacles for member_id in obstacle.member_ids}
    healthy_members = []
    for row in case.health.members:
        name = row.member.label
        if row is case.row or row.member.id in obstructing_ids:
            continue
        if row.member.learner:
            yield make_warning(f"{name} is a learner, so a membership change is in progress.")
        elif row.state is MemberState.SLOW:
            yield make_warning(f"{name} is slow and will get more load while {case.name} is down.")
        elif row.lag is not None and row.lag <= MAX_LAG_ENTRIES:
            healthy_members.append(f"{name} ({format_count(row.lag, 'entry', 'entries')} behind)")
    if healthy_members:
        verb = "is" if len(healthy_members) == 1 else "are"
        yield make_ok_reason(f"{join_with_and(healthy_members)} {verb} healthy.")


def _check_leadership(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Check that the members agree on a leader, and warn if it is the member to be taken down."""
    leader_ids = {row.status.leader_id for row in case.health.members if row.is_current and row.status}
    leader_ids.discard(0)  # reported by a member that knows no leader
    leader = case.health.leader
    if len(leader_ids) > 1:
        yield make_blocker("The members report different leaders. Wait for the election.", Refusal.NO_LEADER)
    elif leader is None:
        yield make_unknown_blocker("The leader is unknown.", Refusal.NO_LEADER)
    elif not case.other_voters:
        return
    elif leader.member.id != case.row.member.id:
        yield make_ok_reason(f"{leader.member.label} is the leader, not {case.name}.")
    elif case.leadership_moves:
        yield make_ok_reason(f"Leadership moves away from {case.name} first.")
    else:
        successor = choose_next_leader(case.view, case.row.member.id)
        key = case.view.hints.format_write_key(WriteKey.LEADERSHIP, case.view.read_only)
        advice = f". Move leadership to {successor.member.label} first ({key})" if successor else ""
        yield make_warning(f"{case.name} is the leader{advice}.")


def _check_invariants(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Block while an invariant is violated, and warn about one that has not been checked."""
    for check in case.health.invariants:
        if check.invariant is Invariant.API_CURRENT:
            if check.is_violated:  # It does not block, because a reboot is a cure.
                yield make_warning(f"{check.summary}.")
        elif check.is_violated:
            code = Refusal.ALARM if check.invariant is Invariant.NO_ALARM else Refusal.MEMBER_UNHEALTHY
            yield make_blocker(
                f"{check.summary}. {assess_cluster(case.view).advise_on_violation(check)}", code
            )
        elif check.state is InvariantState.HOLDS:
            yield make_ok_reason(f"{check.summary}.")
        else:
            yield make_warning(f"{check.summary}.")


def _check_platform(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Check what only the API shows: departing nodes, rollouts, the etcd operator, and nodes and pods."""
    view = case.view
    facts = view.platform
    if not view.api_configured:
        yield make_warning("Rollouts and nodes were not checked: no API is configured.")
        return
    if view.api_gap is not None:
        problem = view.api.problem
        if problem:
            api_state = f"is not responding: {sanitize(problem.message).rstrip('.')}"
        elif view.api.read_at is None:
            api_state = "has not responded yet"
        else:
            api_state = "is not responding"
        message = f"Rollouts and nodes cannot be checked: the API {api_state}."
        yield make_unknown_blocker(message, Refusal.NO_API)
        return
    nodes, pods, operators = facts.nodes, facts.pods, facts.operators
    # A login with the permissions for monitoring cannot read all of these, so they block only while late.
    optional = (facts.etcd_operator, facts.topology, facts.machines, facts.pools, facts.revision_voters)
    if awaited := (*list_unknown(nodes, pods, operators), *select_late(optional)):
        message = f"Rollouts and nodes cannot be checked without {describe_unknown(awaited)}."
        yield make_unknown_blocker(message, Refusal.NO_API)
    elif unread := list_unknown(facts.etcd_operator, facts.topology, facts.machines):
        yield make_warning(f"Not checked: {describe_unknown(unread)}.")
    if not isinstance(nodes, Unknown):
        yield from check_departing_nodes(nodes, facts.pools, case.row.member.name)
    if not isinstance(operators, Unknown):
        yield from _check_rollouts(view, operators)
    yield from _check_etcd_operator(view, facts)
    if not isinstance(nodes, Unknown):
        yield from _check_nodes(case, nodes)


def _check_restore_pods(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    for node, kind in find_restore_pods(case.view).items():
        item = describe_restore_pod(node, kind)
        yield make_blocker(f"{item.state}. {item.step.message}", Refusal.ROLLOUT_RUNNING)


def _check_etcd_operator(view: ClusterView, facts: PlatformFacts) -> Iterator[WeightedReason]:
    """Check that the quorum guard is on, and that the etcd operator is still renewing its lease."""
    if facts.seen_etcd_operator.quorum_guard_off:
        yield make_blocker(
            "The quorum guard is off, so a rollout could stop a second member. "
            f"{advise_enabling_quorum_guard(view, assess_cluster(view).health)}",
            Refusal.QUORUM_AT_RISK,
        )
    renewed_at = get_seen(facts.lease_renewed, None)
    silence = view.now - renewed_at if renewed_at is not None else 0.0
    # Only a warning, because the local clock is compared with the cluster's
    if silence > OPERATOR_SILENCE_SECONDS:
        yield make_warning(
            f"The etcd operator last renewed its lease {format_duration(silence)} ago, "
            "so its status may be outdated."
        )


def _check_rollouts(view: ClusterView, operators: Sequence[OperatorFacts]) -> Iterator[WeightedReason]:
    """Check that no rollout that restarts the control plane is running or pending. Others only warn."""
    facts = view.platform
    # The ClusterOperator follows the etcd operator's own resource with a delay.
    progressing = [
        operator.name
        for operator in operators
        if operator.progressing or (operator.name == "etcd" and facts.seen_etcd_operator.nodes_behind)
    ]
    blocking = [
        name for name in progressing if name in CONTROL_PLANE_OPERATORS or name == MACHINE_CONFIG_OPERATOR
    ]
    missing = [
        name for name in CONTROL_PLANE_OPERATORS if all(operator.name != name for operator in operators)
    ]
    if blocking:
        subject = "operator is" if len(blocking) == 1 else "operators are"
        yield make_blocker(
            f"The {join_with_and(blocking)} {subject} rolling out. Wait until the rollout ends.",
            Refusal.ROLLOUT_RUNNING,
        )
    if missing:
        yield make_blocker(
            f"The rollout state of {join_with_and(missing)} could not be read from the API.", Refusal.NO_API
        )
    if (cluster_version := get_seen(facts.version, None)) and cluster_version.updating:
        version = sanitize(cluster_version.version, 40)
        yield make_warning(
            f"OpenShift is being updated to {version}, so operators will restart etcd and reboot nodes."
        )
    other_operators = [sanitize(name, 60) for name in progressing if name not in blocking]
    if other_operators:
        names = join_with_and(other_operators[:MAX_NAMED_OPERATORS])
        yield make_warning(f"Other operators are rolling out: {names}.")
    if not blocking and is_revision_pending(view, get_seen(facts.revision_voters, None)):
        yield make_blocker("An etcd rollout is pending. Wait until it has finished.", Refusal.ROLLOUT_RUNNING)
    elif not blocking and isinstance(facts.revision_voters, Unknown):
        # This only warns, because a login with the permissions for monitoring cannot read ConfigMaps.
        yield make_warning(
            f"It is unknown whether an etcd rollout is pending. "
            f"Not read: {describe_unknown([facts.revision_voters])}. "
            "If a member was added or removed recently, check again with a login that can read it."
        )
    elif not blocking and not missing and not isinstance(facts.etcd_operator, Unknown):
        yield make_ok_reason("No rollout is running.")


def _check_nodes(case: _MaintenanceCase, nodes: Sequence[NodeFacts]) -> Iterator[WeightedReason]:
    """Check that all nodes and etcd pods are ready, and that nodes and members correspond."""
    facts, target_name = case.view.platform, case.row.member.name
    all_ready = not isinstance(facts.pods, Unknown)
    nodes_by_name = {node.name: node for node in nodes}
    for node in nodes:
        if not node.ready:
            all_ready = False
            node_state = f"The node {sanitize(node.name, 100)} is not Ready"
            if node.name == target_name:
                yield make_warning(f"{node_state} already.")
            else:
                yield make_blocker(f"{node_state}.", Refusal.NODE_NOT_READY)
    for row in case.health.members:
        name = row.member.name
        if not row.member.started:
            all_ready = False
            continue
        if name not in nodes_by_name:
            all_ready = False
            yield make_blocker(f"The API has no node {row.member.label}.", Refusal.NODE_NOT_READY)
        pod = facts.find_pod_on_node(name)
        if not isinstance(pod, Unknown) and not (pod and pod.is_ready):
            all_ready = False
            readiness = f"{pod.ready}/{pod.containers} ready" if pod else "missing"
            pod_state = f"The etcd pod on {row.member.label} is {readiness}"
            if name == target_name and pod:
                yield make_warning(f"{pod_state} already.")
            else:
                yield make_blocker(f"{pod_state}.", Refusal.NODE_NOT_READY)
    if names := [sanitize(n.name, 100) for n in assess_cluster(case.view).nodes if n.api_node and not n.row]:
        yield make_warning(f"No etcd member runs on {join_with_and(names)}.")
    elif all_ready:
        yield make_ok_reason("All control plane nodes and etcd pods are ready.")


def _check_procedure_locks(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Check the locks on the hosts for running or interrupted procedures that change the cluster."""
    locks: dict[str, Lock] = {}
    for host in case.view.hosts:
        lock = case.view.observe_lock(host)
        if isinstance(lock, Lock):
            # A run may hold a lock on several hosts. Keep the one that was refreshed last.
            known_lock = locks.get(lock.run)
            if known_lock is None or lock.seconds_since_refresh < known_lock.seconds_since_refresh:
                locks[lock.run] = lock
    if late := list_late_locks(case.view):
        message = f"It is unknown whether a procedure is running. Waiting for {describe_unknown(late)}."
        yield make_unknown_blocker(message, Refusal.STALE_DATA)
    for lock in locks.values():
        if lock.end_reason or lock.is_stale:
            yield make_warning(f"A procedure was interrupted: {lock.description}")
        else:
            yield make_blocker(
                f"A procedure is running: {lock.description} Wait until it has finished.", Refusal.BUSY
            )


def _check_running_jobs(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Check for running backups on any host, and for other jobs on the member's host."""
    view = case.view
    backup_hosts = {host for host, _ in view.backups_in_progress}
    target_host = case.row.host
    all_hosts_checked = True
    for host in view.hosts:
        is_target = target_host is not None and host.name == target_host.name
        facts = get_seen(view.observe_host(host), None)
        jobs = facts.running_jobs if facts else ()
        if any(job.startswith("backup-") for job in jobs):
            backup_hosts.add(host.name)
        elif jobs and is_target:
            yield make_blocker(
                f"An etcdtui job is running on {host.name} ({sanitize(jobs[0], 100)}). "
                "Wait for it to finish.",
                Refusal.BUSY,
            )
        if facts is None and not is_target:
            all_hosts_checked = False
            yield make_warning(
                f"{host.name} is unreachable, so it was not checked for running backups, "
                "locks or a full disk."
            )
    api_only_hosts = [
        other_host.name
        for other_host in view.hosts
        if other_host.facts.value is not None and not other_host.facts.value.has_host_access
    ]
    if api_only_hosts:
        all_hosts_checked = False
        yield make_warning(
            f"Running backups and locks cannot be detected on {join_with_and(api_only_hosts)}: "
            "only API access is available."
        )
    if backup_hosts:
        yield make_blocker(
            f"A backup is running on {join_with_and(sorted(backup_hosts))}. Wait for it to finish.",
            Refusal.BUSY,
        )
    if target_host is None or isinstance(view.observe_host(target_host), Unknown):
        yield make_unknown_blocker(
            f"The host of {case.name} is unreachable, so it was not checked for running backups.",
            Refusal.STALE_DATA,
        )
    elif all_hosts_checked and not backup_hosts:
        yield make_ok_reason("No backup is running.")


def _check_external_manager(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    manager = find_external_manager(case.view)
    if manager is not None:
        yield make_blocker(f"{manager.reason}. {manager.hint}", Refusal.MANAGED_ELSEWHERE)


_RULES: tuple[Callable[[_MaintenanceCase], Iterator[WeightedReason]], ...] = (
    _report_obstacles,
    _describe_quorum,
    _check_target_member,
    _describe_other_members,
    _check_leadership,
    _check_invariants,
    _check_restore_pods,
    _check_platform,
    _check_procedure_locks,
    lambda case: check_recent_backup(case.view),
    _check_running_jobs,
)
