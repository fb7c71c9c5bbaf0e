"""Finds the routine events in a cluster's logs, and tells which warnings they explain.

An event explains only what it can cause: certain kinds of warning, on certain members, up to a certain
duration. Nothing here explains a slow fsync, a late heartbeat, a crash or an unknown message.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from operator import attrgetter

from etcdtui.model.cluster.measurements.expected_delays import (
    AFTERMATH_SECONDS,
    MAX_DEFRAGMENTATION_SECONDS,
    MAX_EXPECTED_REPEATS,
    START_SECONDS,
)
from etcdtui.model.cluster.measurements.harm import NOTABLE_WAIT_SECONDS, STALL_SECONDS
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.profile import LogEventKind
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.formatting import format_took
from etcdtui.model.logs.member_history import EtcdRun, LeaderGap, MemberHistory
from etcdtui.text import format_short_duration

MAX_RESTART_SECONDS = 20 * 60.0  # A server may take this long to reboot.
MAX_UNLOGGED_RESTART_SECONDS = 180.0  # Without a logged stop, a longer absence may be a crash loop.
MAX_JOIN_SECONDS = 60.0  # from a start until the member has a leader
RESTART_LOOP_SECONDS = 15 * 60.0  # The operator needs longer to roll out four revisions.
SLOW_LOOP_SECONDS, MAX_SLOW_LOOP_STARTS = 2 * 3600.0, 7  # An upgrade needs fewer restarts.
MAX_PEER_SILENCE_SECONDS = 45.0  # etcd probes a peer at least every 30 seconds.
RECONNECT_SECONDS = 30.0  # The other members are busier while a stopped member's clients move to them.
HANDOVER_SECONDS = 2.0  # between a handover and the lines about it, which may be by another clock
MIN_ELECTION_TIMEOUT_SECONDS, MAX_ELECTION_TIMEOUT_SECONDS = 0.5, 10.0
MAX_DROPPED_REQUEST_SECONDS = 10.0  # A request that a handover drops waits for etcd's request timeout.
MAX_DEFRAGMENTATION_WAIT_RATIO = 1.25  # Requests also wait for those that queued before them.

_WAIT_CODES = (warning_codes.SLOW_REQUEST, warning_codes.SLOW_RESPONSE, warning_codes.SLOW_READ_INDEX)
_PEER_CODES = (warning_codes.PEER_UNREACHABLE, warning_codes.SEND_BUFFER_FULL)
_INDEX_SECONDS = 60


class RoutineKind(StrEnum):
    """The values appear in JSON output."""

    RESTART = "restart"
    DEFRAGMENTATION = "defragmentation"
    HANDOVER = "handover"  # of the leadership, unless it is part of a restart


@dataclass(frozen=True, slots=True)
class RoutineEvent:
    """Routine work on one member, in epoch seconds. ``entry`` is the line that announces it.

    A restart lasts from the stop until the member has joined again. A rollout deletes the old pod with its
    log. ``is_stop_logged`` is then False, and the restart begins when the other members lost the member.
    """

    host: str
    kind: RoutineKind
    start: float
    end: float
    entry: LogEntry
    is_stop_logged: bool = False

    @property
    def seconds(self) -> float:
        return self.end - self.start

    def describe(self) -> str:
        """Name the event with its duration. That of a restart is unknown if nothing shows when it began."""
        if self.kind is RoutineKind.HANDOVER:
            return "leadership handover"
        if self.kind is RoutineKind.DEFRAGMENTATION:
            return f"defragmentation ({format_took(self.seconds)})"
        if self.start == self.entry.at:
            return "start"
        return f"restart ({format_short_duration(max(1.0, self.seconds))})"


class Routine:
    """The routine ``events`` of a cluster, oldest first. ``names_by_id`` gives the host of each member ID."""

    def __init__(self, histories: Sequence[MemberHistory], names_by_id: Mapping[str, str]) -> None:
        self._ids_by_host: dict[str, list[str]] = defaultdict(list)
        for member_id, host in names_by_id.items():
            self._ids_by_host[host].append(member_id)
        self._events_by_minute: dict[int, list[RoutineEvent]] = defaultdict(list)
        self._events_by_election_line: dict[LogEntry, RoutineEvent] = {}
        self._handover_times: dict[RoutineEvent, list[float]] = defaultdict(list)
        self.events: list[RoutineEvent] = []
        for history in histories:
            for event in _list_defragmentations(history):
                self._add_event(event)
        for history in histories:
            for event in _list_restarts(history, histories, self._ids_by_host[history.host]):
                self._add_event(event)
        self._add_handovers(histories)
        self.events.sort(key=attrgetter("start", "host"))

    def find_explanation(self, entry: LogEntry) -> RoutineEvent | None:
        """Return the event that explains a warning or an election, or None if there is none."""
        events = self._events_by_minute.get(int(entry.at // _INDEX_SECONDS))
        if not events:
            return None
        if event := self._events_by_election_line.get(entry):
            return event
        if entry.kind.category is None:
            return None
        code = entry.kind.category.code
        return next((event for event in events if self._explains(event, entry, code)), None)

    def _add_event(self, event: RoutineEvent) -> None:
        self.events.append(event)
        first, last = event.start - AFTERMATH_SECONDS, event.end + RECONNECT_SECONDS
        for minute in range(int(first // _INDEX_SECONDS), int(last // _INDEX_SECONDS) + 1):
            self._events_by_minute[minute].append(event)

    def _add_handovers(self, histories: Sequence[MemberHistory]) -> None:
        """Assign the brief changes of leader to the restarts and transfers that caused them."""
        transfers = sorted((entry for item in histories for entry in item.transfers), key=attrgetter("at"))
        gaps = (gap for history in histories for gap in history.leader_gaps)
        for gap in sorted(gaps, key=attrgetter("start")):
            if gap.election is None or gap.seconds >= (START_SECONDS if gap.follows_start else STALL_SECONDS):
                continue
            nearby = _slice_by_time(transfers, gap.start - HANDOVER_SECONDS, gap.end + HANDOVER_SECONDS)
            events = self._events_by_minute.get(int(gap.start // _INDEX_SECONDS), ())
            event = next((event for event in events if _causes_gap(event, gap, bool(nearby))), None)
            if event is None and nearby and not gap.follows_start:
                event = RoutineEvent(nearby[0].host, RoutineKind.HANDOVER, gap.start, gap.end, nearby[0])
                self._add_event(event)
            if event is not None:
                self._events_by_election_line.update(dict.fromkeys(gap.entries, event))
                if not gap.follows_start:
                    self._handover_times[event].append(gap.start)

    def _explains(self, event: RoutineEvent, entry: LogEntry, code: str) -> bool:
        if event.kind is RoutineKind.DEFRAGMENTATION:
            return code in _WAIT_CODES and _waited_for_defragmentation(event, entry)
        if code in _WAIT_CODES and any(_was_dropped(entry, at) for at in self._handover_times.get(event, ())):
            return True
        if event.kind is RoutineKind.HANDOVER:
            return False
        if code in _WAIT_CODES:
            return _waited_for_restart(event, entry)
        if not event.start - HANDOVER_SECONDS <= entry.at <= event.end + START_SECONDS:
            return False
        if entry.host == event.host and (code in _PEER_CODES or code == warning_codes.LISTENER_CLOSED):
            return entry.at <= event.end
        if code in _PEER_CODES:
            return _mentions(entry, self._ids_by_host[event.host])
        if code == warning_codes.UNKNOWN_PEER:
            return entry.host == event.host
        return code == warning_codes.GRPC_CONNECTION


def list_looping_starts(history: MemberHistory) -> list[LogEntry]:
    """Return the starts that followed each other too closely to be routine, as when a probe keeps failing."""
    starts = [run.start for run in history.runs if run.start]
    looping = {
        *_list_repeated(starts, RESTART_LOOP_SECONDS),
        *_list_repeated(starts, SLOW_LOOP_SECONDS, MAX_SLOW_LOOP_STARTS),
    }
    return [start for start in starts if start in looping]


def _list_repeated(
    entries: Sequence[LogEntry], window_seconds: float, max_count: int = MAX_EXPECTED_REPEATS
) -> list[LogEntry]:
    repeated: dict[LogEntry, None] = {}
    for index, last in enumerate(entries[max_count:]):
        if last.at - entries[index].at <= window_seconds:
            repeated.update(dict.fromkeys(entries[index : index + max_count + 1]))
    return list(repeated)


def _list_defragmentations(history: MemberHistory) -> Iterator[RoutineEvent]:
    """Yield those that finished. Older versions of etcd do not log how long one took."""
    ends = [entry for entry in history.defragmentations if entry.kind.delay is LogEventKind.DEFRAG_FINISHED]
    repeated = set(_list_repeated(ends, HISTORY_WINDOW_SECONDS))
    started: LogEntry | None = None
    for entry in history.defragmentations:
        if entry.kind.delay is not LogEventKind.DEFRAG_FINISHED:
            started = entry
            continue
        start = started.at if started and entry.took is None else entry.at - (entry.took or 0.0)
        if entry not in repeated and entry.at - start <= MAX_DEFRAGMENTATION_SECONDS:
            yield RoutineEvent(history.host, RoutineKind.DEFRAGMENTATION, start, entry.at, started or entry)
        started = None


def _list_restarts(
    history: MemberHistory, histories: Sequence[MemberHistory], member_ids: Sequence[str]
) -> Iterator[RoutineEvent]:
    looping = set(list_looping_starts(history))
    peers = [other for other in histories if other is not history]
    for previous, run in zip([None, *history.runs], history.runs, strict=False):
        if run.start is None or run.joined is None or run.start in looping or not _is_sound(run, run.start):
            continue
        if previous and (previous.crash or previous.was_killed):
            continue
        event = RoutineEvent(history.host, RoutineKind.RESTART, run.start.at, run.joined.at, run.start)
        if previous and previous.stop:
            if run.start.at - previous.stop.at <= MAX_RESTART_SECONDS:
                yield replace(event, start=previous.stop.at, is_stop_logged=True)
            continue
        losses = [(peer, _find_loss_time(peer, member_ids, run.start.at)) for peer in peers]
        lost_at = min((at for _, at in losses), default=run.start.at)
        was_abrupt = any(at < run.start.at and _timed_out_on_leader(peer, at) for peer, at in losses)
        if run.start.at - lost_at <= MAX_UNLOGGED_RESTART_SECONDS and not was_abrupt:
            yield replace(event, start=lost_at)


def _is_sound(run: EtcdRun, start: LogEntry) -> bool:
    """Return whether the run joined the cluster promptly, and did not die soon afterwards."""
    death = run.crash or (run.next_start if run.was_killed else None)
    if death and death.at - start.at <= HISTORY_WINDOW_SECONDS:
        return False
    return run.joined is not None and run.joined.at - start.at <= MAX_JOIN_SECONDS


def _find_loss_time(peer: MemberHistory, member_ids: Sequence[str], started_at: float) -> float:
    """Return since when the peer had been unable to reach a member, or else when that member started."""
    earliest = started_at - MAX_UNLOGGED_RESTART_SECONDS - MAX_PEER_SILENCE_SECONDS
    lost_at = started_at
    warnings = peer.warnings.get(warning_codes.PEER_UNREACHABLE, ())
    for entry in reversed(_slice_by_time(warnings, earliest, started_at)):
        if lost_at - entry.at <= MAX_PEER_SILENCE_SECONDS and _mentions(entry, member_ids):
            lost_at = entry.at
    return lost_at


def _timed_out_on_leader(peer: MemberHistory, lost_at: float) -> bool:
    """Return whether the peer had to notice by itself that its leader was gone.

    A leader that is stopped hands over just before it closes its connections. One that dies closes them an
    election timeout earlier, or leaves them to time out after the election.
    """
    first = bisect_left(peer.leader_gaps, lost_at - MAX_ELECTION_TIMEOUT_SECONDS, key=attrgetter("start"))
    last = bisect_right(peer.leader_gaps, lost_at + MAX_ELECTION_TIMEOUT_SECONDS, key=attrgetter("start"))
    offsets = [gap.start - lost_at for gap in peer.leader_gaps[first:last] if not gap.follows_start]
    return bool(offsets) and not any(
        -HANDOVER_SECONDS <= offset <= MIN_ELECTION_TIMEOUT_SECONDS for offset in offsets
    )


def _causes_gap(event: RoutineEvent, gap: LeaderGap, is_transfer_logged: bool) -> bool:
    if event.kind is RoutineKind.DEFRAGMENTATION:
        return False
    if gap.follows_start:
        return event.host == gap.entries[0].host and event.entry.at <= gap.start <= event.end
    if event.kind is RoutineKind.HANDOVER:
        return abs(gap.start - event.start) <= HANDOVER_SECONDS
    if event.is_stop_logged:
        # etcd first waits for its clients, and then hands over.
        return is_transfer_logged and -HANDOVER_SECONDS <= gap.start - event.start <= RECONNECT_SECONDS
    return event.start < event.entry.at and abs(gap.start - event.start) <= HANDOVER_SECONDS


def _waited_for_defragmentation(event: RoutineEvent, entry: LogEntry) -> bool:
    """A defragmentation blocks only its own member, and only for as long as it takes."""
    took = entry.took or 0.0
    return (
        entry.host == event.host
        and event.start <= entry.at <= event.end + AFTERMATH_SECONDS
        and entry.at - took <= event.end + NOTABLE_WAIT_SECONDS
        and took <= event.seconds * MAX_DEFRAGMENTATION_WAIT_RATIO + NOTABLE_WAIT_SECONDS
    )


def _waited_for_restart(event: RoutineEvent, entry: LogEntry) -> bool:
    """Clients reconnect after the stop and the member catches up after the start, but neither is a stall."""
    if entry.kind.delay is LogEventKind.FAILED_REQUEST or (entry.took or 0.0) >= STALL_SECONDS:
        return False
    follows_stop = -HANDOVER_SECONDS <= entry.at - event.start <= RECONNECT_SECONDS
    return follows_stop or event.entry.at <= entry.at <= event.end + START_SECONDS


def _was_dropped(entry: LogEntry, handover_at: float) -> bool:
    """Return whether the request was sent in the moment of a handover, when raft drops it without notice."""
    if entry.took is None:
        return 0 <= entry.at - handover_at <= STALL_SECONDS
    is_simultaneous = abs(entry.at - entry.took - handover_at) <= NOTABLE_WAIT_SECONDS
    return is_simultaneous and entry.took <= MAX_DROPPED_REQUEST_SECONDS


def _mentions(entry: LogEntry, member_ids: Sequence[str]) -> bool:
    return any(member_id in entry.text for member_id in member_ids)


def _slice_by_time(entries: Sequence[LogEntry], first: float, last: float) -> Sequence[LogEntry]:
    key = attrgetter("at")
    return entries[bisect_left(entries, first, key=key) : bisect_right(entries, last, key=key)]
