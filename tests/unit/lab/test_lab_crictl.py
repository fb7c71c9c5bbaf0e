"""The lab's crictl: its shell fast path gives the same output as its Python implementation."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.lab import host_files, paths
from etcdtui.lab.hosts.kubelet import Kubelet
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import poll_until

_PYTHON_CRICTL = Path(host_files.__file__).parent / "files" / "crictl.py"
_PODS = (("etcd", "openshift-etcd", ("etcdctl", "etcd")), ("kube-scheduler", "kube", ("kube-scheduler",)))


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> paths.LabNode:
    """A host with its tools and a few containers, some of which have exited."""
    directory = tmp_path_factory.mktemp("lab")
    layout = paths.create_layout(directory, node_count=1, identity="x", user="root", etcd_version="3.5.1")
    host_files.write_host_files(layout, layout.nodes[0], "/usr/bin:/bin")
    containers = [
        {"id": f"{len(name)}{state}", "state": state, "name": name, "pod": pod, "namespace": namespace}
        for pod, namespace, names in _PODS
        for name in names
        for state in ("running", "exited")
    ]
    lines = "".join(" ".join(container.values()) + "\n" for container in containers)
    layout.nodes[0].local_path(paths.CONTAINERS_FILE).write_text(lines)
    layout.nodes[0].local_path(paths.KUBELET_STATE_FILE).write_text(json.dumps({"containers": containers}))
    return layout.nodes[0]


def run_crictl(command: list[str], *args: str) -> tuple[int, str, str]:
    environment = {**os.environ, "LAB_SUDO": "yes"}
    result = subprocess.run([*command, *args], capture_output=True, text=True, env=environment, check=False)
    return result.returncode, result.stdout, re.sub(r'time="\S+" ', "", result.stderr)


@parametrize_by_tier(
    "args",
    [
        "ps -q",
        "ps -qa",
        "ps -a --quiet --label io.kubernetes.container.name=etcd",
        "ps -q --state Running --label io.kubernetes.container.name=etcdctl",
        "ps --label io.kubernetes.container.name=etcd -q",
        "ps -q -s exited --label io.kubernetes.pod.name=etcd",
        "ps -aq --label io.kubernetes.pod.namespace=kube",
        "ps -q --label io.kubernetes.container.name=etc",
        "ps -q --label io.kubernetes.container.name",
        "ps -q --label io.kubernetes.pod.name=etcd --label io.kubernetes.container.name=etcd",
        "ps -q --label io.kubernetes.pod.namespace=kube --label io.kubernetes.container.name=etcd",
        "ps -q --name ^etcd$",
        "ps -q --state unknown",
        "ps -q --label",
        "ps -q --wrong",
    ],
    quick=[1, 3, 7, 10],
)
def test_shell_fast_path_and_python_implementation_give_the_same_output(node, args):
    python = [sys.executable, "-I", "-S", str(_PYTHON_CRICTL), str(node.root), "/usr/bin:/bin", "/none"]
    shell_result = run_crictl([str(node.local_path(paths.BIN_DIR) / "crictl")], *args.split())
    assert shell_result == run_crictl(python, *args.split())


def test_common_container_query_does_not_start_python(node, tmp_path):
    tool = tmp_path / "crictl"
    text = (node.local_path(paths.BIN_DIR) / "crictl").read_text().replace(sys.executable, "/none/python")
    tool.write_text(text)
    query = "ps -q --state Running --label io.kubernetes.container.name=etcdctl"
    query += " --label io.kubernetes.pod.namespace=openshift-etcd"
    assert run_crictl(["/bin/sh", str(tool)], *query.split()) == (0, "7running\n", "")


def test_newest_container_is_listed_first_even_if_it_is_not_the_etcd_member(tmp_path):
    layout = paths.create_layout(tmp_path, node_count=1, identity="x", user="root", etcd_version="3.5.1")
    host = layout.nodes[0]
    host_files.write_host_files(layout, host, "/usr/bin:/bin")
    kubelet = Kubelet(host, {"PATH": "/usr/bin:/bin"}, Mock())

    def list_ids() -> list[str]:
        args = "ps -q --label io.kubernetes.container.name=etcd"
        return run_crictl([str(host.local_path(paths.BIN_DIR) / "crictl")], *args.split())[1].split()

    def start_pod(name: str, namespace: str) -> str:
        known = set(list_ids())
        container = {"name": "etcd", "command": ["sleep", "600"]}
        pod = {"metadata": {"name": name, "namespace": namespace}, "spec": {"containers": [container]}}
        host.local_path(f"{paths.MANIFESTS_DIR}/{name}.yaml").write_text(json.dumps(pod))
        return poll_until(lambda: set(list_ids()) - known).pop()

    kubelet.start()
    try:
        member, hosted = start_pod("etcd", "openshift-etcd"), start_pod("hosted", "hosted")
        assert list_ids() == [hosted, member]
    finally:
        kubelet.close()
