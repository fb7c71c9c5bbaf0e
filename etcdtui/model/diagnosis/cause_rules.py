"""The rules that derive a cause from the evidence. The first rule that matches wins.

They are ordered by how much they explain. The rules for members that do not respond are in
``machine_rules`` and ``unreachable_rules``.
"""

from collections.abc import Callable
from functools import partial

from etcdtui.model.cluster.certificate_expiry import advise_signer_rotation
from etcdtui.model.cluster.health import HealthLevel, MemberState, describe_member_state
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.operators.degraded_conditions import RESTART_OPERATOR_COMMAND
from etcdtui.model.cluster.operators.operator_progress import (
    count_quiet_seconds,
    count_seconds_without_change,
    list_condition_rows,
)
from etcdtui.model.cluster.probes.probe import ConnectionAttempt, Port
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.diagnosis import (
    exit_rules,
    host_rules,
    image_rules,
    invariant_rules,
    machine_rules,
    peer_url_rules,
    unreachable_rules,
)
from etcdtui.model.diagnosis.causes import (
    START_KUBELET_WITHOUT_API_STEP,
    CanReturn,
    Cause,
    Confidence,
    Diagnosis,
    RecommendedAction,
)
from etcdtui.model.diagnosis.evidence import NETWORK_FAULTS, Evidence, format_source_hosts
from etcdtui.model.diagnosis.exchange_rules import needs_machine
from etcdtui.model.diagnosis.moved_data import diagnose_data_restored_by_hand
from etcdtui.model.diagnosis.reversible_causes import gate_irreversible_advice
from etcdtui.model.diagnosis.routine_rules import (
    diagnose_pending_start,
    diagnose_routine_work,
    diagnose_shutdown,
)
from etcdtui.model.diagnosis.slowness import slow_rules
from etcdtui.model.diagnosis.surroundings.stray_process import diagnose_stray_process
from etcdtui.model.diagnosis.uninspected_host_rules import diagnose_uninspected_host
from etcdtui.model.diagnosis.unreachable_rules import describe_connection_errors
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_rows
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import format_count, format_duration, format_number, join_with_and

# openssl's error codes for invalid certificates
_CAUSE_BY_VERIFY_CODE = {
    9: Cause.CERTIFICATE_NOT_YET_VALID,
    10: Cause.CERTIFICATE_EXPIRED,
    62: Cause.CERTIFICATE_NAME_MISMATCH,
    64: Cause.CERTIFICATE_NAME_MISMATCH,
}


def determine_cause(evidence: Evidence) -> Diagnosis:
    """Return the diagnosis that explains most of the evidence."""
    summary = f"{evidence.name} {describe_member_state(evidence.row.state)}: cause unknown"
    unknown = Diagnosis(Cause.UNKNOWN, summary, confidence=Confidence.UNSURE, based_on_timeout=True)
    view, row = evidence.view, evidence.row
    if view.pasted and row.is_detached and row.member.id not in view.probes:
        return unknown  # A table shows a symptom, and may not show the other members.
    if old_cluster := invariant_rules.diagnose_old_cluster(evidence):
        return old_cluster
    diagnosis = next(filter(None, (rule(evidence) for rule in _RULES)), unknown)
    return diagnose_routine_work(evidence, diagnosis.cause) or gate_irreversible_advice(evidence, diagnosis)


def determine_cause_without_probe(evidence: Evidence) -> Diagnosis | None:
    """Return the cause if the view alone shows it."""
    if evidence.row.has_only_nospace_alarm:
        return _diagnose_alarm(evidence)
    if evidence.row.state is MemberState.LEARNER:
        return _diagnose_catching_up(evidence)
    return diagnose_routine_work(evidence)


