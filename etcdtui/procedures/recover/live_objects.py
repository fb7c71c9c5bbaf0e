"""Finds objects of any kind in the running cluster, using API discovery."""

from __future__ import annotations

from urllib.parse import quote

from etcdtui.errors import Forbidden, NotFound
from etcdtui.openshift.json_values import dicts_at, text_at
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.recover.bodies import Body, Ref, refer_to

NAMESPACES = "/api/v1/namespaces"


def refer_to_namespace(name: str) -> Ref:
    return Ref("v1", "Namespace", "", name)


class LiveObjects:
    """Fetches each object on demand. All methods raise the API's errors."""

    def __init__(self, api: KubernetesApi) -> None:
        self.api = api
        self._kinds: dict[str, dict[str, tuple[str, bool]]] = {}  # version -> kind -> plural, namespaced

    def serves(self, version: str, kind: str) -> bool:
        if version not in self._kinds:
            try:
                resources = dicts_at(self.api.get(_find_root(version)), "resources")
            except NotFound:
                resources = []
            self._kinds[version] = {
                text_at(one, "kind"): (text_at(one, "name"), bool(one.get("namespaced")))
                for one in resources
                if "/" not in text_at(one, "name")
            }
        return kind in self._kinds[version]

    def forget_kinds(self) -> None:
        self._kinds.clear()

    def find_collection(self, ref: Ref) -> str:
        """Return the API path of the object's collection. Raises NotFound if its kind is not served."""
        if not self.serves(ref.version, ref.kind):
            raise NotFound(f"The API does not serve {ref.kind} in {ref.version}.")
        plural, namespaced = self._kinds[ref.version][ref.kind]
        place = f"/namespaces/{quote(ref.namespace, safe='')}" if namespaced else ""
        return f"{_find_root(ref.version)}{place}/{plural}"

    def find_path(self, ref: Ref) -> str:
        return f"{self.find_collection(ref)}/{quote(ref.name, safe=':@')}"

    def find(self, ref: Ref) -> Body | None:
        try:
            return self.api.get(self.find_path(ref))
        except NotFound:
            return None

    def list_namespaces(self) -> list[Body]:
        """Return all namespaces, or an empty list if the user is not allowed to list them."""
        try:
            return self.api.get_list(NAMESPACES)
        except Forbidden:
            return []


class ListedObjects(LiveObjects):
    """Lists each kind once per namespace, so that planning does not fetch thousands of objects one by one."""

    def __init__(self, api: KubernetesApi) -> None:
        super().__init__(api)
        self._lists: dict[str, dict[str, Body] | Forbidden] = {}

    def find(self, ref: Ref) -> Body | None:
        if not ref.namespace or not self.serves(ref.version, ref.kind):
            return super().find(ref)
        path = self.find_collection(ref)
        if path not in self._lists:
            try:
                self._lists[path] = {refer_to(one).name: one for one in self.api.get_list(path)}
            except Forbidden as error:
                self._lists[path] = error
        if isinstance(found := self._lists[path], Forbidden):
            raise found.with_traceback(None)
        return found.get(ref.name)


def _find_root(version: str) -> str:
    return f"/{'apis' if '/' in version else 'api'}/{quote(version)}"
