"""Requests that show what an API server holds in its cache, and their responses. No I/O.

A list with ``resourceVersion=0`` is served from the cache, even while etcd is stopped. But a member without a
leader ends the caches' watches, and then they answer nothing. Each kind has its own cache, and a list carries
the last revision that this cache has seen.
"""

from base64 import b64decode
from collections.abc import Mapping
from typing import Any, Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.model.cluster.invariants.api_caches import ObjectVersions
from etcdtui.openshift.api_objects import NAMESPACE
from etcdtui.openshift.json_values import dicts_at, value_at
from etcdtui.openshift.watches import TEST_WATCH_PATH

NODE_LEASES_PATH: Final = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
"""Leases are renewed every few seconds, so their cache is the closest to etcd's revision."""

_EMPTY_CACHED_LIST_QUERY: Final = "resourceVersion=0&labelSelector=etcdtui%3Dnothing"
REVISION_PATHS: Final = tuple(
    f"{path}?{_EMPTY_CACHED_LIST_QUERY}" for path in (TEST_WATCH_PATH, NODE_LEASES_PATH)
)

# Every restore changes these objects, because the operator then creates new static pod revisions.
COMPARED_OBJECTS_PATH: Final = f"{TEST_WATCH_PATH}?resourceVersion=0"
COMPARED_KEY_PREFIX: Final = f"/kubernetes.io/configmaps/{NAMESPACE}/"


def parse_resource_version(document: Mapping[str, Any]) -> int:
    """Return the etcd revision of an object or a list. Raises UnexpectedOutput."""
    try:
        return int(document["metadata"]["resourceVersion"])
    except (KeyError, TypeError, ValueError) as error:
        raise UnexpectedOutput("The API server sent a response without a resourceVersion.") from error


def parse_cached_versions(document: Mapping[str, Any]) -> ObjectVersions:
    """Parse the response to ``COMPARED_OBJECTS_PATH``. Raises UnexpectedOutput."""
    items = dicts_at(document, "items")
    versions = {str(value_at(item, "metadata", "name")): parse_resource_version(item) for item in items}
    return ObjectVersions(parse_resource_version(document), versions)


def parse_stored_versions(response: Mapping[str, Any], requested_revision: int) -> ObjectVersions:
    """Parse etcd's keys below ``COMPARED_KEY_PREFIX``. Raises UnexpectedOutput."""
    try:
        versions = {
            b64decode(entry["key"]).decode().removeprefix(COMPARED_KEY_PREFIX): int(entry["mod_revision"])
            for entry in dicts_at(response, "kvs")
        }
        return ObjectVersions(requested_revision or int(response["header"]["revision"]), versions)
    except (KeyError, TypeError, ValueError) as error:
        raise UnexpectedOutput("etcdctl listed the ConfigMaps without their keys or revisions.") from error
