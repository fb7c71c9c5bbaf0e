"""Checks a member layer by layer, from its address to its machine."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from etcdtui.model.cluster.health import MemberState
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_RECOMMENDED_SECONDS,
    FSYNC_RECOMMENDED_SECONDS,
    SLOW_FSYNC_SECONDS,
)
from etcdtui.model.cluster.measurements.slowness import has_slow_fsyncs, is_cpu_starved
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.platform import MAX_CLOCK_SKEW_SECONDS
from etcdtui.model.cluster.probes.probe import FATAL_LOG_WEIGHT, ConnectionAttempt
from etcdtui.model.cluster.view import HOST_MAX_AGE_SECONDS, METRICS_MAX_AGE_SECONDS
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.evidence import NETWORK_FAULTS, Evidence, format_source_hosts
from etcdtui.model.diagnosis.slowness.slow_rules import get_bottleneck
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import (
    format_count,
    format_milliseconds,
    format_number,
    format_short_duration,
    format_size,
    join_with_and,
)

MAX_LOG_LINES = 5
MIN_SHOWN_LOG_WEIGHT = 15  # log messages with a lower weight are routine


class LayerStatus(StrEnum):
    """The result of checking one layer."""

    OK = "ok"
    BAD = "bad"
    UNKNOWN = "unknown"  # checked, but without a clear result
    NOT_CHECKED = "not asked"


@dataclass(frozen=True, slots=True)
class Layer:
    """One layer, with a summary of its result and the evidence line by line."""

    name: str
    status: LayerStatus
    summary: str
    evidence: tuple[str, ...] = ()


def check_layers(evidence: Evidence) -> tuple[Layer, ...]:
    """Check every layer, outermost first."""
    layers = []
    for name, check in _LAYERS:
        if evidence.view.host_gap is not None and check not in (_check_raft, _check_container, _check_node):
            continue
        title = "API" if evidence.is_accessed_via_api and check is _check_host_access else name
        status, summary, details = check(evidence)
        layers.append(Layer(title, status, summary, tuple(details)))
    return tuple(layers)


_LayerResult = tuple[LayerStatus, str, Sequence[str]]


def _explain_missing_host_data(evidence: Evidence, default: str) -> str:
    """Return the reason why there are no facts about the member's host."""
    return "its host belongs to another member" if evidence.same_name_member is not None else default


def _make_unchecked_result(evidence: Evidence, reason: str = "not checked") -> _LayerResult:
    """Return the result for a layer that has no data, because the probe is still running or skipped it."""
    if not evidence.probe.is_complete:
        progress = "checking…" if evidence.probe.pending else "not checked yet"
        return LayerStatus.NOT_CHECKED, progress, ()
    details = [f"{host}: {problem.message}" for host, problem in evidence.probe.skipped_hosts]
    return LayerStatus.NOT_CHECKED, reason, details


def _describe_attempt_error(attempt: ConnectionAttempt) -> str:
    return attempt.problem.message if attempt.problem is not None else "ok"


def _describe_attempts(
    attempts: Sequence[ConnectionAttempt],
    describe: Callable[[ConnectionAttempt], str] = _describe_attempt_error,
) -> list[str]:
    """Describe the attempts, combining hosts with the same result: "from node1 and node2: connection
    refused".
    """
    by_description: dict[str, list[ConnectionAttempt]] = {}
    for attempt in attempts:
        by_description.setdefault(describe(attempt), []).append(attempt)
    return [
        f"from {format_source_hosts(group)}: {description}" for description, group in by_description.items()
    ]


def _check_address(evidence: Evidence) -> _LayerResult:
    """Check that the hosts have a network route to the member's client URL."""
    urls = evidence.row.member.client_urls
    if not urls:
        return LayerStatus.UNKNOWN, "no client URL", evidence.row.member.peer_urls
    if not evidence.client_attempts:
        return _make_unchecked_result(evidence)
    unreachable = [
        attempt
        for attempt in evidence.client_attempts
        if attempt.problem is not None and attempt.problem.fault is Fault.UNREACHABLE
    ]
    if unreachable:
        is_cut_off = len(unreachable) == len(evidence.client_attempts)
        sources = "any host" if is_cut_off else format_source_hosts(unreachable)
        return LayerStatus.BAD, f"not reachable from {sources}", _describe_attempts(unreachable)
    silent = [attempt for attempt in evidence.client_attempts if _is_unanswered(attempt)]
    reaching_count = len({attempt.host for attempt in evidence.client_attempts if attempt not in silent})
    if not reaching_count:  # a dead host and a firewall that drops packets look the same
        return LayerStatus.BAD, f"no answer from {urls[0]}", _describe_attempts(silent)
    host_count = max(reaching_count, len(evidence.view.hosts))
    return LayerStatus.OK, f"{urls[0]}, reachable from {reaching_count}/{host_count} hosts", ()


