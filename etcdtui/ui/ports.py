"""Interfaces between the screen and the rest of the program; tests provide their own implementations."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from etcdtui.errors import HostKeyUnknown
from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding

if TYPE_CHECKING:
    from contextlib import AbstractContextManager
    from pathlib import Path

    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.probes.probe import MemberProbeResult
    from etcdtui.model.cluster.storage.key_hashes import HashComparison
    from etcdtui.model.space.inventory import KeyInventory
    from etcdtui.monitoring.command_log import CommandRecord
    from etcdtui.monitoring.logs.collector import LogReader
    from etcdtui.procedures.abandoning import AbandonedWork
    from etcdtui.procedures.backup.local_backups import LiveKeys
    from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
    from etcdtui.procedures.engine.procedure import KubernetesApi, Procedure
    from etcdtui.procedures.gather.gather import SavedArchive
    from etcdtui.procedures.interruptions import UnclearRun
    from etcdtui.procedures.journal.reader import RunRecord
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.replace.guard_reminder import GuardReminder
    from etcdtui.procedures.reports.history.entry import HistoryEntry
    from etcdtui.procedures.reports.incident import Incident
    from etcdtui.procedures.restore.options import RestoreOptions
    from etcdtui.procedures.restore.surveying.survey_data import SurveyProgressCallback
    from etcdtui.procedures.run_outcome import RunEnd

FindingsCollector = Callable[[Assessment], tuple[Finding, ...]]


@dataclass(frozen=True, slots=True)
class MenuEntry:
    """An entry of a menu, with a short description."""

    name: str
    description: str
    current: bool = False


class ContextsPort(Protocol):
    """The clusters to switch between. All calls may block."""

    current: str

    def list_entries(self) -> tuple[Sequence[MenuEntry], Sequence[str]]:
        """Return the clusters, and the errors for files that could not be read."""

    def prepare(self, name: str) -> None:
        """Check that this cluster can be opened. Raises EtcdTuiError if it cannot."""

    def prepare_node(self, target: str) -> str:
        """Do the same for the cluster of a node such as core@masternode1, and return its name."""


class ClusterPort(Protocol):
    """One cluster.

    Only ``run_etcdctl_health``, ``probe_member``, ``collect_profile``, ``read_audit``, ``trust``, ``close``,
    ``take_inventory``, ``get_api_client`` and iterating over keys may block.
    """

    @property
    def name(self) -> str: ...
    @property
    def colour(self) -> str: ...
    @property
    def read_only(self) -> bool: ...
    @property
    def config(self) -> ClusterConfig: ...

    def start(self, on_change: Callable[[], None]) -> None:
        """Start monitoring in threads; ``on_change`` is called from any of them."""

    def view(self) -> ClusterView:
        """Return the latest view. Never blocks."""

    def refresh(self) -> None:
        """Query every source now; returns at once."""

    def set_history_span(self, seconds: float, /) -> None:
        """Choose the span of time that is read from Prometheus, 0 for none; returns at once."""

    def run_etcdctl_health(self) -> tuple[str, str, str]:
        """Run etcdctl endpoint health. Return the host, the command lines and their raw output. Blocks."""

    def open_contents(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> AbstractContextManager[LiveKeys]:
        """Open the keys of the live cluster for reading. Blocks."""

    def get_api_client(self) -> KubernetesApi:
        """Return a logged-in Kubernetes API client. Blocks, and raises ConfigError if none is configured."""

    def take_inventory(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> KeyInventory:
        """Measure what fills the database, and list its keys. Blocks."""

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None], /
    ) -> MemberProbeResult:
        """Probe a member from every host, within 5 s. ``on_progress`` receives partial results. Blocks."""

    def collect_profile(self) -> None:
        """Collect a new performance profile and add it to the view. Blocks."""

    def read_audit(self) -> None:
        """Read the tails of the audit logs and add them to the view. Blocks."""

    def make_log_reader(self) -> LogReader:
        """Return a reader for the hosts' logs. Nothing is read until it is started."""

    def command_log(self) -> Sequence[CommandRecord]:
        """Return the recent commands, oldest first."""

    def unknown_host_keys(self) -> Sequence[HostKeyUnknown]:
        """Return the host keys that the user has not yet decided about."""

    def trust(self, key: HostKeyUnknown) -> None:
        """Add this key to known_hosts. May block."""

    def close(self) -> None:
        """Close all connections, which ends any calls in progress. May block."""


