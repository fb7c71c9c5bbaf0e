"""Drills: the catalogue, the debrief, and the collection of facts from the journal and the lab's status."""

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.drill import drill_text, fact_collection
from etcdtui.drill.catalogue import DRILLS, M1, M2, M3, find_drill
from etcdtui.drill.debrief import Debrief, evaluate_drill
from etcdtui.drill.definitions import MANUAL_ACTIONS, Mistake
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
from tests.support.procedures.fakes import FakeDecision
from tests.support.tiers import scale_examples

UNCHANGED_KEYS = KeyComparison(3000, 0, 0, "abcdef0123456789")
HEALTHY_STATE = LabState(3, 3, keys=UNCHANGED_KEYS)
RUN_ENDINGS = ("done", "refused", "cancelled", "failed", "stopped", "interrupted", "abandoned")


def make_facts(**changes: Any) -> DrillFacts:
    """Return the facts of a drill that started at 1000, reached its goal at 1090 and finished at 1200."""
    return replace(
        DrillFacts(started_at=1000.0, finished_at=1200.0, goal_reached_at=1090.0, state=HEALTHY_STATE),
        **changes,
    )


def evaluate_named_drill(name: str, **changes: Any) -> Debrief:
    return evaluate_drill(find_drill(name), make_facts(**changes))


# -- the catalogue


@pytest.mark.parametrize("drill", DRILLS, ids=lambda drill: drill.name)
def test_drill_definition_is_consistent_and_its_briefing_fits_the_screen(drill):
    for order in (*drill.faults, *drill.actions_after_backup):
        actions.validate_action(order.action, order.node or None)
    nodes = {f"masternode{n}" for n in range(1, drill.node_count + 1)}
    assert drill.causes.keys() | drill.down_members | drill.lost_members <= nodes
    assert drill.lost_members <= drill.down_members and len(nodes - drill.down_members) >= 1
    assert drill.expected_actions <= MANUAL_ACTIONS.keys() and (
        drill.expected_actions or drill.expected_procedures
    )
    assert "restore" not in drill.expected_procedures or drill.has_backup
    hidden_causes = {cause for causes in drill.causes.values() for cause in causes} - {
        Cause.HEALTHY,
        Cause.SLOW,
    }
    assert not any(cause.label in drill.story for cause in hidden_causes)
    lines = [*drill_text.format_briefing(drill, Path("/tmp/etcdtui-12345678"))]
    assert len(lines) <= 24 and max(map(len, lines)) <= 80


def test_drill_names_are_unique_and_all_appear_in_the_list():
    assert len({drill.name for drill in DRILLS}) == len(DRILLS)
    listed = "\n".join(drill_text.format_drill_list(DRILLS))
    assert all(drill.name in listed and drill.title in listed for drill in DRILLS)
    assert max(map(len, listed.splitlines())) <= 80


SPOILER_PATTERN = re.compile(
    r"address|certificate|clock|corrupt|damage|destroy|disk|expire|full|impost|newe|power|process|stopped|"
    r"tls|wipe|quota",
    re.IGNORECASE,
)


@pytest.mark.parametrize("drill", DRILLS, ids=lambda drill: drill.name)
def test_drill_name_and_title_do_not_reveal_the_cause(drill):
    name = "" if drill.name == "power-cut" else drill.name  # everybody knows of it, but not what it broke
    assert not SPOILER_PATTERN.search(f"{name} {drill.title}")
    assert re.search(r"\b\d\d:\d\d\b", drill.title), "the title gives the start time, like an alert"


def test_every_manual_action_that_drills_offer_is_implemented_by_the_lab():
    assert MANUAL_ACTIONS.keys() <= actions.ACTIONS.keys()


def test_misspelled_drill_name_suggests_the_closest_match():
    with pytest.raises(ConfigError, match="There is no drill 'member-dwon'") as caught:
        find_drill("member-dwon")
    assert "'member-down'" in caught.value.hint and "--drill list" in caught.value.hint


def test_drill_name_without_a_close_match_gets_no_suggestion():
    for name in ("full-disk", "frozen"):
        with pytest.raises(ConfigError) as caught:
            find_drill(name)
        assert "Did you mean" not in caught.value.hint


# -- the debrief


def test_debrief_of_a_flawless_drill_lists_no_mistakes_or_extra_steps():
    debrief = evaluate_named_drill(
        "member-down",
        diagnoses=(
            RecordedDiagnosis(1010.0, M1, Cause.HEALTHY),
            RecordedDiagnosis(1025.0, M3, Cause.PROCESS_EXITED),
        ),
        manual_actions=(ManualAction(1060.0, "start", M3),),
    )
    assert debrief.goal_reached
    assert debrief.outcome.startswith("The goal was reached after 1 minute. All 3000 keys are intact")
    assert debrief.causes == ("You found the cause after 25 seconds: masternode3, process ended.",)
    assert not debrief.unnecessary_steps and not debrief.mistakes_made
    assert set(debrief.mistakes_avoided) == {Mistake.NEEDLESSLY_REPLACED, Mistake.HEALTHY_REMOVED}


