"""Dialogs that ignore keys until typing pauses, because they were meant for the previous screen."""

from __future__ import annotations

from typing import TypeVar

from textual import getters

from etcdtui.ui.base import BaseApp
from etcdtui.ui.widgets.dialog import DialogScreen

SETTLE = 0.4  # seconds
Answer = TypeVar("Answer")


class DebouncedDialog(DialogScreen[Answer]):
    """A dialog that may appear by itself, or whose answer counts."""

    app = getters.app(BaseApp)
    _quiet_from = float("inf")  # when typing paused; not before the dialog appears

    def on_mount(self) -> None:
        self._quiet_from = self.app.clock()

    def deaf(self) -> bool:
        """Whether to drop a key now. Each dropped key restarts the pause."""
        now = self.app.clock()
        if now - self._quiet_from >= SETTLE:
            self._quiet_from = float("-inf")
            return False
        self._quiet_from = now
        return True
