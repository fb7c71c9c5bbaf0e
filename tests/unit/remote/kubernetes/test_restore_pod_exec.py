"""Running commands in the etcd pod during a restore, when the pod has no etcdctl container."""

import json
from unittest.mock import Mock

import pytest

from etcdtui.errors import Forbidden, PodMissing
from etcdtui.openshift import etcd_pod
from etcdtui.remote.kubernetes import pod_exec, websocket
from etcdtui.remote.kubernetes.node_runner import NodeRunner
from etcdtui.remote.kubernetes.request_times import RequestTimeEstimate

NOT_IN_POD = (400, "container {} is not valid for pod etcd-node1")
# The API still has the usual pod, and the kubelet runs another.
NOT_ON_NODE = (500, 'unable to upgrade connection: container not found ("{}")')


class FakeEtcdPod:
    """Handles ``pods/exec`` requests. ``refusals`` maps a container to an HTTP status and message."""

    def __init__(self, monkeypatch, **refusals):
        self.refusals, self.requested = refusals, []
        monkeypatch.setattr(websocket, "open_websocket", self._connect)
        monkeypatch.setattr(pod_exec.PodExecStream, "wait_until_started", Mock())
        api = Mock(
            server="https://api", credentials_source="kubeconfig", handshake_times=RequestTimeEstimate()
        )
        self._runner = NodeRunner("m1", lambda: "node1", "/jobs", lambda: api)

    def _connect(self, settings, path, query, seconds):
        name = dict(query)["container"]
        self.requested.append(name)
        if name in self.refusals:
            status, message = self.refusals[name]
            raise websocket.UpgradeRefused(status, json.dumps({"message": message.format(name)}).encode())
        return Mock()

    def start_command(self):
        """Start a command and return the name of the container that runs it."""
        return self._runner.stream(
            (*etcd_pod.build_exec_prefix("etcd-node1"), "cat"), timeout=60
        ).container.name


@pytest.mark.parametrize("refusal", [NOT_IN_POD, NOT_ON_NODE])
def test_command_falls_back_to_the_etcd_container_while_etcdctl_is_missing(monkeypatch, refusal):
    pod = FakeEtcdPod(monkeypatch, etcdctl=refusal)
    assert pod.start_command() == "etcd"
    pod.refusals.clear()
    assert pod.start_command() == "etcdctl"


def test_restore_pod_whose_etcd_is_down_counts_as_missing(monkeypatch):
    with pytest.raises(PodMissing, match=r'\("etcd"\)'):
        FakeEtcdPod(monkeypatch, etcdctl=NOT_IN_POD, etcd=NOT_ON_NODE).start_command()


def test_forbidden_command_is_not_retried_in_the_etcd_container(monkeypatch):
    pod = FakeEtcdPod(monkeypatch, etcdctl=(403, "forbidden"))
    with pytest.raises(Forbidden):
        pod.start_command()
    assert pod.requested == ["etcdctl"]
