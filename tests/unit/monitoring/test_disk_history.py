"""Disk usage history is sampled at intervals, survives restarts and is shared between processes."""

from __future__ import annotations

from pathlib import Path

from etcdtui.monitoring.trend_history import DEFAULT_RETENTION_SECONDS, DEFAULT_SAMPLE_INTERVAL, TrendHistory


def test_entries_are_kept_for_whoever_looks_next(tmp_path: Path) -> None:
    file = tmp_path / "disks" / "prod.json"
    first = TrendHistory(file)
    assert first.add_sample("m1", 1000.0, 5) == ((1000.0, 5),)
    assert first.add_sample("m1", 1000.0 + DEFAULT_SAMPLE_INTERVAL / 2, 6) == ((1000.0, 5),), "too soon"
    second = TrendHistory(file)
    assert second.add_sample("m1", 1000.0 + DEFAULT_SAMPLE_INTERVAL, 7) == (
        (1000.0, 5),
        (1000.0 + DEFAULT_SAMPLE_INTERVAL, 7),
    )
    assert second.add_sample("m2", 1000.0, 1) == ((1000.0, 1),)
    assert len(first.add_sample("m1", 1000.0 + 2 * DEFAULT_SAMPLE_INTERVAL, 8)) == 3, (
        "includes the sample that another process wrote"
    )
    assert second.add_sample("m1", 1000.0 + DEFAULT_RETENTION_SECONDS + 3 * DEFAULT_SAMPLE_INTERVAL, 9) == (
        (1000.0 + DEFAULT_RETENTION_SECONDS + 3 * DEFAULT_SAMPLE_INTERVAL, 9),
    )
    assert file.stat().st_mode & 0o777 == 0o600


def test_a_file_that_says_nothing_is_no_history(tmp_path: Path) -> None:
    file = tmp_path / "prod.json"
    for odd in ("[]", "{", '{"m1": [1]}', '{"m1": [["a", "b"]]}'):
        file.write_text(odd)
        assert TrendHistory(file).add_sample("m1", 5.0, 1) == ((5.0, 1),)
