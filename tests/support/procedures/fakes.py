"""Fake cluster, jobs and user for tests of procedures. Unexpected commands fail."""

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import Any, cast

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError, Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.engine import Engine, Intervals
from etcdtui.procedures.engine.events import Event, Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import (
    Gate,
    HostCommand,
    HostJob,
    KubernetesApi,
    Procedure,
    ProgressFiles,
    Step,
    StepContext,
)
from etcdtui.procedures.journal.writer import Journal, RecordWriter
from etcdtui.procedures.planning import PlanContext, PlanRequest, make_plan
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from etcdtui.remote.background_jobs import Job, JobState
from etcdtui.remote.runner import CommandResult, Runner, Stream
from etcdtui.runtime import THREADED_RUNTIME
from etcdtui.stores.backup_locations import BackupLocations
from tests.support.clusters.views import NOW, make_healthy_view
from tests.support.procedures.unchecked import UncheckedProcedure
from tests.support.waiting import NO_HANG_SECONDS

FAST_INTERVALS = Intervals(
    progress_interval=0.02,
    job_poll_interval=0.01,
    goal_poll_interval=0.01,
    max_goal_poll_interval=0.01,
    max_backoff=0.05,
    request_timeout=1.0,
    refresh_timeout=1.0,
    max_precheck_age=0.5,
    cancel_timeout=1.0,
    lock_release_timeout=0.2,
    rollout_timeout=0.0,
    outage_timeout=0.0,
    restart_outage_timeout=0.0,
)
RUN_TIMEOUT = NO_HANG_SECONDS  # seconds after which a test fails


class Killed(BaseException):
    """Simulates kill -9 within the process."""


class FakeRunner:
    """Responds to registered commands any number of times; others are errors."""

    def __init__(self, host: str = "masternode2") -> None:
        self._host = host
        self.commands: list[tuple[str, ...]] = []
        self._responses: list[tuple[Callable[[tuple[str, ...]], bool], Callable[[], CommandResult]]] = []
        self.on("etcdtui-records")  # no run has finished on this host
        self.on("etcdtui-pod-state", status=1)  # a wait goes on without the state of the pods

    @property
    def host(self) -> str:
        return self._host

    def on(
        self,
        *args: str,
        status: int = 0,
        out: str = "",
        err: str = "",
        raises: Exception | None = None,
        side_effect: Callable[[], None] | None = None,
    ) -> None:
        """Register a response to commands that contain all these arguments. The latest match wins."""

        def respond() -> CommandResult:
            if side_effect is not None:
                side_effect()
            if raises is not None:
                raise raises
            return CommandResult(args, status, out.encode(), err.encode())

        self._responses.insert(0, (lambda argv: all(arg in argv for arg in args), respond))

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        assert timeout > 0
        command = tuple(argv)
        for matches, respond in self._responses:
            if matches(command):
                self.commands.append(command)
                return respond()
        raise AssertionError(f"no response is registered for {command}")

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        raise AssertionError("no stream is expected")

    def close(self) -> None:
        pass


class FakeContext:
    runtime = THREADED_RUNTIME

    def __init__(self, view: ClusterView | None = None, *runners: FakeRunner) -> None:
        self.name = "prod"
        self.current_view = view or make_healthy_view()
        self.runners = {r.host: r for r in runners or (FakeRunner(),)}
        self.refresh_count = 0
        self.backup_locations = BackupLocations("prod", Path("/nowhere"))
        self.layout = Layout()
        self.step_results: dict[str, CheckResult] = {}  # results of earlier steps, if used as a StepContext
        self.step_outputs: dict[str, str] = {}  # and the output of their commands

    @property
    def config(self) -> ClusterConfig:
        return ClusterConfig(self.name)

    def view(self) -> ClusterView:
        return self.current_view

    def refresh_view(self, timeout: float, scope=None) -> ClusterView:
        self.refresh_count += 1
        return self.current_view

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.current_view

    def get_layout(self, host: str) -> Layout:
        return self.layout

    def runner(self, host: str) -> Runner:
        if host not in self.runners:
            raise ConfigError(f"{host} is not a known host.")
        return self.runners[host]

    def now(self) -> float:
        return NOW

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return self.current_view.query_host, ClientAccess()

    def get_api_client(self) -> KubernetesApi:
        raise ConfigError("No API is configured.")

    def get_login_client(self):
        raise ConfigError("No kubeconfig is configured.")

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        return MemberProbeResult()

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> SpaceUsage:
        raise Unreachable("No snapshot is sent.")

    def get_step_message(self, step: str) -> str:
        return self.step_results[step].reason if step in self.step_results else ""

    def get_step_history(self, step: str) -> StepHistory:
        return StepHistory(StepState.DONE if step in self.step_results else None)

    def get_accepted(self, name: str) -> Any:
        return None

    def get_watched(self) -> dict[str, Any]:
        return {}

    def list_runs(self) -> Sequence[Any]:
        return ()

    def get_fact(self, step: str, name: str) -> Any:
        return self.step_results[step].facts.get(name) if step in self.step_results else None

    def get_step_output(self, step: str) -> str:
        return self.step_outputs.get(step, "")


