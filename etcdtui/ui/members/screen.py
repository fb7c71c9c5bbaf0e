"""Screen for one member. It shows the diagnosis as results arrive, and the details on request."""

from collections.abc import Callable
from dataclasses import replace
from enum import Enum
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.screen import ModalScreen

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.next_step import NextStep
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.assessment.headline import format_collection_time
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.probes.kept_probe import choose_probe
from etcdtui.model.cluster.probes.probe import LogSignature, MemberProbeResult
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.text import format_short_duration
from etcdtui.ui import keys, requests
from etcdtui.ui.background import CallFinished, run_in_background
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.finding_text import render_evidence
from etcdtui.ui.members.details import make_member_document
from etcdtui.ui.members.diagnosis_text import (
    apply_next_step,
    render_audit_accounts,
    render_diagnosis,
    render_other_problems,
)
from etcdtui.ui.messages import ReplaceRequested
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import Paragraph, Role, join_commands
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.text_view import TextView

PROBE_INTERVAL = 20.0  # seconds between probes
# after this time, the partial results of a new probe replace the previous diagnosis
STALE_DIAGNOSIS_SECONDS = 6.0
MIN_SIDE_BY_SIDE_COLUMNS = 160  # from this width on, the diagnosis and the details are both shown


class MemberTab(Enum):
    """What the member screen is showing."""

    DIAGNOSIS = "diagnosis"
    DETAILS = "details"
    ACCOUNTS = "accounts"


