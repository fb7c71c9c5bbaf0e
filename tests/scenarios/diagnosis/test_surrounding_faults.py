"""Faults beside which every member votes get a cause and a step."""

from dataclasses import replace

import pytest

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.diagnoses import diagnose_members
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import SURROUNDING_FAULTS, inject
from tests.support.tiers import parametrize_by_tier


def assess(etcdtui):
    etcdtui.wait(60)
    etcdtui.monitor.refresh_view(10)
    return assess_cluster(diagnose_members(etcdtui.monitor))


@parametrize_by_tier("fault", list(SURROUNDING_FAULTS), quick=[0])
def test_fault_around_etcd_is_the_first_finding_and_the_first_step(simulate, fault):
    cluster, etcdtui = simulate()
    SURROUNDING_FAULTS[fault].apply(cluster)
    assessment, cause = assess(etcdtui), SURROUNDING_FAULTS[fault].cause
    assert (assessment.findings[0].cause, assessment.headline[0]) == (cause, "WARNING")
    assert (assessment.next_steps[0].problem, assessment.next_steps[0].kind) == (cause, NextStepKind.MANUAL)


def test_etcd_outside_its_pod_is_no_dependable_vote_but_is_not_ended_while_quorum_needs_it(simulate):
    cluster, etcdtui = simulate()
    SURROUNDING_FAULTS["stray etcd"].apply(cluster)
    assert not check_take_down(assess(etcdtui).view, cluster.get_member_id(NODE_1)).allowed
    inject(cluster, "stopped", NODE_2)
    assert NODE_3 not in {step.node for step in assess(etcdtui).next_steps}


@pytest.mark.tier("ci")
def test_api_outage_comes_before_an_early_warning(simulate):
    cluster, etcdtui = simulate()
    SURROUNDING_FAULTS["API client certificate"].apply(cluster)
    inject(cluster, "chrony", NODE_2)
    steps = assess(etcdtui).next_steps
    assert [step.problem for step in steps[:2]] == [Cause.API_ETCD_TLS, Cause.NO_TIME_SERVER]


@pytest.mark.tier("ci")
def test_api_outage_is_not_blamed_on_its_servers_without_quorum(simulate):
    cluster, etcdtui = simulate()
    SURROUNDING_FAULTS["API crash"].apply(cluster)
    inject(cluster, "stopped", NODE_2, NODE_3)
    assert Cause.API_CRASHING not in {finding.cause for finding in assess(etcdtui).findings}


@pytest.mark.tier("ci")
@pytest.mark.parametrize("is_stray", [True, False])
def test_voters_whose_metrics_fail_are_probed_for_an_etcd_outside_its_pod(simulate, monkeypatch, is_stray):
    cluster, etcdtui = simulate()
    if is_stray:
        SURROUNDING_FAULTS["stray etcd"].apply(cluster)
    read_view, failed = etcdtui.monitor.view, Reading(problem=SourceFailure(Fault.SILENT, "No answer."))

    def read_view_without_metrics():
        view = read_view()
        return replace(view, endpoints=tuple(replace(item, metrics=failed) for item in view.endpoints))

    monkeypatch.setattr(etcdtui.monitor, "view", read_view_without_metrics)
    assessment = assess(etcdtui)
    assert [problem.cause for problem in assessment.problems] == [Cause.STRAY_PROCESS] * is_stray
    assert assessment.dependable_quorum.fault_tolerance == (0 if is_stray else 1)
