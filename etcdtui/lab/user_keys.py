"""Records the users' keys in etcd before a fault, compares them afterwards, and writes additional ones."""

import base64
import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping, Set
from dataclasses import asdict, dataclass
from typing import Any

from etcdtui.errors import CommandFailed
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.background_writes import PREFIX
from etcdtui.lab.members import encode_base64
from etcdtui.lab.metadata import Document
from etcdtui.lab.sample_recovery import decode_deletable_samples, find_recovered_keys
from etcdtui.lab.supervisor import LabSupervisor

_KEYS_PER_PAGE = 500
_EXTRA_KEY_COUNT = 40
_RENEWED_LEASE_PREFIX = PREFIX.encode()  # constantly renewed by the cluster


@dataclass(frozen=True, slots=True)
class KeyDifference:
    """How many of the recorded keys are missing or changed.

    ``before`` and ``now`` are digests of their values. ``recovered`` counts the keys that are neither missing
    nor changed only because a recovery has replaced their objects.
    """

    keys: int
    missing: int
    changed: int
    before: str
    now: str
    recovered: int = 0


def diff_keys(
    before: Mapping[bytes, bytes], now: Mapping[bytes, bytes], recovered_keys: Set[bytes] = frozenset()
) -> KeyDifference:
    """Compare the recorded keys with the current ones. Keys that were added later are ignored."""
    remaining = {key: now[key] for key in before if key in now}
    differing = {key for key, value in before.items() if now.get(key) != value}
    lost = differing - recovered_keys
    return KeyDifference(
        keys=len(before),
        missing=len(lost - remaining.keys()),
        changed=len(lost & remaining.keys()),
        recovered=len(differing) - len(lost),
        before=compute_digest(before),
        now=compute_digest(remaining),
    )


def compute_digest(keys: Mapping[bytes, bytes]) -> str:
    """Return the SHA-256 of all keys and values, in hexadecimal."""
    hasher = hashlib.sha256()
    for key in sorted(keys):
        hasher.update(hashlib.sha256(key).digest() + keys[key])
    return hasher.hexdigest()


@register_action("remember-keys", ActionTarget.LAB)
def remember_keys(lab: LabSupervisor) -> str:
    """Record all user keys and their values, for compare-keys."""
    lab.remembered_keys, lab.remembered_samples = _read_digests_and_samples(lab)
    return f"Recorded {len(lab.remembered_keys)} keys."


@register_action("compare-keys", ActionTarget.LAB, read_only=True)
def compare_keys(lab: LabSupervisor) -> str:
    """Compare the user keys with those from remember-keys, and print the result as JSON."""
    digests, samples = _read_digests_and_samples(lab)
    recovered_keys = find_recovered_keys(lab.remembered_samples, samples)
    return json.dumps(asdict(diff_keys(lab.remembered_keys, digests, recovered_keys)))


@register_action("more-keys", ActionTarget.LAB)
def write_more_keys(lab: LabSupervisor) -> str:
    """Write a few more keys, as users would."""
    for number in range(_EXTRA_KEY_COUNT):
        key = f"/kubernetes.io/configmaps/shop-production/late-order-{number:03d}"
        _query_etcd(
            lab,
            "/v3/kv/put",
            {"key": encode_base64(key.encode()), "value": encode_base64(f"order {number}".encode())},
        )
    return f"{_EXTRA_KEY_COUNT} keys were written."


def _read_digests_and_samples(lab: LabSupervisor) -> tuple[dict[bytes, bytes], dict[bytes, Document]]:
    """Return a digest of each user key's value, and the samples of the namespace that can be deleted."""
    values = dict(_read_user_keys(lab))
    digests = {key: hashlib.sha256(value).digest() for key, value in values.items()}
    return digests, decode_deletable_samples(values)


def _read_user_keys(lab: LabSupervisor) -> Iterator[tuple[bytes, bytes]]:
    """Yield each user key with its value, all from the same revision."""
    start = b"\0"  # as both the start and the end of a range, this selects all keys
    revision = 0  # the newest; later pages use the revision of the first
    while True:
        request = {
            "key": encode_base64(start),
            "range_end": encode_base64(b"\0"),
            "limit": _KEYS_PER_PAGE,
            "revision": revision,
        }
        page = _query_etcd(lab, "/v3/kv/range", request)
        revision = revision or int(page["header"]["revision"])
        kvs: Iterable[dict[str, str]] = page.get("kvs", [])
        last_key = b""
        for kv in kvs:
            last_key = base64.b64decode(kv["key"])
            if not last_key.startswith(_RENEWED_LEASE_PREFIX):
                yield last_key, base64.b64decode(kv.get("value", ""))
        if not page.get("more") or not last_key:
            return
        start = last_key + b"\0"  # the first possible key after it


def _query_etcd(lab: LabSupervisor, path: str, body: dict[str, Any]) -> dict[str, Any]:
    try:
        return lab.post_to_etcd(path, body)
    except OSError as exc:
        raise CommandFailed(f"etcd did not respond: {exc}.") from exc
