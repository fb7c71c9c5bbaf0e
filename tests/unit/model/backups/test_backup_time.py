"""The age of a backup is correct whatever the time zones and clocks of its host and this machine."""

import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import build_backup_copies
from etcdtui.model.backups.locations import LOCAL_MACHINE, Location, LocationKind, LocationView
from etcdtui.model.backups.time_taken import UTC_OFFSETS, HostClock, resolve_backup_time
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.storage.surviving_data import Survivor, measure_backup_gap
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.host.host_clock import parse_utc_offset
from etcdtui.ui.backups.symbols import format_backup_time
from tests.support.clusters.views import MIB, NOW, make_healthy_view, make_host_view

HOUR = 3600
TAIPEI, KATHMANDU, NEW_YORK = (ZoneInfo(f) for f in ("Asia/Taipei", "Asia/Kathmandu", "America/New_York"))


@pytest.fixture(autouse=True, params=["America/Los_Angeles", "UTC", "Asia/Tokyo"])
def local_time_zone(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """This machine's time zone, which must not matter."""
    with monkeypatch.context() as patch:
        patch.setenv("TZ", request.param)
        time.tzset()
        yield
    time.tzset()


def make_backup_files(
    name: str, taken_at: float, zone: ZoneInfo, *, modified: float | None = None, ahead: float = 0.0
) -> tuple[ListedFile, ...]:
    """Return a backup's files as a host in ``zone`` names and dates them. ``modified`` dates a later copy."""
    stamp = f"{datetime.fromtimestamp(taken_at + ahead, zone):%Y-%m-%d_%H%M%S}"
    written = (taken_at + 4 if modified is None else modified) + ahead
    kinds = ((f"snapshot_{stamp}.db", 92 * MIB + 32), (f"static_kuberesources_{stamp}.tar.gz", 70_000))
    return tuple(ListedFile(name, "/home/core/backup", kind, size, written) for kind, size in kinds)


def make_host_in_zone(
    number: int, listed_files: tuple[ListedFile, ...], zone: ZoneInfo | None, ahead: float = 0.0
) -> HostView:
    host_view = make_host_view(number)
    assert host_view.facts.value is not None
    seconds = datetime.fromtimestamp(NOW, zone).utcoffset() if zone else None
    offset = None if seconds is None else int(seconds.total_seconds())
    facts = replace(host_view.facts.value, backups=listed_files, utc_offset=offset, clock_offset=ahead)
    return replace(host_view, facts=replace(host_view.facts, value=facts))


def list_ages_in_minutes(view: ClusterView) -> list[int]:
    """Return the age of each backup in minutes, newest first."""
    return [round((backup.age(NOW) or 0.0) / 60) for backup in view.known_backups]


@pytest.mark.parametrize("zone", [TAIPEI, KATHMANDU, NEW_YORK])
@pytest.mark.parametrize("zone_known", [True, False], ids=["zone known", "zone unknown"])
@pytest.mark.parametrize("ahead", [0.0, -5400.0])
def test_backup_age_is_correct_for_any_host_time_zone_and_clock_offset(zone, zone_known, ahead):
    listed_files = make_backup_files("masternode1", NOW - HOUR, zone, ahead=ahead)
    assert list_ages_in_minutes(
        make_healthy_view(hosts=(make_host_in_zone(1, listed_files, zone if zone_known else None, ahead),))
    ) == [60]


def test_backups_are_sorted_by_real_time_not_by_name():
    young, old = (
        make_backup_files("masternode1", NOW - HOUR, NEW_YORK),
        make_backup_files("masternode2", NOW - 5 * HOUR, TAIPEI),
    )
    view = make_healthy_view(hosts=(make_host_in_zone(1, young, NEW_YORK), make_host_in_zone(2, old, TAIPEI)))
    assert young[0].name < old[0].name
    assert [backup.host for backup in view.backups] == ["masternode1", "masternode2"]
    assert list_ages_in_minutes(view) == [60, 300]


def test_copied_backup_keeps_its_original_age():
    copied = make_backup_files("masternode1", NOW - 30 * HOUR, TAIPEI, modified=NOW - 60)
    view = make_healthy_view(hosts=(make_host_in_zone(1, copied, TAIPEI),))
    assert list_ages_in_minutes(view) == [30 * 60]
    (finding,) = (
        candidate
        for candidate in collect_findings(view, assess_cluster_health(view))
        if candidate.key == "backup"
    )
    assert finding.summary == "The last backup is 30 hours old."


@pytest.mark.parametrize("location", [LOCAL_MACHINE, Location(LocationKind.STORE, "nexus")])
def test_timestamp_of_an_off_cluster_copy_is_read_in_the_time_zone_of_the_hosts(location):
    copied = make_backup_files(location.name, NOW - 3 * HOUR, TAIPEI, modified=NOW - 60)
    location_view = LocationView(location, Reading(build_backup_copies(location, copied, {}, NOW), NOW))
    assert list_ages_in_minutes(
        make_healthy_view(hosts=(make_host_in_zone(1, (), TAIPEI),), locations=(location_view,))
    ) == [180]


def test_backup_taken_in_daylight_saving_time_is_dated_correctly_in_winter():
    summer = datetime(2026, 7, 1, 2, 0, tzinfo=NEW_YORK).timestamp()
    clock = HostClock(-5 * HOUR)
    moment = resolve_backup_time("2026-07-01_020000", summer + 4, clock)
    assert moment is not None and moment.certain and moment.timestamp == summer


def test_backup_lag_behind_the_newest_data_is_correct_for_a_host_in_another_time_zone():
    """The backup is an hour older than the data, not fifteen hours newer."""
    view = make_healthy_view(
        hosts=(make_host_in_zone(1, make_backup_files("masternode1", NOW - HOUR, TAIPEI), TAIPEI),)
    )
    (backup,) = view.known_backups
    gap = measure_backup_gap(
        backup, Survivor("masternode1", "masternode1", last_write_time=NOW), foreign=False, now=NOW
    )
    assert gap.is_behind and gap.seconds == pytest.approx(HOUR, abs=5)


def test_backup_time_is_shown_in_the_local_time_zone():
    view = make_healthy_view(
        hosts=(make_host_in_zone(1, make_backup_files("masternode1", NOW - HOUR, TAIPEI), TAIPEI),)
    )
    assert (
        format_backup_time(view.known_backups[0])
        == f"{datetime.fromtimestamp(NOW - HOUR + 4):%Y-%m-%d %H:%M}"
    )


def test_file_without_a_modification_time_is_dated_by_its_name():
    named = datetime(2026, 7, 1, 2, 0, tzinfo=TAIPEI).timestamp()
    assert resolve_backup_time("2026-07-01_020000", 0.0, HostClock(8 * HOUR)) == (named, False)


def test_utc_offsets_are_parsed_and_span_all_time_zones():
    assert [parse_utc_offset(text) for text in ("+0800", "-0330", "+0000", "CST", "")] == [
        8 * HOUR,
        -int(3.5 * HOUR),
        0,
        None,
        None,
    ]
    assert min(UTC_OFFSETS) == -12 * HOUR and max(UTC_OFFSETS) == 14 * HOUR
