"""When a lab host becomes a Ready node, and when the Node object of its predecessor prevents that."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.lab import paths
from etcdtui.lab.faults.disasters import approve_csrs
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.hosts.kubelet import Kubelet
from etcdtui.lab.object_store import NODES, LabObjectStore
from etcdtui.lab.operators.machine_config_pools import create_pools
from etcdtui.lab.operators.provisioning.node_joining import NodeJoiner, register_node
from etcdtui.lab.timing import LabDelays

NAME = "masternode3"


class JoiningHost:
    """A host without certificates, and an existing Node with its name. Every CSR is approved."""

    def __init__(self, directory):
        node = paths.create_layout(
            directory, node_count=3, identity="x", user="core", etcd_version="3.5.1"
        ).nodes[2]
        node.local_path(paths.MARKERS_DIR).mkdir(parents=True)
        self.store = LabObjectStore()
        create_pools(self.store, "master")
        register_node(self.store, NAME)
        kubelet = Kubelet(node, {}, Mock(), 0.0)
        kubelet._sync = Mock()  # it runs no pods
        self.host = LabHost(
            node, kubelet, Mock(), Mock(), registered=False, serving=False, is_new_install=True
        )
        authority = SimpleNamespace(issue=lambda *args, **named: SimpleNamespace(certificate=b"issued"))
        self._joining = NodeJoiner(
            SimpleNamespace(hosts=[self.host]), self.store, authority, LabDelays().scale_by(0)
        )

    def becomes_ready(self):
        for _ in range(20):
            self._joining.step()
            approve_csrs(self)
        return self.host.is_ready and NAME in self.store.list_names(NODES)


@pytest.fixture
def joining(tmp_path):
    return JoiningHost(tmp_path)


def test_rebuilt_host_becomes_ready_when_the_old_node_was_deleted_first(joining):
    joining.store.delete(NODES, NAME)
    assert joining.becomes_ready()


def test_rebuilt_host_is_ready_only_after_node_deletion_and_a_kubelet_restart(joining):
    assert not joining.becomes_ready()
    joining.host.kubelet.set_stopped(False)
    assert not joining.becomes_ready()
    joining.store.delete(NODES, NAME)
    assert not joining.becomes_ready()
    joining.host.kubelet.set_stopped(False)
    assert joining.becomes_ready()


def test_host_with_expired_certificates_becomes_ready_without_node_deletion(joining):
    joining.host.is_new_install = False
    assert joining.becomes_ready()
