"""Users who confirm gates, for runs on a ``FakeContext``."""

from collections.abc import Callable

from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.states import UserChoice
from tests.support.procedures.fakes import FakeUser, answer_proceed


class GateConfirmingUser(FakeUser):
    """Confirms every gate, and stops at any other question."""

    def __call__(self, event: Event) -> None:
        if isinstance(event, StepChanged) and event.choices:
            self.answers.append(
                answer_proceed(event.gate.phrase) if event.gate else UserAnswer(UserChoice.STOP)
            )
        super().__call__(event)


def confirm_after(change: Callable[[], object]) -> FakeUser:
    """Return a user who calls ``change``, confirms the first gate, and stops at the next question."""

    def answer() -> None:
        change()
        user.engine.answer(answer_proceed(user.questions[0].gate.phrase))

    user = FakeUser(answer, UserAnswer(UserChoice.STOP))
    return user
