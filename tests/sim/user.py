"""The person at the dashboard, who answers the questions of a run."""

from dataclasses import replace

from etcdtui.procedures.engine.events import Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.states import StepState, UserChoice

THINKING_SECONDS = 5.0
AFTER_FAILURE = (UserChoice.RETRY, UserChoice.SKIP, UserChoice.WAIT)  # no answer to an early question


class User:
    """Confirms every gate, waits while a manual task is open, and stops at the first failure or delay.

    With ``takes_backup`` False, declines the offer of a backup and skips the step that requires one.
    ``retries`` is how often a step that fails is tried again.
    """

    def __init__(self, *, takes_backup=True, retries=0):
        self.takes_backup, self._retries = takes_backup, retries
        self.events = []
        self._reactions, self._answers = [], {}
        self.run = self.program = None  # set by Etcdtui.run

    def at(self, step, state, action):
        """Call ``action`` when the step first reaches this state, before any question is answered."""
        return self.when(
            lambda event: isinstance(event, StepChanged) and (event.step, event.state) == (step, state),
            action,
        )

    def when(self, matches, action, *, required=True):
        """Call ``action`` at the first event that matches. If it is ``required``, the run must have one."""
        self._reactions.append((matches, action, required))
        return self

    def leave_at(self, step, state):
        return self.at(step, state, lambda: self.run.leave())

    def kill_at(self, step, state):
        return self.at(step, state, lambda: self.program.kill())

    def answers(self, step, *choices):
        """Answer the step's next questions with these choices or answers. None is no answer."""
        self._answers[step] = list(choices)
        return self

    @property
    def has_reacted(self):
        """Whether every event that was expected with ``at``, ``when`` or ``answers`` has occurred."""
        was_asked = self._answers.keys() <= {question.step for question in self.questions}
        return was_asked and not any(required for _, _, required in self._reactions)

    @property
    def states(self):
        return [(event.step, event.state) for event in self.events if isinstance(event, StepChanged)]

    @property
    def questions(self):
        return [event for event in self.events if isinstance(event, StepChanged) and event.choices]

    @property
    def messages(self):
        """The last message of each step."""
        return {event.step: event.message for event in self.events if isinstance(event, StepChanged)}

    @property
    def output(self):
        return "".join(event.text for event in self.events if isinstance(event, Output))

    @property
    def awaited(self):
        return [event.awaiting for event in self.events if isinstance(event, Progress)]

    def __call__(self, event):
        current_step = getattr(event, "step", "")
        if self._is_about_later_step(event):
            event = replace(event, step=event.gate.step)
        self.events.append(event)
        for reaction in [reaction for reaction in self._reactions if reaction[0](event)]:
            self._reactions.remove(reaction)
            reaction[1]()
        if isinstance(event, StepChanged) and event.choices and (answer := self._choose_answer(event)):
            self.program.runtime.start_thread("user", lambda: self._answer_later(answer, current_step))

    def _is_about_later_step(self, event):
        """An early question goes by the step that it is about, unless its offer of a backup is the point."""
        if not (isinstance(event, StepChanged) and event.gate and event.gate.step):
            return False
        declines = event.gate.optional and not self.takes_backup
        return "First" not in dict(event.gate.facts) or not (declines or event.step in self._answers)

    def _answer_later(self, answer, step):
        self.program.runtime.sleep(THINKING_SECONDS)
        self.run.answer(replace(answer, step=step))

    def _choose_answer(self, question):
        planned = self._answers.get(question.step)
        if planned and question.gate and question.gate.step and planned[0] in AFTER_FAILURE:
            planned = None
        choice = planned.pop(0) if planned else self._choose_by_default(question)
        if not isinstance(choice, UserChoice):
            return choice
        is_gate = choice is UserChoice.PROCEED and question.gate
        return UserAnswer(choice, question.gate.phrase if is_gate else "a good reason", question.step)

    def _choose_by_default(self, question):
        if not self.takes_backup and question.step in ("take", "backup"):
            for choice in (UserChoice.NO, UserChoice.SKIP):
                if choice in question.choices:
                    return choice
        failure_count = self.states.count((question.step, StepState.FAILED))
        if UserChoice.RETRY in question.choices and 0 < failure_count <= self._retries:
            return UserChoice.RETRY
        if question.gate:
            return UserChoice.PROCEED
        is_manual_task = question.state is StepState.WAITING and UserChoice.WAIT not in question.choices
        is_first_question = [event.step for event in self.questions].count(question.step) == 1
        return (
            None
            if is_manual_task and is_first_question and UserChoice.RETRY not in question.choices
            else UserChoice.STOP
        )
