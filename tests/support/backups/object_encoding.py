"""Encodes an object as the API server would store it, for samples. No defaults or zero values are added."""

import json
from base64 import b64decode
from datetime import datetime, timedelta
from typing import Any

from etcdtui.openshift.objects.decode import PROTOBUF_MAGIC
from etcdtui.openshift.objects.field_table import find_message, get_fields
from etcdtui.openshift.objects.values import EPOCH
from etcdtui.openshift.objects.wire import Raw, write_field


def encode_value(body: dict[str, Any]) -> bytes:
    """Encode as protobuf, or as JSON for a kind that the field table lacks.

    Raises ValueError for an unknown field.
    """
    remaining = dict(body)
    api_version, kind = remaining.pop("apiVersion"), remaining.pop("kind")
    if (message := find_message(api_version, kind)) is None:
        return json.dumps(body, separators=(",", ":")).encode()
    type_meta = write_field(1, api_version.encode()) + write_field(2, kind.encode())
    return PROTOBUF_MAGIC + write_field(1, type_meta) + _encode_field(2, message, remaining)


def _consume_fields(message: str, remaining: dict[str, Any]) -> bytes:
    """Encode the fields of the message, and remove them from ``remaining``."""
    parts = []
    for number, field in get_fields(message).items():
        if not field.name:
            parts.append(write_field(number, _consume_fields(field.type.removeprefix("*"), remaining)))
        elif (value := remaining.pop(field.name, None)) is not None:
            parts.append(_encode_field(number, field.type.removeprefix("*"), value))
    return b"".join(parts)


def _encode_field(number: int, type_name: str, value: Any) -> bytes:
    """Encode one field, including its tag. ``type_name`` uses the notation of ``field_table``."""
    container, item_type = type_name[:2], type_name[2:].removeprefix("*")
    if container == "[]":  # a list
        return b"".join(_encode_field(number, item_type, item) for item in value)
    if container == "{}":  # a map
        entries = (
            write_field(1, name.encode()) + _encode_field(2, item_type, item) for name, item in value.items()
        )
        return b"".join(write_field(number, entry) for entry in entries)
    if container == "()":  # a message around a list or a map
        return write_field(number, _encode_field(1, item_type, value))
    return write_field(number, _encode_single_value(type_name, value))


def _encode_single_value(type_name: str, value: Any) -> Raw:
    """Encode a scalar or a message, without its tag. Raises ValueError for an unknown field."""
    match type_name:
        case "string":
            return str(value).encode()
        case "int" | "bool":
            return int(value)
        case "bytes":
            return b64decode(value)
        case "Time" | "MicroTime":
            since_epoch = datetime.fromisoformat(value.removesuffix("Z")) - EPOCH
            seconds = since_epoch // timedelta(seconds=1)
            nanoseconds = since_epoch.microseconds * 1000
            return write_field(1, seconds) + write_field(2, nanoseconds)
        case "Quantity":
            return write_field(1, str(value).encode())
        case "IntOrString":  # field 1 says which of the two it is
            if isinstance(value, str):
                return write_field(1, 1) + write_field(3, value.encode())
            return write_field(1, 0) + write_field(2, value)
        case "RawExtension" | "FieldsV1":
            return write_field(1, json.dumps(value).encode())
    remaining = dict(value)
    data = _consume_fields(type_name, remaining)
    if remaining:
        raise ValueError(f"{type_name} has no field {', '.join(remaining)}.")
    return data
