"""The rule for a member whose whole host does not respond. It tells a gone machine from one that is down."""

from etcdtui.advice_text import Advice
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.probes.probe import MachineInfo
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis, RecommendedAction
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.unreachable_rules import NODE_DELETED_ROW, describe_connection_errors
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import is_absent

REBOOT_GRACE_SECONDS = 300.0  # For this long, an unreachable machine may just be rebooting.


def diagnose_machine_down(evidence: Evidence) -> Diagnosis | None:
    """Detect a host that is unreachable, as confirmed by its node or by the other hosts."""
    if evidence.is_responding or evidence.host_was_inspected:
        return None
    login = evidence.view.find_first_login(evidence.row.host) if evidence.row.host else None
    if login is not None and not evidence.client_attempts:
        summary = f"{evidence.name} has not been checked: waiting for {login.waiting_for}"
        return Diagnosis(Cause.UNKNOWN, summary, confidence=Confidence.UNSURE, based_on_timeout=True)
    if not evidence.is_host_unreachable:
        return _diagnose_deleted_node(evidence)
    if evidence.client_attempts and not evidence.all_attempts_failed:
        return None
    reasons: EvidenceRows = (_describe_failed_access(evidence), *describe_connection_errors(evidence))
    if _accepts_connections(evidence):
        return _diagnose_overloaded_host(evidence, reasons)
    reasons = _add_machine_state(evidence, reasons)
    if gone := _diagnose_gone_machine(evidence, reasons):
        return gone
    return _diagnose_unreachable_host(evidence, _add_node_state(evidence, reasons))


def _accepts_connections(evidence: Evidence) -> bool:
    return any(attempt.connected for attempt in evidence.client_attempts)


def _is_machine_stopped(evidence: Evidence) -> bool:
    return evidence.probe.machine is not None and evidence.probe.machine.is_stopped


def _is_host_given_up(evidence: Evidence) -> bool:
    """Deleting a Node does not touch its machine, which may still exist or even reply."""
    is_replying = evidence.all_attempts_failed_with(Fault.REFUSED) or _accepts_connections(evidence)
    return evidence.is_node_deleted and not is_replying and not _may_have_machine(evidence)


def _may_have_machine(evidence: Evidence) -> bool:
    machine_info = evidence.probe.machine
    if machine_info is None:
        return not is_absent(evidence.view.platform.find_machine(evidence.row.member.name))
    return bool(machine_info.name) and not machine_info.is_gone


def _diagnose_deleted_node(evidence: Evidence) -> Diagnosis | None:
    if not _is_host_given_up(evidence) or not evidence.all_attempts_failed:
        return None
    reasons = (NODE_DELETED_ROW, *describe_connection_errors(evidence))
    return Diagnosis(Cause.MACHINE_GONE, f"{evidence.name}'s node has been deleted", reasons)


def _diagnose_overloaded_host(evidence: Evidence, reasons: EvidenceRows) -> Diagnosis:
    """The kernel accepts connections, so the machine is running, but no process responds."""
    return Diagnosis(
        Cause.HOST_OVERLOADED,
        f"{evidence.name}'s host is up, but not responding: overloaded, or a hung disk",
        reasons,
        step="Check load, disk and memory from its console. Do not replace it",
        command="",
        based_on_timeout=True,
    )


def _diagnose_gone_machine(evidence: Evidence, reasons: EvidenceRows) -> Diagnosis | None:
    if evidence.probe.machine is not None and evidence.probe.machine.is_gone:
        summary = f"{evidence.name}'s machine is gone"
        return Diagnosis(Cause.MACHINE_GONE, summary, reasons, Confidence.CERTAIN)
    if _is_host_given_up(evidence) and evidence.client_attempts:
        summary = f"{evidence.name}'s host is unreachable and its node was deleted"
        return Diagnosis(Cause.MACHINE_GONE, summary, reasons)
    return None


def _diagnose_unreachable_host(evidence: Evidence, reasons: EvidenceRows) -> Diagnosis:
    summary, confidence = _summarize_unreachable_host(evidence)
    if confidence is Confidence.UNSURE and _is_only_probe_late(evidence):
        summary = f"{evidence.name}'s host has not answered the probe yet"
        return Diagnosis(Cause.NOT_READ, summary, reasons, confidence, based_on_timeout=True)
    based_on_timeout = confidence is not Confidence.CERTAIN  # a busy host would look the same
    if evidence.seconds_in_state < REBOOT_GRACE_SECONDS or confidence is Confidence.UNSURE:
        return Diagnosis(
            Cause.NODE_DOWN,
            summary,
            reasons,
            confidence,
            _advise_waiting_for_host(evidence),
            advice=RecommendedAction.WAIT,
            based_on_timeout=based_on_timeout,
        )
    has_quorum = evidence.health.level is not HealthLevel.NO_QUORUM
    return Diagnosis(
        Cause.NODE_DOWN,
        summary,
        reasons,
        confidence,
        "" if has_quorum else "Check its power, network and address before you consider a restore",
        based_on_timeout=based_on_timeout,
        may_need_replacement=True,
    )


