"""The user who attends a run, and around whom the events of a case happen."""

from collections import Counter
from dataclasses import replace
from functools import partial

from etcdtui.procedures.engine.events import Notice, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, ManualTask
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from tests.search import by_hand, statements
from tests.search.case import SUBJECT, Moment, Presence, Trait
from tests.search.events import EVENTS, apply_event
from tests.search.leftovers import check_leftovers
from tests.search.properties import Property, Violation
from tests.search.reboots import RebootingUser
from tests.search.rules import ROUTINE_KINDS
from tests.sim.naming import list_node_names

THINKING_SECONDS, PAUSE_SECONDS = 5.0, 150.0
PATIENCE_SECONDS = 1200.0  # without progress, after which the user leaves the run
MAX_QUESTIONS_PER_STEP = 8
ABSENCE_SECONDS = {
    Presence.KILLED: 1.0,
    Presence.LEFT: PAUSE_SECONDS,
    Presence.CANCELLED: PAUSE_SECONDS,
    Presence.AWAY: 3 * 3600.0,
}
_MAX_DELAYS = {Moment.COMMAND: (0.0, 0.1, 5.0), Moment.WAIT: (0.0, 20.0, 120.0)}  # seconds into that moment


def _is_backup(step):
    return any(word.endswith("cluster-backup.sh") for word in step.argv)


def _remove_node_names(text):
    return " ".join(word for word in text.split() if not list_node_names(word))


def _weigh_question(step):
    """What has to be typed cannot be undone."""
    if step.gate.kind is GateKind.PHRASE:
        return 6
    may_ask = step.gate.kind is not GateKind.NONE or isinstance(step.action, ManualTask)
    return may_ask and not step.may_need_no_input


def _weigh_change(step):
    return bool(step.changes) or isinstance(step.action, HostCommand | HostJob | ManualTask)


_AIMS = {Moment.DECISION: (_weigh_question, Moment.QUESTION), Moment.CHANGE: (_weigh_change, Moment.BEFORE)}


