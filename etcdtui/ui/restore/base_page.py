"""Base class of the restore pages, which shows the stages and the members, and opens the plan."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar

from textual.app import ComposeResult

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore.options import RestoreOptions
from etcdtui.text import format_duration
from etcdtui.ui.page import BasePage
from etcdtui.ui.procedure.restore_stages import RestoreStage, render_stages
from etcdtui.ui.restore.choice import ChoiceWithDetails, EvidencePane
from etcdtui.ui.restore.evidence import render_recent_events
from etcdtui.ui.restore.text import render_restore_title, render_wrapped_error
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.member_status import MemberStatusBar

if TYPE_CHECKING:
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.restore.surveying.survey import Survey


MAX_SURVEY_AGE_SECONDS = 600.0  # no plan is made from an older survey
MIN_PAGE_ROWS = 24  # only rows beyond these go to the table of members


@dataclass(frozen=True, slots=True)
class FinishedSurvey:
    """The result of a survey, and when it finished by the app's clock."""

    offer: RestoreOptions
    finished_at: float


class RestorePage(BasePage):
    """One page of a restore. ``survey_result`` is None while the survey runs. Esc goes back one page."""

    CSS_PATH = "../styles/restore.tcss"
    STAGE: ClassVar[RestoreStage]
    QUESTION: ClassVar[str]
    choice: ChoiceWithDetails

    def __init__(self, survey_result: FinishedSurvey | None = None) -> None:
        super().__init__()
        self.survey_result = survey_result
        self.last_plan: Procedure | None = None
        self.message_bar = Bar(classes="message", max_lines=7)
        self.stage_bar = Bar(classes="title", max_lines=1)
        self.members = MemberStatusBar()
        self.has_member_table = False
        self.events_pane = EvidencePane("events")

    def compose_content(self) -> ComposeResult:
        yield self.stage_bar
        yield self.choice
        yield self.message_bar
        yield self.members

    def on_mount(self) -> None:  # Textual also calls the subclass's own on_mount
        self.set_interval(1.0, self.refresh_survey_status)
        self.refresh_survey_status()
        self.stage_bar.set_line(render_stages(self.STAGE))
        if self.app.state is not None:
            self.show_state(self.app.state)

    def on_resize(self) -> None:
        self._show_members()

    def show_state(self, state: ScreenState) -> None:
        self._show_members()
        self.events_pane.show_text("Recent events", render_recent_events(state))
        self.choice.arrange_panes()

    def _show_members(self) -> None:
        """Show the members' live state, because a host that comes back can make the restore unnecessary."""
        rows = self.members.show_members(self.app.state, self.app.size.height - MIN_PAGE_ROWS)
        self.has_member_table = rows > 0

    @property
    def survey_age(self) -> float | None:
        """Seconds since the survey ended."""
        return None if self.survey_result is None else self.app.clock() - self.survey_result.finished_at

    def refresh_survey_status(self) -> None:
        self.title_bar.set_line(render_restore_title(self.QUESTION, self.survey_age))

    def on_screen_resume(self) -> None:
        """Close the pages once their plan has been started."""
        if self.last_plan is not None and self.app.controller.was_started(self.last_plan):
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
