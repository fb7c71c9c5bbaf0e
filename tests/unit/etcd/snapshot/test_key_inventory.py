"""Listing the keys of a snapshot with their sizes."""

from pathlib import Path

import pytest

from etcdtui.etcd.snapshot import key_inventory, space_usage
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.model.space.inventory import KeyInventory, KeyUsage
from etcdtui.model.space.nodes import NodeType
from etcdtui.model.space.tree import Grouping, build_tree
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS, write_snapshot_file
from tests.support.backups.synthetic_snapshot import write_values
from tests.support.recorded_output import RECORDED_VERSIONS


@pytest.fixture(params=RECORDED_VERSIONS)
def path(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    return write_snapshot_file(tmp_path, REAL_SNAPSHOTS[request.param])


def take_inventory(path: Path, **limits: int) -> KeyInventory:
    return key_inventory.take_inventory(path, lambda done, total: None, lambda: False, **limits)


def list_keys(inventory: KeyInventory) -> list[KeyUsage]:
    return sorted(key for group in inventory.groups.values() for key in group.keys)


def test_inventory_matches_the_measurement_and_the_live_keys(path):
    inventory = take_inventory(path)
    with SnapshotReader(path) as contents:
        live_sizes = {entry.text: entry.size for entry in contents.iter_live_keys()}
    assert inventory.space == space_usage.measure_space(path, lambda done, total: None, lambda: False)
    assert {key.prefix + key.name: key.live for key in list_keys(inventory) if key.live} == live_sizes
    assert sum(key.history for key in list_keys(inventory)) == inventory.space.history > 0
    assert inventory.is_complete


@pytest.mark.parametrize("entries_per_pass", [10, 1000])
def test_only_the_largest_keys_are_listed_above_the_limit(path, entries_per_pass):
    sizes = sorted(key.live + key.history for key in list_keys(take_inventory(path)))
    inventory = take_inventory(path, limit=entries_per_pass, max_keys=7)
    assert sorted(key.live + key.history for key in list_keys(inventory)) == sizes[-7:]
    assert not inventory.is_complete


def test_keys_beyond_the_prefix_limit_keep_their_whole_names(path, monkeypatch):
    names = {key.prefix + key.name for key in list_keys(take_inventory(path))}
    monkeypatch.setattr(space_usage, "MAX_PREFIXES", 2)
    assert {key.prefix + key.name for key in list_keys(take_inventory(path))} == names


def test_values_and_overlong_keys_are_counted_but_not_kept(tmp_path):
    values = {"/registry/secrets/a/login": b"hunter2", "/registry/secrets/a/" + "x" * 100: b"1"}
    write_values(tmp_path / "snapshot.db", values)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(key_inventory, "MAX_LISTED_KEY_BYTES", 100)
        inventory = take_inventory(tmp_path / "snapshot.db")
    assert [key.name for key in list_keys(inventory)] == ["login"] and "hunter2" not in repr(inventory)
    rows = build_tree(inventory).roots[Grouping.NONE].children
    assert rows is not None
    assert [(row.type, row.objects) for row in rows.nodes] == [(NodeType.REMAINDER, 1), (NodeType.OBJECT, 1)]
