"""Backups made by other tools: on a volume, in an archive, or only as a copy of etcd's database file."""

from __future__ import annotations

import io
import json
import os
import stat
import tarfile
import tempfile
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
from etcdtui.model.cluster.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.watchers.backup_watchers import list_backup_directory
from etcdtui.procedures.backup.adopt import adopt_backup
from etcdtui.procedures.backup.local_backups import ReadProgress, require_local_snapshot, reverify_backup
from etcdtui.procedures.restore import selection
from etcdtui.procedures.restore.acceptance import list_restore_risks
from etcdtui.stores import archive
from tests.shelved import packed, placed
from tests.snapshotfiles import PAGE, REAL, database, sealed, written
from tests.views import healthy

GOOD = REAL["3.5.1"]
STAMP, LATER = "2026-09-20_020000", "2026-09-21_020000"
SNAPSHOT, SECOND = f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz"
PAIR = {SNAPSHOT: GOOD, SECOND: packed()}
COPY = database(GOOD, 40, 41, 8)
Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def scratch(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The directory where archives are unpacked. No test may leave anything there."""
    folder = tmp_path_factory.mktemp("scratch")
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    yield folder
    assert os.listdir(folder) == []


def fill(folder: Path, files: dict[str, bytes]) -> Path:
    folder.mkdir(parents=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)
    return folder


def pack(path: Path, files: dict[str, bytes], *more: tarfile.TarInfo, under: str = "night/") -> Path:
    with tarfile.open(path, "w" if path.suffix == ".tar" else "w:gz") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(under + name)
            member.size, member.mode = len(content), 0o666
            tar.addfile(member, io.BytesIO(content))
        for member in more:
            tar.addfile(member)
    return path


def entry(name: str, kind: bytes = tarfile.REGTYPE, link: str = "") -> tarfile.TarInfo:
    member = tarfile.TarInfo(name)
    member.type, member.linkname = kind, link
    return member


def verify(capsys: Capture, *words: object) -> tuple[int, dict[str, Any]]:
    code = main.main(["verify", "--json", *map(str, words)])
    return code, json.loads(capsys.readouterr().out)


def test_verify_of_a_volume_reads_each_folder_and_archive(tmp_path: Path, capsys: Capture) -> None:
    fill(tmp_path / "2026" / "09" / "20", PAIR)
    fill(tmp_path / "lost+found", {SNAPSHOT: b""})
    (tmp_path / "latest").symlink_to("2026/09/20")
    pack(tmp_path / "night.tgz", PAIR)
    pack(tmp_path / "logs.tar.gz", {"log": b"no backup"})
    code, told = verify(capsys, tmp_path)
    files = {str(Path(file["file"]).relative_to(tmp_path)) for file in told["files"]}
    assert (code, files) == (0, {f"{at}/{name}" for at in ("2026/09/20", "night.tgz/night") for name in PAIR})


def test_a_volume_with_an_encrypted_backup_is_not_called_good(tmp_path: Path, capsys: Capture) -> None:
    fill(tmp_path / "a", {f"{name}.age": b"age" for name in PAIR})
    fill(tmp_path / "b", PAIR)
    code, told = verify(capsys, tmp_path)
    assert (code, [file["good"] for file in told["files"]]) == (2, [None, None, True, True])


def test_headers_that_unpack_beyond_the_limit_end_the_reading(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    monkeypatch.setattr("etcdtui.etcd.snapshot.resources_archive.MAX_UNPACKED_BYTES", 1 << 20)
    assert verify(capsys, pack(tmp_path / "large.tgz", {**PAIR, "wal": bytes(2 << 20)}))[0] == 0
    assert verify(capsys, pack(tmp_path / "long.tgz", PAIR, entry("n" * (2 << 20))))[0] == 1


def test_the_last_line_of_verify_is_the_verdict_on_all_files(tmp_path: Path, capsys: Capture) -> None:
    fill(tmp_path / "b", PAIR)
    assert main.main(["verify", str(tmp_path)]) == 0
    assert capsys.readouterr().out.splitlines()[-1].startswith("Good: 2 files")
    fill(tmp_path / "a", {**PAIR, SNAPSHOT: GOOD[:-32]})
    assert main.main(["verify", str(tmp_path)]) == 1
    last = capsys.readouterr().out.splitlines()[-1]
    assert last.startswith("NOT good: 1 of 4 files") and f"{tmp_path / 'a'}: {SNAPSHOT}" in last


@pytest.mark.parametrize("name", ["night.tar.gz", "night.tgz", "night.tar"])
@pytest.mark.parametrize("under", ["", "./", "home/core/backup/"])
def test_an_archive_of_both_files_is_good(name: str, under: str, tmp_path: Path, capsys: Capture) -> None:
    code, told = verify(capsys, "--contents", pack(tmp_path / name, PAIR, under=under))
    assert code == 0 and [file["good"] for file in told["files"]] == [True, True]
    assert told["files"][0]["contents"]["keys"] == 74


def test_an_archive_that_is_cut_or_half_is_not_good(tmp_path: Path, capsys: Capture) -> None:
    whole = pack(tmp_path / "night.tar.gz", PAIR).read_bytes()
    for length in (len(whole) // 2, len(whole) - 4):
        assert verify(capsys, written(tmp_path, whole[:length], "cut.tar.gz"))[0] == 1
    assert verify(capsys, pack(tmp_path / "half.tar.gz", {SNAPSHOT: GOOD}))[0] == 1


def test_a_second_file_of_another_name_is_still_verified(tmp_path: Path, capsys: Capture) -> None:
    assert verify(capsys, written(tmp_path, packed(), "resources.tar.gz"))[0] == 0


@pytest.mark.parametrize(
    ("more", "code"),
    [
        ([entry(f"../{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([entry(f"/nowhere/{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([entry(SNAPSHOT, tarfile.SYMTYPE, "elsewhere")], Refusal.UNSAFE_ARCHIVE),
        ([entry(SNAPSHOT, tarfile.LNKTYPE, f"night/{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([entry("db", tarfile.FIFOTYPE)], Refusal.UNSAFE_ARCHIVE),
        ([entry(f"night/{SNAPSHOT}")], Refusal.UNSAFE_ARCHIVE),
        ([entry("a/" * archive.MAX_PATH_DEPTH + "db")], Refusal.OVER_LIMIT),
        ([entry(str(number)) for number in range(50)], Refusal.OVER_LIMIT),
    ],
)
def test_an_unsafe_or_excessive_archive_is_refused(
    more: list[tarfile.TarInfo], code: Refusal, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(archive, "MAX_ARCHIVE_FILES", 50)
    path = pack(tmp_path / "night.tar.gz", PAIR, *more)
    with pytest.raises(NotAllowed) as refused:
        adopt_backup(str(path), healthy(), tmp_path / "home")
    assert refused.value.code is code
    assert main.main(["verify", str(path)]) == 2
    assert os.listdir(tmp_path) == [path.name]


def test_a_huge_entry_is_refused_by_its_header(tmp_path: Path) -> None:
    huge = entry("db")
    huge.size = archive.MAX_UNPACKED_BYTES + 1
    with pytest.raises(NotAllowed) as refused:
        adopt_backup(str(written(tmp_path, huge.tobuf(), "huge.tar")), healthy(), tmp_path / "home")
    assert refused.value.code is Refusal.OVER_LIMIT


def test_only_wanted_files_are_unpacked_and_for_us_alone(tmp_path: Path) -> None:
    path = pack(tmp_path / "night.tar", PAIR, entry("latest", tarfile.SYMTYPE, "night"), under="")
    with archive.unpack_archive(path, lambda name: name == SNAPSHOT) as folder:
        modes = {each.name: stat.S_IMODE(each.lstat().st_mode) for each in (folder, *folder.iterdir())}
    assert modes == {folder.name: 0o700, SNAPSHOT: 0o600}


def test_verify_knows_a_stamp_in_a_folder_of_any_name(tmp_path: Path, capsys: Capture) -> None:
    host = '[[clusters.prod.hosts]]\nname = "m1"\naddress = "h"\n'
    config = written(
        tmp_path, f'[clusters.prod.backups]\ndirectory = "{tmp_path}"\n{host}'.encode(), "c.toml"
    )
    fill(tmp_path / "night-1", {**PAIR, f"snapshot_{LATER}.db": b"another one"})
    code, told = verify(capsys, "--config", config, STAMP)
    assert (code, len(told["files"])) == (0, 2)
    assert main.main(["verify", "--config", str(config), "2026-01-01_000000"]) == 64
    assert "fetch 2026-01-01_000000" in " ".join(capsys.readouterr().err.split())


@pytest.mark.parametrize(
    ("content", "kind"),
    [
        (COPY, "database-copy"),
        (database(GOOD, 40, 41), "database-copy"),
        (database(GOOD, 40, 39, 8), "database-copy"),
        (database(GOOD, 40, 39), "database-copy-or-cut-snapshot"),
    ],
)
def test_a_database_copy_is_neither_good_nor_bad_and_can_be_restored(
    content: bytes, kind: str, tmp_path: Path, capsys: Capture
) -> None:
    fill(tmp_path / "member" / "snap", {"db": content})
    code, told = verify(capsys, "--contents", tmp_path)
    (file,) = told["files"]
    assert (code, file["good"], file["kind"], file["contents"]["keys"]) == (2, None, kind, 74)
    assert "--skip-hash-check" in file["verdict"] and "NOT good" not in told["verdict"]
    assert verify_snapshot(written(tmp_path, sealed(content), SNAPSHOT)).is_good


@pytest.mark.parametrize(
    ("name", "content"),
    [
        (SNAPSHOT, database(GOOD, 40, 39)),
        ("nightly.db", database(GOOD, 40, 39)),
        (SNAPSHOT, database(GOOD, 40, 39, 1)),
        ("db", database(GOOD, 41, 40)),
        ("db", sealed(database(GOOD, 40, 39)) + bytes(PAGE - 32)),
        ("db", database(GOOD, 40, 39) + bytes(32)),
        ("db", sealed(database(GOOD, 40, 39))[:-1]),
        ("db", database(GOOD, 40, 41)[:-PAGE]),
        ("db", COPY[: 2 * PAGE] + bytes(len(COPY) - 2 * PAGE)),
        ("db", bytes(PAGE) + COPY[PAGE:]),
    ],
    ids=lambda value: value if isinstance(value, str) else str(len(value)),
)
def test_a_cut_snapshot_or_a_damaged_copy_is_not_good(
    name: str, content: bytes, tmp_path: Path, capsys: Capture
) -> None:
    code, told = verify(capsys, written(tmp_path, content, name))
    assert code == 1 and "--skip-hash-check" not in told["verdict"]


def own_view(tmp_path: Path) -> ClusterView:
    """A cluster with the members of the recorded snapshot."""
    facts, view = verify_snapshot(written(tmp_path, GOOD)).facts, healthy()
    assert facts is not None and view.members.value is not None
    listed = replace(view.members.value, members=facts.members)
    return replace(view, members=replace(view.members, value=listed))


def restorable(path: Path, tmp_path: Path) -> Backup:
    view = own_view(tmp_path)
    stamp, folder = adopt_backup(str(path), view, tmp_path / "home")
    assert adopt_backup(str(path), view, tmp_path / "home") == (stamp, folder)
    (backup,) = group_copies_into_backups(list_backup_directory(LOCAL_MACHINE, folder, view.now))
    assert selection.choose_backup_files(view, backup, "masternode1").stamp == stamp
    assert [stat.S_IMODE(file.stat().st_mode) for file in folder.iterdir()] == [0o600] * 3
    return backup


@pytest.mark.parametrize(
    "named", ["volume", "volume/night", f"volume/night/{SNAPSHOT}", f"volume/night/{SECOND}", "n.tgz"]
)
def test_a_restore_takes_a_folder_a_file_or_an_archive(named: str, tmp_path: Path) -> None:
    night = fill(tmp_path / "volume" / "night", PAIR)
    pack(tmp_path / "n.tgz", PAIR)
    backup = restorable(tmp_path / named, tmp_path)
    assert (backup.stamp, backup.dirty) == (STAMP, False)
    assert sorted(os.listdir(night)) == sorted(PAIR)


@pytest.mark.parametrize("second", [SECOND, "static_kuberesources_1.tar.gz"])
@pytest.mark.parametrize("named", ["left", "left/db", "left.tar"])
def test_a_restore_takes_a_database_copy_as_possibly_dirty(second: str, named: str, tmp_path: Path) -> None:
    fill(tmp_path / "left", files := {"db": COPY, second: packed()})
    pack(tmp_path / "left.tar", files)
    backup = restorable(tmp_path / named, tmp_path)
    assert backup.dirty and backup.revision == 9


def test_a_restore_compares_a_folder_with_its_manifest(tmp_path: Path) -> None:
    folder = Path(placed(tmp_path, STAMP, "3.5.1").file_set.directory)
    assert restorable(folder, tmp_path).stamp == STAMP
    (folder / SNAPSHOT).write_bytes(REAL["3.4.23"])
    with pytest.raises(NotAllowed) as refused:
        restorable(folder, tmp_path)
    assert refused.value.code is Refusal.BAD_BACKUP


@pytest.mark.parametrize(
    ("files", "code"),
    [
        ({"db": COPY}, Refusal.NO_BACKUP),
        ({SECOND: packed()}, Refusal.NO_BACKUP),
        ({**PAIR, SNAPSHOT: GOOD[:-32]}, Refusal.BAD_BACKUP),
        ({**PAIR, SECOND: packed()[:-9]}, Refusal.BAD_BACKUP),
        ({**PAIR, f"snapshot_{STAMP}.manifest.json": b"{"}, Refusal.BAD_BACKUP),
        ({**PAIR, f"snapshot_{LATER}.db": GOOD}, Refusal.SEVERAL_BACKUPS),
        (PAIR, Refusal.OTHER_CLUSTER),
    ],
)
def test_a_refused_path_leaves_no_copy(files: dict[str, bytes], code: Refusal, tmp_path: Path) -> None:
    view = healthy() if code is Refusal.OTHER_CLUSTER else own_view(tmp_path)
    with pytest.raises(NotAllowed) as refused:
        adopt_backup(str(fill(tmp_path / "night", files)), view, tmp_path / "home")
    assert refused.value.code is code
    assert list(tmp_path.glob("home/*")) == []


@pytest.mark.parametrize("name", ["2026-09-21/" + SNAPSHOT, "a/b/c/d/e/f/" + SNAPSHOT, "n.tar.gz", "old.db"])
def test_a_loose_pair_hides_no_damaged_backup(name: str, tmp_path: Path, capsys: Capture) -> None:
    damaged = fill(tmp_path / "volume", PAIR) / name
    damaged.parent.mkdir(parents=True, exist_ok=True)
    damaged.write_bytes(packed()[:-9] if name.endswith(".gz") else GOOD[:-1])
    code, told = verify(capsys, tmp_path / "volume")
    assert (code, {file["file"]: file["good"] for file in told["files"]}[str(damaged)]) == (1, False)


@pytest.mark.parametrize("name", [f"snapshot_{LATER}.db.age", "inner.tar.gz", "etcd.db.gz"])
def test_what_cannot_be_read_in_an_archive_is_not_known(name: str, tmp_path: Path, capsys: Capture) -> None:
    path = pack(fill(tmp_path / "volume", PAIR) / "n.tar.gz", {name: packed()})
    for named, expected in ((path, [None]), (path.parent, [True, True, None])):
        code, told = verify(capsys, named)
        assert (code, [file["good"] for file in told["files"]]) == (2, expected)
        assert told["files"][-1]["file"] == str(path / "night" / name)


def test_an_encrypted_file_counts_unless_it_is_there_decrypted(tmp_path: Path, capsys: Capture) -> None:
    assert verify(capsys, fill(tmp_path / "a", {**PAIR, f"{SNAPSHOT}.age": b"age"}))[0] == 0
    assert verify(capsys, fill(tmp_path / "b", {**PAIR, f"snapshot_{LATER}.db.age": b"age"}))[0] == 2


def test_a_restore_refuses_an_archive_of_encrypted_files(tmp_path: Path) -> None:
    with pytest.raises(NotAllowed) as refused:
        restorable(pack(tmp_path / "n.tgz", {f"{name}.age": b"age" for name in PAIR}), tmp_path)
    assert refused.value.code is Refusal.ENCRYPTED


def test_rehearse_reports_each_bad_archive_and_goes_on(tmp_path: Path, capsys: Capture) -> None:
    volume, metrics = fill(tmp_path / "volume", {"a.tgz": packed()[:-9]}), tmp_path / "m.prom"
    pack(volume / "b.tgz", PAIR, entry("../out"))
    pack(volume / "c.tgz", {f"{SNAPSHOT}.age": b"age"})
    for name in ("d.tgz", "e.tgz"):
        pack(volume / name, {SNAPSHOT: GOOD[:-1]})
    assert main.main(["rehearse", "--json", "--metrics-file", str(metrics), str(volume)]) == 1
    told = json.loads(capsys.readouterr().out)["rehearsals"]
    assert [each["restored"] for each in told] == [False, None, None, False, False]
    series = [line for line in metrics.read_text().splitlines() if line.startswith("etcdtui_rehearsal_succ")]
    assert len(series) == len(set(series)) == 4 and all(line.endswith(" 0") for line in series)


@pytest.mark.parametrize("content", [COPY, database(GOOD, 40, 39)], ids=["copy", "copy-or-cut"])
def test_an_adopted_database_copy_stays_unproven(content: bytes, tmp_path: Path, capsys: Capture) -> None:
    backup = restorable(fill(tmp_path / "left", {"db": content, SECOND: packed()}), tmp_path)
    view = own_view(tmp_path)
    risks = list_restore_risks(view, backup, selection.choose_backup_files(view, backup, "masternode1"), ())
    assert "database-copy" in [risk.key for risk in risks]
    assert reverify_backup(backup, ReadProgress(), view).is_good
    code, told = verify(capsys, require_local_snapshot(backup))
    assert (code, told["files"][0]["kind"]) == (2, "database-copy")


@pytest.mark.parametrize("origin", [Origin.THIS, Origin.BEFORE_RESTORE])
def test_only_a_backup_since_the_restore_gets_the_id_of_etcd(origin: Origin, tmp_path: Path) -> None:
    view = own_view(tmp_path)
    listed = view.members.value
    assert listed is not None
    if origin is Origin.BEFORE_RESTORE:
        listed = replace(listed, members=tuple(replace(each, id=each.id + 1) for each in listed.members))
        view = replace(view, members=replace(view.members, value=listed))
    _, folder = adopt_backup(str(fill(tmp_path / "night", PAIR)), view, tmp_path / "home")
    (backup,) = group_copies_into_backups(list_backup_directory(LOCAL_MACHINE, folder, view.now))
    assert backup.manifest is not None and bool(backup.manifest.cluster_id) == (origin is Origin.THIS)
    assert identify_origin(backup.manifest, get_cluster_identity(view)).origin is origin


def test_a_copy_for_a_restore_overwrites_no_other_file(tmp_path: Path) -> None:
    night, view = fill(tmp_path / "night", PAIR), own_view(tmp_path)
    _, folder = adopt_backup(str(night), view, tmp_path / "home")
    for other in (folder / SNAPSHOT, fill(tmp_path / "second", {}) / folder.name):
        other.write_bytes(b"other")
        with pytest.raises(NotAllowed, match="will not be overwritten"):
            adopt_backup(str(night), view, tmp_path / other.relative_to(tmp_path).parts[0])
        assert other.read_bytes() == b"other"


def test_a_full_disk_leaves_no_copy_for_a_restore(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    night, view = fill(tmp_path / "night", PAIR), own_view(tmp_path)
    monkeypatch.setattr(os, "statvfs", lambda _: os.statvfs_result((0,) * 10))
    with pytest.raises(LocalFileError) as fault:
        adopt_backup(str(night), view, tmp_path / "home")
    assert fault.value.disk_full and list(tmp_path.glob("home/*")) == []
