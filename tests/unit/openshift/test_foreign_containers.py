"""Host scripts ignore another pod whose containers have the same names as the member's."""

import subprocess
import sys
from pathlib import Path

import pytest

from etcdtui.etcd import commands
from etcdtui.openshift.host import host_scripts, repair_scripts
from etcdtui.openshift.host.host_load import build_load_script
from etcdtui.openshift.host.probe_scripts import build_member_script
from etcdtui.shell import load_script
from tests.support.containers import ContainerHost

MEMBER_POD = ("openshift-etcd", "etcd-master-0")
HOSTED_POD = ("hosted", "etcd-0")
needs_proc = pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="no such /proc here")


@pytest.fixture
def host(tmp_path, monkeypatch):
    return ContainerHost(tmp_path, monkeypatch)


@pytest.fixture
def start_process(tmp_path):
    """Return a function that starts a process named etcd with a file open, and returns its PID."""
    processes = []

    def start(file):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
        code = f"open('/proc/self/comm', 'w').write('etcd'); f = open({str(file)!r}); print(); input()"
        argv = [sys.executable, "-uc", code]
        processes.append(subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        processes[-1].stdout.readline()
        return processes[-1].pid

    yield start
    for process in processes:
        process.communicate(b"\n")


@pytest.mark.parametrize(
    "build_script",
    [
        host_scripts.build_access_script,
        repair_scripts.build_state_script,
        lambda layout: build_member_script(layout, 60),
    ],
    ids=["access", "repair", "diagnosis"],
)
def test_script_reports_only_the_members_container(host, build_script):
    member = host.start(*MEMBER_POD, "etcd")
    host.start(*HOSTED_POD, "etcd")
    host.start(*HOSTED_POD, "etcdctl")
    lines = host.run(build_script(host.layout)).splitlines()
    assert [line for line in lines if line.startswith("container ")] == [f"container {member}"]


def test_etcdctl_container_is_detected_only_in_the_members_own_pod(host):
    host.start(*HOSTED_POD, "etcdctl")
    assert "etcdctl container" not in host.run(host_scripts.build_full_probe_script(host.layout)).splitlines()
    host.start(*MEMBER_POD, "etcdctl")
    assert "etcdctl container" in host.run(host_scripts.build_full_probe_script(host.layout)).splitlines()


def test_member_replacement_ignores_an_etcd_container_in_another_pod(host):
    argv = (
        "sh",
        "-c",
        load_script("replace/etcd_state"),
        "state",
        *(f"{host.node.root}/{n}/x" for n in "abcd"),
    )
    host.start(*HOSTED_POD, "etcd")
    assert host.run(argv).split() == ["state", "end"]
    host.start(*MEMBER_POD, "etcd")
    assert host.run(argv).split() == ["state", "running", "end"]


@pytest.mark.parametrize(
    "build_command",
    [
        lambda layout: commands.make_member_remove_command(
            commands.ClientAccess(container="old", sudo=()).with_container_lookup, 5
        ),
        host_scripts.build_documented_health_command,
    ],
    ids=["member remove", "endpoint health"],
)
def test_etcdctl_runs_in_the_members_pod(host, tmp_path, build_command):
    etcdctl = tmp_path / "image" / "etcdctl"
    etcdctl.parent.mkdir()
    etcdctl.write_text('#!/bin/sh\necho "$POD"')
    etcdctl.chmod(0o755)
    Path(host.layout.etcd_env).parent.mkdir(parents=True)
    Path(host.layout.etcd_env).touch()
    host.start(*MEMBER_POD, "etcdctl", env={"POD": "member"})
    host.start(*HOSTED_POD, "etcdctl", env={"POD": "hosted"})
    assert host.run(build_command(host.layout)) == "member\n"


def read_measured_pids(host):
    lines = host.run(build_load_script(host.layout, 0, 60)).splitlines()
    return [int(line.split()[1]) for line in lines if line.startswith("etcd ")]


@needs_proc
def test_load_script_finds_etcd_by_its_open_database_when_crictl_lists_nothing(host, tmp_path, start_process):
    start_process(tmp_path / "proxy")
    member = start_process(host.node.local_path("/var/lib/etcd/member/snap/db"))
    start_process(tmp_path / "hosted/member/snap/db")
    assert read_measured_pids(host) == [member]


@pytest.mark.tier("ci")
@needs_proc
def test_load_of_another_etcd_is_not_measured_while_the_member_is_down(host, tmp_path, start_process):
    host.start(*HOSTED_POD, "etcd", pid=start_process(tmp_path / "hosted/member/snap/db"))
    assert read_measured_pids(host) == []
