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


def _write_number(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + _write_number(value >> 7)


def _write(number: int, value: int | str | bytes) -> bytes:
    if isinstance(value, int):
        return _write_number(number << 3) + _write_number(value)
    data = value.encode() if isinstance(value, str) else value
    return _write_number(number << 3 | 2) + _write_number(len(data)) + data


Writer = Callable[[Any], bytes]


def _message(**fields: int | tuple[int, Writer]) -> Writer:
    """Return an encoder for a message with these fields.

    Each field is given as its number if it holds text or a number, and otherwise as its number and an
    encoder. A list value repeats its field.
    """

    def write(body: Document) -> bytes:
        parts = []
        for name, value in body.items():
            field = fields[name]
            number, convert = field if isinstance(field, tuple) else (field, None)
            if convert in (_write_entry, _write_secret):
                value = list(value.items())
            items = value if isinstance(value, list) else [value]
            parts += [_write(number, convert(item) if convert else item) for item in items]
        return b"".join(parts)

    return write


def _write_entry(entry: tuple[str, str]) -> bytes:
    return _write(1, entry[0]) + _write(2, entry[1])


def _write_secret(entry: tuple[str, str]) -> bytes:
    return _write(1, entry[0]) + _write(2, base64.b64decode(entry[1]))


def _write_json(value: Document) -> bytes:
    return _write(1, json.dumps(value))


def _write_time(time: str) -> bytes:
    return _write(1, int(datetime.fromisoformat(time).timestamp()))


# fmt: off
_METADATA: Final = 1, _message(
    name=1, namespace=3, uid=5, creationTimestamp=(8, _write_time), labels=(11, _write_entry),
    annotations=(12, _write_entry),
    ownerReferences=(13, _message(kind=1, name=3, uid=4, apiVersion=5, controller=6)),
    managedFields=(17, _message(manager=1, fieldsType=6, fieldsV1=(7, _write_json))),
)
_CONTAINER: Final = _message(
    name=1, image=2, ports=(6, _message(name=1, containerPort=3, protocol=4)),
    env=(7, _message(name=1, value=2)), resources=(8, _message()),
)
_POD: Final = 2, _message(containers=(2, _CONTAINER), restartPolicy=3, serviceAccountName=8, nodeName=10)
_REPLICAS: Final = 2, _message(
    replicas=1, selector=(2, _message(matchLabels=(1, _write_entry))),
    template=(3, _message(metadata=_METADATA, spec=_POD)), strategy=(4, _message()),
)
_PORT: Final = _message(
    name=1, protocol=2, port=3, targetPort=(4, lambda port: _write(1, 0) + _write(2, port)),
)
_KINDS: Final[dict[str, dict[str, int | tuple[int, Writer]]]] = {
    "Event": {
        "involvedObject": (2, _message(kind=1, namespace=2, name=3)), "reason": 3, "message": 4,
        "source": (5, _message(component=1)), "firstTimestamp": (6, _write_time),
        "lastTimestamp": (7, _write_time), "count": 8, "type": 9, "reportingComponent": 14,
        "reportingInstance": 15,
    },
    "Pod": {"spec": _POD, "status": (3, _message(phase=1, startTime=(7, _write_time)))},
    "Secret": {"data": (2, _write_secret), "type": 3},
    "ConfigMap": {"data": (2, _write_entry)},
    "Deployment": {"spec": _REPLICAS, "status": (3, _message(replicas=2, readyReplicas=7))},
    "ReplicaSet": {"spec": _REPLICAS, "status": (3, _message(replicas=1, readyReplicas=4))},
    "Lease": {"spec": (2, _message(holderIdentity=1, leaseDurationSeconds=2))},
    "Service": {
        "spec": (2, _message(ports=(1, _PORT), selector=(2, _write_entry), type=4)),
        "status": (3, _message(loadBalancer=(1, _message()))),
    },
    "Namespace": {"spec": (2, _message(finalizers=1)), "status": (3, _message(phase=1))},
}
# fmt: on


def encode_object(body: Document) -> bytes:
    """Encode an object as the API server stores it in etcd."""
    rest = dict(body)
    version, kind = rest.pop("apiVersion"), rest.pop("kind")
    data = _message(metadata=_METADATA, **_KINDS[kind])(rest)
    return b"k8s\0" + _write(1, _write(1, version) + _write(2, kind)) + _write(2, data)
