"""One plan for each variant of a restore, including a quorum restore and an undo."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.restore import undo_plan
from tests.support.clusters.views import make_healthy_view, make_host_view
from tests.support.records import record_plan
from tests.support.restore import etcd_only_release, quorum_builders
from tests.support.restore.builders import (
    NOW,
    make_backup_copy,
    make_restore_plan,
    make_restore_survey,
    make_view_without_quorum,
)


def generate_restore_variants() -> Iterator[tuple[str, Procedure]]:
    restore_plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    yield "from a backup", restore_plan
    healthy_survey = make_restore_survey(
        make_backup_copy(version="4.15.1", dirty=True), view=make_healthy_view()
    )
    yield "with risks to accept", make_restore_plan(healthy_survey, backup=make_backup_copy().file_set.stamp)
    yield (
        "without an API",
        make_restore_plan(
            make_restore_survey(make_backup_copy(), view=make_view_without_quorum(api_configured=False))
        ),
    )
    silent = Reading[float](None, None, Problem(Fault.SILENT, "No answer."), NOW - 60)
    hosts = (make_host_view(1), replace(make_host_view(2), link=silent), make_host_view(3))
    yield (
        "with a host that is off",
        make_restore_plan(
            make_restore_survey(
                make_backup_copy(), view=make_view_without_quorum(hosts=hosts), reports={2: "No answer."}
            )
        ),
    )
    yield "since 4.18", etcd_only_release.make_etcd_only_plan()
    yield (
        "quorum restore",
        quorum_builders.make_quorum_plan(quorum_builders.make_quorum_survey(900, 950, 900)),
    )
    yield "undone", make_undo_of_stopped_restore(restore_plan)


def make_undo_of_stopped_restore(restore_plan: Procedure) -> Procedure:
    outcome = {"ending": "stopped", "sentence": "Stopped."}
    entries = (
        JournalEntry(restore_plan.id, NOW, "command", "stop etcd masternode1"),
        JournalEntry(restore_plan.id, NOW, "finished", "", outcome),
        JournalEntry(restore_plan.id, NOW, "abandoned", "", {"reason": "So."}),
    )
    run = record_plan(restore_plan, entries)
    return undo_plan.plan_undo(run, procedure_id="undo-1", stamp="20260921-160000")


RESTORE_VARIANTS = dict(generate_restore_variants())
