"""Views of a cluster whose members all respond, but in which one invariant is violated."""

from dataclasses import replace

from etcdtui.model.cluster.invariants.observations import (
    MemberProgress,
    NetworkSurvey,
    PortState,
    RaftPosition,
    UnlistedEndpoint,
)
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import MemberList, ProposalCounters
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    NOW,
    make_endpoint,
    make_healthy_view,
    make_member,
    make_member_status,
    make_open_network,
    make_view_with_endpoints,
)


def make_idle_endpoint(number: int, revision: int = 900, *scrapes: tuple[float, int, int]) -> EndpointView:
    """Return a member whose commit index stands still. A scrape is (age, pending writes, failed writes)."""
    progress = MemberProgress((RaftPosition(1000, 1000, revision),) * 2, NOW - 60)
    for age, pending, failed in scrapes or ((1.0, 0, 0),):
        progress = progress.with_counters(ProposalCounters(pending, failed, 1000), NOW - age)
    status = Reading(make_member_status(number, revision=revision), NOW - 0.5)
    return make_endpoint(number, status=status, progress=progress)


def make_view_with_revisions(*revisions: int) -> ClusterView:
    return make_view_with_endpoints(
        *(make_idle_endpoint(number, revision) for number, revision in enumerate(revisions, 1))
    )


def make_view_with_scrapes(*scrapes: tuple[float, int, int]) -> ClusterView:
    """Return an idle cluster in which the second member's metrics were scraped with these results."""
    return make_view_with_endpoints(
        make_idle_endpoint(1), make_idle_endpoint(2, 900, *scrapes), make_idle_endpoint(3)
    )


def make_view_with_alarm(error: str) -> ClusterView:
    return make_view_with_endpoints(
        *(make_endpoint(n, status=Reading(make_member_status(n, errors=(error,)), NOW)) for n in (1, 2, 3))
    )


def make_blocked_network(*links: tuple[int, int], blocked_before_at: float | None = NOW - 5) -> NetworkSurvey:
    """Return checks in which the given (source, target) links, by member number, are refused."""
    blocked_ids = {(0xA0 + source, 0xA0 + target) for source, target in links}
    checks = []
    for check in make_open_network().peer_ports:
        if (check.source_id, check.target_id) in blocked_ids:
            check = replace(
                check, state=PortState.REFUSED, started_at=NOW - 2, blocked_before_at=blocked_before_at
            )
        checks.append(check)
    return NetworkSurvey(tuple(checks))


def make_lone_member_view(has_quorum: bool = True, **status_changes: object) -> ClusterView:
    """Return a cluster that lists only masternode1, while another etcd responds on masternode2."""
    url = make_member(2).client_urls[0]
    status = make_member_status(2, **status_changes)
    other_list = MemberList(status.cluster_id, (make_member(2), make_member(3)))
    unlisted = UnlistedEndpoint(url, NOW - 1, status, other_list, has_quorum)
    return make_healthy_view(
        members=Reading(MemberList(0xC1, (make_member(1),), 0xA1), NOW - 1),
        endpoints=(make_endpoint(1),),
        network=NetworkSurvey(candidate_urls=(url,), unlisted=(unlisted,)),
    )