def _diagnose_other_etcd_at_address(evidence: Evidence) -> Diagnosis | None:
    """Detect a different etcd at the member's address, which must be stopped before any removal."""
    problem = evidence.row.problem
    if evidence.row.state is not MemberState.FOREIGN or problem is None:
        return None
    member_list, status = get_seen(evidence.view.member_list, None), evidence.row.status
    is_other_cluster = bool(member_list and status and status.cluster_id != member_list.cluster_id)
    mismatch = evidence.find_signature("alien")  # of the cluster IDs
    runs_on_own_host = evidence.is_container_running and mismatch is not None
    cause = Cause.ADDRESS_REUSED
    confidence = _rate_confidence(evidence)
    cluster_note = ", from another cluster" if is_other_cluster else ""
    summary = f"another etcd responds at {evidence.name}'s address{cluster_note}"
    if is_other_cluster and runs_on_own_host:
        cause, confidence = Cause.OTHER_CLUSTER, Confidence.CERTAIN
        summary = f"etcd on {evidence.name} belongs to another cluster"
    # It may be a restore that was meant to replace the rest of the cluster.
    step = "Stop it before clients write to it, unless it holds the data to keep"
    if not is_other_cluster:
        step = "Compare the member list with the hosts before you change anything"
    return Diagnosis(
        cause,
        summary,
        make_rows("Response", problem.message),
        confidence,
        step,
        advice=RecommendedAction.REPAIR,
        log_entries=(mismatch,) if mismatch is not None and cause is Cause.OTHER_CLUSTER else (),
    )


def _diagnose_former_member(evidence: Evidence) -> Diagnosis | None:
    """Detect a member that stayed in the member list after its host was rebuilt with a new member."""
    member = evidence.row.member
    successor = evidence.same_name_member
    if evidence.is_responding or (successor is None and not evidence.host_runs_other_member):
        return None
    if not evidence.all_attempts_failed:  # not enough evidence for a removal
        reason = "another service responds there" if evidence.client_attempts else "it could not be checked"
        summary = f"{evidence.name} has no host of its own: {reason}"
        return Diagnosis(
            Cause.UNKNOWN,
            summary,
            confidence=Confidence.UNSURE,
            based_on_timeout=not evidence.client_attempts,
        )
    if successor is not None:
        summary = f"{evidence.name} is a former member: its host was rebuilt"
        main_reason = (
            f"the member at {successor.member.apart} is responding and owns the host; do not touch it"
        )
    else:
        url = evidence.host_container.peer_url if evidence.host_container else ""
        at_address = "" if member.apart else f" at {member.address}"
        summary = f"{evidence.name}{at_address} is a former member: its host has another address"
        main_reason = f"the etcd on its host is a different member: {url}"
    has_quorum = evidence.health.quorum.has_majority
    step = "" if has_quorum else "Start the other members first, then remove it"
    source_hosts = {attempt.host for attempt in evidence.client_attempts}
    confidence = Confidence.CERTAIN if len(source_hosts) > 1 else Confidence.LIKELY
    timed_out = not evidence.all_attempts_failed_with(Fault.REFUSED, Fault.UNREACHABLE)
    return Diagnosis(
        Cause.FORMER_MEMBER,
        summary,
        (EvidenceRow("Its host", main_reason), *describe_connection_errors(evidence)),
        confidence,
        step,
        command=None if has_quorum else "",  # the default command removes the member, which needs quorum
        based_on_timeout=timed_out,
    )


def _diagnose_surplus_member(evidence: Evidence) -> Diagnosis | None:
    """Detect a member that is left over from the installation, or was added and never started."""
    if evidence.is_responding or not is_surplus_member(evidence.view, evidence.row.member):
        return None
    reasons = (
        EvidenceRow("Nodes", "every control plane node already has another member"),
        *describe_connection_errors(evidence),
    )
    return Diagnosis(
        Cause.FORMER_MEMBER, f"no control plane node needs {evidence.name}", reasons, Confidence.CERTAIN
    )


