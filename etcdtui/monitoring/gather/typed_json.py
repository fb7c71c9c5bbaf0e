"""Converts the model's dataclasses to JSON values and back, by their declared types.

The data never chooses a class. msgspec is not used because it has no unions of dataclasses, no keys that are
tuples and no infinity, and because a fact that the data lacks must become unknown.
"""

from __future__ import annotations

import dataclasses
import importlib
import math
import pkgutil
import sys
from collections import ChainMap
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from datetime import datetime
from enum import Enum, StrEnum
from functools import cache
from types import NoneType, UnionType
from typing import Any, Literal, TypeVar, Union, get_args, get_origin

from etcdtui import model
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.text import sanitize

MAX_DEPTH = 40
MAX_TEXT_CHARS = 20_000
MAX_NUMBER = 2**64  # etcd's IDs have 64 bits
_UNKNOWN_KEY = "$unknown"
_NUMBERS_AS_TEXT = ("inf", "-inf", "nan")


class InvalidValue(Exception):
    """A value does not fit its type. ``path`` holds the names of the fields that lead to it."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason
        self.path: list[str] = []


def to_json(value: Any, kind: Any, clean: Callable[[str], str], omitted: Collection[str] = ()) -> Any:
    """Return ``value`` for ``json.dumps``, with ``clean`` applied to its text, without ``omitted`` fields.

    A value that is declared as ``Any`` becomes None, because it could not be read back.
    """
    if value is None or kind is Any:
        return None
    origin, arguments = get_origin(kind) or kind, get_args(kind)
    if isinstance(value, Unknown) and kind is not Unknown:
        return {_UNKNOWN_KEY: to_json(value, Unknown, clean)}
    if origin in (Union, UnionType):
        return to_json(value, _choose_alternative(value, arguments), clean)
    if dataclasses.is_dataclass(origin):
        fields = list_fields(kind, tuple(omitted))
        return {name: to_json(getattr(value, name), declared, clean) for name, declared in fields.items()}
    if origin in (Mapping, dict):
        return [to_json(item, tuple[arguments], clean) for item in value.items()]  # type: ignore[valid-type]
    if origin in (tuple, frozenset):
        kinds = _list_item_kinds(origin, arguments, len(value))
        items = [to_json(item, declared, clean) for item, declared in zip(value, kinds, strict=True)]
        return items if origin is tuple else sorted(items, key=repr)
    return _scalar_to_json(value, clean)


def _scalar_to_json(value: Any, clean: Callable[[str], str]) -> Any:
    match value:
        case Enum():
            return _get_stored_name(value)
        case str():
            return clean(value)
        case float() if not math.isfinite(value):
            return str(value)
        case int() | float():
            return value
        case datetime():
            return value.isoformat()
    raise TypeError(f"{type(value).__name__} cannot be stored")


def _choose_alternative(value: Any, alternatives: tuple[Any, ...]) -> Any:
    for kind in alternatives:
        origin = get_origin(kind) or kind
        if kind is Any or (isinstance(origin, type) and isinstance(value, origin)):
            return kind
    return alternatives[0]  # a literal, or an int that is declared as a float


def from_json(data: Any, kind: Any, omitted: Collection[str] = (), depth: int = 0) -> Any:
    """Return the value of type ``kind``, with sanitized text. Raises InvalidValue."""
    if depth > MAX_DEPTH:
        raise InvalidValue("is nested too deeply")
    if kind is Any:
        return None
    origin, arguments = get_origin(kind) or kind, get_args(kind)
    if origin in (Union, UnionType):
        return _read_union(data, arguments, depth)
    if dataclasses.is_dataclass(origin):
        return _read_dataclass(data, kind, tuple(omitted), depth)
    if origin in (Mapping, dict):
        return dict(from_json(data, tuple[tuple[arguments], ...], (), depth))  # type: ignore[valid-type]
    if origin in (tuple, frozenset):
        if not isinstance(data, list):
            raise InvalidValue("is not a list")
        kinds = _list_item_kinds(origin, arguments, len(data))
        if len(kinds) != len(data):
            raise InvalidValue(f"does not have {len(kinds)} items")
        items = zip(data, kinds, strict=True)
        return origin(from_json(item, declared, (), depth + 1) for item, declared in items)
    if origin is Literal:
        return _read_choice(data, {choice: choice for choice in arguments})
    if issubclass(origin, Enum):
        return _read_choice(data, {_get_stored_name(member): member for member in origin})
    return _read_scalar(data, origin)


def _read_union(data: Any, alternatives: tuple[Any, ...], depth: int) -> Any:
    if data is None and (NoneType in alternatives or Any in alternatives):
        return None
    if isinstance(data, dict) and _UNKNOWN_KEY in data:
        if Unknown not in alternatives:
            raise InvalidValue("cannot be unknown")
        return _read_dataclass(data[_UNKNOWN_KEY], Unknown, (), depth)
    *others, last = [kind for kind in alternatives if kind not in (NoneType, Unknown)] or [Unknown]
    for kind in others:
        with suppress(InvalidValue):
            return from_json(data, kind, (), depth)
    return from_json(data, last, (), depth)


def _read_dataclass(data: Any, kind: Any, omitted: tuple[str, ...], depth: int) -> Any:
    if not isinstance(data, dict):
        raise InvalidValue("is not an object")
    dataclass = get_origin(kind) or kind
    values = {}
    for name, declared in list_fields(kind, omitted).items():
        try:
            if name in data:
                values[name] = from_json(data[name], declared, (), depth + 1)
                if isinstance(values[name], float) and not math.isfinite(values[name]):
                    raise InvalidValue("is out of range")  # Only a point of a series may be infinite.
            elif Unknown in get_args(declared):  # Its default would claim that it was seen to be absent.
                subject = f"the {name.replace('_', ' ')}"
                values[name] = Unknown(subject, UnknownReason.NOT_SAVED)
            elif not _has_default(dataclass.__dataclass_fields__[name]):
                raise InvalidValue("is missing")
        except InvalidValue as error:
            error.path.insert(0, name)
            raise
    if dataclass is Reading and values.get("read_at") is not None and values.get("value") is None:
        (value_kind,) = get_args(kind)
        if value_kind is not Any and NoneType not in get_args(value_kind):
            raise InvalidValue("has a time but no value")
    return dataclass(**values)


def _has_default(field: dataclasses.Field[Any]) -> bool:
    return field.default is not dataclasses.MISSING or field.default_factory is not dataclasses.MISSING


def _read_choice(data: Any, choices: Mapping[Any, Any]) -> Any:
    if isinstance(data, str | int) and data in choices:
        return choices[data]
    raise InvalidValue("has a value that this version does not know")


def _read_scalar(data: Any, kind: type) -> Any:
    if kind is str and isinstance(data, str):
        # Line breaks stay, because rules read some messages line by line.
        return "\n".join(sanitize(line, MAX_TEXT_CHARS) for line in data[:MAX_TEXT_CHARS].split("\n"))
    if kind is bool and isinstance(data, bool):
        return data
    if kind is float and data in _NUMBERS_AS_TEXT:
        return float(data)
    if (kind is float and type(data) is float) or (kind in (int, float) and type(data) is int):
        if not abs(data) <= MAX_NUMBER:
            raise InvalidValue("is out of range")
        return data
    if kind is datetime and isinstance(data, str):
        with suppress(ValueError):
            if (moment := datetime.fromisoformat(data)).tzinfo is not None:
                return moment
    raise InvalidValue(f"is not of type {kind.__name__}")


def _get_stored_name(member: Enum) -> str:
    return member.value if isinstance(member, StrEnum) else member.name


def _list_item_kinds(origin: Any, arguments: tuple[Any, ...], count: int) -> tuple[Any, ...]:
    is_uniform = origin is frozenset or arguments[-1] is Ellipsis
    return arguments[:1] * count if is_uniform else arguments


@cache
def list_fields(kind: Any, omitted: tuple[str, ...] = ()) -> dict[str, Any]:
    """Return the type of each stored field of a dataclass, which may be generic like ``Reading[float]``."""
    dataclass = get_origin(kind) or kind
    bound = dict(zip(getattr(dataclass, "__parameters__", ()), get_args(kind), strict=True))
    return {
        field.name: _bind_type_variables(_resolve_annotation(dataclass, field), bound)
        for field in dataclasses.fields(dataclass)
        if field.init and field.name not in omitted
    }


def _resolve_annotation(dataclass: type, field: dataclasses.Field[Any]) -> Any:
    """Evaluate the annotation in our own source, as ``typing.get_type_hints`` does for a whole class."""
    if not isinstance(field.type, str):
        return field.type
    owner = next(base for base in dataclass.__mro__ if field.name in getattr(base, "__annotations__", ()))
    names = vars(sys.modules[owner.__module__])
    try:
        return eval(field.type, names)
    except NameError:  # The name is imported only for the type checker.
        return eval(field.type, names, ChainMap(names, _index_model_classes()))


@cache
def _index_model_classes() -> dict[str, Any]:
    """Return the model's classes by name, except for names that several have."""
    classes: dict[str, list[type]] = {}
    for module in pkgutil.walk_packages(model.__path__, f"{model.__name__}."):
        for name, value in vars(importlib.import_module(module.name)).items():
            if isinstance(value, type) and value.__module__ == module.name:
                classes.setdefault(name, []).append(value)
    return {name: namesakes[0] for name, namesakes in classes.items() if len(namesakes) == 1}


def _bind_type_variables(kind: Any, bound: Mapping[Any, Any]) -> Any:
    if isinstance(kind, TypeVar):
        return bound[kind]
    variables = getattr(kind, "__parameters__", ())
    return kind[tuple(bound[variable] for variable in variables)] if variables else kind
