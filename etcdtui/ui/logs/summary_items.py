"""The rows of the summary screen: episodes of harm, warnings and routine work, in one form."""

from dataclasses import dataclass

from etcdtui.model.logs.digest import LogDigest, RoutineRow, describe_counts, describe_routine_event
from etcdtui.model.logs.entries import LogEntry, LogLevel
from etcdtui.model.logs.episodes import LogEpisode
from etcdtui.model.logs.summary import SummaryRow
from etcdtui.ui.rendering.styled_text import Role, Span


@dataclass(frozen=True, slots=True)
class SummaryItem:
    """Enter shows ``entry``, among the lines of its kind if it is a ``warning``, and otherwise among all.

    ``details`` take the place of that line in the explanation.
    """

    key: str
    host: str
    first_at: float
    last_at: float
    count: int
    worst: float | None
    label: Span
    meaning: str
    entry: LogEntry
    details: str = ""
    warning: SummaryRow | None = None


def list_summary_items(digest: LogDigest) -> list[SummaryItem]:
    """Return the items, those that matter most first."""
    return [
        *map(_make_episode_item, digest.episodes),
        *(_make_warning_item(row) for row in digest.warnings if not row.category.is_harmless),
        *map(_make_routine_item, digest.routine),
        *(_make_warning_item(row) for row in digest.warnings if row.category.is_harmless),
    ]


def _make_episode_item(episode: LogEpisode) -> SummaryItem:
    description = episode.describe()
    return SummaryItem(
        f"{episode.host} {episode.kind} {episode.start}",
        episode.host,
        episode.start,
        episode.end,
        episode.count,
        episode.worst,
        (f"! {episode.title}", Role.BAD if episode.is_severe else Role.WARN),
        f"{description[0].upper()}{description[1:]}. No routine work in the logs explains this.",
        episode.entry,
    )


def _make_warning_item(row: SummaryRow) -> SummaryItem:
    symbol, role = ("✗", Role.BAD) if row.level >= LogLevel.ERROR else ("▲", Role.WARN)
    if row.category.is_harmless:
        symbol, role = "○", Role.MUTED
    return SummaryItem(
        " ".join(row.key),
        row.host,
        row.first_at,
        row.last_at,
        row.count,
        row.worst.took,
        (f"{symbol} {row.category.title}", role),
        row.category.meaning,
        row.worst,
        warning=row,
    )


def _make_routine_item(row: RoutineRow) -> SummaryItem:
    event = row.event
    return SummaryItem(
        f"{event.host} {event.kind} {event.start}",
        event.host,
        event.start,
        event.end,
        row.count,
        row.worst,
        (f"● {event.describe()}", Role.ADVICE),
        describe_routine_event(event),
        event.entry,
        f"It explains: {describe_counts(row.explained)}" if row.explained else "It explains no warnings.",
    )
