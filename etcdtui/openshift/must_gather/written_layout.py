"""Where a must-gather keeps each kind of file, for writing an archive that its tools can read. No I/O."""

import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from etcdtui.model.logs.request import LogSource
from etcdtui.openshift.etcd_pod import NAMESPACE, format_pod_name
from etcdtui.openshift.json_values import text_at

_API_PATH_PATTERN = re.compile(
    r"/(?:api|apis/([^/]+))/([^/]+)/(?:namespaces/([^/]+)/)?([^/?]+)(?:/([^/?]+))?"
)
# The API leaves the kind out of the items in a list of a built-in resource.
_BUILT_IN_KINDS = {"nodes": "Node", "pods": "Pod", "certificatesigningrequests": "CertificateSigningRequest"}


@dataclass(frozen=True, slots=True)
class ApiResource:
    """The parts of an API path. Those that it lacks are empty, as is the core group."""

    group: str
    version: str
    namespace: str
    plural: str
    name: str


def parse_api_path(path: str) -> ApiResource | None:
    match = _API_PATH_PATTERN.fullmatch(path)
    return ApiResource(*match.groups("")) if match else None


def make_file_name(name: str) -> str:
    """Make an untrusted name safe as one part of a path."""
    return re.sub(r"[^A-Za-z0-9_.:-]|^\.", "_", name)[:200] or "_"


def format_timestamp(at: float) -> str:
    """Format a time as Go prints it."""
    return f"{time.strftime('%Y-%m-%d %H:%M:%S', time.gmtime(at))}.{int(at % 1 * 1e6):06d} +0000 UTC m=+0.0"


def format_log_path(node: str, source: LogSource) -> str:
    """Return the file of a log. The journals of all nodes share one."""
    if source.is_journal:
        return f"host_service_logs/masters/{source.value}_service.log"
    name = "previous" if source is LogSource.PREVIOUS else "current"
    return f"namespaces/{NAMESPACE}/pods/{make_file_name(format_pod_name(node))}/etcd/etcd/logs/{name}.log"


def lay_out_objects(resource: ApiResource, objects: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return the objects of one resource by the path of their files."""
    type_fields = {"apiVersion": f"{resource.group}/{resource.version}".lstrip("/")}
    if kind := _BUILT_IN_KINDS.get(resource.plural):
        type_fields["kind"] = kind
    by_name = {make_file_name(text_at(item, "metadata", "name")): {**type_fields, **item} for item in objects}
    scope = f"namespaces/{resource.namespace}" if resource.namespace else "cluster-scoped-resources"
    directory = f"{scope}/{resource.group or 'core'}/{resource.plural}"
    if resource.group or not resource.namespace:
        return {f"{directory}/{name}.yaml": item for name, item in by_name.items()}
    items = list(by_name.values())
    list_kind = f"{kind or (text_at(items[0], 'kind') if items else '')}List"
    files = {f"{directory}.yaml": {"apiVersion": "v1", "kind": list_kind, "items": items}}
    if resource.plural == "pods":
        files |= {f"{scope}/pods/{name}/{name}.yaml": item for name, item in by_name.items()}
    return files
