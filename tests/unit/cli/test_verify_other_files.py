"""A file of another kind gets no verdict, and only an etcd database is ever to be renamed."""

import gzip
import json
import random

import pytest

from etcdtui.cli.backup.verify import EXIT_BAD, EXIT_NOT_VERIFIED, verify_backups
from tests.support.backups.synthetic_snapshot import write_snapshot

NOISE = random.Random(1).randbytes(8192)
STAMP = "2026-09-21_020000"


@pytest.fixture
def verify(tmp_path, capsys):
    def verify(name, content, *, whole_directory=False):
        (tmp_path / name).write_bytes(content)
        code = verify_backups(str(tmp_path if whole_directory else tmp_path / name), tuple, as_json=True)
        return code, json.loads(capsys.readouterr().out)["files"][0]["verdict"]

    return verify


@pytest.mark.parametrize(
    "name",
    ["night.tar.gz.enc", "night.tar.gz", f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz"],
)
@pytest.mark.parametrize(
    "head",
    [b"Salted__", b"U2FsdGVkX1", b"age-encryption.org/v1\n", b"\x8c\x0d\x04\x09", b"\x85\x01\x8c\x03"],
)
def test_encrypted_file_gets_no_verdict_whatever_its_name(verify, name, head):
    code, verdict = verify(name, head + NOISE)
    assert code == EXIT_NOT_VERIFIED and "is encrypted with" in verdict


def test_encrypted_file_is_recognised_inside_its_compression(verify):
    assert verify("snapshot.db.gz", gzip.compress(b"Salted__" + NOISE))[0] == EXIT_NOT_VERIFIED


def test_encrypted_file_is_found_in_a_directory(verify):
    assert verify("night.tar.gz.enc", b"Salted__" + NOISE, whole_directory=True)[0] == EXIT_NOT_VERIFIED


@pytest.mark.parametrize("content", [NOISE, b"<html>Please log in</html>"], ids=["noise", "page"])
@pytest.mark.parametrize(("name", "expected"), [("night.bin", EXIT_NOT_VERIFIED), ("snapshot.db", EXIT_BAD)])
def test_unknown_content_is_damage_only_under_the_name_of_a_database(verify, name, expected, content):
    code, verdict = verify(name, content)
    assert code == expected and "rename" not in verdict


@pytest.mark.parametrize("missing_bytes", [1, 32, 4096 + 32])
def test_renaming_is_advised_only_if_the_file_then_passes(tmp_path, capsys, missing_bytes):
    path = tmp_path / "snapshot.db"
    write_snapshot(path, 10, 100)
    path.write_bytes(path.read_bytes()[:-missing_bytes])
    verify_backups(str(path), tuple, as_json=False)
    is_advised = "rename" in capsys.readouterr().out
    assert is_advised == (verify_backups(str(path.rename(tmp_path / "db")), tuple, as_json=False) != EXIT_BAD)
