"""Finds what happened in a cluster's etcd logs: the routine events, and the episodes of harm."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from etcdtui.etcd.logs.entry_text import find_own_member_ids
from etcdtui.model.cluster.measurements.profile import LARGE_RESPONSE_BYTES
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.episodes import LogEpisode, find_episodes
from etcdtui.model.logs.member_history import build_member_histories
from etcdtui.model.logs.routine import Routine

_RESPONSE_SIZE_PATTERN = re.compile(r"range_response_count:\d+ size:(\d{1,15})")


@dataclass(frozen=True, slots=True)
class LogTimeline:
    routine: Routine
    episodes: Sequence[LogEpisode]


def build_log_timeline(
    entries: Iterable[LogEntry], names_by_id: Mapping[str, str] | None = None
) -> LogTimeline:
    """Judge the entries of all members, in any order. Include those of the previous containers.

    ``names_by_id`` adds to the IDs that the members log as their own in elections.
    """
    histories = build_member_histories(entries)
    elections = (gap.election for history in histories for gap in history.leader_gaps if gap.election)
    routine = Routine(histories, {**(names_by_id or {}), **find_own_member_ids(elections)})
    return LogTimeline(routine, find_episodes(histories, routine, _is_large_read))


def _is_large_read(entry: LogEntry) -> bool:
    size = _RESPONSE_SIZE_PATTERN.search(entry.text)
    return size is not None and int(size[1]) >= LARGE_RESPONSE_BYTES
