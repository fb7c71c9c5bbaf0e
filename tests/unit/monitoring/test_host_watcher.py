"""Reading a host's facts while its access method changes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, cast
from unittest.mock import Mock

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.host_watchers import HostWatcher
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import CommandResult


class SwitchingTransport:
    """SSH is slow: while the first command waits for it, the API takes over."""

    layout = Layout()

    def __init__(self) -> None:
        self.access_method, self.method_selected = AccessMethod.SSH, Mock()

    @property
    def host_read_layout(self) -> Layout:
        return (
            self.layout if self.access_method.has_host_access else etcd_pod.build_pod_layout("etcd-master1")
        )

    etcd_query_layout = host_read_layout

    def run(self, argv: Sequence[str], *, timeout: float) -> CommandResult:
        self.access_method = AccessMethod.API
        title = "access" if "etcdtui-access" in argv else "look"
        return CommandResult(tuple(argv), 0, f"etcdtui {title}\nend\n".encode(), b"")


def test_facts_read_after_a_switch_to_the_api_are_marked_as_lacking_host_access():
    """Otherwise the pod would be mistaken for a host that has no backups."""
    state = ClusterState(ClusterSettings("prod", False, True))
    state.add_host("master1", "10.0.0.1")
    selector = QueryHostSelector(state, lambda: None)
    transport = cast(Any, SwitchingTransport())
    HostWatcher(
        ConfiguredHost("master1", "10.0.0.1"), transport, state, selector, lambda *_: None, lambda _: ""
    ).poll()
    (host,) = state.view().hosts
    assert host.facts.value is not None and not host.facts.value.has_host_access