def _summarize_unreachable_host(evidence: Evidence) -> tuple[str, Confidence]:
    if _is_machine_stopped(evidence):
        return f"{evidence.name}'s machine is stopped", _rate_confidence(evidence)
    if evidence.all_attempts_failed_with(Fault.REFUSED):  # only a running machine refuses
        return f"{evidence.name}'s host cannot be read, and refuses etcd connections", Confidence.UNSURE
    return f"{evidence.name}'s host is down or cut off", _rate_confidence(evidence)


def _rate_confidence(evidence: Evidence) -> Confidence:
    """The API and the connection attempts are independent witnesses, and certainty needs both."""
    node = evidence.node
    is_confirmed_by_api = _is_machine_stopped(evidence) or (node is not None and not node.ready)
    if is_confirmed_by_api and evidence.client_attempts:
        return Confidence.CERTAIN
    if is_confirmed_by_api or evidence.client_attempts:
        return Confidence.LIKELY
    return Confidence.UNSURE


def _is_only_probe_late(evidence: Evidence) -> bool:
    """Return whether the probe of the host has timed out, although the connection to it works."""
    host, problem = evidence.row.host, evidence.probe.own_host_problem
    is_late = problem is not None and problem.fault is Fault.SILENT
    return is_late and host is not None and host.link.problem is None


def _advise_waiting_for_host(evidence: Evidence) -> Advice:
    first_step = "Check its console: it may be rebooting."
    if _is_machine_stopped(evidence):
        first_step = "Start its machine."
    if evidence.health.level is not HealthLevel.NO_QUORUM:
        return Advice(first_step, "Diagnose it again in 5 minutes")
    restore = evidence.view.hints.format_write_key(WriteKey.RESTORE, evidence.view.read_only)
    return Advice(first_step, Advice("Restore if no member can be recovered:", restore))


def _describe_failed_access(evidence: Evidence) -> EvidenceRow:
    if not evidence.is_accessed_via_api:
        return EvidenceRow("Host", f"SSH to {evidence.host_name} fails")
    host = evidence.row.host
    link_problem = host.link.problem if host else None
    if link_problem is not None and link_problem.fault is not Fault.KUBELET:
        # The API may have failed by itself. The message starts with the error of SSH, if that was tried.
        return EvidenceRow("Host", link_problem.message)
    transports = host.failed_access_phrase if host else "through the API"
    return EvidenceRow("Host", f"{evidence.host_name} is not reachable {transports}")


def _add_machine_state(evidence: Evidence, reasons: EvidenceRows) -> EvidenceRows:
    if evidence.is_node_deleted:
        reasons = (*reasons, NODE_DELETED_ROW)
    machine_info = evidence.probe.machine
    if machine_info is None:
        return reasons
    # A Machine stays Running while its host is dead, so it comes first only if it is gone or stopped.
    if machine_info.name and (machine_info.is_gone or machine_info.is_stopped):
        return (_describe_machine(machine_info), *reasons)
    return (*reasons, _describe_machine(machine_info))


def _add_node_state(evidence: Evidence, reasons: EvidenceRows) -> EvidenceRows:
    node = evidence.node
    if node is None:
        return reasons
    if node.ready:
        return (*reasons, EvidenceRow("Node", "still Ready, as it is for 40 s after the last heartbeat"))
    state = f"not Ready ({node.reason})" if node.reason else "not Ready"
    return (reasons[0], EvidenceRow("Node", state), *reasons[1:])


def _describe_machine(machine_info: MachineInfo) -> EvidenceRow:
    if not machine_info.name:
        return EvidenceRow("Machine", "the Machine API has no machine for it")
    # The phase stays Running when the machine is switched off.
    phase = "" if machine_info.is_stopped and machine_info.phase == "Running" else machine_info.phase
    status = ", ".join(part for part in (phase, machine_info.state, machine_info.message) if part)
    is_up = phase == "Running" and not machine_info.is_gone
    caveat = ", which does not show that the host is up" if is_up else ""
    return EvidenceRow("Machine", f"{machine_info.name}: {status or 'no status'}{caveat}")
