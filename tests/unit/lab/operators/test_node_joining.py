"""When a host of the lab becomes a Ready node, and when the Node of a former host keeps it from that."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.lab import paths
from etcdtui.lab.faults.disasters import approve_csrs
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.hosts.kubelet import Kubelet
from etcdtui.lab.object_store import NODES, Store
from etcdtui.lab.operators.machine_config_pools import found
from etcdtui.lab.operators.node_joining import Joining, register
from etcdtui.lab.timing import Pace

NAME = "masternode3"


class JoiningHost:
    """A host without certificates, and a Node of its name. Every request is approved."""

    def __init__(self, directory):
        node = paths.plan(directory, nodes=3, identity="x", user="core", version="3.5.1").nodes[2]
        node.at(paths.LAB_MARKS).mkdir(parents=True)
        self.store = Store()
        found(self.store, "master")
        register(self.store, NAME)
        kubelet = Kubelet(node, {}, Mock(), 0.0)
        kubelet._sync = Mock()  # it runs no pods
        self.host = Host(node, kubelet, Mock(), Mock(), registered=False, serving=False, new_install=True)
        authority = SimpleNamespace(issue=lambda *args, **named: SimpleNamespace(certificate=b"issued"))
        self._joining = Joining(SimpleNamespace(hosts=[self.host]), self.store, authority, Pace().scaled(0))

    def becomes_ready(self):
        for _ in range(20):
            self._joining.step()
            approve_csrs(self)
        return self.host.ready and NAME in self.store.names(NODES)


@pytest.fixture
def joining(tmp_path):
    return JoiningHost(tmp_path)


def test_rebuilt_host_becomes_ready_when_the_old_node_was_deleted_first(joining):
    joining.store.delete(NODES, NAME)
    assert joining.becomes_ready()


def test_rebuilt_host_under_the_old_node_needs_its_deletion_and_a_kubelet_restart(joining):
    assert not joining.becomes_ready()
    joining.host.kubelet.hold(False)
    assert not joining.becomes_ready()
    joining.store.delete(NODES, NAME)
    assert not joining.becomes_ready()
    joining.host.kubelet.hold(False)
    assert joining.becomes_ready()


def test_host_with_expired_certificates_becomes_ready_under_its_own_node(joining):
    joining.host.new_install = False
    assert joining.becomes_ready()
