"""Whatever a release has recorded opens with the same changes, and resumes only with today's steps."""

import hashlib
import json
from contextlib import suppress
from dataclasses import replace
from itertools import product

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures import registry
from etcdtui.procedures.abandoning import choose_key_instead_of_resuming, describe_abandoned_work
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.journal.reader import SCHEMA_VERSION, JournalEntry, read_record
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import KINDS
from etcdtui.procedures.reports.run_text import format_journal, format_run_details
from etcdtui.procedures.restore.change_report import RESTORE_AND_UNDO_KINDS
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.undo.undo_decision import UndoParameters
from etcdtui.procedures.restore.undo.undo_files import locate_moved_files
from tests.support.procedures.released_records import RELEASED_HEADERS, read_run_from_header
from tests.support.records import RELEASED, read_released_headers, record_plan

RELEASES = sorted(path.stem.removeprefix("journal-") for path in RELEASED.glob("journal-*.jsonl"))
# They cover no wording, and what a run did cannot change. Add one for each release, but never update one.
CHANGE_DIGESTS = {
    "0.1.0a": "ea2e10deb37f",
    "0.1.0b": "db7a6b979d80",
    "0.2.0": "c14a00f12a0e",
    "0.3.0": "e86f8b7bb0fd",
    "0.4.0": "2c963f4fe96d",
    "0.5.0": "3fd0b69ba9c6",
    "0.6.0": "3684a4a5a95c",
    "0.7.0": "60fbc2395fd9",
    "0.8.0": "7cd6668b365d",
    "0.9.0": "d90bbd900307",
    "0.10.0": "1c15962aa764",
}
# Once all parameters are junk, records of one kind with the same parameter names are alike.
DISTINCT_HEADERS = list(
    {(header["procedure"], *header["parameters"]): header for header in RELEASED_HEADERS}.values()
)


def name_header(header):
    return f"{header['procedure']}-{len(header['steps'])}-steps"


def read_runs(release, directory):
    planned = [read_run_from_header(header, directory) for header in read_released_headers(release)]
    return [*planned, *map(read_record, sorted(RELEASED.glob(f"runs-{release}/*.jsonl")))]


def describe_changes(run):
    """Yield its changes so far and with all its commands started, and where an undo looks for files."""
    procedure = registry.rebuild_procedure(run)
    commands = [JournalEntry(run.id, 1.0, "command", step.key) for step in run.steps if step.argv]
    for entries in (run.entries, commands):
        changes = procedure.list_changes(build_history(entries))
        yield sorted((c.host, c.path, c.moved_to, c.is_certain, c.needs_undo) for c in changes)
    if isinstance(procedure.decision, RestoreTargets):
        for ran in (False, True):
            yield sorted(locate_moved_files(procedure.decision, UndoParameters("now", ran)).locations.items())


def compute_digest(runs):
    """Only restores and undos have a report of changes."""
    described = json.dumps(
        [list(describe_changes(run)) for run in runs if run.kind in RESTORE_AND_UNDO_KINDS]
    )
    return hashlib.sha256(described.encode()).hexdigest()[:12]


def can_resume(run):
    try:
        registry.rebuild_for_resume(run)
    except NotAllowed as refusal:
        assert refusal.code is Refusal.UNREADABLE_RECORD
        return False
    return True


@pytest.fixture
def restore(tmp_path):
    """A restore as this version records it."""
    header = next(header for header in RELEASED_HEADERS if header["procedure"] == "restore")
    run = record_plan(registry.rebuild_procedure(read_run_from_header(header, tmp_path)))
    assert can_resume(run)
    return run


def test_sample_journals_cover_every_kind_of_procedure_that_was_released():
    headers = (header for release in RELEASES for header in read_released_headers(release))
    assert {header["procedure"] for header in headers} == set(KINDS)


@pytest.mark.parametrize("release", CHANGE_DIGESTS)
def test_released_restores_keep_their_changes_and_the_locations_of_their_files(release, tmp_path):
    assert compute_digest(read_runs(release, tmp_path)) == CHANGE_DIGESTS[release]


