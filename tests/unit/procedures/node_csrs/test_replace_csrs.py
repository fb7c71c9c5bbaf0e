"""During a replacement, the new host's CSRs are approved after confirmation, and no others are."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import WriteUnconfirmed
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.csrs import V1_PATH
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.states import Ending, UserChoice
from tests.procedures import Human, go, plan_of, run
from tests.replacing import FakeApi, Situation, willing
from tests.support.prechecks.scene import confirm_after
from tests.support.procedures.replace_csrs import asked


class Metal(Situation):
    """A cluster whose host is rebuilt by hand. The node appears once its CSR is approved."""

    def __init__(self) -> None:
        super().__init__(objects=FakeApi.openshift(machines=False))

    def rebuilt(self) -> None:
        asked(self.api_, "csr-ours", "masternode3")
        asked(self.api_, "csr-stranger", "intruder")

    def lets_in(self, number: int) -> None:
        """Make the node join the cluster and etcd as soon as a CSR is approved."""
        plain: Any = self.api_.put

        def put(path: str, body: Any) -> dict[str, Any]:
            told: dict[str, Any] = plain(path, body)
            self.joined(number)
            return told

        self.api_.put = put  # type: ignore[method-assign]

    def approved(self) -> list[str]:
        return [
            path.rpartition("/")[2]
            for path, made in self.api_.objects.items()
            if path.startswith(V1_PATH) and (made.get("status") or {}).get("conditions")
        ]


def guided(context: Metal, *first: UserAnswer) -> Human:
    human = willing()
    human.answers = list(first)
    human.on.append(
        (lambda e: isinstance(e, StepChanged) and e.step == "host", lambda engine: context.rebuilt())
    )
    return human


def test_the_new_host_is_let_in_and_the_stranger_is_not(tmp_path: Path) -> None:
    context = Metal()
    context.lets_in(3)
    human = guided(context)
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.DONE, finished.message
    assert context.approved() == ["csr-ours"]
    question = next(q for q in human.questions if q.step == "csr client")
    assert "csr-ours" in str(question.gate) and "masternode3" in str(question.gate)
    assert "intruder" not in str(question)
    assert context.api_.objects[f"{V1_PATH}/csr-ours"]["metadata"]["resourceVersion"] == "7"


def test_nothing_is_approved_without_a_yes(tmp_path: Path) -> None:
    context = Metal()
    human = guided(context)
    human.on.append(
        (
            lambda e: (
                isinstance(e, StepChanged) and e.step == "csr client" and UserChoice.PROCEED in e.choices
            ),
            lambda engine: setattr(human, "answers", [UserAnswer(UserChoice.STOP)]),
        )
    )
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.STOPPED and context.approved() == []


def test_a_host_that_was_built_under_another_name_is_let_in_after_a_look(tmp_path: Path) -> None:
    context = Metal()
    context.lets_in(4)
    context.rebuilt = lambda: asked(context.api_, "csr-other", "masternode4")  # type: ignore[method-assign]
    human = guided(context)
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.DONE, finished.message
    assert context.approved() == ["csr-other"]
    question = next(q for q in human.questions if q.step == "csr client")
    assert "csr-other" in str(question.gate) and "masternode4" in str(question.gate)
    assert "Its name is not masternode3. Is it the new host for masternode3?" in question.message
    assert f"{NODES_PATH}/masternode3" not in context.api_.objects, "rollouts would wait for it"
    assert "Delete the old node" in next(q for q in human.questions if q.step == "old node").message


def test_an_approval_whose_answer_was_lost_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("etcdtui.procedures.engine.retry.RETRY_INTERVAL", 0.01)
    context = Situation()
    context.api_.objects[f"{NODES_PATH}/masternode3"] = {"metadata": {"name": "masternode3"}, "status": {}}
    asked(context.api_, "csr-ours", "masternode3")
    put, lost = context.api_.put, [WriteUnconfirmed("The connection to the API dropped.")]

    def dropping(path: str, body: Any) -> dict[str, Any]:
        put(path, body)
        raise lost.pop()

    context.api_.put = dropping  # type: ignore[method-assign]
    finished, _ = run(plan_of(CsrRequest(), context), Journal(tmp_path), go(), context=context)
    assert (finished.ending, lost) == (Ending.DONE, [])
    assert finished.message.startswith("Approved: csr-ours.") and finished.next_steps


def make_pending_request() -> Situation:
    context = Situation()
    context.api_.objects[f"{NODES_PATH}/masternode3"] = {"metadata": {"name": "masternode3"}, "status": {}}
    asked(context.api_, "csr-ours", "masternode3")
    return context


def recreate_request(api: FakeApi) -> None:
    api.objects[f"{V1_PATH}/csr-ours"]["metadata"]["uid"] = "another"


def deny_request(api: FakeApi) -> None:
    api.objects[f"{V1_PATH}/csr-ours"]["status"] = {"conditions": [{"type": "Denied", "status": "True"}]}


def delete_node(api: FakeApi) -> None:
    del api.objects[f"{NODES_PATH}/masternode3"]


@pytest.mark.parametrize("fault", [recreate_request, deny_request, delete_node])
def test_request_is_not_approved_after_a_change_at_the_gate(fault: Any, tmp_path: Path) -> None:
    context = make_pending_request()
    human = confirm_after(lambda: fault(context.api_))
    run(plan_of(CsrRequest(), context), Journal(tmp_path), context=context, human=human)
    assert human.questions and context.api_.wrote == []


@pytest.mark.parametrize("fault", [recreate_request, deny_request, delete_node])
def test_request_is_not_approved_after_a_change_during_another_approval(fault: Any, tmp_path: Path) -> None:
    context = make_pending_request()
    asked(context.api_, "csr-first", "masternode3")
    context.api_.on_write = lambda verb, path: fault(context.api_)
    run(plan_of(CsrRequest(), context), Journal(tmp_path), go(), UserAnswer(UserChoice.STOP), context=context)
    assert context.api_.wrote == [("put", "csr-first")]