def _is_unanswered(attempt: ConnectionAttempt) -> bool:
    return not attempt.connected and attempt.problem is not None and attempt.problem.fault in NETWORK_FAULTS


def _check_tcp(evidence: Evidence) -> _LayerResult:
    attempts = (*evidence.client_attempts, *evidence.peer_attempts)
    if not attempts:
        return _make_unchecked_result(evidence)
    failed = [attempt for attempt in attempts if not attempt.connected]
    if not failed:
        return LayerStatus.OK, "ports open", ()
    details = _describe_attempts(
        failed, lambda attempt: f"{attempt.port} {attempt.target}: {_describe_attempt_error(attempt)}"
    )
    summary = "ports closed" if len(failed) == len(attempts) else "one port closed"
    if len(failed) == len(attempts) and all(map(_is_unanswered, failed)):
        summary = "no connection"
    return LayerStatus.BAD, summary, details


def _check_tls(evidence: Evidence) -> _LayerResult:
    """Check the TLS handshakes and the certificates on the member's client and peer ports."""
    attempts = [
        attempt for attempt in (*evidence.client_attempts, *evidence.peer_attempts) if attempt.connected
    ]
    if not attempts:
        if evidence.client_attempts:
            return LayerStatus.NOT_CHECKED, "no connection", ()
        return _make_unchecked_result(evidence)
    with_certificate = [attempt for attempt in attempts if attempt.certificate is not None]
    rejected = [attempt for attempt in with_certificate if attempt.verify_code]
    details = _describe_attempts(rejected, lambda attempt: f"{attempt.port}: {attempt.verify_message}")
    details += _describe_attempts(
        with_certificate, lambda attempt: _describe_certificate(attempt, evidence.view.now)
    )
    if rejected:
        ports = join_with_and(sorted({attempt.port.value for attempt in rejected}))
        return LayerStatus.BAD, f"{ports} port: {rejected[0].verify_message}", details
    failed_handshakes = [
        attempt for attempt in attempts if attempt.problem is not None and attempt.problem.fault is Fault.TLS
    ]
    if failed_handshakes:
        return (
            LayerStatus.BAD,
            _describe_attempt_error(failed_handshakes[0]),
            _describe_attempts(failed_handshakes),
        )
    if not with_certificate:
        return LayerStatus.BAD, "no TLS handshake", _describe_attempts(attempts)
    expiry_times = [
        attempt.certificate.not_after
        for attempt in with_certificate
        if attempt.certificate and attempt.certificate.not_after
    ]
    time_left = ""
    if expiry_times:
        time_left = f", {format_short_duration(min(expiry_times) - evidence.view.now)} left"
    return LayerStatus.OK, f"certificates valid{time_left}", details


def _describe_certificate(attempt: ConnectionAttempt, now: float) -> str:
    certificate = attempt.certificate
    assert certificate is not None
    validity = ""
    if certificate.not_after is not None:
        seconds = certificate.not_after - now
        validity = (
            f"expired {format_short_duration(-seconds)} ago"
            if seconds < 0
            else f"{format_short_duration(seconds)} left"
        )
    valid_names = join_with_and(certificate.names[:6]) or "no names"
    return f"{attempt.port}: issued by {certificate.issuer or '?'}; {validity}; for {valid_names}"


