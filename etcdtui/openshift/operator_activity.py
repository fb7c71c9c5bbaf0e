"""Objects that show whether the etcd operator is working, and what its latest revision contains. No I/O.

The operator's status does not say when it was written, and after a restore it is the status from the backup.
"""

import re
from base64 import b64encode
from collections.abc import Mapping
from typing import Any

from etcdtui.openshift.json_values import dict_at, parse_timestamp, text_at, value_at

NAMESPACE, LEASE_NAME = "openshift-etcd-operator", "openshift-cluster-etcd-operator-lock"
LEASE_PATH = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/{LEASE_NAME}"
LOG_COMMAND = f"oc logs -n {NAMESPACE} deploy/etcd-operator"

_CONFIG_MAPS_PATH = "/api/v1/namespaces/openshift-etcd/configmaps"
ENDPOINTS_PATH = f"{_CONFIG_MAPS_PATH}/etcd-endpoints"
POD_PATH = f"{_CONFIG_MAPS_PATH}/etcd-pod"
BUNDLES_PATH = f"{_CONFIG_MAPS_PATH}/etcd-all-bundles"
_MEMBER_ID_PATTERN = re.compile(r"[0-9a-f]{1,16}")


def build_endpoints_path(revision: int) -> str:
    """Return the API path of the ConfigMap that lists the voters known to a revision."""
    return f"{ENDPOINTS_PATH}-{revision}"


def build_pod_path(revision: int) -> str:
    """Return the API path of the ConfigMap with a revision's manifest and reason for a redeployment."""
    return f"{POD_PATH}-{revision}"


def parse_redeployment_reason(pod_config_map: Mapping[str, Any]) -> str:
    return text_at(pod_config_map, "data", "forceRedeploymentReason")


def parse_lease_renewal_time(lease: Mapping[str, Any]) -> float | None:
    """Return when the lease was last renewed, in epoch seconds by the operator's clock."""
    return parse_timestamp(text_at(lease, "spec", "renewTime"))


def parse_addresses(endpoints: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(sorted(map(str, dict_at(endpoints, "data").values())))


def parse_voters(endpoints: Mapping[str, Any]) -> frozenset[int] | None:
    """Return the member IDs of the voters in an etcd-endpoints ConfigMap.

    Returns None for releases that key it by address, and do not create a revision for a new voter. From 4.21,
    the keys are node names while the operator cannot list the members. Such a revision has no voters, and
    another follows.
    """
    addresses = dict_at(endpoints, "data")
    if all(key == b64encode(str(value).encode()).decode().rstrip("=") for key, value in addresses.items()):
        return None
    return frozenset(int(key, 16) for key in addresses if _MEMBER_ID_PATTERN.fullmatch(key))


def parse_creation_time(document: Mapping[str, Any]) -> float | None:
    """Return when an object was created, in epoch seconds by the API server's clock."""
    return parse_timestamp(value_at(document, "metadata", "creationTimestamp"))
