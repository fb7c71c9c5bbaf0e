"""Which of the known hosts belong to the cluster. clusters.toml may still list one that was replaced. No I/O.

Any other host is left out only if the cluster itself says so. While it cannot be asked, such a host must
still be off, but the restore does not wait for it.
"""

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import is_host_outside_cluster
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.view import HostView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.procedures.restore.surveying.databases import is_member_list_current
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.surveying.survey_data import find_member_on_host


def is_surplus(survey: Survey, host: HostView) -> bool:
    """Return whether the cluster is complete without this host.

    If it is not, the host may be a lost one whose member and Node were removed.
    """
    view = survey.view
    own_hosts = [other.name for other in view.hosts if _is_own(survey, other)]
    members = view.members.value.members if view.members.value else view.stored_member_ids
    size = max(view.required_voters or USUAL_NODE_COUNT, len(members))
    return host.name not in own_hosts and len(own_hosts) >= size


def has_left(survey: Survey, host: HostView) -> bool:
    """Return whether the running cluster shows that the host is not part of it."""
    view, health = survey.view, assess_cluster(survey.view).health
    can_be_asked = health.quorum.has_majority and is_member_list_current(view)
    return can_be_asked and is_host_outside_cluster(view, health, host) and is_surplus(survey, host)


def _is_own(survey: Survey, host: HostView) -> bool:
    view = survey.view
    if get_seen(view.last_platform.find_node(host.node or host.name), None):
        return True
    if view.members.value:
        return find_member_on_host(view, host) is not None
    return any(
        entry.host == host.name and entry.is_usable and not entry.is_empty for entry in survey.survivors
    )
