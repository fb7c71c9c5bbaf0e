"""The profiling scripts, run on this machine, and the parsing of their output."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest
from hypothesis import given, strategies

from etcdtui.errors import UnexpectedOutput
from etcdtui.model.cluster.measurements.profile import ResourceScope
from etcdtui.monitoring import profiler
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.host import audit_log
from etcdtui.openshift.host.host_load import build_load_script, parse_load
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import CommandResult
from tests.support.containers import format_stub

COUNTERS = """etcdtui load
uptime 100.00
cpu  1000 0 500 8000 100 0 0 0 0 0
disk  252 4 vda4 10 0 80 5 1000 0 20000 3000 0 1000 3000
sched 1000000000 500000000
nr_periods 100
nr_throttled 0
uptime 102.00
cpu  1100 0 550 8100 150 0 0 100 0 0
disk  252 4 vda4 90 0 8272 5 1100 0 24096 7000 2 2900 7000
sched 1200000000 3500000000
nr_periods 120
nr_throttled 15
etcd 40 20 8192 1000 60 0 0 etcd
units 100 4096
MemTotal:       16000000 kB
MemAvailable:     800000 kB
process 40 20 8192 1000 60 0 0 etcd
process 7 300 4194304 256 0 8388608 2 a b) \x1b[31m
pod 7 build-1_ci_builder-abc.log
unit 7 crio.service
end
"""


def test_counters_are_converted_to_rates_and_ratios():
    load = parse_load(COUNTERS.encode(), "m1")
    assert (load.idle, load.steal, load.memory_free) == (0.375, 0.25, 0.05)
    assert (load.device.name, load.device.written, load.device.write_time) == ("vda4", 1 << 20, 0.04)
    assert load.device.busy == 0.95
    assert (load.etcd.running, load.etcd.waiting, load.etcd.throttled, load.etcd.faults) == (
        0.1,
        1.5,
        0.75,
        30,
    )
    (other,) = load.other_processes
    assert (other.owner, other.cpu, other.written, other.memory) == ("pod ci/build-1", 1.5, 2 << 20, 1 << 20)
    assert (load.device.read, other.read, other.is_blocked, load.busy_cores) == (2 << 20, 4 << 20, True, 0.75)
    assert other.name.startswith("a b) ") and "\x1b" not in other.name


@given(
    strategies.integers(0, len(COUNTERS)),
    strategies.sampled_from(["", "nan", "-5", "1e999", "\n", "\x00"]),
    strategies.integers(0, 40),
)
def test_corrupt_output_is_parsed_or_raises_unexpected_output(at, noise, cut):
    try:
        load = parse_load((COUNTERS[:at] + noise + COUNTERS[at + cut :]).encode(), "m1")
    except UnexpectedOutput:
        return
    assert 0 <= load.steal <= 1


@pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="this system has no such /proc")
def test_script_reads_the_counters_of_a_real_process(tmp_path):
    with subprocess.Popen([sys.executable, "-c", "while True: pass"]) as busy:
        try:
            # With no process named etcd, the script asks crictl. Hide any etcd that another test runs.
            grep = tmp_path / "grep"
            grep.write_text(f'#!/bin/sh\n[ "$1" = -lx ] || exec {shutil.which("grep")} "$@"')
            grep.chmod(0o700)
            crictl = tmp_path / "crictl"
            crictl.write_text(
                format_stub(
                    "crictl", f"""case $1 in ps) echo abcdef;; *) echo '    "pid": {busy.pid},';; esac"""
                )
            )
            crictl.chmod(0o700)
            path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
            argv = build_load_script(Layout(str(tmp_path), sudo=()), 0.5, 60)
            result = subprocess.run(argv, env=path, capture_output=True, check=True)
        finally:
            busy.kill()
    load = parse_load(result.stdout, "here")
    assert load.etcd.running + load.etcd.waiting > 0
    assert load.other_processes and busy.pid not in {process.pid for process in load.other_processes}


@pytest.mark.tier("ci")
@pytest.mark.skipif(not Path("/proc/uptime").exists(), reason="this system has no such /proc")
def test_script_reports_the_lowest_round_trip_of_the_active_connections_to_each_peer(tmp_path):
    sockets = "".join(
        f"0      0      10.0.0.1:40000 {peer}\n\t cubic rto:204 rtt:{rtt}/0.5 lastsnd:{idle} minrtt:0.02\n"
        for peer, rtt, idle in (
            ("10.0.0.2:2380", 160.5, 20),
            ("10.0.0.2:2380", 120, 180),
            ("10.0.0.2:2380", 0.3, 28000),
            ("[fd00::3]:2380", 2, 4),
        )
    )
    for program, output in (("ss", sockets), ("crictl", "")):
        (tmp_path / program).write_text(f"#!/bin/sh\nprintf '{output}'")
        (tmp_path / program).chmod(0o700)
    argv = build_load_script(Layout(str(tmp_path), sudo=()), 0.05, 60, [2380])
    output = subprocess.check_output(argv, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert dict(parse_load(output, "here").kernel_round_trips) == {
        "10.0.0.2:2380": 0.12,
        "[fd00::3]:2380": 0.002,
    }


def make_audit_event(verb, account, second, **more):
    event = {
        "kind": "Event",
        "stage": "ResponseComplete",
        "verb": verb,
        "user": {"username": account},
        "objectRef": {"resource": "secrets", "apiVersion": "v1"},
        **more,
        "requestReceivedTimestamp": f"2026-09-21T02:{second // 60:02}:{second % 60:02}.000000Z",
        "stageTimestamp": f"2026-09-21T02:{second // 60:02}:{second % 60:02}.500000Z",
    }
    return json.dumps(event, separators=(",", ":")) + "\n"


def test_audit_script_counts_recent_requests_without_leaking_request_bodies(tmp_path):
    layout = Layout(str(tmp_path), sudo=())
    argv = audit_log.build_audit_script(layout)
    assert subprocess.run(argv).returncode == audit_log.MISSING_LOG_EXIT_CODE
    log = Path(layout.resolve(audit_log.AUDIT_LOG_PATH))
    log.parent.mkdir(parents=True)
    body = {"verb": "list", "username": "hunter2", "namespace": "hunter2"}
    events = [
        'ut line","verb":"list"}\n',
        make_audit_event("list", "long ago", 0),
        *(make_audit_event("list", "Jane Doe", 600 + n) for n in range(4)),
        make_audit_event("update", "sync", 610, requestObject=body),
        make_audit_event("watch", "kubelet", 610),
        make_audit_event("list", "unfinished", 610, stage="RequestReceived"),
    ]
    log.write_text("".join(events))
    output = subprocess.run(argv, capture_output=True, check=True).stdout
    audit = audit_log.parse_audit([output], 0)
    assert b"hunter2" not in output and audit.span == 10 and not audit.is_outdated
    assert audit_log.parse_audit([output], 2e9).is_outdated and audit_log.parse_audit([b""], 2e9).is_outdated
    assert [(row.account, row.verb, row.resource, row.count, row.seconds) for row in audit.requests] == [
        ("Jane Doe", "list", ResourceScope("secrets"), 4, 2.0),
        ("sync", "update", ResourceScope("secrets"), 1, 0.5),
    ]


def test_other_processes_are_kept_when_etcd_is_not_found():
    load = parse_load(COUNTERS.replace("etcd 40 20 8192 1000 60 0 0 etcd\n", "").encode(), "m1")
    assert load.etcd is None and "pod ci/build-1" in [process.owner for process in load.other_processes]


@pytest.mark.parametrize(("layout", "pids"), [(Layout(), [7]), (etcd_pod.build_pod_layout("etcd-m1"), [])])
def test_other_processes_are_reported_only_when_read_on_the_host_itself(layout, pids):
    cluster = Mock()
    cluster.get_read_layout.return_value = layout
    cluster.runner().run.return_value = CommandResult((), 0, COUNTERS.encode(), b"")
    recording = profiler._Recording(Mock(), None, is_own_host=False)
    profiler._measure_host(cluster, recording, Mock(seconds_left=0))
    (load,) = recording.host_loads
    assert [process.pid for process in load.other_processes] == pids