def _check_http(evidence: Evidence) -> _LayerResult:
    """Check the member's responses to /health."""
    if not evidence.client_attempts:
        return _make_unchecked_result(evidence)
    with_response = [attempt for attempt in evidence.client_attempts if attempt.health is not None]
    if not with_response:
        errors = _describe_attempts(evidence.client_attempts)
        # HTTP is served on a separate port, as in OpenShift 4.23 and newer.
        if evidence.row.is_current and evidence.all_attempts_failed_with(Fault.DROPPED):
            return LayerStatus.UNKNOWN, "no /health on this port", errors
        status = LayerStatus.BAD if evidence.all_attempts_failed else LayerStatus.UNKNOWN
        return status, "no response to /health", errors
    details = _describe_attempts(with_response, _describe_health_responses)
    responses = [attempt.health for attempt in with_response if attempt.health is not None]
    failed_response = next((response for response in responses if response.status != 200), None)
    if failed_response is None:
        return LayerStatus.OK, "/health ok", details
    if failed_response.status == 404:
        return LayerStatus.UNKNOWN, "no /health on this port", details
    return LayerStatus.BAD, f"/health: {failed_response.status} {failed_response.body}", details


def _describe_health_responses(attempt: ConnectionAttempt) -> str:
    health, ready = attempt.health, attempt.readyz
    assert health is not None
    description = f"/health {health.status} {health.body}"
    if ready is None:
        return description
    readiness = "not in this version" if ready.status == 404 else f"{ready.status} {ready.body}"
    return f"{description}; /readyz {readiness}"


def _check_raft(evidence: Evidence) -> _LayerResult:
    """Check that the member has a leader, reaches the quorum and is not lagging."""
    row, status = evidence.row, evidence.row.status
    if not row.member.started:
        return LayerStatus.BAD, "never started", ()
    if row.state is MemberState.FOREIGN and row.problem is not None:
        return LayerStatus.BAD, row.problem.message, ()
    if status is None or not row.is_current:
        removed = evidence.find_signature("removed")
        details = [f"its log: {removed.line}"] if removed else []
        return LayerStatus.UNKNOWN, "no status", details
    if status.is_leader:
        leadership = "leader"
    elif status.leader_id:
        leader = evidence.health.find_member(status.leader_id)
        leadership = f"leader {leader.member.label}" if leader else f"leader {status.leader_id:x}"
    else:
        leadership = "no leader"
    terms = {
        other_row.status.raft_term
        for other_row in evidence.health.members
        if other_row.is_current and other_row.status is not None
    }
    details = [
        f"term {status.raft_term}, index {format_number(status.raft_index)}, "
        f"applied {format_number(status.raft_applied)}"
    ]
    if len(terms) > 1:
        details.append(f"terms differ: {join_with_and([str(term) for term in sorted(terms)])}")
    lag_note = "" if row.lag is None else f", {format_count(row.lag, 'entry', 'entries')} behind"
    learner_note = "a learner, " if row.member.learner else ""
    summary = f"{learner_note}{leadership}, term {status.raft_term}{lag_note}"
    is_bad = (
        not status.leader_id
        or row.state in (MemberState.ISOLATED, MemberState.DIVERGED)
        or (row.lag or 0) > MAX_LAG_ENTRIES
    )
    return LayerStatus.BAD if is_bad else LayerStatus.OK, summary, details


def _format_outdated_age(reading: Reading[Any], now: float, max_age: float) -> str:
    """Return a suffix such as " (5 min ago)", or an empty string if the reading is current."""
    return (
        ""
        if reading.get_if_fresh(now, max_age) is not None
        else f" ({format_short_duration(reading.age(now))} ago)"
    )


