"""Objects that show whether the etcd operator works, and what its latest revision was made of. Pure.

Its status has no time of writing, and after a restore it is that of the backup.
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
    """The ConfigMap with the voters that a revision knows."""
    return f"{_CONFIG_MAPS}/etcd-endpoints-{revision}"


def revision_path(revision: int) -> str:
    """The ConfigMap that is created with a revision."""
    return f"{_CONFIG_MAPS}/revision-status-{revision}"


def parse_renewal(lease: Mapping[str, Any]) -> float | None:
    """When the lease was last renewed, in epoch seconds by the operator's clock."""
    return moment(text_at(lease, "spec", "renewTime"))


def parse_voters(endpoints: Mapping[str, Any]) -> frozenset[int] | None:
    """Their member IDs. None for releases that list nodes there, and make no revision for a voter."""
    keys = dict_at(endpoints, "data")
    if not keys or not all(_MEMBER_ID.fullmatch(key) for key in keys):
        return None
    return frozenset(int(key, 16) for key in keys)


def parse_creation(document: Mapping[str, Any]) -> float | None:
    """When an object was created, in epoch seconds by the API server's clock."""
    return moment(value_at(document, "metadata", "creationTimestamp"))
