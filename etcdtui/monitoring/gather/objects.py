"""Collects the API objects that a view is made from, by recording the requests that read its parts."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from etcdtui.errors import NotFound
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.view import API_SUBJECT
from etcdtui.monitoring.api_reader import ApiReadings
from etcdtui.monitoring.gather.collection import Collection, Gap, merge_collections, unwrap_collection
from etcdtui.openshift.api_parts import READ_SEQUENCES
from etcdtui.openshift.bare_metal.hosts import HOSTS_PATH
from etcdtui.openshift.json_values import dict_at
from etcdtui.openshift.must_gather.written_layout import lay_out_objects, parse_api_path
from etcdtui.openshift.objects.sharing import may_share_resource, remove_private_values
from etcdtui.parallel import BackgroundCall
from etcdtui.runtime import Runtime

if TYPE_CHECKING:
    from etcdtui.monitoring.api_router import ApiRouter

OBJECTS_TIMEOUT = 30.0  # seconds
MAX_RESOURCE_BYTES = 16 * 1024 * 1024


def collect_objects(api: ApiRouter, runtime: Runtime) -> Collection:
    readers = {parts[0].subject: partial(_read_parts, api, runtime, parts) for parts in READ_SEQUENCES}
    readers["the BareMetalHosts"] = partial(_read_bare_metal_hosts, api)
    calls = {
        subject: BackgroundCall(f"reading {subject}", read, OBJECTS_TIMEOUT, runtime=runtime)
        for subject, read in readers.items()
    }
    collected = merge_collections(
        unwrap_collection(subject, call.wait(), OBJECTS_TIMEOUT) for subject, call in calls.items()
    )
    if collected.gaps and not collected.files:  # Each request would report the same outage.
        return Collection(gaps=(Gap(API_SUBJECT, collected.gaps[0].reason),))
    return collected


def _read_parts(api: ApiRouter, runtime: Runtime, parts: Sequence[ApiPart]) -> Collection:
    collections = []

    def get_list(path: str, query: Sequence[tuple[str, str]] = ()) -> list[dict[str, Any]]:
        objects = api.get_list(path, query)
        collections.append(_make_files(path, objects))
        return objects

    def get(path: str) -> dict[str, Any]:
        document = api.get(path)
        collections.append(_make_files(path, [document]))
        return document

    readings = ApiReadings(runtime.now)
    errors = {part: readings.read(part, get_list, get) for part in parts}
    gaps = tuple(Gap(part.subject, error.message) for part, error in errors.items() if error is not None)
    return merge_collections((*collections, Collection(gaps=gaps)))


def _read_bare_metal_hosts(api: ApiRouter) -> Collection:
    try:
        return _make_files(HOSTS_PATH, api.get_list(HOSTS_PATH))
    except NotFound:
        return Collection()


def _make_files(path: str, objects: Sequence[Mapping[str, Any]]) -> Collection:
    resource = parse_api_path(path)
    if resource is None or not may_share_resource(resource.plural, resource.name):
        return Collection()
    kept, size = [], 0
    for item in sorted(objects, key=_is_worker):
        shared = remove_private_values(item)
        size += len(json.dumps(shared))
        if size > MAX_RESOURCE_BYTES:
            break
        kept.append(shared)
    omitted = Gap(f"{len(objects) - len(kept):,} of the {resource.plural}", "there are too many")
    return Collection(lay_out_objects(resource, kept), (omitted,) if len(kept) < len(objects) else ())


def _is_worker(item: Mapping[str, Any]) -> bool:
    labels = dict_at(item, "metadata", "labels")
    return not any(f"node-role.kubernetes.io/{role}" in labels for role in ("master", "control-plane"))
