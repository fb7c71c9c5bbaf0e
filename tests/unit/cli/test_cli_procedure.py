"""Procedures on the command line: the plan is shown first, and having nothing to do is not a failure."""

from __future__ import annotations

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
from tests.procedures import CONFIRM, Decision, check_step, command_step
from tests.support.clusters.examination import ONE_DEAD
from tests.views import healthy

MADE = Procedure(
    "repair",
    "repair-1",
    "prod",
    "Repair masternode3 in prod",
    Decision(),
    (
        command_step(gate=CONFIRM),
        check_step(key="a", title="Look", phase="Take a backup"),
        check_step(key="b", title="Look again", phase="Take a backup"),
    ),
    summary=(("Cause", "it is frozen"),),
)


class Cluster:
    def view(self) -> object:
        return healthy()


def ran(monkeypatch: pytest.MonkeyPatch, plan: Callable[..., Procedure], **options: bool) -> int:
    @contextmanager
    def opened(config: object) -> Iterator[tuple[Cluster, object]]:
        yield Cluster(), SimpleNamespace(plan=lambda request: request)

    monkeypatch.setattr(procedure, "open_cluster", opened)
    monkeypatch.setattr(procedure, "run_to_completion", lambda *_, **__: 77)
    given = {"dry_run": False, "yes": False, "as_json": False} | options
    return procedure.plan_and_run(None, plan, **given)  # type: ignore[arg-type]


def test_nothing_runs_without_a_yes(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert ran(monkeypatch, lambda *_: MADE) == 1
    told = capsys.readouterr()
    assert "Cause: it is frozen" in told.out and "masternode2: short-thing" in told.out
    assert told.out.count("Take a backup") == 1 and "--yes" in told.err
    assert ran(monkeypatch, lambda *_: MADE, dry_run=True, yes=True) == 0
    assert ran(monkeypatch, lambda *_: MADE, yes=True) == 77


def test_the_plan_as_json(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    ran(monkeypatch, lambda *_: MADE, dry_run=True, as_json=True)
    told = json.loads(capsys.readouterr().out)
    assert told["event"] == "plan" and told["steps"][0]["command"] == ["short-thing"]


@pytest.mark.parametrize(
    ("refusal", "code", "event"), [(NothingToDo, 0, "finished"), (NotAllowed, 2, "refused")]
)
def test_what_needs_no_repair_is_no_failure(
    refusal: type[NotAllowed],
    code: int,
    event: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    def plan(*_: object) -> Procedure:
        raise refusal("It is healthy.")

    assert ran(monkeypatch, plan, as_json=True) == code
    assert json.loads(capsys.readouterr().out)["event"] == event


@pytest.mark.parametrize(
    ("words", "planned"),
    [(("defrag",), DefragmentRequest()), (("fix", "masternode3"), RepairRequest(0xA3))],
    ids=["for the cluster", "for a member"],
)
def test_a_command_plans_its_kind_of_procedure(
    words: tuple[str, ...], planned: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []
    cluster = SimpleNamespace(view=lambda: ONE_DEAD)
    monkeypatch.setattr(
        procedure, "plan_and_run", lambda config, request, **_: asked.append(request(cluster)) or 0
    )
    assert main([*words, "--ssh", "core@masternode1"]) == 0
    assert asked == [planned]


def test_a_member_is_found_by_all_that_status_shows_of_it() -> None:
    """The bare name means the current member. A former member of that name is found by its address."""
    found = [find_member(ONE_DEAD, name).hex_id for name in ("masternode3", "a9", "192.168.50.18:2380")]
    assert found == ["a3", "a9", "a9"]
    former = find_member(ONE_DEAD, "a9")
    assert former.label != former.name and find_member(ONE_DEAD, former.label) is former
    with pytest.raises(ConfigError, match=re.escape(former.label)):
        find_member(ONE_DEAD, "masternode9")
