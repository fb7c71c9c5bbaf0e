"""``etcdtui verify``: which local files it selects, what it compares them with, and its exit codes."""

import gzip
import json
import shutil
from pathlib import Path

import pytest

from etcdtui.cli import main
from tests.support.backups.local_backups import write_local_copy
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.clusters.run_starter import FakeTerminal
from tests.support.recorded_output import RECORDED_VERSIONS

OLD, NEW = RECORDED_VERSIONS
STAMP, LATER = "2026-11-23_020000", "2026-11-24_020000"
SNAPSHOT, RESOURCES = f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz"
MANIFEST = f"snapshot_{STAMP}.manifest.json"


def recompress_resources(directory: Path) -> None:
    path = directory / RESOURCES
    path.write_bytes(gzip.compress(gzip.decompress(path.read_bytes()), 9))


def replace_manifest_with_directory(directory: Path) -> None:
    (directory / MANIFEST).unlink()
    (directory / MANIFEST).mkdir()


def add_second_backup(directory: Path, *, bad: bool) -> None:
    """Add a second backup to the same directory."""
    source = Path(write_local_copy(directory.parent / "more", LATER, NEW).file_set.directory)
    for file in source.iterdir():
        shutil.copy(file, directory)
    if bad:
        (directory / f"snapshot_{LATER}.db").write_bytes(REAL_SNAPSHOTS[OLD])


@pytest.mark.parametrize(
    ("modify", "target", "code", "expected"),
    [
        (lambda f: None, "", 0, "is good"),
        (lambda f: None, SNAPSHOT, 0, "is good"),
        (lambda f: (f / MANIFEST).unlink(), "", 0, "is good"),
        (lambda f: (f / SNAPSHOT).write_bytes(REAL_SNAPSHOTS[NEW]), "", 1, "that was verified earlier"),
        (lambda f: (f / SNAPSHOT).write_bytes(REAL_SNAPSHOTS[NEW]), SNAPSHOT, 1, "that was verified earlier"),
        (recompress_resources, "", 1, "that was verified earlier"),
        (recompress_resources, RESOURCES, 1, "that was verified earlier"),
        (lambda f: (f / RESOURCES).unlink(), "", 1, "The resources file of 2026-11-23_020000 is missing"),
        (lambda f: (f / SNAPSHOT).unlink(), "", 1, "The snapshot of 2026-11-23_020000 is missing"),
        (lambda f: (f / RESOURCES).unlink(), SNAPSHOT, 0, "is good"),
        (lambda f: add_second_backup(f, bad=False), "", 0, "is good"),
        (lambda f: add_second_backup(f, bad=True), "", 1, "that was verified earlier"),
        (lambda f: (f / MANIFEST).write_text("[" * 200_000), "", 2, "is not valid JSON"),
        (lambda f: (f / MANIFEST).write_bytes(b"\xff\x00"), "", 2, "is not valid JSON"),
        (lambda f: (f / MANIFEST).write_text("{}"), "", 2, "is not valid:"),
        (lambda f: (f / MANIFEST).write_text(" " * 300_000), "", 2, "too large for a manifest"),
        (replace_manifest_with_directory, "", 2, "Is a directory"),
        (lambda f: None, "none", 64, "is not a file, a directory with a backup"),
        (lambda f: None, MANIFEST, 64, "is the manifest of a backup, not one of its files"),
    ],
)
def test_exit_code_and_message_match_the_state_of_the_files(modify, target, code, expected, tmp_path, capsys):
    (tmp_path / "more").mkdir()
    directory = Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)
    modify(directory)
    assert main.main(["verify", str(directory / target)]) == code
    output = capsys.readouterr()
    assert expected in output.out + output.err
    if code == 2 and target == "":
        assert f"{SNAPSHOT} is good" in output.out  # the good file is still reported
    if not output.err:
        assert main.main(["verify", "--json", str(directory / target)]) == code
        assert json.loads(capsys.readouterr().out)["good"] is (code == 0)


def test_path_in_the_home_of_an_unknown_user_is_a_usage_error(capsys):
    assert main.main(["verify", "~nosuch/x"]) == 64
    assert "that user has no home directory" in capsys.readouterr().err


