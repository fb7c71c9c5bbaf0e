"""Which events share a line of the history, and which never do."""

import math
from dataclasses import replace

import pytest

from etcdtui.config.operator_process import OperatorProcess
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import OPEN_RESTORE_KEY, Finding, Severity
from etcdtui.procedures.engine.finished_runs import FinishedRun
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, Rank
from etcdtui.procedures.reports.history.expectations import EFFECTS_BY_RUN_KIND, REBOOT_EFFECTS, make_rollout
from etcdtui.procedures.reports.history.finding_entries import list_finding_entries
from etcdtui.procedures.reports.history.grouping import group_entries
from etcdtui.procedures.reports.history.run_entries import list_run_entries
from etcdtui.procedures.reports.timeline import FindingEvent

NOW = 2000
RUN = HistoryEntry(
    50,
    900,
    "run",
    nodes=("m3",),
    rank=Rank.RUN,
    expects=EFFECTS_BY_RUN_KIND["restore"],
    active_periods=((100, 400), (700, 900)),
)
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
        alert=Alert.MEMBERS_DOWN,
    )


def make_boot(node, at):
    return HistoryEntry(
        at,
        at,
        f"{node} booted",
        kind=Disruption.BOOT,
        nodes=(node,),
        rank=Rank.REBOOT,
        expects=REBOOT_EFFECTS,
    )


def report(finding, start, end=None, *, is_solved=True):
    ending = [FindingEvent(end, False, finding, is_solved)] if end else []
    return [FindingEvent(start, True, finding), *ending]


def list_lines(changes, *entries):
    return [entry.describe(NOW) for entry in group_entries((*entries, *list_finding_entries(changes, 0)))][
        ::-1
    ]


@pytest.mark.parametrize(
    "finding", [make_failure(), make_failure(Cause.DATA_WIPED), make_failure(Cause.STOPPING, "m1")]
)
def test_run_holds_its_expected_effect(finding):
    assert list_lines(report(finding, 200, 230), RUN) == ["run"]


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param(report(make_failure(node="m1"), 200, 230), id="other node"),
        pytest.param(report(make_failure(Cause.DISK_FULL), 200, 230), id="other cause"),
        pytest.param(report(make_failure(Cause.NODE_DOWN), 200, 230), id="host down"),
        pytest.param(report(make_failure(), 60, 230), id="before the first change"),
        pytest.param(report(make_failure(), 500, 530), id="while interrupted"),
        pytest.param(report(make_failure(), 800), id="outlasts it"),
        pytest.param(report(make_failure(Cause.STOPPING, "m1"), 200, 800), id="long stop"),
        pytest.param(
            report(make_failure(Cause.STOPPING, "m1"), 200, 230, is_solved=False), id="return unseen"
        ),
        pytest.param(report(QUORUM_LOST, 200, 230), id="quorum"),
    ],
)
def test_unexpected_fault_during_a_run_keeps_its_line(changes):
    assert len(list_lines(changes, RUN)) == 2


def test_new_fault_of_a_member_that_is_being_restored_is_named():
    killed = replace(make_failure(Cause.OUT_OF_MEMORY), summary="Restoring.", effect_of=(OPEN_RESTORE_KEY,))
    changes = report(make_failure(Cause.MANIFEST_MISSING), 200) + report(killed, 210, 240)
    assert list_lines(changes, RUN) == ["run", "m3: out of memory (lasted 30 s)"]


def test_rollout_holds_a_restart_until_it_is_overdue():
    restart = replace(
        make_failure(Cause.ROLLOUT), code=FindingCode.WORK_IN_PROGRESS, severity=Severity.ADVICE
    )
    changes, rollout = (
        report(make_failure(), 200) + report(restart, 205),
        make_rollout("etcd", 80, math.inf, Outcome.ONGOING),
    )
    assert list_lines(changes, rollout) == ["Rollout of etcd (32 min so far)"]
    assert list_lines(changes + report(make_failure(), 800), rollout)[1:] == ["m3: down (20 min so far)"]


def test_reboot_holds_an_absence_only_if_the_member_was_seen_to_return():
    down, boot = make_failure(Cause.NODE_DOWN), make_boot("m3", 300)
    assert list_lines(report(down, 100, 340), boot) == ["m3 went down and rebooted (lasted 4 min)"]
    assert list_lines(report(down, 100, 340, is_solved=False), boot) == [
        "m3: node-down (no longer reported after 4 min)",
        "m3 booted",
    ]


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


def test_damaged_record_on_a_host_is_listed_but_explains_nothing():
    run = FinishedRun("restore-1", "restore", "Restore", OperatorProcess("ann", "desk", 1), 100, 220, b"x")
    (entry,) = list_run_entries((), (run, replace(run, id="restore-2", finished_at=1e300)), NOW)
    assert (entry.describe(NOW), entry.expects) == ("Restore: done, by ann@desk (2 min)", frozenset())


@pytest.mark.parametrize(("cause", "line_count"), [(None, 1), (Cause.OUT_OF_MEMORY, 2)])
def test_brief_outage_holds_only_an_undiagnosed_absence(cause, line_count):
    assert (
        len(list_lines(report(QUORUM_LOST, 100, 103) + report(make_failure(cause), 100, 103))) == line_count
    )


@pytest.mark.parametrize(("seconds", "line_count"), [(1, 1), (60, 2)])
def test_run_holds_a_lost_peer_from_the_log_only_if_it_was_brief(seconds, line_count):
    lost = HistoryEntry(
        200, 200 + seconds, "lost", Severity.WARNING, kind=Disruption.MEMBER_AWAY, nodes=("m1",)
    )
    assert len(list_lines([], RUN, lost)) == line_count


@pytest.mark.parametrize(
    ("kind", "seconds", "line_count"), [("restore", 1, 1), ("restore", 60, 3), ("replace", 1, 3)]
)
def test_new_cluster_id_is_expected_only_for_a_moment_of_a_restore(kind, seconds, line_count):
    split = Finding(FindingCode.CLUSTER_IDS_DIFFER, "cluster-ids", Severity.CRITICAL, "Split.")
    changes = report(split, 200, 200 + seconds) + report(
        make_failure(Cause.ADDRESS_REUSED), 200, 200 + seconds
    )
    assert len(list_lines(changes, replace(RUN, expects=EFFECTS_BY_RUN_KIND[kind]))) == line_count
