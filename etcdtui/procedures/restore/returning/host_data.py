"""Reads and moves the etcd data of a host that has come back."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from etcdtui.errors import EtcdTuiError, UnexpectedOutput
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.host.static_pod_state import build_state_command, build_stop_command, parse_host_pods
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.host_query import describe_unreadable_host, run_state_script
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.remote.runner import Runner
from etcdtui.shell import load_script
from etcdtui.text import sanitize

REQUEST_TIMEOUT = 15.0  # seconds


@dataclass(frozen=True, slots=True)
class MemberDirectory:
    """Times are epoch seconds on the host's clock."""

    path: str
    created_at: float
    written_at: float
    is_open: bool  # etcd is running on it


@dataclass(frozen=True, slots=True)
class HostData:
    """What a host has. ``run_start`` is when the run started, by the host's clock.

    No member of the restored cluster has a directory from before that time. A time in the future was set
    before the host lost its clock. A later step of the clock misleads, so ``has_joined`` overrules this.
    """

    hostname: str
    now: float
    run_start: float
    directories: tuple[MemberDirectory, ...]

    @property
    def old_directories(self) -> tuple[MemberDirectory, ...]:
        return tuple(d for d in self.directories if d.created_at > 0 and not self._is_in_run(d.created_at))

    def _is_in_run(self, time: float) -> bool:
        return self.run_start <= time <= self.now + REQUEST_TIMEOUT

    def without(self, path: str) -> HostData:
        return replace(self, directories=tuple(d for d in self.directories if d.path != path))

    def find_old(self, *paths: str) -> MemberDirectory | None:
        return next((directory for directory in self.old_directories if directory.path in paths), None)

    def was_used(self, directory: MemberDirectory) -> bool:
        """Return whether etcd has run on it since the run started."""
        return directory.is_open or self._is_in_run(directory.written_at)


def list_targets(decision: RestoreTargets, node: ControlPlaneNode) -> tuple[str, str]:
    """Return where the old data goes: next to etcd's directory, or inside it if that is a mount point."""
    name = f"restore-{decision.stamp}"
    return (
        node.layout.build_old_data_path(name),
        node.layout.build_old_data_path(name, inside_data_directory=True),
    )


def read_host_data(
    context: StepContext, runner: Runner, decision: RestoreTargets, node: ControlPlaneNode
) -> HostData:
    """Raises the Runner's errors, and UnexpectedOutput."""
    script = ("sh", "-c", load_script("restore/member_directories"), "etcdtui-member-directories")
    argv = (*node.layout.sudo, *script, node.member_directory, *list_targets(decision, node))
    lines = run_state_script(runner, argv, timeout=REQUEST_TIMEOUT)
    now = context.now()
    run_seconds = now - (context.get_step_history(step_keys.CHECK_HOSTS).reached_at or now)
    if (data := parse_host_data(lines or (), run_seconds)) is None:
        raise UnexpectedOutput(describe_unreadable_host(node.host))
    return data


def parse_host_data(lines: Sequence[str], run_seconds: float) -> HostData | None:
    """The host's times are not compared with ours, because its clock may be wrong after a boot."""
    sections = group_by_keyword(lines)
    try:
        rows = (line.split(" ", 3) for line in sections.get("data", ()))
        directories = tuple(
            MemberDirectory(path, int(created), int(written), use == "open")
            for created, written, use, path in rows
        )
        now = int(sections["now"][0])
        return HostData(sections["host"][0], now, now - run_seconds, directories)
    except LookupError, ValueError:
        return None


def move_old_data(
    runner: Runner, decision: RestoreTargets, node: ControlPlaneNode, old: MemberDirectory
) -> None:
    """Move the member directory if it is still that one. The pod stays, because the operator relies on it."""
    script = ("sh", "-c", load_script("restore/move_old_data"), "etcdtui-move-old-data")
    arguments = (node.member_directory, *list_targets(decision, node), str(int(old.created_at)))
    result = runner.run((*node.layout.sudo, *script, *arguments), timeout=REQUEST_TIMEOUT)
    if not result.ok:
        raise EtcdTuiError(f"Its old data could not be moved: {sanitize(result.reason, 200)}.")


def stop_etcd(runner: Runner, node: ControlPlaneNode) -> None:
    """Kill etcd's container, which would accept writes throughout a grace period."""
    lines = run_state_script(runner, build_state_command(node.layout, ("etcd",)), timeout=REQUEST_TIMEOUT)
    pods = parse_host_pods(group_by_keyword(lines or ()))
    container = pods.find_running("etcd") if pods else None
    if container is None:
        raise EtcdTuiError("The container of its etcd was not found.")
    runner.run(
        build_stop_command(node.layout, [replace(container, grace_seconds=0)]), timeout=REQUEST_TIMEOUT
    )
