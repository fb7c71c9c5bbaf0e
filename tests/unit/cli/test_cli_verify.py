"""``etcdtui verify``: which local files it selects, what it compares them with, and its exit codes."""

from __future__ import annotations

import gzip
import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from etcdtui.cli import main
from tests.recorded import VERSIONS
from tests.shelved import placed
from tests.snapshotfiles import REAL
from tests.support.clusters.unattended import Terminal

OLD, NEW = VERSIONS
STAMP, LATER = "2026-11-23_020000", "2026-11-24_020000"
SNAPSHOT, PACKED = f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz"
MANIFEST = f"snapshot_{STAMP}.manifest.json"


def other_archive(folder: Path) -> None:
    path = folder / PACKED
    path.write_bytes(gzip.compress(gzip.decompress(path.read_bytes()), 9))


def manifest_is_a_folder(folder: Path) -> None:
    (folder / MANIFEST).unlink()
    (folder / MANIFEST).mkdir()


def beside(folder: Path, *, bad: bool) -> None:
    """Add a second backup to the same directory."""
    there = Path(placed(folder.parent / "more", LATER, NEW).file_set.directory)
    for file in there.iterdir():
        shutil.copy(file, folder)
    if bad:
        (folder / f"snapshot_{LATER}.db").write_bytes(REAL[OLD])


@pytest.mark.parametrize(
    ("situation", "asked", "code", "sentence"),
    [
        (lambda f: None, "", 0, "is good"),
        (lambda f: None, SNAPSHOT, 0, "is good"),
        (lambda f: (f / MANIFEST).unlink(), "", 0, "is good"),
        (lambda f: (f / SNAPSHOT).write_bytes(REAL[NEW]), "", 1, "that was verified earlier"),
        (lambda f: (f / SNAPSHOT).write_bytes(REAL[NEW]), SNAPSHOT, 1, "that was verified earlier"),
        (other_archive, "", 1, "that was verified earlier"),
        (other_archive, PACKED, 1, "that was verified earlier"),
        (lambda f: (f / PACKED).unlink(), "", 1, "The resources file of 2026-11-23_020000 is missing"),
        (lambda f: (f / SNAPSHOT).unlink(), "", 1, "The snapshot of 2026-11-23_020000 is missing"),
        (lambda f: (f / PACKED).unlink(), SNAPSHOT, 0, "is good"),
        (lambda f: beside(f, bad=False), "", 0, "is good"),
        (lambda f: beside(f, bad=True), "", 1, "that was verified earlier"),
        (lambda f: (f / MANIFEST).write_text("[" * 200_000), "", 2, "is not valid JSON"),
        (lambda f: (f / MANIFEST).write_bytes(b"\xff\x00"), "", 2, "is not valid JSON"),
        (lambda f: (f / MANIFEST).write_text("{}"), "", 2, "is not valid:"),
        (lambda f: (f / MANIFEST).write_text(" " * 300_000), "", 2, "too large for a manifest"),
        (manifest_is_a_folder, "", 2, "Is a directory"),
        (lambda f: None, "none", 64, "is not a file, a directory with a backup"),
        (lambda f: None, MANIFEST, 64, "is the manifest of a backup, not one of its files"),
    ],
)
def test_how_it_ends(
    situation: Callable[[Path], object],
    asked: str,
    code: int,
    sentence: str,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (tmp_path / "more").mkdir()
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)
    situation(folder)
    assert main.main(["verify", str(folder / asked)]) == code
    told = capsys.readouterr()
    assert sentence in told.out + told.err
    if code == 2 and asked == "":
        assert f"{SNAPSHOT} is good" in told.out  # the good file is still reported
    if not told.err:
        assert main.main(["verify", "--json", str(folder / asked)]) == code
        assert json.loads(capsys.readouterr().out)["good"] is (code == 0)


def test_nobody_of_that_name(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["verify", "~nosuch/x"]) == 64
    assert "that user has no home directory" in capsys.readouterr().err


def test_an_empty_name_is_told_as_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """A script passes this when its variable is not set."""
    monkeypatch.chdir(placed(tmp_path, STAMP, OLD).file_set.directory)
    assert main.main(["verify", ""]) == 64
    assert "etcdtui: An empty name is not a file" in capsys.readouterr().err


