"""Listing, searching and comparing the contents of snapshots."""

from collections import Counter
from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, NotAllowed
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.etcd.snapshot.diff import compare_entries, compare_snapshots
from etcdtui.etcd.snapshot.samples import read_samples
from etcdtui.model.backups.contents import ObjectName, parse_object_name
from etcdtui.openshift.objects.selectors import find_keys
from tests.support.backups.snapshot_files import (
    BUMPED_SNAPSHOT,
    REAL_SNAPSHOTS,
    with_page,
    write_snapshot_file,
)
from tests.support.backups.synthetic_snapshot import write_snapshot
from tests.support.recorded_output import RECORDED_VERSIONS


@pytest.fixture(params=RECORDED_VERSIONS)
def path(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    return write_snapshot_file(tmp_path, REAL_SNAPSHOTS[request.param])


def test_live_keys_are_listed_once_each_in_revision_order(path):
    with SnapshotReader(path) as contents:
        entries = list(contents.iter_live_keys())
    assert [entry.revision for entry in entries] == sorted(entry.revision for entry in entries)
    assert max(Counter(entry.key for entry in entries).values()) == 1
    assert len(entries) == 74
    assert b"/kubernetes.io/configmaps/space-1/name-00008" not in {entry.key for entry in entries}
    with SnapshotReader(path, limit=10) as contents:
        assert list(contents.iter_live_keys()) == entries


def test_revision_bump_marker_is_not_listed_as_a_key(tmp_path):
    path = write_snapshot_file(tmp_path, BUMPED_SNAPSHOT)
    with SnapshotReader(path) as contents:
        assert [entry.text for entry in contents.iter_live_keys()] == ["/k/1", "/k/3", "/k/4", "/k/5"]
        assert contents.summarize().keys == 4
    with SnapshotReader(path, limit=1) as contents:  # forces reading in shards
        assert len(list(contents.iter_live_keys())) == 4
    assert [sample.text for sample in read_samples(path, 10)] == ["/k/1", "/k/3", "/k/4", "/k/5"]


def test_summary_counts_keys_by_kind_namespace_and_prefix(path):
    with SnapshotReader(path) as contents:
        summary = contents.summarize()
    assert (summary.keys, summary.tombstones) == (74, 1)
    assert {tally.name: tally.keys for tally in summary.kinds} == {
        "configmaps": 69,
        "namespaces": 2,
        "deployments": 1,
        "config.openshift.io/clusterversions": 1,
        "": 1,
    }
    assert {tally.name: tally.keys for tally in summary.namespaces}["prod"] == 2
    assert summary.prefixes[0].name == "/kubernetes.io/configmaps"
    assert summary.newest_key == "plain" and summary.newest_revision == 8
    assert summary.size == sum(tally.size for tally in summary.kinds)


@pytest.mark.parametrize(
    "query",
    ["deployment prod/web", "deploy prod/web", "Deployments web", "/kubernetes.io/deployments/prod/web"],
)
def test_object_is_found_by_kind_and_name_or_by_full_key(path, query):
    with SnapshotReader(path) as contents:
        (match,) = find_keys(contents, None, query)
        assert match.text == "/kubernetes.io/deployments/prod/web"
        assert not find_keys(contents, None, "deployment stage/web")
        assert not find_keys(contents, None, "pod prod/web")
        assert not find_keys(contents, None, "")
        assert [entry.text for entry in find_keys(contents, None, "ns prod")] == [
            "/kubernetes.io/namespaces/prod"
        ]


def test_comparison_lists_added_changed_and_removed_keys(path):
    assert compare_snapshots(path, path).is_identical and compare_snapshots(path, path).unchanged == 74
    before = [
        LiveKey(b"a", (2, 0), 1),
        LiveKey(b"b", (3, 0), 1),
        LiveKey(b"c", (4, 0), 1),
        LiveKey(b"d", (5, 0), 1),
    ]
    after = [
        LiveKey(b"a", (2, 0), 1),
        LiveKey(b"x", (3, 0), 1),
        LiveKey(b"d", (5, 1), 1),
        LiveKey(b"c", (9, 0), 1),
    ]
    diff = compare_entries(before, after)
    assert [change.key for change in diff.added] == ["x"]
    assert [(change.key, change.before, change.after) for change in diff.changed] == [
        ("c", (4, 0), (9, 0)),
        ("d", (5, 0), (5, 1)),
    ]
    assert [change.key for change in diff.removed] == ["b"]  # another key at the same revision
    assert diff.unchanged == 1 and not diff.is_identical
    with pytest.raises(NotAllowed, match="More than 3 keys differ"):
        compare_entries(before, after, max_keys=3)


def test_reader_raises_when_cancelled_or_when_the_file_is_damaged(path):
    with SnapshotReader(path, cancelled=lambda: True) as contents, pytest.raises(Cancelled):
        contents.summarize()
    path.write_bytes(b"nothing")
    with pytest.raises(DamagedDatabase):
        SnapshotReader(path)
    path.write_bytes(with_page(REAL_SNAPSHOTS[RECORDED_VERSIONS[0]].replace(b"key", b"kez"), 3, b""))
    with pytest.raises(DamagedDatabase, match="no key bucket"):
        SnapshotReader(path)


@pytest.mark.parametrize(
    ("key", "name"),
    [
        ("/kubernetes.io/pods/prod/web-1", ObjectName("", "pods", "prod", "web-1")),
        ("/registry/namespaces/prod", ObjectName("", "namespaces", "prod", "prod")),
        ("/registry/minions/masternode1", ObjectName("", "nodes", "", "masternode1")),
        ("/registry/services/specs/prod/web", ObjectName("", "services", "prod", "web")),
        ("/registry/services/endpoints/prod/web", ObjectName("", "endpoints", "prod", "web")),
        ("/registry/ranges/serviceips", ObjectName("", "ranges", "", "serviceips")),
        ("/kubernetes.io/operator.openshift.io/etcds/cluster",
         ObjectName("operator.openshift.io", "etcds", "", "cluster")),
        ("/kubernetes.io/machine.openshift.io/machines/openshift-machine-api/m-0",
         ObjectName("machine.openshift.io", "machines", "openshift-machine-api", "m-0")),
        ("/openshift.io/routes/prod/web", ObjectName("", "routes", "prod", "web")),
        ("/openshift.io/oauth/clients/console", ObjectName("oauth", "clients", "", "console")),
        ("compact_rev_key", ObjectName("", "", "", "compact_rev_key")),
        ("/calico/ipam/v2/x", ObjectName("", "calico", "", "ipam/v2/x")),
        ("/", ObjectName("", "", "", "")),
    ],
)  # fmt: skip
def test_key_is_parsed_into_group_kind_namespace_and_name(key, name):
    assert parse_object_name(key) == name


@pytest.mark.parametrize("plural", ["namespaces", "services", "minions"])
def test_custom_resource_with_a_built_in_plural_keeps_its_kind_and_namespace(plural):
    name = parse_object_name(f"/registry/example.com/{plural}/team/shop")
    assert name == ObjectName("example.com", plural, "team", "shop") and not name.is_namespace
    assert parse_object_name(f"/registry/example.com/{plural}/shop").namespace == ""


def test_only_a_core_namespace_is_a_namespace():
    assert parse_object_name("/registry/namespaces/shop").is_namespace
    assert not parse_object_name("/namespaces/shop").is_namespace


def test_object_name_escapes_control_characters():
    assert str(parse_object_name("/registry/pods/prod/\x1b[31m")) == "pods prod/\\x1b[31m"


@pytest.mark.parametrize("version", REAL_SNAPSHOTS)
def test_sampled_keys_have_their_latest_revision(version, tmp_path):
    path = write_snapshot_file(tmp_path, REAL_SNAPSHOTS[version])
    with SnapshotReader(path) as contents:
        live = {entry.key: entry.revision[0] for entry in contents.iter_live_keys()}
    all_samples = read_samples(path, 10_000)
    assert {sample.key: sample.modified for sample in all_samples} == live
    assert [sample.key for sample in all_samples] == sorted(live)
    assert all(0 < sample.created <= sample.modified and sample.version for sample in all_samples)
    few_samples = read_samples(path, 5, seed=3)
    assert 5 <= len(few_samples) <= 8 and set(few_samples) <= set(all_samples)
    assert {min(live), max(live), max(live, key=lambda key: live[key])} & {
        sample.key for sample in few_samples
    } >= {min(live), max(live)}


@pytest.mark.parametrize("source", [*RECORDED_VERSIONS, 100, 9000, 3 << 20])
def test_value_read_by_location_equals_the_value_read_in_order(tmp_path, source):
    path = tmp_path / "snapshot.db"
    if isinstance(source, str):
        path.write_bytes(REAL_SNAPSHOTS[source])
    else:  # pages that are joined, that overflow, and that are too large to be read at once
        write_snapshot(path, 2000 if source == 100 else 3, source)
    with SnapshotReader(path) as contents:
        expected = [(entry.key, value) for entry, value in contents.read_live_values(lambda _: True)]
        locations = [location for _, location in contents.locate_live_values()]
        assert expected and list(map(contents.read_key_and_value, locations)) == expected
        assert contents.read_key_and_value(locations[-1]._replace(offset=None)) == expected[-1]
