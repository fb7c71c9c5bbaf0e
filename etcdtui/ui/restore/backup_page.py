"""Second page of a restore: all known backups, newest first, with the data loss or refusal for each."""

from collections.abc import Callable
from dataclasses import replace
from typing import ClassVar

from textual import on
from textual.binding import Binding, BindingType

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import BackupCopy
from etcdtui.procedures.restore.options import BackupOption, build_restore_options
from etcdtui.text import format_number, sanitize
from etcdtui.ui import keys
from etcdtui.ui.backups.symbols import format_backup_locations, make_backup_row_key
from etcdtui.ui.messages import BackupChosen, BackupUnpacked, CompareRequested
from etcdtui.ui.procedure.restore_stages import RestoreStage
from etcdtui.ui.rendering.styled_text import Line, Role, wrap_line
from etcdtui.ui.restore.base_page import FinishedSurvey, RestorePage
from etcdtui.ui.restore.choice import ChoiceWithDetails, EvidencePane
from etcdtui.ui.restore.evidence import render_backup_details, render_possible_hosts
from etcdtui.ui.restore.text import (
    MEMBER_DATA_TITLE,
    format_distinct_time,
    format_loss_cell,
    format_restorability_cell,
    render_backup_offer,
    render_member_data,
)
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, SortableTable


class BackupOfferTable(SortableTable[BackupOption]):
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "choose", "Choose a host", show=True)]

    def __init__(self, format_time: Callable[[BackupOption], str]) -> None:
        columns: list[Column[BackupOption]] = [
            Column(
                "TAKEN",
                lambda backup_offer: (format_time(backup_offer), Role.PLAIN),
                lambda backup_offer: backup_offer.backup.taken_at or 0.0,
                min_width=16,
            ),
            Column(
                "RESTORE",
                format_restorability_cell,
                lambda backup_offer: format_restorability_cell(backup_offer)[0],
                min_width=12,
                max_width=20,
            ),
            Column("YOU LOSE", format_loss_cell, _sort_key_by_loss, align_right=True, min_width=9),
            Column(
                "REVISION",
                lambda backup_offer: (format_number(backup_offer.backup.revision), Role.PLAIN),
                lambda backup_offer: backup_offer.backup.revision or 0,
                align_right=True,
                drop_rank=2,
            ),
            Column(
                "WHERE",
                lambda backup_offer: format_backup_locations(backup_offer.backup, _format_location),
                min_width=8,
                max_width=120,
            ),
        ]
        super().__init__(columns, id="offers", empty="No reachable location has a backup.")

    def row_key(self, row: BackupOption) -> str:
        return make_backup_row_key(row.backup)


class RestoreBackupScreen(RestorePage):
    """Lists the backups, with the cursor on the proposed one. Its details are beside or below the list."""

    STAGE, QUESTION = RestoreStage.BACKUP, "Which backup?"
    AUTO_FOCUS = "#offers"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.RESTORE_BACKUP, keys.COPY]

    def __init__(self, result: FinishedSurvey, chosen_stamp: str = "") -> None:
        super().__init__(result)
        self._chosen_stamp = chosen_stamp
        self.offer = result.offer
        self._last_listings: list[object] | None = None
        self.table = BackupOfferTable(lambda backup_offer: format_distinct_time(backup_offer, self.offer))
        self.details_pane = EvidencePane("beside", can_focus=True)
        self.data_pane, self.hosts_pane = EvidencePane("member-data"), EvidencePane("possible-hosts")
        self.choice = ChoiceWithDetails(
            self.table,
            lambda _: max(1, len(self.offer.backups)) + 1,
            (self.details_pane, self.data_pane, self.hosts_pane, self.events_pane),
            measure_width=lambda: self.table.measure_uncut_width() + 1,  # and a scrollbar
        )

    def on_mount(self) -> None:
        self.table.set_rows(self.offer.backups)
        self.data_pane.show_text(MEMBER_DATA_TITLE, render_member_data(self.offer))
        chosen = (option for option in self.offer.backups if option.backup.stamp == self._chosen_stamp)
        first_choice = min(chosen, key=lambda option: option.refusal is not None, default=self.offer.proposed)
        if first_choice is not None:
            self.table.cursor_key = self.table.row_key(first_choice)
            self.call_after_refresh(self.table.action_step, 0)  # scroll to the cursor
        self._explain_selected_backup()

    def refresh_survey_status(self) -> None:
        """Update the title, and rebuild the list if the backups have changed.

        This lets the user choose a backup that has just been verified.
        """
        super().refresh_survey_status()
        result = self.survey_result
        view = self.app.cluster.view()
        locations = view.locations
        previous_listings = self._last_listings
        self._last_listings = [view.copy_readings, *(location.copies.value for location in locations)]
        if result is None or previous_listings is None or previous_listings == self._last_listings:
            return
        readings = tuple(dict.fromkeys((*result.offer.survey.view.copy_readings, *view.copy_readings)))
        updated_view = replace(result.offer.survey.view, locations=locations, copy_readings=readings)
        survey = replace(result.offer.survey, view=updated_view)
        self.offer = build_restore_options(survey, result.offer.unfinished_message)
        self.survey_result = replace(result, offer=self.offer)
        self.table.set_rows(self.offer.backups)
        self.choice.arrange_panes()
        self._explain_selected_backup()

    def action_compare(self) -> None:
        if self.table.current is not None:
            self.app.post_message(CompareRequested(self.table.current.backup, with_cluster=True))

    def action_details(self) -> None:
        if self.table.current is not None:
            self.app.post_message(BackupChosen(self.table.current.backup))

    def action_copy(self) -> None:
        copy_text(self, self.table.get_selected_text())

    @on(SortableTable.Moved)
    def _explain_selected_backup(self) -> None:
        backup_offer = self.table.current
        if backup_offer is None:
            hint = "Nothing can be restored. The previous page shows what to do instead."
            self.show_refusal(NotAllowed("No backup was found in the locations that could be listed.", hint))
            return
        self.message_bar.set_builder(lambda width: render_backup_offer(backup_offer, width))
        title = f"Backup {format_distinct_time(backup_offer, self.offer)}"
        self.details_pane.show_text(title, render_backup_details(self.offer, backup_offer))
        self.hosts_pane.show_text("Hosts for this backup", render_possible_hosts(self.offer, backup_offer))
        self.choice.arrange_panes()

    @on(SortableTable.Chosen)
    def _choose_selected_backup(self, event: SortableTable.Chosen) -> None:
        """Open the page of hosts for the selected backup, or explain why the backup cannot be restored."""
        from etcdtui.ui.restore.host_page import RestoreHostScreen

        event.stop()
        backup_offer = self.table.current
        if backup_offer is None or self.survey_result is None:
            return
        if backup_offer.needs_fetch:
            app, stamp = self.app, backup_offer.backup.stamp

            def continue_restore() -> None:
                app.post_message(BackupUnpacked(stamp))

            app.controller.fetch_backup(stamp, then=continue_restore)
            return
        if backup_offer.refusal is None:
            self.app.push_screen(RestoreHostScreen(self.survey_result, backup_offer))
            return

        def render_refusal(width: int) -> list[Line]:
            lines = wrap_line((("This backup cannot be chosen.", Role.WARN),), width)
            return [*lines, *render_backup_offer(backup_offer, width)]

        self.message_bar.set_builder(render_refusal)


def _sort_key_by_loss(backup_offer: BackupOption) -> float:
    gap = backup_offer.gap
    return gap.revisions if gap.revisions is not None else float("inf")


def _format_location(copy: BackupCopy) -> str:
    return sanitize(copy.location.label, 100)
