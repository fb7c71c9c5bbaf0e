"""The host scripts on a real /var/tmp that is full or read-only."""

import subprocess
from pathlib import Path

import pytest

from etcdtui.errors import CommandFailed
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import parse_full_probe
from etcdtui.openshift.host.host_scripts import build_full_probe_script
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import build_report_script, parse_report
from etcdtui.remote.background_jobs import Job, start_job
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockClaim, acquire_lock
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.tier("ci")


class FilledMountRunner(LocalRunner):
    """Runs each command in its own mount namespace, in which ``directory`` is a tmpfs with 64K written."""

    def __init__(self, directory: Path, options: str) -> None:
        super().__init__()
        directory.mkdir(parents=True)
        script = (
            'mount -t tmpfs -o "$1" test "$0" || exit; shift; head -c 64k /dev/zero 2>&- >"$0/f"; exec "$@"'
        )
        self._prefix = ("unshare", "-m", "sh", "-c", script, str(directory), options)
        if subprocess.run(("env", *self._prefix, "true"), capture_output=True).returncode:
            pytest.skip("mounting needs root and unshare")

    def run(self, argv, **options):
        return super().run((*self._prefix, *argv), **options)


@pytest.mark.parametrize(
    ("options", "fault"),
    [("size=64k", "is on a full disk"), ("nr_inodes=2", "is on a full disk"), ("ro", "is not writable")],
)
def test_jobs_locks_and_probes_name_the_same_fault(tmp_path, options, fault):
    runner, layout = FilledMountRunner(tmp_path / "var/tmp", options), Layout(root=str(tmp_path), sudo=())
    directory = layout.resolve(layout.jobs)
    with pytest.raises(CommandFailed, match=fault) as raised:
        start_job(runner, Job("job", directory, ("true",)), WAIT_TIMEOUT)
    assert "layout.jobs" in raised.value.hint
    with pytest.raises(CommandFailed, match=fault):
        acquire_lock(runner, layout, LockClaim("run", "me", "Restore", "lab"), WAIT_TIMEOUT)
    report = runner.run(build_report_script(layout, "m1", ""), timeout=WAIT_TIMEOUT).stdout_text()
    assert parse_report(report).job_directory_fault.endswith(fault)
    probe = runner.run(build_full_probe_script(layout), timeout=WAIT_TIMEOUT).stdout
    assert parse_full_probe(probe, RequestTimes(0.0, 0.0)).job_directory_fault.endswith(fault)
