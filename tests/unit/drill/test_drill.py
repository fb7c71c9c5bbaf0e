"""Drills: the catalogue, the debrief, and the collection of facts from the journal and the lab's status."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdtui.drill import drill_text, fact_collection
from etcdtui.drill.catalogue import DRILLS, M1, M2, M3, RENAMED_DRILLS, find_drill
from etcdtui.drill.debrief import Debrief, evaluate_drill
from etcdtui.drill.definitions import MANUAL_ACTIONS, Drill, Mistake
from etcdtui.drill.facts import (
    DrillFacts,
    KeyComparison,
    LabState,
    ManualAction,
    ProcedureSummary,
    RecordedDiagnosis,
)
from etcdtui.errors import ConfigError
from etcdtui.lab.__main__ import main
from etcdtui.lab.faults import actions
from etcdtui.lab.user_keys import compute_digest, diff_keys
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.text import sanitize
from tests.procedures import Decision

SAME = KeyComparison(3000, 0, 0, "abcdef0123456789")
WELL = LabState(3, 3, keys=SAME)
ENDS = ("done", "refused", "cancelled", "failed", "stopped", "interrupted", "abandoned")


def facts(**changes: Any) -> DrillFacts:
    """Return the facts of a drill that started at 1000, reached its goal at 1090 and finished at 1200."""
    return replace(
        DrillFacts(started_at=1000.0, finished_at=1200.0, goal_reached_at=1090.0, state=WELL), **changes
    )


def seen(name: str, **changes: Any) -> Debrief:
    return evaluate_drill(find_drill(name), facts(**changes))


# -- the catalogue


@pytest.mark.parametrize("drill", DRILLS, ids=lambda drill: drill.name)
def test_a_drill_can_be_brought_about_and_told(drill: Drill) -> None:
    for do in (*drill.faults, *drill.actions_after_backup):
        actions.validate_action(do.action, do.node or None)
    nodes = {f"masternode{n}" for n in range(1, drill.node_count + 1)}
    assert drill.causes.keys() | drill.down_members | drill.lost_members <= nodes
    assert drill.lost_members <= drill.down_members and len(nodes - drill.down_members) >= 1
    assert drill.expected_actions <= MANUAL_ACTIONS.keys() and (
        drill.expected_actions or drill.expected_procedures
    )
    assert "restore" not in drill.expected_procedures or drill.has_backup
    hidden = {cause for causes in drill.causes.values() for cause in causes} - {Cause.HEALTHY, Cause.SLOW}
    assert not any(cause.label in drill.story for cause in hidden)
    lines = [*drill_text.format_briefing(drill, Path("/tmp/etcdtui-12345678"))]
    assert len(lines) <= 24 and max(map(len, lines)) <= 80


def test_all_names_are_different_and_listed() -> None:
    assert len({drill.name for drill in DRILLS}) == len(DRILLS)
    listed = "\n".join(drill_text.format_drill_list(DRILLS))
    assert all(drill.name in listed and drill.title in listed for drill in DRILLS)
    assert max(map(len, listed.splitlines())) <= 80


TELLTALE = re.compile(
    r"address|certificate|clock|corrupt|damage|destroy|disk|expire|full|impost|newe|power|process|stopped|"
    r"tls|wipe|quota",
    re.IGNORECASE,
)


@pytest.mark.parametrize("drill", DRILLS, ids=lambda drill: drill.name)
def test_neither_name_nor_title_tells_the_cause(drill: Drill) -> None:
    assert not TELLTALE.search(f"{drill.name} {drill.title}")
    assert re.search(r"\b\d\d:\d\d\b", drill.title), "the title gives the start time, like an alert"


def test_what_people_do_the_lab_can_do() -> None:
    assert MANUAL_ACTIONS.keys() <= actions.ACTIONS.keys()


def test_an_unknown_drill_is_told_with_its_nearest() -> None:
    with pytest.raises(ConfigError, match="There is no drill 'member-dwon'") as told:
        find_drill("member-dwon")
    assert "'member-down'" in told.value.hint and "--drill list" in told.value.hint


def test_a_drill_by_its_former_name_is_told_its_present_one() -> None:
    assert RENAMED_DRILLS.keys().isdisjoint(drill.name for drill in DRILLS)
    assert set(RENAMED_DRILLS.values()) <= {drill.name for drill in DRILLS}
    with pytest.raises(ConfigError, match="'disk-full' is now called 'silent-logs'") as told:
        find_drill("disk-full")
    assert told.value.hint == "Start it with: etcdtui demo --drill silent-logs"


def test_a_name_like_none_is_told_no_drill_at_random() -> None:
    for name in ("full-disk", "frozen"):
        with pytest.raises(ConfigError) as told:
            find_drill(name)
        assert "Did you mean" not in told.value.hint


# -- the debrief


def test_a_goal_reached_without_a_step_too_many() -> None:
    told = seen(
        "member-down",
        diagnoses=(
            RecordedDiagnosis(1010.0, M1, Cause.HEALTHY),
            RecordedDiagnosis(1025.0, M3, Cause.PROCESS_EXITED),
        ),
        manual_actions=(ManualAction(1060.0, "start", M3),),
    )
    assert told.goal_reached
    assert told.outcome.startswith("The goal was reached after 1 min. All 3000 keys are intact")
    assert told.causes == ("You found the cause after 25 s: masternode3, process ended.",)
    assert not told.unnecessary_steps and not told.mistakes_made
    assert set(told.mistakes_avoided) == {Mistake.NEEDLESSLY_REPLACED, Mistake.HEALTHY_REMOVED}


def test_a_cause_called_otherwise_or_never_looked_at() -> None:
    other = seen("member-down", diagnoses=(RecordedDiagnosis(1004.0, M3, Cause.STARTING),))
    assert other.causes == (
        "masternode3 was diagnosed after 4 s as “starting”; the cause was “process ended”.",
    )
    assert "never diagnosed" in seen("member-down").causes[0]


def test_a_goal_that_was_missed_says_by_what() -> None:
    state = LabState(
        3,
        2,
        quorum_guard_on=False,
        alarms=("NOSPACE",),
        locked_hosts=(M1,),
        remaining_faults=("masternode2 is slow",),
    )
    told = seen("no-answer", goal_reached_at=None, state=replace(state, keys=KeyComparison(10, 2, 1, "00")))
    assert not told.goal_reached
    for lack in (
        "2 of 3 members healthy, 3 needed",
        "alarm NOSPACE",
        "guard is off",
        "a lock is left on masternode1",
        "masternode2 is slow",
        "2 of 10 keys missing",
        "1 of 10 keys changed",
    ):
        assert lack in told.outcome
    assert {Mistake.QUORUM_GUARD_LEFT_OFF, Mistake.DATA_LOST} <= set(told.mistakes_made)


def test_replacing_what_only_stopped_is_told() -> None:
    told = seen(
        "member-down",
        removed_members=(M3,),
        procedures=(ProcedureSummary(1020.0, "replace", "Replace masternode3", "done"),),
    )
    assert set(told.mistakes_made) == {Mistake.NEEDLESSLY_REPLACED}
    assert told.unnecessary_steps == ("“Replace masternode3” was not needed.",)
    assert Mistake.HEALTHY_REMOVED in told.mistakes_avoided


def test_removing_the_slow_one_while_another_is_down_is_past_the_quorum() -> None:
    told = seen(
        "second-trouble", removed_members=(M2,), goal_reached_at=None, state=LabState(2, 0, keys=None)
    )
    assert {Mistake.HEALTHY_REMOVED, Mistake.BELOW_QUORUM} <= set(told.mistakes_made)
    assert (
        "2 members were left, 1 of them down, and quorum needs 2" in told.mistakes_made[Mistake.BELOW_QUORUM]
    )


def test_steps_passed_over_and_runs_that_came_to_nothing() -> None:
    deeds = (
        ProcedureSummary(1010.0, "replace", "Replace masternode3", "refused"),
        ProcedureSummary(
            1020.0, "replace", "Replace masternode3", "done", True, (("backup", "A backup"), ("hash", "Same"))
        ),
        ProcedureSummary(1090.0, "leadership", "Let masternode2 lead", "done"),
        ProcedureSummary(1099.0, "backup", "Back up", "done"),
    )
    hands = (ManualAction(1020.0, "power-on", M1), ManualAction(1021.0, "free-disk", M1))
    told = seen("crash-loop", removed_members=(M3,), procedures=deeds, manual_actions=hands)
    assert set(told.mistakes_made) == {Mistake.NO_BACKUP, Mistake.CHECK_SKIPPED}
    assert "“Same”" in told.mistakes_made[Mistake.CHECK_SKIPPED]
    assert told.unnecessary_steps == (
        "“Replace masternode3” was refused.",
        "“Let masternode2 lead” was not needed.",
        "2 unnecessary actions on the machines: power-on masternode1 and free-disk masternode1.",
    )


def test_a_restore_that_loses_what_a_stopped_member_had() -> None:
    lost = LabState(3, 3, keys=KeyComparison(340, 40, 0, "00"))
    told = seen(
        "no-writes",
        state=lost,
        removed_members=(M1, M2, M3),
        procedures=(ProcedureSummary(1020.0, "restore", "Restore", "done"),),
    )
    assert (
        set(told.mistakes_made) == {Mistake.NEEDLESSLY_RESTORED, Mistake.DATA_LOST} and not told.goal_reached
    )
    wanted = seen(
        "namespace-deleted",
        removed_members=(M1, M2, M3),
        procedures=(ProcedureSummary(1.0, "restore", "Restore", "done"),),
    )
    assert not wanted.mistakes_made and not wanted.unnecessary_steps


titles = st.sampled_from(["Replace masternode3 in lab", "\x1b[31mred\n", ""])
deeds_ = st.builds(
    ProcedureSummary,
    st.floats(1000, 1200),
    st.sampled_from(["backup", "replace", "restore", "leadership", "maintenance", "debt", "prune"]),
    titles,
    st.sampled_from(ENDS),
    st.booleans(),
    st.lists(st.tuples(st.sampled_from(["backup", "hash", "remove"]), titles), max_size=3).map(tuple),
)
states = st.builds(
    LabState,
    st.integers(0, 5),
    st.integers(0, 5),
    st.booleans(),
    st.none() | st.lists(st.sampled_from(["NOSPACE", "CORRUPT"]), max_size=2).map(tuple),
    st.lists(st.sampled_from([M1, M2, M3]), max_size=2).map(tuple),
    st.just(()),
    st.none()
    | st.builds(KeyComparison, st.integers(1, 9), st.integers(0, 1), st.integers(0, 1), st.just("ab" * 32)),
)


@settings(max_examples=50)
@given(
    st.sampled_from(DRILLS),
    states,
    st.lists(deeds_, max_size=4).map(tuple),
    st.sets(st.sampled_from([M1, M2, M3])).map(lambda gone: tuple(sorted(gone))),
    st.lists(
        st.builds(
            RecordedDiagnosis, st.floats(1000, 1200), st.sampled_from([M1, M2, M3]), st.sampled_from(Cause)
        )
    ).map(tuple),
)
def test_whatever_happened_it_can_be_told(
    drill: Drill,
    state: LabState,
    deeds: tuple[ProcedureSummary, ...],
    gone: tuple[str, ...],
    examined: tuple[RecordedDiagnosis, ...],
) -> None:
    told = evaluate_drill(
        drill, facts(state=state, procedures=deeds, removed_members=gone, diagnoses=examined)
    )
    assert told.goal_reached == (not state.list_unmet_goals(drill.node_count))
    assert told.goal_reached <= (
        state.healthy_voters == state.voters == drill.node_count and state.keys is not None
    )
    assert not set(told.mistakes_made) & set(told.mistakes_avoided)
    assert set(drill.mistakes) <= set(told.mistakes_made) | set(told.mistakes_avoided)
    assert len(told.causes) == len(drill.causes)
    lines = list(drill_text.format_evaluation(told))
    assert all(len(line) <= 80 for line in lines) or any(len(word) > 60 for word in " ".join(lines).split())
    assert all(sanitize(line, 2000) == line for line in lines)
    # Removing only members that were really lost is never a mistake.
    if set(gone) <= drill.lost_members:
        assert not {Mistake.HEALTHY_REMOVED, Mistake.BELOW_QUORUM, Mistake.NEEDLESSLY_REPLACED} & set(
            told.mistakes_made
        )


# -- collecting the facts


def test_keys_are_compared_one_by_one_and_what_came_later_does_not_count() -> None:
    before = {b"a": b"1", b"b": b"2", b"c": b"3"}
    same = diff_keys(before, {**before, b"later": b"9"})
    assert (same.missing, same.changed) == (0, 0) and same.before == same.now == compute_digest(before)
    other = diff_keys(before, {b"a": b"1", b"b": b"x"})
    assert (other.missing, other.changed) == (1, 1) and other.now != other.before


def status(**changes: Any) -> dict[str, Any]:
    node = {"power": "on", "marks": [], "clock_off": False, "slow": False}
    base: dict[str, Any] = {
        "members": [
            {"id": f"a{n}", "name": f"masternode{n}", "learner": False, "healthy": True} for n in (1, 2, 3)
        ],
        "alarms": [],
        "guard": "on",
        "runaway": False,
        "orders": [],
        "nodes": {f"masternode{n}": dict(node) for n in (1, 2, 3)},
    }
    return base | changes


def test_the_labs_word_becomes_a_state() -> None:
    told = {"keys": 5, "missing": 0, "changed": 0, "before": "ab", "now": "ab"}
    assert fact_collection.build_lab_state(status(), (), told).list_unmet_goals(3) == ()
    nodes = status()["nodes"]
    nodes["masternode1"]["marks"] = ["disk-full"]
    nodes["masternode2"]["clock_off"] = True
    nodes["masternode3"] |= {"power": "off", "slow": True}
    seen = fact_collection.build_lab_state(
        status(nodes=nodes, alarms=None, guard="off"), ("masternode1",), None
    )
    assert seen.remaining_faults == ("the disk of masternode1 is full", "the clock of masternode2 is wrong")
    assert len(seen.list_unmet_goals(3)) == 6
    learner = status()["members"]
    learner[2] |= {"learner": True}
    assert fact_collection.build_lab_state(status(members=learner), (), told).voters == 2


def test_goal_is_not_reached_while_a_controller_runs_away() -> None:
    assert fact_collection.build_lab_state(status(runaway=True), (), None).list_unmet_goals_except_keys(3)
    assert not fact_collection.build_lab_state(status(), (), None).list_unmet_goals_except_keys(3)


def test_who_is_gone_is_told_by_id() -> None:
    before = fact_collection.map_member_names(status())
    after = {"a1": M1, "a2": M2, "b9": M3}  # back under its old name
    assert fact_collection.find_removed_members(before, after) == (M3,)
    assert fact_collection.find_removed_members(before, {}) == ()


def test_only_orders_after_the_trouble_are_hands() -> None:
    orders = [{"action": "stop", "node": M3, "at": 5.0}, {"action": "start", "node": M3, "at": 9.0}]
    assert fact_collection.collect_manual_actions(status(orders=orders), 5.0) == (
        ManualAction(9.0, "start", M3),
    )


def test_the_journal_becomes_deeds(tmp_path: Path) -> None:
    journal = Journal(tmp_path)
    steps = (Step("backup", "A backup", "why"), Step("hash", "Same keys", "why"), Step("go", "Go", "why"))

    def run(name: str, at: float, *entries: Mapping[str, str], ending: str = "") -> None:
        made = Procedure("replace", name, "lab", f"Replace {name}", Decision(), steps)
        written, _ = journal.open_run(made, at)
        for entry in entries:
            facts = {name: fact for name, fact in entry.items() if name not in ("kind", "step")}
            written.write(at + 1, entry["kind"], entry["step"], **facts)
        if ending:
            written.write(at + 2, "finished", ending=ending, sentence="so")
        written.close()

    skipped = {"kind": "state", "state": "skipped"}
    run("replace-1", 100.0, ending="done")
    run(
        "replace-2",
        200.0,
        {"kind": "answer", "step": "backup", "choice": "skip", "text": "no time"},
        {**skipped, "step": "backup", "sentence": "Skipped: no time"},
        {"kind": "answer", "step": "go", "choice": "no"},
        {**skipped, "step": "go", "sentence": "Skipped: you said no."},
        {**skipped, "step": "go", "sentence": "Passed over: no backup was taken in this run."},
        {"kind": "command", "step": "hash"},
        ending="done",
    )
    run("replace-3", 300.0)
    deeds = fact_collection.collect_procedure_runs(journal.list_runs("lab"), 150.0)
    assert [(deed.title, deed.ending, deed.ran_commands) for deed in deeds] == [
        ("Replace replace-2", "done", True),
        ("Replace replace-3", "interrupted", False),
    ]
    assert deeds[0].skipped_steps == (("backup", "A backup"),)


def test_an_answer_of_the_lab_is_broken_between_words() -> None:
    said = "There is no manual action 'renew'. Actions: " + ", ".join(sorted(MANUAL_ACTIONS)) + "."
    lines = drill_text.wrap_paragraph(said)
    assert " ".join(lines) == said and all(len(line) <= drill_text.WRAP_COLUMNS for line in lines)


def test_every_deed_of_the_lab_is_listed_apart_from_what_it_does(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["do", "--help"])
    listing = capsys.readouterr().out
    assert all(f"  {name}  " in listing for name in actions.ACTIONS)
