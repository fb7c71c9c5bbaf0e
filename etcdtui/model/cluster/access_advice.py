"""Says why a host or a store cannot be reached, and what cures that. Findings and refusals share it."""

from dataclasses import dataclass

from etcdtui.advice_text import Advice
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import advise_on_api_access, is_host_outside_cluster
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault, SourceFailure

_CONNECTION_ADVICE = "Check the connection to the hosts, then try again."
NETWORK_ADVICE = "Check this machine's network and VPN, then the hosts' power."
_NETWORK_FAULTS = frozenset({Fault.SILENT, Fault.UNREACHABLE})


@dataclass(frozen=True, slots=True)
class AccessFault:
    """``cause`` is the error of a host or a store. ``cure`` is empty if none is known."""

    cause: str
    cure: str


def is_network_down(view: ClusterView) -> bool:
    """Return whether SSH gets no answer from any of several hosts, so that the cause lies elsewhere."""
    return len(view.hosts) > 1 and all(
        host.access_method is AccessMethod.SSH
        and host.link.problem is not None
        and host.link.problem.fault in _NETWORK_FAULTS
        for host in view.hosts
    )


def list_host_faults(view: ClusterView) -> list[AccessFault]:
    """List why the cluster's hosts cannot be reached, with the first host of each kind of fault."""
    health = assess_cluster_health(view)
    hosts = (host for host in view.hosts if not is_host_outside_cluster(view, health, host))
    problems = [host.link.problem for host in hosts if host.link.problem is not None]
    if problems and is_network_down(view):
        return [AccessFault(problems[0].message, NETWORK_ADVICE)]
    first_by_kind: dict[tuple[Fault, str], SourceFailure] = {}
    for problem in problems:  # each host key needs its own decision
        first_by_kind.setdefault((problem.fault, problem.host_key), problem)
    return [AccessFault(problem.message, problem.hint) for problem in first_by_kind.values()]


def list_access_faults(view: ClusterView) -> list[AccessFault]:
    """List why hosts cannot be reached, and why backup locations off the cluster cannot be listed."""
    if view.origin is not None:  # saved files
        return []
    problems = (listing.copies.problem for listing in view.locations if not listing.location.is_host)
    return [*list_host_faults(view), *(AccessFault(x.message, x.hint) for x in problems if x is not None)]


def advise_on_connection(view: ClusterView, fallback: str = _CONNECTION_ADVICE) -> str:
    """Return the next step for missing data: the cure of each failed connection, or else ``fallback``."""
    cures = (fault.cure for fault in list_host_faults(view))
    return advise_on_api_access(view) or Advice(*filter(None, cures)) or fallback
