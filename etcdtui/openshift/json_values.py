"""Reads values from the JSON of Kubernetes objects by a path of keys.

A null, missing or invalid value is returned as an empty one.
"""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any


def value_at(value: Any, *path: str) -> Any:
    for key in path:
        value = value.get(key) if isinstance(value, Mapping) else None
    return value


def dict_at(value: Any, *path: str) -> Mapping[str, Any]:
    result = value_at(value, *path)
    return result if isinstance(result, dict) else {}


def dicts_at(value: Any, *path: str) -> list[Mapping[str, Any]]:
    result = value_at(value, *path)
    return [item for item in result if isinstance(item, dict)] if isinstance(result, list | tuple) else []


def text_at(value: Any, *path: str) -> str:
    result = value_at(value, *path)
    return result if isinstance(result, str) else ""


def count_at(value: Any, *path: str) -> int:
    result = value_at(value, *path)
    return max(0, result) if type(result) is int else 0


def parse_timestamp(value: Any) -> float | None:
    """Parse an RFC 3339 time into epoch seconds. Return None if it is invalid."""
    if not isinstance(value, str) or len(value) > 40:
        return None
    try:
        parsed = datetime.fromisoformat(value)
    except ValueError:
        return None
    try:
        return (parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)).timestamp()
    except OverflowError, ValueError:
        return None


def apply_merge_patch(document: Any, patch: Any) -> Any:
    """Return ``document`` with a merge patch (RFC 7386) applied. A null value removes its key."""
    if not isinstance(patch, dict):
        return patch
    result = dict(document) if isinstance(document, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = apply_merge_patch(result.get(key), value)
    return result
