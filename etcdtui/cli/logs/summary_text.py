"""The summary of the logs as text: episodes, warnings, routine work, and last the harmless warnings."""

from collections import Counter
from collections.abc import Iterator, Sequence

from etcdtui.cli.terminal_output import ColouredText, Tone
from etcdtui.model.logs.digest import LogDigest, RoutineRow, describe_counts
from etcdtui.model.logs.entries import LogLevel, WarningCategory
from etcdtui.model.logs.episodes import LogEpisode
from etcdtui.model.logs.formatting import format_line_count, format_log_time, format_took, is_same_day
from etcdtui.model.logs.routine import RoutineKind
from etcdtui.model.logs.summary import SummaryRow
from etcdtui.monitoring.logs.session import LogSnapshot
from etcdtui.text import sanitize

MAX_PRINTED_EPISODES, MAX_PRINTED_EVENTS = 20, 20

_TableRow = tuple[Sequence[str], Tone]


def choose_level_tone(level: LogLevel) -> Tone:
    if level >= LogLevel.ERROR:
        return Tone.BAD
    return Tone.WARN if level > LogLevel.INFO else Tone.MUTED


def format_summary(snapshot: LogSnapshot, min_level: LogLevel) -> Iterator[str]:
    if not snapshot.total_count:
        yield snapshot.describe_empty_summary()
        return
    first, last = (format_log_time(at, date=True) for at in (snapshot.first_read_time, snapshot.end_time))
    yield f"{format_line_count(snapshot.total_count)} from {first} to {last}"
    digest = snapshot.digest or LogDigest(warnings=snapshot.summary)
    rows = [row for row in digest.warnings if row.reaches_level(min_level)]
    shows_warnings = min_level < LogLevel.ERROR
    episodes = [episode for episode in digest.episodes if shows_warnings or episode.is_severe]
    if shows_warnings and (share := digest.describe_explained_share()):
        yield share
    elif not rows:
        yield snapshot.describe_empty_summary("warnings or errors" if shows_warnings else "errors")
    if not snapshot.is_complete and (rows or any(row.count for row in digest.routine)):
        yield "The logs were not read in full, so warnings may be missing."
    shows_date = not is_same_day(snapshot.first_read_time, snapshot.end_time)
    sections = {
        "Episodes that routine work does not explain": _format_episodes(episodes, shows_date),
        "Warnings": _format_warnings([row for row in rows if not row.category.is_harmless], shows_date),
        "Routine work": _format_routine(digest.routine if shows_warnings else (), shows_date),
        "Harmless warnings": _format_harmless([row for row in rows if row.category.is_harmless]),
    }
    for heading, section in sections.items():
        if lines := list(section):
            yield from ("", ColouredText((heading, Tone.STRONG)), *lines)


def _format_episodes(episodes: Sequence[LogEpisode], shows_date: bool) -> Iterator[str]:
    most_important = sorted(episodes, key=lambda episode: (episode.is_severe, episode.start))
    table: list[_TableRow] = [
        (
            (*_format_place(episode.start, episode.end, episode.host, shows_date), episode.describe()),
            Tone.BAD if episode.is_severe else Tone.WARN,
        )
        for episode in sorted(most_important[-MAX_PRINTED_EPISODES:], key=lambda episode: episode.start)
    ]
    yield from _format_table(("EPISODE",), table)
    if len(table) < len(episodes):
        yield f"These are {len(table)} of {len(episodes):,}, the severe and recent ones. --json lists all."


def _format_warnings(rows: Sequence[SummaryRow], shows_date: bool) -> Iterator[str]:
    table: list[_TableRow] = [
        (
            (
                *_format_place(row.first_at, row.last_at, row.host, shows_date),
                f"{row.count:,}",
                format_took(row.worst.took) or "-",
                row.category.title,
            ),
            choose_level_tone(max(row.level, LogLevel.WARN)),
        )
        for row in rows
    ]
    yield from _format_table(("COUNT", "WORST", "WARNING"), table)
    for category in dict.fromkeys(row.category for row in rows):
        yield f"- {category.title}: {category.meaning}"


def _format_routine(rows: Sequence[RoutineRow], shows_date: bool) -> Iterator[str]:
    table: list[_TableRow] = [
        (
            (
                *_format_place(row.event.start, row.event.end, row.event.host, shows_date),
                f"{row.count:,}",
                format_took(row.worst) or "-",
                row.event.describe(),
            ),
            Tone.PLAIN,
        )
        for row in rows[-MAX_PRINTED_EVENTS:]
    ]
    yield from _format_table(("WARNINGS", "WORST", "EVENT"), table)
    if len(table) < len(rows):
        yield f"These are the last {len(table)} of {len(rows):,}. --json lists all."
    for kind in RoutineKind:
        explained = [warning for row in rows if row.event.kind is kind for warning in row.explained]
        if explained:
            yield f"- Explained by a {kind}: {describe_counts(explained)}."
    if count := sum(row.event.kind is RoutineKind.RESTART and not row.event.is_stop_logged for row in rows):
        yield f"- The stop before {count:,} of these starts is not logged. A rollout deletes that log."


def _format_harmless(rows: Sequence[SummaryRow]) -> Iterator[str]:
    counts: Counter[WarningCategory] = Counter()
    for row in rows:
        counts[row.category] += row.count
    for category, count in counts.items():
        yield f"- {category.title} ×{count:,}: {category.meaning}"


def _format_place(start: float, end: float, host: str, shows_date: bool) -> tuple[str, str, str]:
    return format_log_time(start, date=shows_date), format_log_time(end, date=shows_date), sanitize(host, 100)


def _format_table(titles: Sequence[str], rows: Sequence[_TableRow]) -> Iterator[str]:
    """Align rows that start with two times and a member, continue with numbers, and end with a text."""
    if not rows:
        return
    table = [(("FIRST", "LAST", "MEMBER", *titles), Tone.MUTED), *rows]
    widths = [max(map(len, column)) for column in zip(*(cells for cells, _ in table), strict=True)]
    sides = f"<<<{'>' * (len(titles) - 1)}<"
    for cells, tone in table:
        aligned = (f"{cell:{side}{width}}" for cell, side, width in zip(cells, sides, widths, strict=True))
        yield ColouredText(("  ".join(aligned).rstrip(), tone))