KIND_BY_INSTRUCTION = {
    "press f": "repair",
    "press x": "replace",
    "press r, then enter": "quorum-restore",
    "(press r)": "restore",
    ":recover": "recover",
    "clear the alarm": "nospace",
    "transfer leadership": "leadership",
}


@pytest.mark.parametrize("drill", DRILLS, ids=lambda drill: drill.name)
def test_doing_what_the_solution_says_gives_a_clean_debrief(drill):
    solution = drill.solution.lower()
    kinds = [kind for instruction, kind in KIND_BY_INSTRUCTION.items() if instruction in solution]
    runs = [ProcedureSummary(1010.0, kind, kind, "done") for kind in kinds]
    if drill.name == "quorum-lost":  # skipping a backup that cannot be taken is no mistake
        runs = [replace(run, skipped_steps=(("backup", "A backup"),), could_back_up=False) for run in runs]
    actions = [ManualAction(1020.0, name, "") for name in re.findall(r"lab action: ([\w-]+)", solution)]
    assert runs or actions
    debrief = evaluate_named_drill(
        drill.name,
        state=LabState(drill.node_count, drill.node_count, keys=UNCHANGED_KEYS),
        procedures=tuple(runs),
        manual_actions=tuple(actions),
        removed_members=tuple(drill.down_members) if "replace" in kinds else (),
    )
    assert (debrief.unnecessary_steps, debrief.mistakes_made) == ((), {})


def test_debrief_reports_a_wrong_or_missing_diagnosis():
    other = evaluate_named_drill("member-down", diagnoses=(RecordedDiagnosis(1004.0, M3, Cause.STARTING),))
    assert other.causes == (
        "masternode3 was diagnosed after 4 seconds as “starting”; the cause was “process ended”.",
    )
    assert evaluate_named_drill("member-down").causes == (
        "The diagnosis for masternode3 was “process ended”.",
    )


def test_debrief_of_an_unsolved_drill_lists_every_unmet_condition():
    state = LabState(
        3,
        2,
        quorum_guard_on=False,
        alarms=("NOSPACE",),
        locked_hosts=(M1,),
        remaining_faults=("masternode2 is slow",),
    )
    debrief = evaluate_named_drill(
        "no-answer", goal_reached_at=None, state=replace(state, keys=KeyComparison(10, 2, 1, "00"))
    )
    assert not debrief.goal_reached
    for unmet in (
        "2 of 3 members healthy, 3 needed",
        "alarm NOSPACE",
        "guard is off",
        "a lock is left on masternode1",
        "masternode2 is slow",
        "2 of 10 keys missing",
        "1 of 10 keys changed",
    ):
        assert unmet in debrief.outcome
    assert {Mistake.QUORUM_GUARD_LEFT_OFF, Mistake.DATA_LOST} <= set(debrief.mistakes_made)


def test_replacing_a_member_that_only_stopped_counts_as_a_mistake():
    debrief = evaluate_named_drill(
        "member-down",
        removed_members=(M3,),
        procedures=(ProcedureSummary(1020.0, "replace", "Replace masternode3", "done"),),
    )
    assert set(debrief.mistakes_made) == {Mistake.NEEDLESSLY_REPLACED}
    assert debrief.unnecessary_steps == ("“Replace masternode3” was not needed.",)
    assert Mistake.HEALTHY_REMOVED in debrief.mistakes_avoided


def test_removing_a_slow_member_while_another_is_down_counts_as_breaking_quorum():
    debrief = evaluate_named_drill(
        "second-trouble", removed_members=(M2,), goal_reached_at=None, state=LabState(2, 0, keys=None)
    )
    assert {Mistake.HEALTHY_REMOVED, Mistake.BELOW_QUORUM} <= set(debrief.mistakes_made)
    assert (
        "2 members were left, 1 of them down, and quorum needs 2"
        in debrief.mistakes_made[Mistake.BELOW_QUORUM]
    )


