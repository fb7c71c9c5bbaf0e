"""The backups and hosts that are offered for a restore, and the progress of the survey."""

from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import Unreachable
from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.cluster.storage.surviving_data import DataPosition
from etcdtui.model.planning.backup_proposal import find_proposed_backup
from etcdtui.procedures.restore.options import RestoreOptions, build_restore_options, list_host_options
from etcdtui.procedures.restore.surveying import databases, survey, survey_data
from etcdtui.procedures.restore.surveying.survey_data import SurveyProgress
from etcdtui.procedures.service import Operations
from etcdtui.remote.etcd_data import DatabaseOnDisk
from etcdtui.ui.restore.text import format_distinct_time, format_restorability_cell
from tests.support.clusters.views import NOW, make_member
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.restore.builders import (
    format_stamp,
    make_backup_copy,
    make_host_report,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
    make_view_without_quorum,
    remove_host_backups,
)


def make_options() -> RestoreOptions:
    return build_restore_options(
        make_restore_survey(
            make_backup_copy(),
            make_backup_copy(ago=90000, revision=300),
            make_backup_copy(ago=60, manifest=False, damage="It is torn."),
            make_backup_copy(Location(LocationKind.STORE, "nexus"), ago=200000),
            make_backup_copy(ago=100, file_count=1),
            surviving=make_survivors(900, 850, 700, running=frozenset({1})),
            reports={2: "It does not answer.", 3: make_host_report(3, has_crictl=False)},
        )
    )


def test_each_backup_is_listed_with_its_refusal_or_its_risks() -> None:
    by_stamp = {option.backup.stamp: option for option in make_options().backups}
    # one of them is on a host
    assert list(by_stamp) == sorted(by_stamp, reverse=True) and len(by_stamp) == 6
    best = by_stamp[format_stamp(NOW - 7200)]
    assert best.proposed and best.refusal is None and [a.phrase for a in best.risks] == ["lose 100 revisions"]
    assert best.gap is not None and best.gap.revisions == 100
    older = by_stamp[format_stamp(NOW - 90000)]
    assert not older.proposed and [a.phrase for a in older.risks] == ["lose 600 revisions"]
    for ago, expected in ((60, "It is torn"), (100, "is incomplete")):
        refusal = by_stamp[format_stamp(NOW - ago)].refusal
        assert refusal is not None and expected in refusal.message and refusal.hint


@pytest.mark.parametrize(
    ("prepared", "expected"), [("chosen", "newer"), ("undo", "undo"), ("undo chosen", "undo")]
)
def test_only_a_snapshot_that_an_undo_has_made_outranks_a_newer_backup(prepared, expected) -> None:
    """The newer one is of the restored cluster, which is gone. Choosing an older backup changes nothing."""

    def prepare(copy, seconds_ago):
        files = tuple(replace(file, modified=NOW - seconds_ago) for file in copy.file_set.files)
        file_set = replace(copy.file_set, directory="/b/restore-20260921-140000", files=files)
        return replace(copy, file_set=file_set)

    restored_members = (replace(make_member(1), id=0xB1),)
    older = make_backup_copy(ago=90000, revision=300)
    copies = {
        "chosen": prepare(older, 60),
        "undo": prepare(make_backup_copy(), 300),
        "newer": make_backup_copy(ago=600, members=restored_members),
    }
    survey = make_restore_survey(older, copies["newer"], *map(copies.get, prepared.split()))
    assert find_proposed_backup(remove_host_backups(survey.view)).stamp == copies[expected].file_set.stamp


def test_offered_backups_can_be_planned_and_refused_backups_cannot() -> None:
    """The plan refuses a backup with the same message as the list of options."""
    options = make_options()
    for option in options.backups:
        if option.refusal is None:
            assert make_restore_plan(options.survey, backup=option.backup.stamp).kind == "restore"
        else:
            with pytest.raises(type(option.refusal), match=option.refusal.message.split(":")[0][:40]):
                make_restore_plan(options.survey, backup=option.backup.stamp)


def test_each_host_is_listed_with_its_checks_or_its_refusal() -> None:
    options = make_options()
    assert options.proposed is not None
    option, *others = list_host_options(options.survey, options.proposed.backup)
    assert option.name == "masternode1" and option.proposed and not option.refusal
    assert option.checks[0] == "SSH ok" and "etcd responds" in option.checks
    assert {o.name: o.refusal for o in others} == {
        "masternode2": "It cannot be checked: It does not answer.",
        "masternode3": "It has no crictl, which is needed to list its containers.",
    }
    assert not any(o.proposed for o in others)


def test_plan_uses_the_proposed_host() -> None:
    options = make_options()
    assert options.proposed is not None
    restore_plan = make_restore_plan(options.survey)
    (proposed,) = [o.name for o in list_host_options(options.survey, options.proposed.backup) if o.proposed]
    assert restore_plan.title.endswith(f"on {proposed}")


def test_host_scan_before_a_restore_reports_progress_for_each_host(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def read(runner: FakeRunner, sudo: tuple[str, ...], directory: str) -> DatabaseOnDisk:
        if runner.host == "masternode2":
            raise Unreachable("masternode2 does not answer.")
        return DatabaseOnDisk(DataPosition(1000, 900, 7), 4096)

    def fetch_report(context: object, host: Any) -> object:
        if host.name != "masternode1":
            raise Unreachable(f"{host.name} does not answer.")
        return make_host_report(1)

    monkeypatch.setattr(databases, "read_database_file", read)
    monkeypatch.setattr(survey_data, "read_moved_databases", lambda cluster, host: ())
    monkeypatch.setattr(survey, "fetch_host_report", fetch_report)
    monkeypatch.setattr(survey, "start_backup_reading", lambda cluster, view: tuple)
    context = FakeContext(make_view_without_quorum(), *(FakeRunner(f"masternode{n}") for n in (1, 2, 3)))
    context.name, context.read_only = "prod", False  # type: ignore[attr-defined]
    updates: list[SurveyProgress] = []
    options = Operations(cast(Any, context), tmp_path).load_restore_options(updates.append)
    assert options.unfinished_message == "" and len(options.advice.ranked_survivors) == 3
    by_host = {
        host: [update for update in updates if update.host == host]
        for host in ("", "masternode1", "masternode2")
    }
    assert [update.finished for update in by_host[""]] == [False, True]
    assert any("revision 900" in update.message for update in by_host["masternode1"])
    assert by_host["masternode1"][-1].finished and not by_host["masternode1"][-1].failed
    assert by_host["masternode2"][-1].failed and "does not answer" in by_host["masternode2"][-1].message


def test_backups_of_one_minute_show_seconds_and_only_a_further_risk_needs_confirmation() -> None:
    minute_start = 7200 + NOW % 60
    copies = (
        make_backup_copy(ago=minute_start - 40),
        make_backup_copy(ago=minute_start - 5, revision=700),
        make_backup_copy(ago=minute_start + 3600, revision=600, dirty=True),
    )
    offer = build_restore_options(
        make_restore_survey(*copies, view=remove_host_backups(make_view_without_quorum()))
    )
    options = [option for option in offer.backups if option.refusal is None]
    times = [format_distinct_time(option, offer) for option in options]
    assert [time[16:] for time in times] == [":40", ":05", ""]
    labels = [format_restorability_cell(option)[0] for option in options]
    assert labels == ["✓ proposed", "○ older", "▲ needs confirmation"]
