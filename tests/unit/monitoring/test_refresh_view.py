"""A refresh waits for the API unless the API cannot answer."""

from collections.abc import Mapping
from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcdtui.config.clusters import ClusterConfig
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.watchers.api_watcher import ApiWatcher
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from tests.support.clusters.views import (
    make_down_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_view_with_endpoints,
)
from tests.support.waiting import WAIT_TIMEOUT

HEALTHY = make_healthy_view()
NO_QUORUM = make_view_with_endpoints(
    make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)
)
UNKNOWN = make_healthy_view(endpoints=())


def fail_api(view: ClusterView) -> ClusterView:
    return replace(view, api=view.api.with_problem(SourceFailure(Fault.SILENT, "No answer."), view.now))


@pytest.mark.parametrize(
    ("view_after_polls", "waits_for_api"),
    [
        pytest.param(fail_api(NO_QUORUM), False, id="still no quorum"),
        pytest.param(fail_api(HEALTHY), True, id="quorum has just returned"),
        pytest.param(fail_api(UNKNOWN), True, id="quorum is unknown"),
        pytest.param(NO_QUORUM, True, id="the API is not failing"),
    ],
)
def test_refresh_skips_the_wait_for_the_api_only_if_the_members_confirm_that_it_cannot_answer(
    view_after_polls, waits_for_api, tmp_path, monkeypatch
):
    api, endpoint = Mock(spec=ApiWatcher), Mock(spec=EndpointWatcher)
    api.name, endpoint.name = "api", "endpoint"
    awaited: set[object] = set()

    def wait_for_polls(requested_at: Mapping[object, float], timeout: float, _is_current) -> bool:
        awaited.update(requested_at)
        return True

    cluster = Cluster(ClusterConfig("prod"), tmp_path)
    monkeypatch.setattr(cluster._watchers, "wait_for_host_names", lambda timeout: None)
    monkeypatch.setattr(cluster._watchers, "list_watchers", lambda: (api, endpoint))
    monkeypatch.setattr(cluster._state, "wait_for_polls", wait_for_polls)
    monkeypatch.setattr(cluster, "view", lambda: view_after_polls if awaited else fail_api(NO_QUORUM))
    cluster.refresh_view(WAIT_TIMEOUT)
    api.request_poll.assert_called_once()
    assert awaited == ({endpoint, api} if waits_for_api else {endpoint})

    cluster.refresh_view(WAIT_TIMEOUT, frozenset({ApiPart.PODS}))
    api.request_parts.assert_called_once_with({ApiPart.PODS})
    assert (api.request_poll.call_count, endpoint.request_poll.call_count) == (1, 2)