def _diagnose_duplicate_names_down(evidence: Evidence) -> Diagnosis | None:
    """Detect two failed members with the same name. Neither may be removed, as either may own the host."""
    name = evidence.row.member.name
    if evidence.view.find_name_owner(evidence.row.member) is not None or not evidence.all_attempts_failed:
        return None
    return Diagnosis(
        Cause.PROCESS_EXITED,
        f"two members are named {name}, and both are down",
        describe_connection_errors(evidence),
        Confidence.LIKELY,
        f"Start etcd on {name}. Do not remove either until one of them responds",
    )


def _diagnose_changed_hostname(evidence: Evidence) -> Diagnosis | None:
    """Detect a different machine at the member's address. Its files and processes say nothing about the
    member.
    """
    if not evidence.unexpected_hostname or evidence.row.is_current:
        return None
    address = evidence.row.host.address if evidence.row.host else "its address"
    reasons = [EvidenceRow("Host name", f"{evidence.unexpected_hostname}, over SSH at {address}")]
    node_is_down = evidence.is_node_deleted or (evidence.node is not None and not evidence.node.ready)
    if node_is_down:
        reasons.append(EvidenceRow("Node", "deleted" if evidence.is_node_deleted else "not Ready"))
    if evidence.all_attempts_failed:
        reasons.append(
            EvidenceRow(
                "Connection",
                f"no etcd responds there, checked from {format_source_hosts(evidence.client_attempts)}",
            )
        )
    # The member's own machine would have its manifest, even if it had lost its name and its data.
    is_blank = evidence.probe.own_host is not None and evidence.probe.own_host.has_manifest is False
    if is_blank:
        reasons.append(EvidenceRow("Files", "that machine has neither etcd's manifest nor its data"))
    confidence = Confidence.CERTAIN if is_blank and node_is_down else Confidence.LIKELY
    summary = f"another machine has {evidence.name}'s address: {evidence.unexpected_hostname}"
    return Diagnosis(Cause.ADDRESS_REUSED, summary, tuple(reasons), confidence)


def _diagnose_invalid_certificate(evidence: Evidence) -> Diagnosis | None:
    """Detect an invalid certificate. If only the client port is affected, the member can still work with its
    peers.
    """
    rejected = [
        attempt
        for attempt in (*evidence.client_attempts, *evidence.peer_attempts)
        if attempt.certificate is not None and attempt.verify_code
    ]
    if not rejected:
        return None
    first_rejected = rejected[0]
    cause = _CAUSE_BY_VERIFY_CODE.get(first_rejected.verify_code or 0, Cause.CERTIFICATE_UNTRUSTED)
    accepted = [
        attempt
        for attempt in evidence.probe.attempts
        if attempt.port is first_rejected.port and attempt.is_trusted
    ]
    reasons = [
        EvidenceRow(
            "Certificate",
            f"at {first_rejected.target}, seen from {format_source_hosts(rejected)}: "
            f"{first_rejected.verify_message}",
        )
    ]
    accepted_peer_attempts = [attempt for attempt in evidence.peer_attempts if attempt.is_trusted]
    kind = "serving" if first_rejected.port is Port.CLIENT else "peer"
    if first_rejected.port is Port.CLIENT and accepted_peer_attempts:
        reasons.append(
            EvidenceRow(
                "Peer port",
                f"works from {format_source_hosts(accepted_peer_attempts)}, so it is probably still voting",
            )
        )
    if accepted:
        reasons.append(
            EvidenceRow(
                "Accepted by", f"{format_source_hosts(accepted)}; compare the hosts' clocks and CA bundles"
            )
        )
        confidence = Confidence.UNSURE
    elif len({attempt.host for attempt in rejected}) > 1:
        confidence = Confidence.CERTAIN
    else:
        confidence = Confidence.LIKELY
    facts = evidence.row.host.facts.value if evidence.row.host else None
    signer_expiries = [
        certificate.not_after
        for certificate in (facts.certificates if facts else ())
        if certificate.is_ca_bundle and certificate.signer_secret == "etcd-signer"
    ]
    signer_has_expired = bool(signer_expiries) and max(signer_expiries) < evidence.view.now
    if cause is Cause.CERTIFICATE_EXPIRED and signer_has_expired:  # a renewal would gain nothing
        expired_for = format_duration(evidence.view.now - max(signer_expiries))
        summary = f"the signer of {evidence.name}'s certificates expired {expired_for} ago"
        return Diagnosis(
            Cause.TLS,
            summary,
            tuple(reasons),
            confidence,
            advise_signer_rotation(evidence.view.last_platform),
        )
    error = _describe_certificate_error(cause, first_rejected, evidence)
    return Diagnosis(cause, f"{evidence.name}'s {kind} certificate {error}", tuple(reasons), confidence)


