"""Two simulated control plane hosts, for tests that interrupt a restore at every step.

Containers start and stop immediately with their manifests. All changes of a host are recorded, so that
no repeated change goes unnoticed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from etcdtui.errors import Unreachable
from etcdtui.etcd.snapshot.bbolt import UnreadableDatabase
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.change_report import summarise_changes
from etcdtui.procedures.restore.decision import STATIC_PODS, ChosenBackup, ControlPlaneNode, RestoreDecision
from etcdtui.procedures.restore.steps.run_script import make_restore_script_steps
from etcdtui.procedures.restore.steps.stop_hosts import make_stop_other_hosts_steps
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from etcdtui.remote.background_jobs import Job, JobState
from etcdtui.remote.runner import CommandResult, Stream
from tests.support.clusters.views import make_down_endpoint, make_healthy_view, make_leaderless_endpoint
from tests.support.procedures.fakes import FakeContext, FakeUser, run_procedure

RESTORE_TIMEOUT = 60.0  # seconds; a run usually takes about one second
AWAITED_CONTAINERS = ("etcd", "etcdctl", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
OLD, RESTORED = "of before", "of the backup"


def make_two_node_decision() -> RestoreDecision:
    """Return a decision to stop masternode2 and then restore masternode1."""
    nodes = [ControlPlaneNode(f"masternode{n}", f"masternode{n}", Layout(sudo=()), "") for n in (1, 2)]
    files = (
        ManifestFile("snapshot_x.db", 1, "ab" * 32),
        ManifestFile("static_kuberesources_x.tar.gz", 1, "cd" * 32),
    )
    return RestoreDecision(
        cluster="prod",
        stamp="20260921-143000",
        recovery=nodes[0],
        others=(nodes[1],),
        backup=ChosenBackup("x", 1.0, "2026-09-21 02:00", 5, 3, "4.16.3", *files, "", "/b", "here"),
        waiting_pods=AWAITED_CONTAINERS,
        moved_manifests="/home/core/assets/manifests-stopped",
        moved_data="/var/lib/etcd-backup",
        lost="Lost is much.",
        data_size=4096,
    )


@dataclass
class FakeNode:
    """A host with the interface of a Runner. ``paths`` maps files and directories to their contents."""

    host: str
    paths: dict[str, str] = field(default_factory=dict)
    changes: list[tuple[str, ...]] = field(default_factory=list)  # commands that changed something
    jobs: dict[str, str] = field(default_factory=dict)  # known states of jobs, if queried
    lost_responses: int = 0  # number of next commands that run, but lose their response
    unreachable_calls: int = 0  # number of next commands that do not reach the host

    def reset(self) -> FakeNode:
        """Reset to the state before a restore."""
        self.paths = {f"/etc/kubernetes/manifests/{pod}-pod.yaml": OLD for pod in STATIC_PODS}
        self.paths["/var/lib/etcd/member"] = OLD
        return self

    @property
    def active_files(self) -> dict[str, str]:
        """Active manifests and data, which determine the host's cluster."""
        active_paths = ("/etc/kubernetes/manifests/", "/var/lib/etcd/member")
        return {
            p: content
            for p, content in self.paths.items()
            if p.startswith(active_paths[0]) or p == active_paths[1]
        }

    @cached_property
    def hostname(self) -> str:
        return self.host

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        if self.unreachable_calls:
            self.unreachable_calls -= 1
            raise Unreachable(f"{self.host}: the connection was reset.")
        status, out = self._execute(tuple(argv))
        if self.lost_responses:
            self.lost_responses -= 1
            raise Unreachable(f"{self.host}: the connection was reset.")
        return CommandResult(tuple(argv), status, out.encode(), b"")

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        raise AssertionError("no stream is expected")

    def close(self) -> None:
        pass

    def _execute(self, argv: tuple[str, ...]) -> tuple[int, str]:
        match argv:
            case ("true",):
                return 0, ""
            case ("sh", "-c", _, "etcdtui-hostname"):
                return 0, f"state\n{self.hostname}\nend\n"
            case ("sh", "-c", _, "etcdtui-restore-state", data, aside, safe, kept, *rest):
                return 0, self._format_state(data, aside, (safe, kept), rest)
            case ("sh", "-c", _, "etcdtui-job", _, job, *_):
                return 0, f"etcdtui-job 1 {self.jobs.get(job, 'absent')} - - 100 - 0 0 0 -\n"
            case ("sh", "-c", _, "etcdtui-list", _):
                return 0, "snapshot_x.db\nstatic_kuberesources_x.tar.gz\n"
            case ("sh", "-c", _, "etcdtui-move", source, target):
                return (self.move(source, target) if source in self.paths else 0), ""
            case ("sh", "-c", _, "etcdtui-there", path, _):
                return 0, "whole" if path in self.paths else "none"
            case ("sh", "-c", _, "etcdtui-put-back", target, *candidates):
                if target in self.paths:
                    return 0, ""
                existing = next((candidate for candidate in candidates if candidate in self.paths), None)
                return (self.move(existing, target) if existing else 1), ""
            case ("mv", *flags, "--", source, target) if "-n" in flags:
                return self.move(source, target), ""
        if any("etcdtui-page" in arg or "member/snap/db" in arg or "etcdtui" in arg for arg in argv):
            raise UnreadableDatabase("The database cannot be read here.")
        raise AssertionError(f"no response is defined for {argv}")

    def move(self, source: str, target: str) -> int:
        """Simulates ``mv -n``."""
        if source not in self.paths:
            return 1
        if target not in self.paths:
            self.changes.append(("mv", source, target))
            self.paths[target] = self.paths.pop(source)
        return 0

    def _format_state(self, data: str, aside: str, copies: tuple[str, str], rest: list[str]) -> str:
        lines = ["state"]
        members = {"data": data, "safe": copies[0], "kept": copies[1]}
        lines += [label for label, directory in members.items() if f"{directory}/member" in self.paths]
        lines += ["data-aside"] if aside in self.paths else []
        pairs, names = rest[: rest.index("--")], rest[rest.index("--") + 1 :]
        for manifest, moved in zip(pairs[::2], pairs[1::2], strict=True):
            lines += [f"manifest {manifest}"] if manifest in self.paths else []
            lines += [f"aside {moved}"] if moved in self.paths else []
        for name in names:
            pod = "etcd" if name.startswith("etcd") else name
            if f"/etc/kubernetes/manifests/{pod}-pod.yaml" in self.paths:
                lines.append(f"running {name}")
        return "\n".join([*lines, "end", ""])


