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
from tests.support.prechecks.scenario import confirm_after
from tests.support.procedures.fake_replacement import FakeApi, FakeReplacementCluster, make_confirming_user
from tests.support.procedures.fakes import FakeUser, answer_proceed, make_plan_without_history, run_procedure
from tests.support.procedures.node_csrs import add_client_csr


class FakeBareMetalCluster(FakeReplacementCluster):
    """A cluster whose host is rebuilt by hand. The node appears once its CSR is approved."""

    def __init__(self) -> None:
        super().__init__(objects=FakeApi.openshift(machines=False))

    def rebuild_host(self) -> None:
        add_client_csr(self.fake_api, "csr-ours", "masternode3")
        add_client_csr(self.fake_api, "csr-stranger", "intruder")

    def join_on_approval(self, number: int) -> None:
        """Make the node join the cluster and etcd as soon as a CSR is approved."""
        original_put: Any = self.fake_api.put

        def put(path: str, body: Any) -> dict[str, Any]:
            response: dict[str, Any] = original_put(path, body)
            self.join_member(number)
            return response

        self.fake_api.put = put  # type: ignore[method-assign]

    def list_approved(self) -> list[str]:
        return [
            path.rpartition("/")[2]
            for path, csr in self.fake_api.objects.items()
            if path.startswith(V1_PATH) and (csr.get("status") or {}).get("conditions")
        ]


def make_rebuilding_user(context: FakeBareMetalCluster, *first: UserAnswer) -> FakeUser:
    user = make_confirming_user()
    user.answers = list(first)
    user.reactions.append(
        (lambda e: isinstance(e, StepChanged) and e.step == "host", lambda engine: context.rebuild_host())
    )
    return user


def test_csr_of_the_new_host_is_approved_but_the_csr_of_an_unknown_host_is_not(tmp_path: Path) -> None:
    context = FakeBareMetalCluster()
    context.join_on_approval(3)
    user = make_rebuilding_user(context)
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.DONE, finished.message
    assert context.list_approved() == ["csr-ours"]
    question = next(q for q in user.questions if q.step == "csr client")
    assert "csr-ours" in str(question.gate) and "masternode3" in str(question.gate)
    assert "intruder" not in str(question)
    assert context.fake_api.objects[f"{V1_PATH}/csr-ours"]["metadata"]["resourceVersion"] == "7"


def test_no_csr_is_approved_without_confirmation(tmp_path: Path) -> None:
    context = FakeBareMetalCluster()
    user = make_rebuilding_user(context)
    user.reactions.append(
        (
            lambda e: (
                isinstance(e, StepChanged) and e.step == "csr client" and UserChoice.PROCEED in e.choices
            ),
            lambda engine: setattr(user, "answers", [UserAnswer(UserChoice.STOP)]),
        )
    )
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.STOPPED and context.list_approved() == []


def test_csr_of_a_host_with_a_new_name_is_approved_after_confirmation(tmp_path: Path) -> None:
    context = FakeBareMetalCluster()
    context.join_on_approval(4)
    context.rebuild_host = lambda: add_client_csr(context.fake_api, "csr-other", "masternode4")  # type: ignore[method-assign]
    user = make_rebuilding_user(context)
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.DONE, finished.message
    assert context.list_approved() == ["csr-other"]
    question = next(q for q in user.questions if q.step == "csr client")
    assert "csr-other" in str(question.gate) and "masternode4" in str(question.gate)
    assert "Its name is not masternode3. Is it the new host for masternode3?" in question.message
    assert f"{NODES_PATH}/masternode3" not in context.fake_api.objects, "rollouts would wait for it"
    assert "Delete the old node" in next(q for q in user.questions if q.step == "old node").message


def test_approval_is_reported_although_its_response_was_lost(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("etcdtui.procedures.engine.retry.RETRY_INTERVAL", 0.01)
    context = FakeReplacementCluster()
    context.fake_api.objects[f"{NODES_PATH}/masternode3"] = {
        "metadata": {"name": "masternode3"},
        "status": {},
    }
    add_client_csr(context.fake_api, "csr-ours", "masternode3")
    put, lost = context.fake_api.put, [WriteUnconfirmed("The connection to the API dropped.")]

    def dropping(path: str, body: Any) -> dict[str, Any]:
        put(path, body)
        raise lost.pop()

    context.fake_api.put = dropping  # type: ignore[method-assign]
    finished, _ = run_procedure(
        make_plan_without_history(CsrRequest(), context), Journal(tmp_path), answer_proceed(), context=context
    )
    assert (finished.ending, lost) == (Ending.DONE, [])
    assert finished.message.startswith("Approved: csr-ours.") and finished.next_steps


def make_pending_request() -> FakeReplacementCluster:
    context = FakeReplacementCluster()
    context.fake_api.objects[f"{NODES_PATH}/masternode3"] = {
        "metadata": {"name": "masternode3"},
        "status": {},
    }
    add_client_csr(context.fake_api, "csr-ours", "masternode3")
    return context


def recreate_request(api: FakeApi) -> None:
    api.objects[f"{V1_PATH}/csr-ours"]["metadata"]["uid"] = "another"


def deny_request(api: FakeApi) -> None:
    api.objects[f"{V1_PATH}/csr-ours"]["status"] = {"conditions": [{"type": "Denied", "status": "True"}]}


def delete_node(api: FakeApi) -> None:
    del api.objects[f"{NODES_PATH}/masternode3"]


@pytest.mark.parametrize("fault", [recreate_request, deny_request, delete_node])
def test_csr_is_not_approved_if_it_changed_during_the_prompt(fault: Any, tmp_path: Path) -> None:
    context = make_pending_request()
    user = confirm_after(lambda: fault(context.fake_api))
    run_procedure(
        make_plan_without_history(CsrRequest(), context), Journal(tmp_path), context=context, user=user
    )
    assert user.questions and context.fake_api.writes == []


@pytest.mark.parametrize("fault", [recreate_request, deny_request, delete_node])
def test_csr_is_not_approved_if_it_changed_during_another_approval(fault: Any, tmp_path: Path) -> None:
    context = make_pending_request()
    add_client_csr(context.fake_api, "csr-first", "masternode3")
    context.fake_api.on_write = lambda verb, path: fault(context.fake_api)
    run_procedure(
        make_plan_without_history(CsrRequest(), context),
        Journal(tmp_path),
        answer_proceed(),
        UserAnswer(UserChoice.STOP),
        context=context,
    )
    assert context.fake_api.writes == [("put", "csr-first")]
