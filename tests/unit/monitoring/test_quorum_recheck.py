"""A lost quorum is reported only after two hosts have observed it."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace
from typing import Any, cast

import pytest

from etcdtui.model.sources.problems import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring import quorum_recheck
from etcdtui.monitoring.quorum_recheck import QuorumRecheck
from tests.views import gone, leaderless, with_endpoints


def test_a_busy_host_has_seen_nothing_before_it_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise two hosts would confirm what only the isolated host observed."""
    monkeypatch.setattr(quorum_recheck, "OBSERVATION_SECONDS", 0.0)
    seen: list[tuple[str, ...]] = []

    def view() -> Any:
        endpoints = (gone(1, Fault.SILENT), leaderless(2), gone(3, Fault.SILENT))
        shown = with_endpoints(*(replace(each, query_host=through) for each in endpoints))
        before = ("masternode1",)
        return replace(
            shown, api=Reading(), query_host_count=3, query_host="masternode2", checked_from=before
        )

    state = cast(Any, SimpleNamespace(view=view, set_checked_from=seen.append))
    recheck = QuorumRecheck(state, cast(Any, SimpleNamespace(select_untried_host=lambda hosts: False)))
    through = "masternode1"
    recheck.poll()
    assert seen == []
    through = "masternode2"
    recheck.poll()
    assert seen == [("masternode1", "masternode2")]
