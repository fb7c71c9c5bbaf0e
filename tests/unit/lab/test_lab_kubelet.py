"""The lab's kubelet on a host that has booted without an API."""

import json
import os
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.lab import host_files, paths
from etcdtui.lab.hosts.kubelet import Kubelet


class BootedHost:
    def __init__(self, directory):
        layout = paths.create_layout(directory, node_count=1, identity="x", user="root", etcd_version="3.5.1")
        self.node, self.is_api_up = layout.nodes[0], False
        host_files.write_host_files(layout, self.node, "/usr/bin:/bin")
        self.manifest = self.node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml")
        self.write_manifest("old")
        self.boot()

    def boot(self):
        self.kubelet = Kubelet(
            self.node, {"PATH": "/usr/bin:/bin"}, Mock(), has_api_served=lambda _: self.is_api_up
        )
        self.kubelet.start()
        assert self.list_running() == ["etcd", "old"]

    def write_manifest(self, sidecar):
        containers = [{"name": "etcd", "command": ["sleep", "600"]}, {"name": sidecar}]
        metadata = {"name": "etcd", "namespace": "openshift-etcd"}
        self.manifest.write_text(json.dumps({"metadata": metadata, "spec": {"containers": containers}}))

    def run(self, tool, *args):
        argv = [self.node.local_path(paths.BIN_DIR) / tool, *args]
        return subprocess.check_output(argv, text=True, env=os.environ | {"LAB_SUDO": "yes"}).split()

    def stop_containers(self):
        self.run("crictl", "stop", "--timeout=5", *self.run("crictl", "ps", "-q"))

    def list_running(self):
        self.kubelet.set_stopped(False)  # synchronizes at once, without a backoff
        return [state.name for state in self.kubelet.list_containers("etcd") if state.state == "running"]


@pytest.fixture
def host(tmp_path):
    host = BootedHost(tmp_path)
    yield host
    host.kubelet.close()


def test_pod_outlives_its_manifest_until_the_api_is_up(host):
    host.manifest.unlink()
    assert host.list_running() == ["etcd", "old"]
    host.is_api_up = True
    assert host.list_running() == []


def test_new_pod_of_the_same_name_starts_only_after_a_restart(host):
    host.write_manifest("new")
    host.stop_containers()
    assert host.list_running() == []
    host.run("systemctl", "restart", "kubelet.service")
    assert host.list_running() == ["etcd", "new"]


def test_stopped_containers_are_restarted_if_their_manifest_is_there(host):
    host.stop_containers()
    assert host.list_running() == ["etcd", "old"]
    assert [state.restarts for state in host.kubelet.list_containers("etcd")] == [1, 1]


def test_reboot_removes_the_containers_and_continues_the_log_files(host):
    old_ids = set(host.run("crictl", "ps", "-aq"))
    host.kubelet.close()
    host.boot()
    assert old_ids.isdisjoint(host.run("crictl", "ps", "-aq"))
    log = Path(host.kubelet.list_containers("etcd")[0].log)
    assert log.name == "1.log" and log.with_name("0.log").exists()
