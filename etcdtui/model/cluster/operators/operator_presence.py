"""Tells OpenShift from plain etcd, also without an API."""

from __future__ import annotations

from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown

API_WAIT_ADVICE = "Wait until the API answers. As long as quorum holds, waiting does no harm."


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
