"""The data model of a procedure: its steps and their gates. The engine runs them, and screens show them.

A plan is made once, from a view. Its decision holds everything that was chosen then (host, directory, stamp),
so that the same steps can be rebuilt from the journal after a crash.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, asdict, dataclass, field, is_dataclass, replace
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, Protocol, cast

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import CancelEvent, TransferProgress
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.api_route import ApiRoute
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.unread_sources import SourceKind
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.outage import OUTAGE_LABEL, Outage, describe_outage
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.model.sources.unknown import Unknown, describe_unknown
from etcdtui.openshift.oc_command import build_oc_command
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.permissions import Permission, list_write_permissions
from etcdtui.procedures.engine.changes import ChangesFromHistory, StepChange, filter_recorded_changes
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.history import RunHistory, StepHistory
from etcdtui.procedures.journal.reader import SCHEMA_VERSION, PlannedStep, RunHeader, RunRecord
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import GateKind
from etcdtui.remote.runner import Runner
from etcdtui.runtime import Runtime
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import format_count

if TYPE_CHECKING:
    from etcdtui.model.cluster.probes.probe import MemberProbeResult
    from etcdtui.model.cluster.storage.database_usage import SpaceUsage
    from etcdtui.model.cluster.unread_sources import UnreadSource
    from etcdtui.procedures.engine.finished import Finished


class KubernetesApi(Protocol):
    """The Kubernetes API as steps use it, with full paths and raw JSON bodies. See ``remote.kubernetes``.

    Its methods raise Unreachable and its subclasses, AuthFailed, Forbidden, NotFound, and the other errors of
    the API client.
    """

    def get(self, path: str, *, timeout: tuple[float, float] = ...) -> dict[str, Any]: ...
    def get_list(self, path: str, query: Sequence[tuple[str, str]] = ()) -> list[dict[str, Any]]: ...
    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]: ...
    def create(
        self, path: str, body: Mapping[str, Any], *, dry_run: bool = False, strict: bool = False
    ) -> dict[str, Any]: ...
    def patch(self, path: str, body: Mapping[str, Any], *, dry_run: bool = False) -> dict[str, Any]: ...
    def put(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]: ...
    def delete(
        self, path: str, body: Mapping[str, Any] | None = None, *, dry_run: bool = False
    ) -> dict[str, Any]: ...


class ClusterAccess(Protocol):
    """The cluster as steps see and change it, implemented by ``monitoring.Cluster``."""

    @property
    def runtime(self) -> Runtime:
        """The source of time, waiting and threads for everything that a procedure does."""

    def view(self) -> ClusterView:
        """Return the newest view. Never blocks."""

    def refresh_view(
        self, timeout: float, scope: PollScope | frozenset[ApiPart] = PollScope.EVERYTHING
    ) -> ClusterView:
        """Poll the sources, wait at most ``timeout`` seconds for the answers, and return the new view.

        A set of parts means every source, but only these parts of the API.
        """

    @property
    def backup_locations(self) -> BackupLocations:
        """The locations of this cluster's backups other than its hosts."""

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        """List the backups in every location again, wait at most ``timeout`` seconds, and return the view."""

    def get_layout(self, host: str) -> Layout:
        """Return the paths of files on a host."""

    def runner(self, host: str) -> Runner:
        """Return the runner for a host, whose calls may raise Unreachable.

        Raises ConfigError for an unknown host.
        """

    def open_host(self, host: str) -> AccessMethod:
        """Give commands access to the host itself, through a debug pod if only the API reaches it.

        Blocks. Raises Forbidden, Unreachable.
        """

    def delete_debug_pods(self) -> None:
        """Delete every debug pod that was created. Raises Unreachable and its subclasses."""

    def now(self) -> float:
        """Return the seconds since the epoch."""

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        """Return a host other than ``avoid`` that has etcdctl, and how to call it. Raises Unreachable."""

    def get_api_client(self) -> KubernetesApi:
        """Return the logged-in Kubernetes API client.

        Raises ConfigError if no API is configured, and Unreachable.
        """

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        """Probe one member from every host, and inspect its own host. Takes a few seconds at most."""

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> SpaceUsage:
        """Take a snapshot and measure what is using the space in the database. Blocks."""


