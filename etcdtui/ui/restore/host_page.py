"""Third page of a restore: the possible hosts, each with its passed checks or why it cannot be used."""

import time
from pathlib import Path
from typing import ClassVar

from textual import on
from textual.binding import Binding, BindingType

from etcdtui.errors import NotAllowed
from etcdtui.procedures.restore.options import BackupOption, HostOption, list_host_options
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.text import format_full_plan_lines
from etcdtui.text import sanitize
from etcdtui.ui import keys, requests
from etcdtui.ui.background import run_in_background
from etcdtui.ui.procedure.restore_stages import RestoreStage
from etcdtui.ui.rendering.document_rows import render_error
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line, plain_line
from etcdtui.ui.restore.base_page import FinishedSurvey, RestorePage
from etcdtui.ui.restore.choice import MIN_BESIDE_WIDTH, ChoiceWithDetails, EvidencePane
from etcdtui.ui.restore.evidence import render_backup_details, render_plan_outline
from etcdtui.ui.restore.text import (
    MEMBER_DATA_TITLE,
    format_distinct_time,
    join_text_lines,
    render_host_consequences,
    render_host_offer,
    render_member_data,
)
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import ItemList, ListEntry

MIN_OUTLINE_SCREEN_ROWS = 45  # for the steps to come, if the panes are not side by side


class HostList(ItemList):
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "choose", "Show the plan", show=True)]


class RestoreHostScreen(RestorePage):
    """Lists the hosts, with the cursor on the proposed one."""

    STAGE, QUESTION = RestoreStage.HOST, "On which host?"
    AUTO_FOCUS = "#hosts"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.RESTORE_HOST, keys.COPY]

    def __init__(self, survey_result: FinishedSurvey, backup_offer: BackupOption) -> None:
        super().__init__(survey_result)
        self.backup_offer = backup_offer
        self._backup_time = format_distinct_time(backup_offer, survey_result.offer)
        self.hosts: dict[str, HostOption] = {
            host.name: host for host in list_host_options(survey_result.offer.survey, backup_offer.backup)
        }
        self.host_list = HostList(id="hosts", empty="No control plane host is known.")
        self.details_pane, self.plan_pane = EvidencePane("beside", can_focus=True), EvidencePane("plan")
        self.data_pane, self.backup_pane = EvidencePane("member-data"), EvidencePane("backup")
        self._outlines: dict[str, list[Paragraph]] = {}  # by host; empty while it is being planned
        self.choice = ChoiceWithDetails(
            self.host_list,
            self._count_rows,
            (self.details_pane, self.data_pane, self.plan_pane, self.backup_pane),
        )

    def _count_rows(self, width: int) -> int:
        gutter = self.host_list.gutter
        return self.host_list.measure_height(width - gutter.width) + gutter.height

    def on_resize(self) -> None:
        self._show_plan_outline()

    def on_mount(self) -> None:
        self.host_list.set_items(
            [ListEntry(host.name, render_host_offer(host)) for host in self.hosts.values()]
        )
        if self.survey_result is not None:
            offer = self.survey_result.offer
            self.data_pane.show_text(MEMBER_DATA_TITLE, render_member_data(offer))
            self.backup_pane.show_text(
                f"Backup {self._backup_time}", render_backup_details(offer, self.backup_offer)
            )
        self._show_explanation()

    def action_copy(self) -> None:
        copy_text(self, self.host_list.get_selected_text())

    @on(ItemList.Moved)
    def _show_explanation(self) -> None:
        message = f"Backup {self._backup_time} is restored on one host. The others then join it."
        self.message_bar.set_lines([plain_line(message)], indent=0)
        host = self._selected_host
        if host is None or self.survey_result is None:
            return
        paragraphs = [Paragraph(muted_line("This host cannot be used."))]
        if not host.refusal:
            paragraphs = render_host_consequences(self.survey_result.offer, self.backup_offer, host.name)
        self.details_pane.show_text(f"A restore on {sanitize(host.name, 100)}", paragraphs)
        self._show_plan_outline()

    def _show_plan_outline(self) -> None:
        """Show the steps to come. They are planned only if the screen may have room for them."""
        host = self._selected_host
        if host is None or self.survey_result is None:
            return
        width, height = self.app.size
        has_room = width >= MIN_BESIDE_WIDTH or height >= MIN_OUTLINE_SCREEN_ROWS
        if has_room and not host.refusal and host.name not in self._outlines:
            self._plan_outline(self.survey_result.offer.survey, host.name)
        self.plan_pane.show_text("Steps to come", self._outlines.get(host.name, ()))
        self.choice.arrange_panes()

    def _plan_outline(self, survey: Survey, host_name: str) -> None:
        """Plan in the background. That uses only the survey and the journal, and changes nothing."""
        procedures = self.app.procedures
        request = requests.make_restore_request(survey, self.backup_offer.backup.stamp, host_name)
        self._outlines[host_name] = []

        def store_outline(paragraphs: list[Paragraph]) -> None:
            self._outlines[host_name] = paragraphs
            if self.is_running:
                self._show_plan_outline()

        run_in_background(
            self.app,
            lambda: render_plan_outline(procedures.plan(request)),
            store_outline,
            lambda error: store_outline(render_error(error.message, error.hint)),
            name="restore-outline",
        )

    @on(ItemList.Chosen)
    def _choose_selected_host(self, event: ItemList.Chosen) -> None:
        event.stop()
        host = self.hosts.get(event.key)
        if host is None or self.survey_result is None:
            return
        if host.refusal:
            self._show_host_refusal(host)
        else:
            self.plan_from_survey(
                lambda survey: requests.make_restore_request(
                    survey, self.backup_offer.backup.stamp, host.name
                )
            )

    def action_export(self) -> None:
        """Save the whole plan with every step to a file that only its owner can read."""
        procedures = self.app.procedures
        survey_result = self.survey_result
        host = self._selected_host
        if survey_result is None or host is None:
            return
        if host.refusal:
            self._show_host_refusal(host)
            return
        stamp = self.backup_offer.backup.stamp
        host_name = host.name

        def write_plan() -> Path:
            offer = survey_result.offer
            procedure = procedures.plan(requests.make_restore_request(offer.survey, stamp, host_name))
            survey_time = time.strftime("%Y-%m-%d %H:%M", time.localtime(offer.survey.view.now))
            header = f"{sanitize(procedure.cluster, 100)}: restore plan, based on the state at {survey_time}."
            text = f"{header}\n\n{join_text_lines(format_full_plan_lines(procedure, offer.advice))}\n"
            return procedures.save_restore_plan(procedure.cluster, text)

        def show_path(path: Path) -> None:
            message = f"Written to {sanitize(str(path), 1000)}; only you can read it."
            self.message_bar.set_line((("✓ ", Role.GOOD), (message, Role.PLAIN)))

        run_in_background(self.app, write_plan, show_path, self.show_refusal, name="restore-export")

    def _show_host_refusal(self, host: HostOption) -> None:
        hint = "Fix that and refresh, or choose another host."
        self.show_refusal(NotAllowed(f"{host.name}: {host.refusal}", hint))

    @property
    def _selected_host(self) -> HostOption | None:
        item = self.host_list.current
        return self.hosts.get(item.key) if item is not None else None
