"""Interfaces between the screen and the rest of the program; tests provide their own implementations."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, TypeVar

from etcdtui.errors import HostKeyUnknown
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure

if TYPE_CHECKING:
    from contextlib import AbstractContextManager
    from pathlib import Path

    from etcdtui.model.cluster.key_hashes import Comparison
    from etcdtui.model.cluster.probe import Probe
    from etcdtui.model.space import Space
    from etcdtui.monitoring.command_log import CommandRecord
    from etcdtui.procedures.backup.inspect import LiveKeys
    from etcdtui.procedures.engine.procedure import KubernetesApi
    from etcdtui.procedures.interruptions import UnclearRun
    from etcdtui.procedures.journal.reader import RunRecord
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.replace.guard_debt import GuardReminder
    from etcdtui.procedures.reports.incident import Incident
    from etcdtui.procedures.restore.options import Offer
    from etcdtui.procedures.restore.survey_data import Hear

FindFindings = Callable[[ClusterView, ClusterHealth], tuple[Finding, ...]]


@dataclass(frozen=True, slots=True)
class MenuEntry:
    """A thing to choose by its name, with a few words on it."""

    name: str
    words: str
    current: bool = False


class ContextsPort(Protocol):
    """The clusters to switch between. Both calls may block."""

    current: str

    def list_entries(self) -> tuple[Sequence[MenuEntry], Sequence[str]]:
        """The clusters, and what kept a file from being read."""

    def prepare(self, name: str) -> None:
        """Raises EtcdTuiError if this cluster cannot be opened."""


class ClusterPort(Protocol):
    """One cluster. Only ``canonical_health``, ``examine``, ``profile``, ``read_audit``,
    ``trust``, ``close``, ``measure_space``, ``objects`` and iterating over keys may block."""

    @property
    def name(self) -> str: ...
    @property
    def colour(self) -> str: ...
    @property
    def read_only(self) -> bool: ...

    def start(self, on_change: Callable[[], None]) -> None:
        """Start monitoring in threads; ``on_change`` is called from any of them."""

    def view(self) -> ClusterView:
        """The newest view; never blocks."""

    def refresh(self) -> None:
        """Query every source now; returns at once."""

    def look_back(self, seconds: float, /) -> None:
        """Choose the span of time that is read from Prometheus, 0 for none; returns at once."""

    def canonical_health(self) -> tuple[str, str, str]:
        """Host, the command lines as typed by hand, and their raw output. Blocks."""

    def open_contents(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> AbstractContextManager[LiveKeys]:
        """The keys of the running cluster. Blocks."""

    def objects(self) -> KubernetesApi:
        """The Kubernetes API, logged in. Blocks; raises ConfigError where none is configured."""

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> Space:
        """What fills the database. Blocks."""

    def examine(self, member_id: int, hear: Callable[[Probe], None], /) -> Probe:
        """Probe a member from every host, within 5 s; ``hear`` receives partial results. Blocks."""

    def profile(self) -> None:
        """Put a new profile into the view. Blocks."""

    def read_audit(self) -> None:
        """Put the ends of the audit logs into the view. Blocks."""

    def command_log(self) -> Sequence[CommandRecord]:
        """Recent commands, oldest first."""

    def unknown_host_keys(self) -> Sequence[HostKeyUnknown]:
        """Undecided host keys."""

    def trust(self, key: HostKeyUnknown) -> None:
        """Add this key to known_hosts. May block."""

    def close(self) -> None:
        """Close all connections; calls under way end. May block."""


class EngineHandle(Protocol):
    """A procedure running in its own thread."""

    @property
    def running(self) -> bool: ...

    def answer(self, answer: UserAnswer) -> None:
        """Pass on the user's answer; returns at once."""

    def cancel(self) -> None:
        """Request a cancellation, with the effect described in the step's ``cancel``; returns at once."""


class Interrupted(Protocol):
    """An earlier unfinished run."""

    @property
    def sentence(self) -> str:
        """For example: A backup of prod was interrupted 14 minutes ago at step 2 of 3 (take the backup)."""

    @property
    def truth(self) -> str:
        """The present state; empty if there is nothing to say."""

    @property
    def recorded(self) -> bool:
        """Whether the state is from the record, not checked since."""

    @property
    def details(self) -> Sequence[str]:
        """The journal, line by line."""

    @property
    def id(self) -> str:
        """ID of the run."""

    @property
    def puts_back(self) -> bool:
        """Whether a procedure can undo its changes."""

    @property
    def locked(self) -> bool:
        """Whether abandoning it releases a lock on hosts."""


Past = TypeVar("Past", bound=Interrupted)


class ProcedurePort(Protocol[Past]):
    """Plans and runs procedures. Every method except ``run`` may block."""

    def plan(self, request: PlanRequest, /) -> Procedure:
        """Make a plan for the present view. Raises NotAllowed."""

    def offer_restore(self, hear: Hear, /) -> Offer:
        """Survey all hosts and backup locations; returns the advice and the choices. Takes up to a minute;
        ``hear`` is called from any thread. Raises EtcdTuiError."""

    def keep_restore_plan(self, cluster: str, text: str, /) -> Path:
        """Save a plan, readable only by its owner; returns the path. Raises EtcdTuiError."""

    def to_put_back(self, run_id: str = "", /) -> RunRecord | None:
        """That run, or the newest restore that moved files and was not undone. Raises JournalError."""

    def changed_by(self, run_id: str, /) -> Sequence[str]:
        """The changes of a restore with undo commands, line by line."""

    def debts(self) -> Sequence[GuardReminder]:
        """Reminders of a quorum guard that earlier runs left off."""

    def compare_hashes(self) -> Comparison:
        """Compare the key hashes of all voters. Raises Unreachable."""

    def runs(self) -> Sequence[RunRecord]:
        """Past runs on this cluster, newest first. Raises JournalError."""

    def keep_incident(self, told: Incident, /) -> Path:
        """Save an incident report, readable only by its owner; returns the path. Raises EtcdTuiError."""

    def run(self, procedure: Procedure, emit: Callable[[Event], None], /) -> EngineHandle:
        """Start it; ``emit`` is called from any thread."""

    def interrupted(self) -> Sequence[Past]:
        """Resumable runs to ask about at the start."""

    def unattributed(self) -> Sequence[UnclearRun]:
        """Resumable runs under a former name that may be of this cluster or of another one."""

    def resume(self, run: Past, /) -> Procedure:
        """The procedure that continues the run. Raises NotAllowed."""

    def settled(self, run: Past, /) -> Sequence[StepChanged]:
        """The steps that were done or skipped before the interruption. Raises EtcdTuiError."""

    def abandon(self, run: Past, reason: str, /) -> None:
        """Abandon the run. Raises NotAllowed without a reason."""

    def close(self) -> None:
        """Stop following all procedures; commands on hosts keep running."""
