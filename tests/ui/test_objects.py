"""Objects of a backup: their YAML, their difference, and the keys that plan their recovery."""

import threading
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import ConfigError, NotFound
from etcdtui.etcd.snapshot.contents import LiveKey
from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
from etcdtui.procedures.recover.plan import RecoverRequest
from etcdtui.ui.backups import search
from etcdtui.ui.backups.object_text import MAX_LINES, ObjectVersion, describe_difference, describe_object
from etcdtui.ui.messages import ObjectChosen
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.support.backups.object_encoding import encode_value
from tests.support.backups.synthetic_snapshot import write_values
from tests.support.clusters.views import make_healthy_view
from tests.support.ui import fake_backups
from tests.support.ui.driver import AppDriver, drive_app
from tests.support.ui.fake_backups import NEW_STAMP, OLD_STAMP, FakeClusterWithKeys, FakeLiveKeys
from tests.support.ui.fakes import FakeProcedures
from tests.support.ui.frames import assert_frame
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.tier("ci")

PASSWORD, NEW_PASSWORD = (b64encode(word).decode() for word in (b"hunter2-old", b"hunter2-new"))
NAMESPACE = "/kubernetes.io/namespaces/shop"
SETTINGS, THEME = (f"/kubernetes.io/configmaps/shop/{name}" for name in ("settings", "theme"))
SECRET, ADDED = (f"/kubernetes.io/secrets/bank/{name}" for name in ("login", "token"))
KINDS = {
    "resources": [{"name": f"{k.lower()}s", "kind": k, "namespaced": True} for k in ("Secret", "ConfigMap")]
}
BROKEN = "/kubernetes.io/pods/bank/broken"


def make_object(kind: str, key: str, **more: Any) -> dict[str, Any]:
    *_, namespace, name = key.split("/")
    metadata = {"name": name} | ({} if kind == "Namespace" else {"namespace": namespace})
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **more}


def make_secret(password: str, key: str = SECRET) -> dict[str, Any]:
    return make_object("Secret", key, data={"password": password, "user": "YWRtaW4="})


@dataclass
class FakeObjectCluster(FakeClusterWithKeys):
    """``served``: objects by their paths; None without an API."""

    served: dict[str, dict[str, Any]] | None = field(default_factory=dict)

    def get_api_client(self) -> FakeObjectCluster:
        if self.served is None:
            raise ConfigError("No API is configured for prod.")
        return self

    def get(self, path: str) -> dict[str, Any]:
        if not self.served or path not in self.served:
            raise NotFound(path)
        return self.served[path]


@pytest.fixture
def cluster(tmp_path: Path) -> FakeObjectCluster:
    """Since the newest backup, shop was deleted, and in bank one secret was changed and one added."""
    view = fake_backups.make_view_with_backups(tmp_path)
    view = replace(view, hosts=(make_healthy_view().hosts[0], *view.hosts[1:]))  # it had a newer backup
    for stamp, colour in ((OLD_STAMP, "green"), (NEW_STAMP, "[/red]\x1b[2J")):
        bodies = {
            NAMESPACE: make_object("Namespace", NAMESPACE),
            SETTINGS: make_object("ConfigMap", SETTINGS, data={"port": "80"}),
            THEME: make_object("ConfigMap", THEME, data={"colour": colour}),
            SECRET: make_secret(PASSWORD),
        }
        values = {key: encode_value(body) for key, body in bodies.items()} | {BROKEN: b"k8s\0\xff"}
        snapshot = tmp_path / f"{stamp}-masternode1" / f"snapshot_{stamp}.db"
        write_values(snapshot, values)
    unchanged = [entry for entry in fake_backups.read_snapshot_keys(snapshot) if entry.text == BROKEN]
    live_keys = FakeLiveKeys(
        [*unchanged, LiveKey(SECRET.encode(), (50, 0), 1), LiveKey(ADDED.encode(), (51, 0), 1)]
    )
    served = {
        "/api/v1": KINDS,
        "/api/v1/namespaces/bank/secrets/login": make_secret(NEW_PASSWORD),
        "/api/v1/namespaces/bank/secrets/token": make_secret(NEW_PASSWORD, ADDED),
    }
    return FakeObjectCluster(view, live_keys=live_keys, served=served)


@asynccontextmanager
async def list_deleted(cluster: FakeObjectCluster) -> AsyncIterator[AppDriver]:
    async with drive_app(cluster=cluster) as driver:
        await driver.run_command("recover")
        await driver.wait_until(lambda: "NAMESPACE" in driver.text and "unchanged" in driver.text)
        yield driver


