"""Collects the findings of a cluster view, and provides views that trigger most of the rules."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import (
    Certificate,
    DiskSpace,
    NodeFacts,
    OperatorFacts,
    PodFacts,
)
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.model.membership.members import DiskMetrics, Timing
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from tests.views import (
    MIB,
    NOW,
    api,
    endpoint,
    gone,
    healthy,
    host,
    leaderless,
    status,
    with_endpoints,
)


def found(view: ClusterView) -> tuple[Finding, ...]:
    return collect_findings(view, assess_cluster_health(view))


def one(view: ClusterView, key: str) -> Finding:
    matching = [finding for finding in found(view) if key in finding.key]
    assert matching, [f.key for f in found(view)]
    return matching[0]


def changed(number: int, **changes: Any) -> HostView:
    facts = host(number).facts.value
    assert facts is not None
    return host(number, facts=Reading(replace(facts, **changes), NOW))


def troubled() -> list[ClusterView]:
    """Return views that together trigger most of the rules."""
    facts = host(1).facts.value
    assert facts is not None
    bad = replace(
        facts,
        data_disk=DiskSpace("/var/lib/etcd", 100 * MIB, 1 * MIB),
        clock_offset=-90.0,
        certificates=(Certificate("/x/etcd-serving-metrics-masternode1.crt", NOW + 86400 * 5),),
        leftover_files=("member-old",),
        data_directory="/var/lib/etcd",
        omitted_backup_files=12,
    )
    away = Reading(0.001, NOW - 60, Problem(Fault.SILENT, "No answer within 3 s."), NOW - 50)
    nodes = tuple(
        NodeFacts(f"masternode{n}", "", n == 1, "Kubelet stopped", cordoned=n == 2) for n in (1, 2, 3)
    )
    pods = (PodFacts("etcd-masternode3", "masternode3", 2, 4, "Running", 9, "CrashLoopBackOff"),)
    operators = (
        OperatorFacts("etcd", True, False, True, "bad"),
        OperatorFacts("kube-controller-manager", True, True, False, "3 nodes at revision 7"),
    )
    told = api(nodes=nodes, pods=pods, operators=operators, quorum_guard_off=True, pending_csrs=2)
    large = status(2, db_size=7 * 1024 * MIB, db_in_use=1024 * MIB, raft_applied=1)
    slow = DiskMetrics(0.812, 0.4, 0.3, 1, 8 * 1024 * MIB, 10.0, fsync=Timing(40, 0.01, 0.812))
    return [
        healthy(),
        replace(with_endpoints(endpoint(1), endpoint(2), gone(3)), api=told),
        replace(with_endpoints(leaderless(1), gone(2), gone(3, Fault.SILENT)), api=told),
        healthy(hosts=(host(1, facts=Reading(bad, NOW)), host(2, link=away), host(3)), api=told),
        with_endpoints(
            endpoint(1, metrics=Reading(slow, NOW), serializable=LatencySeries((0.4,) * 6)),
            endpoint(2, status=Reading(large, NOW)),
            endpoint(3, status=Reading(status(3, version="3.4.23"), NOW)),
        ),
        *(with_endpoints(endpoint(1), endpoint(2), gone(3, fault)) for fault in Fault),
    ]
