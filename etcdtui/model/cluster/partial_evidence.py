"""Limits a verdict to what pasted output proves. It may lack members, and any of their answers."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth, MemberState
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT, Quorum
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.pasted_output import OutputKind, PastedOutput
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import format_count, join_with_and, sanitize

MAX_VOTERS = 5  # in OpenShift; a cluster whose member list is not shown may have this many
_CRASH_REASONS = ("CrashLoopBackOff", "Error", "OOMKilled")
# The view has no place for these, so no rule weighs them against the members' answers.
_UNWEIGHED_KINDS = (OutputKind.CONTAINERS, OutputKind.MACHINES, OutputKind.ERROR)
_LOST_VOTE_STATES = (MemberState.NO_LEADER, MemberState.DOWN, MemberState.UNSTARTED)


def limit_verdict(
    view: ClusterView, pasted: PastedOutput, health: ClusterHealth, reported: ClusterHealth | None
) -> ClusterHealth:
    """``health`` takes the members that are shown for all. ``reported`` is the etcd operator's verdict."""
    has_failure = any(member.fault for member in pasted.members) or bool(pasted.alarms)
    if (
        not has_failure
        and not pasted.members
        and health.level in (HealthLevel.DEGRADED, HealthLevel.NO_QUORUM)
    ):
        return health  # The other files prove it.
    level, conclusion = _limit_level(view, pasted, health)
    faults = list(_list_faults(pasted))
    if reported is not None and (not has_failure or level is HealthLevel.UNKNOWN):
        adds_nothing = not faults and not pasted.has_gaps and level is not HealthLevel.HEALTHY
        # Without quorum, the operator cannot update its report.
        is_leaderless = any(member.is_leaderless for member in pasted.members)
        is_outdated = has_failure and (is_leaderless or len(_list_failed(health)) > 1)
        if adds_nothing or (reported.level is not HealthLevel.HEALTHY and not is_outdated):
            return replace(reported, invariants=health.invariants)
    voters = _list_voters(health)
    quorum = Quorum(len(voters), sum(row.is_voting for row in voters))
    is_counted = pasted.is_member_list_known and all(row.state is not MemberState.UNKNOWN for row in voters)
    if not is_counted or (level is HealthLevel.DEGRADED and not quorum.has_majority):
        quorum = Quorum(0, 0)
    sentences = (*(faults or _list_good_signs(pasted)), conclusion)
    return replace(
        health,
        level=level,
        quorum=quorum,
        summary=" ".join(map(sanitize, filter(None, sentences))),
        source="output",
        expected_members=0 if _list_failed(health) else _count_nodes_if_more_than_voters(view, health),
    )


def is_quorum_in_doubt(view: ClusterView, health: ClusterHealth) -> bool:
    """Return whether enough has failed to explain a lost quorum, and nothing speaks against that."""
    voters = _list_voters(health)
    if any(row.is_voting or _is_led(view, row) for row in voters):
        return False
    has_silent_member = any(row.state is not MemberState.UNSTARTED for row in _list_failed(health))
    size = max(len(view.platform.seen_pods), len(voters), USUAL_NODE_COUNT)
    return has_silent_member or not Quorum(size, size - _count_crashing_pods(view)).has_majority


def _limit_level(view: ClusterView, pasted: PastedOutput, health: ClusterHealth) -> tuple[HealthLevel, str]:
    """Return the level, and a sentence on what follows from the output."""
    if sum(bool(member.is_leader) for member in pasted.members) > 1:
        return HealthLevel.UNKNOWN, "The output is of several clusters or moments, or the cluster is split."
    if health.level is HealthLevel.NO_QUORUM and _is_loss_of_quorum_proven(view, health):
        return HealthLevel.NO_QUORUM, ""
    voters = _list_voters(health)
    if is_quorum_in_doubt(view, health):
        # During an alarm, etcd rejects writes either way.
        level = HealthLevel.DEGRADED if pasted.alarms else HealthLevel.UNKNOWN
        if any(row.state is MemberState.NO_LEADER for row in voters):
            return level, "Quorum is lost, unless other members have a leader."
        if _list_failed(health) and not any(row.is_running for row in voters):
            return level, "Quorum may be lost, or etcdctl may lack the right address or certificate."
        return level, "Quorum may be lost."
    if _list_failed(health):
        return HealthLevel.DEGRADED, _describe_remaining_quorum(view, health)
    if health.violations or _count_crashing_pods(view):
        return HealthLevel.DEGRADED, ""
    if node_count := _count_nodes_if_more_than_voters(view, health):
        return HealthLevel.DEGRADED, f"Only {len(voters)} of {node_count} control plane nodes have a voter."
    if len(pasted.members) < len(pasted.endpoints):
        return HealthLevel.UNKNOWN, "An address is not in the member list, and may be outdated."
    if health.level is HealthLevel.HEALTHY and health.source == "etcd" and _is_complete(pasted, health):
        return HealthLevel.HEALTHY, ""
    return HealthLevel.UNKNOWN, "That is not enough for a verdict on the cluster."


