"""The lab's crictl: its shell fast path gives the same output as its Python implementation."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.lab import host_files, paths
from etcdtui.lab.hosts.kubelet import Kubelet
from tests.waiting import until

_HALF = Path(host_files.__file__).parent / "files" / "crictl.py"
_PODS = (("etcd", "openshift-etcd", ("etcdctl", "etcd")), ("kube-scheduler", "kube", ("kube-scheduler",)))


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> paths.LabNode:
    """A host with its tools and a few containers, some of which have exited."""
    folder = tmp_path_factory.mktemp("lab")
    plan = paths.create_layout(folder, node_count=1, identity="x", user="root", etcd_version="3.5.1")
    host_files.write_host_files(plan, plan.nodes[0], "/usr/bin:/bin")
    known = [
        {"id": f"{len(name)}{state}", "state": state, "name": name, "pod": pod, "namespace": namespace}
        for pod, namespace, names in _PODS
        for name in names
        for state in ("running", "exited")
    ]
    lines = "".join(" ".join(container.values()) + "\n" for container in known)
    plan.nodes[0].local_path(paths.CONTAINERS_FILE).write_text(lines)
    plan.nodes[0].local_path(paths.KUBELET_STATE_FILE).write_text(json.dumps({"containers": known}))
    return plan.nodes[0]


def ask(words: list[str], *question: str) -> tuple[int, str, str]:
    environment = {**os.environ, "LAB_SUDO": "yes"}
    done = subprocess.run([*words, *question], capture_output=True, text=True, env=environment, check=False)
    return done.returncode, done.stdout, done.stderr


@pytest.mark.parametrize(
    "question",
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
)
def test_both_halves_give_the_same_answer(node: paths.LabNode, question: str) -> None:
    python = [sys.executable, "-I", "-S", str(_HALF), str(node.root), "/usr/bin:/bin", "/none"]
    quick = ask([str(node.local_path(paths.BIN_DIR) / "crictl")], *question.split())
    assert quick == ask(python, *question.split())


def test_the_usual_question_starts_no_python(node: paths.LabNode, tmp_path: Path) -> None:
    tool = tmp_path / "crictl"
    text = (node.local_path(paths.BIN_DIR) / "crictl").read_text().replace(sys.executable, "/none/python")
    tool.write_text(text)
    asked = "ps -q --state Running --label io.kubernetes.container.name=etcdctl"
    asked += " --label io.kubernetes.pod.namespace=openshift-etcd"
    assert ask(["/bin/sh", str(tool)], *asked.split()) == (0, "7running\n", "")


def test_newest_container_is_listed_first_although_it_is_not_the_member(tmp_path: Path) -> None:
    plan = paths.create_layout(tmp_path, node_count=1, identity="x", user="root", etcd_version="3.5.1")
    host = plan.nodes[0]
    host_files.write_host_files(plan, host, "/usr/bin:/bin")
    kubelet = Kubelet(host, {"PATH": "/usr/bin:/bin"}, Mock())

    def list_ids() -> list[str]:
        question = "ps -q --label io.kubernetes.container.name=etcd"
        return ask([str(host.local_path(paths.BIN_DIR) / "crictl")], *question.split())[1].split()

    def start_pod(name: str, namespace: str) -> str:
        known = set(list_ids())
        container = {"name": "etcd", "command": ["sleep", "600"]}
        pod = {"metadata": {"name": name, "namespace": namespace}, "spec": {"containers": [container]}}
        host.local_path(f"{paths.MANIFESTS_DIR}/{name}.yaml").write_text(json.dumps(pod))
        return until(lambda: set(list_ids()) - known).pop()

    kubelet.start()
    try:
        member, hosted = start_pod("etcd", "openshift-etcd"), start_pod("hosted", "hosted")
        assert list_ids() == [hosted, member]
    finally:
        kubelet.close()
