"""Querying an endpoint with etcdctl, whose timings must not be mixed with those of a pipe."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any, cast

import pytest

from etcdtui.errors import CommandFailed
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.view import EndpointTransport
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.etcdctl import EtcdctlReading, query_with_etcdctl
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.views import make_member_status

URL = "https://192.168.50.10:2379"


def test_switching_to_etcdctl_clears_the_latencies_of_the_previous_transport(monkeypatch):
    state = ClusterState(ClusterSettings("prod", False, False))
    state.set_endpoints([URL])
    warm = LatencySeries((0.002,) * 5)
    state.update_endpoint(
        URL, lambda e: replace(e, transport=EndpointTransport.PIPE, linearizable=warm, serializable=warm)
    )
    reading = EtcdctlReading(make_member_status(1), 0.043, None, None)
    monkeypatch.setattr("etcdtui.monitoring.etcdctl.query_with_etcdctl", lambda query_host, url: reading)
    access = SimpleNamespace(can_open_pipe=False, find_http_port=None)
    selector = SimpleNamespace(
        get_selected_host=lambda: SimpleNamespace(
            host="masternode1", runner=None, generation=1, access=access
        )
    )
    watcher = EndpointWatcher(URL, state, cast(Any, selector), lambda *_: None, lambda host: True)
    watcher.poll()
    (endpoint,) = state.view().endpoints
    assert (endpoint.transport, endpoint.health_check_duration) == (EndpointTransport.ETCDCTL, 0.043)
    assert endpoint.linearizable == endpoint.serializable == LatencySeries()
    assert replace(endpoint, transport=EndpointTransport.PIPE).health_check_duration is None


def test_etcdctl_looks_up_the_container_instead_of_using_a_cached_id():
    """A rollout on the query host gives the container a new ID."""
    commands: list[tuple[str, ...]] = []

    def run(argv: tuple[str, ...], timeout: float) -> CommandResult:
        commands.append(argv)
        return CommandResult(argv, 1, b"", b"")

    query_host = SimpleNamespace(
        host="m1", sudo=(), access=HostAccess(container="0123"), runner=SimpleNamespace(host="m1", run=run)
    )
    with pytest.raises(CommandFailed):
        query_with_etcdctl(cast(Any, query_host), URL)
    assert commands and "0123" not in commands[0] and "crictl" in commands[0]
