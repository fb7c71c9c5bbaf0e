"""Browsing backups: the pane, the details of a backup, comparisons, and the search for an object."""

import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed, TimedOut
from etcdtui.etcd.snapshot.contents import LiveKey
from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup import rehearsal
from etcdtui.procedures.backup.downloads.download_plan import DownloadRequest
from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
from etcdtui.procedures.planning import PlanRequest
from etcdtui.ui.commands import describe_unknown_command, parse_command_line
from tests.support.clusters.api_facts import (
    change_facts,
)
from tests.support.ui import fake_backups, fakes
from tests.support.ui.driver import AppDriver, Size, drive_app, in_tier
from tests.support.ui.fake_backups import NEW_STAMP, OLD_STAMP, FakeClusterWithKeys, FakeLiveKeys
from tests.support.ui.frames import assert_frame
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.tier("ci")

SIZES = [in_tier("quick", (80, 24)), (120, 36)]
WEB_KEY = "/kubernetes.io/deployments/prod/web"


@pytest.fixture
def view(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ClusterView:
    """A view whose local backups are in a directory with the same name in every run."""
    monkeypatch.chdir(tmp_path)
    Path("backups").mkdir()
    return fake_backups.make_view_with_backups(Path("backups"))


def make_changed_cluster(*, error: Exception | None = None) -> FakeClusterWithKeys:
    """Return a cluster that has changed since the backup."""
    keys = fake_backups.read_snapshot_keys(get_snapshot_path(NEW_STAMP))
    current = [
        LiveKey(entry.key, (entry.revision[0] + 20, 0), 1) if entry.key == WEB_KEY.encode() else entry
        for entry in keys
        if entry.key != b"plain"
    ]
    live_keys = FakeLiveKeys([*current, LiveKey(b"/kubernetes.io/pods/prod/web-1", (30, 0), 1)], error)  # type: ignore[arg-type]
    return FakeClusterWithKeys(fakes.make_healthy_view(), live_keys=live_keys)


def get_snapshot_path(stamp: str) -> Path:
    return Path("backups") / f"{stamp}-masternode1" / f"snapshot_{stamp}.db"


async def select_backup(driver: AppDriver, stamp: str) -> None:
    """Move the cursor to the row of this backup."""
    await driver.press("3", "g")
    for _ in range(len(driver.app.dashboard.backups.keys)):
        if driver.app.dashboard.backups.keys[driver.app.dashboard.backups.cursor].startswith(stamp):
            return
        await driver.press("j")
    raise AssertionError(f"{stamp} is not in the list")


async def compare_with_cluster(driver: AppDriver, expected: str = "unchanged") -> None:
    await select_backup(driver, NEW_STAMP)
    await driver.press("c", "enter")
    await driver.wait_for_text(expected)


async def open_backup(driver: AppDriver, stamp: str) -> None:
    await select_backup(driver, stamp)
    await driver.press("enter")
    assert driver.screen_name == "BackupScreen"
    await driver.wait_until(lambda: not driver.app.screen.is_reading)


def get_body_text(driver: AppDriver) -> str:
    return driver.app.screen.body.text  # type: ignore[attr-defined,no-any-return]


# the pane


@pytest.mark.parametrize("size", SIZES)
async def test_pane_lists_filters_and_sorts_backups_from_all_locations(view: ClusterView, size: Size) -> None:
    async with drive_app(view, size) as driver:
        await driver.press("3", "f")
        assert_frame(driver.app, f"backups-everywhere-{size[0]}x{size[1]}")
        await driver.press("slash", *"other cluster", "enter")
        assert driver.app.dashboard.backups.row_counts == (1, 8) and "11-20 02:00:00" in driver.text
        await driver.press("escape", "escape", *"sssssss", "S")
        assert driver.app.dashboard.backups.row_counts == (8, 8)


async def test_narrow_pane_cuts_no_time_safe_location_or_warning_and_flags_an_old_backup(
    view: ClusterView,
) -> None:
    async with drive_app(view, (120, 70)) as driver:  # high enough for every row
        for text in ("11-23 02:00:00", "local, nexus, ", "✗ no resources", "▲ other cluster"):
            assert text in driver.text
        await driver.press("3", "f")
        assert ", old" not in driver.text
        await driver.show_view(replace(view, max_backup_age=1800.0))
        assert "1 h, old" in driver.text and driver.text.count(", old") == 1


async def test_backup_with_another_openshift_id_is_flagged_as_another_cluster(view: ClusterView) -> None:
    """The members are the same, but the pane and the details warn just as the restore would."""
    facts = view.api.value
    assert facts is not None
    (local,) = (location_view for location_view in view.locations if location_view.location == LOCAL_MACHINE)
    clones = tuple(
        replace(s, manifest=replace(s.manifest, openshift_id="77aa"))
        for s in local.copies.value or ()
        if s.manifest
    )
    clone_location = LocationView(LOCAL_MACHINE, Reading(clones, view.now))
    clone_view = replace(
        view, locations=(clone_location,), api=Reading(change_facts(facts, cluster_id="8c1f"), view.now)
    )
    async with drive_app(clone_view, (120, 36)) as driver:
        await open_backup(driver, NEW_STAMP)
        assert "▲ other cluster" in driver.text and "Never restore it to prod" in get_body_text(driver)
        await driver.press("escape")
        await driver.press("3", "f")
        assert driver.text.count("▲ other cluster") == 3


async def test_unavailable_store_gets_a_row_that_opens_its_error(view: ClusterView) -> None:
    async with drive_app(view) as driver:
        await driver.press("3")
        assert "✗ Backups on “minio” unavailable since 05:00 · Enter for details" in driver.text
        assert driver.app.dashboard.backups.row_counts == (8, 8), "that row is not counted as a backup"
        await driver.press("enter")
        assert driver.screen_name == "ErrorScreen"
        assert "403 Forbidden" in driver.text and "Renew it." in driver.text
        await driver.press("escape")
        repaired = [
            location_view
            if location_view.copies.problem is None
            else LocationView(location_view.location, Reading((), view.now))
            for location_view in view.locations
        ]
        await driver.show_view(replace(view, locations=tuple(repaired)))
        assert "unavailable since" not in driver.text and "cannot be listed" not in driver.text


async def test_table_of_thousands_of_backups_renders_only_visible_rows_and_can_be_filtered(
    tmp_path: Path,
) -> None:
    view = fakes.make_healthy_view()

    def make_copy(stamp: str) -> BackupCopy:
        sizes = {f"snapshot_{stamp}.db": 1056, f"static_kuberesources_{stamp}.tar.gz": 9}
        files = tuple(ListedFile("here", f"/b/{stamp}", name, size, 0.0) for name, size in sizes.items())
        return BackupCopy(LOCAL_MACHINE, BackupSet("here", f"/b/{stamp}", stamp, files))

    def make_location(count: int) -> LocationView:
        stamps = [f"{2000 + n // 300}-{n // 25 % 12 + 1:02}-{n % 25 + 1:02}_020000" for n in range(count)]
        return LocationView(LOCAL_MACHINE, Reading(tuple(map(make_copy, stamps)), view.now))

    async with drive_app(replace(view, locations=(make_location(5000),))) as driver:
        table = driver.app.dashboard.backups
        await driver.press("3")
        await driver.show_view(replace(view, locations=(make_location(5001),)))
        assert table.row_counts == (5004, 5004), "and three on hosts"
        assert len(table._cells) < 500, "only rows that are shown or measured are made"
        await driver.press("G", "k")
        assert len(table._cells) < 500
        await driver.press("g", "pagedown", "s", "slash", *"2015-07", "enter")
        assert table.row_counts[0] == 25


# the details of a backup


@pytest.mark.parametrize("size", SIZES)
async def test_backup_details_match_their_frames_and_stay_when_the_backup_disappears(
    view: ClusterView, size: Size
) -> None:
    async with drive_app(view, size) as driver:
        await open_backup(driver, NEW_STAMP)
        dimensions = f"{size[0]}x{size[1]}"
        assert_frame(driver.app, f"backup-{dimensions}")
        await driver.press("G")
        assert_frame(driver.app, f"backup-contents-{dimensions}")
        assert "nexus" in get_body_text(driver)
        await driver.show_view(replace(view, locations=view.locations[:1]))
        assert "nexus" not in get_body_text(driver), "the copy there is gone"
        await driver.show_view(replace(view, locations=(), hosts=()))
        assert "backups/" in get_body_text(driver), "the last known details stay"
        assert "no longer listed" in driver.text.splitlines()[0]


@pytest.mark.parametrize("size", [(80, 24), (120, 36)])
async def test_intact_backup_that_is_verified_again_matches_its_frame(view: ClusterView, size: Size) -> None:
    async with drive_app(fake_backups.with_snapshot_members(view, NEW_STAMP), size) as driver:
        await open_backup(driver, NEW_STAMP)
        await driver.press("v")
        await driver.wait_for_text("every byte of the copy")
        assert_frame(driver.app, f"backup-proven-again-{size[0]}x{size[1]}")


async def test_backup_details_warn_about_each_kind_of_problem(view: ClusterView) -> None:
    expected = {
        "2026-11-23_060000": ("only on the cluster", "Not verified: only names"),
        "2026-11-23_050000": ("This backup is incomplete: a restore needs both files",),
        "2026-11-22_120000": ("possibly dirty",),
        "2026-11-20_020000": ("It belongs to another cluster. Never restore it to prod.", "It is older than"),
    }
    async with drive_app(view) as driver:
        for stamp, messages in expected.items():
            await open_backup(driver, stamp)
            for message in messages:
                assert message in get_body_text(driver)
            await driver.press("escape")


async def test_backup_without_a_local_copy_cannot_be_rehearsed_verified_or_compared(
    view: ClusterView,
) -> None:
    async with drive_app(view) as driver:
        await open_backup(driver, "2026-11-21_020000")
        assert "No readable copy is on this machine." in get_body_text(driver)
        assert "h Rehearse" not in driver.text and "? Help" in driver.text
        await driver.press("h")
        assert "Rehearsal" not in get_body_text(driver)
        await driver.press("v")
        assert driver.screen_name == "ErrorScreen" and "not on this machine" in driver.text
        await driver.press("escape", "c")
        await driver.wait_until(
            lambda: driver.screen_name == "ErrorScreen" and "Cannot compare" in driver.text
        )


async def test_backup_that_is_only_in_a_store_is_fetched_from_the_store(view: ClusterView) -> None:
    procedures = fakes.FakeProcedures()
    async with drive_app(view, procedures=procedures) as driver:
        await open_backup(driver, "2026-11-19_020000")
        assert "b Download" in driver.text
        await driver.press("b")
        await driver.wait_until(lambda: bool(procedures.requests))
    assert procedures.requests[-1] == FetchRequest("2026-11-19_020000", "nexus")


@pytest.mark.parametrize(
    ("host_down", "read_only", "expected_request"),
    [
        (False, False, DownloadRequest("2026-11-19_020000", "masternode1")),
        (True, False, FetchRequest("2026-11-19_020000", "nexus")),
        (False, True, FetchRequest("2026-11-19_020000", "nexus")),
    ],
)
async def test_download_uses_the_store_if_the_host_is_down_or_in_read_only_mode(
    view: ClusterView, host_down: bool, read_only: bool, expected_request: PlanRequest
) -> None:
    (backup,) = (b for b in view.known_backups if b.stamp == "2026-11-19_020000")
    first = view.hosts[0]
    assert first.facts.value is not None
    host_files = fake_backups.copy_to_location(
        backup.copies[0], Location(LocationKind.HOST, first.name), fake_backups.BACKUP_DIRECTORY
    ).file_set.files
    facts = replace(first.facts.value, backups=(*first.facts.value.backups, *host_files))
    problem = SourceFailure(Fault.UNREACHABLE, "masternode1 is gone.") if host_down else None
    host = replace(first, link=replace(first.link, problem=problem), facts=Reading(facts, view.now))
    procedures = fakes.FakeProcedures()
    cluster = FakeClusterWithKeys(replace(view, hosts=(host, *view.hosts[1:])), read_only=read_only)
    async with drive_app(cluster.current_view, procedures=procedures, cluster=cluster) as driver:
        await open_backup(driver, "2026-11-19_020000")
        await driver.press("b")
        await driver.wait_until(lambda: bool(procedures.requests))
    assert procedures.requests[-1] == expected_request


@pytest.mark.parametrize(
    ("outcome", "message"),
    [
        (CheckOutcome.OK, "it matches the backup"),
        (CheckOutcome.FAILED, "it is NOT"),
        (CheckOutcome.NOT_APPLICABLE, "no etcd"),
    ],
)
async def test_rehearsal_runs_in_the_background_and_shows_its_result(
    view: ClusterView, outcome: CheckOutcome, message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    proceed = threading.Event()

    def rehearse(
        snapshot: Path, find: object, on_progress: rehearsal.RehearsalProgress, cancelled: object
    ) -> rehearsal.RehearsalResult:
        on_progress("starting etcd 3.5.1", 0, 0)
        assert proceed.wait(WAIT_TIMEOUT) and snapshot.exists()
        check = Check("objects", CheckOutcome.OK, "64 objects from everywhere, all the same.")
        return rehearsal.RehearsalResult(snapshot, outcome, f"So {message}.", "A hint.", checks=(check,))

    monkeypatch.setattr(rehearsal, "rehearse_restore", rehearse)
    async with drive_app(view) as driver:
        await open_backup(driver, NEW_STAMP)
        await driver.press("h")
        await driver.wait_for_text("rehearsing: starting etcd 3.5.1")
        await driver.press("j")  # keys still work
        proceed.set()
        await driver.wait_until(lambda: message in get_body_text(driver))
        assert "64 objects from everywhere" in get_body_text(driver) and "A hint." in get_body_text(driver)


@pytest.mark.tier("quick")
async def test_verification_warns_when_the_snapshot_has_changed(view: ClusterView) -> None:
    path = get_snapshot_path(NEW_STAMP)
    path.write_bytes(path.read_bytes()[:-32] + bytes(32))
    async with drive_app(view) as driver:
        await open_backup(driver, NEW_STAMP)
        await driver.press("v")
        await driver.wait_for_text("NOT good")
        assert "Do not restore from this copy" in driver.text
        assert "is not the file that was verified earlier" in get_body_text(driver)


async def test_verification_warns_when_the_manifest_lists_other_members(view: ClusterView) -> None:
    async with drive_app(view) as driver:
        await open_backup(driver, NEW_STAMP)
        await driver.press("v")
        await driver.wait_for_text("every byte of the copy")
        assert "Do not restore from this copy" in driver.text
        assert "The manifest says members masternode1 (a" in get_body_text(driver)


@pytest.fixture
def blocked_reading(monkeypatch: pytest.MonkeyPatch) -> Iterator[threading.Event]:
    """Make reading a backup block until the event is set or the reading is stopped."""
    from etcdtui.procedures.backup import local_backups

    release, real = threading.Event(), local_backups._open_backup

    def open_slowly(backup: object, progress: local_backups.ReadProgress, passes: int) -> object:
        progress.update("snapshot.db", 43, 100)
        while not release.wait(0.01) and not progress.is_stopped():
            pass
        return real(backup, progress, passes)  # type: ignore[arg-type]

    monkeypatch.setattr(local_backups, "_open_backup", open_slowly)
    yield release
    release.set()


async def test_reading_a_backup_does_not_block_the_screen_and_can_be_stopped(
    view: ClusterView, blocked_reading: threading.Event
) -> None:
    async with drive_app(view) as driver:
        await select_backup(driver, NEW_STAMP)
        await driver.press("enter")
        driver.time[0] += 12
        await driver.wait_for_text("reading snapshot.db 43 % · 12 s · x to stop")
        await driver.press("G", "g")
        assert "Taken on" in driver.text
        await driver.press("x")
        await driver.wait_until(lambda: "x Stop" not in driver.text)
        assert "Stopped before it finished." in get_body_text(driver)


async def test_leaving_the_details_stops_reading_the_backup(
    view: ClusterView, blocked_reading: threading.Event
) -> None:
    async with drive_app(view) as driver:
        await select_backup(driver, NEW_STAMP)
        await driver.press("enter")
        (work,) = driver.app.screen._background_tasks  # type: ignore[attr-defined]
        await driver.press("escape")
        assert work.progress.is_stopped()
        await driver.wait_until(lambda: not work.running)
        assert driver.screen_name == "DashboardScreen"


# comparisons


@pytest.mark.parametrize("size", SIZES)
async def test_comparison_with_the_live_cluster_matches_its_frames(view: ClusterView, size: Size) -> None:
    dimensions = f"{size[0]}x{size[1]}"
    async with drive_app(view, size, cluster=make_changed_cluster()) as driver:
        await select_backup(driver, NEW_STAMP)
        await driver.press("c")
        assert driver.screen_name == "CompareWithScreen"
        assert_frame(driver.app, f"compare-with-{dimensions}")
        await driver.press("enter")
        await driver.wait_for_text("unchanged")
        assert_frame(driver.app, f"compare-{dimensions}")
        await driver.press("G", "g", "enter")
        assert_frame(driver.app, f"compare-objects-{dimensions}")


async def test_comparison_supports_filter_copy_search_and_going_back(view: ClusterView) -> None:
    async with drive_app(view, cluster=make_changed_cluster()) as driver:
        await compare_with_cluster(driver)
        assert "+ 1 added · ~ 1 changed · − 1 removed · 72 unchanged" in driver.text
        screen = driver.app.screen
        await driver.press("slash", *"DEPLOY", "enter")
        assert screen.groups.row_counts == (1, 1)  # type: ignore[attr-defined]
        await driver.press("enter")
        assert "~ changed" in driver.text and "web" in driver.text
        await driver.press("y")
        assert driver.app.clipboard == WEB_KEY
        await driver.press("o")
        assert driver.screen_name == "SearchScreen"
        await driver.wait_for_text("in 2 of 2 backups")
        await driver.press("escape", "escape")
        assert driver.app.screen is screen and not screen.filter_input.value  # type: ignore[attr-defined]
        await driver.press("escape")
        assert "NAMESPACE" in driver.text
        await driver.press("slash", *"[/nothing", "enter")
        assert "No difference matches '[/nothing'" in driver.text
        await driver.press("escape", "escape")
        assert driver.screen_name == "DashboardScreen"


async def test_comparison_of_two_backups_puts_the_older_backup_first(view: ClusterView) -> None:
    async with drive_app(view) as driver:
        await select_backup(driver, OLD_STAMP)
        await driver.press("enter", "c")
        await driver.wait_for_screen("CompareWithScreen")
        await driver.press("j", "enter")
        # The numbers and the list below them are drawn one after the other.
        await driver.wait_until(lambda: "74 unchanged" in driver.text and "No differences." in driver.text)
        assert "2026-11-22 02:00 → 2026-11-23 02:00" in driver.text


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (NotAllowed("No snapshot is sent.", "Compare two backups."), "Compare two backups."),
        (
            TimedOut("https://10.0.0.2:2379 gave no answer for 15 s. [/red]\x1b[2J"),
            "gave no answer for 15 s. [/red]",
        ),
    ],
)
async def test_comparison_shows_the_error_when_live_keys_cannot_be_read(
    view: ClusterView, error: Exception, message: str
) -> None:
    async with drive_app(view, cluster=make_changed_cluster(error=error)) as driver:
        await compare_with_cluster(driver, "✗")
        assert message in driver.words
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"


