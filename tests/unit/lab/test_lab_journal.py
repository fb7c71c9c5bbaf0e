"""The lab's kubelet logs what it does, and the lab's journalctl serves that as etcdtui requests it."""

import json
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.etcd.logs.parser import LogParser
from etcdtui.lab import host_files, paths
from etcdtui.lab.hosts.kubelet import Kubelet
from etcdtui.lab.hosts.kubelet_journal import KubeletJournal
from etcdtui.model.logs.entries import LogEntry, LogLevel
from tests.support.waiting import WAIT_TIMEOUT, poll_until

LOG_VIEW_OPTIONS = ("--no-pager", "--quiet", "--output=short-iso-precise", "--unit=kubelet")


@pytest.fixture
def node(tmp_path: Path) -> paths.LabNode:
    layout = paths.create_layout(tmp_path, node_count=1, identity="x", user="root", etcd_version="3.5.1")
    host_files.write_host_files(layout, layout.nodes[0], "/usr/bin:/bin")
    return layout.nodes[0]


@pytest.fixture
def kubelet(node: paths.LabNode) -> Iterator[Kubelet]:
    kubelet = Kubelet(node, {"PATH": "/usr/bin:/bin"}, Mock())
    kubelet.start()
    yield kubelet
    kubelet.close()


def run_tool(node: paths.LabNode, name: str, *args: str) -> subprocess.CompletedProcess[str]:
    command = [node.local_path(paths.BIN_DIR) / name, *args]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=WAIT_TIMEOUT)


def read_entries(node: paths.LabNode) -> list[LogEntry]:
    lines = run_tool(node, "journalctl", *LOG_VIEW_OPTIONS).stdout.splitlines()
    return LogParser(node.name, time.time()).parse(lines)


def wait_for_entry(node: paths.LabNode, text: str) -> LogEntry:
    return poll_until(lambda: next((entry for entry in read_entries(node) if text in entry.text), None))


def write_etcd_manifest(node: paths.LabNode, *command: str) -> Path:
    pod = {
        "metadata": {"name": "etcd", "namespace": "openshift-etcd"},
        "spec": {"containers": [{"name": "etcd", "command": command}]},
    }
    path = node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml")
    path.write_text(json.dumps(pod))
    return path


def test_stopping_container_runs_on_after_its_process_has_gone(node):
    kubelet = Kubelet(node, {"PATH": "/usr/bin:/bin"}, Mock(), stop_seconds=WAIT_TIMEOUT)
    manifest = write_etcd_manifest(node, "sleep", "600")
    kubelet.start()
    try:
        (container,) = poll_until(lambda: kubelet.list_containers("etcd"))
        manifest.unlink()
        poll_until(lambda: not Path(f"/proc/{container.pid}").exists())
        assert f"{container.id} running" in node.local_path(paths.CONTAINERS_FILE).read_text()
    finally:
        kubelet.close()


@pytest.mark.usefixtures("kubelet")
def test_start_and_stop_of_a_pod_are_logged_in_order_with_their_time(node):
    before = time.time()
    manifest = write_etcd_manifest(node, "sleep", "600")
    started = wait_for_entry(node, "Container started")
    assert f'pod="openshift-etcd/etcd-{node.name}"' in started.text
    assert started.kind.level is LogLevel.INFO and before <= started.at <= time.time()
    manifest.unlink()
    wait_for_entry(node, "Container exited")
    assert [entry.kind.template.partition(":")[0] for entry in read_entries(node)][-4:] == [
        "Starting a static pod",
        "Container started",
        "Stopping a static pod whose manifest is gone",
        "Container exited",
    ]


@pytest.mark.usefixtures("kubelet")
def test_crash_is_logged_with_its_exit_code_and_the_backoff_as_an_error(node):
    write_etcd_manifest(node, "sh", "-c", "exit 7")
    assert wait_for_entry(node, "CrashLoopBackOff").kind.level is LogLevel.ERROR
    assert "exitCode=7" in wait_for_entry(node, "Container exited").text


def test_stopped_kubelet_logs_nothing_until_it_is_started(node, kubelet):
    wait_for_entry(node, "Started")
    kubelet.set_stopped(True)
    write_etcd_manifest(node, "sleep", "600")
    kubelet.set_stopped(True)  # reads the manifests
    assert not kubelet.get_pods()
    assert read_entries(node)[-1].text.startswith("Stopped")
    run_tool(node, "systemctl", "start", "kubelet")
    wait_for_entry(node, "Container started")


@pytest.mark.usefixtures("kubelet")
def test_restart_of_the_unit_is_logged_as_a_stop_and_a_start(node):
    wait_for_entry(node, "Started")
    run_tool(node, "systemctl", "restart", "kubelet.service")
    start = ["Started", "Watching", "Attempting", "Successfully"]
    expected = [*start, "Stopped", *start]
    poll_until(lambda: [entry.kind.template.split()[0] for entry in read_entries(node)] == expected)


@pytest.mark.parametrize(
    ("options", "messages"),
    [
        ("-u kubelet.service", ["old", "new"]),
        ("--unit=kubelet --lines=1", ["new"]),
        ("-u kubelet -n 0", []),
        ("-u kubelet.service --since=-15min -n 2000", ["new"]),
        ("--unit=kubelet --since=@1001", ["new"]),
        ("--unit=crio", []),
        ("-k -n 3000", []),
    ],
)
def test_options_select_the_entries(node, options, messages):
    entries = f"1000.000001 k[1]: old\n{time.time():.6f} k[1]: new\n1"  # the last is still being written
    node.local_path(paths.KUBELET_JOURNAL_FILE).write_text(entries)
    result = run_tool(node, "journalctl", "-q", "-o", "short-unix", *options.split())
    assert ([line.split()[-1] for line in result.stdout.splitlines()], result.returncode) == (messages, 0)


@pytest.mark.parametrize("option", ["--rotate", "--since=noon", "--lines=few", "--output=json", "_PID=1"])
def test_unsupported_option_is_refused_in_one_line(node, option):
    result = run_tool(node, "journalctl", option)
    assert (result.returncode, result.stdout, len(result.stderr.splitlines())) == (1, "", 1)


def test_following_prints_entries_as_they_are_written(node):
    journal = KubeletJournal(node.local_path(paths.KUBELET_JOURNAL_FILE))
    journal.record_unit_start()
    command = [node.local_path(paths.BIN_DIR) / "journalctl", *LOG_VIEW_OPTIONS, "--follow"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as follower:
        try:
            assert "Started" in follower.stdout.readline()
            journal.log("I", "Later")
            assert follower.stdout.readline().endswith('] "Later"\n')
        finally:
            follower.terminate()
