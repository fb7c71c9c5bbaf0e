"""Which events share a line of the history, and which never do."""

from dataclasses import replace

import pytest

from etcdtui.config.operator_process import OperatorProcess
from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import OPEN_RESTORE_KEY, Finding, Severity
from etcdtui.procedures.engine.finished_runs import FinishedRun
from etcdtui.procedures.reports.history.entry import HistoryEntry
from etcdtui.procedures.reports.history.finding_entries import list_finding_entries
from etcdtui.procedures.reports.history.repeats import merge_entries
from etcdtui.procedures.reports.history.run_entries import list_run_entries
from etcdtui.procedures.reports.timeline import FindingEvent

NOW = 2000
RUN = HistoryEntry(50, 900, "run")
QUORUM_LOST = Finding(FindingCode.QUORUM_LOST, "quorum", Severity.CRITICAL, "Quorum lost.")


def make_failure(cause=None, node="m3"):
    summary = f"{node}: {cause or 'down'}."
    return Finding(
        FindingCode.MEMBER_FAILED,
        node,
        Severity.CRITICAL,
        summary,
        subject=node,
        member_id=1,
        cause=cause,
    )


def make_boot(node, at):
    return HistoryEntry(at, at, f"{node} booted", kind=Disruption.BOOT, nodes=(node,))


def report(finding, start, end=None, *, is_solved=True):
    ending = [FindingEvent(end, False, finding, is_solved)] if end else []
    return [FindingEvent(start, True, finding), *ending]


def list_lines(changes, *entries):
    return [entry.describe(NOW) for entry in merge_entries((*entries, *list_finding_entries(changes, 0)))][
        ::-1
    ]


def test_simultaneous_events_keep_their_own_lines():
    changes = report(make_failure(Cause.NODE_DOWN), 200, 230) + report(QUORUM_LOST, 201, 230)
    assert list_lines(changes, RUN, make_boot("m3", 220)) == [
        "run",
        "m3: node-down (lasted 30 s)",
        "Quorum lost (lasted 29 s)",
        "m3 booted",
    ]


def test_restart_becomes_a_fault_once_it_is_overdue():
    restart = replace(
        make_failure(Cause.ROLLOUT), code=FindingCode.WORK_IN_PROGRESS, severity=Severity.ADVICE
    )
    changes = report(make_failure(), 200) + report(restart, 205)
    assert list_lines(changes) == ["m3: rollout (30 min so far)"]
    assert list_lines(changes + report(make_failure(), 800))[1:] == ["m3: down (20 min so far)"]


def test_new_fault_of_a_member_that_is_being_restored_is_named():
    killed = replace(make_failure(Cause.OUT_OF_MEMORY), summary="Restoring.", effect_of=(OPEN_RESTORE_KEY,))
    changes = report(make_failure(Cause.MANIFEST_MISSING), 200) + report(killed, 210, 240)
    assert list_lines(changes, RUN)[-1] == "m3: out of memory (lasted 30 s)"


def test_boots_share_a_line_whose_limit_is_rounded_up():
    assert list_lines([], make_boot("m1", 100), make_boot("m2", 211)) == ["m1 and m2 booted (within 2 min)"]


@pytest.mark.parametrize(
    ("end", "is_solved", "note"),
    [(140, True, "40 s"), (140, False, "40 s, end not seen"), (None, False, "32 min, ongoing")],
)
def test_repeats_are_counted_with_the_state_of_the_last(end, is_solved, note):
    changes = report(make_failure(), 100, 110) + report(make_failure(), 130, end, is_solved=is_solved)
    assert list_lines(changes) == [f"m3: down (2 times within {note})"]


def test_late_source_is_an_event_only_after_the_start():
    late = Finding(FindingCode.API_INCOMPLETE, "not-read", Severity.WARNING, "Not read: the API.")
    assert list_lines(report(late, 5, 9) + report(late, 100, 107)) == ["Not read: the API (lasted 7 s)"]


def test_fault_that_was_there_at_the_start_has_no_exact_duration():
    assert list_lines(report(QUORUM_LOST, 2, 130)) == ["Quorum lost (lasted at least 2 min)"]


def test_damaged_record_on_a_host_is_listed_without_notes():
    run = FinishedRun("restore-1", "restore", "Restore", OperatorProcess("ann", "desk", 1), 100, 220, b"x")
    (entry,) = list_run_entries((), (run, replace(run, id="restore-2", finished_at=1e300)), NOW)
    assert (entry.describe(NOW), entry.details) == ("Restore: done, by ann@desk (2 min)", ())


def test_member_that_looks_cut_off_while_it_returns_keeps_its_diagnosis():
    changes = report(make_failure(Cause.PROCESS_EXITED), 200) + report(make_failure(Cause.CUT_OFF), 220, 221)
    assert list_lines(changes) == ["m3: process-ended (lasted 21 s)"]


