"""Backups made by other tools: on a volume, in an archive, or only as a copy of etcd's database file."""

import bz2
import gzip
import io
import json
import lzma
import os
import stat
import tarfile
import zipfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.cli import main
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import LocalFileError
from etcdtui.model.backups.grouping import group_copies_into_backups
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup
from etcdtui.model.backups.origin import Origin, identify_origin
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.data_inventory import DataInventory
from etcdtui.monitoring.watchers.backup_watchers import list_backup_directory
from etcdtui.packing.streams import zstd
from etcdtui.procedures.backup.adopt import adopt_backup
from etcdtui.procedures.backup.local_backups import ReadProgress, require_local_snapshot, reverify_backup
from etcdtui.procedures.restore import selection
from etcdtui.procedures.restore.acceptance import list_restore_risks
from etcdtui.stores import archive
from etcdtui.stores.archive import unpack_archive
from tests.support.backups.local_backups import make_reproducible_resources_archive, write_local_copy
from tests.support.backups.snapshot_files import (
    PAGE_SIZE,
    REAL_SNAPSHOTS,
    append_digest,
    make_database_file,
    write_snapshot_file,
)
from tests.support.clusters.views import make_healthy_view
from tests.support.tiers import parametrize_by_tier

GOOD = REAL_SNAPSHOTS["3.5.1"]
STAMP, LATER = "2026-09-20_020000", "2026-09-21_020000"
SNAPSHOT, RESOURCES = f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz"
PAIR = {SNAPSHOT: GOOD, RESOURCES: make_reproducible_resources_archive()}
DATABASE_COPY = make_database_file(GOOD, 40, 41, 8)
Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def scratch(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The directory where archives are unpacked. No test may leave anything there."""
    directory = tmp_path_factory.mktemp("scratch")
    monkeypatch.setenv("TMPDIR", str(directory))
    yield directory
    assert os.listdir(directory) == []


def write_files(directory: Path, files: dict[str, bytes]) -> Path:
    directory.mkdir(parents=True)
    for name, content in files.items():
        (directory / name).write_bytes(content)
    return directory


def write_archive(path: Path, files: dict[str, bytes], *more: tarfile.TarInfo, under: str = "night/") -> Path:
    with tarfile.open(path, "w" if path.suffix == ".tar" else "w:gz") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(under + name)
            member.size, member.mode = len(content), 0o666
            tar.addfile(member, io.BytesIO(content))
        for member in more:
            tar.addfile(member)
    return path


def make_tar_entry(name: str, kind: bytes = tarfile.REGTYPE, link: str = "") -> tarfile.TarInfo:
    member = tarfile.TarInfo(name)
    member.type, member.linkname = kind, link
    return member


def run_verify(capsys: Capture, *args: object) -> tuple[int, dict[str, Any]]:
    code = main.main(["verify", "--json", *map(str, args)])
    return code, json.loads(capsys.readouterr().out)


def test_verify_of_a_volume_reads_every_directory_and_archive(tmp_path, capsys):
    write_files(tmp_path / "2026" / "09" / "20", PAIR)
    write_files(tmp_path / "lost+found", {SNAPSHOT: b""})
    (tmp_path / "latest").symlink_to("2026/09/20")
    write_archive(tmp_path / "night.tgz", PAIR)
    write_archive(tmp_path / "logs.tar.gz", {"log": b"no backup"})
    code, report = run_verify(capsys, tmp_path)
    files = {str(Path(file["file"]).relative_to(tmp_path)) for file in report["files"]}
    assert (code, files) == (
        0,
        {f"{parent}/{name}" for parent in ("2026/09/20", "night.tgz/night") for name in PAIR},
    )


def test_volume_with_an_encrypted_backup_is_not_reported_as_good(tmp_path, capsys):
    write_files(tmp_path / "a", {f"{name}.age": b"age" for name in PAIR})
    write_files(tmp_path / "b", PAIR)
    code, report = run_verify(capsys, tmp_path)
    assert (code, [file["good"] for file in report["files"]]) == (2, [None, None, True, True])


@pytest.mark.tier("ci")
def test_archive_with_oversized_headers_fails_verification(tmp_path, monkeypatch, capsys):
    assert run_verify(capsys, write_archive(tmp_path / "large.tgz", {**PAIR, "wal": bytes(2 << 20)}))[0] == 0
    assert (
        run_verify(capsys, write_archive(tmp_path / "long.tgz", PAIR, make_tar_entry("n" * (2 << 20))))[0]
        == 1
    )


def test_last_line_of_verify_gives_the_overall_result_for_all_files(tmp_path, capsys):
    write_files(tmp_path / "b", PAIR)
    assert main.main(["verify", str(tmp_path)]) == 0
    assert capsys.readouterr().out.splitlines()[-1].startswith("Good: 2 files")
    write_files(tmp_path / "a", {**PAIR, SNAPSHOT: GOOD[:-32]})
    assert main.main(["verify", str(tmp_path)]) == 1
    last = capsys.readouterr().out.splitlines()[-1]
    assert last.startswith("NOT good: 1 of 4 files") and f"{tmp_path / 'a'}: {SNAPSHOT}" in last


@parametrize_by_tier("name", ["night.tar.gz", "night.tgz", "night.tar"], quick=[0])
@parametrize_by_tier("under", ["", "./", "home/core/backup/"], quick=[0])
def test_archive_with_a_snapshot_and_its_resources_passes_verification(name, under, tmp_path, capsys):
    code, report = run_verify(capsys, "--contents", write_archive(tmp_path / name, PAIR, under=under))
    assert code == 0 and [file["good"] for file in report["files"]] == [True, True]
    assert report["files"][0]["contents"]["keys"] == 74


def test_truncated_or_incomplete_archive_fails_verification(tmp_path, capsys):
    whole = write_archive(tmp_path / "night.tar.gz", PAIR).read_bytes()
    for length in (len(whole) // 2, len(whole) - 4):
        assert run_verify(capsys, write_snapshot_file(tmp_path, whole[:length], "cut.tar.gz"))[0] == 1
    assert run_verify(capsys, write_archive(tmp_path / "half.tar.gz", {SNAPSHOT: GOOD}))[0] == 1


def test_resources_file_with_another_name_is_still_verified(tmp_path, capsys):
    assert (
        run_verify(
            capsys, write_snapshot_file(tmp_path, make_reproducible_resources_archive(), "resources.tar.gz")
        )[0]
        == 0
    )


@parametrize_by_tier(
    ("more", "code"),
    [
        ([make_tar_entry(f"../{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([make_tar_entry(f"/nowhere/{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([make_tar_entry(SNAPSHOT, tarfile.SYMTYPE, "elsewhere")], Refusal.UNSAFE_ARCHIVE),
        ([make_tar_entry(SNAPSHOT, tarfile.LNKTYPE, f"night/{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([make_tar_entry("db", tarfile.FIFOTYPE)], Refusal.UNSAFE_ARCHIVE),
        ([make_tar_entry(f"night/{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([make_tar_entry("a/" * archive.MAX_PATH_DEPTH + "db")], Refusal.OVER_LIMIT),
        ([make_tar_entry(str(number)) for number in range(50)], Refusal.OVER_LIMIT),
    ],
    quick=[0, 7],
)
def test_unsafe_or_oversized_archive_is_refused(more, code, tmp_path, monkeypatch):
    monkeypatch.setattr(archive, "MAX_ARCHIVE_FILES", 50)
    path = write_archive(tmp_path / "night.tar.gz", PAIR, *more)
    with pytest.raises(NotAllowed) as refused:
        adopt_backup(str(path), make_healthy_view(), tmp_path / "home")
    assert refused.value.code is code
    assert main.main(["verify", str(path)]) == 2
    assert os.listdir(tmp_path) == [path.name]


def test_huge_archive_entry_is_refused_by_its_header(tmp_path):
    huge = make_tar_entry("db")
    huge.size = archive.MAX_UNPACKED_BYTES + 1
    with pytest.raises(NotAllowed) as refused:
        adopt_backup(
            str(write_snapshot_file(tmp_path, huge.tobuf(), "huge.tar")),
            make_healthy_view(),
            tmp_path / "home",
        )
    assert refused.value.code is Refusal.OVER_LIMIT


def test_only_requested_files_are_unpacked_with_private_permissions(tmp_path):
    path = write_archive(
        tmp_path / "night.tar", PAIR, make_tar_entry("latest", tarfile.SYMTYPE, "night"), under=""
    )
    with archive.unpack_archive(path, lambda name: name == SNAPSHOT) as directory:
        modes = {item.name: stat.S_IMODE(item.lstat().st_mode) for item in (directory, *directory.iterdir())}
    assert modes == {directory.name: 0o700, SNAPSHOT: 0o600}


def test_verify_finds_a_backup_by_timestamp_in_a_directory_of_any_name(tmp_path, monkeypatch, capsys):
    host = '[[clusters.prod.hosts]]\nname = "m1"\naddress = "h"\n'
    config = write_snapshot_file(
        tmp_path, f'[clusters.prod.backups]\ndirectory = "{tmp_path}"\n{host}'.encode(), "c.toml"
    )
    write_files(tmp_path / "night-1", {**PAIR, f"snapshot_{LATER}.db": b"another one"})
    code, report = run_verify(capsys, "--config", config, STAMP)
    assert (code, len(report["files"])) == (0, 2)
    monkeypatch.setattr("etcdtui.cli.backup.verify.fetch_if_missing", lambda *_: None)
    assert main.main(["verify", "--config", str(config), "2026-01-01_000000"]) == 64
    assert "fetch 2026-01-01_000000" in " ".join(capsys.readouterr().err.split())


@pytest.mark.parametrize(
    ("content", "kind"),
    [
        (DATABASE_COPY, "database-copy"),
        (make_database_file(GOOD, 40, 41), "database-copy"),
        (make_database_file(GOOD, 40, 39, 8), "database-copy"),
        (make_database_file(GOOD, 40, 39), "database-copy-or-cut-snapshot"),
    ],
)
def test_raw_database_copy_is_reported_as_neither_good_nor_bad_but_restorable(
    content, kind, tmp_path, capsys
):
    write_files(tmp_path / "member" / "snap", {"db": content})
    code, report = run_verify(capsys, "--contents", tmp_path)
    (file,) = report["files"]
    assert (code, file["good"], file["kind"], file["contents"]["keys"]) == (2, None, kind, 74)
    assert "--skip-hash-check" in file["verdict"] and "NOT good" not in report["verdict"]
    assert verify_snapshot(write_snapshot_file(tmp_path, append_digest(content), SNAPSHOT)).is_good


@pytest.mark.parametrize(
    ("name", "content"),
    [
        (SNAPSHOT, make_database_file(GOOD, 40, 39)),
        ("nightly.db", make_database_file(GOOD, 40, 39)),
        (SNAPSHOT, make_database_file(GOOD, 40, 39, 1)),
        ("db", make_database_file(GOOD, 41, 40)),
        ("db", append_digest(make_database_file(GOOD, 40, 39)) + bytes(PAGE_SIZE - 32)),
        ("db", make_database_file(GOOD, 40, 39) + bytes(32)),
        ("db", append_digest(make_database_file(GOOD, 40, 39))[:-1]),
        ("db", make_database_file(GOOD, 40, 41)[:-PAGE_SIZE]),
        ("db", DATABASE_COPY[: 2 * PAGE_SIZE] + bytes(len(DATABASE_COPY) - 2 * PAGE_SIZE)),
        ("db", bytes(PAGE_SIZE) + DATABASE_COPY[PAGE_SIZE:]),
    ],
    ids=lambda value: value if isinstance(value, str) else str(len(value)),
)
def test_truncated_snapshot_or_damaged_database_copy_fails_verification(name, content, tmp_path, capsys):
    code, report = run_verify(capsys, write_snapshot_file(tmp_path, content, name))
    assert code == 1 and "--skip-hash-check" not in report["verdict"]


def make_matching_view(tmp_path: Path) -> ClusterView:
    """A cluster with the members of the recorded snapshot."""
    facts, view = verify_snapshot(write_snapshot_file(tmp_path, GOOD)).facts, make_healthy_view()
    assert facts is not None and view.members.value is not None
    listed = replace(view.members.value, members=facts.members)
    return replace(view, members=replace(view.members, value=listed))


def adopt_and_check(path: Path, tmp_path: Path) -> Backup:
    view = make_matching_view(tmp_path)
    stamp, directory = adopt_backup(str(path), view, tmp_path / "home")
    assert adopt_backup(str(path), view, tmp_path / "home") == (stamp, directory)
    (backup,) = group_copies_into_backups(list_backup_directory(LOCAL_MACHINE, directory, view.now))
    assert selection.choose_backup_files(view, backup, "masternode1").stamp == stamp
    assert [stat.S_IMODE(file.stat().st_mode) for file in directory.iterdir()] == [0o600] * 3
    return backup


@pytest.mark.parametrize(
    "target", ["volume", "volume/night", f"volume/night/{SNAPSHOT}", f"volume/night/{RESOURCES}", "n.tgz"]
)
def test_restore_accepts_a_directory_a_file_or_an_archive(target, tmp_path):
    night = write_files(tmp_path / "volume" / "night", PAIR)
    write_archive(tmp_path / "n.tgz", PAIR)
    backup = adopt_and_check(tmp_path / target, tmp_path)
    assert (backup.stamp, backup.dirty) == (STAMP, False)
    assert sorted(os.listdir(night)) == sorted(PAIR)


@parametrize_by_tier("resources_name", [RESOURCES, "static_kuberesources_1.tar.gz"], quick=[0])
@pytest.mark.parametrize("target", ["left", "left/db", "left.tar"])
def test_restore_accepts_a_database_copy_as_possibly_dirty(resources_name, target, tmp_path):
    write_files(
        tmp_path / "left",
        files := {"db": DATABASE_COPY, resources_name: make_reproducible_resources_archive()},
    )
    write_archive(tmp_path / "left.tar", files)
    backup = adopt_and_check(tmp_path / target, tmp_path)
    assert backup.dirty and backup.revision == 9


def test_restore_refuses_a_directory_that_differs_from_its_manifest(tmp_path):
    directory = Path(write_local_copy(tmp_path, STAMP, "3.5.1").file_set.directory)
    assert adopt_and_check(directory, tmp_path).stamp == STAMP
    (directory / SNAPSHOT).write_bytes(REAL_SNAPSHOTS["3.4.23"])
    with pytest.raises(NotAllowed) as refused:
        adopt_and_check(directory, tmp_path)
    assert refused.value.code is Refusal.BAD_BACKUP


@pytest.mark.parametrize(
    ("files", "code"),
    [
        ({"db": DATABASE_COPY}, Refusal.NO_BACKUP),
        ({RESOURCES: make_reproducible_resources_archive()}, Refusal.NO_BACKUP),
        ({**PAIR, SNAPSHOT: GOOD[:-32]}, Refusal.BAD_BACKUP),
        ({**PAIR, RESOURCES: make_reproducible_resources_archive()[:-9]}, Refusal.BAD_BACKUP),
        ({**PAIR, f"snapshot_{STAMP}.manifest.json": b"{"}, Refusal.BAD_BACKUP),
        ({**PAIR, f"snapshot_{LATER}.db": GOOD}, Refusal.SEVERAL_BACKUPS),
        (PAIR, Refusal.OTHER_CLUSTER),
    ],
)
def test_refused_backup_leaves_no_copy_behind(files, code, tmp_path):
    view = make_healthy_view() if code is Refusal.OTHER_CLUSTER else make_matching_view(tmp_path)
    with pytest.raises(NotAllowed) as refused:
        adopt_backup(str(write_files(tmp_path / "night", files)), view, tmp_path / "home")
    assert refused.value.code is code
    assert list(tmp_path.glob("home/*")) == []


@pytest.mark.parametrize("name", ["2026-09-21/" + SNAPSHOT, "a/b/c/d/e/f/" + SNAPSHOT, "n.tar.gz", "old.db"])
def test_good_backup_at_the_top_of_a_volume_does_not_hide_a_damaged_backup(name, tmp_path, capsys):
    damaged = write_files(tmp_path / "volume", PAIR) / name
    damaged.parent.mkdir(parents=True, exist_ok=True)
    damaged.write_bytes(make_reproducible_resources_archive()[:-9] if name.endswith(".gz") else GOOD[:-1])
    code, report = run_verify(capsys, tmp_path / "volume")
    assert (code, {file["file"]: file["good"] for file in report["files"]}[str(damaged)]) == (1, False)


@parametrize_by_tier("name", [f"snapshot_{LATER}.db.age", "inner.tar.gz", "etcd.db.zip"], quick=[0])
def test_unreadable_file_in_an_archive_is_reported_as_neither_good_nor_bad(name, tmp_path, capsys):
    path = write_archive(
        write_files(tmp_path / "volume", PAIR) / "n.tar.gz", {name: make_reproducible_resources_archive()}
    )
    for target, expected in ((path, [None]), (path.parent, [True, True, None])):
        code, report = run_verify(capsys, target)
        assert (code, [file["good"] for file in report["files"]]) == (2, expected)
        assert report["files"][-1]["file"] == str(path / "night" / name)


def test_encrypted_file_is_ignored_only_if_its_decrypted_copy_is_present(tmp_path, capsys):
    assert run_verify(capsys, write_files(tmp_path / "a", {**PAIR, f"{SNAPSHOT}.age": b"age"}))[0] == 0
    assert (
        run_verify(capsys, write_files(tmp_path / "b", {**PAIR, f"snapshot_{LATER}.db.age": b"age"}))[0] == 2
    )


def test_restore_refuses_an_archive_of_encrypted_files(tmp_path):
    with pytest.raises(NotAllowed) as refused:
        adopt_and_check(write_archive(tmp_path / "n.tgz", {f"{name}.age": b"age" for name in PAIR}), tmp_path)
    assert refused.value.code is Refusal.ENCRYPTED


@pytest.mark.tier("ci")
def test_rehearse_reports_each_bad_archive_and_continues(tmp_path, capsys):
    volume, metrics = (
        write_files(tmp_path / "volume", {"a.tgz": make_reproducible_resources_archive()[:-9]}),
        tmp_path / "m.prom",
    )
    write_archive(volume / "b.tgz", PAIR, make_tar_entry("../out"))
    write_archive(volume / "c.tgz", {f"{SNAPSHOT}.age": b"age"})
    for name in ("d.tgz", "e.tgz"):
        write_archive(volume / name, {SNAPSHOT: GOOD[:-1]})
    assert main.main(["rehearse", "--json", "--metrics-file", str(metrics), str(volume)]) == 1
    report = json.loads(capsys.readouterr().out)["rehearsals"]
    assert [item["restored"] for item in report] == [False, None, None, False, False]
    series = [line for line in metrics.read_text().splitlines() if line.startswith("etcdtui_rehearsal_succ")]
    assert len(series) == len(set(series)) == 4 and all(line.endswith(" 0.0") for line in series)


@pytest.mark.parametrize(
    "content", [DATABASE_COPY, make_database_file(GOOD, 40, 39)], ids=["copy", "copy-or-cut"]
)
def test_imported_database_copy_is_still_flagged_as_a_database_copy(content, tmp_path, capsys):
    backup = adopt_and_check(
        write_files(tmp_path / "left", {"db": content, RESOURCES: make_reproducible_resources_archive()}),
        tmp_path,
    )
    view = make_matching_view(tmp_path)
    risks = list_restore_risks(
        DataInventory(view, ()), backup, selection.choose_backup_files(view, backup, "masternode1")
    )
    assert "database-copy" in [risk.key for risk in risks]
    assert reverify_backup(backup, ReadProgress()).is_good
    code, report = run_verify(capsys, require_local_snapshot(backup))
    assert (code, report["files"][0]["kind"]) == (2, "database-copy")


@pytest.mark.parametrize("origin", [Origin.THIS, Origin.BEFORE_RESTORE])
def test_imported_backup_gets_the_cluster_id_only_if_taken_after_the_last_restore(origin, tmp_path):
    view = make_matching_view(tmp_path)
    listed = view.members.value
    assert listed is not None
    if origin is Origin.BEFORE_RESTORE:
        listed = replace(listed, members=tuple(replace(item, id=item.id + 1) for item in listed.members))
        view = replace(view, members=replace(view.members, value=listed))
    _, directory = adopt_backup(str(write_files(tmp_path / "night", PAIR)), view, tmp_path / "home")
    (backup,) = group_copies_into_backups(list_backup_directory(LOCAL_MACHINE, directory, view.now))
    assert backup.manifest is not None and bool(backup.manifest.cluster_id) == (origin is Origin.THIS)
    assert identify_origin(backup.manifest, get_cluster_identity(view)).origin is origin


def test_importing_a_backup_overwrites_no_existing_file(tmp_path):
    night, view = write_files(tmp_path / "night", PAIR), make_matching_view(tmp_path)
    _, directory = adopt_backup(str(night), view, tmp_path / "home")
    for other in (directory / SNAPSHOT, write_files(tmp_path / "second", {}) / directory.name):
        other.write_bytes(b"other")
        with pytest.raises(NotAllowed, match="will not be overwritten"):
            adopt_backup(str(night), view, tmp_path / other.relative_to(tmp_path).parts[0])
        assert other.read_bytes() == b"other"


def test_importing_a_backup_on_a_full_disk_leaves_no_copy(tmp_path, monkeypatch):
    night, view = write_files(tmp_path / "night", PAIR), make_matching_view(tmp_path)
    monkeypatch.setattr(os, "statvfs", lambda _: os.statvfs_result((4096, 4096, 100) + (0,) * 7))
    with pytest.raises(LocalFileError) as fault:
        adopt_backup(str(night), view, tmp_path / "home")
    assert fault.value.disk_full and list(tmp_path.glob("home/*")) == []


COMPRESSORS = {"gz": gzip.compress, "xz": lzma.compress, "zst": zstd.compress, "bz2": bz2.compress}
PACKED_FORMS = ["db.zst", "zip", "db.gz", "db.xz", "db.bz2", "db.zip", "tar.xz", "tar.zst"]


def write_packed_backup(directory: Path, form: str) -> Path:
    is_single = form.startswith("db.")
    write_files(directory, {RESOURCES: PAIR[RESOURCES]} if is_single else {})
    path = directory / (f"snapshot_{STAMP}.{form}" if is_single else f"night.{form}")
    if form.endswith("zip"):
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as packed:
            for name in [SNAPSHOT] if is_single else PAIR:
                packed.writestr(f"backup/{name}", PAIR[name])
    else:
        content = GOOD if is_single else gzip.decompress(write_archive(path, PAIR).read_bytes())
        path.write_bytes(COMPRESSORS[path.suffix[1:]](content))
    return path


@parametrize_by_tier("form", PACKED_FORMS, quick=[0, 1])
def test_packed_backup_is_verified_and_adopted_as_its_plain_files(form, tmp_path, capsys):
    path = write_packed_backup(tmp_path / "night", form)
    code, report = run_verify(capsys, path.parent)
    assert (code, [Path(file["file"]).name for file in report["files"]]) == (0, list(PAIR))
    backup = adopt_and_check(path, tmp_path)
    assert (backup.stamp, backup.dirty, require_local_snapshot(backup).read_bytes()) == (STAMP, False, GOOD)


@parametrize_by_tier("form", PACKED_FORMS, quick=[0])
def test_oversized_truncated_or_damaged_packed_backup_is_reported(form, tmp_path, monkeypatch, capsys):
    path = write_packed_backup(tmp_path / "night", form)
    with monkeypatch.context() as patch, pytest.raises(NotAllowed, match="32K") as refused:
        patch.setattr(archive, "MAX_UNPACKED_BYTES", 32 << 10)
        adopt_and_check(path, tmp_path)
    assert refused.value.code is Refusal.OVER_LIMIT and not (tmp_path / "home").exists()
    whole = path.read_bytes()
    path.write_bytes(whole[:-3])
    code, report = run_verify(capsys, path)
    assert code == 1 and "truncated or damaged" in report["files"][0]["verdict"]
    path.write_bytes(whole[:500] + bytes(50) + whole[550:])
    assert run_verify(capsys, path)[0] == 1


@parametrize_by_tier("name", [SNAPSHOT, "download", "etcd.db.xz"], quick=[0])
def test_compression_is_recognised_by_content(name, tmp_path, capsys):
    assert run_verify(capsys, write_snapshot_file(tmp_path, gzip.compress(GOOD), name))[0] == 0


def test_compressed_file_that_is_no_database_is_refused_before_its_end(tmp_path, capsys):
    path = tmp_path / "zeros.db.gz"
    path.write_bytes(gzip.compress(bytes(1 << 20)) * 8 + b"damage that is never reached")
    assert main.main(["extract", str(path)]) == 2
    assert "no readable snapshot in zeros.db.gz. Meta page 0 is all zeros" in capsys.readouterr().err


@pytest.mark.parametrize("start", [b"", bytes(100)], ids=["intact", "first meta page damaged"])
def test_long_compressed_database_with_a_valid_meta_page_is_unpacked_whole(start, tmp_path):
    content = start + GOOD[len(start) :] + bytes(3 << 20)
    (tmp_path / "long.db.gz").write_bytes(gzip.compress(content, 1))
    with unpack_archive(tmp_path / "long.db.gz", lambda _: True) as directory:
        assert (directory / "long.db").read_bytes() == content


@parametrize_by_tier("plain", [{}, PAIR], quick=[0])
def test_compressed_files_inside_an_archive_are_read_once(plain, tmp_path, capsys):
    files = {f"{name}.xz": lzma.compress(content) for name, content in PAIR.items()}
    code, report = run_verify(capsys, write_archive(tmp_path / "n.tar", files | plain))
    assert (code, len(report["files"])) == (0, 2)


def test_results_name_the_real_files_of_a_compressed_snapshot(tmp_path, capsys):
    path = write_packed_backup(tmp_path / "night", "db.gz")
    assert run_verify(capsys, path.parent)[1]["files"][1]["file"] == str(path.with_name(RESOURCES))
    path.write_bytes(path.read_bytes()[:-3])
    assert [file["file"] for file in run_verify(capsys, path.parent)[1]["files"]] == [str(path)]


@pytest.mark.parametrize("form", ["db.xz", "tar.xz", "db.zst"])
def test_intact_backup_over_the_memory_limit_is_neither_good_nor_bad(form, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("etcdtui.packing.streams.MAX_XZ_MEMORY_BYTES", 100_000)
    path = write_packed_backup(tmp_path / "night", form)
    if form == "db.zst":
        compressor = zstd.ZstdCompressor(options={zstd.CompressionParameter.window_log: 28})
        path.write_bytes(compressor.compress(GOOD) + compressor.flush())
    code, report = run_verify(capsys, path)
    assert (code, report["files"][0]["good"]) == (2, None) and "needs too much memory" in report["verdict"]
