"""Disk usage history is sampled at intervals, survives restarts and is shared between processes."""

from etcdtui.monitoring.state_directory.trend_history import (
    DEFAULT_RETENTION_SECONDS,
    DEFAULT_SAMPLE_INTERVAL,
    TrendHistory,
)


def test_samples_are_rate_limited_shared_between_instances_and_expire(tmp_path):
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


def test_malformed_history_file_is_treated_as_empty(tmp_path):
    file = tmp_path / "prod.json"
    for content in ("[]", "{", '{"m1": [1]}', '{"m1": [["a", "b"]]}'):
        file.write_text(content)
        assert TrendHistory(file).add_sample("m1", 5.0, 1) == ((5.0, 1),)
