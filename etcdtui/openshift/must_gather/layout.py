"""Tells from its path whether a file of a must-gather concerns etcd, and what it holds."""

import re
from dataclasses import dataclass
from enum import Enum, auto

OWN_VIEW_FILE = "etcdtui/view.json"


class FileRole(Enum):
    OBJECTS = auto()
    ETCD_INFO = auto()
    TIMESTAMP = auto()
    ALERTS = auto()
    CONTAINER_LOG = auto()  # the latest output of one container of an etcd pod
    OWN_VIEW = auto()


@dataclass(frozen=True, slots=True)
class GatherFile:
    """``root`` is the directory that holds namespaces/ and its siblings.

    ``name`` is the resource, the file's stem, or NODE/CONTAINER, depending on the role.
    """

    root: str
    role: FileRole
    name: str = ""
    is_list: bool = False  # the file holds all objects of its resource


_CLUSTER_RESOURCES = (
    "core/(nodes)|operator.openshift.io/(etcds)|machineconfiguration.openshift.io/(machineconfigpools)"
    "|config.openshift.io/(clusterversions|clusteroperators|infrastructures)"
    "|certificates.k8s.io/(certificatesigningrequests)"
)
# Secrets are left out here, so their files are never opened.
_NAMESPACED_RESOURCES = (
    "openshift-etcd/core/(pods|configmaps)|openshift-etcd-operator/coordination.k8s.io/(leases)"
    "|openshift-machine-api/machine.openshift.io/(machines|controlplanemachinesets)"
)
_OBJECTS_PATTERN = re.compile(
    f"(?:cluster-scoped-resources/(?:{_CLUSTER_RESOURCES})|namespaces/(?:{_NAMESPACED_RESOURCES}))"
    r"(?:/[^/]+)?\.(?:yaml|json)"
)
_POD_PATTERN = re.compile(r"namespaces/openshift-etcd/pods/(etcd-[^/]+)/\1\.yaml")
_CONTAINER_LOG_PATTERN = re.compile(
    r"namespaces/openshift-etcd/pods/etcd-([^/]+)/([^/]+)/\2/logs/current\.log"
)
_ETCD_INFO_PATTERN = re.compile(r"etcd_info/(member_list|endpoint_status|endpoint_health|alarm_list)\.json")
_ROLE_BY_PATH = {
    "timestamp": FileRole.TIMESTAMP,
    "monitoring/alerts.json": FileRole.ALERTS,
    "monitoring/prometheus/rules.json": FileRole.ALERTS,
    OWN_VIEW_FILE: FileRole.OWN_VIEW,
}
_OBJECT_DIRECTORIES = ("/namespaces/", "/cluster-scoped-resources/", "/etcd_info/")
_IMAGE_MARK = "-sha256-"
_COLLECTED_DIRECTORY_PATTERN = re.compile(
    "/(?:namespaces|cluster-scoped-resources|etcd_info|(?:host_service|audit|network)_logs|insights-data"
    f"|static-pods|rendered-assets)/|_logs_kubelet[.]gz$|{_IMAGE_MARK}[0-9a-f]+/[^/]+/"
)


def recognize_file(path: str) -> GatherFile | None:
    """Return what the file at this absolute POSIX path holds, or None if that is not needed."""
    if path.endswith(".log") and "/openshift-etcd/" not in path:  # most of a must-gather
        return None
    for relative_path, role in _ROLE_BY_PATH.items():
        if path.endswith(f"/{relative_path}"):
            return GatherFile(path[: -len(relative_path) - 1], role)
    start = max(map(path.rfind, _OBJECT_DIRECTORIES))
    if start < 0:
        return None
    root, rest = path[:start], path[start + 1 :]
    if match := _OBJECTS_PATTERN.fullmatch(rest):
        resource = next(filter(None, match.groups()))
        is_list = match.end(match.lastindex or 0) == rest.rindex(".")
        return GatherFile(root, FileRole.OBJECTS, resource, is_list)
    if _POD_PATTERN.fullmatch(rest):
        return GatherFile(root, FileRole.OBJECTS, "pods")
    if match := _CONTAINER_LOG_PATTERN.fullmatch(rest):
        return GatherFile(root, FileRole.CONTAINER_LOG, f"{match[1]}/{match[2]}")
    if match := _ETCD_INFO_PATTERN.fullmatch(rest):
        return GatherFile(root, FileRole.ETCD_INFO, match[1])
    return None


def find_root(path: str) -> str:
    """Return the root of the must-gather that a log is in, or ""."""
    return path[: max(0, path.rfind("/namespaces/"), path.rfind("/host_service_logs/"))]


def is_image_directory(name: str) -> bool:
    return _IMAGE_MARK in name


def is_in_layout(path: str) -> bool:
    """Return whether the file is below a directory that a must-gather or the installer has filled."""
    return _COLLECTED_DIRECTORY_PATTERN.search(path) is not None


def may_hold_secrets(path: str) -> bool:
    name = path.rpartition("/")[2].lower()
    return (
        "/secrets/" in path
        or name.endswith((".key", ".pem"))
        or any(word in name for word in ("secret", "kubeconfig", "password"))
    )
