"""The scripts that read and move the old data of a host that has come back, in a real shell."""

import fcntl
import os
import subprocess
import time

import pytest

from etcdtui.openshift.host.host_output import parse_member_ids
from etcdtui.procedures.restore.returning.host_data import parse_host_data
from etcdtui.shell import load_script

HOUR = 3600


def run_script(name, *args):
    argv = ["sh", "-c", load_script(f"restore/{name}"), "etcdtui", *map(str, args)]
    return subprocess.run(argv, capture_output=True, text=True, check=False)


def make_member(path, *, age=0):
    for name in ("snap/db", "snap/0001.snap", "wal/0001.wal"):
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        (path / name).touch()
        os.utime(path / name, (time.time() - age,) * 2)
    return path


def read_data(member, *targets):
    """The run started ten minutes ago."""
    first, *lines, last = run_script("member_directories", member, *targets).stdout.splitlines()
    assert (first, last) == ("state", "end")
    return parse_host_data(lines, run_seconds=600)


@pytest.fixture
def member(tmp_path):
    return tmp_path / "etcd data/member"


def test_old_data_counts_as_used_once_etcd_has_it_open_or_has_written_it(member):
    make_member(member, age=HOUR)
    data = read_data(member)
    assert not data.was_used(data.find_old(str(member)))
    with (member / "snap/db").open() as database:
        fcntl.flock(database, fcntl.LOCK_EX)
        assert read_data(member).find_old(str(member)).is_open
    (member / "wal/0001.wal").touch()
    data = read_data(member)
    assert data.was_used(old := data.find_old(str(member))) and not old.is_open


def test_data_of_a_new_member_is_not_old_but_the_archive_beside_it_is(member):
    archive = make_member(member.with_name("member-removed-archive-2026"), age=HOUR)
    make_member(member)
    assert [directory.path for directory in read_data(member).old_directories] == [str(archive)]


def test_data_from_the_future_of_a_clock_that_was_reset_is_old_and_unused():
    data = parse_host_data(["host a", "now 1000", "data 1790000000 1799000000 closed /member"], 600)
    assert not data.was_used(data.find_old("/member"))


def test_reading_creates_no_file(member):
    member.mkdir(parents=True)
    assert not read_data(member, member.with_name("missing")).directories[0].is_open
    assert list(member.parent.rglob("*")) == [member]


@pytest.mark.parametrize("is_moved", [True, False])
def test_only_the_data_that_was_read_is_moved(member, tmp_path, is_moved):
    (old,) = read_data(make_member(member, age=HOUR)).old_directories
    if not is_moved:
        member.rename(member.with_name("archive"))
        make_member(member)
    targets = (tmp_path / "etcd-restore", member.with_name("member-restore"))
    assert run_script("move_old_data", member, *targets, old.created_at).returncode == 0
    assert (member.exists(), (targets[0] / "snap/db").exists()) == (not is_moved, is_moved)


def test_move_overwrites_nothing_and_says_so(member, tmp_path):
    (old,) = read_data(make_member(member, age=HOUR)).old_directories
    target = make_member(tmp_path / "etcd-restore")
    result = run_script("move_old_data", member, target, member.with_name("x"), old.created_at)
    assert result.returncode == 1 and "already exists" in result.stderr and member.exists()


def test_former_members_of_each_restore_are_added_to_a_private_file(tmp_path):
    for member_ids in (("a2", "a3"), ("b4",)):
        assert run_script("former_members", tmp_path / "former", *member_ids).returncode == 0
    lines = (tmp_path / "former").read_text().splitlines()
    assert parse_member_ids([*lines, "", "not hex", "f" * 17]) == (0xA2, 0xA3, 0xB4)
    assert (tmp_path / "former").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("lines", [(), ("host a",), ("host a", "now x"), ("host a", "now 1", "data 1 open")])
def test_garbled_output_is_no_answer(lines):
    assert parse_host_data(lines, 0) is None
