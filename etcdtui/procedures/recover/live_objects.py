"""Finds objects of any kind in the running cluster, using API discovery."""

from __future__ import annotations

from urllib.parse import quote

from etcdtui.errors import Forbidden, NotFound
from etcdtui.openshift.json_values import dicts_at, text_at
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.recover.object_bodies import ObjectBody, ObjectRef, make_object_ref

NAMESPACES_PATH = "/api/v1/namespaces"


def make_namespace_ref(name: str) -> ObjectRef:
    return ObjectRef("v1", "Namespace", "", name)


class LiveObjects:
    """Fetches each object on demand. All methods raise the API's errors."""

    def __init__(self, api: KubernetesApi) -> None:
        self.api = api
        self._kinds: dict[str, dict[str, tuple[str, bool]]] = {}  # version -> kind -> plural, namespaced

    def is_kind_served(self, version: str, kind: str) -> bool:
        """Return whether the API serves this kind in this apiVersion. Discovery results are cached."""
        if version not in self._kinds:
            try:
                resources = dicts_at(self.api.get(_format_api_root(version)), "resources")
            except NotFound:
                resources = []
            self._kinds[version] = {
                text_at(resource, "kind"): (text_at(resource, "name"), bool(resource.get("namespaced")))
                for resource in resources
                if "/" not in text_at(resource, "name")  # skips subresources, such as pods/log
            }
        return kind in self._kinds[version]

    def clear_discovery_cache(self) -> None:
        self._kinds.clear()

    def find_collection_path(self, ref: ObjectRef) -> str:
        """Return the API path of the object's collection. Raises NotFound if its kind is not served."""
        if not self.is_kind_served(ref.version, ref.kind):
            raise NotFound(f"The API does not serve {ref.kind} in {ref.version}.")
        plural, namespaced = self._kinds[ref.version][ref.kind]
        namespace_path = f"/namespaces/{quote(ref.namespace, safe='')}" if namespaced else ""
        return f"{_format_api_root(ref.version)}{namespace_path}/{plural}"

    def find_object_path(self, ref: ObjectRef) -> str:
        return f"{self.find_collection_path(ref)}/{quote(ref.name, safe=':@')}"

    def find(self, ref: ObjectRef) -> ObjectBody | None:
        try:
            return self.api.get(self.find_object_path(ref))
        except NotFound:
            return None

    def list_namespaces(self) -> list[ObjectBody]:
        """Return all namespaces, or an empty list if the user is not allowed to list them."""
        try:
            return self.api.get_list(NAMESPACES_PATH)
        except Forbidden:
            return []


class CachedLiveObjects(LiveObjects):
    """Lists each kind once per namespace, so that planning does not fetch thousands of objects one by one."""

    def __init__(self, api: KubernetesApi) -> None:
        super().__init__(api)
        self._listings: dict[str, dict[str, ObjectBody] | Forbidden] = {}

    def find(self, ref: ObjectRef) -> ObjectBody | None:
        if not ref.namespace or not self.is_kind_served(ref.version, ref.kind):
            return super().find(ref)
        path = self.find_collection_path(ref)
        if path not in self._listings:
            try:
                self._listings[path] = {make_object_ref(body).name: body for body in self.api.get_list(path)}
            except Forbidden as error:
                self._listings[path] = error
        listing = self._listings[path]
        if isinstance(listing, Forbidden):
            raise listing.with_traceback(None)
        return listing.get(ref.name)


def _format_api_root(version: str) -> str:
    # Only the core API, whose apiVersion has no group, is served under /api.
    root = "apis" if "/" in version else "api"
    return f"/{root}/{quote(version)}"
