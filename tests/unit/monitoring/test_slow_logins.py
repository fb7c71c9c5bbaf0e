"""A slow login or a lack of sessions is waited for and named, and never blamed on the cluster."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcdtui.errors import TimedOut
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import HostView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.logins import PendingLogin
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.readiness import are_hosts_inspected
from etcdtui.procedures.restore.surveying import survey_data
from tests.support.clusters.views import (
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_view_with_endpoints,
)

HEALTHY = make_healthy_view()
ONE_SLOW_HOST = make_healthy_view(
    hosts=(make_host_view(1), make_host_view(2), HostView("masternode3", "192.168.50.12")),
    pending_logins=(PendingLogin("masternode3", "a tunnel", 60.0),),
    login_allowance=60.0,
)
NO_VERDICT = replace(ONE_SLOW_HOST, endpoints=())


def test_slow_login_is_named_and_leaves_the_cluster_healthy():
    assessment = assess_cluster(ONE_SLOW_HOST)
    assert assessment.headline[1] is HealthLevel.HEALTHY
    assert "Logging in to masternode3: waiting for a tunnel." in [
        finding.summary for finding in assessment.findings
    ]


def test_member_that_was_not_queried_gives_the_label_not_checked():
    view = make_view_with_endpoints(
        make_endpoint(1), make_endpoint(2), make_down_endpoint(3, Fault.NOT_QUERIED)
    )
    assert assess_cluster(view).headline == ("NOT CHECKED", HealthLevel.UNKNOWN)


@pytest.mark.parametrize(
    ("first_view", "extends_waits", "timeouts"),
    [(NO_VERDICT, True, [6, 60, 6]), (NO_VERDICT, False, [6]), (ONE_SLOW_HOST, True, [6])],
)
def test_wait_is_extended_only_while_the_verdict_depends_on_a_login(first_view, extends_waits, timeouts):
    wait = Mock(side_effect=[first_view, HEALTHY, HEALTHY])
    Cluster.wait(Mock(_state=Mock(wait=wait), extends_waits=extends_waits), are_hosts_inspected, 6)
    assert [call.args[1] for call in wait.call_args_list] == timeouts


def test_restore_survey_waits_for_the_login_of_every_host():
    cluster = Mock(
        view=Mock(side_effect=[ONE_SLOW_HOST, ONE_SLOW_HOST, HEALTHY]), runtime=Mock(monotonic=lambda: 0)
    )
    progress = []
    survey_data._wait_for_logins(cluster, progress.append)
    assert cluster.view.call_count == 3
    assert [report.host for report in progress] == ["masternode3"]


def test_host_is_not_diagnosed_as_down_during_its_first_login():
    endpoints = (make_endpoint(1), make_endpoint(2), make_down_endpoint(3, Fault.NOT_QUERIED))
    view = replace(ONE_SLOW_HOST, endpoints=endpoints)
    member = assess_cluster(view).health.members[2].member
    probe = MemberProbeResult(view.now, own_host_problem=make_problem(TimedOut("No answer.")), duration=1.0)
    report = diagnose_member(view, member.id, probe)
    assert report.cause is Cause.UNKNOWN
    assert "waiting for a tunnel" in report.summary
