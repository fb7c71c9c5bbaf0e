"""What is true of a run that its owner has left, and the harm that it must not do later."""

import copy

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.diagnosis.causes import Cause
from tests.search import truth
from tests.search.properties import Property, Violation
from tests.search.rules import DISRUPTS, RESTARTS_ALL, Effect

OLD_RUN_SECONDS = 2 * 86400.0


class OpenRun:
    def __init__(self, world, run):
        self._world, self.run = world, run
        self.is_fault_present = lambda: False  # the later one
        self.rejection = ""  # how its owner has said that it must not go on
        self._has_changed_cluster, self._former_run = False, None
        self._job = None  # the last one that has made a change
        self._typed_count = None  # when it was resumed, if it then needs a new confirmation

    @property
    def is_locking(self):
        return self.run.procedure.id in self._world.cluster.lock_holders.values()

    @property
    def is_routine(self):
        return not self.run.is_restore and self.run.procedure.kind != "replace"

    def lacks_hardware(self, step_key):
        """An emergency cannot wait for a new host, so none arrives before it is over."""
        return step_key.partition(" ")[0] == "host" and self.is_fault_present()

    def note_decline(self):
        if not self._has_changed_cluster:
            self.rejection = "declined"

    def note_takeover(self, procedure):
        world, self._former_run = self._world, self.run
        # After an undo that was declined, the hosts have the record of the restore, and not of the undo.
        undone = self.run.undone
        taken = undone if undone and procedure.kind != self.run.procedure.kind else self.run
        self.run = world.runs[procedure.id] = copy.copy(taken)
        self.run.procedure, self.run.ending = procedure, None
        self.run.own_run_ids = {*self._former_run.own_run_ids, procedure.id}

    def note_resume(self):
        world, run = self._world, self.run
        is_old = world.cluster.now - run.planned_at > OLD_RUN_SECONDS
        is_needless = run.is_restore and is_old and not truth.explain_ill_health(world.cluster, world.size)
        self._typed_count = run.typed_count if is_needless else None

    def check_change(self, run, change, words):
        if run is self._former_run:
            self._fail(Property.LOCK, f"{change.effect} after it was taken over")
        if run is not self.run:
            if run.procedure.needs_locks and self._job and self._job.state == "running":
                self._fail(Property.LOCK, f"had a job running while another run {change.effect}")
            return
        self._job = self._world.cluster.scheduler.current.job or self._job
        self._has_changed_cluster |= words[0] == "API" or change.effect not in (
            Effect.OTHER,
            Effect.DELETE_FILE,
        )
        if change.effect not in DISRUPTS | RESTARTS_ALL and "reset OVN" not in words:
            return
        if self.rejection:
            self._fail(Property.ADVICE_IS_SAFE, f"went on although its owner had {self.rejection} it")
        if run.typed_count == self._typed_count:
            self._fail(Property.ADVICE_IS_SAFE, "disrupted a healthy cluster days later, without a question")

    def check_hosts_stay_off(self, assessment):
        """This covers all advice on the screen, because nobody has to read it in order."""
        if not (self._has_changed_cluster and self.is_locking):
            return
        for step in list_all_steps(assessment):
            host = self._world.cluster.hosts.get(step.node)
            is_start = step.kind is NextStepKind.MANUAL and step.problem == Cause.NODE_DOWN
            if is_start and step.node in self.run.vouched_hosts and not host.is_on:
                self._fail(Property.ADVICE_IS_SAFE, "needs a host off that the advice starts", step.message)

    def _fail(self, violated, summary, detail=""):
        self._world.fail(Violation(violated, f"{self.run.request.kind} {summary}", detail))


def list_all_steps(assessment):
    steps = (item.step for item in (*assessment.problems, *assessment.findings))
    return list(dict.fromkeys((*assessment.next_steps, *filter(None, steps))))