def make_plan_without_history(
    request: PlanRequest, context: FakeContext, view: ClusterView | None = None
) -> Procedure:
    """Return the plan for a cluster whose journal is empty."""
    return make_plan(
        request,
        PlanContext(cast(Cluster, context), view or context.current_view, Journal(Path("/nowhere")), NOW),
    )


@dataclass
class FakeJobRecord:
    """A job on the fake host."""

    job: Job
    polls: int = 0
    status: int | None = None
    vanished: bool = False


@dataclass
class FakeJobs:
    """Jobs that finish after a number of polls.

    ``errors`` holds the exceptions that the next calls raise (None: no exception).
    """

    polls_needed: int = 3
    status: int = 0
    out: bytes = b"one\ntwo\nthree\n"
    err: bytes = b"warning\n"
    endless: bool = False
    on_finish: Callable[[], None] = lambda: None
    started: list[str] = field(default_factory=list)
    records: dict[str, FakeJobRecord] = field(default_factory=dict)
    errors: dict[str, list[Exception | None]] = field(default_factory=dict)
    cancelled: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    measured_bytes: int | None = None

    def _raise_queued_error(self, call: str) -> None:
        queued = self.errors.get(call, [])
        error = queued.pop(0) if queued else None
        if error is not None:
            raise error

    def start_job(self, runner: Runner, job: Job, timeout: float) -> str:
        self._raise_queued_error("before start")
        if job.id in self.records:
            return "already"
        self.started.append(job.id)
        self.records[job.id] = FakeJobRecord(job)
        self._raise_queued_error("start")
        return "started"

    def poll_job(
        self,
        runner: Runner,
        job: Job,
        stdout_offset: int = 0,
        stderr_offset: int = 0,
        measure_prefix: str | None = None,
        timeout: float = 10.0,
    ) -> JobState:
        self._raise_queued_error("look")
        record = self.records.get(job.id)
        if record is None:
            return JobState("absent", measured_bytes=self.measured_bytes if measure_prefix else None)
        record.polls += 1
        if record.vanished:
            return JobState("vanished", stdout_offset=stdout_offset, stderr_offset=stderr_offset)
        if record.status is None and record.polls > self.polls_needed and not self.endless:
            record.status = self.status
            self.on_finish()
        available = len(self.out) if record.status is not None else min(len(self.out), record.polls * 2)
        out, err = (
            self.out[stdout_offset:available],
            self.err[stderr_offset:] if record.status is not None else b"",
        )
        return JobState(
            "running" if record.status is None else "ended",
            record.status,
            out,
            err,
            stdout_offset + len(out),
            stderr_offset + len(err),
            elapsed=float(record.polls),
            measured_bytes=None if self.measured_bytes is None else self.measured_bytes + record.polls * 10,
        )

    def cancel_job(self, runner: Runner, job: Job, timeout: float) -> JobState:
        self._raise_queued_error("cancel")
        self.cancelled.append(job.id)
        record = self.records[job.id]
        if record.status is None:
            record.status = 143
        return JobState("ended", record.status)

    def remove_job_record(self, runner: Runner, job: Job, timeout: float) -> None:
        self.removed.append(job.id)


def make_connection_reset() -> Unreachable:
    return Unreachable("masternode2: the connection was reset.")


class FakeUser:
    """Records all events, and answers each question from a list."""

    def __init__(self, *answers: UserAnswer | Callable[[], None]) -> None:
        self.events: list[Event] = []
        self.answers = list(answers)
        self.engine: Engine | None = None
        self.reactions: list[tuple[Callable[[Event], bool], Callable[[Engine], None]]] = []

    def __call__(self, event: Event) -> None:
        self.events.append(event)
        assert self.engine is not None
        for matches, react in self.reactions:
            if matches(event):
                react(self.engine)
        if isinstance(event, StepChanged) and event.choices and self.answers:
            answer = self.answers.pop(0)
            if isinstance(answer, UserAnswer):
                self.engine.answer(answer)
            else:
                answer()

    @property
    def states(self) -> list[tuple[str, StepState]]:
        return [(e.step, e.state) for e in self.events if isinstance(e, StepChanged)]

    @property
    def questions(self) -> list[StepChanged]:
        return [e for e in self.events if isinstance(e, StepChanged) and e.choices]

    @property
    def output(self) -> str:
        return "".join(e.text for e in self.events if isinstance(e, Output) and not e.stderr)

    @property
    def awaited(self) -> list[str]:
        return [e.awaiting for e in self.events if isinstance(e, Progress)]