async def test_running_comparison_can_be_stopped(view: ClusterView, blocked_reading: threading.Event) -> None:
    async with drive_app(view, cluster=make_changed_cluster()) as driver:
        await compare_with_cluster(driver, "43 %")
        await driver.press("x")
        await driver.wait_for_text("Stopped before it finished.")


# the search for an object


@pytest.mark.parametrize("size", SIZES)
async def test_search_for_an_object_across_backups_matches_its_frame(view: ClusterView, size: Size) -> None:
    async with drive_app(view, size) as driver:
        await driver.run_command("find deployment prod/web")
        assert driver.screen_name == "SearchScreen"
        await driver.wait_for_text("in 2 of 2 backups searched; 4 not on this machine")
        assert_frame(driver.app, f"find-{size[0]}x{size[1]}")


async def test_search_prompts_for_a_query_and_explains_an_invalid_query(view: ClusterView) -> None:
    async with drive_app(view) as driver:
        await driver.press("3", "o")
        assert driver.screen_name == "SearchScreen"
        await driver.press(*"[/red]", "enter")
        assert "Type a kind and a name" in driver.text and "✗" in driver.text
        await driver.press("home", *"deploy nowhere/", "enter")
        await driver.wait_for_text("in 0 of 2 backups searched")
        assert driver.text.count("– not found") == 2
        assert driver.text.count("– not searched: only on") == 4
        await driver.press("slash")
        assert driver.app.focused is driver.app.screen.query_input  # type: ignore[attr-defined]
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"


