"""Checks the explanations for a failed member that can be undone, and holds back irreversible advice.

A disk that is not mounted looks like deleted data, and a wrong host name looks like another machine. So
every diagnosis that recommends a replacement or a removal passes through ``gate_irreversible_advice``. The
advice on a restore follows from the result.
"""

import ipaddress
from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum, auto

from etcdtui.advice_text import Advice
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis, RecommendedAction, ReversibleCause
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.membership.members import parse_url_host
from etcdtui.model.sources.evidence_rows import EvidenceRow
from etcdtui.text import format_duration, join_with_and

# An older edit is not blamed, because the kubelet applies an edit at once.
MAX_MANIFEST_EDIT_AGE_SECONDS = 7 * 86400.0
IRREVERSIBLE_ACTIONS = (RecommendedAction.REPLACE, RecommendedAction.REMOVE)


class CheckOutcome(Enum):
    RULED_OUT = auto()
    FOUND = auto()
    NOT_CHECKED = auto()


@dataclass(frozen=True, slots=True)
class CauseCheck:
    """The result of checking one reversible cause. ``finding`` describes what was found."""

    outcome: CheckOutcome
    finding: str = ""


_RULED_OUT, _NOT_CHECKED = CauseCheck(CheckOutcome.RULED_OUT), CauseCheck(CheckOutcome.NOT_CHECKED)
# These have to be ruled out. The others make etcd log an error of their own, and count only if found.
_REQUIRED_CHECKS = (
    ReversibleCause.MOUNT,
    ReversibleCause.HOSTNAME,
    ReversibleCause.ADDRESS,
    ReversibleCause.MEMORY,
    ReversibleCause.RUNTIME,
)
_COMMAND_BY_CHECK = {
    ReversibleCause.MOUNT: "findmnt -T {disk}; systemctl --failed; lsblk -f",
    ReversibleCause.HOSTNAME: "hostnamectl",
    ReversibleCause.ADDRESS: "ip address",
    ReversibleCause.MEMORY: "sudo journalctl -k -g oom",
    ReversibleCause.RUNTIME: "systemctl status crio",
}


def _found(finding: str) -> CauseCheck:
    return CauseCheck(CheckOutcome.FOUND, finding)


def check_mount(evidence: Evidence) -> CauseCheck:
    mounts = evidence.host_evidence.mounts
    if mounts is None:
        return _NOT_CHECKED
    if mounts.missing_path:
        return _found(f"nothing is mounted on {mounts.missing_path}, although {mounts.missing_source}")
    if mounts.undeclared_path and evidence.has_data is False:
        return _found(
            f"{mounts.undeclared_path} is an empty {mounts.filesystem} mount that neither a mount unit nor "
            "/etc/fstab declares; the data may be below it"
        )
    return _RULED_OUT if mounts.units_checked else _NOT_CHECKED


def check_read_only(evidence: Evidence) -> CauseCheck:
    mounts = evidence.host_evidence.mounts
    if mounts is None:
        return _NOT_CHECKED
    return _found(f"{mounts.read_only_path} is mounted read-only") if mounts.read_only_path else _RULED_OUT


def _check_permissions(evidence: Evidence) -> CauseCheck:
    """Check etcd's log, because the mode of a file does not restrict root, and SELinux does."""
    if log_entry := evidence.find_signature("forbidden"):
        return _found(f"its log: {log_entry.line}")
    return _RULED_OUT if evidence.container is not None and evidence.container.last_lines else _NOT_CHECKED


def _check_hostname(evidence: Evidence) -> CauseCheck:
    own_host = evidence.probe.own_host
    if own_host is None or not own_host.hostname:
        return _NOT_CHECKED
    if evidence.unexpected_hostname:
        return _found(f"its host is named {evidence.unexpected_hostname}")
    return _RULED_OUT


