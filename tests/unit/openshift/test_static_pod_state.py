"""The scripts that list and stop a static pod's containers, with a real shell."""

import json
import os
import subprocess
import time

import pytest

from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.host.static_pod_state import build_state_command, build_stop_command, parse_host_pods
from etcdtui.openshift.paths import Layout
from tests.support.containers import format_stub


def make_container(container_id, name, pod="etcd-m0", *, namespace="etcd", age=60, state="RUNNING", grace=30):
    return {
        "id": container_id,
        "metadata": {"name": name, "attempt": 0},
        "image": {"image": "quay.io/image", "annotations": {}},
        "state": f"CONTAINER_{state}",
        "createdAt": str(time.time_ns() - age * 10**9),
        "labels": {
            "io.kubernetes.container.name": name,
            "io.kubernetes.pod.name": pod,
            "io.kubernetes.pod.namespace": f"openshift-{namespace}",
        },
        "annotations": {
            "io.kubernetes.container.ports": '[{"name":"etcd","id":"x"}]',
            "io.kubernetes.pod.terminationGracePeriod": str(grace),
        },
    }


class FakeHost:
    def __init__(self, directory):
        self.directory, self.layout = directory, Layout(sudo=(), manifests=str(directory))
        self.install(
            "systemctl", "[ $1 = show ] && awk '{printf \"%.0f\", $1 * 1e6}' /proc/uptime || echo active"
        )

    def install(self, name, script):
        (self.directory / name).write_text(format_stub(name, script))
        (self.directory / name).chmod(0o700)

    def run(self, argv):
        environment = {"PATH": f"{self.directory}:{os.environ['PATH']}"}
        return subprocess.check_output(argv, env=environment, cwd=self.directory, text=True, timeout=60)

    def read(self, *containers, script="cat listing", **json_options):
        (self.directory / "listing").write_text(json.dumps({"containers": containers}, **json_options))
        self.install("crictl", script)
        return parse_host_pods(
            group_by_keyword(self.run(build_state_command(self.layout, ["etcd"])).splitlines())
        )


@pytest.fixture
def host(tmp_path):
    return FakeHost(tmp_path)


@pytest.mark.parametrize("json_options", [{}, {"indent": 2}, {"indent": 2, "sort_keys": True}])
def test_only_containers_of_the_static_pods_are_outdated(host, json_options):
    state = host.read(
        make_container("a", "etcd", state="EXITED"),
        make_container("b", "etcd-metrics"),
        make_container("c", "guard", "etcd-guard-m0"),
        make_container("d", "installer", "installer-7-m0"),
        make_container("e", "etcd", "etcd-m0-debug-x7k2p"),
        make_container("f", "etcd", "etcd-0", namespace="hosted"),
        make_container("g", "kube-apiserver", "kube-apiserver-m0", namespace="kube-apiserver", grace=194),
        make_container("h", "kube-scheduler", "openshift-kube-scheduler-m0", namespace="kube-scheduler"),
        **json_options,
    )
    outdated = state.list_outdated_containers(["etcd", "kube-apiserver", "kube-scheduler"])
    assert [(c.id, c.grace_seconds) for c in outdated] == [("b", 30), ("g", 194), ("h", 30)]
    assert [c.id for c in state.list_outdated_containers(["etcd"])] == ["b"]


def test_pod_has_started_with_its_first_container_after_the_manifest(host, tmp_path):
    (manifest := tmp_path / "etcd-pod.yaml").touch()
    os.utime(manifest, (1, 1))  # as after cp -p
    old = make_container("a", "etcd", state="EXITED")
    assert host.read(old).list_unstarted_pods(["etcd"]) == ["etcd"]
    state = host.read(old, make_container("b", "setup", age=-1))
    assert state.list_unstarted_pods(["etcd"]) == state.list_outdated_containers(["etcd"]) == []
    assert not state.has_exited("etcd") and state.has_new_kubelet([], 60)


@pytest.mark.parametrize("script", ["exit 1", "head -c 70 listing", "sed s/createdAt/x/ listing"])
def test_incomplete_listing_is_unknown(host, script):
    assert host.read(make_container("a", "etcd"), script=script) is None


def test_containers_are_stopped_at_the_same_time_with_their_grace_periods(host, tmp_path):
    state = host.read(make_container("a", "etcd"), make_container("b", "etcdctl", grace=7))
    host.install("crictl", 'touch "$3"; until [ -e a ] && [ -e b ]; do sleep 0.01; done; echo "$@" >"$3"')
    host.run(build_stop_command(host.layout, state.containers))
    assert [(tmp_path / name).read_text() for name in "ab"] == [
        "stop --timeout=30 a\n",
        "stop --timeout=7 b\n",
    ]
