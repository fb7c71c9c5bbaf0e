"""Database growth estimated from backup sizes: the rate, the days until the quota, and the finding."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.advice.database_growth import SECONDS_PER_DAY, DatabaseGrowth, estimate_growth
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.sources.readings import Reading
from tests.views import MIB, NOW, endpoint, healthy, host, status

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
def test_the_rate_is_that_since_it_last_shrank(sizes: tuple[int, ...], per_day: int) -> None:
    points = tuple((NOW - SECONDS_PER_DAY * (len(sizes) - 1 - n), size * MIB) for n, size in enumerate(sizes))
    known = DatabaseGrowth(points, QUOTA)
    assert known.bytes_per_day == pytest.approx(per_day * MIB)
    assert (known.days_left is None) == (per_day == 0)


def grown(now: int) -> ClusterView:
    """Return a cluster with a database of ``current_mib``, whose daily backups each grew by 500 MiB."""
    facts = host(1).facts.value
    assert facts is not None
    files = []
    for days in range(1, 8):
        stamp = f"2026-09-{21 - days:02}_020000"
        where, at = ("masternode1", "/home/core/backup"), NOW - days * SECONDS_PER_DAY
        files.append(ListedFile(*where, f"snapshot_{stamp}.db", (now - days * 500) * MIB + 32, at))
        files.append(ListedFile(*where, f"static_kuberesources_{stamp}.tar.gz", 70_000, at))
    large = Reading(status(1, db_size=now * MIB, db_in_use=now * MIB), NOW)
    ends = (endpoint(1, status=large), endpoint(2), endpoint(3))
    return healthy(hosts=(host(1, facts=Reading(replace(facts, backups=tuple(files)), NOW)),), endpoints=ends)


def test_a_database_that_will_reach_its_quota_is_told_before_it_is_large() -> None:
    view = grown(5000)
    assert len(estimate_growth(view, 5000 * MIB, QUOTA).points) == 8
    finding = next(f for f in collect_findings(view, assess_cluster_health(view)) if f.key == "growth")
    assert "466M" in finding.summary and finding.summary.endswith("quota in 7 d.")
    calm = healthy()
    assert not [f for f in collect_findings(calm, assess_cluster_health(calm)) if f.key == "growth"]


def test_the_quota_is_taken_from_the_metrics_where_the_status_has_none() -> None:
    """Only etcd 3.6 and newer have it in the status."""
    view = grown(5000)
    older = []
    for one in view.endpoints:
        assert one.status.value is not None and one.metrics.value is not None
        older.append(replace(one, status=replace(one.status, value=replace(one.status.value, quota=None))))
    without = replace(view, endpoints=tuple(older))
    (told,) = [f for f in collect_findings(without, assess_cluster_health(without)) if f.key == "growth"]
    assert told in collect_findings(view, assess_cluster_health(view))
