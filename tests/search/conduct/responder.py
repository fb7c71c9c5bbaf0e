"""The owner or a colleague, who finds the cluster later and does what etcdtui advises."""

from collections import Counter

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from tests.search import recovery, statements
from tests.search.advice.commands import type_command
from tests.search.attendant import Attendant
from tests.search.case import Person
from tests.search.properties import Property, Violation

MAX_STEPS, MAX_TRIES_PER_STEP = 12, 2


def is_about_run(step):
    return step.kind in (NextStepKind.RESUME, NextStepKind.UNDO) or step.problem in (
        FindingCode.LOCK_HELD,
        FindingCode.LOCK_LEFT,
    )


def take_cure(world, view, step):
    """Take a step that is not about a run."""
    if step.kind is NextStepKind.RESTORE:
        recovery.try_proposed_restore(world)
    elif step.kind in (NextStepKind.REPAIR, NextStepKind.GUARD, NextStepKind.LEFTOVERS):
        try:
            recovery.try_request(world, type_command(world.etcdtui, view, step.command))
        except EtcdTuiError as error:
            world.log(f"refused: {step.command}: {error}")
    elif step.kind is NextStepKind.MANUAL and step.problem == Cause.CUT_OFF:
        world.cluster.hosts[step.node].is_partitioned = False
        world.is_finished_by_hand, world.disturbed_at = True, world.cluster.now
    else:
        recovery.take_step(world, step)