def _check_disk(evidence: Evidence) -> _LayerResult:
    """Check the member's fsync latency, its free disk space and its data directory."""
    row, own_host, now = evidence.row, evidence.probe.own_host, evidence.view.now
    metrics = row.endpoint.metrics.value if row.endpoint else None
    disk = own_host.disk if own_host else None
    disk_age = ""
    if disk is None and row.host is not None and row.host.facts.value is not None:
        disk = row.host.facts.value.data_disk
        disk_age = _format_outdated_age(row.host.facts, now, HOST_MAX_AGE_SECONDS)
    summary_parts = []
    is_bad = is_outdated = has_slow_tail = False
    if row.endpoint is not None and metrics is not None and metrics.fsync_p99 is not None:
        metrics_age = _format_outdated_age(row.endpoint.metrics, now, METRICS_MAX_AGE_SECONDS)
        is_current = row.is_current and not metrics_age
        is_bad = is_current and has_slow_fsyncs(metrics) and not is_cpu_starved(row)
        has_slow_tail = is_current and metrics.fsync_p99 > SLOW_FSYNC_SECONDS
        # A stopped member writes nothing, so its free space alone decides.
        is_outdated = not is_current and (row.is_current or disk is None)
        fsync, commit = format_milliseconds(metrics.fsync_p99), format_milliseconds(metrics.commit_p99)
        prefix = "" if is_current else "last known "
        summary_parts.append(f"{prefix}fsync p99 {fsync} ms{metrics_age}")
        summary_parts.append(f"commit {commit} ms")
    if disk is not None:
        is_bad = is_bad or (disk.is_full and not disk_age)
        is_outdated = is_outdated or bool(disk_age)
        summary_parts.append(f"{format_size(disk.free)} of {format_size(disk.total)} free{disk_age}")
    details = []
    bottleneck = get_bottleneck(evidence) if row.is_voting else None
    is_suspected = bottleneck is not None and Cause.SLOW_DISK in bottleneck.alternative_causes
    if bottleneck is not None and bottleneck.cause is Cause.SLOW_DISK:
        is_bad = True
        details.append(str(bottleneck.reasons[0]))
    if is_bad and metrics is not None:
        details.append(
            f"etcd recommends fsync below {FSYNC_RECOMMENDED_SECONDS * 1000:.0f} ms, "
            f"commit below {COMMIT_RECOMMENDED_SECONDS * 1000:.0f} ms"
        )
    if disk is not None and disk.inodes_free is not None:
        details.append(f"{format_number(disk.inodes_free)} inodes free")
    if own_host is not None and own_host.data is not None:
        data = own_host.data
        if data.present:
            wal_files = format_count(data.wal_files or 0, "WAL file")
            details.append(f"{data.path}: database {format_size(data.database_size)}, {wal_files}")
        else:
            details.append(f"{data.path} holds no data")
        is_bad = is_bad or (not data.present and evidence.row.member.started)
    signature = evidence.find_signature("slow-flush", "slow-disk", "full")
    if signature is not None:
        details.append(f"its log: {signature.line}")
    if not summary_parts and not details:
        return _make_unchecked_result(evidence, _explain_missing_host_data(evidence, "no data"))
    summary = "; ".join(summary_parts) if summary_parts else details[0]
    if (is_outdated or has_slow_tail or is_suspected) and not is_bad:
        return LayerStatus.UNKNOWN, summary, details
    return LayerStatus.BAD if is_bad else LayerStatus.OK, summary, details


def _check_container(evidence: Evidence) -> _LayerResult:
    """Check the member's container, with its manifest, its kubelet and its log as the details."""
    own_host = evidence.probe.own_host
    if own_host is None:
        return _make_unchecked_result(evidence, _explain_missing_host_data(evidence, "no data"))
    if evidence.host_runs_other_member and evidence.host_container is not None:
        peer_url = evidence.host_container.peer_url
        return LayerStatus.BAD, f"none; etcd on {own_host.name} is another member, {peer_url}", ()
    details = []
    if own_host.has_manifest is not None:
        details.append(
            f"manifest {own_host.manifest_path}: {'exists' if own_host.has_manifest else 'missing'}"
        )
    if own_host.kubelet:
        details.append(f"kubelet {own_host.kubelet}")
    # A fatal message is outdated once the member responds again.
    signatures = [
        signature
        for signature in own_host.signatures
        if signature.weight >= MIN_SHOWN_LOG_WEIGHT
        and not (evidence.row.is_current and signature.weight >= FATAL_LOG_WEIGHT)
    ]
    details += [f"log, {signature.name}: {signature.line}" for signature in signatures[:3]]
    container = own_host.latest_container
    if container is None:
        if evidence.row.host is not None and not evidence.row.host.access_method.has_host_access:
            summary = "not visible through the API"
        elif own_host.runtime_responded:
            summary = "no etcd container"
        else:
            summary = "the container runtime is not responding"
        manifest_note = " and no manifest" if own_host.has_manifest is False else ""
        return (
            LayerStatus.BAD if own_host.runtime_responded else LayerStatus.UNKNOWN,
            summary + manifest_note,
            details,
        )
    if not evidence.row.is_current:
        reported_lines = {signature.line for signature in own_host.signatures}
        details += [
            f"log: {line}" for line in container.last_lines[-MAX_LOG_LINES:] if line not in reported_lines
        ]
    restarts = format_count(container.attempt, "restart")
    pod = evidence.row.pod
    waiting_note = f", {pod.waiting}" if pod is not None and pod.waiting else ""
    if not container.is_running:
        summary = f"{container.state}, exit code {container.exit_code}, {restarts}{waiting_note}"
        return LayerStatus.BAD, summary, details
    seconds = evidence.container_uptime
    uptime = "" if seconds is None else f" for {format_short_duration(seconds)}"
    notes_by_state = {"T": ", suspended", "t": ", traced", "D": ", waiting for the disk"}
    stuck_note = notes_by_state.get(container.process_state, "")
    startup_note = f", {container.startup}" if container.startup else ""
    # A crash-looping container runs for a moment between two exits.
    is_bad = not evidence.row.is_current and (bool(stuck_note) or evidence.fatal_signature is not None)
    summary = f"running{uptime}{startup_note}, {restarts}{stuck_note}{waiting_note}"
    return LayerStatus.BAD if is_bad else LayerStatus.OK, summary, details


