"""Decides from the state of all other members whether a member can be taken down now. Pure.

Unknown counts as no, so only recent readings can allow it. The exception is a cluster without a configured
API: what only the API could show is reported as unknown, but does not block.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.advice.departures import check_departing_nodes
from etcdtui.model.advice.member_return import DOWN_STATES, describe_failure_tolerance, is_pod_ready
from etcdtui.model.advice.reasons import Weight, WeightedReason, make_blocker, make_ok_reason, make_warning
from etcdtui.model.advice.recent_backup import check_recent_backup
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState, describe_member_state
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.open_items import (
    advise_enabling_quorum_guard,
    describe_restore_pod,
    find_restore_pods,
    is_revision_pending,
)
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS, ApiFacts
from etcdtui.model.cluster.quorum import Quorum, compute_quorum
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import (
    ETCDCTL_MAX_AGE_SECONDS,
    HOST_MAX_AGE_SECONDS,
    ClusterView,
)
from etcdtui.model.diagnosis.next_leader import choose_next_leader
from etcdtui.text import format_count, format_duration, format_number, join_with_and, sanitize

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
    row = health.find_member(member_id)
    if row is None:
        message = f"Do not take {member_id:x} down: it is not in the member list."
        return MaintenanceVerdict(False, message, (WeightedReason(Weight.BLOCKER, message),))
    name = row.member.label
    if row.state in DOWN_STATES or row.state is MemberState.UNSTARTED:
        problem = assess_cluster(view).find_problem(member_id)
        message = f"{problem.summary if problem else name}. Take no other node down until it is healthy."
        return MaintenanceVerdict(False, message, (_make_unhealthy_member_reason(view, row),))
    case = _MaintenanceCase(view, health, row, leadership_moves)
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
        members = [row.member for row in self.health.members]
        return compute_quorum(
            members,
            [row.member.id for row in self.other_voters if row.is_voting and not self.is_about_to_fail(row)],
        )

    def is_about_to_fail(self, row: MemberHealth) -> bool:
        problems = assess_cluster(self.view).problems
        return any(problem.endangers_vote and problem.node.member_id == row.member.id for problem in problems)


def _check_quorum(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Check that the member list is current, and that quorum holds while the member is down."""
    member_list = case.view.members
    if member_list.get_if_fresh(case.view.now, ETCDCTL_MAX_AGE_SECONDS) is None or not case.row.member.listed:
        if member_list.read_at:
            state = f"is {format_duration(member_list.age(case.view.now))} old"
        else:
            state = "is still unknown"
        yield make_blocker(f"The member list {state}.", Refusal.STALE_DATA)
    remaining = case.remaining_quorum
    healthy_count = (
        f"{remaining.healthy} of {format_count(remaining.voters, 'member')} healthy without {case.name}"
    )
    if remaining.voters == 1 and not case.row.member.learner:
        yield make_blocker(
            f"{case.name} is the only member: the whole cluster stops while it is down.",
            Refusal.QUORUM_AT_RISK,
        )
    elif not remaining.has_majority:
        failing = join_with_and([row.member.label for row in case.other_voters if case.is_about_to_fail(row)])
        message = f"Quorum would be lost: {healthy_count}, {remaining.needed} needed."
        if failing:
            message = f"Quorum would depend on {failing}, which may fail at any moment."
        yield make_blocker(message, Refusal.QUORUM_AT_RISK)
    elif case.row.member.learner:
        yield make_ok_reason(f"{case.name} is a learner: the quorum does not change.")
    else:
        yield make_ok_reason(
            f"Quorum holds: {healthy_count}, {remaining.needed} needed; "
            f"{describe_failure_tolerance(remaining)}."
        )


