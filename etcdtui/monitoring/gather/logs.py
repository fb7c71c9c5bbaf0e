"""Collects the end of etcd's logs and of the journals, over SSH or through the API."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError, NotFound, TimedOut, Unreachable
from etcdtui.etcd.logs.parser import LogParser
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.logs.request import LogRequest, LogSource, NoticeKind
from etcdtui.monitoring.gather.collection import Collection, Gap, unwrap_collection
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.transports import ApiLogTransport, HostLogTransport
from etcdtui.openshift.logs.host_commands import LogWindow
from etcdtui.openshift.must_gather.written_layout import format_log_path
from etcdtui.parallel import call_for_each

if TYPE_CHECKING:
    from etcdtui.monitoring.cluster import Cluster

# Seconds for each source. A host reads one at a time, because it may allow few SSH sessions.
TIMEOUT_BY_SOURCE = {LogSource.ETCD: 60.0, LogSource.KUBELET: 20.0, LogSource.CRIO: 20.0}
MAX_ETCD_LINES, MAX_JOURNAL_LINES = 30_000, 5_000
MAX_LOG_CHARS = 8 * 1024 * 1024  # of each log of each host


def collect_logs(cluster: Cluster, view: ClusterView) -> Collection:
    files: dict[str, str] = {}
    gaps = list(_list_members_without_host(view))
    hosts = {host.node or host.name: host for host in view.hosts}
    for source, timeout in TIMEOUT_BY_SOURCE.items():
        deadline = cluster.runtime.monotonic() + timeout
        read = partial(_read_log, cluster, view, hosts, source, deadline)
        for node, outcome in call_for_each("reading a log", read, hosts, timeout, cluster.runtime).items():
            collected = unwrap_collection(f"the {source.label}", outcome, timeout, node)
            gaps += collected.gaps
            for path, text in collected.files.items():
                files[path] = files.get(path, "") + text
    return Collection(files, tuple(gaps))


def _list_members_without_host(view: ClusterView) -> Iterable[Gap]:
    members = view.members.value.members if view.members.value else ()
    if not view.hosts:
        yield Gap("the logs", "no control plane node is known")
    elif len(members) > len(view.hosts):
        for member in members:
            if view.find_member_host(member) is None:
                yield Gap("the logs", "its host is not known", member.label)


def _read_log(
    cluster: Cluster,
    view: ClusterView,
    hosts: Mapping[str, HostView],
    source: LogSource,
    deadline: float,
    node: str,
) -> Collection:
    transport = _open_transport(cluster, view, hosts[node], deadline)
    streams = transport.list_streams(source)
    if not streams:
        raise NotFound("It has no etcd container.")
    window = LogWindow(MAX_JOURNAL_LINES if source.is_journal else MAX_ETCD_LINES)
    files, gaps = {}, []
    for stream in reversed(streams):
        part = LogSource.PREVIOUS if stream.is_previous or stream is not streams[-1] else source
        try:
            excerpt = transport.read(stream, window)
        except EtcdTuiError as error:
            gaps.append(Gap(f"the {part.label}", error.message, node))
            continue
        text = "".join(f"{line}\n" for line in excerpt.lines)
        is_too_long = len(text) > MAX_LOG_CHARS
        files[format_log_path(node, part)] = text[-MAX_LOG_CHARS:].partition("\n")[2] if is_too_long else text
        if is_too_long or (excerpt.is_cut and not source.is_journal):  # A journal is always longer.
            gaps.append(Gap(f"the start of the {part.label}", "it is too long", node))
    return Collection(files, tuple(gaps))


def _open_transport(
    cluster: Cluster, view: ClusterView, host: HostView, deadline: float
) -> HostLogTransport | ApiLogTransport:
    def stop_at_deadline() -> bool:
        if cluster.runtime.monotonic() > deadline:
            raise TimedOut("It did not arrive in time.")
        return False

    if host.access_method is AccessMethod.SSH and host.link.problem is None:
        return HostLogTransport(cluster.runner(host.name), cluster.get_layout(host.name), stop_at_deadline)
    problem = view.api.problem
    if view.api_configured and problem is None and cluster.config.reach != "ssh":
        return ApiLogTransport(cluster.get_api_client(), host.node or host.name)
    problem = host.link.problem or problem
    raise Unreachable(problem.message if problem else "Neither SSH nor the API reaches it.")


@dataclass(frozen=True, slots=True)
class CollectedLogReader:
    """Reads etcd's logs from a collection, so that the report summarizes what the archive holds."""

    collection: Collection
    view: ClusterView
    is_live = False

    def read(self, request: LogRequest, collector: LogCollector) -> None:
        view, files = self.view, self.collection.files
        members = view.members.value.members if view.members.value else ()
        collector.add_member_names({member.hex_id: member.name for member in members if member.name})
        start_time = request.get_start_time(view.now) or 0.0
        for node in (host.node or host.name for host in view.hosts):
            collector.expect_hosts([node])
            for source in (LogSource.PREVIOUS, LogSource.ETCD):
                lines = files.get(format_log_path(node, source), "").split("\n")[:-1]
                entries = LogParser(node, view.now).parse(lines)
                collector.add([entry for entry in entries if entry.at >= start_time])
            missing = [gap for gap in self.collection.gaps if gap.node == node]
            message = " ".join(
                f"Not read: {gap.subject} of {node} ({gap.reason.rstrip('.')})." for gap in missing
            )
            collector.set_notice(NoticeKind.UNREADABLE, node, message)
