"""Dates a database by its Kubernetes Leases, which kubelets and controllers renew every few seconds.

The file's own time says nothing, because etcd writes to it at every start and stop. Leases are never
encrypted. Source of the field numbers: coordination/v1 and runtime in Kubernetes' generated.proto.
"""

import json
from datetime import datetime

from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.etcd.snapshot.bbolt_pages import Leaf
from etcdtui.etcd.snapshot.stored_value import KEY_FIELD, VALUE_FIELD, parse_key_value

_LEASE_PREFIXES = (b"/kubernetes.io/leases/", b"/registry/leases/")
_PROTOBUF_MAGIC = b"k8s\0"
_PATH_TO_RENEW_TIME = (2, 2, 4)  # the envelope's raw, the Lease's spec, and its renewTime
_SECONDS_FIELD = 1
_MAX_SECONDS = 1 << 33  # a time beyond the year 2242 is garbage


def find_last_renewal(page: Leaf) -> float | None:
    """Return when the last Lease on a page of the key bucket was renewed, in epoch seconds, or None."""
    if not page.whole:
        return None
    for start, size in reversed(list(zip(page.value_offsets, page.value_sizes, strict=True))):
        try:
            _, fields = parse_key_value(page.data[start : start + size])
            if fields[KEY_FIELD].startswith(_LEASE_PREFIXES):
                renewed_at = _parse_renew_time(fields[VALUE_FIELD])
                if 0 < renewed_at < _MAX_SECONDS:
                    return renewed_at
        except DamagedDatabase, ValueError, KeyError, TypeError, RecursionError:
            continue  # a deletion, or a Lease that nobody holds
    return None


def _parse_renew_time(value: bytes) -> float:
    if not value.startswith(_PROTOBUF_MAGIC):
        return datetime.fromisoformat(json.loads(value)["spec"]["renewTime"]).timestamp()
    message = value.removeprefix(_PROTOBUF_MAGIC)
    for field in _PATH_TO_RENEW_TIME:
        _, fields = parse_key_value(message)
        message = fields[field]
    numbers, _ = parse_key_value(message)
    return float(numbers[_SECONDS_FIELD])
