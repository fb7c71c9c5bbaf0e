"""Checks a member layer by layer, from its address to its machine."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.cluster.health import MemberState
from etcdtui.model.cluster.measurements.latency import COMMIT_ADVICE, FSYNC_ADVICE
from etcdtui.model.cluster.measurements.slowness import has_slow_flushes, is_starved
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.platform import CLOCK_LIMIT
from etcdtui.model.cluster.probe import Try
from etcdtui.model.diagnosis.evidence import Evidence, hosts_of
from etcdtui.model.problems import Fault
from etcdtui.text import age, counted, grouped, listed, milliseconds, size

LOG_LINES = 5


class Outcome(StrEnum):
    """The result of checking one layer."""

    OK = "ok"
    BAD = "bad"
    UNKNOWN = "unknown"  # checked, but without a clear result
    NOT_ASKED = "not asked"


@dataclass(frozen=True, slots=True)
class Layer:
    """One layer, with a summary of its result and the evidence line by line."""

    name: str
    outcome: Outcome
    sentence: str
    evidence: tuple[str, ...] = ()


def layers_of(e: Evidence) -> tuple[Layer, ...]:
    """Check every layer, outermost first."""
    layers = []
    for name, build in _LAYERS:
        title = "API" if e.by_api and build is _ssh else name
        layers.append(_layer(title, build(e)))
    return tuple(layers)


_Seen = tuple[Outcome, str, Sequence[str]]


def _layer(name: str, seen: _Seen) -> Layer:
    outcome, sentence, evidence = seen
    return Layer(name, outcome, sentence, tuple(evidence))


def _of_host(e: Evidence, otherwise: str) -> str:
    """Return the reason why there are no facts about the member's host."""
    return "its host belongs to another member" if e.namesake is not None else otherwise


def _not_yet(e: Evidence, why: str = "not checked") -> _Seen:
    if not e.probe.complete:
        return Outcome.NOT_ASKED, "checking…" if e.probe.pending else "not checked yet", ()
    told = [f"{host}: {problem.message}" for host, problem in e.probe.unasked]
    return Outcome.NOT_ASKED, why, told


def _each(tries: Sequence[Try], say: Callable[[Try], str]) -> list[str]:
    """Describe the attempts, combining hosts with the same result: "from node1 and node2: connection
    refused".
    """
    said: dict[str, list[Try]] = {}
    for tried in tries:
        said.setdefault(say(tried), []).append(tried)
    return [f"from {hosts_of(group)}: {words}" for words, group in said.items()]


def _address(e: Evidence) -> _Seen:
    urls = e.row.member.client_urls
    if not urls:
        return Outcome.UNKNOWN, "no client URL", e.row.member.peer_urls
    if not e.tries:
        return _not_yet(e)
    lost = [t for t in e.tries if t.problem is not None and t.problem.fault is Fault.UNREACHABLE]
    if len(lost) == len(e.tries):
        return Outcome.BAD, "not reachable from any host", _each(lost, _trouble)
    if lost:
        return Outcome.BAD, f"not reachable from {hosts_of(lost)}", _each(lost, _trouble)
    count = len({t.host for t in e.tries})
    return Outcome.OK, f"{urls[0]}, reachable from {count}/{max(count, len(e.view.hosts))} hosts", ()


def _tcp(e: Evidence) -> _Seen:
    tries = (*e.tries, *e.peer_tries)
    if not tries:
        return _not_yet(e)
    failed = [t for t in tries if not t.connected]
    if not failed:
        return Outcome.OK, "ports open", ()
    told = _each(failed, lambda t: f"{t.port} {t.target}: {_trouble(t)}")
    words = "ports closed" if len(failed) == len(tries) else "one port closed"
    return Outcome.BAD, words, told


def _certificates(e: Evidence) -> _Seen:
    tries = [t for t in (*e.tries, *e.peer_tries) if t.connected]
    if not tries:
        return _not_yet(e) if not e.tries else (Outcome.NOT_ASKED, "no connection", ())
    shown = [t for t in tries if t.certificate is not None]
    bad = [t for t in shown if t.verified]
    evidence = _each(bad, lambda t: f"{t.port}: {t.verdict}") + _each(shown, lambda t: _dates(t, e.view.now))
    if bad:
        return (
            Outcome.BAD,
            f"{listed(sorted({t.port.value for t in bad}))} certificate: {bad[0].verdict}",
            evidence,
        )
    refused = [t for t in tries if t.problem is not None and t.problem.fault is Fault.TLS]
    if refused:
        return Outcome.BAD, _trouble(refused[0]), _each(refused, _trouble)
    if not shown:
        return Outcome.BAD, "no TLS handshake", _each(tries, _trouble)
    ends = min(
        (t.certificate.not_after for t in shown if t.certificate and t.certificate.not_after), default=None
    )
    left = f", {age(ends - e.view.now)} left" if ends is not None else ""
    return Outcome.OK, f"certificates valid{left}", evidence


