"""Assesses the cluster's health from pasted output, which proves a fault more easily than its absence."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberState
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT, Quorum
from etcdtui.model.sources.pasted_output import OutputKind, PastedEndpoint, PastedOutput, PastedRow
from etcdtui.text import format_count, join_with_and, sanitize

MAX_VOTERS = 5  # in OpenShift; a cluster whose member list is not shown may have this many
_LOOPBACK_HOSTS = ("127.0.0.1:", "localhost:", "[::1]:")


def apply_pasted_output(health: ClusterHealth, pasted: PastedOutput) -> ClusterHealth:
    """Return the worse of ``health``, which the other files give, and of what the output shows."""
    level, conclusion = _judge_output(pasted)
    faults = list(_list_faults(pasted))
    if health.level is HealthLevel.HEALTHY:
        if not faults and not pasted.has_gaps and level is not HealthLevel.HEALTHY:
            return health
    elif health.level is not HealthLevel.UNKNOWN or health.source == "operator":
        says_more = any(endpoint.fault for endpoint in pasted.endpoints) or bool(pasted.alarms)
        is_proven = level in (HealthLevel.DEGRADED, HealthLevel.NO_QUORUM) and says_more
        if not is_proven or (health.is_confirmed_by_etcd and not health.is_electing):
            return health
    voters = _list_voters(pasted)
    is_counted = _is_fully_matched(pasted) and all(voter.has_passed or voter.fault for voter in voters)
    quorum = Quorum(len(voters), sum(voter.has_passed for voter in voters))
    if not is_counted or (level is HealthLevel.DEGRADED and not quorum.has_majority):
        quorum = Quorum(0, 0)
    summary = " ".join(map(sanitize, filter(None, (*(faults or _list_good_signs(pasted)), conclusion))))
    return replace(health, level=level, quorum=quorum, summary=summary, source="output", is_electing=False)


def get_pasted_state(endpoint: PastedEndpoint) -> MemberState:
    if endpoint.is_started is False:
        return MemberState.UNSTARTED
    if endpoint.is_leaderless:
        return MemberState.NO_LEADER
    if endpoint.fault:
        return MemberState.ISOLATED if endpoint.status_failure == "" else MemberState.UNRESPONSIVE
    if endpoint.is_learner:
        return MemberState.LEARNER
    if endpoint.alarms:
        return MemberState.ALARM
    return MemberState.HEALTHY if endpoint.has_passed else MemberState.UNKNOWN


def is_crashing(pod: PastedRow) -> bool:
    return pod.state.endswith(("CrashLoopBackOff", "Error", "OOMKilled"))


def _judge_output(pasted: PastedOutput) -> tuple[HealthLevel, str]:
    voters = _list_voters(pasted)
    if sum(bool(voter.is_leader) for voter in voters) > 1:
        return HealthLevel.UNKNOWN, "The output is of several clusters or moments, or the cluster is split."
    if any(voter.fault for voter in voters):
        level, conclusion = _judge_failures(pasted)
        return HealthLevel.DEGRADED if level is HealthLevel.UNKNOWN and pasted.alarms else level, conclusion
    if pasted.alarms or any(map(is_crashing, pasted.list_failing(OutputKind.PODS))):
        return HealthLevel.DEGRADED, ""
    node_count = sum(row.kind is OutputKind.NODES and row.concerns_etcd for row in pasted.rows)
    if pasted.has_all_members and len(voters) < node_count:
        return HealthLevel.DEGRADED, f"Only {len(voters)} of {node_count} control plane nodes have a voter."
    if (
        _is_fully_matched(pasted)
        and len(voters) >= USUAL_NODE_COUNT
        and all(voter.has_passed and voter.errors == "" for voter in voters)
        and any(voter.is_leader for voter in voters)
        and not pasted.has_gaps
        and not any(_list_faults(pasted))
    ):
        return HealthLevel.HEALTHY, ""
    return HealthLevel.UNKNOWN, "That is not enough for a verdict on the cluster."


def _judge_failures(pasted: PastedOutput) -> tuple[HealthLevel, str]:
    voters = _list_voters(pasted)
    working = [voter for voter in voters if not voter.fault]
    if _is_fully_listed_without_fault(pasted):
        return HealthLevel.UNKNOWN, "That address is not in the member list, and may be outdated."
    if any(voter.has_passed for voter in working):
        return HealthLevel.DEGRADED, "Quorum holds, because another endpoint passed its health check."
    if led := [voter for voter in working if voter.is_leader or voter.errors == ""]:
        if Quorum(len(voters), sum(voter.status_failure == "" for voter in working)).has_majority:
            return HealthLevel.DEGRADED, "The cluster still has a leader."
        claim = "claims to lead" if any(voter.is_leader for voter in led) else "reports a leader"
        return HealthLevel.DEGRADED, f"One endpoint {claim}, but no majority is shown, so quorum is in doubt."
    # Rows with masked addresses are not merged, and may repeat one member.
    lost_count = len({voter.hex_id or voter.label for voter in voters if _is_vote_lost(pasted, voter)})
    size = len(voters) if _is_fully_matched(pasted) else max(len(voters), MAX_VOTERS)
    if any(voter.is_leaderless for voter in voters):
        if not Quorum(size, size - lost_count).has_majority:
            return HealthLevel.NO_QUORUM, ""
        if (
            not working
            and len({voter.label for voter in voters}) >= USUAL_NODE_COUNT
            and not pasted.has_all_members
        ):
            condition = "these are all the members"
            if Quorum(len(voters), len(voters) - lost_count).has_majority:
                condition += ", and the silent ones are down"
            return HealthLevel.DEGRADED, f"Quorum is lost if {condition}."
        return HealthLevel.DEGRADED, "Quorum is lost, unless the other members have a leader."
    if unstarted := [voter for voter in voters if voter.is_started is False]:
        if any(voter.is_learner is None for voter in unstarted):
            return HealthLevel.DEGRADED, "Unless it is a learner, it counts toward quorum already."
        return HealthLevel.DEGRADED, "It counts toward quorum already."
    return HealthLevel.UNKNOWN, "Quorum may be lost, or etcdctl may lack the right address or certificate."


def _is_vote_lost(pasted: PastedOutput, voter: PastedEndpoint) -> bool:
    if voter.is_leaderless or voter.is_started is False:
        return True
    # A member that is merely silent may be voting on the other side of a partition.
    if voter.dial_error != "connection refused":
        return False
    # A wrong address refuses connections too.
    is_loopback = any(host in voter.label for host in _LOOPBACK_HOSTS)
    return voter.is_listed or not (pasted.has_all_members or is_loopback)


def _list_voters(pasted: PastedOutput) -> list[PastedEndpoint]:
    return [endpoint for endpoint in pasted.endpoints if not endpoint.is_learner]


def _is_fully_matched(pasted: PastedOutput) -> bool:
    return pasted.has_all_members and all(endpoint.is_listed for endpoint in pasted.endpoints)


def _is_fully_listed_without_fault(pasted: PastedOutput) -> bool:
    listed = (voter for voter in _list_voters(pasted) if voter.is_listed)
    return pasted.has_all_members and all(voter.has_passed for voter in listed)


def _list_faults(pasted: PastedOutput) -> Iterator[str]:
    failed = [f"{endpoint.label} {endpoint.fault}." for endpoint in pasted.endpoints if endpoint.fault]
    yield from failed if len(failed) < USUAL_NODE_COUNT else [f"{len(failed)} endpoints show a fault."]
    if len(leaders := [endpoint.label for endpoint in pasted.endpoints if endpoint.is_leader]) > 1:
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
    elif pasted.alarms:
        yield "An alarm is active."


def _list_good_signs(pasted: PastedOutput) -> Iterator[str]:
    if count := sum(endpoint.has_passed for endpoint in pasted.endpoints):
        yield f"{format_count(count, 'endpoint')} passed the health check."
    elif count := sum(endpoint.status_failure == "" for endpoint in pasted.endpoints):
        yield f"{format_count(count, 'endpoint')} answered."
        if {endpoint.is_leader for endpoint in pasted.endpoints} - {None} == {False}:
            yield "No leader is shown."
    elif pasted.endpoints:
        yield f"The output lists {format_count(len(pasted.endpoints), 'member')}, running or not."
    else:
        yield "The rows that were read show no fault of etcd."