def test_debrief_lists_skipped_steps_refused_procedures_and_unneeded_actions():
    procedures = (
        ProcedureSummary(1010.0, "replace", "Replace masternode3", "refused"),
        ProcedureSummary(
            1020.0, "replace", "Replace masternode3", "done", True, (("backup", "A backup"), ("hash", "Same"))
        ),
        ProcedureSummary(1090.0, "leadership", "Let masternode2 lead", "done"),
        ProcedureSummary(1099.0, "backup", "Back up", "done"),
    )
    manual_actions = (ManualAction(1020.0, "power-on", M1), ManualAction(1021.0, "free-disk", M1))
    debrief = evaluate_named_drill(
        "crash-loop", removed_members=(M3,), procedures=procedures, manual_actions=manual_actions
    )
    assert set(debrief.mistakes_made) == {Mistake.NO_BACKUP, Mistake.CHECK_SKIPPED}
    assert "“Same”" in debrief.mistakes_made[Mistake.CHECK_SKIPPED]
    assert debrief.unnecessary_steps == (
        "“Replace masternode3” was refused.",
        "“Let masternode2 lead” was not needed.",
        "2 unnecessary actions on the machines: power-on masternode1 and free-disk masternode1.",
    )


def test_restore_counts_as_a_mistake_only_in_a_drill_that_does_not_need_it():
    lost = LabState(3, 3, keys=KeyComparison(340, 40, 0, "00"))
    debrief = evaluate_named_drill(
        "no-writes",
        state=lost,
        removed_members=(M1, M2, M3),
        procedures=(ProcedureSummary(1020.0, "restore", "Restore", "done"),),
    )
    assert (
        set(debrief.mistakes_made) == {Mistake.NEEDLESSLY_RESTORED, Mistake.DATA_LOST}
        and not debrief.goal_reached
    )
    needed_restore = evaluate_named_drill(
        "namespace-deleted",
        removed_members=(M1, M2, M3),
        procedures=(ProcedureSummary(1.0, "restore", "Restore", "done"),),
    )
    assert not needed_restore.mistakes_made and not needed_restore.unnecessary_steps