@asynccontextmanager
async def open_object(cluster: FakeObjectCluster, key: str) -> AsyncIterator[AppDriver]:
    async with drive_app(cluster=cluster) as driver:
        driver.app.action_find(key)
        await driver.wait_for_text("of 2 backups searched")
        await press_and_wait(driver, "enter")
        assert driver.screen_name == "ObjectScreen"
        yield driver


async def press_and_wait(driver: AppDriver, *keys: str) -> None:
    """Press the keys, and wait after each until the screen has finished reading."""
    for key in keys:
        await driver.press(key)
        await driver.wait_until(lambda: not getattr(driver.app.screen, "is_reading", False))


async def press_to_plan(driver: AppDriver, key: str) -> object:
    """Press the key, and return the plan request that it makes."""
    await driver.press(key)
    await driver.wait_for_screen("ProcedureScreen")
    await driver.press("escape")
    return driver.procedures.requests[-1]


@pytest.mark.tier("quick")
async def test_recovery_is_planned_for_a_deleted_namespace_a_group_or_the_marked_objects(
    cluster: FakeObjectCluster,
) -> None:
    async with list_deleted(cluster) as driver:
        assert_frame(driver.app, "deleted-80x24")
        assert await press_to_plan(driver, "n") == RecoverRequest(NEW_STAMP, "shop")
        assert await press_to_plan(driver, "r") == RecoverRequest(
            NEW_STAMP, keys=(SETTINGS, THEME, NAMESPACE)
        )
        await driver.press("space", "enter", "space")
        assert_frame(driver.app, "deleted-marked-80x24")
        assert await press_to_plan(driver, "r") == RecoverRequest(NEW_STAMP, keys=(THEME, NAMESPACE))


async def test_object_created_after_the_backup_is_read_from_the_cluster_and_cannot_be_recovered(
    cluster: FakeObjectCluster,
) -> None:
    async with list_deleted(cluster) as driver:
        await press_and_wait(driver, "a", "G", "enter")
        assert "Recover…" not in driver.text and "Mark" not in driver.text
        await press_and_wait(driver, "enter")
        assert "name: token" in driver.text and "does not exist in the backup" in driver.text
        assert "Recover…" not in driver.text and NEW_PASSWORD not in driver.text


async def test_recover_command_without_a_local_backup_plans_its_fetch() -> None:
    procedures = FakeProcedures()
    async with drive_app(procedures=procedures) as driver:
        await driver.run_command("recover")
        await driver.wait_for_screen("ProcedureScreen")
        assert isinstance(procedures.requests[-1], FetchRequest) and procedures.started == []


async def test_recovery_uses_the_backup_of_the_open_object_or_selected_search_result(
    cluster: FakeObjectCluster,
) -> None:
    async with open_object(cluster, THEME) as driver:
        assert_frame(driver.app, "object-80x24")
        assert await press_to_plan(driver, "r") == RecoverRequest(NEW_STAMP, keys=(THEME,))
        await driver.press("escape", "j", "j")
        assert await press_to_plan(driver, "n") == RecoverRequest(OLD_STAMP, "shop")


async def test_read_only_mode_shows_an_object_but_refuses_to_recover_it(cluster: FakeObjectCluster) -> None:
    cluster.read_only = True
    async with open_object(cluster, THEME) as driver:
        assert "kind: ConfigMap" in driver.text and "Recover…" not in driver.text
        await driver.press("r", "n")
        assert "read-only" in driver.text and not driver.procedures.requests


@pytest.mark.tier("quick")
async def test_secrets_are_masked_on_screen_and_clipboard_until_revealed(cluster: FakeObjectCluster) -> None:
    async with open_object(cluster, SECRET) as driver:
        await press_and_wait(driver, "y")
        assert "password" in driver.app.clipboard and PASSWORD not in driver.text + driver.app.clipboard
        await press_and_wait(driver, "d")
        driver.app.clear_notifications()
        await driver.settle()
        assert_frame(driver.app, "object-difference-80x24")
        await press_and_wait(driver, "y")
        assert not any(value in driver.text + driver.app.clipboard for value in (PASSWORD, NEW_PASSWORD))
        await press_and_wait(driver, "s", "y")
        assert all(
            value in driver.text and value in driver.app.clipboard for value in (PASSWORD, NEW_PASSWORD)
        )
        await press_and_wait(driver, "s")
        assert PASSWORD not in driver.text


