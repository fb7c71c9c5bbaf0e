"""The time window of a member's metrics, and the history that is kept between runs of the program."""

from dataclasses import replace
from pathlib import Path

from etcdtui.etcd.metrics import LEADER_CHANGES_METRIC, START_TIME_METRIC, parse_scrape
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.state_directory.saved_inventory import SavedClusterState
from etcdtui.monitoring.watchers.member_metrics import MemberMetrics
from tests.support.clusters.views import NOW, make_member_status

URL = "https://m1:2379"


def run_scrapes(
    directory: Path, *times: float, changes: int = 1, started: int = 1000
) -> tuple[EndpointView, bool]:
    """Simulate one run of the program. Return its endpoint, and whether the next poll would scrape again."""
    state = ClusterState(ClusterSettings("prod", False, False), lambda: NOW)
    state.set_endpoints([URL])
    state.update_endpoint(URL, lambda e: replace(e, status=Reading(make_member_status(1), NOW)))
    metrics = MemberMetrics(URL, state, SavedClusterState(directory / "clusters" / "prod.json"))
    for offset in times:
        metrics.add_scrape(
            parse_scrape(f"{LEADER_CHANGES_METRIC} {changes}\n{START_TIME_METRIC} {started}\n", offset),
            NOW + offset,
        )
    return state.view().endpoints[0], metrics.is_due


def test_metrics_window_grows_to_30_seconds_and_then_slides(tmp_path):
    for times, window in (((0, 1), 1), ((0, 10, 20), 20), (range(0, 400, 10), 30)):
        metrics = run_scrapes(tmp_path, *times)[0].metrics.value
        assert metrics is not None and metrics.window == window


def test_metrics_are_scraped_on_every_poll_only_in_the_first_seconds(tmp_path):
    assert run_scrapes(tmp_path, 0, 1)[1] and not run_scrapes(tmp_path, 0, 1, 5)[1]


def test_leader_change_history_persists_across_runs_until_etcd_restarts(tmp_path):
    run_scrapes(tmp_path, 0, changes=40)
    assert run_scrapes(tmp_path, 60, changes=46)[0].leader_change_history == ((NOW, 40), (NOW + 60, 46))
    assert run_scrapes(tmp_path, 120, started=2000)[0].leader_change_history == ((NOW + 120, 1),)
