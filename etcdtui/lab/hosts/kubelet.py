"""A simulated kubelet that watches the host's manifests directory and runs a real etcd from its manifest.

Only the member's ``etcd`` container has a process. The others count as running while their pod exists.
"""

from __future__ import annotations

import contextlib
import json
import secrets
import signal
import subprocess
import threading
import time
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from etcdtui.children import processes
from etcdtui.children.reaper import Reaper
from etcdtui.lab import paths as places
from etcdtui.lab.hosts.certificates import write_private
from etcdtui.lab.hosts.database_lock import DatabaseLock
from etcdtui.lab.hosts.pod import Container, Pod, parse
from etcdtui.lab.metadata import written
from etcdtui.lab.paths import Node

_INSTALLER = ("installer", "installer")  # pod and container
POLL = 0.2
BACKOFF = (1.0, 2.0, 4.0, 8.0, 10.0)
_STARTED = "kubelet-started"  # systemctl writes this marker too
_SETTLED = 20.0  # a container that ran this long is restarted without a delay


@dataclass(frozen=True, slots=True)
class ContainerState:
    """The state of a container, from which crictl and the API build their output."""

    id: str
    name: str
    pod: str
    namespace: str
    image: str
    state: str  # "running" or "exited"
    created: float = field(default_factory=time.monotonic)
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
class _Run:
    """etcd's container, the only one that has a process."""

    pod: Pod
    spec: Container
    process: subprocess.Popen[bytes] | None = None
    since: float = 0.0
    next_start: float = 0.0
    failures: int = 0


