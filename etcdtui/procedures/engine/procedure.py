"""Data model of a procedure: its steps and their gates. The engine runs them, screens show them.

A plan is made once from a view. Its decision holds all that was chosen then (host, folder, stamp), so that
the decision from the journal rebuilds the same steps after a crash.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import TYPE_CHECKING, Any, ClassVar, Final, Protocol

from etcdtui.etcd.commands import ClientAccess
from etcdtui.local_files import Cancel, Moved
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.changes import Change, Changed, recorded
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.journal.reader import SCHEMA, Header, PlannedStep
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.remote.runner import Runner
from etcdtui.stores.backup_locations import BackupLocations

if TYPE_CHECKING:
    from etcdtui.model.cluster.probe import Probe
    from etcdtui.model.space import Space


class KubernetesApi(Protocol):
    """The Kubernetes API as used by steps, implemented in ``remote.kubernetes``. Full paths, raw JSON bodies.

    Raises Unreachable and its subclasses, AuthFailed, Forbidden, NotFound, and as the methods of ``Api``.
    """

    def get(self, path: str) -> dict[str, Any]: ...
    def get_list(self, path: str) -> list[dict[str, Any]]: ...
    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]: ...
    def create(self, path: str, body: Mapping[str, Any], *, dry: bool = False) -> dict[str, Any]: ...
    def patch(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]: ...
    def put(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]: ...
    def delete(
        self, path: str, body: Mapping[str, Any] | None = None, *, dry: bool = False
    ) -> dict[str, Any]: ...


class ClusterAccess(Protocol):
    """The cluster as steps see and change it, implemented by ``monitoring.Cluster``."""

    def view(self) -> ClusterView:
        """The newest view; never blocks."""

    def look_again(self, timeout: float) -> ClusterView:
        """Query every source and wait for the answers, at most ``timeout`` seconds."""

    @property
    def backup_locations(self) -> BackupLocations:
        """The locations of this cluster's backups other than its hosts."""

    def look_at_places(self, timeout: float) -> ClusterView:
        """List the backups of every location again and wait for the lists, at most ``timeout`` seconds."""

    def layout_of(self, host: str) -> Layout:
        """File locations on a host."""

    def runner(self, host: str) -> Runner:
        """The runner of a host; its calls raise Unreachable. Raises ConfigError for an unknown name."""

    def open_host(self, host: str) -> Reach:
        """Give commands access to the host itself, by a debug pod where only the API reaches it. Blocks;
        raises Forbidden, Unreachable."""

    def shut_hosts(self) -> None:
        """Delete every debug pod that was created. Raises Unreachable and its subclasses."""

    def now(self) -> float:
        """Seconds since the epoch."""

    def etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        """A host other than ``avoid`` with etcdctl, and its command prefix. Raises Unreachable."""

    def objects(self) -> KubernetesApi:
        """The Kubernetes API client, logged in. Raises ConfigError if none is configured, Unreachable."""

    def examine(self, member_id: int, hear: Callable[[Probe], None]) -> Probe:
        """Probe one member from every host, and examine its own host; takes a few seconds at most."""

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> Space:
        """What fills the database, by a snapshot. Blocks."""


class StepContext(ClusterAccess, Protocol):
    """The cluster as a running step sees it, with the output and facts of earlier steps."""

    def output_of(self, step: str) -> str:
        """The end of that step's output, standard output first; empty if it never ran."""

    def sentence_of(self, step: str) -> str:
        """The final sentence of an earlier step of this run, also from before a resume; else empty. It is for
        people: code uses facts."""

    def fact(self, step: str, name: str) -> Any:
        """A fact of that step, by name; None if it has not ended, or has no such fact."""


class Reporter(Protocol):
    """Progress reports of local work, and its cancellation."""

    @property
    def cancelled(self) -> Cancel:
        """Set when the work must stop; it then raises Cancelled and leaves its progress resumable."""

    def moved(self, moved: Moved) -> None:
        """Report bytes transferred, and the rate."""

    def say(self, line: str) -> None:
        """Report one line of output."""

    def waited(self) -> None:
        """Note an outage: the step's checks are outdated."""

    def before_change(self) -> None:
        """Call it right before each change, within what is retried. Raises Cancelled once the work must stop,
        and after an outage ChecksOutdated: the engine checks again, then starts the work again."""


Check = Callable[[StepContext], CheckResult]  # a function that takes only a ClusterAccess fits, too
Work = Callable[[StepContext, Reporter], CheckResult]
"""Work done by etcdtui itself. It can be interrupted and repeated: completed parts are skipped."""
Ask = Callable[[StepContext], "Gate"]
Watch = Callable[[StepContext, str, float], "JobStatus"]
"""Status of a running job, from the end of its output and the seconds since its last output. Called every few
seconds; may query the host."""
Explain = Callable[[int, str], str]  # exit code and output of a failed command -> a sentence, or ""


