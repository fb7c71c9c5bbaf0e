"""Finds when delays are expected: a member's start or failure, a backup, a defragmentation."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.model.cluster.measurements.delays import Delay, Episode, list_intervals, list_log_events
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.profile import LogEvent, LogEventKind
from etcdtui.model.cluster.member_state import MemberHealth, MemberState
from etcdtui.model.cluster.view import ClusterView

# How long the effects last: a started member catches up, and a backup's file is written to disk.
START_SECONDS, AFTERMATH_SECONDS = 15.0, 5.0
START_SCRIPT_SECONDS = 60.0  # etcd's process begins as a script, which waits for its ports.
MAX_UNFINISHED_SECONDS = 30.0  # A cancelled operation does not log its end.
MAX_DEFRAGMENTATION_SECONDS = 300.0  # One that takes longer is itself the fault.
MAX_EXPECTED_REPEATS = 3  # An operation that is repeated more often on one member is itself the fault.


class Activity(StrEnum):
    """Something that delays requests for a while. The values are used in messages."""

    START = "start"
    FAILURE = "failure"
    BACKUP = "backup"
    DEFRAGMENTATION = "defragmentation"
    LEADER_TRANSFER = "leadership transfer"


@dataclass(frozen=True, slots=True)
class ActivityPeriod:
    """An activity of one member, in epoch seconds. ``is_repeated`` means that it is too frequent to be
    expected.
    """

    activity: Activity
    member_id: int
    start: float
    end: float
    affects_all: bool
    is_repeated: bool = False

    def covers(self, delay: Delay) -> bool:
        return self.start <= delay.end <= self.end

    def ends_outage(self, episode: Episode, member_id: int) -> bool:
        """Return whether the member's episode was part of an outage that lasted until this start."""
        # With long intervals between the reads, each one that failed is an episode of its own.
        was_down = member_id == self.member_id and not any(delay.is_completed for delay in episode.delays)
        if self.activity is not Activity.START:
            return False
        if was_down and not episode.is_confirmed:
            return episode.end <= self.end + START_SCRIPT_SECONDS
        return self.start <= episode.end <= self.end


def list_activities(view: ClusterView, rows: Sequence[MemberHealth]) -> list[ActivityPeriod]:
    """Return the recent activities of all members."""
    periods = []
    for row in rows:
        own_periods = [
            period
            for period in _list_member_activities(view, row)
            if period.end >= view.now - HISTORY_WINDOW_SECONDS
        ]
        if not own_periods:
            continue
        merged = _merge_overlapping(own_periods)
        logged = Counter(event.kind for event in list_log_events(view, row))
        counts = Counter(period.activity for period in merged) | Counter(
            {
                Activity.BACKUP: logged[LogEventKind.BACKUP_STARTED],
                Activity.DEFRAGMENTATION: logged[LogEventKind.DEFRAG_STARTED],
            }
        )
        periods += [
            replace(period, is_repeated=counts[period.activity] > MAX_EXPECTED_REPEATS) for period in merged
        ]
    return periods


def _list_member_activities(view: ClusterView, row: MemberHealth) -> Iterator[ActivityPeriod]:
    def make_period(activity: Activity, start: float, end: float) -> ActivityPeriod:
        # A follower's backup or defragmentation delays only its own clients.
        is_local = activity in (Activity.BACKUP, Activity.DEFRAGMENTATION) and row.role != "leader"
        return ActivityPeriod(activity, row.member.id, start - 1, end, affects_all=not is_local)

    metrics = row.endpoint.metrics.value if row.endpoint else None
    if metrics is not None and metrics.started:
        facts = row.host.facts.value if row.host else None
        started_at = metrics.started - ((facts.clock_offset if facts else None) or 0.0)
        yield make_period(Activity.START, started_at - AFTERMATH_SECONDS, started_at + START_SECONDS)
    if row.state is MemberState.DOWN and row.since is not None and not row.predates_monitoring:
        yield make_period(Activity.FAILURE, row.since, row.since + START_SECONDS)
    events = list_log_events(view, row)
    for event in events:
        if event.kind is LogEventKind.STARTED:
            yield make_period(Activity.START, event.at - AFTERMATH_SECONDS, event.at + AFTERMATH_SECONDS)
        elif event.kind is LogEventKind.LEADER_TRANSFER:
            yield make_period(Activity.LEADER_TRANSFER, event.at, event.at + 2)
    for activity, start_kind, end_kind in (
        (Activity.BACKUP, LogEventKind.BACKUP_STARTED, LogEventKind.BACKUP_FINISHED),
        (Activity.DEFRAGMENTATION, LogEventKind.DEFRAG_STARTED, LogEventKind.DEFRAG_FINISHED),
    ):
        for start, end in _pair_events(events, start_kind, end_kind):
            yield make_period(activity, start, end + AFTERMATH_SECONDS)
    for ended_at, interval in list_intervals(view, row):
        start, end = ended_at - (interval.window or 0.0), ended_at + AFTERMATH_SECONDS
        if interval.traffic.snapshot:
            yield make_period(Activity.BACKUP, _find_backup_start(events, start), end)
        if interval.traffic.defragmenting or interval.traffic.defragmented:
            yield make_period(Activity.DEFRAGMENTATION, start, end)
    # The metrics show a backup only at the next scrape.
    if row.host is not None and any(host == row.host.name for host, _ in view.backups_in_progress):
        yield make_period(Activity.BACKUP, view.now - MAX_UNFINISHED_SECONDS, view.now)


def _find_backup_start(events: Sequence[LogEvent], running_at: float) -> float:
    """Return the logged start of a backup that the metrics show, because a large one takes minutes."""
    kinds = (LogEventKind.BACKUP_STARTED, LogEventKind.BACKUP_FINISHED)
    earlier = [event for event in events if event.kind in kinds and event.at <= running_at]
    return earlier[-1].at if earlier and earlier[-1].kind is LogEventKind.BACKUP_STARTED else running_at


def _pair_events(
    events: Sequence[LogEvent], start_kind: LogEventKind, end_kind: LogEventKind
) -> Iterator[tuple[float, float]]:
    """Yield the start and the end of each operation in the log."""
    ends = [event for event in events if event.kind is end_kind]
    yield from ((end.at - end.seconds, end.at) for end in ends)
    for event in events:
        if event.kind is start_kind:
            later_ends = (end.at for end in ends if end.at >= event.at)
            yield event.at, next(later_ends, event.at + MAX_UNFINISHED_SECONDS)


def _merge_overlapping(periods: Iterable[ActivityPeriod]) -> list[ActivityPeriod]:
    """Merge the reports of several sources about the same activity."""
    merged: list[ActivityPeriod] = []
    for period in sorted(periods, key=lambda candidate: (candidate.activity, candidate.start)):
        if merged and merged[-1].activity is period.activity and period.start <= merged[-1].end:
            merged[-1] = replace(merged[-1], end=max(merged[-1].end, period.end))
        else:
            merged.append(period)
    return merged
