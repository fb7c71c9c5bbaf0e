"""Prompts about a quorum guard that an earlier run left off, at startup and on request."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from etcdtui.model.cluster.operators.quorum_guard import (
    is_guard_needed_now,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, describe_unknown
from etcdtui.monitoring.readiness import is_startup_finished
from etcdtui.ui import requests
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.procedure.controller import ProcedureController

if TYPE_CHECKING:
    from etcdtui.procedures.replace.guard_reminder import GuardReminder


class QuorumGuardPrompts:
    """Prompts the user to turn the quorum guard back on.

    It waits for the prompts about resumable runs, because a resumed run turns the guard on itself.
    """

    def __init__(self, app: BaseApp, controller: ProcedureController) -> None:
        self.app, self.controller = app, controller
        self._check_due = True
        self._user_requested = False  # if so, also report that the quorum guard is on
        self._postponed_reminder: GuardReminder | None = None  # shown once all members vote

    def schedule_check(self) -> None:
        """Check again later, because a run has finished and may have left the quorum guard off."""
        self._check_due = True

    def prompt_again(self) -> None:
        """Check now, at the user's request."""
        self._user_requested = True
        self._load_reminders()

    def prompt_if_due(self) -> None:
        """Check once nothing else is active and the API has had time to report the quorum guard's state."""
        idle = self.controller.is_idle and not self.app.is_user_busy
        if not idle or not (self._check_due or self._postponed_reminder):
            return
        view = self.app.cluster.view()
        if (self._check_due or self._is_postponed_reminder_due(view)) and is_startup_finished(view):
            self._load_reminders()

    def _is_postponed_reminder_due(self, view: ClusterView) -> bool:
        if self._postponed_reminder is None:
            return False
        from etcdtui.procedures.replace.guard_reminder import is_reminder_due

        return is_reminder_due(self._postponed_reminder, view)

    def _load_reminders(self) -> None:
        self._check_due = False
        self._postponed_reminder = None
        run_in_background(
            self.app,
            self.app.procedures.list_guard_reminders,
            self._show_prompt,
            self.app.show_error,
            name="quorum-guard",
        )

    def _show_prompt(self, reminders: Sequence[GuardReminder]) -> None:
        """Offer to turn the quorum guard on if it is still off. If the user asked, also say when it is on."""
        from etcdtui.procedures.replace.guard_reminder import (
            describe_missing_members,
            find_external_reminders,
            is_guard_back_on,
            is_reminder_due,
        )
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen

        user_requested = self._user_requested
        self._user_requested = False
        view = self.app.cluster.view()
        reminders = [reminder for reminder in reminders if not is_guard_back_on(reminder, view)]
        if user_requested and not reminders:
            reminders = find_external_reminders(view)
        if not reminders:
            if user_requested:
                self.app.notify(_describe_guard_without_reminder(view), timeout=4, markup=False)
            return
        if not user_requested and (self.app.is_user_busy or not self.controller.is_idle):
            self._check_due = True  # try again later
            return
        reminder = reminders[0]  # turning the quorum guard on resolves all of them
        if not is_reminder_due(reminder, view):
            self._postponed_reminder = reminder
            if not user_requested:
                return
        messages = ["Until it is back on, a rollout can break quorum."]
        if reminder.awaited_voters and self._postponed_reminder is None and not is_guard_needed_now(view):
            messages.insert(0, "All members are voting now.")
        elif warning := describe_missing_members(reminder, view):
            messages = [f"Members are still missing. {warning}"]
        options = [AnswerOption("later", "esc", "Later")]
        if self.app.cluster.read_only:
            messages = [
                f"{self.app.cluster.view().name} is open read-only, "
                "so the quorum guard cannot be turned on here."
            ]
        else:
            is_default = user_requested and is_reminder_due(reminder, view)  # Enter chooses the first option
            options.insert(0 if is_default else 1, AnswerOption("turn-on", "p", "Turn on now…"))
        question = QuestionScreen(
            reminder.describe(view.now),
            messages,
            options,
            title="Quorum guard",
            is_relevant=lambda: not is_guard_back_on(reminder, self.app.cluster.view()),
        )

        def handle_choice(choice: str | None) -> None:
            if choice == "turn-on":
                self.controller.plan(lambda: requests.make_quorum_guard_request(reminder))
            else:
                self.app.notify("Use :guard to turn it on later.", timeout=4, markup=False)

        self.app.push_screen(question, handle_choice)


def _describe_guard_without_reminder(view: ClusterView) -> str:
    operator = view.platform.etcd_operator
    if isinstance(operator, Unknown):
        return f"The quorum guard cannot be checked without {describe_unknown([operator])}."
    return (
        "The quorum guard is on." if operator else "This cluster has no etcd operator, and no quorum guard."
    )
