"""Opens the pages of a restore, and the plan of an undo."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual import on

from etcdtui.errors import EtcdTuiError
from etcdtui.ui import requests
from etcdtui.ui.background import run_in_background
from etcdtui.ui.context_actions import ContextActions
from etcdtui.ui.messages import BackupUnpacked, UndoRequested
from etcdtui.ui.procedure.controller import ProcedureController

if TYPE_CHECKING:
    from etcdtui.procedures.journal.reader import RunRecord


class RestoreActions(ContextActions):
    """Actions that start or undo a restore. None of them blocks."""

    controller: ProcedureController
    _finding_undo = False

    def action_restore(self) -> None:
        """Open the first page of a restore. A running procedure, or the question for a node, comes first."""
        from etcdtui.ui.restore.advice_page import RestoreAdviceScreen

        open_page = next((page for page in self.screen_stack if isinstance(page, RestoreAdviceScreen)), None)
        if self.controller.is_running:
            self.controller.show_screen()
        elif open_page is not None:
            self.return_to_screen(open_page)
        elif self.state is not None and self.state.needs_node:
            self.action_connect_to_node()
        else:
            self.push_screen(RestoreAdviceScreen())

    @on(BackupUnpacked)
    def _continue_restore(self, event: BackupUnpacked) -> None:
        from etcdtui.ui.restore.advice_page import RestoreAdviceScreen

        if page := next((page for page in self.screen_stack if isinstance(page, RestoreAdviceScreen)), None):
            self.return_to_screen(page)
            page.continue_with_backup(event.stamp)

    @on(UndoRequested)
    def _start_undo(self, event: UndoRequested) -> None:
        self.action_undo_restore(event.run_id)

    def action_undo_restore(self, run_id: str = "") -> None:
        """Plan the undo of that run, or of the newest restore that can be undone."""
        procedures = self.procedures
        if self.controller.is_running:
            self.controller.show_screen()
        elif not self._finding_undo:
            self._finding_undo = True

            def find_restore() -> tuple[RunRecord | None, bool, Sequence[str]]:
                run = procedures.find_restore_to_undo(run_id)
                if run is None:
                    return None, False, ()
                is_unfinished = run.is_resumable or run.is_retriable
                return run, is_unfinished, procedures.describe_changes(run.id)

            run_in_background(
                self, find_restore, self._confirm_and_plan_undo, self._handle_undo_error, name="undo"
            )

    def _handle_undo_error(self, error: EtcdTuiError) -> None:
        self._finding_undo = False
        self.show_error(error)

    def _confirm_and_plan_undo(self, result: tuple[RunRecord | None, bool, Sequence[str]]) -> None:
        """Plan the undo of a restore. If the restore is unfinished, first ask whether to abandon it."""
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen

        self._finding_undo = False
        run, is_unfinished, changes = result
        if run is None:
            message = "There is nothing to undo: no restore has moved any files."
            self.notify(message, timeout=6, markup=False)
            return
        run_id = run.id
        if not is_unfinished:
            self.controller.plan(lambda: requests.make_undo_request(run_id, abandon=False))
            return

        def handle_choice(choice: str | None) -> None:
            if choice == "put-back":
                self.controller.plan(lambda: requests.make_undo_request(run_id, abandon=True))

        question = QuestionScreen(
            f"“{run.title}” is not finished.",
            (
                "To undo it, you must abandon it permanently. The plan is shown next, and nothing is moved "
                "until you confirm.",
                "The cluster stays locked for others. Use :undo to see the plan again.",
            ),
            (
                AnswerOption("leave", "esc", "Leave it"),
                AnswerOption("put-back", "p", "Abandon it and plan the undo", dangerous=True),
            ),
            details=tuple(changes),
            title="Undo the restore",
        )
        self.push_screen(question, handle_choice)