@pytest.mark.parametrize(
    ("cut_off_at", "end", "lines"),
    [
        (258, 260, ["m3: down (lasted 1 min)"]),
        (245, 260, ["m3: down (lasted 1 min)", "m3: cut-off (lasted 15 s)"]),
        (205, 260, ["m3: cut-off (lasted 1 min)"]),
    ],
)
def test_member_is_called_cut_off_only_for_the_time_when_it_ran(cut_off_at, end, lines):
    changes = report(make_failure(), 200) + report(make_failure(Cause.CUT_OFF), cut_off_at, end)
    assert list_lines(changes) == lines


def test_fault_that_drops_out_of_sight_for_one_poll_is_one_entry():
    changes = report(QUORUM_LOST, 100, 110, is_solved=False) + report(QUORUM_LOST, 111, 140)
    assert list_lines(changes) == ["Quorum lost (lasted 40 s)"]


@pytest.mark.parametrize(
    ("causes", "start", "line_count"),
    [
        ((Cause.DATA_DAMAGED, Cause.DATA_DAMAGED), 205, 1),
        ((Cause.DATA_DAMAGED, Cause.DATA_DAMAGED), 260, 2),
        ((Cause.DATA_DAMAGED, Cause.DATA_WIPED), 205, 2),
        ((Cause.CRASH_LOOP, Cause.CRASH_LOOP), 205, 2),
    ],
)
def test_members_share_a_line_only_if_they_fail_together_for_one_known_reason(causes, start, line_count):
    changes = report(make_failure(causes[0], "m2"), 200, 400) + report(make_failure(causes[1]), start, 400)
    assert len(list_lines(changes)) == line_count


def test_lack_of_a_backup_is_no_event():
    missing = Finding(FindingCode.BACKUP_MISSING, "backup", Severity.WARNING, "No backup found.")
    assert list_lines(report(missing, 100, 200)) == []


def test_members_that_recover_at_different_times_share_only_the_shorter_duration():
    changes = report(make_failure(Cause.OUT_OF_MEMORY, "m1"), 100, 130)
    changes += report(make_failure(Cause.OUT_OF_MEMORY), 100, 1900)
    assert list_lines(changes) == ["m1: out-of-memory. Also on m3 (lasted at least 30 s)"]


def make_slowness(number, summary, cause=None, *, includes=(), severity=Severity.WARNING):
    keys = tuple(f"slow-{other}" for other in includes)
    finding = Finding(FindingCode.MEMBER_SLOW, f"slow-{number}", severity, summary, subject=f"m{number}")
    return replace(finding, cause=cause, effect_keys=keys, harms_clients=True)


def test_slowness_of_all_members_is_one_line_with_the_name_of_its_cause():
    changes = [
        *report(make_slowness(1, "m1 is slow, cause unknown"), 200),
        *report(make_slowness(2, "All are short of CPU", Cause.SHORT_OF_CPU, includes=(1, 3)), 300),
        *report(make_slowness(3, "All are delayed, cause unknown", includes=(1, 2)), 400),
    ]
    assert list_lines(changes) == ["All are short of CPU (30 min so far)"]


def test_slowness_takes_the_name_of_a_late_cause_and_keeps_it_when_it_gets_worse():
    changes = [
        *report(make_slowness(1, "m1 is slow", severity=Severity.ADVICE), 200),
        *report(make_slowness(1, "Slow disk on m1", Cause.SLOW_DISK, severity=Severity.ADVICE), 500),
        *report(make_slowness(1, "m1 is slow"), 800),
    ]
    assert list_lines(changes) == ["Slow disk on m1 (30 min so far)"]


@pytest.mark.parametrize("number", [1, 2])
def test_cured_cause_of_slowness_keeps_its_line_when_another_follows(number):
    changes = [
        *report(make_slowness(1, "Slow disk on m1", Cause.SLOW_DISK), 200),
        *report(make_slowness(1, "m1 is slow, cause unknown", Cause.SLOW), 300),
        *report(make_slowness(number, "Short of CPU", Cause.SHORT_OF_CPU, includes=(1,)), 400),
    ]
    entries = merge_entries(tuple(list_finding_entries(changes, 0)))
    assert [(entry.start, entry.text) for entry in entries] == [
        (400, "Short of CPU"),
        (200, "Slow disk on m1"),
    ]


def test_later_slowness_without_a_cause_does_not_hide_the_cured_one():
    changes = [
        *report(make_slowness(1, "Slow disk on m1", Cause.SLOW_DISK), 200, 260),
        *report(make_slowness(1, "m1 is slow, cause unknown", Cause.SLOW), 300),
    ]
    assert list_lines(changes)[0] == "Slow disk on m1 (lasted 1 min)"


@pytest.mark.parametrize(("includes", "first_end"), [((), None), ((1,), 250)])
def test_separate_or_earlier_slowness_keeps_its_line(includes, first_end):
    changes = [
        *report(make_slowness(1, "Slow disk on m1", Cause.SLOW_DISK), 200, first_end),
        *report(make_slowness(2, "m2 is short of CPU", Cause.SHORT_OF_CPU, includes=includes), 300),
    ]
    assert len(list_lines(changes)) == 2
