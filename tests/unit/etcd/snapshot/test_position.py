"""Reading a database's raft index, term and revision from a few pages, locally and on a host."""

import shutil
import struct
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from etcdtui.errors import NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, PagedFile, UnreadableDatabase, fnv64a
from etcdtui.etcd.snapshot.bbolt_pages import Leaf, parse_inline_leaf
from etcdtui.etcd.snapshot.leases import find_last_renewal
from etcdtui.etcd.snapshot.position import read_position
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.remote.etcd_data import MAX_READ_ATTEMPTS, read_cluster_version_on_host, read_database_position
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import CommandResult
from tests.support.backups.snapshot_files import (
    OPENSHIFT_SNAPSHOT,
    REAL_SNAPSHOTS,
    SNAPSHOT_OPENSHIFT_ID,
    write_snapshot_file,
)
from tests.support.bbolt_pages import encode_key_value, encode_lease, pack_inline_bucket


@pytest.fixture(params=sorted(REAL_SNAPSHOTS))
def data_directory(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """The data directory of a stopped member."""
    directory = tmp_path / "etcd" / "member" / "snap"
    directory.mkdir(parents=True)
    (directory / "db").write_bytes(REAL_SNAPSHOTS[request.param][:-32])
    return tmp_path / "etcd"


def test_raft_position_read_from_a_few_pages_matches_that_from_a_full_verification(data_directory):
    path = data_directory / "member" / "snap" / "db"
    facts = verify_snapshot(path).facts
    assert facts is not None
    with PagedFile(path) as file:
        position = read_position(file)
    assert (position.index, position.term) == (facts.consistent_index, facts.term)
    assert position.revision == facts.last_revision
    assert set(position.members) == {member.id for member in facts.members}


class CountingRunner(LocalRunner):
    """A local runner that counts the bytes read and calls a hook before each command."""

    def __init__(self, before: Callable[[int], None] = lambda command_count: None) -> None:
        super().__init__("masternode2")
        self.bytes_read = self.command_count = 0
        self._before = before

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        self.command_count += 1
        self._before(self.command_count)
        result = super().run(argv, timeout=timeout, stdin=stdin)
        self.bytes_read += len(result.stdout)
        return result


def test_reading_the_raft_position_on_a_host_transfers_only_a_few_pages(data_directory):
    path = data_directory / "member" / "snap" / "db"
    with path.open("r+b") as file:
        # Grow the file as bbolt does, with unused space after the last page.
        file.truncate(256 << 20)
    runner = CountingRunner()
    on_disk = read_database_position(runner, (), str(data_directory))
    with PagedFile(path) as local:
        assert on_disk.position == read_position(local)
    assert on_disk.size == 256 << 20
    assert runner.bytes_read < 200_000


def test_damaged_and_missing_databases_raise_different_errors(data_directory):
    path = data_directory / "member" / "snap" / "db"
    data = path.read_bytes()
    path.write_bytes(b"\0" * len(data))
    with pytest.raises(DamagedDatabase, match="database on masternode2 is damaged"):
        read_database_position(CountingRunner(), (), str(data_directory))
    shutil.rmtree(data_directory / "member")
    with pytest.raises(NotFound, match=r"no etcd database in .* on masternode2"):
        read_database_position(CountingRunner(), (), str(data_directory))


def test_read_is_retried_up_to_a_limit_when_the_database_changes(data_directory):
    path = data_directory / "member" / "snap" / "db"
    first = path.read_bytes()
    metas = [first[page * 4096 + 16 : page * 4096 + 80] for page in (0, 1)]
    newer = max(metas, key=lambda meta: struct.unpack_from("<Q", meta, 48))

    def commit() -> None:
        """Overwrite the older meta page with a newer transaction that has the same content."""
        content = bytearray(path.read_bytes())
        ids = [struct.unpack_from("<Q", content, page * 4096 + 64)[0] for page in (0, 1)]
        meta = bytearray(newer)
        struct.pack_into("<Q", meta, 48, max(ids) + 1)
        struct.pack_into("<Q", meta, 56, fnv64a(bytes(meta[:56])))
        start = ids.index(min(ids)) * 4096 + 16
        content[start : start + 64] = meta
        path.write_bytes(bytes(content))

    with PagedFile(path) as local:
        expected = read_position(local)
    changed_once = CountingRunner(lambda number: commit() if number == 5 else None)
    assert read_database_position(changed_once, (), str(data_directory)).position == expected
    always_changing = CountingRunner(lambda number: commit())
    with pytest.raises(UnreadableDatabase, match="changing faster than it can be read"):
        read_database_position(always_changing, (), str(data_directory))
    assert always_changing.command_count > MAX_READ_ATTEMPTS


def make_leaf(*entries: tuple[str, bytes]) -> Leaf:
    values = [encode_key_value(key.encode(), 5, len(value)) + value for key, value in entries]
    bucket = pack_inline_bucket([(bytes([n]), value, len(value)) for n, value in enumerate(values)])
    return parse_inline_leaf(bucket)


LEASE_KEY = "/kubernetes.io/leases/kube-node-lease/masternode1"


@pytest.mark.parametrize(
    "lease",
    [encode_lease(1_700_000_000), b'{"spec": {"renewTime": "2023-11-14T22:13:20.000000Z"}}'],
    ids=["protobuf", "json"],
)
@pytest.mark.parametrize("other", [b"", b"k8s\0\xff", b"k8s:enc:aescbc:v1:", b"[1]", b'{"spec": {}}'])
def test_data_is_dated_by_its_last_lease_that_has_a_time(lease, other):
    page = make_leaf(
        (LEASE_KEY, encode_lease(1_600_000_000)),
        (LEASE_KEY, lease),
        (LEASE_KEY, other),
        ("/kubernetes.io/configmaps/default/lease", encode_lease(1_800_000_000)),
    )
    assert find_last_renewal(page) == 1_700_000_000


def test_database_without_a_lease_has_no_time_although_its_file_is_new(data_directory):
    assert read_database_position(CountingRunner(), (), str(data_directory)).position.last_write_time is None


def test_newest_cluster_version_is_found_on_the_host_without_transferring_the_file(tmp_path):
    path, runner = write_snapshot_file(tmp_path, OPENSHIFT_SNAPSHOT + bytes(64 << 20)), CountingRunner()
    assert read_cluster_version_on_host(runner, (), str(path)) == ClusterVersion(
        SNAPSHOT_OPENSHIFT_ID, "4.16.3"
    )
    assert runner.bytes_read < 20_000


def test_cluster_version_is_absent_from_plain_etcd_and_unknown_for_an_unreadable_file(tmp_path):
    path = write_snapshot_file(
        tmp_path, REAL_SNAPSHOTS["3.4.23"].replace(b"clusterversions", b"somethingorelse")
    )
    assert read_cluster_version_on_host(CountingRunner(), (), str(path)) == ClusterVersion()
    assert read_cluster_version_on_host(CountingRunner(), (), f"{path}.gone") is None
