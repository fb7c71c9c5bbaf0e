"""A simulated kubelet that watches the host's manifests directory and runs a real etcd from its manifest.

Only the member's ``etcd`` container has a process. The others count as running until they are stopped.

Like the real kubelet, it stops no pod until it has reached the API once since its start. Nor does it start
another pod under a name that it has used since then.
"""

import contextlib
import json
import secrets
import signal
import subprocess
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from etcdtui.child_processes import processes
from etcdtui.child_processes.reaper import Reaper
from etcdtui.lab import paths
from etcdtui.lab.hosts.certificates import write_private_file
from etcdtui.lab.hosts.database_lock import DatabaseLock
from etcdtui.lab.hosts.kubelet_journal import KubeletJournal
from etcdtui.lab.hosts.pod import ParsedStaticPod, StaticPodContainer, parse_manifest
from etcdtui.lab.metadata import format_timestamp
from etcdtui.lab.paths import LabNode

_INSTALLER_KEY = ("installer", "installer")  # pod and container
SYNC_INTERVAL = 0.2
RESTART_BACKOFF_SECONDS = (1.0, 2.0, 4.0, 8.0, 10.0)
_STARTED_MARKER = "kubelet-started"  # systemctl writes this marker too
_BACKOFF_RESET_SECONDS = 20.0  # a container that ran this long is restarted without a delay
_MAX_REMOVED_CONTAINERS = 20  # containers of removed pods that crictl still lists


@dataclass(frozen=True, slots=True)
class ContainerState:
    """The state of a container, from which crictl and the API build their output."""

    id: str
    name: str
    pod: str
    namespace: str
    image: str
    state: str  # "running" or "exited"
    created: float = field(default_factory=time.time)
    grace_seconds: float = 30.0
    pid: int | None = None
    started_at: str = ""
    finished_at: str = ""
    restarts: int = 0
    exit_code: int | None = None
    waiting: str = ""
    log: str = ""
    message: str = ""  # last log lines of a container that has exited
    env: Mapping[str, str] = field(default_factory=dict)
    mounts: Mapping[str, str] = field(default_factory=dict)


@dataclass(slots=True)
class _EtcdContainer:
    """etcd's container, the only one that has a process."""

    pod: ParsedStaticPod
    spec: StaticPodContainer
    process: subprocess.Popen[bytes] | None = None
    started_at: float = 0.0
    next_start: float = 0.0
    failures: int = 0