class Responder:
    """Takes the first step, or the next if that has not helped, but never one after the run's own."""

    def __init__(self, world, owner, conduct):
        self._world, self._owner, self._conduct, self._open_run = world, owner, conduct, world.open_run
        self._tries, self._has_got_run = Counter(), False

    def follow_advice(self):
        """Raises Violation if an emergency outlasts the advice while the run is open."""
        world, open_run = self._world, self._open_run
        for _ in range(MAX_STEPS):
            is_open = open_run.is_locking or open_run.is_fault_present() or self._must_take_over_restore()
            if not is_open or not self._take_next_step():
                break
        kind = open_run.run.request.kind
        if open_run.is_locking and open_run.is_fault_present():
            raise Violation(
                Property.ADVICE_CURES, f"{self._conduct.later} is not cured beside an open {kind}"
            )
        if (
            open_run.is_locking
            and open_run.run.is_restore
            and world.cluster.state is None
            and not self._has_got_run
        ):
            raise Violation(Property.ADVICE_CURES, f"an outage lasts, and nobody can continue its {kind}")
        open_run.is_fault_present = lambda: False

    def _must_take_over_restore(self):
        """A declined undo has left the lock with its restore, which a colleague does not have yet."""
        undone = self._open_run.run.undone
        is_locked = undone and undone.procedure.id in self._world.cluster.lock_holders.values()
        return is_locked and self._conduct.returns is Person.COLLEAGUE

    def _take_next_step(self):
        world = self._world
        world.etcdtui.wait(60)
        view = diagnose_members(world.etcdtui.monitor)
        assessment = assess_cluster(view)
        self._open_run.check_hosts_stay_off(assessment)
        step = self._choose_step(assessment.next_steps)
        if step is None:
            return False
        world.log(f"advice: {step.kind} {step.problem}: {step.message}")
        if is_about_run(step) and step.kind is NextStepKind.MANUAL:
            step = step.fallback or step  # this user cannot fix a pod from its log
        if not is_about_run(step):
            take_cure(world, view, step)
        elif self._conduct.returns is Person.OWNER and self._owner.is_run_alive:
            self._owner.quit()
            self._wait_until_stale()
            self._tries.clear()
        elif step.kind is NextStepKind.RESUME:
            self.resume()
        elif step.kind is NextStepKind.UNDO:
            self._undo()
        else:
            world.cluster.advance(LOCK_STALE_SECONDS)
        return True

    def _choose_step(self, steps):
        is_urgent = self._open_run.is_fault_present()
        for step in (step for step in steps if not recovery.is_side_issue(step)):
            key = (step.kind, step.problem, step.node, is_urgent)
            self._tries[key] += 1
            if self._tries[key] <= (1 if step.kind is NextStepKind.RESUME else MAX_TRIES_PER_STEP):
                return step
            if is_about_run(step):
                break
        return None

    def resume(self):
        """Resume the run and accept what is offered, or close it after work by hand."""
        world = self._world
        try:
            interruption = self._get_run()
            if interruption is None:
                world.log("there is no run to resume")
            elif interruption.should_close and world.is_finished_by_hand:
                world.abandon(interruption, "It is no longer needed.")
                world.log("closed: the run is no longer needed")
                world.cluster.advance(10)
            elif interruption.should_undo:
                self._undo()
            else:
                self._open_run.note_resume()
                finished = Attendant(world, self._open_run.run).attend(resumes=True)
                if finished and self._power_off_named_hosts(finished.message):
                    Attendant(world, self._open_run.run).attend(resumes=True)
                self._abandon_routine_run()
                self._wait_until_stale()
        except EtcdTuiError as error:
            world.log(f"refused: resume: {error}")

    def _power_off_named_hosts(self, message):
        """A restore stops at a host that was confirmed to be off and has returned. Return whether it has."""
        world, names = self._world, statements.list_hosts_to_power_off(message)
        for name in names:
            world.log(f"by the user: power {name} off")
            world.cluster.hosts[name].power_off()
            world.referee.observe()
        return bool(names)

    def _abandon_routine_run(self):
        """It lends no lock, and a repair's refusal says to resume or abandon it."""
        if self._open_run.is_fault_present() and self._open_run.is_routine:
            recovery.abandon_run(self._world, self._open_run.run)
            self._tries.clear()

    def _wait_until_stale(self):
        """Only then does the simulated monitor ask the journal whether a lock's run has stopped."""
        if self._open_run.is_locking:
            self._world.etcdtui.wait(LOCK_STALE_SECONDS + 30)

    def _undo(self):
        self._has_got_run = True
        recovery.try_request(self._world, UndoRequest(self._open_run.run.procedure.id, abandon=True))

    def _get_run(self):
        """Return its interruption, after a takeover if it is another machine's. Raises EtcdTuiError."""
        operations, open_run = self._world.etcdtui.operations, self._open_run
        own_runs = operations.list_interrupted_runs()
        interruption = next((own for own in own_runs if own.id == open_run.run.procedure.id), None)
        if interruption is None and (foreign := operations.find_foreign_run()):
            interruption = operations.take_over(foreign, foreign.takeover_phrase)
            self._world.log("taken over")
            open_run.note_takeover(rebuild_for_resume(self._world.etcdtui.journal.read_run(interruption.id)))
        self._has_got_run |= interruption is not None
        return interruption

    def claim_run(self):
        """Return the run if it is left to finish. Its owner hands it over if it is still alive."""
        world, open_run = self._world, self._open_run
        was_alive = self._owner.is_run_alive
        self._owner.quit()
        is_colleague = self._conduct.returns is Person.COLLEAGUE
        needs_ssh = is_colleague and not (world.uses_ssh or self._has_got_run or open_run.is_routine)
        if (was_alive or needs_ssh) and open_run.is_locking:
            if not world.uses_ssh:  # as the refusal of any other plan says, a takeover needs it
                world.start_etcdtui()
            self._wait_until_stale()
            self.resume()
        world.runs_of_absent_colleagues.add(open_run.run.procedure.id)
        if open_run.rejection and self._has_got_run and open_run.run.procedure.kind == "replace":
            recovery.abandon_run(world, open_run.run)  # it could not go on, and blocks any other plan
        if open_run.rejection or not world.etcdtui.operations.can_resume(open_run.run.procedure.id):
            return None
        return open_run.run
