"""Marks for the log view that show when etcdtui's own procedures ran."""

from collections.abc import Iterable

from etcdtui.model.logs.entries import LogEntry, LogEvent, make_mark
from etcdtui.procedures.journal.reader import RunRecord


def list_procedure_marks(runs: Iterable[RunRecord]) -> list[LogEntry]:
    """Return a mark for each time that a run started, resumed or ended, oldest first."""
    moments = []
    for run in runs:
        moments.append((run.first_started_at, f"started: {run.title}"))
        for entry in run.entries:
            if entry.kind in ("resumed", "abandoned"):
                moments.append((entry.at, f"{entry.kind}: {run.title}"))
            elif entry.kind == "finished":
                moments.append((entry.at, f"{entry.get_text('ending')}: {run.title}"))
    moments.sort(key=lambda moment: moment[0])
    return [make_mark(at, "", LogEvent.PROCEDURE, text) for at, text in moments]
