"""The scripts of a disk repair and of an undo, on a real file system without a free block or inode."""

import subprocess

import pytest

from etcdtui.errors import CommandFailed, NotAllowed
from etcdtui.model.cluster.storage.disk_contents import PathSize
from etcdtui.openshift.host.disk_usage import build_remove_command, build_usage_script, parse_usage
from etcdtui.openshift.host.probe_output import parse_member_probe
from etcdtui.openshift.host.probe_scripts import build_member_script
from etcdtui.openshift.paths import Layout
from etcdtui.remote import lock
from etcdtui.remote.background_jobs import is_full_disk_error
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockClaim, LockResult
from etcdtui.remote.lock_guard import GuardedRunner
from etcdtui.shell import load_script
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.tier("ci")

MOUNT = 'mount -t tmpfs -o size=4m,nr_inodes=40 test "$0"'
FILL = """cd "$0"; mkdir -p var/log/audit var/lib/etcd var/lib/etcd-replaced-x
head -c 64k /dev/zero >var/lib/etcd-replaced-x/db
cat /dev/zero >var/log/audit/log
while mktemp -p .; do :; done"""
RESTORE = LockClaim("restore-1", "jane@laptop", "Restore prod from the backup", "prod")


class SmallDiskRunner(LocalRunner):
    """Runs commands in the mount namespace of a process."""

    def __init__(self, pid, root):
        super().__init__()
        self._prefix = ("nsenter", "-m", "-t", str(pid), "env", f"TMPDIR={root}")
        self.layout = Layout(root=str(root), sudo=())

    def run(self, argv, *, timeout=WAIT_TIMEOUT, **options):
        return super().run((*self._prefix, *argv), timeout=timeout, **options)

    def fill_disk(self):
        self.run(("sh", "-c", FILL, self.layout.root))


@pytest.fixture
def host(tmp_path):
    argv = ("env", "unshare", "-m", "sh", "-c", f"{MOUNT} && echo mounted && cat", tmp_path)
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        if not process.stdout.readline():
            pytest.skip("mounting needs root and unshare")
        yield SmallDiskRunner(process.pid, tmp_path)


def test_repair_on_a_full_disk_measures_and_deletes_without_a_lock(host):
    layout = host.layout
    host.fill_disk()
    probe = parse_member_probe(host.run(build_member_script(layout, 5)).stdout, "m1", layout)
    usage = parse_usage(tuple(host.run(build_usage_script(layout)).stdout_text().splitlines()))
    assert probe.disk.is_full and probe.disk_contents == usage.contents
    assert usage.contents.directories[0].path == layout.resolve("/var/log/audit")
    old_data = layout.resolve("/var/lib/etcd-replaced-x")
    assert usage.old_member_data == (PathSize(old_data, 64 << 10),)
    with pytest.raises(CommandFailed) as raised:
        lock.acquire_lock(host, layout, RESTORE, WAIT_TIMEOUT)
    assert is_full_disk_error(raised.value)
    guarded = GuardedRunner(host, layout, "repair-1", False, lambda: None)
    assert guarded.run(build_remove_command(layout, (old_data,)), timeout=WAIT_TIMEOUT).ok
    assert not host.run(("test", "-e", old_data)).ok


@pytest.mark.parametrize("title", ["Undo", "Undo the restore of prod from the backup"])
def test_undo_on_a_full_disk_replaces_the_lock_and_moves_the_data_back(host, title):
    layout, undo = host.layout, LockClaim("undo-1", "jane@laptop", title, "prod")
    lock.acquire_lock(host, layout, RESTORE, WAIT_TIMEOUT)
    host.fill_disk()
    assert lock.acquire_lock(host, layout, undo, WAIT_TIMEOUT).result is LockResult.HELD
    assert lock.break_stale_lock(host, layout, undo, RESTORE.run, "", WAIT_TIMEOUT).result is LockResult.HELD
    with pytest.raises(CommandFailed) as raised:
        lock.borrow_lock(host, layout, undo, RESTORE.run, WAIT_TIMEOUT)
    assert is_full_disk_error(raised.value)
    assert lock.take_over_lock(host, layout, undo, RESTORE.run, WAIT_TIMEOUT).result is LockResult.TAKEN
    reply = lock.acquire_lock(host, layout, undo, WAIT_TIMEOUT, b"progress\n")
    assert (reply.result, reply.lock.title) == (LockResult.MINE, title)
    data = layout.resolve(layout.data)
    move = ("sh", "-c", load_script("restore/move_back"), "sh", f"{data}/member", f"{data}-replaced-x")
    with pytest.raises(NotAllowed):
        GuardedRunner(host, layout, RESTORE.run, True, lambda: None).run(move, timeout=WAIT_TIMEOUT)
    assert GuardedRunner(host, layout, undo.run, True, lambda: None).run(move, timeout=WAIT_TIMEOUT).ok
    assert host.run(("test", "-s", f"{data}/member/db")).ok
    assert lock.release_lock(host, layout, undo.run, WAIT_TIMEOUT).result is LockResult.GONE
