"""A lost quorum is reported only after two hosts have observed it."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any, cast

from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring import quorum_recheck
from etcdtui.monitoring.quorum_recheck import QuorumRecheck
from tests.support.clusters.views import (
    make_down_endpoint,
    make_leaderless_endpoint,
    make_view_with_endpoints,
)


def test_host_confirms_a_lost_quorum_only_after_it_has_queried_the_members(monkeypatch):
    """Otherwise two hosts would confirm what only the isolated host observed."""
    monkeypatch.setattr(quorum_recheck, "OBSERVATION_SECONDS", 0.0)
    confirmations: list[tuple[str, ...]] = []

    def view() -> Any:
        endpoints = (
            make_down_endpoint(1, Fault.SILENT),
            make_leaderless_endpoint(2),
            make_down_endpoint(3, Fault.SILENT),
        )
        base_view = make_view_with_endpoints(
            *(replace(endpoint, query_host=queried_via) for endpoint in endpoints)
        )
        before = ("masternode1",)
        return replace(
            base_view, api=Reading(), query_host_count=3, query_host="masternode2", checked_from=before
        )

    state = cast(Any, SimpleNamespace(get_shared_view=view, set_checked_from=confirmations.append))
    recheck = QuorumRecheck(state, cast(Any, SimpleNamespace(select_untried_host=lambda hosts: False)))
    queried_via = "masternode1"
    recheck.poll()
    assert confirmations == []
    queried_via = "masternode2"
    recheck.poll()
    assert confirmations == [("masternode1", "masternode2")]
