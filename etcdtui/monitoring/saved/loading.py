"""Makes a view from a must-gather, from saved objects, or from the archive of etcdtui gather."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import urlsplit

from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.cluster.measurements.prometheus_data import PrometheusData
from etcdtui.model.cluster.member_state import MemberState, build_member_rows
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.origin import Origin, OriginKind
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.gather.view_file import decode_view
from etcdtui.monitoring.logs.saved_file import READ_ERRORS
from etcdtui.monitoring.logs.saved_logs import describe_log_files
from etcdtui.monitoring.saved import contents
from etcdtui.monitoring.saved.files import SavedFiles, find_saved_files
from etcdtui.monitoring.saved.log_review import add_log_review
from etcdtui.monitoring.saved.probes import build_probe
from etcdtui.openshift import api_objects
from etcdtui.openshift.etcd_pod import format_pod_name
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at
from etcdtui.openshift.logs.saved_layout import SavedLog
from etcdtui.openshift.must_gather.collection_time import estimate_collection_time
from etcdtui.openshift.must_gather.layout import FileRole
from etcdtui.openshift.must_gather.members import EtcdInfo, build_endpoint, list_configured_members
from etcdtui.openshift.must_gather.saved_api import SavedApi
from etcdtui.text import describe_exception, join_with_and, sanitize

# The steps are for the live cluster, where no key of this dashboard applies.
_LIVE_CLUSTER_HINTS = HintStyle(())
_MAX_REPORTED_PROBLEMS = 5
# No cluster can disable these, so a list without one of them is a selection.
_REQUIRED_OPERATORS = frozenset(
    {
        *CONTROL_PLANE_OPERATORS,
        "authentication",
        "dns",
        "machine-approver",
        "machine-config",
        "network",
        "openshift-apiserver",
        "openshift-controller-manager",
        "service-ca",
    }
)


@dataclass(frozen=True, slots=True)
class SavedCluster:
    view: ClusterView
    logs: Sequence[SavedLog]


def load_saved_cluster(paths: Sequence[Path]) -> SavedCluster:
    """Read files, directories and archives. Raises EtcdTuiError if they say nothing about a cluster."""
    files = find_saved_files(paths)
    logs = describe_log_files({path: files.packed[path] for path in files.logs})
    view = _load_own_view(files) or _build_view(paths, files, logs)
    return SavedCluster(replace(view, hints=_LIVE_CLUSTER_HINTS), logs)


def _load_own_view(files: SavedFiles) -> ClusterView | None:
    """Return the view that etcdtui gather saved. If it is unreadable, the rest is still a must-gather."""
    for path, file in files.select(FileRole.OWN_VIEW).items():
        try:
            view = decode_view(files.read(path), files.problems.append)
        except READ_ERRORS as error:
            files.report_unreadable(path, describe_exception(error))
        except EtcdTuiError as error:
            files.problems.append(str(error))
        else:
            _refuse_other_objects(files, file.root)
            return replace(view, origin=Origin(OriginKind.GATHER, problems=_limit_problems(files.problems)))
    return None


def _refuse_other_objects(files: SavedFiles, root: str) -> None:
    """The saved view is of one moment, and is not rebuilt from objects. Further logs can still be shown."""
    roles = (FileRole.OBJECTS, FileRole.ALERTS)
    for path in (*files.loose, *(path for path, file in files.known.items() if file.role in roles)):
        if not path.is_relative_to(root):
            raise ConfigError(
                f"The archive that etcdtui saved cannot be combined with {sanitize(str(path), 1000)}.",
                "Pass the archive to --from by itself, and the other files in a second command.",
            )


def _build_view(paths: Sequence[Path], files: SavedFiles, logs: Sequence[SavedLog]) -> ClusterView:
    api, info = contents.load_objects(files), contents.load_etcd_info(files)
    recorded_time = contents.load_collection_time(files)
    if api.is_empty and info.members is None:
        raise _make_nothing_found_error(paths, files)
    if len(api.cluster_ids) > 1:
        message = f"The files are of {len(api.cluster_ids)} clusters."
        raise ConfigError(message, "Pass the files of only one cluster to --from.")
    now = recorded_time or estimate_collection_time(api) or paths[0].stat().st_mtime
    pods = {text_at(pod, "metadata", "name"): pod for pod in api.list_objects("pods")}
    members = info.members or list_configured_members(list(pods.values()))
    _mark_partial_resources(api, members, has_etcd_info=info != EtcdInfo())
    _mark_selections(api, files)
    files.problems.extend(info.describe_unmatched_failures(members) if members else ())
    platform = api.read_facts(now)
    endpoints = (
        build_endpoint(member, info, platform, pods.get(format_pod_name(member.name), {}), now)
        for member in (members.members if members else ())
        if member.client_urls
    )
    alerts = contents.load_alerts(files, now)
    kind = OriginKind.MUST_GATHER if files.select(FileRole.ETCD_INFO) else OriginKind.FILES
    view = ClusterView(
        _find_cluster_name(api) or sanitize(paths[0].resolve().name, 100),
        now,
        Reading(members, now) if members else Reading(),
        tuple(endpoints),
        api=Reading(platform, now),
        api_configured=True,
        prometheus=PrometheusData(Reading() if alerts is None else Reading(alerts, now)),
    )
    view = add_log_review(view, logs, files.problems.append)
    problems = _limit_problems(files.problems)
    origin = Origin(kind, recorded_time is None, problems, tuple(map(str, paths)), info.alarm_kinds)
    view = replace(view, origin=origin)
    probes = {
        row.member.id: build_probe(
            view, row, pods.get(format_pod_name(row.member.name), {}), api, files, logs
        )
        for row in build_member_rows(view)
        if row.state is not MemberState.UNKNOWN
    }
    return replace(view, probes=probes)


def _mark_partial_resources(api: SavedApi, members: MemberList | None, *, has_etcd_info: bool) -> None:
    """Single files do not show that they are all. They count if they cover every node that is known."""
    statuses = (
        item for etcd in api.list_objects("etcds") for item in dicts_at(etcd, "status", "nodeStatuses")
    )
    expected_names = {text_at(status, "nodeName") for status in statuses}
    if members is not None and not (has_etcd_info and expected_names):  # the operator drops a deleted node
        expected_names |= {member.name for member in members.members if member.name}
    node_names = {node.name for node in api_objects.parse_nodes(api.list_objects("nodes"))}
    pod_nodes = {pod.node for pod in api_objects.parse_pods(api.list_objects("pods"))}
    if not node_names >= expected_names or not node_names:
        api.mark_incomplete("nodes")
    if not pod_nodes >= expected_names | node_names or not pod_nodes:
        api.mark_incomplete("pods")
    if not has_etcd_info and len(api.list_objects("machines")) < len(expected_names | node_names):
        api.mark_incomplete("machines")


def _mark_selections(api: SavedApi, files: SavedFiles) -> None:
    """oc prints some objects in the same form as all. They count as all if none is seen to be missing."""
    if not api.list_names("clusteroperators") >= _REQUIRED_OPERATORS:
        api.mark_incomplete("clusteroperators")
    labels = (dict_at(node, "metadata", "labels") for node in api.list_objects("nodes"))
    has_arbiter = any("node-role.kubernetes.io/arbiter" in node_labels for node_labels in labels)
    if not api.list_names("machineconfigpools") >= ({"master", "arbiter"} if has_arbiter else {"master"}):
        api.mark_incomplete("machineconfigpools")
    # Nothing says which requests there should be, but a must-gather collects them all.
    roots = {file.root for file in files.select(FileRole.ETCD_INFO).values()}
    resource = "certificatesigningrequests"
    if not any(file.name == resource and file.root in roots for file in files.known.values()):
        api.mark_incomplete(resource)


def _find_cluster_name(api: SavedApi) -> str:
    """Return the first label after "api." in the API's address, or else the name that the installer made."""
    for infrastructure in api.list_objects("infrastructures"):
        try:
            host = urlsplit(text_at(infrastructure, "status", "apiServerURL")).hostname or ""
        except ValueError:
            host = ""
        name = host.split(".")[1] if host.startswith("api.") else ""
        return sanitize(name or text_at(infrastructure, "status", "infrastructureName"), 100)
    return ""


def _limit_problems(problems: Sequence[str]) -> tuple[str, ...]:
    omitted_count = len(problems) - _MAX_REPORTED_PROBLEMS
    more = [f"{omitted_count:,} more could not be read."] if omitted_count > 0 else []
    return (*problems[:_MAX_REPORTED_PROBLEMS], *more)


def _make_nothing_found_error(paths: Iterable[Path], files: SavedFiles) -> EtcdTuiError:
    names = join_with_and([sanitize(str(path), 1000) for path in paths])
    hint = "Pass a must-gather, the output of oc adm inspect, or files from oc get -o yaml."
    if files.logs:
        command = _LIVE_CLUSTER_HINTS.format_cli_command("logs --from PATH")
        hint = f"It has etcd's logs. To read them, run: {command}"
    return ConfigError(
        " ".join((f"No objects of a control plane were found in {names}.", *_limit_problems(files.problems))),
        hint,
    )
