"""Probes one member from all hosts at once. Each host tries the member's ports, and its own host is
inspected.

The checks are independent of each other. After ``QUICK_RESULT_SECONDS``, the results so far are enough if
they explain the member's state. A diagnosis that rests on missing responses waits for the rest, up to
``PROBE_TIMEOUT``, because a busy host responds late.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Protocol
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, NotFound, UnexpectedOutput
from etcdtui.model.cluster.measurements.slowness import is_slow_cluster, may_run
from etcdtui.model.cluster.member_state import member_rows
from etcdtui.model.cluster.probe import ContainerSeen, HostSeen, Port, Probe, Try
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.report import settled
from etcdtui.model.members import Member
from etcdtui.model.problems import Fault, Problem
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.problems import problem_of
from etcdtui.openshift import pod_containers
from etcdtui.openshift.api_objects import PODS
from etcdtui.openshift.etcd_pod import is_exec, pod_on
from etcdtui.openshift.host.host_clock import Asked
from etcdtui.openshift.host.host_output import script_failed
from etcdtui.openshift.host.probe_output import parse_machine, parse_member, parse_try
from etcdtui.openshift.host.probe_scripts import member_script, try_script
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import Runner

SOON = 4.6
LATE = 25.0
# Seconds for a port to respond: at first, and on a retry if it accepted the connection.
FIRST, SECOND = 3, 15
ON_HOST = 10  # seconds for each command on the member's own host

MACHINES = "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"

log = logging.getLogger(__name__)

Hear = Callable[[Probe], None]


class Objects(Protocol):
    """The part of the Kubernetes API that a probe needs."""

    def get_list(
        self, path: str, query: Sequence[tuple[str, str]] = ..., timeout: tuple[float, float] = ...
    ) -> list[dict[str, Any]]:
        """Return all objects of a kind. Raises EtcdTuiError."""

    def get(self, path: str) -> dict[str, Any]:
        """Return one object. Raises EtcdTuiError."""

    def text(self, path: str, query: Sequence[tuple[str, str]], timeout: tuple[float, float] = ...) -> str:
        """Return a container's log. Raises EtcdTuiError."""


class ProbedCluster(Protocol):
    """The view of a cluster, and its connections to hosts and to the API."""

    def view(self) -> ClusterView: ...
    def runner(self, host: str) -> Runner: ...
    def looking_layout(self, host: str, *, etcd: bool = False) -> Layout: ...
    def objects(self) -> Objects: ...


@dataclass(frozen=True, slots=True)
class Examiner:
    """Probes members.

    ``list_query_hosts`` returns the hosts that can query etcd now, and ``clock`` returns epoch seconds.
    """

    known: ProbedCluster
    query_hosts: Callable[[], Sequence[QueryHost]]
    clock: Callable[[], float] = time.time
    profile: Callable[[], None] = lambda: None  # adds a new profile to the view

    def examine(self, member_id: int, hear: Hear) -> Probe:
        """Probe a member, blocking for at most ``PROBE_TIMEOUT`` seconds.

        ``on_progress`` receives partial results from any thread, and the complete result last. The result is
        empty if the member is not in the list.
        """
        view = self.known.view()
        members = view.members.value.members if view.members.value else ()
        member = next((m for m in members if m.id == member_id), None)
        if member is None:
            return Probe(began=self.clock(), took=0.0)
        return _Round(self, view, member, hear).run()


