"""Lose the laptop at every step of a run. One colleague follows the other advice, and one takes it over."""

import argparse
import shutil
import sys
from contextlib import suppress

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.states import Ending, StepState
from tests.search.attendant import Attendant
from tests.search.case import parse_case
from tests.search.conduct.open_run import OpenRun, list_all_steps
from tests.search.conduct.responder import is_about_run, take_cure
from tests.search.recovery import is_side_issue
from tests.search.runs import Source
from tests.search.starts import STARTS
from tests.search.workers import make_work_directory, parse_count, run_in_workers, speed_up_process
from tests.sim.program import Etcdtui

CASES = (
    "restore-working,4.16,3,ssh,resume,1",
    "restore-working,4.19,3,ssh,resume,1",
    "restore-outage,4.16,3,ssh,resume,1,power-cut",
    "restore-quorum,4.19,3,ssh,resume,1",
    "restore-survivor,4.16,3,ssh,resume,1",
    "undo-finished,4.19,3,ssh,resume,1",
    "replace-crashing,4.16,3,ssh,resume,1",
    "replace-crashing,4.19,3,api,resume,2",
    "replace-machine,4.19,5,ssh,resume,1,grown",
    "replace-machine,4.19,3,ssh,resume,1,died-in-update",
    "replace-machine,4.19,3,ssh,resume,6,open-rollout",
    "replace-machine,4.14,3,ssh,resume,1,strict-guard",
    "replace-metal-same,4.19,3,ssh,resume,1",
)
MOMENTS = ("before", "during", "after")  # the step's action
OUTCOMES = ("taken over", "not begun", "lost the only backup", "not needed", "failed")


class UnluckyAttendant(Attendant):
    def __init__(self, world, run, index, moment):
        super().__init__(world, run)
        self._index, self._moment = index, moment

    def attend_until_lost(self):
        self._world.referee.begin(self._run)
        self._follow(self._run.procedure)

    def _react_to_step(self, event, index):
        super()._react_to_step(event, index)
        kill = self._world.etcdtui.kill
        if index != self._index:
            return
        if self._moment == "before" or event.state in (StepState.DONE, StepState.SKIPPED):
            kill()
        elif self._moment == "during" and event.state is StepState.RUNNING:
            self._world.call_later(1, kill)


def lose_laptop(trials, case, index, moment):
    """Return one of OUTCOMES. Raises AssertionError or Violation."""
    with trials.open_world(parse_case(case)) as world:
        try:
            return _play(world, case.partition(",")[0], index, moment)
        except Exception as error:
            error.add_note("\n".join(world.timeline[-3:]))
            raise


def _play(world, start, index, moment):
    cluster, run = world.cluster, world.plan(STARTS[start].arrange(world)())
    first, plan, change_count = world.etcdtui, run.procedure, len(cluster.changes)
    world.open_run = OpenRun(world, run)
    UnluckyAttendant(world, run, index, moment).attend_until_lost()
    if not cluster.lock_holders:
        assert len(cluster.changes) == change_count, "it made changes without a lock"
        return "not begun"
    _follow_other_advice(world, NextStepKind.WAIT)
    world.pass_time(LOCK_STALE_SECONDS)
    _follow_other_advice(world, NextStepKind.RESUME)

    with suppress(FileNotFoundError):  # no recorded path may lead to the first user's files
        shutil.move(world.directory / "backups", world.directory / "lost")
    second = world.etcdtui = _start_colleague(world, "second")
    foreign = second.operations.find_foreign_run()
    run.procedure = second.operations.resume(second.operations.take_over(foreign, foreign.takeover_phrase))
    run.own_run_ids = {run.procedure.id}
    finished = Attendant(world, run).attend(resumes=True)
    if run.source is Source.BACKUP and not _is_on_a_host(cluster, plan.decision.backup.snapshot.name):
        assert len(cluster.changes) == change_count and "plan again" in finished.message, finished.message
        return "lost the only backup"
    old_member = plan.kind == "replace" and cluster.last_agreed_state.find_member(run.request.member_id)
    if finished.ending is Ending.STOPPED and old_member and old_member.name in cluster.voting_hosts:
        assert not cluster.list_changes("API", "delete"), "the member returned after a deletion"
        return "not needed"  # the third user has started its host before the run removed it
    assert finished.ending is Ending.DONE, finished.message
    history = build_history(second.journal.read_run(run.procedure.id).entries)
    for step in (step for step in plan.steps if not step.transient):
        record = history.get_step(step.key)
        is_skipped = record.facts.get("skipped") and step.key != "backup"  # some users do without that
        assert record.is_settled and not is_skipped, f"“{step.key}” was left out"

    change_count = len(cluster.changes)
    first.start()
    with suppress(NotAllowed):
        first.resume(plan)
    assert len(cluster.changes) == change_count, "the first machine made another change"
    assert not cluster.lock_holders, "a lock is left"
    return "taken over"


def _is_on_a_host(cluster, file_name):
    return any(
        path.endswith(file_name) for host in cluster.hosts.values() if host.is_on for path in host.files
    )


def _start_colleague(world, name):
    options = {"intervals": world.intervals, "link_interval": 120.0}
    return Etcdtui(world.cluster, world.directory / name, **options)


def _follow_other_advice(world, kind):
    """A third user must be shown the run, and does all else that is advised. That must not set it back."""
    third = world.etcdtui = _start_colleague(world, "third")
    third.wait(15)
    view = diagnose_members(third.monitor)
    assessment = assess_cluster(view)
    assert [step.kind for step in assessment.next_steps if is_about_run(step)] == [kind], (
        assessment.next_steps
    )
    world.open_run.check_hosts_stay_off(assessment)
    for step in list_all_steps(assessment):
        if is_about_run(step) or is_side_issue(step) or step.kind is NextStepKind.WAIT:
            continue
        world.log(f"advice: {step.kind} {step.problem}: {step.message}")
        take_cure(world, view, step)
    third.kill()


def _try(trials, item):
    try:
        return lose_laptop(trials, *item)
    except Exception as error:
        print(*item, repr(error), *getattr(error, "__notes__", ()), flush=True)
        return "failed"


def count_steps(trials, case):
    return trials.count_steps(parse_case(case))


def main():
    parser = argparse.ArgumentParser("python -m tests.search.takeover", description=__doc__)
    parser.add_argument(
        "cases", nargs="*", default=CASES, metavar="CASE", help="as for the search's --replay"
    )
    parser.add_argument("--jobs", type=parse_count, default=1, metavar="N", help="processes (default: 1)")
    parser.add_argument("--every", type=parse_count, default=1, metavar="N", help="try only every Nth loss")
    options = parser.parse_args()
    speed_up_process()
    with make_work_directory() as directory:
        counts = [count for count, _ in run_in_workers(count_steps, options.cases, directory, 1)]
        assert all(counts), "a plan was refused"
        steps = [(case, i) for case, count in zip(options.cases, counts, strict=True) for i in range(count)]
        items = [(*step, moment) for step in steps for moment in MOMENTS][:: options.every]
        results = [result for result, _ in run_in_workers(_try, items, directory, options.jobs)]
    print(", ".join(f"{results.count(result)} {result}" for result in OUTCOMES))
    return int("failed" in results)


if __name__ == "__main__":
    sys.exit(main())
