"""Builds a member's probe from its saved pod and logs, as it is built through the API without SSH."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.probes.host_evidence import HostEvidence
from etcdtui.model.cluster.probes.probe import HostInspection, MemberProbeResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.logs.request import LogSource
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.monitoring.logs.saved_file import READ_ERRORS, read_last_lines
from etcdtui.monitoring.saved.files import SavedFiles
from etcdtui.openshift import pod_containers
from etcdtui.openshift.host.probe_output import parse_machine_of_node
from etcdtui.openshift.logs.api_requests import LOST_LOG_PREFIX
from etcdtui.openshift.logs.saved_layout import SavedLog
from etcdtui.openshift.must_gather.layout import FileRole
from etcdtui.openshift.must_gather.saved_api import SavedApi

_SILENT_KUBELET_REASONS = ("unreachable", "NodeStatusUnknown")


def build_probe(
    view: ClusterView,
    row: MemberHealth,
    pod: Mapping[str, Any],
    api: SavedApi,
    files: SavedFiles,
    logs: Sequence[SavedLog],
) -> MemberProbeResult:
    """``pod`` is empty if the member's was not saved."""
    name = row.member.name
    probe = MemberProbeResult(view.now, duration=0.0)
    if not name or not view.is_name_owner(row.member):
        return probe
    if not isinstance(view.platform.machines, Unknown):
        probe = replace(probe, machine=parse_machine_of_node(api.list_objects("machines"), name))
    node = get_seen(view.platform.find_node(name), None)
    if node is not None and not node.ready and node.reason in _SILENT_KUBELET_REASONS:
        # The pod's status is the last one that the kubelet posted.
        return replace(
            probe, own_host_problem=SourceFailure(Fault.KUBELET, f"The kubelet of {name} is silent.")
        )
    if not pod:
        return probe
    own_logs = [log for log in logs if log.host == name and log.path.parent.name != "rotated"]
    outputs = [
        _read_output(log, pod_containers.MAX_REQUESTED_LOG_LINES) if log else ""
        for source in (LogSource.ETCD, LogSource.PREVIOUS)
        for log in [next((log for log in own_logs if log.source is source), None)]
    ]
    inspection = HostInspection(
        name,
        runtime_responded=True,
        has_host_access=False,
        containers=pod_containers.parse_pod_containers(pod, outputs, view.now),
    )
    evidence = None if row.is_voting else _collect_evidence(name, pod, files)
    return replace(probe, own_host=inspection, host_evidence=evidence)


def _collect_evidence(node: str, pod: Mapping[str, Any], files: SavedFiles) -> HostEvidence:
    paths: dict[str, Path] = {file.name: path for path, file in files.select(FileRole.CONTAINER_LOG).items()}
    containers = []
    for container in pod_containers.list_pod_containers(pod):
        path = paths.get(f"{node}/{container.name}")
        log = SavedLog(path, node, packed=files.packed[path]) if path else None
        output = _read_output(log, pod_containers.LAST_OUTPUT_LINES) if log else ""
        containers.append(replace(container, last_lines=pod_containers.parse_last_output(output)))
    return HostEvidence(tuple(containers))


def _read_output(log: SavedLog, line_count: int) -> str:
    with suppress(*READ_ERRORS):  # Reading the whole log reports it.
        lines = read_last_lines(log, line_count)
        return "\n".join(line for line in lines if not line.startswith(LOST_LOG_PREFIX))
    return ""