titles = st.sampled_from(["Replace masternode3 in lab", "\x1b[31mred\n", ""])
procedure_summaries = st.builds(
    ProcedureSummary,
    st.floats(1000, 1200),
    st.sampled_from(["backup", "replace", "restore", "leadership", "maintenance", "debt", "prune"]),
    titles,
    st.sampled_from(RUN_ENDINGS),
    st.booleans(),
    st.lists(st.tuples(st.sampled_from(["backup", "hash", "remove"]), titles), max_size=3).map(tuple),
)
lab_states = st.builds(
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


@scale_examples(0.5)
@given(
    st.sampled_from(DRILLS),
    lab_states,
    st.lists(procedure_summaries, max_size=4).map(tuple),
    st.sets(st.sampled_from([M1, M2, M3])).map(lambda removed: tuple(sorted(removed))),
    st.lists(
        st.builds(
            RecordedDiagnosis, st.floats(1000, 1200), st.sampled_from([M1, M2, M3]), st.sampled_from(Cause)
        )
    ).map(tuple),
)
def test_debrief_is_consistent_and_printable_for_any_facts(drill, state, procedures, removed, diagnoses):
    debrief = evaluate_drill(
        drill, make_facts(state=state, procedures=procedures, removed_members=removed, diagnoses=diagnoses)
    )
    assert debrief.goal_reached == (not state.list_unmet_goals(drill.node_count))
    assert debrief.goal_reached <= (
        state.healthy_voters == state.voters == drill.node_count and state.keys is not None
    )
    assert not set(debrief.mistakes_made) & set(debrief.mistakes_avoided)
    assert set(drill.mistakes) <= set(debrief.mistakes_made) | set(debrief.mistakes_avoided)
    assert len(debrief.causes) == len(drill.causes)
    lines = list(drill_text.format_evaluation(debrief))
    assert all(len(line) <= 80 for line in lines) or any(len(word) > 60 for word in " ".join(lines).split())
    assert all(sanitize(line, 2000) == line for line in lines)
    # Removing only members that were really lost is never a mistake.
    if set(removed) <= drill.lost_members:
        assert not {Mistake.HEALTHY_REMOVED, Mistake.BELOW_QUORUM, Mistake.NEEDLESSLY_REPLACED} & set(
            debrief.mistakes_made
        )


# -- collecting the facts


def test_key_comparison_counts_missing_and_changed_keys_but_ignores_new_keys():
    before = {b"a": b"1", b"b": b"2", b"c": b"3"}
    same = diff_keys(before, {**before, b"later": b"9"})
    assert (same.missing, same.changed) == (0, 0) and same.before == same.now == compute_digest(before)
    other = diff_keys(before, {b"a": b"1", b"b": b"x"})
    assert (other.missing, other.changed) == (1, 1) and other.now != other.before


def make_lab_status(**changes: Any) -> dict[str, Any]:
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


def test_lab_status_yields_the_voter_count_remaining_faults_and_unmet_drill_conditions():
    key_report = {"keys": 5, "missing": 0, "changed": 0, "before": "ab", "now": "ab"}
    assert fact_collection.build_lab_state(make_lab_status(), (), key_report).list_unmet_goals(3) == ()
    nodes = make_lab_status()["nodes"]
    nodes["masternode1"]["marks"] = ["disk-full"]
    nodes["masternode2"]["clock_off"] = True
    nodes["masternode3"] |= {"power": "off", "slow": True}
    state = fact_collection.build_lab_state(
        make_lab_status(nodes=nodes, alarms=None, guard="off"), ("masternode1",), None
    )
    assert state.remaining_faults == ("the disk of masternode1 is full", "the clock of masternode2 is wrong")
    assert len(state.list_unmet_goals(3)) == 6
    learner = make_lab_status()["members"]
    learner[2] |= {"learner": True}
    assert fact_collection.build_lab_state(make_lab_status(members=learner), (), key_report).voters == 2


def test_drill_is_not_solved_while_a_runaway_controller_is_active():
    assert fact_collection.build_lab_state(
        make_lab_status(runaway=True), (), None
    ).list_unmet_goals_except_keys(3)
    assert not fact_collection.build_lab_state(make_lab_status(), (), None).list_unmet_goals_except_keys(3)


def test_removed_members_are_identified_by_id_not_by_name():
    before = fact_collection.map_member_names(make_lab_status())
    after = {"a1": M1, "a2": M2, "b9": M3}  # back under its old name
    assert fact_collection.find_removed_members(before, after) == (M3,)
    assert fact_collection.find_removed_members(before, {}) == ()


def test_only_lab_actions_after_the_fault_injection_count_as_the_users_actions():
    orders = [{"action": "stop", "node": M3, "at": 5.0}, {"action": "start", "node": M3, "at": 9.0}]
    assert fact_collection.collect_manual_actions(make_lab_status(orders=orders), 5.0) == (
        ManualAction(9.0, "start", M3),
    )


def test_procedures_in_the_journal_are_summarized_if_they_ran_since_the_drill_started(tmp_path):
    journal = Journal(tmp_path)
    steps = (Step("backup", "A backup", "why"), Step("hash", "Same keys", "why"), Step("go", "Go", "why"))

    def record_run(name: str, at: float, *entries: Mapping[str, str], ending: str = "") -> None:
        procedure = Procedure("replace", name, "lab", f"Replace {name}", FakeDecision(), steps)
        writer, _ = journal.open_run(procedure, at)
        for entry in entries:
            facts = {name: fact for name, fact in entry.items() if name not in ("kind", "step")}
            writer.write(at + 1, entry["kind"], entry["step"], **facts)
        if ending:
            writer.write(at + 2, "finished", ending=ending, sentence="so")
        writer.close()

    skipped = {"kind": "state", "state": "skipped"}
    record_run("replace-1", 100.0, ending="done")
    record_run(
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
    record_run("replace-3", 300.0)
    procedures = fact_collection.collect_procedure_runs(journal.list_runs("lab"), 150.0)
    assert [(summary.title, summary.ending, summary.ran_commands) for summary in procedures] == [
        ("Replace replace-2", "done", True),
        ("Replace replace-3", "interrupted", False),
    ]
    assert procedures[0].skipped_steps == (("backup", "A backup"),)
    assert not procedures[0].could_back_up


def test_long_message_is_wrapped_at_word_boundaries():
    message = "There is no manual action 'renew'. Actions: " + ", ".join(sorted(MANUAL_ACTIONS)) + "."
    lines = drill_text.wrap_paragraph(message)
    assert " ".join(lines) == message and all(len(line) <= drill_text.WRAP_COLUMNS for line in lines)


def test_lab_help_separates_each_action_name_from_its_description(capsys):
    with pytest.raises(SystemExit):
        main(["do", "--help"])
    listing = capsys.readouterr().out
    assert all(f"  {name}  " in listing for name in actions.ACTIONS)


def test_recovering_the_deleted_namespace_reaches_the_goal_without_a_mistake():
    debrief = evaluate_named_drill(
        "namespace-deleted",
        state=replace(HEALTHY_STATE, keys=replace(UNCHANGED_KEYS, recovered=200)),
        procedures=(ProcedureSummary(1010.0, "recover", "Recover shop-production", "done"),),
    )
    assert debrief.goal_reached and not debrief.mistakes_made and not debrief.unnecessary_steps
    assert debrief.outcome.endswith("was recovered, and the other 2800 keys are intact.")


def test_recovered_keys_are_neither_missing_nor_changed():
    before = {b"same": b"1", b"recreated": b"2", b"renamed": b"3", b"lost": b"4"}
    difference = diff_keys(before, {b"same": b"1", b"recreated": b"5"}, {b"same", b"recreated", b"renamed"})
    assert (difference.missing, difference.changed, difference.recovered) == (1, 0, 2)