@pytest.mark.parametrize(
    ("served", "message"),
    [({"/api/v1": KINDS}, "does not exist in the cluster"), ({}, "does not serve"), (None, "No API")],
)
async def test_diff_without_a_live_object_shows_the_reason_and_keeps_the_yaml(
    cluster: FakeObjectCluster, served: dict[str, Any] | None, message: str
) -> None:
    cluster.served = served
    async with open_object(cluster, SETTINGS) as driver:
        await press_and_wait(driver, "d")
        assert message in driver.text and "kind: ConfigMap" in driver.text


async def test_undecodable_object_shows_an_error(cluster: FakeObjectCluster) -> None:
    async with open_object(cluster, BROKEN) as driver:
        assert "✗ Cannot read it from the backup" in driver.text and "Internal error" not in driver.text


async def test_object_can_be_compared_between_two_backups(cluster: FakeObjectCluster) -> None:
    new, old = (
        next(backup for backup in cluster.view().known_backups if backup.stamp == stamp)
        for stamp in (NEW_STAMP, OLD_STAMP)
    )
    async with drive_app(cluster=cluster) as driver:
        driver.app.post_message(ObjectChosen(THEME, old, new))
        await driver.wait_for_text("colour: green")
        await press_and_wait(driver, "d")
        assert "-   colour: green" in driver.text and '+   colour: "[/red]\\e[2J"' in driver.text


@pytest.mark.tier("quick")
def test_changed_tls_key_of_a_route_is_flagged_as_changed_and_stays_masked() -> None:
    before, after = (
        ObjectVersion("x", {"kind": "Route", "spec": {"tls": {"key": key}}}) for key in ("k-one", "k-two")
    )
    text = describe_difference(before, after, revealed=False).full_text
    assert "(changed)" in text and "k-" not in text


@pytest.mark.tier("quick")
def test_huge_object_is_truncated_on_screen_but_copied_in_full() -> None:
    body = make_object("ConfigMap", THEME, data={"rows": "row\n" * 2 * MAX_LINES})
    text = describe_object(ObjectVersion("x", body, unknown_fields=("spec.#99",)), revealed=False)
    assert len(text.paragraphs) == MAX_LINES and text.full_text.count("row\n") == 2 * MAX_LINES
    assert len(text.notes) == 2 and "spec.#99" in to_plain_text(text.notes[0])


async def test_search_in_a_large_terminal_previews_the_selected_object_with_its_secrets_masked(
    cluster: FakeObjectCluster,
) -> None:
    async with drive_app(cluster=cluster, size=(120, 36)) as driver:
        driver.app.action_find(SECRET)
        await driver.wait_for_text("password:")
        assert "In the backup 2026-11-23 02:00" in driver.text and PASSWORD not in driver.text
        await driver.press("j")
        assert "password:" not in driver.text
        await driver.press("j")
        await driver.wait_for_text("In the backup 2026-11-22 02:00")


async def test_search_that_finishes_while_its_rows_are_built_selects_the_newest_match(
    cluster: FakeObjectCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    newest_row_built, search_finished = threading.Event(), threading.Event()
    search_backups, make_rows = search.search_backups, search.SearchScreen._make_rows

    def search_after_the_newest_row(*args: Any) -> None:
        assert newest_row_built.wait(WAIT_TIMEOUT)
        search_backups(*args)
        search_finished.set()

    def make_rows_and_wait_for_the_search(*args: Any) -> list[search.SearchRow]:
        rows = make_rows(*args)
        if rows[0].backup.stamp == NEW_STAMP:
            newest_row_built.set()
            assert search_finished.wait(WAIT_TIMEOUT)
        return rows

    monkeypatch.setattr(search, "search_backups", search_after_the_newest_row)
    monkeypatch.setattr(search.SearchScreen, "_make_rows", make_rows_and_wait_for_the_search)
    async with drive_app(cluster=cluster, size=(120, 36)) as driver:
        driver.app.action_find(SECRET)
        await driver.wait_for_text("password:")
        assert "In the backup 2026-11-23 02:00" in driver.text


@pytest.mark.tier("quick")
def test_object_page_shows_hidden_characters_as_escape_sequences() -> None:
    before = ObjectVersion("x", {"data": {"a": "admin"}})
    after = ObjectVersion("y", {"data": {"a": "ad\u202emin"}})
    for text in (describe_object(after, revealed=False), describe_difference(before, after, revealed=False)):
        shown = "".join(span for paragraph in text.paragraphs for span, _ in paragraph.line)
        assert 'a: "ad\\u202Emin"' in shown and "\u202e" not in text.full_text
