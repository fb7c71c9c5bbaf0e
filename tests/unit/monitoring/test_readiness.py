"""When a command has waited long enough for its verdict."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.readiness import has_verdict, is_verdict_confirmed, is_view_complete
from tests.views import NOW, endpoint, gone, healthy, host, with_endpoints


def test_view_is_not_settled_while_a_usable_host_is_yet_to_ask_etcd():
    assert not is_view_complete(healthy(query_host="", endpoints=()))


@pytest.mark.parametrize(("fault", "final"), [(Fault.SILENT, False), (Fault.PERMISSION, True)])
def test_failed_exec_ends_the_wait_unless_it_timed_out(fault, final):
    hosts = (
        host(1, access_method=AccessMethod.API, link=Reading().with_problem(Problem(fault, "exec"), NOW)),
    )
    assert has_verdict(healthy(hosts=hosts, query_host="", endpoints=())) is final


@pytest.mark.parametrize(
    ("fault", "seconds", "confirmed"),
    [(Fault.SILENT, 1, False), (Fault.SILENT, 4, True), (Fault.REFUSED, 0, True)],
)
def test_silence_is_confirmed_only_when_it_lasts(fault, seconds, confirmed):
    third = gone(3, fault)
    third = replace(third, status=replace(third.status, failing_since=NOW - seconds))
    assert is_verdict_confirmed(with_endpoints(endpoint(1), endpoint(2), third)) is confirmed
