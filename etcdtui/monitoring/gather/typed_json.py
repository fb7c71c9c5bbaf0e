"""Converts the model's dataclasses to JSON values and back, by their declared types.

The data never chooses a class. msgspec is not used because it has no unions of dataclasses, no keys that are
tuples and no infinity, and because a fact that the data lacks must become unknown.
"""

import dataclasses
import importlib
import math
import pkgutil
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from datetime import datetime
from enum import Enum, StrEnum
from functools import cache
from types import NoneType, UnionType
from typing import Any, Literal, TypeVar, Union, get_args, get_origin, get_type_hints

from etcdtui import model
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.text import sanitize

MAX_DEPTH = 20  # of dataclasses
MAX_LOSSES = 100
NOT_SAVED = object()  # in place of the JSON of a fact that its writer did not collect
MAX_TEXT_CHARS = 20_000
MAX_NUMBER = 2**64  # etcd's IDs have 64 bits
_UNKNOWN_KEY = "$unknown"
_NUMBERS_AS_TEXT = ("inf", "-inf", "nan")

FieldPath = tuple[str, ...]


class InvalidValue(Exception):
    """A value does not fit its type. ``path`` holds the names of the fields that lead to it."""

    def __init__(self, path: FieldPath, reason: str) -> None:
        super().__init__(f"{'.'.join(path)} {reason}")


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


class JsonReader:
    """Reads values by their types, and sanitizes their text.

    ``upgrade`` is applied to the JSON of each dataclass and enum. An invalid value costs the nearest value
    around it whose type allows ``Unknown`` or is in ``stand_ins``, and is listed in ``losses``. A default is
    never used, because it would claim that something was seen.
    """

    def __init__(self, upgrade: Callable[[type, Any], Any], stand_ins: Mapping[Any, Any]) -> None:
        self._upgrade, self._stand_ins = upgrade, stand_ins
        self.losses: list[str] = []

    def read_dataclass(self, data: Any, kind: Any, path: FieldPath, omitted: tuple[str, ...] = ()) -> Any:
        """Raises InvalidValue."""
        if len(path) > MAX_DEPTH:
            raise InvalidValue(path, "is nested too deeply")
        if not isinstance(data, dict):
            raise InvalidValue(path, "is not an object")
        dataclass = get_origin(kind) or kind
        data, values = self._upgrade(dataclass, data), {}
        for name, declared in list_fields(kind, omitted).items():
            values[name] = self.read(data.get(name, dataclasses.MISSING), declared, (*path, name))
            if isinstance(values[name], float) and not math.isfinite(values[name]):
                raise InvalidValue((*path, name), "is out of range")  # Only a series may hold infinity.
        if dataclass is Reading and values["read_at"] is not None and values["value"] is None:
            (value_kind,) = get_args(kind)
            if value_kind is not Any and NoneType not in get_args(value_kind):
                raise InvalidValue(path, "has a time but no value")
        return dataclass(**values)

    def read(self, data: Any, kind: Any, path: FieldPath) -> Any:
        try:
            return self._read_strictly(data, kind, path)
        except InvalidValue as error:
            stand_in = self._find_stand_in(kind, path)
            if stand_in is dataclasses.MISSING or len(self.losses) >= MAX_LOSSES:
                raise
            if data is not NOT_SAVED:
                self.losses.append(str(error))
            return stand_in

    def _find_stand_in(self, kind: Any, path: FieldPath) -> Any:
        if get_origin(kind) in (Union, UnionType) and Unknown in get_args(kind):
            return Unknown(f"the {path[-1].replace('_', ' ')}", UnknownReason.NOT_SAVED)
        return self._stand_ins.get(kind, self._stand_ins.get(get_origin(kind), dataclasses.MISSING))

    def _read_strictly(self, data: Any, kind: Any, path: FieldPath) -> Any:
        if data is dataclasses.MISSING or data is NOT_SAVED:
            raise InvalidValue(path, "is missing")
        if kind is Any:
            return None
        origin, arguments = get_origin(kind) or kind, get_args(kind)
        if origin in (Union, UnionType):
            return self._read_union(data, arguments, path)
        if dataclasses.is_dataclass(origin):
            return self.read_dataclass(data, kind, path)
        if origin in (Mapping, dict):
            return dict(self._read_strictly(data, tuple[tuple[arguments], ...], path))  # type: ignore[valid-type]
        if origin in (tuple, frozenset):
            if not isinstance(data, list):
                raise InvalidValue(path, "is not a list")
            kinds = _list_item_kinds(origin, arguments, len(data))
            if len(kinds) != len(data):
                raise InvalidValue(path, f"does not have {len(kinds)} items")
            return origin(self.read(item, declared, path) for item, declared in zip(data, kinds, strict=True))
        if origin is Literal:
            return _read_choice(data, {choice: choice for choice in arguments}, path)
        if issubclass(origin, Enum):
            members = {_get_stored_name(member): member for member in origin}
            return _read_choice(self._upgrade(origin, data), members, path)
        return _read_scalar(data, origin, path)

    def _read_union(self, data: Any, alternatives: tuple[Any, ...], path: FieldPath) -> Any:
        if data is None and (NoneType in alternatives or Any in alternatives):
            return None
        if isinstance(data, dict) and _UNKNOWN_KEY in data:
            if Unknown not in alternatives:
                raise InvalidValue(path, "cannot be unknown")
            return self.read_dataclass(data[_UNKNOWN_KEY], Unknown, path)
        *others, last = [kind for kind in alternatives if kind not in (NoneType, Unknown)] or [Unknown]
        for kind in others:
            with suppress(InvalidValue):
                return self._read_strictly(data, kind, path)
        return self._read_strictly(data, last, path)


def _read_choice(data: Any, choices: Mapping[Any, Any], path: FieldPath) -> Any:
    if isinstance(data, str | int) and data in choices:
        return choices[data]
    raise InvalidValue(path, "has a value that this version does not know")


def _read_scalar(data: Any, kind: type, path: FieldPath) -> Any:
    if kind is str and isinstance(data, str):
        # Line breaks stay, because rules read some messages line by line.
        return "\n".join(sanitize(line, MAX_TEXT_CHARS) for line in data[:MAX_TEXT_CHARS].split("\n"))
    if kind is bool and isinstance(data, bool):
        return data
    if kind is float and data in _NUMBERS_AS_TEXT:
        return float(data)
    if (kind is float and type(data) is float) or (kind in (int, float) and type(data) is int):
        if not abs(data) <= MAX_NUMBER:
            raise InvalidValue(path, "is out of range")
        return data
    if kind is datetime and isinstance(data, str):
        with suppress(ValueError):
            if (moment := datetime.fromisoformat(data)).tzinfo is not None:
                return moment
    raise InvalidValue(path, f"is not of type {kind.__name__}")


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
    try:
        hints = get_type_hints(dataclass)
    except NameError:  # A name is imported only for the type checker.
        hints = get_type_hints(dataclass, localns=_index_model_classes())
    return {
        field.name: _bind_type_variables(hints[field.name], bound)
        for field in dataclasses.fields(dataclass)
        if field.init and field.name not in omitted
    }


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
