"""Base class of the restore pages, which shows the title and the survey's age, and opens the plan."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore.options import RestoreOptions
from etcdtui.text import format_duration
from etcdtui.ui.page import BasePage
from etcdtui.ui.restore.text import render_restore_title, render_wrapped_error
from etcdtui.ui.widgets.bar import Bar

if TYPE_CHECKING:
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.restore.survey import Survey


MAX_SURVEY_AGE_SECONDS = 600.0  # no plan is made from an older survey


@dataclass(frozen=True, slots=True)
class FinishedSurvey:
    """The result of a survey, and when it finished by the app's clock."""

    offer: RestoreOptions
    finished_at: float


class RestorePage(BasePage):
    """One page of a restore. ``survey_result`` is None while the survey runs. Esc goes back one page."""

    CSS_PATH = "../styles/restore.tcss"
    PAGE_NUMBER: ClassVar[int]
    QUESTION: ClassVar[str]

    def __init__(self, survey_result: FinishedSurvey | None = None) -> None:
        super().__init__()
        self.survey_result = survey_result
        self.last_plan: Procedure | None = None
        self.message_bar = Bar(classes="message", max_lines=7)

    def on_mount(self) -> None:  # Textual also calls the subclass's own on_mount
        self.set_interval(1.0, self.refresh_survey_status)
        self.refresh_survey_status()

    @property
    def survey_age(self) -> float | None:
        """Seconds since the survey ended."""
        return None if self.survey_result is None else self.app.clock() - self.survey_result.finished_at

    def refresh_survey_status(self) -> None:
        self.title_bar.set_line(render_restore_title(self.PAGE_NUMBER, self.QUESTION, self.survey_age))

    def on_screen_resume(self) -> None:
        """Close the pages once their plan has been started."""
        run = self.app.controller.run
        if (
            self.last_plan is not None
            and run is not None
            and run.procedure is self.last_plan
            and run.has_started
        ):
            self.call_later(self.app.action_home)

    def plan_from_survey(self, make_request: Callable[[Survey], PlanRequest]) -> None:
        """Plan a restore from the survey and show it, unless the survey is too old."""
        survey_result, survey_age = self.survey_result, self.survey_age
        if survey_result is None or survey_age is None:
            return
        if survey_age > MAX_SURVEY_AGE_SECONDS:
            message = f"The hosts were checked {format_duration(survey_age)} ago."
            self.show_refusal(NotAllowed(message, "Go back to the first page and press r to refresh."))
            return

        def remember_plan(procedure: Procedure) -> Procedure:
            self.last_plan = procedure
            return procedure

        self.app.controller.plan(lambda: make_request(survey_result.offer.survey), adjust_plan=remember_plan)

    def show_refusal(self, error: EtcdTuiError) -> None:
        """Show the refusal on the page, so that the user can choose differently."""
        self.message_bar.set_builder(lambda width: render_wrapped_error(error, width))
