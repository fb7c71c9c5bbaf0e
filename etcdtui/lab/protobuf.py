"""Encodes and decodes the sample objects in Kubernetes' protobuf format. Only their fields are defined.

This shares no code with the program's decoder, so it also serves as an independent check of that decoder.
"""

import base64
import json
from collections.abc import Callable, Iterator
from datetime import datetime
from functools import lru_cache
from typing import Any, Final, NamedTuple

from etcdtui.lab.metadata import Document, format_timestamp

_MAGIC: Final = b"k8s\0"
_MAX_NUMBER: Final = 2**31 - 1
_NUMBER_WIRE_TYPE, _BYTES_WIRE_TYPE = 0, 2


class UnsupportedFieldError(ValueError):
    """An object has a field that no sample has."""


@lru_cache(maxsize=4096)  # the same tags and lengths occur in every sample
def _encode_varint(value: int) -> bytes:
    """Encode a number in groups of seven bits, lowest first. The top bit of a byte says that more follow."""
    if value < 0x80:
        return value.to_bytes()
    return (value & 0x7F | 0x80).to_bytes() + _encode_varint(value >> 7)


def _encode_field(field_number: int, value: int | bytes) -> bytes:
    """Encode a field with its tag, whose low three bits are the wire type."""
    if isinstance(value, int):
        return _encode_varint(field_number << 3 | _NUMBER_WIRE_TYPE) + _encode_varint(value)
    return _encode_varint(field_number << 3 | _BYTES_WIRE_TYPE) + _encode_varint(len(value)) + value


def _decode_varint(data: bytes, position: int) -> tuple[int, int]:
    """Return the number that starts at ``position``, and the position after it."""
    value = 0
    for index, byte in enumerate(data[position : position + 10]):
        value |= (byte & 0x7F) << 7 * index
        if byte < 0x80:
            return value, position + index + 1
    raise ValueError("a number is incomplete")


def _split_fields(data: bytes) -> Iterator[tuple[int, int | bytes]]:
    """Yield the number and the value of each field of a message."""
    position = 0
    while position < len(data):
        tag, position = _decode_varint(data, position)
        number_or_length, position = _decode_varint(data, position)
        if tag & 7 == _NUMBER_WIRE_TYPE:
            yield tag >> 3, number_or_length
        elif tag & 7 == _BYTES_WIRE_TYPE and position + number_or_length <= len(data):
            yield tag >> 3, data[position : position + number_or_length]
            position += number_or_length
        else:
            raise ValueError("a field is incomplete or has an unknown wire type")


class _Codec(NamedTuple):
    """Converts between a JSON value and the content of a field."""

    json_type: type
    wire_type: type
    encode: Callable[[Any], int | bytes]
    decode: Callable[[Any], Any]


class _Field(NamedTuple):
    """A field of a message. ``collection`` is list or dict if the field repeats."""

    number: int
    codec: _Codec
    collection: type | None = None


def _require_type(name: str, value: object, expected: type) -> None:
    if type(value) is not expected:
        raise ValueError(f"{name} must be of type {expected.__name__}")


