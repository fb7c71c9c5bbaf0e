"""Checks the invariants of a cluster. The verdict, the findings, the diagnosis and maintenance share the
result.

HEALTHY claims that these invariants hold, and not just that no known fault was found. A check that was not
made is therefore never reported as passed.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.cluster.invariants.api_caches import CacheState, CacheSurvey
from etcdtui.model.cluster.invariants.former_members import list_former_ids, list_running_former_members
from etcdtui.model.cluster.invariants.observations import PeerPortCheck, PortState, UnlistedEndpoint
from etcdtui.model.cluster.invariants.revisions import RevisionGap, compare_revisions
from etcdtui.model.cluster.member_state import MemberHealth, MemberState, build_member_rows
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.model.membership.members import Member, parse_url_host
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import format_count, format_duration, join_with_and, sanitize

STALLED_WRITE_SECONDS = (
    3.0  # A healthy cluster commits in milliseconds, and an election takes a second or two.
)
UNLISTED_ENDPOINT_MAX_AGE_SECONDS = 45.0


class Invariant(StrEnum):
    """A condition that holds in a healthy cluster. The values appear in JSON output and must never change."""

    ONE_CLUSTER = "one-cluster"
    NO_ALARM = "no-alarm"
    WRITES_COMMIT = "writes-commit"
    SAME_REVISION = "same-revision"
    PEERS_REACHABLE = "peers-reachable"
    API_CURRENT = "api-current"


class InvariantState(StrEnum):
    """The result of checking an invariant. The values appear in JSON output and must never change."""

    HOLDS = "holds"
    VIOLATED = "violated"
    PENDING = "pending"  # the result will be known in a few seconds
    NOT_CHECKED = "not-checked"


@dataclass(frozen=True, slots=True)
class InvariantCheck:
    """The state of one invariant.

    ``summary`` states it in a sentence without a full stop, ``details`` are the evidence for a violation, and
    ``member_ids`` are the members at fault, if they are known.
    """

    invariant: Invariant
    state: InvariantState
    summary: str
    details: tuple[str, ...] = ()
    member_ids: frozenset[int] = frozenset()
    old_members: tuple[str, ...] = ()  # those that run a cluster which a restore has superseded

    @property
    def is_violated(self) -> bool:
        return self.state is InvariantState.VIOLATED


# For a saved view, in which a check that needs more time never ends.
_UNFINISHED_SUMMARIES = {
    Invariant.ONE_CLUSTER: "Hosts without a member were not checked",
    Invariant.WRITES_COMMIT: "No write was seen to commit",
    Invariant.SAME_REVISION: "The revisions seem to differ, but one answer does not prove it",
    Invariant.PEERS_REACHABLE: "The peer ports were not checked",
    Invariant.API_CURRENT: "The API servers were not checked for stale data",
}


def check_invariants(view: ClusterView, rows: Sequence[MemberHealth]) -> tuple[InvariantCheck, ...]:
    """Check every invariant among the members that respond, in the order of ``Invariant``."""
    one_cluster, same_revision = _check_one_cluster(view, rows), _check_revisions(view, rows)
    checks = (
        one_cluster,
        _check_alarms(view, rows),
        _check_commits(rows),
        same_revision,
        _check_peer_ports(view, rows),
        _check_api_caches(view, rows, do_members_differ=one_cluster.is_violated or same_revision.is_violated),
    )
    return tuple(map(_give_up_pending_check, checks)) if view.origin else checks


def _give_up_pending_check(check: InvariantCheck) -> InvariantCheck:
    if check.state is not InvariantState.PENDING:
        return check
    return InvariantCheck(check.invariant, InvariantState.NOT_CHECKED, _UNFINISHED_SUMMARIES[check.invariant])


# -- one cluster


def list_unlisted_urls(view: ClusterView) -> tuple[str, ...]:
    """Return the client URLs that a host's configuration has, but the member list does not."""
    member_list = view.member_list
    if isinstance(member_list, Unknown):
        return ()
    listed_urls = {url for member in member_list.members for url in member.client_urls}
    return tuple(url for url in view.network.candidate_urls if url not in listed_urls)


