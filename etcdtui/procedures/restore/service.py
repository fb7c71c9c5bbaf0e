"""Restore operations for the dashboard and the command line: the survey, the options and the changes made."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.errors import NotAllowed
from etcdtui.monitoring import Cluster
from etcdtui.procedures.journal.ownership import ClusterJournal
from etcdtui.procedures.journal.reader import JournalError, RunRecord
from etcdtui.refusals import Refusal
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.procedures.restore.options import Offer
    from etcdtui.procedures.restore.survey import Survey
    from etcdtui.procedures.restore.survey_data import Hear

PLACES = 20.0  # seconds to list the backups in all locations


class RestoreOperations:
    """Mixin with the restore part of ``Operations``."""

    _cluster: Cluster
    _state: Path
    _journal: ClusterJournal

    def look_for_restore(self, hear: Hear | None = None) -> Survey:
        """Collect all facts needed for a restore.

        Blocks for up to a minute and changes nothing. ``on_progress`` may be called from any thread.
        """
        from etcdtui.procedures.restore import survey
        from etcdtui.procedures.restore.survey_data import SurveyProgress, unheard

        tell = hear or unheard
        tell(SurveyProgress("", "Listing the backups in all locations."))
        self._cluster.look_at_places(PLACES)
        tell(SurveyProgress("", "Listed the backups in all locations.", over=True))
        return survey.look(self._cluster, tell)

    def offer_restore(self, hear: Hear) -> Offer:
        """Return the survey, the advice and the options. Blocks like ``survey_for_restore``.

        Raises JournalError.
        """
        from etcdtui.procedures.restore.earlier_runs import unfinished
        from etcdtui.procedures.restore.options import offer

        return offer(self.look_for_restore(hear), unfinished(self._runs()))

    def keep_restore_plan(self, cluster: str, text: str) -> Path:
        """Save a plan in the state directory, readable only by its owner, and return its path.

        Raises EtcdTuiError.
        """
        from etcdtui.procedures.journal.report_files import keep

        stem = f"restore-of-{cluster}"
        return keep(self._state / "plans", stem, text, self._cluster.now(), what="plan", suffix="txt")

    def to_put_back(self, run_id: str = "") -> RunRecord | None:
        """Return the run with that ID, or else the newest restore that moved files and was not undone.

        Raises JournalError, and NotAllowed if that restore may belong to another cluster.
        """
        from etcdtui.procedures.restore.earlier_runs import newest_to_undo

        if run_id:
            return self._journal.read(run_id)
        runs = [*self._runs(), *self._journal.list_unclear()]
        newest = newest_to_undo(sorted(runs, key=lambda run: (run.began, run.id), reverse=True))
        if newest is not None and newest.cluster != self._cluster.name:
            raise NotAllowed(
                f"“{clean(newest.title)}” was recorded under the former name {clean(newest.cluster)}, on "
                "this cluster or another one.",
                "Adopt it on the cluster that it ran on, then try again. If it was this one: "
                f"{self._journal.name_adoption(newest)}",
                code=Refusal.OTHER_CLUSTER,
            )
        return newest

    def changed_by(self, run_id: str) -> Sequence[str]:
        """Return the lines that describe the run's changes and how to undo them.

        The result is empty if the run is not a restore, or has no record.
        """
        from etcdtui.procedures.restore.change_report import lines

        try:
            return lines(self._journal.read(run_id))
        except JournalError:
            return ()

    def _runs(self) -> Sequence[RunRecord]:
        return self._journal.runs(self._cluster.name)
