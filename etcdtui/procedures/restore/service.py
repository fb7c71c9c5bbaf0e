"""Restore operations for the dashboard and the command line: the survey, the options and the changes made."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.monitoring import Cluster
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.procedures.journal.ownership import ClusterJournal
    from etcdtui.procedures.journal.reader import RunRecord
    from etcdtui.procedures.restore.options import RestoreOptions
    from etcdtui.procedures.restore.surveying.survey import Survey
    from etcdtui.procedures.restore.surveying.survey_data import SurveyProgressCallback

BACKUP_LISTING_TIMEOUT = 20.0  # seconds to list the backups in all locations


class RestoreOperations:
    """Mixin with the restore part of ``Operations``."""

    _cluster: Cluster
    _state: Path

    @cached_property
    def _journal(self) -> ClusterJournal:
        from etcdtui.procedures.journal.ownership import ClusterJournal  # not needed for the first frame
        from etcdtui.procedures.journal.renaming_journal import RenamingJournal

        cluster = self._cluster
        if cluster.config.given_host:
            return RenamingJournal(self._state / "journal", cluster)
        return ClusterJournal(self._state / "journal", cluster.config, lambda: cluster.view().members.value)

    def survey_for_restore(self, on_progress: SurveyProgressCallback | None = None) -> Survey:
        """Collect all facts needed for a restore.

        Blocks for up to a minute and changes nothing. ``on_progress`` may be called from any thread.
        """
        from etcdtui.procedures.restore.surveying import survey
        from etcdtui.procedures.restore.surveying.survey_data import SurveyProgress, ignore_progress

        report_progress = on_progress or ignore_progress
        report_progress(SurveyProgress("", "Listing the backups in all locations."))
        self._cluster.refresh_backup_listings(BACKUP_LISTING_TIMEOUT)
        report_progress(SurveyProgress("", "Listed the backups in all locations.", finished=True))
        self._wait_out_election(self._cluster.view())
        return survey.survey_hosts(self._cluster, report_progress)

    def load_restore_options(self, on_progress: SurveyProgressCallback) -> RestoreOptions:
        """Return the survey, the advice and the options. Blocks like ``survey_for_restore``.

        Raises JournalError.
        """
        from etcdtui.procedures.restore.earlier_runs import describe_unfinished_restore
        from etcdtui.procedures.restore.options import build_restore_options

        return build_restore_options(
            self.survey_for_restore(on_progress), describe_unfinished_restore(self._list_cluster_runs())
        )

    def save_restore_plan(self, cluster: str, text: str) -> Path:
        """Save a plan in the state directory, readable only by its owner, and return its path.

        Raises EtcdTuiError.
        """
        from etcdtui.procedures.journal.report_files import save_report

        stem = f"restore-of-{cluster}"
        return save_report(
            self._state / "plans", stem, text, self._cluster.now(), report_kind="plan", suffix="txt"
        )

    def find_restore_to_undo(self, run_id: str = "") -> RunRecord | None:
        """Return the run with that ID, or else the newest restore that moved files and was not undone.

        Raises JournalError, and NotAllowed if that restore may belong to another cluster.
        """
        from etcdtui.procedures.restore.earlier_runs import find_newest_restore_to_undo

        if run_id:
            return self._journal.read_run(run_id)
        runs = [*self._list_cluster_runs(), *self._journal.list_unattributed_runs()]
        newest = find_newest_restore_to_undo(
            sorted(runs, key=lambda run: (run.started_at, run.id), reverse=True)
        )
        if newest is not None and newest.cluster != self._cluster.name:
            raise NotAllowed(
                f"“{sanitize(newest.title)}” was recorded under the former name "
                f"{sanitize(newest.cluster)}, on "
                "this cluster or another one.",
                Advice(
                    "Adopt it on the cluster that it ran on, then try again. If it was this one:",
                    self._journal.format_adopt_command(newest),
                ),
                code=Refusal.OTHER_CLUSTER,
            )
        return newest

    def describe_changes(self, run_id: str) -> Sequence[str]:
        """Return the lines that describe the run's changes and how to undo them.

        The result is empty if the run is not a restore, or has no record.
        """
        from etcdtui.procedures.journal.reader import JournalError
        from etcdtui.procedures.restore.change_report import format_change_report

        try:
            return format_change_report(self._journal.read_run(run_id))
        except JournalError:
            return ()

    def _wait_out_election(self, view: ClusterView) -> ClusterView:
        """Return ``view``, or a later one if it shows neither quorum nor its loss yet."""
        from etcdtui.model.assessment.assessment import assess_cluster
        from etcdtui.monitoring.readiness import ELECTION_WAIT_TIMEOUT

        def is_decided(view: ClusterView) -> bool:
            return not assess_cluster(view).health.is_electing

        return view if is_decided(view) else self._cluster.wait(is_decided, ELECTION_WAIT_TIMEOUT)

    def _list_cluster_runs(self) -> Sequence[RunRecord]:
        return self._journal.list_runs(self._cluster.name)
