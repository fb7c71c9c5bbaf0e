"""Verification of a backup whose manifest does not match its files."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from etcdtui.cli import main
from etcdtui.model.backups.grouping import group_copies_into_backups
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy
from etcdtui.procedures.backup.local_backups import ReadProgress, reverify_backup
from etcdtui.procedures.backup.manifests import decode_manifest
from tests.recorded import VERSIONS
from tests.shelved import placed
from tests.snapshotfiles import REAL
from tests.support.backups.against import STAMP, Edit, edited
from tests.views import healthy

OLD, NEW = VERSIONS
SNAPSHOT, PACKED = f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz"
EDITED = "it was edited or belongs to another file."
M1 = "c625814d041b68d2"


def member(**changes: object) -> Edit:
    return lambda told: told["cluster"]["members"][0].update(changes)


def without_second_file(told: dict[str, Any]) -> None:
    told["resources"] = None


@pytest.mark.parametrize(
    ("edit", "sentence"),
    [
        (lambda told: told.update(revision=120), "The manifest says revision 120, but the snapshot has 9"),
        (lambda told: told["keys"].update(live=7), "The manifest says 7 live keys, but the snapshot has 74"),
        (lambda told: told["keys"].update(entries=1), "The manifest says 1 entry, but the snapshot has 90"),
        (lambda told: told["keys"].update(revisions=1), "says 1 key revision, but the snapshot has 86"),
        (lambda told: told["snapshot"].update(size=5), "The manifest says 5 bytes, but the snapshot has 49"),
        (
            lambda told: told["versions"].update(storage="3.6"),
            "says storage version 3.6, but the snapshot has none",
        ),
        (
            member(id="1f"),
            f"The manifest says members m1 (1f), but the snapshot has m1 ({M1})",
        ),
        (member(name="m7"), f"The manifest says name m7 of member {M1}, but the snapshot has m1"),
        (
            member(peer_urls=["http://x"]),
            f"says peer URLs http://x of member {M1}, but the snapshot has http",
        ),
        (member(client_urls=[]), f"says client URLs none of member {M1}, but the snapshot has http"),
        (member(learner=True), f"says role learner of member {M1}, but the snapshot has voter"),
        (
            lambda told: told["cluster"]["members"].clear(),
            f"The manifest says members none, but the snapshot has m1 ({M1})",
        ),
        (
            lambda told: told.update(revision=120, keys={"live": 1, "entries": 2, "revisions": 3}),
            "says revision 120, 1 live key, 2 entries and 3 key revisions, but the snapshot has 9, 74",
        ),
        (
            lambda told: told["snapshot"].update(name="snapshot_2026-11-24_020000.db"),
            f"The manifest describes snapshot_2026-11-24_020000.db, not {SNAPSHOT}",
        ),
        (
            lambda told: told["resource_revisions"].update(etcd=8),
            "The manifest says revision 8 of etcd, but the resources file has 9",
        ),
        (
            lambda told: told["resource_revisions"].update(oauth=8),
            "The manifest says revision 8 of oauth, but the resources file has none",
        ),
        (
            lambda told: told["resources"].update(size=5),
            "The manifest says 5 bytes, but the resources file has",
        ),
    ],
)
def test_a_manifest_that_was_edited_is_named_and_its_backup_not_called_good(
    edit: Edit, sentence: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    copy = placed(tmp_path, STAMP, OLD)
    folder = Path(copy.file_set.directory)
    manifest = edited(folder, edit)
    assert main.main(["verify", str(folder)]) == 1
    said = capsys.readouterr().out.splitlines()[-1]
    assert said.startswith("NOT good: 1 of 2 files. In ")
    assert sentence in said and said.endswith(EDITED) and said.count(". ") == 1
    assert main.main(["verify", "--json", str(folder)]) == 1
    files = json.loads(capsys.readouterr().out)["files"]
    (bad,) = [check for file in files for check in file["checks"] if check["outcome"] == "failed"]
    assert bad["name"] == "manifest" and sentence in bad["sentence"]
    # Verifying from the dashboard fails too, and withdraws the manifest so that nothing relies on it.
    told = decode_manifest(manifest.read_bytes(), "")
    (backup,) = group_copies_into_backups([BackupCopy(LOCAL_MACHINE, copy.file_set, told)])
    again = reverify_backup(backup, ReadProgress())
    assert not again.is_good and sentence in " ".join(check.message for check in again.manifest_checks)
    assert not manifest.exists()


def test_another_file_of_that_name(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The message gives the digest first, then the facts that identify the file."""
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)
    (folder / SNAPSHOT).write_bytes(REAL[NEW])
    assert main.main(["verify", str(folder / SNAPSHOT)]) == 1
    said = capsys.readouterr().out.splitlines()[-1]
    assert (
        f"{SNAPSHOT} is NOT good: {SNAPSHOT} is not the file that was verified earlier: its SHA-256 is"
        in said
    )
    assert f"members m1 ({M1}), but the snapshot has 92 and m1 (" in said


def test_of_much_that_differs_the_first_is_named_and_the_rest_counted(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)

    def much(told: dict[str, Any]) -> None:
        told.update(revision=120, keys={"live": 1, "entries": 2, "revisions": 3})
        told["cluster"]["members"].clear()

    edited(folder, much)
    assert main.main(["verify", str(folder / SNAPSHOT)]) == 1
    said = capsys.readouterr().out
    assert "and 3 key revisions, but the snapshot has 9, 74, 90 and 86 (and 1 more difference): it" in said


def test_a_file_that_the_manifest_does_not_name(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = Path(placed(tmp_path, STAMP, OLD).file_set.directory)
    edited(folder, without_second_file)
    assert main.main(["verify", str(folder)]) == 1
    assert f"The manifest does not list {PACKED}" in capsys.readouterr().out


def test_a_second_file_that_is_gone_is_not_what_was_proven(tmp_path: Path) -> None:
    copy = placed(tmp_path, STAMP, OLD)
    (tmp_path / "half").mkdir()
    half = placed(tmp_path / "half", STAMP, OLD, resources=False)
    (backup,) = group_copies_into_backups([BackupCopy(LOCAL_MACHINE, half.file_set, copy.manifest)])
    again = reverify_backup(backup, ReadProgress())
    assert f"{PACKED} is listed in the manifest, but is missing." in [
        check.message for check in again.manifest_checks
    ]


def test_a_backup_that_was_copied_here_by_hand_counts_once_it_was_verified(tmp_path: Path) -> None:
    copy = placed(tmp_path, STAMP, OLD)
    manifest = Path(copy.file_set.directory) / f"snapshot_{STAMP}.manifest.json"
    manifest.unlink()
    (backup,) = group_copies_into_backups([BackupCopy(LOCAL_MACHINE, copy.file_set)])
    assert reverify_backup(backup, ReadProgress()).is_good and not manifest.exists(), "its cluster is unknown"
    assert reverify_backup(backup, ReadProgress(), healthy(name="prod")).manifest_checks
    told = decode_manifest(manifest.read_bytes(), "")
    assert (told.cluster, told.live_keys) == ("prod", 74)
    assert told.copies[0].location_name == LOCAL_MACHINE.label


@pytest.mark.parametrize("version", VERSIONS)
def test_one_that_tells_the_truth_is_told_to_fit(
    version: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = Path(placed(tmp_path, STAMP, version).file_set.directory)
    assert main.main(["verify", str(folder)]) == 0
    said = capsys.readouterr().out
    assert said.count("✓ manifest: ") == 2 and said.count("is unchanged since it was verified.") == 2
