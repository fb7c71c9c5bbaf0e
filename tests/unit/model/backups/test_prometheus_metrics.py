"""The Prometheus metrics file that reports the latest verified backups."""

import os
import stat

import pytest

from etcdtui.cli.backup import prometheus_metrics
from etcdtui.local_files import LocalFileError
from etcdtui.model.backups.locations import LOCAL_MACHINE, Location, LocationKind, LocationView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.backups.listed_copies import (
    NEXUS,
    TAKEN_AT,
    make_copy,
    make_forced_copy,
    make_manifest,
    stamp_after_days,
)
from tests.support.clusters.views import NOW, make_healthy_view


def parse_values(text: str) -> dict[str, float]:
    samples = (line.rpartition(" ") for line in text.splitlines() if not line.startswith("#"))
    return {series: float(value) for series, _, value in samples}


def test_metrics_report_the_latest_verified_backup_of_each_location():
    views = (
        LocationView(
            LOCAL_MACHINE,
            Reading(
                (
                    make_copy(LOCAL_MACHINE, make_manifest()),
                    make_copy(LOCAL_MACHINE, stamp="2026-09-22_020000"),
                ),
                NOW,
            ),
        ),
        LocationView(NEXUS, Reading(None, None, SourceFailure(Fault.UNREACHABLE, "down"), NOW)),
    )
    text = prometheus_metrics.format_backup_metrics(make_healthy_view(locations=views), success=True)
    here = 'cluster="prod",kind="here",place="here"'
    values = parse_values(text)
    assert values[f"etcdtui_backup_last_proven_timestamp_seconds{{{here}}}"] == TAKEN_AT.timestamp()
    assert values[f"etcdtui_backup_last_proven_revision{{{here}}}"] == 900
    assert values['etcdtui_backup_place_listed{cluster="prod",kind="store",place="nexus"}'] == 0
    assert values['etcdtui_backup_last_run_success{cluster="prod"}'] == 1
    assert 'place="nexus"' not in "".join(line for line in text.splitlines() if "last_proven" in line)


def test_forced_or_future_dated_backup_is_not_reported_as_the_latest():
    ahead = "2026-09-29_020000"
    unusable = (
        make_forced_copy(LOCAL_MACHINE, 0),
        make_copy(LOCAL_MACHINE, make_manifest(ahead), stamp=ahead),
    )
    for copies, expected_count in (
        (unusable, 0),
        (
            (
                *unusable,
                make_copy(LOCAL_MACHINE, make_manifest(stamp_after_days(-1)), stamp=stamp_after_days(-1)),
            ),
            1,
        ),
    ):
        text = prometheus_metrics.format_backup_metrics(
            make_healthy_view(locations=(LocationView(LOCAL_MACHINE, Reading(copies, NOW)),))
        )
        assert text.count("\netcdtui_backup_last_proven_timestamp_seconds{") == expected_count
        assert expected_count == 0 or TAKEN_AT.timestamp() - 86400 in parse_values(text).values()


def test_metrics_contain_no_duplicate_series():
    location_view = LocationView(Location(LocationKind.HOST, "masternode1"), Reading((), NOW))
    text = prometheus_metrics.format_backup_metrics(
        make_healthy_view(locations=(location_view,)), success=True
    )
    series = [line.rpartition(" ")[0] for line in text.splitlines() if not line.startswith("#")]
    assert len(series) == len(set(series)) > 3


def test_every_metric_has_a_type_and_label_values_are_escaped():
    text = prometheus_metrics.format_backup_metrics(
        make_healthy_view(name='a"b\\c\nd', locations=()), success=False
    )
    assert 'cluster="a\\"b\\\\c\\nd"' in text
    typed = {line.split()[2] for line in text.splitlines() if line.startswith("# TYPE")}
    samples = {line.partition("{")[0] for line in text.splitlines() if not line.startswith("#")}
    assert samples and samples <= typed


@pytest.mark.parametrize("umask", [0o022, 0o077])
def test_metrics_file_is_replaced_atomically_and_is_world_readable(tmp_path, umask):
    path = tmp_path / "etcdtui.prom"
    before = os.umask(umask)
    try:
        prometheus_metrics.write_metrics_file(path, "first\n")
        prometheus_metrics.write_metrics_file(path, "second\n")
    finally:
        os.umask(before)
    assert path.read_text() == "second\n"
    assert stat.S_IMODE(path.stat().st_mode) == 0o644
    assert [p.name for p in tmp_path.iterdir()] == ["etcdtui.prom"]


def test_writing_to_a_missing_directory_raises_a_readable_error(tmp_path):
    with pytest.raises(LocalFileError, match="cannot be written"):
        prometheus_metrics.write_metrics_file(tmp_path / "gone" / "etcdtui.prom", "x")
