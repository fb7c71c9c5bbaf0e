"""Values that the table does not describe: scalars, and messages with a JSON form of their own."""

from base64 import b64encode
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from typing import Any, Final

import msgspec

from etcdtui.openshift.objects.wire import (
    Raw,
    Undecodable,
    read_integer,
    read_text,
    require_bytes,
    split_fields,
)

MAX_NESTING_DEPTH: Final = 100  # the schemas of large operators have about 40 levels
TOO_DEEP_MESSAGE: Final = f"It is nested deeper than {MAX_NESTING_DEPTH} levels."
EPOCH: Final = datetime(1970, 1, 1)
_CONTAINER_TYPES: Final = (dict, list)


def parse_json(data: bytes) -> Any:
    """Parse JSON, accepting only what can be written back as JSON and as YAML. Raises Undecodable."""
    try:
        value = msgspec.json.decode(data)  # unlike json, it rejects NaN and lone surrogates
    except RecursionError as exc:
        raise Undecodable(TOO_DEEP_MESSAGE) from exc
    except (msgspec.DecodeError, ValueError) as exc:
        raise Undecodable("It is damaged: its JSON cannot be read.") from exc
    if data.count(b"{") + data.count(b"[") < MAX_NESTING_DEPTH:
        return value
    level: list[Any] = [[value]]  # the filled containers at one depth; the loop descends until none are left
    for _ in range(MAX_NESTING_DEPTH):
        level = [
            inner
            for outer in level
            for inner in (outer.values() if isinstance(outer, dict) else outer)
            if inner and isinstance(inner, _CONTAINER_TYPES)
        ]
        if not level:
            return value
    raise Undecodable(TOO_DEEP_MESSAGE)


def _get_field(raw: Raw, number: int, default: Raw) -> Raw:
    return split_fields(raw).get(number, [default])[-1]


def _read_time(raw: Raw, precision: str = "seconds") -> str | None:
    """Decode a protobuf timestamp into RFC 3339 text, or None if it is unset."""
    if raw == b"":
        return None
    seconds, nanos = read_integer(_get_field(raw, 1, 0)), read_integer(_get_field(raw, 2, 0))
    try:
        moment = EPOCH + timedelta(seconds=seconds, microseconds=nanos // 1000)
        return moment.isoformat(timespec=precision) + "Z"
    except OverflowError as exc:
        raise Undecodable("It is damaged: a time is out of range.") from exc


def _read_int_or_string(raw: Raw) -> int | str:
    is_string = _get_field(raw, 1, 0)
    if is_string:
        return read_text(_get_field(raw, 3, b""))
    return read_integer(_get_field(raw, 2, 0))


def _read_embedded_json(raw: Raw) -> Any:
    return parse_json(require_bytes(_get_field(raw, 1, b"")) or b"null")


SPECIAL_TYPE_READERS: Final[Mapping[str, Callable[[Raw], Any]]] = {
    "string": read_text,
    "int": read_integer,
    "bool": lambda raw: bool(read_integer(raw)),
    "bytes": lambda raw: b64encode(require_bytes(raw)).decode(),
    "Time": _read_time,
    "MicroTime": lambda raw: _read_time(raw, "microseconds"),
    "Quantity": lambda raw: read_text(_get_field(raw, 1, b"0")),
    "IntOrString": _read_int_or_string,
    "RawExtension": _read_embedded_json,
    "FieldsV1": _read_embedded_json,
}