class _Round:
    """One run of a probe. Results that arrive after it has finished are ignored."""

    def __init__(self, ways: Examiner, view: ClusterView, member: Member, hear: Hear) -> None:
        self._ways, self._known, self._clock, self._hear = ways, ways.known, ways.clock, hear
        self._member = member
        self._own = view.host_of(member)
        self._targets = _targets(member)
        self._hosts = view.hosts
        node = (self._own.node if self._own else "") or member.name
        # Skip an API that is down, instead of waiting for its timeout.
        answers = view.api_configured and view.api.problem is None
        self._node = node if answers and view.holds_name(member) else ""
        # Do not spend time on a profile while a member is down, as a replacement or a restore may be waiting.
        self._slow = is_slow_cluster(view) and all(map(may_run, member_rows(view)))
        self._lock = threading.Lock()
        self._answered = threading.Condition(self._lock)
        self._probe = Probe(began=ways.clock())
        self._over = False

    def run(self) -> Probe:
        began = time.monotonic()
        questions = self._questions()
        self._probe = replace(self._probe, pending=tuple(word for word, _ in questions))
        self._hear(self._probe)
        for word, ask in questions:
            threading.Thread(target=self._ask, args=(word, ask), name=f"examine {word}", daemon=True).start()
        with self._answered:
            while self._probe.pending:
                spent = time.monotonic() - began
                if spent >= LATE or (spent >= SOON and self._settled()):
                    break
                self._answered.wait((SOON if spent < SOON else LATE) - spent)
            self._over = True
            late, spent = self._probe.pending, time.monotonic() - began
            done = replace(self._probe, pending=(), took=spent)
        if late:
            silent = Problem(Fault.SILENT, f"no response within {spent:.0f} s")
            heard = {_OWN, _MACHINE, _LOAD, *(tried.host for tried in done.tries)}
            missed = tuple((word, silent) for word in late if word not in heard)
            own = silent if _OWN in late else done.own_problem
            done = replace(done, unasked=(*done.unasked, *missed), own_problem=own)
        self._hear(done)
        return done

    def _settled(self) -> bool:
        awaited = _LOAD in self._probe.pending
        return settled(self._known.view(), self._member.id, self._probe, profiling=awaited)

    def _questions(self) -> list[tuple[str, Callable[[], Probe]]]:
        questions: list[tuple[str, Callable[[], Probe]]] = []
        query_hosts = {query_host.host: query_host for query_host in self._ways.query_hosts()}
        for host in self._hosts:
            query_host = query_hosts.get(host.name)
            if (
                query_host is not None
                and query_host.access.can_pipe
                and query_host.access.openssl
                and self._targets
            ):
                questions.append((host.name, lambda v=query_host: self._try_twice(v)))  # type: ignore[misc]
            elif self._targets:
                self._probe = replace(self._probe, unasked=(*self._probe.unasked, (host.name, _why(host))))
        if self._own is not None:
            own = self._own
            questions.append((_OWN, lambda: self._look(own)))
        if self._node:
            questions.append((_MACHINE, self._machine))
        if self._slow:
            questions.append((_LOAD, self._profile))
        return questions

    def _ask(self, word: str, ask: Callable[[], Probe]) -> None:
        try:
            change = ask()
        except EtcdTuiError as error:
            problem = problem_of(error)
            change = _failed(word, problem)
        # Our own bugs must not show up as a traceback on the screen.
        except Exception as error:
            log.exception("examine %s", word)
            problem = Problem(Fault.ODD, f"Bug in etcdtui: {type(error).__name__}: {error}")
            change = _failed(word, problem)
        self._add(change, word)

    def _add(self, change: Probe, ended: str = "") -> bool:
        """Merge a result into the probe. ``finished_check`` names the check that this result completes, if
        any.

        Return False if the probe has already finished.
        """
        with self._answered:
            if self._over:
                return False
            known = self._probe
            again = {(tried.host, tried.port) for tried in change.tries}
            tries = (*(t for t in known.tries if (t.host, t.port) not in again), *change.tries)
            self._probe = replace(
                known,
                tries=tuple(sorted(tries, key=lambda t: t.host)),
                own=change.own or known.own,
                machine=change.machine or known.machine,
                own_problem=change.own_problem or known.own_problem,
                unasked=known.unasked + change.unasked,
                pending=tuple(word for word in known.pending if word != ended),
            )
            self._answered.notify_all()
            heard = self._probe
            if heard.pending:  # ``run`` reports the complete probe
                self._hear(heard)
            return True

    def _try_twice(self, query_host: QueryHost) -> Probe:
        """Try the member's ports, report the results, and try again if a port timed out.

        The retry waits longer if the port accepted the connection: a process may respond late, but the kernel
        of a running host does not.
        """
        first = self._try(query_host, FIRST)
        late = [t for t in first.tries if t.problem is not None and t.problem.fault is Fault.SILENT]
        if not late or not self._add(first):
            return first
        return self._try(query_host, SECOND if any(t.connected for t in late) else FIRST)

    def _try(self, query_host: QueryHost, seconds: int) -> Probe:
        argv = try_script(
            self._known.looking_layout(query_host.host, etcd=True), query_host.access, self._targets, seconds
        )
        completed = query_host.runner.run(argv, timeout=LATE)
        if not completed.ok and not completed.stdout:
            raise script_failed(query_host.host, completed.status, completed.err())
        named = {port: f"{address}:{number}" for port, address, number in self._targets}
        tries: tuple[Try, ...] = parse_try(completed.stdout, query_host.host, named, seconds)
        return Probe(tries=tries)

    def _look(self, host: HostView) -> Probe:
        layout = self._known.looking_layout(host.name)
        began = self._clock()
        completed = self._known.runner(host.name).run(member_script(layout, ON_HOST), timeout=LATE)
        if not completed.ok and not completed.stdout:
            raise script_failed(host.name, completed.status, completed.err())
        asked = Asked(began, self._clock())
        own: HostSeen = parse_member(completed.stdout, host.name, layout, asked)
        if is_exec(layout.sudo):
            own = replace(own, runtime=True, whole=False, containers=self._by_pod(host))
        return Probe(own=own)

    def _by_pod(self, host: HostView) -> tuple[ContainerSeen, ...]:
        """Return the state of etcd's containers from the API, for a host whose container runtime is
        inaccessible.
        """
        api, path = self._known.objects(), f"{PODS}/{pod_on(host.node or host.name)}"
        logs = []
        for query in pod_containers.queries():
            try:
                logs.append(api.text(f"{path}/log", query))
            except (NotFound, UnexpectedOutput):  # no previous container, or its log is gone
                logs.append("")
        return pod_containers.containers_of(api.get(path), logs, self._clock())

    def _profile(self) -> Probe:
        self._ways.profile()
        return Probe()

    def _machine(self) -> Probe:
        try:
            items = self._known.objects().get_list(MACHINES, timeout=(1.5, 2.5))
        except NotFound:  # without a Machine API, the hosts are managed manually
            items = []
        return Probe(machine=parse_machine(items, self._node))


_OWN = "its own host"
_MACHINE = "its machine"
_LOAD = "the load of the hosts"


def _failed(word: str, problem: Problem) -> Probe:
    """Return the result of a check that failed. An unreachable API is reported elsewhere."""
    if word == _MACHINE:
        return Probe()
    return Probe(own_problem=problem) if word == _OWN else Probe(unasked=((word, problem),))


def _targets(member: Member) -> tuple[tuple[Port, str, int], ...]:
    """Return the address and number of the member's client port and peer port, from its first URLs."""
    found = []
    for port, urls, usual in ((Port.CLIENT, member.client_urls, 2379), (Port.PEER, member.peer_urls, 2380)):
        parts = urlsplit(urls[0]) if urls else None
        if parts is not None and parts.hostname:
            found.append((port, parts.hostname, parts.port or usual))
    return tuple(found)


def _why(host: HostView) -> Problem:
    """Return the reason why a host cannot try the member's ports."""
    if host.link.problem is not None:
        return host.link.problem
    if host.facts.problem is not None:
        return host.facts.problem
    missing = "; ".join(host.missing) or "it has no openssl, or its access to etcd is not known yet"
    return Problem(Fault.NO_TOOLS, missing)
