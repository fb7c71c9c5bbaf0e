"""Database growth estimated from backup sizes: the rate, the days until the quota, and the finding."""

from dataclasses import replace

import pytest

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.storage.database_growth import SECONDS_PER_DAY, DatabaseGrowth, estimate_growth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member_status,
)

QUOTA = 8 * 1024 * MIB


@pytest.mark.parametrize(
    ("sizes", "per_day"),
    [
        ((100, 200, 300), 100),
        ((300, 300, 300), 0),
        ((900, 100, 200), 100),  # defragmented in between
        ((300,), 0),
    ],
)
def test_growth_rate_is_measured_since_the_database_last_shrank(sizes, per_day):
    points = tuple((NOW - SECONDS_PER_DAY * (len(sizes) - 1 - n), size * MIB) for n, size in enumerate(sizes))
    growth = DatabaseGrowth(points, QUOTA)
    assert growth.bytes_per_day == pytest.approx(per_day * MIB)
    assert (growth.days_left is None) == (per_day == 0)


def make_growing_cluster(current_mib: int) -> ClusterView:
    """Return a cluster with a database of ``current_mib``, whose daily backups each grew by 500 MiB."""
    facts = make_host_view(1).facts.value
    assert facts is not None
    files = []
    for days in range(1, 8):
        stamp = f"2026-09-{21 - days:02}_020000"
        location, modified_at = ("masternode1", "/home/core/backup"), NOW - days * SECONDS_PER_DAY
        files.append(
            ListedFile(*location, f"snapshot_{stamp}.db", (current_mib - days * 500) * MIB + 32, modified_at)
        )
        files.append(ListedFile(*location, f"static_kuberesources_{stamp}.tar.gz", 70_000, modified_at))
    large = Reading(make_member_status(1, db_size=current_mib * MIB, db_in_use=current_mib * MIB), NOW)
    endpoints = (make_endpoint(1, status=large), make_endpoint(2), make_endpoint(3))
    return make_healthy_view(
        hosts=(make_host_view(1, facts=Reading(replace(facts, backups=tuple(files)), NOW)),),
        endpoints=endpoints,
    )


def test_fast_growth_is_reported_days_before_the_quota_is_reached():
    view = make_growing_cluster(5000)
    assert len(estimate_growth(view, 5000 * MIB, QUOTA).points) == 8
    finding = next(
        candidate
        for candidate in collect_findings(view, assess_cluster_health(view))
        if candidate.key == "growth"
    )
    assert "466M" in finding.summary and finding.summary.endswith("quota in 7 d.")
    healthy_view = make_healthy_view()
    assert not [
        candidate
        for candidate in collect_findings(healthy_view, assess_cluster_health(healthy_view))
        if candidate.key == "growth"
    ]


def test_quota_is_taken_from_the_metrics_when_the_status_has_none():
    """Only etcd 3.6 and newer have it in the status."""
    view = make_growing_cluster(5000)
    older = []
    for endpoint_view in view.endpoints:
        assert endpoint_view.status.value is not None and endpoint_view.metrics.value is not None
        older.append(
            replace(
                endpoint_view,
                status=replace(endpoint_view.status, value=replace(endpoint_view.status.value, quota=None)),
            )
        )
    without = replace(view, endpoints=tuple(older))
    (finding,) = [
        candidate
        for candidate in collect_findings(without, assess_cluster_health(without))
        if candidate.key == "growth"
    ]
    assert finding in collect_findings(view, assess_cluster_health(view))
