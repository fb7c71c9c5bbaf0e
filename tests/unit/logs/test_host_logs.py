"""The real scripts and the reader, on this machine, with the lab's crictl and a log that the test writes."""

import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.etcd.logs.parser import remove_runtime_prefix
from etcdtui.lab import host_files, paths
from etcdtui.model.logs.entries import LogEvent, LogLevel
from etcdtui.model.logs.request import LogRequest, LogSource, NoticeKind
from etcdtui.monitoring.gather.logs import _read_streams
from etcdtui.monitoring.logs import host_reader
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.overview import read_log_review
from etcdtui.monitoring.logs.position import OverlapFilter, ReadPosition
from etcdtui.monitoring.logs.transports import HostLogTransport
from etcdtui.openshift.paths import Layout
from etcdtui.remote.local import LocalRunner
from etcdtui.shell import load_script
from tests.support.logs.sample_lines import add_runtime_time, format_time, make_line, make_noise
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import WAIT_TIMEOUT, poll_until


class SimulatedHost:
    def __init__(self, directory: Path) -> None:
        lab = paths.create_layout(directory, node_count=1, identity="x", user="root", etcd_version="3.5.1")
        self.node = lab.nodes[0]
        host_files.write_host_files(lab, self.node, "/usr/bin:/bin")
        self.layout = replace(Layout(), root=str(self.node.root), sudo=())
        self.containers: list[dict[str, object]] = []
        self.started_count = 0
        self.log_directory = self.node.local_path("/var/log/pods/openshift-etcd_etcd-a_1/etcd")
        self.log_directory.mkdir(parents=True)

    def start_container(
        self, lines: list[str], namespace: str = "openshift-etcd", started_at: str = ""
    ) -> None:
        if namespace == "openshift-etcd":
            self.containers = [{**container, "state": "exited"} for container in self.containers]
        number, self.started_count = self.started_count, self.started_count + 1
        self.log = self.log_directory.parent.with_name(f"{namespace}_etcd-a_1") / f"etcd/{number}.log"
        self.log.parent.mkdir(parents=True, exist_ok=True)
        self.append(lines)
        container = {"id": f"abcdef{number}", "state": "running", "name": "etcd", "pod": "etcd"}
        details = {"namespace": namespace, "log": str(self.log), "pid": os.getpid(), "started_at": started_at}
        details |= {"restarts": 0, "image": "etcd", "finished_at": "", "exit_code": 0}
        self.containers.insert(0, container | details)
        self.save_state()

    def reboot(self) -> None:
        self.containers = []
        self.save_state()

    def save_state(self) -> None:
        self.node.local_path(paths.KUBELET_STATE_FILE).write_text(json.dumps({"containers": self.containers}))

    def append(self, lines: list[str]) -> None:
        with self.log.open("a") as file:
            file.write("".join(f"{line}\n" for line in lines))

    @contextmanager
    def read(self, request: LogRequest) -> Iterator[LogCollector]:
        collector, runner = LogCollector(request), LocalRunner("a")
        collector.expect_hosts(["a"])
        transport = HostLogTransport(runner, self.layout, collector.stopped.is_set)
        thread = threading.Thread(
            target=host_reader.HostLogReader("a", collector, lambda: transport, time.time).run
        )
        thread.start()
        try:
            assert collector.loaded.wait(WAIT_TIMEOUT)
            yield collector
        finally:
            collector.stop()
            thread.join(WAIT_TIMEOUT)
            runner.close()
        assert not thread.is_alive()


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimulatedHost:
    host = SimulatedHost(tmp_path)
    monkeypatch.setenv("PATH", f"{host.node.local_path(paths.BIN_DIR)}:{os.environ['PATH']}")
    monkeypatch.setenv("LAB_SUDO", "yes")
    monkeypatch.setattr(host_reader, "POLL_INTERVAL", 0.05)
    return host


def make_lines(start_time: float, count: int) -> list[str]:
    return [make_line(start_time + number / 1000, "info", f"line {number}") for number in range(count)]


def list_lines(collector: LogCollector) -> list[str]:
    entries = collector.store.entries_by_host.get("a", [])
    return [entry.text for entry in entries if entry.kind.level is not LogLevel.NOISE]


