"""Rules that hold for every kind of procedure, because the engine applies them."""

import ast
from dataclasses import replace
from importlib import import_module
from pathlib import Path
from typing import get_type_hints

import pytest

import etcdtui
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.risks import list_restart_risks
from etcdtui.model.cluster.platform import NodeUpdate
from etcdtui.procedures.accept_steps import make_accept_risk_step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import KINDS
from etcdtui.procedures.states import Ending
from tests.support.clusters.views import make_api_reading, make_healthy_view
from tests.support.procedures.fakes import (
    FakeContext,
    FakeJobs,
    make_check_step,
    make_command_step,
    make_job_step,
    make_plan_without_history,
    make_procedure,
    run_procedure,
)

READ_ONLY_KINDS = {"fetch", "maintenance"}


def import_kind(kind):
    return import_module(f"etcdtui.procedures.{KINDS[kind].module}")


def find_request(kind):
    (request,) = (
        candidate
        for candidate in vars(import_kind(kind)).values()
        if isinstance(candidate, type) and vars(candidate).get("kind") == kind
    )
    return request


@pytest.mark.parametrize("kind", KINDS)
def test_every_kind_of_procedure_has_a_request_class_and_a_dataclass_for_its_parameters(kind):
    assert callable(find_request(kind).plan)
    assert hasattr(get_type_hints(import_kind(kind).build)["decision"], "__dataclass_fields__")


@pytest.mark.parametrize("kind", sorted(set(KINDS) - READ_ONLY_KINDS))
def test_procedure_is_refused_before_planning_in_read_only_mode(kind):
    request = object.__new__(find_request(kind))  # without arguments: planning it would fail
    with pytest.raises(NotAllowed) as refusal:
        make_plan_without_history(request, FakeContext(make_healthy_view(read_only=True)))
    assert refusal.value.code is Refusal.READ_ONLY


@pytest.mark.parametrize("step", [make_command_step(), make_job_step()])
@pytest.mark.parametrize("kind", [*KINDS, "forgotten"])
def test_engine_runs_no_command_when_read_only(kind, step, tmp_path):
    context, jobs = FakeContext(make_healthy_view(read_only=True)), FakeJobs()
    finished, _ = run_procedure(
        replace(make_procedure(step), kind=kind), Journal(tmp_path), context=context, jobs=jobs
    )
    assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.READ_ONLY)
    assert not jobs.started and not context.runner("masternode2").commands


@pytest.mark.parametrize("kind", KINDS)
def test_engine_runs_only_read_only_procedures_in_read_only_mode(kind, tmp_path):
    plan = replace(make_procedure(make_check_step()), kind=kind)
    finished, _ = run_procedure(
        plan, Journal(tmp_path), context=FakeContext(make_healthy_view(read_only=True))
    )
    assert (finished.ending is Ending.DONE) is (kind in READ_ONLY_KINDS)


def test_every_refusal_outside_the_ui_and_lab_packages_has_an_error_code():
    package = Path(etcdtui.__path__[0])
    without = [
        f"{path.relative_to(package)}:{call.lineno}"
        for path in package.rglob("*.py")
        if path.relative_to(package).parts[0] not in {"lab", "drill", "ui"}
        for call in ast.walk(ast.parse(path.read_text("utf-8")))
        if isinstance(call, ast.Call) and getattr(call.func, "id", "") == "NotAllowed"
        if "code" not in {keyword.arg for keyword in call.keywords}
    ]
    assert not without


def test_manual_lists_every_refusal_code():
    page = (Path(etcdtui.__path__[0]) / "manual" / "json.md").read_text("utf-8").partition("## Refusals")[2]
    assert [code for code in Refusal if f"`{code}`" not in page and code is not Refusal.UNSPECIFIED] == []


def test_plan_with_duplicate_step_keys_is_rejected():
    with pytest.raises(ValueError, match="share a key"):
        make_procedure(make_check_step(), make_check_step())


def test_each_node_with_a_failed_update_gets_its_own_step_to_accept_the_risk():
    facts = make_healthy_view().api.value
    nodes = tuple(replace(node, update=NodeUpdate.FAILED) for node in facts.nodes)
    risks = list_restart_risks(make_healthy_view(api=make_api_reading(nodes=nodes)))
    assert len(make_procedure(*map(make_accept_risk_step, risks)).steps) == 3
