"""Verification of a backup's second file, the gzipped tar archive of static pod resources."""

from __future__ import annotations

import gzip
import io
import lzma
import random
import tarfile
import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot import resources_archive
from etcdtui.etcd.snapshot.bbolt import UnreadableDatabase
from etcdtui.etcd.snapshot.resources_archive import STATIC_PODS, is_outside_target, verify_resources
from etcdtui.model.backups.verification import CheckOutcome, ResourcesVerification
from tests.support.backups.resources import GOOD, NUMBERS, packed


def link(name: str, target: str, kind: bytes = tarfile.SYMTYPE) -> dict[str, tarfile.TarInfo]:
    info = tarfile.TarInfo(name)
    info.type, info.linkname = kind, target
    return {name: info}


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "static_kuberesources_2026-11-23_020000.tar.gz"


def proven(path: Path, data: bytes) -> ResourcesVerification:
    path.write_bytes(data)
    return verify_resources(path)


def failed(proof: ResourcesVerification) -> str:
    assert not proof.is_good
    return next(check.message for check in proof.checks if check.outcome is CheckOutcome.FAILED)


def test_good(path: Path) -> None:
    proof = proven(path, GOOD)
    assert proof.is_good and dict(proof.revisions) == NUMBERS and proof.has_restore_pod
    assert "kube-scheduler 6" in proof.verdict
    assert (proof.size, len(proof.sha256)) == (len(GOOD), 64) and proof.unpacked_bytes > 2800


def test_without_the_restore_pod_it_is_still_good_and_says_so(path: Path) -> None:
    buffer = io.BytesIO()
    with (
        tarfile.open(mode="r:gz", fileobj=io.BytesIO(GOOD)) as old,
        tarfile.open(mode="w:gz", fileobj=buffer) as new,
    ):
        for member in old:
            if "restore-etcd-pod" not in member.name:
                new.addfile(member, old.extractfile(member))
    proof = proven(path, buffer.getvalue())
    assert proof.is_good and not proof.has_restore_pod
    assert "the host must have it" in " ".join(detail for check in proof.checks for detail in check.details)


@pytest.mark.parametrize("pod", STATIC_PODS)
def test_each_pod_must_be_there(path: Path, pod: str) -> None:
    assert failed(proven(path, packed(leave=pod))) == f"The resources of {pod} are missing."


@pytest.mark.parametrize("pod", STATIC_PODS)
def test_a_folder_without_the_manifest_of_its_pod_does_not_count(path: Path, pod: str) -> None:
    name = f"static-pod-resources/{pod}-pod-{NUMBERS[pod]}/{pod}-pod.yaml"
    for instead in ({name: b""}, link(name, "configmaps/config"), {name: tarfile.TarInfo("elsewhere.yaml")}):
        proof = proven(path, packed(instead))
        assert failed(proof) == f"{pod}-pod.yaml is missing. A pod cannot start without its manifest."


def test_empty_folders_and_links_are_no_pods(path: Path) -> None:
    for kind in (tarfile.DIRTYPE, tarfile.SYMTYPE):
        buffer = io.BytesIO()
        with tarfile.open(mode="w:gz", fileobj=buffer) as archive:
            for pod in STATIC_PODS:
                info = tarfile.TarInfo(f"static-pod-resources/{pod}-pod-3")
                info.type, info.linkname = kind, "x" if kind == tarfile.SYMTYPE else ""
                archive.addfile(info)
        assert "etcd-pod.yaml, kube-apiserver-pod.yaml" in failed(proven(path, buffer.getvalue()))


def test_a_broken_header_is_not_the_end_wherever_it_is(path: Path) -> None:
    plain = gzip.decompress(GOOD)
    with tarfile.open(fileobj=io.BytesIO(plain)) as archive:
        headers = [member.offset for member in archive]
    for at in headers:
        broken = plain[: at + 5] + b"?" + plain[at + 6 :]
        assert "header" in failed(proven(path, gzip.compress(broken)))