def test_both_containers_of_the_member_are_read_within_the_range(host):
    now = time.time()
    old, previous, current = make_lines(now - 7200, 2), make_lines(now - 60, 2), make_lines(now - 30, 2)
    host.start_container(old + previous)
    host.start_container([*current, make_noise(now - 1)])
    host.start_container(make_lines(now, 2), namespace="hosted-cluster")
    with host.read(LogRequest(span_seconds=3600)) as collector:
        assert (list_lines(collector), collector.list_notices()) == (previous + current, ())
    with host.read(LogRequest(LogSource.PREVIOUS)) as collector:
        assert list_lines(collector) == old + previous


@pytest.mark.tier("ci")
def test_unreadable_previous_log_does_not_hide_the_current_one(host):
    host.start_container([])
    host.log.unlink()
    host.log.mkdir()
    lines = make_lines(time.time() - 5, 2)
    host.start_container(lines)
    with host.read(LogRequest()) as collector:
        assert list_lines(collector) == lines
        assert [notice.kind for notice in collector.list_notices()] == [NoticeKind.NOTE]


@pytest.mark.tier("ci")
def test_log_that_ended_before_the_range_is_shown_with_a_note(host):
    lines = make_lines(time.time() - 7200, 2)
    host.start_container(lines)
    with host.read(LogRequest(span_seconds=60, shows_older_lines=True)) as collector:
        assert list_lines(collector) == lines
        assert [notice.kind for notice in collector.list_notices()] == [NoticeKind.NOTE]


def test_following_gives_each_line_once(host):
    now = time.time()
    lines = make_lines(now - 5, 3) + make_lines(now - 1, 3)
    host.start_container([*lines[:3], make_noise(now - 3)])
    with host.read(LogRequest(span_seconds=3600, follow=True)) as collector:
        host.append(lines[3:])
        poll_until(lambda: lines[-1] in list_lines(collector))
        assert (list_lines(collector), collector.list_notices()) == (lines, ())


@pytest.mark.tier("ci")
def test_following_continues_after_a_rotation_and_marks_the_gap(host, monkeypatch):
    monkeypatch.setattr(host_reader, "MAX_SILENCE_SECONDS", 0.5)
    lines = make_lines(time.time() - 60, 3)
    host.start_container(lines[:1])
    with host.read(LogRequest(follow=True)) as collector:
        host.append(lines[1:2])
        poll_until(lambda: lines[1] in list_lines(collector))
        new_file = host.log.with_name("new")
        new_file.write_text(f"{lines[2]}\n")
        new_file.replace(host.log)
        poll_until(lambda: lines[2] in list_lines(collector))
        assert list_lines(collector) == [*lines[:2], "lines are missing here", lines[2]]


@parametrize_by_tier("is_rotated", [True, False], quick=[0])
def test_log_that_begins_late_is_reported_unless_it_was_only_quiet(host, is_rotated):
    now = time.time()
    older_lines = [] if is_rotated else [make_noise(now - 5000)]
    host.start_container(older_lines + make_lines(now - 300, 2), started_at=format_time(now - 9000))
    with host.read(LogRequest(span_seconds=3600)) as collector:
        assert [notice.kind for notice in collector.list_notices()] == [NoticeKind.TRUNCATED] * is_rotated


def test_previous_container_is_the_newest_one_if_that_has_exited(host):
    lines = make_lines(time.time() - 5, 2)
    host.start_container(lines)
    host.containers[0]["state"] = "exited"
    host.save_state()
    with host.read(LogRequest(LogSource.PREVIOUS)) as collector:
        assert (list_lines(collector), collector.list_notices()) == (lines, ())


def test_read_command_stays_in_the_process_group_that_is_killed_on_disconnect():
    command = [sys.executable, "-c", "import os; print(os.getpgrp())"]
    script = ["sh", "-c", load_script("logs/read"), "sh", "30", "10", "1000", ""]
    output = subprocess.run([*script, *command], capture_output=True, check=True).stdout
    assert int(output.split()[0]) == os.getpgrp()