def check_address(evidence: Evidence) -> CauseCheck:
    member = evidence.row.member
    expected = _list_ip_addresses([parse_url_host(url) for url in (*member.peer_urls, *member.client_urls)])
    if not expected or expected[0].is_loopback:  # a name follows the host, and every host has the loopback
        return _RULED_OUT if evidence.host_was_inspected else _NOT_CHECKED
    if evidence.host_evidence.addresses is None:
        node = evidence.node
        is_node_address = (
            node is not None and node.ready and expected[0] in _list_ip_addresses([node.address])
        )
        return _RULED_OUT if is_node_address else _NOT_CHECKED
    actual = _list_ip_addresses(list(evidence.host_evidence.addresses))
    if expected[0] in actual:
        return _RULED_OUT
    routable = [str(address) for address in actual if not (address.is_loopback or address.is_link_local)]
    return _found(
        f"its host does not have {expected[0]}; it has {join_with_and(routable[:4]) or 'no address'}"
    )


def _list_ip_addresses(hosts: list[str]) -> list[ipaddress.IPv4Address | ipaddress.IPv6Address]:
    addresses = []
    for host in hosts:
        try:
            addresses.append(ipaddress.ip_address(host.strip("[]")))
        except ValueError:
            continue
    return addresses


def check_memory(evidence: Evidence) -> CauseCheck:
    """Check whether etcd was last killed for lack of memory."""
    exited = evidence.last_exited_container
    if exited is None:
        has_no_pod = evidence.probe.own_host is not None and evidence.probe.own_host.has_manifest is False
        return _RULED_OUT if evidence.is_container_running or has_no_pod else _NOT_CHECKED
    if exited.reason == "OOMKilled":
        return _found("the container runtime reports OOMKilled")
    if exited.exit_code != 137:  # the kernel uses SIGKILL
        return _NOT_CHECKED if exited.exit_code is None else _RULED_OUT
    messages = evidence.host_evidence.kernel_messages
    if messages is None:
        return _NOT_CHECKED
    host_now = evidence.probe.started_at + (evidence.clock_offset or 0.0)
    for message in reversed(messages):
        is_from_this_run = exited.started is not None and host_now - message.age >= exited.started
        if is_from_this_run and "Killed process" in message.text and "(etcd)" in message.text:
            return _found(f"the kernel: {message.text}")
    is_expired = host_now - (exited.finished or host_now) > evidence.host_evidence.kernel_log_seconds
    return _NOT_CHECKED if is_expired and not evidence.is_container_running else _RULED_OUT


def check_runtime(evidence: Evidence) -> CauseCheck:
    own_host, host = evidence.probe.own_host, evidence.host_evidence
    if own_host is not None and own_host.runtime_responded:
        return _RULED_OUT
    if own_host is not None and own_host.runtime_error:
        return _found(f"crictl: {own_host.runtime_error}")
    if host.runtime_state in ("failed", "inactive", "masked"):
        return _found(f"{host.runtime_unit}.service is {host.runtime_state}")
    if host.runtime_timed_out:
        return _found("crictl timed out")
    return _NOT_CHECKED


def check_configuration(evidence: Evidence) -> CauseCheck:
    host = evidence.host_evidence
    # A restore pod differs from every revision, whether or not it was edited.
    if host.is_manifest_edited is None or host.manifest_age is None or evidence.restore_pod:
        return _NOT_CHECKED
    if host.is_manifest_edited and host.manifest_age <= MAX_MANIFEST_EDIT_AGE_SECONDS:
        return _found(
            f"etcd-pod.yaml was changed {format_duration(host.manifest_age)} ago, and differs from every "
            "revision on its host"
        )
    return _RULED_OUT


_CHECKS: dict[ReversibleCause, Callable[[Evidence], CauseCheck]] = {
    ReversibleCause.MOUNT: check_mount,
    ReversibleCause.READ_ONLY: check_read_only,
    ReversibleCause.PERMISSIONS: _check_permissions,
    ReversibleCause.HOSTNAME: _check_hostname,
    ReversibleCause.ADDRESS: check_address,
    ReversibleCause.MEMORY: check_memory,
    ReversibleCause.RUNTIME: check_runtime,
    ReversibleCause.CONFIGURATION: check_configuration,
}


