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
from tests.procedures import FakeWorld, Human, limit_patience, procedure, run
from tests.replacing import FakeApi
from tests.support.procedures.replace_csrs import asked
from tests.support.records import rebuild_from_record
from tests.support.restore.back import decided
from tests.views import NAMES, healthy


def node(name: str, *, ready: bool = True) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "labels": {"node-role.kubernetes.io/master": ""}},
        "status": {
            "addresses": [{"type": "InternalIP", "address": "192.168.50.10"}],
            "conditions": [{"type": "Ready", "status": "True" if ready else "False"}],
        },
    }


@pytest.fixture
def world() -> FakeWorld:
    made = FakeWorld(healthy())
    fake = FakeApi({f"{NODES_PATH}/{name}": node(name, ready=name != "masternode3") for name in NAMES})
    made.get_api_client = lambda: fake  # type: ignore[method-assign, assignment, return-value]
    return made


def fake(context: FakeWorld) -> FakeApi:
    return context.get_api_client()  # type: ignore[return-value]


def approved(context: FakeWorld) -> list[str]:
    return [
        path.rpartition("/")[2]
        for path, made in fake(context).objects.items()
        if path.startswith(V1_PATH) and (made.get("status") or {}).get("conditions")
    ]


def requests() -> Step:
    return make_known_node_approver().make_step("approve", "Let the nodes in", "Because.")


def quick() -> tuple[Step, ...]:
    return tuple(limit_patience(s, 0.2) for s in make_node_ready_steps(decided()))


