"""When a restore with hosts that are off waits for etcd's rollout, so that it can resume the pools."""

from dataclasses import replace

from etcdtui.model.cluster.platform import PoolFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.unknown import Unknown
from etcdtui.procedures.restore.steps.paused_pools import does_resumption_await_rollout
from tests.support.clusters.api_facts import with_facts, without_parts
from tests.support.clusters.maintenance_views import make_maintenance_ready_view
from tests.support.procedures.fakes import FakeContext


class PausedContext(FakeContext):
    def get_fact(self, step, name):
        return ["master"]


def ask(view, pause_mark="ours"):
    pool = PoolFacts("master", 3, 3, updating=False, paused=True, pause_mark=pause_mark)
    return does_resumption_await_rollout(PausedContext(with_facts(view, pools=(pool,))), "ours")


def test_only_a_due_rollout_is_awaited():
    view = make_maintenance_ready_view()
    assert ask(view) is False
    assert ask(with_facts(view, nodes_behind=("masternode1",))) is True
    assert ask(with_facts(view, nodes_behind=("masternode1",)), pause_mark="another run's") is False


def test_unread_operator_is_not_taken_for_an_idle_one():
    assert isinstance(ask(without_parts(make_maintenance_ready_view(), ApiPart.ETCD_OPERATOR)), Unknown)


def test_rollout_that_waits_for_a_node_that_is_down_is_not_awaited():
    view = make_maintenance_ready_view()
    off = replace(view.platform.nodes[0], name="off", ready=False, created_at=0.0)
    view = with_facts(view, nodes=(*view.platform.nodes, off), nodes_behind=("off",), installing_node="off")
    assert ask(view) is False
