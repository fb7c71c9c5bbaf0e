"""Splits each member's log into the runs of its process and the times in which it had no leader."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter

from etcdtui.model.cluster.measurements.profile import LogEventKind
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.entries import LogEntry, LogEvent

# A member without a leader says so at each election timeout, which is a few seconds at most.
MAX_LEADERLESS_SILENCE_SECONDS = 30.0
_RUNNING_CODES = (warning_codes.CRASH, warning_codes.NO_LEADER)


@dataclass(slots=True)
class EtcdRun:
    """One process of a member. A line is None if the log does not have it."""

    start: LogEntry | None = None
    joined: LogEntry | None = None  # the first sign that it had a leader or served clients
    stop: LogEntry | None = None
    crash: LogEntry | None = None
    is_end_missing: bool = False  # lines were dropped after its last sign of life
    next_start: LogEntry | None = None

    @property
    def was_killed(self) -> bool:
        """Whether another run followed, although this one logged neither a shutdown nor a crash."""
        return self.next_start is not None and not (self.stop or self.crash or self.is_end_missing)


@dataclass(slots=True)
class LeaderGap:
    """The lines from the loss of a leader up to the next ``election``, if there was one."""

    entries: list[LogEntry]
    election: LogEntry | None = None
    follows_start: bool = False  # the member had not had a leader since its start

    @property
    def is_leader_change(self) -> bool:
        """Whether the member had a leader before and after. A log may also begin with its first one."""
        if self.election is None or self.follows_start:
            return False
        return len(self.entries) > 1 or "changed leader" in self.election.kind.template

    @property
    def start(self) -> float:
        return self.entries[0].at

    @property
    def end(self) -> float:
        return self.entries[-1].at

    @property
    def seconds(self) -> float:
        return self.end - self.start


@dataclass(slots=True)
class MemberHistory:
    """What one member's log shows. All lists are sorted by time, and ``warnings`` is by code."""

    host: str
    runs: list[EtcdRun] = field(default_factory=list)
    leader_gaps: list[LeaderGap] = field(default_factory=list)
    transfers: list[LogEntry] = field(default_factory=list)
    defragmentations: list[LogEntry] = field(default_factory=list)
    warnings: Mapping[str, Sequence[LogEntry]] = field(default_factory=dict)


def build_member_histories(entries: Iterable[LogEntry]) -> list[MemberHistory]:
    """Return the history of each member, from the entries of etcd's logs in any order."""
    entries_by_host: dict[str, list[LogEntry]] = defaultdict(list)
    for entry in entries:
        kind = entry.kind
        if kind.is_problem or kind.event or kind.delay or kind.is_sign_of_life:
            entries_by_host[entry.host].append(entry)
    entries_by_host.pop("", None)  # the marks of procedures
    return [
        _build_history(host, sorted(entries_by_host[host], key=attrgetter("at")))
        for host in sorted(entries_by_host)
    ]


def _build_history(host: str, entries: Sequence[LogEntry]) -> MemberHistory:
    warnings: dict[str, list[LogEntry]] = defaultdict(list)
    history = MemberHistory(host, warnings=warnings)
    run: EtcdRun | None = None
    for entry in entries:
        kind = entry.kind
        code = kind.category.code if kind.category else ""
        if code:
            warnings[code].append(entry)
        if code == warning_codes.SLOW_REQUEST and run and not run.is_end_missing:
            continue  # Most of a large log consists of these.
        if kind.event is LogEvent.START:
            if run and run.start and run.start.at == entry.at:
                continue  # Two saved files may hold the same lines.
            if run:
                run.next_start = entry
            history.runs.append(run := EtcdRun(start=entry))
            continue
        if kind.delay is LogEventKind.LEADER_TRANSFER:
            history.transfers.append(entry)
        if run is None:
            # The start-up script also logs, and its lines do not show that etcd was running.
            if not (kind.is_sign_of_life or kind.event is LogEvent.STOP or code in _RUNNING_CODES):
                continue
            history.runs.append(run := EtcdRun())
        _record_entry(history, run, entry, code)
    return history


def _record_entry(history: MemberHistory, run: EtcdRun, entry: LogEntry, code: str) -> None:
    kind = entry.kind
    if kind.is_sign_of_life or kind.event is LogEvent.GAP:
        run.is_end_missing = kind.event is LogEvent.GAP
    if code == warning_codes.CRASH:
        run.crash = run.crash or entry
    elif kind.event is LogEvent.STOP:
        run.stop = run.stop or entry
    elif kind.event is LogEvent.DEFRAGMENTATION:
        history.defragmentations.append(entry)
    elif code == warning_codes.NO_LEADER or kind.delay is LogEventKind.ELECTION:
        _extend_leader_gaps(history.leader_gaps, run, entry)
    if kind.delay in (LogEventKind.ELECTION, LogEventKind.STARTED):
        run.joined = run.joined or entry


def _extend_leader_gaps(gaps: list[LeaderGap], run: EtcdRun, entry: LogEntry) -> None:
    if not gaps or gaps[-1].election or entry.at - gaps[-1].end > MAX_LEADERLESS_SILENCE_SECONDS:
        gaps.append(LeaderGap([], follows_start=run.start is not None and run.joined is None))
    gaps[-1].entries.append(entry)
    if entry.kind.delay is LogEventKind.ELECTION:
        gaps[-1].election = entry
