"""Objects of a backup: their YAML, their difference, and the keys that plan their recovery."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import ConfigError, NotFound
from etcdtui.etcd.snapshot.contents import LiveKey
from etcdtui.openshift.objects.encode import encode_value
from etcdtui.procedures.recover.plan import RecoverRequest
from etcdtui.ui.backups.object_text import MAX_LINES, ObjectVersion, describe_difference, describe_object
from etcdtui.ui.messages import ObjectChosen
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.bench.made_snapshot import write_values
from tests.ui import shelf
from tests.ui.driving import Driven, driven
from tests.ui.frames import assert_frame
from tests.ui.shelf import NEW, OLD, Keys, ShelfCluster

pytestmark = pytest.mark.long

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
class ObjectCluster(ShelfCluster):
    """``served``: objects by their paths; None without an API."""

    served: dict[str, dict[str, Any]] | None = field(default_factory=dict)

    def get_api_client(self) -> ObjectCluster:
        if self.served is None:
            raise ConfigError("No API is configured for prod.")
        return self

    def get(self, path: str) -> dict[str, Any]:
        if not self.served or path not in self.served:
            raise NotFound(path)
        return self.served[path]


@pytest.fixture
def cluster(tmp_path: Path) -> ObjectCluster:
    """Since the newest backup, shop was deleted, and in bank one secret was changed and one added."""
    view = shelf.shelves(tmp_path)
    for stamp, colour in ((OLD, "green"), (NEW, "[/red]\x1b[2J")):
        bodies = {
            NAMESPACE: make_object("Namespace", NAMESPACE),
            SETTINGS: make_object("ConfigMap", SETTINGS, data={"port": "80"}),
            THEME: make_object("ConfigMap", THEME, data={"colour": colour}),
            SECRET: make_secret(PASSWORD),
        }
        values = {key: encode_value(body) for key, body in bodies.items()} | {BROKEN: b"k8s\0\xff"}
        snapshot = tmp_path / f"{stamp}-masternode1" / f"snapshot_{stamp}.db"
        write_values(snapshot, values)
    kept = [entry for entry in shelf.keys_in(snapshot) if entry.text == BROKEN]
    now = Keys([*kept, LiveKey(SECRET.encode(), (50, 0), 1), LiveKey(ADDED.encode(), (51, 0), 1)])
    served = {
        "/api/v1": KINDS,
        "/api/v1/namespaces/bank/secrets/login": make_secret(NEW_PASSWORD),
        "/api/v1/namespaces/bank/secrets/token": make_secret(NEW_PASSWORD, ADDED),
    }
    return ObjectCluster(view, keys_now=now, served=served)


@asynccontextmanager
async def list_deleted(cluster: ObjectCluster) -> AsyncIterator[Driven]:
    async with driven(cluster=cluster) as it:
        await it.press("colon", *"recover", "enter")
        await it.until(lambda: "NAMESPACE" in it.text and "unchanged" in it.text)
        yield it


@asynccontextmanager
async def open_object(cluster: ObjectCluster, key: str) -> AsyncIterator[Driven]:
    async with driven(cluster=cluster) as it:
        it.app.action_find(key)
        await it.until(lambda: "of 3 backups searched" in it.text)
        await press(it, "enter")
        assert it.screen_name == "ObjectScreen"
        yield it


async def press(it: Driven, *keys: str) -> None:
    """Press the keys, and wait after each until the screen has finished reading."""
    for key in keys:
        await it.press(key)
        await it.until(lambda: not getattr(it.app.screen, "is_reading", False))


async def plan(it: Driven, key: str) -> object:
    """Press the key, and return the plan request that it makes."""
    await it.press(key)
    await it.until(lambda: it.screen_name == "ProcedureScreen")
    await it.press("escape")
    return it.procedures.asked[-1]


async def test_a_deleted_namespace_is_named_and_planned_with_one_key(cluster: ObjectCluster) -> None:
    async with list_deleted(cluster) as it:
        assert_frame(it.app, "deleted-80x24")
        assert await plan(it, "n") == RecoverRequest(NEW, "shop")
        assert await plan(it, "r") == RecoverRequest(NEW, keys=(SETTINGS, THEME))


async def test_marked_objects_of_several_groups_are_planned_together(cluster: ObjectCluster) -> None:
    async with list_deleted(cluster) as it:
        await it.press("space", "space", "g", "enter", "space")
        assert_frame(it.app, "deleted-marked-80x24")
        assert await plan(it, "r") == RecoverRequest(NEW, keys=(THEME, NAMESPACE))


async def test_an_added_object_is_read_from_the_cluster_and_cannot_be_recovered(
    cluster: ObjectCluster,
) -> None:
    async with list_deleted(cluster) as it:
        await press(it, "a", "G", "enter")
        assert "Recover…" not in it.text and "Mark" not in it.text
        await press(it, "enter")
        assert "name: token" in it.text and "does not exist in the backup" in it.text
        assert "Recover…" not in it.text and NEW_PASSWORD not in it.text


async def test_the_command_with_a_namespace_leaves_the_backup_to_the_plan(cluster: ObjectCluster) -> None:
    async with driven(cluster=cluster) as it:
        await it.press("colon", *"recover shop")
        assert await plan(it, "enter") == RecoverRequest("", "shop")


async def test_the_command_without_a_local_backup_says_how_to_get_one() -> None:
    async with driven() as it:
        await it.press("colon", *"recover", "enter")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert ":backups" in it.text


async def test_an_object_and_a_search_plan_from_their_backup(cluster: ObjectCluster) -> None:
    async with open_object(cluster, THEME) as it:
        assert_frame(it.app, "object-80x24")
        assert await plan(it, "r") == RecoverRequest(NEW, keys=(THEME,))
        await it.press("escape", "j", "j")
        assert await plan(it, "n") == RecoverRequest(OLD, "shop")


async def test_read_only_mode_shows_an_object_and_plans_nothing(cluster: ObjectCluster) -> None:
    cluster.read_only = True
    async with open_object(cluster, THEME) as it:
        assert "kind: ConfigMap" in it.text and "Recover…" not in it.text
        await it.press("r", "n")
        assert "read-only" in it.text and not it.procedures.asked


async def test_secrets_are_masked_on_screen_and_clipboard_until_asked_for(cluster: ObjectCluster) -> None:
    async with open_object(cluster, SECRET) as it:
        await press(it, "y")
        assert "password" in it.app.clipboard and PASSWORD not in it.text + it.app.clipboard
        await press(it, "d")
        it.app.clear_notifications()
        await it.settle()
        assert_frame(it.app, "object-difference-80x24")
        await press(it, "y")
        assert not any(value in it.text + it.app.clipboard for value in (PASSWORD, NEW_PASSWORD))
        await press(it, "s", "y")
        assert all(value in it.text and value in it.app.clipboard for value in (PASSWORD, NEW_PASSWORD))
        await press(it, "s")
        assert PASSWORD not in it.text


@pytest.mark.parametrize(
    ("served", "said"),
    [({"/api/v1": KINDS}, "does not exist in the cluster"), ({}, "does not serve"), (None, "No API")],
)
async def test_without_a_live_object_a_line_says_why_and_the_yaml_stays(
    cluster: ObjectCluster, served: dict[str, Any] | None, said: str
) -> None:
    cluster.served = served
    async with open_object(cluster, SETTINGS) as it:
        await press(it, "d")
        assert said in it.text and "kind: ConfigMap" in it.text


async def test_an_undecodable_value_is_named(cluster: ObjectCluster) -> None:
    async with open_object(cluster, BROKEN) as it:
        assert "✗ Cannot read it from the backup" in it.text and "Internal error" not in it.text


async def test_two_backups_give_the_difference_of_an_object(cluster: ObjectCluster) -> None:
    new, old = (next(one for one in cluster.view().known_backups if one.stamp == at) for at in (NEW, OLD))
    async with driven(cluster=cluster) as it:
        it.app.post_message(ObjectChosen(THEME, old, new))
        await it.until(lambda: "colour: green" in it.text)
        await press(it, "d")
        assert "-   colour: green" in it.text and '+   colour: "[/red]\\e[2J"' in it.text


def test_a_changed_key_of_a_route_is_shown_as_changed_and_stays_masked() -> None:
    before, after = (
        ObjectVersion("x", {"kind": "Route", "spec": {"tls": {"key": key}}}) for key in ("k-one", "k-two")
    )
    text = describe_difference(before, after, revealed=False).full_text
    assert "(changed)" in text and "k-" not in text


def test_a_huge_object_is_cut_on_the_screen_and_whole_in_the_clipboard() -> None:
    body = make_object("ConfigMap", THEME, data={"rows": "row\n" * 2 * MAX_LINES})
    text = describe_object(ObjectVersion("x", body, unknown_fields=("spec.#99",)), revealed=False)
    assert len(text.paragraphs) == MAX_LINES and text.full_text.count("row\n") == 2 * MAX_LINES
    assert len(text.notes) == 2 and "spec.#99" in to_plain_text(text.notes[0])
