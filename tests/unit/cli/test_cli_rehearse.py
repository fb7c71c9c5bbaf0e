"""Which backup a rehearsal uses, and the metrics that it writes for each outcome."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup.rehearse import EXIT_INTERRUPTED, find_last_reliable_backup
from etcdtui.errors import Cancelled, ConfigError
from etcdtui.model.backups.host_files import DIRTY_MARKER
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.procedures.backup import manifests, rehearsal
from etcdtui.procedures.backup.rehearsal import RehearsalResult
from tests.recorded import VERSIONS
from tests.shelved import placed

STAMP, LATER = "2026-11-23_020000", "2026-11-24_020000"


def kept(root: Path, stamp: str, **changes: object) -> Path:
    """Write a local backup with these changes to its manifest."""
    copy = placed(root, stamp, VERSIONS[0])
    assert copy.manifest is not None
    manifest: Manifest = replace(copy.manifest, **changes)  # type: ignore[arg-type]
    manifests.save_manifest(Path(copy.file_set.directory), copy.file_set, manifest)
    return Path(copy.file_set.directory) / f"snapshot_{stamp}.db"


def newest(root: Path) -> Path:
    return find_last_reliable_backup([root], "prod")


@pytest.mark.parametrize(
    "changes",
    [
        {"cluster": "stage"},
        {"checks": (Check("structure", CheckOutcome.FAILED, "A page is lost."),)},
        {"taken": "earlier"},
        {"forced": True},
        {"unreadable": True},
    ],
    ids=lambda changes: next(iter(changes)),
)
def test_the_last_one_is_the_newest_to_rely_on(tmp_path: Path, changes: dict[str, object]) -> None:
    good = kept(tmp_path, STAMP)
    _, told = manifests.load_manifest(good.parent)
    if "taken" in changes:  # its host's clock was wrong, so its name is misleading
        changes = {"taken_at": told.taken_at - timedelta(days=1)}
    forced, unreadable = "forced" in changes, "unreadable" in changes
    path = kept(tmp_path, LATER, **({} if forced or unreadable else changes))
    if forced:
        _, other = manifests.load_manifest(path.parent)
        dirty = path.rename(path.with_name(f"snapshot_{LATER}{DIRTY_MARKER}.db"))
        told = replace(other, snapshot=replace(other.snapshot, name=dirty.name))
        manifests.write_manifest(path.with_name(f"snapshot_{LATER}.manifest.json"), told)
    if unreadable:
        path.with_name(f"snapshot_{LATER}.manifest.json").write_text("{}")
    assert newest(tmp_path) == good
    assert newest(tmp_path).is_file()


def test_without_a_cluster_the_newest_of_all_counts(tmp_path: Path) -> None:
    folders = [tmp_path / "prod", tmp_path / "stage"]
    for folder in folders:
        folder.mkdir()
    kept(folders[0], STAMP)
    later = kept(folders[1], LATER, cluster="stage")
    assert find_last_reliable_backup(folders, "") == later


def test_without_one_it_is_said_of_which_cluster(tmp_path: Path) -> None:
    kept(tmp_path, STAMP, cluster="stage")
    with pytest.raises(ConfigError, match="no verified backup of prod"):
        newest(tmp_path)


def test_the_metrics_name_the_cluster_and_tell_of_every_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    snapshot, metrics = kept(tmp_path, STAMP), tmp_path / "rehearsal.prom"
    done = RehearsalResult(snapshot, CheckOutcome.OK, "It is what was verified.", cluster="prod")
    monkeypatch.setattr(rehearsal, "rehearse_restore", lambda *_: done)
    asked = ["rehearse", str(snapshot), "--metrics-file", str(metrics)]
    assert main.main(asked) == 0
    good = f'etcdtui_rehearsal_success{{cluster="prod",snapshot="{snapshot.name}"}} 1'
    assert good in metrics.read_text()

    def stopped(*_: object) -> RehearsalResult:
        raise Cancelled("It was stopped.")

    monkeypatch.setattr(rehearsal, "rehearse_restore", stopped)
    assert main.main([*asked, "--cluster", "prod"]) == EXIT_INTERRUPTED
    assert metrics.read_text().endswith('etcdtui_rehearsal_success{cluster="prod",snapshot=""} 0\n')
    assert main.main(asked) == EXIT_INTERRUPTED
    gone = [word if word != str(snapshot) else str(tmp_path / "nosuch") for word in asked]
    metrics.write_text(good)
    assert main.main(gone) == 64
    assert metrics.read_text().endswith('etcdtui_rehearsal_success{cluster="",snapshot=""} 0\n')
