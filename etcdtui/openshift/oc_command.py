"""The ``oc`` command that is equivalent to a request to the Kubernetes API."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

from etcdtui.openshift.json_values import dicts_at, text_at

Verb = Literal["get", "create", "patch", "replace", "delete"]

API_PATH_PATTERN = re.compile(
    r"/(?:api/v1|apis/(?P<group>[^/]+)/[^/]+)(?:/namespaces/(?P<namespace>[^/]+))?"
    r"/(?P<plural>[^/]+)(?:/(?P<name>[^/]+)(?:/(?P<part>[^/]+))?)?\Z"
)
_KIND_BY_PLURAL = {
    "baremetalhosts": "bmh",
    "certificatesigningrequests": "csr",
    "etcds": "etcd",
    "hardwaredata": "hardwaredata",
    "kubeapiservers": "kubeapiserver",
    "kubecontrollermanagers": "kubecontrollermanager",
    "kubeschedulers": "kubescheduler",
    "machineconfigpools": "machineconfigpool",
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
    subresource: str = ""

    def __str__(self) -> str:
        return f"{self.kind}/{self.name}" if self.name else self.kind


def parse_target(path: str) -> Target:
    """Parse an API path; for an unknown form the path itself is the kind."""
    match = API_PATH_PATTERN.match(path)
    if match is None:
        return Target(path)
    plural, group = match["plural"], match["group"]
    kind = _KIND_BY_PLURAL.get(plural) or (f"{plural}.{group}" if group else plural)
    return Target(kind, match["namespace"] or "", match["name"] or "", match["part"] or "")


def format_object_name(path: str, body: Mapping[str, Any] | None = None) -> str:
    """Return ``kind/name`` of the object being written, for messages. A new object's name comes from
    ``body``.
    """
    api_target = parse_target(path)
    return f"{api_target.kind}/{api_target.name or text_at(body, 'metadata', 'name')}".rstrip("/")


def build_oc_command(
    verb: Verb, path: str, body: Mapping[str, Any] | None = None, *, dry_run: bool = False
) -> tuple[str, ...]:
    """Return the equivalent command line, without the contents of secrets."""
    api_target = parse_target(path)
    namespace_args = ("-n", api_target.namespace) if api_target.namespace else ()
    dry_run_args = ("--dry-run=server",) if dry_run else ()
    if api_target.subresource == "approval":
        return ("oc", "adm", "certificate", _parse_csr_decision(body), api_target.name)
    match verb:
        case "patch":
            patch = "…" if api_target.kind == "secret" else json.dumps(body)
            return (
                "oc",
                "patch",
                str(api_target),
                *namespace_args,
                *([f"--subresource={api_target.subresource}"] if api_target.subresource else []),
                "--type=merge",
                "-p",
                patch,
                *dry_run_args,
            )
        case "delete":
            return (
                "oc",
                "delete",
                api_target.kind,
                *namespace_args,
                api_target.name,
                "--wait=false",
                *dry_run_args,
            )
        case "create" | "replace":
            name = api_target.name or text_at(body, "metadata", "name") or "new"
            return ("oc", verb, *namespace_args, "-f", f"{name}.yaml", *dry_run_args)
        case "get":
            return ("oc", "get", str(api_target), *namespace_args, "-o", "json")


def _parse_csr_decision(body: Mapping[str, Any] | None) -> str:
    denied = any(condition.get("type") == "Denied" for condition in dicts_at(body, "status", "conditions"))
    return "deny" if denied else "approve"
