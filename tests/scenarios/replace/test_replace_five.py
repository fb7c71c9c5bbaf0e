"""When two of five members have failed, both are removed first, and then replaced one at a time."""

from itertools import groupby

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import BARE_METAL_HOSTS
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.sim.faults import inject
from tests.support.ordering import assert_in_order
from tests.support.procedures import bare_metal
from tests.support.procedures.replacements import (
    assert_replaced,
    get_refusal,
    list_keys,
    lose_two_of_five,
    make_user,
)

BOTH = (0xA4, 0xA5)


@pytest.mark.tier("ci")
def test_both_failed_members_are_removed_before_the_new_members_join_in_turn(simulate):
    cluster, etcdtui = simulate(lose_two_of_five, size=5)
    user, voter_counts = make_user(), []
    cluster.observers.append(lambda: cluster.state and voter_counts.append(len(cluster.state.voters)))
    finished = etcdtui.complete(etcdtui.prepared, user)
    assert_replaced(cluster, etcdtui, ("a4", "a5"), 5)
    assert [count for count, _ in groupby(voter_counts)] == [5, 4, 3, 4, 5]
    assert "masternode6" in user.messages["node"] and "masternode6" in user.messages["scale"]
    assert "masternode7" in user.messages["node 2"] and "masternode7" in user.messages["scale 2"]
    assert "5/5 members healthy, no alarm, tolerates 2 failures." in user.messages["whole"]
    assert "masternode4 (a4) and masternode5 (a5) were replaced by" in finished.message


def test_plan_stores_the_order_and_the_new_machine_names_of_both_members(simulate):
    plan = simulate(lose_two_of_five, size=5)[1].prepared
    reasons, keys = " ".join(plan.reasons), list_keys(plan)
    assert plan.title == "Replace masternode4 and masternode5 in prod"
    assert "are removed one after the other" in reasons
    assert "3 of 3 healthy afterwards, 2 needed; now 3 of 4" in reasons
    assert plan.get_step("scale 2").title == "Wait for the new member (masternode5)"
    assert_in_order(keys, "remove", "right one 2", "remove 2", "old node", "old node 2", "machine new")
    assert_in_order(keys, "machine new", "scale", "machine new 2", "scale 2", "whole")
    assert len(set(keys)) == len(keys)
    first, second = plan.decision.members
    fourth, fifth = first.together
    assert (fourth.id, fifth.id) == BOTH and second.together == first.together
    assert (first.replaced_earlier, first.replaced_later) == ((), (fifth,))
    assert (second.replaced_earlier, second.replaced_later) == ((fourth,), ())
    assert fourth not in second.members and first.stamp != second.stamp
    assert (second.final_voter_count, second.final_failure_tolerance) == (5, 2)
    names = [decision.platform.successor["metadata"]["name"] for decision in (first, second)]
    assert names == ["prod-master-5", "prod-master-6"]


@pytest.mark.parametrize(
    ("member_id", "marked", "code", "text"),
    [
        (
            0xA4,
            (0xA4,),
            Refusal.QUORUM_AT_RISK,
            "masternode5 is unhealthy too, and the etcd operator adds no member",
        ),
        (0xA5, BOTH, Refusal.BUSY, "masternode5 is removed right after masternode4 in the same"),
    ],
)
def test_replacement_is_refused_unless_both_are_marked_and_it_starts_with_the_first(
    simulate, member_id, marked, code, text
):
    refusal = get_refusal(simulate(lose_two_of_five, size=5)[1], ReplaceRequest(member_id, marked))
    assert refusal.code is code and text in refusal.message


@pytest.mark.tier("ci")
def test_each_of_two_lost_bare_metal_hosts_gets_its_own_server(simulate):
    cluster, etcdtui = bare_metal.start(simulate, size=5)
    inject(cluster, "off", "masternode4")
    for host in ("master-2", "master-3"):
        cluster.delete_object(BARE_METAL_HOSTS, host)
    etcdtui.wait(400)
    first, second = (
        bare_metal.describe_server(cluster.metal.add_server(f"new-{n}", f"masternode{n}")) for n in (3, 4)
    )
    request = ReplaceRequest(0xA3, (0xA3, 0xA4), server=first)
    question = get_refusal(etcdtui, request)
    assert question.options.node == "masternode4"
    assert get_refusal(etcdtui, request.with_server(question, first)).code is Refusal.BAD_REQUEST
    etcdtui.complete(etcdtui.plan(request.with_server(question, second)), make_user())
    assert len(cluster.voting_hosts) == 5 and cluster.metal.list_servers("installed") == ["new-3", "new-4"]
