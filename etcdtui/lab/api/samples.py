"""Serves the sample objects in the lab's etcd, so that they can be compared with a backup and recovered."""

import re
from typing import NamedTuple

from etcdtui.lab.api.selectors import matches_selectors
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import make_not_found_error
from etcdtui.lab.sample_objects import NAMESPACE_KIND, SAMPLE_KINDS, SHOP_NAMESPACES, SampleKind
from etcdtui.lab.sample_store import SampleStore

_VERSIONS = sorted({kind.api_version for kind in SAMPLE_KINDS})
_PATH_PATTERN = re.compile(r"/(?:api/(v1)|apis/([^/]+/[^/]+))(?:/namespaces/([^/]+))?/(\w+)(?:/([^/]+))?")
# samples with their replica sets and pods, and the leases that are renewed
_NAME_PATTERN = re.compile(r".+-\d{5}-[0-9a-f]{5}(-\w+){0,2}|holder-\d\d")
_KINDS = {(kind.api_version, kind.plural): kind for kind in SAMPLE_KINDS}


class SampleTarget(NamedTuple):
    """The samples that an API path refers to. An empty ``name`` means the collection."""

    kind: SampleKind
    namespace: str
    name: str


def parse_sample_path(path: str) -> SampleTarget | None:
    """Parse an API path. Return None if it does not refer to samples.

    Outside the shop's namespaces, collections belong to the simulated control plane, even those that it does
    not serve. There, only the name tells that an object is a sample.
    """
    if (match := _PATH_PATTERN.fullmatch(path)) is None:
        return None
    core_version, group_version, namespace, plural, name = match.groups("")
    kind = _KINDS.get((core_version or group_version, plural))
    if kind is None or (kind is NAMESPACE_KIND) == bool(namespace):
        return None
    if kind is NAMESPACE_KIND or namespace in SHOP_NAMESPACES or _NAME_PATTERN.fullmatch(name):
        return SampleTarget(kind, namespace, name)
    return None


def get_sample(store: SampleStore, target: SampleTarget) -> Document:
    """Return one object. Raises LabApiError."""
    body = store.find(*target)
    if body is None:
        raise make_not_found_error(target.kind.resource, target.name)
    return body


def list_samples(store: SampleStore, target: SampleTarget, query: dict[str, str]) -> Document:
    """Return the list of a collection. Raises LabApiError."""
    bodies, revision = store.list_objects(target.kind, target.namespace)
    return {
        "kind": f"{target.kind.kind}List",
        "apiVersion": target.kind.api_version,
        "metadata": {"resourceVersion": revision},
        "items": [strip_type_fields(body) for body in bodies if matches_selectors(body, query)],
    }


def strip_type_fields(body: Document) -> Document:
    """Return an object as an item of a list, which has no kind and apiVersion of its own."""
    return {field: value for field, value in body.items() if field not in ("kind", "apiVersion")}


def find_discovery_document(path: str) -> Document | None:
    """Return the sample kinds of an API version, or the versions of their group. Otherwise, return None."""
    for version in _VERSIONS:
        group, _, short_version = version.rpartition("/")
        if path == (f"/apis/{version}" if group else f"/api/{version}"):
            resources = [_describe_kind(kind) for kind in SAMPLE_KINDS if kind.api_version == version]
            return {"kind": "APIResourceList", "groupVersion": version, "resources": resources}
        if group and path == f"/apis/{group}":
            served = {"groupVersion": version, "version": short_version}
            return {
                "kind": "APIGroup",
                "apiVersion": "v1",
                "name": group,
                "versions": [served],
                "preferredVersion": served,
            }
    return None


def _describe_kind(kind: SampleKind) -> Document:
    return {
        "name": kind.plural,
        "singularName": kind.kind.lower(),
        "kind": kind.kind,
        "namespaced": kind is not NAMESPACE_KIND,
        "verbs": ["create", "get", "list", "patch"],
    }
