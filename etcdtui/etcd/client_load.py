"""What clients read and write: large reads from etcd's log, and a sample of writes from a short watch."""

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

# Lines may be cut, so they are not read as JSON. A later page of a list starts at some object, but each ends
# behind the prefix, whose "/" is a "0" there.
_TIME = re.compile(r'"ts":"([^"]+)"')
_RANGE = re.compile(r'range_end:\\"([^"\\]*)0\\".*range_response_count:(\d{1,12}) size:(\d{1,12})')


def parse_resource(key: str) -> Resource:
    """Of a key or a prefix, with the kind as the API calls it."""
    name = key_name(f"{key}-" if key.endswith("/") else key)
    namespace = "" if name.kind == "namespaces" else name.namespace
    return Resource(clean(name.kind or key, 64), clean(namespace, 64))


def parse_slow_ranges(lines: Iterable[str], now: float | None) -> tuple[SlowRange, ...]:
    """The slow reads of the last seconds before ``now``, the resource with the most bytes first."""
    answers: dict[Resource, list[tuple[int, int]]] = {}
    for line in lines:
        stamp, found = _TIME.search(line), _RANGE.search(line)
        at = parse_time(stamp[1]) if stamp else None
        if found and at is not None and now is not None and at >= now - WINDOW:
            answers.setdefault(parse_resource(f"{found[1]}/"), []).append((int(found[3]), int(found[2])))
    ranked = sorted(answers.items(), key=lambda one: -sum(size for size, _ in one[1]))
    return tuple(SlowRange(name, len(sizes), max(sizes)[1], max(sizes)[0]) for name, sizes in ranked)


def sample_writes(body: Iterable[bytes]) -> WriteSample | None:
    """Read the answer to ``WATCH_ALL`` up to the limits, keeping no value. Raises UnexpectedOutput."""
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
    """Key and bytes of each write."""
    rest, read = b"", 0
    for data in body:
        *lines, rest = (rest + data).split(b"\n")
        for line in lines:
            answer = json_shapes.table(json_shapes.load(line, "a watch"), "The answer to a watch")
            try:
                for event in answer.get("result", {}).get("events", ()):
                    key = base64.b64decode(event["kv"]["key"])
                    yield (
                        key.decode("utf-8", "replace"),
                        len(key) + len(event["kv"].get("value", "")) * 3 // 4,
                    )
            except (AttributeError, KeyError, TypeError, ValueError) as error:
                raise UnexpectedOutput("The answer to a watch holds no events of etcd.") from error
        if (read := read + len(data)) > SAMPLE_BYTES:
            return
