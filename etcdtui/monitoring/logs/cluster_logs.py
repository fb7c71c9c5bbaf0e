"""Reads the logs of a running cluster, with one thread for each host."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING, Protocol

from etcdtui.errors import NotFound, Unreachable
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.logs.clock_skew import find_measured_skew
from etcdtui.model.logs.request import LogRequest, NoticeKind
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.host_reader import HostLogReader, LogTransport
from etcdtui.monitoring.logs.transports import ApiLogTransport, HostLogTransport
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import Runner
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.monitoring.api_router import ApiRouter

_VIEW_CHECK_INTERVAL = 1.0  # seconds


class LoggingCluster(Protocol):
    """The part of a cluster that is needed to read its logs."""

    def view(self) -> ClusterView: ...
    def runner(self, host: str) -> Runner: ...
    def get_layout(self, host: str) -> Layout: ...
    def get_api_client(self) -> ApiRouter: ...


class ClusterLogReader:
    """Reads each host's log over SSH if the host is reached that way, and otherwise through the API."""

    is_live = True

    def __init__(self, cluster: LoggingCluster) -> None:
        self._cluster = cluster

    def read(self, request: LogRequest, collector: LogCollector) -> None:
        threads: dict[str, threading.Thread] = {}
        hostless_names: set[str] = set()
        while not collector.stopped.is_set():
            view = self._cluster.view()
            members = view.members.value.members if view.members.value else ()
            collector.add_member_names({member.hex_id: member.name for member in members if member.name})
            skew = find_measured_skew(view.hosts)
            collector.set_notice(NoticeKind.CLOCK_SKEW, "", skew.message if skew else "")
            if not request.node:
                hostless_names = _report_members_without_host(view, collector, hostless_names)
            new_hosts = [
                host.name
                for host in view.hosts
                if host.name not in threads and request.node in ("", host.name)
            ]
            if new_hosts:
                collector.expect_hosts(new_hosts)
                threads |= {host: self._start_host_reader(host, collector) for host in new_hosts}
            if request.follow:
                collector.stopped.wait(_VIEW_CHECK_INTERVAL)
            elif not threads:
                raise NotFound("No control plane node is known, so there are no logs to read.")
            elif collector.loaded.wait(_VIEW_CHECK_INTERVAL):
                return

    def _start_host_reader(self, host: str, collector: LogCollector) -> threading.Thread:
        reader = HostLogReader(
            host, collector, lambda: self._open_transport(host, collector), lambda: self._get_host_time(host)
        )
        thread = threading.Thread(target=reader.run, name=f"etcdtui-logs-{host}", daemon=True)
        thread.start()
        return thread

    def _find_host(self, name: str) -> HostView:
        host = next((host for host in self._cluster.view().hosts if host.name == name), None)
        if host is None:
            raise NotFound("It is no longer a control plane node.")
        return host

    def _get_host_time(self, name: str) -> float:
        facts = self._find_host(name).facts.value
        return time.time() + ((facts.clock_offset or 0.0) if facts else 0.0)

    def _open_transport(self, name: str, collector: LogCollector) -> LogTransport:
        host = self._find_host(name)
        if host.access_method is not AccessMethod.SSH:
            # The log is served even if no command can run in the pod, so the host's link does not matter.
            return ApiLogTransport(self._cluster.get_api_client(), host.node or host.name)
        self._require_ssh(name)
        check_due_at = 0.0

        def should_stop() -> bool:
            # A broken connection is as silent as a quiet log, so rely on the pings to the host.
            nonlocal check_due_at
            if time.monotonic() >= check_due_at:
                check_due_at = time.monotonic() + _VIEW_CHECK_INTERVAL
                self._require_ssh(name)
            return collector.stopped.is_set()

        return HostLogTransport(self._cluster.runner(name), self._cluster.get_layout(name), should_stop)

    def _require_ssh(self, name: str) -> None:
        host = self._find_host(name)
        if host.link.problem is not None:
            raise Unreachable(host.link.problem.message, host.link.problem.hint)
        if host.access_method is not AccessMethod.SSH:
            raise Unreachable("The SSH connection was lost.")


def _report_members_without_host(view: ClusterView, collector: LogCollector, reported: set[str]) -> set[str]:
    """Add a notice for each member whose log cannot be asked for, and return their names."""
    members = view.members.value.members if view.members.value else ()
    names = {member.name for member in members if member.name}
    # Until a host has been read, it may have another name than its member.
    names = {name for name in names if not view.find_host(name)} if len(names) > len(view.hosts) else set()
    for name in reported - names:
        collector.set_notice(NoticeKind.NOTE, name, "")
    for name in names - reported:
        message = f"The log of {sanitize(name, 100)} was not read, because its host is not known."
        collector.set_notice(NoticeKind.NOTE, name, message, is_gap=True)
    return names