def test_empty_path_is_a_usage_error(tmp_path, monkeypatch, capsys):
    """A script passes this when its variable is not set."""
    monkeypatch.chdir(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)
    assert main.main(["verify", ""]) == 64
    assert "etcdtui: An empty name is not a file" in capsys.readouterr().err


def test_snapshot_is_still_verified_when_the_resources_file_is_unreadable(tmp_path, capsys):
    directory = Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)
    (directory / RESOURCES).unlink()
    (directory / RESOURCES).mkdir()
    assert main.main(["verify", "--json", str(directory)]) == 2
    files = json.loads(capsys.readouterr().out)["files"]
    assert [file["good"] for file in files] == [True, None]
    assert "is not a file" in files[1]["verdict"]


def test_timestamp_argument_selects_every_backup_directory_with_that_timestamp(tmp_path, monkeypatch):
    config = tmp_path / "clusters.toml"
    host = '[[clusters.prod.hosts]]\nname = "m1"\naddress = "h"\n'
    config.write_text(f'[clusters.prod.backups]\ndirectory = "{tmp_path}"\n{host}')
    directory = Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)
    other = shutil.copytree(directory, directory.with_name(f"{STAMP}-masternode2"))
    assert main.main(["verify", "--config", str(config), STAMP]) == 0
    (other / SNAPSHOT).write_bytes(REAL_SNAPSHOTS[NEW])
    assert main.main(["verify", "--config", str(config), STAMP]) == 1


def test_output_includes_snapshot_metadata_besides_the_checks(tmp_path, capsys):
    directory = Path(write_local_copy(tmp_path, STAMP, NEW).file_set.directory)
    assert main.main(["verify", str(directory / SNAPSHOT), "--hash"]) == 0
    output = capsys.readouterr().out
    for title in ("raft", "history", "leases", "auth", "alarms", "etcd's hash"):
        assert f"  · {title}: " in output
    assert main.main(["verify", "--json", str(directory)]) == 0
    snapshot, resources = json.loads(capsys.readouterr().out)["files"]
    facts = snapshot["facts"]
    assert facts["revision"] > 0 and facts["auth"] == {"enabled": False, "users": 0, "roles": 0}
    assert facts["voters"] == [member["id"] for member in facts["members"]]
    assert facts["etcd_hash"] is None and resources["facts"] is None


@pytest.mark.parametrize("target", [f"{SNAPSHOT}.age", "."])
def test_encrypted_backup_is_reported_as_encrypted_rather_than_bad(target, tmp_path, capsys):
    for name in (SNAPSHOT, RESOURCES):
        (tmp_path / f"{name}.age").write_bytes(b"age-encryption.org/v1")
    for command in ("verify", "rehearse"):
        assert main.main([command, str(tmp_path / target)]) == 2
        output = capsys.readouterr().err
        assert "is encrypted" in output and f"etcdtui fetch {STAMP}" in output


def test_progress_is_shown_on_a_terminal(tmp_path, monkeypatch):
    monkeypatch.setattr("sys.stderr", screen := FakeTerminal())
    monkeypatch.setattr("etcdtui.cli.backup.verify.PROGRESS_INTERVAL", 0.0)
    directory = Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)
    assert main.main(["verify", str(directory)]) == 0
    assert f" of 96K  {SNAPSHOT}" in screen.getvalue() and screen.getvalue().endswith("\r\x1b[K")


def test_backup_is_found_by_timestamp_without_a_configured_cluster(tmp_path, monkeypatch, capsys):
    for name in ("XDG_DATA_HOME", "XDG_CONFIG_HOME", "HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    directory = tmp_path / "etcdtui" / "backups" / "prod"
    directory.mkdir(parents=True)
    write_local_copy(directory, STAMP, OLD)
    assert main.main(["verify", STAMP]) == 0
    assert "is good" in capsys.readouterr().out
    assert main.main(["verify", "--cluster", "stage", STAMP]) == 64
    assert "No cluster is configured" in capsys.readouterr().err
