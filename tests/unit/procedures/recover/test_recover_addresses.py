"""A recovery names the addresses that did not come back."""

import pytest

from tests.support.shop_namespace import NAMESPACE, make_object


def make_status(address):
    return {"loadBalancer": {"ingress": [{"ip": address}] if address else []}}


@pytest.mark.parametrize(("address", "now"), [("192.0.2.1", ""), ("192.0.2.2", "192.0.2.2"), ("", "missing")])
def test_external_address_is_in_the_plan_and_in_the_result_if_it_changed(cluster, address, now):
    cluster.back_up([NAMESPACE, make_object("Service", "web", status=make_status("192.0.2.1"))])
    cluster.api.on_created = lambda body: body.update(status=make_status(address))
    plan = cluster.plan()
    assert "192.0.2.1" in plan.warning
    result = " ".join(cluster.run(plan).next_steps)
    assert (f"was 192.0.2.1, and is now {now}" in result) == ("loadBalancerIP" in result) == bool(now)


def test_service_that_someone_else_created_is_compared_too(cluster):
    old, new = (
        make_object("Service", "web", spec={"clusterIP": f"10.0.0.{n}", "ports": [{"nodePort": 30000 + n}]})
        for n in (1, 2)
    )
    cluster.back_up([NAMESPACE, old])
    cluster.api.add(new)
    assert list(cluster.run(cluster.plan()).next_steps) == [
        "Service web: the cluster IP was 10.0.0.1, and is now 10.0.0.2.",
        "Service web: the node port was 30001, and is now 30002.",
    ]
