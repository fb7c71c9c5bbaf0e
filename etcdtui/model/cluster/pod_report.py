"""Tells whether the API's state of an etcd pod is only the last one that its kubelet could report."""

from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import format_duration


def explain_old_pod_report(view: ClusterView, row: MemberHealth) -> str:
    """Return why the pod's state may be old, as a clause, or ""."""
    if row.is_current:
        return ""
    node = get_seen(view.last_platform.find_node(row.member.name), None)
    if node is not None and not node.ready:
        seconds = node.count_unready_seconds(view.now)
        return (
            f"its node has not been Ready for {format_duration(seconds)}"
            if seconds > 0
            else "its node is not Ready"
        )
    return "its host cannot be reached" if row.host is not None and row.host.link.problem is not None else ""
