"""The accounts of the lab's API and their permissions (RBAC).

Besides the administrator, there are the accounts in ``api/accounts.json``. That file maps each token to a
``user`` and the ``rules`` of its roles. Rules that come from a Role have a ``namespace``.
"""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Any

from etcdtui.lab.object_store import LabApiError

_PATH_PATTERN = re.compile(
    r"/(?:api/v1|apis/(?P<group>[^/]+)/[^/]+)(?:/namespaces/(?P<namespace>[^/]+)(?=/))?"
    r"/(?P<resource>[^/]+)(?:/(?P<name>[^/]+)(?:/(?P<part>[^/]+))?)?\Z"
)
_VERB_BY_METHOD = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}
# Every account may query its own permissions.
_UNRESTRICTED_RESOURCES = ("selfsubjectaccessreviews",)


@dataclass(frozen=True, slots=True)
class RequiredPermission:
    """The permission that a request needs. ``resource`` includes the subresource, as in pods/exec."""

    verb: str
    resource: str
    group: str = ""
    namespace: str = ""
    name: str = ""


@dataclass(frozen=True, slots=True)
class LabAccount:
    """An API user. If ``rules`` is None, everything is permitted except ``denied``, such as "create pods"."""

    user: str
    rules: Sequence[Mapping[str, Any]] | None = None
    denied: frozenset[str] = frozenset()

    def has_permission(self, permission: RequiredPermission) -> bool:
        if f"{permission.verb} {permission.resource}" in self.denied or (
            self.denied and permission.verb == "*"
        ):
            return False
        return self.rules is None or any(_rule_allows(rule, permission) for rule in self.rules)

    def authorize(self, method: str, path: str) -> None:
        """Raise LabApiError if the account lacks the permission for a request."""
        permission = get_required_permission(method, path)
        if (
            permission is None
            or permission.resource in _UNRESTRICTED_RESOURCES
            or self.has_permission(permission)
        ):
            return
        raise make_forbidden_error(self.user, permission)


def find_account(directory: Path, token: str) -> LabAccount | None:
    """Return the account with this token, or None."""
    try:
        accounts = json.loads((directory / "api" / "accounts.json").read_text(encoding="utf-8"))
    except OSError, ValueError:
        return None
    entry = accounts.get(token)
    return LabAccount(str(entry["user"]), entry["rules"]) if entry else None


def get_required_permission(method: str, path: str) -> RequiredPermission | None:
    """Return the permission that a request needs, or None if the path does not name a resource."""
    match = _PATH_PATTERN.match(path)
    if match is None:
        return None
    path_parts = match.groupdict(default="")
    # Any other method is a read. A WebSocket starts with GET, so an exec needs "get pods/exec", not "create".
    read_verb = "get" if path_parts["name"] else "list"
    verb = _VERB_BY_METHOD.get(method, read_verb)
    resource = path_parts["resource"]
    if subresource := path_parts["part"]:
        resource = f"{resource}/{subresource}"
    return RequiredPermission(
        verb, resource, path_parts["group"], path_parts["namespace"], path_parts["name"]
    )


def make_forbidden_error(user: str, permission: RequiredPermission) -> LabApiError:
    """Return the error for a missing permission, worded as the real server words it."""
    scope = f'in the namespace "{permission.namespace}"' if permission.namespace else "at the cluster scope"
    reason = (
        f'User "{user}" cannot {permission.verb} resource "{permission.resource}" in API group '
        f'"{permission.group}" {scope}'
    )
    return LabApiError(HTTPStatus.FORBIDDEN, "Forbidden", f"{permission.resource} is forbidden: {reason}")


def _rule_allows(rule: Mapping[str, Any], permission: RequiredPermission) -> bool:
    def covers(key: str, value: str) -> bool:
        return value in rule.get(key, ()) or "*" in rule.get(key, ())

    names = rule.get("resourceNames")
    return (
        rule.get("namespace", "") in ("", permission.namespace)
        and covers("verbs", permission.verb)
        and covers("apiGroups", permission.group)
        and covers("resources", permission.resource)
        and (not names or permission.name in names)
    )
