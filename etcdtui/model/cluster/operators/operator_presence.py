"""Tells OpenShift from plain etcd, also without an API."""

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown

API_WAIT_ADVICE = "Wait until the API answers. As long as quorum holds, waiting does no harm."
NO_OPERATOR_REASON = "the cluster has no etcd operator"
MANUAL_REPLACEMENT_ADVICE = (
    "etcdtui replaces members only with OpenShift's etcd operator. "
    "Use the tool that installed this etcd, or follow etcd's guide “Runtime reconfiguration”."
)


def advise_on_missing_api(view: ClusterView) -> str:
    """Say how to get an API for a cluster that has none configured."""
    alternative = "" if view.api_route.allows_hosts else ", or set host_api = true in clusters.toml"
    return f"Open the cluster with a kubeconfig{alternative}."


def shows_etcd_operator(view: ClusterView) -> bool:
    """Return whether the API or else any host shows OpenShift's etcd operator."""
    has_operator = view.last_platform.has_etcd_operator
    if not isinstance(has_operator, Unknown):
        return has_operator
    # The operator installs the backup script on the host of every member.
    return any(host.facts.value and host.facts.value.has_backup_script for host in view.hosts)


def find_lack_of_operator(view: ClusterView, health: ClusterHealth) -> str:
    """Return what shows that no etcd operator adds the members, or "" if one may."""
    if view.api_configured:
        return NO_OPERATOR_REASON if view.platform.has_etcd_operator is False else ""
    hosts = [view.observe_host_files(row.host) for row in health.members if row.host and row.is_voting]
    if hosts and not any(isinstance(facts, Unknown) or facts.has_backup_script for facts in hosts):
        return "no host shows a sign of an etcd operator"
    return ""
