"""The signs of slowness in etcd's log, read by the script on a host or through the API."""

import json
import os
import subprocess
import time
from datetime import UTC, datetime

import pytest
from hypothesis import given, strategies

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.logs.parser import LogParser
from etcdtui.etcd.slow_log import MESSAGE_FILTER, parse_log_events
from etcdtui.model.cluster.measurements.profile import LogEventKind, ResourceScope, SlowRange
from etcdtui.openshift.host.slow_log_script import build_slow_log_script, parse_pod_log, parse_slow_log
from etcdtui.openshift.paths import Layout
from tests.support.containers import format_stub

SLOW_APPLY = "apply request took too long"


def make_line(at, message, **fields):
    timestamp = datetime.fromtimestamp(at, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return json.dumps({"level": "warn", "ts": timestamp, "msg": message, **fields}, separators=(",", ":"))


def make_log(now):
    now = int(now)
    large = {"request": 'key:"/kubernetes.io/pods/" range_end:"/kubernetes.io/pods0" '}
    large["response"] = "range_response_count:70 size:5000000"
    lines = [
        "plain text from the start script",
        make_line(now - 900, "slow fdatasync", took="9s"),
        make_line(now - 90, "slow fdatasync", took="1m2.5s"),
        make_line(now - 80, "raft.node: a1 changed leader from a2 to a3 at term 9"),
        make_line(now - 70, "trace[12] put", duration="300ms"),
        make_line(now - 70, "trace[13] range", duration="300ms"),
        *(make_line(now - 60, SLOW_APPLY, took=took) for took in ("900.5ms", "1.25s", "101ms")),
        make_line(now - 60, SLOW_APPLY, took="2s", error="context deadline exceeded"),
        make_line(now - 50, "compact tree index", key='"msg":"slow fdatasync'),
        *(make_line(now - 9, SLOW_APPLY, took="200ms", **large) for _ in range(4)),
    ]
    return "\n".join(lines) + "\n"


def run_script(directory, log, exit_code=0):
    (directory / "log").write_text(log)
    crictl = directory / "crictl"
    logs = f"cat {directory}/log >&2; exit {exit_code}"
    crictl.write_text(format_stub("crictl", f"case $1 in ps) echo abcdef;; logs) {logs};; esac"))
    crictl.chmod(0o700)
    argv = build_slow_log_script(Layout(str(directory), sudo=()), 60)
    return subprocess.run(argv, env={"PATH": f"{directory}:{os.environ['PATH']}"}, capture_output=True).stdout


@pytest.mark.parametrize("access", ["ssh", "api"])
def test_events_are_counted_with_their_longest_duration_by_the_local_clock(tmp_path, access):
    host_time = time.time()
    if access == "ssh":
        log = parse_slow_log(run_script(tmp_path, make_log(host_time)), "m1", time.time() - 3600)
    else:
        log = parse_pod_log(make_log(host_time), host_time - 3600, clock_offset=3600)
    assert [(event.kind, event.count, event.seconds) for event in log.events] == [
        (LogEventKind.SLOW_FSYNC, 1, 62.5),
        (LogEventKind.ELECTION, 1, 0),
        (LogEventKind.SLOW_TRACE, 1, 0.3),
        (LogEventKind.SLOW_REQUEST, 3, 1.25),
        (LogEventKind.FAILED_REQUEST, 1, 2),
        (LogEventKind.LARGE_READ, 4, 0.2),
    ]
    assert log.events[0].at == pytest.approx(host_time - 3690, abs=30)
    assert log.ranges == (SlowRange(ResourceScope("pods"), 4, 70, 5_000_000),)


def test_flood_is_folded_before_it_leaves_the_host(tmp_path):
    output = run_script(tmp_path, f"{make_line(time.time(), SLOW_APPLY, took='200ms')}\n" * 4000)
    assert len(output) < 1000 and parse_slow_log(output, "m1", time.time()).events[0].count == 4000


@pytest.mark.parametrize(("count", "is_truncated"), [(4000, False), (5000, True)])
def test_log_that_reaches_the_line_limit_is_marked_as_truncated(tmp_path, count, is_truncated):
    text = "unrelated\n" * count
    assert parse_slow_log(run_script(tmp_path, text), "m1", time.time()).is_truncated is is_truncated
    assert parse_pod_log(text, time.time(), 0).is_truncated is is_truncated


def test_unreadable_log_is_an_error_and_an_empty_log_is_not(tmp_path):
    assert parse_slow_log(run_script(tmp_path, ""), "m1", time.time()).events == ()
    with pytest.raises(UnexpectedOutput):
        parse_slow_log(run_script(tmp_path, "", exit_code=1), "m1", time.time())


@given(
    strategies.integers(0, 2000),
    strategies.sampled_from(["", "9" * 400, "\n", "\x1b[", '"']),
    strategies.integers(0, 40),
)
def test_damaged_log_gives_only_recent_events_without_control_characters(at, noise, cut):
    now = 1_790_000_000
    text = make_log(now)
    for event in parse_pod_log(text[:at] + noise + text[at + cut :], now, 0).events:
        assert now - 300 <= event.at <= now and "\x1b" not in event.line


def test_late_heartbeat_has_the_same_duration_as_in_the_log_view(tmp_path):
    durations = {"expected-duration": "200ms", "exceeded-duration": "50ms"}
    line = make_line(time.time() - 5, "leader failed to send out heartbeat on time", **durations)
    (event,) = parse_slow_log(run_script(tmp_path, line), "m1", time.time()).events
    (entry,) = LogParser("m1", time.time()).parse([line])
    assert event.seconds == entry.took == 0.25


@pytest.mark.parametrize(("operation", "count"), [("put", 1), ("range", 0)])
def test_trace_of_etcd_3_7_counts_unless_it_is_of_a_range(operation, count):
    fields = f'"trace_id":7,"operation":"{operation}","duration":"1s"'
    line = f'{{"ts":"2020-09-13T12:26:40Z","msg":"trace",{fields}}}'
    selected = subprocess.run(["grep", "-E", MESSAGE_FILTER], input=line, text=True, capture_output=True)
    events = parse_log_events([(1, selected.stdout)], 1_600_000_000.0)
    assert [(event.kind, event.seconds) for event in events] == [(LogEventKind.SLOW_TRACE, 1.0)] * count