class StepContext(ClusterAccess, Protocol):
    """The cluster as a running step sees it, with the output and facts of earlier steps."""

    def get_step_output(self, step: str) -> str:
        """Return the end of that step's output, standard output first, or "" if it never ran."""

    def get_step_message(self, step: str) -> str:
        """Return the final message of an earlier step of this run, even from before a resume, or "".

        The message is for people. Code should use the step's facts.
        """

    def get_fact(self, step: str, name: str) -> Any:
        """Return a fact of that step, or None if the step has not finished or has no such fact."""

    def get_step_history(self, step: str) -> StepHistory:
        """Return what this run has recorded of a step, so that a condition can allow for its changes."""

    def get_accepted(self, name: str) -> Any:
        """Return the value of ``Gate.accepts`` that the user last confirmed in this run, or None."""

    def get_watched(self) -> Mapping[str, Mapping[str, Any]]:
        """Return the facts that the procedure's ``Watch`` has last recorded of each subject."""

    def list_runs(self) -> Sequence[RunRecord]:
        """List this machine's runs on this cluster, newest first. Raises JournalError."""


class Reporter(Protocol):
    """Lets local work report its progress and notice that it was cancelled."""

    @property
    def cancelled(self) -> CancelEvent:
        """Set when the work must stop. The work then raises Cancelled and leaves its progress resumable."""

    def report_progress(self, progress: TransferProgress) -> None:
        """Report the bytes transferred and the rate."""

    def log(self, line: str) -> None:
        """Report one line of output."""

    def warn(self, message: str) -> None:
        """Show a warning at once, even where the output is hidden."""

    def note_outage(self) -> None:
        """Note that there was an outage, which makes the step's prechecks outdated."""

    def check_before_change(self) -> None:
        """Check that the work may go on. Call this right before each change, inside the code that is retried.

        Raises Cancelled once the work must stop. After an outage, or if a condition no longer holds, it
        raises ChecksOutdated, which makes the engine repeat all checks and then restart the work.
        """


class WatchReporter(Protocol):
    """Lets a watch record what it sees and does. Both methods raise Cancelled once the run has ended."""

    def record(self, subject: str, facts: Mapping[str, Any]) -> None:
        """Write the subject's facts to the journal if they have changed. Call this before a change, too."""

    def guard_runner(self, host: str, runner: Runner) -> Runner:
        """Return the runner for one change. Raises NotAllowed if the run has lost its lock."""


# A function that needs only a ClusterAccess also fits
Check = Callable[[StepContext], CheckResult]
Work = Callable[[StepContext, Reporter], CheckResult]
"""Work done by etcdtui itself. It can be interrupted and repeated: completed parts are skipped."""
GateFactory = Callable[[StepContext], "Gate"]
JobWatch = Callable[[StepContext, str, float], "JobStatus"]
"""Returns the status of a running job, given the end of its output and the seconds since it last printed
anything. It is called every few seconds and may query the host.
"""
# Turns the exit code and output of a failed command into a message, or "" if it has no explanation.
FailureExplainer = Callable[[int, str], str]


LabelledLines = tuple[tuple[str, str], ...]
"""Lines for people, each with a label of one or two words."""


@dataclass(frozen=True, slots=True)
class ManualCommand:
    """A command that the user runs, ready to copy. Without a ``host`` it runs wherever ``oc`` does."""

    command: str
    host: str = ""


@dataclass(frozen=True, slots=True)
class Gate:
    """What the user must do before a step runs. If the gate is ``optional``, answering no skips the step.

    ``prompt`` states the decision in one sentence, and ``facts`` are the labelled lines that it is based on
    (Member, Quorum, Backup). ``command`` is the essential command, as it would be typed by hand. ``action``
    is the label of the Enter key, a verb or two such as "Remove". Make a gate that mentions an age with
    ``keep_ages_current``.

    ``accepts`` holds the named JSON values that the answer depends on, such as which hosts lose data. They
    are recorded, and the question is asked again if they have changed by the time it is answered. So they
    must not change on their own, as a revision or an age does.
    """

    kind: GateKind = GateKind.NONE
    phrase: str = ""
    prompt: str = ""
    optional: bool = False
    facts: LabelledLines = ()
    command: str = ""
    action: str = "Continue"
    accepts: Mapping[str, Any] = field(default_factory=dict, hash=False)
    is_task: bool = False  # it asks for work by hand, which must not be done before its step is reached
    as_fact: str = ""  # of a routine offer: a phrase that is asked at the same time shows this in its place
    step: str = ""  # set by the engine if it asks ahead of that step; see ``early_questions``
    has_changed: bool = False  # set by the engine when it asks again; only a person can answer that
    rebuild: Callable[[], Gate] | None = field(default=None, compare=False)

    def refresh(self) -> Gate:
        """Return the same question with its ages brought up to date."""
        return self.rebuild() if self.rebuild else self


