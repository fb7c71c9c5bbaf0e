"""Tells monitoring about recent replacements, so that the advice counts the nodes as a plan does.

For a day after such a run has ended, this machine's view says what its new node is for.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig
from etcdtui.model.cluster.control_plane_size import NEW_OBJECT_SECONDS, RecentRun

if TYPE_CHECKING:
    from etcdtui.procedures.journal.reader import RunRecord


class RecentRunReader:
    """It is asked at each poll of the API, so it reads only the records that have changed."""

    def __init__(self, journal_directory: Path, config: ClusterConfig, clock: Callable[[], float]) -> None:
        self._directory = journal_directory
        self._config = config
        self._clock = clock
        self._size_by_run: dict[str, int] = {}
        self._run_by_id: dict[str, RunRecord] = {}
        self._recent_runs: Sequence[RecentRun] = ()

    def read(self) -> Sequence[RecentRun]:
        with suppress(OSError):  # a plan reports a journal that cannot be read
            size_by_run = {path.stem: path.stat().st_size for path in self._directory.glob("replace-*.jsonl")}
            if size_by_run != self._size_by_run:
                self._recent_runs, self._size_by_run = self._read_records(size_by_run), size_by_run
        return self._recent_runs

    def _read_records(self, size_by_run: Mapping[str, int]) -> Sequence[RecentRun]:
        # Imported late, because most starts find no such record.
        from etcdtui.procedures.journal.ownership import ClusterJournal
        from etcdtui.procedures.journal.reader import JournalError

        journal, run_by_id = ClusterJournal(self._directory, self._config, lambda: None), {}
        for run_id, size in size_by_run.items():
            unchanged_run = self._run_by_id.get(run_id) if size == self._size_by_run.get(run_id) else None
            with suppress(JournalError):
                run_by_id[run_id] = unchanged_run or journal.read_run(run_id)
        self._run_by_id = run_by_id
        name = self._config.name
        # Adopting a run does not change its record.
        runs = [
            run
            for run in run_by_id.values()
            if run.cluster == name or name in journal.read_assigned_clusters(run)
        ]
        runs.sort(key=lambda run: (run.started_at, run.id), reverse=True)
        if not runs or runs[0].is_unfinished or self._clock() - runs[0].updated_at > NEW_OBJECT_SECONDS:
            return ()
        from etcdtui.procedures.replace.recent_runs import list_recent_runs

        return list_recent_runs(runs)
