"""Rules that locate the failure of a member that does not respond.

etcdctl always reports "context deadline exceeded". These rules distinguish between a missing, crashing or
frozen process and a broken network path. The rule for a missing machine is in ``machine_rules``.
"""

from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.model.cluster.health import HealthLevel, MemberState, describe_member_state
from etcdtui.model.cluster.measurements.expected_delays import MAX_DEFRAGMENTATION_SECONDS
from etcdtui.model.cluster.operators.operator_progress import (
    count_pod_unready_seconds,
    count_quiet_seconds,
    list_condition_rows,
)
from etcdtui.model.cluster.probes.probe import ConnectionAttempt, StartupPhase
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis, RecommendedAction
from etcdtui.model.diagnosis.evidence import NETWORK_FAULTS, Evidence, format_source_hosts
from etcdtui.model.diagnosis.moved_data import account_for_moved_data
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_rows
from etcdtui.model.sources.failures import Fault
from etcdtui.text import format_duration, format_short_duration, join_with_and

# How long the kubelet lets etcd's container start up (startupProbe) before restarting it.
STARTUP_PROBE_SECONDS = 190.0
_PORTS_OPEN_SECONDS = 30.0  # By this time etcd has opened its ports, unless it is waiting for something.
# From this many runnable processes per CPU on, a missing response says nothing about etcd.
OVERLOADED_LOAD_PER_CPU = 3.0
NODE_DELETED_ROW = EvidenceRow("Node", "the API has no such node")


def diagnose_changed_host_key(evidence: Evidence) -> Diagnosis | None:
    """Detect a different host that responds over SSH at the member's address."""
    if evidence.is_responding or not evidence.host_key_changed or not evidence.all_attempts_failed:
        return None
    node_is_down = evidence.is_node_deleted or (evidence.node is not None and not evidence.node.ready)
    reasons = [EvidenceRow("SSH host key", "differs from the known one")]
    if node_is_down:
        reasons.append(NODE_DELETED_ROW if evidence.is_node_deleted else EvidenceRow("Node", "not Ready"))
    reasons += describe_connection_errors(evidence)
    return Diagnosis(
        Cause.ADDRESS_REUSED,
        f"another machine may have {evidence.name}'s address: its host key changed",
        tuple(reasons),
        Confidence.LIKELY if node_is_down else Confidence.UNSURE,
        "Find out whose machine it is. Its own host may only have a new key",
        advice=RecommendedAction.REPAIR,
        may_need_replacement=True,
    )


def diagnose_waiting_to_join(evidence: Evidence) -> Diagnosis | None:
    """Detect a container that is waiting to start etcd because the member is not listed yet, or is listed as
    new.
    """
    log_entry = evidence.find_signature("unlisted", "archived")
    if (
        log_entry is None
        or evidence.container is None
        or evidence.row.is_current
        or evidence.container.startup is not StartupPhase.FETCHING_MEMBERS
    ):
        return None
    cause = Cause.NOT_ADDED_YET if log_entry.name == "unlisted" else Cause.STARTING
    summary = f"etcd on {evidence.name} is waiting to join: {log_entry.description}"
    diagnosis = Diagnosis(
        cause, summary, (EvidenceRow("Log", log_entry.line),), Confidence.CERTAIN, log_entries=(log_entry,)
    )
    view = evidence.view
    seconds_waited = min(count_quiet_seconds(view), count_pod_unready_seconds(view, evidence.row.member.name))
    if seconds_waited <= cause.info.wait_seconds:
        return diagnosis
    conditions = list_condition_rows(view.platform.seen_etcd_operator.conditions)
    return replace(
        diagnosis,
        reasons=(*diagnosis.reasons, *conditions),
        step="Read its log, and that of the etcd operator",
        advice=RecommendedAction.REPAIR,
    )