def keep_ages_current(build_gate: Callable[[], Gate]) -> Gate:
    """Return a gate whose ages advance while it waits.

    The screen calls ``build_gate`` at every redraw, so it may read the clock but must not block.
    """
    return replace(build_gate(), rebuild=build_gate)


@dataclass(frozen=True, slots=True)
class JobStatus:
    """What a job is currently doing, for people.

    ``alarm`` says what is unusual and what can be done. It is shown and recorded once for each ``alarm_key``.
    """

    message: str
    alarm: str = ""
    alarm_key: str = ""


@dataclass(frozen=True, slots=True)
class ProgressFiles:
    """A directory and a name prefix on the host. The size of the matching files is the step's progress."""

    directory: str
    prefix: str


@dataclass(frozen=True, slots=True)
class Failure:
    """The state after a failed command.

    ``continue_message`` is set if the next steps can check whether the goal was reached anyway. It is
    recorded if the user chooses to continue.
    """

    message: str
    can_retry: bool = True
    continue_message: str = ""


FailureDiagnoser = Callable[[StepContext, int, str], Failure]
"""Determines the state after a failure from the exit code (negative if there is none) and the output. It may
query the host.
"""

DEFAULT_STEP_SECONDS: Final = 2.0  # assumed for a step that has no estimate


@dataclass(frozen=True, slots=True)
class HostCommand:
    """A command that is short and safe to interrupt. The engine runs it and waits for it."""

    kind: ClassVar[str] = "command"
    argv: tuple[str, ...]
    timeout: float = 30.0  # seconds
    repeatable: bool = False  # it may run again if it is unknown whether it ran
    explain: FailureExplainer | None = None


@dataclass(frozen=True, slots=True)
class HostJob:
    """A command that keeps running if the connection is lost or etcdtui exits."""

    kind: ClassVar[str] = "job"
    argv: tuple[str, ...]
    directory: str = Layout().jobs  # where its record is kept on the host
    progress_files: ProgressFiles | None = None
    expected_bytes: int | None = None  # final size of ``progress_files``, if known
    explain: FailureExplainer | None = None
    diagnose: FailureDiagnoser | None = None
    watch: JobWatch | None = None
    after_cancel: Check | None = None  # determines the state after a cancellation
    # Output that shows a passing failure with no effects, after which the job is retried without a question.
    retry_on: str = ""
    # It is safe to interrupt and repeat, so it runs as a plain command if its record finds no disk space.
    may_run_attached: bool = False
    repeatable: bool = False  # A failure harms nothing, so a resumed run tries again instead of showing it.


@dataclass(frozen=True, slots=True)
class LocalWork:
    """Work that etcdtui does itself. ``argv`` shows how it would be done by hand."""

    kind: ClassVar[str] = "work"
    run: Work
    argv: tuple[str, ...] = ()
    # If this check passes, more work has come up and the step runs again, starting at its gate.
    repeat_if: Check | None = None
    transient: bool = False  # Its effect ends with the process, so a resumed run repeats it.
    outline: str = ""  # what it acts on, in a few words; shown where there is no command
    is_fallback: bool = False  # ``argv`` is needed only if waiting does not help


@dataclass(frozen=True, slots=True)
class Write:
    """One request to the Kubernetes API."""

    verb: Literal["create", "patch", "delete"]
    path: str
    body: Mapping[str, Any] = field(default_factory=dict, repr=False)

    @property
    def argv(self) -> tuple[str, ...]:
        return build_oc_command(self.verb, self.path, self.body)

    @property
    def permissions(self) -> tuple[Permission, ...]:
        return list_write_permissions(self.verb, self.path)


def plan_deletion_by_uid(path: str, uid: str) -> Write:
    """Return the deletion of only this object, so that a new one with the same name is kept."""
    return Write("delete", path, {"preconditions": {"uid": uid}} if uid else {})


