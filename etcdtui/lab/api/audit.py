"""The audit log of the lab's API server. Each request is a line of JSON with the real server's fields."""

from __future__ import annotations

import json
from pathlib import Path

from etcdtui.lab.api import rights
from etcdtui.lab.metadata import now


def log_of(directory: Path) -> Path:
    """Return the path of the audit log of the lab in ``directory``."""
    return directory / "api" / "audit.log"


def note(directory: Path, user: str, method: str, uri: str) -> None:
    """Log a request before it is processed."""
    asked = rights.wanted(method, uri.partition("?")[0].rstrip("/"))
    event = {
        "requestReceivedTimestamp": now(),
        "verb": asked.verb if asked else method.lower(),
        "user": {"username": user},
        "requestURI": uri,
    }
    if asked is not None:
        resource, _, part = asked.resource.partition("/")
        event["objectRef"] = {"resource": resource, "subresource": part, "namespace": asked.namespace}
    with log_of(directory).open("a", encoding="utf-8") as log:
        log.write(f"{json.dumps(event)}\n")
