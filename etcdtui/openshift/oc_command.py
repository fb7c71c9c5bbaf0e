"""The ``oc`` command that is equivalent to a request to the Kubernetes API."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

from etcdtui.openshift.json_values import dicts_at, text_at

Verb = Literal["get", "create", "patch", "replace", "delete"]

_PATH = re.compile(
    r"/(?:api/v1|apis/(?P<group>[^/]+)/[^/]+)(?:/namespaces/(?P<namespace>[^/]+))?"
    r"/(?P<plural>[^/]+)(?:/(?P<name>[^/]+)(?:/(?P<part>[^/]+))?)?\Z"
)
_KINDS = {
    "certificatesigningrequests": "csr",
    "etcds": "etcd",
    "kubeapiservers": "kubeapiserver",
    "kubecontrollermanagers": "kubecontrollermanager",
    "kubeschedulers": "kubescheduler",
    "machines": "machine",
    "nodes": "node",
    "secrets": "secret",
}


@dataclass(frozen=True, slots=True)
class Target:
    """Object or collection in an API path. ``name`` is empty for a collection."""

    kind: str
    namespace: str = ""
    name: str = ""
    part: str = ""

    def __str__(self) -> str:
        return f"{self.kind}/{self.name}" if self.name else self.kind


def target(path: str) -> Target:
    """Parse an API path; for an unknown form the path itself is the kind."""
    match = _PATH.match(path)
    if match is None:
        return Target(path)
    plural, group = match["plural"], match["group"]
    kind = _KINDS.get(plural) or (f"{plural}.{group}" if group else plural)
    return Target(kind, match["namespace"] or "", match["name"] or "", match["part"] or "")


def named(path: str, body: Mapping[str, Any] | None = None) -> str:
    """Return ``kind/name`` of the object being written, for messages. A new object's name comes from
    ``body``.
    """
    known = target(path)
    return f"{known.kind}/{known.name or text_at(body, 'metadata', 'name')}".rstrip("/")


def command(
    verb: Verb, path: str, body: Mapping[str, Any] | None = None, *, dry: bool = False
) -> tuple[str, ...]:
    """Return the equivalent command line, without the contents of secrets."""
    known = target(path)
    where = ("-n", known.namespace) if known.namespace else ()
    tried = ("--dry-run=server",) if dry else ()
    if known.part == "approval":
        return ("oc", "adm", "certificate", _decision(body), known.name)
    match verb:
        case "patch":
            shown = "…" if known.kind == "secret" else json.dumps(body)
            return ("oc", "patch", str(known), *where, "--type=merge", "-p", shown, *tried)
        case "delete":
            return ("oc", "delete", known.kind, *where, known.name, "--wait=false", *tried)
        case "create" | "replace":
            name = known.name or text_at(body, "metadata", "name") or "new"
            return ("oc", verb, *where, "-f", f"{name}.yaml", *tried)
        case "get":
            return ("oc", "get", str(known), *where, "-o", "json")


def _decision(body: Mapping[str, Any] | None) -> str:
    denied = any(one.get("type") == "Denied" for one in dicts_at(body, "status", "conditions"))
    return "deny" if denied else "approve"
