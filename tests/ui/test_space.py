"""The explorer that shows what fills the database."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from textual import events

from etcdtui.errors import Unreachable
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures import space
from tests.support.sample_inventories import Revisions, make_ci_cluster, make_inventory
from tests.support.ui import fake_backups
from tests.support.ui.driver import AppDriver, Size, drive_app, in_tier, send_key_burst
from tests.support.ui.frames import assert_frame

pytestmark = pytest.mark.tier("ci")

GIB = 1 << 30


@pytest.fixture
def view(tmp_path: Path) -> ClusterView:
    return fake_backups.make_view_with_backups(tmp_path)


@asynccontextmanager
async def open_explorer(
    revisions: Revisions, size: Size = (80, 24), view: ClusterView | None = None
) -> AsyncIterator[AppDriver]:
    async with drive_app(view, size) as driver:
        driver.cluster.inventory = make_inventory(revisions)
        await driver.run_command("space")
        await driver.wait_until(lambda: "All kinds" in driver.text and not driver.app.screen.is_reading)
        yield driver


def get_selected_name(driver: AppDriver) -> str:
    return driver.app.screen.row_list.current.name


@pytest.mark.parametrize("size", [(80, 24), (120, 36), (200, 55)])
async def test_explorer_shows_the_kinds_with_their_growth(
    view: ClusterView, size: Size, monkeypatch: pytest.MonkeyPatch
) -> None:
    revisions = make_ci_cluster(10)
    earlier = {key: sizes for key, sizes in revisions.items() if ".app-" not in key or ".app-1" in key}
    monkeypatch.setattr(space, "take_backup_inventory", lambda backup, progress: make_inventory(earlier))
    async with open_explorer(revisions, size, view) as driver:
        assert_frame(driver.app, f"space-{size[0]}x{size[1]}")


async def test_failed_measurement_shows_an_error_and_the_r_key_retries_it() -> None:
    async with drive_app() as driver:
        driver.cluster.inventory = Unreachable("No member responds.")
        await driver.run_command("space")
        await driver.wait_for_text("No member responds.")
        await driver.press("j", "G", "enter", "left", "v", "s", "slash", "y", "a")
        driver.cluster.inventory = make_inventory({"/registry/[b]reports/blue/\x1b[2Jb": [4000]})
        await driver.press("r")
        await driver.wait_for_text("[b]reports blue/\\x1b[2Jb")
        assert "No member responds." not in driver.text and driver.cluster.calls.count("space") == 2
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"


async def test_going_up_keeps_the_cursor_and_the_filter_of_each_level() -> None:
    async with open_explorer(make_ci_cluster()) as driver:
        await driver.press("enter", "enter", "j", "right", "G")
        assert "All kinds › secrets › ci-builds › builder-token-*" in driver.text
        await driver.press("y")
        assert driver.app.clipboard == f"oc get secrets -n ci-builds {get_selected_name(driver)}"
        await driver.press("left")
        assert get_selected_name(driver) == "builder-token-*"
        await driver.press("escape", "slash", *"open", "enter", "j")
        namespace = get_selected_name(driver)
        await driver.press("enter", "escape")
        assert "/open 2 of 5" in driver.text and get_selected_name(driver) == namespace
        await driver.press("escape")
        assert "/open" not in driver.text and get_selected_name(driver) == namespace
        await driver.press("escape", "escape")
        assert driver.screen_name == "DashboardScreen"


async def test_rows_can_be_regrouped_sorted_and_searched_by_keys_in_a_burst() -> None:
    async with open_explorer(make_ci_cluster()) as driver:
        await driver.press("s")
        assert get_selected_name(driver) == "events" and "↓OBJECTS" in driver.text
        await driver.press("S")
        assert get_selected_name(driver) == "nodes"
        await driver.press("v", "s", "s")
        assert get_selected_name(driver) == "shop" and "↓REWRITES" in driver.text
        await driver.press("v")
        send_key_burst(driver.app, "/payments/tls\r")
        await driver.wait_for_text("$ oc get secrets -n payments tls")
        await driver.press("slash", "x")
        assert "Nothing in this list matches" in driver.text


async def test_refresh_keeps_the_place_and_a_failed_one_keeps_the_rows() -> None:
    revisions = make_ci_cluster()
    async with open_explorer(revisions) as driver:
        await driver.press("enter", "enter", "j")
        driver.cluster.inventory = make_inventory(
            {**revisions, "/kubernetes.io/secrets/ci-builds/new": [GIB]}
        )
        await driver.press("r")
        await driver.wait_for_text("1,005 objects")
        assert get_selected_name(driver) == "builder-token-*"
        driver.cluster.inventory = Unreachable("No member responds.")
        await driver.press("r")
        await driver.wait_for_text("No member responds.")
        assert "1,005 objects" in driver.text


@pytest.mark.tier("quick")
async def test_full_database_shows_what_to_delete_and_only_a_separate_key_copies_the_deletion() -> None:
    revisions = {
        **make_ci_cluster(),
        "/kubernetes.io/events/loud/a": [4 * GIB],
        "/kubernetes.io/events/loud/b": [4 * GIB],
    }
    async with open_explorer(revisions) as driver:
        assert_frame(driver.app, "space-full-80x24")
        await driver.press("Y")
        assert not driver.app.clipboard
        await driver.press("enter", "y")
        assert driver.app.clipboard == "oc get events -n loud" and "▲ loud" in driver.text
        await driver.press("Y")
        assert driver.app.clipboard == "oc delete events -n loud --all"
        await driver.press("a")
        assert "$ oc delete events -n loud --all" in driver.text and "By kind and namespace" in driver.text


async def test_mouse_opens_sorts_scrolls_and_goes_up() -> None:
    async with open_explorer(make_ci_cluster(), (120, 36)) as driver:
        await driver.click_text("payments ›", from_column=80)
        assert "All kinds › secrets" in driver.text and get_selected_name(driver) == "payments"
        await driver.click_text("All kinds")
        await driver.click_text("shop/prices")
        assert "configmaps › shop" in driver.text and get_selected_name(driver) == "prices"
        await driver.click_text("All kinds")
        await driver.click_text("OBJECTS")
        await driver.click_text("events ›")
        await driver.press("enter")
        driver.app.screen.row_list.post_message(
            events.MouseScrollDown(None, 5, 5, 0, 1, 0, False, False, False)
        )
        await driver.settle()
        assert "All kinds › events › " in driver.text and driver.app.screen.row_list.scroll_offset.y == 3


async def test_backup_is_explored_from_its_page_and_compared_with_an_earlier_one(view: ClusterView) -> None:
    async with drive_app(view) as driver:
        await driver.press("3", "g")
        while not driver.app.dashboard.backups.cursor_key.startswith(fake_backups.NEW_STAMP):
            await driver.press("j")
        await driver.press("enter")
        assert "e Explore" in driver.text
        await driver.press("e")
        await driver.wait_for_text("since the backup 2026-11-22 02:00")
        assert "Space · backup 2026-11-23 02:00" in driver.text and "space" not in driver.cluster.calls
        await driver.press("slash", *"deploy", "enter", "enter", "enter", "o")
        assert driver.screen_name == "SearchScreen"


async def test_growth_can_be_measured_against_another_backup(view: ClusterView) -> None:
    async with open_explorer(make_ci_cluster(), view=view) as driver:
        assert "since the backup 2026-11-23 02:00" in driver.text
        await driver.press("c", "j", "enter")
        await driver.wait_for_text("since the backup 2026-11-22 02:00")
        assert driver.cluster.calls.count("space") == 1


async def test_damaged_backup_leaves_the_growth_unknown_and_says_why(
    view: ClusterView, tmp_path: Path
) -> None:
    stamp = fake_backups.NEW_STAMP
    (tmp_path / f"{stamp}-masternode1" / f"snapshot_{stamp}.db").write_bytes(b"damaged")
    async with open_explorer(make_ci_cluster(), view=view) as driver:
        assert "Growth: unknown (" in driver.text and stamp in driver.text
        assert get_selected_name(driver) == "secrets" and "GROWTH" not in driver.text


async def test_filter_that_is_wider_than_its_field_scrolls_to_its_end() -> None:
    async with open_explorer(make_ci_cluster(10)) as driver:
        await driver.press("slash")
        send_key_burst(driver.app, "x" * 90 + "tail")
        await driver.wait_until(lambda: "xtail" in driver.text and "Nothing in this list" in driver.text)


@pytest.mark.parametrize("size", [(80, 24), in_tier("all", (120, 36)), in_tier("all", (200, 55))])
async def test_partly_repainted_screen_equals_a_fresh_one_after_keys_and_a_resize(size: Size) -> None:
    async with open_explorer(make_ci_cluster(10), size) as driver:
        await driver.press("j", "enter")
        expected = driver.text
    async with open_explorer(make_ci_cluster(10), (130, 50)) as driver:
        await driver.press("G", "slash", "e", "q", "escape", "g", "j", "enter")
        await driver.resize(*size)
        await driver.wait_until(lambda: driver.text.splitlines()[1:] == expected.splitlines()[1:])
