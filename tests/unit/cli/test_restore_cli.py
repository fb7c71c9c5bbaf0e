"""etcdtui restore --dry-run: what it prints, and its exit codes."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.cli import main, restore
from etcdtui.config.clusters import ClusterConfig, make_config_from_ssh
from etcdtui.errors import NotAllowed
from etcdtui.monitoring import Cluster
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import survey
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.survey import Survey
from etcdtui.procedures.restore.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from tests.procedures import FakeWorld
from tests.support.restore.etcd_alone import BESIDE, SCRIPT
from tests.support.restore.plan import looked, placed, report, survivors


def config() -> ClusterConfig:
    return make_config_from_ssh("core@masternode1").get_cluster(None)


def dry_run(
    seen: Survey,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    *,
    as_json: bool = False,
    quorum: bool = False,
    steps: bool = False,
    **wanted: str | None,
) -> int:
    @contextmanager
    def opened(chosen: ClusterConfig) -> Iterator[tuple[Any, Operations]]:
        context = FakeWorld(seen.view)
        context.name, context.read_only = "prod", False  # type: ignore[attr-defined]
        yield context, Operations(cast(Cluster, context), tmp_path)

    monkeypatch.setattr("etcdtui.cli.session.open_cluster", opened)
    monkeypatch.setattr(survey, "survey_hosts", lambda context, on_progress: seen)
    arguments: dict[str, Any] = {"backup": None, "host": None, **wanted}
    return restore.show_restore_plan(config(), as_json=as_json, quorum=quorum, steps=steps, **arguments)


def stands() -> Survey:
    return looked(placed(), found=survivors(700, 700, 700))


def test_a_plan_is_short_and_every_step_is_behind_an_option(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert dry_run(stands(), monkeypatch, tmp_path) == 0
    said = capsys.readouterr().out
    assert said.startswith("NO. ") and "nothing has run" in said and len(said.split()) <= 300
    assert "you type: prod\n" in said and "cluster-restore.sh" not in said
    assert dry_run(stands(), monkeypatch, tmp_path, steps=True) == 0
    said = capsys.readouterr().out
    command = "$ sudo -n env ETCD_ETCDCTL_RESTORE_ENABLE_BUMP=true /usr/local/bin/cluster-restore.sh"
    assert f"{command} /home/core/backup/restore-" in said
    assert "Member data" in said and "masternode2" in said
    assert "set -eu" not in said  # our scripts are named, not printed


def test_what_has_to_be_typed_and_what_is_refused_have_codes_of_their_own(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert (
        dry_run(looked(placed(version="4.16.2"), found=survivors(700, 700, 700)), monkeypatch, tmp_path) == 1
    )
    assert "accept 4.16.2 on 4.16.3" in capsys.readouterr().out
    assert dry_run(looked(), monkeypatch, tmp_path) == 2
    said = capsys.readouterr().out
    assert "refused   No verified backup of prod was found" in said and said.startswith("NO. ")


def test_json_holds_the_same(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert dry_run(looked(placed()), monkeypatch, tmp_path, as_json=True) == 1
    told = json.loads(capsys.readouterr().out)
    assert told["refused"] is None and told["first"].startswith("NO. ")
    assert [s["name"] for s in told["survivors"]] == ["masternode1", "masternode2", "masternode3"]
    steps = told["plan"]["steps"]
    assert steps[0]["key"] == "check" and all(step["seconds"] > 0 for step in steps)
    assert told["plan"]["accept"][0]["phrase"] == "lose 100 revisions"
    assert dry_run(looked(placed()), monkeypatch, tmp_path, as_json=True, host="elsewhere") == 2
    told = json.loads(capsys.readouterr().out)
    assert told["plan"] is None and "elsewhere is not a host of prod" in told["refused"]


def test_the_restore_itself_is_not_run_without_the_screen(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["restore", "--ssh", "core@masternode1"]) == main.EXIT_USAGE
    assert "only runs in the dashboard" in capsys.readouterr().err


def test_a_second_restore_waits_until_the_first_one_is_dealt_with(tmp_path: Path) -> None:
    context = FakeWorld(stands().view)
    context.name, context.read_only = "prod", False  # type: ignore[attr-defined]
    operations = Operations(cast(Cluster, context), tmp_path)
    made = operations.plan(RestoreRequest(stands()))
    record, _ = Journal(tmp_path / "journal").open_run(made, context.now())
    record.close()
    with pytest.raises(NotAllowed, match="was started and has not finished"):
        operations.plan(RestoreRequest(stands()))
    with pytest.raises(NotAllowed, match="has not finished, and holds"):
        operations.plan(UndoRequest(made.id))
    context.shown = replace(context.shown, read_only=True)
    with pytest.raises(NotAllowed, match="read-only"):
        operations.plan(UndoRequest(made.id))


def test_a_quorum_restore_is_shown_without_a_backup(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    reports: dict[int, HostReport | str] = {
        n: report(n, script=SCRIPT, related_files=BESIDE) for n in (1, 2, 3)
    }
    seen = looked(reports=reports, found=survivors(900, 950, 900, running=frozenset()))
    assert dry_run(seen, monkeypatch, tmp_path, quorum=True, steps=True) == 0
    said = capsys.readouterr().out
    assert "Restore the quorum of prod on masternode2" in said
    assert "$ sudo -n /usr/local/bin/quorum-restore.sh" in said and "nothing has run" in said
    assert dry_run(seen, monkeypatch, tmp_path, quorum=True, as_json=True, host="masternode1") == 1
    told = json.loads(capsys.readouterr().out)
    assert told["plan"]["backup"] is None and told["plan"]["accept"][0]["phrase"] == "lose 50 revisions"
    assert dry_run(looked(placed()), monkeypatch, tmp_path, quorum=True) == 2
    assert "lacks quorum-restore.sh" in capsys.readouterr().out


def test_a_quorum_restore_takes_no_backup(capsys: pytest.CaptureFixture[str]) -> None:
    words = ["restore", "--ssh", "core@masternode1", "--dry-run", "--quorum", "--backup", "x"]
    assert main.main(words) == main.EXIT_USAGE
    assert "needs no backup" in capsys.readouterr().err
