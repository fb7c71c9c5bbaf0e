"""Makes a view from the declared types alone, so that it has a value in every field, also in a new one."""

import dataclasses
import re
from collections.abc import Mapping
from datetime import UTC, datetime
from enum import Enum
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin

from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.gather.typed_json import list_fields, to_json
from etcdtui.monitoring.gather.view_file import READER_FIELDS


def make_filled_view(alternative=0, text="text", on_type=lambda kind: None):
    """``alternative`` selects among the types of a union and the members of an enum."""
    scalars = {str: text, int: 7, float: 1.5, bool: True, datetime: datetime(2026, 1, 2, tzinfo=UTC)}

    def fill(kind, parents):
        origin, arguments = get_origin(kind) or kind, get_args(kind)
        on_type(origin)
        if kind is Any:
            return None
        if origin in (Union, UnionType):
            if any(parents.count(argument) > 1 for argument in arguments):  # it contains itself
                return None
            choices = [argument for argument in arguments if argument is not NoneType]
            return fill(choices[alternative % len(choices)], parents)
        if dataclasses.is_dataclass(origin):
            fields = list_fields(kind, READER_FIELDS if kind is ClusterView else ())
            return origin(**{name: fill(declared, (*parents, kind)) for name, declared in fields.items()})
        if origin in (Mapping, dict):
            return {fill(arguments[0], parents): fill(arguments[1], parents)}
        if origin in (tuple, frozenset):
            if arguments[-1] is Ellipsis and len(set(parents)) < len(parents):  # it contains itself
                return origin()
            return origin(fill(argument, parents) for argument in arguments if argument is not Ellipsis)
        if origin is Literal or issubclass(origin, Enum):
            choices = arguments or list(origin)
            return choices[alternative % len(choices)]
        return scalars[origin]

    return fill(ClusterView, ())


def describe_stored_types():
    """Return the stored values of each enum in a view, and the type of each field of each dataclass."""
    kinds, described = set(), {}
    for alternative in range(3):
        make_filled_view(alternative, on_type=kinds.add)
    for kind in kinds:
        if dataclasses.is_dataclass(kind):
            bound = kind[Any] if getattr(kind, "__parameters__", ()) else kind
            fields = list_fields(bound, READER_FIELDS if kind is ClusterView else ())
            described[kind] = {name: _format_type(declared) for name, declared in fields.items()}
        elif isinstance(kind, type) and issubclass(kind, Enum):
            described[kind] = [to_json(member, kind, str) for member in kind]
    return described


def _format_type(kind):
    if get_origin(kind) in (Union, UnionType):
        return " | ".join(map(_format_type, get_args(kind)))
    return re.sub(r"(\w+\.)+(?=\w)", "", str(kind)) if get_args(kind) else kind.__name__
