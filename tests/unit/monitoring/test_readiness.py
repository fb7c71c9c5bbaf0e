"""When a command has waited long enough for its verdict."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.reach import Reach
from etcdtui.model.problems import Fault, Problem
from etcdtui.model.readings import Reading
from etcdtui.monitoring.readiness import has_verdict, is_confirmed, settled
from tests.views import NOW, endpoint, gone, healthy, host, with_endpoints


def test_view_is_not_settled_while_a_usable_host_is_yet_to_ask_etcd():
    assert not settled(healthy(speaking="", endpoints=()))


@pytest.mark.parametrize(("fault", "final"), [(Fault.SILENT, False), (Fault.RIGHTS, True)])
def test_failed_exec_ends_the_wait_unless_it_timed_out(fault, final):
    hosts = (host(1, reach=Reach.API, link=Reading().failed(Problem(fault, "exec"), NOW)),)
    assert has_verdict(healthy(hosts=hosts, speaking="", endpoints=())) is final


@pytest.mark.parametrize(
    ("fault", "seconds", "confirmed"),
    [(Fault.SILENT, 1, False), (Fault.SILENT, 4, True), (Fault.REFUSED, 0, True)],
)
def test_silence_is_confirmed_only_when_it_lasts(fault, seconds, confirmed):
    third = gone(3, fault)
    third = replace(third, status=replace(third.status, since=NOW - seconds))
    assert is_confirmed(with_endpoints(endpoint(1), endpoint(2), third)) is confirmed
