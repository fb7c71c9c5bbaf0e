"""First page of a restore: checks all hosts, then advises whether a restore is needed, with alternatives."""

from dataclasses import replace
from typing import ClassVar

from textual.binding import ActiveBinding, BindingType
from textual.geometry import Size

from etcdtui.errors import EtcdTuiError
from etcdtui.model.planning.restore_advice import Alternative, AlternativeKind, SurvivorOffer
from etcdtui.procedures.restore.options import RestoreOptions
from etcdtui.procedures.restore.surveying.survey_data import SurveyProgress
from etcdtui.procedures.restore.text import format_advice_lines
from etcdtui.ui import keys, requests
from etcdtui.ui.background import run_in_background
from etcdtui.ui.backups.reading_page import PROGRESS_INTERVAL
from etcdtui.ui.messages import MemberChosen, ReplaceRequested
from etcdtui.ui.procedure.restore_stages import SURVIVOR_STAGES, RestoreStage, render_stages
from etcdtui.ui.rendering.styled_text import Paragraph, wrap_line
from etcdtui.ui.restore.base_page import FinishedSurvey, RestorePage
from etcdtui.ui.restore.choice import ChoiceWithDetails, EvidencePane
from etcdtui.ui.restore.evidence import render_backup_details, render_findings
from etcdtui.ui.restore.text import (
    ALTERNATIVE_KEYS,
    fit_advice,
    format_distinct_time,
    join_text_lines,
    render_advice,
    render_survey_progress,
)
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.text_view import TextView

PREFERRED_BACKUP_ROWS = 10  # other panes get rows only after the advice lists this many backups


