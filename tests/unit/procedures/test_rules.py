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
from tests.procedures import FakeJobs, FakeWorld, check_step, command_step, job_step, plan_of, procedure, run
from tests.views import api, healthy

READING = {"fetch", "maintenance"}


def import_kind(kind):
    return import_module(f"etcdtui.procedures.{KINDS[kind].module}")


def find_request(kind):
    (request,) = (
        found
        for found in vars(import_kind(kind)).values()
        if isinstance(found, type) and vars(found).get("kind") == kind
    )
    return request


@pytest.mark.parametrize("kind", KINDS)
def test_kind_has_a_request_and_a_typed_decision(kind):
    assert callable(find_request(kind).plan)
    assert hasattr(get_type_hints(import_kind(kind).build)["decision"], "__dataclass_fields__")


@pytest.mark.parametrize("kind", sorted(set(KINDS) - READING))
def test_request_is_refused_before_planning_when_read_only(kind):
    request = object.__new__(find_request(kind))  # without arguments: planning it would fail
    with pytest.raises(NotAllowed) as refusal:
        plan_of(request, FakeWorld(healthy(read_only=True)))
    assert refusal.value.code is Refusal.READ_ONLY


@pytest.mark.parametrize("step", [command_step(), job_step()])
@pytest.mark.parametrize("kind", [*KINDS, "forgotten"])
def test_engine_runs_no_command_when_read_only(kind, step, tmp_path):
    context, jobs = FakeWorld(healthy(read_only=True)), FakeJobs()
    finished, _ = run(replace(procedure(step), kind=kind), Journal(tmp_path), context=context, jobs=jobs)
    assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.READ_ONLY)
    assert not jobs.begun and not context.runner("masternode2").ran


@pytest.mark.parametrize("kind", KINDS)
def test_engine_runs_only_reading_kinds_when_read_only(kind, tmp_path):
    made = replace(procedure(check_step()), kind=kind)
    finished, _ = run(made, Journal(tmp_path), context=FakeWorld(healthy(read_only=True)))
    assert (finished.ending is Ending.DONE) is (kind in READING)


def test_every_refusal_below_the_screen_has_a_code():
    package = Path(etcdtui.__path__[0])
    without = [
        f"{path.relative_to(package)}:{call.lineno}"
        for path in package.rglob("*.py")
        if path.relative_to(package).parts[0] not in {"lab", "drill", "ui"}
        for call in ast.walk(ast.parse(path.read_text("utf-8")))
        if isinstance(call, ast.Call) and getattr(call.func, "id", "") == "NotAllowed"
        if "code" not in {word.arg for word in call.keywords}
    ]
    assert not without


def test_manual_lists_every_code_of_a_refusal():
    page = (Path(etcdtui.__path__[0]) / "manual" / "json.md").read_text("utf-8").partition("## Refusals")[2]
    assert [code for code in Refusal if f"`{code}`" not in page and code is not Refusal.UNSPECIFIED] == []


def test_plan_is_not_made_with_two_steps_of_one_key():
    with pytest.raises(ValueError, match="share a key"):
        procedure(check_step(), check_step())


def test_each_stuck_node_is_accepted_by_a_step_of_its_own():
    facts = healthy().api.value
    nodes = tuple(replace(node, update=NodeUpdate.FAILED) for node in facts.nodes)
    risks = list_restart_risks(healthy(api=api(nodes=nodes)))
    assert len(procedure(*map(make_accept_risk_step, risks)).steps) == 3
