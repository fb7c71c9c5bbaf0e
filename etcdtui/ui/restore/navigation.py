"""Opens the pages of a restore, and the plan of an undo."""

from __future__ import annotations

from collections.abc import Sequence

from textual import on

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.ui import requests
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.messages import UndoWanted
from etcdtui.ui.procedure.controller import Control


class RestoreActions(BaseApp):
    """Actions that start or undo a restore. None of them blocks."""

    control: Control
    _seeking_undo = False

    def action_restore(self) -> None:
        """Open the first page of a restore. If a procedure is running, show that instead."""
        from etcdtui.ui.restore.advice_page import RestoreScreen

        opened = next((page for page in self.screen_stack if isinstance(page, RestoreScreen)), None)
        if self.control.running:
            self.control.show()
        elif opened is not None:
            self.back_to(opened)
        else:
            self.push_screen(RestoreScreen())

    @on(UndoWanted)
    def _undo_wanted(self, event: UndoWanted) -> None:
        self.action_put_back(event.run_id)

    def action_put_back(self, run_id: str = "") -> None:
        """Plan the undo of that run, or of the newest restore that can be undone."""
        procedures = self.procedures
        if self.control.running:
            self.control.show()
        elif not self._seeking_undo:
            self._seeking_undo = True

            def found() -> tuple[RunRecord | None, bool, Sequence[str]]:
                chosen = procedures.to_put_back(run_id)
                if chosen is None:
                    return None, False, ()
                return chosen, chosen.resumable or chosen.retriable, procedures.changed_by(chosen.id)

            in_background(self, found, self._undo_found, self._undo_not_found, name="undo")

    def _undo_not_found(self, error: EtcdTuiError) -> None:
        self._seeking_undo = False
        self.tell(error)

    def _undo_found(self, told: tuple[RunRecord | None, bool, Sequence[str]]) -> None:
        from etcdtui.ui.dialogs.question import AskScreen, Option

        self._seeking_undo = False
        run, unfinished, changed = told
        if run is None:
            words = "There is nothing to undo: no restore has moved any files."
            self.notify(words, timeout=6, markup=False)
            return
        wanted = run.id
        if not unfinished:
            self.control.plan(lambda: requests.undo(wanted, abandon=False))
            return

        def chosen(choice: str | None) -> None:
            if choice == "put-back":
                self.control.plan(lambda: requests.undo(wanted, abandon=True))

        question = AskScreen(
            f"“{run.title}” is not finished.",
            (
                "To undo it, you must abandon it permanently. The plan is shown next, and nothing is moved "
                "until you confirm.",
                "The cluster stays locked for others. Use :undo to see the plan again.",
            ),
            (
                Option("leave", "l", "Leave it"),
                Option("put-back", "p", "Abandon it and plan the undo", dangerous=True),
            ),
            details=tuple(changed),
            title="Undo the restore",
        )
        self.push_screen(question, chosen)