@dataclass(frozen=True, slots=True)
class ApiWrites:
    """Changes through the API. Both functions only read, and the engine does the rest.

    It sends the first write that is missing and asks again, so the step can be repeated at any point.
    It also waits out outages, and checks the conditions before each write. ``read_back`` then gives the
    step's result. A step that is ``already_done`` asks no question.
    """

    kind: ClassVar[str] = LocalWork.kind
    list_missing: Callable[[StepContext], Iterable[Write]]
    read_back: Check
    argv: tuple[str, ...]
    permissions: tuple[Permission, ...]  # for every write that it may list


@dataclass(frozen=True, slots=True)
class ManualTask:
    """Something that the user does while the step's goal is polled."""

    kind: ClassVar[str] = "human"
    commands: tuple[ManualCommand, ...] = ()
    argv: tuple[str, ...] = ()


TASK_WITHDRAWN_FACT = "task_withdrawn"
"""The manual task must not be done for now, so the user is not reminded of it."""

OBSTACLES_FACT = "obstacles"
"""The names of what keeps a goal from being reached by waiting. Each new one asks the user at once."""


@dataclass(frozen=True, slots=True)
class Goal:
    """What must hold after a step. After ``timeout`` seconds the user is asked whether to wait longer."""

    check: Check
    timeout: float = 30.0
    usual_seconds: float = 0.0
    alternatives: str = ""  # a sentence about what to do instead of waiting longer
    polls: PollScope = PollScope.EVERYTHING  # before each check
    needs_pod: bool = True  # a static pod must start or a member must vote for it, so it uses ``watch_pods``


@dataclass(frozen=True, slots=True)
class Step:
    """One step of a procedure. A step without an ``action`` only runs its checks."""

    key: str
    title: str
    explanation: str
    action: HostCommand | HostJob | LocalWork | ApiWrites | ManualTask | None = None
    host: str = ""
    _: KW_ONLY  # so that a gate can never land in another field

    # -- What it needs besides its host
    source_host: str = ""  # from which its work downloads
    stores: tuple[str, ...] = ()  # that its work writes to or reads from
    permissions: tuple[Permission, ...] = ()  # what it needs of the API, besides those of its ApiWrites

    # -- How the plan and the run show it
    phase: str = ""  # steps of one phase share a line of the plan
    estimate: float = 0.0  # usual seconds without the user's part; 0 for a very short step
    cancel_note: str = ""  # a sentence about what a cancellation leaves behind
    answers_reboot: bool = False  # its message says whether a node can go down, and is shown at once

    # -- Its question
    gate: Gate = field(default_factory=Gate)  # as shown in the plan
    # Makes the gate when the step is reached, from the state at that moment.
    make_gate: GateFactory | None = None
    may_need_no_input: bool = False  # the plan says “if needed” of its question or manual task
    covered_gate: Gate | None = None  # see ``cover_gate``
    # Only a person can answer its question, so without the dashboard the answer is no.
    needs_screen: bool = False
    # A resumed run repeats this confirmation, unless the step with this key has started.
    reconfirm_until: str = ""

    # -- Its checks, before and after the action
    # Evaluated first. It passes if the step is unnecessary or impossible.
    skip_if: Check | None = None
    already_done: Check | None = None
    # What only this step needs in order to start. Whatever must stay true for longer is a Condition.
    prechecks: tuple[Check, ...] = ()
    polls: PollScope = PollScope.EVERYTHING  # for its conditions and prechecks, if they need less than that
    # It makes the cluster safer in every state, so only another run's lock and its prechecks can block it.
    is_protective: bool = False
    goal: Goal | None = None

    # -- Whether the user can leave it out
    skippable: bool = True  # if False, the user can only retry the step or stop
    is_optional: bool = False  # the answer NO skips its LocalWork while that is running
    # It is part of a backup that later steps rely on, so only a person can decline or skip it.
    is_promised_backup: bool = False

    # -- What it changes, for the conditions and for an undo
    effects: Effect = Effect.NONE  # conditions select steps by these; see ``StepSelector``
    subjects: frozenset[Hashable] = frozenset()  # the member, host or other objects that they apply to
    # What it has changed once it is done; None if that is not declared.
    changes: tuple[StepChange, ...] | None = None
    # Derives the changes from the step's record, where that is more precise.
    derive_changes: ChangesFromHistory | None = None
    undoes: str = ""  # key of an earlier step whose changes this one undoes

    # -- Runs that another machine began
    # Its result is on this machine. Whoever takes the run over repeats it, unless this later step is over.
    local_until: str = ""

    @property
    def argv(self) -> tuple[str, ...]:
        """The command to show, or an empty tuple if there is none."""
        return self.action.argv if self.action else ()

    @property
    def all_permissions(self) -> tuple[Permission, ...]:
        return (*self.permissions, *(self.action.permissions if isinstance(self.action, ApiWrites) else ()))

    @property
    def manual_commands(self) -> tuple[ManualCommand, ...]:
        return self.action.commands if isinstance(self.action, ManualTask) else ()

    @property
    def transient(self) -> bool:
        return isinstance(self.action, LocalWork) and self.action.transient

    @property
    def needs_condition(self) -> bool:
        """Whether it changes anything. Work counts as a change unless it declares that it makes none."""
        is_changing_work = isinstance(self.action, LocalWork | ApiWrites) and self.changes != ()
        is_change = is_changing_work or isinstance(self.action, HostCommand | HostJob) or bool(self.effects)
        return is_change and not (self.is_protective or self.transient)

    @property
    def duration(self) -> float:
        """The usual duration of the whole step in seconds, without the user's part."""
        return self.estimate or DEFAULT_STEP_SECONDS


