"""Makes a view from a must-gather, from saved objects, or from the archive of etcdtui gather."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import urlsplit

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.cluster.measurements.prometheus_data import PrometheusData
from etcdtui.model.cluster.member_state import MemberHealth, MemberState, build_member_rows
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.logs.request import LogSource
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.sources.origin import Origin, OriginKind
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.gather.view_file import decode_view
from etcdtui.monitoring.logs.saved_file import READ_ERRORS
from etcdtui.monitoring.logs.saved_logs import SavedLogReader, describe_log_files, find_logs_end_time
from etcdtui.monitoring.saved import contents
from etcdtui.monitoring.saved.files import SavedFiles, format_path
from etcdtui.monitoring.saved.kinds import FileKind
from etcdtui.monitoring.saved.log_review import add_log_review
from etcdtui.monitoring.saved.moment import choose_moment
from etcdtui.monitoring.saved.pastes import select_log_content
from etcdtui.monitoring.saved.probes import build_probe
from etcdtui.monitoring.saved.search import search_paths
from etcdtui.openshift import api_objects
from etcdtui.openshift.etcd_pod import format_pod_name
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at
from etcdtui.openshift.logs.saved_layout import SavedLog
from etcdtui.openshift.must_gather.collection_time import estimate_collection_time
from etcdtui.openshift.must_gather.layout import FileRole
from etcdtui.openshift.must_gather.members import EtcdInfo, build_endpoint, list_configured_members
from etcdtui.openshift.must_gather.saved_api import SavedApi
from etcdtui.openshift.pastes.members import build_member_list, build_pasted_endpoint
from etcdtui.openshift.pastes.platform import add_pasted_rows
from etcdtui.text import describe_exception, join_with_and, sanitize

# The steps are for the live cluster, where no key of this dashboard applies.
_LIVE_CLUSTER_HINTS = HintStyle(())
_INPUT_HINT = Advice(
    "Pass a must-gather, etcd's log, or the output of these commands. Run the last two in an etcd pod:",
    ShellCommand("oc get clusteroperator etcd -o yaml"),
    ShellCommand("oc get pods -n openshift-etcd"),
    ShellCommand("etcdctl member list -w table"),
    ShellCommand("etcdctl endpoint status --cluster -w table"),
)
_UNNAMED_MEMBER = "this member"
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
    files, logs = _read_paths(paths, needs_logs=False)
    logs = [_name_member(files, log) if log.source is None else log for log in logs]
    view = _load_own_view(files) or _build_view(paths, files, logs)
    return SavedCluster(replace(view, hints=_LIVE_CLUSTER_HINTS), logs)


def load_saved_logs(paths: Sequence[Path]) -> SavedLogReader:
    """Read files, directories and archives. Raises EtcdTuiError if they have no log."""
    files, logs = _read_paths(paths, needs_logs=True)
    if not logs:
        raise _make_nothing_found_error(
            "etcd logs", "Pass a log, a directory of logs, or a must-gather.", files
        )
    return SavedLogReader(logs, files.list_problems(), files.list_left_out())


def _read_paths(paths: Sequence[Path], *, needs_logs: bool) -> tuple[SavedFiles, list[SavedLog]]:
    files = choose_moment(search_paths(paths), needs_logs=needs_logs)
    return files, describe_log_files(
        {path: select_log_content(files, path, keeps_text=needs_logs) for path in sorted(files.logs)}
    )


def _name_member(files: SavedFiles, log: SavedLog) -> SavedLog:
    """The name of a ticket or of standard input is not that of a host."""
    text = files.texts.get(log.path)
    is_in_prose = text is not None and len(text.unread_lines) >= len(text.log_lines)
    is_unnamed = log.host and len(files.logs) == 1 and (is_in_prose or log.path.name == "stdin")
    return replace(log, host=_UNNAMED_MEMBER if is_unnamed else log.host, uses_journal_hosts=True)


def _load_own_view(files: SavedFiles) -> ClusterView | None:
    """Return the view that etcdtui gather saved. If it is unreadable, the rest is still a must-gather."""
    for path in files.select(FileRole.OWN_VIEW):
        try:
            view = decode_view(files.read(path), files.problems.append)
        except READ_ERRORS as error:
            files.report_unreadable(path, describe_exception(error))
        except EtcdTuiError as error:
            files.problems.append(str(error))
        else:
            origin = Origin(OriginKind.GATHER, problems=files.list_problems(), left_out=files.list_left_out())
            return replace(view, origin=origin)
    return None


def _build_view(paths: Sequence[Path], files: SavedFiles, logs: Sequence[SavedLog]) -> ClusterView:
    api, info, has_documents, pasted, quotes = contents.load_contents(files)
    recorded_time = contents.load_collection_time(files)
    if len(api.cluster_ids) > 1:
        message = f"The files are of {len(api.cluster_ids)} clusters."
        raise ConfigError(message, "Pass the files of only one cluster to --from.")
    stated_time = recorded_time or estimate_collection_time(api)
    if not stated_time and info.members is None:  # A log does not date etcdctl's answers.
        stated_time = find_logs_end_time([log for log in logs if log.belongs_to(LogSource.ETCD)])
    now = stated_time or min(
        map(files.get_modification_time, (*files.known, *files.loose) or files.logs or files.texts),
        default=0.0,
    )
    pods = {text_at(pod, "metadata", "name"): pod for pod in api.list_objects("pods")}
    members = info.members or list_configured_members(list(pods.values()))
    has_etcd_info = bool(files.select(FileRole.ETCD_INFO)) and info != EtcdInfo()
    _mark_partial_resources(api, members, has_etcd_info=has_etcd_info)
    _mark_selections(api, files)
    files.problems.extend(info.describe_unmatched_failures(members) if members else ())
    platform = api.read_facts(now)
    if pasted:
        platform = add_pasted_rows(platform, pasted)
        members = build_member_list(pasted, members) if pasted.endpoints else members

    def build(member: Member) -> EndpointView:
        pod = pods.get(format_pod_name(member.name), {})
        if pasted and pasted.endpoints:
            return build_pasted_endpoint(member, pasted, info, platform, pod, now)
        return build_endpoint(member, info, platform, pod, now)

    endpoints = (build(member) for member in (members.members if members else ()) if member.client_urls)
    alerts = contents.load_alerts(files, now)
    kind = OriginKind.MUST_GATHER if files.select(FileRole.ETCD_INFO) else OriginKind.FILES
    view = ClusterView(
        _find_cluster_name(api)
        or sanitize("stdin" if str(paths[0]) == "-" else paths[0].resolve().name, 100),
        now,
        Reading(members, now) if members else Reading(),
        tuple(endpoints),
        api=Reading(platform, now),
        api_configured=True,
        prometheus=PrometheusData(Reading() if alerts is None else Reading(alerts, now)),
    )
    view = add_log_review(view, logs, files.problems.append)
    has_evidence = members is not None or view.log_review is not None or info.alarm_kinds or pasted or quotes
    is_other_log = bool(logs and stated_time)  # as of an operator; it is no mistake of the user
    if api.is_empty and not (has_evidence or is_other_log):
        files.left_out = dict.fromkeys(sorted(files.logs), FileKind.LOG.describe()) | files.left_out
        raise _make_nothing_found_error("objects of a control plane or known messages", _INPUT_HINT, files)
    origin = Origin(
        kind,
        recorded_time is None,
        files.list_problems(),
        tuple(map(str, paths)),
        pasted.alarms if pasted else info.alarm_kinds,
        files.list_left_out(),
        is_file_time=not stated_time,
        pasted=pasted,
        quotes=quotes,
        is_excerpt=not has_documents,
    )
    view = replace(view, origin=origin)
    has_tables = bool(pasted and pasted.endpoints)
    probes = {
        row.member.id: build_probe(
            view, row, pods.get(format_pod_name(row.member.name), {}), api, files, logs
        )
        for row in build_member_rows(view)
        if row.state is not MemberState.UNKNOWN and (not has_tables or _has_crashed_pod(row))
    }
    return replace(view, probes=probes)


def _has_crashed_pod(row: MemberHealth) -> bool:
    """A table shows only a symptom, and it may be of another time than a saved pod that runs."""
    return row.pod is not None and bool(row.pod.etcd_error and row.pod.waiting)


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


def _make_nothing_found_error(subject: str, hint: str, files: SavedFiles) -> EtcdTuiError:
    names = join_with_and(sorted(map(format_path, files.given)))
    sentences = (f"No {subject} were found in {names}.", *files.list_problems(), *files.list_left_out())
    return ConfigError(" ".join(sentences), hint)
