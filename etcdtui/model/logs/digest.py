"""Arranges a summary: the episodes of harm, the remaining warnings, and routine work with its warnings."""

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.episodes import LogEpisode
from etcdtui.model.logs.routine import Routine, RoutineEvent, RoutineKind
from etcdtui.model.logs.summary import SummaryRow, WarningCounter, sort_summary_rows


@dataclass(frozen=True, slots=True)
class RoutineRow:
    """A routine event, and the warnings that it explains."""

    event: RoutineEvent
    explained: Sequence[SummaryRow] = ()

    @property
    def count(self) -> int:
        return sum(row.count for row in self.explained)

    @property
    def worst(self) -> float | None:
        return max((row.worst.took for row in self.explained if row.worst.took), default=None)


@dataclass(frozen=True, slots=True)
class LogDigest:
    """Each warning is counted once: in ``routine`` if an event explains it, and otherwise in ``warnings``."""

    episodes: Sequence[LogEpisode] = ()
    warnings: Sequence[SummaryRow] = ()
    routine: Sequence[RoutineRow] = ()

    def select_hosts(self, includes_host: Callable[[str], bool]) -> LogDigest:
        """Keep what concerns these hosts, which includes the events of others that explain their warnings."""
        routine = [
            replace(row, explained=[warning for warning in row.explained if includes_host(warning.host)])
            for row in self.routine
        ]
        return LogDigest(
            [episode for episode in self.episodes if includes_host(episode.host)],
            [row for row in self.warnings if includes_host(row.host)],
            [row for row in routine if row.explained or includes_host(row.event.host)],
        )

    def describe_explained_share(self) -> str:
        """Say how many warnings were set aside, or return an empty string if none were."""
        explained = sum(row.count for row in self.routine)
        remaining = sum(row.count for row in self.warnings if not row.category.is_harmless)
        return describe_explained_share(explained, remaining, lists_harmless=bool(self.warnings))


def describe_explained_share(explained: int, remaining: int, *, lists_harmless: bool = False) -> str:
    if not explained:
        return ""
    if remaining:
        return f"Routine work explains {explained:,} of {explained + remaining:,} warnings."
    share = "the only warning" if explained == 1 else f"all {explained:,} warnings"
    return f"Routine work explains {share}{', apart from harmless ones' if lists_harmless else ''}."


def build_digest(
    totals: Sequence[SummaryRow],
    entries: Sequence[LogEntry],
    routine: Routine,
    episodes: Sequence[LogEpisode],
) -> LogDigest:
    """Divide the ``totals``, which may also count older lines than ``entries``. Those are not set aside."""
    if not routine.events:
        return LogDigest(episodes, totals)
    entries_by_event: dict[RoutineEvent | None, list[LogEntry]] = defaultdict(list)
    for entry in entries:
        if entry.kind.is_problem:
            entries_by_event[routine.find_explanation(entry)].append(entry)
    routine_rows = [RoutineRow(event, _count_warnings(entries_by_event[event])) for event in routine.events]
    explained_counts: Counter[tuple[str, str]] = Counter()
    for row in (row for routine_row in routine_rows for row in routine_row.explained):
        explained_counts[row.key] += row.count
    recounted = {row.key: row for row in _count_warnings(entries_by_event[None])} if explained_counts else {}
    warnings = []
    for total in totals:
        count, kept = total.count - explained_counts[total.key], recounted.get(total.key)
        if kept and kept.count == count:
            warnings.append(kept)
        elif count:
            warnings.append(replace(total, count=count))
    return LogDigest(episodes, sort_summary_rows(warnings), routine_rows)


def _count_warnings(entries: Sequence[LogEntry]) -> Sequence[SummaryRow]:
    counter = WarningCounter()
    counter.add(entries)
    return counter.list_rows()


def describe_routine_event(event: RoutineEvent) -> str:
    """Say in a sentence or two what the event means for the cluster."""
    if event.kind is RoutineKind.DEFRAGMENTATION:
        return "The member's own requests wait while it defragments its database."
    if event.kind is RoutineKind.HANDOVER:
        return "The leadership was handed over on request, which takes a moment."
    if event.is_stop_logged:
        return "The member was shut down, started again and rejoined the cluster."
    return "The member started and joined the cluster. Its stop is not in the logs, as after a rollout."


def describe_counts(rows: Sequence[SummaryRow]) -> str:
    """List warnings over all members, the most frequent first, as in "peer unreachable ×25, no leader ×1"."""
    counts: Counter[str] = Counter()
    for row in rows:
        counts[row.category.title] += row.count
    return ", ".join(f"{title} ×{count:,}" for title, count in counts.most_common())
