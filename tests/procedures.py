"""Fake cluster, jobs and user for tests of procedures. Unexpected commands fail."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import Any, cast

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError, Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.database_usage import SpaceUsage
from etcdtui.model.cluster.probe import MemberProbeResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.engine import Engine, Intervals
from etcdtui.procedures.engine.events import Event, Finished, Output, Progress, StepChanged, UserAnswer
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
from etcdtui.stores.backup_locations import BackupLocations
from tests.views import NOW, healthy

QUICK = Intervals(
    progress_interval=0.02,
    job_poll_interval=0.01,
    goal_poll_interval=0.01,
    max_backoff=0.05,
    request_timeout=1.0,
    refresh_timeout=1.0,
    max_precheck_age=0.5,
    cancel_timeout=1.0,
    lock_release_timeout=0.2,
    rollout_timeout=0.0,
)
JOIN = 10.0  # seconds after which a test fails


class Killed(BaseException):
    """Simulates kill -9 within the process."""


class FakeRunner:
    """Responds to registered commands any number of times; others are errors."""

    def __init__(self, host: str = "masternode2") -> None:
        self._host = host
        self.ran: list[tuple[str, ...]] = []
        self._answers: list[tuple[Callable[[tuple[str, ...]], bool], Callable[[], CommandResult]]] = []

    @property
    def host(self) -> str:
        return self._host

    def on(
        self,
        *words: str,
        status: int = 0,
        out: str = "",
        err: str = "",
        raises: Exception | None = None,
        does: Callable[[], None] | None = None,
    ) -> None:
        """Register a response to commands that contain all these arguments. The latest match wins."""

        def answer() -> CommandResult:
            if does is not None:
                does()
            if raises is not None:
                raise raises
            return CommandResult(words, status, out.encode(), err.encode())

        self._answers.insert(0, (lambda argv: all(w in argv for w in words), answer))

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        assert timeout > 0
        command = tuple(argv)
        for fits, answer in self._answers:
            if fits(command):
                self.ran.append(command)
                return answer()
        raise AssertionError(f"no response is registered for {command}")

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        raise AssertionError("no stream is expected")

    def close(self) -> None:
        pass


class FakeWorld:
    def __init__(self, view: ClusterView | None = None, *runners: FakeRunner) -> None:
        self.name = "prod"
        self.shown = view or healthy()
        self.runners = {r.host: r for r in runners or (FakeRunner(),)}
        self.looked = 0
        self.backup_locations = BackupLocations("prod", Path("/nowhere"))
        self.layout = Layout()
        self.ended: dict[str, CheckResult] = {}  # results of earlier steps, if used as a StepContext
        self.printed: dict[str, str] = {}  # and the output of their commands

    @property
    def config(self) -> ClusterConfig:
        return ClusterConfig(self.name)

    def view(self) -> ClusterView:
        return self.shown

    def refresh_view(self, timeout: float) -> ClusterView:
        self.looked += 1
        return self.shown

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.shown

    def get_layout(self, host: str) -> Layout:
        return self.layout

    def runner(self, host: str) -> Runner:
        return self.runners[host]

    def now(self) -> float:
        return NOW

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return self.shown.query_host, ClientAccess()

    def get_api_client(self) -> KubernetesApi:
        raise ConfigError("No API is configured.")

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        return MemberProbeResult()

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> SpaceUsage:
        raise Unreachable("No snapshot is sent.")

    def get_step_message(self, step: str) -> str:
        return self.ended[step].reason if step in self.ended else ""

    def get_fact(self, step: str, name: str) -> Any:
        return self.ended[step].facts.get(name) if step in self.ended else None

    def get_step_output(self, step: str) -> str:
        return self.printed.get(step, "")


def plan_of(request: PlanRequest, context: FakeWorld, view: ClusterView | None = None) -> Procedure:
    """Return the plan for a cluster whose journal is empty."""
    return make_plan(
        request, PlanContext(cast(Cluster, context), view or context.shown, Journal(Path("/nowhere")), NOW)
    )


@dataclass
class Lying:
    """A job on the fake host."""

    job: Job
    looks: int = 0
    status: int | None = None
    vanished: bool = False


@dataclass
class FakeJobs:
    """Jobs that finish after a number of polls.

    ``errors`` holds the exceptions that the next calls raise (None: no exception).
    """

    needs: int = 3
    status: int = 0
    out: bytes = b"one\ntwo\nthree\n"
    err: bytes = b"warning\n"
    endless: bool = False
    on_end: Callable[[], None] = lambda: None
    begun: list[str] = field(default_factory=list)
    lying: dict[str, Lying] = field(default_factory=dict)
    trouble: dict[str, list[Exception | None]] = field(default_factory=dict)
    cancelled: list[str] = field(default_factory=list)
    forgotten: list[str] = field(default_factory=list)
    measured: int | None = None

    def _maybe(self, call: str) -> None:
        troubles = self.trouble.get(call, [])
        trouble = troubles.pop(0) if troubles else None
        if trouble is not None:
            raise trouble

    def start_job(self, runner: Runner, job: Job, timeout: float) -> str:
        self._maybe("before start")
        if job.id in self.lying:
            return "already"
        self.begun.append(job.id)
        self.lying[job.id] = Lying(job)
        self._maybe("start")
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
        self._maybe("look")
        lying = self.lying.get(job.id)
        if lying is None:
            return JobState("absent", measured_bytes=self.measured if measure_prefix else None)
        lying.looks += 1
        if lying.vanished:
            return JobState("vanished", stdout_offset=stdout_offset, stderr_offset=stderr_offset)
        if lying.status is None and lying.looks > self.needs and not self.endless:
            lying.status = self.status
            self.on_end()
        share = len(self.out) if lying.status is not None else min(len(self.out), lying.looks * 2)
        out, err = (
            self.out[stdout_offset:share],
            self.err[stderr_offset:] if lying.status is not None else b"",
        )
        return JobState(
            "running" if lying.status is None else "ended",
            lying.status,
            out,
            err,
            stdout_offset + len(out),
            stderr_offset + len(err),
            elapsed=float(lying.looks),
            measured_bytes=None if self.measured is None else self.measured + lying.looks * 10,
        )

    def cancel_job(self, runner: Runner, job: Job, timeout: float) -> JobState:
        self._maybe("cancel")
        self.cancelled.append(job.id)
        lying = self.lying[job.id]
        if lying.status is None:
            lying.status = 143
        return JobState("ended", lying.status)

    def remove_job_record(self, runner: Runner, job: Job, timeout: float) -> None:
        self.forgotten.append(job.id)


def dropped() -> Unreachable:
    return Unreachable("masternode2: the connection was reset.")


class Human:
    """Records all events, and answers each question from a list."""

    def __init__(self, *answers: UserAnswer | Callable[[], None]) -> None:
        self.events: list[Event] = []
        self.answers = list(answers)
        self.engine: Engine | None = None
        self.on: list[tuple[Callable[[Event], bool], Callable[[Engine], None]]] = []

    def __call__(self, event: Event) -> None:
        self.events.append(event)
        assert self.engine is not None
        for fits, act in self.on:
            if fits(event):
                act(self.engine)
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


def go(text: str = "") -> UserAnswer:
    return UserAnswer(UserChoice.PROCEED, text)


def run(
    procedure: Procedure,
    journal: Journal,
    *answers: UserAnswer | Callable[[], None],
    context: FakeWorld | None = None,
    jobs: FakeJobs | None = None,
    human: Human | None = None,
    pace: Intervals = QUICK,
    within: float = JOIN,
) -> tuple[Finished, Human]:
    """Run the procedure in a thread, so that a test that hangs fails."""
    who = human or Human(*answers)
    engine = Engine(procedure, context or FakeWorld(), journal, who, jobs=jobs or FakeJobs(), intervals=pace)
    who.engine = engine
    ended: list[Finished] = []
    broke: list[BaseException] = []

    def work() -> None:
        try:
            ended.append(engine.run())
        except BaseException as exc:
            broke.append(exc)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    thread.join(within)
    if thread.is_alive():
        engine.leave()
        raise AssertionError(f"the run hangs after {who.states[-3:]}, {who.awaited[-1:]}")
    if broke:
        raise broke[0]
    return ended[0], who


def yes(reason: str = "It is so.", **facts: object) -> Callable[[StepContext], CheckResult]:
    return lambda context: CheckResult(True, reason, facts)


def no(reason: str = "It is not so.") -> Callable[[StepContext], CheckResult]:
    return lambda context: CheckResult(False, reason)


def make_step(action: Any, **changes: Any) -> Step:
    """A step with this action. ``changes`` are fields of the action, or else of the step."""
    own = {field.name: changes.pop(field.name) for field in fields(action) if field.name in changes}
    return Step(**{"explanation": "Because.", "action": replace(action, **own), **changes})


def job_step(**changes: Any) -> Step:
    job = HostJob(("sudo", "-n", "long-thing"), progress_files=ProgressFiles("/backup", "snapshot_"))
    base = {"key": "long", "title": "Do the long thing", "cancel_note": "The long thing would be ended."}
    return make_step(job, **{**base, "host": "masternode2", **changes})


def command_step(**changes: Any) -> Step:
    base = {"key": "short", "title": "Do the short thing", "host": "masternode2"}
    return make_step(HostCommand(("short-thing",)), **(base | changes))


def check_step(**changes: Any) -> Step:
    return Step(**{"key": "check", "title": "Check", "explanation": "Because.", **changes})


def limit_patience(step: Step, seconds: float) -> Step:
    return replace(step, goal=step.goal and replace(step.goal, timeout=seconds))


@dataclass(frozen=True)
class Decision:
    host: str = "masternode2"
    second: str = ""
    members: tuple[object, ...] = ()


def procedure(*steps: Step, id_: str = "test-1") -> Procedure:
    return Procedure("test", id_, "prod", "A test", Decision(), steps)


CONFIRM = Gate(GateKind.CONFIRM, prompt="Do it?")
PHRASE = Gate(GateKind.PHRASE, phrase="masternode2", prompt="Type masternode2.")


class CutJournal(Journal):
    """A journal whose process is killed before, during or after the write of a given line."""

    def __init__(self, directory: Path, cut: int, how: str) -> None:
        super().__init__(directory)
        self.cut, self.how = cut, how

    def _open_record(self, path: Path, run_id: str, *, create: bool = True) -> RecordWriter:
        record = super()._open_record(path, run_id, create=create)
        append = record._append

        def counted(data: bytes) -> None:
            self.cut -= 1
            if self.cut != 0:
                append(data)
                return
            if self.how == "torn":
                append(data[: len(data) // 2])
            elif self.how == "after":
                append(data)
            raise Killed

        record._append = counted  # type: ignore[method-assign]
        return record