def _check_target_member(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    state = case.row.state
    if state in {MemberState.UNKNOWN, MemberState.FOREIGN}:
        yield make_blocker(f"{case.name} {describe_member_state(state)}.", Refusal.MEMBER_UNHEALTHY)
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


def _check_other_members(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Check that the other voters are healthy and caught up, and report any other learner."""
    healthy_members = []
    for row in case.other_voters:
        name = row.member.label
        if not row.is_healthy or not row.is_current or case.is_about_to_fail(row):
            yield _make_unhealthy_member_reason(case.view, row)
        elif row.lag is None:
            yield make_blocker(f"The lag of {name} is unknown.", Refusal.STALE_DATA)
        elif row.lag > MAX_LAG_ENTRIES:
            yield make_blocker(
                f"{name} is {format_number(row.lag)} entries behind. Wait until it has caught up.",
                Refusal.MEMBER_UNHEALTHY,
            )
        elif row.state is MemberState.SLOW:
            yield make_warning(f"{name} is slow and will get more load while {case.name} is down.")
        else:
            healthy_members.append(f"{name} ({format_count(row.lag, 'entry', 'entries')} behind)")
    if healthy_members:
        verb = "is" if len(healthy_members) == 1 else "are"
        yield make_ok_reason(f"{join_with_and(healthy_members)} {verb} healthy.")
    for row in case.health.members:
        if row.member.learner and row.member.id != case.row.member.id:
            if row.member.started:
                yield make_warning(f"{row.member.label} is a learner, so a membership change is in progress.")
            else:
                yield _make_unhealthy_member_reason(case.view, row)


def _check_leadership(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    """Check that the members agree on a leader, and warn if it is the member to be taken down."""
    leader_ids = {row.status.leader_id for row in case.health.members if row.is_current and row.status}
    leader_ids.discard(0)  # reported by a member that knows no leader
    leader = case.health.leader
    if len(leader_ids) > 1:
        yield make_blocker("The members report different leaders. Wait for the election.", Refusal.NO_LEADER)
    elif leader is None:
        yield make_blocker("The leader is unknown.", Refusal.NO_LEADER)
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
    facts = view.current_api_facts
    if not view.api_configured:
        yield make_warning("Rollouts and nodes were not checked: no API is configured.")
        return
    if facts is None:
        problem = view.api.problem
        if problem:
            api_state = f"is not responding: {sanitize(problem.message).rstrip('.')}"
        elif view.api.read_at is None:
            api_state = "has not responded yet"
        else:
            api_state = "is not responding"
        yield make_blocker(f"Rollouts and nodes cannot be checked: the API {api_state}.", Refusal.NO_API)
        return
    yield from check_departing_nodes(facts, case.row.member.name)
    yield from _check_rollouts(view, facts)
    yield from _check_etcd_operator(view, facts)
    yield from _check_nodes(case, facts)


def _check_restore_pods(case: _MaintenanceCase) -> Iterator[WeightedReason]:
    for node, kind in find_restore_pods(case.view).items():
        item = describe_restore_pod(node, kind)
        yield make_blocker(f"{item.state}. {item.next_step}", Refusal.ROLLOUT_RUNNING)


def _check_etcd_operator(view: ClusterView, facts: ApiFacts) -> Iterator[WeightedReason]:
    """Check that the quorum guard is on, and that the etcd operator is still renewing its lease."""
    if facts.quorum_guard_off:
        yield make_blocker(
            "The quorum guard is off, so a rollout could stop a second member. "
            f"{advise_enabling_quorum_guard(view, assess_cluster(view).health)}",
            Refusal.QUORUM_AT_RISK,
        )
    silence = view.now - facts.lease_renewed if facts.lease_renewed is not None else 0.0
    # Only a warning, because the local clock is compared with the cluster's
    if silence > OPERATOR_SILENCE_SECONDS:
        yield make_warning(
            f"The etcd operator last renewed its lease {format_duration(silence)} ago, "
            "so its status may be outdated."
        )


def _check_rollouts(view: ClusterView, facts: ApiFacts) -> Iterator[WeightedReason]:
    """Check that no rollout that restarts the control plane is running or pending. Others only warn."""
    # The ClusterOperator follows the etcd operator's own resource with a delay.
    progressing = [
        operator.name
        for operator in facts.operators
        if operator.progressing or (operator.name == "etcd" and facts.nodes_behind)
    ]
    blocking = [
        name for name in progressing if name in CONTROL_PLANE_OPERATORS or name == MACHINE_CONFIG_OPERATOR
    ]
    missing = [
        name for name in CONTROL_PLANE_OPERATORS if all(operator.name != name for operator in facts.operators)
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
    if facts.updating:
        version = sanitize(facts.version, 40)
        yield make_warning(
            f"OpenShift is being updated to {version}, so operators will restart etcd and reboot nodes."
        )
    other_operators = [sanitize(name, 60) for name in progressing if name not in blocking]
    if other_operators:
        names = join_with_and(other_operators[:MAX_NAMED_OPERATORS])
        yield make_warning(f"Other operators are rolling out: {names}.")
    if not blocking and is_revision_pending(view, facts.revision_voters):
        yield make_blocker("An etcd rollout is pending. Wait until it has finished.", Refusal.ROLLOUT_RUNNING)
    elif not blocking and facts.revision_voters_error:
        # This only warns, because a login with the permissions for monitoring cannot read ConfigMaps.
        yield make_warning(
            f"It is unknown whether an etcd rollout is pending. {facts.revision_voters_error}. "
            "If a member was added or removed recently, check again with a login that can read it."
        )
    elif not blocking and not missing:
        yield make_ok_reason("No rollout is running.")


def _check_nodes(case: _MaintenanceCase, facts: ApiFacts) -> Iterator[WeightedReason]:
    """Check that all nodes and etcd pods are ready, and that nodes and members correspond."""
    target_name = case.row.member.name
    all_ready = True
    nodes_by_name = {node.name: node for node in facts.nodes}
    for node in facts.nodes:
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
        if not is_pod_ready(facts, name):
            all_ready = False
            pod = facts.find_pod_on_node(name)
            readiness = f"{pod.ready}/{pod.containers} ready" if pod else "unknown"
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
        facts = host.facts.get_if_fresh(case.view.now, HOST_MAX_AGE_SECONDS)
        if facts is not None and facts.lock is not None:
            lock = facts.lock.advance_by(host.facts.age(case.view.now) or 0.0)
            # A run may hold a lock on several hosts. Keep the one that was refreshed last.
            known_lock = locks.get(lock.run)
            if known_lock is None or lock.seconds_since_refresh < known_lock.seconds_since_refresh:
                locks[lock.run] = lock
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
        facts = host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS)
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
            yield make_warning(f"{host.name} is unreachable, so it was not checked for running backups.")
    api_only_hosts = [
        other_host.name
        for other_host in view.hosts
        if other_host.facts.value is not None and not other_host.facts.value.has_host_access
    ]
    if api_only_hosts:
        all_hosts_checked = False
        yield make_warning(
            f"Running backups cannot be detected on {join_with_and(api_only_hosts)}: "
            "only API access is available."
        )
    if backup_hosts:
        yield make_blocker(
            f"A backup is running on {join_with_and(sorted(backup_hosts))}. Wait for it to finish.",
            Refusal.BUSY,
        )
    if target_host is None or target_host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS) is None:
        yield make_blocker(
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
    _check_quorum,
    _check_target_member,
    _check_other_members,
    _check_leadership,
    _check_invariants,
    _check_restore_pods,
    _check_platform,
    _check_procedure_locks,
    lambda case: check_recent_backup(case.view),
    _check_running_jobs,
)
