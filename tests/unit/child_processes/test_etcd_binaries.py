"""Which etcd a rehearsal uses."""

import os

import pytest

from etcdtui.child_processes import etcd_binaries
from etcdtui.child_processes.etcd_binaries import ETCD_DIR_VARIABLE, find_rehearsal_binaries


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Return a function that appends an etcd to PATH. The real package is installed too."""
    monkeypatch.delenv(ETCD_DIR_VARIABLE, raising=False)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr(etcd_binaries, "_SYSTEM_DIRECTORIES", ())
    monkeypatch.setattr(etcd_binaries, "_is_binary", os.path.isfile)

    def install_version(version, names=("etcd", "etcdctl", "etcdutl")):
        directory = tmp_path / (version or "broken")
        directory.mkdir()
        for name in names:
            (directory / name).write_text(f"#!/bin/sh\necho etcd Version: {version}\n")
            (directory / name).chmod(0o755)
        monkeypatch.setenv("PATH", f"{os.environ['PATH']}:{directory}")
        return directory

    return install_version


@pytest.mark.parametrize(
    ("installed", "needed", "chosen"),
    [
        (["3.5.16"], (3, 5), "3.5.16"),
        (["3.4.23"], (3, 4), "3.4.23"),
        (["3.4.23", "", "3.6.4", "3.5.16"], (3, 5), "3.6.4"),
        (["3.4.23"], (3, 5), "3.5.1"),
        ([], (3, 5), "3.5.1"),
    ],
)
def test_first_etcd_on_path_that_is_new_enough_is_preferred_to_the_package(
    install, installed, needed, chosen
):
    for version in installed:
        install(version)
    binaries = find_rehearsal_binaries(needed)
    assert (binaries.version, binaries.is_from_package) == (chosen, chosen == "3.5.1")


def test_etcd_that_cannot_restore_without_etcdutl_is_skipped(install):
    install("3.6.4", ("etcd", "etcdctl"))
    assert find_rehearsal_binaries((3, 5)).is_from_package


def test_etcd_in_the_working_directory_is_not_used(install, monkeypatch):
    monkeypatch.chdir(install("3.5.16"))
    monkeypatch.setenv("PATH", ":.")
    assert find_rehearsal_binaries((3, 5)).is_from_package


def test_named_directory_is_used_even_if_its_etcd_is_too_old(install):
    install("3.5.16")
    assert find_rehearsal_binaries((3, 5), install("3.4.23")).version == "3.4.23"
