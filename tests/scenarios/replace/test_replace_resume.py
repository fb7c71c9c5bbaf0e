"""Interrupted replacements: resuming and abandoning them, and the reminder that the quorum guard is off."""

import json
from collections import Counter
from contextlib import nullcontext

import pytest

from etcdtui.cli import resume
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import ETCDS
from etcdtui.openshift import quorum_guard
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.replace.guard_reminder import KIND, GuardRequest, find_external_reminders
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.support.procedures.replacements import (
    CRASHING,
    GONE,
    REQUEST,
    assert_replaced,
    get_refusal,
    list_keys,
    list_removed_ids,
    list_written,
    lose_two_of_five,
    make_user,
    planned,
)

GUARD_OFF = planned(CRASHING, "guard off")
TWO_OF_FIVE = "two of five"
# Numbers of a step's journal lines. Only waits and steps with many checks have late ones.
EARLY_LINES, LATE_LINES = range(1, 9), range(9, 43)


def test_second_replacement_is_refused_while_the_first_is_unfinished(simulate):
    cluster, etcdtui = simulate(GUARD_OFF)
    refusal = get_refusal(etcdtui)
    assert refusal.code is Refusal.BUSY and ":resume" in refusal.hint
    assert "“Replace masternode3 in prod” was started but not finished" in refusal.message
    _, colleague = simulate.start_on(cluster)
    finished = colleague.run(colleague.plan(REQUEST), make_user())
    assert finished.code is Refusal.LOCKED and "Take that run over" in finished.message
    assert cluster.lock_holders == dict.fromkeys([NODE_1, NODE_2, NODE_3], etcdtui.prepared.id)


def test_abandoned_run_frees_its_locks_and_leaves_a_reminder_to_turn_the_guard_on(simulate):
    cluster, etcdtui = simulate(GUARD_OFF)
    operations = etcdtui.operations
    (interruption,) = operations.list_interrupted_runs()
    with pytest.raises(NotAllowed, match="reason"):
        operations.abandon(interruption, " ")
    operations.abandon(interruption, "the machine came back")
    cluster.advance(1)
    assert cluster.is_guard_off and not cluster.lock_holders
    assert "guard on" in list_keys(etcdtui.plan(REQUEST))
    (reminder,) = operations.list_guard_reminders()
    description = reminder.describe(reminder.since + 600)
    assert "has been off for 10 minutes" in description and "“Replace masternode3 in prod”" in description
    plan = etcdtui.plan(GuardRequest(reminder))
    assert plan.kind == KIND and "oc patch etcd/cluster" in " ".join(plan.steps[0].argv)
    etcdtui.complete(plan)
    assert not cluster.is_guard_off and not operations.list_guard_reminders()


@pytest.mark.parametrize("others", [{}, {"x": 1}])
def test_guard_turned_off_outside_etcdtui_can_be_turned_back_on(simulate, others):
    cluster, etcdtui = simulate()
    assert not find_external_reminders(etcdtui.monitor.view())
    cluster.store.patch(ETCDS, "cluster", {"spec": {"unsupportedConfigOverrides": others}})
    cluster.set_quorum_guard(off=True)
    (reminder,) = find_external_reminders(etcdtui.wait(1))
    assert "no run on this machine has left it off" in reminder.describe(cluster.now)
    assert not etcdtui.operations.list_guard_reminders()
    etcdtui.complete(etcdtui.plan(GuardRequest(reminder)))
    # An empty object would count as an override, and block updates of OpenShift.
    assert quorum_guard.get_overrides(cluster.store.find(ETCDS, "cluster")) == (others or None)


def test_plan_to_enable_the_quorum_guard_opens_debug_pods_to_lock_hosts_without_ssh(simulate):
    _, etcdtui = simulate(GUARD_OFF, ssh=False)
    plan = etcdtui.plan(GuardRequest(*etcdtui.operations.list_guard_reminders()))
    assert {"open masternode1", "open masternode2"} <= set(list_keys(plan))


