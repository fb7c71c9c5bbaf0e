"""Validation of a background job's ID, directory and command."""

import pytest

from etcdtui.errors import ConfigError
from etcdtui.openshift.etcd_pod import build_exec_prefix
from etcdtui.remote.background_jobs import Job


@pytest.mark.parametrize("id", ["", "A", "a b", "../x", "-a", "a/b", "a\n", "ü", "a" * 101])
def test_invalid_job_id_is_refused(id):
    with pytest.raises(ConfigError, match="not a valid job ID"):
        Job(id, "/var/jobs", ("true",))


@pytest.mark.parametrize("directory", ["", "/", "//", "jobs", "/var/../etc"])
def test_invalid_job_directory_is_refused(directory):
    with pytest.raises(ConfigError, match="not a valid jobs directory"):
        Job("a", directory, ("true",))


def test_job_without_a_command_is_refused():
    with pytest.raises(ConfigError, match="no command"):
        Job("a", "/var/jobs", ())


def test_command_for_the_etcd_pod_is_refused_as_a_job():
    with pytest.raises(ConfigError, match="for etcd's pod"):
        Job("a", "/var/jobs", (*build_exec_prefix("etcd-m1"), "etcdctl", "defrag"))
