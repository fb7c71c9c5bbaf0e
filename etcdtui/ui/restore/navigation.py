"""Opens the pages of a restore, and the plan of an undo."""

from __future__ import annotations

from typing import TYPE_CHECKING

from etcdtui.ui.background import in_background
from etcdtui.ui.procedure import requests

if TYPE_CHECKING:
    from collections.abc import Sequence

    from etcdtui.errors import EtcdTuiError
    from etcdtui.procedures.journal.reader import RunRecord
    from etcdtui.ui.app import EtcdTui


class RestoreActions:
    """Belongs to the app. Never blocks."""

    def __init__(self, app: EtcdTui) -> None:
        self.app = app
        self._asking = False

    def begin(self) -> None:
        """Open the first page; a running procedure takes precedence."""
        from etcdtui.ui.restore.advice_page import RestoreScreen

        control = self.app.control
        opened = next((page for page in self.app.screen_stack if isinstance(page, RestoreScreen)), None)
        if control.running:
            control.show()
        elif opened is not None:
            self.app.back_to(opened)
        else:
            self.app.push_screen(RestoreScreen(control.procedures.offer_restore))

    def put_back(self, run_id: str = "") -> None:
        """Plan the undo of that run, or of the newest restore that can be undone."""
        control = self.app.control
        procedures = control.procedures
        if control.running:
            control.show()
        elif not self._asking:
            self._asking = True

            def found() -> tuple[RunRecord | None, bool, Sequence[str]]:
                chosen = procedures.to_put_back(run_id)
                if chosen is None:
                    return None, False, ()
                return chosen, chosen.resumable or chosen.retriable, procedures.changed_by(chosen.id)

            in_background(self.app, found, self._found, self._failed, name="put-back")

    def _failed(self, error: EtcdTuiError) -> None:
        self._asking = False
        self.app.tell(error)

    def _found(self, told: tuple[RunRecord | None, bool, Sequence[str]]) -> None:
        from etcdtui.ui.dialogs.question import AskScreen, Option

        self._asking = False
        run, unfinished, changed = told
        if run is None:
            words = "No restore can be undone: none has moved anything."
            self.app.notify(words, timeout=6, markup=False)
            return
        wanted = run.id
        if not unfinished:
            self.app.control.plan(lambda: requests.undo(wanted, abandon=False))
            return

        def chosen(choice: str | None) -> None:
            if choice == "put-back":
                self.app.control.plan(lambda: requests.undo(wanted, abandon=True))

        question = AskScreen(
            f"“{run.title}” is not finished.",
            (
                "To undo it, it is abandoned for good. Then the plan is shown; nothing moves before you "
                "confirm.",
                "The cluster stays locked for others. :putback shows the plan again.",
            ),
            (
                Option("leave", "l", "Leave it"),
                Option("put-back", "p", "Abandon it and plan to undo it", dangerous=True),
            ),
            details=tuple(changed),
            title="Undo the restore",
        )
        self.app.push_screen(question, chosen)