class EngineHandle(Protocol):
    """A procedure running in its own thread."""

    @property
    def is_running(self) -> bool: ...

    def answer(self, answer: UserAnswer) -> None:
        """Pass on the user's answer; returns at once."""

    def cancel(self) -> None:
        """Request a cancellation, with the effect described in the step's ``cancel``; returns at once."""

    def leave(self) -> None:
        """Stop following the run, which can then be resumed; returns at once."""


class InterruptedRun(Protocol):
    """An earlier unfinished run."""

    @property
    def message(self) -> str:
        """A summary, such as "A backup of prod was interrupted 14 minutes ago at step 2 of 3"."""

    @property
    def current_state(self) -> str:
        """A description of the current state, or an empty string if there is nothing to say."""

    @property
    def other_step(self) -> str:
        """What to do first or instead, if resuming cannot work now."""

    @property
    def abandoned_work(self) -> AbandonedWork:
        """What abandoning it would leave to the user."""

    @property
    def state_from_record(self) -> bool:
        """Whether that state comes from the journal and has not been checked since."""

    @property
    def details(self) -> Sequence[str]:
        """The journal, line by line."""

    @property
    def id(self) -> str:
        """ID of the run."""

    @property
    def can_undo(self) -> bool:
        """Whether a procedure can undo its changes."""

    @property
    def holds_lock(self) -> bool:
        """Whether abandoning it releases a lock on hosts."""

    @property
    def takeover_phrase(self) -> str:
        """What to type to take it over, if it belongs to another machine."""


class ProcedurePort[InterruptedT: InterruptedRun](Protocol):
    """Plans and runs procedures. Every method except ``run`` may block."""

    def plan(self, request: PlanRequest, /) -> Procedure:
        """Make a plan for the current view. Raises NotAllowed."""

    def load_restore_options(self, on_progress: SurveyProgressCallback, /) -> RestoreOptions:
        """Survey all hosts and backup locations, and return the advice and the choices.

        This takes up to a minute. ``on_progress`` is called from any thread. Raises EtcdTuiError.
        """

    def save_restore_plan(self, cluster: str, text: str, /) -> Path:
        """Save a plan in a file that only its owner can read, and return the path. Raises EtcdTuiError."""

    def find_restore_to_undo(self, run_id: str = "", /) -> RunRecord | None:
        """Return that run, or else the newest restore that moved files and was not undone.

        Raises JournalError.
        """

    def read_run_end(self, run_id: str, /) -> RunEnd | None:
        """Read what the next step after a run depends on."""

    def describe_changes(self, run_id: str, /) -> Sequence[str]:
        """Return the changes that a restore made and the commands that undo them, line by line."""

    def list_guard_reminders(self) -> Sequence[GuardReminder]:
        """Return a reminder for each earlier run that left the quorum guard off."""

    def compare_hashes(self) -> HashComparison:
        """Compare the key hashes of all voters. Raises Unreachable."""

    def list_runs(self) -> Sequence[RunRecord]:
        """Return the past runs on this cluster, newest first. Raises JournalError."""

    def list_run_entries(self, *, asks_hosts: bool) -> tuple[HistoryEntry, ...]:
        """Return the recent runs for the history, with those of other machines. Raises JournalError."""

    def save_incident(self, incident: Incident, /) -> Path:
        """Save an incident report that only its owner can read, and return the path. Raises EtcdTuiError."""

    def save_archive(self, incident: Incident, /) -> SavedArchive:
        """Collect the evidence about the cluster, and save it as an archive. Raises EtcdTuiError."""

    def run(self, procedure: Procedure, emit: Callable[[Event], None], /) -> EngineHandle:
        """Start the procedure. ``emit`` is called from any thread."""

    def list_interrupted_runs(self) -> Sequence[InterruptedT]:
        """Return the resumable runs to ask the user about at startup."""

    def find_foreign_run(self) -> InterruptedT | None:
        """Return another machine's run that can be taken over. Raises NotAllowed while it may be active."""

    def take_over(self, run: InterruptedT, phrase: str, /) -> InterruptedT:
        """Return that run as an interrupted one of this machine. Raises EtcdTuiError."""

    def list_unattributed_runs(self) -> Sequence[UnclearRun]:
        """Return resumable runs recorded under a former name, which may belong to this cluster or another."""

    def resume(self, run: InterruptedT, /) -> Procedure:
        """Return the procedure that continues the run. Raises NotAllowed."""

    def list_completed_steps(self, run: InterruptedT, /) -> Sequence[StepChanged]:
        """Return the steps that were done or skipped before the interruption. Raises EtcdTuiError."""

    def abandon(self, run: InterruptedT, reason: str, /) -> None:
        """Abandon the run. Raises NotAllowed without a reason."""

    def close(self) -> None:
        """Stop following all procedures; commands on hosts keep running."""