def _describe_certificate_error(cause: Cause, attempt: ConnectionAttempt, evidence: Evidence) -> str:
    """Return the words that follow "NAME's certificate" in the summary, such as "is not valid yet"."""
    certificate = attempt.certificate
    assert certificate is not None
    if (
        cause is Cause.CERTIFICATE_EXPIRED
        and certificate.not_after is not None
        and evidence.view.now > certificate.not_after
    ):
        return f"expired {format_duration(evidence.view.now - certificate.not_after)} ago"
    if cause is Cause.CERTIFICATE_EXPIRED:
        return "or its CA has expired"
    if cause is Cause.CERTIFICATE_NOT_YET_VALID:
        return "is not valid yet"
    if cause is Cause.CERTIFICATE_NAME_MISMATCH:
        valid_names = join_with_and(certificate.names[:4]) or "other names"
        address, _, _ = attempt.target.rpartition(":")
        return f"is for {valid_names}, not for {address}"
    return f"is signed by an unknown authority: {certificate.issuer or 'no name'}"


def _diagnose_tls_failure(evidence: Evidence) -> Diagnosis | None:
    failed_handshakes = [
        attempt
        for attempt in evidence.client_attempts
        if attempt.problem is not None and attempt.problem.fault is Fault.TLS
    ]
    if not failed_handshakes or evidence.row.is_current:
        return None
    error = failed_handshakes[0].problem.message if failed_handshakes[0].problem else ""
    reasons = [EvidenceRow("Connection", f"from {format_source_hosts(failed_handshakes)}: {error}")]
    log_entry = evidence.find_signature("client-expired", "untrusted", "misnamed", "tls")
    if log_entry is not None:
        reasons.append(EvidenceRow("Log", log_entry.line))
    log_entries = (log_entry,) if log_entry is not None else ()
    return Diagnosis(
        Cause.TLS, f"TLS handshake with {evidence.name} fails", tuple(reasons), log_entries=log_entries
    )


def _diagnose_missing_leader(evidence: Evidence) -> Diagnosis | None:
    """Diagnose a running member without a leader: the cluster has no quorum, or the member is cut off."""
    if evidence.row.state not in (MemberState.NO_LEADER, MemberState.ISOLATED):
        return None
    if evidence.health.is_stalled_with_leader:
        return slow_rules.describe_stalled_cluster(evidence)
    quorum = evidence.health.quorum
    has_voting_member = any(row.is_voting for row in evidence.health.members)
    if evidence.health.level is HealthLevel.NO_QUORUM or not has_voting_member:
        non_voting = [
            row
            for row in evidence.health.members
            if row is not evidence.row and not row.member.learner and not row.is_voting
        ]
        states = join_with_and(
            [f"{row.member.label} {describe_member_state(row.state)}" for row in non_voting]
        )
        reasons: EvidenceRows = (
            EvidenceRow("Healthy", f"{quorum.healthy} of {quorum.voters} members, {quorum.needed} needed"),
            *make_rows("Other members", states),
        )
        summary = f"etcd on {evidence.name} is up, but the cluster has no quorum"
        return Diagnosis(Cause.NO_QUORUM, summary, reasons, Confidence.CERTAIN)
    failed_peer_attempts = [
        attempt
        for attempt in evidence.peer_attempts
        if attempt.problem is not None and attempt.problem.fault in NETWORK_FAULTS
    ]
    state = describe_member_state(evidence.row.state)
    reasons = make_rows("Leader", f"the other members have one, but {evidence.name} {state}")
    if failed_peer_attempts:
        reasons += make_rows(
            "Peer port", f"cannot be reached from {format_source_hosts(failed_peer_attempts)}"
        )
    summary = f"etcd on {evidence.name} is up, but cut off from the other members"
    return Diagnosis(Cause.CUT_OFF, summary, reasons)


