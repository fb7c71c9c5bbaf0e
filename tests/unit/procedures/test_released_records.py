"""Runs that released versions recorded are resumed with exactly the steps that they were planned with."""

import json
from contextlib import suppress
from dataclasses import replace
from itertools import product

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures import registry
from etcdtui.procedures.journal.reader import SCHEMA_VERSION, read_record
from etcdtui.procedures.kinds import KINDS
from etcdtui.procedures.reports.run_text import format_run_details
from tests.support.procedures.released_records import RELEASED_HEADERS, read_run_from_header
from tests.support.records import RELEASED, read_released_headers, record_plan

ADDED_SINCE = {"recover"}
RELEASES = sorted(path.stem.removeprefix("journal-") for path in RELEASED.glob("journal-*.jsonl"))
RELEASES_OF_CURRENT_SCHEMA = [release for release in RELEASES if not release.startswith("0.1.")]
HEADERS_WITHOUT_API = [
    header
    for header in read_released_headers("0.5.0")
    if any(step["key"] == "by hand" for step in header["steps"])
]
# Once all parameters are junk, records of one kind with the same parameter names are alike.
DISTINCT_HEADERS = list(
    {(header["procedure"], *header["parameters"]): header for header in RELEASED_HEADERS}.values()
)


def name_header(header):
    return f"{header['procedure']}-{len(header['steps'])}-steps"


def list_planned_steps(procedure, run):
    recorded = {step.key for step in run.steps}
    return [
        (step.key, step.host) for step in procedure.steps if step.key in recorded or not step.added_on_resume
    ]


def assert_unreadable(run):
    with pytest.raises(NotAllowed) as refusal:
        registry.rebuild_for_resume(run)
    assert refusal.value.code is Refusal.UNREADABLE_RECORD


@pytest.fixture
def restore(tmp_path):
    return read_run_from_header(
        next(header for header in RELEASED_HEADERS if header["procedure"] == "restore"), tmp_path
    )


def test_sample_journals_cover_every_kind_of_procedure_that_was_released():
    assert {header["procedure"] for header in RELEASED_HEADERS} == set(KINDS) - ADDED_SINCE


def test_recovery_recorded_by_a_released_version_resumes_and_gains_the_final_checks(tmp_path):
    header = read_released_headers("0.2.0")[0]
    procedure = registry.rebuild_for_resume(read_run_from_header(header, tmp_path))
    *earlier_keys, last_key = (step["key"] for step in header["steps"])
    assert [step.key for step in procedure.steps] == [*earlier_keys, "check", "owners", last_key]
    assert [item.key for item in procedure.decision.items] == [
        item["key"] for item in header["parameters"]["items"]
    ]


@pytest.mark.parametrize("header", RELEASED_HEADERS, ids=name_header)
def test_released_run_resumes_with_its_planned_steps_and_keeps_its_parameters(header, tmp_path):
    run = read_run_from_header(header, tmp_path)
    assert (run.kind, run.title) == (header["procedure"], header["title"])
    assert run.schema == 1 and run.is_resumable
    migrated = registry.rebuild_for_resume(run)
    order = sorted if migrated.was_reordered else list
    assert order(list_planned_steps(migrated, run)) == order((s["key"], s["host"]) for s in header["steps"])
    saved = registry.rebuild_for_resume(record_plan(migrated))
    assert (saved.decision, saved.debug_pods) == (migrated.decision, migrated.debug_pods)
    with_other_scripts = registry.rebuild_for_resume(replace(run, steps=tuple(map(change_script, run.steps))))
    assert list_planned_steps(with_other_scripts, run) == list_planned_steps(migrated, run)


@pytest.mark.parametrize(
    "header",
    [header for release in RELEASES_OF_CURRENT_SCHEMA for header in read_released_headers(release)],
    ids=name_header,
)
def test_released_run_of_the_current_schema_resumes_with_its_planned_steps(header, tmp_path):
    planned = [(step["key"], step["host"]) for step in header["steps"]]
    procedure = registry.rebuild_for_resume(read_run_from_header(header, tmp_path))
    order = sorted if procedure.was_reordered else list
    assert order((s.key, s.host) for s in procedure.steps if (s.key, s.host) in planned) == order(
        step for step in planned if step[0] != "by hand"
    )


@pytest.mark.parametrize("header", HEADERS_WITHOUT_API, ids=name_header)
def test_manual_steps_of_a_restore_without_a_kubeconfig_are_replaced_unless_they_are_done(header, tmp_path):
    run = read_run_from_header(header, tmp_path)
    keys = {step.key for step in registry.rebuild_for_resume(run).steps}
    assert keys >= {"asking", "nodes", "guard off", "redeploy etcd", "guard on"} and "by hand" not in keys
    with run.path.open("a") as record:
        for key in ("nodes", "ovn by hand", "by hand"):
            print(json.dumps({"at": 1.0, "kind": "state", "step": key, "state": "done"}), file=record)
    keys = {step.key for step in registry.rebuild_for_resume(read_record(run.path)).steps}
    assert keys.isdisjoint({"asking", "ovn", "guard off", "redeploy etcd", "guard on"})


def change_script(step):
    return replace(step, argv=tuple(f"# older\n{arg}" if "\n" in arg else arg for arg in step.argv))


@pytest.mark.parametrize("header", DISTINCT_HEADERS, ids=name_header)
def test_damaged_journal_may_be_refused_on_resume_but_never_causes_a_crash(header, tmp_path):
    """etcdtui reads the records of interrupted runs at every start, and must not crash on any of them."""
    for schema, junk in product((1, SCHEMA_VERSION), ("", "7", "null", "[]", "{}", '{"decided": 1}')):
        parameters = dict.fromkeys(header["parameters"], junk)
        run = read_run_from_header(header | {"parameters": parameters, "schema": schema}, tmp_path)
        with suppress(NotAllowed):
            registry.rebuild_for_resume(run)
        assert format_run_details(run), (schema, junk)


@pytest.mark.parametrize(
    "change", [{"kind": "unheard-of"}, {"schema": SCHEMA_VERSION + 1}, {"parameters": {}}]
)
def test_journal_from_a_newer_version_or_without_plan_parameters_is_refused(restore, change):
    assert_unreadable(replace(restore, **change))


def test_resume_is_refused_if_the_arguments_of_a_script_differ_from_the_journal(restore):
    steps = [
        replace(step, argv=(*step.argv, "more")) if "-c" in step.argv else step for step in restore.steps
    ]
    assert_unreadable(replace(restore, steps=tuple(steps)))


def test_resume_is_refused_if_the_journal_lacks_a_planned_step(restore):
    assert_unreadable(replace(restore, steps=restore.steps[1:]))


def test_step_added_in_a_later_version_is_left_out_when_an_older_run_is_resumed(restore):
    later = {step.key for step in registry.rebuild_procedure(restore).steps if step.added_later}
    older = replace(restore, steps=tuple(step for step in restore.steps if step.key not in later))
    assert later and later.isdisjoint(step.key for step in registry.rebuild_for_resume(older).steps)


def test_quorum_restore_from_an_older_version_gains_the_quorum_guard_steps_on_resume(tmp_path):
    header = next(h for h in RELEASED_HEADERS if h["procedure"] == "quorum-restore" and len(h["steps"]) == 24)
    keys = [step.key for step in registry.rebuild_for_resume(read_run_from_header(header, tmp_path)).steps]
    assert "guard off" not in {step["key"] for step in header["steps"]}
    assert keys[keys.index("guard off") :][:5] == [
        "guard off",
        "redeploy etcd",
        "members",
        "guard on",
        "stable",
    ]
