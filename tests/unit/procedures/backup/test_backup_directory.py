"""A backup directory that refuses writes is named as the cause: by doctor, before the script, and after."""

from contextlib import closing

import pytest

from etcdtui.etcd.stderr_causes import find_last_error_line
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.backup.checks import check_backup_access
from etcdtui.procedures.backup.script_errors import make_error_explainer
from etcdtui.procedures.engine.jobs.job_follower import CommandOutcome, describe_command_failure
from etcdtui.remote.local import LocalRunner
from tests.support.procedures.fakes import make_job_step

ARCHIVE = "/backup/static_kuberesources_2026-09-21_020000.tar.gz"
CAUSE = f"tar (child): {ARCHIVE}: Cannot open: Permission denied"
TAR_OUTPUT = f"""found latest etcd: /etc/kubernetes/static-pod-resources/etcd-pod-3
{CAUSE}
tar (child): Error is not recoverable: exiting now
tar: {ARCHIVE}: Wrote only 4096 of 10240 bytes
tar: Child returned status 2
tar: Error is not recoverable: exiting now
"""


def test_directory_is_checked_without_being_created(tmp_path):
    (tmp_path / "file").touch()
    with closing(LocalRunner("here")) as runner:
        new, blocked, no_script = (
            check_backup_access(runner, (), "here", script, str(tmp_path / directory))
            for script, directory in (("/bin/sh", "new/a"), ("/bin/sh", "file/a"), ("/missing", "new"))
        )
    assert new.allowed and not (tmp_path / "new").exists()
    assert blocked.code is Refusal.DIRECTORY_UNWRITABLE
    assert not no_script.allowed and "/missing" in no_script.reason


@pytest.mark.parametrize(
    "output",
    [
        TAR_OUTPUT,
        "mkdir: cannot create directory ‘/backup’: Operation not permitted",
        "Error: could not open it (open /backup/snapshot_1.db.part: permission denied)",
    ],
)
def test_refused_write_names_the_directory_and_its_setting(output):
    message = make_error_explainer("m1", "/backup", "cluster-backup.sh")(2, output)
    assert "/backup on m1 is not writable" in message and "layout.backups" in message


def test_failed_command_is_quoted_by_its_first_error():
    output = (
        "starting\ncp: cannot create a: Disk quota exceeded\n" + "chmod: a: No such file\n" * 9 + "giving up"
    )
    message = describe_command_failure(make_job_step(), CommandOutcome(1, output))
    assert ": cp: cannot create a: Disk quota exceeded / " in message and message.endswith("giving up")


def test_consequences_hide_no_cause_and_stand_in_for_a_missing_one():
    assert find_last_error_line(TAR_OUTPUT) == CAUSE
    assert find_last_error_line("starting\ntar: Child returned status 2") == "tar: Child returned status 2"