def _diagnose_alarm(evidence: Evidence) -> Diagnosis | None:
    """Diagnose a member with a CORRUPT or NOSPACE alarm."""
    if evidence.row.state is not MemberState.ALARM or evidence.row.status is None:
        return None
    alarms = evidence.row.status.own_alarms
    reasons = make_rows("Alarm", join_with_and(alarms))
    if "CORRUPT" in alarms:
        if evidence.row.status.corrupt_members:
            summary = f"{evidence.name} holds different data than the other members"
            return Diagnosis(Cause.DIVERGED, summary, reasons, Confidence.CERTAIN)
        summary = "members hold different data; etcd cannot tell which one is wrong"
        return Diagnosis(Cause.DIVERGED, summary, reasons, Confidence.UNSURE)
    state = "has space, but the alarm is active" if evidence.row.is_far_below_quota else "is at its quota"
    summary = f"{evidence.name}'s database {state}: etcd is rejecting writes"
    step = "Disarm the alarm" if evidence.health.has_space_again else ""
    return Diagnosis(Cause.QUOTA, summary, reasons, Confidence.CERTAIN, step=step)


def diagnose_stopped_kubelet(evidence: Evidence) -> Diagnosis | None:
    """Its containers keep running, and the node stays Ready for 40 s."""
    if not evidence.kubelet_problem:
        return None
    etcd_note = "; etcd is still up" if evidence.is_responding else ""
    summary = f"{evidence.name}'s kubelet {evidence.kubelet_problem}{etcd_note}"
    risk = EvidenceRow("Risk", "nothing will restart etcd if it exits")
    if evidence.probe.own_host_problem is None:
        return Diagnosis(Cause.KUBELET_STOPPED, summary, (risk,), Confidence.CERTAIN)
    reasons = (EvidenceRow("Host", evidence.probe.own_host_problem.message.rstrip(".")), risk)
    return Diagnosis(Cause.KUBELET_STOPPED, summary, reasons, step=START_KUBELET_WITHOUT_API_STEP)


def _diagnose_logged_failure(evidence: Evidence) -> Diagnosis | None:
    """While nothing restarts etcd, its log still names a fault of the host after that was repaired."""
    diagnosis, own_host = exit_rules.diagnose_fatal_log_message(evidence), evidence.probe.own_host
    is_restarted = not evidence.kubelet_problem and not (own_host and own_host.has_manifest is False)
    is_fatal = diagnosis is not None and diagnosis.cause.info.can_return is CanReturn.FATAL_DATA
    return diagnosis if is_restarted or is_fatal else None


def _find_host_condition(cause: Cause, evidence: Evidence) -> Diagnosis | None:
    return next((condition for condition in evidence.host_conditions if condition.cause is cause), None)


def _diagnose_upcoming_failure(evidence: Evidence) -> Diagnosis | None:
    return next(iter(evidence.host_conditions), None) if evidence.row.is_healthy else None


