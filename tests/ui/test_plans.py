"""The plans of real procedures fit the smallest screen, with everything needed for the decision."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.member import leadership, maintenance
from etcdtui.procedures.replace import replace_plan
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from etcdtui.ui.widgets.item_list import ItemList
from tests.replacing import DEAD, FakeApi, Situation, one_down
from tests.support.backups.plan import each, plan
from tests.support.backups.second_node import asked
from tests.support.clusters.maintenance import good
from tests.support.procedures.replace_five import FIVE, FOUR, Five
from tests.ui import fakes
from tests.ui.driving import driven
from tests.ui.frames import assert_frame
from tests.views import NOW, host

ID = "plan-20260921-101112-ab12"


def etcdctl() -> object:
    return Situation().find_etcdctl()


def replaced(*, crashing: bool) -> Procedure:
    context = Situation(one_down(crashing=crashing), FakeApi.openshift())
    return replace_plan.plan_replacement(context.view(), DEAD, context, procedure_id=ID, now=NOW)


PLANS: dict[str, Callable[[], Procedure]] = {
    "backup": plan,
    "backup-second-node": lambda: asked(
        BackupRequest(), view=each(lambda n: host(n, access_method=AccessMethod.API))
    ),
    "maintenance": lambda: maintenance.plan_maintenance(good(), 0xA1, etcdctl, procedure_id=ID),  # type: ignore[arg-type]
    "leadership": lambda: leadership.plan_leadership_transfer(good(), 0xA2, etcdctl, procedure_id=ID),  # type: ignore[arg-type]
    "replacement": lambda: replaced(crashing=True),
    "replacement-machine": lambda: replaced(crashing=False),
    "replacement-two": lambda: Five().plan(FOUR, marked=[FOUR, FIVE]),
}


@pytest.mark.parametrize("name", PLANS)
async def test_a_plan_fits_one_screen(name: str) -> None:
    made = PLANS[name]()
    async with driven(procedures=fakes.FakeProcedures(made)) as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert_frame(it.app, f"plan-{name}-80x24")
        assert not it.app.screen.query_one("#steps").show_vertical_scrollbar
        last = it.app.screen.run.phases[-1]  # type: ignore[attr-defined]
        assert last.title in it.text
        titles = [step.title.partition(" (")[0] for step in made.steps]  # without the member it is for
        assert all(len(title.split()) <= 6 for title in titles), "a verb and few words"


@pytest.mark.parametrize("size", [(60, 24), (80, 24)])
async def test_each_step_has_one_line(size: tuple[int, int]) -> None:
    made = replaced(crashing=True)
    async with driven(size=size, procedures=fakes.FakeProcedures(made)) as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.emit(
            [StepChanged("remove", StepState.WAITING, "Remove it?", (UserChoice.PROCEED, UserChoice.STOP))]
        )
        it.time[0] += 59
        it.app.screen.show_run()  # type: ignore[attr-defined]
        await it.settle()
        steps = it.app.screen.query_one(ItemList)
        assert len(steps._wrapped_lines) == len(steps.items)
        assert "waiting for you  59 s" in it.text


async def test_the_gate_before_a_removal_shows_what_decides_and_the_command_alone() -> None:
    context = Situation(one_down(crashing=True), FakeApi.openshift())
    made = replace_plan.plan_replacement(context.view(), DEAD, context, procedure_id=ID, now=NOW)
    step = made.get_step("remove")
    assert step.make_gate is not None
    gate = step.make_gate(context)  # type: ignore[arg-type]
    assert gate.kind is GateKind.PHRASE and gate.phrase == "masternode3"
    async with driven(procedures=fakes.FakeProcedures(made)) as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.emit(
            [
                StepChanged(
                    "remove", StepState.WAITING, gate.prompt, (UserChoice.PROCEED, UserChoice.STOP), gate
                )
            ]
        )
        assert_frame(it.app, "gate-remove-80x24")
        assert "$ etcdctl member remove a3" in it.text
        await it.press("tab", "d")
        assert "crictl" in it.text or "member remove" in it.text, "the exact command"
