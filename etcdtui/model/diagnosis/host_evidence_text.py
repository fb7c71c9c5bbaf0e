"""Describes the general evidence from a failed member's host, so that an unknown cause is still visible."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.pod_report import explain_old_pod_report
from etcdtui.model.cluster.probes.host_evidence import HostEvidence, HostMessage, PodContainer
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.reversible_causes import (
    CheckOutcome,
    check_address,
    check_mount,
    check_read_only,
)
from etcdtui.text import format_count, format_short_duration, format_size, join_with_and

# How long before a member's failure an error of its kubelet may be, and still be shown.
MAX_ERROR_LEAD_SECONDS = 300.0
MAX_ROUTINE_ERROR_LEAD_SECONDS = 60.0
RECENT_BOOT_SECONDS = 86400.0


@dataclass(frozen=True, slots=True)
class HostObservation:
    """What was seen about one topic. Without ``lines``, the topic could not be checked.

    The topics appear in JSON output.
    """

    topic: str
    lines: tuple[str, ...] = ()


def list_host_observations(evidence: Evidence) -> tuple[HostObservation, ...]:
    """Return an observation for every topic, or none if the host was not searched for evidence."""
    host, own_host = evidence.probe.host_evidence, evidence.probe.own_host
    if host is None:
        return ()
    containers = _describe_containers(evidence, host)
    if evidence.row.host is None:
        return (HostObservation("containers", tuple(containers)),)
    units = [] if host.failed_units is None else [join_with_and(host.failed_units) or "none"]
    kernel_span = (
        "hour" if host.kernel_log_seconds == 3600 else format_short_duration(host.kernel_log_seconds)
    )
    lines_by_topic = {
        "containers": containers,
        "runtime": list(_describe_runtime(evidence)),
        "failed units": units,
        "kubelet": _describe_kubelet_errors(evidence),
        "kernel": _describe_messages(
            host.kernel_messages, f"nothing on memory or I/O in the last {kernel_span}"
        ),
        "memory": list(_describe_memory(evidence)),
        "mount": list(_describe_mounts(evidence)),
        "host name": [own_host.hostname] if own_host is not None and own_host.hostname else [],
        "address": list(_describe_address(evidence)),
        "manifest": list(_describe_manifest(evidence)),
        "last boot": [] if host.uptime is None else [f"{format_short_duration(host.uptime)} ago"],
    }
    # No rule reads these lines, because the reboot may have cured what they show.
    if host.log_before_boot and (host.uptime or 0.0) < RECENT_BOOT_SECONDS:
        lines_by_topic["before boot"] = _describe_messages(host.log_before_boot, "")
    return tuple(HostObservation(topic, tuple(lines)) for topic, lines in lines_by_topic.items())


def format_observations(observations: Sequence[HostObservation]) -> Iterator[tuple[str, str]]:
    """Yield rows of a label and a line. The topics that were not checked share the last row."""
    for observation in observations:
        for index, line in enumerate(observation.lines):
            yield "" if index else observation.topic, line
    if unchecked := [observation.topic for observation in observations if not observation.lines]:
        yield "not checked", join_with_and(unchecked)


def _describe_containers(evidence: Evidence, host: HostEvidence) -> list[str]:
    """The API keeps the last state that a kubelet has reported, even of a host that is off."""
    if host.containers is None:
        return []
    is_from_api = host == HostEvidence(host.containers)  # the host's own script reads more
    reason = explain_old_pod_report(evidence.view, evidence.row) if is_from_api else ""
    lines = [describe_container(container, may_be_old=bool(reason)) for container in host.containers]
    return [*(lines or ["none in etcd's pod"]), *([f"this is from the API, and {reason}"] if reason else ())]


def describe_container(container: PodContainer, *, may_be_old: bool = False) -> str:
    """Describe a container in one line, such as "setup (init): exited, exit code 1; last output: …"."""
    parts = [container.state or "state unknown"]
    if may_be_old and container.state:
        parts = [f"last reported as {container.state}"]
    if container.exit_code is not None:
        parts.append(f"exit code {container.exit_code}")
    if container.reason not in ("", "Error", "Completed"):
        parts.append(container.reason)
    if container.restarts:
        parts.append(format_count(container.restarts, "restart"))
    init_note = " (init)" if container.is_init else ""
    last_output = container.last_lines[-1] if container.last_lines else container.message
    output = f"; last output: {last_output}" if last_output else ""
    return f"{container.name}{init_note}: {', '.join(parts)}{output}"


def _describe_messages(messages: Sequence[HostMessage] | None, text_if_empty: str) -> list[str]:
    if messages is None:
        return []
    oldest_first = sorted(messages, key=lambda message: -message.age)
    lines = [f"{format_short_duration(message.age)} ago: {message.text}" for message in oldest_first]
    return lines or [text_if_empty]


def _describe_kubelet_errors(evidence: Evidence) -> list[str]:
    errors = evidence.host_evidence.kubelet_errors
    if not errors:
        span = format_short_duration(evidence.host_evidence.kubelet_log_seconds)
        return _describe_messages(errors, f"no errors in the last {span}")
    last_age = format_short_duration(min(error.age for error in errors))
    return _describe_messages(
        [error for error in errors if _is_near_failure(evidence, error)],
        f"no errors near the failure; the last one was {last_age} ago",
    )


def _is_near_failure(evidence: Evidence, error: HostMessage) -> bool:
    since = evidence.row.since
    failure_age = 0.0 if since is None else max(0.0, evidence.probe.started_at - since)
    if error.is_routine:
        return error.age <= failure_age + MAX_ROUTINE_ERROR_LEAD_SECONDS
    may_be_older = since is None or evidence.row.predates_monitoring
    return may_be_older or error.age <= failure_age + MAX_ERROR_LEAD_SECONDS


def _describe_runtime(evidence: Evidence) -> Iterator[str]:
    host, own_host = evidence.host_evidence, evidence.probe.own_host
    if host.runtime_unit:
        yield f"{host.runtime_unit}.service is {host.runtime_state}"
    if own_host is not None and own_host.runtime_error:
        yield f"crictl: {own_host.runtime_error}"
    elif host.runtime_timed_out:
        yield "crictl timed out"
    elif not host.runtime_unit and own_host is not None and own_host.runtime_responded:
        yield "responding"


def _describe_memory(evidence: Evidence) -> Iterator[str]:
    host = evidence.host_evidence
    if host.memory_available is not None and host.memory_total is not None:
        yield f"{format_size(host.memory_available)} of {format_size(host.memory_total)} available"


def _describe_mounts(evidence: Evidence) -> Iterator[str]:
    host = evidence.host_evidence
    if host.mounts is None:
        return
    yield from filter(None, (check_mount(evidence).finding, check_read_only(evidence).finding))
    permissions = f", owner and mode {host.data_permissions}" if host.data_permissions else ""
    yield f"the data directory is on {host.mounts.mount_point} ({host.mounts.filesystem}){permissions}"
    if not host.mounts.units_checked:
        yield "the mount units could not be read"


def _describe_address(evidence: Evidence) -> Iterator[str]:
    check = check_address(evidence)
    if check.outcome is not CheckOutcome.NOT_CHECKED:
        yield check.finding or "the host has the member's address"


def _describe_manifest(evidence: Evidence) -> Iterator[str]:
    host, own_host = evidence.host_evidence, evidence.probe.own_host
    if host.manifest_age is not None:
        edit_note = "; it differs from every revision on the host" if host.is_manifest_edited else ""
        yield f"changed {format_short_duration(host.manifest_age)} ago{edit_note}"
    elif own_host is not None and own_host.has_host_access and own_host.has_manifest is False:
        yield "missing"
