"""etcdtui restore --dry-run: what it prints, and its exit codes."""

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
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.surveying import survey
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.restore.builders import (
    make_backup_copy,
    make_host_report,
    make_restore_survey,
    make_survivors,
    remove_host_backups,
)
from tests.support.restore.etcd_only_release import RELATED_FILES, SCRIPT


def make_config() -> ClusterConfig:
    return make_config_from_ssh("core@masternode1").get_cluster(None)


def make_context(survey_result: Survey) -> FakeContext:
    return FakeContext(survey_result.view, *(FakeRunner(host.name) for host in survey_result.view.hosts))


def run_dry_run(
    survey_result: Survey,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    *,
    as_json: bool = False,
    quorum: bool = False,
    steps: bool = False,
    **selection: str | None,
) -> int:
    @contextmanager
    def open_cluster(chosen: ClusterConfig) -> Iterator[tuple[Any, Operations]]:
        context = make_context(survey_result)
        context.name, context.read_only = "prod", False
        yield context, Operations(cast(Cluster, context), tmp_path)

    monkeypatch.setattr("etcdtui.cli.session.open_cluster", open_cluster)
    monkeypatch.setattr(survey, "survey_hosts", lambda context, on_progress: survey_result)
    arguments: dict[str, Any] = {"backup": None, "host": None, **selection}
    return restore.show_restore_plan(make_config(), as_json=as_json, quorum=quorum, steps=steps, **arguments)


def make_restorable_survey() -> Survey:
    return make_restore_survey(make_backup_copy(), surviving=make_survivors(700, 700, 700))


def test_dry_run_prints_a_short_plan_and_the_steps_option_adds_the_commands(monkeypatch, tmp_path, capsys):
    assert run_dry_run(make_restorable_survey(), monkeypatch, tmp_path) == 0
    output = capsys.readouterr().out
    assert (
        output.startswith("Cluster: prod\nNO. ")
        and "nothing has run" in output
        and len(output.split()) <= 300
    )
    assert output.count("you type: prod 20") == 1 and "cluster-restore.sh" not in output
    assert run_dry_run(make_restorable_survey(), monkeypatch, tmp_path, steps=True) == 0
    output = capsys.readouterr().out
    command = "$ sudo env ETCD_ETCDCTL_RESTORE_ENABLE_BUMP=true /usr/local/bin/cluster-restore.sh"
    assert f"{command} /home/core/backup/restore-" in output
    assert "Member data" in output and "masternode2" in output
    assert "set -eu" not in output  # our scripts are named, not printed


def test_dry_run_exits_with_1_if_the_restore_is_risky_and_with_2_if_it_is_refused(
    monkeypatch, tmp_path, capsys
):
    assert (
        run_dry_run(
            make_restore_survey(make_backup_copy(version="4.16.2"), surviving=make_survivors(700, 700, 700)),
            monkeypatch,
            tmp_path,
        )
        == 1
    )
    assert "accept 4.16.2 on 4.16.3" in capsys.readouterr().out
    assert (
        run_dry_run(make_restore_survey(view=remove_host_backups(make_healthy_view())), monkeypatch, tmp_path)
        == 2
    )
    output = capsys.readouterr().out
    assert "refused   No usable backup of prod was found" in output and output.startswith(
        "Cluster: prod\nNO. "
    )


def test_json_dry_run_has_the_advice_the_plan_and_any_refusal(monkeypatch, tmp_path, capsys):
    survey_result = make_restore_survey(make_backup_copy())
    stamp = make_backup_copy().file_set.stamp
    assert run_dry_run(survey_result, monkeypatch, tmp_path, as_json=True, backup=stamp) == 1
    result = json.loads(capsys.readouterr().out)
    assert result["refused"] is None and result["first"].startswith("NO. ")
    assert [s["name"] for s in result["survivors"]] == ["masternode1", "masternode2", "masternode3"]
    steps = result["plan"]["steps"]
    assert steps[0]["key"] == "check" and all(step["seconds"] > 0 for step in steps)
    assert result["plan"]["accept"][0]["phrase"] == "lose 100 revisions"
    assert (
        run_dry_run(
            make_restore_survey(make_backup_copy()), monkeypatch, tmp_path, as_json=True, host="elsewhere"
        )
        == 2
    )
    result = json.loads(capsys.readouterr().out)
    assert result["plan"] is None and "elsewhere is not a host of prod" in result["refused"]


def test_restore_without_dry_run_is_refused_on_the_command_line(capsys):
    assert main.main(["restore", "--ssh", "core@masternode1"]) == main.EXIT_USAGE
    assert "only runs in the dashboard" in capsys.readouterr().err


def test_unfinished_restore_blocks_another_restore_and_an_undo(tmp_path):
    context = make_context(make_restorable_survey())
    context.name, context.read_only = "prod", False
    operations = Operations(cast(Cluster, context), tmp_path)
    plan = operations.plan(RestoreRequest(make_restorable_survey()))
    record, _ = Journal(tmp_path / "journal").open_run(plan, context.now())
    record.close()
    with pytest.raises(NotAllowed, match="was started and has not finished"):
        operations.plan(RestoreRequest(make_restorable_survey()))
    with pytest.raises(NotAllowed, match="has not finished, and holds"):
        operations.plan(UndoRequest(plan.id))
    context.current_view = replace(context.current_view, read_only=True)
    with pytest.raises(NotAllowed, match="read-only"):
        operations.plan(UndoRequest(plan.id))


def test_quorum_restore_is_planned_without_a_backup(monkeypatch, tmp_path, capsys):
    reports: dict[int, HostReport | str] = {
        n: make_host_report(n, script=SCRIPT, related_files=RELATED_FILES) for n in (1, 2, 3)
    }
    survey_result = make_restore_survey(
        reports=reports, surviving=make_survivors(900, 950, 900, running=frozenset())
    )
    assert run_dry_run(survey_result, monkeypatch, tmp_path, quorum=True, steps=True) == 0
    output = capsys.readouterr().out
    assert "Restore the quorum of prod on masternode2" in output
    assert "$ sudo /usr/local/bin/quorum-restore.sh" in output and "nothing has run" in output
    assert (
        run_dry_run(survey_result, monkeypatch, tmp_path, quorum=True, as_json=True, host="masternode1") == 1
    )
    result = json.loads(capsys.readouterr().out)
    assert result["plan"]["backup"] is None and result["plan"]["accept"][0]["phrase"] == "lose 50 revisions"


@pytest.mark.parametrize(
    ("has_backup", "selection", "uses_survivor"),
    [
        (False, {}, True),
        (True, {}, True),
        (True, {"host": "masternode2"}, True),
        (True, {"host": "masternode1"}, False),
        (True, {"backup": make_backup_copy().file_set.stamp}, False),
    ],
)
def test_dry_run_continues_from_a_newer_survivor_unless_a_backup_is_meant(
    monkeypatch, tmp_path, capsys, has_backup, selection, uses_survivor
):
    copies = [make_backup_copy()] if has_backup else []
    survey_result = make_restore_survey(*copies, surviving=make_survivors(900, 950, 900))
    status = run_dry_run(survey_result, monkeypatch, tmp_path, as_json=True, **selection)
    plan = json.loads(capsys.readouterr().out)["plan"]
    assert (plan["backup"] is None, status) == (uses_survivor, 0 if uses_survivor else 1)


def test_quorum_and_backup_options_cannot_be_combined(capsys):
    args = ["restore", "--ssh", "core@masternode1", "--dry-run", "--quorum", "--backup", "x"]
    assert main.main(args) == main.EXIT_USAGE
    assert "needs no backup" in capsys.readouterr().err