def _is_complete(pasted: PastedOutput, health: ClusterHealth) -> bool:
    is_size_known = len(_list_voters(health)) >= USUAL_NODE_COUNT or pasted.has_end_of_nodes
    return (
        pasted.is_member_list_known
        and is_size_known
        and all(member.errors is not None for member in pasted.members if not member.is_learner)
        and health.leader is not None
        and not pasted.has_gaps
        and not pasted.list_failing(*_UNWEIGHED_KINDS)
    )


def _is_loss_of_quorum_proven(view: ClusterView, health: ClusterHealth) -> bool:
    voters = _list_voters(health)
    if any(row.status and row.status.leader_id for row in voters):  # The failed checks may be older.
        return False
    if not isinstance(view.member_list, Unknown):
        return True
    # Rows with masked addresses may repeat one member, and addresses that all refuse may all be wrong.
    lost_count = len({row.member.label for row in voters if row.state in _LOST_VOTE_STATES})
    size = max(len(voters), MAX_VOTERS)
    has_answer = any(row.state is MemberState.NO_LEADER for row in voters)
    return has_answer and not Quorum(size, size - lost_count).has_majority


def _is_led(view: ClusterView, row: MemberHealth) -> bool:
    """A leader that loses its majority steps down within seconds."""
    shown = view.pasted.find_member(row.member.id) if view.pasted else None
    is_said = shown is not None and (shown.is_leader or shown.errors is not None)  # The row may be cut.
    return row.state is MemberState.UNKNOWN and row.is_current and is_said


def _describe_remaining_quorum(view: ClusterView, health: ClusterHealth) -> str:
    voters = _list_voters(health)
    if any(row.is_voting for row in voters):
        return "Quorum holds, because another endpoint passed its health check."
    if not (led := [row for row in voters if _is_led(view, row)]):
        return ""
    if Quorum(len(voters), len(led)).has_majority:
        return "The cluster still has a leader."
    claim = "claims to lead" if health.leader else "reports a leader"
    return f"One endpoint {claim}, but no majority is shown, so quorum is in doubt."


def _list_voters(health: ClusterHealth) -> list[MemberHealth]:
    return [row for row in health.members if not row.member.learner]


def _list_failed(health: ClusterHealth) -> list[MemberHealth]:
    return [row for row in _list_voters(health) if row.is_detached]


def _count_crashing_pods(view: ClusterView) -> int:
    return sum(pod.waiting.endswith(_CRASH_REASONS) for pod in view.platform.seen_pods)


def _count_nodes_if_more_than_voters(view: ClusterView, health: ClusterHealth) -> int:
    count = max(len(view.platform.seen_nodes), view.required_voters)
    return count if not isinstance(view.member_list, Unknown) and count > len(_list_voters(health)) else 0


def _list_faults(pasted: PastedOutput) -> Iterator[str]:
    failed = [f"{member.label} {member.fault}." for member in pasted.members if member.fault]
    yield from failed if len(failed) < USUAL_NODE_COUNT else [f"{len(failed)} endpoints show a fault."]
    if len(leaders := [member.label for member in pasted.members if member.is_leader]) > 1:
        yield f"{join_with_and(leaders)} each claim to be the leader."
    if failed:
        return
    if names := dict.fromkeys(row.name for row in pasted.list_failing(OutputKind.PODS, OutputKind.NODES)):
        yield f"Not ready: {join_with_and(list(names))}."
    elif pasted.list_failing(OutputKind.CONTAINERS):
        yield "A container of etcd has exited."
    elif pasted.list_failing(OutputKind.ERROR):
        yield "A command failed."
    elif any(row.is_from_error for row in pasted.rows):
        yield "A write was rejected, because the database is full."
    elif kinds := dict.fromkeys(row.kind.value for row in pasted.list_failing(*OutputKind)):
        yield f"There is a fault in {join_with_and(list(kinds))}."


def _list_good_signs(pasted: PastedOutput) -> Iterator[str]:
    if count := sum(member.has_passed for member in pasted.members):
        yield f"{format_count(count, 'endpoint')} passed the health check."
    elif count := sum(member.status_failure == "" for member in pasted.members):
        yield f"{format_count(count, 'endpoint')} answered."
        if {member.is_leader for member in pasted.members} - {None} == {False}:
            yield "No leader is shown."
    elif pasted.members:
        yield f"The output lists {format_count(len(pasted.members), 'member')}, running or not."
    else:
        yield "The rows that were read show no fault of etcd."