class Kubelet:
    """Watches one host's manifests and runs their containers, each with ``environment``.

    ``port_release_seconds`` is how long etcd's ports stay in use after it exits (TIME-WAIT). On a real host
    that is 60 s, and etcd's container waits for them. ``stop_seconds`` is how long that container keeps
    running with its ports closed after its manifest was removed or replaced. ``has_api_served`` tells
    whether the API has worked within that many seconds.
    """

    def __init__(
        self,
        node: LabNode,
        environment: Mapping[str, str],
        reaper: Reaper,
        port_release_seconds: float = 0.0,
        stop_seconds: float = 0.0,
        has_api_served: Callable[[float], bool] = lambda seconds: True,
    ) -> None:
        self.node = node
        self.port_release_seconds = port_release_seconds
        self._stop_seconds = stop_seconds
        self._etcd_exited_at: float | None = None
        self.database_lock = DatabaseLock(node.local_path(paths.DATABASE_FILE))
        self._next_hang_seconds = 0.0  # how long the next start appears to have hung; 0 for a normal start
        self.environment = environment
        self._reaper = reaper
        self._lock = threading.RLock()
        self._manifest_signatures: dict[Path, tuple[int, int, int]] = {}
        self._wanted_pods: dict[str, ParsedStaticPod] = {}  # those in the manifests
        self._pods: dict[str, ParsedStaticPod] = {}  # those that have containers
        self._has_api_served = has_api_served
        self._booted_at = 0.0
        self._published_uptime = -1
        self._unit_started_at = 0.0
        self._has_reached_api = False
        self._used_names: set[str] = set()
        self._states: dict[tuple[str, str], ContainerState] = {}
        self._removed_containers: list[ContainerState] = []
        # The last exited instance of each running container
        self._previous_containers: dict[tuple[str, str], ContainerState] = {}
        self._etcd: _EtcdContainer | None = None
        self._last_written: tuple[ContainerState, ...] | None = None
        # Readers never wait for the lock, because stopping a frozen container takes its whole grace period.
        self._published: tuple[dict[str, ParsedStaticPod], tuple[ContainerState, ...]] = ({}, ())
        self._published_previous: dict[tuple[str, str], ContainerState] = {}
        self._stopped_marker = node.local_path(paths.KUBELET_STOPPED_MARKER)
        self._journal = KubeletJournal(node.local_path(paths.KUBELET_JOURNAL_FILE))
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._sync_loop, name=f"kubelet-{node.name}", daemon=True)

    def start(self, uptime_seconds: float = 0.0) -> None:
        """Start watching the manifests. As with CRI-O, no container is left from before the boot."""
        self._booted_at = time.monotonic() - uptime_seconds
        self._publish_uptime()
        write_private_file(self.node.local_path(paths.BOOT_ID_FILE), f"{uuid.uuid4()}\n".encode())
        self.node.local_path(paths.STOP_REQUESTS_DIR).mkdir(parents=True, exist_ok=True)
        self._publish_state()
        self._start_unit()
        self._thread.start()

    def _start_unit(self) -> None:
        self._stopped_marker.unlink(missing_ok=True)
        self._stopped_marker.with_name(_STARTED_MARKER).touch()

    def consume_start_marker(self) -> bool:
        """Return whether the unit was started or restarted since the last call."""
        try:
            self._stopped_marker.with_name(_STARTED_MARKER).unlink()
        except FileNotFoundError:
            return False
        return True

    def close(self) -> None:
        """Stop all containers."""
        self._stopping.set()
        if self._thread.is_alive():
            self._thread.join()
        with self._lock:
            # No grace period is needed, because the directory is removed as well.
            self._stop_process(0)

    def set_stopped(self, stopped: bool) -> None:
        """Stop etcd's container and the kubelet unit, or start that unit again."""
        with self._lock:
            if stopped:
                self._stopped_marker.touch()
                self._stop_process(self._etcd.pod.grace_seconds if self._etcd else 0)
            else:
                self._start_unit()
            if self._etcd is not None:
                # Clear the restart backoff.
                self._etcd.next_start = 0.0
                self._etcd.failures = 0
            self._sync()

    @contextlib.contextmanager
    def suspend_etcd(self) -> Iterator[None]:
        """Stop etcd while its files are changed. A restart of the unit would be a second fault."""
        with self._lock:
            self._stop_process(self._etcd.pod.grace_seconds if self._etcd else 0)
            yield
            self.set_stopped(False)

    def restart(self, hang_seconds: float = 0.0) -> None:
        """Restart etcd's process.

        With ``hang_seconds``, etcd waits for its locked database, and its container reports that it has
        already been running for that long.
        """
        with self._lock:
            self._stop_process(self._etcd.pod.grace_seconds if self._etcd else 0)
            self._next_hang_seconds = hang_seconds
            self._sync()

    def start_installer(self) -> None:
        """Show a running container of the etcd operator's installer pod."""
        with self._lock:
            pod, container = _INSTALLER_KEY
            self._states[_INSTALLER_KEY] = ContainerState(
                id=secrets.token_hex(32),
                name=container,
                pod=pod,
                namespace="openshift-etcd",
                image="localhost/operator:lab",
                state="running",
            )
            self._publish_state()

    def stop_installer(self) -> None:
        with self._lock:
            if self._states.pop(_INSTALLER_KEY, None) and not self._stopping.is_set():
                self._publish_state()

    @property
    def is_stopped(self) -> bool:
        """Whether the unit is stopped, as after ``systemctl stop kubelet``.

        Running containers keep running, but none is started.
        """
        return self._stopped_marker.exists()

    @property
    def stopped_at(self) -> float | None:
        """When the unit was stopped, in epoch seconds, or None while it is running."""
        try:
            return self._stopped_marker.stat().st_mtime
        except OSError:
            return None

    @property
    def pid(self) -> int | None:
        """The process ID of etcd, or None if it is not running."""
        etcd = self._etcd
        process = etcd.process if etcd else None
        return process.pid if process is not None and process.poll() is None else None

    def get_pods(self) -> dict[str, ParsedStaticPod]:
        """Return the static pods by name."""
        pods, _states = self._published
        return pods

    def list_containers(self, pod: str) -> list[ContainerState]:
        """Return the containers of a pod in the order of its manifest."""
        _pods, states = self._published
        return [state for state in states if state.pod == pod]

    def read_log_tail(self, pod: str, container: str) -> str:
        """Return the end of a container's log."""
        state = next((state for state in self.list_containers(pod) if state.name == container), None)
        return _read_last_lines(Path(state.log)) if state is not None else ""

    def get_previous_container(self, state: ContainerState) -> ContainerState | None:
        """Return the instance of this container that ran before its last restart."""
        return self._published_previous.get((state.pod, state.name))

    def _sync_loop(self) -> None:
        while not self._stopping.wait(SYNC_INTERVAL):
            self._publish_uptime()
            with self._lock:
                self._sync()

    def _publish_uptime(self) -> None:
        """The uptime of this machine would hide that the host has rebooted."""
        uptime = int(time.monotonic() - self._booted_at)
        if uptime != self._published_uptime:
            self._published_uptime = uptime
            with contextlib.suppress(OSError):
                write_private_file(self.node.local_path(paths.UPTIME_FILE), f"{uptime} 0\n".encode())

    def _sync(self) -> None:
        """Start, stop or restart containers to match the manifests, and publish their state."""
        self._follow_unit()
        self._stop_requested_containers()
        self._read_manifests()
        if self._journal.is_unit_running:
            if not self._has_reached_api:
                self._has_reached_api = self._has_api_served(time.monotonic() - self._unit_started_at)
                if self._has_reached_api:
                    self._journal.log("I", "Successfully registered node", node=self.node.name)
            self._remove_outdated_pods()
            self._start_wanted_pods()
        etcd = self._etcd
        pod = self._find_etcd_pod()
        if etcd is not None and (pod is None or pod.manifest != etcd.pod.manifest):
            self._stop_process(etcd.pod.grace_seconds, self._stop_seconds)
            etcd = self._etcd = None
        if pod is not None and etcd is None:
            spec = next(container for container in pod.containers if container.name == "etcd")
            etcd = self._etcd = _EtcdContainer(pod, spec)
        if etcd is not None:
            self._keep_running(etcd)
        self._publish_state()

    def _follow_unit(self) -> None:
        """Notice and log that the unit has been stopped, started or restarted."""
        restart_marker = self.node.local_path(paths.KUBELET_RESTART_MARKER)
        is_restarted, is_stopped = restart_marker.exists(), self.is_stopped
        if is_restarted:
            restart_marker.unlink(missing_ok=True)
        if self._journal.is_unit_running and (is_stopped or is_restarted):
            self._journal.record_unit_stop()
        if not self._journal.is_unit_running and not is_stopped:
            self._unit_started_at, self._has_reached_api = time.monotonic(), False
            self._used_names.clear()
            self._journal.record_unit_start()
            self._journal.log("I", "Watching for static pod manifests", path=paths.MANIFESTS_DIR)
            self._journal.log("I", "Attempting to register node", node=self.node.name)

    def _format_pod_name(self, pod: ParsedStaticPod) -> str:
        """Return the name that a static pod has in the API."""
        return f"{pod.namespace}/{pod.name}-{self.node.name}"

    def _log_pod_event(self, message: str, pod: ParsedStaticPod, **fields: str | int) -> None:
        self._journal.log("I", message, pod=self._format_pod_name(pod), **fields)

    def _find_etcd_pod(self) -> ParsedStaticPod | None:
        for pod in self._pods.values():
            if any(_is_etcd_container(pod, container) for container in pod.containers):
                return pod
        return None

    def _read_manifests(self) -> None:
        """Parse the manifests if any has changed."""
        signatures: dict[Path, tuple[int, int, int]] = {}
        for path in sorted(self.node.local_path(paths.MANIFESTS_DIR).glob("[!.]*")):
            with contextlib.suppress(OSError):
                info = path.stat()
                signatures[path] = (info.st_ino, info.st_mtime_ns, info.st_size)
        if signatures == self._manifest_signatures:
            return
        self._manifest_signatures = signatures
        pods: dict[str, ParsedStaticPod] = {}
        for path in signatures:
            with contextlib.suppress(OSError, ValueError):
                pod = parse_manifest(path.read_text(encoding="utf-8"), self.node.root)
                pods[pod.name] = pod
        self._wanted_pods = pods

    def _is_wanted(self, pod: ParsedStaticPod) -> bool:
        wanted = self._wanted_pods.get(pod.name)
        return wanted is not None and wanted.manifest == pod.manifest

    def _remove_outdated_pods(self) -> None:
        for name, pod in list(self._pods.items()):
            if self._is_wanted(pod):
                continue
            # A real pod would start beside the containers of its predecessor, and wait for their ports.
            is_running = any(
                state.pod == name and state.state == "running" for state in self._states.values()
            )
            if not self._has_reached_api and (is_running or name in self._used_names):
                continue
            if name in self._wanted_pods:
                self._log_pod_event("Replacing a static pod whose manifest has changed", pod)
            else:
                self._log_pod_event("Stopping a static pod whose manifest is gone", pod)
            self._remove_pod(name)

    def _start_wanted_pods(self) -> None:
        """Create the new pods, and restart the stopped containers that have no process."""
        for name, pod in self._wanted_pods.items():
            if name not in self._pods:
                self._log_pod_event("Starting a static pod", pod)
                self._pods[name] = pod
            if not self._is_wanted(self._pods[name]):
                continue
            self._used_names.add(name)
            for container in pod.containers:
                key = (name, container.name)
                state = self._states.get(key)
                if state is None:
                    self._states[key] = self._make_initial_state(pod, container)
                elif state.state == "exited" and not _is_etcd_container(pod, container):
                    self._previous_containers[key] = state
                    self._states[key] = replace(
                        self._make_initial_state(pod, container), restarts=state.restarts + 1
                    )

    def _stop_requested_containers(self) -> None:
        """This is the runtime's work, so it goes on while the unit is stopped."""
        for request in self.node.local_path(paths.STOP_REQUESTS_DIR).glob("*"):
            request.unlink(missing_ok=True)
            for key, state in self._states.items():
                if state.id == request.name:
                    self._states[key] = _mark_stopped(state)

    def _make_initial_state(self, pod: ParsedStaticPod, container: StaticPodContainer) -> ContainerState:
        """Return the state of a new container. All but etcd's count as running from the start."""
        pod_dir = f"{pod.namespace}_{pod.name}-{self.node.name}_{pod.uid}"
        log_dir = self.node.local_path(f"/var/log/pods/{pod_dir}/{container.name}")
        # The numbers continue after the log files that a reboot has left.
        restarts = max(
            (int(log.stem) + 1 for log in log_dir.glob("*.log") if log.stem.isdecimal()), default=0
        )
        is_etcd = _is_etcd_container(pod, container)
        return ContainerState(
            id=secrets.token_hex(32),
            name=container.name,
            pod=pod.name,
            namespace=pod.namespace,
            image=container.image,
            state="exited" if is_etcd else "running",
            started_at="" if is_etcd else _format_time_ago(),
            grace_seconds=pod.grace_seconds,
            restarts=restarts,
            log=str(log_dir / f"{restarts}.log"),
            env=container.env,
            mounts=container.mounts,
        )

    def _remove_pod(self, pod: str) -> None:
        """Mark the containers of a pod as exited, and move them to the list of removed containers."""
        del self._pods[pod]
        pod_keys = [(pod_name, container) for pod_name, container in self._states if pod_name == pod]
        for key in pod_keys:
            state = self._states.pop(key)
            self._previous_containers.pop(key, None)
            removed = _mark_stopped(state)
            self._removed_containers = [*self._removed_containers, removed][-_MAX_REMOVED_CONTAINERS:]

    def _keep_running(self, etcd: _EtcdContainer) -> None:
        now = time.monotonic()
        if etcd.process is not None and etcd.process.poll() is not None:
            self._handle_crash(etcd, etcd.process, now)
        may_start = self._journal.is_unit_running and self._is_wanted(etcd.pod)
        if etcd.process is None and now >= etcd.next_start and may_start:
            self._start_process(etcd, now)

    def _start_process(self, etcd: _EtcdContainer, now: float) -> None:
        """Start etcd's process as a new instance of its container, with a new log file."""
        key = (etcd.pod.name, etcd.spec.name)
        state = self._states[key]
        is_restart = bool(state.started_at)
        restarts = state.restarts + 1 if is_restart else state.restarts
        log = Path(state.log).with_name(f"{restarts}.log")
        if is_restart:
            # Like the real kubelet, keep the last exited container and its log, and delete the log before
            # that.
            if previous := self._previous_containers.get(key):
                Path(previous.log).unlink(missing_ok=True)
            self._previous_containers[key] = state
        self.node.local_path(paths.DATA_DIR).mkdir(mode=0o700, parents=True, exist_ok=True)
        hang_seconds, self._next_hang_seconds = self._next_hang_seconds, 0.0
        if hang_seconds:
            self.database_lock.acquire()
        etcd.process = processes.start_process(
            list(etcd.spec.command),
            env={**self.environment, **etcd.spec.env, **self._get_start_variables(is_restart, now)},
            log=log,
            cwd=self.node.root,
        )
        self._reaper.register_process_tree(etcd.process.pid)
        etcd.started_at = now
        self._states[key] = replace(
            state,
            id=secrets.token_hex(32),
            state="running",
            created=time.time(),
            pid=etcd.process.pid,
            started_at=_format_time_ago(hang_seconds),
            finished_at="",
            restarts=restarts,
            exit_code=None,
            waiting="",
            message="",
            log=str(log),
        )
        self._log_pod_event("Container started", etcd.pod, container=etcd.spec.name, restartCount=restarts)

    def _get_start_variables(self, is_restart: bool, now: float) -> dict[str, str]:
        """Return the environment variables for the script in ``etcd_start``."""
        seconds_left = 0  # until etcd's ports are released
        if self._etcd_exited_at is not None:
            seconds_left = max(0, round(self._etcd_exited_at + self.port_release_seconds - now))
        return {"LAB_RESTARTS": str(int(is_restart)), "LAB_PORTS_TAKEN": str(seconds_left)}

    def _handle_crash(self, etcd: _EtcdContainer, process: subprocess.Popen[bytes], now: float) -> None:
        """Record that etcd has exited by itself, and schedule its restart with a growing backoff."""
        if now - etcd.started_at > _BACKOFF_RESET_SECONDS:
            etcd.failures = 0
        backoff_index = min(etcd.failures, len(RESTART_BACKOFF_SECONDS) - 1)
        etcd.next_start = now + RESTART_BACKOFF_SECONDS[backoff_index]
        etcd.failures += 1
        etcd.process = None
        self._record_exit(etcd, process, "CrashLoopBackOff")
        self._journal.log(
            "E",
            "Waiting before restarting a container that exited",
            pod=self._format_pod_name(etcd.pod),
            container=etcd.spec.name,
            reason="CrashLoopBackOff",
            backOff=f"{RESTART_BACKOFF_SECONDS[backoff_index]:g}s",
        )

    def _stop_process(self, grace: float, min_seconds: float = 0.0) -> None:
        etcd = self._etcd
        if etcd is None or etcd.process is None:
            return
        process, etcd.process = etcd.process, None
        exits_at = time.monotonic() + min_seconds
        processes.stop_process_group(process, grace)
        self._stopping.wait(exits_at - time.monotonic())  # the published state still says "running"
        self._record_exit(etcd, process, "")

    def _record_exit(
        self, etcd: _EtcdContainer, process: subprocess.Popen[bytes], waiting_reason: str
    ) -> None:
        """Clean up after etcd's process, and mark its container as exited."""
        processes.signal_group(process.pid, signal.SIGKILL)
        self._reaper.unregister_process(process.pid)
        self.database_lock.release()  # all processes of a container exit with it
        self._etcd_exited_at = time.monotonic()
        # A negative code is the signal that killed the process. Containers report that as 128 + signal.
        code = process.returncode
        exit_code = 128 - code if code < 0 else code
        if not self._stopping.is_set():  # a host that loses power logs nothing
            self._log_pod_event("Container exited", etcd.pod, container=etcd.spec.name, exitCode=exit_code)
        key = (etcd.pod.name, etcd.spec.name)
        if key in self._states:
            self._states[key] = replace(
                self._states[key],
                state="exited",
                pid=None,
                finished_at=_format_time_ago(),
                exit_code=exit_code,
                waiting=waiting_reason,
                message=_read_last_lines(Path(self._states[key].log)),
            )

    def _publish_state(self) -> None:
        """Publish the state for other threads, and write it to the host's files if it has changed."""
        states = tuple(self._states.values())
        previous = dict(self._previous_containers)
        self._published = (dict(self._pods), states)
        self._published_previous = previous
        # Sort the newest first, as crictl does.
        all_states = tuple(
            sorted((*states, *previous.values(), *self._removed_containers), key=lambda state: -state.created)
        )
        if all_states != self._last_written:
            self._last_written = all_states
            listed = [replace(state, pod=f"{state.pod}-{self.node.name}") for state in all_states]
            text = json.dumps({"containers": [asdict(state) for state in listed]})
            lines = (
                f"{container.id} {container.state} {container.name} {container.pod} {container.namespace}\n"
                for container in listed
            )
            with contextlib.suppress(OSError):
                write_private_file(self.node.local_path(paths.CONTAINERS_FILE), "".join(lines).encode())
                write_private_file(self.node.local_path(paths.KUBELET_STATE_FILE), text.encode())


def _mark_stopped(state: ContainerState) -> ContainerState:
    return replace(state, state="exited", pid=None, finished_at=_format_time_ago(), exit_code=0, waiting="")


def _is_etcd_container(pod: ParsedStaticPod, container: StaticPodContainer) -> bool:
    return (pod.namespace, container.name) == ("openshift-etcd", "etcd")


def _read_last_lines(log: Path) -> str:
    # Like the real kubelet, limit the termination message to 2048 bytes and 80 lines.
    try:
        with log.open("rb") as file:
            file.seek(max(0, log.stat().st_size - 2048))
            return "\n".join(file.read().decode("utf-8", "replace").splitlines()[-80:])
    except OSError:
        return ""


def _format_time_ago(seconds: float = 0.0) -> str:
    """Return the timestamp of ``seconds`` ago, which by default is now."""
    return format_timestamp(time.time() - seconds)