def _check_one_cluster(view: ClusterView, rows: Sequence[MemberHealth]) -> InvariantCheck:
    invariant = Invariant.ONE_CLUSTER
    member_list = view.member_list
    own_names = [row.member.label for row in rows if row.is_running]
    has_ids = any(
        row.is_current and row.status and (row.status.cluster_id or not view.pasted) for row in rows
    )
    if isinstance(member_list, Unknown) or not has_ids:
        return InvariantCheck(invariant, InvariantState.NOT_CHECKED, "The cluster IDs were not compared")
    unlisted_urls = list_unlisted_urls(view)
    unlisted = [
        endpoint
        for endpoint in view.network.unlisted
        if endpoint.url in unlisted_urls
        and view.now - endpoint.checked_at <= UNLISTED_ENDPOINT_MAX_AGE_SECONDS
    ]
    if old_cluster := _find_old_cluster(view, rows, unlisted):
        return old_cluster
    names_by_cluster_id: dict[int, list[str]] = {}
    foreign_ids = set()
    for row in rows:
        if row.is_current and row.status and row.status.cluster_id not in (0, member_list.cluster_id):
            names_by_cluster_id.setdefault(row.status.cluster_id, []).append(row.member.label)
            foreign_ids.add(row.member.id)
    for endpoint in unlisted:
        if endpoint.status is not None and _is_separate_cluster(view, endpoint):
            names_by_cluster_id.setdefault(endpoint.status.cluster_id, []).append(_name_endpoint(endpoint))
    if names_by_cluster_id:
        details = (
            [f"Cluster {member_list.cluster_id:x} runs on {join_with_and(own_names)}"] if own_names else []
        )
        for cluster_id, names in names_by_cluster_id.items():
            label = "with the same ID" if cluster_id == member_list.cluster_id else f"{cluster_id:x}"
            details.append(f"A separate cluster {label} runs on {join_with_and(names)}")
        other_names = join_with_and([name for names in names_by_cluster_id.values() for name in names])
        summary = f"The control plane is split: another cluster runs on {other_names}"
        return InvariantCheck(
            invariant, InvariantState.VIOLATED, summary, tuple(details), frozenset(foreign_ids)
        )
    if len(unlisted) < len(unlisted_urls):
        return InvariantCheck(invariant, InvariantState.PENDING, "Hosts without a member are being checked")
    if unanswered := [_name_endpoint(endpoint) for endpoint in unlisted if endpoint.query_failed]:
        summary = f"It is unknown whether another etcd runs on {join_with_and(unanswered)}"
        return InvariantCheck(invariant, InvariantState.NOT_CHECKED, summary)
    return InvariantCheck(invariant, InvariantState.HOLDS, "Every etcd that responds belongs to this cluster")


def _find_old_cluster(
    view: ClusterView, rows: Sequence[MemberHealth], unlisted: Sequence[UnlistedEndpoint]
) -> InvariantCheck | None:
    """The member list may be that of either cluster, and a quorum restore keeps the cluster's ID."""
    former_ids, listed = list_former_ids(view), list_running_former_members(view, rows)
    names = {row.member.id: row.member.label for row in listed}
    for endpoint in unlisted:
        if endpoint.status is not None and endpoint.status.member_id in former_ids:
            names[endpoint.status.member_id] = _name_endpoint(endpoint)
    if not names:
        return None
    old_members = tuple(sorted(names.values()))
    restored_hosts = join_with_and(sorted({former_ids[member_id] for member_id in names}))
    return InvariantCheck(
        Invariant.ONE_CLUSTER,
        InvariantState.VIOLATED,
        f"The cluster from before a restore is running again on {join_with_and(old_members)}",
        (
            f"The restored data is on {restored_hosts}",
            "It does not get what clients write to the old cluster",
        ),
        frozenset(row.member.id for row in listed),
        old_members,
    )


def _is_separate_cluster(view: ClusterView, endpoint: UnlistedEndpoint) -> bool:
    member_list, status = view.member_list, endpoint.status
    if isinstance(member_list, Unknown) or status is None:
        return False
    if status.cluster_id != member_list.cluster_id:
        return True
    # A quorum restore keeps the cluster ID. A member that is joining or leaving follows a listed leader.
    return endpoint.has_quorum and all(member.id != status.leader_id for member in member_list.members)


def _name_endpoint(endpoint: UnlistedEndpoint) -> str:
    """Return the name that the etcd at an unlisted address has in its own cluster, or else its address."""
    member_id = endpoint.status.member_id if endpoint.status else 0
    members = endpoint.members.members if endpoint.members else ()
    name = next((member.name for member in members if member.id == member_id), "")
    return sanitize(name or parse_url_host(endpoint.url), 100)


# -- alarms and writes