Labelled = tuple[tuple[str, str], ...]
"""Lines for people, each with a label of one or two words."""


@dataclass(frozen=True, slots=True)
class ManualCommand:
    """A command that the user runs, ready to copy. Without a ``host`` it runs wherever ``oc`` does."""

    command: str
    host: str = ""


@dataclass(frozen=True, slots=True)
class Gate:
    """What the user must do before the step runs. ``optional``: answering no skips the step.

    ``prompt`` is the decision in one sentence, ``facts`` are the labelled lines it is based on (Member,
    Quorum, Backup), ``command`` is the essential command, as typed by hand. ``action`` labels the enter key,
    with a verb or two: Remove. A gate that names an age is made by ``keep_ages_current``.
    """

    kind: GateKind = GateKind.NONE
    phrase: str = ""
    prompt: str = ""
    optional: bool = False
    facts: Labelled = ()
    command: str = ""
    action: str = "Continue"
    rebuild: Callable[[], Gate] | None = field(default=None, compare=False)

    def refresh(self) -> Gate:
        """The same question with the ages of this moment."""
        return self.rebuild() if self.rebuild else self


def keep_ages_current(build_gate: Callable[[], Gate]) -> Gate:
    """A gate whose ages advance while it waits. The screen calls ``build_gate`` at every redraw, so it may
    read the clock but must not block."""
    return replace(build_gate(), rebuild=build_gate)


@dataclass(frozen=True, slots=True)
class JobStatus:
    """The current activity of a job, for people. ``alarm`` says why it is unusual, and what can be done; it
    is shown and recorded once for each ``about``."""

    sentence: str
    alarm: str = ""
    about: str = ""


@dataclass(frozen=True, slots=True)
class ProgressFiles:
    """A folder and a name prefix on the host: the total size of those files is the step's progress."""

    directory: str
    prefix: str


@dataclass(frozen=True, slots=True)
class Failure:
    """The state after a failed command. ``retry``: it may be run again. ``onward``: the next steps can check
    whether the aim was reached anyway; recorded if the user continues."""

    sentence: str
    retry: bool = True
    onward: str = ""


Examine = Callable[[StepContext, int, str], Failure]
"""Determines the state after a failure from its exit code (below 0: none) and output; may query the host."""

MOMENT: Final = 2.0  # seconds of a step that declares no duration


@dataclass(frozen=True, slots=True)
class HostCommand:
    """A command that is short and safe to interrupt: it is run and waited for."""

    word: ClassVar[str] = "command"
    argv: tuple[str, ...]
    timeout: float = 30.0  # seconds
    repeatable: bool = False  # it may run again if it is unknown whether it ran
    explain: Explain | None = None


@dataclass(frozen=True, slots=True)
class HostJob:
    """A command that survives a lost connection and the end of etcdtui."""

    word: ClassVar[str] = "job"
    argv: tuple[str, ...]
    directory: str = Layout().jobs  # of its record on the host
    measure: ProgressFiles | None = None
    expected: int | None = None  # final number of bytes of ``measure``, if known
    explain: Explain | None = None
    examine: Examine | None = None
    watch: Watch | None = None
    after_cancel: Check | None = None  # determines the state after a cancellation


@dataclass(frozen=True, slots=True)
class LocalWork:
    """Work that etcdtui does itself. ``argv`` shows how it would be done by hand."""

    word: ClassVar[str] = "work"
    run: Work
    argv: tuple[str, ...] = ()
    repeat_if: Check | None = None  # whether more has come up, so that the step runs again from its gate on
    transient: bool = False  # its effect ends with the process, so a resumed run does it again


@dataclass(frozen=True, slots=True)
class ManualTask:
    """What the user does, while the step's goal is polled."""

    word: ClassVar[str] = "human"
    commands: tuple[ManualCommand, ...] = ()
    argv: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Goal:
    """What must hold after a step. After ``timeout`` seconds the user is asked whether to wait longer."""

    check: Check
    timeout: float = 30.0
    usual_seconds: float = 0.0
    alternatives: str = ""  # to waiting longer, as a sentence