def _define_message(**definitions: int | tuple[int, _Codec] | _Field) -> _Codec:
    """Return the codec of a message. List its fields in the order of their numbers, as they are stored.

    A field that is given only as its number holds text.
    """
    fields = {
        name: _Field(definition, _TEXT) if isinstance(definition, int) else _Field(*definition)
        for name, definition in definitions.items()
    }
    names_by_number = {field.number: name for name, field in fields.items()}

    def encode(body: Document) -> bytes:
        if not body.keys() <= fields.keys():
            raise UnsupportedFieldError(min(body.keys() - fields.keys()))
        parts = []
        for name, (number, codec, collection) in fields.items():
            if (value := body.get(name)) is None:
                continue
            _require_type(name, value, collection or codec.json_type)
            if collection is None:
                parts.append(_encode_field(number, codec.encode(value)))
                continue
            if collection is dict:  # protobuf stores a map as repeated entries
                value = [{"key": key, "value": value[key]} for key in sorted(value)]
            for item in value:
                _require_type(name, item, codec.json_type)
                parts.append(_encode_field(number, codec.encode(item)))
        return b"".join(parts)

    def decode(data: bytes) -> Document:
        body: Document = {}
        for number, content in _split_fields(data):
            if number not in names_by_number:
                raise UnsupportedFieldError(str(number))
            name = names_by_number[number]
            _, codec, collection = fields[name]
            _require_type(name, content, codec.wire_type)
            value = codec.decode(content)
            if collection is dict:
                body.setdefault(name, {})[value.get("key", "")] = value.get("value", "")
            elif collection is list:
                body.setdefault(name, []).append(value)
            else:
                body[name] = value
        return body

    return _Codec(dict, bytes, encode, decode)


def _define_list(number: int, codec: _Codec) -> _Field:
    return _Field(number, codec, list)


def _define_map(number: int, value_codec: _Codec) -> _Field:
    return _Field(number, _define_message(key=1, value=(2, value_codec)), dict)


def _define_wrapper(number: int, codec: _Codec, prefix: bytes = b"") -> _Codec:
    """Return the codec of a message that JSON shows as the value of one of its fields."""

    def decode(data: bytes) -> Any:
        content = dict(_split_fields(data)).get(number)
        _require_type(f"field {number}", content, codec.wire_type)
        return codec.decode(content)

    return _Codec(
        codec.json_type, bytes, lambda value: prefix + _encode_field(number, codec.encode(value)), decode
    )


def _check_number(value: int) -> int:
    if not 0 <= value <= _MAX_NUMBER:
        raise ValueError(f"{value} is not between 0 and {_MAX_NUMBER}")
    return value


def _parse_time(time: str) -> int:
    return _check_number(int(datetime.fromisoformat(time).timestamp()))


# fmt: off
_TEXT: Final = _Codec(str, bytes, str.encode, bytes.decode)
_NUMBER: Final = _Codec(int, int, _check_number, int)
_FLAG: Final = _Codec(bool, int, int, bool)
_BYTES: Final = _Codec(
    str, bytes, lambda text: base64.b64decode(text, validate=True),
    lambda data: base64.b64encode(data).decode(),
)
_TIME: Final = _define_wrapper(
    1, _Codec(str, int, _parse_time, lambda seconds: format_timestamp(_check_number(seconds))),
)
_JSON: Final = _define_wrapper(1, _Codec(dict, bytes, lambda value: json.dumps(value).encode(), json.loads))
_PORT_NUMBER: Final = _define_wrapper(2, _NUMBER, _encode_field(1, 0))  # type 0 of an IntOrString
_EMPTY: Final = _define_message()