def list_active_alarms(rows: Iterable[MemberHealth]) -> tuple[str, ...]:
    """Return the kinds of alarm that the cluster reports, whichever member they name."""
    return tuple(
        sorted({kind for row in rows if row.is_running and row.status for kind in row.status.alarms})
    )


def list_removed_alarm_members(rows: Sequence[MemberHealth]) -> list[int]:
    """Return the IDs that the CORRUPT alarms name, if none of them belongs to a listed member."""
    named_ids = {
        member_id for row in rows if row.is_running and row.status for member_id in row.status.corrupt_members
    }
    is_list_known = all(row.member.listed for row in rows)
    # Early releases of etcd 3.5 raise the alarm with ID 0, which names nobody.
    if not is_list_known or 0 in named_ids or any(row.member.id in named_ids for row in rows):
        return []
    return sorted(named_ids)


def list_known_alarms(view: ClusterView, rows: Iterable[MemberHealth]) -> tuple[str, ...]:
    return list_active_alarms(rows) or (view.origin.alarms if view.origin else ())


def _check_alarms(view: ClusterView, rows: Sequence[MemberHealth]) -> InvariantCheck:
    alarms = list_known_alarms(view, rows)
    is_cut_off = view.pasted is not None and all(member.errors is None for member in view.pasted.members)
    if not alarms and (is_cut_off or not any(row.is_running for row in rows)):
        return InvariantCheck(Invariant.NO_ALARM, InvariantState.NOT_CHECKED, "The alarms were not read")
    if alarms:
        subject = "alarm is" if len(alarms) == 1 else "alarms are"
        summary = f"The {join_with_and(alarms)} {subject} active, so etcd is rejecting writes"
        return InvariantCheck(Invariant.NO_ALARM, InvariantState.VIOLATED, summary)
    return InvariantCheck(Invariant.NO_ALARM, InvariantState.HOLDS, "No alarm is active")


def _check_commits(rows: Sequence[MemberHealth]) -> InvariantCheck:
    """Check from etcd's own counters that the clients' writes commit, without writing anything."""
    invariant = Invariant.WRITES_COMMIT
    voting = [
        (row, row.status, row.endpoint) for row in rows if row.is_voting and row.status and row.endpoint
    ]
    commit_index = max((status.raft_index for _, status, _ in voting), default=0)
    # A member that lags, or that is still applying, has writes waiting although the cluster commits.
    waits = {
        row.member.label: wait
        for row, status, endpoint in voting
        if (wait := endpoint.progress.commit_wait) is not None
        and wait.waiting_since is not None
        and min(wait.counters.committed, status.raft_applied) >= commit_index
    }
    stalled = {name: wait for name, wait in waits.items() if wait.waited_seconds >= STALLED_WRITE_SECONDS}
    if stalled:
        duration = format_duration(max(wait.waited_seconds for wait in stalled.values()))
        details = (
            f"The commit index has stayed at {commit_index} for at least {duration}",
            f"Writes are waiting or timing out on {join_with_and(list(stalled))}",
            "There is a leader, and quorum reads succeed",
        )
        return InvariantCheck(invariant, InvariantState.VIOLATED, "Writes are not being committed", details)
    if list_active_alarms(rows):  # etcd commits a write before it rejects it
        return InvariantCheck(invariant, InvariantState.NOT_CHECKED, "Commits say nothing during an alarm")
    if any(endpoint.progress.has_committed for _, _, endpoint in voting):
        return InvariantCheck(invariant, InvariantState.HOLDS, "Writes are being committed")
    scraped = [endpoint.metrics for _, _, endpoint in voting if endpoint.transport is EndpointTransport.PIPE]
    if waits or any(metrics.read_at is None and metrics.problem is None for metrics in scraped):
        return InvariantCheck(invariant, InvariantState.PENDING, "Waiting to see a write commit")
    if voting and all(endpoint.progress.commit_wait is not None for _, _, endpoint in voting):
        return InvariantCheck(invariant, InvariantState.HOLDS, "No write is waiting")
    summary = "No write was seen, and etcd's counters could not be read"
    return InvariantCheck(invariant, InvariantState.NOT_CHECKED, summary)


# -- revisions