def cover_gate(step: Step) -> Step:
    """Return the step without its question, because the plan or an earlier question covers it."""
    return replace(step, gate=Gate(), make_gate=None, covered_gate=step.gate)


def uncover_gates(procedure: Procedure) -> Procedure:
    """Bring the covered questions back, for a run that continues without showing its plan."""
    steps = (
        replace(step, gate=step.covered_gate, make_gate=None) if step.covered_gate else step
        for step in procedure.steps
    )
    return replace(procedure, steps=tuple(steps))


@dataclass(frozen=True, slots=True)
class Condition:
    """Something that must hold whenever one of ``steps`` asks a question or makes a change.

    The check must allow for the run's own changes, also those of a step that is half done. Its refusal says
    how to go on. Without current data it returns ``refuse_as_unknown``, or lets the error of its query pass.
    """

    name: str
    check: Check
    steps: frozenset[str]  # keys; see ``StepSelector`` and ``select_steps``
    may_recover: bool = False  # a brief fault can break it, so the engine waits as it does for an outage
    # For what the user confirmed: the question to ask once it is broken. The check reads ``get_accepted``.
    reconfirm: GateFactory | None = None
    # For a slow check: the steps that may use a recent result, while it is repeated in the background.
    watched_steps: frozenset[str] = frozenset()
    is_doubted: Callable[[ClusterView], bool] = lambda view: False  # then they wait for a new result
    progress: str = ""  # says what a slow check is waiting for


@dataclass(frozen=True, slots=True)
class Watch:
    """Work beside all steps and questions, for a danger that cannot wait until the next check.

    Each subject is polled on a thread of its own, and a poll returns the seconds until the next one.
    """

    subjects: tuple[str, ...]
    make_poll: Callable[[str], Callable[[StepContext, WatchReporter], float]]
    describe: Callable[[RunHistory], str]  # for the screen, the result and the history; "" for nothing
    list_changes: Callable[[RunHistory], Iterable[StepChange]]
    list_cleared: Callable[[RunHistory], Iterable[str]]  # the nodes of ``keep_off`` that may now be on