def test_removal_rejected_by_etcd_advises_a_retry_blocks_new_replacements_and_can_be_resumed(simulate):
    cluster, etcdtui = simulate(GUARD_OFF)
    cluster.command_failures["remove"] = "etcdserver: unhealthy cluster"
    finished = etcdtui.resume(etcdtui.prepared, make_user())
    assert finished.ending is Ending.FAILED and "Wait a few seconds and try again" in finished.message
    assert cluster.is_guard_off and not list_removed_ids(cluster)
    assert get_refusal(etcdtui).code is Refusal.BUSY
    cluster.command_failures.clear()
    user = make_user().answers("remove", UserChoice.RETRY).leave_at("secrets", StepState.DONE)
    etcdtui.resume(etcdtui.prepared, user)
    assert list_removed_ids(cluster) == ["a3"]


@pytest.mark.parametrize(("left_after", "removed_ids"), [("remove", ["a3"]), ("guard off", [])])
def test_resumed_run_does_not_repeat_a_removal_by_itself_or_by_hand(simulate, left_after, removed_ids):
    cluster, etcdtui = simulate(planned(CRASHING, left_after))
    if not removed_ids:
        cluster.remove_member(NODE_3)
        etcdtui.wait(1)
    (interruption,) = etcdtui.operations.list_interrupted_runs(query_hosts=False)
    assert "“Replace masternode3 in prod” on prod was interrupted" in interruption.message
    assert set(cluster.lock_holders.values()) == {etcdtui.prepared.id}
    etcdtui.resume(etcdtui.prepared, make_user().leave_at("secrets", StepState.DONE))
    assert list_removed_ids(cluster) == removed_ids
    # After a removal by hand, no name was typed.
    assert [question.step for question in etcdtui.user.questions] == ([] if removed_ids else ["secrets"])


def test_resume_and_abandon_are_refused_in_read_only_mode(simulate, monkeypatch, capsys):
    cluster, first = simulate(GUARD_OFF)
    _, etcdtui = simulate.start_on(cluster, first.directory, read_only=True)
    monitor, operations = etcdtui.monitor, etcdtui.operations
    (interruption,) = operations.list_interrupted_runs(query_hosts=False)
    with pytest.raises(NotAllowed, match="read-only"):
        operations.resume(interruption)
    with pytest.raises(NotAllowed, match="read-only"):
        operations.abandon(interruption, "Not needed.")
    monkeypatch.setattr(resume, "open_cluster", lambda config: nullcontext((monitor, operations)))
    assert resume.resume_procedure(monitor.config, first.prepared.id, yes=True, as_json=False) == 2
    assert "refused   prod is open read-only" in capsys.readouterr().out
    assert not list_removed_ids(cluster)


REMOVAL = "“Remove masternode3 from the member list”"
THEN = "Its result is checked before the run continues."
COMMAND = ("command", {"argv": ["etcdctl"], "host": NODE_1})


@pytest.mark.parametrize(
    ("later_entries", "expected"),
    [
        ([], f"{REMOVAL} had not started."),  # a command is recorded before it runs
        ([COMMAND], f"{REMOVAL} had started. {THEN}"),
        (
            [COMMAND, ("ended", {"status": 0, "stdout": "removed"}), ("state", {"state": "verifying"})],
            f"The command of {REMOVAL} finished successfully. {THEN}",
        ),
        (
            [COMMAND, ("ended", {"status": 1, "stderr": "no"})],
            f"The command of {REMOVAL} finished with exit code 1. {THEN}",
        ),
    ],
)
def test_interrupted_run_shows_its_warnings_and_its_command_instead_of_the_answered_prompt(
    simulate, later_entries, expected
):
    cluster, etcdtui = simulate(planned(GONE))
    record, _ = etcdtui.journal.open_run(etcdtui.prepared, cluster.now)
    record.write(cluster.now, "state", "state", state="done", sentence="Slow.", facts={"warning": "Slow."})
    for kind, facts in (
        ("state", {"state": StepState.WAITING, "sentence": "Type masternode3 to remove it."}),
        ("answer", {"choice": "go", "text": NODE_3}),
        ("state", {"state": "running", "sentence": ""}),
        *later_entries,
    ):
        record.write(cluster.now, kind, "remove", **facts)
    record.close()
    (interruption,) = etcdtui.operations.list_interrupted_runs()
    assert interruption.current_state == expected
    assert "Type masternode3" not in interruption.details[2]
    assert etcdtui.operations.list_completed_steps(interruption) == [
        StepChanged("state", StepState.DONE, "Slow.", warning="Slow.")
    ]