def test_what_cannot_be_read_loses_no_proof(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)
    (folder / PACKED).unlink()
    (folder / PACKED).mkdir()
    assert main.main(["verify", "--json", str(folder)]) == 2
    files = json.loads(capsys.readouterr().out)["files"]
    assert [file["good"] for file in files] == [True, None]
    assert "is not a file" in files[1]["verdict"]


def test_a_stamp_means_every_folder_of_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    config = tmp_path / "clusters.toml"
    host = '[[clusters.prod.hosts]]\nname = "m1"\naddress = "h"\n'
    config.write_text(f'[clusters.prod.backups]\ndirectory = "{tmp_path}"\n{host}')
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)
    other = shutil.copytree(folder, folder.with_name(f"{STAMP}-masternode2"))
    assert main.main(["verify", "--config", str(config), STAMP]) == 0
    (other / SNAPSHOT).write_bytes(REAL[NEW])
    assert main.main(["verify", "--config", str(config), STAMP]) == 1


def test_what_no_check_tells_is_told_too(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = Path(placed(tmp_path, STAMP, NEW).file_set.directory)
    assert main.main(["verify", str(folder / SNAPSHOT), "--hash"]) == 0
    said = capsys.readouterr().out
    for title in ("raft", "history", "leases", "auth", "alarms", "etcd's hash"):
        assert f"  · {title}: " in said
    assert main.main(["verify", "--json", str(folder)]) == 0
    snapshot, packed = json.loads(capsys.readouterr().out)["files"]
    facts = snapshot["facts"]
    assert facts["revision"] > 0 and facts["auth"] == {"enabled": False, "users": 0, "roles": 0}
    assert facts["voters"] == [member["id"] for member in facts["members"]]
    assert facts["etcd_hash"] is None and packed["facts"] is None


@pytest.mark.parametrize("asked", [f"{SNAPSHOT}.age", "."])
def test_what_is_encrypted_is_not_called_bad(
    asked: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name in (SNAPSHOT, PACKED):
        (tmp_path / f"{name}.age").write_bytes(b"age-encryption.org/v1")
    for command in ("verify", "rehearse"):
        assert main.main([command, str(tmp_path / asked)]) == 2
        said = capsys.readouterr().err
        assert "is encrypted" in said and f"etcdtui fetch {STAMP}" in said


def test_on_a_terminal_it_tells_how_far_it_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stderr", screen := Terminal())
    monkeypatch.setattr("etcdtui.cli.backup.verify.PROGRESS_INTERVAL", 0.0)
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)
    assert main.main(["verify", str(folder)]) == 0
    assert f" of 96K  {SNAPSHOT}" in screen.getvalue() and screen.getvalue().endswith("\r\x1b[K")


@pytest.mark.parametrize(
    ("start", "kind"),
    [
        (gzip.compress(REAL[OLD]), "gzip"),
        (b"PK\x03\x04rest", "zip"),
        (b"\x28\xb5\x2f\xfdrest", "zstd"),
        (b"\xfd7zXZ\x00rest", "xz"),
    ],
)
def test_of_a_packed_snapshot_nothing_is_found_out(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], start: bytes, kind: str
) -> None:
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)
    (folder / SNAPSHOT).unlink()
    (folder / f"{SNAPSHOT}.gz").write_bytes(start)
    for asked in (str(folder / f"{SNAPSHOT}.gz"), str(folder)):
        assert main.main(["verify", asked]) == 2
        told = capsys.readouterr().out
        assert f"is compressed with {kind}" in told and "NOT good" not in told


def test_a_stamp_is_found_without_a_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    for name in ("XDG_DATA_HOME", "XDG_CONFIG_HOME", "HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    folder = tmp_path / "etcdtui" / "backups" / "prod"
    folder.mkdir(parents=True)
    placed(folder, STAMP, OLD)
    assert main.main(["verify", STAMP]) == 0
    assert "is good" in capsys.readouterr().out
    assert main.main(["verify", "--cluster", "stage", STAMP]) == 64
    assert "No cluster is configured" in capsys.readouterr().err
