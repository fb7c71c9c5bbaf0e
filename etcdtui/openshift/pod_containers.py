"""State of etcd's containers from its pod and logs, for hosts without access to the container runtime."""

from collections.abc import Mapping, Sequence
from typing import Any

from etcdtui.etcd.logs.line_formats import PANIC_PREFIXES
from etcdtui.etcd.logs.quotes import quote_log_message, quote_log_text
from etcdtui.model.cluster.probes.host_evidence import PodContainer
from etcdtui.model.cluster.probes.probe import ContainerInfo
from etcdtui.openshift.host.container_log import add_log, drop_stale_signatures
from etcdtui.openshift.json_values import count_at, dict_at, dicts_at, parse_timestamp, text_at, value_at
from etcdtui.text import sanitize

CONTAINER_NAME = "etcd"
MAX_REQUESTED_LOG_LINES = 2000
MAX_POD_CONTAINERS = 12
LAST_OUTPUT_LINES = 5


def build_log_queries() -> tuple[tuple[tuple[str, str], ...], tuple[tuple[str, str], ...]]:
    """Return the queries for the log of the current container and of the previous one."""
    current = (("container", CONTAINER_NAME), ("tailLines", str(MAX_REQUESTED_LOG_LINES)))
    return current, (*current, ("previous", "true"))


def parse_pod_containers(
    pod: Mapping[str, Any], logs: Sequence[str], now: float
) -> tuple[ContainerInfo, ...]:
    """Return etcd's containers, newest first.

    ``logs`` are the responses to ``build_log_queries``, and ``now`` is in epoch seconds.
    """
    statuses = dicts_at(pod, "status", "containerStatuses")
    container = next((status for status in statuses if status.get("name") == CONTAINER_NAME), None)
    return drop_stale_signatures(_parse_runs(container, logs, now), now) if container else ()


def list_latest_runs(pod: Mapping[str, Any], now: float) -> tuple[str, tuple[ContainerInfo, ...]]:
    """Return the name of the container that keeps a pod from being ready, and its runs, newest first.

    That is the first one that is not ready, with etcd before its sidecars. Only its status is read.
    """
    statuses = sorted(
        dicts_at(pod, "status", "containerStatuses"), key=lambda status: status.get("name") != CONTAINER_NAME
    )
    for status in (*dicts_at(pod, "status", "initContainerStatuses"), *statuses):
        if status.get("ready") is not True:
            return sanitize(text_at(status, "name"), 63), _parse_runs(status, ("", ""), now)
    return "", ()


def _parse_runs(container: Mapping[str, Any], logs: Sequence[str], now: float) -> tuple[ContainerInfo, ...]:
    state = dict_at(container, "state")
    last_terminated = dict_at(container, "lastState", "terminated")
    attempt = count_at(container, "restartCount")
    current_log, previous_log = logs[0], logs[1]
    containers = []
    # No current container: the previous one is the newest, and has the log
    if "waiting" in state:
        previous_log = current_log or previous_log
    else:
        terminated = dict_at(state, "terminated")
        running = {"containerID": container.get("containerID", ""), **dict_at(state, "running")}
        containers.append(
            _parse_container(terminated or running, current_log, attempt, now, running=not terminated)
        )
    if last_terminated:
        containers.append(
            _parse_container(last_terminated, previous_log, max(0, attempt - 1), now, running=False)
        )
    return tuple(containers)


def _parse_container(
    state: Mapping[str, Any], log: str, attempt: int, now: float, running: bool
) -> ContainerInfo:
    """Describe one container from its ``running`` or ``terminated`` state in the pod, and from its log."""
    code = state.get("exitCode")
    container = ContainerInfo(
        id=sanitize(str(state.get("containerID", "")).rpartition("/")[2], 64),
        state="running" if running else "exited",
        attempt=attempt,
        exit_code=None if running or not isinstance(code, int) else code,
        started=parse_timestamp(state.get("startedAt")),
        finished=parse_timestamp(state.get("finishedAt")),
        reason=sanitize(str(state.get("reason") or ""), 60),
    )
    return add_log(container, log.splitlines() or _read_termination_log(state), now)


def _read_termination_log(state: Mapping[str, Any]) -> list[str]:
    """Return the end of a failed container's log, which the kubelet copies into its status."""
    if state.get("reason") not in ("Error", "OOMKilled"):  # otherwise, the message is the runtime's own
        return []
    lines = text_at(state, "message").splitlines()
    # The copy may start inside a line. Without its level, a harmless one could be taken for the cause.
    is_cut = len(lines) > 1 and lines[0].endswith("}") and not lines[0].startswith(("{", *PANIC_PREFIXES))
    return lines[1:] if is_cut else lines


def list_pod_containers(pod: Mapping[str, Any]) -> tuple[PodContainer, ...]:
    """Return all containers of the pod without their output, init containers first."""
    containers = [
        _parse_container_status(status, is_init=key == "initContainerStatuses")
        for key in ("initContainerStatuses", "containerStatuses")
        for status in dicts_at(pod, "status", key)
    ]
    return tuple(containers[:MAX_POD_CONTAINERS])


def parse_last_output(log: str) -> tuple[str, ...]:
    lines = [line for line in log.splitlines() if line.strip()]
    return tuple(map(quote_log_message, lines[-LAST_OUTPUT_LINES:]))


def _parse_container_status(status: Mapping[str, Any], *, is_init: bool) -> PodContainer:
    """Describe a container from its status. One that is waiting has the exit code of its last run."""
    if value_at(status, "state", "running") is not None:
        state, last_run = "running", value_at(status, "state", "running")
    elif value_at(status, "state", "terminated") is not None:
        state, last_run = "exited", value_at(status, "state", "terminated")
    else:
        state, last_run = "waiting", value_at(status, "lastState", "terminated")
    reason, message = (text_at(status, "state", "waiting", key) for key in ("reason", "message"))
    if reason in ("", "CrashLoopBackOff") and last_run:  # the last run says more than the back-off does
        reason, message = text_at(last_run, "reason"), text_at(last_run, "message")
    exit_code, restarts = value_at(last_run, "exitCode"), status.get("restartCount")
    return PodContainer(
        name=sanitize(text_at(status, "name"), 63),
        state=state,
        is_init=is_init,
        restarts=restarts if isinstance(restarts, int) else 0,
        exit_code=exit_code if isinstance(exit_code, int) else None,
        reason=sanitize(reason, 60),
        message=quote_log_text(message.strip()),
        created=parse_timestamp(value_at(last_run, "startedAt")),
    )
