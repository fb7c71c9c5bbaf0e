"""An outage that a rollout causes is expected before it comes, and waited for while it lasts."""

import pytest

from etcdtui.lab.object_store import NODES
from tests.search.agreement.cold_start import run_command
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject, start_rollout

pytestmark = pytest.mark.tier("ci")


def test_status_expects_the_outage_of_a_rollout_without_a_spare_vote_and_then_only_waits(simulate):
    cluster, etcdtui = simulate(machines="none")
    start_rollout(cluster)
    inject(cluster, "off", NODE_3, settle_seconds=0)
    cluster.advance_until(lambda: cluster.etcd.quorum)
    cluster.remove_member(NODE_3)
    cluster.store.delete(NODES, NODE_3)
    before = run_command(cluster, etcdtui.directory, "status").text
    assert "the rollout will interrupt quorum" in before and "back up now" not in before
    cluster.advance_until(lambda: not cluster.etcd.quorum)
    first_step = run_command(cluster, etcdtui.directory, "status --json").json["next_steps"][0]
    assert first_step["action"] == "wait" and "restor" not in str(first_step).lower()
