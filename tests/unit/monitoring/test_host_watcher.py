"""Reading a host's facts while its access method changes."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, cast
from unittest.mock import Mock

import pytest

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.host_watchers import HostWatcher
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.views import make_member


class SwitchingTransport:
    """SSH is slow: while the first command waits for it, the API takes over."""

    layout, access_lines = Layout(), ""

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
        title, lines = ("access", self.access_lines) if "etcdtui-access" in argv else ("look", "")
        return CommandResult(tuple(argv), 0, f"etcdtui {title}\n{lines}end\n".encode(), b"")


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


def test_host_without_etcdctl_is_found_at_the_next_poll_once_its_etcd_has_started():
    state = ClusterState(ClusterSettings("prod", False, True))
    state.add_host("master1", "10.0.0.1")
    selector, transport = QueryHostSelector(state, lambda: None), SwitchingTransport()
    transport.access_method = AccessMethod.API
    host = ConfiguredHost("master1", "10.0.0.1")
    watcher = HostWatcher(host, transport, state, selector, lambda *_: None, lambda lock: lock)
    watcher.poll()
    assert not selector.list_usable_hosts()
    transport.access_lines = f"container {'a' * 64}\n"
    watcher.poll()
    assert selector.find_etcdctl()[0] == "master1"


@pytest.mark.parametrize(
    ("size", "fault", "seconds", "shown_count"),
    [(1, Fault.SILENT, 10, 3), (1, Fault.SILENT, 2, 1), (1, Fault.REFUSED, 10, 1), (2, Fault.SILENT, 10, 2)],
)
def test_hosts_files_replace_the_member_list_only_if_a_lone_member_stays_silent(
    size, fault, seconds, shown_count
):
    clock, members = Mock(return_value=100.0), tuple(map(make_member, (1, 2, 3)))
    state = ClusterState(ClusterSettings("prod", False, True), clock)
    state.set_members(MemberList(0xC2, members[:size]))
    state.set_endpoints(["url"])
    transport = SwitchingTransport()
    transport.access_method = AccessMethod.API
    watcher = HostWatcher(
        ConfiguredHost("master1", "10.0.0.1"),
        transport,
        state,
        QueryHostSelector(state, lambda: None),
        lambda *_: state.set_provisional_members(MemberList(0, members)),
        lambda lock: lock,
    )
    watcher.poll()
    state.update_endpoint("url", lambda old: replace(old, status=Reading(problem=SourceFailure(fault, ""))))
    clock.return_value += seconds
    watcher.poll_was_requested = True  # the transport has no quick probe
    watcher.poll()
    assert len(state.view().members.value.members) == shown_count
