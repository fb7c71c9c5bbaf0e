"""Third page of a restore: the possible hosts, each with its passed checks or why it cannot be used."""

from __future__ import annotations

import time
from pathlib import Path
from typing import ClassVar

from rich.text import Text
from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from etcdtui.errors import NotAllowed
from etcdtui.procedures.restore.options import BackupOption, HostOption, list_host_options
from etcdtui.procedures.restore.text import format_full_plan_lines
from etcdtui.text import sanitize
from etcdtui.ui import keys, requests
from etcdtui.ui.background import run_in_background
from etcdtui.ui.procedure.restore_stages import RestoreStage
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line, plain_line
from etcdtui.ui.restore.base_page import FinishedSurvey, RestorePage
from etcdtui.ui.restore.choice import ChoiceWithDetails
from etcdtui.ui.restore.text import (
    format_distinct_time,
    join_text_lines,
    render_host_consequences,
    render_host_offer,
)
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import ItemList, ListEntry
from etcdtui.ui.widgets.text_view import TextView


class HostList(ItemList):
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "choose", "Show the plan", show=True)]


class RestoreHostScreen(RestorePage):
    """Lists the hosts, with the cursor on the proposed one."""

    STAGE, QUESTION = RestoreStage.HOST, "On which host?"
    AUTO_FOCUS = "#hosts"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.RESTORE_HOST, *keys.PAGE]

    def __init__(self, survey_result: FinishedSurvey, backup_offer: BackupOption) -> None:
        super().__init__(survey_result)
        self.backup_offer = backup_offer
        self._backup_time = format_distinct_time(backup_offer, survey_result.offer)
        self.hosts: dict[str, HostOption] = {
            host.name: host for host in list_host_options(survey_result.offer.survey, backup_offer.backup)
        }
        self.host_list = HostList(id="hosts", empty="No control plane host is known.")
        self.details_pane = TextView(id="beside")

    def compose_choices(self) -> ComposeResult:
        def count_rows(width: int) -> int:
            gutter = self.host_list.gutter
            return self.host_list.measure_height(width - gutter.width) + gutter.height

        yield ChoiceWithDetails(self.host_list, self.details_pane, count_rows)

    def on_mount(self) -> None:
        self.host_list.set_items(
            [ListEntry(host.name, render_host_offer(host)) for host in self.hosts.values()]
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
        self.details_pane.border_title = Text(f"A restore on {sanitize(host.name, 100)}")
        if host.refusal:
            self.details_pane.set_paragraphs([Paragraph(muted_line("This host cannot be used."))])
        else:
            offer = self.survey_result.offer
            self.details_pane.set_paragraphs(render_host_consequences(offer, self.backup_offer, host.name))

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
