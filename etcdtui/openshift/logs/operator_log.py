"""Where the etcd operator's log is: in the API, on a host and in a must-gather. No I/O."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any
from urllib.parse import quote

from etcdtui.openshift.json_values import text_at
from etcdtui.openshift.logs.api_requests import list_pod_streams
from etcdtui.openshift.logs.host_commands import POD_LOGS_DIRECTORY
from etcdtui.openshift.must_gather.written_layout import make_file_name
from etcdtui.openshift.operator_activity import NAMESPACE
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

PODS_PATH = f"/api/v1/namespaces/{NAMESPACE}/pods"
_CONTAINER = "etcd-operator"
_FILE_PATTERN = re.compile(rf"^/.*/{NAMESPACE}_([^/_\n]+)_[^/\n]+/{_CONTAINER}/\d+\.log$", re.MULTILINE)
_STREAM_TAG_PATTERN = re.compile(r"^(\S+) std(?:out|err) [FP] ")


def list_log_requests(
    pods: Iterable[Mapping[str, Any]], max_lines: int
) -> Iterator[tuple[str, str, list[tuple[str, str]]]]:
    """Yield the path in a must-gather, the path in the API and the query for each log of these pods."""
    query = [("container", _CONTAINER), ("timestamps", "true"), ("tailLines", str(max_lines))]
    for pod in pods:
        name = text_at(pod, "metadata", "name")
        for stream in reversed(list_pod_streams(pod, _CONTAINER)):
            yield (
                _format_saved_path(name, is_previous=stream.is_previous),
                f"{PODS_PATH}/{quote(name, safe='')}/log",
                [*query, ("previous", "true")] if stream.is_previous else query,
            )


def build_list_command(layout: Layout) -> tuple[str, ...]:
    script, directory = load_script("logs/operator_files"), layout.resolve(POD_LOGS_DIRECTORY)
    return (*layout.sudo, "sh", "-c", script, "etcdtui-operator-logs", directory)


def parse_file_list(output: str) -> dict[str, str]:
    """Return the files that ``build_list_command`` found, by their paths in a must-gather."""
    files, pods = {}, set()
    for match in _FILE_PATTERN.finditer(output):
        files[_format_saved_path(match[1], is_previous=match[1] in pods)] = match[0]
        pods.add(match[1])
    return files


def remove_stream_tag(line: str) -> str:
    """Turn a line of the runtime's file into one as the API serves it."""
    return _STREAM_TAG_PATTERN.sub(r"\1 ", line)


def _format_saved_path(pod: str, *, is_previous: bool) -> str:
    name = "previous" if is_previous else "current"
    return f"namespaces/{NAMESPACE}/pods/{make_file_name(pod)}/{_CONTAINER}/{_CONTAINER}/logs/{name}.log"