def diagnose_missing_manifest(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd that is stopped or stopping because its static pod manifest is missing."""
    own_host = evidence.probe.own_host
    if (
        own_host is None
        or not evidence.lacks_manifest
        or (evidence.is_container_running and evidence.is_responding)
    ):
        return None
    missing = (
        EvidenceRow("Manifest", f"{own_host.manifest_path} is missing"),
        *make_rows("Moved", join_with_and(evidence.host_evidence.moved_manifests or ())),
    )
    if evidence.has_data is False:  # with its manifest back, etcd would only crash
        wiped = Diagnosis(
            Cause.DATA_WIPED, f"{evidence.name}'s host has neither etcd's manifest nor its data", missing
        )
        origin = EvidenceRow("Host", "it was reinstalled, or a replacement or restore was started")
        return account_for_moved_data(evidence, wiped) or replace(wiped, reasons=(origin, *missing))
    if evidence.is_container_running:
        # etcd closes its ports first, and may take 30 seconds to exit.
        return Diagnosis(
            Cause.MANIFEST_MISSING,
            f"etcd on {evidence.name} is stopping: its static pod manifest is missing",
            (
                *missing,
                EvidenceRow("Container", "still running"),
                *describe_connection_errors(evidence),
            ),
        )
    return Diagnosis(
        Cause.MANIFEST_MISSING,
        f"etcd on {evidence.name} is stopped: its static pod manifest is missing",
        (*missing, EvidenceRow("Container", "none is running"), *describe_connection_errors(evidence)),
        Confidence.CERTAIN,
    )


def diagnose_defragmentation(evidence: Evidence) -> Diagnosis | None:
    """Detect a running defragmentation from recent writes to the new database file.

    The current process must have written the file, because a crash also leaves one behind.
    """
    data = evidence.probe.own_host.data if evidence.probe.own_host else None
    container = evidence.container
    if data is None or data.defrag_written_at is None or container is None or container.started is None:
        return None
    if (
        evidence.row.is_voting
        or not container.is_running
        or container.process_state == "T"  # suspended
        or data.defrag_written_at <= container.started
    ):
        return None
    clock_offset = evidence.clock_offset or 0.0  # the file times are by the host's clock
    seconds_since_write = max(0.0, evidence.probe.started_at + clock_offset - data.defrag_written_at)
    if seconds_since_write > MAX_DEFRAGMENTATION_SECONDS:
        return None
    seconds, duration = evidence.seconds_in_state, evidence.row.format_problem_duration(evidence.view.now)
    if data.defrag_started_at:
        seconds = max(0.0, evidence.view.now + clock_offset - data.defrag_started_at)
        duration = format_duration(seconds)
    duration_note = f" ({duration} so far)" if duration else ""
    summary = f"etcd on {evidence.name} is being defragmented{duration_note}"
    reasons = make_rows(
        "Last write", f"{format_short_duration(seconds_since_write)} ago, to member/snap/db.tmp"
    )
    if seconds > Cause.DEFRAGMENTING.info.wait_seconds:
        step = "Check its storage: this takes too long. Do not restart it"
        return Diagnosis(Cause.SLOW_DISK, summary, reasons, step=step)
    return Diagnosis(Cause.DEFRAGMENTING, summary, reasons, Confidence.CERTAIN)


def diagnose_frozen_process(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd process that is suspended (state T or t) or is stuck waiting for its disk (state D)."""
    container = evidence.container
    if (
        container is None
        or not container.is_running
        or evidence.row.is_current
        or container.process_state not in ("T", "t", "D")
    ):
        return None
    if any(attempt.health is not None for attempt in evidence.client_attempts):
        return None
    if container.process_state == "D":
        # A frozen control group and a lack of memory put a process in the same state.
        reasons = (
            EvidenceRow("Process", "blocked in the kernel (state D)"),
            *describe_connection_errors(evidence),
        )
        summary = f"etcd on {evidence.name} is hung, probably waiting for its disk"
        return Diagnosis(Cause.SLOW_DISK, summary, reasons, based_on_timeout=True)
    summary = f"etcd on {evidence.name} is suspended"
    reasons = (EvidenceRow("Process", "stopped (state T)"), *describe_connection_errors(evidence))
    return Diagnosis(Cause.FROZEN, summary, reasons, Confidence.CERTAIN)


def diagnose_failed_join(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd that has never joined the others' quorum, although its peer port works.

    It answers no client and looks hung, but a restart changes nothing.
    """
    container = evidence.container
    log_entry = container.find_signature("unjoined") if container else None
    if container is None or log_entry is None or container.find_signature("serves"):
        return None
    is_reachable = any(attempt.is_trusted for attempt in evidence.peer_attempts)
    if evidence.is_responding or not is_reachable or not evidence.health.quorum.has_majority:
        return None
    if (evidence.container_uptime or 0.0) <= STARTUP_PROBE_SECONDS:
        return None
    return Diagnosis(
        Cause.CUT_OFF,
        f"etcd on {evidence.name} has started, but cannot join the other members",
        (
            EvidenceRow("Log", log_entry.line),
            EvidenceRow(
                "Other members", "they have quorum; its data may be from a restore that they were not part of"
            ),
        ),
        step="Check that it reaches the others on port 2380. A restart does not help",
        log_entries=(log_entry,),
        may_need_replacement=True,
    )


def diagnose_starting_container(evidence: Evidence) -> Diagnosis | None:
    """Detect a container that is still starting. It must not be stopped, as it would have to start waiting
    again.
    """
    container = evidence.container
    if container is None or not container.is_running or evidence.row.is_current or container.started is None:
        return None
    if any(attempt.health for attempt in evidence.client_attempts):
        return None
    uptime = evidence.probe.started_at + (evidence.clock_offset or 0.0) - container.started
    reasons: EvidenceRows = (
        EvidenceRow("Container", f"started {format_short_duration(uptime)} ago"),
        EvidenceRow("Restarts", str(container.attempt)),
    )
    if container.startup is StartupPhase.FINISHED:
        # Without quorum, a started etcd waits for its peers.
        waits_for_peers = (
            evidence.health.level is HealthLevel.NO_QUORUM
            and not evidence.all_attempts_failed_with(Fault.REFUSED)
        )
        if uptime > STARTUP_PROBE_SECONDS or (uptime > _PORTS_OPEN_SECONDS and waits_for_peers):
            return None
        return Diagnosis(Cause.STARTING, f"etcd on {evidence.name} is starting", reasons)
    stuck_before = _was_previous_container_stuck(evidence)
    if uptime > STARTUP_PROBE_SECONDS or stuck_before:
        reasons = (
            EvidenceRow(
                "Start", f"{container.startup}, for more than {format_short_duration(STARTUP_PROBE_SECONDS)}"
            ),
            *reasons,
        )
        return _diagnose_stuck_start(evidence, container.startup, reasons, stuck_before)
    summary = f"etcd on {evidence.name} is starting: {container.startup}"
    # It may be waiting for something that never happens, such as a port that another process holds.
    return Diagnosis(Cause.STARTING, summary, reasons)


def _diagnose_stuck_start(
    evidence: Evidence, startup: StartupPhase, reasons: EvidenceRows, stuck_before: bool
) -> Diagnosis:
    """Diagnose a container that has been starting for longer than the kubelet allows.

    ``stuck_before`` means that the previous container got stuck in the same phase.
    """
    if startup is StartupPhase.WAITING_FOR_PORTS:
        summary = f"etcd on {evidence.name} cannot start: another process is using its ports"
        return Diagnosis(Cause.PORT_TAKEN, summary, reasons)  # the phase may be inferred from a silent log
    if stuck_before:
        summary = f"etcd on {evidence.name} cannot open its database: locked, or the disk is slow"
        return Diagnosis(Cause.DATABASE_LOCKED, summary, reasons)
    return Diagnosis(Cause.HUNG, f"etcd on {evidence.name} is stuck starting up", reasons, Confidence.CERTAIN)


def _was_previous_container_stuck(evidence: Evidence) -> bool:
    """Return whether the previous container waited in the same phase until the kubelet stopped it."""
    newest, *older = evidence.probe.own_host.containers if evidence.probe.own_host else ()
    if not older:
        return False
    previous = older[0]
    if previous.startup is not newest.startup or not newest.started or not previous.started:
        return False
    # The request for the member list times out by itself, so a container cannot be stuck in that phase.
    return (
        newest.startup is not StartupPhase.FETCHING_MEMBERS
        and newest.started - previous.started >= STARTUP_PROBE_SECONDS
    )


def diagnose_partial_reachability(evidence: Evidence) -> Diagnosis | None:
    """Detect a member that only some hosts can reach. After a TLS handshake, it is etcd that is late."""
    successful = [attempt for attempt in evidence.client_attempts if attempt.problem is None]
    failed = [
        attempt
        for attempt in evidence.client_attempts
        if attempt.problem is not None and attempt.problem.fault in NETWORK_FAULTS and not attempt.is_trusted
    ]
    if not successful or not failed:
        return None
    if evidence.row.state is MemberState.ALARM and evidence.row.is_voting:
        return None  # the alarm stops all writes, and the host that is cut off may be the other one
    reasons = (
        EvidenceRow("Connection", f"from {format_source_hosts(failed)}: {failed[0].problem}"),
        EvidenceRow("Reachable", f"from {format_source_hosts(successful)}"),
    )
    summary = f"{evidence.name} is not reachable from {format_source_hosts(failed)}"
    timed_out = any(
        attempt.problem is not None and attempt.problem.fault is Fault.SILENT for attempt in failed
    )
    return Diagnosis(Cause.NETWORK, summary, reasons, Confidence.CERTAIN, based_on_timeout=timed_out)


def diagnose_no_response(evidence: Evidence) -> Diagnosis | None:
    """Diagnose a member that no host can connect to and that no more specific rule explains."""
    if evidence.is_responding or not evidence.client_attempts:
        return None
    # The container state on its host would be better evidence than a refused connection.
    container_unknown = evidence.probe.own_host is None or not evidence.probe.own_host.runtime_responded
    if evidence.all_attempts_failed and evidence.all_attempts_failed_with(Fault.REFUSED):
        reasons = (EvidenceRow("Port", "refuses connections"), *describe_connection_errors(evidence))
        if evidence.is_container_running:
            summary = f"etcd on {evidence.name} is hung: running, but its port is closed"
            return Diagnosis(Cause.HUNG, summary, reasons)
        summary = f"etcd on {evidence.name} is not running: cause unknown"
        step = "Check the kubelet and the container on its host"
        command = (
            "systemctl status kubelet; sudo crictl ps -a --label io.kubernetes.pod.namespace=openshift-etcd"
        )
        return Diagnosis(
            Cause.UNKNOWN,
            summary,
            reasons,
            Confidence.UNSURE,
            step,
            command,
            based_on_timeout=container_unknown,
        )
    if evidence.is_container_running and evidence.all_attempts_failed:
        return _diagnose_unresponsive_process(
            evidence, (EvidenceRow("Container", "running"), *describe_connection_errors(evidence))
        )
    if evidence.all_attempts_failed:
        summary = f"{evidence.name} is unreachable"
        return Diagnosis(
            Cause.NETWORK,
            summary,
            describe_connection_errors(evidence),
            Confidence.UNSURE,
            based_on_timeout=True,
        )
    return None


def _diagnose_unresponsive_process(evidence: Evidence, reasons: EvidenceRows) -> Diagnosis:
    """Diagnose an etcd that is running but did not respond in time."""
    no_quorum = evidence.health.level is HealthLevel.NO_QUORUM
    own_host, peer_attempts = evidence.probe.own_host, evidence.peer_attempts
    load = (own_host.load if own_host else None) or 0.0
    ignores_peers = peer_attempts and all(
        attempt.connected and not attempt.certificate for attempt in peer_attempts
    )
    may_wait = no_quorum and (not ignores_peers or load >= OVERLOADED_LOAD_PER_CPU)
    if may_wait and (waiting := _diagnose_waiting_for_quorum(evidence, reasons)):
        return waiting  # that explains the silence, however busy the host is
    if evidence.is_address_silent:  # the kernel would accept connections even for a hung process
        summary = f"etcd on {evidence.name} is running, but no connection reaches it"
        return Diagnosis(Cause.NETWORK, summary, reasons, based_on_timeout=True)
    if own_host is not None and not own_host.has_host_access and not no_quorum:
        summary = f"etcd on {evidence.name} is not responding: suspended, hung or short of CPU"
        api_reason = EvidenceRow("Process", "the API does not show it")
        step = "Check its process, and restart it only if it is stuck"
        return Diagnosis(
            Cause.HUNG,
            summary,
            (api_reason, *reasons),
            Confidence.UNSURE,
            step,
            command="",
            based_on_timeout=True,
        )
    if load >= OVERLOADED_LOAD_PER_CPU:
        summary = f"{evidence.name}'s host is overloaded and etcd is not responding"
        load_reason = EvidenceRow(
            "Load per CPU", f"{load:.0f}", f"{OVERLOADED_LOAD_PER_CPU:.0f}", is_over_limit=True
        )
        return Diagnosis(Cause.HOST_OVERLOADED, summary, (load_reason, *reasons), based_on_timeout=True)
    if no_quorum:
        summary = f"etcd on {evidence.name} is up but not responding: hung, or waiting for the others"
        step = "Start the other members first"
        return Diagnosis(
            Cause.HUNG, summary, reasons, Confidence.UNSURE, step, command="", based_on_timeout=True
        )
    summary = f"etcd on {evidence.name} is hung: running, but not responding"
    return Diagnosis(Cause.HUNG, summary, reasons, based_on_timeout=True)


def _diagnose_waiting_for_quorum(evidence: Evidence, reasons: EvidenceRows) -> Diagnosis | None:
    """Detect an etcd that started without quorum, and will not respond until it has one.

    Return None if enough other members are running.
    """
    other_voters = [
        row for row in evidence.health.members if row is not evidence.row and not row.member.learner
    ]
    running_voters = 1 + sum(row.is_current for row in other_voters)  # including this member
    if running_voters >= evidence.health.quorum.needed:
        return None
    member_states = join_with_and(
        [
            f"{row.member.label} {describe_member_state(row.state)}"
            for row in other_voters
            if not row.is_current
        ]
    )
    summary = f"etcd on {evidence.name} is up and waiting for the other members"
    return Diagnosis(Cause.NO_QUORUM, summary, (*make_rows("Other members", member_states), *reasons))


def diagnose_failed_probe(evidence: Evidence) -> Diagnosis | None:
    """Report that no host was able to probe the member."""
    if evidence.client_attempts or evidence.row.is_current:
        return None
    if evidence.view.host_gap is not None:
        label = evidence.view.origin_label
        summary = f"{evidence.name} did not answer, and there is no cause in {label}"
        if evidence.row.state is MemberState.UNKNOWN:
            summary = f"the status of {evidence.name} is not in {label}"
        step = Advice("Run this on the live cluster:", evidence.view.hints.format_cli_command("diagnose"))
        known = make_rows("Container", "was running") if evidence.is_container_running else ()
        return Diagnosis(Cause.CANNOT_PROBE, summary, known, Confidence.UNSURE, step)
    reasons = make_rows(
        "Host", *(f"{host}: {problem.message}" for host, problem in evidence.probe.skipped_hosts[:3])
    )
    return Diagnosis(
        Cause.CANNOT_PROBE,
        f"{evidence.name} could not be checked from any host",
        reasons,
        Confidence.UNSURE,
        "Diagnose it again: the hosts may only be too busy to respond" if evidence.probe.unfinished else "",
        based_on_timeout=True,
    )


def describe_connection_errors(evidence: Evidence) -> EvidenceRows:
    """Return the errors of all hosts that tried to connect, combining hosts with the same error."""
    by_error: dict[str, list[ConnectionAttempt]] = {}
    for attempt in evidence.client_attempts:
        if attempt.problem is not None:
            by_error.setdefault(attempt.problem.message, []).append(attempt)
    return tuple(
        EvidenceRow("Connection", f"from {format_source_hosts(attempts)}: {message}")
        for message, attempts in by_error.items()
    )
