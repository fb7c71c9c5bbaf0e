"""Measure the load from clients: large reads from etcd's log, and a sample of writes from a short watch."""

from __future__ import annotations

import base64
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import json_shapes
from etcdtui.etcd.http1 import Request
from etcdtui.etcd.log_signatures import WINDOW, parse_time
from etcdtui.model.backups.contents import key_name
from etcdtui.model.cluster.measurements.profile import Resource, SlowRange, WriteSample
from etcdtui.text import clean

WATCH_ALL: Final = Request("POST", "/v3/watch", b'{"create_request":{"key":"AA==","range_end":"AA=="}}')
SAMPLE_WRITES, SAMPLE_BYTES = 300, 8 << 20

# Log lines may be truncated, so they are not parsed as JSON. The range of a paginated list can start at any
# object, but it always ends at the prefix with its last "/" replaced by "0", so the pattern matches the end.
_TIME = re.compile(r'"ts":"([^"]+)"')
_RANGE = re.compile(r'range_end:\\"([^"\\]*)0\\".*range_response_count:(\d{1,12}) size:(\d{1,12})')


def parse_resource(key: str) -> Resource:
    """Return the resource that a key or prefix belongs to, with the kind as the API names it."""
    name = key_name(f"{key}-" if key.endswith("/") else key)
    namespace = "" if name.kind == "namespaces" else name.namespace
    return Resource(clean(name.kind or key, 64), clean(namespace, 64))


def parse_slow_ranges(lines: Iterable[str], now: float | None) -> tuple[SlowRange, ...]:
    """Return the slow reads logged shortly before ``now``, starting with the resource with the most bytes."""
    answers: dict[Resource, list[tuple[int, int]]] = {}
    for line in lines:
        stamp, found = _TIME.search(line), _RANGE.search(line)
        at = parse_time(stamp[1]) if stamp else None
        if found and at is not None and now is not None and at >= now - WINDOW:
            answers.setdefault(parse_resource(f"{found[1]}/"), []).append((int(found[3]), int(found[2])))
    ranked = sorted(answers.items(), key=lambda one: -sum(size for size, _ in one[1]))
    return tuple(SlowRange(name, len(sizes), max(sizes)[1], max(sizes)[0]) for name, sizes in ranked)


def sample_writes(body: Iterable[bytes]) -> WriteSample | None:
    """Sample the response to ``WATCH_ALL_REQUEST`` up to the limits, without keeping any values.

    Raises UnexpectedOutput.
    """
    writes: Counter[str] = Counter()
    sizes: Counter[Resource] = Counter()
    for key, size in _parse_events(body):
        writes[key] += 1
        sizes[parse_resource(key)] += size
        if writes.total() >= SAMPLE_WRITES:
            break
    if not writes:
        return None
    resource, size = sizes.most_common(1)[0]
    own = Counter({key: count for key, count in writes.items() if parse_resource(key) == resource})
    key, count = own.most_common(1)[0]
    return WriteSample(writes.total(), resource, own.total(), size, str(key_name(key)), count)


def _parse_events(body: Iterable[bytes]) -> Iterator[tuple[str, int]]:
    """Yield the key and the size in bytes of each write."""
    rest, read = b"", 0
    for data in body:
        *lines, rest = (rest + data).split(b"\n")
        for line in lines:
            answer = json_shapes.table(json_shapes.load(line, "a watch"), "The watch response")
            try:
                for event in answer.get("result", {}).get("events", ()):
                    key = base64.b64decode(event["kv"]["key"])
                    yield (
                        key.decode("utf-8", "replace"),
                        len(key) + len(event["kv"].get("value", "")) * 3 // 4,
                    )
            except (AttributeError, KeyError, TypeError, ValueError) as error:
                raise UnexpectedOutput("The watch response does not contain valid etcd events.") from error
        read += len(data)
        if read > SAMPLE_BYTES:
            return