def _diagnose_catching_up(evidence: Evidence) -> Diagnosis | None:
    is_learner = evidence.row.state is MemberState.LEARNER
    is_lagging = evidence.row.lag is not None and evidence.row.lag > MAX_LAG_ENTRIES
    if not evidence.row.is_current or not (is_learner or is_lagging):
        return None
    node = find_member_node(evidence.view, evidence.row.member.id)
    if is_learner and node is not None and needs_machine(evidence.view, node):
        return Diagnosis(
            Cause.MACHINE_MISSING,
            f"{evidence.name} stays a learner: the operator ignores a node without a Machine",
            step="Link a Machine to its Node. Or remove the learner, then finish its replacement",
            command=f"etcdctl member remove {evidence.row.member.hex_id}",
            advice=RecommendedAction.REPAIR,
        )
    lag = "an unknown number of entries"
    if evidence.row.lag is not None:
        lag = format_count(evidence.row.lag, "entry", "entries")
    role = "a learner " if is_learner else ""
    summary = f"{evidence.name} is {role}catching up with the leader"
    reasons = (EvidenceRow("Behind leader", lag, format_number(MAX_LAG_ENTRIES), is_lagging),)
    count_seconds = count_seconds_without_change if is_lagging else count_quiet_seconds
    if count_seconds(evidence.view) < Cause.CATCHING_UP.info.wait_seconds:
        return Diagnosis(Cause.CATCHING_UP, summary, reasons)
    if not is_learner:
        summary = f"{evidence.name} is behind the leader, and no recent restart explains it"
        step = "If it stays behind, check its disk and its network. Do not remove it"
        return Diagnosis(Cause.CATCHING_UP, summary, reasons, step=step, advice=RecommendedAction.REPAIR)
    if is_lagging:
        summary, step = (
            f"{evidence.name} is a learner that does not catch up",
            "Check its disk and its network",
        )
        return Diagnosis(Cause.CATCHING_UP, summary, reasons, step=step, advice=RecommendedAction.REPAIR)
    return _diagnose_unpromoted_learner(evidence, reasons)


def _diagnose_unpromoted_learner(evidence: Evidence, reasons: EvidenceRows) -> Diagnosis:
    """A failed voter is not removed beside a learner, and the operator promotes none beside that voter.

    Likewise, a learner cannot be defragmented, and the operator cannot keep its lease during NOSPACE.
    """
    row, health = evidence.row, evidence.health
    summary = f"{evidence.name} is a learner that the operator does not promote"
    voters = (other for other in health.members if not other.member.learner)
    failed = [v.member.label for v in voters if v.state in (MemberState.DOWN, MemberState.UNRESPONSIVE)]
    is_full = any(other.status and other.status.alarms == ("NOSPACE",) for other in health.members)
    if (failed or is_full) and health.quorum.has_majority and row.lag is not None:
        return Diagnosis(
            Cause.CATCHING_UP,
            f"{summary} while {failed[0]} is unhealthy" if failed else f"{summary} during the NOSPACE alarm",
            reasons,
            step="Promote it yourself, which adds a healthy vote",
            command=f"etcdctl member promote {row.member.hex_id}",
            advice=RecommendedAction.REPAIR,
        )
    conditions = list_condition_rows(evidence.view.platform.seen_etcd_operator.conditions)
    return Diagnosis(
        Cause.CATCHING_UP,
        summary,
        (*reasons, *conditions),
        step="Once all other members are healthy, restart the etcd operator",
        command=RESTART_OPERATOR_COMMAND,
        advice=RecommendedAction.REPAIR,
    )


