"""Removes what may be confidential from an API object before it is shared. No I/O.

Where users can put anything, as in annotations and environments, only known values are kept.
"""

import re
from collections.abc import Mapping
from typing import Any

from etcdtui.redaction import REDACTED, is_secret_name

_SHARED_ANNOTATION_PATTERN = re.compile(
    r"(?:[\w.-]+\.)?(?:kubernetes\.io|(?:x-)?k8s\.io|openshift\.io|metal3\.io|ovn\.org)/"
    r"(?!.*(?:last-applied|original-configuration)).+"
)
_SHARED_VARIABLE_PATTERN = re.compile(r"(?:ALL_ETCD|ETCD|ETCDCTL|NODE)_\w+")
_PRIVATE_FIELDS = frozenset({"userData", "customData", "stringData", "binaryData"})
_SHARED_CONFIG_MAP_PATTERN = re.compile(r"etcd-endpoints(?:-\d+)?")  # member IDs and addresses


def may_share_resource(plural: str, name: str) -> bool:
    """Return whether to read the object, or without a ``name`` the whole list, for sharing."""
    if plural == "configmaps":
        return _SHARED_CONFIG_MAP_PATTERN.fullmatch(name) is not None
    return plural != "secrets"


def remove_private_values(value: Any, field: str = "") -> Any:
    """Return a copy without the values that their position marks as private. Its text is not searched."""
    if field in _PRIVATE_FIELDS or (isinstance(value, str) and is_secret_name(field)):
        return REDACTED
    if isinstance(value, list):
        # In a command line, the item before a value names it.
        names = [field, *(item if str(item).startswith("--") else field for item in value)]
        return [remove_private_values(item, str(name)) for item, name in zip(value, names, strict=False)]
    if not isinstance(value, Mapping):
        return value
    hidden = _list_private_fields(value, field)
    return {
        name: REDACTED if name in hidden else remove_private_values(inner, name)
        for name, inner in value.items()
        if name != "managedFields"
    }


def _list_private_fields(value: Mapping[str, Any], field: str) -> list[str]:
    if field == "annotations":
        return [name for name in value if not _SHARED_ANNOTATION_PATTERN.fullmatch(name)]
    name = str(value.get("name", value.get("key", "")))
    is_shared_variable = field == "env" and _SHARED_VARIABLE_PATTERN.fullmatch(name)
    if is_secret_name(name) or (field in ("env", "httpHeaders", "gcpMetadata") and not is_shared_variable):
        return ["value"]
    return []
