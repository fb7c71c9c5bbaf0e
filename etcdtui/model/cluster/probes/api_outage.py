"""When the API is down although etcd works, so that the hosts must be asked why."""

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import NO_RESPONSE_FAULTS, Fault

_OUTAGE_FAULTS = NO_RESPONSE_FAULTS | {Fault.TLS}


def is_api_down_beside_etcd(view: ClusterView) -> bool:
    """Return whether the API fails for another reason than this login, while etcd has quorum."""
    problem = view.api_problem
    if problem is None or problem.fault not in _OUTAGE_FAULTS:
        return False
    health = assess_cluster_health(view)
    return health.source == "etcd" and health.quorum.has_majority


def list_members_to_ask_about_api(view: ClusterView) -> set[int]:
    """Return the members whose probe would show why the API is down."""
    if not is_api_down_beside_etcd(view):
        return set()
    return {
        row.member.id
        for row in assess_cluster_health(view).members
        if row.host is not None and row.host.link.problem is None and row.host.access_method.has_host_access
    }