def _dates(tried: Try, now: float) -> str:
    shown = tried.certificate
    assert shown is not None
    left = ""
    if shown.not_after is not None:
        seconds = shown.not_after - now
        left = f"expired {age(-seconds)} ago" if seconds < 0 else f"{age(seconds)} left"
    valid_names = listed(shown.names[:6]) or "no names"
    return f"{tried.port}: issued by {shown.issuer or '?'}; {left}; for {valid_names}"


def _http(e: Evidence) -> _Seen:
    if not e.tries:
        return _not_yet(e)
    pages = [t for t in e.tries if t.health is not None]
    if not pages:
        # HTTP is served on a separate port, as in OpenShift 4.23 and newer.
        if e.row.current and e.all_are(Fault.DROPPED):
            return Outcome.UNKNOWN, "no /health on this port", _each(e.tries, _trouble)
        return (
            Outcome.BAD if e.unreached else Outcome.UNKNOWN,
            "no response to /health",
            _each(e.tries, _trouble),
        )
    evidence = _each(pages, _pages)
    if all(t.health is not None and t.health.status == 200 for t in pages):
        return Outcome.OK, "/health ok", evidence
    worst = next(t.health for t in pages if t.health is not None and t.health.status != 200)
    if worst.status == 404:
        return Outcome.UNKNOWN, "no /health on this port", evidence
    return Outcome.BAD, f"/health: {worst.status} {worst.body}", evidence


def _pages(tried: Try) -> str:
    health, ready = tried.health, tried.readyz
    assert health is not None
    words = f"/health {health.status} {health.body}"
    if ready is None:
        return words
    readiness = "not in this version" if ready.status == 404 else f"{ready.status} {ready.body}"
    return f"{words}; /readyz {readiness}"


def _raft(e: Evidence) -> _Seen:
    row, status = e.row, e.row.status
    if not row.member.started:
        return Outcome.BAD, "never started", ()
    if row.state is MemberState.FOREIGN and row.problem is not None:
        return Outcome.BAD, row.problem.message, ()
    if status is None or not row.current:
        removed = e.said("removed")
        evidence = [f"its log: {removed.line}"] if removed else []
        return Outcome.UNKNOWN, "no status", evidence
    if status.is_leader:
        leadership = "leader"
    elif status.leader_id:
        leadership = f"leader {status.leader_id:x}"
    else:
        leadership = "no leader"
    terms = {r.status.raft_term for r in e.health.members if r.current and r.status is not None}
    evidence = [
        f"term {status.raft_term}, index {grouped(status.raft_index)}, applied {grouped(status.raft_applied)}"
    ]
    if len(terms) > 1:
        evidence.append(f"terms differ: {listed([str(t) for t in sorted(terms)])}")
    behind = "" if row.lag is None else f", {counted(row.lag, 'entry', 'entries')} behind"
    kind = "a learner, " if row.member.learner else ""
    words = f"{kind}{leadership}, term {status.raft_term}{behind}"
    bad = not status.leader_id or row.state is MemberState.ISOLATED or (row.lag or 0) > LAGGING
    return Outcome.BAD if bad else Outcome.OK, words, evidence


def _disk(e: Evidence) -> _Seen:
    metrics = e.row.endpoint.metrics.value if e.row.endpoint else None
    own = e.probe.own
    facts = e.row.host.facts.value if e.row.host else None
    disk = (own.disk if own else None) or (facts.data_disk if facts else None)
    words, bad = [], False
    if metrics is not None and metrics.fsync_p99 is not None:
        bad = e.row.current and has_slow_flushes(metrics) and not is_starved(e.row)
        fsync, commit = milliseconds(metrics.fsync_p99), milliseconds(metrics.commit_p99)
        since = "" if e.row.current else "last known "
        words.append(f"{since}fsync p99 {fsync} ms")
        words.append(f"commit {commit} ms")
    if disk is not None:
        bad = bad or disk.full
        words.append(f"{size(disk.free)} of {size(disk.total)} free")
    evidence = []
    if bad and metrics is not None:
        evidence.append(
            f"etcd recommends fsync below {FSYNC_ADVICE * 1000:.0f} ms, "
            f"commit below {COMMIT_ADVICE * 1000:.0f} ms"
        )
    if disk is not None and disk.inodes_free is not None:
        evidence.append(f"{grouped(disk.inodes_free)} inodes free")
    if own is not None and own.data is not None:
        data = own.data
        if data.present:
            wal_files = counted(data.wal_files or 0, "WAL file")
            evidence.append(f"{data.path}: database {size(data.database)}, {wal_files}")
        else:
            evidence.append(f"{data.path} holds no data")
        bad = bad or (not data.present and e.row.member.started)
    signature = e.said("slow-flush", "slow-disk", "full")
    if signature is not None:
        evidence.append(f"its log: {signature.line}")
    if not words and not evidence:
        return _not_yet(e, _of_host(e, "no data"))
    return Outcome.BAD if bad else Outcome.OK, "; ".join(words) or evidence[0], evidence


