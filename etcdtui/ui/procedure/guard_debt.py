"""Prompts about a quorum guard that an earlier run left off, at startup and on request."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from etcdtui.model.cluster.view import FRESH_API
from etcdtui.monitoring.readiness import begun
from etcdtui.ui import requests
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.procedure.controller import Control

if TYPE_CHECKING:
    from etcdtui.procedures.replace.guard_debt import GuardReminder


class GuardReminders:
    """Prompts the user to turn the quorum guard back on.

    It waits for the prompts about resumable runs, because a resumed run turns the guard on itself.
    """

    def __init__(self, app: BaseApp, control: Control) -> None:
        self.app, self.control = app, control
        self._due = True
        self._wanted = False  # if so, also report that the quorum guard is on

    def look_again(self) -> None:
        """Check again later, because a run has finished and may have left the quorum guard off."""
        self._due = True

    def again(self) -> None:
        """Check now, at the user's request."""
        self._wanted = True
        self._read()

    def ask(self) -> None:
        """Check once nothing else is active and the API has had time to report the quorum guard's state."""
        idle = self.control.idle and not self.app.busy
        if self._due and idle and begun(self.app.cluster.view()):
            self._read()

    def _read(self) -> None:
        self._due = False
        in_background(self.app, self.app.procedures.debts, self._told, self.app.tell, name="quorum-guard")

    def _told(self, debts: Sequence[GuardReminder]) -> None:
        from etcdtui.procedures.replace.guard_debt import back_on, by_others
        from etcdtui.ui.dialogs.question import AskScreen, Option

        wanted, self._wanted = self._wanted, False
        view = self.app.cluster.view()
        debts = [debt for debt in debts if not back_on(debt, view)]
        if wanted and not debts:
            debts = by_others(view)
        if not debts:
            if wanted:
                known = view.api.current(view.now, FRESH_API) is not None
                told = "is on" if known else "cannot be checked: the API is not responding"
                self.app.notify(f"The quorum guard {told}.", timeout=4, markup=False)
            return
        if not wanted and (self.app.busy or not self.control.idle):
            self._due = True
            return
        debt = debts[0]  # turning the quorum guard on resolves all of them
        sentences = ["Until it is back on, a rollout can break quorum."]
        options = [Option("later", "l", "Later")]
        if self.app.cluster.read_only:
            sentences = [
                f"{self.app.cluster.name} is open read-only, so the quorum guard cannot be turned on here."
            ]
        else:
            options.append(Option("pay", "p", "Turn on now…"))
        question = AskScreen(debt.sentence(view.now), sentences, options, title="Quorum guard")

        def chosen(choice: str | None) -> None:
            if choice == "pay":
                self.control.plan(lambda: requests.turn_guard_on(debt))
            else:
                self.app.notify("Use :guard to turn it on later.", timeout=4, markup=False)

        self.app.push_screen(question, chosen)