async def test_search_continues_past_an_unreadable_backup(view: ClusterView) -> None:
    get_snapshot_path(OLD_STAMP).write_bytes(b"no database")
    async with drive_app(view) as driver:
        await driver.run_command("find /kubernetes.io/deployments/prod/web")
        await driver.wait_for_text("in 1 of 2 backups searched")
        assert "✗" in driver.text


@pytest.mark.tier("quick")
def test_command_line_accepts_an_argument_only_for_commands_that_take_it() -> None:
    command = parse_command_line(":find  deployment prod/web ")
    assert command is not None and (command[0].name, command[1]) == ("find", "deployment prod/web")
    assert parse_command_line("members now") is None
    assert describe_unknown_command("members now") == ":members takes no argument."
    assert parse_command_line("finx x") is None


# hostile text


def make_hostile_backups_view() -> ClusterView:
    """Return a view with hostile text in every field of its backups."""
    view = fakes.make_hostile_view()
    assert view.members.value is not None
    locations = []
    for number, hostile in enumerate(fakes.HOSTILE_TEXTS):
        stamp = f"2026-11-{number + 1:02}_020000"
        files = tuple(
            ListedFile("here", f"/b/{hostile}", name, size, 0.0, 0o644)
            for name, size in ((f"snapshot_{stamp}.db", 1056), (f"static_kuberesources_{stamp}.tar.gz", 9))
        )
        location = Location(LocationKind.STORE, hostile)
        copy = BackupCopy(location, BackupSet(hostile, f"/b/{hostile}", stamp, files), manifest_error=hostile)
        locations.append(LocationView(location, Reading((copy,), view.now)))
        problem = SourceFailure(Fault.UNEXPECTED_RESPONSE, hostile, hostile)
        locations.append(
            LocationView(
                Location(LocationKind.STORE, hostile[::-1]), Reading(None, None, problem, view.now - 9)
            )
        )
    return replace(view, locations=tuple(locations))


