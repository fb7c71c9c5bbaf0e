"""The arguments of :recover, and the result of a recovery on the screen."""

from unittest.mock import Mock

import pytest

from etcdtui.errors import NeedsFetch
from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.item_groups import ItemGroup
from etcdtui.procedures.engine.remaining_tasks import RemainingTask
from etcdtui.procedures.recover.plan import RecoverRequest
from etcdtui.procedures.states import Ending, StepState
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame

STAMP = "2026-09-21_020000"
EVENTS = tuple(f"Event web.{number}" for number in range(12))
RESULT = Finished(
    Ending.DONE,
    "15 objects: 1 created, 13 skipped, 1 failed.",
    "1 failed, 1 held back",
    (RemainingTask("Restore its data from a backup of your storage."),),
    item_groups=(
        ItemGroup("failed", "volume-missing", ("PersistentVolumeClaim data",), "the volume is gone"),
        ItemGroup("skipped", "data-missing", ("StatefulSet [red]pg\x1b[2J",), "held back"),
        ItemGroup("skipped", "record", EVENTS, "events and other records", minor=True),
        ItemGroup("created", "missing", ("Namespace shop",)),
    ),
)


@pytest.mark.tier("ci")
async def test_recover_command_takes_a_namespace_a_backup_and_only_the_option_for_new_volumes():
    async with drive_app() as driver:
        await driver.run_command("recover shop --force")
        assert ":recover NAMESPACE [BACKUP]" in driver.text
        for arguments in ("shop", f"shop {STAMP} --allow-new-volumes"):
            await driver.press("escape")
            await driver.run_command(f"recover {arguments}")
        assert driver.procedures.requests == [
            RecoverRequest("", "shop"),
            RecoverRequest(STAMP, "shop", allow_new_volumes=True),
        ]


async def test_result_names_what_was_left_out_and_its_details_name_every_event():
    async with drive_app() as driver:
        await driver.open_plan()
        driver.time[0] += 2
        await driver.press("enter")
        steps = fakes.make_backup_plan().steps
        await driver.emit([*(StepChanged(step.key, StepState.DONE) for step in steps), RESULT])
        assert_frame(driver.app, "recovery-result-80x24")
        assert "Namespace shop" not in driver.text and EVENTS[-1] not in driver.text
        await driver.press("d")
        await driver.wait_for_text("web.11")


@pytest.mark.tier("ci")
async def test_recovery_is_planned_again_after_its_backup_was_fetched():
    async with drive_app() as driver:
        outcomes = [NeedsFetch(STAMP, "Not here.", ""), fakes.make_backup_plan(), fakes.make_backup_plan()]
        driver.procedures.plan = plan = Mock(side_effect=outcomes)
        await driver.run_command("recover shop")
        await driver.wait_for_screen("ProcedureScreen")
        driver.time[0] += 2
        await driver.press("enter")
        await driver.emit([Finished(Ending.DONE, "Fetched.")])
        await driver.wait_until(lambda: plan.call_count == 3)
        recovery = RecoverRequest("", "shop")
        assert [call.args[0] for call in plan.mock_calls] == [recovery, FetchRequest(STAMP), recovery]
