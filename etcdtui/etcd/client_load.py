"""Measure the load from clients: large reads from etcd's log, and a sample of writes from a short watch."""

from __future__ import annotations

import base64
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import json_fields
from etcdtui.etcd.http1 import HttpRequest
from etcdtui.etcd.log_signatures import LOG_WINDOW_SECONDS, parse_time
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.model.cluster.measurements.profile import ResourceScope, SlowRange, WriteSample
from etcdtui.text import sanitize

WATCH_ALL_REQUEST: Final = HttpRequest(
    "POST", "/v3/watch", b'{"create_request":{"key":"AA==","range_end":"AA=="}}'
)
MAX_SAMPLE_WRITES, MAX_SAMPLE_BYTES = 300, 8 << 20

# Log lines may be truncated, so they are not parsed as JSON. The range of a paginated list can start at any
# object, but it always ends at the prefix with its last "/" replaced by "0", so the pattern matches the end.
_TIMESTAMP_PATTERN = re.compile(r'"ts":"([^"]+)"')
_RANGE_PATTERN = re.compile(r'range_end:\\"([^"\\]*)0\\".*range_response_count:(\d{1,12}) size:(\d{1,12})')


def parse_resource(key: str) -> ResourceScope:
    """Return the resource that a key or prefix belongs to, with the kind as the API names it."""
    name = parse_object_name(f"{key}-" if key.endswith("/") else key)
    namespace = "" if name.kind == "namespaces" else name.namespace
    return ResourceScope(sanitize(name.kind or key, 64), sanitize(namespace, 64))


def parse_slow_ranges(lines: Iterable[str], now: float | None) -> tuple[SlowRange, ...]:
    """Return the slow reads logged shortly before ``now``, starting with the resource with the most bytes."""
    responses: dict[ResourceScope, list[tuple[int, int]]] = {}
    for line in lines:
        time_match, range_match = _TIMESTAMP_PATTERN.search(line), _RANGE_PATTERN.search(line)
        logged_at = parse_time(time_match[1]) if time_match else None
        if (
            range_match
            and logged_at is not None
            and now is not None
            and logged_at >= now - LOG_WINDOW_SECONDS
        ):
            responses.setdefault(parse_resource(f"{range_match[1]}/"), []).append(
                (int(range_match[3]), int(range_match[2]))
            )
    ranked = sorted(responses.items(), key=lambda item: -sum(size for size, _ in item[1]))
    return tuple(SlowRange(resource, len(sizes), max(sizes)[1], max(sizes)[0]) for resource, sizes in ranked)


def sample_writes(body: Iterable[bytes]) -> WriteSample | None:
    """Sample the response to ``WATCH_ALL_REQUEST`` up to the limits, without keeping any values.

    Raises UnexpectedOutput.
    """
    writes: Counter[str] = Counter()
    sizes: Counter[ResourceScope] = Counter()
    for key, size in _parse_events(body):
        writes[key] += 1
        sizes[parse_resource(key)] += size
        if writes.total() >= MAX_SAMPLE_WRITES:
            break
    if not writes:
        return None
    resource, size = sizes.most_common(1)[0]
    resource_writes = Counter(
        {key: count for key, count in writes.items() if parse_resource(key) == resource}
    )
    key, count = resource_writes.most_common(1)[0]
    return WriteSample(
        writes.total(), resource, resource_writes.total(), size, str(parse_object_name(key)), count
    )


def _parse_events(body: Iterable[bytes]) -> Iterator[tuple[str, int]]:
    """Yield the key and the size in bytes of each write."""
    partial_line, bytes_read = b"", 0
    for data in body:
        *lines, partial_line = (partial_line + data).split(b"\n")
        for line in lines:
            response = json_fields.require_object(
                json_fields.parse_json(line, "a watch"), "The watch response"
            )
            try:
                for event in response.get("result", {}).get("events", ()):
                    key = base64.b64decode(event["kv"]["key"])
                    yield (
                        key.decode("utf-8", "replace"),
                        len(key) + len(event["kv"].get("value", "")) * 3 // 4,
                    )
            except (AttributeError, KeyError, TypeError, ValueError) as error:
                raise UnexpectedOutput("The watch response does not contain valid etcd events.") from error
        bytes_read += len(data)
        if bytes_read > MAX_SAMPLE_BYTES:
            return
