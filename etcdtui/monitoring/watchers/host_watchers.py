"""Polls one host for whether it responds, how it can query etcd, and its state.

The host is pinged every second. The parts of its state that change are read every 15 s, and the whole state
after a change or on request.
"""

import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.errors import EtcdTuiError, HostKeyUnknown, RequestTimedOut
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.view import HostView
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.state_directory.trend_history import Samples, TrendHistory
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.etcd_pod import drop_host_only_facts, has_exec_prefix
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import (
    HostAccess,
    make_script_error,
    parse_access,
    parse_full_probe,
    parse_quick_probe,
)
from etcdtui.openshift.host.host_scripts import build_access_script, build_full_probe_script
from etcdtui.openshift.host.quick_probe import build_quick_probe_script
from etcdtui.openshift.paths import Layout

PING_TIMEOUT = 1.2  # Seconds until a host counts as unreachable, unless its last ping was slow.
CONNECT_TIMEOUT = 8.0  # seconds
ACCESS_TIMEOUT = 6.0
INSPECT_TIMEOUT = 12.0
# Seconds until everything is read again, even the etcd access details and unchanged certificates.
FULL_READ_INTERVAL = 300.0


class LinkWatcher(Watcher):
    """Sends one byte to the host and back every second, to verify that it responds and to measure the
    latency.
    """

    period = 1.0
    is_aligned = True

    def __init__(
        self,
        host: ConfiguredHost,
        transport: HostTransport,
        state: ClusterState,
        selector: QueryHostSelector,
        on_reconnect: Callable[[], object],
        on_host_key: Callable[[str, HostKeyUnknown | None], None],
    ) -> None:
        super().__init__(f"link {host.name}", state, host.name)
        self._on_reconnect = on_reconnect
        self._on_host_key = on_host_key
        self._is_reachable = False
        self._timeout = CONNECT_TIMEOUT  # the first round trip includes connection setup
        self._published_access: tuple[AccessMethod, bool] | None = None  # as last written to the view
        self._query_layout: Layout | None = None
        self._host = host
        self._transport = transport
        self._selector = selector

    def rename_host(self, name: str) -> None:
        self.name, self._host = f"link {name}", replace(self._host, name=name)
        self._published_access = None
        self.request_poll()  # a result may just have been recorded under the former name

    def poll(self) -> None:
        """Ping the host. If it has come back or is now reached differently, call ``on_reconnect``."""
        seconds = self._transport.ping(self._timeout)
        self._timeout = min(CONNECT_TIMEOUT, max(PING_TIMEOUT, 3 * seconds))
        query_layout = self._transport.etcd_query_layout
        self._publish_access_method(self._transport.access_method, self._transport.awaits_ssh)
        self.state.record_round_trip(self._host.name, seconds)
        if not self._is_reachable or query_layout != self._query_layout:
            self._is_reachable, self._query_layout = True, query_layout
            self._selector.remove_candidate(self._host.name)
            self._on_reconnect()
        self._on_host_key(self._host.name, self._transport.unknown_host_key)

    def record_error(self, error: EtcdTuiError) -> None:
        self._is_reachable, self._timeout = False, CONNECT_TIMEOUT
        self._selector.remove_candidate(self._host.name)
        key = error if isinstance(error, HostKeyUnknown) else self._transport.unknown_host_key
        if key:
            self._on_host_key(self._host.name, key)
        self._publish_access_method(self._transport.access_method, awaits_ssh=False)
        ssh_error = self._transport.ssh_error
        ssh_fault = make_problem(ssh_error).fault if ssh_error else None
        self.state.record_host_failure(self._host.name, make_problem(error), ssh_fault)

    def _publish_access_method(self, access_method: AccessMethod, awaits_ssh: bool) -> None:
        # Update the view only on a change, because this runs every second.
        if (access_method, awaits_ssh) != self._published_access:
            self._published_access = access_method, awaits_ssh
            self.state.update_host(
                self._host.name,
                lambda host: replace(host, access_method=access_method, awaits_ssh=awaits_ssh),
            )

    def release(self) -> None:
        self._transport.cancel_ping()


