"""Pane with the backups of all locations."""

import time
from bisect import bisect_left
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, ClassVar

from textual import on
from textual.binding import BindingType

from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.locations import Backup, BackupCopy, LocationKind
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.storage.backup_delay import describe_backup_delay
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_outdating_event,
    get_cluster_identity,
    list_own_backups,
)
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.cluster.view import HOST_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.sources.failures import SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.text import format_number, format_short_duration, format_size, sanitize
from etcdtui.ui import keys
from etcdtui.ui.backups.symbols import (
    find_unfinished_copies,
    format_backup_locations,
    format_backup_status,
    format_backup_time,
    format_location_name,
    make_backup_row_key,
)
from etcdtui.ui.messages import (
    BackupChosen,
    CompareRequested,
    ExploreRequested,
    ProblemChosen,
    SearchRequested,
)
from etcdtui.ui.rendering.long_names import fit_name_to_width, shorten_names
from etcdtui.ui.rendering.styled_text import Line, Role, Span
from etcdtui.ui.rendering.symbols import format_age_if_stale, shorten_host_names
from etcdtui.ui.widgets.column_fit import OPTIONAL_DROP_RANK
from etcdtui.ui.widgets.table import Column, SortableTable


@dataclass(frozen=True, slots=True)
class UnavailableLocation:
    """A location whose backups cannot be listed at the moment. Its row spans the full width."""

    location: str
    message: str
    problem: SourceFailure | None = None


BackupRow = Backup | UnavailableLocation
YEARLESS_DATE_MAX_AGE_SECONDS = 180 * 86400  # older backups show their year, as in ls
MAX_HOST_NAME_WIDTH = 28  # cells; leaves room for the other locations
RECENT_BACKUP_COUNT = 40  # the newest backups may show their age in seconds or minutes; others change hourly