class Attendant:
    """Confirms every question, retries a failed step once, and resumes the run after each absence.

    With ``last_index``, the user leaves the run for good after that step. ``on_delay`` is called
    before the user keeps waiting or tries again, and returns whether it has helped the run.
    """

    def __init__(self, world, run, occurrences=(), last_index=None, on_delay=lambda: False):
        self._world, self._run, self._steps = world, run, run.procedure.steps
        self._indexes = {step.key: index for index, step in enumerate(self._steps)}
        self._pending = sorted(map(self._aim, occurrences), key=lambda occurrence: occurrence.position)
        self._last_index, self._on_delay = last_index, on_delay
        self._takes_backup = world.random.random() < 0.3
        self._rebooting_user = RebootingUser(world, run)
        self._handle = self._finished = self._question = None
        self._confirmed_indexes = set()
        self._wait_message = ""  # below a manual task
        self._absence, self._is_over, self._is_cancelling = 0.0, False, False

    def attend(self, *, resumes=False):
        """Return how the run ended. Raises EtcdTuiError if it cannot be resumed."""
        world = self._world
        world.referee.begin(self._run)
        for occurrence in self._take_due(0, Moment.BEFORE):
            apply_event(world, occurrence.event, occurrence.host, occurrence.seconds)
            if occurrence.presence is not Presence.RUNNING:
                world.pass_time(PAUSE_SECONDS)
        self._follow(self._resume() if resumes else self._run.procedure)
        while self._absence:
            world.pass_time(self._absence)
            self._absence = 0.0
            if world.etcdtui.runtime.is_killed:
                world.etcdtui.start()
            if self._finished is None or self._finished.ending is Ending.STOPPED:
                self._follow(self._resume())
        self._is_over = True
        world.referee.servers.check_files()
        world.referee.data.check_backups_kept(self._run)
        check_leftovers(world, self._run)
        if self._last_index is None and not resumes:
            world.referee.check_quorum_kept(self._run)
        return self._finished

    def _resume(self):
        operations = self._world.etcdtui.operations
        self._world.log(f"resumed: {self._run.procedure.title}")
        return operations.resume(operations.get_interruption(self._run.procedure.id))

    def _follow(self, procedure):
        world, cluster = self._world, self._world.cluster
        self._finished, self._asked, self._progress_at = None, Counter(), cluster.now
        self._is_cancelling = False
        world.referee.open_window()
        world.referee.returns.begin(self._run)
        self._handle = handle = world.etcdtui.operations.run(procedure, self._react)
        started_at = cluster.now
        while handle.is_running and not self._is_over:
            handle.wait(60)
            if by_hand.bind_address_claims(world):
                self._progress_at = cluster.now
            # A member that comes and goes brings no reboot any nearer.
            changed_at = 0.0 if procedure.kind in ROUTINE_KINDS else world.referee.quorum_changed_at
            if cluster.now - max(self._progress_at, changed_at) > PATIENCE_SECONDS:
                handle.leave()
            if cluster.now - started_at > 4 * 3600:
                raise Violation(Property.RECOVERY, f"{self._run.request.kind} never ends")
        self._handle = None

    def _react(self, event):
        world = self._world
        if world.etcdtui.runtime.is_killed:
            return
        if world.cluster.metal.servers:
            world.referee.servers.check_secrecy(repr(event), "an event")
        if Trait.STATIC_ADDRESSES in world.traits:
            world.read(repr(event))
        if isinstance(event, Finished):
            self._finished, self._run.ending = event, event.ending
            world.log(f"ended: {event.status_text}: {event.message}")
            world.referee.outages.end(self._run)
            world.referee.returns.end(self._run, event)
            if event.ending is Ending.DONE:
                world.referee.check_done(self._run, event)
                if self._run.procedure.kind == "prepare":
                    world.patch_night.accept_yes(self._run.procedure.decision.node.name)
            else:
                step = self._question.step if self._question else "its start"
                world.obstacles.append(f"{self._run.request.kind} stops at “{_remove_node_names(step)}”")
        elif isinstance(event, Notice):
            world.referee.returns.note_notice(event.message)
        elif isinstance(event, Progress):
            self._wait_message = event.awaiting
        elif isinstance(event, StepChanged):
            self._wait_message = ""
            self._react_to_step(event, self._indexes[event.step])

    def _react_to_step(self, event, index):
        world, self._question = self._world, event
        self._run.warned_hosts |= statements.list_unread_hosts(event.warning)
        self._rebooting_user.react(event)
        if event.choices:
            self._run.has_begun = True
            if not self._asked[event.step, False] and event.state is StepState.WAITING:
                for name in statements.list_hosts_to_take_down(self._steps[index]):
                    world.referee.check_instruction(self._run, name)
            world.log(f"asked at “{event.step}”: {event.message}")
            world.etcdtui.runtime.start_thread("user", partial(self._answer, event, index, self._handle))
        elif event.state in (StepState.DONE, StepState.SKIPPED):
            self._progress_at = world.cluster.now
            world.referee.note_progress()
            self._happen(self._take_due(index + 1, Moment.BEFORE), may_pause=True)
            if index + 1 in self._confirmed_indexes:  # what was aimed at its question follows the answer
                self._happen(self._take_due(index + 1, Moment.QUESTION), may_pause=True)
            world.intervals.reset()
            world.referee.open_window()
            if self._last_index is not None and index >= self._last_index:
                self._handle.leave()
        elif event.state is StepState.RUNNING:
            world.referee.note_action(self._run, event.step, world.etcdtui)
            self._happen_soon(index, Moment.COMMAND)
            if index == self._last_index and Trait.LEFT_DURING_JOB in world.traits:
                world.call_later(2, self._handle.leave)
        elif event.state is StepState.VERIFYING:
            self._happen_soon(index, Moment.WAIT)

    # -- Questions

    def _answer(self, question, index, handle):
        world = self._world
        had_quorum = world.cluster.state is not None
        self._happen(self._take_due(index, Moment.QUESTION), may_pause=True)
        world.cluster.scheduler.wait(THINKING_SECONDS)
        while (
            statements.forbids_take_down(self._wait_message)
            and handle.is_running
            and question is self._question
        ):
            world.cluster.scheduler.wait(THINKING_SECONDS)
        if question is not self._question or not handle.is_running:
            return
        choice = self._choose(question, self._steps[index])
        if choice is None and world.open_run and world.open_run.lacks_hardware(question.step):
            handle.leave()
            return
        if choice is None:
            by_hand.do_manual_task(world, self._run, question.step)
            world.referee.observe()
            return
        if choice is UserChoice.SKIP and len(world.runs) > 1:  # skipping has not helped the first run
            by_hand.follow_registration_hint(world, self._run, question.message)
        if choice in (UserChoice.WAIT, UserChoice.RETRY) and (
            by_hand.follow_registration_hint(world, self._run, question.message)
            or by_hand.hold_operators_back(world, question.message)
            or self._on_delay()
        ):
            self._progress_at = world.cluster.now
        if question.gate and choice is UserChoice.PROCEED:
            self._run.accept(question.gate, has_quorum=had_quorum)
            self._confirmed_indexes.add(self._indexes[question.gate.step or question.step])
            if statements.is_about_power(question.gate):
                by_hand.unplug_old_hosts(world, self._run)
        self._run.has_skipped |= choice is UserChoice.SKIP and not _is_backup(self._steps[index])
        world.referee.open_window()
        text = question.gate.phrase if question.gate else "a good reason"
        handle.answer(UserAnswer(choice, text, question.step))

    def _choose(self, question, step):
        choices, key = (
            question.choices,
            ((question.gate and question.gate.step) or step.key, bool(question.gate)),
        )
        self._asked[key] += 1
        if self._asked[key] > MAX_QUESTIONS_PER_STEP or self._is_cancelling:
            return UserChoice.STOP
        if UserChoice.BREAK_LOCK in choices and self._has_only_abandoned_locks():
            return UserChoice.BREAK_LOCK
        is_backup = _is_backup(step)
        has_failed = UserChoice.RETRY in choices or UserChoice.WAIT in choices
        if Trait.SKIPS in self._world.traits and has_failed and UserChoice.SKIP in choices:
            return UserChoice.SKIP
        if question.gate:
            declines = is_backup and UserChoice.NO in choices and not self._takes_backup
            return UserChoice.NO if declines else UserChoice.PROCEED
        if isinstance(step.action, ManualTask) and UserChoice.RETRY not in choices:
            asks_for_backup = any("backup" in command.command.split() for command in step.manual_commands)
            return UserChoice.SKIP if asks_for_backup and UserChoice.SKIP in choices else None
        if self._asked[key] == 1:
            for choice in (UserChoice.WAIT, UserChoice.RETRY, UserChoice.PROCEED):
                if choice in choices:
                    return choice
        if is_backup and self._run.is_restore and UserChoice.SKIP in choices:
            return UserChoice.SKIP
        return UserChoice.STOP

    def _has_only_abandoned_locks(self):
        """The user asks the owner of a lock before breaking it."""
        hosts = self._world.cluster.hosts.values()
        owners = {host.lock.run for host in hosts if host.lock} - {self._run.procedure.id}
        return bool(owners) and owners <= self._world.runs_of_absent_colleagues

    # -- Events

    def _aim(self, occurrence):
        """Translate a key, or a position among the steps that decide or change, into one among all steps."""
        if isinstance(occurrence.position, str):
            keys = (step.key.replace(" ", "-") for step in self._steps)
            index = next((i for i, key in enumerate(keys) if key.startswith(occurrence.position)), 0)
            host = self._find_subject(self._steps[index]) if occurrence.host == SUBJECT else occurrence.host
            return replace(occurrence, host=host, position=(1000 * index + 500) // len(self._steps))
        if occurrence.moment not in _AIMS:
            return occurrence
        weigh, moment = _AIMS[occurrence.moment]
        indexes = [index for index, step in enumerate(self._steps) for _ in range(weigh(step))] or [0]
        index = indexes[occurrence.position * len(indexes) // 1000]
        return replace(occurrence, position=(1000 * index + 500) // len(self._steps), moment=moment)

    def _find_subject(self, step):
        decision, name = self._run.procedure.decision, step.host
        if self._run.undone:
            name = (decision.second_restore or decision.undone_restore).recovery.host
        elif self._run.is_restore:
            name = decision.recovery.host
        elif getattr(decision, "move", None):
            name = decision.move.name
        return next((host.number for host in self._world.cluster.hosts.values() if host.name == name), 1)

    def _find_index(self, position):
        return position * len(self._steps) // 1000

    def _take_due(self, index, moment):
        due = [
            occurrence
            for occurrence in self._pending
            if (own := self._find_index(occurrence.position)) < index
            or (own, occurrence.moment) == (index, moment)
        ]
        due = [occurrence for occurrence in due if EVENTS[occurrence.event].is_possible(self._world)]
        self._pending = [occurrence for occurrence in self._pending if occurrence not in due]
        return due

    def _happen_soon(self, index, moment):
        if due := self._take_due(index, moment):
            chance = self._world.random
            delay = chance.uniform(0, chance.choice(_MAX_DELAYS[moment]))
            self._world.call_later(delay, partial(self._happen, due, may_pause=False))

    def _happen(self, occurrences, *, may_pause):
        if not occurrences or self._is_over:
            return
        world, presences = self._world, {occurrence.presence for occurrence in occurrences}
        world.log(
            f"at “{self._question.step}” ({self._question.state}): etcdtui is {'/'.join(sorted(presences))}"
        )
        for occurrence in occurrences:
            apply_event(world, occurrence.event, occurrence.host, occurrence.seconds)
        if self._handle is None or self._finished:
            return
        self._absence = max(self._absence, *(ABSENCE_SECONDS.get(presence, 0.0) for presence in presences))
        if presences & {Presence.KILLED, Presence.AWAY}:
            world.etcdtui.kill()
        elif Presence.LEFT in presences:
            self._handle.leave()
        elif Presence.CANCELLED in presences:
            self._is_cancelling = True
            self._handle.cancel()
        elif Presence.PAUSED in presences and may_pause:
            world.cluster.scheduler.wait(PAUSE_SECONDS)
