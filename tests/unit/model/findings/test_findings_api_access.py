"""Findings when hosts are reached only through the API, and it is down or rejects the login."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.api_objects import parse_nodes
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view, make_host_view

LOGIN_REJECTED = SourceFailure(
    Fault.LOGIN, "The API does not accept these credentials.", "Log in again: oc login."
)
PERMISSION_DENIED = SourceFailure(Fault.PERMISSION, "alice lacks the right to get pods/exec.", "Ask for it.")
API_DOWN = SourceFailure(Fault.REFUSED, "The API refuses the connection.", "Is the API server up?")


def make_view_without_access(problem: SourceFailure, api_problem: SourceFailure | None) -> ClusterView:
    """Return a view in which neither the hosts nor etcd have ever responded."""
    silent = Reading[float]().with_problem(problem, NOW)
    hosts = tuple(
        make_host_view(n, access_method=AccessMethod.API, link=silent, facts=Reading()) for n in (1, 2, 3)
    )
    view = make_healthy_view(hosts=hosts, endpoints=(), query_host="", locations=())
    return replace(view, api=Reading().with_problem(api_problem, NOW) if api_problem else view.api)


def collect_findings_by_key(view: ClusterView) -> dict[str, Finding]:
    return {finding.key: finding for finding in collect_findings(view, assess_cluster_health(view))}


@pytest.mark.parametrize(
    ("problem", "expected"),
    [(LOGIN_REJECTED, "does not accept this login"), (PERMISSION_DENIED, "may not read the cluster")],
)
def test_rejected_login_gives_a_single_finding_with_its_hint(problem, expected):
    findings = collect_findings_by_key(make_view_without_access(problem, problem))
    assert expected in findings["api"].summary and findings["api"].next_step == problem.hint
    assert findings["unknown"].next_step == problem.hint
    assert not [key for key in findings if key.startswith(("host-", "exec"))]


def test_login_without_exec_permission_gives_a_single_finding():
    findings = collect_findings_by_key(make_view_without_access(PERMISSION_DENIED, None))
    assert (
        "may not run commands" in findings["exec"].summary
        and findings["exec"].next_step == PERMISSION_DENIED.hint
    )
    assert not [key for key in findings if key.startswith(("host-", "api"))]


def test_api_outage_finding_includes_the_hosts_that_it_makes_unreachable():
    findings = collect_findings_by_key(make_view_without_access(API_DOWN, API_DOWN))
    assert "Get SSH working: ssh core@masternode1" in findings["api"].next_step
    assert "masternode2: not reachable through the API" in findings["api"].evidence_text
    assert not [key for key in findings if key.startswith("host-")]


def test_missing_kubeconfig_is_the_summary_of_the_api_finding():
    missing = SourceFailure(Fault.UNEXPECTED_RESPONSE, "There is no kubeconfig /nowhere.")
    view = replace(make_view_without_access(missing, missing), hosts=())
    finding = collect_findings_by_key(view)["api"]
    assert finding.summary == missing.message and "SSH" not in finding.next_step


def test_missing_backup_finding_says_that_hosts_are_not_searched_through_the_api():
    facts = make_host_view(1).facts.value
    assert facts is not None
    hidden = Reading(replace(facts, backups=(), has_host_access=False), NOW)
    view = make_healthy_view(
        hosts=tuple(make_host_view(n, access_method=AccessMethod.API, facts=hidden) for n in (1, 2, 3))
    )
    assert (
        collect_findings_by_key(view)["backup"].summary
        == "No backup found. Hosts are not searched through the API."
    )


def test_unresponsive_kubelet_is_given_as_the_reason_for_an_unreachable_host():
    silent = Reading[float]().with_problem(SourceFailure(Fault.KUBELET, "Its kubelet does not answer."), NOW)
    view = make_healthy_view(
        hosts=(
            make_host_view(1),
            make_host_view(2),
            make_host_view(3, access_method=AccessMethod.API, link=silent),
        )
    )
    expected = "masternode3: not reachable through the API (kubelet not responding)."
    assert collect_findings_by_key(view)["host-masternode3"].summary == expected


def test_node_with_disk_pressure_is_reported():
    node = {
        "metadata": {"name": "masternode1", "labels": {"node-role.kubernetes.io/master": ""}},
        "status": {"conditions": [{"type": kind, "status": "True"} for kind in ("Ready", "DiskPressure")]},
    }
    view = make_healthy_view(api=make_api_reading(nodes=parse_nodes([node])))
    assert "pressure-masternode1" in [
        finding.key for finding in collect_findings(view, assess_cluster_health(view))
    ]
