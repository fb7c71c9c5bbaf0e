"""Decodes a stored value into the object that the API server would print. No I/O."""

from __future__ import annotations

from typing import Any, Final

from etcdtui.openshift.objects.definitions import convert_crd_to_v1
from etcdtui.openshift.objects.field_table import Field, find_message, get_fields
from etcdtui.openshift.objects.values import (
    MAX_NESTING_DEPTH,
    SPECIAL_TYPE_READERS,
    TOO_DEEP_MESSAGE,
    parse_json,
)
from etcdtui.openshift.objects.wire import Raw, Undecodable, read_text, require_bytes, split_fields
from etcdtui.text import format_size, sanitize

PROTOBUF_MAGIC: Final = b"k8s\0"
MAX_OBJECT_BYTES: Final = 4 << 20  # the API server accepts at most 3 MiB
MAX_MESSAGES: Final = 500_000  # in one value
_CBOR_MAGIC: Final = b"\xd9\xd9\xf7"
_SCALAR_TYPES: Final = ("string", "int", "bool", "bytes")
_NULLABLE_TYPES: Final = ("*", "[]", "{}", "()", "bytes")


def decode_value(value: bytes) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Return the object, and the fields that the field table lacks, such as ``spec.#41``.

    Raises Undecodable.
    """
    if len(value) > MAX_OBJECT_BYTES:
        raise Undecodable(f"It is larger than {format_size(MAX_OBJECT_BYTES)}, which no API server stores.")
    if value.startswith(PROTOBUF_MAGIC):
        return _decode_protobuf(value[len(PROTOBUF_MAGIC) :])
    if value.startswith(_CBOR_MAGIC):
        raise Undecodable("It is stored as CBOR, which etcdtui cannot read.")
    body = parse_json(value) if value.startswith(b"{") else {}
    required_fields = (("apiVersion", str), ("kind", str), ("metadata", dict))
    if not all(isinstance(body.get(name), expected_type) for name, expected_type in required_fields):
        raise Undecodable("It is not a Kubernetes object.")
    return convert_crd_to_v1(body), ()


def _decode_protobuf(data: bytes) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Decode Kubernetes' protobuf envelope. Field 1 has the API version and kind, and field 2 the object."""
    envelope = split_fields(data)
    type_meta = split_fields(_get_last(envelope, 1))
    api_version = read_text(_get_last(type_meta, 1))
    kind = read_text(_get_last(type_meta, 2))
    if not kind:
        raise Undecodable("It is damaged: it has no kind.")
    if (message := find_message(api_version, kind)) is None:
        raise Undecodable(
            f"etcdtui does not know the kind {sanitize(kind, 60)} of {sanitize(api_version, 60)}."
        )
    reader = _MessageReader()
    body = reader.read_message(message, _get_last(envelope, 2), ())
    if "metadata" not in body:
        raise Undecodable("It is damaged: it has no metadata.")
    return {"apiVersion": api_version, "kind": kind, **body}, tuple(reader.unknown_fields)


def _get_last(fields: dict[int, list[Raw]], number: int) -> Raw:
    """Return the last occurrence of a field, which is the one that counts, or empty bytes if it is absent."""
    return fields.get(number, [b""])[-1]


class _MessageReader:
    def __init__(self) -> None:
        self.unknown_fields: dict[str, None] = {}  # used as an ordered set
        self._message_count = 0

    def read_message(self, message: str, raw: Raw, path: tuple[str, ...]) -> dict[str, Any]:
        """Decode a protobuf message into its JSON form. ``path`` is its position in the object.

        Fields that the field table lacks are recorded in ``unknown_fields``.
        """
        self._message_count += 1
        if len(path) > MAX_NESTING_DEPTH:
            raise Undecodable(TOO_DEEP_MESSAGE)
        if self._message_count > MAX_MESSAGES:
            raise Undecodable(f"It has more than {MAX_MESSAGES} parts, which is too many for an object.")
        stored = split_fields(raw)
        body: dict[str, Any] = {}
        for number, field in get_fields(message).items():
            if occurrences := stored.pop(number, None):
                value = self._read_field(field.type, occurrences, (*path, field.name))
                if not field.name:  # an inlined message
                    body.update(value)
                elif not _is_omitted(field, value):
                    body[field.name] = value
            # Any other field is always stored, unless the cluster is older than the field.
            elif not field.omit_empty and field.name and field.type.startswith(_NULLABLE_TYPES):
                body[field.name] = None
        for number in stored:
            self.unknown_fields[".".join(filter(None, (*path, f"#{number}")))] = None
        return body

    def _read_field(self, type_name: str, occurrences: list[Raw], path: tuple[str, ...]) -> Any:
        """Decode a field's occurrences as ``type_name``, which uses the notation of ``field_table``."""
        type_name = type_name.removeprefix("*")
        if type_name in SPECIAL_TYPE_READERS:
            return SPECIAL_TYPE_READERS[type_name](occurrences[-1])
        container, item_type = type_name[:2], type_name[2:]
        if container == "[]":  # a list
            return [self._read_field(item_type, [raw], path) for raw in occurrences]
        if container == "()":  # a message around a list or a map
            return self._read_field(item_type, split_fields(occurrences[-1]).get(1, []), path)
        if container == "{}":  # a map: each occurrence has a key (field 1) and a value (field 2)
            zero_value: list[Raw] = [0 if item_type in ("int", "bool") else b""]
            mapping = {}
            for entry in map(split_fields, occurrences):
                key = read_text(_get_last(entry, 1))
                mapping[key] = self._read_field(item_type, entry.get(2, zero_value), path)
            return mapping
        # Protobuf merges the occurrences of a message, which is the same as joining their bytes.
        return self.read_message(type_name, b"".join(map(require_bytes, occurrences)), path)


def _is_omitted(field: Field, value: Any) -> bool:
    """Return whether Go would omit the field from the JSON.

    A pointer that is set stays, as in ``replicas: 0``, and so does a struct with ``omitempty``.
    """
    if value or field.type.startswith("*"):
        return False
    return field.omit_zero or (field.omit_empty and field.type.startswith((*_SCALAR_TYPES, "()")))
