"""Requests that show what an API server holds in its cache, and their responses. No I/O.

A list with ``resourceVersion=0`` is served from the cache, even while etcd has no quorum. Each kind has its
own cache, and a list carries the last revision that this cache has seen.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.openshift.watches import TEST_WATCH_PATH

NODE_LEASES_PATH: Final = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
"""Leases are renewed every few seconds, so their cache is the closest to etcd's revision."""

_EMPTY_CACHED_LIST_QUERY: Final = "resourceVersion=0&labelSelector=etcdtui%3Dnothing"
REVISION_PATHS: Final = tuple(
    f"{path}?{_EMPTY_CACHED_LIST_QUERY}" for path in (TEST_WATCH_PATH, NODE_LEASES_PATH)
)


def parse_resource_version(document: Mapping[str, Any]) -> int:
    """Return the etcd revision of an object or a list. Raises UnexpectedOutput."""
    try:
        return int(document["metadata"]["resourceVersion"])
    except (KeyError, TypeError, ValueError) as error:
        raise UnexpectedOutput("The API server sent a response without a resourceVersion.") from error
