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
from etcdtui.monitoring.gather.collection import Collection, Gap, merge_collections, unwrap_collection
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.transports import ApiLogTransport, HostLogTransport, LogExcerpt
from etcdtui.openshift.logs.api_requests import UNSERVED_LOG_REASON
from etcdtui.openshift.logs.host_commands import LogWindow
from etcdtui.openshift.must_gather.written_layout import format_log_path
from etcdtui.parallel import call_for_each

if TYPE_CHECKING:
    from etcdtui.monitoring.cluster import Cluster

# Seconds for each source. A host reads one at a time, because it may allow few SSH sessions.
TIMEOUT_BY_SOURCE = {LogSource.ETCD: 60.0, LogSource.KUBELET: 20.0, LogSource.CRIO: 20.0}
MAX_ETCD_LINES, MAX_JOURNAL_LINES = 30_000, 5_000
MAX_LOG_CHARS = 8 * 1024 * 1024  # of each log of each host


def collect_logs(cluster: Cluster) -> Collection:
    view = cluster.view()
    files: dict[str, str] = {}
    gaps = list(_list_members_without_host(view))
    hosts = {host.node or host.name: host for host in view.hosts}
    for source, timeout in TIMEOUT_BY_SOURCE.items():
        deadline = cluster.runtime.monotonic() + timeout
        read = partial(_read_log, cluster, hosts, source, deadline)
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
    cluster: Cluster, hosts: Mapping[str, HostView], source: LogSource, deadline: float, node: str
) -> Collection:
    """Read over SSH, and through the API if that gives nothing. A host's route can change at any time."""
    host = cluster.view().find_host(node) or hosts[node]
    subject, gaps = f"the {source.label}", []
    if host.access_method is AccessMethod.SSH and host.link.problem is None:
        try:
            collected = _read_streams(open_host_transport(cluster, host.name, deadline), source, node)
        except EtcdTuiError as error:
            collected = Collection(gaps=(Gap(subject, error.message, node),))
        if collected.files:
            return collected
        gaps = list(collected.gaps)
    view = cluster.view()
    if view.api_configured and view.api.problem is None and cluster.config.reach != "ssh":
        return _read_streams(ApiLogTransport(cluster.get_api_client(), node), source, node)
    if gaps:
        return Collection(gaps=tuple(gaps))
    problem = host.link.problem or view.api.problem
    raise Unreachable(problem.message if problem else "Neither SSH nor the API reaches it.")


def _read_streams(transport: HostLogTransport | ApiLogTransport, source: LogSource, node: str) -> Collection:
    streams = transport.list_streams(source)
    if not streams:
        raise NotFound("It has no etcd container.")
    max_lines = MAX_JOURNAL_LINES if source.is_journal else MAX_ETCD_LINES
    gaps: list[Gap] = []
    excerpts: dict[LogSource, LogExcerpt] = {}
    for stream in reversed(streams):
        part = LogSource.PREVIOUS if stream.is_previous or stream is not streams[-1] else source
        later = excerpts.get(part, LogExcerpt([], is_cut=False))  # All earlier runs share one file.
        if later.is_cut:
            break
        try:
            excerpt = transport.read(stream, LogWindow(max_lines - len(later.lines)))
        except EtcdTuiError as error:
            gaps.append(Gap(f"{'a part of ' if later.lines else ''}the {part.label}", error.message, node))
            continue
        # A journal is always longer, which is not worth a note.
        excerpts[part] = LogExcerpt(excerpt.lines + later.lines, excerpt.is_cut and not source.is_journal)
    if streams[0].has_unserved_past and not streams[0].is_previous:
        gaps.append(Gap(f"the {LogSource.PREVIOUS.label}", UNSERVED_LOG_REASON, node))
    files = (
        make_log_file(format_log_path(node, part), excerpt, f"the {part.label}", node)
        for part, excerpt in excerpts.items()
    )
    return merge_collections((*files, Collection(gaps=tuple(gaps))))


def make_log_file(path: str, excerpt: LogExcerpt, subject: str, node: str = "") -> Collection:
    """Keep the end of a log within the limit, and say if its start is missing."""
    text = "".join(f"{line}\n" for line in excerpt.lines)
    if len(text) > MAX_LOG_CHARS:
        text = text[-MAX_LOG_CHARS:].partition("\n")[2]
    elif not excerpt.is_cut:
        return Collection({path: text})
    return Collection({path: text}, (Gap(f"the start of {subject}", "it is too long", node),))


def open_host_transport(cluster: Cluster, host: str, deadline: float) -> HostLogTransport:
    def stop_at_deadline() -> bool:
        if cluster.runtime.monotonic() > deadline:
            raise TimedOut("It did not arrive in time.")
        return False

    return HostLogTransport(cluster.runner(host), cluster.get_layout(host), stop_at_deadline)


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
        for node in (host.node or host.name for host in view.hosts):
            collector.expect_hosts([node])
            for source in (LogSource.PREVIOUS, LogSource.ETCD):
                lines = files.get(format_log_path(node, source), "").split("\n")[:-1]
                collector.add(LogParser(node, view.now).parse(lines))
            missing = [gap for gap in self.collection.gaps if gap.node == node]
            message = " ".join(
                f"Not read: {gap.subject} of {node} ({gap.reason.rstrip('.')})." for gap in missing
            )
            collector.set_notice(NoticeKind.UNREADABLE, node, message)
