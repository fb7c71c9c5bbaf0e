"""Prompt for a quorum guard that an earlier run left off: at the start, and on request."""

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
    """Belongs to the app. Asks after resumable runs, because those turn the guard on themselves."""

    def __init__(self, app: BaseApp, control: Control) -> None:
        self.app, self.control = app, control
        self._due = True  # the question is still due
        self._wanted = False  # requested by the user, who also needs to know if there is none

    def look_again(self) -> None:
        """Ask again later: a run has ended, and the guard may be off."""
        self._due = True

    def again(self) -> None:
        """Ask now, on the user's request."""
        self._wanted = True
        self._read()

    def ask(self) -> None:
        """Ask when nothing else is active, and the API has had time to show whether the guard is off."""
        idle = self.control.idle and not self.app.busy
        if self._due and idle and begun(self.app.cluster.view()):
            self._read()

    def _read(self) -> None:
        self._due = False
        in_background(self.app, self.app.procedures.debts, self._told, self.app.tell, name="debts")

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
        debt = debts[0]  # turning the guard on settles all of them
        sentences = ["A rollout can break quorum until it is on again."]
        options = [Option("later", "l", "Later")]
        if self.app.cluster.read_only:
            sentences = [
                f"{self.app.cluster.name} is opened read-only: the quorum guard cannot be turned on from "
                "here."
            ]
        else:
            options.append(Option("pay", "p", "Turn on now…"))
        question = AskScreen(debt.sentence(view.now), sentences, options, title="Quorum guard")

        def chosen(choice: str | None) -> None:
            if choice == "pay":
                self.control.plan(lambda: requests.turn_guard_on(debt))
            else:
                self.app.notify(":guard asks again.", timeout=4, markup=False)

        self.app.push_screen(question, chosen)
