"""Assesses the health of the whole cluster from a view: a level, the quorum and a one-sentence summary.

Healthy means that all voters respond and that no invariant is violated.

Quorum is reported as lost only if enough voters are known not to be voting: they report it themselves, their
process is down, or two independent checks fail to reach them. A member that merely could not be queried is
not evidence. Neither is its silence towards other hosts, if the API has read from etcd since.
"""

from dataclasses import replace

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import (
    ELECTION_SECONDS,
    ClusterHealth,
    HealthLevel,
    are_nodes_forbidden,
    describe_member_state,
)
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.invariants.checks import check_invariants
from etcdtui.model.cluster.member_state import NO_QUORUM_STATES, MemberHealth, MemberState, build_member_rows
from etcdtui.model.cluster.partial_evidence import limit_verdict
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.quorum import Quorum, compute_quorum
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import READING_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, get_seen

API_TRANSIT_SECONDS = 5.0  # an answer that arrives this soon after a failure may be from before it


@cache_per_view
def assess_cluster_health(view: ClusterView) -> ClusterHealth:
    """Return the cluster's health as shown in the header and the member table."""
    rows = build_member_rows(view)
    health = replace(_assess_members(view, rows), invariants=check_invariants(view, rows))
    if _lacks_only_saved_answers(view, health):
        health = replace(health, level=HealthLevel.UNKNOWN)
    if view.pasted is not None:
        health = limit_verdict(
            view, view.pasted, health, _assess_from_operator_report(view, rows, health.quorum)
        )
    if not health.violations or health.level not in (HealthLevel.HEALTHY, HealthLevel.DEGRADED):
        return health
    sentences = [f"{violation.summary}." for violation in health.violations]
    # The quorum of a cluster that a restore has superseded is no comfort.
    is_superseded = any(violation.old_members and violation.member_ids for violation in health.violations)
    if not is_superseded and any(not row.is_voting and not row.member.learner for row in rows):
        sentences.append(health.summary)
    return replace(health, level=HealthLevel.DEGRADED, summary=" ".join(sentences))


def _lacks_only_saved_answers(view: ClusterView, health: ClusterHealth) -> bool:
    """Return whether nothing but a gap in the files speaks against a healthy cluster."""
    # A whole archive of gather keeps the verdict that it had live.
    if view.origin is None or (view.origin.has_hosts and not view.origin.problems):
        return False
    unhealthy = [row for row in health.members if not row.is_healthy and not row.member.learner]
    report = view.platform.etcd_report.member_report
    return (
        health.is_confirmed_by_etcd
        and {row.state for row in unhealthy} == {MemberState.UNKNOWN}
        and all(row.problem is None or row.problem.fault is Fault.NOT_QUERIED for row in unhealthy)
        and not health.violations
        and not _count_nodes_if_more_than_voters(view, health.quorum)
        and (report is None or report.available == report.members)
    )


