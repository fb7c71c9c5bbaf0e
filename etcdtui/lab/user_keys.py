"""Records the users' keys in etcd before a fault, compares them afterwards, and writes additional ones."""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict, dataclass
from typing import Any

from etcdtui.errors import CommandFailed
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.background_writes import PREFIX
from etcdtui.lab.members import encode
from etcdtui.lab.supervisor import Supervisor

_PAGE = 500
_MORE = 40
_OF_THE_CLUSTER = PREFIX.encode()  # constantly renewed by the cluster


@dataclass(frozen=True, slots=True)
class Difference:
    """How many of the recorded keys are missing or changed.

    ``before`` and ``now`` are digests of their values.
    """

    keys: int
    missing: int
    changed: int
    before: str
    now: str


def compare(before: Mapping[bytes, bytes], now: Mapping[bytes, bytes]) -> Difference:
    """Compare the recorded keys with the current ones. Keys that were added later are ignored."""
    same = {key: now[key] for key in before if key in now}
    return Difference(
        keys=len(before),
        missing=len(before) - len(same),
        changed=sum(1 for key, value in same.items() if value != before[key]),
        before=digest(before),
        now=digest(same),
    )


def digest(keys: Mapping[bytes, bytes]) -> str:
    """Return the SHA-256 of all keys and values, in hexadecimal."""
    whole = hashlib.sha256()
    for key in sorted(keys):
        whole.update(hashlib.sha256(key).digest() + keys[key])
    return whole.hexdigest()


@action("remember-keys", On.LAB)
def remember_keys(lab: Supervisor) -> str:
    """Record all user keys and their values, for compare-keys."""
    lab.remembered = dict(_held(lab))
    return f"Recorded {len(lab.remembered)} keys."


@action("compare-keys", On.LAB, looks=True)
def compare_keys(lab: Supervisor) -> str:
    """Compare the user keys with those from remember-keys, and print the result as JSON."""
    return json.dumps(asdict(compare(lab.remembered, dict(_held(lab)))))


@action("more-keys", On.LAB)
def more_keys(lab: Supervisor) -> str:
    """Write a few more keys, as users would."""
    for number in range(_MORE):
        key = f"/kubernetes.io/configmaps/shop-production/late-order-{number:03d}"
        _answer(lab, "/v3/kv/put", {"key": encode(key.encode()), "value": encode(f"order {number}".encode())})
    return f"{_MORE} keys were written."


def _held(lab: Supervisor) -> Iterator[tuple[bytes, bytes]]:
    """Yield each user key with a digest of its value, all from the same revision."""
    start, revision = b"\0", 0
    while True:
        wanted = {"key": encode(start), "range_end": encode(b"\0"), "limit": _PAGE, "revision": revision}
        page = _answer(lab, "/v3/kv/range", wanted)
        revision = revision or int(page["header"]["revision"])
        found: Iterable[dict[str, str]] = page.get("kvs", [])
        key = b""
        for one in found:
            key = base64.b64decode(one["key"])
            if not key.startswith(_OF_THE_CLUSTER):
                yield key, hashlib.sha256(base64.b64decode(one.get("value", ""))).digest()
        if not page.get("more") or not key:
            return
        start = key + b"\0"


def _answer(lab: Supervisor, path: str, body: dict[str, Any]) -> dict[str, Any]:
    try:
        return lab.post(path, body)
    except OSError as exc:
        raise CommandFailed(f"etcd did not respond: {exc}.") from exc
