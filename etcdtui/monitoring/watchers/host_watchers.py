"""Polls one host for whether it responds, how it can query etcd, and its state.

The host is pinged every second. The parts of its state that change are read every 15 s, and the whole state
after a change or on request.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from etcdtui.config.clusters import Host
from etcdtui.errors import EtcdTuiError, HostKeyUnknown, Unanswered
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import HostView
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.disk_history import DiskHistory, Points
from etcdtui.monitoring.hosts.host_way import HostWay
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.problems import problem_of
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.etcd_pod import is_exec, of_pod
from etcdtui.openshift.host.host_clock import Asked
from etcdtui.openshift.host.host_glance import glance_script
from etcdtui.openshift.host.host_output import (
    HostAccess,
    parse_access,
    parse_glance,
    parse_look,
    script_failed,
)
from etcdtui.openshift.host.host_scripts import access_script, look_script
from etcdtui.openshift.paths import Layout

PATIENCE = 1.2  # Seconds until a host counts as unreachable, unless its last ping was slow.
CONNECT = 8.0  # seconds
ACCESS_TIMEOUT = 6.0
LOOK_TIMEOUT = 12.0
# Seconds until the etcd access details and the host's whole state are read again.
RELOOK = 300.0


class LinkWatcher(Watcher):
    """Sends one byte to the host and back every second, to verify that it responds and to measure the
    latency.
    """

    period = 1.0

    def __init__(
        self,
        host: Host,
        way: HostWay,
        state: ClusterState,
        selector: QueryHostSelector,
        on_back: Callable[[], object],
        on_key: Callable[[str, HostKeyUnknown | None], None],
    ) -> None:
        super().__init__(f"link {host.name}", state)
        self._on_back = on_back
        self._on_key = on_key
        self._well = False
        self._patience = CONNECT  # the first round trip includes connection setup
        self._shown: tuple[Reach, bool] | None = None  # as last written to the view
        self._asking: Layout | None = None
        self._host = host
        self._way = way
        self._selector = selector

    def round(self) -> None:
        seconds = self._way.ping(self._patience)
        self._patience = min(CONNECT, max(PATIENCE, 3 * seconds))
        asking = self._way.asking
        self._show(self._way.reach, self._way.awaits_ssh)
        self.state.host_answered(self._host.name, seconds)
        if not self._well or asking != self._asking:
            self._well, self._asking = True, asking
            self._selector.unable(self._host.name)
            self._on_back()
        self._on_key(self._host.name, self._way.unknown_key)

    def failed(self, error: EtcdTuiError) -> None:
        self._well, self._patience = False, CONNECT
        self._selector.unable(self._host.name)
        key = error if isinstance(error, HostKeyUnknown) else self._way.unknown_key
        if key:
            self._on_key(self._host.name, key)
        self._show(self._way.reach, awaits_ssh=False)
        self.state.host_silent(self._host.name, problem_of(error))

    def _show(self, reach: Reach, awaits_ssh: bool) -> None:
        # A debug pod was created or deleted, or the access method changed.
        if (reach, awaits_ssh) != self._shown:
            self._shown = reach, awaits_ssh
            self.state.host(self._host.name, lambda h: replace(h, reach=reach, awaits_ssh=awaits_ssh))

    def release(self) -> None:
        self._way.hang_up()


class HostWatcher(Watcher):
    """Reads the state of the host, and how it can query etcd."""

    period = 15.0

    def __init__(
        self,
        host: Host,
        way: HostWay,
        state: ClusterState,
        selector: QueryHostSelector,
        on_access: Callable[[Host, HostAccess], None],
        explain_lock: Callable[[Lock], Lock],
        disks: DiskHistory | None = None,
    ) -> None:
        super().__init__(f"host {host.name}", state)
        self._host = host
        self._way = way
        self._selector = selector
        self._on_access = on_access
        self._explain_lock = explain_lock
        self._disks = disks
        self._access: HostAccess | None = None
        self._read = 0.0
        self._asked = way.asking
        self._looked: HostFacts | None = None
        self._looked_at = 0.0
        self._looked_in = way.looking

    def round(self) -> None:
        # Otherwise a closed SSH port would be taken for the host's response.
        self._way.chosen.wait(CONNECT)
        reach = self._way.reach
        try:
            facts = self._facts()
        except EtcdTuiError:
            if self._way.reach is reach:
                raise
            # A debug pod was created or deleted in the meantime, which ended the command.
            facts = self._facts()
        if facts.lock is not None and facts.lock.run:
            facts = replace(facts, lock=self._explain_lock(facts.lock))
        disk, history = facts.data_disk, Points()
        if disk is not None and self._disks is not None:
            history = self._disks.note(self._host.name, self.state.clock(), disk.total - disk.free)

        def learned(host: HostView) -> HostView:
            known = host.facts.value
            # An unchanged listing keeps its tuple, whose identity is a cache key, so nothing is regrouped.
            same = known is not None and known.backups == facts.backups
            kept = replace(facts, backups=known.backups) if known is not None and same else facts
            # When reading from the pod, keep the files that were listed on the host itself.
            if known is not None and not facts.whole:
                kept = replace(facts, backups=known.backups, backup_directory=known.backup_directory)
            return replace(host, facts=host.facts.good(kept, self.state.clock()), disk_history=history)

        self.state.host(self._host.name, learned)
        # Fill the cache in this thread, so that the UI does not have to.
        _ = self.state.view().known_backups

    def _facts(self) -> HostFacts:
        self._learn_access(self._way.asking)
        looking = self._way.looking  # the access method may have changed since the last command
        facts = self._glance(looking) or self._look(looking)
        return of_pod(facts) if is_exec(looking.sudo) else facts

    def _glance(self, layout: Layout) -> HostFacts | None:
        """Return the last full result with its changing parts updated, or None if a full read is due."""
        known = self._looked
        elsewhere = layout != self._looked_in
        if known is None or elsewhere or self.poked or time.monotonic() - self._looked_at > RELOOK:
            return None
        said, asked = self._ask(glance_script(layout, known))
        return parse_glance(said, asked, known, self._host.name)

    def _look(self, layout: Layout) -> HostFacts:
        at = time.monotonic()
        said, asked = self._ask(look_script(layout, self._access.node if self._access else ""))
        self._looked, self._looked_at = parse_look(said, asked, self._host.name), at
        self._looked_in = layout
        return self._looked

    def _ask(self, argv: Sequence[str]) -> tuple[bytes, Asked]:
        began = self.state.clock()
        completed = self._way.run(argv, timeout=LOOK_TIMEOUT)
        asked = Asked(began, self.state.clock())
        if not completed.ok:
            raise script_failed(self._host.name, completed.status, completed.err())
        return completed.stdout, asked

    def _learn_access(self, layout: Layout) -> None:
        """Read how this host can query etcd: at first, every ``FULL_READ_INTERVAL`` seconds, and after a
        failure.
        """
        if self._access is None or layout != self._asked or time.monotonic() - self._read > RELOOK:
            completed = self._way.run(access_script(layout), timeout=ACCESS_TIMEOUT)
            if not completed.ok:
                raise script_failed(self._host.name, completed.status, completed.err())
            self._access, self._looked = parse_access(completed.stdout, self._host.name), None
            self._read, self._asked = time.monotonic(), layout
            access = self._access
            self.state.host(self._host.name, lambda h: self._told(h, access))
            self._on_access(self._host, access)
        if self._access.can_pipe or self._access.can_etcdctl:
            self._selector.able(self._host.name, self._way, self._access, layout.sudo)
        else:
            self._selector.unable(self._host.name)
        if self.closed.is_set():  # it was merged with another host in the meantime
            self._selector.unable(self._host.name)

    @staticmethod
    def _told(host: HostView, access: HostAccess) -> HostView:
        # A host that does not report its node name keeps the known one.
        return replace(host, node=access.node or host.node, missing=access.missing)

    def failed(self, error: EtcdTuiError) -> None:
        self._access = self._looked = None
        if isinstance(error, Unanswered):  # the next request may reach a healthy member
            self.poke()
        problem = problem_of(error)
        self.state.host(
            self._host.name, lambda h: replace(h, facts=h.facts.failed(problem, self.state.clock()))
        )
