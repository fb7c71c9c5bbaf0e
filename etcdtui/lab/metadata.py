"""The parts that all Kubernetes objects in the lab have in common."""

import datetime
import time
import uuid
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

Document = dict[str, Any]

UUID_NAMESPACE = uuid.UUID("6ba7b810-9dad-11d1-80b4-00c04fd430c8")


@dataclass(frozen=True, slots=True)
class LabCondition:
    """A condition of a resource. ``since`` is when its status last changed."""

    type: str
    status: bool | None  # None means Unknown
    reason: str
    message: str
    since: str

    def to_document(self) -> dict[str, str]:
        """Return the condition in the API's format."""
        return {
            "type": self.type,
            "status": "Unknown" if self.status is None else str(self.status),
            "reason": self.reason,
            "message": self.message,
            "lastTransitionTime": self.since,
        }


def build_condition(
    condition_type: str, status: bool | None, reason: str, message: str, since: str
) -> Document:
    """Return a condition in the API's format."""
    return LabCondition(condition_type, status, reason, message, since).to_document()


@dataclass(frozen=True, slots=True)
class MetadataFactory:
    """Creates metadata for one lab, from the lab's identity and the time when it was started."""

    identity: str
    created_at: str

    def make_uid(self, kind: str, name: str) -> str:
        """Return a UID that is always the same for this object in this lab."""
        return str(uuid.uuid5(UUID_NAMESPACE, f"{self.identity}/{kind}/{name}"))

    def make_metadata(
        self, kind: str, name: str, namespace: str = "", labels: Mapping[str, str] | None = None
    ) -> Document:
        """Return the metadata of an object that was created together with the lab."""
        meta: Document = {
            "name": name,
            "uid": self.make_uid(kind, f"{namespace}/{name}"),
            "creationTimestamp": self.created_at,
            "resourceVersion": "1",
            "labels": dict(labels or {}),
        }
        if namespace:
            meta["namespace"] = namespace
        return meta


def format_timestamp(epoch_seconds: float) -> str:
    """Format a time as the API does."""
    return datetime.datetime.fromtimestamp(epoch_seconds, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def format_now() -> str:
    """Return the current time in the API's format."""
    return format_timestamp(time.time())