def kill_at_line_of_every_step(etcdtui, number, written_share, line_counts):
    """Die after writing this share of a step's line with this number. Lines of no step count by kind."""
    open_record, program = etcdtui.journal._open_record, etcdtui.runtime

    def open_and_count_lines(*args, **options):
        record = open_record(*args, **options)
        append = record._append

        def append_or_die(data):
            entry = json.loads(data) if data.strip() else {"kind": "end of a torn line"}
            key = entry.get("step") or (entry["kind"],)
            line_counts[key] += 1
            if line_counts[key] != number:
                return append(data)
            append(data[: int(len(data) * written_share)])
            return program.kill()

        record._append = append_or_die
        return record

    etcdtui.journal._open_record = open_and_count_lines


def parametrize_kills(*rows):
    """A row is the case, the written share of the line, the line numbers, and those that CI runs."""
    kills = [
        pytest.param(case, number, share, marks=pytest.mark.tier("ci" if number in ci_numbers else "all"))
        for case, share, numbers, ci_numbers in rows
        for number in numbers
    ]
    return pytest.mark.parametrize(("case", "number", "written_share"), kills)


def leave_when_settled(user, step):
    """A step is skipped if the operator has done its work while etcdtui was dead."""
    endings = {(step, StepState.DONE), (step, StepState.SKIPPED)}
    user.when(
        lambda event: isinstance(event, StepChanged) and (event.step, event.state) in endings,
        lambda: user.run.leave(),
    )


def run_with_kills(simulate, case, number, written_share, last_step=None):
    """Resume after every kill, until the run ends or ``last_step`` is done."""
    cluster, etcdtui = simulate(lose_two_of_five, size=5) if case == TWO_OF_FIVE else simulate(planned(case))
    line_counts = Counter()
    while not any(run.ending for run in etcdtui.operations.list_runs()):
        kill_at_line_of_every_step(etcdtui, number, written_share, line_counts)
        start, user = etcdtui.resume if etcdtui.operations.list_runs() else etcdtui.run, make_user()
        if last_step:
            leave_when_settled(user, last_step)
        if start(etcdtui.prepared, user):
            break
        cluster.advance_until(lambda: cluster.state)
        etcdtui.start()
        assert etcdtui.operations.list_guard_reminders() or not cluster.is_guard_off
    deleted = [name for name in list_written(cluster, "delete") if name.startswith("prod-master")]
    assert len(deleted) == len(list_written(cluster, "create")) == {GONE: 1, CRASHING: 0}.get(case, 2)
    assert len(cluster.list_changes("mv")) == (2 if case == CRASHING else 0)
    return cluster, etcdtui, line_counts


@parametrize_kills(
    (GONE, 1, EARLY_LINES, [1]),
    (GONE, 0, EARLY_LINES, [7]),
    (GONE, 0.5, [1, 5], []),
    (CRASHING, 1, EARLY_LINES, [5]),
    (TWO_OF_FIVE, 1, [1, 3, 7, 15], [15]),
)
def test_replacement_killed_in_every_step_resumes_and_changes_everything_once(
    simulate, case, number, written_share
):
    cluster, etcdtui, _ = run_with_kills(simulate, case, number, written_share)
    assert [run.ending for run in etcdtui.operations.list_runs()] == [Ending.DONE]
    assert_replaced(cluster, etcdtui, *((("a4", "a5"), 5) if case == TWO_OF_FIVE else ()))
    assert len(cluster.live_machines) == len(cluster.voting_hosts)


@parametrize_kills(
    (GONE, 1, LATE_LINES, LATE_LINES[::3]),
    (GONE, 0, LATE_LINES, LATE_LINES[-4:-2]),
    (GONE, 0.5, LATE_LINES[::5], LATE_LINES[15:]),
    (CRASHING, 1, LATE_LINES, LATE_LINES[-4:-2]),
)
def test_replacement_killed_late_in_its_longest_steps_resumes_and_removes_the_member_once(
    simulate, case, number, written_share
):
    last_step = "machine new" if case == GONE else "redeploy"
    cluster, _, line_counts = run_with_kills(simulate, case, number, written_share, last_step)
    assert list_removed_ids(cluster) == ["a3"]
    assert number < LATE_LINES[-1] or max(line_counts.values()) < number, "the kills do not reach every line"
