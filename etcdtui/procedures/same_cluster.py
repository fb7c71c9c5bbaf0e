"""Refuses to start or resume a procedure while it is unclear which cluster the user means."""

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault
from etcdtui.procedures.kinds import get_kind
from etcdtui.text import sanitize


def get_live_cluster_id(view: ClusterView) -> str:
    """Return OpenShift's cluster ID, or "" if it is unknown or only remembered."""
    return "" if view.is_cluster_id_cached else view.openshift.cluster_id


def get_confirmed_cluster_id(view: ClusterView) -> str:
    """Return the cluster ID that the hosts' own data shows, or "". A kubeconfig may be another cluster's."""
    return view.stored_openshift.cluster_id if view.stored_openshift.version else ""


def require_same_cluster(view: ClusterView, kind_name: str, planned_id: str = "") -> None:
    """Raise NotAllowed if the hosts, the kubeconfig and a resumed run are not of one cluster.

    A wrong kubeconfig does not stop backups, which nobody may be watching.
    """
    kind, problem = get_kind(kind_name), view.api.problem
    if problem is not None and problem.fault is Fault.OTHER_CLUSTER and (kind.needs_locks or kind.uses_api):
        raise NotAllowed(problem.message, problem.hint, code=Refusal.OTHER_CLUSTER)
    live_id = get_live_cluster_id(view)
    if not planned_id or live_id in ("", planned_id):
        return
    planned, live = sanitize(planned_id, 60), sanitize(live_id, 60)
    if live_id != get_confirmed_cluster_id(view):  # only the login says so, and the hosts may be right
        raise NotAllowed(
            f"The kubeconfig leads to cluster {live}, but the run belongs to cluster {planned}.",
            "Resume it with a kubeconfig of the run's cluster, or with none.",
            code=Refusal.OTHER_CLUSTER,
        )
    raise NotAllowed(
        f"The run was planned for cluster {planned}, but {view.name} now leads to cluster {live}.",
        "Resume it with the kubeconfig and the hosts that it started with, or abandon it.",
        code=Refusal.OTHER_CLUSTER,
    )
