"""The replacement of a lost host, as a client of the API sees it."""

import pytest

from tests.live.replacement_runs import assert_settled
from tests.rig import etcd_operator, lost_host, writers
from tests.rig.driving import PROCEDURE_TIMEOUT, is_healthy, monitor_rig, read_member_ids, wait_until
from tests.rig.layout import NODES
from tests.rig.lost_host import LOST

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]


def wait_until_operator_is_idle():
    """A real host takes so long that the operator first does all that it is allowed to do without it."""
    etcd_operator.wait_until_steady(lambda: etcd_operator.is_idle_without(LOST), PROCEDURE_TIMEOUT)


def test_lost_host_is_replaced_by_an_empty_one_without_an_outage_or_a_lost_write(tmp_path):
    before = read_member_ids()
    with monitor_rig("ssh", tmp_path) as monitor:
        lost_host.lose_host()
        plan = lost_host.plan_replacement(monitor)
        with writers.Writer(writers.create_config_map) as writer:
            lost_host.run_replacement(monitor, plan, wait_until_operator_is_idle)
            lost_host.wait_until_settled()
        print(f"{len(writer.acknowledged_at)} writes, with a longest gap of {max(writer.gaps):.1f} s.")
        assert writer.outages == []
        assert plan.outage is None
        assert_settled(monitor)
    for node in NODES:
        assert writer.acknowledged_at.keys() - writers.list_stored_config_maps(node) == set(), node.name
    after = read_member_ids()
    assert [name for name in before if before[name] != after[name]] == [LOST.name]
    writers.delete_config_maps(LOST)
    wait_until(is_healthy)
