"""What every step of a restore declares: what it changes, its phase, and words that are read at a glance."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

import pytest

from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, LocalWork, Procedure
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.restore import undo_plan
from tests.support.records import record_plan
from tests.unit.procedures.restore import test_restore_etcd_alone, test_restore_quorum
from tests.unit.procedures.restore.test_restore_plan import NOW, looked, lost, placed, plan
from tests.views import healthy, host

RUNS = HostCommand | HostJob | LocalWork
BACKUP = ("take", "verify", "bring", "prove anew", "manifest", "store ")  # steps of another procedure
VERBS = {
    *("Accept", "Approve", "Back", "Check", "Compare", "Confirm", "Continue", "Copy", "Move", "Put"),
    *("Redeploy", "Restart", "Restore", "Start", "Stop", "Test", "Turn", "Verify", "Wait", "Write"),
}
STOPPED = re.compile(
    r"\b(anew|masters?|proven|whole again|set aside|lies? (on|in)|goes on|go on|outlives?|the way back|"
    r"mind|mend|debt|owed|nobody|as of now|can lose)\b"
)
"""Words that texts for people do without."""


def plans() -> Iterator[tuple[str, Procedure]]:
    made = plan(looked(placed()))
    yield "of a backup", made
    answers = looked(placed(version="4.15.1", dirty=True), view=healthy())
    yield "with risks to accept", plan(answers, backup=placed().file_set.stamp)
    yield "without an API", plan(looked(placed(), view=lost(api_configured=False)))
    silent = Reading[float](None, None, Problem(Fault.SILENT, "No answer."), NOW - 60)
    hosts = (host(1), replace(host(2), link=silent), host(3))
    yield "with a host that is off", plan(looked(placed(), view=lost(hosts=hosts), reports={2: "No answer."}))
    yield "since 4.18", test_restore_etcd_alone.made()
    yield "of the quorum", test_restore_quorum.plan(test_restore_quorum.seen(900, 950, 900))
    yield "undone", undone(made)


def undone(made: Procedure) -> Procedure:
    ended = {"ending": "stopped", "sentence": "Stopped."}
    entries = (
        JournalEntry(made.id, NOW, "command", "stop etcd masternode1"),
        JournalEntry(made.id, NOW, "finished", "", ended),
        JournalEntry(made.id, NOW, "abandoned", "", {"reason": "So."}),
    )
    run = record_plan(made, entries)
    return undo_plan.plan_undo(run, procedure_id="undo-1", stamp="20260921-160000")


PLANS = dict(plans())


@pytest.mark.parametrize("made", PLANS.values(), ids=PLANS)
def test_a_step_that_runs_something_declares_its_time_and_what_it_changes(made: Procedure) -> None:
    runs = [step for step in made.steps if isinstance(step.action, RUNS)]
    assert [step.key for step in runs if step.changes is None or not step.estimate] == []


@pytest.mark.parametrize("made", PLANS.values(), ids=PLANS)
def test_a_plan_has_few_phases_and_its_steps_are_read_at_a_glance(made: Procedure) -> None:
    assert len(group_into_phases(made.steps)) <= 7 and all(step.phase for step in made.steps)
    for step in made.steps:
        if step.key.startswith(BACKUP):
            continue
        words = step.title.split()
        assert words[0].rstrip(",") in VERBS and len(words) <= 6, step.title
        for text in (
            step.title,
            step.explanation,
            step.gate.prompt,
            step.cancel_note,
            step.goal.alternatives if step.goal else "",
        ):
            assert not STOPPED.search(text), f"{step.key}: {text}"
