"""Condenses the timeline of a cluster's logs into a verdict and a short list of events."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import attrgetter

from etcdtui.etcd.logs.entry_text import describe_entry
from etcdtui.etcd.logs.faults import list_warning_faults
from etcdtui.etcd.logs.graph_points import find_elections
from etcdtui.etcd.logs.quotes import quote_log_text
from etcdtui.etcd.logs.timeline import build_log_timeline
from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.cluster.measurements.log_review import EpisodeKind, LoggedEvent, LoggedHarm, LogReview
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.digest import describe_explained_share
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.episodes import LogEpisode, group_periods
from etcdtui.model.logs.formatting import format_took
from etcdtui.model.logs.routine import MAX_PEER_SILENCE_SECONDS, Routine, RoutineEvent, RoutineKind
from etcdtui.model.logs.summary import WarningCounter
from etcdtui.text import format_count, format_short_duration, join_with_and

FOLD_SECONDS = 600.0  # Elections with a shorter pause between them may share a line.
MAX_UNFOLDED_ELECTIONS = 3
_PEER_ID_PATTERN = re.compile(r'"(?:remote-peer|remote-member|peer)-id": ?"([0-9a-f]{1,16})"')


def review_log(entries: Sequence[LogEntry], names_by_id: Mapping[str, str], gaps: Iterable[str]) -> LogReview:
    """Judge the entries of all members. ``gaps`` has a sentence for each part that was not read."""
    timeline = build_log_timeline(entries, names_by_id)
    routine = timeline.routine
    warnings = [entry for entry in entries if entry.kind.is_problem]
    explained: list[LogEntry] = []
    unexplained: list[LogEntry] = []
    for entry in warnings:
        (unexplained if routine.find_explanation(entry) is None else explained).append(entry)
    events = (
        *map(_convert_routine_work, routine.events),
        *_list_lost_peers(unexplained, names_by_id),
        *_list_elections(entries, routine, names_by_id),
        *_list_episodes(timeline.episodes, names_by_id),
    )
    verdict = describe_explained_share(len(explained), len(unexplained))
    if not verdict and warnings:
        verdict = f"{format_count(len(warnings), 'warning')}, not from routine work."
    return LogReview(
        min((entry.at for entry in entries if entry.has_own_time), default=0.0),
        tuple(map(_convert_episode, timeline.episodes)),
        tuple(dict.fromkeys(entry.host for entry in entries)),
        tuple(sorted(events, key=attrgetter("start"))),
        verdict or ("No line has the level of a warning." if entries else "No lines were read."),
        tuple(gaps),
        warnings=(
            *_count_warnings(unexplained, is_routine=False),
            *_count_warnings(explained, is_routine=True),
        ),
        faults=tuple(list_warning_faults(unexplained)),
    )


def _count_warnings(warnings: Iterable[LogEntry], *, is_routine: bool) -> Iterator[LoggedEvent]:
    counter = WarningCounter()
    counter.add(warnings)
    for row in sorted(counter.list_rows(), key=lambda row: -row.count):
        worst = f", up to {format_took(row.worst.took)}" if row.worst.took else ""
        text = f"{row.host}: {quote_log_text(row.category.title)} ×{row.count:,}{worst}"
        yield LoggedEvent(
            row.first_at, row.last_at, text, is_routine=is_routine, meaning=row.category.meaning
        )


def _convert_routine_work(event: RoutineEvent) -> LoggedEvent:
    is_start = event.kind is RoutineKind.RESTART and event.start == event.entry.at
    kind = Disruption.START if is_start else Disruption(event.kind)
    text = f"{event.host} started" if is_start else f"{event.host}: {event.describe()}"
    return LoggedEvent(event.start, event.end, text, is_routine=True, kind=kind, members=(event.host,))


def _list_lost_peers(warnings: Iterable[LogEntry], names_by_id: Mapping[str, str]) -> Iterator[LoggedEvent]:
    """Only the other members can date a kill or a power failure."""
    lines_by_peer: dict[str, list[LogEntry]] = defaultdict(list)
    for entry in warnings:
        is_loss = entry.kind.category and entry.kind.category.code == warning_codes.PEER_UNREACHABLE
        if is_loss and (peer_id := _PEER_ID_PATTERN.search(entry.text)):
            lines_by_peer[_name_member(peer_id[1], names_by_id)].append(entry)
    for peer, lines in lines_by_peer.items():
        lines.sort(key=attrgetter("at"))
        for group in group_periods(lines, attrgetter("at", "at"), MAX_PEER_SILENCE_SECONDS):
            witnesses = join_with_and(sorted({entry.host for entry in group}))
            yield LoggedEvent(
                group[0].at,
                group[-1].at,
                f"{peer} became unreachable from {witnesses}",
                members=(peer,),
            )


def _list_elections(
    entries: Iterable[LogEntry], routine: Routine, names_by_id: Mapping[str, str]
) -> Iterator[LoggedEvent]:
    """An election that routine work has caused is part of that work."""
    winners = find_elections(entries)
    unplanned = (entry for entry in winners if routine.find_explanation(entry) is None)
    for series in group_periods(unplanned, attrgetter("at", "at"), FOLD_SECONDS):
        for group in [series] if len(series) > MAX_UNFOLDED_ELECTIONS else [[entry] for entry in series]:
            start, end, winner = group[0].at, group[-1].at, _name_member(winners[group[-1]], names_by_id)
            text = f"{winner} elected leader"
            if len(group) > 1:
                span = format_short_duration(end - start)
                text = f"{len(group):,} elections in {span}, the last won by {winner}"
            yield LoggedEvent(start, end, text, is_election=True)


def _list_episodes(episodes: Iterable[LogEpisode], names_by_id: Mapping[str, str]) -> Iterator[LoggedEvent]:
    for episode in episodes:
        if episode.kind is EpisodeKind.ELECTIONS:
            continue  # Each member has its own episode for the same election.
        verb = " had" if episode.kind in (EpisodeKind.SLOWNESS, EpisodeKind.NO_LEADER) else ""
        text = f"{episode.host}{verb} {episode.describe()}"
        if episode.kind is EpisodeKind.CRASHES:
            line = describe_entry(episode.entry, names_by_id)
            text += f": {quote_log_text(line.logged_message)}"
            if error := line.fields.get("error"):
                text += f" ({quote_log_text(str(error))})"
        yield LoggedEvent(
            episode.start, episode.end, text, is_severe=episode.is_severe, members=(episode.host,)
        )


def _name_member(hex_id: str, names_by_id: Mapping[str, str]) -> str:
    return names_by_id.get(hex_id, f"member {hex_id}")


def _convert_episode(episode: LogEpisode) -> LoggedHarm:
    shows_slow_disk = bool(episode.counts_by_code.get(warning_codes.SLOW_FSYNC))
    return LoggedHarm(
        episode.host,
        episode.kind,
        episode.start,
        episode.end,
        episode.describe(),
        episode.is_severe,
        shows_slow_disk,
    )
