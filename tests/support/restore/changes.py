"""A journal that contains a restore, and builders for its entries."""

from __future__ import annotations

from pathlib import Path
from typing import Any, cast

from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from tests.procedures import FakeWorld
from tests.support.restore.plan import NOW, looked, placed, plan, survivors

ASIDE = "/etc/kubernetes/etcd-pod.restore-20260921-143000.yaml"


def made() -> Procedure:
    return plan(looked(placed(), found=survivors(900, 900, 900, running=frozenset({3}))), host="masternode3")


def entry(step: str, kind: str, **facts: object) -> JournalEntry:
    return JournalEntry("restore-1", NOW, kind, step, facts)


def ended(step: str, sentence: str, *, status: int = 0, said: str = "") -> list[JournalEntry]:
    """Return the entries that the engine writes for a command that ran and was verified."""
    return [
        entry(step, "state", state="running", sentence=""),
        entry(step, "command", host="h", argv=["x"]),
        entry(step, "ended", status=status, stdout=said, stderr=""),
        entry(step, "state", state="done" if status == 0 else "failed", sentence=sentence),
    ]


def kept(folder: Path, *entries: JournalEntry) -> tuple[Operations, Procedure]:
    """Write a journal that contains a restore with these entries."""
    context = FakeWorld(looked(placed()).view)
    context.name, context.read_only = "prod", False  # type: ignore[attr-defined]
    journal, planned = Journal(folder / "journal"), made()
    record, _ = journal.open_run(planned, NOW)
    for one in entries:
        record.write(NOW, one.kind, **({"step": one.step} if one.step else {}), **one.facts)
    record.close()
    return Operations(cast(Any, context), folder), planned
