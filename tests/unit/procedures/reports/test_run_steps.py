"""The journal shows a run as its plan did, and takes expected times only from comparable runs."""

import random
from dataclasses import replace

import pytest

from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import INCOMPLETE_FACT
from etcdtui.procedures.journal.reader import JournalEntry, PlannedStep
from etcdtui.procedures.replace.guard_reminder import find_guard_reminders
from etcdtui.procedures.replace.steps.operator_steps import GUARD_OFF_KEY
from etcdtui.procedures.reports.durations import find_earlier_durations, measure_step_seconds
from etcdtui.procedures.reports.run_steps import describe_incompleteness, list_step_results
from etcdtui.procedures.reports.run_text import format_raw_records, format_run_details
from etcdtui.procedures.restore.plan import build
from etcdtui.ui.journal.run_text import build_journal_row
from tests.support.procedures.released_records import RELEASED_HEADERS, read_run_from_header
from tests.support.records import make_record, record_plan
from tests.support.restore.builders import make_backup_copy, make_restore_plan, make_restore_survey


def make_entry(at, kind, step="", **facts):
    return JournalEntry("run-1", at, kind, step, facts)


def make_state(at, step, state, sentence="", **facts):
    return make_entry(at, "state", step, state=state, sentence=sentence, facts=facts)


def make_run(*entries, kind="backup", ending="done"):
    steps = (PlannedStep("take", "Take it"), PlannedStep("verify", "Verify it"))
    end = [make_entry(1000, "finished", ending=ending)] if ending else []
    return make_record(kind, {}, (make_entry(0, "header"), *entries, *end), steps=steps)


@pytest.fixture(scope="module")
def restore_plan():
    return make_restore_plan(make_restore_survey(make_backup_copy()))


@pytest.mark.parametrize("header", RELEASED_HEADERS, ids=lambda header: header["id"])
def test_record_of_a_released_version_lists_all_its_steps_and_each_phase_once(header, tmp_path):
    run = read_run_from_header(header, tmp_path)
    results = list_step_results(run)
    assert [part.key for result in results for part in result.parts or (result,)] == [
        s.key for s in run.steps
    ]
    phase_titles = [result.title for result in results if result.parts]
    assert len(set(phase_titles)) == len(phase_titles)
    assert phase_titles or run.kind != "restore"
    assert [result.number for result in results] == [str(number + 1) for number in range(len(results))]


def test_restore_is_listed_under_the_numbers_of_its_plan_and_so_are_its_raw_records(restore_plan):
    run = record_plan(
        restore_plan,
        [
            make_entry(0, "header"),
            make_entry(2, "verdict", "restore", check="precheck", allowed=True, reason="All stopped."),
            make_state(72, "restore", "done", "Restored."),
        ],
    )
    results = list_step_results(run)
    assert [result.title for result in results] == [
        phase.title for phase in group_into_phases(restore_plan.steps)
    ]
    text = " ".join(" ".join(format_run_details(run)).split())
    assert "1 min 12 s done Restore etcd on masternode1 Restored." in text and "precheck" not in text
    assert "4.3 precheck: yes: All stopped." in " ".join(format_raw_records(run, results)[0].split())


def test_record_whose_plan_cannot_be_rebuilt_lists_every_recorded_step():
    results = list_step_results(make_run(make_state(3, "take", "done"), kind="unheard-of"))
    assert [(result.number, result.describe_state(is_run_alive=False)) for result in results] == [
        ("1", "done"),
        ("2", "not run"),
    ]


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([make_state(1, "take", "running")], "unfinished"),
        ([make_state(1, "take", "waiting for you")], "unfinished"),
        ([make_state(1, "take", "running"), make_entry(2, "ended", "take", status=1)], "failed"),
        ([make_state(1, "take", "done", found_done=True)], "skipped"),
        ([make_state(1, "take", "done", warning="One was refused.")], "warning"),
    ],
)
def test_step_of_an_interrupted_run_is_done_only_if_the_run_did_it(entries, expected):
    first, _ = list_step_results(make_run(*entries, ending=""))
    assert first.describe_state(is_run_alive=False) == expected


QUESTION = make_state(1, "take", "waiting for you", "Take it?")
COMMAND = make_entry(2, "command", "take", host="masternode1", argv=["true"])
FAILURE = make_state(3, "take", "failed", "It broke.")
CONTINUE = make_entry(4, "answer", "take", choice="go")
STOP = make_entry(4, "answer", "take", choice="stop here")
SUCCESS = make_state(5, "take", "done")
STOPPED = "The user chose to stop here."