def test_two_blocks_of_zeros_are_the_end(path: Path) -> None:
    plain = gzip.decompress(GOOD)
    end = len(plain.rstrip(b"\0")) // 512 * 512 + 512
    assert proven(path, gzip.compress(plain[:end] + bytes(1024))).is_good
    for short in (0, 100, 512, 1000):
        said = failed(proven(path, gzip.compress(plain[:end] + bytes(short))))
        assert "header in the archive is damaged" in said or said == "The end of the archive is missing."
    for more in (b"x", bytes(600) + b"x"):
        said = failed(proven(path, gzip.compress(plain[:end] + bytes(1024) + more)))
        assert said == "There is unexpected data after the end of the archive."
    said = failed(proven(path, gzip.compress(plain[:end] + bytes(512) + plain)))
    assert said == "There is unexpected data after the end of the archive."


def test_two_revisions(path: Path) -> None:
    said = failed(proven(path, packed({"static-pod-resources/etcd-pod-8/x": b"x"})))
    assert "more than one revision of etcd (8 and 9)" in said


@pytest.mark.parametrize(
    "more",
    [
        {"/etc/passwd": b"x"},
        {"static-pod-resources/../../etc/passwd": b"x"},
        link("static-pod-resources/a", "/etc/shadow"),
        link("static-pod-resources/a", "../../x"),
        link("static-pod-resources/a", "../x", tarfile.LNKTYPE),
    ],
)
def test_no_path_may_escape(path: Path, more: dict[str, bytes | tarfile.TarInfo]) -> None:
    assert "outside the directory." in failed(proven(path, packed(more)))


def test_links_inside_are_fine_devices_are_not(path: Path) -> None:
    assert proven(path, packed(link("static-pod-resources/etcd-pod-9/now", "configmaps/config"))).is_good
    device = link("static-pod-resources/dev", "", tarfile.CHRTYPE)
    assert "neither a file nor a directory" in failed(proven(path, packed(device)))


def test_damage(path: Path) -> None:
    assert "not a readable gzip tar" in failed(proven(path, GOOD[:-10]))
    assert "not a readable gzip tar" in failed(proven(path, b"<html>404</html>"))
    assert "decompressed in transit" in failed(proven(path, gzip.decompress(GOOD)))
    assert "compressed with xz" in failed(proven(path, lzma.compress(gzip.decompress(GOOD))))
    assert failed(proven(path, b"")) == "The file is empty."
    wrong = GOOD[:-8] + bytes([GOOD[-8] ^ 1]) + GOOD[-7:]
    assert "not a readable gzip tar" in failed(proven(path, wrong))
    assert {check.name: check.outcome for check in proven(path, b"x").checks}[
        "paths"
    ] is CheckOutcome.NOT_APPLICABLE


def test_bombs(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources_archive, "MAX_UNPACKED_BYTES", 1 << 20)
    said = failed(proven(path, packed({"static-pod-resources/etcd-pod-9/zeros": bytes(2 << 20)})))
    assert said == "It unpacks to more than 1.0M, which is too much for a backup."
    monkeypatch.setattr(resources_archive, "MAX_ARCHIVE_FILES", 3)
    assert "more than 3 files" in failed(proven(path, GOOD))


def test_cancelled_and_unreadable(path: Path) -> None:
    with pytest.raises(UnreadableDatabase):
        verify_resources(path)
    path.write_bytes(GOOD)
    with pytest.raises(Cancelled):
        verify_resources(path, cancelled=lambda: True)


def test_escapes() -> None:
    for bad in ("/x", "../x", "a/../../x", "\\x", "C:\\x", "a\\..\\..\\x", "a\0b"):
        assert is_outside_target(bad), bad
    for fine in ("x", "./x", "a/../x", "a/b/../../x", "..x/y"):
        assert not is_outside_target(fine), fine


@given(seed=st.integers(0, 1 << 48), inside=st.booleans())
@settings(max_examples=150)
def test_whatever_bytes_come_there_is_an_answer(seed: int, inside: bool) -> None:
    pick = random.Random(seed)
    data = bytearray(gzip.decompress(GOOD) if inside else GOOD)
    for _ in range(pick.randrange(1, 6)):
        at = pick.randrange(len(data))
        data[at : at + pick.choice((0, 1, 4))] = pick.randbytes(pick.choice((0, 1, 4, 40)))
    with tempfile.TemporaryDirectory() as folder:
        proof = proven(Path(folder) / "x.tar.gz", gzip.compress(bytes(data)) if inside else bytes(data))
        assert proof.verdict.endswith(".") or proof.verdict.endswith(")")
