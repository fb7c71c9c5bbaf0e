"""Snapshot verification: real files pass, and every kind of damage fails."""

import os
import random
import tempfile
from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.etcd.snapshot.bbolt import UnreadableDatabase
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
from etcdtui.openshift.objects.selectors import find_keys
from tests.support.backups.snapshot_files import (
    BUMPED_SNAPSHOT,
    PAGE_SIZE,
    REAL_SNAPSHOTS,
    damage_randomly,
    recompute_digest,
    with_entry,
    with_page,
    write_snapshot_file,
)
from tests.support.recorded_output import RECORDED_VERSIONS
from tests.support.tiers import scale_examples

# The hash, revision and entry count that etcdctl 3.4.23 and etcdutl 3.5.1 print for these files.
ETCDCTL_STATUS = {"3.4.23": (1550294841, 9, 90), "3.5.1": (4054916499, 9, 92)}
BUMPED_SNAPSHOT_HASH = 2551957299
INTACT_SNAPSHOTS = [*REAL_SNAPSHOTS.values(), BUMPED_SNAPSHOT]


@pytest.fixture(params=RECORDED_VERSIONS)
def version(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def path(version: str, tmp_path: Path) -> Path:
    return write_snapshot_file(tmp_path, REAL_SNAPSHOTS[version])


def get_failures(result: SnapshotVerification) -> dict[str, str]:
    return {check.name: check.message for check in result.failed_checks}


def test_real_snapshot_passes_verification_and_its_metadata_matches_etcdctl(path, version):
    result = verify_snapshot(path, etcd_hash=True)
    assert result.is_good and not result.failed_checks
    assert [check.name for check in result.checks] == [
        *("length", "digest", "meta pages", "structure", "cluster", "unchanged")
    ]
    facts = result.facts
    assert facts is not None
    assert (facts.etcd_hash, facts.revision, facts.entries) == ETCDCTL_STATUS[version]
    assert (facts.live_keys, facts.tombstones, facts.revision_bumped) == (74, 1, False)
    assert [member.name for member in facts.members] == ["m1"]
    assert facts.cluster_version == f"{version[:3]}.0"
    assert facts.voters == ((facts.members[0].id,) if version > "3.5" else ())
    assert "is good" in result.format_verdict(DASHBOARD_HINTS) and "74 live keys" in result.format_verdict(
        DASHBOARD_HINTS
    )


def test_snapshot_with_a_bumped_revision_passes_and_the_marker_is_not_counted(tmp_path):
    result = verify_snapshot(write_snapshot_file(tmp_path, BUMPED_SNAPSHOT), etcd_hash=True)
    assert result.is_good, result.format_verdict(DASHBOARD_HINTS)
    facts = result.facts
    # Revision, entries and hash are what etcdutl 3.5.16 prints; `etcdctl get` finds four keys.
    assert facts is not None and facts.etcd_hash == BUMPED_SNAPSHOT_HASH
    assert (facts.revision, facts.entries, facts.revisions) == (1_000_000_007, 13, 5)
    assert (facts.live_keys, facts.tombstones, facts.revision_bumped) == (4, 0, True)
    descriptions = dict(facts.descriptions)
    assert "a restore has bumped the revision" in descriptions["history"]
    assert descriptions["keys"] == "4 live (as etcdctl 3.6 and newer counts), 13 entries (up to 3.5)"
    assert "4 live keys" in result.format_verdict(DASHBOARD_HINTS)


def test_empty_entry_is_accepted_only_as_the_revision_bump_marker(tmp_path):
    marker_revision = 1_000_000_007

    def describe_failures(data: bytes) -> str:
        return " ".join(get_failures(verify_snapshot(write_snapshot_file(tmp_path, data))).values())

    for revision in (2, 4, 5, 6):  # the revisions of the live keys
        message = describe_failures(with_entry(BUMPED_SNAPSHOT, revision, size=0))
        assert f"revisions {revision} and 1,000,000,007 are empty" in message, message
        no_key = with_entry(BUMPED_SNAPSHOT, revision, offset=REVISION_BYTES + 1, content=b"\x00")
        assert "key bucket has an empty key." in describe_failures(no_key)
        no_key = with_entry(BUMPED_SNAPSHOT, revision, offset=REVISION_BYTES + 1, content=b"\x80\x00")
        assert "key bucket has an empty key." in describe_failures(no_key)
    later = with_entry(BUMPED_SNAPSHOT, marker_revision, content=(marker_revision + 1).to_bytes(8, "big"))
    assert "The entry of revision 1,000,000,008 is empty" in describe_failures(later)
    second = with_entry(BUMPED_SNAPSHOT, marker_revision, offset=16, content=b"\x01")
    assert "does not start with a key" in describe_failures(second)
    assert describe_failures(BUMPED_SNAPSHOT) == ""


def test_empty_tombstone_is_not_mistaken_for_a_revision_bump_marker(path, version):
    path.write_bytes(with_entry(REAL_SNAPSHOTS[version], 9, size=0, mark=b"t"))
    assert "does not start with a key" in " ".join(get_failures(verify_snapshot(path)).values())


def test_verification_reports_progress_to_the_end_and_can_be_cancelled(path):
    updates: list[tuple[int, int]] = []
    verify_snapshot(path, progress=lambda done, total: updates.append((done, total)))
    assert updates == sorted(updates) and updates[-1][0] == updates[-1][1]
    with pytest.raises(Cancelled, match="stopped"):
        verify_snapshot(path, cancelled=lambda: True)


def test_wrong_or_missing_digest_fails_verification(path, version):
    intact = REAL_SNAPSHOTS[version]
    path.write_bytes(intact[:-1] + bytes([intact[-1] ^ 1]))
    assert get_failures(verify_snapshot(path)) == {
        "digest": "The sha256 after the database does not match. "
        "The snapshot was modified after it was taken."
    }
    path.write_bytes(intact[:-32])
    messages = get_failures(verify_snapshot(path))
    assert messages["length"] == "The last 32 bytes, the digest, are missing."
    assert messages["digest"].startswith("The sha256 at the end of the snapshot is missing")


def test_truncated_padded_or_empty_file_fails_the_length_check(path, version):
    intact = REAL_SNAPSHOTS[version]
    path.write_bytes(intact[: len(intact) // 2])
    assert get_failures(verify_snapshot(path))["length"].startswith("The end of the file is missing: ")
    path.write_bytes(recompute_digest(intact + bytes(PAGE_SIZE)))
    assert get_failures(verify_snapshot(path))["length"].startswith("The file has 4,096 bytes more than")
    path.write_bytes(b"")
    assert get_failures(verify_snapshot(path))["length"] == "The file is empty."
    path.write_bytes(b"<html>404 Not Found</html>")
    result = verify_snapshot(path)
    assert not result.is_good and result.facts is None
    assert {check.name: check.outcome for check in result.checks}["structure"] is CheckOutcome.NOT_APPLICABLE


def test_file_of_zeros_fails_the_meta_page_check(path):
    path.write_bytes(bytes(10 * PAGE_SIZE + 32))
    assert get_failures(verify_snapshot(path))["meta pages"] == "Meta page 0 is all zeros."


def test_snapshot_with_zero_padding_instead_of_a_digest_fails(path, version):
    path.write_bytes(REAL_SNAPSHOTS[version][:-32] + bytes(64 * PAGE_SIZE))
    messages = get_failures(verify_snapshot(path))
    assert "more than its database" in messages["length"] and "digest" in messages


def test_file_modified_during_verification_fails(path):
    def touch(done: int, total: int) -> None:
        os.utime(path, (1, 1))

    assert "unchanged" in get_failures(verify_snapshot(path, progress=touch))


def test_file_truncated_during_verification_fails(path):
    result = verify_snapshot(path, progress=lambda done, total: os.truncate(path, PAGE_SIZE))
    assert not result.is_good


def test_missing_file_directory_or_pipe_raises_unreadable_database(tmp_path):
    with pytest.raises(UnreadableDatabase, match="No such file"):
        verify_snapshot(tmp_path / "none.db")
    with pytest.raises(UnreadableDatabase, match="is not a file"):
        verify_snapshot(tmp_path)
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    with pytest.raises(UnreadableDatabase, match="is not a file"):
        verify_snapshot(pipe)


def test_members_bucket_is_required_but_the_cluster_bucket_is_optional(path, version):
    """Renaming a bucket leaves a valid bbolt file, so only the cluster check can notice it."""
    renaming = b"cluster", b"clusteq"  # still in order
    path.write_bytes(recompute_digest(REAL_SNAPSHOTS[version].replace(*renaming)))
    assert verify_snapshot(path).is_good  # the cluster version is optional
    path.write_bytes(recompute_digest(REAL_SNAPSHOTS[version].replace(b"members", b"membert")))
    assert "no bucket members" in get_failures(verify_snapshot(path))["cluster"]


@pytest.mark.tier("ci")
@given(seed=st.integers(0, 1 << 48), good=st.sampled_from(INTACT_SNAPSHOTS), times=st.integers(1, 3))
@scale_examples(3)
def test_randomly_damaged_snapshot_never_passes(seed, good, times):
    rng, damaged = random.Random(seed), good
    for _ in range(times):
        damaged = damage_randomly(damaged, rng) if len(damaged) >= PAGE_SIZE else damaged
    with tempfile.TemporaryDirectory() as directory:
        path = write_snapshot_file(Path(directory), damaged)
        result = verify_snapshot(path)
        assert result.is_good == (damaged == good)
        if damaged != good:
            assert result.failed_checks and all(check.message.endswith(".") for check in result.failed_checks)
            assert "NOT good" in result.format_verdict(DASHBOARD_HINTS)


@pytest.mark.tier("ci")
@given(seed=st.integers(0, 1 << 48), good=st.sampled_from(INTACT_SNAPSHOTS), times=st.integers(1, 3))
@scale_examples(3)
def test_random_damage_with_a_valid_digest_raises_only_etcdtui_errors(seed, good, times):
    rng, damaged = random.Random(seed), good
    for _ in range(times):
        damaged = damage_randomly(damaged, rng) if len(damaged) >= PAGE_SIZE else damaged
    with tempfile.TemporaryDirectory() as directory:
        path, other = (
            write_snapshot_file(Path(directory), recompute_digest(damaged)),
            write_snapshot_file(Path(directory), good, "good.db"),
        )
        result = verify_snapshot(path, etcd_hash=True)
        assert result.format_verdict(DASHBOARD_HINTS) and {"length", "digest"} <= {
            check.name for check in result.checks
        }
        try:
            if result.facts is None or result.facts.etcd_hash is None:  # its structure is broken
                assert not result.is_good
                return
            with SnapshotReader(path) as contents:
                contents.summarize()
                find_keys(contents, None, "pod prod/web")
            compare_snapshots(other, path)
        except EtcdTuiError as error:
            assert error.message.endswith(".")


@given(data=st.binary(max_size=3 * PAGE_SIZE))
@example(data=b"BZh")
@example(data=b"$ANSIBLE_VAULT;")
@scale_examples(0.5)
def test_arbitrary_bytes_fail_verification_or_are_refused(data):
    with tempfile.TemporaryDirectory() as directory, suppress(UnreadableDatabase):
        path = write_snapshot_file(Path(directory), data)
        assert not verify_snapshot(path).is_good


def test_structure_check_detects_every_zeroed_page_that_is_in_use(path, version):
    """The digest is recomputed, so it cannot reveal the damage. A free page may hold anything."""
    intact = REAL_SNAPSHOTS[version]
    baseline = verify_snapshot(path)
    assert baseline.facts is not None
    detected = 0
    for number in range(baseline.facts.pages):
        path.write_bytes(with_page(intact, number, bytes(PAGE_SIZE)))
        result = verify_snapshot(path)
        if not result.is_good:
            detected += 1
            message = " ".join(get_failures(result).values())
            assert f"Page {number} says it is page 0: zeroed or overwritten." in message or number < 2
    assert detected == baseline.facts.pages - baseline.facts.free_pages


def test_snapshot_with_an_active_alarm_passes_the_cluster_check_with_a_note():
    facts = SnapshotFacts(
        1, 1, 1, 4096, members=(Member(1, "m1"),), alarms=(SnapshotAlarm(1, "NOSPACE"),), term=4
    )
    structure = StructureReport(buckets=dict.fromkeys((b"key", b"meta", b"members")))
    check = _check_cluster(structure, facts, [])
    assert check.ok and check.details == ("The alarm NOSPACE on m1 was active when it was taken.",)
    assert ("alarms", "NOSPACE on m1") in facts.descriptions and ("raft", "term 4") in facts.descriptions


def test_revision_lag_is_described_as_behind_current_or_ahead():
    assert describe_revision_lag(9, 9 + 283).startswith("283 revisions behind: ")
    assert describe_revision_lag(9, 10).startswith("1 revision behind: ")
    assert "Nothing has been written" in describe_revision_lag(9, 9)
    assert "AHEAD" in describe_revision_lag(9, 8)


def test_result_without_any_checks_is_not_verified():
    result = SnapshotVerification("x.db", 0, "", ())
    assert not result.is_good and result.format_verdict(DASHBOARD_HINTS) == "x.db is not verified."


def test_truncated_snapshot_has_no_etcd_hash(path, version):
    path.write_bytes(REAL_SNAPSHOTS[version][:PAGE_SIZE])
    facts = verify_snapshot(path, etcd_hash=True).facts
    assert facts is not None and facts.etcd_hash is None
