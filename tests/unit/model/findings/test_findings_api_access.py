"""Findings when hosts are reached only through the API, and it is down or rejects the login."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.api_objects import parse_nodes
from tests.views import NOW, api, healthy, host

LOGIN = Problem(Fault.LOGIN, "The API does not accept these credentials.", "Log in again: oc login.")
RIGHTS = Problem(Fault.PERMISSION, "alice lacks the right to get pods/exec.", "Ask for it.")
DOWN = Problem(Fault.REFUSED, "The API refuses the connection.", "Is the API server up?")


def barred(problem: Problem, api: Problem | None) -> ClusterView:
    """Return a view in which neither the hosts nor etcd have ever responded."""
    silent = Reading[float]().with_problem(problem, NOW)
    hosts = tuple(host(n, access_method=AccessMethod.API, link=silent, facts=Reading()) for n in (1, 2, 3))
    view = healthy(hosts=hosts, endpoints=(), query_host="", locations=())
    return replace(view, api=Reading().with_problem(api, NOW) if api else view.api)


def told(view: ClusterView) -> dict[str, Finding]:
    return {finding.key: finding for finding in collect_findings(view, assess_cluster_health(view))}


@pytest.mark.parametrize(
    ("problem", "said"), [(LOGIN, "does not accept this login"), (RIGHTS, "may not read the cluster")]
)
def test_a_login_that_is_kept_out_is_one_finding_with_its_remedy(problem: Problem, said: str) -> None:
    found = told(barred(problem, problem))
    assert said in found["api"].summary and found["api"].next_step == problem.hint
    assert found["unknown"].next_step == problem.hint
    assert not [key for key in found if key.startswith(("host-", "exec"))]


def test_a_login_that_may_read_and_not_run_commands_is_told_once() -> None:
    found = told(barred(RIGHTS, None))
    assert "may not run commands" in found["exec"].summary and found["exec"].next_step == RIGHTS.hint
    assert not [key for key in found if key.startswith(("host-", "api"))]


def test_an_api_that_is_down_takes_its_hosts_with_it() -> None:
    found = told(barred(DOWN, DOWN))
    assert "Get “ssh core@masternode1” working" in found["api"].next_step
    assert "masternode2: not reachable through the API" in found["api"].evidence
    assert not [key for key in found if key.startswith("host-")]


def test_a_kubeconfig_that_is_not_there_is_named_first() -> None:
    missing = Problem(Fault.UNEXPECTED_RESPONSE, "There is no kubeconfig /nowhere.")
    view = replace(barred(missing, missing), hosts=())
    finding = told(view)["api"]
    assert finding.summary == missing.message and "SSH" not in finding.next_step


def test_backups_on_hosts_that_are_not_searched_are_not_called_missing() -> None:
    facts = host(1).facts.value
    assert facts is not None
    hidden = Reading(replace(facts, backups=(), has_host_access=False), NOW)
    view = healthy(hosts=tuple(host(n, access_method=AccessMethod.API, facts=hidden) for n in (1, 2, 3)))
    assert told(view)["backup"].summary == "No backup found. Hosts are not searched through the API."


def test_a_node_whose_kubelet_is_silent_is_named_with_that_reason() -> None:
    silent = Reading[float]().with_problem(Problem(Fault.KUBELET, "Its kubelet does not answer."), NOW)
    view = healthy(hosts=(host(1), host(2), host(3, access_method=AccessMethod.API, link=silent)))
    said = "masternode3: not reachable through the API (kubelet not responding)."
    assert told(view)["host-masternode3"].summary == said


def test_node_with_disk_pressure_is_a_finding():
    node = {
        "metadata": {"name": "masternode1", "labels": {"node-role.kubernetes.io/master": ""}},
        "status": {"conditions": [{"type": kind, "status": "True"} for kind in ("Ready", "DiskPressure")]},
    }
    view = healthy(api=api(nodes=parse_nodes([node])))
    assert "pressure-masternode1" in [
        finding.key for finding in collect_findings(view, assess_cluster_health(view))
    ]