@dataclass(frozen=True, slots=True)
class Procedure:
    """A plan, ready to run."""

    kind: str
    id: str  # unique: the kind, the time and a few random characters
    cluster: str
    title: str
    decision: object  # a frozen dataclass from which the kind's ``build`` makes this plan
    steps: tuple[Step, ...]

    # -- What the plan shows. Callers pass the first two by position.
    reasons: tuple[str, ...] = ()  # why this host and method were chosen; shown in the details
    summary: LabelledLines = ()  # the decisive facts, at most five lines above the steps
    outage: Outage | Unknown | None = None  # None if etcd and the API are expected to keep working
    warning: str = field(default="", compare=False)  # a reason not to run it at all
    unread: tuple[UnreadSource, ...] = field(default=(), compare=False)  # when the plan was made
    api_route: ApiRoute | None = field(default=None, compare=False)  # if it could write through a host's oc
    alternative_command: ManualCommand | None = field(default=None, compare=False)  # to run in its place
    action: str = field(default="Start", compare=False)  # label of the Enter key on the plan
    noun: str = field(default="procedure", compare=False)  # as in "Stop the …"

    # -- What keeps the run safe
    conditions: tuple[Condition, ...] = field(default=(), compare=False)  # besides the lock
    watch: Watch | None = field(default=None, compare=False)
    openshift_id: str = field(default="", compare=False)  # of its cluster, if known

    # -- How it reaches and locks the hosts
    debug_pods: Mapping[str, str] = field(default_factory=dict)  # host -> node
    lockless: bool = False  # its kind normally locks the hosts, but none can be locked
    works_on_full_disks: bool = False  # it needs no space, and no lock if no host has space for one

    # -- What the result says
    # Describes what an early end leaves changed, and how to undo it.
    describe_changes: Callable[[Procedure, RunHistory], str] | None = field(default=None, compare=False)
    # Cleans up and completes the result, unless the user has only left the run. Raises EtcdTuiError.
    conclude: Callable[[StepContext, Finished], Finished] | None = field(default=None, compare=False)
    # A clause about what remains incomplete even when the run is done.
    incomplete: str = field(default="", compare=False)

    # -- Mainly for a restore and its undo
    keep_off: tuple[str, ...] = ()  # the nodes that nobody may switch on meanwhile
    keep_off_confirmation: str = ""  # the key of the step that asks whether they are off
    preparation: frozenset[str] = frozenset()  # keys of steps that write only its own files
    inherits_changes: bool = False  # it starts from what an unfinished run has left
    prepares_without_lock: bool = False  # until its confirmation, that run's lock keeps others out
    # The keys of the step that confirms a loss of data, and of the one that brings it about
    confirmation: str = ""
    irreversible_step: str = ""

    # -- For a replacement
    retired_hosts: tuple[str, ...] = ()  # gone once it is done, so that their locks do not matter
    planned_voters: int = 0  # the size that it aims at
    replaced_nodes: tuple[str, ...] = ()  # those whose member it removes or adds
    # Resumes what it has paused when it ends early, and returns whether that was safe. Raises EtcdTuiError.
    # Its last argument journals the name of a pool, before that is resumed.
    release_pauses: Callable[[ClusterAccess, RunHistory, Callable[[str], None]], bool] | None = field(
        default=None, compare=False
    )

    # -- For a repair
    cured_cause: str = ""  # of a member's repair

    def __post_init__(self) -> None:
        # The second of two steps with the same key would count as already done.
        if len({step.key for step in self.steps}) < len(self.steps):
            raise ValueError(f"steps of {self.kind} share a key")
        self._require_conditions()

    def _require_conditions(self) -> None:
        for step in self.steps:
            if step.needs_condition and not self.list_conditions(step):
                raise ValueError(
                    f"the step “{step.key}” of {self.kind} makes a change without a condition. Include it in "
                    "the steps of a Condition. A replacement does that by effect, in "
                    f"procedures/replace/conditions.py, and this step has the effects {step.effects.name} "
                    "(see procedures/engine/effects.py)"
                )

    @property
    def needs_locks(self) -> bool:
        return get_kind(self.kind).needs_locks and not self.lockless

    @property
    def writes(self) -> bool:
        """Whether it may change anything other than this machine. Any command on a host counts."""
        runs_commands = any(isinstance(step.action, HostCommand | HostJob) for step in self.steps)
        return get_kind(self.kind).writes or runs_commands

    @property
    def notable_unread(self) -> tuple[UnreadSource, ...]:
        """What was not read, except for the hosts that the plan gives up, which its summary explains."""
        given_up = {(SourceKind.HOST, host) for host in self.retired_hosts}
        return tuple(source for source in self.unread if (source.kind, source.name) not in given_up)

    def with_api_identity(self, view: ClusterView) -> Procedure:
        uses_api = get_kind(self.kind).uses_api or any(
            isinstance(step.action, ApiWrites) for step in self.steps
        )
        return replace(self, api_route=view.api_route) if uses_api and view.has_host_api else self

    @property
    def api_identity(self) -> str:
        return self.api_route.describe_identity() if self.api_route else ""

    @property
    def warning_with_command(self) -> str:
        manual = self.alternative_command
        return Advice(self.warning, ShellCommand(manual.command, manual.host)) if manual else self.warning

    @property
    def summary_with_outage(self) -> LabelledLines:
        return (*self.summary, (OUTAGE_LABEL, describe_outage(self.outage)))

    @property
    def identity_summary(self) -> LabelledLines:
        return (("API", self.api_identity),) if self.api_identity else ()

    @property
    def unread_summary(self) -> LabelledLines:
        """The line that names what the plan was made without, or no line if everything was read."""
        description = describe_unknown(source.unknown for source in self.notable_unread)
        return (("Not read", description),) if description else ()

    def make_header(self) -> RunHeader:
        assert is_dataclass(self.decision) and not isinstance(self.decision, type)
        parameters = asdict(self.decision) | {"debug_pods": self.debug_pods}
        steps = tuple(PlannedStep(step.key, step.title, step.host, step.argv) for step in self.steps)
        return RunHeader(
            self.kind,
            self.cluster,
            self.title,
            parameters,
            steps,
            self.reasons,
            self.id,
            SCHEMA_VERSION,
            self.openshift_id,
        )

    def get_decision[DecisionT](self, decision_type: type[DecisionT]) -> DecisionT:
        """Return the decision, for a caller that knows the kind of this procedure."""
        return cast(DecisionT, self.decision)

    def get_step(self, key: str) -> Step:
        return next(step for step in self.steps if step.key == key)

    def list_conditions(self, step: Step) -> tuple[Condition, ...]:
        """List the conditions that are checked before a step. One that only checks or waits has none."""
        asks_or_acts = step.action or step.make_gate or step.gate.kind is not GateKind.NONE
        if not asks_or_acts or step.is_protective:
            return ()
        return tuple(condition for condition in self.conditions if step.key in condition.steps)

    def list_changes(self, history: RunHistory) -> tuple[StepChange, ...]:
        """List the changes that a run has made so far, in the order of its steps."""
        histories = history.steps
        undone_keys = {
            step.undoes for step in self.steps if step.key in histories and histories[step.key].succeeded
        }
        changes: list[StepChange] = []
        for step in self.steps:
            step_history = histories.get(step.key)
            if step_history is None or not step_history.has_started or step.key in undone_keys:
                continue
            if step.derive_changes:
                changes.extend(step.derive_changes(step_history))
            else:
                changes.extend(filter_recorded_changes(step.changes or (), step_history))
        return (*changes, *(self.watch.list_changes(history) if self.watch else ()))

    def describe_watched(self, history: RunHistory) -> str:
        return self.watch.describe(history) if self.watch else ""


