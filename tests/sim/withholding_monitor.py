"""The monitor of a process that has just started, and from which sources are withheld.

Unlike ``Monitor``, it knows nothing until its sources have answered, so that a command has to wait for them.
The real ``HostTransport`` and ``ApiReadings`` get the silence and the errors.
"""

import math
from dataclasses import replace
from functools import partial

from etcdtui.errors import EtcdTuiError, RequestTimedOut
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.unknown import get_seen
from etcdtui.monitoring.member_probe import PROBE_TIMEOUT
from etcdtui.monitoring.problems import make_problem
from tests.sim.api import REQUEST_SECONDS, REQUEST_TIMEOUT, ApiClient, ApiReader
from tests.sim.connections import ApiConnection, SshConnection
from tests.sim.monitor import Monitor
from tests.sim.withheld_views import withhold_from_probe, withhold_readings
from tests.sim.withholding import Source, Way, find_withheld, find_withheld_part, find_withheld_path

MANIFESTS_INTERVAL = 2.0
FIRST_ANSWER_SECONDS = 0.3
_TRANSPORTS = (Source.API, Source.SSH)


class WithholdingMonitor(Monitor):
    """``earlier`` is a view of an earlier state, in which the outdated sources last answered."""

    def __init__(self, cluster, runtime, config, locations, withheld=(), earlier=None):
        self._withheld, self._earlier, self._started_at = tuple(withheld), earlier, runtime.now()
        self._api_asked_at = self._full_view = self._reduced_view = None
        # Pings take much of the time, and show nothing new unless a transport comes back.
        may_return = any(item.source in _TRANSPORTS and item.seconds < math.inf for item in withheld)
        config = replace(config, host_api=False)  # the API is withheld as a whole, whatever the route
        super().__init__(
            cluster, runtime, config, locations, uses_ssh=True, link_interval=1.0 if may_return else 120.0
        )
        self._recall_outdated_answers()
        runtime.start_thread("backups", self._watch_backups)

    @property
    def withheld(self):
        """The sources that are still withheld."""
        elapsed = self.now() - self._started_at
        return [item for item in self._withheld if elapsed < item.seconds]

    def await_answer(self, item, timeout):
        """Return once the source answers, or raise the error of a request to it."""
        if item is None:
            return
        remaining = self._started_at + item.seconds - self.now()
        self.runtime.sleep(min(remaining, timeout) if item.is_silent else REQUEST_SECONDS)
        if remaining > timeout:
            raise item.make_error()

    def _recall_outdated_answers(self):
        outdated = [item for item in self._withheld if item.way is Way.OUTDATED]
        for name in self._transports:
            if find_withheld(outdated, Source.SSH, name) and (last := self._earlier.find_host(name)):
                self._state.update_host(name, partial(replace, link=last.link, facts=last.facts))
        if outdated and (facts := self._earlier.api.value):
            parts = [part for part in ApiPart if find_withheld_part(outdated, part)]
            self._api_readings._readings = {part: facts.readings[part] for part in parts}
            if find_withheld(outdated, Source.API):
                self._state._api = self._earlier.api

    # -- Views

    def view(self):
        if self.now() - self._started_at < FIRST_ANSWER_SECONDS:
            return self._state.view()
        view = super().view()
        if view is not self._full_view:
            self._full_view = view
            self._reduced_view = withhold_readings(
                self._cluster, view, self.withheld, self._earlier, times_out=True
            )
        return self._reduced_view

    def _watch_backups(self):
        watchers = (*self._backups.fast_watchers, *self._backups.store_watchers)
        while True:
            for watcher in watchers:
                try:
                    watcher.poll()
                except EtcdTuiError as error:
                    watcher.record_error(error)
            watchers = [watcher for watcher in watchers if self._backups.is_manifest_watcher(watcher)]
            self.runtime.sleep(MANIFESTS_INTERVAL)

    # -- Hosts

    def _make_connections(self, name):
        return _SshConnection(self._cluster, name, self), _ApiConnection(self._cluster, name, self)

    def _read_links(self):
        for host in self._state.list_hosts():
            transport = self._transports[host.name]
            if transport.access_method is not host.access_method:
                self._due_at.pop(self._read_hosts, None)
            if transport.awaits_ssh != host.awaits_ssh:
                self._state.update_host(host.name, partial(replace, awaits_ssh=transport.awaits_ssh))
        super()._read_links()

    def probe_member(self, member_id, on_progress):
        view, started_at = self.view(), self.now()
        probe = self._run_probe(view, member_id, started_at)
        name = probe.own_host.name if probe.own_host else "none"
        for source in (Source.PROBE, Source.LOG):
            if (item := find_withheld(self.withheld, source, name)) and item.is_silent:
                limit = PROBE_TIMEOUT if source is Source.PROBE else REQUEST_TIMEOUT
                self.runtime.sleep(min(self._started_at + item.seconds, started_at + limit) - self.now())
        probe = withhold_from_probe(self._cluster, view, member_id, probe, self.withheld)
        return self._remember_crashes(member_id, probe)

    # -- The API

    def _read_api(self):
        if not self._has_api:
            return
        now, withheld = self.now(), self.withheld
        self._api_asked_at = self._api_asked_at or now
        item, error = find_withheld(withheld, Source.API), self._cluster.api.find_error()
        if item and (item.is_silent or error is None):
            error = item.make_error()
        if isinstance(error, RequestTimedOut):
            self._due_at[self._read_api] = now
            # A server that keeps sending something never times out.
            is_pending = item is not None and item.way is Way.PENDING
            is_overdue = item is not None or now - self._api_asked_at >= REQUEST_TIMEOUT
            if is_pending or not is_overdue:
                return
        if error:
            self._state.record_api_failure(make_problem(error))
            return
        self._read_api_parts(withheld)

    def _read_api_parts(self, withheld):
        reader = ApiReader(self._cluster)
        for part in ApiPart:
            item = find_withheld_part(withheld, part)
            if item is None:
                self._api_readings.read(part, reader.get_list, reader.get)
            elif item.way is Way.PENDING:
                answers_at = self._started_at + item.seconds
                self._due_at[self._read_api] = min(self._due_at[self._read_api], answers_at)
            else:
                fail = partial(_raise_error, item)
                self._api_readings.read(part, fail, fail)
        facts = self._api_readings.combine()
        self._state.set_api_facts(facts)
        for node in get_seen(facts.nodes, ()):
            self.configure_host(node.name)

    def _make_login_client(self):
        return _ApiClient(self._cluster, self)


def _raise_error(item, *request):
    raise item.make_error()


class _WithheldConnection:
    def __init__(self, cluster, name, monitor):
        super().__init__(cluster, name)
        self._monitor = monitor

    def require_host(self, argv, timeout):
        item = find_withheld(self._monitor.withheld, self.source, self.host)
        if item and (item.is_silent or self.find_error(argv) is None):  # a host that is off refuses nobody
            self._monitor.await_answer(item, timeout)
        return super().require_host(argv, timeout)


class _SshConnection(_WithheldConnection, SshConnection):
    source = Source.SSH


class _ApiConnection(_WithheldConnection, ApiConnection):
    source = Source.API


class _ApiClient(ApiClient):
    def __init__(self, cluster, monitor):
        super().__init__(cluster)
        self._monitor = monitor

    def _resolve(self, verb, path):
        self._monitor.await_answer(find_withheld_path(self._monitor.withheld, path), REQUEST_TIMEOUT)
        return super()._resolve(verb, path)