@pytest.mark.parametrize(
    ("entries", "state", "summary"),
    [
        ([QUESTION, CONTINUE, COMMAND, SUCCESS], "done", "Confirmed."),
        ([COMMAND, FAILURE, CONTINUE, SUCCESS], "warning", "Continued after the failure."),
        ([QUESTION, STOP], "not run", STOPPED),
        ([QUESTION, STOP, make_state(5, "take", "cancelled")], "not run", STOPPED),
        ([COMMAND, QUESTION, STOP], "cancelled", STOPPED),
        ([make_state(1, "take", "verifying"), QUESTION, STOP], "cancelled", STOPPED),
        ([COMMAND, FAILURE, STOP], "failed", f"{STOPPED} It broke."),
        ([QUESTION, STOP, QUESTION], "unfinished", f"{STOPPED} Take it?"),
        ([QUESTION, STOP, QUESTION, CONTINUE, SUCCESS], "done", f"{STOPPED} Confirmed."),
    ],
)
def test_step_tells_whether_the_user_continued_after_a_failure_or_stopped(entries, state, summary):
    first, _ = list_step_results(make_run(*entries, ending=""))
    assert (first.describe_state(is_run_alive=False), first.summary) == (state, summary)


def test_stop_at_the_first_step_of_a_phase_is_shown(restore_plan):
    key = [phase for phase in group_into_phases(restore_plan.steps) if len(phase.steps) > 1][-1].steps[0].key
    run = record_plan(restore_plan, [replace(entry, step=key) for entry in (QUESTION, STOP)])
    assert STOPPED in "".join(format_run_details(run))


def test_finished_run_tells_what_it_left_to_do(restore_plan):
    skipped = make_state(1, "take", "skipped", skipped=True)
    assert describe_incompleteness(make_run(SUCCESS)) == ""
    assert describe_incompleteness(make_run(skipped, ending="failed")) == ""
    assert "  done, 1 step skipped" in format_run_details(make_run(skipped))
    last_step = make_state(1, "verify", "done", **{INCOMPLETE_FACT: "1 copy is missing"})
    assert describe_incompleteness(make_run(last_step)) == "1 copy is missing"
    end = [make_entry(9, "finished", ending="done")]
    assert describe_incompleteness(record_plan(restore_plan, end)) == ""
    decision = restore_plan.decision
    decision = replace(decision, others=tuple(replace(node, reached=False) for node in decision.others))
    plan = build(restore_plan.id, "prod", decision)
    assert describe_incompleteness(record_plan(plan, end)) == plan.incomplete != ""
    row = build_journal_row(record_plan(plan, end))
    assert (row.symbol[0], row.label) == ("▲", "partly done")
    assert row.incomplete == "2 control plane nodes are missing"


@pytest.mark.parametrize(("ending", "awaited_voters"), [("done", 3), ("failed", 0)])
def test_only_a_completed_restore_with_hosts_off_leaves_the_guard_off_on_purpose(
    restore_plan, ending, awaited_voters
):
    others = tuple(replace(node, reached=False) for node in restore_plan.decision.others)
    plan = build(restore_plan.id, "prod", replace(restore_plan.decision, others=others))
    entries = [replace(make_entry(1, "work"), step=GUARD_OFF_KEY), make_entry(9, "finished", ending=ending)]
    (reminder,) = find_guard_reminders([record_plan(plan, entries)])
    assert reminder.awaited_voters == awaited_voters


def test_step_time_leaves_out_the_wait_for_the_user_and_an_interruption():
    run = make_run(
        make_state(2, "take", "waiting for you"),
        make_entry(300, "answer", "take", choice="go"),
        make_state(301, "take", "running"),
        make_entry(900, "resumed"),
        make_state(905, "take", "done"),
    )
    assert measure_step_seconds(run.entries) == {"take": 8}


@pytest.mark.parametrize("seed", range(20))
def test_step_times_are_never_negative_and_fit_into_the_run(seed):
    generator = random.Random(seed)
    times = [generator.uniform(0, 500) for _ in range(40)]
    states = ("running", "waiting for you", "failed", "done", "nonsense")
    entries = [make_state(at, generator.choice("abc"), generator.choice(states)) for at in times]
    assert min(measure_step_seconds(entries).values()) >= 0, "even if the clock was set back"
    assert sum(measure_step_seconds(sorted(entries, key=lambda entry: entry.at)).values()) <= 500


def test_expected_time_comes_from_the_newest_complete_run_that_really_ran_the_step():
    runs = [
        make_run(make_state(1, "take", "done"), ending="failed"),
        make_run(make_state(2, "take", "done"), kind="repair"),
        make_run(make_entry(1, "resumed"), make_state(4, "take", "done")),
        make_run(make_entry(1, "attempt", "take", number=2), make_state(5, "take", "done")),
        make_run(make_state(6, "take", "done", found_done=True), make_state(8, "verify", "skipped")),
        make_run(make_state(40, "take", "done")),
        make_run(make_state(90, "take", "done")),
    ]
    earlier = find_earlier_durations(runs, "backup")
    assert earlier.seconds == {"take": 40}
    assert earlier.add_up(["take", "verify"]) == 42
    assert earlier.add_up(["take", "upload"]) is None
