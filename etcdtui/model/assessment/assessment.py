"""Turns a view into its assessment."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.view import ClusterView


@dataclass(frozen=True, eq=False)
class Assessment:
    view: ClusterView
    health: ClusterHealth


@cache_per_view
def assess_cluster(view: ClusterView) -> Assessment:
    return Assessment(view, assess_cluster_health(view))