class HostWatcher(Watcher):
    """Reads the state of the host, and how it can query etcd."""

    period = 15.0

    def __init__(
        self,
        host: ConfiguredHost,
        transport: HostTransport,
        state: ClusterState,
        selector: QueryHostSelector,
        on_access: Callable[[ConfiguredHost, HostAccess], None],
        explain_lock: Callable[[Lock], Lock],
        disk_usage: TrendHistory | None = None,
    ) -> None:
        super().__init__(f"host {host.name}", state, host.name)
        self._host = host
        self._transport = transport
        self._selector = selector
        self._on_access = on_access
        self._explain_lock = explain_lock
        self._disk_usage = disk_usage
        self._access: HostAccess | None = None
        self._access_read_at = 0.0
        self._access_layout = transport.etcd_query_layout
        self._full_facts: HostFacts | None = None
        self._full_facts_at = 0.0
        self._full_facts_layout = transport.host_read_layout

    def rename_host(self, name: str) -> None:
        self.name, self._host = f"host {name}", replace(self._host, name=name)

    def poll(self) -> None:
        """Read the host's facts, record its disk usage, and write both to the state."""
        # Otherwise a closed SSH port would be taken for the host's response.
        self._transport.method_selected.wait(CONNECT_TIMEOUT)
        access_method = self._transport.access_method
        try:
            facts = self._read_facts()
        except EtcdTuiError:
            if self._transport.access_method is access_method:
                raise
            # A debug pod was created or deleted in the meantime, which ended the command.
            facts = self._read_facts()
        if facts.lock is not None and facts.lock.run:
            facts = replace(facts, lock=self._explain_lock(facts.lock))
        disk = facts.data_disk
        history: Samples = ()
        if disk is not None and self._disk_usage is not None:
            history = self._disk_usage.add_sample(self._host.name, self.state.clock(), disk.total - disk.free)

        def apply_facts(host: HostView) -> HostView:
            previous = host.facts.value
            if previous is not None and not facts.has_host_access:
                # When reading from the pod, keep the files that were listed on the host itself.
                merged = replace(facts, backups=previous.backups, backup_directory=previous.backup_directory)
            elif previous is not None and previous.backups == facts.backups:
                # Keep the old tuple, whose identity is a cache key, so that nothing is regrouped.
                merged = replace(facts, backups=previous.backups)
            else:
                merged = facts
            return replace(
                host, facts=host.facts.with_value(merged, self.state.clock()), disk_history=history
            )

        self.state.update_host(self._host.name, apply_facts)
        # Fill the cache in this thread, so that the UI does not have to.
        _ = self.state.get_shared_view().known_backups

    def read_again(self) -> None:
        """Read everything now, including the members that the host expects."""
        self._access_read_at = float("-inf")
        self.request_poll()

    def _read_facts(self) -> HostFacts:
        self._refresh_etcd_access(self._transport.etcd_query_layout)
        layout = self._transport.host_read_layout  # the access method may have changed since the last command
        facts = self._read_changed_facts(layout) or self._read_all_facts(layout)
        return drop_host_only_facts(facts) if has_exec_prefix(layout.sudo) else facts

    def _read_changed_facts(self, layout: Layout) -> HostFacts | None:
        """Return the last full result with its changing parts updated, or None if a full read is due."""
        previous = self._full_facts
        layout_changed = layout != self._full_facts_layout
        if (
            previous is None
            or layout_changed
            or self.poll_was_requested
            or time.monotonic() - self._full_facts_at > FULL_READ_INTERVAL
        ):
            return None
        output, request_times = self._run_script(build_quick_probe_script(layout, previous))
        return parse_quick_probe(output, request_times, previous, self._host.name)

    def _read_all_facts(self, layout: Layout) -> HostFacts:
        started_at = time.monotonic()
        node = self._access.node if self._access else ""
        last_facts = self._full_facts if layout == self._full_facts_layout else None
        output, request_times = self._run_script(build_full_probe_script(layout, node, last_facts))
        self._full_facts = parse_full_probe(output, request_times, self._host.name, last_facts)
        self._full_facts_at = started_at
        self._full_facts_layout = layout
        return self._full_facts

    def _run_script(self, argv: Sequence[str]) -> tuple[bytes, RequestTimes]:
        started_at = self.state.clock()
        completed = self._transport.run(argv, timeout=INSPECT_TIMEOUT)
        request_times = RequestTimes(started_at, self.state.clock())
        if not completed.ok:
            raise make_script_error(self._host.name, completed.status, completed.stderr_text())
        return completed.stdout, request_times

    def _refresh_etcd_access(self, layout: Layout) -> None:
        """Offer this host as a query host if it can query etcd, and withdraw it otherwise.

        Its access details are read at first, every ``FULL_READ_INTERVAL`` seconds, and after a failure or a
        change of layout. They also correct a member list that has expired.
        """
        if (
            self.state.expire_list_of_silent_member()
            or self._access is None
            or layout != self._access_layout
            or time.monotonic() - self._access_read_at > FULL_READ_INTERVAL
            # etcdctl comes with etcd's pod, which may have started since.
            or (not self._access.can_run_etcdctl and self._read_access(layout).can_run_etcdctl)
        ):
            self._access = self._read_access(layout)
            self._full_facts = None  # so that the whole state is read again
            self._access_read_at = time.monotonic()
            self._access_layout = layout
            name, apply_access = (
                self._host.name,
                partial(self._apply_access, access=self._access, layout=layout),
            )
            self.state.update_host(name, apply_access)
            self._on_access(self._host, self._access)
            if self._host.name != name:  # another thread may have renamed it before the update
                self.state.update_host(self._host.name, apply_access)
        if self._access.can_open_pipe or self._access.can_run_etcdctl:
            self._selector.add_candidate(self._host.name, self._transport, self._access, layout.sudo)
        else:
            self._selector.remove_candidate(self._host.name)
        if self.closed.is_set():  # it was merged with another host in the meantime
            self._selector.remove_candidate(self._host.name)

    def _read_access(self, layout: Layout) -> HostAccess:
        completed = self._transport.run(build_access_script(layout), timeout=ACCESS_TIMEOUT)
        if not completed.ok:
            raise make_script_error(self._host.name, completed.status, completed.stderr_text())
        return parse_access(completed.stdout, self._host.name)

    @staticmethod
    def _apply_access(host: HostView, access: HostAccess, layout: Layout) -> HostView:
        if not has_exec_prefix(layout.sudo):  # the etcd pod does not see the host's oc
            host = replace(host, offers_api=access.offers_api)
        # A host that does not report its node name keeps the known one.
        return replace(host, node=access.node or host.node, missing_tools=access.missing)

    def record_error(self, error: EtcdTuiError) -> None:
        self._access = self._full_facts = None
        if isinstance(error, RequestTimedOut):  # the next request may reach a healthy member
            self.request_poll()
        problem = make_problem(error)
        self.state.update_host(
            self._host.name,
            lambda host: replace(host, facts=host.facts.with_problem(problem, self.state.clock())),
        )
