"""Verification of a backup whose manifest does not match its files."""

import json
from pathlib import Path
from typing import Any

import pytest

from etcdtui.cli import main
from etcdtui.model.backups.grouping import group_copies_into_backups
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy
from etcdtui.monitoring.state_directory.verification_records import load_records
from etcdtui.procedures.backup.local_backups import ReadProgress, reverify_backup
from etcdtui.procedures.backup.manifests import decode_manifest, save_manifest
from tests.support.backups.local_backups import write_local_copy
from tests.support.backups.manifest_editing import STAMP, ManifestEdit, edit_manifest
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.recorded_output import RECORDED_VERSIONS

OLD, NEW = RECORDED_VERSIONS
SNAPSHOT, ARCHIVE = f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz"
EDITED_HINT = "it was edited or belongs to another file."
MEMBER_ID = "c625814d041b68d2"


def edit_first_member(**changes: object) -> ManifestEdit:
    return lambda document: document["cluster"]["members"][0].update(changes)


def remove_resources_entry(document: dict[str, Any]) -> None:
    document["resources"] = None


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        (
            lambda document: document.update(revision=120),
            "The manifest says revision 120, but the snapshot has 9",
        ),
        (
            lambda document: document["keys"].update(live=7),
            "The manifest says 7 live keys, but the snapshot has 74",
        ),
        (
            lambda document: document["keys"].update(entries=1),
            "The manifest says 1 entry, but the snapshot has 90",
        ),
        (
            lambda document: document["keys"].update(revisions=1),
            "says 1 key revision, but the snapshot has 86",
        ),
        (
            lambda document: document["snapshot"].update(size=5),
            "The manifest says 5 bytes, but the snapshot has 49",
        ),
        (
            lambda document: document["versions"].update(storage="3.6"),
            "says storage version 3.6, but the snapshot has none",
        ),
        (
            edit_first_member(id="1f"),
            f"The manifest says members m1 (1f), but the snapshot has m1 ({MEMBER_ID})",
        ),
        (
            edit_first_member(name="m7"),
            f"The manifest says name m7 of member {MEMBER_ID}, but the snapshot has m1",
        ),
        (
            edit_first_member(peer_urls=["http://x"]),
            f"says peer URLs http://x of member {MEMBER_ID}, but the snapshot has http",
        ),
        (
            edit_first_member(client_urls=[]),
            f"says client URLs none of member {MEMBER_ID}, but the snapshot has http",
        ),
        (
            edit_first_member(learner=True),
            f"says role learner of member {MEMBER_ID}, but the snapshot has voter",
        ),
        (
            lambda document: document["cluster"]["members"].clear(),
            f"The manifest says members none, but the snapshot has m1 ({MEMBER_ID})",
        ),
        (
            lambda document: document.update(revision=120, keys={"live": 1, "entries": 2, "revisions": 3}),
            "says revision 120, 1 live key, 2 entries and 3 key revisions, but the snapshot has 9, 74",
        ),
        (
            lambda document: document["snapshot"].update(name="snapshot_2026-11-24_020000.db"),
            f"The manifest describes snapshot_2026-11-24_020000.db, not {SNAPSHOT}",
        ),
        (
            lambda document: document["resource_revisions"].update(etcd=8),
            "The manifest says revision 8 of etcd, but the resources file has 9",
        ),
        (
            lambda document: document["resource_revisions"].update(oauth=8),
            "The manifest says revision 8 of oauth, but the resources file has none",
        ),
        (
            lambda document: document["resources"].update(size=5),
            "The manifest says 5 bytes, but the resources file has",
        ),
    ],
)
def test_edited_manifest_fails_verification_and_the_difference_is_named(edit, expected, tmp_path, capsys):
    copy = write_local_copy(tmp_path, STAMP, OLD)
    directory = Path(copy.file_set.directory)
    manifest = edit_manifest(directory, edit)
    assert main.main(["verify", str(directory)]) == 1
    output = capsys.readouterr().out.splitlines()[-1]
    assert output.startswith("NOT good: 1 of 2 files. In ")
    assert expected in output and output.endswith(EDITED_HINT) and output.count(". ") == 1
    assert main.main(["verify", "--json", str(directory)]) == 1
    files = json.loads(capsys.readouterr().out)["files"]
    (bad,) = [check for file in files for check in file["checks"] if check["outcome"] == "failed"]
    assert bad["name"] == "manifest" and expected in bad["sentence"]
    # Verifying from the dashboard fails too, and records that so that nothing relies on the copy.
    document = decode_manifest(manifest.read_bytes(), "")
    (backup,) = group_copies_into_backups([BackupCopy(LOCAL_MACHINE, copy.file_set, document)])
    result = reverify_backup(backup, ReadProgress())
    assert not result.is_good and expected in " ".join(check.message for check in result.manifest_checks)
    assert manifest.exists() and expected in load_records()[0].damage


def test_different_snapshot_under_the_same_name_fails_verification(tmp_path, capsys):
    """The message gives the digest first, then the facts that identify the file."""
    directory = Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)
    (directory / SNAPSHOT).write_bytes(REAL_SNAPSHOTS[NEW])
    assert main.main(["verify", str(directory / SNAPSHOT)]) == 1
    output = capsys.readouterr().out.splitlines()[-1]
    assert (
        f"{SNAPSHOT} is NOT good: {SNAPSHOT} is not the file that was verified earlier: its SHA-256 is"
        in output
    )
    assert f"members m1 ({MEMBER_ID}), but the snapshot has 92 and m1 (" in output


def test_first_differences_are_named_and_the_rest_are_counted(tmp_path, capsys):
    directory = Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)

    def change_many_fields(document: dict[str, Any]) -> None:
        document.update(revision=120, keys={"live": 1, "entries": 2, "revisions": 3})
        document["cluster"]["members"].clear()

    edit_manifest(directory, change_many_fields)
    assert main.main(["verify", str(directory / SNAPSHOT)]) == 1
    output = capsys.readouterr().out
    assert "and 3 key revisions, but the snapshot has 9, 74, 90 and 86 (and 1 more difference): it" in output


def test_file_missing_from_the_manifest_fails_verification(tmp_path, capsys):
    directory = Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)
    edit_manifest(directory, remove_resources_entry)
    assert main.main(["verify", str(directory)]) == 1
    assert f"The manifest does not list {ARCHIVE}" in capsys.readouterr().out


def test_missing_archive_that_the_manifest_lists_is_reported(tmp_path):
    copy = write_local_copy(tmp_path, STAMP, OLD)
    (tmp_path / "half").mkdir()
    half = write_local_copy(tmp_path / "half", STAMP, OLD, resources=False)
    save_manifest(Path(half.file_set.directory), half.file_set, copy.manifest)
    (backup,) = group_copies_into_backups([BackupCopy(LOCAL_MACHINE, half.file_set, copy.manifest)])
    result = reverify_backup(backup, ReadProgress())
    assert f"{ARCHIVE} is listed in the manifest, but is missing." in [
        check.message for check in result.manifest_checks
    ]


@pytest.mark.parametrize("version", RECORDED_VERSIONS)
def test_matching_manifest_passes_for_both_files(version, tmp_path, capsys):
    directory = Path(write_local_copy(tmp_path, STAMP, version).file_set.directory)
    assert main.main(["verify", str(directory)]) == 0
    output = capsys.readouterr().out
    assert output.count("✓ manifest: ") == 2 and output.count("is unchanged since it was verified.") == 2
