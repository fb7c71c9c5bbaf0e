"""Pane with the backups of all locations."""

from __future__ import annotations

import time
from bisect import bisect_left
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, ClassVar

from textual import on
from textual.binding import BindingType

from etcdtui.model.backups.locations import Backup, BackupCopy, LocationKind
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.cluster.backup_inventory import identity_of
from etcdtui.model.cluster.view import FRESH_HOST, ClusterView
from etcdtui.model.problems import Problem
from etcdtui.model.readings import Reading
from etcdtui.model.write_keys import WriteKey
from etcdtui.text import clean, grouped, size
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups.calendar import by_day, row
from etcdtui.ui.backups.symbols import key_of, verdict, when, where
from etcdtui.ui.messages import BackupChosen, CompareWanted, FindWanted, TroubleChosen
from etcdtui.ui.rendering.styled_text import Line, Role, Span
from etcdtui.ui.rendering.symbols import aged, short_names
from etcdtui.ui.widgets.table import OPTIONAL, Column, Table


@dataclass(frozen=True, slots=True)
class Unlisted:
    """A location whose backups cannot be listed at the moment. Its row spans the full width."""

    place: str
    words: str
    problem: Problem | None = None


Row = Backup | Unlisted
CALENDAR = 4  # spare lines, beyond two rows, needed to show the calendar
RECENT = 40  # the newest backups may show their age in minutes; other ages change hourly


