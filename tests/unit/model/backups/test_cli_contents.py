"""`etcdtui verify --contents` summarizes what a snapshot holds."""

import json
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup.verify_text import format_contents
from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.contents import MAX_TALLY_ROWS, ContentSummary, Tally
from tests.support.backups.local_backups import write_local_copy
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.recorded_output import RECORDED_VERSIONS

OLD, NEW = RECORDED_VERSIONS
STAMP = "2026-11-23_020000"
SNAPSHOT, MANIFEST = f"snapshot_{STAMP}.db", f"snapshot_{STAMP}.manifest.json"


@pytest.fixture
def backup_directory(tmp_path: Path) -> Path:
    return Path(write_local_copy(tmp_path, STAMP, OLD).file_set.directory)


def test_contents_flag_adds_a_summary_to_the_normal_output(backup_directory, capsys):
    assert main.main(["verify", "--contents", str(backup_directory)]) == 0
    output = capsys.readouterr().out
    assert main.main(["verify", str(backup_directory)]) == 0
    normal_lines = capsys.readouterr().out.splitlines()
    added_lines = [line.strip() for line in output.splitlines() if line not in normal_lines]
    assert [line for line in output.splitlines() if line in normal_lines] == normal_lines
    assert added_lines[:2] == ["· contents", "Live keys: 74, 10K of values"]
    assert "Newest change: plain, revision 8" in added_lines and "Tombstones: 1" in added_lines
    for title, row in (
        ("By API group and kind", "1     74B  config.openshift.io/clusterversions"),
        ("By namespace", "2     95B  prod"),
        ("Largest prefixes", "69     10K  /kubernetes.io/configmaps"),
    ):
        assert added_lines.index(f"KEYS    SIZE  {title}") < added_lines.index(row)


def test_json_includes_the_full_contents_only_with_the_flag(backup_directory, capsys):
    assert main.main(["verify", "--json", str(backup_directory)]) == 0
    assert all("contents" not in file for file in json.loads(capsys.readouterr().out)["files"])
    assert main.main(["verify", "--json", "--contents", str(backup_directory)]) == 0
    snapshot, archive = json.loads(capsys.readouterr().out)["files"]
    contents = snapshot["contents"]
    assert archive["contents"] is None
    assert (contents["keys"], contents["tombstones"]) == (74, 1)
    assert contents["newest"] == {"key": "plain", "revision": 8}
    assert contents["kinds"][0] == {"name": "configmaps", "keys": 69, "size": 10350}
    for title in ("kinds", "prefixes"):
        assert sum(row["keys"] for row in contents[title]) == 74
        assert sum(row["size"] for row in contents[title]) == contents["size"]
    assert {"name": "prod", "keys": 2, "size": 95} in contents["namespaces"]


def test_damaged_snapshot_gets_no_contents_summary(backup_directory, capsys):
    (backup_directory / SNAPSHOT).write_bytes(REAL_SNAPSHOTS[OLD][:-1] + b"?")
    assert main.main(["verify", "--json", "--contents", str(backup_directory / SNAPSHOT)]) == 1
    (snapshot,) = json.loads(capsys.readouterr().out)["files"]
    assert snapshot["facts"] is not None and snapshot["contents"] is None


def test_intact_snapshot_that_differs_from_its_manifest_gets_a_contents_summary(backup_directory, capsys):
    """Its contents help to find out which cluster it came from."""
    (backup_directory / SNAPSHOT).write_bytes(REAL_SNAPSHOTS[NEW])
    assert main.main(["verify", "--contents", str(backup_directory / SNAPSHOT)]) == 1
    output = capsys.readouterr().out
    assert "is NOT good" in output and "Live keys: 74" in output


def test_verification_result_is_kept_when_reading_the_contents_fails(backup_directory, monkeypatch, capsys):
    def fail_to_summarize(*_: object) -> ContentSummary:
        raise EtcdTuiError("The disk is gone.")

    monkeypatch.setattr("etcdtui.procedures.backup.local_backups.summarise_snapshot", fail_to_summarize)
    assert main.main(["verify", "--contents", str(backup_directory)]) == 2
    assert "is good: checksum and structure are valid" in (output := capsys.readouterr().out)
    assert "members m1. Its contents could not be listed: The disk is gone." in output
    (backup_directory / MANIFEST).write_text(
        (backup_directory / MANIFEST).read_text().replace('"live": 74', '"live": 7')
    )
    # A failed verification still exits with 1
    assert main.main(["verify", "--contents", str(backup_directory)]) == 1


def test_long_lists_are_truncated_and_control_characters_are_escaped():
    kinds = (Tally("\x1b[2Jpods", 5, 2048), *(Tally(f"kind{n}", 2, 10) for n in range(MAX_TALLY_ROWS + 2)))
    lines = list(format_contents(ContentSummary(9, 99, kinds, (), (), "a\nb", 7, 0)))
    assert "        5    2.0K  \\x1b[2Jpods" in lines and "        6     30B  3 more" in lines
    assert "Newest change: a b, revision 7" in lines
    assert len([line for line in lines if "kind1" in line]) == 2  # kind1 and kind10


def test_empty_database_has_no_newest_change():
    lines = list(format_contents(ContentSummary(0, 0, (), (), (), "", 0, 0)))
    assert "Newest change: none" in lines
