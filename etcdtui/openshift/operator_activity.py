"""Objects that show whether the etcd operator is working, and what its latest revision contains. No I/O.

The operator's status does not say when it was written, and after a restore it is the status from the backup.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from etcdtui.openshift.json_values import dict_at, moment, text_at, value_at

NAMESPACE, LEASE_NAME = "openshift-etcd-operator", "openshift-cluster-etcd-operator-lock"
LEASE = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/{LEASE_NAME}"
LOG_COMMAND = f"oc logs -n {NAMESPACE} deploy/etcd-operator"

_CONFIG_MAPS = "/api/v1/namespaces/openshift-etcd/configmaps"
_MEMBER_ID = re.compile(r"[0-9a-f]{1,16}")


def endpoints_path(revision: int) -> str:
    """Return the API path of the ConfigMap that lists the voters known to a revision."""
    return f"{_CONFIG_MAPS}/etcd-endpoints-{revision}"


def revision_path(revision: int) -> str:
    """Return the API path of the ConfigMap that is created with a revision."""
    return f"{_CONFIG_MAPS}/revision-status-{revision}"


def parse_renewal(lease: Mapping[str, Any]) -> float | None:
    """Return when the lease was last renewed, in epoch seconds by the operator's clock."""
    return moment(text_at(lease, "spec", "renewTime"))


def parse_voters(endpoints: Mapping[str, Any]) -> frozenset[int] | None:
    """Return the member IDs of the voters in an etcd-endpoints ConfigMap.

    Returns None for releases that list nodes there instead, and do not create a revision for a new voter.
    """
    keys = dict_at(endpoints, "data")
    if not keys or not all(_MEMBER_ID.fullmatch(key) for key in keys):
        return None
    return frozenset(int(key, 16) for key in keys)


def parse_creation(document: Mapping[str, Any]) -> float | None:
    """Return when an object was created, in epoch seconds by the API server's clock."""
    return moment(value_at(document, "metadata", "creationTimestamp"))