class RestoreAdviceScreen(RestorePage):
    """Starts the survey when opened, and again on r. Results that arrive after it was closed are dropped."""

    STAGE, QUESTION = RestoreStage.ADVICE, "Do you need it?"
    LISTS_MEMBERS = True
    AUTO_FOCUS = "#text"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.RESTORE, keys.COPY]

    def __init__(self) -> None:
        super().__init__()
        # Filled by the survey's threads, and replaced for every survey
        self._progress_by_host: dict[str, SurveyProgress] = {}
        self._survey_started_at = 0.0
        self._footer_is_for_survey: bool | None = None  # whether the footer was built during a survey
        self._error: EtcdTuiError | None = None
        self._show_details = False
        self._unpacked_stamp = ""  # of the backup that the user has chosen
        self._fitted_size = Size()
        self.body = TextView(id="text", classes="text")
        self.findings_pane, self.backup_pane = EvidencePane("findings"), EvidencePane("backup")
        self.choice = ChoiceWithDetails(
            self.body,
            self._count_rows,
            (self.findings_pane, self.events_pane, self.backup_pane),
            may_scroll=False,
        )

    def _count_rows(self, width: int) -> int:
        """Return the rows of the whole text, with a blank one below."""
        paragraphs = self.body.paragraphs
        if self.survey_result is not None and not self._show_details:
            paragraphs = tuple(
                render_advice(
                    self.survey_result.offer,
                    has_member_data=True,
                    max_backups=PREFERRED_BACKUP_ROWS,
                    has_member_table=self.has_member_table,
                )
            )
        gutter = self.body.gutter
        lines = (wrap_line(part.line, max(1, width - gutter.width), part.indent) for part in paragraphs)
        return sum(map(len, lines)) + gutter.height + 1

    def show_state(self, state: ScreenState) -> None:
        self.findings_pane.show_text("Findings", render_findings(state))
        super().show_state(state)

    def _fit_advice(self) -> None:
        """Fit the advice to the area that it has after a layout."""
        if self.survey_result is not None and self.body.size != self._fitted_size:
            self._fitted_size = self.body.size
            self._update_page()

    def on_mount(self) -> None:
        self.message_bar.set_line(())
        self.set_interval(PROGRESS_INTERVAL, self._update_survey_progress)
        self.screen_layout_refresh_signal.subscribe(self, lambda _: self._fit_advice())
        self._start_survey()

    @property
    def is_surveying(self) -> bool:
        return self.survey_result is None and self._error is None

    @property
    def _prefers_survivor(self) -> bool:
        return self.survey_result is not None and self.survey_result.offer.advice.prefers_survivor

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active bindings. If a restore is not recommended, the best alternative's key comes first."""
        bindings = super().active_bindings
        if self._prefers_survivor and (alias := bindings.get("Q")):  # Enter does the same
            bindings["Q"] = alias._replace(binding=replace(alias.binding, show=False))
        if len(self._list_survivor_offers()) == 1 and (
            choice := bindings.get("o")
        ):  # only a refusal needs it
            bindings["o"] = choice._replace(binding=replace(choice.binding, show=False))
        advice = self.survey_result.offer.advice if self.survey_result is not None else None
        if advice is None or advice.recommends_restore:
            return bindings
        kinds = (alternative.kind for alternative in advice.alternatives if alternative.kind is not None)
        key = next((ALTERNATIVE_KEYS[kind] for kind in kinds), "")
        return {key: bindings[key], **bindings} if key in bindings else bindings

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        match action:
            case "copy" | "details":
                return self.survey_result is not None
            case "choose_backup":
                return self.survey_result is not None and not self._prefers_survivor
            case "preferred_survivor":
                return self._prefers_survivor
            case "backup_instead":
                return self._prefers_survivor
            case "reload":
                return not self.is_surveying
            case "replace":
                return self._find_alternative(AlternativeKind.REPLACE) is not None
            case "start":
                return self._find_alternative(AlternativeKind.START) is not None
            case "deleted":
                return self._find_alternative(AlternativeKind.RECOVER) is not None
            case "other_survivor":
                return bool(self._list_survivor_offers())
            case "quorum":
                return self._find_alternative(AlternativeKind.QUORUM) is not None
        return True

    def action_reload(self) -> None:
        if not self.is_surveying:
            self._start_survey()

    def continue_with_backup(self, stamp: str) -> None:
        """Survey again, because unpacking takes time and shows the revision, which may change the advice."""
        self._unpacked_stamp = stamp
        self._start_survey(opens_backups=True)

    def action_details(self) -> None:
        """Toggle between details and the short advice."""
        self._show_details = not self._show_details
        self._update_page()
        self.body.scroll_home(animate=False)

    def action_choose_backup(self) -> None:
        from etcdtui.ui.restore.backup_page import RestoreBackupScreen

        if self.survey_result is not None:
            self.app.push_screen(RestoreBackupScreen(self.survey_result, self._unpacked_stamp))

    def action_backup_instead(self) -> None:
        self.action_choose_backup()

    def action_preferred_survivor(self) -> None:
        self.action_quorum()

    async def action_deleted(self) -> None:
        await self.app.run_action("app.recover")

    def action_replace(self) -> None:
        alternative = self._find_alternative(AlternativeKind.REPLACE)
        if alternative is not None and alternative.member_id is not None:
            self.app.post_message(ReplaceRequested(alternative.member_id))

    def action_start(self) -> None:
        """Open the member's diagnosis, which says why it is stopped, and what to do."""
        alternative = self._find_alternative(AlternativeKind.START)
        if alternative is not None and alternative.member_id is not None:
            self.app.post_message(MemberChosen(alternative.member_id))

    def action_quorum(self) -> None:
        """Plan a restore from one member's data, without a backup."""
        if self._find_alternative(AlternativeKind.QUORUM) is not None:
            self.plan_from_survey(requests.make_quorum_restore_request)

    def action_other_survivor(self) -> None:
        """Ask which member to continue from, and plan that."""
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen

        offers = {str(number): offer for number, offer in enumerate(self._list_survivor_offers(), 1)}

        def plan_chosen(number: str | None) -> None:
            if number is not None:
                host = offers[number].survivor.host
                self.plan_from_survey(lambda survey: requests.make_quorum_restore_request(survey, host))

        question = QuestionScreen(
            "Continue from which member? The plan is shown next.",
            [f"{number}  {offer.survivor.name}. You lose {offer.lost}." for number, offer in offers.items()],
            [AnswerOption(number, number, "Member") for number in offers],
            title="Choose a survivor",
        )
        self.app.push_screen(question, plan_chosen)

    def _list_survivor_offers(self) -> tuple[SurvivorOffer, ...]:
        offer = self.survey_result.offer.advice.survivor_offer if self.survey_result is not None else None
        return (offer, *offer.others) if offer else ()

    def action_copy(self) -> None:
        if self.survey_result is not None:
            copy_text(
                self,
                join_text_lines(format_advice_lines(self.survey_result.offer.advice, details=True)),
                "The whole advice.",
            )

    def _find_alternative(self, kind: AlternativeKind) -> Alternative | None:
        alternatives = self.survey_result.offer.advice.alternatives if self.survey_result is not None else ()
        return next((alternative for alternative in alternatives if alternative.kind is kind), None)

    def _start_survey(self, *, opens_backups: bool = False) -> None:
        """Survey the hosts in the background. Results of an earlier survey that arrive late are ignored."""
        self._survey_started_at = self.app.clock()
        self.survey_result = None
        self._error = None
        progress_by_host: dict[str, SurveyProgress] = {}  # also identifies this survey
        self._progress_by_host = progress_by_host
        procedures = self.app.procedures

        def run_survey() -> RestoreOptions:
            offer = procedures.load_restore_options(
                lambda progress: progress_by_host.update({progress.host: progress})
            )
            view = offer.survey.view
            if not view.hosts and view.api_gap is not None:  # The page was opened while still connecting.
                raise EtcdTuiError("No control plane node is known.", "Use :ssh to name one.")
            return offer

        def show_offer(offer: RestoreOptions) -> None:
            if self._progress_by_host is progress_by_host:
                self.survey_result = FinishedSurvey(offer, self.app.clock())
                self._update_page()
                if opens_backups and self.is_active and not self._prefers_survivor:
                    self.action_choose_backup()

        def show_error(error: EtcdTuiError) -> None:
            if self._progress_by_host is progress_by_host:
                self._error = error
                self._update_page()

        run_in_background(self.app, run_survey, show_offer, show_error, name="restore-survey")
        self._update_page()

    def _update_survey_progress(self) -> None:
        if self.is_surveying:
            self._update_page()

    def _render_advice(self, offer: RestoreOptions) -> list[Paragraph]:
        if self._show_details:
            return render_advice(offer, has_member_data=True, max_backups=len(offer.backups))
        return fit_advice(
            offer, max(1, self.body.size.width), self.body.size.height, has_member_table=self.has_member_table
        )

    def _show_proposed_backup(self) -> None:
        offer = self.survey_result.offer if self.survey_result is not None else None
        if offer is None or offer.proposed is None:
            self.backup_pane.set_paragraphs(())
            return
        subject = (
            "The newest usable backup is"
            if offer.advice.prefers_survivor
            else "A restore would use the backup"
        )
        title = f"{subject} {format_distinct_time(offer.proposed, offer)}"
        self.backup_pane.show_text(title, render_backup_details(offer, offer.proposed))

    def _update_page(self) -> None:
        """Show the advice, the error, or the progress of the survey."""
        if not self.is_running:
            return  # the page has been closed
        self.refresh_survey_status()
        result, error = self.survey_result, self._error
        if result is not None:
            self.body.set_paragraphs(self._render_advice(result.offer))
            self.message_bar.set_line(())
        elif error is not None:
            self.body.set_paragraphs(())
            self.show_refusal(error)
        else:
            hosts = [host.name for host in self.app.cluster.view().hosts]
            self.body.set_paragraphs(
                render_survey_progress(
                    hosts, self._progress_by_host, self.app.clock() - self._survey_started_at
                )
            )
            self.message_bar.set_line(())
        stages = SURVIVOR_STAGES if self._prefers_survivor else tuple(RestoreStage)
        self.stage_bar.set_line(render_stages(self.STAGE, stages))
        self._show_proposed_backup()
        self.choice.arrange_panes()
        if self.is_surveying != self._footer_is_for_survey:
            self._footer_is_for_survey = self.is_surveying
            self.refresh_bindings()  # rebuilding the footer is expensive
            self.body.scroll_home(animate=False)
