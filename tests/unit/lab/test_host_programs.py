"""The lab takes its hosts' programs from the user's PATH, and does not start without them."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import etcdtui
from etcdtui.errors import CommandFailed
from etcdtui.lab import demo, host_files, paths, up
from etcdtui.lab.host_programs import OPTIONAL_PROGRAMS, REQUIRED_PACKAGES, find_host_programs
from etcdtui.lab.hosts import manifests
from tests.support.shell_programs import list_programs

REQUIRED = {name for package in REQUIRED_PACKAGES for name in package.programs.split()}
STAND_INS = {"chronyc", "crictl", "hostname", "journalctl", "oc", "sudo", "systemctl"}
ETCD_IMAGE = {"etcd", "etcdctl", "etcdutl"}
SUBSTITUTES = {"curl", "python3", "shasum"}  # for oc, openssl and sha256sum


@pytest.fixture
def programs(tmp_path, monkeypatch):
    """The only directory on PATH, with exactly the required programs."""
    directory = tmp_path / "programs"
    directory.mkdir()
    for name, path in find_host_programs().items():
        if name in REQUIRED:
            (directory / name).symlink_to(path)
    monkeypatch.setenv("PATH", str(directory))
    monkeypatch.setattr(sys, "platform", "linux")
    return directory


def write_program(path, output):
    path.parent.mkdir(exist_ok=True)
    path.unlink(missing_ok=True)
    path.write_text(f"#!/bin/sh\necho '{output}'\n")
    path.chmod(0o755)


def test_every_program_that_a_script_runs_is_listed():
    package = Path(etcdtui.__file__).parent
    templates = (
        file for file in (package / "lab/files").iterdir() if file.is_file() and file.suffix != ".py"
    )
    scripts = [file.read_text() for file in (*(package / "shell").rglob("*.sh"), *templates)]
    scripts += [text for name, text in vars(manifests).items() if name.endswith("_SCRIPT")]
    used = list_programs(scripts)
    assert used - REQUIRED - {*OPTIONAL_PROGRAMS} == STAND_INS | ETCD_IMAGE | SUBSTITUTES
    assert REQUIRED - used == {"test"}  # which a step runs without a script


def test_lab_without_timeout_names_it_and_starts_nothing(programs, tmp_path):
    (programs / "timeout").unlink()
    lab = demo.Lab(directory=tmp_path / "lab")
    with pytest.raises(CommandFailed, match="timeout is not on PATH") as caught:
        lab.start()
    assert "coreutils" in caught.value.hint and lab.pid == 0
    lines = []
    assert up.run_lab(tmp_path / "lab", report=lines.append) == up.EXIT_FAILED
    assert lines == [str(caught.value)] and not (tmp_path / "lab").exists()


@pytest.mark.parametrize(
    ("name", "version", "formula"),
    [
        ("stat", "stat (uutils coreutils) 0.2.2", "coreutils"),
        ("sed", "This is not GNU sed version 4.0", "gnu-sed"),
        ("grep", "grep (BSD grep, GNU compatible) 2.6.0-FreeBSD", "grep"),
    ],
)
def test_program_of_another_maker_is_refused(programs, monkeypatch, name, version, formula):
    write_program(programs / name, version)
    monkeypatch.setattr("platform.system", lambda: "Darwin")
    with pytest.raises(CommandFailed, match=f"{name} is not from GNU") as caught:
        find_host_programs()
    assert caught.value.hint.endswith(f"brew install {formula}")


@pytest.mark.parametrize("path", ["gnubin/stat", "programs/gstat", "programs/gnustat"])
def test_gnu_program_is_found_behind_another_or_with_a_prefix(programs, tmp_path, monkeypatch, path):
    write_program(programs / "stat", "usage: stat")
    write_program(tmp_path / path, "stat (GNU coreutils) 9.5")
    monkeypatch.setenv("PATH", f"{programs}:{tmp_path}/gnubin")
    assert find_host_programs()["stat"] == str(tmp_path / path)


def test_host_gets_the_listed_programs_of_the_user_and_no_others(programs, tmp_path):
    write_program(programs / "timeout", "timeout (GNU coreutils) of the user")
    for name in (*STAND_INS, *ETCD_IMAGE, "python3"):
        write_program(programs / name, "real")
    layout = paths.create_layout(tmp_path, node_count=1, identity="x", user="core", etcd_version="3.5.1")
    (node,) = layout.nodes
    system_path = host_files.prepare_system_path(layout, find_host_programs())
    host_files.write_host_files(layout, node, system_path)
    environment = host_files.get_session_environment(layout, node, system_path)

    assert "of the user" in subprocess.check_output(["sudo", "timeout"], env=environment, text=True)
    found = {
        name: shutil.which(name, path=environment["PATH"]) for name in (*STAND_INS, *ETCD_IMAGE, "python3")
    }
    assert {Path(found[name]).parent for name in STAND_INS} == {node.local_path(paths.BIN_DIR)}
    assert not any(found[name] for name in ETCD_IMAGE)
    assert not found["python3"] or Path(found["python3"]).resolve().parent != programs
