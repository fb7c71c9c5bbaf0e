"""Stores the objects of the lab's API server by resource and name, with increasing resource versions."""

import copy
import threading
import uuid
from collections.abc import Callable, Iterable
from http import HTTPStatus

from etcdtui.lab.metadata import Document, format_now

# The stored resources, named as in the API's messages.
ADDRESS_CLAIMS = "ipaddressclaims.ipam.cluster.x-k8s.io"
ADDRESSES = "ipaddresses.ipam.cluster.x-k8s.io"
BARE_METAL_HOSTS = "baremetalhosts.metal3.io"
CONFIG_MAPS = "configmaps"  # only the etcd operator's; all others are in etcd
CSRS = "certificatesigningrequests.certificates.k8s.io"
ETCDS = "etcds.operator.openshift.io"
HARDWARE_DATA = "hardwaredata.metal3.io"
HOST_SECRETS = "secrets in openshift-machine-api"
LEASES = "leases.coordination.k8s.io"
MACHINES = "machines.machine.openshift.io"
MACHINE_SETS = "controlplanemachinesets.machine.openshift.io"
NODES = "nodes"
POOLS = "machineconfigpools.machineconfiguration.openshift.io"
PODS = "pods"  # only OVN-Kubernetes pods; etcd's are built from its processes
SECRETS = "secrets"

MODIFIED_MESSAGE = (
    "the object has been modified; please apply your changes to the latest version and try again"
)

Checkpoint = dict[str, dict[str, Document]]


def qualify_operator_resource(plural: str) -> str:
    """Return the name under which etcds, kubeapiservers and similar resources are stored."""
    return f"{plural}.operator.openshift.io"


class LabApiError(Exception):
    """An error response of the API."""

    def __init__(self, code: HTTPStatus, reason: str, message: str, details: Document | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.reason = reason
        self.message = message
        self.details = details or {}

    def to_document(self) -> Document:
        """Return the response as a Status object."""
        details_field = {"details": self.details} if self.details else {}
        return {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": self.message,
            "reason": self.reason,
            **details_field,
            "code": int(self.code),
        }


def make_not_found_error(resource: str, name: str) -> LabApiError:
    return LabApiError(HTTPStatus.NOT_FOUND, "NotFound", f'{resource} "{name}" not found')


def make_unknown_path_error() -> LabApiError:
    return LabApiError(HTTPStatus.NOT_FOUND, "NotFound", "the server could not find the requested resource")


def make_not_allowed_error() -> LabApiError:
    text = "the server does not allow this method on the requested resource"
    return LabApiError(HTTPStatus.METHOD_NOT_ALLOWED, "MethodNotAllowed", text)


def make_bad_request_error(reason: str) -> LabApiError:
    return LabApiError(HTTPStatus.BAD_REQUEST, "BadRequest", reason)


def make_already_exists_error(resource: str, name: str) -> LabApiError:
    return LabApiError(HTTPStatus.CONFLICT, "AlreadyExists", f'{resource} "{name}" already exists')


def make_retry_later_error(reason: str) -> LabApiError:
    """Return the error for a request that the client can repeat shortly."""
    return LabApiError(HTTPStatus.TOO_MANY_REQUESTS, "TooManyRequests", reason, {"retryAfterSeconds": 1})


def make_conflict_error(resource: str, name: str, reason: str) -> LabApiError:
    """Return the error for an object that differs from what the client expects."""
    text = f'Operation cannot be fulfilled on {resource} "{name}": {reason}'
    return LabApiError(HTTPStatus.CONFLICT, "Conflict", text)


def make_invalid_error(kind: str, name: str, reason: str) -> LabApiError:
    """Return the error for a write that would make an object invalid."""
    text = f'{kind} "{name}" is invalid: {reason}'
    return LabApiError(HTTPStatus.UNPROCESSABLE_ENTITY, "Invalid", text)


class LabObjectStore:
    """A thread-safe store of API objects. It copies both arguments and results."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._objects: dict[str, dict[str, Document]] = {}
        self._version = 1000

    @property
    def version(self) -> str:
        """The resource version of the last change."""
        return str(self._version)

    def list(self, resource: str) -> list[Document]:
        """Return all objects of a resource in the order of their creation."""
        with self._lock:
            return copy.deepcopy(list(self._objects.get(resource, {}).values()))

    def list_names(self, resource: str) -> tuple[str, ...]:
        """Return the names of all objects of a resource."""
        with self._lock:
            return tuple(self._objects.get(resource, {}))

    def find(self, resource: str, name: str) -> Document | None:
        """Return one object, or None if it does not exist."""
        with self._lock:
            return copy.deepcopy(self._objects.get(resource, {}).get(name))

    def create(self, resource: str, document: Document) -> Document:
        """Store a new object, and add the metadata that the server sets. Raises LabApiError."""
        with self._lock:
            meta = dict(document["metadata"])
            name = meta["name"]
            if name in self._objects.get(resource, {}):
                raise make_already_exists_error(resource, name)
            self._version += 1
            meta.setdefault("uid", str(uuid.uuid4()))
            meta.setdefault("creationTimestamp", format_now())
            meta.setdefault("labels", {})
            meta.update(resourceVersion=self.version, generation=1)
            created = copy.deepcopy({**document, "metadata": meta})
            self._objects.setdefault(resource, {})[name] = created
            return copy.deepcopy(created)

    def update(self, resource: str, name: str, transform: Callable[[Document], Document]) -> Document:
        """Replace an object atomically with the result of ``transform``. Raises LabApiError.

        The metadata that the server sets cannot be changed. An object that does not change keeps its version.
        """
        with self._lock:
            stored = self._objects.get(resource, {}).get(name)
            if stored is None:
                raise make_not_found_error(resource, name)
            changed = copy.deepcopy(transform(copy.deepcopy(stored)))
            meta = changed["metadata"]
            for server_field in (
                "name",
                "namespace",
                "uid",
                "creationTimestamp",
                "resourceVersion",
                "generation",
            ):
                if server_field in stored["metadata"]:
                    meta[server_field] = stored["metadata"][server_field]
            if changed != stored:
                self._version += 1
                meta["resourceVersion"] = self.version
                if changed.get("spec") != stored.get("spec"):
                    meta["generation"] = stored["metadata"].get("generation", 1) + 1
                self._objects[resource][name] = changed
            return copy.deepcopy(changed)

    def make_checkpoint(self, resources: Iterable[str]) -> Checkpoint:
        """Return the current objects of these resources.

        They are not copied, because a stored object is never modified in place.
        """
        with self._lock:
            return {resource: dict(self._objects.get(resource, {})) for resource in resources}

    def rewind(self, checkpoint: Checkpoint) -> None:
        """Reset the resources in a checkpoint to the objects that they had then."""
        with self._lock:
            self._objects |= {resource: dict(objects) for resource, objects in checkpoint.items()}

    def delete(self, resource: str, name: str) -> Document:
        """Delete an object. Raises LabApiError."""
        with self._lock:
            deleted = self._objects.get(resource, {}).pop(name, None)
            if deleted is None:
                raise make_not_found_error(resource, name)
            self._version += 1
            return deleted