_METADATA: Final = 1, _define_message(
    name=1, generateName=2, namespace=3, uid=5, generation=(7, _NUMBER), creationTimestamp=(8, _TIME),
    labels=_define_map(11, _TEXT), annotations=_define_map(12, _TEXT),
    ownerReferences=_define_list(13, _define_message(
        kind=1, name=3, uid=4, apiVersion=5, controller=(6, _FLAG), blockOwnerDeletion=(7, _FLAG),
    )),
    managedFields=_define_list(17, _define_message(
        manager=1, operation=2, apiVersion=3, time=(4, _TIME), fieldsType=6, fieldsV1=(7, _JSON),
    )),
)
_CONTAINER: Final = _define_message(
    name=1, image=2, ports=_define_list(6, _define_message(name=1, containerPort=(3, _NUMBER), protocol=4)),
    env=_define_list(7, _define_message(name=1, value=2)), resources=(8, _EMPTY),
)
_POD_SPEC: Final = 2, _define_message(
    containers=_define_list(2, _CONTAINER), restartPolicy=3, serviceAccountName=8, nodeName=10,
)
_REPLICA_FIELDS: Final = {
    "replicas": (1, _NUMBER), "selector": (2, _define_message(matchLabels=_define_map(1, _TEXT))),
    "template": (3, _define_message(metadata=_METADATA, spec=_POD_SPEC)),
}
_SERVICE_PORT: Final = _define_message(name=1, protocol=2, port=(3, _NUMBER), targetPort=(4, _PORT_NUMBER))
_CODEC_BY_KIND: Final = {
    "Event": _define_message(
        metadata=_METADATA, involvedObject=(2, _define_message(kind=1, namespace=2, name=3)), reason=3,
        message=4, source=(5, _define_message(component=1)), firstTimestamp=(6, _TIME),
        lastTimestamp=(7, _TIME), count=(8, _NUMBER), type=9, reportingComponent=14, reportingInstance=15,
    ),
    "Pod": _define_message(
        metadata=_METADATA, spec=_POD_SPEC, status=(3, _define_message(phase=1, startTime=(7, _TIME))),
    ),
    "Secret": _define_message(metadata=_METADATA, data=_define_map(2, _BYTES), type=3),
    "ConfigMap": _define_message(metadata=_METADATA, data=_define_map(2, _TEXT)),
    "Deployment": _define_message(
        metadata=_METADATA, spec=(2, _define_message(**_REPLICA_FIELDS, strategy=(4, _EMPTY))),
        status=(3, _define_message(
            observedGeneration=(1, _NUMBER), replicas=(2, _NUMBER), updatedReplicas=(3, _NUMBER),
            availableReplicas=(4, _NUMBER), readyReplicas=(7, _NUMBER),
        )),
    ),
    "ReplicaSet": _define_message(
        metadata=_METADATA, spec=(2, _define_message(**_REPLICA_FIELDS)),
        status=(3, _define_message(
            replicas=(1, _NUMBER), observedGeneration=(3, _NUMBER), readyReplicas=(4, _NUMBER),
            availableReplicas=(5, _NUMBER),
        )),
    ),
    "Lease": _define_message(
        metadata=_METADATA, spec=(2, _define_message(holderIdentity=1, leaseDurationSeconds=(2, _NUMBER))),
    ),
    "Service": _define_message(
        metadata=_METADATA,
        spec=(2, _define_message(
            ports=_define_list(1, _SERVICE_PORT), selector=_define_map(2, _TEXT), type=4,
        )),
        status=(3, _define_message(loadBalancer=(1, _EMPTY))),
    ),
    "Namespace": _define_message(
        metadata=_METADATA, spec=(2, _define_message(finalizers=_define_list(1, _TEXT))),
        status=(3, _define_message(phase=1)),
    ),
}
_ENVELOPE: Final = _define_message(
    type=(1, _define_message(apiVersion=1, kind=2)), raw=(2, _Codec(bytes, bytes, bytes, bytes)),
)
# fmt: on


def encode_object(body: Document) -> bytes:
    """Encode an object as the API server stores it in etcd. Raises ValueError."""
    fields = dict(body)
    type_fields = {"apiVersion": fields.pop("apiVersion"), "kind": fields.pop("kind")}
    raw = _CODEC_BY_KIND[type_fields["kind"]].encode(fields)
    return _MAGIC + bytes(_ENVELOPE.encode({"type": type_fields, "raw": raw}))


def decode_object(value: bytes) -> Document:
    """Decode what ``encode_object`` returned. Raises ValueError for any other value."""
    envelope = _ENVELOPE.decode(value.removeprefix(_MAGIC)) if value.startswith(_MAGIC) else {}
    type_fields = envelope.get("type", {})
    codec = _CODEC_BY_KIND.get(type_fields.get("kind"))
    if codec is None:
        raise ValueError("the value is not a sample object")
    return {**type_fields, "metadata": {}, **codec.decode(envelope.get("raw", b""))}
