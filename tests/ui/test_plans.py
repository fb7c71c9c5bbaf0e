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
from tests.support.backups.backup_requests import plan_backup_request
from tests.support.backups.backup_scenarios import make_backup_plan, make_view_with_hosts
from tests.support.clusters.maintenance_views import make_maintenance_ready_view
from tests.support.clusters.views import NOW, make_host_view
from tests.support.procedures.fake_replacement import (
    FAILED_MEMBER_ID,
    FakeApi,
    FakeReplacementCluster,
    make_view_with_member_down,
)
from tests.support.procedures.five_member_cluster import (
    FIFTH_MEMBER_ID,
    FOURTH_MEMBER_ID,
    FakeFiveMemberCluster,
)
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame

PROCEDURE_ID = "plan-20260921-101112-ab12"


def find_etcdctl() -> object:
    return FakeReplacementCluster().find_etcdctl()


def make_replacement_plan(*, crashing: bool) -> Procedure:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=crashing), FakeApi.openshift())
    return replace_plan.plan_replacement(
        context.view(), FAILED_MEMBER_ID, context, procedure_id=PROCEDURE_ID, now=NOW
    )


PLANS: dict[str, Callable[[], Procedure]] = {
    "backup": make_backup_plan,
    "backup-second-node": lambda: plan_backup_request(
        BackupRequest(),
        view=make_view_with_hosts(lambda n: make_host_view(n, access_method=AccessMethod.API)),
    ),
    "maintenance": lambda: maintenance.plan_maintenance(
        make_maintenance_ready_view(), 0xA1, find_etcdctl, procedure_id=PROCEDURE_ID
    ),  # type: ignore[arg-type]
    "leadership": lambda: leadership.plan_leadership_transfer(
        make_maintenance_ready_view(), 0xA2, find_etcdctl, procedure_id=PROCEDURE_ID
    ),  # type: ignore[arg-type]
    "replacement": lambda: make_replacement_plan(crashing=True),
    "replacement-machine": lambda: make_replacement_plan(crashing=False),
    "replacement-two": lambda: FakeFiveMemberCluster().plan(
        FOURTH_MEMBER_ID, marked=[FOURTH_MEMBER_ID, FIFTH_MEMBER_ID]
    ),
}


@pytest.mark.parametrize("name", PLANS)
async def test_plan_fits_80x24_without_scrolling(name: str) -> None:
    procedure = PLANS[name]()
    async with drive_app(procedures=fakes.FakeProcedures(procedure)) as driver:
        await driver.press("b")
        await driver.wait_until(lambda: driver.screen_name == "ProcedureScreen")
        assert_frame(driver.app, f"plan-{name}-80x24")
        assert not driver.app.screen.query_one("#steps").show_vertical_scrollbar
        last = driver.app.screen.run.phases[-1]  # type: ignore[attr-defined]
        assert last.title in driver.text
        titles = [step.title.partition(" (")[0] for step in procedure.steps]  # without the member it is for
        assert all(len(title.split()) <= 6 for title in titles), "a verb and few words"


@pytest.mark.parametrize(("size", "wrapped_count"), [((60, 24), 1), ((80, 24), 0)])
async def test_step_takes_a_second_line_only_if_its_title_needs_it(
    size: tuple[int, int], wrapped_count: int
) -> None:
    procedure = make_replacement_plan(crashing=True)
    async with drive_app(size=size, procedures=fakes.FakeProcedures(procedure)) as driver:
        await driver.press("b")
        await driver.wait_until(lambda: driver.screen_name == "ProcedureScreen")
        await driver.press("enter")
        await driver.emit(
            [StepChanged("remove", StepState.WAITING, "Remove it?", (UserChoice.PROCEED, UserChoice.STOP))]
        )
        driver.time[0] += 59
        driver.app.screen.show_run()  # type: ignore[attr-defined]
        await driver.settle()
        steps = driver.app.screen.query_one(ItemList)
        assert len(steps._wrapped_lines) == len(steps.items) + wrapped_count
        assert "waiting for you  59 s" in driver.text, driver.text


async def test_member_removal_confirmation_shows_the_main_facts_and_the_short_etcdctl_command() -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True), FakeApi.openshift())
    procedure = replace_plan.plan_replacement(
        context.view(), FAILED_MEMBER_ID, context, procedure_id=PROCEDURE_ID, now=NOW
    )
    step = procedure.get_step("remove")
    assert step.make_gate is not None
    gate = step.make_gate(context)  # type: ignore[arg-type]
    assert gate.kind is GateKind.PHRASE and gate.phrase == "masternode3"
    async with drive_app(procedures=fakes.FakeProcedures(procedure)) as driver:
        await driver.press("b")
        await driver.wait_until(lambda: driver.screen_name == "ProcedureScreen")
        await driver.press("enter")
        await driver.emit(
            [
                StepChanged(
                    "remove", StepState.WAITING, gate.prompt, (UserChoice.PROCEED, UserChoice.STOP), gate
                )
            ]
        )
        assert_frame(driver.app, "gate-remove-80x24")
        assert "$ etcdctl member remove a3" in driver.text
        await driver.press("tab", "d")
        assert "crictl" in driver.text or "member remove" in driver.text, "the exact command"