def _diagnose_healthy_member(evidence: Evidence) -> Diagnosis | None:
    """Report a healthy member, with a caveat if its host or its clock could not be read."""
    if not evidence.row.is_healthy or not evidence.row.is_current:
        return None
    successful = [attempt for attempt in evidence.client_attempts if attempt.problem is None]
    response_reasons = make_rows("Responds to", format_source_hosts(successful)) if successful else ()
    own_host = evidence.probe.own_host
    # A slow response has no clock reading, and an earlier reading is outdated.
    clock_unknown = own_host is not None and own_host.clock_offset is None
    caveat = "; its clock could not be read" if clock_unknown and evidence.row.host else ""
    if evidence.probe.own_host_problem is not None:
        caveat = (
            "; its host cannot be read through the API"
            if evidence.is_accessed_via_api
            else "; its host is unreachable"
        )
    was_host_checked = own_host is not None and own_host.runtime_responded and not clock_unknown
    is_fully_checked = bool(successful) and was_host_checked
    healthy = Diagnosis(
        Cause.HEALTHY,
        f"{evidence.name} is healthy{caveat}",
        (*response_reasons, EvidenceRow("Quorum read", "succeeded")),
        Confidence.CERTAIN if is_fully_checked else Confidence.LIKELY,
    )
    return slow_rules.add_observed_period(evidence, healthy)


def _rate_confidence(evidence: Evidence) -> Confidence:
    """Return CERTAIN if the member was probed from several hosts or its own host was inspected."""
    source_hosts = {attempt.host for attempt in evidence.client_attempts}
    if len(source_hosts) > 1 or evidence.host_was_inspected:
        return Confidence.CERTAIN
    return Confidence.LIKELY


_RULES: tuple[Callable[[Evidence], Diagnosis | None], ...] = (
    _diagnose_other_etcd_at_address,
    peer_url_rules.diagnose_wrong_peer_url,
    peer_url_rules.diagnose_unstarted_member,
    host_rules.diagnose_changed_address,
    _diagnose_former_member,
    _diagnose_surplus_member,
    _diagnose_duplicate_names_down,
    host_rules.diagnose_wrong_hostname,
    _diagnose_changed_hostname,
    unreachable_rules.diagnose_changed_host_key,
    machine_rules.diagnose_machine_down,
    host_rules.diagnose_unusable_filesystem,
    host_rules.diagnose_missing_software,
    host_rules.diagnose_runtime_of_stopped_member,
    host_rules.diagnose_etcd_beside_failing_kubelet,
    image_rules.diagnose_failing_sandbox,
    host_rules.diagnose_blocked_pod,
    diagnose_pending_start,
    _diagnose_logged_failure,
    unreachable_rules.diagnose_waiting_to_join,
    diagnose_data_restored_by_hand,
    unreachable_rules.diagnose_missing_manifest,
    partial(_find_host_condition, Cause.DISK_FULL),
    diagnose_stray_process,
    host_rules.diagnose_memory_kill,
    exit_rules.diagnose_exited_process,
    exit_rules.diagnose_repeated_exits,
    unreachable_rules.diagnose_defragmentation,
    _diagnose_invalid_certificate,  # before stalls, which the failing handshakes can cause
    slow_rules.diagnose_stalls,
    unreachable_rules.diagnose_frozen_process,
    _diagnose_tls_failure,
    invariant_rules.diagnose_stalled_writes,
    _diagnose_missing_leader,
    diagnose_shutdown,
    unreachable_rules.diagnose_failed_join,
    unreachable_rules.diagnose_starting_container,
    unreachable_rules.diagnose_partial_reachability,
    diagnose_uninspected_host,
    unreachable_rules.diagnose_no_response,
    unreachable_rules.diagnose_failed_probe,
    invariant_rules.diagnose_broken_invariant,
    _diagnose_alarm,
    host_rules.diagnose_runtime_down,
    diagnose_stopped_kubelet,
    exit_rules.diagnose_slow_loop,
    exit_rules.diagnose_earlier_loop,
    partial(_find_host_condition, Cause.CLOCK_SKEW),
    slow_rules.diagnose_slowness,
    _diagnose_catching_up,
    _diagnose_upcoming_failure,
    invariant_rules.diagnose_stale_api_server,
    slow_rules.get_bottleneck,
    _diagnose_healthy_member,
)