def _check_revisions(view: ClusterView, rows: Sequence[MemberHealth]) -> InvariantCheck:
    invariant = Invariant.SAME_REVISION
    comparison = compare_revisions(view)
    if comparison.gaps:
        minority = [row.member.label for row in rows if row.member.id in comparison.minority_ids]
        if restored := [row.member.label for row in rows if row.member.id in comparison.restored_ids]:
            verb = "has" if len(restored) == 1 else "have"
            summary = (
                f"Only {join_with_and(restored)} {verb} the restored data, not {join_with_and(minority)}"
            )
        elif minority:
            verb = "holds" if len(minority) == 1 else "hold"
            summary = f"{join_with_and(minority)} {verb} different data than the other members"
        else:
            summary = "The members hold different data, and no majority agrees"
        details = describe_gaps(comparison.gaps, rows)
        return InvariantCheck(invariant, InvariantState.VIOLATED, summary, details, comparison.minority_ids)
    if comparison.is_in_doubt:
        return InvariantCheck(
            invariant, InvariantState.PENDING, "The revisions may differ, and are being compared again"
        )
    if len(comparison.compared_ids) < min(2, len(rows)) or not rows:
        return InvariantCheck(invariant, InvariantState.NOT_CHECKED, "The revisions were not compared")
    return InvariantCheck(invariant, InvariantState.HOLDS, "The revisions agree")


def describe_gaps(all_gaps: Sequence[RevisionGap], rows: Sequence[MemberHealth]) -> tuple[str, ...]:
    labels = {row.member.id: row.member.label for row in rows}
    details = []
    for behind_id in dict.fromkeys(gap.behind_id for gap in all_gaps):
        gaps = [gap for gap in all_gaps if gap.behind_id == behind_id]
        revisions = format_count(min(gap.revisions for gap in gaps), "revision")
        ahead = join_with_and([labels[gap.ahead_id] for gap in gaps])
        details.append(
            f"At the same applied index, {labels[behind_id]} is at least {revisions} behind {ahead}"
        )
    return tuple(details)


# -- peer ports


def list_peer_links(rows: Sequence[MemberHealth]) -> list[tuple[MemberHealth, MemberHealth]]:
    """Return the (source, target) pairs of running members between which a connection should work."""
    running = [row for row in rows if row.is_running and row.member.listed]
    return [
        (source, target)
        for source in running
        for target in running
        if source is not target and target.member.peer_urls
    ]


def find_peer_port_check(
    view: ClusterView, source: MemberHealth, target: MemberHealth
) -> PeerPortCheck | None:
    return view.network.checks_by_link.get((source.member.id, target.member.id))


def is_peer_port_blocked(check: PeerPortCheck, target: MemberHealth) -> bool:
    """Return whether two attempts in a row were blocked while the target's etcd was running throughout."""
    if not check.state.is_blocked or check.blocked_before_at is None or target.endpoint is None:
        return False
    responding_since = target.endpoint.progress.responding_since
    has_responded_between = (target.endpoint.status.read_at or 0.0) > check.blocked_before_at
    return (
        responding_since is not None and responding_since <= check.blocked_before_at and has_responded_between
    )


def list_blocked_peers(view: ClusterView, row: MemberHealth) -> list[Member]:
    """Return the members whose peer port this member cannot reach, or that cannot reach its own."""
    peers = []
    for source, target in list_peer_links(build_member_rows(view)):
        if row.member.id not in (source.member.id, target.member.id):
            continue
        check = find_peer_port_check(view, source, target)
        if check is not None and is_peer_port_blocked(check, target):
            peers.append(target.member if source.member.id == row.member.id else source.member)
    return list(dict.fromkeys(peers))


def _check_peer_ports(view: ClusterView, rows: Sequence[MemberHealth]) -> InvariantCheck:
    invariant = Invariant.PEERS_REACHABLE
    blocked: list[tuple[MemberHealth, MemberHealth, PortState]] = []
    unchecked_sources: list[str] = []
    is_pending = False
    links = list_peer_links(rows)
    for source, target in links:
        check = find_peer_port_check(view, source, target)
        if check is not None and is_peer_port_blocked(check, target):
            blocked.append((source, target, check.state))
        elif check is None or check.state.is_blocked:
            is_pending = True
        elif check.state is PortState.NOT_CHECKED:
            unchecked_sources.append(source.member.label)
    if blocked:
        return _describe_blocked_ports(blocked)
    if is_pending:
        return InvariantCheck(invariant, InvariantState.PENDING, "The peer ports are being checked")
    if unchecked_sources:
        sources = join_with_and(list(dict.fromkeys(unchecked_sources)))
        return InvariantCheck(
            invariant, InvariantState.NOT_CHECKED, f"The peer ports were not checked from {sources}"
        )
    if not links and [row.state for row in rows] != [MemberState.HEALTHY]:
        return InvariantCheck(invariant, InvariantState.NOT_CHECKED, "The peer ports were not checked")
    return InvariantCheck(invariant, InvariantState.HOLDS, "The members reach each other's peer ports")


