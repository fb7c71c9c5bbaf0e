"""The backups and hosts that are offered for a restore, and the progress of the survey."""

from __future__ import annotations

from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import Unreachable
from etcdtui.model.advice.surviving_data import DataPosition
from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.procedures.restore import survey, survey_data
from etcdtui.procedures.restore.options import RestoreOptions, build_restore_options, list_host_options
from etcdtui.procedures.restore.survey_data import SurveyProgress
from etcdtui.procedures.service import Operations
from etcdtui.remote.etcd_data import DatabaseOnDisk
from tests.procedures import FakeRunner, FakeWorld
from tests.support.restore.plan import (
    looked,
    lost,
    placed,
    plan,
    report,
    stamp_of,
    survivors,
)
from tests.views import NOW


def offered() -> RestoreOptions:
    return build_restore_options(
        looked(
            placed(),
            placed(ago=90000, revision=300),
            placed(ago=60, manifest=False),
            placed(Location(LocationKind.STORE, "nexus"), ago=200000),
            placed(ago=100, only=1),
            found=survivors(900, 850, 700, running=frozenset({1})),
            reports={2: "It does not answer.", 3: report(3, has_crictl=False)},
        )
    )


def test_every_backup_is_told_with_what_forbids_it_or_has_to_be_typed() -> None:
    told = {one.backup.stamp: one for one in offered().backups}
    # one of them is on a host
    assert list(told) == sorted(told, reverse=True) and len(told) == 6
    best = told[stamp_of(NOW - 7200)]
    assert best.proposed and best.refusal is None and [a.phrase for a in best.risks] == ["lose 100 revisions"]
    assert best.gap is not None and best.gap.revisions == 100
    older = told[stamp_of(NOW - 90000)]
    assert not older.proposed and [a.phrase for a in older.risks] == ["lose 600 revisions"]
    for ago, words in ((60, "never verified"), (200000, "only in nexus"), (100, "is incomplete")):
        refusal = told[stamp_of(NOW - ago)].refusal
        assert refusal is not None and words in refusal.message and refusal.hint


def test_what_is_offered_is_what_the_plan_takes() -> None:
    """The plan refuses a backup with the same message as the list of options."""
    told = offered()
    for one in told.backups:
        if one.refusal is None:
            assert plan(told.survey, backup=one.backup.stamp).kind == "restore"
        else:
            with pytest.raises(type(one.refusal), match=one.refusal.message.split(":")[0][:40]):
                plan(told.survey, backup=one.backup.stamp)


def test_every_host_is_told_with_what_speaks_for_it_or_forbids_it() -> None:
    told = offered()
    assert told.proposed is not None
    one, *others = list_host_options(told.survey, told.proposed.backup)
    assert one.name == "masternode1" and one.proposed and not one.refusal
    assert one.checks[0] == "SSH ok" and "etcd responds" in one.checks
    assert {o.name: o.refusal for o in others} == {
        "masternode2": "It cannot be checked: It does not answer.",
        "masternode3": "It has no crictl, which is needed to list its containers.",
    }
    assert not any(o.proposed for o in others)


def test_the_proposed_host_is_the_one_of_the_plan() -> None:
    told = offered()
    assert told.proposed is not None
    made = plan(told.survey)
    (proposed,) = [o.name for o in list_host_options(told.survey, told.proposed.backup) if o.proposed]
    assert made.title.endswith(f"on {proposed}")


def test_the_look_says_how_far_it_is_with_every_host(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    def read(runner: FakeRunner, sudo: tuple[str, ...], folder: str) -> DatabaseOnDisk:
        if runner.host == "masternode2":
            raise Unreachable("masternode2 does not answer.")
        return DatabaseOnDisk(DataPosition(1000, 900, 7), 4096, NOW)

    def ask(context: object, host: Any) -> object:
        if host.name != "masternode1":
            raise Unreachable(f"{host.name} does not answer.")
        return report(1)

    monkeypatch.setattr(survey_data, "read_database_position", read)
    monkeypatch.setattr(survey, "fetch_host_report", ask)
    context = FakeWorld(lost(), *(FakeRunner(f"masternode{n}") for n in (1, 2, 3)))
    context.name, context.read_only = "prod", False  # type: ignore[attr-defined]
    heard: list[SurveyProgress] = []
    told = Operations(cast(Any, context), tmp_path).load_restore_options(heard.append)
    assert told.unfinished_message == "" and len(told.advice.ranked_survivors) == 3
    said = {host: [one for one in heard if one.host == host] for host in ("", "masternode1", "masternode2")}
    assert [one.finished for one in said[""]] == [False, True]
    assert any("revision 900" in one.message for one in said["masternode1"])
    assert said["masternode1"][-1].finished and not said["masternode1"][-1].failed
    assert said["masternode2"][-1].failed and "does not answer" in said["masternode2"][-1].message
