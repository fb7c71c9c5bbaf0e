"""Dialogs that ignore keys until typing pauses, because they were meant for the previous screen."""

from textual import getters

from etcdtui.ui.base import BaseApp
from etcdtui.ui.widgets.dialog import Dialog, DialogScreen
from etcdtui.ui.widgets.size_warning import is_below_minimum_size, update_size_warning

DEBOUNCE_SECONDS = 0.4


class DebouncedDialog[Answer](DialogScreen[Answer]):
    """Base class of dialogs that can pop up unprompted, or whose answer has consequences."""

    app = getters.app(BaseApp)
    _last_key_at = float("inf")  # the pause cannot start before the dialog appears

    def on_mount(self) -> None:
        self.app.discard_earlier_input()
        self._last_key_at = self.app.clock()
        self.screen_layout_refresh_signal.subscribe(self, lambda _: self._update_size_warning())

    def _update_size_warning(self) -> None:
        if update_size_warning(self, is_shown=self.is_question_cut_off):
            self._last_key_at = self.app.clock()  # the question has not been readable so far

    @property
    def is_question_cut_off(self) -> bool:
        """Whether the terminal is too small for this dialog. Only Esc works then."""
        return is_below_minimum_size(self.app.size) and not all(
            dialog.is_fully_visible for dialog in self.query(Dialog)
        )

    def should_drop_key(self) -> bool:
        """Return whether to drop a key that arrives now. Each dropped key restarts the pause."""
        now = self.app.clock()
        if now - self._last_key_at >= DEBOUNCE_SECONDS:
            self._last_key_at = float("-inf")  # after one pause, no key is dropped again
            return False
        self._last_key_at = now
        return True