@pytest.mark.parametrize("release", RELEASES)
def test_released_run_opens_and_resumes_only_from_0_9_0_on_and_with_todays_steps(release, tmp_path):
    asks_todays_questions = tuple(map(int, release.split(".")[:2])) >= (0, 9)
    for run in read_runs(release, tmp_path):
        assert run.is_resumable and not run.unreadable_lines and format_run_details(run)
        procedure = registry.rebuild_procedure(run)
        current = record_plan(procedure)
        assert registry.rebuild_for_resume(current).decision == procedure.decision
        assert can_resume(replace(run, steps=current.steps)) == asks_todays_questions, run.title
        if not asks_todays_questions or [s.key for s in run.steps] != [s.key for s in current.steps]:
            assert not can_resume(run), run.title


def test_abandoned_replacement_without_an_operator_lists_its_own_remaining_steps(tmp_path):
    (run,) = (run for run in read_runs("0.9.0", tmp_path) if "promote" in [step.key for step in run.steps])
    keys = [step.key for step in run.steps]
    entries = tuple(
        JournalEntry(run.id, 1.0, kind, key, {"state": "done"})
        for key in keys[: keys.index("add")]
        for kind in ("command", "state")
    )
    tasks = describe_abandoned_work(replace(run, entries=entries)).remaining_steps
    assert "Add masternode3 as a member" in tasks and "Promote" in tasks and "redeployment" not in tasks


@pytest.mark.parametrize("release", ["0.1.0a", "0.9.0"])
def test_json_has_the_parameters_as_they_are_stored(release, tmp_path):
    for header in read_released_headers(release):
        run = read_run_from_header(header, tmp_path)
        (line,) = format_journal(Journal(tmp_path), run.id, as_json=True)
        assert json.loads(line)["parameters"] == header["parameters"]


@pytest.mark.parametrize("header", DISTINCT_HEADERS, ids=name_header)
def test_damaged_journal_may_be_refused_on_resume_but_never_causes_a_crash(header, tmp_path):
    """etcdtui reads the records of interrupted runs at every start, and must not crash on any of them."""
    junk_values = ("", "7", "null", "[]", "{}", '{"decided": 1}', "[" * 5000)
    for schema, junk in product((1, SCHEMA_VERSION), junk_values):
        parameters = dict.fromkeys(header["parameters"], junk)
        run = read_run_from_header(header | {"parameters": parameters, "schema": schema}, tmp_path)
        with suppress(NotAllowed):
            registry.rebuild_for_resume(run)
        assert format_run_details(run), (schema, junk)


@pytest.mark.parametrize(
    "change", [{"kind": "unheard-of"}, {"schema": SCHEMA_VERSION + 1}, {"parameters": {}}, {"version": ""}]
)
def test_journal_of_a_newer_or_unknown_version_or_without_parameters_is_refused(restore, change):
    assert not can_resume(replace(restore, **change))


@pytest.mark.parametrize("change", [{"schema": SCHEMA_VERSION + 1}, {"parameters": {}}])
def test_restore_with_unknown_changes_is_not_taken_for_one_with_nothing_to_undo(restore, change):
    assert choose_key_instead_of_resuming(replace(restore, **change)) is None


def test_resume_is_refused_if_the_arguments_of_a_script_differ_from_the_journal(restore):
    steps = [
        replace(step, argv=(*step.argv, "more")) if "-c" in step.argv else step for step in restore.steps
    ]
    assert not can_resume(replace(restore, steps=tuple(steps)))


def test_resume_is_refused_if_the_journal_lacks_a_step_or_has_another_order(restore):
    first, second, *others = restore.steps
    assert not can_resume(replace(restore, steps=(second, *others)))
    assert not can_resume(replace(restore, steps=(second, first, *others)))


def test_run_resumes_after_the_text_of_a_script_was_corrected(restore):
    steps = tuple(
        replace(step, argv=tuple(f"# faulty\n{arg}" if "\n" in arg else arg for arg in step.argv))
        for step in restore.steps
    )
    assert steps != restore.steps and can_resume(replace(restore, steps=steps))