def _container(e: Evidence) -> _Seen:
    own = e.probe.own
    if own is None:
        return _not_yet(e, _of_host(e, "no data"))
    if e.serves_another and e.on_host is not None:
        peer_url = e.on_host.peer_url
        return Outcome.BAD, f"none; etcd on {own.name} is another member, {peer_url}", ()
    evidence = [f"manifest {own.manifest_path}: {'exists' if own.manifest else 'missing'}"]
    if own.kubelet:
        evidence.append(f"kubelet {own.kubelet}")
    # A fatal message is outdated once the member responds again.
    signatures = [s for s in own.signatures if s.weight >= 15 and not (e.row.current and s.weight >= 80)]
    evidence += [f"log, {s.name}: {s.line}" for s in signatures[:3]]
    container = own.container
    if container is None:
        words = "no etcd container" if own.runtime else "the container runtime is not responding"
        if e.row.host is not None and not e.row.host.reach.whole:
            words = "not visible through the API"
        missing = " and no manifest" if own.manifest is False else ""
        return Outcome.BAD if own.runtime else Outcome.UNKNOWN, words + missing, evidence
    if not e.row.current:
        named = {s.line for s in own.signatures}
        evidence += [f"log: {line}" for line in container.last_lines[-LOG_LINES:] if line not in named]
    restarts = counted(container.attempt, "restart")
    pod = e.row.pod
    waits = f", {pod.waiting}" if pod is not None and pod.waiting else ""
    if not container.running:
        words = f"{container.state}, exit code {container.exit_code}, {restarts}{waits}"
        return Outcome.BAD, words, evidence
    since = f" for {age(e.probe.began - container.started)}" if container.started is not None else ""
    state = {"T": ", suspended", "t": ", traced", "D": ", waiting for the disk"}
    stuck = state.get(container.process, "")
    starts = f", {container.startup}" if container.startup else ""
    # A crash-looping container runs for a moment between two exits.
    bad = not e.row.current and (bool(stuck) or e.fatal is not None)
    words = f"running{since}{starts}, {restarts}{stuck}{waits}"
    return Outcome.BAD if bad else Outcome.OK, words, evidence


def _node(e: Evidence) -> _Seen:
    if not e.view.api_configured:
        return Outcome.NOT_ASKED, "no Kubernetes API configured", ()
    if not e.api_speaks:
        problem = e.view.api.problem
        return Outcome.UNKNOWN, "the API is not responding", [problem.message] if problem else ()
    machine = e.probe.machine
    evidence, off = [], False
    if machine is not None and machine.name:
        off = machine.away or machine.stopped
        words = (machine.phase, machine.state, machine.message)
        status_text = ", ".join(w for w in words if w) or "no status"
        evidence = [f"Machine {machine.name}: {status_text}"]
    behind = f"; its machine is {machine.state or machine.phase}" if machine and off else ""
    if e.node_gone:
        return Outcome.BAD, f"deleted{behind}", evidence
    node = e.node
    if node is None:
        return Outcome.UNKNOWN, _of_host(e, f"unknown to the API{behind}"), evidence
    if not node.ready:
        reason = f": {node.reason}" if node.reason else ""
        return Outcome.BAD, f"not Ready{reason}{behind}", evidence
    return Outcome.BAD if off else Outcome.OK, f"Ready{behind}", evidence


def _ssh(e: Evidence) -> _Seen:
    host = e.row.host
    if host is None:
        return Outcome.UNKNOWN, _of_host(e, "no host with this name is known"), ()
    problem = e.probe.own_problem or host.link.problem
    if problem is not None and not e.own_asked:
        return Outcome.BAD, f"{host.address}: {problem.message}", ()
    offset = e.clock_offset
    clock = "" if offset is None else f", clock {offset:+z.1f} s"
    trip = f"{milliseconds(host.link.value)} ms" if host.link.value is not None else "connected"
    bad = offset is not None and abs(offset) > CLOCK_LIMIT
    if host.link.value is None and not e.own_asked:
        return _not_yet(e)
    if e.stranger and not e.row.current:
        return Outcome.BAD, f"{host.address} is another machine, {e.stranger}{clock}", ()
    return Outcome.BAD if bad else Outcome.OK, f"{host.address}, {trip}{clock}", ()


def _trouble(tried: Try) -> str:
    return tried.problem.message if tried.problem is not None else "ok"


_LAYERS: tuple[tuple[str, Callable[[Evidence], _Seen]], ...] = (
    ("Address", _address),
    ("TCP", _tcp),
    ("TLS", _certificates),
    ("HTTP", _http),
    ("Raft", _raft),
    ("Disk", _disk),
    ("Container", _container),
    ("Node", _node),
    ("SSH", _ssh),
)
