"""Requests that read the logs through the Kubernetes API, as oc logs and oc adm node-logs do."""

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import quote

from etcdtui.etcd.logs.line_formats import parse_log_time
from etcdtui.openshift.etcd_pod import NAMESPACE, format_pod_name
from etcdtui.openshift.logs.host_commands import LogStream, LogWindow, format_whole_second

LOST_LOG_PREFIX = "unable to retrieve container logs for "  # the kubelet sends this with status 200
UNSERVED_LOG_REASON = "The API does not serve the logs of removed containers, as after a reboot. Use SSH."
_CONTAINER_NAME = "etcd"
_REMOVED_CONTAINER_REASON = "ContainerStatusUnknown"


def format_pod_path(node: str) -> str:
    return f"/api/v1/namespaces/{NAMESPACE}/pods/{quote(format_pod_name(node), safe='')}"


def list_pod_streams(pod: Mapping[str, Any], container: str = _CONTAINER_NAME) -> tuple[LogStream, ...]:
    """Return the logs of a container that the kubelet still has, oldest first."""
    statuses = (pod.get("status") or {}).get("containerStatuses") or []
    status: Mapping[str, Any] = next((item for item in statuses if item.get("name") == container), {})
    state = status.get("state") or {}
    streams = []
    previous = (status.get("lastState") or {}).get("terminated")
    if previous and previous.get("reason") != _REMOVED_CONTAINER_REASON:
        streams.append(
            LogStream(
                _get_container_id(previous),
                is_growing=False,
                is_previous=True,
                started_at=_get_start_time(previous),
            )
        )
    if "running" in state or "terminated" in state:  # A waiting container has no log of its own yet.
        started_at = _get_start_time(state.get("running") or state.get("terminated") or {})
        streams.append(
            LogStream(_get_container_id(status), is_growing="running" in state, started_at=started_at)
        )
    if streams and (status.get("restartCount") or 0) >= len(streams):
        streams[0] = replace(streams[0], has_unserved_past=True)
    return tuple(streams)


def _get_start_time(state: Mapping[str, Any]) -> float | None:
    return parse_log_time(str(state.get("startedAt", "")))


def _get_container_id(status: Mapping[str, Any]) -> str:
    return str(status.get("containerID", "")).rpartition("/")[2]


def build_log_request(node: str, stream: LogStream, window: LogWindow) -> tuple[str, list[tuple[str, str]]]:
    """Return the path and the query for a log. For a journal, they ignore the start of the window."""
    max_lines = str(window.max_lines)
    if stream.is_journal:
        # Older and newer kubelets of OpenShift have different names for the same parameters.
        query = [("unit", stream.name), ("query", stream.name), ("tail", max_lines), ("tailLines", max_lines)]
        return f"/api/v1/nodes/{quote(node, safe='')}/proxy/logs/journal", query
    query = [("container", _CONTAINER_NAME), ("timestamps", "true"), ("tailLines", max_lines)]
    if stream.is_previous:
        query.append(("previous", "true"))
    if window.since is not None:
        query.append(("sinceTime", format_whole_second(window.since)))
    elif window.span_seconds is not None:
        query.append(("sinceSeconds", str(math.ceil(window.span_seconds))))
    return f"{format_pod_path(node)}/log", query
