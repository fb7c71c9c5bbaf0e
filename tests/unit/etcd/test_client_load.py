"""Finding large reads in etcd's log, and sampling writes from a watch."""

import base64
import itertools
import json

import pytest

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.client_load import MAX_SAMPLE_WRITES, parse_slow_ranges, sample_writes
from etcdtui.etcd.logs.line_formats import parse_log_time
from etcdtui.model.cluster.measurements.profile import ResourceScope, SlowRange


def make_slow_range_log_line(second, prefix, objects, size):
    entry = {
        "ts": f"2026-09-21T02:00:{second:02}.000Z",
        "msg": "apply request took too long",
        "prefix": "read-only range ",
        "request": f'key:"{prefix}later/page\\000" range_end:"{prefix[:-1]}0" ',
        "response": f"range_response_count:{objects} size:{size}",
    }
    return json.dumps(entry, separators=(",", ":"))


def encode_event(key, size):
    kv = {"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(b"x" * size).decode()}
    return json.dumps({"result": {"events": [{"kv": kv}]}}).encode() + b"\n"


def test_recent_slow_ranges_are_ranked_by_response_size():
    lines = [
        make_slow_range_log_line(1, "/kubernetes.io/events/", 9, 10**9),
        make_slow_range_log_line(50, "/kubernetes.io/pods/shop/", 3, 900),
        make_slow_range_log_line(51, "/kubernetes.io/secrets/", 4000, 60_000_000),
        make_slow_range_log_line(52, "/kubernetes.io/secrets/", 500, 7_000_000),
        "read-only range nonsense",
    ]
    assert parse_slow_ranges(lines, parse_log_time("2026-09-21T02:00:55Z")) == (
        SlowRange(ResourceScope("secrets"), 2, 4000, 60_000_000),
        SlowRange(ResourceScope("pods", "shop"), 1, 3, 900),
    )


def test_sampling_an_endless_watch_stops_and_names_the_largest_resource():
    events = encode_event("/kubernetes.io/configmaps/shop/prices", 3000)
    events += encode_event("/kubernetes.io/leases/kube-node-lease/a", 300) * 2
    sample = sample_writes(itertools.cycle((events[:100], events[100:])))
    assert (sample.count, sample.resource) == (MAX_SAMPLE_WRITES, ResourceScope("configmaps", "shop"))
    assert (sample.key, sample.key_writes) == ("configmaps shop/prices", MAX_SAMPLE_WRITES // 3)


def test_watch_without_events_gives_no_sample():
    assert sample_writes([b'{"result":{"created":true}}\n']) is None


@pytest.mark.parametrize(
    "line", [b"<html>\n", b'{"result":5}\n', b'{"result":{"events":[{"kv":{"key":7}}]}}\n']
)
def test_malformed_watch_response_raises_unexpected_output(line):
    with pytest.raises(UnexpectedOutput):
        sample_writes([line])
