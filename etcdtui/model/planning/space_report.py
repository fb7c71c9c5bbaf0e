"""The report on what fills a database, and its text for the dashboard and the command line. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.storage.database_usage import GroupGrowth, KeyGroup, SpaceUsage, sum_groups
from etcdtui.model.planning.space_advice import SuggestedDeletion, describe_reclaimable_space
from etcdtui.text import format_count, format_duration, format_number, format_size, sanitize

SECONDS_PER_DAY = 86400
DELETION_HEADING = "Too little can be reclaimed. Delete what you do not need from these"


@dataclass(frozen=True, slots=True)
class SpaceTable:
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
    space: SpaceUsage
    quota: int | None = None
    days_left: float | None = None
    deletions: tuple[SuggestedDeletion, ...] = ()
    since: str = ""  # the backup that ``growth`` is measured against
    growth: tuple[GroupGrowth, ...] = ()
    comparison_error: str = ""  # why no comparison was possible
    file_growth: int = 0  # in bytes; unlike ``growth``, it includes history and free pages

    def describe_growth(self) -> str:
        live_growth = sum(entry.size for entry in self.growth)
        return f"file {_format_size_change(self.file_growth)}, live data {_format_size_change(live_growth)}"

    def list_totals(self) -> list[tuple[str, str]]:
        """Return the report's summary as pairs of label and text."""
        space = self.space
        quota = ""
        if self.quota:
            quota = f" of {format_size(self.quota)}, {space.file * 100 // self.quota} % of the quota"
        totals = [
            ("Database", f"{format_size(space.file)}{quota}"),
            ("Live data", f"{format_size(space.live)} in {format_count(space.keys, 'key')}"),
            ("History", f"{format_size(space.history)}, until the next compaction"),
            ("Overhead", f"{format_size(space.overhead)} of indexes and partly filled pages"),
            ("Free pages", f"{format_size(space.free)}, until a defragmentation"),
            ("Reclaimable", describe_reclaimable_space(space, self.quota)),
        ]
        if self.days_left:
            time_left = format_duration(self.days_left * SECONDS_PER_DAY)
            totals.append(("Quota reached", f"in {time_left}, judging by the backup sizes"))
        if self.since:
            totals.append(("Growth", f"{self.describe_growth()} since {sanitize(self.since, 400)}"))
        elif self.comparison_error:
            totals.append(("Growth", f"unknown: {sanitize(self.comparison_error, 400)}"))
        return totals

    def list_tables(self, max_rows: int) -> list[SpaceTable]:
        """Return the tables that are not empty, each limited to ``max_rows``."""
        space = self.space
        tables = (
            _make_group_table("By kind and namespace", space.groups, max_rows),
            _make_group_table("By kind", space.kinds, max_rows),
            SpaceTable(
                "Largest growth",
                _format_row("LIVE", "KEYS", ""),
                tuple(
                    _format_row(_format_size_change(entry.size), f"{entry.keys:+,}", entry.group.name)
                    for entry in self.growth[:max_rows]
                    if entry.size > 0
                ),
            ),
            SpaceTable(
                "Largest objects",
                _format_row("LIVE", ""),
                tuple(_format_row(format_size(entry.size), entry.key) for entry in space.largest[:max_rows]),
            ),
            SpaceTable(
                "Most rewritten since the last compaction",
                _format_row("TIMES", "HISTORY", ""),
                tuple(
                    _format_row(format_number(entry.revisions), format_size(entry.size), entry.key)
                    for entry in space.rewritten[:max_rows]
                ),
            ),
        )
        return [table for table in tables if table.rows]


def _make_group_table(title: str, groups: Sequence[KeyGroup], max_rows: int) -> SpaceTable:
    """Return a table of the first ``max_rows`` groups, with one more row that sums up the rest."""
    rest = groups[max_rows:]
    visible_groups = list(groups[:max_rows])
    if rest:
        visible_groups.append(sum_groups(f"{format_number(len(rest))} more", rest))
    rows = tuple(
        _format_row(
            format_size(group.live), format_size(group.history), format_number(group.keys), group.name
        )
        for group in visible_groups
    )
    return SpaceTable(title, _format_row("LIVE", "HISTORY", "KEYS", ""), rows)


def _format_row(*cells: str) -> str:
    *numbers, name = cells
    return f"{' '.join(number.rjust(7) for number in numbers)}  {sanitize(name, 400)}".rstrip()


def _format_size_change(count: int) -> str:
    return f"{'-' if count < 0 else '+'}{format_size(abs(count))}"
