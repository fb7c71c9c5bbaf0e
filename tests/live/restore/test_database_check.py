"""What the check on a host finds with a real shell and etcd's own tools, beside the full verification."""

import hashlib
import random
from pathlib import Path

import pytest

from etcdtui.child_processes.etcd_binaries import find_binaries
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, PagedFile
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.position import read_newest_keys
from etcdtui.etcd.snapshot.revisions import REVISION_BYTES
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.openshift.paths import Layout
from etcdtui.remote import database_check
from etcdtui.remote.database_check import CheckNotRun, check_database_on_host
from etcdtui.remote.local import LocalRunner
from tests.support.backups import snapshot_files as files

pytestmark = pytest.mark.live
CI = pytest.mark.tier("ci")
SNAPSHOT = files.REAL_SNAPSHOTS["3.5.1"]
INTACT = {**files.REAL_SNAPSHOTS, "bumped": files.BUMPED_SNAPSHOT, "openshift": files.OPENSHIFT_SNAPSHOT}
FIPS_CRASH = "printf 'panic: opensslcrypto: FIPS mode\\ncrypto/internal/backend.init.0()\\n' >&2; exit 2"


class Host:
    def __init__(self, root):
        self.root, self.layout = root, Layout(root=str(root), sudo=())
        self.tool = root / self.layout.client_tools.lstrip("/") / "etcdutl"
        self.tool.parent.mkdir(parents=True)
        binaries = find_binaries()
        self.install_tool(f'exec "{binaries.etcdutl or binaries.etcdctl}" "$@"')

    def install_tool(self, command):
        self.tool.write_text(f"#!/bin/sh\n{command}\n")
        self.tool.chmod(0o700)

    def check(self, data, name="snapshot.db"):
        path = files.write_snapshot_file(self.root, data, name)
        return check_database_on_host(LocalRunner(), self.layout, str(path))

    def accepts(self, data):
        try:
            return self.check(data).has_digest
        except DamagedDatabase, CheckNotRun:
            return False

    def verify_fully(self, data):
        return verify_snapshot(files.write_snapshot_file(self.root, data))


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


@CI
@pytest.mark.parametrize("name", INTACT)
def test_intact_snapshot_has_the_facts_and_keys_of_the_full_verification(host, name):
    checked, full = host.check(INTACT[name]), host.verify_fully(INTACT[name])
    assert (checked.size, checked.sha256, checked.facts.revision) == (
        full.size,
        full.sha256,
        full.facts.revision,
    )
    assert (checked.facts.members, checked.facts.openshift) == (full.facts.members, full.facts.openshift)
    path = host.root / "snapshot.db"
    with PagedFile(path) as pages, SnapshotReader(path) as reader:
        assert read_newest_keys(pages, 8) == list(reader.iter_live_keys())[::-1][:8]


@CI
def test_database_file_is_described_as_the_snapshot_that_it_becomes(host):
    database = files.make_database_file(SNAPSHOT, 10, 11, reserved_pages=3)
    assert host.check(database, "db").sha256 == hashlib.sha256(files.append_digest(database)).hexdigest()


@CI
def test_damage_that_etcdutl_accepts_is_found_by_the_other_checks(host):
    for data in (
        SNAPSHOT[:-32],
        SNAPSHOT.replace(b"3.5.0", b"2.5.0"),
        files.recompute_digest(SNAPSHOT + bytes(files.PAGE_SIZE)),
        files.with_page(SNAPSHOT, 1, bytes(files.PAGE_SIZE)),
        files.recompute_digest(SNAPSHOT.replace(b"members", b"membert")),
    ):
        with pytest.raises(DamagedDatabase):
            host.check(data)


@CI
@pytest.mark.parametrize(
    "tool",
    [
        FIPS_CRASH,
        "exit 127",
        "exit 124",
        "echo Usage",
        "kill -9 $$",
        "echo fatal error: out of memory; exit 2",
    ],
)
def test_tool_without_a_result_neither_passes_nor_condemns_the_file(host, tool):
    host.install_tool(f'[ "$1" = version ] && exit; {tool}')
    with pytest.raises(CheckNotRun):
        host.check(SNAPSHOT)


@CI
def test_tool_that_does_not_start_is_taken_from_the_image_again(host):
    in_image = host.tool.rename(host.root / "in-image")
    host.install_tool(FIPS_CRASH)
    host.tool.with_name("etcdctl").symlink_to(host.tool)
    with pytest.raises(CheckNotRun, match="does not start: panic: opensslcrypto"):
        host.check(SNAPSHOT)
    scripts = {
        host.layout.etcd_env: "",
        host.layout.common_tools: f"dl_etcdctl() {{ cp {in_image} {host.tool}; }}",
    }
    for path, text in scripts.items():
        assert Path(path).is_relative_to(host.root)
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        Path(path).write_text(text)
    assert host.accepts(SNAPSHOT)


@CI
def test_garbled_entry_under_a_valid_checksum_needs_the_full_verification(host):
    """The plan names this limit."""
    garbled = files.with_entry(SNAPSHOT, 2, offset=REVISION_BYTES, content=b"\x3a")
    assert host.accepts(garbled) and not host.verify_fully(garbled).is_good


def test_every_zeroed_page_in_use_is_damage_despite_a_valid_checksum(host):
    for number in range(len(SNAPSHOT) // files.PAGE_SIZE):
        data = files.with_page(SNAPSHOT, number, bytes(files.PAGE_SIZE))
        if not host.verify_fully(data).is_good:
            with pytest.raises(DamagedDatabase):
                host.check(data)


def test_random_damage_after_the_snapshot_was_saved_never_passes(host, monkeypatch):
    monkeypatch.setattr(database_check, "MIN_PASS_TIMEOUT", 5)
    for seed in range(60):
        data = files.damage_randomly(SNAPSHOT, random.Random(seed))
        assert data == SNAPSHOT or not host.accepts(data), seed
