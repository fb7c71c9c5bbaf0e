"""One plan for each variant of a restore, including a quorum restore and an undo."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.restore import undo_plan
from tests.support.records import record_plan
from tests.support.restore import etcd_alone as test_restore_etcd_alone
from tests.support.restore import quorum as test_restore_quorum
from tests.support.restore.plan import NOW, looked, lost, placed, plan
from tests.views import healthy, host


def plans() -> Iterator[tuple[str, Procedure]]:
    made = plan(looked(placed()))
    yield "from a backup", made
    answers = looked(placed(version="4.15.1", dirty=True), view=healthy())
    yield "with risks to accept", plan(answers, backup=placed().file_set.stamp)
    yield "without an API", plan(looked(placed(), view=lost(api_configured=False)))
    silent = Reading[float](None, None, Problem(Fault.SILENT, "No answer."), NOW - 60)
    hosts = (host(1), replace(host(2), link=silent), host(3))
    yield "with a host that is off", plan(looked(placed(), view=lost(hosts=hosts), reports={2: "No answer."}))
    yield "since 4.18", test_restore_etcd_alone.made()
    yield "quorum restore", test_restore_quorum.plan(test_restore_quorum.seen(900, 950, 900))
    yield "undone", undone(made)


def undone(made: Procedure) -> Procedure:
    ended = {"ending": "stopped", "sentence": "Stopped."}
    entries = (
        JournalEntry(made.id, NOW, "command", "stop etcd masternode1"),
        JournalEntry(made.id, NOW, "finished", "", ended),
        JournalEntry(made.id, NOW, "abandoned", "", {"reason": "So."}),
    )
    run = record_plan(made, entries)
    return undo_plan.plan_undo(run, procedure_id="undo-1", stamp="20260921-160000")


PLANS = dict(plans())
