"""The journal of a cluster that was opened with --ssh."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from etcdtui.config.operator_process import OperatorProcess
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.view import HostView
from etcdtui.monitoring import Cluster
from etcdtui.procedures.journal import renaming
from etcdtui.procedures.journal.ownership import ClusterJournal
from etcdtui.procedures.journal.reader import JournalEntry, RunHeader, RunRecord, read_record
from etcdtui.procedures.journal.writer import RecordableProcedure, RecordWriter


@dataclass(frozen=True, slots=True)
class _StoredProcedure:
    id: str
    header: RunHeader

    def make_header(self) -> RunHeader:
        return self.header


class RenamingJournal(ClusterJournal):
    """Stores runs under the address, which no other cluster can claim, and reads them with the own names."""

    def __init__(self, directory: Path, cluster: Cluster) -> None:
        super().__init__(directory, cluster.config, lambda: cluster.view().members.value)
        self._cluster = cluster

    def open_run(self, procedure: RecordableProcedure, now: float) -> tuple[RecordWriter, RunRecord]:
        """Also raises NotAllowed if a host was renamed since the plan was made."""
        self._cluster.fix_host_names()
        stored, host = self._store_under_address(procedure), self._find_renamed_host()
        if host and renaming.has_host(stored.header.parameters, host.former_name):
            raise NotAllowed(
                f"{host.former_name} has turned out to be {host.name} since this plan was made.",
                "Try again. If a resumed run has both as separate hosts, abandon it and make a new plan.",
                code=Refusal.STATE_CHANGED,
            )
        writer, run = super().open_run(stored, now)
        recorded = read_record(run.path)
        if host and recorded and renaming.needs_new_host_name(recorded, host.former_name, host.name):
            # Whoever reads the file without knowing the new name must not repeat a step.
            writer.to_stored_key = partial(renaming.rename_step_key, old=host.name, new=host.former_name)
        return writer, run

    def import_run(
        self,
        procedure: RecordableProcedure,
        entries: Iterable[JournalEntry],
        now: float,
        who: OperatorProcess | None = None,
    ) -> None:
        super().import_run(self._store_under_address(procedure), entries, now, who)

    def _store_under_address(self, procedure: RecordableProcedure) -> _StoredProcedure:
        return _StoredProcedure(procedure.id, replace(procedure.make_header(), cluster=self._config.name))

    def _find_renamed_host(self) -> HostView | None:
        return next((host for host in self._cluster.view().hosts if host.former_name), None)

    def _resolve_cluster_name(self, run: RunRecord) -> RunRecord:
        run = super()._resolve_cluster_name(run)
        if run.cluster != self._config.name:
            return run
        host = self._find_renamed_host()
        if host and renaming.needs_new_host_name(run, host.former_name, host.name):
            run = renaming.rename_host(run, host.former_name, host.name)
        return renaming.rename_cluster(run, self._cluster.view().name)
