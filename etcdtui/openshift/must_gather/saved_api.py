"""Answers the requests of ``api_parts`` from saved objects, and tells unknown from absent."""

import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from etcdtui.errors import ConfigError, NotFound, UnexpectedOutput
from etcdtui.model.cluster.platform_facts import ApiPart, PartialLists, PlatformFacts
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift import api_objects, machine_api, operator_activity
from etcdtui.openshift.api_parts import READ_SEQUENCES, can_read_part, combine_parts, read_part
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at
from etcdtui.openshift.node_lists import GetList
from etcdtui.text import format_size

SavedObject = Mapping[str, Any]

MAX_OBJECTS_BYTES = 256 * 1024**2  # in memory, of all files together
_RESOURCE_BY_KIND = {
    "Node": "nodes",
    "Etcd": "etcds",
    "Pod": "pods",
    "ClusterVersion": "clusterversions",
    "ClusterOperator": "clusteroperators",
    "MachineConfigPool": "machineconfigpools",
    "Machine": "machines",
    "ControlPlaneMachineSet": "controlplanemachinesets",
    "CertificateSigningRequest": "certificatesigningrequests",
    "ConfigMap": "configmaps",
    "Lease": "leases",
    "Infrastructure": "infrastructures",
}
_NAMESPACE_BY_RESOURCE = {
    "pods": api_objects.NAMESPACE,
    "configmaps": api_objects.NAMESPACE,
    "leases": operator_activity.NAMESPACE,
    "machines": machine_api.NAMESPACE,
    "controlplanemachinesets": machine_api.NAMESPACE,
}
# The status comes last, so one of these without it was cut off, or is a manifest and not a report.
_RESOURCES_WITH_STATUS = frozenset({"nodes", "etcds", "pods", "clusteroperators", "machineconfigpools"})
# Each of these tells something by itself, so it is used even if the others were not saved.
_INDEPENDENT_RESOURCES = frozenset({"clusteroperators", "machineconfigpools", "certificatesigningrequests"})
_NOT_SAVED = SourceFailure(Fault.NOT_SAVED, "It was not saved.")


class _NotSaved(Exception):
    """The files cannot answer the request."""