class BackupsPane(SortableTable[BackupRow]):
    """Shows the locations that cannot be listed, then all backups, newest first."""

    BINDINGS: ClassVar[list[BindingType]] = list(keys.BACKUPS)

    def __init__(self) -> None:
        columns: list[Column[BackupRow]] = [
            Column(
                "TAKEN",
                _cell_for_backups(self._format_taken_cell),
                _sort_key_for_backups(lambda backup: backup.taken_at or 0.0),
                min_width=14,
            ),
            Column(
                "AGE",
                _cell_for_backups(self._format_age_cell),
                _sort_key_for_backups(lambda backup: -(backup.taken_at or 0.0)),
                align_right=True,
                drop_rank=2,
            ),
            Column(
                "SIZE",
                _cell_for_backups(lambda backup: (format_size(backup.size), Role.PLAIN)),
                _sort_key_for_backups(lambda backup: backup.size),
                align_right=True,
                drop_rank=1,
            ),
            Column(
                "REVISION",
                _cell_for_backups(_format_revision_cell),
                _sort_key_for_backups(lambda backup: backup.revision or 0),
                align_right=True,
                min_width=8,
                drop_rank=OPTIONAL_DROP_RANK,
            ),
            Column(
                "STATUS",
                _cell_for_backups(self._format_status_cell),
                _sort_key_for_backups(self._format_status_label, default=""),
                min_width=9,
                max_width=18,
            ),
            Column(
                "WHERE",
                _cell_for_backups(self._format_locations_cell),
                min_width=8,
                max_width=120,
                preferred_width=12,
            ),
        ]
        super().__init__(columns, id="backups", classes="pane", empty="No host has been queried yet.")
        self._backups: tuple[Backup, ...] = ()
        self._known_backups: tuple[Backup, ...] = ()
        self._unfinished_copies: list[Backup] = []  # shown in the row of their backup
        self._newest_backup: Backup | None = None
        self._is_newest_outdated = False
        self._unavailable: tuple[UnavailableLocation, ...] = ()
        # What the cells depend on, apart from the backup itself
        self._cell_inputs: tuple[object, ...] = ()
        self._short_names: dict[str, str] = {}
        self._listing_ages: dict[str, str] = {}  # the age of each host's listing, if it is stale
        self._now = self._too_old_before = 0.0
        self._cluster = RunningCluster()
        self.uncut_width = 0  # stored, because the layout asks for it on every update

    @property
    def row_counts(self) -> tuple[int, int]:
        """Number of backups shown, and in total."""
        return sum(isinstance(row, Backup) for row in self._visible_rows), len(self._backups)

    def show_view(self, view: ClusterView, health: ClusterHealth) -> None:
        """Update the table. It may have thousands of rows, so reformat only if backups or ages changed."""
        backups = self._backups
        if view.known_backups is not self._known_backups:
            self._known_backups = view.known_backups
            self._unfinished_copies = find_unfinished_copies(view.known_backups)
            backups = tuple(backup for backup in view.known_backups if backup not in self._unfinished_copies)
        unavailable = tuple(_find_unavailable_locations(view))
        self._update_cell_inputs(view, backups)
        if backups is self._backups and unavailable == self._unavailable and self._all_rows:
            return
        self._backups, self._unavailable = backups, unavailable
        has_listing = any(host.facts.value is not None for host in view.hosts) or any(
            location.is_listed for location in view.locations
        )
        self.empty_text = "Not saved." if view.origin else "Looking for backups…"
        if has_listing:
            goal = f"back up {describe_backup_delay(view, health) or 'now'}"
            instruction = get_hint_style().format_instruction(WriteKey.BACKUP, goal, view.read_only)
            if health.level is HealthLevel.NO_QUORUM:
                instruction = "A new one needs quorum."
            elif health.level is HealthLevel.UNKNOWN:
                instruction = ""
            self.empty_text = f"{describe_missing_backups(view)} {instruction}".rstrip()
        if self.cursor <= 0:
            self.cursor_key = None  # it stays at the top when newer backups arrive
        self.set_rows((*unavailable, *backups))
        self.uncut_width = self.measure_uncut_width()

    def count_rows(self) -> int:
        """Return the number of rows without a filter, so that typing one does not resize the pane."""
        return len(self._all_rows)

    def _update_cell_inputs(self, view: ClusterView, backups: tuple[Backup, ...]) -> None:
        """Store what the cells depend on, and redraw them if any of it changed."""
        self._now = view.now
        self._newest_backup = next(iter(list_own_backups(view)), None)
        self._too_old_before = view.now - view.max_backup_age
        newest = self._newest_backup
        self._is_newest_outdated = newest is not None and bool(describe_outdating_event(view, newest))
        self._listing_ages = {
            host.name: format_age_if_stale(host.facts, view.now, HOST_MAX_AGE_SECONDS) for host in view.hosts
        }
        names = shorten_host_names([sanitize(host.name, 100) for host in view.hosts])
        labels = shorten_names(tuple(names.values()), MAX_HOST_NAME_WIDTH)
        self._short_names = dict(zip(names, labels, strict=True))
        self._cluster = get_cluster_identity(view)
        # Backups are sorted newest first, so this count changes whenever one of them becomes too old.
        recent_count = bisect_left(
            backups, -self._too_old_before, key=lambda backup: -(backup.taken_at or 0.0)
        )
        ages = [self._format_age_cell(backup) for backup in backups[:RECENT_BACKUP_COUNT]]
        current_hour = int(view.now) // 3600  # the ages of the other backups are refreshed hourly
        cell_inputs = (
            recent_count,
            ages,
            current_hour,
            self._listing_ages,
            self._short_names,
            self._cluster,
            self._unfinished_copies,
        )
        if cell_inputs != self._cell_inputs:
            self._cell_inputs = cell_inputs
            self.reformat()
            self.uncut_width = self.measure_uncut_width()

    def _format_taken_cell(self, backup: Backup) -> Span:
        role = Role.MUTED if self._is_too_old(backup) else Role.PLAIN
        age_seconds = backup.age(self._now)
        if age_seconds is None or age_seconds > YEARLESS_DATE_MAX_AGE_SECONDS:
            return format_backup_time(backup), role
        # The seconds tell backups of the same minute apart.
        return time.strftime("%m-%d %H:%M:%S", time.localtime(backup.taken_at)), role

    def _format_age_cell(self, backup: Backup) -> Span:
        age_seconds = backup.age(self._now)
        if age_seconds is None:
            return "–", Role.MUTED
        hours = int(age_seconds) // 3600
        if not hours:
            text = format_short_duration(age_seconds)
        elif hours < 48:
            text = f"{hours} h"
        else:
            text = f"{hours // 24} d"
        if not self._is_too_old(backup):
            return text, Role.PLAIN
        # The limit applies to the newest backup. It is normal for the others to exceed it.
        return (f"{text}, old", Role.WARN) if backup is self._newest_backup else (text, Role.MUTED)

    def _is_too_old(self, backup: Backup) -> bool:
        is_outdated = self._is_newest_outdated and backup is self._newest_backup
        return is_outdated or (backup.taken_at or 0.0) < self._too_old_before

    def _format_status_cell(self, backup: Backup) -> Span:
        return format_backup_status(backup, backup.is_foreign_to(self._cluster))

    def _format_status_label(self, backup: Backup) -> str:
        label, _ = self._format_status_cell(backup)
        return label

    def _format_locations_cell(self, backup: Backup) -> Span:
        stale_hosts = [name for name, age in self._listing_ages.items() if age]
        text, role = format_backup_locations(backup, self._format_host, stale_hosts)
        for unfinished in self._unfinished_copies:
            if backup.is_complete and (unfinished.stamp, unfinished.dirty) == (backup.stamp, backup.dirty):
                text += f" (partial: {format_location_name(unfinished.copies[0].location)})"
        return text, role

    def _format_host(self, copy: BackupCopy) -> str:
        name = sanitize(copy.location.label, 100)
        listing_age = self._listing_ages.get(copy.location.name)
        short_name = fit_name_to_width(self._short_names.get(name, name), MAX_HOST_NAME_WIDTH).rstrip()
        return f"{short_name} (seen {listing_age})" if listing_age else short_name

    def row_key(self, row: BackupRow) -> str:
        return make_backup_row_key(row) if isinstance(row, Backup) else f"place\0{row.location}"

    def get_selected_text(self) -> str:
        row = self.current
        if isinstance(row, UnavailableLocation):
            return sanitize(row.problem.message, 1000) if row.problem is not None else row.message
        _, _, other_cells = super().get_selected_text().partition("\t")
        return f"{format_backup_time(row)}\t{other_cells}" if row is not None else ""  # with the year

    def _render_row(self, row: BackupRow, is_selected: bool) -> Line:
        if isinstance(row, Backup):
            return super()._render_row(row, is_selected)
        symbol = ("✗ ", Role.BAD) if row.problem else ("○ ", Role.MUTED)
        return ("▸ " if is_selected else "  ", Role.KEY), symbol, (row.message, Role.PLAIN)

    @on(SortableTable.Chosen)
    def _open_selected_row(self, event: SortableTable.Chosen) -> None:
        event.stop()
        row = self.current
        if isinstance(row, Backup):
            self.post_message(BackupChosen(row))
        elif row is not None and row.problem is not None:
            self.post_message(ProblemChosen(row.problem))

    def action_compare(self) -> None:
        if isinstance(self.current, Backup):
            self.post_message(CompareRequested(self.current))

    def action_explore(self) -> None:
        if isinstance(self.current, Backup):
            self.post_message(ExploreRequested(self.current))

    def action_find(self) -> None:
        self.post_message(SearchRequested())


