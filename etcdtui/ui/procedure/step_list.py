"""The widget that lists the steps of a run."""

from collections.abc import Callable
from typing import ClassVar

from rich.style import Style
from textual.binding import BindingType

from etcdtui.ui import keys
from etcdtui.ui.widgets.item_list import ItemList


class StepList(ItemList):
    """The list of steps. Enter continues the procedure, whichever step is selected."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.PROCEED]

    def __init__(self, can_proceed: Callable[[], bool], proceed: Callable[[], None]) -> None:
        super().__init__(id="steps")
        self._can_proceed, self._proceed = can_proceed, proceed
        self.border_title = "Steps"

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return action != "proceed" or self._can_proceed()

    def action_proceed(self) -> None:
        self._proceed()

    def get_paragraph_style(self, paragraph: int) -> Style:
        """Highlight only the first line of the selected entry, and not the parts below it."""
        is_part = paragraph > 0 and self._item_indexes[paragraph - 1] == self._item_indexes[paragraph]
        return self.rich_style if is_part else super().get_paragraph_style(paragraph)
