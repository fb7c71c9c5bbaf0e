"""Encodes an object as the API server would store it, for samples. No defaults or zero values are added."""

from __future__ import annotations

import json
from base64 import b64decode
from datetime import datetime, timedelta
from typing import Any

from etcdtui.openshift.objects.decode import MAGIC
from etcdtui.openshift.objects.table import find_message, get_fields
from etcdtui.openshift.objects.values import EPOCH
from etcdtui.openshift.objects.wire import Raw, write_field


def encode_value(body: dict[str, Any]) -> bytes:
    """Encode as protobuf, or as JSON for a kind that the field table lacks.

    Raises ValueError for an unknown field.
    """
    rest = dict(body)
    api_version, kind = rest.pop("apiVersion"), rest.pop("kind")
    if (message := find_message(api_version, kind)) is None:
        return json.dumps(body, separators=(",", ":")).encode()
    named = write_field(1, api_version.encode()) + write_field(2, kind.encode())
    return MAGIC + write_field(1, named) + _write(2, message, rest)


def _take_fields(message: str, rest: dict[str, Any]) -> bytes:
    """Encode the fields of the message, and remove them from ``remaining``."""
    parts = []
    for number, field in get_fields(message).items():
        if not field.name:
            parts.append(write_field(number, _take_fields(field.type.removeprefix("*"), rest)))
        elif (value := rest.pop(field.name, None)) is not None:
            parts.append(_write(number, field.type.removeprefix("*"), value))
    return b"".join(parts)


def _write(number: int, kind: str, value: Any) -> bytes:
    form, inner = kind[:2], kind[2:].removeprefix("*")
    if form == "[]":
        return b"".join(_write(number, inner, each) for each in value)
    if form == "{}":
        entries = (write_field(1, name.encode()) + _write(2, inner, each) for name, each in value.items())
        return b"".join(write_field(number, entry) for entry in entries)
    return write_field(number, _write(1, inner, value) if form == "()" else _encode(kind, value))


def _encode(kind: str, value: Any) -> Raw:
    match kind:
        case "string":
            return str(value).encode()
        case "int" | "bool":
            return int(value)
        case "bytes":
            return b64decode(value)
        case "Time" | "MicroTime":
            since = datetime.fromisoformat(value.removesuffix("Z")) - EPOCH
            return write_field(1, since // timedelta(seconds=1)) + write_field(2, since.microseconds * 1000)
        case "Quantity":
            return write_field(1, str(value).encode())
        case "IntOrString":
            if isinstance(value, str):
                return write_field(1, 1) + write_field(3, value.encode())
            return write_field(1, 0) + write_field(2, value)
        case "RawExtension" | "FieldsV1":
            return write_field(1, json.dumps(value).encode())
    rest = dict(value)
    data = _take_fields(kind, rest)
    if rest:
        raise ValueError(f"{kind} has no field {', '.join(rest)}.")
    return data
