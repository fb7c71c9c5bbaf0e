"""State of etcd's containers from its pod and logs, for hosts without access to the container runtime."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from etcdtui.etcd.log_signatures import recognise, spoken
from etcdtui.model.cluster.probe import ContainerSeen
from etcdtui.openshift.host.etcd_startup import own_url, startup
from etcdtui.openshift.host.probe_output import SHOWN, speaking
from etcdtui.openshift.json_values import moment
from etcdtui.text import clean

NAME = "etcd"
LINES = 2000


def queries() -> tuple[tuple[tuple[str, str], ...], tuple[tuple[str, str], ...]]:
    """Return the queries for the log of the current container and of the previous one."""
    now = (("container", NAME), ("tailLines", str(LINES)))
    return now, (*now, ("previous", "true"))


def containers_of(pod: Mapping[str, Any], logs: Sequence[str], now: float) -> tuple[ContainerSeen, ...]:
    """Return etcd's containers, newest first.

    ``logs`` are the responses to ``build_log_queries``, and ``now`` is in epoch seconds.
    """
    statuses = (pod.get("status") or {}).get("containerStatuses") or []
    container = next((status for status in statuses if status.get("name") == NAME), None)
    if container is None:
        return ()
    state, before = container.get("state") or {}, (container.get("lastState") or {}).get("terminated")
    attempt, current, former = int(container.get("restartCount") or 0), logs[0], logs[1]
    containers = []
    # No current container: the previous one is the newest, and has the log
    if "waiting" in state:
        former = current or former
    else:
        ended = state.get("terminated")
        running = {"containerID": container.get("containerID", ""), **(state.get("running") or {})}
        containers.append(_container(ended or running, current, attempt, now, ended is None))
    if before:
        containers.append(_container(before, former, max(0, attempt - 1), now, running=False))
    return speaking(tuple(containers), now)


def _container(state: Mapping[str, Any], log: str, attempt: int, now: float, running: bool) -> ContainerSeen:
    lines = [line for line in log.splitlines() if line.strip()]
    code = state.get("exitCode")
    return ContainerSeen(
        id=clean(str(state.get("containerID", "")).rpartition("/")[2], 64),
        state="running" if running else "exited",
        attempt=attempt,
        exit_code=None if running or not isinstance(code, int) else code,
        started=moment(state.get("startedAt")),
        reason=clean(str(state.get("reason") or ""), 60),
        last_lines=tuple(clean(spoken(line), 300) for line in lines[-SHOWN:]),
        signatures=recognise(lines, running=running, now=now),
        startup=startup(lines),
        peer_url=clean(own_url(lines), 200),
    )
