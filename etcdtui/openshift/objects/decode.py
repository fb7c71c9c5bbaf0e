"""Decodes a stored value into the object that the API server would print. No I/O.

It reads no CBOR, and adds none of the API server's defaults.
"""

from collections.abc import Callable
from functools import cache
from typing import Any, Final, NamedTuple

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


def decode_value(
    value: bytes, skipped: frozenset[str] = frozenset()
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Return the object, and the fields that the field table lacks, such as ``spec.#41``.

    ``skipped`` are fields to leave out, such as ``metadata.uid``, which saves decoding them. Raises
    Undecodable.
    """
    if len(value) > MAX_OBJECT_BYTES:
        raise Undecodable(f"It is larger than {format_size(MAX_OBJECT_BYTES)}, which no API server stores.")
    if value.startswith(PROTOBUF_MAGIC):
        return _decode_protobuf(value[len(PROTOBUF_MAGIC) :], skipped)
    if value.startswith(_CBOR_MAGIC):
        raise Undecodable("It is stored as CBOR, which etcdtui cannot read.")
    body = parse_json(value) if value.startswith(b"{") else {}
    required_fields = (("apiVersion", str), ("kind", str), ("metadata", dict))
    if not all(isinstance(body.get(name), expected_type) for name, expected_type in required_fields):
        raise Undecodable("It is not a Kubernetes object.")
    _remove_fields(body, skipped)
    return convert_crd_to_v1(body), ()


def _remove_fields(body: dict[str, Any], paths: frozenset[str]) -> None:
    for path in paths:
        name, _, rest = path.partition(".")
        if not rest:
            body.pop(name, None)
        elif isinstance(body.get(name), dict):
            _remove_fields(body[name], frozenset([rest]))


def _decode_protobuf(data: bytes, skipped: frozenset[str]) -> tuple[dict[str, Any], tuple[str, ...]]:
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
    body = reader.read_message(message, skipped, [_get_last(envelope, 2)], ())
    if "metadata" not in body:
        raise Undecodable("It is damaged: it has no metadata.")
    return {"apiVersion": api_version, "kind": kind, **body}, tuple(reader.unknown_fields)


def _get_last(fields: dict[int, list[Raw]], number: int) -> Raw:
    """Return the last occurrence of a field, which is the one that counts, or empty bytes if it is absent."""
    return fields.get(number, [b""])[-1]


_Path = tuple[str, ...]
_FieldReader = Callable[["_MessageReader", list[Raw], _Path], Any]


class _FieldPlan(NamedTuple):
    """How to decode one field. ``read_single`` is a shortcut for a type without fields or items."""

    name: str
    read_single: Callable[[Raw], Any] | None
    read: _FieldReader
    keeps_empty: bool
    is_null_if_absent: bool


class _MessageReader:
    def __init__(self) -> None:
        self.unknown_fields: dict[str, None] = {}  # used as an ordered set
        self._message_count = 0

    def read_message(
        self, message: str, skipped: frozenset[str], occurrences: list[Raw], path: _Path
    ) -> dict[str, Any]:
        """Decode a protobuf message into its JSON form. ``path`` is its position in the object.

        Fields that the field table lacks are recorded in ``unknown_fields``.
        """
        self._message_count += 1
        if len(path) > MAX_NESTING_DEPTH:
            raise Undecodable(TOO_DEEP_MESSAGE)
        if self._message_count > MAX_MESSAGES:
            raise Undecodable(f"It has more than {MAX_MESSAGES} parts, which is too many for an object.")
        # Protobuf merges the occurrences of a message, which is the same as joining their bytes.
        raw = occurrences[0] if len(occurrences) == 1 else b"".join(map(require_bytes, occurrences))
        stored = split_fields(raw)
        body: dict[str, Any] = {}
        for number, plan in _plan_message(message, skipped):
            if number in stored:
                field_occurrences = stored.pop(number)
                if plan is None:
                    continue
                name, read_single, read, keeps_empty, _ = plan
                if read_single:
                    value = read_single(field_occurrences[-1])
                else:
                    value = read(self, field_occurrences, (*path, name))
                if not name:  # an inlined message
                    body.update(value)
                elif value or keeps_empty:
                    body[name] = value
            elif plan and plan.is_null_if_absent:
                body[plan.name] = None
        for number in stored:
            self.unknown_fields[".".join(filter(None, (*path, f"#{number}")))] = None
        return body


@cache
def _plan_message(message: str, skipped: frozenset[str]) -> tuple[tuple[int, _FieldPlan | None], ...]:
    """Interpret the field table once for each message. A skipped field has no plan."""
    return tuple(
        (number, None if field.name in skipped else _plan_field(field, skipped))
        for number, field in get_fields(message).items()
    )


def _plan_field(field: Field, skipped: frozenset[str]) -> _FieldPlan:
    prefix = f"{field.name}."
    skipped_inside = frozenset(path.removeprefix(prefix) for path in skipped if path.startswith(prefix))
    # Go prints a pointer that is set, as in ``replicas: 0``, and also a struct with ``omitempty``.
    omits_empty = field.omit_zero or (field.omit_empty and field.type.startswith((*_SCALAR_TYPES, "()")))
    return _FieldPlan(
        field.name,
        SPECIAL_TYPE_READERS.get(field.type.removeprefix("*")),
        _make_field_reader(field.type, skipped_inside),
        keeps_empty=field.type.startswith("*") or not omits_empty,
        # Any other field is always stored, unless the cluster is older than the field.
        is_null_if_absent=bool(field.name)
        and not field.omit_empty
        and field.type.startswith(_NULLABLE_TYPES),
    )


def _make_field_reader(type_name: str, skipped: frozenset[str]) -> _FieldReader:
    """Return a function that decodes a field's occurrences. ``type_name`` is as in ``field_table``."""
    type_name = type_name.removeprefix("*")
    if read_single := SPECIAL_TYPE_READERS.get(type_name):
        return lambda reader, occurrences, path: read_single(occurrences[-1])
    container, item_type = type_name[:2], type_name[2:]
    if container not in ("[]", "()", "{}"):
        return lambda reader, occurrences, path: reader.read_message(type_name, skipped, occurrences, path)
    read_item = _make_field_reader(item_type, skipped)
    zero_value: list[Raw] = [0 if item_type in ("int", "bool") else b""]

    def read_list(reader: _MessageReader, occurrences: list[Raw], path: _Path) -> Any:
        return [read_item(reader, [raw], path) for raw in occurrences]

    def read_wrapper(reader: _MessageReader, occurrences: list[Raw], path: _Path) -> Any:
        """Read a message around a list or a map."""
        return read_item(reader, split_fields(occurrences[-1]).get(1, []), path)

    def read_map(reader: _MessageReader, occurrences: list[Raw], path: _Path) -> Any:
        """Read entries that each have a key (field 1) and a value (field 2)."""
        return {
            read_text(_get_last(entry, 1)): read_item(reader, entry.get(2, zero_value), path)
            for entry in map(split_fields, occurrences)
        }

    return {"[]": read_list, "()": read_wrapper, "{}": read_map}[container]