def test_a_known_node_is_let_in_after_a_yes_and_the_stranger_is_named_and_left_alone(
    world: FakeWorld, tmp_path: Path
) -> None:
    api = fake(world)
    asked(api, "csr-ours", "masternode3")
    asked(api, "csr-worker-of-later", "worker-9")

    def joined(verb: str, path: str) -> None:
        api.objects[f"{NODES_PATH}/masternode3"] = node("masternode3")

    api.on_write = joined
    human = Human(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.PROCEED))
    finished, _ = run(procedure(*quick()), Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.DONE, (finished.message, human.questions)
    assert approved(world) == ["csr-ours"]
    question = next(q for q in human.questions if q.step == "approve client")
    assert "csr-ours" in str(question.gate) and "Are these your nodes" in question.message
    said = [e.message for e in human.events if isinstance(e, StepChanged)]
    assert any("the node worker-9 is not expected" in sentence for sentence in said)


def test_only_what_was_shown_is_approved_and_who_comes_meanwhile_is_asked_about(
    world: FakeWorld, tmp_path: Path
) -> None:
    api = fake(world)
    asked(api, "csr-first", "masternode1")

    def meanwhile() -> None:
        asked(api, "csr-unseen", "masternode2")
        assert human.engine is not None
        human.engine.answer(UserAnswer(UserChoice.PROCEED))

    human = Human(meanwhile, UserAnswer(UserChoice.STOP))
    finished, _ = run(procedure(requests()), Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.STOPPED and approved(world) == ["csr-first"]
    first, second = human.questions
    assert "csr-first" in str(first.gate) and "csr-unseen" not in str(first.gate)
    assert "csr-unseen" in str(second.gate) and "csr-first" not in str(second.gate)


def test_another_request_of_the_same_name_is_not_the_one_that_was_shown(
    world: FakeWorld, tmp_path: Path
) -> None:
    api = fake(world)
    asked(api, "csr-ours", "masternode3")

    def exchanged() -> None:
        api.objects[f"{V1_PATH}/csr-ours"]["metadata"]["uid"] = "another"
        assert human.engine is not None
        human.engine.answer(UserAnswer(UserChoice.PROCEED))

    human = Human(exchanged, UserAnswer(UserChoice.STOP))
    run(procedure(requests()), Journal(tmp_path), context=world, human=human)
    assert approved(world) == []


def test_many_are_shown_in_rounds_each_to_be_seen_with_its_question(world: FakeWorld, tmp_path: Path) -> None:
    api = fake(world)
    names = [f"ip-10-0-140-{n}.eu-central-1.compute.internal" for n in range(4)]
    for n, name in enumerate((*names, *NAMES)):
        api.objects[f"{NODES_PATH}/{name}"] = node(name)
        asked(api, f"csr-{n}{n}{n}", name)
    human = Human(*[UserAnswer(UserChoice.PROCEED)] * 9)
    step = requests()
    finished, _ = run(procedure(step), Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.DONE and len(approved(world)) == 7
    assert 2 < len(human.questions) < 7
    for question in human.questions:
        made = DisplayedRun(procedure(step), lambda: 0.0)
        made.started_at = 0.0
        made.apply_event(question)
        lines = [
            "".join(words for words, _ in line)
            for line in (*render_run_banner(made, 78), *render_facts(made, 78, 12))
        ]
        assert question.gate is not None and len(lines) <= 16
        assert all(name in " ".join(lines) for name, _ in question.gate.facts)


def test_a_list_that_cannot_be_read_is_looked_at_again_and_nothing_is_approved_unseen(
    world: FakeWorld, tmp_path: Path
) -> None:
    api = fake(world)
    asked(api, "csr-ours", "masternode3")
    api.silent = 2  # the check for pending CSRs, and the read for the prompt
    human = Human(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.STOP))
    run(procedure(requests()), Journal(tmp_path), context=world, human=human)
    unread, shown = human.questions
    assert "cannot be reached" in unread.message and "Try again?" in unread.message
    assert "csr-ours" in str(shown.gate) and approved(world) == []


def test_a_kubelet_that_asks_late_is_asked_about_while_the_nodes_are_waited_for(
    world: FakeWorld, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(approval, "POLL_INTERVAL", 0.01)
    api = fake(world)
    asked(api, "csr-early", "masternode1")
    api.on_write = lambda verb, path: joined_late()

    def joined_late() -> None:
        if "csr-late" in approved(world):
            api.objects[f"{NODES_PATH}/masternode3"] = node("masternode3")

    def late(engine: Engine) -> None:
        asked(api, "csr-late", "masternode3")

    human = Human(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.PROCEED))
    human.on.append((lambda e: isinstance(e, Output) and e.step == "nodes" and "Not Ready" in e.text, late))
    finished, _ = run(procedure(*quick()), Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.DONE, (finished.message, human.questions)
    assert approved(world) == ["csr-early", "csr-late"]
    assert [q.step for q in human.questions] == ["approve client", "nodes"]


def test_a_node_that_never_comes_is_told_with_the_way_out(
    world: FakeWorld, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(approval, "POLL_INTERVAL", 0.01)
    monkeypatch.setattr(nodes_ready, "NODE_READY_TIMEOUT", 0.1)
    human = Human(UserAnswer(UserChoice.STOP))
    nodes = procedure(*[s for s in make_node_ready_steps(decided()) if s.key == "nodes"])
    finished, _ = run(nodes, Journal(tmp_path), context=world, human=human)
    said = human.questions[0].message
    assert finished.ending is Ending.FAILED and "Not Ready: masternode3" in said
    assert "oc describe csr NAME" in said and UserChoice.RETRY in human.questions[0].choices


def test_without_a_yes_nobody_is_let_in(world: FakeWorld, tmp_path: Path) -> None:
    asked(fake(world), "csr-ours", "masternode3")
    human = Human(UserAnswer(UserChoice.STOP))
    finished, _ = run(procedure(*quick()), Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.CANCELLED and approved(world) == []


def test_it_waits_until_a_node_is_ready_or_asks_and_says_what_else_would_do(
    world: FakeWorld, tmp_path: Path
) -> None:
    asked(fake(world), "csr-stranger", "intruder")
    human = Human(UserAnswer(UserChoice.STOP))
    finished, _ = run(procedure(*quick()), Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.FAILED and approved(world) == []
    said = human.questions[0].message
    assert "Not Ready: masternode3" in said and "csr-stranger" in said
    assert "It usually takes up to 5 min" in said and "/var/lib/kubelet/pki" in said


def test_where_all_are_ready_and_nobody_asks_nothing_is_asked(world: FakeWorld, tmp_path: Path) -> None:
    fake(world).objects[f"{NODES_PATH}/masternode3"] = node("masternode3")
    finished, human = run(procedure(*quick()), Journal(tmp_path), context=world)
    assert finished.ending is Ending.DONE
    assert not [q for q in human.questions if UserChoice.PROCEED in q.choices]


def test_an_old_kubernetes_has_its_requests_elsewhere() -> None:
    class Old(FakeApi):
        def get_list(self, path: str) -> list[dict[str, Any]]:
            if path == V1_PATH:
                raise NotFound("The API has no such path.")
            return super().get_list(path)

    api = Old()
    assert make_known_node_approver().get_api_path(api) == V1BETA1_PATH


def test_without_a_kubeconfig_it_is_left_to_the_human_in_full() -> None:
    (step,) = make_node_ready_steps(replace(decided(), api=False))
    assert "oc adm certificate approve NAME" in step.explanation


def test_by_themselves_requests_of_known_nodes_are_approved_and_strangers_are_left(
    world: FakeWorld, tmp_path: Path
) -> None:
    api = fake(world)
    asked(api, "csr-ours", "masternode3")
    asked(api, "csr-stranger", "worker-9")
    made = csr_plan.plan_csr_approval(world.view(), world, procedure_id="requests-1")
    assert "csr-ours" in made.reasons[0] and "will not approve csr-stranger" in made.reasons[1]
    human = Human(UserAnswer(UserChoice.PROCEED))
    finished, _ = run(made, Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.DONE and "csr-ours" in finished.message
    assert approved(world) == ["csr-ours"]
    again = rebuild_from_record(made)
    assert [s.key for s in again.steps] == [s.key for s in made.steps]


def test_nothing_to_approve_and_nobody_to_approve_it(world: FakeWorld) -> None:
    asked(fake(world), "csr-stranger", "worker-9")
    with pytest.raises(
        NotAllowed, match=r"No certificate request from a known node is pending. .* not approve csr-stranger"
    ):
        csr_plan.plan_csr_approval(world.view(), world, procedure_id="requests-1")
    deaf = FakeWorld(healthy())
    with pytest.raises(NotAllowed, match="The certificate requests cannot be read: No API is configured"):
        csr_plan.plan_csr_approval(deaf.view(), deaf, procedure_id="requests-1")


def test_a_repair_of_one_node_continues_until_it_is_ready(
    world: FakeWorld, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kubelet requests a client certificate first, and then a serving certificate."""
    monkeypatch.setattr(approval, "POLL_INTERVAL", 0.01)
    api = fake(world)
    asked(api, "csr-client", "masternode3")

    def joined(verb: str, path: str) -> None:
        if "csr-serving" in approved(world):
            api.objects[f"{NODES_PATH}/masternode3"] = node("masternode3")

    api.on_write = joined
    human = Human(UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.PROCEED))
    human.on.append(
        (
            lambda e: isinstance(e, Output) and "not Ready yet" in e.text,
            lambda engine: asked(api, "csr-serving", "masternode3"),
        )
    )
    made = csr_plan.plan_csr_approval(world.view(), world, procedure_id="requests-1", node="masternode3")
    made = rebuild_from_record(made)
    finished, _ = run(made, Journal(tmp_path), context=world, human=human)
    assert finished.ending is Ending.DONE and "masternode3 is Ready" in finished.message
    assert approved(world) == ["csr-client", "csr-serving"]
