"""Which backup a rehearsal uses, and the metrics that it writes for each outcome."""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup import last_backup
from etcdtui.cli.backup.last_backup import find_last_reliable_backup
from etcdtui.cli.backup.rehearse import EXIT_INTERRUPTED
from etcdtui.errors import Cancelled, ConfigError
from etcdtui.model.backups.host_files import DIRTY_MARKER
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.procedures.backup import manifests, rehearsal
from etcdtui.procedures.backup.rehearsal import RehearsalResult
from tests.support.backups.local_backups import write_local_copy
from tests.support.recorded_output import RECORDED_VERSIONS

STAMP, LATER = "2026-11-23_020000", "2026-11-24_020000"


def write_local_backup(root: Path, stamp: str, **changes: object) -> Path:
    """Write a local backup with these changes to its manifest."""
    copy = write_local_copy(root, stamp, RECORDED_VERSIONS[0])
    assert copy.manifest is not None
    manifest: Manifest = replace(copy.manifest, **changes)
    manifests.save_manifest(Path(copy.file_set.directory), copy.file_set, manifest)
    return Path(copy.file_set.directory) / f"snapshot_{stamp}.db"


def find_newest(root: Path) -> Path:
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
def test_rehearsing_the_last_backup_selects_the_newest_reliable_backup(tmp_path, changes):
    good = write_local_backup(tmp_path, STAMP)
    _, manifest = manifests.load_manifest(good.parent)
    if "taken" in changes:  # its host's clock was wrong, so its name is misleading
        changes = {"taken_at": manifest.taken_at - timedelta(days=1)}
    forced, unreadable = "forced" in changes, "unreadable" in changes
    path = write_local_backup(tmp_path, LATER, **({} if forced or unreadable else changes))
    if forced:
        _, other = manifests.load_manifest(path.parent)
        dirty = path.rename(path.with_name(f"snapshot_{LATER}{DIRTY_MARKER}.db"))
        manifest = replace(other, snapshot=replace(other.snapshot, name=dirty.name))
        manifests.write_manifest(path.with_name(f"snapshot_{LATER}.manifest.json"), manifest)
    if unreadable:
        path.with_name(f"snapshot_{LATER}.manifest.json").write_text("{}")
    assert find_newest(tmp_path) == good
    assert find_newest(tmp_path).is_file()


def test_last_backup_is_searched_for_in_all_clusters_when_no_cluster_is_selected(tmp_path):
    directories = [tmp_path / "prod", tmp_path / "stage"]
    for directory in directories:
        directory.mkdir()
    write_local_backup(directories[0], STAMP)
    later = write_local_backup(directories[1], LATER, cluster="stage")
    assert find_last_reliable_backup(directories, "") == later


def test_error_names_the_cluster_that_has_no_verified_backup(tmp_path):
    write_local_backup(tmp_path, STAMP, cluster="stage")
    with pytest.raises(ConfigError, match="no verified backup of prod"):
        find_newest(tmp_path)


@pytest.mark.parametrize("command", ["verify", "space", "extract"])
def test_last_names_the_newest_verified_backup_in_every_command_that_reads_one(
    command, tmp_path, monkeypatch, capsys
):
    config = tmp_path / "clusters.toml"
    config.write_text(f'[clusters.prod]\nhosts = ["m1"]\n[clusters.prod.backups]\ndirectory = "{tmp_path}"\n')
    monkeypatch.chdir(tmp_path)

    def run(backup: str) -> tuple[int, str, str]:
        return main.main([command, backup, "--config", str(config)]), *capsys.readouterr()

    monkeypatch.setattr(last_backup, "open_cluster", lambda config: pytest.fail("It needs no cluster."))
    write_local_backup(tmp_path, STAMP)
    write_local_backup(tmp_path, LATER)
    exit_code, output, _ = run("last")
    assert exit_code == run(LATER)[0] != 64
    assert STAMP not in output and (command == "extract" or LATER in output)


def test_verify_last_checks_both_its_files_but_no_other_backup_with_the_same_stamp(tmp_path, capsys):
    config = tmp_path / "clusters.toml"
    tables = []
    for name in ("prod", "stage"):
        (tmp_path / name).mkdir()
        tables.append(f'[clusters.{name}]\nhosts = ["{name}"]\nbackups.directory = "{tmp_path / name}"')
    config.write_text("\n".join(tables))
    write_local_backup(tmp_path / "prod", STAMP)
    failed = (Check("structure", CheckOutcome.FAILED, "A page is lost."),)
    write_local_backup(tmp_path / "stage", STAMP, cluster="stage", checks=failed).write_bytes(b"damaged")
    assert main.main(["verify", "last", "--config", str(config), "--json"]) == 0
    output = capsys.readouterr().out
    assert len(json.loads(output)["files"]) == 2 and str(tmp_path / "stage") not in output


@pytest.mark.parametrize("command", ["verify", "rehearse", "extract", "space", "recover", "restore"])
def test_help_says_what_last_means(command, capsys):
    with suppress(SystemExit):
        main.main([command, "--help"])
    assert "the newest verified backup on this machine" in " ".join(capsys.readouterr().out.split())


def test_metrics_record_success_interruption_and_usage_errors(tmp_path, monkeypatch):
    snapshot, metrics = write_local_backup(tmp_path, STAMP), tmp_path / "rehearsal.prom"
    result = RehearsalResult(snapshot, CheckOutcome.OK, "It is what was verified.", cluster="prod")
    monkeypatch.setattr(rehearsal, "rehearse_restore", lambda *_: result)
    args = ["rehearse", str(snapshot), "--metrics-file", str(metrics)]
    assert main.main(args) == 0
    good = f'etcdtui_rehearsal_success{{cluster="prod",snapshot="{snapshot.name}"}} 1'
    assert good in metrics.read_text()

    def cancel(*_: object) -> RehearsalResult:
        raise Cancelled("It was stopped.")

    monkeypatch.setattr(rehearsal, "rehearse_restore", cancel)
    assert main.main([*args, "--cluster", "prod"]) == EXIT_INTERRUPTED
    assert metrics.read_text().endswith('etcdtui_rehearsal_success{cluster="prod",snapshot=""} 0\n')
    assert main.main(args) == EXIT_INTERRUPTED
    missing_file_args = [arg if arg != str(snapshot) else str(tmp_path / "nosuch") for arg in args]
    metrics.write_text(good)
    assert main.main(missing_file_args) == 64
    assert metrics.read_text().endswith('etcdtui_rehearsal_success{cluster="",snapshot=""} 0\n')