class Kubelet:
    """Watches one host's manifests and runs their containers, each with ``environment``.

    ``port_release_seconds`` is how long etcd's ports stay in use after it exits (TIME-WAIT). On a real host
    that is 60 s, and etcd's container waits for them.
    """

    def __init__(
        self, node: Node, environment: Mapping[str, str], reaper: Reaper, ports_taken: float = 0.0
    ) -> None:
        self.node = node
        self.ports_taken = ports_taken
        self._etcd_ended: float | None = None
        self.database_lock = DatabaseLock(node.at(places.DATABASE))
        self._hangs = 0.0  # how long the next start appears to have hung; 0 for a normal start
        self.environment = environment
        self._reaper = reaper
        self._lock = threading.RLock()
        self._seen: dict[Path, tuple[int, int, int]] = {}
        self._pods: dict[str, Pod] = {}
        self._states: dict[tuple[str, str], ContainerState] = {}
        self._gone: list[ContainerState] = []
        # The last exited instance of each running container
        self._before: dict[tuple[str, str], ContainerState] = {}
        self._run: _Run | None = None
        self._written: tuple[ContainerState, ...] | None = None
        # Readers never wait for the lock, because stopping a frozen container takes its whole grace period.
        self._published: tuple[dict[str, Pod], tuple[ContainerState, ...]] = ({}, ())
        self._published_before: dict[tuple[str, str], ContainerState] = {}
        self._stopped = node.at(places.KUBELET_STOPPED)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._watch, name=f"kubelet-{node.name}", daemon=True)

    def start(self) -> None:
        """Start watching the manifests."""
        self._start_unit()
        self._thread.start()

    def _start_unit(self) -> None:
        self._stopped.unlink(missing_ok=True)
        self._stopped.with_name(_STARTED).touch()

    def consume_start(self) -> bool:
        """Return whether the unit was started or restarted since the last call."""
        try:
            self._stopped.with_name(_STARTED).unlink()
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

    def hold(self, held: bool) -> None:
        """Stop etcd's container and the kubelet unit, or start that unit again."""
        with self._lock:
            if held:
                self._stopped.touch()
                self._stop_process(self._run.pod.grace if self._run else 0)
            else:
                self._start_unit()
            if self._run is not None:
                self._run.next_start, self._run.failures = 0.0, 0
            self._sync()

    def restart(self, hangs: float = 0.0) -> None:
        """Restart etcd's process.

        With ``hang_seconds``, etcd waits for its locked database, and its container reports that it has
        already been running for that long.
        """
        with self._lock:
            self._stop_process(self._run.pod.grace if self._run else 0)
            self._hangs = hangs
            self._sync()

    def start_installer(self) -> None:
        """Show a running container of the etcd operator's installer pod."""
        with self._lock:
            self._states[_INSTALLER] = ContainerState(
                secrets.token_hex(32), *_INSTALLER, "openshift-etcd", "localhost/operator:lab", "running"
            )
            self._write()

    def end_installer(self) -> None:
        with self._lock:
            if self._states.pop(_INSTALLER, None) and not self._stopping.is_set():
                self._write()

    @property
    def held(self) -> bool:
        """Whether the unit is stopped, as after ``systemctl stop kubelet``.

        Running containers keep running, but none is started.
        """
        return self._stopped.exists()

    @property
    def stopped_at(self) -> float | None:
        """When the unit was stopped, in epoch seconds, or None while it is running."""
        try:
            return self._stopped.stat().st_mtime
        except OSError:
            return None

    @property
    def pid(self) -> int | None:
        """The process ID of etcd, or None if it is not running."""
        run = self._run
        process = run.process if run else None
        return process.pid if process is not None and process.poll() is None else None

    def pods(self) -> dict[str, Pod]:
        """Return the static pods by name."""
        return self._published[0]

    def containers(self, pod: str) -> list[ContainerState]:
        """Return the containers of a pod in the order of its manifest."""
        return [state for state in self._published[1] if state.pod == pod]

    def last_words(self, pod: str, container: str) -> str:
        """Return the end of a container's log."""
        state = next((state for state in self.containers(pod) if state.name == container), None)
        return _last_lines(Path(state.log)) if state is not None else ""

    def previous(self, state: ContainerState) -> ContainerState | None:
        """Return the instance of this container that ran before its last restart."""
        return self._published_before.get((state.pod, state.name))

    def _watch(self) -> None:
        while not self._stopping.wait(POLL):
            with self._lock:
                self._sync()

    def _sync(self) -> None:
        self._read_manifests()
        run = self._run
        pod = next((p for p in self._pods.values() if any(_is_member(p, c) for c in p.containers)), None)
        if run is not None and (pod is None or pod.source != run.pod.source):
            self._stop_process(run.pod.grace)
            run = self._run = None
        if pod is not None and run is None:
            spec = next(c for c in pod.containers if c.name == "etcd")
            run = self._run = _Run(pod, spec)
        if run is not None:
            self._keep_running(run)
        self._write()

    def _read_manifests(self) -> None:
        stamps: dict[Path, tuple[int, int, int]] = {}
        for path in sorted(self.node.at(places.MANIFESTS).glob("*.yaml")):
            with contextlib.suppress(OSError):
                info = path.stat()
                stamps[path] = (info.st_ino, info.st_mtime_ns, info.st_size)
        if stamps == self._seen:
            return
        self._seen = stamps
        pods: dict[str, Pod] = {}
        for path in stamps:
            with contextlib.suppress(OSError, ValueError):
                pod = parse(path.read_text(encoding="utf-8"), self.node.root)
                pods[pod.name] = pod
        for name in self._pods.keys() - pods.keys():
            self._drop(name)
        for name, pod in pods.items():
            known = self._pods.get(name)
            if known is None or known.source != pod.source:
                self._drop(name)
                for container in pod.containers:
                    self._states[name, container.name] = self._fresh(pod, container)
        self._pods = pods

    def _fresh(self, pod: Pod, container: Container) -> ContainerState:
        folder = f"{pod.namespace}_{pod.name}-{self.node.name}_{pod.uid}"
        return ContainerState(
            id=secrets.token_hex(32),
            name=container.name,
            pod=pod.name,
            namespace=pod.namespace,
            image=container.image,
            state="exited" if _is_member(pod, container) else "running",
            started_at="" if _is_member(pod, container) else _now(),
            log=str(self.node.at(f"/var/log/pods/{folder}/{container.name}/0.log")),
            env=container.env,
            mounts=container.mounts,
        )

    def _drop(self, pod: str) -> None:
        for key in [key for key in self._states if key[0] == pod]:
            state = self._states.pop(key)
            self._before.pop(key, None)
            gone = replace(state, state="exited", pid=None, finished_at=_now(), exit_code=0, waiting="")
            self._gone = [*self._gone[-19:], gone]

    def _keep_running(self, run: _Run) -> None:
        now = time.monotonic()
        if run.process is not None and run.process.poll() is not None:
            self._ended(run, run.process, now)
        if run.process is None and now >= run.next_start and not self.held:
            self._start_process(run, now)

    def _start_process(self, run: _Run, now: float) -> None:
        key = (run.pod.name, run.spec.name)
        state = self._states[key]
        restarts = state.restarts + (1 if state.started_at else 0)
        log = Path(state.log).with_name(f"{restarts}.log")
        if state.started_at:
            # Like the real kubelet, keep the last exited container and its log.
            self._before[key] = state
            log.with_name(f"{restarts - 2}.log").unlink(missing_ok=True)
        self.node.at(places.DATA).mkdir(mode=0o700, parents=True, exist_ok=True)
        hangs, self._hangs = self._hangs, 0.0
        if hangs:
            self.database_lock.take()
        run.process = processes.start(
            list(run.spec.command),
            env={**self.environment, **run.spec.env, **self._start_of_etcd(restarts, now)},
            log=log,
            cwd=self.node.root,
        )
        self._reaper.family(run.process.pid)
        run.since = now
        self._states[key] = replace(
            state,
            id=secrets.token_hex(32),
            state="running",
            created=time.monotonic(),
            pid=run.process.pid,
            started_at=_now(hangs),
            finished_at="",
            restarts=restarts,
            exit_code=None,
            waiting="",
            message="",
            log=str(log),
        )

    def _start_of_etcd(self, restarts: int, now: float) -> dict[str, str]:
        """Return the environment variables for the script in ``etcd_start``."""
        ended = self._etcd_ended
        taken = 0 if ended is None else max(0, round(ended + self.ports_taken - now))
        return {"LAB_RESTARTS": str(restarts), "LAB_PORTS_TAKEN": str(taken)}

    def _ended(self, run: _Run, process: subprocess.Popen[bytes], now: float) -> None:
        if now - run.since > _SETTLED:
            run.failures = 0
        run.next_start = now + BACKOFF[min(run.failures, len(BACKOFF) - 1)]
        run.failures += 1
        run.process = None
        self._record_exit(run, process, "CrashLoopBackOff")

    def _stop_process(self, grace: float) -> None:
        run = self._run
        if run is None or run.process is None:
            return
        process, run.process = run.process, None
        processes.stop(process, grace)
        self._record_exit(run, process, "")

    def _record_exit(self, run: _Run, process: subprocess.Popen[bytes], waiting: str) -> None:
        processes.signal_group(process.pid, signal.SIGKILL)
        self._reaper.forget(process.pid)
        self.database_lock.release()  # all processes of a container exit with it
        self._etcd_ended = time.monotonic()
        code = process.returncode
        key = (run.pod.name, run.spec.name)
        if key in self._states:
            self._states[key] = replace(
                self._states[key],
                state="exited",
                pid=None,
                finished_at=_now(),
                exit_code=128 - code if code < 0 else code,
                waiting=waiting,
                message=_last_lines(Path(self._states[key].log)),
            )

    def _write(self) -> None:
        states = tuple(self._states.values())
        before = dict(self._before)
        self._published, self._published_before = (dict(self._pods), states), before
        # Sort the newest first, as crictl does.
        known = tuple(sorted((*states, *before.values(), *self._gone), key=lambda state: -state.created))
        if known != self._written:
            self._written = known
            text = json.dumps({"containers": [asdict(state) for state in known]})
            lines = (f"{s.id} {s.state} {s.name} {s.pod} {s.namespace}\n" for s in known)
            with contextlib.suppress(OSError):
                write_private(self.node.at(places.CONTAINERS), "".join(lines).encode())
                write_private(self.node.at(places.KUBELET_STATE), text.encode())


def _is_member(pod: Pod, container: Container) -> bool:
    return (pod.namespace, container.name) == ("openshift-etcd", "etcd")


def _last_lines(log: Path) -> str:
    # Like the real kubelet, limit the termination message to 2048 bytes and 80 lines.
    try:
        with log.open("rb") as file:
            file.seek(max(0, log.stat().st_size - 2048))
            return "\n".join(file.read().decode("utf-8", "replace").splitlines()[-80:])
    except OSError:
        return ""


def _now(ago: float = 0.0) -> str:
    return written(time.time() - ago)
