"""Collects the findings of a cluster view, and provides views that trigger most of the rules."""

from dataclasses import replace
from typing import Any

from etcdtui.model.cluster.health_rules import assess_cluster_health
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
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_leaderless_endpoint,
    make_member_status,
    make_view_with_endpoints,
)


def list_findings(view: ClusterView) -> tuple[Finding, ...]:
    return collect_findings(view, assess_cluster_health(view))


def get_finding(view: ClusterView, key: str) -> Finding:
    matching = [finding for finding in list_findings(view) if key in finding.key]
    assert matching, [finding.key for finding in list_findings(view)]
    return matching[0]


def make_changed_host(number: int, **changes: Any) -> HostView:
    facts = make_host_view(number).facts.value
    assert facts is not None
    return make_host_view(number, facts=Reading(replace(facts, **changes), NOW))


def make_faulty_views() -> list[ClusterView]:
    """Return views that together trigger most of the rules."""
    facts = make_host_view(1).facts.value
    assert facts is not None
    bad_facts = replace(
        facts,
        data_disk=DiskSpace("/var/lib/etcd", 100 * MIB, 1 * MIB),
        clock_offset=-90.0,
        certificates=(Certificate("/x/etcd-serving-metrics-masternode1.crt", NOW + 86400 * 5),),
        leftover_files=("member-old",),
        data_directory="/var/lib/etcd",
        omitted_backup_files=12,
    )
    lost_link = Reading(0.001, NOW - 60, SourceFailure(Fault.SILENT, "No answer within 3 s."), NOW - 50)
    nodes = tuple(
        NodeFacts(f"masternode{n}", "", n == 1, "Kubelet stopped", cordoned=n == 2) for n in (1, 2, 3)
    )
    pods = (PodFacts("etcd-masternode3", "masternode3", 2, 4, "Running", 9, "CrashLoopBackOff"),)
    operators = (
        OperatorFacts("etcd", True, False, True, "bad"),
        OperatorFacts("kube-controller-manager", True, True, False, "3 nodes at revision 7"),
    )
    faulty_api = make_api_reading(
        nodes=nodes, pods=pods, operators=operators, quorum_guard_off=True, csr_nodes=("worker1", "worker2")
    )
    large_status = make_member_status(2, db_size=7 * 1024 * MIB, db_in_use=1024 * MIB, raft_applied=1)
    slow_disk = DiskMetrics(0.812, 0.4, 0.3, 1, 8 * 1024 * MIB, 10.0, fsync=Timing(40, 0.01, 0.812))
    return [
        make_healthy_view(),
        replace(
            make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
            api=faulty_api,
        ),
        replace(
            make_view_with_endpoints(
                make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3, Fault.SILENT)
            ),
            api=faulty_api,
        ),
        make_healthy_view(
            hosts=(
                make_host_view(1, facts=Reading(bad_facts, NOW)),
                make_host_view(2, link=lost_link),
                make_host_view(3),
            ),
            api=faulty_api,
        ),
        make_view_with_endpoints(
            make_endpoint(1, metrics=Reading(slow_disk, NOW), serializable=LatencySeries((0.4,) * 6)),
            make_endpoint(2, status=Reading(large_status, NOW)),
            make_endpoint(3, status=Reading(make_member_status(3, version="3.4.23"), NOW)),
        ),
        *(
            make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3, fault))
            for fault in Fault
        ),
    ]
