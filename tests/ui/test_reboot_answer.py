"""A backup's page while its optional copies are running."""

from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.states import StepState, UserChoice
from etcdtui.ui.procedure import next_plan
from tests.support.backups.backup_requests import plan_backup_request
from tests.support.ui.driver import drive_app
from tests.support.ui.fakes import FakeProcedures


async def test_answer_is_withdrawn_if_the_view_refuses_and_the_copy_can_be_skipped():
    async with drive_app(procedures=FakeProcedures(plan_backup_request(BackupRequest()))) as driver:
        await driver.open_plan()
        driver.time[0] += 2
        await driver.press("enter")
        answer = StepChanged("answer", StepState.DONE, "One member can go down now.")
        await driver.emit(
            [StepChanged("answer", StepState.RUNNING), answer, StepChanged("second node", StepState.RUNNING)]
        )
        assert f"→ {answer.message}" in driver.text and "Press x to skip it" in driver.text
        driver.time[0] += 5
        await driver.press("x")
        assert driver.procedures.handle.answers == [UserAnswer(UserChoice.NO, "", "second node")]
        assert "No member can go down now" in driver.words  # this view has no backup
        assert answer.message not in driver.words


async def test_old_answer_is_no_longer_shown(monkeypatch):
    monkeypatch.setattr(next_plan, "describe_refused_members", lambda view: "")
    async with drive_app(procedures=FakeProcedures(plan_backup_request(BackupRequest()))) as driver:
        await driver.open_plan()
        driver.time[0] += 2
        await driver.press("enter")
        answer = StepChanged("answer", StepState.DONE, "One member can go down now.")
        await driver.emit([StepChanged("answer", StepState.RUNNING), answer])
        driver.time[0] += next_plan.MAX_ANSWER_AGE_SECONDS
        await driver.emit([StepChanged("second node", StepState.RUNNING)])
        assert answer.message not in driver.words and "press m on the member" in driver.words