@dataclass(frozen=True, slots=True)
class Step:
    """One step of a procedure. Without an ``action`` its checks are all that it does."""

    key: str
    title: str
    why: str
    action: HostCommand | HostJob | LocalWork | ManualTask | None = None
    host: str = ""
    gate: Gate = field(default_factory=Gate)  # as shown in the plan
    ask: Ask | None = None  # makes the gate when the step is reached, for the state at that moment
    prechecks: tuple[Check, ...] = ()
    already_done: Check | None = None
    skip_if: Check | None = None  # nothing to do, or impossible: evaluated before everything else
    verify: Goal | None = None
    cancel: str = ""  # what a cancellation leaves behind, as a sentence
    skippable: bool = True  # False: it can be repeated or stopped at, but not skipped
    needs_screen: bool = False  # no rule answers its question, so without the screen the answer is no
    phase: str = ""  # steps of one phase share a line of the plan
    estimate: float = 0.0  # usual seconds of the whole step, without the user's part; 0: a moment
    changes: tuple[Change, ...] | None = None  # changes once it is done; None: not declared
    changed: Changed | None = None  # changes according to its record, if that is more precise
    undoes: str = ""  # key of an earlier step whose changes this one undoes
    added_later: bool = False  # came after a release: a run that was planned without it resumes without it
    added_on_resume: bool = False  # as ``added_later``, but such a run cannot finish without it, and gets it

    @property
    def argv(self) -> tuple[str, ...]:
        """The command that is shown; empty if there is none."""
        return self.action.argv if self.action else ()

    @property
    def by_hand(self) -> tuple[ManualCommand, ...]:
        return self.action.commands if isinstance(self.action, ManualTask) else ()

    @property
    def transient(self) -> bool:
        return isinstance(self.action, LocalWork) and self.action.transient

    @property
    def duration(self) -> float:
        """Usual seconds of the whole step, without the user's part."""
        return self.estimate or MOMENT


@dataclass(frozen=True, slots=True)
class Procedure:
    """A plan, ready to run."""

    kind: str
    id: str  # unique: kind, time, a few random letters
    cluster: str
    title: str
    decided: Any  # a frozen dataclass, from which the ``build`` of its kind makes this plan
    steps: tuple[Step, ...]
    reasons: tuple[str, ...] = ()  # for the choice of host and method: shown with the plan's details
    summary: Labelled = ()  # the decisive facts, at most five lines above the steps
    lockless: bool = False  # its kind locks the hosts, but none can be locked
    debug_pods: Mapping[str, str] = field(default_factory=dict)  # host -> node
    # what an early end leaves changed, and how to undo it
    changed: Callable[[Procedure, RunHistory], str] | None = field(default=None, compare=False)
    left: str = field(default="", compare=False)  # a clause: what remains incomplete even when done
    warning: str = field(default="", compare=False)  # reason against running it at all
    instead: ManualCommand | None = field(default=None, compare=False)  # to run in its place
    action: str = field(default="Start", compare=False)  # label of the enter key on the plan
    noun: str = field(default="procedure", compare=False)  # in "Stop the …"

    def __post_init__(self) -> None:
        if len({step.key for step in self.steps}) < len(self.steps):  # the second would count as done
            raise ValueError(f"steps of {self.kind} share a key")

    @property
    def locks(self) -> bool:
        return get_kind(self.kind).locks and not self.lockless

    @property
    def writes(self) -> bool:
        """Whether it may change anything but this machine. Any command on a host counts."""
        commands = (isinstance(step.action, HostCommand | HostJob) for step in self.steps)
        return get_kind(self.kind).writes or any(commands)

    def header(self) -> Header:
        parameters = asdict(self.decided) | {"debug_pods": self.debug_pods}
        steps = tuple(PlannedStep(step.key, step.title, step.host, step.argv) for step in self.steps)
        return Header(self.kind, self.cluster, self.title, parameters, steps, self.reasons, self.id, SCHEMA)

    def step(self, key: str) -> Step:
        return next(step for step in self.steps if step.key == key)

    def changes_in(self, history: RunHistory) -> tuple[Change, ...]:
        """The changes made so far by a run, in the order in which they started."""
        steps, pasts = {step.key: step for step in self.steps}, history.steps
        undone = {step.undoes for step in self.steps if step.key in pasts and pasts[step.key].succeeded}
        begun = [(steps[key], past) for key, past in pasts.items() if past.begun and key in steps]
        return tuple(
            change
            for step, past in begun
            if step.key not in undone
            for change in (step.changed(past) if step.changed else recorded(step.changes or (), past))
        )


NEXT_STEPS: Final = "next"
"""Fact of a procedure's last step: the ``next_steps`` of its end."""

LEFT: Final = "left"
"""Fact of a procedure's last step: a clause on what turned out incomplete."""

FOUND_DONE: Final = "found_done"
"""Fact of any step: its aim was reached before this run did anything for it. It is shown as skipped."""

PASSES_BY_ITSELF: Final = "passes_by_itself"
"""Fact of a precheck's refusal: the engine checks again for a while before it asks the user."""

WARNING: Final = "warning"
"""Fact of any step: what is shown of its sentence even where the rest is not."""


def refuse_for_now(sentence: str) -> CheckResult:
    """The refusal of a precheck while the etcd operator rolls out."""
    return CheckResult(False, sentence, {PASSES_BY_ITSELF: True}, Refusal.ROLLOUT_RUNNING)


def pass_with(sentence: str, *warnings: str) -> CheckResult:
    """A success whose sentence ends with those ``warnings`` that are not empty."""
    warning = " ".join(filter(None, warnings))
    return CheckResult(True, f"{sentence} {warning}".strip(), {WARNING: warning} if warning else {})