BACKUP_IS_NEXT_FACT: Final = "backup_is_next"
"""A fact of a procedure's last step: the first remaining task is to take a backup."""

INCOMPLETE_FACT: Final = "left"
"""A fact of a procedure's last step: a clause about what turned out to be incomplete, or "" for nothing."""

ALREADY_DONE_FACT: Final = "found_done"
"""A fact of any step: its goal was reached before this run did anything for it. It is shown as skipped."""

TEMPORARY_REFUSAL_FACT: Final = "passes_by_itself"
"""A fact of a precheck's refusal: the engine keeps checking for a while before it asks the user."""

WARNING_FACT: Final = "warning"
"""A fact of any step: the part of its message that is shown even where the rest is not."""


def refuse_during_rollout(message: str) -> CheckResult:
    """Return a temporary refusal for a precheck, because the etcd operator is rolling out a change."""
    return CheckResult(False, message, {TEMPORARY_REFUSAL_FACT: True}, Refusal.ROLLOUT_RUNNING)


def pass_with_warnings(message: str, *warnings: str) -> CheckResult:
    """Return a successful result whose message ends with the non-empty ``warnings``."""
    warning = Advice(*warnings)
    facts = {WARNING_FACT: warning} if warning else {}
    return CheckResult(True, Advice(message, warning), facts)


def describe_remaining_work(history: RunHistory, step_keys: Sequence[str], left_out: str) -> str:
    """Return a clause about what a run that is done has left to do, or "". Its plan omitted ``left_out``."""
    if clause := history.get_step(step_keys[-1]).facts.get(INCOMPLETE_FACT, left_out):
        return str(clause)
    skipped_count = sum(bool(history.get_step(key).facts.get("skipped")) for key in step_keys)
    return f"{format_count(skipped_count, 'step')} skipped" if skipped_count else ""