def _cell_for_backups(format_cell: Callable[[Backup], Span]) -> Callable[[BackupRow], Span]:
    """Wrap a cell formatter so that rows other than backups get an empty cell."""
    return lambda row: format_cell(row) if isinstance(row, Backup) else ("", Role.PLAIN)


def _sort_key_for_backups(
    sort_key: Callable[[Backup], Any], default: Any = -1.0
) -> Callable[[BackupRow], Any]:
    """Wrap a sort key so that the unavailable locations stay together."""
    return lambda row: sort_key(row) if isinstance(row, Backup) else default


def _format_revision_cell(backup: Backup) -> Span:
    return format_number(backup.revision), Role.PLAIN if backup.revision else Role.MUTED


def describe_missing_backups(view: ClusterView) -> str:
    if not view.hosts:
        return "No backup found, but no host could be listed."
    return qualify_missing_backup(view, "No backup found")


def _find_unavailable_locations(view: ClusterView) -> Iterator[UnavailableLocation]:
    """Yield the locations that cannot be listed: hosts first, then stores and this machine.

    The messages give a start time instead of a duration, so that the rows do not keep changing.
    """
    for host in view.hosts:
        if host.facts.problem is not None:
            yield _make_unavailable_row(sanitize(host.name, 60), host.facts, host.facts.problem)
    for listing in view.locations:
        location = sanitize(listing.location.label, 60)
        location = f"“{location}”" if listing.location.kind is LocationKind.STORE else location
        if listing.location.is_host:
            # This entry only covers the host's manifests; the host itself was handled above
            continue
        if listing.copies.problem is not None:
            yield _make_unavailable_row(location, listing.copies, listing.copies.problem)
        elif listing.copies.value is None and listing.location.kind is LocationKind.STORE:
            yield UnavailableLocation(location, f"{location} has not been listed yet.")


def _make_unavailable_row(
    location: str, reading: Reading[Any], problem: SourceFailure
) -> UnavailableLocation:
    since = ""
    if reading.failing_since:
        since = time.strftime(" since %H:%M", time.localtime(reading.failing_since))
    return UnavailableLocation(
        location, f"Backups on {location} unavailable{since} · Enter for details", problem
    )