class MemberScreen(DocumentScreen):
    """Diagnoses the member when the screen opens, when r is pressed, and at intervals."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.RESTORE_WITHOUT_QUORUM, *keys.MEMBER]

    def __init__(self, member_id: int, state: ScreenState, tab: MemberTab = MemberTab.DIAGNOSIS) -> None:
        super().__init__(self._make_document)
        self.tab = tab
        self.member_id = member_id
        self._state = state
        self._probe: MemberProbeResult | None = None  # the displayed one
        self._partial_probe: MemberProbeResult | None = None  # of a repeated probe
        self._probe_started_at = self.app.clock()
        self._probe_finished_at: float | None = None  # None while a probe is running
        self._checked_at = self._probe_started_at  # when the displayed probe finished
        self._was_responding = self._is_responding(state)  # when the probe started
        self._error: EtcdTuiError | None = None
        self._was_covered = False  # by another screen
        self.side_view = TextView(id="side", classes="text")
        self.side_view.display = False

    def compose_content(self) -> ComposeResult:
        yield Horizontal(self.body, self.side_view)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "restore":  # With quorum, the key still works, but is not suggested.
            return self._state.health.level is HealthLevel.NO_QUORUM
        return super().check_action(action, parameters)

    async def action_restore(self) -> None:
        await self.app.run_action("restore")

    def on_resize(self) -> None:
        self._update_page()

    def on_mount(self) -> None:
        super().on_mount()
        self.set_interval(1.0, self._refresh_diagnosis)
        self._start_probe()

    def on_screen_suspend(self) -> None:
        self._was_covered = True

    def on_screen_resume(self) -> None:
        """Discard an outdated diagnosis on return from another screen, or close if the member is gone.

        A repair on that screen may have fixed the cause or replaced the member.
        """
        if not self._was_covered:
            return  # the page has just opened
        state = self.app.state
        members = state.health.members if state is not None else ()
        if members and all(row.member.id != self.member_id for row in members):
            if self.is_active:
                self.app.pop_screen()
        elif (
            self._probe_finished_at is not None
            and self.app.clock() - self._probe_finished_at >= STALE_DIAGNOSIS_SECONDS
        ):
            self._probe = None
            self._start_probe()

    @property
    def target(self) -> int:
        """What the keys and commands for members act on while this page is open."""
        return self.member_id

    @property
    def is_probing(self) -> bool:
        return self._probe_finished_at is None

    @property
    def cited_log_lines(self) -> tuple[LogSignature, ...]:
        """The log lines that the shown diagnosis relies on."""
        return self._get_diagnosis(self._state).log_entries

    def action_reload(self) -> None:
        if not self.is_probing:
            self._start_probe()

    def action_fix(self) -> None:
        self.app.controller.plan_repair(lambda: requests.make_repair_request(self.member_id))

    def action_replace(self) -> None:
        self.app.post_message(ReplaceRequested(self.member_id))

    def list_explained_bindings(self) -> list[Binding]:
        return [*super().list_explained_bindings(), *keys.MEMBER]

    def action_show(self, tab: str) -> None:
        """Show a tab. Pressing the same key again returns to the diagnosis."""
        self.switch_to_tab(MemberTab.DIAGNOSIS if self.tab is MemberTab(tab) else MemberTab(tab))

    def action_audit(self) -> None:
        """Show the busiest accounts. The audit logs are large, so they are read only on this request."""
        self.action_show(MemberTab.ACCOUNTS.value)
        if self.tab is MemberTab.ACCOUNTS:
            self._update_view_in_background(self.app.cluster.read_audit)

    def _update_view_in_background(self, query: Callable[[], None]) -> None:
        """Run a blocking query in a thread. Its result arrives as part of the cluster view."""
        run_in_background(self.app, query, lambda _: None, self._handle_error, name="profile")

    def switch_to_tab(self, tab: MemberTab) -> None:
        self.tab = tab
        self._update_page()
        self.call_after_refresh(self.body.scroll_home, animate=False)

    def action_copy(self) -> None:
        """Copy the command of the next step if there is one, else the whole text."""
        diagnosis = self._get_diagnosis(self._state)
        if self.tab is MemberTab.DIAGNOSIS and diagnosis.command:
            copy_text(self, diagnosis.command)
        elif self.tab is MemberTab.DIAGNOSIS and (commands := join_commands(self.body.paragraphs)):
            copy_text(self, commands)
        else:
            super().action_copy()

    def show_state(self, state: ScreenState) -> None:
        """Show the diagnosis for the current state, even if the dashboard is paused."""
        if state.paused_seconds is not None:
            state = self.app.read_current_state()
        previous_level, self._state = self._state.health.level, state
        if state.health.level is not previous_level:
            self.refresh_bindings()
        if not self.is_probing and self._is_responding(state) != self._was_responding:
            # The member has stopped or come back, so the old diagnosis is wrong
            self._probe = None
            self._start_probe()
        else:
            super().show_state(state)

    def _is_responding(self, state: ScreenState) -> bool:
        row = state.health.find_member(self.member_id)
        return row is not None and row.is_current

    def _refresh_diagnosis(self) -> None:
        """Start the next probe if it is due, or show the partial result of a slow one. Runs every second."""
        if not (self.is_active or isinstance(self.app.screen, ModalScreen)):
            return  # do not query the hosts while another page is on top
        if (
            self._probe_finished_at is not None
            and self.app.clock() - self._probe_finished_at >= PROBE_INTERVAL
        ):
            self._start_probe()
            return
        if (
            self._partial_probe is not None
            and self.app.clock() - self._probe_started_at >= STALE_DIAGNOSIS_SECONDS
        ):
            self._probe = choose_probe(self._state.view, self.member_id, self._probe, self._partial_probe)
        self._update_page()

    def _start_probe(self) -> None:
        self._probe_started_at = self.app.clock()
        self._probe_finished_at = None
        self._error = None
        self._partial_probe = None
        self._was_responding = self._is_responding(self._state)
        app, cluster, member_id = self.app, self.app.cluster, self.member_id

        def on_progress(probe: MemberProbeResult) -> None:  # called from any thread
            app.post_message(CallFinished(lambda: self._handle_partial_probe(probe)))

        run_in_background(
            app,
            lambda: cluster.probe_member(member_id, on_progress),
            self._handle_finished_probe,
            self._handle_error,
            name="examine",
        )
        self._update_page()

    def _handle_partial_probe(self, probe: MemberProbeResult) -> None:
        """Show a partial result, unless a complete one is on the screen.

        In that case the partial result is kept, to be shown if the probe turns out to be slow.
        """
        if not self.is_probing:
            return
        if self._probe is not None and self._probe.is_complete:
            self._partial_probe = probe
        else:
            self._probe = probe
            self._update_page()

    def _handle_finished_probe(self, probe: MemberProbeResult) -> None:
        self._probe = choose_probe(self._state.view, self.member_id, self._probe, probe)
        self._partial_probe = None
        self._probe_finished_at = self.app.clock()
        if self._probe is probe:
            self._checked_at = self._probe_finished_at
        row = self._state.health.find_member(self.member_id)
        if row is not None and row.is_healthy:
            # The member may be slow without reaching the limits at which a probe collects a profile.
            self._update_view_in_background(self.app.cluster.collect_profile)
        self._update_page()

    def _handle_error(self, error: EtcdTuiError) -> None:
        self._error = error
        self._probe_finished_at = self.app.clock()
        self._update_page()

    def _update_page(self) -> None:
        if self.is_running:  # the page is still open
            self.show_state(self._state)

    def _make_document(self, state: ScreenState) -> Document | None:
        """Build the page for the current tab. Return None if nothing is known about the member."""
        details = make_member_document(state, self.member_id)
        if details is None and self._probe is None:
            return None
        diagnosis = self._get_diagnosis(state)
        title = details.title if details is not None else ((diagnosis.name, Role.STRONG),)
        detail_paragraphs = list(details.paragraphs) if details is not None else []
        side_paragraphs = detail_paragraphs
        match self.tab:
            case MemberTab.ACCOUNTS:
                paragraphs = render_audit_accounts(state.view.audit, state.view.now)
            case MemberTab.DETAILS if details is not None:
                paragraphs, side_paragraphs = detail_paragraphs, self._render_diagnosis(state, diagnosis)
            case _:
                paragraphs = self._render_diagnosis(state, diagnosis)
        self.side_view.display = bool(side_paragraphs) and self.app.size.width >= MIN_SIDE_BY_SIDE_COLUMNS
        self.side_view.set_paragraphs(side_paragraphs if self.side_view.display else ())
        return Document((*title, (f"  {self._describe_progress()}", Role.MUTED)), tuple(paragraphs))

    def _render_diagnosis(self, state: ScreenState, diagnosis: DiagnosisReport) -> list[Paragraph]:
        next_step, names = self._choose_next_step(state), state.short_names
        layers = tuple(
            replace(layer, summary=replace_names(layer.summary, names)) for layer in diagnosis.layers
        )
        headline, *rest = render_diagnosis(
            replace(diagnosis, layers=layers),
            next_step,
            read_only=self.app.cluster.read_only,
        )
        paragraphs = [
            *self._render_error(),
            *render_other_problems(state.assessment.problems, diagnosis),
            Paragraph(
                tuple((replace_names(text, names), role) for text, role in headline.line), headline.indent
            ),
            *rest,
        ]
        member_findings = (finding for finding in state.findings if finding.member_id == self.member_id)
        alerts = render_evidence(
            make_rows("Related alert", *(finding.alert or "" for finding in member_findings))
        )
        return [*paragraphs, Paragraph(()), *alerts] if alerts else paragraphs

    def _choose_next_step(self, state: ScreenState) -> NextStep | None:
        row = state.health.find_member(self.member_id)
        probe = self._probe
        if row is None or probe is None or not probe.is_complete:
            return None
        view = state.view.add_probe(self.member_id, probe)
        return assess_cluster(view).get_step(row.member.id)

    def _get_diagnosis(self, state: ScreenState) -> DiagnosisReport:
        """Diagnose the member. If its usual remedy is not possible now, the next step replaces it."""
        probe = self._probe or MemberProbeResult(started_at=state.view.now)
        diagnosis = state.assessment.diagnose(self.member_id, probe)
        next_step = self._choose_next_step(state)
        return apply_next_step(diagnosis, next_step)

    def _describe_progress(self) -> str:
        if self._state.view.origin is not None:
            return f"collected {format_collection_time(self._state.view)}"
        if self._probe_finished_at is None:
            return f"checking for {format_short_duration(self.app.clock() - self._probe_started_at)}"
        return f"checked {format_short_duration(self.app.clock() - self._checked_at)} ago"

    def _render_error(self) -> list[Paragraph]:
        if self._error is None:
            return []
        message = Advice(f"The diagnosis failed: {self._error.message}", self._error.hint)
        return [Paragraph((("✗ ", Role.BAD), (message, Role.BAD)), 2), Paragraph(())]
