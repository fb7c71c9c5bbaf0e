"""Decodes a stored value into the object that the API server would print. No I/O."""

from __future__ import annotations

from typing import Any, Final

from etcdtui.openshift.objects.definitions import convert_definition
from etcdtui.openshift.objects.table import Field, find_message, get_fields
from etcdtui.openshift.objects.values import DEEPEST, SPECIAL, TOO_DEEP, parse_json
from etcdtui.openshift.objects.wire import Raw, Undecodable, read_text, require_bytes, split_fields
from etcdtui.text import clean, size

MAGIC: Final = b"k8s\0"
LARGEST: Final = 4 << 20  # the API server accepts at most 3 MiB
MOST: Final = 500_000  # in one value
_CBOR: Final = b"\xd9\xd9\xf7"
_SCALARS: Final = ("string", "int", "bool", "bytes")
_NULLABLE: Final = ("*", "[]", "{}", "()", "bytes")


def decode_value(value: bytes) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Return the object, and the fields that the field table lacks, such as ``spec.#41``.

    Raises Undecodable.
    """
    if len(value) > LARGEST:
        raise Undecodable(f"It is larger than {size(LARGEST)}, which no API server stores.")
    if value.startswith(MAGIC):
        return _decode_protobuf(value[len(MAGIC) :])
    if value.startswith(_CBOR):
        raise Undecodable("It is stored as CBOR, which etcdtui cannot read.")
    body = parse_json(value) if value.startswith(b"{") else {}
    parts = (("apiVersion", str), ("kind", str), ("metadata", dict))
    if not all(isinstance(body.get(name), form) for name, form in parts):
        raise Undecodable("It is not a Kubernetes object.")
    return convert_definition(body), ()


def _decode_protobuf(data: bytes) -> tuple[dict[str, Any], tuple[str, ...]]:
    envelope = split_fields(data)
    named = split_fields(envelope.get(1, [b""])[-1])
    api_version, kind = (read_text(named.get(number, [b""])[-1]) for number in (1, 2))
    if not kind:
        raise Undecodable("It is damaged: it has no kind.")
    if (message := find_message(api_version, kind)) is None:
        raise Undecodable(f"etcdtui does not know the kind {clean(kind, 60)} of {clean(api_version, 60)}.")
    reader = _Reader()
    body = reader.read_message(message, envelope.get(2, [b""])[-1], ())
    if "metadata" not in body:
        raise Undecodable("It is damaged: it has no metadata.")
    return {"apiVersion": api_version, "kind": kind, **body}, tuple(reader.unknown)


class _Reader:
    def __init__(self) -> None:
        self.unknown: dict[str, None] = {}  # used as an ordered set
        self._messages = 0

    def read_message(self, message: str, raw: Raw, path: tuple[str, ...]) -> dict[str, Any]:
        self._messages += 1
        if len(path) > DEEPEST:
            raise Undecodable(TOO_DEEP)
        if self._messages > MOST:
            raise Undecodable(f"It has more than {MOST} parts, which is too many for an object.")
        stored, body = split_fields(raw), dict[str, Any]()
        for number, field in get_fields(message).items():
            if raws := stored.pop(number, None):
                value = self._read(field.type, raws, (*path, field.name))
                if not field.name:
                    body.update(value)
                elif not _is_omitted(field, value):
                    body[field.name] = value
            # Any other field is always stored, unless the cluster is older than the field.
            elif not field.omit_empty and field.name and field.type.startswith(_NULLABLE):
                body[field.name] = None
        for number in stored:
            self.unknown[".".join(filter(None, (*path, f"#{number}")))] = None
        return body

    def _read(self, kind: str, raws: list[Raw], path: tuple[str, ...]) -> Any:
        kind = kind.removeprefix("*")
        if kind in SPECIAL:
            return SPECIAL[kind](raws[-1])
        form, inner = kind[:2], kind[2:]
        if form == "[]":
            return [self._read(inner, [raw], path) for raw in raws]
        if form == "()":
            return self._read(inner, split_fields(raws[-1]).get(1, []), path)
        if form == "{}":
            nothing: list[Raw] = [0 if inner in ("int", "bool") else b""]
            return {
                read_text(entry.get(1, [b""])[-1]): self._read(inner, entry.get(2, nothing), path)
                for entry in map(split_fields, raws)
            }
        return self.read_message(kind, b"".join(map(require_bytes, raws)), path)


def _is_omitted(field: Field, value: Any) -> bool:
    """Return whether Go would omit the field from the JSON.

    A pointer that is set stays, as in ``replicas: 0``, and so does a struct with ``omitempty``.
    """
    if value or field.type.startswith("*"):
        return False
    return field.omit_zero or (field.omit_empty and field.type.startswith((*_SCALARS, "()")))