@dataclass
class FakeNodeJobs:
    """Jobs that change a host once, even if their client does not learn that they started."""

    nodes: dict[str, FakeNode]
    decision: RestoreDecision
    started: list[str] = field(default_factory=list)
    results: dict[str, tuple[int, str]] = field(default_factory=dict)
    # point at which the script fails: after the move of "manifests" or "data", or "late" after etcd's start
    fail_at: str = ""

    def start_job(self, runner: object, job: Job, timeout: float) -> str:
        if job.id in self.results:
            return "already"
        node = runner
        assert isinstance(node, FakeNode)
        node.run(("true",), timeout=1)
        self.started.append(job.id)
        self.results[job.id] = self._run(node, job)
        return "started"

    def poll_job(
        self,
        runner: object,
        job: Job,
        stdout_offset: int = 0,
        stderr_offset: int = 0,
        measure_prefix: str | None = None,
        timeout: float = 10.0,
    ) -> JobState:
        assert isinstance(runner, FakeNode)
        runner.run(("true",), timeout=1)
        if job.id not in self.results:
            return JobState("absent")
        status, output = self.results[job.id]
        out = output.encode()[stdout_offset:]
        return JobState("ended", status, out, b"", stdout_offset + len(out), stderr_offset, elapsed=1.0)

    def cancel_job(self, runner: object, job: Job, timeout: float) -> JobState:
        return JobState("ended", self.results[job.id][0])

    def remove_job_record(self, runner: object, job: Job, timeout: float) -> None:
        pass

    def _run(self, node: FakeNode, job: Job) -> tuple[int, str]:
        if "etcdtui-put-back" in job.argv:
            result = node.run(job.argv, timeout=1)
            return result.status, result.stdout_text()
        return self._make_safety_copy(node) if "etcdtui-safety-copy" in job.argv else self._restore(node)

    def _make_safety_copy(self, node: FakeNode) -> tuple[int, str]:
        node.changes.append(("copy",))
        node.paths[f"{self.decision.safety_copy}/member"] = node.paths["/var/lib/etcd/member"]
        return 0, "copying\n"

    def _restore(self, node: FakeNode) -> tuple[int, str]:
        node.changes.append(("cluster-restore.sh",))
        output = ""
        for pod in STATIC_PODS:
            output += f"...stopping {pod}-pod.yaml\n"
            manifest = f"/etc/kubernetes/manifests/{pod}-pod.yaml"
            if manifest in node.paths:
                node.paths[f"{self.decision.moved_manifests}/{pod}-pod.yaml"] = node.paths.pop(manifest)
        output += "Waiting for container etcd to stop\ncomplete\n"
        if self.fail_at == "manifests":
            return 1, output
        node.paths[f"{self.decision.moved_data}/member"] = node.paths.pop("/var/lib/etcd/member")
        output += "Moving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup\n"
        if self.fail_at == "data":
            return 1, f"{output}Error: failed to create restore pod yaml. Exiting!\n"
        output += "starting restore-etcd static pod\n"
        node.paths["/var/lib/etcd/member"] = RESTORED
        for pod in STATIC_PODS[:1] if self.fail_at == "late" else STATIC_PODS:
            node.paths[f"/etc/kubernetes/manifests/{pod}-pod.yaml"] = RESTORED
        if self.fail_at == "late":
            return 1, f"{output}kube-apiserver-pod.yaml does not exist in /b/static_kuberesources_x.tar.gz\n"
        return 0, f"{output}starting kube-apiserver-pod.yaml\n"


