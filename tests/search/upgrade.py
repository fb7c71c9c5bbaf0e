"""Kill each kind of run after every step, and refuse to resume it. Its next steps must heal the cluster."""

import argparse
import json
import re
import sys
from collections import Counter
from unittest import mock

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS
from etcdtui.procedures.engine.locking import shared_record
from etcdtui.procedures.kinds import RESTORE_KINDS, get_kind
from etcdtui.procedures.registry import rebuild_procedure
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending
from tests.search import recovery, users
from tests.search.attendant import Attendant
from tests.search.case import Policy, parse_case
from tests.search.conduct.open_run import OpenRun
from tests.search.conduct.responder import is_about_run
from tests.search.starts import STARTS
from tests.search.takeover import UnluckyAttendant, count_steps
from tests.search.workers import make_work_directory, parse_count, run_in_workers, speed_up_process

# A user who is not the prepared one has only etcdtui's advice to go by.
CASES = tuple(
    f"{start},{release},3,ssh,resume,{seed},login=new-token"
    for start, release, seed in (
        ("restore-working", "4.19", 1),
        ("restore-outage", "4.16", 1),
        # With the first seed, SSH to a host hangs, and most of their undos are refused.
        ("restore-quorum", "4.19", 6),
        ("restore-survivor", "4.16", 3),
        ("undo-finished", "4.19", 1),
        ("undo-half-done", "4.16", 1),
        ("replace-crashing", "4.16", 1),
        ("replace-machine", "4.19", 1),
        ("replace-metal-same", "4.19", 1),
        ("exchange-set", "4.19", 1),
        *(
            (start, "4.19", 1)
            for start in STARTS
            if not start.startswith(("restore", "undo", "replace", "exchange", "enter"))
        ),
    )
)
USERS = ("owner", "colleague", "keeper")  # who abandons a restore in order to keep its data
OLD_VERSION = "0.8.0"


def refuse_resume(trials, case, index, user):
    """Return how the run was ended, and the cluster healed. Raises AssertionError or Violation."""
    with trials.open_world(parse_case(case)) as world:
        try:
            make_request = STARTS[case.partition(",")[0]].arrange(world)
            users.arrive(world, parse_case(case).user, keeps_journal=True)
            run = world.plan(make_request())
            world.open_run = OpenRun(world, run)
            _run_with_old_version(world, run, index)
            ending = "finished" if run.ending else _end_run(world, user)
            cure = recovery.recover(world, None, Policy.ABANDON)
            world.let_operators_finish()
            assert cure is not recovery.Cure.NO_DATA and not world.correct_refusal, "the user needed help"
            assert not world.cluster.lock_holders, "a lock is left"
        except Exception as error:
            error.add_note("\n".join(world.timeline[-12:]))
            raise
        return f"{ending}, and healed {'by hand' if cure is recovery.Cure.BY_HAND else 'by etcdtui'}"


def _run_with_old_version(world, run, index):
    with mock.patch.object(shared_record, "__version__", OLD_VERSION):
        UnluckyAttendant(world, run, index, "after").attend_until_lost()
    path = world.etcdtui.journal.read_run(run.procedure.id).path
    header, _, entries = path.read_text().partition("\n")
    path.write_text(f"{json.dumps(json.loads(header) | {'version': OLD_VERSION})}\n{entries}")
    world.pass_time(LOCK_STALE_SECONDS + 30)
    world.restart_etcdtui()


def _get_run(world, user):
    open_run = world.open_run
    if user != "colleague" or not (open_run.is_locking and get_kind(open_run.run.procedure.kind).attended):
        return world.etcdtui.operations.get_interruption(open_run.run.procedure.id)
    world.move_to_machine("colleague")
    world.restart_etcdtui()
    world.etcdtui.wait(30)
    foreign = world.etcdtui.operations.find_foreign_run()
    interruption = world.etcdtui.operations.take_over(foreign, foreign.takeover_phrase)
    open_run.note_takeover(rebuild_procedure(world.etcdtui.journal.read_run(interruption.id)))
    world.etcdtui.wait(LOCK_STALE_SECONDS + 30)  # only then does the simulated monitor ask the journal
    return interruption


def _end_run(world, user):
    interruption = _get_run(world, user)
    operations, run = world.etcdtui.operations, world.open_run.run
    try:
        operations.resume(interruption)
    except NotAllowed as refusal:
        step = refusal.next_step
    else:
        raise AssertionError("it can be resumed")
    world.log(f"advice: {step.message}")
    assessment = assess_cluster(world.etcdtui.wait(30))
    world.open_run.check_hosts_stay_off(assessment)
    kinds = {other.kind for other in assessment.next_steps if is_about_run(other)}
    assert kinds == {step.kind} or not world.open_run.is_locking, assessment.next_steps

    if step.kind is NextStepKind.UNDO and user != "keeper" and _undo(world, run.procedure.id):
        return "undone"
    world.abandon(interruption, "It cannot be resumed.")
    world.log("abandoned")
    world.etcdtui.wait(30)
    if run.procedure.kind in RESTORE_KINDS and step.kind is NextStepKind.UNDO and user != "keeper":
        return "abandoned after a refused undo"
    if "Then plan it again" in step.message:
        restore = operations.find_restore_to_undo()
        if restore and _undo(world, restore.id):
            return "abandoned and planned again"
    return "abandoned"


def _undo(world, run_id):
    """Return False if it is refused."""
    try:
        undo = world.plan(UndoRequest(run_id, abandon=True))
    except EtcdTuiError as error:
        world.log(f"refused: {error}")
        return False
    finished = Attendant(world, undo).attend()
    if finished.ending is not Ending.DONE:  # as at a long rollout, or at a host that it needs off
        for name in re.findall(r"etcd on (\S+) is responding, so it is not off\. Power", finished.message):
            world.log(f"by the user: power {name} off")
            world.cluster.hosts[name].power_off()
            world.referee.observe()
        world.etcdtui.wait(LOCK_STALE_SECONDS + 30)
        assert world.etcdtui.operations.advise_after_run(undo.procedure.id).kind is NextStepKind.RESUME
        finished = Attendant(world, undo).attend(resumes=True)
    assert finished.ending is Ending.DONE, finished.message
    return True


def _try(trials, item):
    try:
        return refuse_resume(trials, *item)
    except Exception as error:
        print(*item, repr(error), *getattr(error, "__notes__", ()), flush=True)
        return "failed"


def main():
    parser = argparse.ArgumentParser("python -m tests.search.upgrade", description=__doc__)
    parser.add_argument(
        "cases", nargs="*", default=CASES, metavar="CASE", help="as for the search's --replay"
    )
    parser.add_argument("--jobs", type=parse_count, default=1, metavar="N", help="processes (default: 1)")
    parser.add_argument("--every", type=parse_count, default=1, metavar="N", help="try only every Nth step")
    options = parser.parse_args()
    speed_up_process()
    with make_work_directory() as directory:
        counts = [count for count, _ in run_in_workers(count_steps, options.cases, directory, 1)]
        assert all(counts), "a plan was refused"
        steps = [(case, i) for case, count in zip(options.cases, counts, strict=True) for i in range(count)]
        items = [(case, i, USERS[i % len(USERS)]) for case, i in steps][:: options.every]
        results = Counter(result for result, _ in run_in_workers(_try, items, directory, options.jobs))
    print("\n".join(f"{count:4} {result}" for result, count in results.most_common()))
    return int("failed" in results)


if __name__ == "__main__":
    sys.exit(main())
