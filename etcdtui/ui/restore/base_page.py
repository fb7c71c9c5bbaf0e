"""Base class of the restore pages, which shows the title and the survey's age, and opens the plan."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore.options import Offer
from etcdtui.text import age
from etcdtui.ui.page import Page
from etcdtui.ui.restore.text import trail, trouble
from etcdtui.ui.widgets.bar import Bar

if TYPE_CHECKING:
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.restore.survey import Survey


FRESH = 600.0  # no plan is made from an older survey


@dataclass(frozen=True, slots=True)
class Found:
    """The result of a survey, and when it finished by the app's clock."""

    offer: Offer
    at: float


class RestorePage(Page):
    """One page of a restore. ``survey_result`` is None while the survey runs. Esc goes back one page."""

    CSS_PATH = "../styles/restore.tcss"
    NUMBER: ClassVar[int]
    QUESTION: ClassVar[str]

    def __init__(self, found: Found | None = None) -> None:
        super().__init__()
        self.found = found
        self.planned: Procedure | None = None
        self.said = Bar(classes="said", most=7)

    def on_mount(self) -> None:  # Textual also calls the subclass's own on_mount
        self.set_interval(1.0, self.tell_age)
        self.tell_age()

    @property
    def since(self) -> float | None:
        """Seconds since the survey ended."""
        return None if self.found is None else self.app.clock() - self.found.at

    def tell_age(self) -> None:
        self.title_bar.set_line(trail(self.NUMBER, self.QUESTION, self.since))

    def on_screen_resume(self) -> None:
        """Close the pages once their plan has been started."""
        run = self.app.control.run
        if self.planned is not None and run is not None and run.procedure is self.planned and run.started:
            self.call_later(self.app.action_home)

    def plan(self, request: Callable[[Survey], PlanRequest]) -> None:
        """Plan a restore from the survey and show it, unless the survey is too old."""
        found, since = self.found, self.since
        if found is None or since is None:
            return
        if since > FRESH:
            words = f"The hosts were checked {age(since)} ago."
            self.refuse(NotAllowed(words, "Go back to the first page and press r to refresh."))
            return

        def planned(made: Procedure) -> Procedure:
            self.planned = made
            return made

        self.app.control.plan(lambda: request(found.offer.looked), then=planned)

    def refuse(self, error: EtcdTuiError) -> None:
        """Show the refusal on the page, so that the user can choose differently."""
        self.said.set_builder(lambda width: trouble(error, width))
