"""Snapshot verification: real files pass, and every kind of damage fails."""

from __future__ import annotations

import os
import random
import tempfile
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.etcd.snapshot.bbolt import COMPRESSION_FORMATS, CompressedFile, UnreadableDatabase
from etcdtui.etcd.snapshot.bbolt_check import StructureReport
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.diff import compare_snapshots
from etcdtui.etcd.snapshot.revisions import REVISION_BYTES
from etcdtui.etcd.snapshot.verify import _check_cluster, verify_snapshot
from etcdtui.guidance.hints import DASHBOARD_HINTS
from etcdtui.model.backups.verification import (
    CheckOutcome,
    SnapshotAlarm,
    SnapshotFacts,
    SnapshotVerification,
    describe_revision_lag,
)
from etcdtui.model.membership.members import Member
from tests.recorded import VERSIONS
from tests.snapshotfiles import PAGE, RAISED, REAL, mutated, resealed, with_entry, with_page, written

# The hash, revision and entry count that etcdctl 3.4.23 and etcdutl 3.5.1 print for these files.
KNOWN = {"3.4.23": (1550294841, 9, 90), "3.5.1": (4054916499, 9, 92)}
RAISED_HASH = 2551957299
FILES = [*REAL.values(), RAISED]


@pytest.fixture(params=VERSIONS)
def version(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def path(version: str, tmp_path: Path) -> Path:
    return written(tmp_path, REAL[version])


def failures(proof: SnapshotVerification) -> dict[str, str]:
    return {check.name: check.message for check in proof.failed_checks}


def test_a_real_snapshot_is_good(path: Path, version: str) -> None:
    proof = verify_snapshot(path, etcd_hash=True)
    assert proof.is_good and not proof.failed_checks
    assert [check.name for check in proof.checks] == [
        *("length", "digest", "meta pages", "structure", "cluster", "unchanged")
    ]
    facts = proof.facts
    assert facts is not None
    assert (facts.etcd_hash, facts.revision, facts.entries) == KNOWN[version]
    assert (facts.live_keys, facts.tombstones, facts.revision_bumped) == (74, 1, False)
    assert [member.name for member in facts.members] == ["m1"]
    assert facts.cluster_version == f"{version[:3]}.0"
    assert facts.voters == ((facts.members[0].id,) if version > "3.5" else ())
    assert "is good" in proof.format_verdict(DASHBOARD_HINTS) and "74 live keys" in proof.format_verdict(
        DASHBOARD_HINTS
    )


def test_after_a_raised_revision_its_mark_is_no_key_and_no_damage(tmp_path: Path) -> None:
    proof = verify_snapshot(written(tmp_path, RAISED), etcd_hash=True)
    assert proof.is_good, proof.format_verdict(DASHBOARD_HINTS)
    facts = proof.facts
    # Revision, entries and hash are what etcdutl 3.5.16 prints; `etcdctl get` finds four keys.
    assert facts is not None and facts.etcd_hash == RAISED_HASH
    assert (facts.revision, facts.entries, facts.revisions) == (1_000_000_007, 13, 5)
    assert (facts.live_keys, facts.tombstones, facts.revision_bumped) == (4, 0, True)
    said = dict(facts.descriptions)
    assert "a restore has bumped the revision" in said["history"]
    assert said["keys"] == "4 live (as etcdctl 3.6 and newer counts), 13 entries (up to 3.5)"
    assert "4 live keys" in proof.format_verdict(DASHBOARD_HINTS)


def test_an_empty_entry_is_the_mark_of_a_raise_only_where_it_can_be(tmp_path: Path) -> None:
    mark = 1_000_000_007

    def said(data: bytes) -> str:
        return " ".join(failures(verify_snapshot(written(tmp_path, data))).values())

    for revision in (2, 4, 5, 6):  # the revisions of the live keys
        told = said(with_entry(RAISED, revision, size=0))
        assert f"revisions {revision} and 1,000,000,007 are empty" in told, told
        no_key = with_entry(RAISED, revision, at=REVISION_BYTES + 1, content=b"\x00")
        assert "key bucket has an empty key." in said(no_key)
        no_key = with_entry(RAISED, revision, at=REVISION_BYTES + 1, content=b"\x80\x00")
        assert "key bucket has an empty key." in said(no_key)
    later = with_entry(RAISED, mark, content=(mark + 1).to_bytes(8, "big"))
    assert "The entry of revision 1,000,000,008 is empty" in said(later)
    second = with_entry(RAISED, mark, at=16, content=b"\x01")
    assert "does not start with a key" in said(second)
    assert said(RAISED) == ""


def test_a_tombstone_is_no_mark_of_a_raise(path: Path, version: str) -> None:
    path.write_bytes(with_entry(REAL[version], 9, size=0, mark=b"t"))
    assert "does not start with a key" in " ".join(failures(verify_snapshot(path)).values())


def test_progress_grows_to_its_end_and_cancel_ends_it(path: Path) -> None:
    seen: list[tuple[int, int]] = []
    verify_snapshot(path, progress=lambda done, total: seen.append((done, total)))
    assert seen == sorted(seen) and seen[-1][0] == seen[-1][1]
    with pytest.raises(Cancelled, match="stopped"):
        verify_snapshot(path, cancelled=lambda: True)


def test_digest(path: Path, version: str) -> None:
    good = REAL[version]
    path.write_bytes(good[:-1] + bytes([good[-1] ^ 1]))
    assert failures(verify_snapshot(path)) == {
        "digest": "The sha256 after the database does not match. "
        "The snapshot was modified after it was taken."
    }
    path.write_bytes(good[:-32])
    said = failures(verify_snapshot(path))
    assert said["length"] == "The last 32 bytes, the digest, are missing."
    assert said["digest"].startswith("The sha256 at the end of the snapshot is missing")


def test_length(path: Path, version: str) -> None:
    good = REAL[version]
    path.write_bytes(good[: len(good) // 2])
    assert failures(verify_snapshot(path))["length"].startswith("The end of the file is missing: ")
    path.write_bytes(resealed(good + bytes(PAGE)))
    assert failures(verify_snapshot(path))["length"].startswith("The file has 4,096 bytes more than")
    path.write_bytes(b"")
    assert failures(verify_snapshot(path))["length"] == "The file is empty."
    path.write_bytes(b"<html>404 Not Found</html>")
    proof = verify_snapshot(path)
    assert not proof.is_good and proof.facts is None
    assert {check.name: check.outcome for check in proof.checks}["structure"] is CheckOutcome.NOT_APPLICABLE


def test_a_file_of_zeros(path: Path) -> None:
    path.write_bytes(bytes(10 * PAGE + 32))
    assert failures(verify_snapshot(path))["meta pages"] == "Meta page 0 is all zeros."


def test_a_snapshot_with_zeros_for_its_digest_is_not_good(path: Path, version: str) -> None:
    path.write_bytes(REAL[version][:-32] + bytes(64 * PAGE))
    said = failures(verify_snapshot(path))
    assert "more than its database" in said["length"] and "digest" in said


def test_a_file_that_is_written_to_while_it_is_read(path: Path) -> None:
    def touch(done: int, total: int) -> None:
        os.utime(path, (1, 1))

    assert "unchanged" in failures(verify_snapshot(path, progress=touch))


def test_a_file_that_shrinks_while_it_is_read(path: Path) -> None:
    proof = verify_snapshot(path, progress=lambda done, total: os.truncate(path, PAGE))
    assert not proof.is_good


def test_what_cannot_be_read(tmp_path: Path) -> None:
    with pytest.raises(UnreadableDatabase, match="No such file"):
        verify_snapshot(tmp_path / "none.db")
    with pytest.raises(UnreadableDatabase, match="is not a file"):
        verify_snapshot(tmp_path)
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    with pytest.raises(UnreadableDatabase, match="is not a file"):
        verify_snapshot(pipe)


def test_a_database_of_something_else(path: Path, version: str) -> None:
    """Renaming a bucket leaves a valid bbolt file, so only the cluster check can notice it."""
    named = b"cluster", b"clusteq"  # still in order
    path.write_bytes(resealed(REAL[version].replace(*named)))
    assert verify_snapshot(path).is_good  # the cluster version is optional
    path.write_bytes(resealed(REAL[version].replace(b"members", b"membert")))
    assert "no bucket members" in failures(verify_snapshot(path))["cluster"]


@given(seed=st.integers(0, 1 << 48), good=st.sampled_from(FILES), times=st.integers(1, 3))
@settings(max_examples=300)
def test_no_damaged_file_is_called_good(seed: int, good: bytes, times: int) -> None:
    pick, bad = random.Random(seed), good
    for _ in range(times):
        bad = mutated(bad, pick) if len(bad) >= PAGE else bad
    with tempfile.TemporaryDirectory() as folder:
        path = written(Path(folder), bad)
        proof = verify_snapshot(path)
        assert proof.is_good == (bad == good)
        if bad != good:
            assert proof.failed_checks and all(check.message.endswith(".") for check in proof.failed_checks)
            assert "NOT good" in proof.format_verdict(DASHBOARD_HINTS)


@given(seed=st.integers(0, 1 << 48), good=st.sampled_from(FILES), times=st.integers(1, 3))
@settings(max_examples=300)
def test_with_a_fitting_digest_nothing_but_our_errors_come_out(seed: int, good: bytes, times: int) -> None:
    pick, bad = random.Random(seed), good
    for _ in range(times):
        bad = mutated(bad, pick) if len(bad) >= PAGE else bad
    with tempfile.TemporaryDirectory() as folder:
        path, other = written(Path(folder), resealed(bad)), written(Path(folder), good, "good.db")
        proof = verify_snapshot(path, etcd_hash=True)
        assert proof.format_verdict(DASHBOARD_HINTS) and {"length", "digest"} <= {
            check.name for check in proof.checks
        }
        try:
            if proof.facts is None or proof.facts.etcd_hash is None:  # its structure is broken
                assert not proof.is_good
                return
            with SnapshotReader(path) as contents:
                contents.summarize()
                contents.find_keys("pod prod/web")
            compare_snapshots(other, path)
        except EtcdTuiError as error:
            assert error.message.endswith(".")


@given(data=st.binary(max_size=3 * PAGE))
@example(data=b"BZh")
@settings(max_examples=50)
def test_any_bytes(data: bytes) -> None:
    with tempfile.TemporaryDirectory() as folder:
        path = written(Path(folder), data)
        if data.startswith(tuple(COMPRESSION_FORMATS)):
            with pytest.raises(CompressedFile, match="is compressed with"):
                verify_snapshot(path)
        else:
            assert not verify_snapshot(path).is_good


def test_every_page_zeroed_is_found_by_the_structure(path: Path, version: str) -> None:
    """The digest is recomputed, so it cannot reveal the damage. A free page may hold anything."""
    good = REAL[version]
    whole = verify_snapshot(path)
    assert whole.facts is not None
    found = 0
    for number in range(whole.facts.pages):
        path.write_bytes(with_page(good, number, bytes(PAGE)))
        proof = verify_snapshot(path)
        if not proof.is_good:
            found += 1
            said = " ".join(failures(proof).values())
            assert f"Page {number} says it is page 0: zeroed or overwritten." in said or number < 2
    assert found == whole.facts.pages - whole.facts.free_pages


def test_an_alarm_that_was_active_is_a_detail_of_its_check() -> None:
    facts = SnapshotFacts(
        1, 1, 1, 4096, members=(Member(1, "m1"),), alarms=(SnapshotAlarm(1, "NOSPACE"),), term=4
    )
    structure = StructureReport(buckets=dict.fromkeys((b"key", b"meta", b"members")))  # type: ignore[arg-type]
    found = _check_cluster(structure, facts, [])
    assert found.ok and found.details == ("The alarm NOSPACE on m1 was active when it was taken.",)
    assert ("alarms", "NOSPACE on m1") in facts.descriptions and ("raft", "term 4") in facts.descriptions


def test_behind() -> None:
    assert describe_revision_lag(9, 9 + 283).startswith("283 revisions behind: ")
    assert describe_revision_lag(9, 10).startswith("1 revision behind: ")
    assert "Nothing has been written" in describe_revision_lag(9, 9)
    assert "AHEAD" in describe_revision_lag(9, 8)


def test_nothing_checked_is_nothing_proven() -> None:
    proof = SnapshotVerification("x.db", 0, "", ())
    assert not proof.is_good and proof.format_verdict(DASHBOARD_HINTS) == "x.db is not verified."


def test_hash_of_a_damaged_file(path: Path, version: str) -> None:
    path.write_bytes(REAL[version][:PAGE])
    facts = verify_snapshot(path, etcd_hash=True).facts
    assert facts is not None and facts.etcd_hash is None
