"""The owner who attends a run up to a point, and then goes away."""

from etcdtui.model.cluster.lock import LOCK_REFRESH_INTERVAL
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import ManualTask
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from tests.search.attendant import Attendant
from tests.search.case import Departure
from tests.search.conduct.open_run import OpenRun

_AT_A_QUESTION = (Departure.DECLINES, Departure.UNATTENDED)
_LAST_HARD_STEPS = ("etcd", "usual etcd", "secrets", "machine new", "new machine")


def _list_exits(procedure, departure):
    """Return the indexes of the steps at which the owner may leave in this way."""
    steps = procedure.steps
    indexes = range(len(steps))
    if departure is Departure.BY_HAND:
        first = max((i for i in indexes if steps[i].key in _LAST_HARD_STEPS), default=0)
        return indexes[first : (first + len(steps)) // 2]
    if departure is Departure.FOR_UNDO:
        return [i for i in indexes if steps[i].changes]
    if departure not in _AT_A_QUESTION:
        return indexes[: len(steps) * 4 // 5]  # the last ones mostly verify
    questions = [
        i
        for i, step in enumerate(steps)
        if (step.gate.kind is GateKind.PHRASE or isinstance(step.action, ManualTask))
        and not step.may_need_no_input
    ]
    if departure is Departure.DECLINES:  # most people do so when they read the loss
        return sorted(
            questions + [i for i in indexes if steps[i].key == procedure.confirmation] * len(questions)
        )
    return sorted(questions + [i for i in indexes if steps[i].key in ("restore", "host")])


class DepartingOwner(Attendant):
    def __init__(self, world, run, occurrences, conduct):
        super().__init__(world, run, occurrences)
        exits = _list_exits(run.procedure, conduct.leaves) or [0]
        self._departure, self._exit = conduct.leaves, exits[conduct.at * len(exits) // 1000]
        self.program, self._unattended_handle = world.etcdtui, None
        world.open_run = OpenRun(world, run)

    @property
    def is_run_alive(self):
        return self._unattended_handle is not None and self._unattended_handle.is_running

    def attend_until_gone(self):
        """Return how the run ended, if it has. The faults of its events end then."""
        world, cure_count = self._world, len(self._world.cures)
        world.referee.begin(self._run)
        self._follow(self._run.procedure)
        self._is_over = True
        while len(world.cures) > cure_count:
            world.cures.pop()()
        return self._finished

    def quit(self):
        if self.is_run_alive:
            self._world.log("the owner stops the unattended run")
            self._unattended_handle.leave()
            self._unattended_handle.wait(600)
        self.program.kill()

    def _react(self, event):
        if not self._is_over:
            super()._react(event)
        elif isinstance(event, Finished):
            self._run.ending = event.ending
            self._world.log(f"the unattended run ended: {event.status_text}: {event.message}")
        elif isinstance(event, StepChanged) and event.state is StepState.RUNNING:
            self._world.referee.note_action(self._run, event.step, self.program)

    def _react_to_step(self, event, index):
        is_due = index >= self._exit
        if is_due and event.choices and self._departure is Departure.UNATTENDED:
            self._world.log(f"nobody answers at “{event.step}”: {event.message}")
            self._world.intervals.lock_refresh_interval = LOCK_REFRESH_INTERVAL  # or it would look dead
            self._is_over, self._unattended_handle = True, self._handle
            return
        super()._react_to_step(event, index)
        if (
            is_due
            and event.state in (StepState.DONE, StepState.SKIPPED)
            and self._departure not in _AT_A_QUESTION
        ):
            self._world.log(f"the owner leaves after “{event.step}”: {self._departure}")
            if self._departure in (Departure.KILLED, Departure.BY_HAND):
                self.program.kill()
            self._handle.leave()

    def _choose(self, question, step):
        if self._departure is not Departure.DECLINES or self._indexes[step.key] < self._exit:
            return super()._choose(question, step)
        self._world.log("the owner declines")
        if question.gate:
            self._world.open_run.note_decline()
        return UserChoice.STOP