class BackupsPane(Table[Row]):
    """Shows the locations that cannot be listed, then all backups, newest first."""

    BINDINGS: ClassVar[list[BindingType]] = list(keys.BACKUPS)

    def __init__(self) -> None:
        columns: list[Column[Row]] = [
            Column("TAKEN", _of(self._taken), _by(lambda b: b.taken or 0.0), least=16),
            Column("AGE", _of(self._age), _by(lambda b: -(b.taken or 0.0)), True, drop=OPTIONAL),
            Column("SIZE", _of(lambda b: (size(b.size), Role.PLAIN)), _by(lambda b: b.size), True, 5, drop=1),
            Column("REVISION", _of(_revision), _by(lambda b: b.revision or 0), True, 8, drop=2),
            Column("VERIFIED", _of(self._verdict), _by(lambda b: self._verdict(b)[0], ""), least=9, most=18),
            Column("WHERE", _of(lambda b: where(b, self._place)), least=8, most=120),
        ]
        super().__init__(columns, id="backups", classes="pane", empty="No host has been queried yet.")
        self.border_title = "3 Backups"
        self._known: tuple[Backup, ...] = ()
        self._unlisted: tuple[Unlisted, ...] = ()
        self._days: tuple[Span, ...] = ()  # the best backup of each day
        # What the cells depend on, apart from the backup itself
        self._marks: tuple[object, ...] = ()
        self._short: dict[str, str] = {}
        self._old: dict[str, str] = {}  # the age of each host's listing, if it is stale
        self._now = self._limit = 0.0
        self._cluster = RunningCluster()

    @property
    def count(self) -> tuple[int, int]:
        """Number of backups shown, and in total."""
        return sum(isinstance(row, Backup) for row in self._shown), len(self._known)

    def show(self, view: ClusterView) -> None:
        """Update the table. It may have thousands of rows, so reformat only if backups or ages changed."""
        known, unlisted = view.known_backups, tuple(_unlisted(view))
        self._mark(view, known)
        if known is self._known and unlisted == self._unlisted and self._all:
            return
        self._known, self._unlisted = known, unlisted
        asked = any(host.facts.value is not None for host in view.hosts) or any(p.listed for p in view.places)
        none = f"No backup found. {WriteKey.BACKUP.to('back up now', view.read_only)}"
        self.empty = none if asked else "Looking for backups…"
        self.set_rows((*unlisted, *known))

    def _calendar(self, width: int, most: int) -> list[Line]:
        return [row(self._days, width)] if self._days and most >= CALENDAR else []

    def _mark(self, view: ClusterView, known: tuple[Backup, ...]) -> None:
        self._now, self._limit = view.now, view.now - view.max_backup_age
        self._old = {host.name: aged(host.facts, view.now, FRESH_HOST) for host in view.hosts}
        self._short = short_names([clean(host.name, 100) for host in view.hosts])
        self._cluster = identity_of(view)
        # Backups are sorted newest first, so the number of recent ones identifies them.
        young = bisect_left(known, -self._limit, key=lambda b: -(b.taken or 0.0))
        ages = [self._age(backup) for backup in known[:RECENT]]
        marks = (young, ages, int(view.now) // 3600, self._old, self._short, self._cluster)
        if marks != self._marks or known is not self._known:
            cluster = self._cluster
            self._days = by_day(known, view.now, lambda backup: not backup.foreign(cluster)) if known else ()
            self.set_foot(self._calendar)
        if marks != self._marks:
            self._marks = marks
            self.reformat()

    def _taken(self, backup: Backup) -> Span:
        return when(backup), Role.MUTED if self._too_old(backup) else Role.PLAIN

    def _age(self, backup: Backup) -> Span:
        old = backup.age(self._now)
        if old is None:
            return "–", Role.MUTED
        hours, minutes = int(old) // 3600, int(old) // 60
        if not hours:
            words = f"{minutes} min"
        elif hours < 48:
            words = f"{hours} h"
        else:
            words = f"{hours // 24} d"
        return (f"{words}, old", Role.MUTED) if self._too_old(backup) else (words, Role.PLAIN)

    def _too_old(self, backup: Backup) -> bool:
        return (backup.taken or 0.0) < self._limit

    def _verdict(self, backup: Backup) -> Span:
        return verdict(backup, backup.foreign(self._cluster))

    def _place(self, copy: BackupCopy) -> str:
        name = clean(copy.place.label, 100)
        if copy.place.kind is not LocationKind.HOST:
            return name
        old, short = self._old.get(copy.place.name), self._short.get(name, name)
        return f"{short}, seen {old}" if old else short

    def row_key(self, row: Row) -> str:
        return key_of(row) if isinstance(row, Backup) else f"place\0{row.place}"

    def current_text(self) -> str:
        row = self.current
        if isinstance(row, Unlisted):
            return clean(row.problem.message, 1000) if row.problem is not None else row.words
        return super().current_text()

    def _line(self, row: Row, here: bool) -> Line:
        if isinstance(row, Backup):
            return super()._line(row, here)
        sign = ("✗ ", Role.BAD) if row.problem else ("○ ", Role.MUTED)
        return ("▸ " if here else "  ", Role.KEY), sign, (row.words, Role.PLAIN)

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        event.stop()
        row = self.current
        if isinstance(row, Backup):
            self.post_message(BackupChosen(row))
        elif row is not None and row.problem is not None:
            self.post_message(TroubleChosen(row.problem))

    def action_compare(self) -> None:
        if isinstance(self.current, Backup):
            self.post_message(CompareWanted(self.current))

    def action_find(self) -> None:
        self.post_message(FindWanted())


def _of(cell: Callable[[Backup], Span]) -> Callable[[Row], Span]:
    """Wrap a cell formatter so that rows other than backups get an empty cell."""
    return lambda row: cell(row) if isinstance(row, Backup) else ("", Role.PLAIN)


def _by(order: Callable[[Backup], Any], first: Any = -1.0) -> Callable[[Row], Any]:
    """Wrap a sort key so that the unavailable locations stay together."""
    return lambda row: order(row) if isinstance(row, Backup) else first


def _revision(backup: Backup) -> Span:
    return grouped(backup.revision), Role.PLAIN if backup.revision else Role.MUTED


def _unlisted(view: ClusterView) -> Iterator[Unlisted]:
    """Yield the locations that cannot be listed: hosts first, then stores and this machine.

    The messages give a start time instead of a duration, so that the rows do not keep changing.
    """
    for host in view.hosts:
        if host.facts.problem is not None:
            yield _cannot(clean(host.name, 60), host.facts, host.facts.problem)
    for seen in view.places:
        place = clean(seen.place.label, 60)
        place = f"“{place}”" if seen.place.kind is LocationKind.STORE else place
        if seen.place.is_host:
            # This entry only covers the host's manifests; the host itself was handled above
            continue
        if seen.sets.problem is not None:
            yield _cannot(place, seen.sets, seen.sets.problem)
        elif seen.sets.value is None and seen.place.kind is LocationKind.STORE:
            yield Unlisted(place, f"{place} has not been listed yet.")


def _cannot(place: str, reading: Reading[Any], problem: Problem) -> Unlisted:
    since = f" since {time.strftime('%H:%M', time.localtime(reading.since))}" if reading.since else ""
    return Unlisted(place, f"Backups on {place} unavailable{since} · Enter for details", problem)
