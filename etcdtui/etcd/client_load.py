"""Measure the load from clients: large reads from etcd's log, and a sample of writes from a short watch."""

import base64
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import json_fields
from etcdtui.etcd.http1 import HttpRequest
from etcdtui.etcd.log_signatures import LOG_WINDOW_SECONDS
from etcdtui.etcd.logs.line_formats import parse_log_time
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.model.cluster.measurements.profile import ResourceScope, SlowRange, WriteSample
from etcdtui.text import sanitize

# A key and a range end of "\0" (in base64) select all keys.
WATCH_ALL_REQUEST: Final = HttpRequest(
    "POST", "/v3/watch", b'{"create_request":{"key":"AA==","range_end":"AA=="}}'
)
MAX_SAMPLE_WRITES, MAX_SAMPLE_BYTES = 300, 8 << 20

# Log lines may be truncated, so they are not parsed as JSON. The range of a paginated list can start at any
# object, but it always ends at the prefix with its last "/" replaced by "0", so the pattern matches the end.
_TIMESTAMP_PATTERN = re.compile(r'"ts":"([^"]+)"')
_RANGE_PATTERN = re.compile(r'range_end:\\"([^"\\]*)0\\".*range_response_count:(\d{1,12}) size:(\d{1,12})')


class _RangeResponse(NamedTuple):
    """One response to a read. Responses compare by size first."""

    size: int
    objects: int


def parse_resource(key: str) -> ResourceScope:
    """Return the resource that a key or prefix belongs to, with the kind as the API names it."""
    # A prefix gets a placeholder name, so that its last part is not taken for the name of an object.
    name = parse_object_name(f"{key}-" if key.endswith("/") else key)
    namespace = "" if name.is_namespace else name.namespace
    return ResourceScope(sanitize(name.kind or key, 64), sanitize(namespace, 64))


def parse_slow_ranges(lines: Iterable[str], now: float | None) -> tuple[SlowRange, ...]:
    """Return the slow reads logged shortly before ``now`` per resource, with the most bytes first."""
    responses_by_resource: dict[ResourceScope, list[_RangeResponse]] = {}
    for line in lines:
        time_match = _TIMESTAMP_PATTERN.search(line)
        range_match = _RANGE_PATTERN.search(line)
        logged_at = parse_log_time(time_match[1]) if time_match else None
        is_recent = logged_at is not None and now is not None and logged_at >= now - LOG_WINDOW_SECONDS
        if range_match and is_recent:
            prefix, objects, size = range_match.groups()
            responses = responses_by_resource.setdefault(parse_resource(f"{prefix}/"), [])
            responses.append(_RangeResponse(int(size), int(objects)))

    def count_bytes(resource: ResourceScope) -> int:
        return sum(response.size for response in responses_by_resource[resource])

    slow_ranges: list[SlowRange] = []
    for resource in sorted(responses_by_resource, key=count_bytes, reverse=True):
        responses = responses_by_resource[resource]
        largest = max(responses)
        slow_ranges.append(SlowRange(resource, len(responses), largest.objects, largest.size))
    return tuple(slow_ranges)


def sample_writes(body: Iterable[bytes]) -> WriteSample | None:
    """Sample the response to ``WATCH_ALL_REQUEST`` up to the limits, without keeping any values.

    Raises UnexpectedOutput.
    """
    writes_by_key: Counter[str] = Counter()
    bytes_by_resource: Counter[ResourceScope] = Counter()
    versions: dict[str, int] = {}
    for key, size, version in _parse_events(body):
        versions[key] = version
        writes_by_key[key] += 1
        bytes_by_resource[parse_resource(key)] += size
        if writes_by_key.total() >= MAX_SAMPLE_WRITES:
            break
    if not writes_by_key:
        return None
    top_resource, top_resource_bytes = bytes_by_resource.most_common(1)[0]
    top_resource_writes = Counter(
        {key: count for key, count in writes_by_key.items() if parse_resource(key) == top_resource}
    )
    top_key, top_key_writes = top_resource_writes.most_common(1)[0]
    return WriteSample(
        count=writes_by_key.total(),
        resource=top_resource,
        resource_writes=top_resource_writes.total(),
        resource_bytes=top_resource_bytes,
        key=str(parse_object_name(top_key)),
        key_writes=top_key_writes,
        key_version=versions[top_key],
    )


def _parse_events(body: Iterable[bytes]) -> Iterator[tuple[str, int, int]]:
    """Yield the key, the size in bytes and the key's version for each write."""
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
                    value_bytes = len(event["kv"].get("value", "")) * 3 // 4  # the value is in base64
                    version = int(event["kv"].get("version", 0))
                    yield key.decode("utf-8", "replace"), len(key) + value_bytes, version
            except (AttributeError, KeyError, OverflowError, TypeError, ValueError) as error:
                raise UnexpectedOutput("The watch response does not contain valid etcd events.") from error
        bytes_read += len(data)
        if bytes_read > MAX_SAMPLE_BYTES:
            return
