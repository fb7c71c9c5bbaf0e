"""Values in the JSON of Kubernetes objects, by a path of keys. Null, missing and invalid ones are empty."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any


def value_at(value: Any, *path: str) -> Any:
    for key in path:
        value = value.get(key) if isinstance(value, Mapping) else None
    return value


def dict_at(value: Any, *path: str) -> Mapping[str, Any]:
    return found if isinstance(found := value_at(value, *path), dict) else {}


def dicts_at(value: Any, *path: str) -> list[Mapping[str, Any]]:
    found = value_at(value, *path)
    return [item for item in found if isinstance(item, dict)] if isinstance(found, list | tuple) else []


def text_at(value: Any, *path: str) -> str:
    return found if isinstance(found := value_at(value, *path), str) else ""


def count_at(value: Any, *path: str) -> int:
    return max(0, found) if type(found := value_at(value, *path)) is int else 0


def moment(value: Any) -> float | None:
    """An RFC 3339 time in epoch seconds; None if invalid."""
    if not isinstance(value, str) or len(value) > 40:
        return None
    try:
        when = datetime.fromisoformat(value)
    except ValueError:
        return None
    try:
        return (when if when.tzinfo else when.replace(tzinfo=UTC)).timestamp()
    except (OverflowError, ValueError):
        return None
