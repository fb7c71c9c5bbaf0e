"""Finds the container for ``pods/exec`` and ``pods/log``, and checks whether it still runs."""

import re
import time
from collections.abc import Callable, Mapping, Sequence
from http import HTTPStatus
from pathlib import Path

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.files.crictl import LogTimes, format_log_lines, parse_time
from etcdtui.lab.hosts import debug_pods
from etcdtui.lab.hosts.containers import ContainerCommand, prepare_container_command
from etcdtui.lab.hosts.fleet import LabHost, PowerState
from etcdtui.lab.object_store import (
    LabApiError,
    make_bad_request_error,
    make_not_found_error,
    make_unknown_path_error,
)

_PATH_PATTERN = re.compile(r"/api/v1/namespaces/([^/]+)/pods/([^/]+)/(?:exec|log)\Z")
_ETCD_NAMESPACE = "openshift-etcd"


def resolve_exec_target(
    lab: LabObjects, path: str, container: str, argv: Sequence[str]
) -> tuple[ContainerCommand, Callable[[], bool]]:
    """Return the command as it runs in its container, and a function that tells whether that container is
    still running.

    Raises LabApiError.
    """
    match = _PATH_PATTERN.match(path)
    if match is None:
        raise make_unknown_path_error()
    if not argv:
        raise make_bad_request_error("you must specify at least one command for the container")
    namespace, pod = match.groups()
    debug_pod = lab.pods.find(namespace, pod)
    if debug_pod is not None:
        if not debug_pod.is_running:
            text = f"cannot exec into a container in a completed pod; current phase is {debug_pod.phase}"
            raise make_bad_request_error(text)
        _require_reachable_kubelet(debug_pod.host)
        return debug_pods.prepare_pod_command(debug_pod, argv)
    host = _find_etcd_pod_host(lab, pod)
    if namespace != _ETCD_NAMESPACE or host is None or "etcd" not in host.kubelet.get_pods():
        raise make_not_found_error("pods", pod)
    return _enter_etcd_container(host, pod, container, argv)


def read_container_log(lab: LabObjects, path: str, query: Mapping[str, str]) -> str:
    """Return the log of a container in the etcd pod, or of its previous instance. Raises LabApiError."""
    match = _PATH_PATTERN.match(path)
    if match is None:
        raise make_not_found_error("pods", path)
    _namespace, pod = match.groups()
    host = _find_etcd_pod_host(lab, pod)
    if host is None or "etcd" not in host.kubelet.get_pods():
        raise make_not_found_error("pods", pod)
    _require_reachable_kubelet(host)
    name = query.get("container", "")
    state = next((state for state in host.kubelet.list_containers("etcd") if state.name == name), None)
    # While a container waits for its restart, its last run is the previous one.
    if state is not None and query.get("previous") == "true" and not state.waiting:
        state = host.kubelet.get_previous_container(state)
    if state is None:
        raise make_bad_request_error(f'previous terminated container "{name}" in pod "{pod}" not found')
    try:
        lines = Path(state.log).read_text(encoding="utf-8", errors="replace").splitlines(keepends=True)
    except OSError:
        return ""
    timed_lines = list(map(LogTimes(state.started_at).add_time, lines))
    if query.get("tailLines"):
        timed_lines = timed_lines[-int(query["tailLines"]) :]
    return format_log_lines(timed_lines, _parse_log_start(query), query.get("timestamps") == "true")


def _parse_log_start(query: Mapping[str, str]) -> float:
    """Return the time from which a log is requested, in epoch seconds. Raises LabApiError."""
    try:
        if "sinceSeconds" in query:
            return time.time() - int(query["sinceSeconds"])
        return parse_time(query["sinceTime"]) if "sinceTime" in query else 0.0
    except ValueError as error:
        raise make_bad_request_error(str(error)) from error


def _find_etcd_pod_host(lab: LabObjects, pod: str) -> LabHost | None:
    """Return the host that an etcd pod is named after, or None."""
    return next((host for host in lab.list_cluster_hosts() if pod == f"etcd-{host.node.name}"), None)


def _enter_etcd_container(
    host: LabHost, pod: str, container: str, argv: Sequence[str]
) -> tuple[ContainerCommand, Callable[[], bool]]:
    """Return the command for a container of the etcd pod, and a function that tells whether it still runs."""
    _require_reachable_kubelet(host)
    states = host.kubelet.list_containers("etcd")
    # Like the real server, default to the first container.
    target = next((state for state in states if state.name == (container or states[0].name)), None)
    if target is None:
        raise make_bad_request_error(f"container {container} is not valid for pod {pod}")
    if target.state != "running":
        text = f'Internal error occurred: unable to upgrade connection: container not found ("{target.name}")'
        raise LabApiError(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", text)

    def is_running() -> bool:
        current_states = host.kubelet.list_containers("etcd")
        return host.power is PowerState.ON and any(
            current.id == target.id and current.state == "running" for current in current_states
        )

    return prepare_container_command(host, target, argv), is_running


def _require_reachable_kubelet(host: LabHost) -> None:
    """Raise LabApiError if the kubelet does not accept connections. The API reports an internal error."""
    if host.power is not PowerState.ON or not host.serving:
        text = "error dialing backend: dial tcp 127.0.0.1:10250: connect: connection refused"
        raise LabApiError(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", text)
