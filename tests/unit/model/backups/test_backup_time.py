"""The age of a backup is correct whatever the time zones and clocks of its host and this machine."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from etcdtui.model.advice.surviving_data import Survivor, measure_backup_gap
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import build_backup_copies
from etcdtui.model.backups.locations import LOCAL_MACHINE, Location, LocationKind, LocationView
from etcdtui.model.backups.time_taken import UTC_OFFSETS, HostClock, resolve_backup_time
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.host.host_clock import parse_utc_offset
from etcdtui.ui.backups.symbols import format_backup_time
from tests.views import MIB, NOW, healthy, host

HOUR = 3600
TAIPEI, KATHMANDU, NEW_YORK = (ZoneInfo(f) for f in ("Asia/Taipei", "Asia/Kathmandu", "America/New_York"))


@pytest.fixture(autouse=True, params=["America/Los_Angeles", "UTC", "Asia/Tokyo"])
def laptop(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """This machine's time zone, which must not matter."""
    with monkeypatch.context() as patch:
        patch.setenv("TZ", request.param)
        time.tzset()
        yield
    time.tzset()


def files(
    name: str, taken: float, zone: ZoneInfo, *, modified: float | None = None, ahead: float = 0.0
) -> tuple[ListedFile, ...]:
    """Return a backup's files as a host in ``zone`` names and dates them. ``modified`` dates a later copy."""
    stamp = f"{datetime.fromtimestamp(taken + ahead, zone):%Y-%m-%d_%H%M%S}"
    written = (taken + 4 if modified is None else modified) + ahead
    kinds = ((f"snapshot_{stamp}.db", 92 * MIB + 32), (f"static_kuberesources_{stamp}.tar.gz", 70_000))
    return tuple(ListedFile(name, "/home/core/backup", kind, size, written) for kind, size in kinds)


def on(number: int, found: tuple[ListedFile, ...], zone: ZoneInfo | None, ahead: float = 0.0) -> HostView:
    made = host(number)
    assert made.facts.value is not None
    seconds = datetime.fromtimestamp(NOW, zone).utcoffset() if zone else None
    offset = None if seconds is None else int(seconds.total_seconds())
    facts = replace(made.facts.value, backups=found, utc_offset=offset, clock_offset=ahead)
    return replace(made, facts=replace(made.facts, value=facts))


def ages(view: ClusterView) -> list[int]:
    """Return the age of each backup in minutes, newest first."""
    return [round((backup.age(NOW) or 0.0) / 60) for backup in view.known_backups]


@pytest.mark.parametrize("zone", [TAIPEI, KATHMANDU, NEW_YORK])
@pytest.mark.parametrize("told", [True, False], ids=["zone known", "zone unknown"])
@pytest.mark.parametrize("ahead", [0.0, -5400.0])
def test_a_backup_is_as_old_as_it_is(zone: ZoneInfo, told: bool, ahead: float) -> None:
    found = files("masternode1", NOW - HOUR, zone, ahead=ahead)
    assert ages(healthy(hosts=(on(1, found, zone if told else None, ahead),))) == [60]


def test_the_newest_comes_first_though_its_name_is_the_smaller_one() -> None:
    young, old = files("masternode1", NOW - HOUR, NEW_YORK), files("masternode2", NOW - 5 * HOUR, TAIPEI)
    view = healthy(hosts=(on(1, young, NEW_YORK), on(2, old, TAIPEI)))
    assert young[0].name < old[0].name
    assert [backup.host for backup in view.backups] == ["masternode1", "masternode2"]
    assert ages(view) == [60, 300]


def test_a_copy_is_as_old_as_what_it_is_of() -> None:
    copied = files("masternode1", NOW - 30 * HOUR, TAIPEI, modified=NOW - 60)
    view = healthy(hosts=(on(1, copied, TAIPEI),))
    assert ages(view) == [30 * 60]
    (finding,) = (one for one in collect_findings(view, assess_cluster_health(view)) if one.key == "backup")
    assert finding.summary == "The last backup is 30 h old."


@pytest.mark.parametrize("place", [LOCAL_MACHINE, Location(LocationKind.STORE, "nexus")])
def test_a_copy_elsewhere_is_named_in_the_zone_of_the_hosts(place: Location) -> None:
    copied = files(place.name, NOW - 3 * HOUR, TAIPEI, modified=NOW - 60)
    seen = LocationView(place, Reading(build_backup_copies(place, copied, {}, NOW), NOW))
    assert ages(healthy(hosts=(on(1, (), TAIPEI),), locations=(seen,))) == [180]


def test_a_backup_of_the_summer_is_dated_in_winter() -> None:
    summer = datetime(2026, 7, 1, 2, 0, tzinfo=NEW_YORK).timestamp()
    clock = HostClock(-5 * HOUR)
    moment = resolve_backup_time("2026-07-01_020000", summer + 4, clock)
    assert moment is not None and moment.certain and moment.timestamp == summer + 4


def test_what_a_host_of_another_zone_lost_is_told_rightly() -> None:
    """The backup is an hour older than the data, not fifteen hours newer."""
    view = healthy(hosts=(on(1, files("masternode1", NOW - HOUR, TAIPEI), TAIPEI),))
    (backup,) = view.known_backups
    found = measure_backup_gap(
        backup, Survivor("masternode1", "masternode1", last_write_time=NOW), foreign=False, now=NOW
    )
    assert found.is_behind and found.seconds == pytest.approx(HOUR, abs=5)


def test_the_screen_shows_one_time_everywhere() -> None:
    view = healthy(hosts=(on(1, files("masternode1", NOW - HOUR, TAIPEI), TAIPEI),))
    assert (
        format_backup_time(view.known_backups[0])
        == f"{datetime.fromtimestamp(NOW - HOUR + 4):%Y-%m-%d %H:%M}"
    )


def test_a_file_that_has_lost_its_time_is_dated_by_its_name() -> None:
    named = datetime(2026, 7, 1, 2, 0, tzinfo=TAIPEI).timestamp()
    assert resolve_backup_time("2026-07-01_020000", 0.0, HostClock(8 * HOUR)) == (named, False)


def test_zones() -> None:
    assert [parse_utc_offset(word) for word in ("+0800", "-0330", "+0000", "CST", "")] == [
        8 * HOUR,
        -int(3.5 * HOUR),
        0,
        None,
        None,
    ]
    assert min(UTC_OFFSETS) == -12 * HOUR and max(UTC_OFFSETS) == 14 * HOUR