@pytest.mark.parametrize("size", [(80, 24), in_tier("all", (160, 50))])
async def test_hostile_backup_names_are_shown_as_plain_text(size: Size) -> None:
    async with drive_app(make_hostile_backups_view(), size) as driver:
        await driver.press("3", "f")
        for _ in range(len(driver.app.dashboard.backups.keys)):
            await driver.press("enter")
            assert driver.screen_name in ("BackupScreen", "ErrorScreen")
            assert "\x1b" not in driver.text and "\u202e" not in driver.text
            await driver.press("escape", "j")
        assert "[/red]" in driver.text or "x" * 8 in driver.text
        await driver.press("o", *"pod [/red]", "enter")
        await driver.wait_until(lambda: "not on this machine, not searched" in driver.words)
        assert "pod [/red]" in driver.text and "\x1b" not in driver.text


async def test_hostile_keys_in_a_comparison_are_shown_as_plain_text(view: ClusterView) -> None:
    cluster = make_changed_cluster()
    cluster.live_keys.keys += [
        LiveKey(f"/registry/pods/{hostile}/{hostile}".encode(), (40, n), 1)
        for n, hostile in enumerate(fakes.HOSTILE_TEXTS)
    ]
    async with drive_app(view, cluster=cluster) as driver:
        await compare_with_cluster(driver)
        for _ in range(12):
            await driver.press("enter")
            assert "\x1b" not in driver.text and "\u202e" not in driver.text
            await driver.press("escape", "j")
            assert driver.screen_name == "CompareScreen", "escape went too far"


