"""Procedures on the command line: the plan is shown first, and having nothing to do is not a failure."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from etcdtui.cli import procedure
from etcdtui.cli.main import main
from etcdtui.cli.session import find_member
from etcdtui.errors import ConfigError, NotAllowed, NothingToDo
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from tests.support.clusters.duplicate_names import VIEW_WITH_FORMER_MEMBER_DOWN
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import CONFIRM_GATE, FakeDecision, make_check_step, make_command_step
from tests.support.procedures.unchecked import UncheckedProcedure

REPAIR_PLAN = UncheckedProcedure(
    "repair",
    "repair-1",
    "prod",
    "Repair masternode3 in prod",
    FakeDecision(),
    (
        make_command_step(gate=CONFIRM_GATE),
        make_check_step(key="a", title="Look", phase="Take a backup"),
        make_check_step(key="b", title="Look again", phase="Take a backup"),
    ),
    summary=(("Cause", "it is frozen"),),
)


class FakeCluster:
    def view(self) -> object:
        return make_healthy_view()


def run_with_plan(monkeypatch: pytest.MonkeyPatch, plan: Callable[..., Procedure], **options: bool) -> int:
    @contextmanager
    def open_cluster(config: object) -> Iterator[tuple[FakeCluster, object]]:
        yield FakeCluster(), SimpleNamespace(plan=lambda request: request)

    monkeypatch.setattr(procedure, "open_cluster", open_cluster)
    monkeypatch.setattr(procedure, "run_to_completion", lambda *_, **__: 77)
    arguments = {"dry_run": False, "yes": False, "as_json": False} | options
    return procedure.plan_and_run(None, plan, **arguments)


def test_procedure_runs_only_if_the_yes_flag_is_given_and_dry_run_is_not(monkeypatch, capsys):
    assert run_with_plan(monkeypatch, lambda *_: REPAIR_PLAN) == 1
    output = capsys.readouterr()
    assert "Cause     it is frozen" in output.out and "on masternode2" in output.out
    assert "$ short-thing" in output.out
    assert "Take a backup" in output.out and "--yes" in output.err
    assert run_with_plan(monkeypatch, lambda *_: REPAIR_PLAN, dry_run=True, yes=True) == 0
    assert run_with_plan(monkeypatch, lambda *_: REPAIR_PLAN, yes=True) == 77


def test_dry_run_prints_the_plan_as_json(monkeypatch, capsys):
    run_with_plan(monkeypatch, lambda *_: REPAIR_PLAN, dry_run=True, as_json=True)
    output = json.loads(capsys.readouterr().out)
    assert output["event"] == "plan" and output["steps"][0]["command"] == ["short-thing"]


@pytest.mark.parametrize(
    ("refusal", "code", "event"), [(NothingToDo, 0, "finished"), (NotAllowed, 2, "refused")]
)
def test_exit_code_is_0_when_there_is_nothing_to_do_and_2_when_the_procedure_is_refused(
    refusal, code, event, monkeypatch, capsys
):
    def plan(*_: object) -> Procedure:
        raise refusal("It is healthy.")

    assert run_with_plan(monkeypatch, plan, as_json=True) == code
    assert json.loads(capsys.readouterr().out)["event"] == event


@pytest.mark.parametrize(
    ("args", "planned"),
    [(("defrag",), DefragmentRequest()), (("fix", "masternode3"), RepairRequest(0xA3))],
    ids=["for the cluster", "for a member"],
)
def test_defrag_command_requests_a_defragmentation_and_fix_command_a_member_repair(
    args, planned, monkeypatch
):
    requests = []
    cluster = SimpleNamespace(view=lambda: VIEW_WITH_FORMER_MEMBER_DOWN)
    monkeypatch.setattr(
        procedure, "plan_and_run", lambda config, request, **_: requests.append(request(cluster)) or 0
    )
    assert main([*args, "--ssh", "core@masternode1"]) == 0
    assert requests == [planned]


def test_member_is_found_by_name_id_address_or_label():
    """The bare name means the current member. A former member of that name is found by its address."""
    member_ids = [
        find_member(VIEW_WITH_FORMER_MEMBER_DOWN, name).hex_id
        for name in ("masternode3", "a9", "192.168.50.18:2380")
    ]
    assert member_ids == ["a3", "a9", "a9"]
    former = find_member(VIEW_WITH_FORMER_MEMBER_DOWN, "a9")
    assert former.label != former.name and find_member(VIEW_WITH_FORMER_MEMBER_DOWN, former.label) is former
    with pytest.raises(ConfigError, match=re.escape(former.label)):
        find_member(VIEW_WITH_FORMER_MEMBER_DOWN, "masternode9")
