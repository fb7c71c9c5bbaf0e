"""The report on what fills a database, and its text for the dashboard and the command line. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.advice.space import Deletion, describe_gain
from etcdtui.model.space import Group, Grown, Space, add_groups
from etcdtui.text import age, clean, counted, grouped, size

DAY = 86400
DELETE = "Too little can be reclaimed. Delete what you do not need from these"


@dataclass(frozen=True, slots=True)
class Table:
    """A table of the report. The numbers come first in each row, so that no name has to be truncated."""

    title: str
    columns: str
    rows: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class SpaceReport:
    """The space usage of ``source``, which is a cluster or a file.

    The quota, the days left and the deletions are only known for a running cluster.
    """

    source: str
    space: Space
    quota: int | None = None
    days_left: float | None = None
    deletions: tuple[Deletion, ...] = ()
    since: str = ""  # the backup that ``growth`` is measured against
    grown: tuple[Grown, ...] = ()
    not_compared: str = ""  # why no comparison was possible

    def list_totals(self) -> list[tuple[str, str]]:
        space = self.space
        quota = (
            f" of {size(self.quota)}, {space.file * 100 // self.quota} % of the quota" if self.quota else ""
        )
        totals = [
            ("Database", f"{size(space.file)}{quota}"),
            ("Live data", f"{size(space.live)} in {counted(space.keys, 'key')}"),
            ("History", f"{size(space.history)}, until the next compaction"),
            ("Overhead", f"{size(space.overhead)} of indexes and partly filled pages"),
            ("Free pages", f"{size(space.free)}, until a defragmentation"),
            ("Reclaimable", describe_gain(space, self.quota)),
        ]
        if self.days_left:
            totals.append(("Quota reached", f"in {age(self.days_left * DAY)}, judging by the backup sizes"))
        if self.since:
            total = _sign(sum(one.size for one in self.grown))
            totals.append(("Growth", f"{total} of live data since {clean(self.since, 400)}"))
        elif self.not_compared:
            totals.append(("Growth", f"unknown: {clean(self.not_compared, 400)}"))
        return totals

    def list_tables(self, most: int) -> list[Table]:
        """Return the tables that are not empty, each limited to ``max_rows``."""
        space = self.space
        tables = (
            _tabulate("By kind and namespace", space.groups, most),
            _tabulate("By kind", space.kinds, most),
            Table(
                "Largest growth",
                _align("LIVE", "KEYS", ""),
                tuple(
                    _align(_sign(one.size), f"{one.keys:+,}", one.group.name)
                    for one in self.grown[:most]
                    if one.size > 0
                ),
            ),
            Table(
                "Largest objects",
                _align("LIVE", ""),
                tuple(_align(size(one.size), one.key) for one in space.largest[:most]),
            ),
            Table(
                "Most rewritten since the last compaction",
                _align("TIMES", "HISTORY", ""),
                tuple(
                    _align(grouped(one.revisions), size(one.size), one.key) for one in space.rewritten[:most]
                ),
            ),
        )
        return [table for table in tables if table.rows]


def _tabulate(title: str, groups: Sequence[Group], most: int) -> Table:
    rest = groups[most:]
    shown = (*groups[:most], *([add_groups(f"{grouped(len(rest))} more", rest)] if rest else ()))
    rows = tuple(_align(size(one.live), size(one.history), grouped(one.keys), one.name) for one in shown)
    return Table(title, _align("LIVE", "HISTORY", "KEYS", ""), rows)


def _align(*cells: str) -> str:
    *numbers, name = cells
    return f"{' '.join(number.rjust(7) for number in numbers)}  {clean(name, 400)}".rstrip()


def _sign(count: int) -> str:
    return f"{'-' if count < 0 else '+'}{size(abs(count))}"
