"""Tells monitoring about abandoned exchanges, so that the advice counts the nodes as a plan does."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from etcdtui.config.clusters import ClusterConfig
from etcdtui.model.cluster.control_plane_size import AbandonedExchange


class AbandonedExchangeReader:
    """It is asked at each poll of the API, so it reads the replacements' records only after a change."""

    def __init__(self, journal_directory: Path, config: ClusterConfig) -> None:
        self._directory = journal_directory
        self._config = config
        self._size_by_run: dict[str, int] = {}
        self._exchanges: Sequence[AbandonedExchange] = ()

    def read(self) -> Sequence[AbandonedExchange]:
        with suppress(OSError):  # a plan reports a journal that cannot be read
            size_by_run = {path.stem: path.stat().st_size for path in self._directory.glob("replace-*.jsonl")}
            if size_by_run != self._size_by_run:
                self._exchanges, self._size_by_run = self._read_records(list(size_by_run)), size_by_run
        return self._exchanges

    def _read_records(self, run_ids: Sequence[str]) -> Sequence[AbandonedExchange]:
        # Imported late, because most starts find no such record.
        from etcdtui.procedures.journal.ownership import ClusterJournal
        from etcdtui.procedures.journal.reader import JournalError

        journal, runs = ClusterJournal(self._directory, self._config, lambda: None), []
        for run_id in run_ids:
            with suppress(JournalError):
                if (run := journal.read_run(run_id)).cluster == self._config.name:
                    runs.append(run)
        runs.sort(key=lambda run: (run.started_at, run.id), reverse=True)
        if not runs or not runs[0].abandon_reason:
            return ()
        from etcdtui.procedures.replace.abandoned_runs import list_abandoned_exchanges

        return list_abandoned_exchanges(runs)
