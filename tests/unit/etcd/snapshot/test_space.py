"""The space usage of a snapshot: measuring it, streaming it from etcd's gateway, and `etcdtui space`."""

import base64
import hashlib
import json
import tarfile
from pathlib import Path

import pytest

from etcdtui.cli.main import main
from etcdtui.errors import Cancelled, UnexpectedOutput
from etcdtui.etcd.snapshot import space_usage
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.etcd.snapshot_stream import decode_snapshot
from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from tests.support.backups.snapshot_files import BUMPED_SNAPSHOT, REAL_SNAPSHOTS, write_snapshot_file
from tests.support.recorded_output import RECORDED_VERSIONS


@pytest.fixture(params=RECORDED_VERSIONS)
def path(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    return write_snapshot_file(tmp_path, REAL_SNAPSHOTS[request.param])


def measure_snapshot(path: Path, limit: int = space_usage.MAX_ENTRIES_PER_PASS) -> SpaceUsage:
    return space_usage.measure_space(path, lambda done, total: None, lambda: False, limit)


def test_space_usage_totals_match_the_key_listing_and_the_counts_from_verification(path):
    space, facts = measure_snapshot(path), verify_snapshot(path).facts
    with SnapshotReader(path) as contents:
        live = sorted(((entry.size, entry.text) for entry in contents.iter_live_keys()), reverse=True)
        stored = sum(sum(page.value_sizes) for page in contents.iter_leaves_backwards())
    assert facts is not None
    assert (space.keys, space.live) == (facts.live_keys, sum(size for size, _ in live))
    assert space.history == stored - space.live > 0
    assert space.file == path.stat().st_size - 32 and space.overhead > 0 and space.free >= 0
    assert [entry.size for entry in space.largest] == [size for size, _ in live[: space_usage.MAX_TOP_KEYS]]
    assert (
        sum(entry.revisions for entry in space.rewritten) == facts.revisions - space.keys - facts.tombstones
    )
    assert (space.kinds[0].name, space.kinds[0].keys) == ("configmaps", 69)
    groups = {group.name: group for group in space.groups}
    assert groups["deployments in prod"].prefix == "/kubernetes.io/deployments/prod/"
    assert (groups["namespaces"].keys, groups["clusterversions.config.openshift.io"].keys) == (2, 1)
    assert groups[space_usage.OTHER_KEYS_LABEL].prefix == ""


def test_measuring_in_shards_gives_the_same_result(path):
    whole, sharded = measure_snapshot(path), measure_snapshot(path, limit=10)
    assert (sharded.groups, sharded.rewritten) == (whole.groups, whole.rewritten)


def test_prefixes_beyond_the_limit_are_counted_together(path, monkeypatch):
    whole = measure_snapshot(path)
    monkeypatch.setattr(space_usage, "MAX_PREFIXES", 2)
    space = measure_snapshot(path)
    assert len(space.groups) <= 3 and (space.keys, space.live) == (whole.keys, whole.live)
    assert not any(group.prefix for group in space.groups)


def test_revision_bump_marker_is_not_counted_as_a_key(tmp_path):
    assert measure_snapshot(write_snapshot_file(tmp_path, BUMPED_SNAPSHOT)).keys == 4


def test_key_group_reports_no_prefix_if_the_prefix_would_also_match_other_keys():
    prefixes = (
        b"/kubernetes.io/events/",
        b"/kubernetes.io/events/prod/",
        b"/kubernetes.io/",
        b"/",
        b"/\xff/",
    )
    groups = space_usage._group_by_kind({prefix: [1, 1, 0] for prefix in prefixes})
    assert [group.prefix for group in groups if group.prefix] == ["/kubernetes.io/events/prod/"]


def test_measuring_stops_when_cancelled(path):
    with pytest.raises(Cancelled):
        space_usage.measure_space(path, lambda done, total: None, lambda: True)


def encode_stream(*pieces: bytes) -> bytes:
    lines = (json.dumps({"result": {"blob": base64.b64encode(piece).decode()}}) for piece in pieces)
    return "".join(f"{line}\n" for line in lines).encode()


def test_snapshot_stream_is_decoded_however_it_is_split():
    body = encode_stream(b"data", b"base", hashlib.sha256(b"database").digest())
    assert (
        b"".join(decode_snapshot(body[offset : offset + 7] for offset in range(0, len(body), 7)))
        == b"database"
    )


@pytest.mark.parametrize(
    "body",
    [
        b"",
        encode_stream(b"data", b"base"),
        encode_stream(b"data", hashlib.sha256(b"database").digest()),
        encode_stream(b"data") + b'{"error":{"message":"stopped"}}\n',
        b'{"result":{"blob":"x"}}\n',
    ],
)
def test_incomplete_or_corrupt_snapshot_stream_is_rejected(body):
    with pytest.raises(UnexpectedOutput):
        list(decode_snapshot([body]))


def test_space_command_measures_an_archive_and_its_growth_since_an_older_snapshot(tmp_path, capsys):
    before, after, archive = tmp_path / "before.db", tmp_path / "after.db", tmp_path / "backup.tar"
    before.write_bytes(BUMPED_SNAPSHOT)
    after.write_bytes(REAL_SNAPSHOTS[RECORDED_VERSIONS[0]])
    with tarfile.open(archive, "w") as packed:
        packed.add(after, "snapshot_2026-01-02_030405.db")
    assert main(["space", str(archive), "--since", str(before), "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    assert report["size"] == report["live"] + report["history"] + report["overhead"] + report["free"]
    assert sum(entry["size"] for entry in report["grown"]) == report["live"] - measure_snapshot(before).live
    assert (report["keys"], report["grown"][-1]["keys"]) == (74, -4)
    assert main(["space", str(after)]) == 0
    assert "configmaps in space-1" in capsys.readouterr().out
    assert main(["space", str(tmp_path)]) == 2, "several backups"


def test_space_command_prints_no_numbers_for_a_damaged_snapshot(path, capsys):
    path.write_bytes(path.read_bytes().replace(b"/prod/web", b"/prod/bew"))
    assert main(["space", str(path)]) == 2
    assert capsys.readouterr().out == ""
