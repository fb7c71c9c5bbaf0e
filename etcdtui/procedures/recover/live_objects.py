"""Finds objects of any kind in the running cluster, using API discovery."""

from typing import NamedTuple
from urllib.parse import quote

from etcdtui.errors import Forbidden, NotFound, UnexpectedOutput, Unreachable
from etcdtui.openshift.json_values import dicts_at, text_at
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.recover.object_bodies import ObjectBody, ObjectRef, make_object_ref


def make_namespace_ref(name: str) -> ObjectRef:
    return ObjectRef("v1", "Namespace", "", name)


class _ServedKind(NamedTuple):
    plural: str
    is_namespaced: bool


class LiveObjects:
    """Fetches each object on demand, and caches discovery. All methods raise the API's errors."""

    def __init__(self, api: KubernetesApi) -> None:
        self.api = api
        self._kinds_by_version: dict[str, dict[str, _ServedKind]] = {}
        self._versions_by_group: dict[str, list[str]] = {}

    def is_kind_served(self, version: str, kind: str) -> bool:
        """Return whether the API serves this kind in this apiVersion."""
        if version not in self._kinds_by_version:
            self._kinds_by_version[version] = {
                text_at(resource, "kind"): _ServedKind(
                    text_at(resource, "name"), bool(resource.get("namespaced"))
                )
                for resource in dicts_at(self._get_if_found(_format_api_root(version)), "resources")
                if "/" not in text_at(resource, "name")  # skips subresources, such as pods/log
            }
        return kind in self._kinds_by_version[version]

    def list_group_versions(self, group: str) -> list[str]:
        """Return the apiVersions of a group other than the core group, the most stable one first."""
        if group not in self._versions_by_group:
            versions = dicts_at(self._get_if_found(f"/apis/{quote(group, safe='')}"), "versions")
            self._versions_by_group[group] = [text_at(version, "groupVersion") for version in versions]
        return self._versions_by_group[group]

    def find_served_version(self, ref: ObjectRef) -> str:
        """Return the object's apiVersion if it is served, or else another one of its kind, or ""."""
        if self.is_kind_served(ref.version, ref.kind):
            return ref.version
        versions = self.list_group_versions(ref.group) if ref.group else []
        return next((version for version in versions if self.is_kind_served(version, ref.kind)), "")

    def clear_discovery_cache(self) -> None:
        self._kinds_by_version.clear()
        self._versions_by_group.clear()

    def find_collection_path(self, ref: ObjectRef) -> str:
        """Return the API path of the object's collection, or of all namespaces if ``ref`` names none.

        Raises NotFound if its kind is not served in its version.
        """
        if not self.is_kind_served(ref.version, ref.kind):
            raise NotFound(f"The API does not serve {ref.kind} in {ref.version}.")
        plural, is_namespaced = self._kinds_by_version[ref.version][ref.kind]
        has_namespace = is_namespaced and ref.namespace
        namespace_path = f"/namespaces/{quote(ref.namespace, safe='')}" if has_namespace else ""
        return f"{_format_api_root(ref.version)}{namespace_path}/{plural}"

    def find_object_path(self, ref: ObjectRef) -> str:
        return f"{self.find_collection_path(ref)}/{quote(ref.name, safe=':@')}"

    def find(self, ref: ObjectRef) -> ObjectBody | None:
        """Return the object, in another apiVersion if its own is not served."""
        version = self.find_served_version(ref)
        return self._get_if_found(self.find_object_path(ref._replace(version=version))) if version else None

    def find_owner(self, ref: ObjectRef) -> ObjectBody | None:
        """Like ``find``, but an owner that cannot be read counts as missing, unless the core API is down."""
        try:
            return self.find(ref)
        except Forbidden:
            return None
        except Unreachable, UnexpectedOutput:
            if not ref.group:
                raise
            return None

    def find_crd(self, ref: ObjectRef) -> ObjectBody | None:
        """Return the definition of the object's kind, or None if it is built in or not served."""
        if not self.is_kind_served(ref.version, ref.kind):
            return None
        name = f"{self._kinds_by_version[ref.version][ref.kind].plural}.{ref.group}"
        return self.find(ObjectRef("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", name))

    def list_by_name(self, ref: ObjectRef) -> dict[str, ObjectBody]:
        """Return the objects that have the kind and the namespace of ``ref``."""
        return {make_object_ref(body).name: body for body in self._list(ref)}

    def list_if_allowed(self, version: str, kind: str) -> list[ObjectBody]:
        """Return the objects of a kind in all namespaces, or none if the user may not list them."""
        try:
            return self._list(ObjectRef(version, kind, "", ""))
        except Forbidden, NotFound:
            return []

    def _list(self, ref: ObjectRef) -> list[ObjectBody]:
        version = self.find_served_version(ref)
        if not version:
            return []
        items = self.api.get_list(self.find_collection_path(ref._replace(version=version)))
        # The items in a list of a built-in kind lack these fields.
        return [{"apiVersion": version, "kind": ref.kind, **item} for item in items]

    def _get_if_found(self, path: str) -> ObjectBody | None:
        try:
            return self.api.get(path)
        except NotFound:
            return None


class CachedLiveObjects(LiveObjects):
    """Lists each kind once per namespace, so that thousands of objects are not fetched one by one."""

    def __init__(self, api: KubernetesApi) -> None:
        super().__init__(api)
        self._listings: dict[tuple[str, str], dict[str, ObjectBody] | Forbidden] = {}
        self._cluster_listings: dict[tuple[str, str], list[ObjectBody]] = {}

    def find(self, ref: ObjectRef) -> ObjectBody | None:
        return self.list_by_name(ref).get(ref.name) if ref.namespace else super().find(ref)

    def list_by_name(self, ref: ObjectRef) -> dict[str, ObjectBody]:
        collection = (ref.group_kind, ref.namespace)
        if collection not in self._listings:
            try:
                self._listings[collection] = super().list_by_name(ref)
            except Forbidden as error:
                self._listings[collection] = error
        listing = self._listings[collection]
        if isinstance(listing, Forbidden):
            raise listing.with_traceback(None)
        return listing

    def list_if_allowed(self, version: str, kind: str) -> list[ObjectBody]:
        if (version, kind) not in self._cluster_listings:
            self._cluster_listings[version, kind] = super().list_if_allowed(version, kind)
        return self._cluster_listings[version, kind]


def _format_api_root(version: str) -> str:
    # Only the core API, whose apiVersion has no group, is served under /api.
    root = "apis" if "/" in version else "api"
    return f"/{root}/{quote(version)}"
