"""Every restore step declares its changes and its phase, and has a short title in plain English."""

from __future__ import annotations

import re

import pytest

from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, LocalWork, Procedure
from tests.support.procedures.declared import PLANS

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
"""Words that must not appear in text for users."""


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