def answer_proceed(text: str = "") -> UserAnswer:
    return UserAnswer(UserChoice.PROCEED, text)


def run_procedure(
    procedure: Procedure,
    journal: Journal,
    *answers: UserAnswer | Callable[[], None],
    context: FakeContext | None = None,
    jobs: FakeJobs | None = None,
    user: FakeUser | None = None,
    intervals: Intervals = FAST_INTERVALS,
    timeout: float = RUN_TIMEOUT,
) -> tuple[Finished, FakeUser]:
    """Run the procedure in a thread, so that a test that hangs fails."""
    active_user = user or FakeUser(*answers)
    engine = Engine(
        procedure,
        context or FakeContext(),
        journal,
        active_user,
        jobs=jobs or FakeJobs(),
        intervals=intervals,
    )
    active_user.engine = engine
    results: list[Finished] = []
    errors: list[BaseException] = []

    def work() -> None:
        try:
            results.append(engine.run())
        except BaseException as exc:
            errors.append(exc)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    thread.join(timeout)
    if thread.is_alive():
        engine.leave()
        raise AssertionError(f"the run hangs after {active_user.states[-3:]}, {active_user.awaited[-1:]}")
    if errors:
        raise errors[0]
    return results[0], active_user


def make_passing_check(reason: str = "It is so.", **facts: object) -> Callable[[StepContext], CheckResult]:
    return lambda context: CheckResult(True, reason, facts)


def make_failing_check(reason: str = "It is not so.") -> Callable[[StepContext], CheckResult]:
    return lambda context: CheckResult(False, reason)


def make_step(action: Any, **changes: Any) -> Step:
    """A step with this action. ``changes`` are fields of the action, or else of the step."""
    action_fields = {field.name: changes.pop(field.name) for field in fields(action) if field.name in changes}
    return Step(**{"explanation": "Because.", "action": replace(action, **action_fields), **changes})


def make_job_step(**changes: Any) -> Step:
    job = HostJob(("sudo", "-n", "long-thing"), progress_files=ProgressFiles("/backup", "snapshot_"))
    base = {"key": "long", "title": "Do the long thing", "cancel_note": "The long thing would be ended."}
    return make_step(job, **{**base, "host": "masternode2", **changes})


def make_command_step(**changes: Any) -> Step:
    base = {"key": "short", "title": "Do the short thing", "host": "masternode2"}
    return make_step(HostCommand(("short-thing",)), **(base | changes))


def make_check_step(**changes: Any) -> Step:
    return Step(**{"key": "check", "title": "Check", "explanation": "Because.", **changes})


def with_goal_timeout(step: Step, seconds: float) -> Step:
    return replace(step, goal=step.goal and replace(step.goal, timeout=seconds))


@dataclass(frozen=True)
class FakeDecision:
    host: str = "masternode2"
    second: str = ""
    members: tuple[object, ...] = ()


def make_procedure(*steps: Step, id_: str = "test-1") -> Procedure:
    return UncheckedProcedure("test", id_, "prod", "A test", FakeDecision(), steps)


CONFIRM_GATE = Gate(GateKind.CONFIRM, prompt="Do it?")
PHRASE_GATE = Gate(GateKind.PHRASE, phrase="masternode2", prompt="Type masternode2.")


class CrashingJournal(Journal):
    """A journal whose process is killed before, during or after the write of a given line."""

    def __init__(self, directory: Path, crash_at_line: int, timing: str) -> None:
        super().__init__(directory)
        self.crash_at_line, self.timing = crash_at_line, timing

    def _open_record(self, path: Path, run_id: str, *, create: bool = True) -> RecordWriter:
        record = super()._open_record(path, run_id, create=create)
        append = record._append

        def append_or_crash(data: bytes) -> None:
            self.crash_at_line -= 1
            if self.crash_at_line != 0:
                append(data)
                return
            if self.timing == "torn":
                append(data[: len(data) // 2])
            elif self.timing == "after":
                append(data)
            raise Killed

        record._append = append_or_crash  # type: ignore[method-assign]
        return record
