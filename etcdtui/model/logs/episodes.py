"""Groups the signs of harm that no routine event explains into episodes, over the whole of a log.

Slowness is rated as on a live cluster, as if etcdtui had been watching at the time.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter, itemgetter

from etcdtui.model.cluster.measurements.delays import (
    EPISODE_GAP_SECONDS,
    FAILED_READ_SECONDS,
    LONG_WAIT_SECONDS,
    Delay,
    DelaySource,
    Episode,
)
from etcdtui.model.cluster.measurements.harm import (
    MIN_DELAYED_SECONDS,
    MIN_SEVERE_STALLS,
    RECURRING_HARM_SECONDS,
    STALL_SECONDS,
    HarmLevel,
    rate_episodes,
)
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.log_review import EpisodeKind
from etcdtui.model.cluster.measurements.profile import LogEventKind
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.formatting import format_took
from etcdtui.model.logs.member_history import LeaderGap, MemberHistory
from etcdtui.model.logs.routine import RESTART_LOOP_SECONDS, SLOW_LOOP_SECONDS, Routine, list_looping_starts
from etcdtui.text import format_short_duration

MIN_LEADERLESS_SECONDS = 3 * STALL_SECONDS  # A shorter time without a leader counts as an election.
MIN_SEVERE_WAIT_SECONDS = 10.0  # One such wait outlasts the timeouts of requests and probes.
_RATING_INTERVAL = 30.0  # seconds of a log between two ratings of brief delays
# The signs of slowness in the singular and the plural, the most telling first.
_SLOWNESS_NOUNS = {
    warning_codes.SLOW_FSYNC: ("slow disk flush", "slow disk flushes"),
    warning_codes.LATE_HEARTBEAT: ("late heartbeat", "late heartbeats"),
    warning_codes.SLOW_REQUEST: ("slow request", "slow requests"),
    warning_codes.SLOW_READ_INDEX: ("wait for the leader", "waits for the leader"),
}


_TITLES = {
    EpisodeKind.NO_LEADER: "time without a leader",
    EpisodeKind.ELECTIONS: "election",
    EpisodeKind.CRASHES: "crash",
    EpisodeKind.KILLS: "start without a shutdown",
    EpisodeKind.RESTART_LOOP: "restart loop",
}


@dataclass(frozen=True, slots=True)
class LogEpisode:
    """A period of harm on one member, in epoch seconds. ``entry`` is its worst line, or else its first.

    ``count`` is the number of slow lines, times without a leader, elections, crashes or starts. ``worst`` is
    the longest wait in seconds. ``is_severe`` means that it is worth a warning. For slowness,
    ``counts_by_code`` has the number of lines for each of ``warning_codes``.
    """

    host: str
    kind: EpisodeKind
    start: float
    end: float
    count: int
    worst: float | None
    is_severe: bool
    entry: LogEntry
    counts_by_code: Mapping[str, int] = field(default_factory=dict)

    @property
    def title(self) -> str:
        """A few words for a table that also shows the count and the longest wait."""
        if self.kind is EpisodeKind.SLOWNESS:
            return "stall" if (self.worst or 0.0) >= STALL_SECONDS else "period of slowness"
        return _TITLES[self.kind]

    def describe(self) -> str:
        """Say what happened, without the member and the time, as in "no leader for 13 min"."""
        times = "" if self.count == 1 else f" {self.count:,} times"
        match self.kind:
            case EpisodeKind.SLOWNESS:
                signs = ", ".join(
                    f"{count:,} {nouns[count > 1]}"
                    for code, nouns in _SLOWNESS_NOUNS.items()
                    if (count := self.counts_by_code.get(code))
                )
                return signs if self.worst is None else f"waits of up to {format_took(self.worst)}: {signs}"
            case EpisodeKind.NO_LEADER:
                extent = f"{times}, for up to" if times else " for"
                return f"no leader{extent} {format_short_duration(self.worst or 0.0)}"
            case EpisodeKind.ELECTIONS:
                return f"lost its leader{times}"
            case EpisodeKind.CRASHES:
                return f"crashed{times}"
            case EpisodeKind.KILLS:
                return f"started again{times} without having shut down"
            case EpisodeKind.RESTART_LOOP:
                return f"started{times} in {format_short_duration(self.end - self.start)}"


def find_episodes(
    histories: Iterable[MemberHistory], routine: Routine, is_large_read: Callable[[LogEntry], bool]
) -> list[LogEpisode]:
    """Return the episodes of all members, oldest first. A large read is slow because of its size."""
    episodes: list[LogEpisode] = []
    for history in histories:
        episodes += _list_slowness(history, routine, is_large_read)
        episodes += _list_leader_losses(history, routine)
        episodes += _list_process_failures(history)
    return sorted(episodes, key=attrgetter("start", "host"))


@dataclass(slots=True)
class _Burst:
    """Slow lines whose waits overlap or follow each other closely."""

    start: float
    end: float
    worst: float
    entries: list[LogEntry]


def _list_slowness(
    history: MemberHistory, routine: Routine, is_large_read: Callable[[LogEntry], bool]
) -> Iterator[LogEpisode]:
    entries = [
        entry
        for code in _SLOWNESS_NOUNS
        for entry in history.warnings.get(code, ())
        if routine.find_explanation(entry) is None and not is_large_read(entry)
    ]
    for bursts in group_periods(_list_bursts(entries), attrgetter("start", "end"), RECURRING_HARM_SECONDS):
        level = _rate_bursts(bursts)
        if level < HarmLevel.CLEAR and max(burst.worst for burst in bursts) < STALL_SECONDS:
            continue
        lines = [entry for burst in bursts for entry in burst.entries]
        worst = max(lines, key=lambda entry: entry.took or 0.0)
        counts = Counter(entry.kind.category.code for entry in lines if entry.kind.category)
        start, end = bursts[0].start, bursts[-1].end
        is_severe = level is HarmLevel.SEVERE or (worst.took or 0.0) >= MIN_SEVERE_WAIT_SECONDS
        yield LogEpisode(
            history.host, EpisodeKind.SLOWNESS, start, end, len(lines), worst.took, is_severe, worst, counts
        )


def _list_bursts(entries: Iterable[LogEntry]) -> list[_Burst]:
    waits = [(entry.at - (took := entry.took or _estimate_wait(entry)), took, entry) for entry in entries]
    bursts: list[_Burst] = []
    burst: _Burst | None = None
    for start, took, entry in sorted(waits, key=itemgetter(0)):
        if burst is None or start - burst.end > EPISODE_GAP_SECONDS:
            bursts.append(burst := _Burst(start, entry.at, took, []))
        burst.entries.append(entry)
        if entry.at > burst.end:
            burst.end = entry.at
        if took > burst.worst:
            burst.worst = took
    return bursts


def _estimate_wait(entry: LogEntry) -> float:
    """Return how long a request has waited at least, for a line without a duration."""
    if entry.kind.delay is LogEventKind.FAILED_REQUEST:
        return FAILED_READ_SECONDS
    return LONG_WAIT_SECONDS if entry.kind.delay is LogEventKind.SLOW_READ_INDEX else 0.0


def _rate_bursts(bursts: Sequence[_Burst]) -> HarmLevel:
    """Return the highest level that the harm had at any time."""
    delays = [Delay(burst.start, burst.end, burst.worst, DelaySource.LOG) for burst in bursts]
    episodes = [Episode((delay,), delay.start, delay.end, delay.worst) for delay in delays]
    level, first, rated_at = HarmLevel.NONE, 0, 0.0
    for index, episode in enumerate(episodes):
        while episode.end - episodes[first].end > HISTORY_WINDOW_SECONDS:
            first += 1
        is_due = episode.end - rated_at >= _RATING_INTERVAL or episode is episodes[-1]
        # Only a long wait can make harm severe.
        if episode.worst >= LONG_WAIT_SECONDS or (is_due and level < HarmLevel.CLEAR):
            rated_at = episode.end
            level = max(level, rate_episodes(episodes[first : index + 1], episode.end))
            if level is HarmLevel.SEVERE:
                break
    return level


def _list_leader_losses(history: MemberHistory, routine: Routine) -> Iterator[LogEpisode]:
    gaps = [gap for gap in history.leader_gaps if routine.find_explanation(gap.entries[0]) is None]
    outages = [gap for gap in gaps if gap.seconds >= MIN_LEADERLESS_SECONDS]
    elections = [gap for gap in gaps if gap.is_leader_change and gap.seconds < MIN_LEADERLESS_SECONDS]
    for kind, selected in ((EpisodeKind.NO_LEADER, outages), (EpisodeKind.ELECTIONS, elections)):
        for group in group_periods(selected, attrgetter("start", "end"), HISTORY_WINDOW_SECONDS):
            yield _make_leader_episode(history.host, kind, group)


def _make_leader_episode(host: str, kind: EpisodeKind, gaps: Sequence[LeaderGap]) -> LogEpisode:
    longest = max(gaps, key=attrgetter("seconds"))
    is_severe = len(gaps) >= MIN_SEVERE_STALLS or sum(gap.seconds for gap in gaps) >= MIN_DELAYED_SECONDS
    # The log does not say for how long the leader had been silent before an election.
    worst = longest.seconds if kind is EpisodeKind.NO_LEADER else None
    return LogEpisode(
        host, kind, gaps[0].start, gaps[-1].end, len(gaps), worst, is_severe, longest.entries[0]
    )


def _list_process_failures(history: MemberHistory) -> Iterator[LogEpisode]:
    crashes = [run.crash for run in history.runs if run.crash]
    after_kill = [run.next_start for run in history.runs if run.was_killed and run.next_start]
    after_stop = {run.next_start for run in history.runs if run.stop and not run.crash}
    looping = list_looping_starts(history)
    # A single run may end without a word because its node was rebooted.
    for kind, entries, min_severe_count in (
        (EpisodeKind.CRASHES, crashes, 1),
        (EpisodeKind.KILLS, after_kill, 2),
        (EpisodeKind.RESTART_LOOP, looping, 1),
    ):
        max_pause = SLOW_LOOP_SECONDS if kind is EpisodeKind.RESTART_LOOP else RESTART_LOOP_SECONDS
        for group in group_periods(entries, attrgetter("at", "at"), max_pause):
            if kind is EpisodeKind.RESTART_LOOP and after_stop.isdisjoint(group[1:]):
                continue  # The crashes and kills say it all.
            first, count = group[0], len(group)
            yield LogEpisode(
                history.host, kind, first.at, group[-1].at, count, None, count >= min_severe_count, first
            )


def group_periods[T](
    items: Iterable[T], get_period: Callable[[T], tuple[float, float]], max_pause: float
) -> list[list[T]]:
    """Group consecutive periods that are at most ``max_pause`` seconds apart."""
    groups: list[list[T]] = []
    previous_end = 0.0
    for item in items:
        start, end = get_period(item)
        if not groups or start - previous_end > max_pause:
            groups.append([])
        groups[-1].append(item)
        previous_end = end
    return groups