def _check_node(evidence: Evidence) -> _LayerResult:
    """Check what the Kubernetes API reports about the member's Node and Machine."""
    if not evidence.view.api_configured:
        return LayerStatus.NOT_CHECKED, "no Kubernetes API configured", ()
    if isinstance(nodes := evidence.view.platform.nodes, Unknown):
        problem = evidence.view.api.problem
        if problem is None or problem.fault is Fault.NOT_SAVED:
            return LayerStatus.UNKNOWN, f"not read: {nodes.explanation}", ()
        return LayerStatus.UNKNOWN, "the API is not responding", [problem.message]
    machine = evidence.probe.machine
    details = []
    machine_is_down = False
    if machine is not None and machine.name:
        machine_is_down = machine.is_gone or machine.is_stopped
        machine_status = (machine.phase, machine.state, machine.message)
        status_text = ", ".join(part for part in machine_status if part) or "no status"
        details = [f"Machine {machine.name}: {status_text}"]
    machine_note = f"; its machine is {machine.state or machine.phase}" if machine and machine_is_down else ""
    if evidence.is_node_deleted:
        return LayerStatus.BAD, f"deleted{machine_note}", details
    node = evidence.node
    if node is None:
        return (
            LayerStatus.UNKNOWN,
            _explain_missing_host_data(evidence, f"unknown to the API{machine_note}"),
            details,
        )
    if not node.ready:
        reason = f": {node.reason}" if node.reason else ""
        return LayerStatus.BAD, f"not Ready{reason}{machine_note}", details
    return LayerStatus.BAD if machine_is_down else LayerStatus.OK, f"Ready{machine_note}", details


def _check_host_access(evidence: Evidence) -> _LayerResult:
    """Check that the member's host is reachable, is the expected machine, and has the right time."""
    host = evidence.row.host
    if host is None:
        return (
            LayerStatus.UNKNOWN,
            _explain_missing_host_data(evidence, "no host with this name is known"),
            (),
        )
    problem = evidence.probe.own_host_problem or host.link.problem
    if problem is not None and not evidence.host_was_inspected:
        return LayerStatus.BAD, f"{host.address}: {problem.message}", ()
    offset = evidence.clock_offset
    clock_note = "" if offset is None else f", clock {offset:+z.1f} s"
    round_trip = f"{format_milliseconds(host.link.value)} ms" if host.link.value is not None else "connected"
    is_bad = offset is not None and abs(offset) > MAX_CLOCK_SKEW_SECONDS
    if host.link.value is None and not evidence.host_was_inspected:
        return _make_unchecked_result(evidence)
    if evidence.unexpected_hostname and not evidence.row.is_current:
        return (
            LayerStatus.BAD,
            f"{host.address} is named {evidence.unexpected_hostname}{clock_note}",
            (),
        )
    return LayerStatus.BAD if is_bad else LayerStatus.OK, f"{host.address}, {round_trip}{clock_note}", ()


_LAYERS: tuple[tuple[str, Callable[[Evidence], _LayerResult]], ...] = (
    ("Address", _check_address),
    ("TCP", _check_tcp),
    ("TLS", _check_tls),
    ("HTTP", _check_http),
    ("Raft", _check_raft),
    ("Disk", _check_disk),
    ("Container", _check_container),
    ("Node", _check_node),
    ("SSH", _check_host_access),
)
