"""Encodes the sample objects in Kubernetes' protobuf format. Only the fields that they use are defined.

This shares no code with the program's decoder, so it also serves as an independent check of that decoder.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Callable
from datetime import datetime
from typing import Any, Final

from etcdtui.lab.metadata import Document


def _encode_varint(value: int) -> bytes:
    """Encode a number in groups of seven bits, lowest first. The top bit of a byte says that more follow."""
    if value < 0x80:
        return bytes([value])
    return bytes([value & 0x7F | 0x80]) + _encode_varint(value >> 7)


def _encode_field(field_number: int, value: int | str | bytes) -> bytes:
    """Encode a field with its tag, whose low three bits are the wire type: 0 for a number, 2 for bytes."""
    if isinstance(value, int):
        return _encode_varint(field_number << 3) + _encode_varint(value)
    data = value.encode() if isinstance(value, str) else value
    return _encode_varint(field_number << 3 | 2) + _encode_varint(len(data)) + data


Encoder = Callable[[Any], bytes]


def _make_encoder(**fields: int | tuple[int, Encoder]) -> Encoder:
    """Return an encoder for a message with these fields.

    Each field is given as its number if it holds text or a number, and otherwise as its number and an
    encoder. A list value repeats its field.
    """

    def encode_message(body: Document) -> bytes:
        parts = []
        for name, value in body.items():
            field = fields[name]
            field_number, convert = field if isinstance(field, tuple) else (field, None)
            if convert in (_encode_map_entry, _encode_secret_entry):
                value = list(value.items())  # protobuf stores a map as repeated entries
            items = value if isinstance(value, list) else [value]
            parts += [_encode_field(field_number, convert(item) if convert else item) for item in items]
        return b"".join(parts)

    return encode_message


def _encode_map_entry(entry: tuple[str, str]) -> bytes:
    key, value = entry
    return _encode_field(1, key) + _encode_field(2, value)


def _encode_secret_entry(entry: tuple[str, str]) -> bytes:
    key, base64_value = entry
    return _encode_field(1, key) + _encode_field(2, base64.b64decode(base64_value))


def _encode_json(value: Document) -> bytes:
    return _encode_field(1, json.dumps(value))


def _encode_time(time: str) -> bytes:
    return _encode_field(1, int(datetime.fromisoformat(time).timestamp()))


# fmt: off
_METADATA: Final = 1, _make_encoder(
    name=1, namespace=3, uid=5, creationTimestamp=(8, _encode_time), labels=(11, _encode_map_entry),
    annotations=(12, _encode_map_entry),
    ownerReferences=(13, _make_encoder(kind=1, name=3, uid=4, apiVersion=5, controller=6)),
    managedFields=(17, _make_encoder(manager=1, fieldsType=6, fieldsV1=(7, _encode_json))),
)
_CONTAINER: Final = _make_encoder(
    name=1, image=2, ports=(6, _make_encoder(name=1, containerPort=3, protocol=4)),
    env=(7, _make_encoder(name=1, value=2)), resources=(8, _make_encoder()),
)
_POD: Final = 2, _make_encoder(containers=(2, _CONTAINER), restartPolicy=3, serviceAccountName=8, nodeName=10)
_REPLICAS: Final = 2, _make_encoder(
    replicas=1, selector=(2, _make_encoder(matchLabels=(1, _encode_map_entry))),
    template=(3, _make_encoder(metadata=_METADATA, spec=_POD)), strategy=(4, _make_encoder()),
)
_PORT: Final = _make_encoder(
    name=1, protocol=2, port=3, targetPort=(4, lambda port: _encode_field(1, 0) + _encode_field(2, port)),
)
_FIELDS_BY_KIND: Final[dict[str, dict[str, int | tuple[int, Encoder]]]] = {
    "Event": {
        "involvedObject": (2, _make_encoder(kind=1, namespace=2, name=3)), "reason": 3, "message": 4,
        "source": (5, _make_encoder(component=1)), "firstTimestamp": (6, _encode_time),
        "lastTimestamp": (7, _encode_time), "count": 8, "type": 9, "reportingComponent": 14,
        "reportingInstance": 15,
    },
    "Pod": {"spec": _POD, "status": (3, _make_encoder(phase=1, startTime=(7, _encode_time)))},
    "Secret": {"data": (2, _encode_secret_entry), "type": 3},
    "ConfigMap": {"data": (2, _encode_map_entry)},
    "Deployment": {"spec": _REPLICAS, "status": (3, _make_encoder(replicas=2, readyReplicas=7))},
    "ReplicaSet": {"spec": _REPLICAS, "status": (3, _make_encoder(replicas=1, readyReplicas=4))},
    "Lease": {"spec": (2, _make_encoder(holderIdentity=1, leaseDurationSeconds=2))},
    "Service": {
        "spec": (2, _make_encoder(ports=(1, _PORT), selector=(2, _encode_map_entry), type=4)),
        "status": (3, _make_encoder(loadBalancer=(1, _make_encoder()))),
    },
    "Namespace": {"spec": (2, _make_encoder(finalizers=1)), "status": (3, _make_encoder(phase=1))},
}
# fmt: on


def encode_object(body: Document) -> bytes:
    """Encode an object as the API server stores it in etcd."""
    fields = dict(body)
    version, kind = fields.pop("apiVersion"), fields.pop("kind")
    data = _make_encoder(metadata=_METADATA, **_FIELDS_BY_KIND[kind])(fields)
    type_meta = _encode_field(1, version) + _encode_field(2, kind)
    return b"k8s\0" + _encode_field(1, type_meta) + _encode_field(2, data)
