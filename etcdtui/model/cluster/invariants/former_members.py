"""Recognises the members of a cluster that a restore has superseded, by the note in the restored data."""

from collections.abc import Sequence

from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen


def list_former_ids(view: ClusterView) -> dict[int, str]:
    """Return each noted ID with the host that has the restored data. That host may be down by now."""
    return {
        member_id: host.name
        for host in view.hosts
        if host.facts.value
        for member_id in get_seen(host.facts.value.former_members, ())
    }


def list_running_former_members(view: ClusterView, rows: Sequence[MemberHealth]) -> list[MemberHealth]:
    """Return the listed members that respond, although they belong to the old cluster."""
    former_ids = list_former_ids(view)
    return [row for row in rows if row.is_running and row.member.listed and row.member.id in former_ids]


def has_restored_leader(view: ClusterView) -> bool:
    """Return whether an etcd answers whose leader is none of the noted members."""
    statuses = [endpoint.status.get_if_fresh(view.now, endpoint.max_age) for endpoint in view.endpoints]
    statuses += [endpoint.status for endpoint in view.network.unlisted]
    former_ids = list_former_ids(view)
    return any(status and status.leader_id and status.leader_id not in former_ids for status in statuses)