async def test_hostile_manifest_is_shown_as_plain_text(tmp_path: Path) -> None:
    hostile = "[/red]\x1b[2J\u202egnp"
    copy = fake_backups.write_local_copy(tmp_path, "2026-11-10_020000", "3.5.1")
    texts = dict.fromkeys(
        ("cluster", "openshift_id", "openshift_version", "etcd_version", "member", "host"), hostile
    )
    checks = tuple(
        replace(c, name=hostile, message=hostile, details=(hostile,)) for c in copy.manifest.checks
    )
    manifest = replace(copy.manifest, **texts, resource_revisions=((hostile, 1),), checks=checks)
    location = LocationView(LOCAL_MACHINE, Reading((replace(copy, manifest=manifest),), fakes.NOW))
    async with drive_app(replace(fakes.make_healthy_view(), locations=(location,)), (120, 60)) as driver:
        await open_backup(driver, "2026-11-10_020000")
        for key in ("g", "G"):
            await driver.press(key)
            assert "\x1b" not in driver.text and "\u202e" not in driver.text
        assert "\x1b" not in get_body_text(driver) and "[/red]" in get_body_text(driver)


# large terminals


async def test_wide_backup_page_shows_the_contents_beside_the_details_and_copies_both(
    view: ClusterView,
) -> None:
    async with drive_app(view, (200, 55)) as driver:
        await open_backup(driver, NEW_STAMP)
        assert "Contents" in driver.text.splitlines()[2] and "Largest prefixes" in driver.text
        await driver.press("y")
        assert "Copies" in driver.app.clipboard and "By namespace" in driver.app.clipboard


@pytest.mark.parametrize("size", [(120, 36), (200, 55)])
async def test_objects_follow_the_selected_group_and_a_click_moves_between_the_tables(
    view: ClusterView, size: Size
) -> None:
    async with drive_app(view, size, cluster=make_changed_cluster()) as driver:
        await compare_with_cluster(driver)
        await driver.press("G")
        assert "web-1" in driver.text
        await driver.press("k")
        assert "~ changed" in driver.text and "web-1" not in driver.text
        await driver.pilot.click("#objects", offset=(60, 5))
        await driver.wait_for_text("prod · deployments")
        await driver.pilot.click("#groups", offset=(4, 3))
        await driver.wait_until(lambda: "web-1" in driver.text and "prod · " not in driver.text)