@dataclass
class SavedApi:
    """Collects objects. A resource of which only a part is known to be saved counts as not saved."""

    cluster_ids: set[str] = field(default_factory=set)
    _objects: dict[str, dict[str, SavedObject]] = field(default_factory=dict)
    _listed: set[str] = field(default_factory=set)  # a whole list of these was saved
    _incomplete: set[str] = field(default_factory=set)
    _kept_bytes: int = 0

    def add_document(self, document: Any, resource: str = "") -> None:
        """Add an object or a list. ``resource`` is for those without a kind.

        Raises UnexpectedOutput, or ConfigError once the objects take too much memory.
        """
        kind = text_at(document, "kind")
        if "items" not in dict_at(document):
            self._add_object(document, resource)
            return
        resource = _RESOURCE_BY_KIND.get(kind.removesuffix("List"), resource)
        items = dicts_at(document, "items")
        resources = {self._add_object(item, resource) for item in items} - {""}
        if not kind or text_at(document, "metadata", "continue"):  # oc prints the kind after the items
            self._incomplete |= resources
            if resources:
                raise UnexpectedOutput("its list is cut off")
        elif kind != "List" and resource and (resources or not items):  # a "List" may be a selection
            self._listed.add(resource)
            self._objects.setdefault(resource, {})

    def _add_object(self, item: Any, resource: str) -> str:
        """Return the object's resource, or "" if it is not needed. That includes every Secret."""
        if kind := text_at(item, "kind"):
            resource = _RESOURCE_BY_KIND.get(kind, "")
        name, namespace = text_at(item, "metadata", "name"), text_at(item, "metadata", "namespace")
        if not resource or not name or namespace != _NAMESPACE_BY_RESOURCE.get(resource, ""):
            return ""
        if resource in _RESOURCES_WITH_STATUS and not dict_at(item, "status"):
            if resource in ("nodes", "pods"):
                self._incomplete.add(resource)
            return ""
        if resource == "clusterversions":
            self.cluster_ids.add(text_at(item, "spec", "clusterID"))
        objects = self._objects.setdefault(resource, {})
        previous = objects.get(name)
        objects[name] = max(item, previous or item, key=_get_resource_version)
        self._kept_bytes += _measure_bytes(objects[name]) - _measure_bytes(previous)
        if self._kept_bytes > MAX_OBJECTS_BYTES:
            raise ConfigError(
                f"The saved objects need more than {format_size(MAX_OBJECTS_BYTES)} of memory.",
                "Pass only the files about the control plane to --from.",
            )
        return resource

    def mark_incomplete(self, resource: str) -> None:
        self._incomplete.add(resource)

    def is_listed(self, resource: str) -> bool:
        return resource in self._listed

    @property
    def is_empty(self) -> bool:
        return not any(self._objects.values())

    def list_objects(self, resource: str) -> Sequence[SavedObject]:
        """Return the objects that were saved, whether or not they are all."""
        return tuple(self._objects.get(resource, {}).values())

    def list_names(self, resource: str) -> set[str]:
        return set(self._objects.get(resource, ()))

    def read_facts(self, now: float) -> PlatformFacts:
        facts, saved = self._read_parts(self._get_list, now), self._read_parts(self._get_partial_list, now)
        partial = PartialLists(
            get_seen(saved.operators, ()) if saved.operators != facts.operators else (),
            get_seen(saved.pools, ()) if saved.pools != facts.pools else (),
            get_seen(saved.csr_nodes, ()) if saved.csr_nodes != facts.csr_nodes else (),
        )
        return replace(facts, partial=partial)

    def _read_parts(self, get_list: GetList, now: float) -> PlatformFacts:
        readings: dict[ApiPart, Reading[Any]] = {}
        for part in (part for sequence in READ_SEQUENCES for part in sequence):
            readings[part] = Reading(problem=_NOT_SAVED, failing_since=now)
            try:
                if can_read_part(part, readings):
                    readings[part] = Reading(read_part(part, get_list, self._get, readings), now)
            except _NotSaved:
                pass
        return combine_parts(readings, now)

    def _get_list(self, path: str, query: Sequence[tuple[str, str]] = ()) -> Iterable[SavedObject]:
        resource = path.rpartition("/")[2]
        if resource not in self._objects or resource in self._incomplete - self._listed:
            raise _NotSaved
        objects = self.list_objects(resource)
        if query == machine_api.CONTROL_PLANE_QUERY:
            return list(filter(machine_api.is_control_plane_machine, objects))
        return list(objects)

    def _get_partial_list(self, path: str, query: Sequence[tuple[str, str]] = ()) -> Iterable[SavedObject]:
        resource = path.rpartition("/")[2]
        if resource in _INDEPENDENT_RESOURCES:
            return list(self.list_objects(resource))
        return self._get_list(path, query)

    def _get(self, path: str) -> SavedObject:
        *_, resource, name = path.split("/")
        if name in self._objects.get(resource, {}):
            return self._objects[resource][name]
        if resource in self._listed:
            raise NotFound(f"There is no {path}.")
        raise _NotSaved


def guess_resource(path: str) -> str:
    """Return the resource that a directory or a file is named after. An Insights archive omits the kinds."""
    for name in reversed(path.lower().rpartition(".")[0].split("/")[-4:]):
        for resource in _RESOURCE_BY_KIND.values():
            if name in (resource, resource.removesuffix("s")) or f"cluster{name}s" == resource:
                return resource
    return ""


def _measure_bytes(item: SavedObject | None) -> int:
    pending: list[Any] = [item] if item else []
    size = 0
    while pending:
        value = pending.pop()
        size += sys.getsizeof(value)
        if isinstance(value, dict):
            pending += (*value, *value.values())
        elif isinstance(value, list):
            pending += value
    return size


def _get_resource_version(item: SavedObject) -> tuple[int, str]:
    version = text_at(item, "metadata", "resourceVersion")
    return len(version), version
