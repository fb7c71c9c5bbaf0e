"""Verification of a backup's second file, the gzipped tar archive of static pod resources."""

import gzip
import io
import lzma
import random
import tarfile
import tempfile
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot import resources_archive
from etcdtui.etcd.snapshot.bbolt import UnreadableDatabase
from etcdtui.etcd.snapshot.resources_archive import STATIC_PODS, is_outside_target, verify_resources
from etcdtui.model.backups.verification import CheckOutcome, ResourcesVerification
from tests.support.backups.sample_archive import POD_REVISIONS, VALID_ARCHIVE, make_resources_archive
from tests.support.tiers import scale_examples


def make_link_entry(name: str, target: str, kind: bytes = tarfile.SYMTYPE) -> dict[str, tarfile.TarInfo]:
    info = tarfile.TarInfo(name)
    info.type, info.linkname = kind, target
    return {name: info}


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "static_kuberesources_2026-11-23_020000.tar.gz"


def write_and_verify(path: Path, data: bytes) -> ResourcesVerification:
    path.write_bytes(data)
    return verify_resources(path)


def get_failure_message(result: ResourcesVerification) -> str:
    assert not result.is_good
    return next(check.message for check in result.checks if check.outcome is CheckOutcome.FAILED)


def test_valid_archive_passes_and_reports_its_pod_revisions(path):
    result = write_and_verify(path, VALID_ARCHIVE)
    assert result.is_good and dict(result.revisions) == POD_REVISIONS and result.has_restore_pod
    assert "kube-scheduler 6" in result.verdict
    assert (result.size, len(result.sha256)) == (len(VALID_ARCHIVE), 64) and result.unpacked_bytes > 2800


def test_archive_without_the_restore_pod_passes_with_a_note(path):
    buffer = io.BytesIO()
    with (
        tarfile.open(mode="r:gz", fileobj=io.BytesIO(VALID_ARCHIVE)) as old,
        tarfile.open(mode="w:gz", fileobj=buffer) as new,
    ):
        for member in old:
            if "restore-etcd-pod" not in member.name:
                new.addfile(member, old.extractfile(member))
    result = write_and_verify(path, buffer.getvalue())
    assert result.is_good and not result.has_restore_pod
    assert "the host must have it" in " ".join(detail for check in result.checks for detail in check.details)


@pytest.mark.parametrize("pod", STATIC_PODS)
def test_archive_fails_if_a_static_pod_is_missing(path, pod):
    assert (
        get_failure_message(write_and_verify(path, make_resources_archive(omit_pod=pod)))
        == f"The resources of {pod} are missing."
    )


@pytest.mark.parametrize("pod", STATIC_PODS)
def test_archive_fails_if_a_pod_directory_has_no_manifest(path, pod):
    name = f"static-pod-resources/{pod}-pod-{POD_REVISIONS[pod]}/{pod}-pod.yaml"
    for replacement in (
        {name: b""},
        make_link_entry(name, "configmaps/config"),
        {name: tarfile.TarInfo("elsewhere.yaml")},
    ):
        result = write_and_verify(path, make_resources_archive(replacement))
        assert (
            get_failure_message(result)
            == f"{pod}-pod.yaml is missing. A pod cannot start without its manifest."
        )


def test_empty_directories_and_symlinks_do_not_count_as_pods(path):
    for kind in (tarfile.DIRTYPE, tarfile.SYMTYPE):
        buffer = io.BytesIO()
        with tarfile.open(mode="w:gz", fileobj=buffer) as archive:
            for pod in STATIC_PODS:
                info = tarfile.TarInfo(f"static-pod-resources/{pod}-pod-3")
                info.type, info.linkname = kind, "x" if kind == tarfile.SYMTYPE else ""
                archive.addfile(info)
        assert "etcd-pod.yaml, kube-apiserver-pod.yaml" in get_failure_message(
            write_and_verify(path, buffer.getvalue())
        )


def test_damaged_tar_header_is_detected_at_any_position(path):
    plain = gzip.decompress(VALID_ARCHIVE)
    with tarfile.open(fileobj=io.BytesIO(plain)) as archive:
        headers = [member.offset for member in archive]
    for offset in headers:
        broken = plain[: offset + 5] + b"?" + plain[offset + 6 :]
        assert "header" in get_failure_message(write_and_verify(path, gzip.compress(broken)))


def test_archive_must_end_with_two_zero_blocks_and_no_trailing_data(path):
    plain = gzip.decompress(VALID_ARCHIVE)
    end = len(plain.rstrip(b"\0")) // 512 * 512 + 512
    assert write_and_verify(path, gzip.compress(plain[:end] + bytes(1024))).is_good
    for short in (0, 100, 512, 1000):
        message = get_failure_message(write_and_verify(path, gzip.compress(plain[:end] + bytes(short))))
        assert (
            "header in the archive is damaged" in message or message == "The end of the archive is missing."
        )
    for extra in (b"x", bytes(600) + b"x"):
        message = get_failure_message(
            write_and_verify(path, gzip.compress(plain[:end] + bytes(1024) + extra))
        )
        assert message == "There is unexpected data after the end of the archive."
    message = get_failure_message(write_and_verify(path, gzip.compress(plain[:end] + bytes(512) + plain)))
    assert message == "There is unexpected data after the end of the archive."


