"""The accounts of the lab's API and their permissions (RBAC).

Besides the administrator, there are the accounts in ``api/accounts.json``. That file maps each token to a
``user`` and the ``rules`` of its roles. Rules that come from a Role have a ``namespace``.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Any

from etcdtui.lab.object_store import ApiRefusal

_PATH = re.compile(
    r"/(?:api/v1|apis/(?P<group>[^/]+)/[^/]+)(?:/namespaces/(?P<namespace>[^/]+)(?=/))?"
    r"/(?P<resource>[^/]+)(?:/(?P<name>[^/]+)(?:/(?P<part>[^/]+))?)?\Z"
)
_VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}
# Every account may query its own permissions.
_ANYBODY = ("selfsubjectaccessreviews",)


@dataclass(frozen=True, slots=True)
class Asked:
    """The permission that a request needs. ``resource`` includes the subresource, as in pods/exec."""

    verb: str
    resource: str
    group: str = ""
    namespace: str = ""
    name: str = ""


@dataclass(frozen=True, slots=True)
class Account:
    """An API user. If ``rules`` is None, everything is permitted except ``denied``, such as "create pods"."""

    user: str
    rules: Sequence[Mapping[str, Any]] | None = None
    denied: frozenset[str] = frozenset()

    def may(self, asked: Asked) -> bool:
        if f"{asked.verb} {asked.resource}" in self.denied:
            return False
        return self.rules is None or any(_allows(rule, asked) for rule in self.rules)

    def check(self, method: str, path: str) -> None:
        """Raise ApiRefusal if the account lacks the permission for a request."""
        asked = wanted(method, path)
        if asked is None or asked.resource in _ANYBODY or self.may(asked):
            return
        raise forbidden(self.user, asked)


def account(directory: Path, token: str) -> Account | None:
    """Return the account with this token, or None."""
    try:
        known = json.loads((directory / "api" / "accounts.json").read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return None
    found = known.get(token)
    return Account(str(found["user"]), found["rules"]) if found else None


def wanted(method: str, path: str) -> Asked | None:
    """Return the permission that a request needs, or None if the path does not name a resource."""
    match = _PATH.match(path)
    if match is None:
        return None
    told = match.groupdict(default="")
    # A WebSocket starts with GET, so the server checks "get pods/exec" instead of "create".
    verb = _VERBS.get(method, "get" if told["name"] else "list")
    resource = f"{told['resource']}/{told['part']}" if told["part"] else told["resource"]
    return Asked(verb, resource, told["group"], told["namespace"], told["name"])


def forbidden(user: str, asked: Asked) -> ApiRefusal:
    """Return the error for a missing permission, worded as the real server words it."""
    where = f'in the namespace "{asked.namespace}"' if asked.namespace else "at the cluster scope"
    why = (
        f'User "{user}" cannot {asked.verb} resource "{asked.resource}" in API group "{asked.group}" {where}'
    )
    return ApiRefusal(HTTPStatus.FORBIDDEN, "Forbidden", f"{asked.resource} is forbidden: {why}")


def _allows(rule: Mapping[str, Any], asked: Asked) -> bool:
    def has(key: str, value: str) -> bool:
        return value in rule.get(key, ()) or "*" in rule.get(key, ())

    names = rule.get("resourceNames")
    return (
        rule.get("namespace", "") in ("", asked.namespace)
        and has("verbs", asked.verb)
        and has("apiGroups", asked.group)
        and has("resources", asked.resource)
        and (not names or asked.name in names)
    )