def _assess_members(view: ClusterView, rows: tuple[MemberHealth, ...]) -> ClusterHealth:
    """Return the health according to the members' own states."""
    voters = [row for row in rows if not row.member.learner]
    quorum = compute_quorum([row.member for row in rows], [row.member.id for row in rows if row.is_voting])
    # See ``ClusterHealth`` for the meaning of the age.
    age = max((row.age for row in voters if row.is_voting and row.age is not None), default=None)
    if age is None:
        age = min((row.age for row in rows if row.age is not None), default=None)

    def make_health(level: HealthLevel, summary: str) -> ClusterHealth:
        return ClusterHealth(level, quorum, summary, "etcd", age, rows)

    unhealthy = [row for row in voters if not row.is_healthy]
    if quorum.has_majority:
        if not unhealthy:
            noun = "member" if quorum.voters == 1 else "members"
            healthy_summary = f"{quorum.voters}/{quorum.voters} {noun} healthy"
            node_count = _count_nodes_if_more_than_voters(view, quorum)
            if node_count:
                summary_with_nodes = f"{healthy_summary}, but the control plane has {node_count} nodes."
                return replace(
                    make_health(HealthLevel.DEGRADED, summary_with_nodes), expected_members=node_count
                )
            return make_health(HealthLevel.HEALTHY, f"{healthy_summary}.")
        quorum_counts = f"{quorum.healthy} of {quorum.voters} healthy, {quorum.needed} needed"
        return make_health(
            HealthLevel.DEGRADED, f"{_describe_members(view, unhealthy)}. Quorum holds: {quorum_counts}."
        )
    voting = [row for row in voters if row.is_voting]
    if voting:
        # A confirmed read needs a quorum, even if the members that took part are unreachable from here.
        read_summary = (
            f"{_describe_members(view, unhealthy)}. {voting[0].member.label} still serves quorum reads."
        )
        awaiting_replies = all(
            row.problem is None or row.problem.fault is Fault.NOT_QUERIED for row in unhealthy
        )
        return make_health(HealthLevel.UNKNOWN if awaiting_replies else HealthLevel.DEGRADED, read_summary)
    if _may_be_electing(view, voters, quorum):
        summary = f"The members may be electing a leader: {_describe_members(view, unhealthy)}."
        return replace(make_health(HealthLevel.DEGRADED, summary), is_electing=True)
    non_voting = [row for row in voters if _is_known_not_voting(view, row)]
    if _has_api_read_etcd_since_failures(view, non_voting):
        non_voting = [row for row in non_voting if not _may_be_cut_off(view, row)]
    if voters and quorum.voters - len(non_voting) < quorum.needed:
        return make_health(
            HealthLevel.NO_QUORUM,
            f"{quorum.healthy} of {quorum.voters} members healthy, {quorum.needed} needed: "
            f"{_describe_members(view, unhealthy)}.",
        )
    was_queried = any(
        row.problem is not None and row.problem.fault is not Fault.NOT_QUERIED for row in voters
    )
    if was_queried and _is_query_host_reachable(view):
        # etcd itself was queried, and the operator's report may be older.
        return make_health(
            HealthLevel.UNKNOWN, f"{_describe_members(view, unhealthy)}, seen from {view.query_host} only."
        )
    return _assess_from_operator_report(view, rows, quorum) or make_health(
        HealthLevel.UNKNOWN, _explain_unknown_health(view)
    )


def _may_be_electing(view: ClusterView, voters: list[MemberHealth], quorum: Quorum) -> bool:
    if view.host_gap is not None:  # Such files do not say since when a member has had no leader.
        return False
    leaderless = [row for row in voters if row.state in NO_QUORUM_STATES]
    unknown_count = sum(row.state in (MemberState.UNKNOWN, MemberState.TLS_ERROR) for row in voters)
    # A member reports that it has no leader before its next read fails.
    return len(leaderless) + unknown_count >= quorum.needed and any(
        view.now - (row.since or view.now) < ELECTION_SECONDS for row in leaderless
    )


def _count_nodes_if_more_than_voters(view: ClusterView, quorum: Quorum) -> int:
    """Return the number of control plane nodes if it exceeds the number of voters, and 0 otherwise.

    The count comes from the last API response, however old, because nodes rarely change. Without one, the
    configured hosts are counted, but only if the cluster cannot afford to lose a voter, because one of those
    hosts may have been removed permanently.
    """
    nodes = get_seen(view.last_platform.nodes, ())
    if nodes or view.required_voters:
        count = max(len(nodes), view.required_voters)  # a Node is deleted before its host is rebuilt
    else:
        count = 0 if quorum.fault_tolerance else len(view.hosts)
    return count if count > quorum.voters else 0