@pytest.mark.tier("ci")
def test_flood_drops_lines_with_a_notice_and_a_mark(host, monkeypatch):
    monkeypatch.setattr(host_reader, "MAX_PERIOD_LINES", 20)
    monkeypatch.setattr(host_reader, "MAX_CATCH_UP_LINES", 10)
    host.start_container(make_lines(time.time() - 100, 1))
    flood = make_lines(time.time() - 90, 30_000)
    with host.read(LogRequest(follow=True)) as collector:
        host.append(flood)
        poll_until(lambda: flood[-1] in list_lines(collector))
        assert [notice.kind for notice in collector.list_notices()] == [NoticeKind.DROPPED]
        assert LogEvent.GAP in {entry.kind.event for entry in collector.store.entries_by_host["a"]}
        assert len(list_lines(collector)) < len(flood)


def test_log_files_are_read_if_the_runtime_is_down(host, monkeypatch):
    monkeypatch.delenv("LAB_SUDO")  # makes crictl fail
    with host.read(LogRequest()) as collector:
        (notice,) = collector.list_notices()
        assert notice.kind is NoticeKind.UNREADABLE and "crio.sock" in notice.message
    host.start_container([add_runtime_time(time.time(), "stderr F hello")])
    with host.read(LogRequest(span_seconds=3600)) as collector:
        assert (list_lines(collector), collector.list_notices()) == (["hello"], ())


@parametrize_by_tier("is_restarted", [True, False], quick=[0])
def test_logs_from_before_a_reboot_are_read_and_gathered(host, is_restarted):
    now = time.time()
    lines = make_lines(now - 60, 2 + is_restarted)
    for number, line in enumerate(lines[:2]):
        host.start_container([add_runtime_time(now - 60 + number / 1000, f"stderr F {line}")])
        os.utime(host.log, (now, now - 50 + number))
    host.reboot()
    if is_restarted:
        host.start_container(lines[2:])
    with host.read(LogRequest(span_seconds=3600)) as collector:
        assert (list_lines(collector), collector.list_notices()) == (lines, ())
    with host.read(LogRequest(LogSource.PREVIOUS)) as collector:
        assert list_lines(collector) == lines[1:2]
    gathered = _read_streams(HostLogTransport(LocalRunner("a"), host.layout, bool), LogSource.ETCD, "a")
    current, previous = gathered.files.values()
    assert list(map(remove_runtime_prefix, (previous + current).splitlines())) == lines and not gathered.gaps


@pytest.mark.tier("ci")
def test_following_across_a_reboot_gives_each_line_once(host):
    now = float(int(time.time()))
    lines = [make_line(now - age, "info", f"line {age}") for age in (30, 20, 10)]
    host.start_container(lines[:1])
    host.containers[0]["state"] = "exited"
    host.save_state()
    with host.read(LogRequest(follow=True)) as collector:
        host.log.write_text("")
        host.append([add_runtime_time(now - 30 + 10 * n, f"stderr F {lines[n]}") for n in (0, 1)])
        host.containers = []
        host.start_container(lines[2:])
        poll_until(lambda: lines[-1] in list_lines(collector))
        assert list_lines(collector) == lines


def test_log_file_that_ends_in_noise_is_continued_without_a_gap(host, monkeypatch):
    monkeypatch.delenv("LAB_SUDO")
    now = time.time()

    def make_record(age: float, text: str = "") -> str:
        return add_runtime_time(now - age, f"stderr F {text or make_noise(now - age)}")

    # After a step of the clock, only the last line itself shows where to continue.
    host.start_container([make_record(10, "one"), make_record(95), make_record(90)])
    with host.read(LogRequest(follow=True)) as collector:
        host.append([make_record(85), make_record(80, "two")])
        poll_until(lambda: "two" in list_lines(collector))
        assert list_lines(collector) == ["one", "two"]


def test_overlapping_reads_keep_every_line_once_even_with_equal_times():
    lines = [add_runtime_time(1e9 + number // 3, f"line {number}") for number in range(12)]
    for first_count in range(1, len(lines)):
        position = ReadPosition()
        position.advance(lines[:first_count])
        overlap = OverlapFilter(position)
        assert [new for line in lines for new in overlap.select_new([line])] == lines[first_count:]


def test_overview_names_the_host_that_is_too_slow():
    class HangingReader:
        is_live = True

        def read(self, request: LogRequest, collector: LogCollector) -> None:
            collector.expect_hosts(["a"])
            collector.loaded.set()  # ends the wait, as its timeout would
            collector.stopped.wait(WAIT_TIMEOUT)

    (gap,) = read_log_review(HangingReader(), WAIT_TIMEOUT).gaps
    assert gap.startswith("The etcd log of a was not read within")
