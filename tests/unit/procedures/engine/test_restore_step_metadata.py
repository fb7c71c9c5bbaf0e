"""Every restore step declares its changes and its phase, and has a short title in plain English."""

import re

import pytest

from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, LocalWork, Procedure
from etcdtui.procedures.typed_command import format_typed_command
from tests.support.procedures.restore_variants import RESTORE_VARIANTS

RUNNING_ACTIONS = HostCommand | HostJob | LocalWork
BACKUP_STEP_PREFIXES = (
    "take",
    "verify",
    "bring",
    "prove anew",
    "manifest",
    "store ",
)  # steps of another procedure
VERBS = {
    *("Accept", "Approve", "Back", "Check", "Clear", "Compare", "Confirm", "Continue", "Copy", "Move", "Put"),
    "Delete",
    *("Download", "Raise", "Save"),
    *("Redeploy", "Restart", "Restore", "Start", "Stop", "Test", "Turn", "Verify", "Wait", "Write"),
}
BANNED_PATTERN = re.compile(
    r"\b(anew|masters?|proven|whole again|set aside|lies? (on|in)|goes on|go on|outlives?|the way back|"
    r"mind|mend|debt|owed|nobody|as of now|can lose)\b"
)
"""Words that must not appear in text for users."""


@pytest.mark.parametrize("plan", RESTORE_VARIANTS.values(), ids=RESTORE_VARIANTS)
def test_step_that_runs_something_declares_its_duration_and_changes(plan: Procedure) -> None:
    runs = [step for step in plan.steps if isinstance(step.action, RUNNING_ACTIONS)]
    assert [step.key for step in runs if step.changes is None or not step.estimate] == []


@pytest.mark.parametrize("plan", RESTORE_VARIANTS.values(), ids=RESTORE_VARIANTS)
def test_phase_that_stops_etcd_includes_every_host_and_a_fresh_backup_is_named(plan: Procedure) -> None:
    stops = [step for step in plan.steps if step.key.startswith("stop etcd ")]
    (phase,) = {step.phase for step in stops}
    assert phase in (
        "Stop prod",
        f"Stop etcd on {stops[0].host if len(stops) == 1 else f'{len(stops)} hosts'}",
    )
    for step in plan.steps:
        if step.key == "fresh":
            assert ("save the current state" in step.phase) == (step.action is not None)


def test_redeployment_that_waits_for_a_host_that_is_off_is_only_called_started() -> None:
    verbs = {
        (bool(plan.decision.powered_off_others), step.title.split()[0])
        for plan in RESTORE_VARIANTS.values()
        for step in plan.steps
        if plan.kind == "restore" and step.key == "redeploy kubeapiserver"
    }
    assert verbs == {(True, "Start"), (False, "Redeploy")}


@pytest.mark.parametrize("plan", RESTORE_VARIANTS.values(), ids=RESTORE_VARIANTS)
def test_plan_has_few_phases_and_short_plain_step_titles(plan: Procedure) -> None:
    assert len(group_into_phases(plan.steps)) <= 7 and all(step.phase for step in plan.steps)
    for step in plan.steps:
        if step.key.startswith(BACKUP_STEP_PREFIXES):
            continue
        title_parts = step.title.split()
        assert title_parts[0].rstrip(",") in VERBS and len(title_parts) <= 6, step.title
        for text in (
            step.title,
            step.explanation,
            step.gate.prompt,
            step.cancel_note,
            step.goal.alternatives if step.goal else "",
        ):
            assert not BANNED_PATTERN.search(text), f"{step.key}: {text}"


@pytest.mark.parametrize("plan", RESTORE_VARIANTS.values(), ids=RESTORE_VARIANTS)
def test_every_script_of_a_step_is_shown_as_a_person_would_type_it(plan: Procedure) -> None:
    assert [step.key for step in plan.steps if "[script " in format_typed_command(step.argv)] == []