class FakeRestore:
    """The steps of a restore that change something, run on simulated hosts."""

    def __init__(self, directory: Path) -> None:
        self.decision = make_two_node_decision()
        self.recovery_node, self.other_node = FakeNode("masternode1").reset(), FakeNode("masternode2").reset()
        self.context = FakeContext(
            make_healthy_view(
                endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_leaderless_endpoint(3))
            )
        )
        self.context.runners = {n.host: n for n in (self.recovery_node, self.other_node)}  # type: ignore[misc]
        self.jobs = FakeNodeJobs({n.host: n for n in (self.recovery_node, self.other_node)}, self.decision)
        self.directory = directory
        self.journal = Journal(directory)

    @property
    def procedure(self) -> Procedure:
        restore_decision = self.decision
        steps = (*make_stop_other_hosts_steps(restore_decision), *make_restore_script_steps(restore_decision))
        return Procedure(
            "restore",
            "restore-1",
            "prod",
            "Restore prod",
            restore_decision,
            steps,
            lockless=True,
            describe_changes=summarise_changes,
        )

    def run(
        self,
        procedure: Procedure | None = None,
        journal: Journal | None = None,
        user: PhraseTypingUser | None = None,
    ) -> tuple[Finished, FakeUser]:
        plan = procedure or self.procedure
        active_user = user or PhraseTypingUser(plan)
        return run_procedure(
            plan,
            journal or self.journal,
            context=self.context,
            jobs=self.jobs,  # type: ignore[arg-type]
            user=active_user,
            timeout=RESTORE_TIMEOUT,
        )

    @property
    def is_restored(self) -> bool:
        """Whether it is complete: the recovery host has the backup, and the other one waits to join."""
        recovery = self.recovery_node.active_files
        return (
            set(recovery.values()) == {RESTORED} and len(recovery) == 5 and not self.other_node.active_files
        )

    @property
    def is_unchanged(self) -> bool:
        """Whether everything is as before the restore."""
        before = FakeNode("x").reset().active_files
        return self.recovery_node.active_files == before and self.other_node.active_files == before

    @property
    def repeated_changes(self) -> list[tuple[str, ...]]:
        """Repeated changes."""
        changes = [(n.host, *change) for n in (self.recovery_node, self.other_node) for change in n.changes]
        return sorted({change for change in changes if changes.count(change) > 1})


class PhraseTypingUser(FakeUser):
    """Types the required answers; leaves the run when ``leave`` matches a step change."""

    def __init__(self, procedure: Procedure, leave: Callable[[StepChanged], bool] | None = None) -> None:
        super().__init__()
        self.procedure, self.leave = procedure, leave
        self.failures: list[str] = []

    def __call__(self, event: Event) -> None:
        super().__call__(event)
        engine: Engine | None = self.engine
        assert engine is not None
        if not isinstance(event, StepChanged):
            return
        if self.leave is not None and self.leave(event):
            engine.leave()
            return
        if not event.choices:
            return
        step: Step = self.procedure.get_step(event.step)
        if UserChoice.PROCEED in event.choices and event.state is StepState.WAITING:
            text = step.gate.phrase if step.gate.kind is GateKind.PHRASE else ""
            engine.answer(UserAnswer(UserChoice.PROCEED, text, step.key))
            return
        self.failures.append(f"{event.step}: {event.message}")
        choice = (
            UserChoice.RETRY
            if UserChoice.RETRY in event.choices and len(self.failures) < 4
            else UserChoice.STOP
        )
        engine.answer(UserAnswer(choice, "", step.key))


__all__ = [
    "OLD",
    "RESTORED",
    "FakeNode",
    "FakeNodeJobs",
    "FakeRestore",
    "PhraseTypingUser",
    "make_two_node_decision",
]
