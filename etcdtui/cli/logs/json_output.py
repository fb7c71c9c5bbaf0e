"""The JSON form of log lines, notices and the summary."""

from datetime import UTC, datetime
from typing import Any

from etcdtui.etcd.logs.entry_text import describe_entry
from etcdtui.model.logs.digest import LogDigest, RoutineRow
from etcdtui.model.logs.entries import LogEntry, LogLevel
from etcdtui.model.logs.episodes import LogEpisode
from etcdtui.model.logs.request import LogNotice, LogSource
from etcdtui.model.logs.summary import SummaryRow
from etcdtui.monitoring.logs.session import LogSnapshot


def _format_utc(at: float) -> str:
    return datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def entry_to_json(entry: LogEntry) -> dict[str, Any]:
    text = describe_entry(entry, {})
    category = entry.kind.category
    return {
        "type": "line",
        "time": _format_utc(entry.at) if entry.has_own_time else None,
        "member": entry.host or None,
        "level": entry.kind.level.name.lower(),
        "message": text.logged_message,
        "took_seconds": None if entry.took is None else round(entry.took, 9),
        "key": text.key or None,
        "mark": entry.kind.event or None,
        "kind": category.code if category else None,
        "text": entry.text,
    }


def notice_to_json(notice: LogNotice) -> dict[str, Any]:
    return {"kind": notice.kind, "member": notice.host or None, "message": notice.message}


def summary_to_json(snapshot: LogSnapshot, source: LogSource, min_level: LogLevel) -> dict[str, Any]:
    digest = snapshot.digest or LogDigest(warnings=snapshot.summary)
    unexplained = {row.key: row for row in digest.warnings}
    return {
        "source": source,
        "members": snapshot.hosts,
        "lines": snapshot.total_count,
        "first": _format_utc(snapshot.first_read_time) if snapshot.total_count else None,
        "last": _format_utc(snapshot.end_time) if snapshot.total_count else None,
        "complete": snapshot.is_complete,
        "episodes": [_episode_to_json(episode) for episode in digest.episodes],
        "routine": [_routine_row_to_json(row) for row in digest.routine],
        "warnings": [
            _warning_to_json(row, unexplained.get(row.key))
            for row in snapshot.summary
            if row.reaches_level(min_level)
        ],
        "notices": [notice_to_json(notice) for notice in snapshot.notices],
    }


def _warning_to_json(row: SummaryRow, unexplained: SummaryRow | None) -> dict[str, Any]:
    return {
        "member": row.host,
        "kind": row.category.code,
        "title": row.category.title,
        "meaning": row.category.meaning,
        "harmless": row.category.is_harmless,
        "level": row.level.name.lower(),
        **_extent_to_json(row),
        "unexplained": _extent_to_json(unexplained) if unexplained else None,
    }


def _extent_to_json(row: SummaryRow) -> dict[str, Any]:
    return {
        "count": row.count,
        "first": _format_utc(row.first_at),
        "last": _format_utc(row.last_at),
        "worst": entry_to_json(row.worst),
    }


def _episode_to_json(episode: LogEpisode) -> dict[str, Any]:
    return {
        "member": episode.host,
        "kind": episode.kind,
        "message": episode.describe(),
        "severe": episode.is_severe,
        "count": episode.count,
        "first": _format_utc(episode.start),
        "last": _format_utc(episode.end),
        "worst_seconds": None if episode.worst is None else round(episode.worst, 6),
    }


def _routine_row_to_json(row: RoutineRow) -> dict[str, Any]:
    return {
        "member": row.event.host,
        "kind": row.event.kind,
        "message": row.event.describe(),
        "count": row.count,
        "first": _format_utc(row.event.start),
        "last": _format_utc(row.event.end),
    }
