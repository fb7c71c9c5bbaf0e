"""Stores the objects of the lab's API server by resource and name, with increasing resource versions."""

from __future__ import annotations

import copy
import threading
import uuid
from collections.abc import Callable, Iterable
from http import HTTPStatus

from etcdtui.lab.metadata import Document, now

# The stored resources, named as in the API's messages.
CONFIG_MAPS = "configmaps"  # only the etcd operator's; all others are in etcd
CSRS = "certificatesigningrequests.certificates.k8s.io"
ETCDS = "etcds.operator.openshift.io"
LEASES = "leases.coordination.k8s.io"
MACHINES = "machines.machine.openshift.io"
MACHINE_SETS = "controlplanemachinesets.machine.openshift.io"
NODES = "nodes"
POOLS = "machineconfigpools.machineconfiguration.openshift.io"
PODS = "pods"  # only OVN-Kubernetes pods; etcd's are built from its processes
SECRETS = "secrets"

Checkpoint = dict[str, dict[str, Document]]


def operator_resource(plural: str) -> str:
    """Return the name under which etcds, kubeapiservers and similar resources are stored."""
    return f"{plural}.operator.openshift.io"


class ApiRefusal(Exception):
    """An error response of the API."""

    def __init__(self, code: HTTPStatus, reason: str, message: str, details: Document | None = None) -> None:
        super().__init__(message)
        self.code, self.reason, self.message, self.details = code, reason, message, details or {}

    def document(self) -> Document:
        """Return the response as a Status object."""
        return {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": self.message,
            "reason": self.reason,
            **({"details": self.details} if self.details else {}),
            "code": int(self.code),
        }


def not_found(resource: str, name: str) -> ApiRefusal:
    return ApiRefusal(HTTPStatus.NOT_FOUND, "NotFound", f'{resource} "{name}" not found')


def no_such_path() -> ApiRefusal:
    return ApiRefusal(HTTPStatus.NOT_FOUND, "NotFound", "the server could not find the requested resource")


def not_allowed() -> ApiRefusal:
    text = "the server does not allow this method on the requested resource"
    return ApiRefusal(HTTPStatus.METHOD_NOT_ALLOWED, "MethodNotAllowed", text)


def bad_request(why: str) -> ApiRefusal:
    return ApiRefusal(HTTPStatus.BAD_REQUEST, "BadRequest", why)


def already_exists(resource: str, name: str) -> ApiRefusal:
    return ApiRefusal(HTTPStatus.CONFLICT, "AlreadyExists", f'{resource} "{name}" already exists')


def retry_later(why: str) -> ApiRefusal:
    """Return the error for a request that the client can repeat shortly."""
    return ApiRefusal(HTTPStatus.TOO_MANY_REQUESTS, "TooManyRequests", why, {"retryAfterSeconds": 1})


def conflict(resource: str, name: str, why: str) -> ApiRefusal:
    """Return the error for an object that differs from what the client expects."""
    text = f'Operation cannot be fulfilled on {resource} "{name}": {why}'
    return ApiRefusal(HTTPStatus.CONFLICT, "Conflict", text)


def invalid(kind: str, name: str, why: str) -> ApiRefusal:
    """Return the error for a write that would make an object invalid."""
    text = f'{kind} "{name}" is invalid: {why}'
    return ApiRefusal(HTTPStatus.UNPROCESSABLE_ENTITY, "Invalid", text)


class Store:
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

    def names(self, resource: str) -> tuple[str, ...]:
        """Return the names of all objects of a resource."""
        with self._lock:
            return tuple(self._objects.get(resource, {}))

    def find(self, resource: str, name: str) -> Document | None:
        """Return one object, or None if it does not exist."""
        with self._lock:
            return copy.deepcopy(self._objects.get(resource, {}).get(name))

    def create(self, resource: str, document: Document) -> Document:
        """Store a new object, and add the metadata that the server sets. Raises ApiRefusal."""
        with self._lock:
            meta = dict(document["metadata"])
            name = meta["name"]
            if name in self._objects.get(resource, {}):
                raise already_exists(resource, name)
            self._version += 1
            meta.setdefault("uid", str(uuid.uuid4()))
            meta.setdefault("creationTimestamp", now())
            meta.setdefault("labels", {})
            meta.update(resourceVersion=self.version, generation=1)
            made = copy.deepcopy({**document, "metadata": meta})
            self._objects.setdefault(resource, {})[name] = made
            return copy.deepcopy(made)

    def change(self, resource: str, name: str, how: Callable[[Document], Document]) -> Document:
        """Replace an object atomically with the result of ``transform``. Raises ApiRefusal.

        An object that does not change keeps its version.
        """
        with self._lock:
            known = self._objects.get(resource, {}).get(name)
            if known is None:
                raise not_found(resource, name)
            changed = copy.deepcopy(how(copy.deepcopy(known)))
            meta = changed["metadata"]
            for kept in ("name", "namespace", "uid", "creationTimestamp", "resourceVersion", "generation"):
                if kept in known["metadata"]:
                    meta[kept] = known["metadata"][kept]
            if changed != known:
                self._version += 1
                meta["resourceVersion"] = self.version
                if changed.get("spec") != known.get("spec"):
                    meta["generation"] = known["metadata"].get("generation", 1) + 1
                self._objects[resource][name] = changed
            return copy.deepcopy(changed)

    def make_checkpoint(self, resources: Iterable[str]) -> Checkpoint:
        """Return the current objects of these resources.

        They are not copied, because a stored object is never modified in place.
        """
        with self._lock:
            return {resource: dict(self._objects.get(resource, {})) for resource in resources}

    def rewind(self, checkpoint: Checkpoint) -> None:
        with self._lock:
            self._objects |= {resource: dict(objects) for resource, objects in checkpoint.items()}

    def delete(self, resource: str, name: str) -> Document:
        """Delete an object. Raises ApiRefusal."""
        with self._lock:
            found = self._objects.get(resource, {}).pop(name, None)
            if found is None:
                raise not_found(resource, name)
            self._version += 1
            return found
