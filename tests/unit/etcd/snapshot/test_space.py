"""The space usage of a snapshot: measuring it, streaming it from etcd's gateway, and `etcdtui space`."""

from __future__ import annotations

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
from etcdtui.model.cluster.database_usage import SpaceUsage
from tests.recorded import VERSIONS
from tests.snapshotfiles import RAISED, REAL, written


@pytest.fixture(params=VERSIONS)
def path(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    return written(tmp_path, REAL[request.param])


def measure(path: Path, limit: int = space_usage.MAX_ENTRIES_PER_PASS) -> SpaceUsage:
    return space_usage.measure_space(path, lambda done, total: None, lambda: False, limit)


def test_space_agrees_with_contents_and_verification(path: Path) -> None:
    space, facts = measure(path), verify_snapshot(path).facts
    with SnapshotReader(path) as contents:
        live = sorted(((entry.size, entry.text) for entry in contents.iter_live_keys()), reverse=True)
        stored = sum(sum(page.value_sizes) for page in contents.iter_leaves_backwards())
    assert facts is not None
    assert (space.keys, space.live) == (facts.live_keys, sum(size for size, _ in live))
    assert space.history == stored - space.live > 0
    assert space.file == path.stat().st_size - 32 and space.overhead > 0 and space.free >= 0
    assert [one.size for one in space.largest] == [size for size, _ in live[: space_usage.MAX_TOP_KEYS]]
    assert sum(one.revisions for one in space.rewritten) == facts.revisions - space.keys - facts.tombstones
    assert (space.kinds[0].name, space.kinds[0].keys) == ("configmaps", 69)
    groups = {group.name: group for group in space.groups}
    assert groups["deployments in prod"].prefix == "/kubernetes.io/deployments/prod/"
    assert (groups["namespaces"].keys, groups["clusterversions.config.openshift.io"].keys) == (2, 1)
    assert groups[space_usage.OTHER_KEYS_LABEL].prefix == ""


def test_space_is_the_same_in_shares(path: Path) -> None:
    whole, shared = measure(path), measure(path, limit=10)
    assert (shared.groups, shared.rewritten) == (whole.groups, whole.rewritten)


def test_folders_beyond_the_limit_are_counted_together(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    whole = measure(path)
    monkeypatch.setattr(space_usage, "MAX_PREFIXES", 2)
    space = measure(path)
    assert len(space.groups) <= 3 and (space.keys, space.live) == (whole.keys, whole.live)
    assert not any(group.prefix for group in space.groups)


def test_marker_of_a_raised_revision_is_not_counted(tmp_path: Path) -> None:
    assert measure(written(tmp_path, RAISED)).keys == 4


def test_prefix_is_withheld_where_it_selects_other_keys() -> None:
    folders = (b"/kubernetes.io/events/", b"/kubernetes.io/events/prod/", b"/kubernetes.io/", b"/", b"/\xff/")
    groups = space_usage._group_by_kind({folder: [1, 1, 0] for folder in folders})
    assert [group.prefix for group in groups if group.prefix] == ["/kubernetes.io/events/prod/"]


def test_measuring_stops_when_cancelled(path: Path) -> None:
    with pytest.raises(Cancelled):
        space_usage.measure_space(path, lambda done, total: None, lambda: True)


def encode_stream(*pieces: bytes) -> bytes:
    lines = (json.dumps({"result": {"blob": base64.b64encode(piece).decode()}}) for piece in pieces)
    return "".join(f"{line}\n" for line in lines).encode()


def test_stream_gives_the_database_however_it_is_split() -> None:
    body = encode_stream(b"data", b"base", hashlib.sha256(b"database").digest())
    assert b"".join(decode_snapshot(body[at : at + 7] for at in range(0, len(body), 7))) == b"database"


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
def test_stream_that_is_not_whole_is_refused(body: bytes) -> None:
    with pytest.raises(UnexpectedOutput):
        list(decode_snapshot([body]))


def test_command_measures_an_archive_and_what_grew(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    before, after, archive = tmp_path / "before.db", tmp_path / "after.db", tmp_path / "backup.tar"
    before.write_bytes(RAISED)
    after.write_bytes(REAL[VERSIONS[0]])
    with tarfile.open(archive, "w") as packed:
        packed.add(after, "snapshot_2026-01-02_030405.db")
    assert main(["space", str(archive), "--since", str(before), "--json"]) == 0
    told = json.loads(capsys.readouterr().out)
    assert told["size"] == told["live"] + told["history"] + told["overhead"] + told["free"]
    assert sum(one["size"] for one in told["grown"]) == told["live"] - measure(before).live
    assert (told["keys"], told["grown"][-1]["keys"]) == (74, -4)
    assert main(["space", str(after)]) == 0
    assert "configmaps in space-1" in capsys.readouterr().out
    assert main(["space", str(tmp_path)]) == 2, "several backups"


def test_command_gives_no_numbers_of_a_damaged_snapshot(
    path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path.write_bytes(path.read_bytes().replace(b"/prod/web", b"/prod/bew"))
    assert main(["space", str(path)]) == 2
    assert capsys.readouterr().out == ""
