"""What a running procedure shows, and the plan that confirms its only command."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.sources.failures import Fault
from etcdtui.procedures.engine.events import Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Procedure, Step
from etcdtui.procedures.engine.remaining_tasks import RemainingTask
from etcdtui.procedures.journal.reader import JournalEntry, JournalError, RunRecord
from etcdtui.procedures.restore.plan import build
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.ui.procedure.activity import render_activity
from etcdtui.ui.procedure.banner import render_run_position
from etcdtui.ui.procedure.details import render_phase_details
from etcdtui.ui.procedure.run_state import DisplayedRun
from etcdtui.ui.procedure.stopping import describe_what_stays_down
from etcdtui.ui.rendering.styled_text import Role
from tests.support.displayed_runs import join_lines, replay_events
from tests.support.records import make_record
from tests.support.restore.builders import make_backup_copy, make_restore_plan, make_restore_survey
from tests.support.ui import fakes
from tests.support.ui.driver import AppDriver, Size, drive_app, in_tier
from tests.support.ui.frames import assert_frame

pytestmark = pytest.mark.tier("ci")

SIZES = [(80, 24), (120, 36), (200, 55)]
START_GATE = Gate(GateKind.CONFIRM, prompt="Start the kubelet on masternode3?", action="Start the kubelet")
START_QUESTION = StepChanged(
    "start", StepState.WAITING, START_GATE.prompt, (UserChoice.PROCEED, UserChoice.STOP), START_GATE
)


def make_repair_plan(*argv: str) -> Procedure:
    step = Step(
        "start",
        "Start the kubelet on masternode3",
        "The kubelet starts etcd.",
        HostCommand(argv or ("systemctl", "start", "kubelet")),
        "masternode3",
        gate=START_GATE,
        goal=Goal(lambda _: pytest.fail("the test plays the engine"), timeout=120.0),
    )
    wait = Step("follow", "Wait for masternode3 to catch up", "", goal=step.goal)
    return replace(fakes.make_backup_plan(), steps=(step, wait))


def make_earlier_backup(**seconds_by_step: float) -> RunRecord:
    entries = [JournalEntry("backup-0", 0.0, "header")]
    for key, seconds in seconds_by_step.items():
        facts = {"state": "done", "facts": {}}
        entries.append(JournalEntry("backup-0", entries[-1].at + seconds, "state", key, facts))
    entries.append(JournalEntry("backup-0", entries[-1].at, "finished", "", {"ending": "done"}))
    return make_record("backup", {}, entries)


@pytest.mark.parametrize("size", [in_tier("quick", (80, 24)), *SIZES[1:]])
async def test_running_restore_shows_its_stage_command_output_and_members(size: Size) -> None:
    plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    earlier_steps = plan.steps[: plan.steps.index(plan.get_step("restore"))]
    procedures = fakes.FakeProcedures(plan)
    async with drive_app(fakes.make_no_quorum_view(), size, procedures=procedures) as driver:
        await driver.start_plan()
        await driver.emit(
            [
                *(
                    StepChanged(step.key, state)
                    for step in earlier_steps
                    for state in (StepState.RUNNING, StepState.DONE)
                ),
                StepChanged("restore", StepState.RUNNING),
                Output("restore", "first line\nnewest line\n"),
                Progress("restore", 14.0),
            ]
        )
        for text in ("● Run", "cluster-restore.sh", "newest line", "14 s", "no leader"):
            assert text in driver.text
        assert " left" not in driver.text, "nothing was measured that could predict the time"
        assert_frame(driver.app, f"restore-running-{size[0]}x{size[1]}")


@pytest.mark.parametrize("size", SIZES)
async def test_plan_explains_the_selected_step_and_its_run_shows_the_live_members(size: Size) -> None:
    async with drive_app(size=size) as driver:
        await driver.open_plan()
        await driver.press("j")
        assert "Why this plan" not in driver.text
        assert "saves the snapshot" in driver.text and "$ sudo /usr/local/bin/cluster-b" in driver.text
        await driver.press("enter")
        await driver.emit(fakes.make_running_events())
        assert "down" not in driver.text
        await driver.show_view(fakes.make_member_down_view())
        assert "down" in driver.text


async def test_output_follows_its_end_until_the_user_scrolls_up() -> None:
    async with drive_app(size=(120, 36)) as driver:
        await driver.start_plan()
        lines = "".join(f"line {number}.\n" for number in range(80))
        await driver.emit([StepChanged("take", StepState.RUNNING), Output("take", lines)])
        assert "line 79." in driver.text
        await driver.resize(80, 24)
        await driver.wait_for_text("line 79.")
        await driver.press("tab", "g")
        await driver.emit([Output("take", "line 80.\n")])
        assert "line 0." in driver.text and "line 80." not in driver.text
        await driver.press("G")
        await driver.emit([Output("take", "line 81.\n")])
        assert "line 81." in driver.text


def test_output_is_dimmed_until_its_step_fails_and_is_only_in_the_details_once_it_is_done() -> None:
    logged = '{"level":"info","msg":"restoring snapshot"}'
    events = [StepChanged("take", StepState.RUNNING), Output("take", f"{logged}\n", stderr=True)]
    run = replay_events(fakes.make_backup_plan(), events)
    assert render_activity(run)[-1].line[-1] == ("restoring snapshot", Role.MUTED)
    run.apply_event(StepChanged("take", StepState.FAILED))
    assert render_activity(run)[-1].line[-1] == ("restoring snapshot", Role.PLAIN)
    run.apply_event(StepChanged("take", StepState.DONE))
    assert "restoring" not in join_lines(part.line for part in render_activity(run))
    assert logged in join_lines(part.line for part in render_phase_details(run, run.phases[1]))


async def test_selecting_another_step_replaces_the_output_until_the_current_one_is_selected_again() -> None:
    async with drive_app(size=(120, 36)) as driver:
        await driver.start_plan()
        await driver.emit([*fakes.make_events_until_gate(), *fakes.make_running_events()])
        await driver.press("j")
        assert "A backup counts only once" in driver.text and "revision-7" not in driver.text
        await driver.press("k")
        assert "revision-7" in driver.text


async def test_expected_time_comes_from_an_earlier_run_and_is_withdrawn_when_exceeded() -> None:
    procedures = fakes.FakeProcedures(journal=[make_earlier_backup(check=2, take=40, verify=3)])
    async with drive_app(procedures=procedures) as driver:
        await driver.open_plan()
        await driver.wait_for_text("about 45 s, judging by earlier runs")
        await driver.press("enter")
        await driver.emit(fakes.make_events_until_gate())
        driver.time[0] += 500  # the user's time does not count
        await driver.press("enter")
        await driver.emit([StepChanged("take", StepState.RUNNING)])
        driver.time[0] += 10
        await driver.emit([Progress("take", 10.0)])
        assert "10 s · last time 40 s" in driver.text
        assert "about 30 s left" in driver.text and "about 33 s left" in driver.text
        driver.time[0] += 50
        await driver.emit([Progress("take", 60.0)])
        assert "longer than last time" in driver.text and " left" not in driver.text


async def test_step_without_an_earlier_run_shows_its_time_limit_even_if_the_journal_is_unreadable() -> None:
    procedures = fakes.FakeProcedures(make_repair_plan(), journal=JournalError("It cannot be read."))
    async with drive_app(procedures=procedures) as driver:
        await driver.start_plan()
        await driver.emit([StepChanged("start", StepState.VERIFYING)])
        assert "time limit 2 min" in driver.text and " left" not in driver.text


@pytest.mark.tier("quick")
async def test_starting_a_plan_that_shows_its_only_command_confirms_it_once() -> None:
    async with drive_app(procedures=fakes.FakeProcedures(make_repair_plan())) as driver:
        await driver.open_plan()
        assert "$ systemctl start kubelet" in driver.text and "⏎ Start the kubelet" in driver.text
        await driver.press("enter")
        await driver.emit([START_QUESTION])
        assert driver.answers == [UserAnswer(UserChoice.PROCEED, "", "start")]
        await driver.emit([StepChanged("start", StepState.RUNNING), START_QUESTION])
        assert len(driver.answers) == 1 and "waiting for you" in driver.text, "a retry asks"


@pytest.mark.tier("quick")
async def test_only_step_asks_if_the_plan_warns() -> None:
    plan = replace(make_repair_plan(), warning="It is not needed.")
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        await driver.emit([START_QUESTION])
        assert driver.answers == [] and "waiting for you" in driver.text


async def test_step_that_the_plan_confirmed_asks_after_slow_checks() -> None:
    async with drive_app(procedures=fakes.FakeProcedures(make_repair_plan())) as driver:
        await driver.start_plan()
        driver.time[0] += 61
        await driver.emit([START_QUESTION])
        assert driver.answers == []


async def test_step_that_the_plan_confirmed_asks_after_another_question() -> None:
    async with drive_app(procedures=fakes.FakeProcedures(make_repair_plan())) as driver:
        await driver.start_plan()
        choices = (UserChoice.RETRY, UserChoice.STOP)
        await driver.emit([StepChanged("start", StepState.FAILED, "The cluster is locked.", choices)])
        driver.time[0] += 2
        await driver.press("r")
        await driver.emit([START_QUESTION])
        assert [answer.choice for answer in driver.answers] == [UserChoice.RETRY]


@pytest.mark.parametrize("key", ["c", "ctrl+q"])
async def test_asking_to_stop_or_quit_withdraws_the_confirmation_of_the_plan(key: str) -> None:
    async with drive_app(procedures=fakes.FakeProcedures(make_repair_plan())) as driver:
        await driver.start_plan()
        await driver.emit([Progress("start", 0.1, None, "checking")])
        await driver.press(key)
        await driver.emit([START_QUESTION])
        assert driver.screen_name == "QuestionScreen" and driver.answers == []
        await driver.press("escape")
        assert "waiting for you" in driver.text and driver.answers == []


@pytest.mark.parametrize("phrase", [in_tier("quick", ""), "prod"])
async def test_held_enter_confirms_nothing_until_it_is_released(phrase: str) -> None:
    plan = fakes.make_backup_plan(phrase=bool(phrase))
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        events = fakes.make_events_until_gate()
        await driver.emit([*events[:2], Progress("take", 0.1, None, "checking")])
        await driver.press(*phrase)
        await driver.emit(events[2:])
        for _ in range(8):
            driver.time[0] += 0.2
            await driver.press("enter")
        assert driver.answers == []
        driver.time[0] += 1
        await driver.press("enter")
        assert driver.answers == [UserAnswer(UserChoice.PROCEED, phrase, "take")]


async def test_plan_confirms_its_only_step_only_if_all_its_facts_are_on_screen() -> None:
    plan = replace(make_repair_plan(), summary=tuple((f"Fact {n}", "text") for n in range(30)))
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.open_plan()
        assert "⏎ Start the kubelet" not in driver.text
        await driver.resize(200, 55)
        await driver.wait_for_text("⏎ Start the kubelet")


async def test_short_plan_on_a_large_screen_shows_the_reason_of_every_step() -> None:
    async with drive_app(size=(200, 55)) as driver:
        await driver.open_plan()
        assert all(step.explanation[:40] in driver.text for step in fakes.make_backup_plan().steps)
        assert "$ sudo /usr/local/bin/cluster-b" in driver.text


@pytest.mark.tier("quick")
@pytest.mark.parametrize(
    ("incomplete", "stage", "role"), [("", "✓ Run", Role.GOOD), ("1 step skipped", "▲ Run", Role.WARN)]
)
def test_last_stage_and_bar_are_green_only_if_nothing_is_left(
    incomplete: str, stage: str, role: Role
) -> None:
    run = DisplayedRun(make_restore_plan(make_restore_survey(make_backup_copy())), lambda: 0.0)
    run.start()
    for step in run.procedure.steps:
        run.apply_event(StepChanged(step.key, StepState.DONE))
    run.apply_event(Finished(Ending.DONE, "It has ended.", incomplete))
    (line,) = render_run_position(run, 120)
    assert stage in "".join(text for text, _ in line)
    assert [span_role for text, span_role in line if "━" in text] == [role]


def make_plan_with_hosts_off() -> Procedure:
    plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    others = tuple(replace(node, reached=False) for node in plan.decision.others)
    return build(plan.id, "prod", replace(plan.decision, others=others))


NEXT_STEPS = (
    "Do not restart masternode1 or its etcd: it is still running the restore pod, which would restore the "
    "backup again.",
    *(
        f"Delete {name} before rebuilding it, or the operator will wait for it: oc delete node {name}"
        for name in ("masternode2", "masternode3")
    ),
    "Rebuild masternode2 and masternode3 with empty disks, one at a time. Keep them off until then.",
    "Approve the certificate requests, twice for each node: :csr",
    "When all members vote, turn the quorum guard on: :guard",
    "Take a backup: b",
    "Have application owners check what was written after the backup. The report is in "
    "/home/alice/.local/state/etcdtui/reports/restore-prod-20260921-143000.md.",
    "After a few days of healthy operation, delete the old data: "
    "/var/lib/etcd-backup/etcdtui-20260921-143000 on masternode1",
)


async def finish_restore(driver: AppDriver, plan: Procedure) -> None:
    await driver.start_plan()
    for phase in group_into_phases(plan.steps):
        await driver.emit([StepChanged(step.key, StepState.DONE) for step in phase.steps])
    message = (
        "prod is restored to 2026-09-21 13:13. 1 of 1 members healthy, but there are 3 control plane nodes."
    )
    await driver.emit(
        [Finished(Ending.DONE, message, plan.incomplete, tuple(map(RemainingTask, NEXT_STEPS)))]
    )


@pytest.mark.parametrize("size", [(80, 24), (160, 50)])
async def test_result_of_a_restore_with_hosts_off_is_shown_in_full(size: Size) -> None:
    plan = make_plan_with_hosts_off()
    async with drive_app(size=size, procedures=fakes.FakeProcedures(plan)) as driver:
        await finish_restore(driver, plan)
        assert NEXT_STEPS[-1] in driver.words and "for the rest" not in driver.text
        if size == (160, 50):
            assert "Redeploy with 1 of 3 members" in driver.text
            assert "1  Check hosts and scripts" in driver.text
        await driver.press("d")
        assert driver.screen_name == "StepDetailsScreen"


async def test_stopping_a_restore_says_what_stays_down_and_its_result_offers_the_undo() -> None:
    plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    stop = next(step for step in plan.steps if step.key.startswith("stop etcd"))
    async with drive_app(fakes.make_no_quorum_view(), procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        await driver.emit([StepChanged(stop.key, StepState.RUNNING)])
        await driver.press("c")
        assert "etcd and the API stay down." in driver.text
        await driver.press("escape")
        await driver.emit([Finished(Ending.STOPPED, "Stopped.")])
        assert "etcd and the API stay down." in driver.text and "B Undo" in driver.text


@pytest.mark.parametrize(
    ("view", "sentence"),
    [
        (fakes.make_member_down_view(), "etcd stays down on masternode3."),
        (
            fakes.with_unresponsive_member(fakes.make_healthy_view(), 2, fault=Fault.TLS),
            "No vote is seen from masternode3.",
        ),
    ],
)
def test_only_a_member_that_is_seen_to_be_down_stays_down(view, sentence) -> None:
    run = SimpleNamespace(
        finished=None, procedure=SimpleNamespace(needs_locks=True), has_changed_cluster=True
    )
    assert describe_what_stays_down(run, assess_cluster(view)) == sentence


async def test_early_question_shows_the_command_of_its_own_step() -> None:
    plan = make_repair_plan()
    plan = replace(plan, steps=(Step("first", "Prepare", ""), *plan.steps))
    gate = replace(START_GATE, kind=GateKind.PHRASE, phrase="prod", step="start")
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        await driver.emit([StepChanged("first", StepState.WAITING, "", (UserChoice.PROCEED,), gate)])
        assert "systemctl start kubelet" in driver.text and "runs this on masternode3" in driver.text


@pytest.mark.parametrize("is_needed", [False, True])
def test_question_that_was_answered_early_is_announced_again_after_a_needed_step_is_skipped(is_needed):
    plan = make_repair_plan()
    plan = replace(plan, steps=(Step("first", "Prepare", ""), *plan.steps))
    run = replay_events(plan, [replace(START_QUESTION, step="first", gate=replace(START_GATE, step="start"))])
    run.record_answer(UserAnswer(UserChoice.PROCEED, step="first"))
    run.apply_event(StepChanged("first", StepState.SKIPPED, not_needed=not is_needed))
    run.apply_event(Progress("start", 1.0, awaiting="Checking"))
    assert run.upcoming_gate == (START_GATE if is_needed else Gate())


async def test_step_that_asks_before_its_usual_time_does_not_call_that_a_time_limit() -> None:
    plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        await driver.emit([StepChanged("no rollout", StepState.VERIFYING)])
        assert "asks after 1 min whether" in driver.text and "time limit" not in driver.text


async def test_footer_names_the_action_of_a_question_whose_checks_are_running() -> None:
    plan = make_repair_plan()
    plan = replace(plan, steps=(*plan.steps, replace(plan.steps[0], key="again")))
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        await driver.emit([Progress("start", 1.0, awaiting="Checking")])
        assert "Checking first…" in driver.text and "⏎ Start the kubelet" in driver.text


async def test_plan_that_is_refused_until_the_operator_notices_can_be_tried_again() -> None:
    procedures = fakes.FakeProcedures()
    procedures.refusal = NotAllowed("Cannot remove masternode3 yet.", "Wait.", code=Refusal.OPERATOR_LAGGING)
    async with drive_app(procedures=procedures) as driver:
        await driver.press("b")
        await driver.wait_for_text("Press X to try again.")
        procedures.refusal = None
        driver.time[0] += 2
        await driver.press("X")
        await driver.wait_for_screen("ProcedureScreen")
        assert len(procedures.requests) == 2 and procedures.started == []
