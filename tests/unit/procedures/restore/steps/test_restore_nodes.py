"""After a restore, the CSRs of known nodes are approved after confirmation, and no others are."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import NotAllowed, NotFound
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.csrs import V1_PATH, V1BETA1_PATH
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Output, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.node_csrs import approval, csr_plan
from etcdtui.procedures.node_csrs.csr_plan import make_known_node_approver
from etcdtui.procedures.restore.steps import nodes_ready
from etcdtui.procedures.restore.steps.nodes_ready import make_node_ready_steps
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.ui.procedure.banner import render_run_banner
from etcdtui.ui.procedure.facts import render_facts
from etcdtui.ui.procedure.run_state import DisplayedRun
from tests.support.clusters.views import NODE_NAMES, make_healthy_view
from tests.support.procedures.fake_replacement import FakeApi
from tests.support.procedures.fakes import (
    FakeContext,
    FakeUser,
    make_procedure,
    run_procedure,
    with_goal_timeout,
)
from tests.support.procedures.node_csrs import add_client_csr
from tests.support.records import rebuild_from_record
from tests.support.restore.etcdctl_responses import make_decision_for_first_node


def make_node(name: str, *, ready: bool = True) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "labels": {"node-role.kubernetes.io/master": ""}},
        "status": {
            "addresses": [{"type": "InternalIP", "address": "192.168.50.10"}],
            "conditions": [{"type": "Ready", "status": "True" if ready else "False"}],
        },
    }


@pytest.fixture
def cluster() -> FakeContext:
    fake_context = FakeContext(make_healthy_view())
    fake_api = FakeApi(
        {f"{NODES_PATH}/{name}": make_node(name, ready=name != "masternode3") for name in NODE_NAMES}
    )
    fake_context.get_api_client = lambda: fake_api  # type: ignore[method-assign, assignment, return-value]
    return fake_context


def get_fake_api(context: FakeContext) -> FakeApi:
    return context.get_api_client()  # type: ignore[return-value]


def list_approved(context: FakeContext) -> list[str]:
    return [
        path.rpartition("/")[2]
        for path, csr in get_fake_api(context).objects.items()
        if path.startswith(V1_PATH) and (csr.get("status") or {}).get("conditions")
    ]


def make_approval_step() -> Step:
    return make_known_node_approver().make_step("approve", "Let the nodes in", "Because.")


def make_fast_steps() -> tuple[Step, ...]:
    return tuple(with_goal_timeout(s, 0.2) for s in make_node_ready_steps(make_decision_for_first_node()))


def test_csr_of_a_known_node_is_approved_and_an_unknown_node_is_reported(
    cluster: FakeContext, tmp_path: Path
) -> None:
    api = get_fake_api(cluster)
    add_client_csr(api, "csr-ours", "masternode3")
    add_client_csr(api, "csr-worker-of-later", "worker-9")

    def joined(verb: str, path: str) -> None:
        api.objects[f"{NODES_PATH}/masternode3"] = make_node("masternode3")

    api.on_write = joined
    user = FakeUser(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.PROCEED))
    finished, _ = run_procedure(
        make_procedure(*make_fast_steps()), Journal(tmp_path), context=cluster, user=user
    )
    assert finished.ending is Ending.DONE, (finished.message, user.questions)
    assert list_approved(cluster) == ["csr-ours"]
    question = next(q for q in user.questions if q.step == "approve client")
    assert "csr-ours" in str(question.gate) and "Are these your nodes" in question.message
    messages = [e.message for e in user.events if isinstance(e, StepChanged)]
    assert any("the node worker-9 is not expected" in message for message in messages)


def test_csr_that_arrives_during_the_prompt_gets_its_own_prompt(cluster: FakeContext, tmp_path: Path) -> None:
    api = get_fake_api(cluster)
    add_client_csr(api, "csr-first", "masternode1")

    def meanwhile() -> None:
        add_client_csr(api, "csr-unseen", "masternode2")
        assert user.engine is not None
        user.engine.answer(UserAnswer(UserChoice.PROCEED))

    user = FakeUser(meanwhile, UserAnswer(UserChoice.STOP))
    finished, _ = run_procedure(
        make_procedure(make_approval_step()), Journal(tmp_path), context=cluster, user=user
    )
    assert finished.ending is Ending.STOPPED and list_approved(cluster) == ["csr-first"]
    first, second = user.questions
    assert "csr-first" in str(first.gate) and "csr-unseen" not in str(first.gate)
    assert "csr-unseen" in str(second.gate) and "csr-first" not in str(second.gate)


def test_csr_recreated_under_the_same_name_is_not_approved(cluster: FakeContext, tmp_path: Path) -> None:
    api = get_fake_api(cluster)
    add_client_csr(api, "csr-ours", "masternode3")

    def exchanged() -> None:
        api.objects[f"{V1_PATH}/csr-ours"]["metadata"]["uid"] = "another"
        assert user.engine is not None
        user.engine.answer(UserAnswer(UserChoice.PROCEED))

    user = FakeUser(exchanged, UserAnswer(UserChoice.STOP))
    run_procedure(make_procedure(make_approval_step()), Journal(tmp_path), context=cluster, user=user)
    assert list_approved(cluster) == []


def test_many_csrs_are_confirmed_in_batches_that_fit_the_screen(cluster: FakeContext, tmp_path: Path) -> None:
    api = get_fake_api(cluster)
    names = [f"ip-10-0-140-{n}.eu-central-1.compute.internal" for n in range(4)]
    for n, name in enumerate((*names, *NODE_NAMES)):
        api.objects[f"{NODES_PATH}/{name}"] = make_node(name)
        add_client_csr(api, f"csr-{n}{n}{n}", name)
    user = FakeUser(*[UserAnswer(UserChoice.PROCEED)] * 9)
    step = make_approval_step()
    finished, _ = run_procedure(make_procedure(step), Journal(tmp_path), context=cluster, user=user)
    assert finished.ending is Ending.DONE and len(list_approved(cluster)) == 7
    assert 2 < len(user.questions) < 7
    for question in user.questions:
        displayed = DisplayedRun(make_procedure(step), lambda: 0.0)
        displayed.started_at = 0.0
        displayed.apply_event(question)
        lines = [
            "".join(text for text, _ in line)
            for line in (*render_run_banner(displayed, 78), *render_facts(displayed, 78, 12))
        ]
        assert question.gate is not None and len(lines) <= 16
        assert all(name in " ".join(lines) for name, _ in question.gate.facts)


def test_unreadable_csr_list_is_retried_and_nothing_is_approved_unseen(
    cluster: FakeContext, tmp_path: Path
) -> None:
    api = get_fake_api(cluster)
    add_client_csr(api, "csr-ours", "masternode3")
    api.unanswered_calls = 2  # the check for pending CSRs, and the read for the prompt
    user = FakeUser(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.STOP))
    run_procedure(make_procedure(make_approval_step()), Journal(tmp_path), context=cluster, user=user)
    unread, shown = user.questions
    assert "cannot be reached" in unread.message and "Try again?" in unread.message
    assert "csr-ours" in str(shown.gate) and list_approved(cluster) == []


def test_late_csr_is_offered_for_approval_during_the_wait_for_nodes(
    cluster: FakeContext, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(approval, "POLL_INTERVAL", 0.01)
    api = get_fake_api(cluster)
    add_client_csr(api, "csr-early", "masternode1")
    api.on_write = lambda verb, path: joined_late()

    def joined_late() -> None:
        if "csr-late" in list_approved(cluster):
            api.objects[f"{NODES_PATH}/masternode3"] = make_node("masternode3")

    def late(engine: Engine) -> None:
        add_client_csr(api, "csr-late", "masternode3")

    user = FakeUser(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.PROCEED))
    user.reactions.append(
        (lambda e: isinstance(e, Output) and e.step == "nodes" and "Not Ready" in e.text, late)
    )
    finished, _ = run_procedure(
        make_procedure(*make_fast_steps()), Journal(tmp_path), context=cluster, user=user
    )
    assert finished.ending is Ending.DONE, (finished.message, user.questions)
    assert list_approved(cluster) == ["csr-early", "csr-late"]
    assert [q.step for q in user.questions] == ["approve client", "nodes"]


def test_node_that_never_becomes_ready_fails_the_step_with_advice(
    cluster: FakeContext, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(approval, "POLL_INTERVAL", 0.01)
    monkeypatch.setattr(nodes_ready, "NODE_READY_TIMEOUT", 0.1)
    user = FakeUser(UserAnswer(UserChoice.STOP))
    nodes = make_procedure(
        *[s for s in make_node_ready_steps(make_decision_for_first_node()) if s.key == "nodes"]
    )
    finished, _ = run_procedure(nodes, Journal(tmp_path), context=cluster, user=user)
    prompt = user.questions[0].message
    assert finished.ending is Ending.FAILED and "Not Ready: masternode3" in prompt
    assert "oc describe csr NAME" in prompt and UserChoice.RETRY in user.questions[0].choices


def test_no_csr_is_approved_without_confirmation(cluster: FakeContext, tmp_path: Path) -> None:
    add_client_csr(get_fake_api(cluster), "csr-ours", "masternode3")
    user = FakeUser(UserAnswer(UserChoice.STOP))
    finished, _ = run_procedure(
        make_procedure(*make_fast_steps()), Journal(tmp_path), context=cluster, user=user
    )
    assert finished.ending is Ending.CANCELLED and list_approved(cluster) == []


def test_wait_for_a_csr_times_out_with_troubleshooting_advice(cluster: FakeContext, tmp_path: Path) -> None:
    add_client_csr(get_fake_api(cluster), "csr-stranger", "intruder")
    user = FakeUser(UserAnswer(UserChoice.STOP))
    finished, _ = run_procedure(
        make_procedure(*make_fast_steps()), Journal(tmp_path), context=cluster, user=user
    )
    assert finished.ending is Ending.FAILED and list_approved(cluster) == []
    prompt = user.questions[0].message
    assert "Not Ready: masternode3" in prompt and "csr-stranger" in prompt
    assert "It usually takes up to 5 min" in prompt and "/var/lib/kubelet/pki" in prompt


def test_no_prompt_appears_when_all_nodes_are_ready(cluster: FakeContext, tmp_path: Path) -> None:
    get_fake_api(cluster).objects[f"{NODES_PATH}/masternode3"] = make_node("masternode3")
    finished, user = run_procedure(make_procedure(*make_fast_steps()), Journal(tmp_path), context=cluster)
    assert finished.ending is Ending.DONE
    assert not [q for q in user.questions if UserChoice.PROCEED in q.choices]


def test_old_kubernetes_uses_the_v1beta1_csr_api() -> None:
    class Old(FakeApi):
        def get_list(self, path: str) -> list[dict[str, Any]]:
            if path == V1_PATH:
                raise NotFound("The API has no such path.")
            return super().get_list(path)

    api = Old()
    assert make_known_node_approver().get_api_path(api) == V1BETA1_PATH


def test_csr_approval_is_a_manual_step_without_a_kubeconfig() -> None:
    (step,) = make_node_ready_steps(replace(make_decision_for_first_node(), api=False))
    assert "oc adm certificate approve NAME" in step.explanation


def test_standalone_csr_plan_approves_only_known_nodes(cluster: FakeContext, tmp_path: Path) -> None:
    api = get_fake_api(cluster)
    add_client_csr(api, "csr-ours", "masternode3")
    add_client_csr(api, "csr-stranger", "worker-9")
    plan = csr_plan.plan_csr_approval(cluster.view(), cluster, procedure_id="requests-1")
    assert "csr-ours" in plan.reasons[0] and "will not approve csr-stranger" in plan.reasons[1]
    user = FakeUser(UserAnswer(UserChoice.PROCEED))
    finished, _ = run_procedure(plan, Journal(tmp_path), context=cluster, user=user)
    assert finished.ending is Ending.DONE and "csr-ours" in finished.message
    assert list_approved(cluster) == ["csr-ours"]
    again = rebuild_from_record(plan)
    assert [s.key for s in again.steps] == [s.key for s in plan.steps]


def test_csr_plan_is_refused_without_an_approvable_csr_or_an_api(cluster: FakeContext) -> None:
    add_client_csr(get_fake_api(cluster), "csr-stranger", "worker-9")
    with pytest.raises(
        NotAllowed, match=r"No certificate request from a known node is pending. .* not approve csr-stranger"
    ):
        csr_plan.plan_csr_approval(cluster.view(), cluster, procedure_id="requests-1")
    without_api = FakeContext(make_healthy_view())
    with pytest.raises(NotAllowed, match="The certificate requests cannot be read: No API is configured"):
        csr_plan.plan_csr_approval(without_api.view(), without_api, procedure_id="requests-1")


def test_csr_plan_for_a_node_continues_until_the_node_is_ready(
    cluster: FakeContext, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kubelet requests a client certificate first, and then a serving certificate."""
    monkeypatch.setattr(approval, "POLL_INTERVAL", 0.01)
    api = get_fake_api(cluster)
    add_client_csr(api, "csr-client", "masternode3")

    def joined(verb: str, path: str) -> None:
        if "csr-serving" in list_approved(cluster):
            api.objects[f"{NODES_PATH}/masternode3"] = make_node("masternode3")

    api.on_write = joined
    user = FakeUser(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.PROCEED))
    user.reactions.append(
        (
            lambda e: isinstance(e, Output) and "not Ready yet" in e.text,
            lambda engine: add_client_csr(api, "csr-serving", "masternode3"),
        )
    )
    plan = csr_plan.plan_csr_approval(cluster.view(), cluster, procedure_id="requests-1", node="masternode3")
    plan = rebuild_from_record(plan)
    finished, _ = run_procedure(plan, Journal(tmp_path), context=cluster, user=user)
    assert finished.ending is Ending.DONE and "masternode3 is Ready" in finished.message
    assert list_approved(cluster) == ["csr-client", "csr-serving"]