def list_ruled_out_causes(evidence: Evidence, diagnosis: Diagnosis) -> tuple[ReversibleCause, ...]:
    """Return the reversible causes that were checked on the host of a failed member, and are absent.

    Any that is part of the diagnosis, or of an alternative to it, is left out.
    """
    if evidence.row.is_current or not evidence.host_was_inspected or evidence.row.host is None:
        return ()
    open_causes = (diagnosis.cause, *diagnosis.alternative_causes)
    involved = {topic for cause in open_causes for topic in cause.info.reversible_topics}
    if check_read_only(evidence).outcome is CheckOutcome.FOUND:
        involved.add(ReversibleCause.MOUNT)
    return tuple(
        cause for cause, check in _CHECKS.items() if cause not in involved and check(evidence) == _RULED_OUT
    )


def gate_irreversible_advice(evidence: Evidence, diagnosis: Diagnosis) -> Diagnosis:
    """Return the diagnosis, but with advice to check first if a reversible cause may explain it."""
    if (diagnosis.advice or diagnosis.cause.info.advice) not in IRREVERSIBLE_ACTIONS:
        return diagnosis
    checks = {cause: _CHECKS[cause](evidence) for cause in _list_relevant_causes(evidence, diagnosis)}
    found = [cause for cause, check in checks.items() if check.outcome is CheckOutcome.FOUND]
    required = _list_required_checks(diagnosis)
    unchecked = [cause for cause, check in checks.items() if check == _NOT_CHECKED and cause in required]
    if not found and not unchecked:
        return diagnosis
    open_causes = found or unchecked
    reasons = [EvidenceRow("Its host", checks[cause].finding) for cause in found]
    if unchecked:
        reasons.append(EvidenceRow("Not checked", join_with_and(unchecked)))
    subject = join_with_and(open_causes) if len(open_causes) <= 2 else "host"
    step = f"Check its {subject} first. Its data may be intact"
    templates = (_COMMAND_BY_CHECK[cause] for cause in open_causes if cause in _COMMAND_BY_CHECK)
    command = evidence.format_command("; ".join(templates))
    if evidence.view.host_gap is not None and not found:
        diagnose = evidence.view.hints.format_cli_command("diagnose")
        step, command = Advice("Check its host first, on the live cluster:", diagnose), ""
    return replace(
        diagnosis,
        reasons=(*diagnosis.reasons[:1], *reasons, *diagnosis.reasons[1:]),
        confidence=Confidence.UNSURE,
        advice=RecommendedAction.REPAIR,
        step=step,
        command=command,
        based_on_timeout=diagnosis.based_on_timeout or bool(unchecked),
        may_need_replacement=True,
    )


def _list_relevant_causes(evidence: Evidence, diagnosis: Diagnosis) -> tuple[ReversibleCause, ...]:
    """Return the reversible causes that could lead to this diagnosis."""
    if evidence.row.is_current or diagnosis.cause in (Cause.MACHINE_GONE, Cause.UNSTARTED):
        return ()  # its host works, or there is none
    if diagnosis.cause is Cause.FORMER_MEMBER:
        has_only_new_url = evidence.host_runs_other_member and evidence.same_name_member is None
        return (ReversibleCause.CONFIGURATION,) if has_only_new_url else ()
    if diagnosis.cause is Cause.ADDRESS_REUSED:  # a disk that is not mounted would hide the member's data
        return (ReversibleCause.MOUNT,)
    return tuple(_CHECKS)


def _list_required_checks(diagnosis: Diagnosis) -> tuple[ReversibleCause, ...]:
    """Return the checks without which the advice is held back.

    A missing mount can make data look absent or outdated, but cannot make it fail a checksum.
    """
    if diagnosis.shows_corruption:
        return tuple(cause for cause in _REQUIRED_CHECKS if cause is not ReversibleCause.MOUNT)
    return _REQUIRED_CHECKS
