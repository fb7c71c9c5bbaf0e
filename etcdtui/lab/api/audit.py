"""The audit log of the lab's API server. Each request is a line of JSON with the real server's fields."""

import json
from pathlib import Path

from etcdtui.lab.api import rbac
from etcdtui.lab.metadata import format_now


def get_audit_log_path(directory: Path) -> Path:
    """Return the path of the audit log of the lab in ``directory``."""
    return directory / "api" / "audit.log"


def log_request(directory: Path, user: str, method: str, uri: str) -> None:
    """Log a request before it is processed."""
    permission = rbac.get_required_permission(method, uri.partition("?")[0].rstrip("/"))
    event = {
        "requestReceivedTimestamp": format_now(),
        "verb": permission.verb if permission else method.lower(),
        "user": {"username": user},
        "requestURI": uri,
    }
    if permission is not None:
        resource, _, subresource = permission.resource.partition("/")
        event["objectRef"] = {
            "resource": resource,
            "subresource": subresource,
            "namespace": permission.namespace,
        }
    with get_audit_log_path(directory).open("a", encoding="utf-8") as log:
        log.write(f"{json.dumps(event)}\n")
