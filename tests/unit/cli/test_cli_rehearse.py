"""Which backup a rehearsal uses, and the metrics that it writes for each outcome."""

import json
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup import rehearse
from etcdtui.cli.backup.rehearse import EXIT_INTERRUPTED
from etcdtui.errors import Cancelled, ConfigError, DamagedBackup
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.monitoring import first_view
from etcdtui.procedures.backup import manifests, rehearsal
from etcdtui.procedures.backup.rehearsal import RehearsalResult
from tests.support.backups.local_backups import write_local_copy
from tests.support.recorded_output import RECORDED_VERSIONS

STAMP, LATER = "2026-11-23_020000", "2026-11-24_020000"


@pytest.fixture(autouse=True)
def without_waiting_for_hosts(monkeypatch):
    """The clusters here have none."""
    monkeypatch.setattr(first_view, "wait_before_deciding", lambda cluster: None)


def write_local_backup(root: Path, stamp: str, **changes: object) -> Path:
    """Write a local backup with these changes to its manifest."""
    copy = write_local_copy(root, stamp, RECORDED_VERSIONS[0])
    assert copy.manifest is not None
    manifest: Manifest = replace(copy.manifest, **changes)
    manifests.save_manifest(Path(copy.file_set.directory), copy.file_set, manifest)
    return Path(copy.file_set.directory) / f"snapshot_{stamp}.db"


@pytest.mark.parametrize("command", ["verify", "space", "extract"])
def test_last_is_the_newest_backup_and_is_named_even_if_no_host_answers(
    command, tmp_path, monkeypatch, capsys
):
    config = tmp_path / "clusters.toml"
    config.write_text(f'[clusters.prod]\nbackups.directory = "{tmp_path}"\n')
    monkeypatch.chdir(tmp_path)

    def run(backup: str) -> tuple[int, str, str]:
        return main.main([command, backup, "--config", str(config)]), *capsys.readouterr()

    write_local_backup(tmp_path, STAMP)
    write_local_backup(tmp_path, LATER)
    exit_code, output, notes = run("last")
    assert exit_code == run(LATER)[0] != 64
    assert STAMP not in output and f"Using {LATER}, the newest backup of prod" in notes


def test_verify_last_checks_both_its_files_but_no_other_backup_with_the_same_stamp(tmp_path, capsys):
    config = tmp_path / "clusters.toml"
    tables = []
    for name in ("prod", "stage"):
        (tmp_path / name).mkdir()
        tables.append(f'[clusters.{name}]\nbackups.directory = "{tmp_path / name}"')
    config.write_text("\n".join(tables))
    write_local_backup(tmp_path / "prod", STAMP)
    failed = (Check("structure", CheckOutcome.FAILED, "A page is lost."),)
    write_local_backup(tmp_path / "stage", STAMP, cluster="stage", checks=failed).write_bytes(b"damaged")
    assert main.main(["verify", "last", "--config", str(config), "--cluster", "prod", "--json"]) == 0
    output = capsys.readouterr().out
    assert len(json.loads(output)["files"]) == 2 and str(tmp_path / "stage") not in output
    assert json.loads(output)["cluster"] == "prod"


@pytest.mark.parametrize("command", ["verify", "rehearse", "extract", "space"])
def test_only_a_path_needs_no_choice_between_clusters(command, tmp_path, capsys):
    (config := tmp_path / "clusters.toml").write_text("[clusters.test]\n[clusters.prod]")
    (path := tmp_path / "snapshot.db").write_bytes(b"damaged")
    for backup, is_refused in ((STAMP, True), ("last", True), (str(path), False)):
        exit_code = main.main([command, backup, "--config", str(config)])
        assert (exit_code == 64, "prod and test" in capsys.readouterr().err) == (is_refused, is_refused)


@pytest.mark.parametrize("command", ["verify", "rehearse", "extract", "space", "recover", "restore"])
def test_help_says_what_last_means(command, capsys):
    with suppress(SystemExit):
        main.main([command, "--help"])
    assert "newest backup, wherever it is" in " ".join(capsys.readouterr().out.split())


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
    assert metrics.read_text().endswith('etcdtui_rehearsal_success{cluster="prod",snapshot=""} 0.0\n')
    assert main.main(args) == EXIT_INTERRUPTED
    missing_file_args = [arg if arg != str(snapshot) else str(tmp_path / "nosuch") for arg in args]
    metrics.write_text(good)
    assert main.main(missing_file_args) == 64
    assert metrics.read_text().endswith('etcdtui_rehearsal_success{cluster="",snapshot=""} 0.0\n')


@pytest.mark.parametrize("error", [None, DamagedBackup("snapshot.db", "Damaged."), ConfigError("No backup.")])
def test_failure_is_labelled_with_the_opened_cluster_without_a_manifest(error, tmp_path, monkeypatch):
    (config := tmp_path / "clusters.toml").write_text("[clusters.prod]")
    (snapshot := tmp_path / "snapshot.db").write_bytes(b"damaged")

    def resolve(*_: object) -> str:
        if error:
            raise error
        return str(snapshot)

    monkeypatch.setattr(rehearse, "resolve_last_to_path", resolve)
    metrics = tmp_path / "rehearsal.prom"
    assert main.main(["rehearse", "last", "--config", str(config), "--metrics-file", str(metrics)]) != 0
    assert 'etcdtui_rehearsal_success{cluster="prod",' in metrics.read_text()