def _describe_blocked_ports(
    blocked: Sequence[tuple[MemberHealth, MemberHealth, PortState]],
) -> InvariantCheck:
    sources = list(dict.fromkeys(source.member for source, _, _ in blocked))
    targets = list(dict.fromkeys(target.member for _, target, _ in blocked))
    source_names = join_with_and([member.label for member in sources])
    target_names = join_with_and([member.label for member in targets])
    at_fault = targets
    if len(targets) == 1:
        summary = f"The peer port of {target_names} is not reachable from {source_names}"
    elif len(sources) == 1:
        summary = f"{source_names} cannot reach the peer ports of {target_names}"
        at_fault = sources
    else:
        summary = f"The peer ports of {target_names} are not reachable from every member"
        on_every_link = [
            member
            for member in targets
            if all(member in (row.member, other.member) for row, other, _ in blocked)
        ]
        at_fault = on_every_link or targets
    details = tuple(
        f"From {source.member.label}, the connection to {sanitize(target.member.address, 100)} {state}"
        for source, target, state in blocked
    )
    member_ids = frozenset(member.id for member in at_fault)
    return InvariantCheck(Invariant.PEERS_REACHABLE, InvariantState.VIOLATED, summary, details, member_ids)


# -- the caches of the API servers


def find_cache_survey(view: ClusterView, rows: Sequence[MemberHealth]) -> CacheSurvey | None:
    """Return the last survey, unless every voter has been away since, as in a restore."""
    survey = view.api_caches
    progresses = (row.endpoint.progress for row in rows if row.is_voting and row.endpoint)
    if survey and any((progress.responding_since or 0.0) <= survey.started_at for progress in progresses):
        return survey
    return None


def list_accessible_hosts(view: ClusterView) -> frozenset[str]:
    """Return the hosts that respond, and on which commands run outside etcd's pod."""
    return frozenset(
        host.name
        for host in view.hosts
        if host.access_method.has_host_access and host.link.read_at is not None and not host.link.problem
    )


def _check_api_caches(
    view: ClusterView, rows: Sequence[MemberHealth], *, do_members_differ: bool
) -> InvariantCheck:
    invariant = Invariant.API_CURRENT
    not_checked_summary = "The API servers were not checked for stale data"
    if do_members_differ or not any(row.is_voting for row in rows):  # there is nothing to compare with
        return InvariantCheck(invariant, InvariantState.NOT_CHECKED, not_checked_summary)
    survey = find_cache_survey(view, rows)
    if survey and (stale := survey.select(CacheState.STALE)):
        hosts = [check.host for check in stale if check.host]
        summary = f"{_name_api_servers(hosts)} {'are' if len(hosts) > 1 else 'is'} serving stale data"
        details = tuple(check.detail for check in stale if check.host or not hosts)
        member_ids = frozenset(row.member.id for row in rows if row.host and row.host.name in hosts)
        return InvariantCheck(invariant, InvariantState.VIOLATED, summary, details, member_ids)
    if (
        survey is None
        or survey.select(CacheState.LAGGING)
        or survey.skipped_hosts & list_accessible_hosts(view)
    ):
        return InvariantCheck(
            invariant, InvariantState.PENDING, "The API servers are being compared with etcd"
        )
    current, unchecked = survey.select(CacheState.CURRENT), survey.select(CacheState.NOT_CHECKED)
    if current and not unchecked:
        return InvariantCheck(invariant, InvariantState.HOLDS, "The API servers' caches agree with etcd")
    if any(check.host for check in current):
        servers = _name_api_servers([check.host for check in unchecked])
        not_checked_summary = f"{servers} could not be checked for stale data"
    elif current:
        not_checked_summary = "Without SSH, only one API server was checked for stale data"
    reasons = tuple(dict.fromkeys(check.detail for check in unchecked))
    return InvariantCheck(invariant, InvariantState.NOT_CHECKED, not_checked_summary, reasons)


def _name_api_servers(hosts: Sequence[str]) -> str:
    if not hosts:
        return "At least one API server"
    return f"The API {'servers' if len(hosts) > 1 else 'server'} on {join_with_and(hosts)}"