def _is_known_not_voting(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether the member is known not to be voting. One that is unreachable by only one path may still
    vote.
    """
    if row.state in NO_QUORUM_STATES or row.state is MemberState.UNSTARTED:
        return True
    fault = row.problem.fault if row.problem else None
    if fault in (Fault.REFUSED, Fault.DROPPED):
        return True
    if fault not in (Fault.SILENT, Fault.UNREACHABLE) or not _is_query_host_reachable(view):
        return False
    # Require a second piece of evidence: the member's host is unreachable too, the query ran on the
    # member's own host, or two hosts got the same result. With only one query host, its result must do.
    host = row.host
    if host is not None and (host.link.problem is not None or host.name == view.query_host):
        return True
    was_checked_from_two_hosts = len(view.checked_from) >= 2
    has_no_other_query_host = view.query_host_count <= 1 and view.query_host != ""
    return was_checked_from_two_hosts or has_no_other_query_host


def _may_be_cut_off(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether a network fault between the query host and the member would explain its failure."""
    is_local = row.host is not None and row.host.name == view.query_host
    return not is_local and row.problem is not None and row.problem.fault in (Fault.SILENT, Fault.UNREACHABLE)


def _has_api_read_etcd_since_failures(view: ClusterView, failed: list[MemberHealth]) -> bool:
    """Return whether the API has made a quorum read after all of these members had failed.

    A request for one object, without a resourceVersion, is such a read. A list may come from the API's cache.
    """
    platform = view.platform
    reading = platform.readings.get(ApiPart.ETCD_OPERATOR)
    if reading is None or reading.read_at is None or get_seen(platform.etcd_operator, None) is None:
        return False
    if view.host_gap is not None:  # such files do not say which answer came first
        return False
    if any(part.problem and part.problem.fault is Fault.SILENT for part in platform.readings.values()):
        return False  # quorum may have been lost halfway through the poll
    return all(
        row.since is not None
        and reading.read_at >= row.since + (0.0 if row.predates_monitoring else API_TRANSIT_SECONDS)
        for row in failed
    )


def _is_query_host_reachable(view: ClusterView) -> bool:
    query_host = next((host for host in view.hosts if host.name == view.query_host), None)
    return (
        query_host is not None and query_host.link.get_if_fresh(view.now, READING_MAX_AGE_SECONDS) is not None
    )


def _describe_members(view: ClusterView, rows: list[MemberHealth]) -> str:
    def describe(state: MemberState) -> str:
        is_unsaved = state is MemberState.UNKNOWN and view.origin is not None
        return "has no saved status" if is_unsaved else describe_member_state(state)

    return ", ".join(f"{row.member.label} {describe(row.state)}" for row in rows)


def _assess_from_operator_report(
    view: ClusterView, rows: tuple[MemberHealth, ...], observed_quorum: Quorum
) -> ClusterHealth | None:
    """Return the health that the etcd operator reports through the API, or None if there is no current
    report.
    """
    report = view.platform.etcd_report.member_report
    if report is None:
        return None
    most_voters = max(report.members, observed_quorum.voters)
    voter_count = report.members if isinstance(view.member_list, Unknown) else most_voters
    # The report lags behind saved failures. Live, a member that has failed here was queried only earlier.
    failed_states = (MemberState.DOWN, MemberState.UNRESPONSIVE, *NO_QUORUM_STATES)
    voters = [row for row in rows if not row.member.learner]
    down = [row for row in voters if row.state in failed_states and view.host_gap is not None]
    quorum = Quorum(voter_count, min(report.available, most_voters - len(down)))
    summary = f"The etcd operator reports: {report.message}."
    if view.origin is None:
        summary += " etcd itself was not queried."
    if down and (quorum.healthy < report.available or quorum.healthy == quorum.voters):
        summary = f"{_describe_members(view, down)}. {summary}"
    node_count = 0
    if not quorum.has_majority:
        # Without a quorum the operator cannot update its report, so this one is outdated.
        level = HealthLevel.UNKNOWN
    elif quorum.healthy == quorum.voters and not down:
        node_count = _count_nodes_if_more_than_voters(view, quorum)
        level = HealthLevel.DEGRADED if node_count else HealthLevel.HEALTHY
    else:
        level = HealthLevel.DEGRADED
    return ClusterHealth(level, quorum, summary, "operator", view.api.age(view.now), rows, node_count)


def _explain_unknown_health(view: ClusterView) -> str:
    """Return a sentence that says why etcd could not be queried."""
    manager = find_external_manager(view)
    if manager is not None and manager.is_hosted:
        return f"Not in this cluster: {manager.reason}."
    link_problems = [host.link.problem for host in view.hosts if host.link.problem]
    if view.hosts and len(link_problems) == len(view.hosts):
        return f"No host is reachable {view.hosts[0].failed_access_phrase}: {link_problems[0].message}"
    # Without a query host, explain why a host that is reachable cannot serve as one.
    unusable_hosts = [
        host
        for host in view.hosts
        if host.link.get_if_fresh(view.now, READING_MAX_AGE_SECONDS) is not None and not view.query_host
    ]
    for host in unusable_hosts:
        transport_status = (
            "SSH works" if host.access_method is AccessMethod.SSH else "Access via the API works"
        )
        if host.facts.problem is not None:
            return (
                f"{transport_status}, but etcd cannot be queried from {host.name}: "
                f"{host.facts.problem.message}"
            )
        if host.missing_tools:
            return f"{transport_status}, but etcd cannot be queried from {host.name}: {host.missing_tools[0]}"
    if view.api_problem and view.api.problem and not view.hosts:
        return f"The API is not responding: {view.api.problem.message}"
    if are_nodes_forbidden(view) and not view.hosts:
        return "This login cannot see any control plane nodes."
    if view.origin is not None:
        return f"Neither the members' answers nor the etcd operator's report are in {view.origin_label}."
    return "No response yet."
