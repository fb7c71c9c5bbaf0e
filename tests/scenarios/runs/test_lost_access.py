"""Each main job loses its host or its store at every step, and the first advised step then makes progress."""

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.cluster.storage.backup_inventory import find_all_pending_uploads
from etcdtui.procedures.states import Ending
from tests.support.procedures.lost_access import JOBS, STORE, Incident

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")
each_fate = pytest.mark.parametrize("is_lost_for_good", [False, True], ids=["returns", "gone"])
SAMPLES = {
    "repair": "manifest",
    "replacement": "aside",
    "restore": "safe",
    "survivor": "label",
    "undo": "stopped",
}


def follow_advice(incident, source):
    read_step = incident.read_step_of_status if source == "status" else incident.read_step_of_result
    if step := read_step():
        incident.follow(step, read_step)
    else:
        assert source == "status"


def list_keys(simulate, job):
    return [step.key for step in Incident(simulate, job).plan.steps]


def walk(simulate, keys, try_step):
    failures = []
    for key in keys:
        try:
            try_step(key)
        except (AssertionError, EtcdTuiError) as error:
            failures.append(f"{key}: {str(error)[:400]}")
        simulate.close()
    assert not failures, "\n".join(failures)


def test_backup_whose_host_goes_down_before_the_copy_is_taken_on_another_member(simulate):
    incident = Incident(simulate, "backup", is_lost_for_good=True)
    assert incident.lose_host("bring", is_unattended=True).ending is Ending.FAILED
    follow_advice(incident, "result")
    assert incident.taken == [NextStepKind.BACKUP]


@CI
def test_scheduled_backup_ends_if_its_host_stays_down_during_the_script(simulate):
    incident = Incident(simulate, "backup", is_lost_for_good=True)
    incident.lose_host("take", is_unattended=True)
    follow_advice(incident, "result")
    assert incident.taken == [NextStepKind.BACKUP]


@CI
@pytest.mark.parametrize("source", ["result", "status"])
@pytest.mark.parametrize("job", SAMPLES)
def test_advice_is_to_bring_the_host_back_before_going_on(simulate, job, source):
    incident = Incident(simulate, job)
    incident.lose_host(SAMPLES[job])
    follow_advice(incident, source)
    if source == "result" or job not in ("repair", "survivor"):  # no host that answers has their lock
        assert incident.taken[0] is NextStepKind.MANUAL and len(incident.taken) == 2


@CI
@pytest.mark.parametrize(
    ("is_unattended", "later"), [(False, NextStepKind.RESUME), (True, NextStepKind.UPLOAD)]
)
def test_advice_is_to_bring_the_store_back_before_the_upload(simulate, is_unattended, later):
    incident = Incident(simulate, "backup")
    incident.lose_store(f"store {STORE}", is_unattended=is_unattended)
    follow_advice(incident, "result")
    assert incident.taken == [NextStepKind.MANUAL, later]


@CI
def test_resumed_replacement_runs_its_failed_backup_script_again(simulate):
    incident = Incident(simulate, "replacement")
    assert incident.lose_host("remove").ending is Ending.FAILED  # at its question, before the backup
    follow_advice(incident, "result")
    assert incident.taken == [NextStepKind.MANUAL, NextStepKind.RESUME]


@CI
def test_command_line_cures_a_failed_upload_with_a_new_backup(simulate):
    incident = Incident(simulate, "backup")
    incident.lose_store(f"store {STORE}", is_unattended=True)
    with use_hint_style(()):
        follow_advice(incident, "result")
    assert incident.taken == [NextStepKind.MANUAL, NextStepKind.BACKUP]
    assert not find_all_pending_uploads(incident.etcdtui.monitor.refresh_backup_listings(30))


@ALL
@each_fate
@pytest.mark.parametrize("job", JOBS)
def test_first_step_makes_progress_wherever_the_host_is_lost(simulate, job, is_lost_for_good):
    def try_step(key):
        incident = Incident(simulate, job, is_lost_for_good=is_lost_for_good)
        if incident.lose_host(key).ending is Ending.DONE:
            return
        step, status_step = incident.read_step_of_result(), incident.read_step_of_status()
        if status_step and step.fallback and step.fallback.kind is NextStepKind.ABANDON:  # the run is open
            assert (status_step.kind, status_step.node) == (step.kind, step.node), status_step.message
        incident.follow(step, incident.read_step_of_result)

    walk(simulate, list_keys(simulate, job), try_step)


@ALL
@pytest.mark.parametrize("job", ["backup", "repair"])
def test_first_step_makes_progress_wherever_the_command_line_loses_the_host(simulate, job):
    def try_step(key):
        incident = Incident(simulate, job)
        finished = incident.lose_host(key, is_unattended=True)
        if job == "repair" and finished.ending is Ending.DONE:
            assert finished.next_steps == ("Press Enter on masternode3 to diagnose it.",)
        else:
            follow_advice(incident, "result")

    walk(simulate, list_keys(simulate, job), try_step)


@ALL
@each_fate
@pytest.mark.parametrize("job", JOBS)
def test_first_step_makes_progress_wherever_the_store_is_lost(simulate, job, is_lost_for_good):
    def try_step(key):
        incident = Incident(simulate, job, is_lost_for_good=is_lost_for_good)
        if incident.lose_store(key).ending is not Ending.DONE:
            follow_advice(incident, "result")

    # After the last step that uses the store, its loss is the same at every step.
    steps = Incident(simulate, job).plan.steps
    last_use = max((index for index, step in enumerate(steps) if step.stores), default=0)
    walk(simulate, [step.key for step in steps[: last_use + 3]], try_step)