def test_archive_with_two_revisions_of_a_pod_fails(path):
    message = get_failure_message(
        write_and_verify(path, make_resources_archive({"static-pod-resources/etcd-pod-8/x": b"x"}))
    )
    assert "more than one revision of etcd (8 and 9)" in message


@pytest.mark.parametrize(
    "extra",
    [
        {"/etc/passwd": b"x"},
        {"static-pod-resources/../../etc/passwd": b"x"},
        make_link_entry("static-pod-resources/a", "/etc/shadow"),
        make_link_entry("static-pod-resources/a", "../../x"),
        make_link_entry("static-pod-resources/a", "../x", tarfile.LNKTYPE),
    ],
)
def test_archive_fails_if_a_path_or_link_leads_outside_the_target(path, extra):
    assert "outside the directory." in get_failure_message(
        write_and_verify(path, make_resources_archive(extra))
    )


def test_archive_may_contain_internal_links_but_no_devices(path):
    assert write_and_verify(
        path,
        make_resources_archive(make_link_entry("static-pod-resources/etcd-pod-9/now", "configmaps/config")),
    ).is_good
    device = make_link_entry("static-pod-resources/dev", "", tarfile.CHRTYPE)
    assert "neither a file nor a directory" in get_failure_message(
        write_and_verify(path, make_resources_archive(device))
    )


def test_truncated_corrupt_or_wrongly_compressed_archive_fails(path):
    assert "not a readable gzip tar" in get_failure_message(write_and_verify(path, VALID_ARCHIVE[:-10]))
    assert "not a readable gzip tar" in get_failure_message(write_and_verify(path, b"<html>404</html>"))
    assert "decompressed in transit" in get_failure_message(
        write_and_verify(path, gzip.decompress(VALID_ARCHIVE))
    )
    assert "compressed with xz" in get_failure_message(
        write_and_verify(path, lzma.compress(gzip.decompress(VALID_ARCHIVE)))
    )
    assert get_failure_message(write_and_verify(path, b"")) == "The file is empty."
    wrong = VALID_ARCHIVE[:-8] + bytes([VALID_ARCHIVE[-8] ^ 1]) + VALID_ARCHIVE[-7:]
    assert "not a readable gzip tar" in get_failure_message(write_and_verify(path, wrong))
    assert {check.name: check.outcome for check in write_and_verify(path, b"x").checks}[
        "paths"
    ] is CheckOutcome.NOT_APPLICABLE


def test_archive_that_exceeds_the_size_or_file_limit_fails(path, monkeypatch):
    monkeypatch.setattr(resources_archive, "MAX_UNPACKED_BYTES", 1 << 20)
    message = get_failure_message(
        write_and_verify(
            path, make_resources_archive({"static-pod-resources/etcd-pod-9/zeros": bytes(2 << 20)})
        )
    )
    assert message == "It unpacks to more than 1.0M, which is too much for a backup."
    monkeypatch.setattr(resources_archive, "MAX_ARCHIVE_FILES", 3)
    assert "more than 3 files" in get_failure_message(write_and_verify(path, VALID_ARCHIVE))


def test_verification_raises_when_the_file_is_missing_or_it_is_cancelled(path):
    with pytest.raises(UnreadableDatabase):
        verify_resources(path)
    path.write_bytes(VALID_ARCHIVE)
    with pytest.raises(Cancelled):
        verify_resources(path, cancelled=lambda: True)


def test_absolute_and_parent_paths_count_as_outside_the_target():
    for bad in ("/x", "../x", "a/../../x", "\\x", "C:\\x", "a\\..\\..\\x", "a\0b"):
        assert is_outside_target(bad), bad
    for fine in ("x", "./x", "a/../x", "a/b/../../x", "..x/y"):
        assert not is_outside_target(fine), fine


@given(seed=st.integers(0, 1 << 48), inside=st.booleans())
@scale_examples(1.5)
def test_verifying_a_randomly_damaged_archive_always_returns_a_result(seed, inside):
    rng = random.Random(seed)
    data = bytearray(gzip.decompress(VALID_ARCHIVE) if inside else VALID_ARCHIVE)
    for _ in range(rng.randrange(1, 6)):
        offset = rng.randrange(len(data))
        data[offset : offset + rng.choice((0, 1, 4))] = rng.randbytes(rng.choice((0, 1, 4, 40)))
    with tempfile.TemporaryDirectory() as directory:
        result = write_and_verify(
            Path(directory) / "x.tar.gz", gzip.compress(bytes(data)) if inside else bytes(data)
        )
        assert result.verdict.endswith(".") or result.verdict.endswith(")")
