"""Certificate requests of known nodes are approved after confirmation, and no others are."""

import pytest

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import CSRS, NODES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import advise_on_unready_node
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.ui.procedure.banner import render_run_banner
from etcdtui.ui.procedure.facts import render_facts
from etcdtui.ui.procedure.run_state import DisplayedRun
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.nodes import find_not_ready_time
from tests.sim.user import User
from tests.support.procedures.replacements import list_written
from tests.support.records import rebuild_from_record
from tests.support.restore.simulated import back_up, leave_after, leave_before
from tests.support.tiers import parametrize_by_tier


def expire_kubelet_certificates(cluster):
    cluster.hosts[NODE_3].kubelet_certificates.clear()
    cluster.advance_until(lambda: not is_ready(cluster))


def is_ready(cluster):
    return not find_not_ready_time(cluster.store.find(NODES, NODE_3))


@pytest.mark.parametrize("release", ["4.5", "4.16"], ids=["v1beta1", "v1"])
def test_only_the_request_of_a_known_node_is_approved(simulate, release):
    cluster, etcdtui = simulate(release=release)
    cluster.nodes.add_request("csr-ours", NODE_3)
    cluster.nodes.add_request("csr-stranger", "worker-9")
    plan = etcdtui.plan(CsrRequest())
    assert "csr-ours" in plan.reasons[0] and "will not approve csr-stranger" in plan.reasons[1]
    assert "the node worker-9 is not expected" in etcdtui.complete(plan).message
    (question,) = etcdtui.user.questions
    assert "csr-ours" in str(question.gate) and "Are these your nodes" in question.message
    assert list_written(cluster, "put") == ["csr-ours"]


@pytest.mark.tier("ci")
def test_request_of_a_voter_that_is_not_ready_comes_before_a_replacement(simulate):
    cluster, etcdtui = simulate()
    expire_kubelet_certificates(cluster)
    inject(cluster, "wal", NODE_2)
    etcdtui.wait(600)
    view = diagnose_members(etcdtui.monitor)
    kinds = [step.kind for step in assess_cluster(view).next_steps]
    assert kinds[:2] == [NextStepKind.APPROVE, NextStepKind.REPLACE]
    assert ":csr" in advise_on_unready_node(view, NODE_3)


def test_plan_is_refused_without_a_request_of_a_known_node_or_without_the_api(simulate):
    cluster, etcdtui = simulate()
    cluster.nodes.add_request("csr-stranger", "worker-9")
    with pytest.raises(NothingToDo, match="not approve csr-stranger") as refusal:
        etcdtui.plan(CsrRequest())
    assert "oc adm certificate deny" in refusal.value.hint
    cluster.api.is_unreachable = True
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(CsrRequest())
    assert refusal.value.code is Refusal.NO_API


def test_plan_for_a_node_approves_both_its_requests_and_ends_when_it_is_ready(simulate):
    cluster, etcdtui = simulate()
    expire_kubelet_certificates(cluster)
    finished = etcdtui.complete(rebuild_from_record(etcdtui.plan(CsrRequest(NODE_3))))
    assert "masternode3 is Ready" in finished.message and is_ready(cluster)
    assert len(list_written(cluster, "put")) == len(etcdtui.user.questions) == 2


def test_request_that_arrives_during_the_prompt_gets_its_own_prompt(simulate):
    cluster, etcdtui = simulate()
    cluster.nodes.add_request("csr-first", NODE_1)
    user = User().answers("approve", UserChoice.PROCEED, UserChoice.STOP)
    user.at("approve", StepState.WAITING, lambda: cluster.nodes.add_request("csr-unseen", NODE_2))
    assert etcdtui.run(etcdtui.plan(CsrRequest()), user).ending is Ending.STOPPED
    assert [list(dict(question.gate.facts)) for question in user.questions] == [["csr-first"], ["csr-unseen"]]
    assert list_written(cluster, "put") == ["csr-first"]


def test_brief_api_outage_is_waited_out_and_nothing_is_approved_unseen(simulate):
    cluster, etcdtui = simulate()
    cluster.nodes.add_request("csr-ours", NODE_3)
    plan, user = etcdtui.plan(CsrRequest()), User().answers("approve", UserChoice.STOP)
    cluster.api.lost_requests = 2
    etcdtui.run(plan, user)
    (shown,) = user.questions
    assert "csr-ours" in str(shown.gate) and list_written(cluster, "put") == []


def test_many_requests_are_confirmed_in_batches_that_fit_the_screen(simulate):
    cluster, etcdtui = simulate()
    status = cluster.store.find(NODES, NODE_3)["status"]
    for number in range(7):
        node = f"ip-10-0-140-{number}.eu-central-1.compute.internal"
        cluster.store.create(NODES, {"metadata": {"name": node, "labels": {}}, "status": status})
        cluster.nodes.add_request(f"csr-{number}", node)
    etcdtui.complete(plan := etcdtui.plan(CsrRequest()))
    assert list_written(cluster, "put") == list(cluster.store.list_names(CSRS))
    assert [len(question.gate.facts) for question in etcdtui.user.questions] == [3, 3, 1]
    for question in etcdtui.user.questions:
        displayed = DisplayedRun(plan, lambda: 0.0)
        displayed.started_at = 0.0
        displayed.apply_event(question)
        lines = (*render_run_banner(displayed, 78), *render_facts(displayed, 78, 12))
        screen = "".join(text for line in lines for text, _ in line)
        assert len(lines) <= 16 and all(name in screen for name, _ in question.gate.facts)


# -- during a restore


def restore_until_kubelets_restarted(cluster, etcdtui):
    back_up(cluster, etcdtui)
    etcdtui.run(plan := etcdtui.plan_restore(host=NODE_1), leave_before("asking"))
    return plan


@pytest.mark.tier("ci")
def test_restore_asks_nothing_about_nodes_that_are_ready(simulate):
    _, etcdtui = simulate(restore_until_kubelets_restarted)
    etcdtui.resume(etcdtui.prepared, leave_after("approve serving"))
    assert etcdtui.user.questions == []


def test_restore_also_offers_a_request_that_arrives_while_it_waits_for_the_nodes(simulate):
    cluster, etcdtui = simulate(restore_until_kubelets_restarted)
    expire_kubelet_certificates(cluster)
    etcdtui.resume(etcdtui.prepared, leave_after("nodes"))
    assert [question.step for question in etcdtui.user.questions] == ["approve client", "nodes"]
    assert len(list_written(cluster, "put")) == 2 and is_ready(cluster)


@parametrize_by_tier(("requester", "step"), [("intruder", "asking"), (NODE_3, "nodes")], quick=[0])
def test_restore_gives_advice_if_a_node_never_becomes_ready(simulate, requester, step):
    cluster, etcdtui = simulate(restore_until_kubelets_restarted)
    cluster.hosts[NODE_3].kubelet = "inactive"
    cluster.advance_until(lambda: not is_ready(cluster))
    cluster.nodes.add_request("csr-only", requester)
    assert etcdtui.resume(etcdtui.prepared).ending is Ending.FAILED
    question = etcdtui.user.questions[-1]
    assert question.step == step and "Not Ready: masternode3" in question.message
    assert (
        "It usually takes up to 5 minutes" in question.message and "/var/lib/kubelet/pki" in question.message
    )
    if requester == NODE_3:
        assert UserChoice.RETRY in question.choices
    else:
        assert "csr-only" in question.message and list_written(cluster, "put") == []
