"""Rules for faults of the member's host that keep etcd from running, and that can be undone.

They come before the rules that read etcd's log, because etcd only reports the consequences.
"""

from etcdtui.model.cluster.probes.host_evidence import NOT_INSTALLED, PodContainer
from etcdtui.model.cluster.replaced_machine import is_default_hostname
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.host_evidence_text import describe_container
from etcdtui.model.diagnosis.image_rules import diagnose_waiting_boot
from etcdtui.model.diagnosis.reversible_causes import (
    check_address,
    check_memory,
    check_mount,
    check_read_only,
    check_runtime,
)
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.text import format_count, format_duration, join_with_and

RECENT_RESTART_SECONDS = 300.0  # For this long after etcd was killed, it does not count as healthy.
# An init container normally finishes within seconds, but one of them may wait a minute for the ports.
_INIT_CONTAINER_TIMEOUT = 120.0
# What the kubelet and the container runtime report for a container whose command never ran.
_START_FAILURE_REASONS = frozenset(
    {
        "ErrImagePull",
        "ErrImageNeverPull",
        "ImagePullBackOff",
        "InvalidImageName",
        "CreateContainerError",
        "CreateContainerConfigError",
        "RunContainerError",
        "StartError",
    }
)


def diagnose_wrong_hostname(evidence: Evidence) -> Diagnosis | None:
    """Detect the member's own machine under another name.

    It still has the data, or it has the manifest and no name at all. A blank machine has neither.
    """
    hostname = evidence.unexpected_hostname
    if not hostname or evidence.row.is_current:
        return None
    has_no_name = is_default_hostname(hostname)
    has_manifest = evidence.probe.own_host is not None and evidence.probe.own_host.has_manifest
    if not evidence.has_data and not (has_no_name and has_manifest):
        return None
    reasons = [EvidenceRow("Host name", f"{hostname} instead of {evidence.row.member.name}")]
    if evidence.has_data:
        reasons.append(EvidenceRow("Data", "still on that host"))
    return Diagnosis(
        Cause.WRONG_HOSTNAME,
        f"{evidence.name}'s host has the wrong name: {hostname}",
        tuple(reasons),
        Confidence.CERTAIN if has_no_name and evidence.has_data else Confidence.LIKELY,
    )


def diagnose_changed_address(evidence: Evidence) -> Diagnosis | None:
    """Detect a host that has the member's data, but no longer its address."""
    if evidence.row.is_voting or evidence.same_name_member is not None:
        return None
    summary = f"{evidence.name}'s host no longer has the member's address"
    container = evidence.host_container
    if evidence.host_runs_other_member and container is not None:
        # A rebuilt host also has a new address, but it has no data until it has joined.
        log_entry = container.find_signature("unlisted")
        if log_entry is None or "dataDir exists" not in log_entry.line:
            return None
        reasons = (
            EvidenceRow("Peer URL", f"its etcd has data, but now starts as {container.peer_url}"),
            EvidenceRow("Log", log_entry.line),
        )
        return Diagnosis(Cause.ADDRESS_MISSING, summary, reasons, log_entries=(log_entry,))
    finding = check_address(evidence).finding
    if not finding or not evidence.has_data or evidence.is_responding:
        return None
    # Behind NAT, a host never has the address, but then its port refuses connections.
    is_confirmed = evidence.find_signature("address") or _find_blocking_init_container(evidence)
    if not is_confirmed and not evidence.is_address_silent:
        return None
    return Diagnosis(Cause.ADDRESS_MISSING, summary, make_rows("Address", finding), Confidence.CERTAIN)


def diagnose_unusable_filesystem(evidence: Evidence) -> Diagnosis | None:
    """Detect a data disk that is not mounted, is hidden by another mount, or is read-only."""
    mounts = evidence.host_evidence.mounts
    if evidence.is_responding or mounts is None:
        return None
    if finding := check_mount(evidence).finding:
        if not mounts.missing_path:
            summary = f"a mount may be hiding {evidence.name}'s etcd data"
            step = "Keep the member. Check what is mounted on its data directory"
            return Diagnosis(
                Cause.NOT_MOUNTED,
                summary,
                make_rows("Mount", finding),
                step=step,
                command=evidence.format_command("findmnt -R {disk}"),
                may_need_replacement=True,
            )
        # With data below the mount point, the disk may have been retired on purpose.
        confidence = Confidence.CERTAIN if evidence.has_data is False else Confidence.LIKELY
        summary = f"{evidence.name}'s etcd disk is not mounted"
        return Diagnosis(
            Cause.NOT_MOUNTED, summary, make_rows("Mount", finding), confidence, may_need_replacement=True
        )
    if finding := check_read_only(evidence).finding:
        return Diagnosis(
            Cause.WRITE_DENIED,
            f"{evidence.name}'s etcd data is on a read-only filesystem",
            make_rows("Mount", finding),
            Confidence.LIKELY if evidence.is_container_running else Confidence.CERTAIN,
            "Check its disk for errors, then mount it read-write",
            evidence.format_command("findmnt -T {disk}; sudo journalctl -k -p err"),
        )
    return None


def diagnose_missing_software(evidence: Evidence) -> Diagnosis | None:
    """Detect a node without the programs that run etcd, as after a failed update. Plain etcd needs none."""
    own_host, host = evidence.probe.own_host, evidence.host_evidence
    if own_host is None or not (own_host.has_manifest or evidence.node):
        return None
    if evidence.is_responding and (evidence.node is None or evidence.node.ready):
        return None  # its units may have other names
    is_missing = {
        "the kubelet": own_host.kubelet == NOT_INSTALLED,
        "the container runtime": host.runtime_state == NOT_INSTALLED and not own_host.runtime_responded,
        "crictl": host.lacks_crictl,
    }
    missing = [name for name in is_missing if is_missing[name]]
    if not missing:
        return None
    return Diagnosis(
        Cause.KUBELET_FAILING if is_missing["the kubelet"] else Cause.RUNTIME_DOWN,
        f"{join_with_and(missing)} {'are' if missing[1:] else 'is'} not installed on {evidence.name}",
        make_rows("Not found", join_with_and(missing)),
        Confidence.CERTAIN,
        "Keep the member. Check which OS image its host has booted, and roll back a failed update",
        "rpm-ostree status",
        may_need_replacement=not evidence.is_responding,
    )


def diagnose_runtime_down(evidence: Evidence) -> Diagnosis | None:
    """Detect a container runtime that does not respond. Its containers may keep running."""
    finding, host = check_runtime(evidence).finding, evidence.host_evidence
    if not finding:
        return None
    if waiting_boot := diagnose_waiting_boot(evidence):
        return waiting_boot
    is_stopped = host.runtime_state in ("failed", "inactive", "masked")
    reasons = [EvidenceRow("Runtime", finding)]
    if host.runtime_unit:
        reasons.append(EvidenceRow("Runtime", f"{host.runtime_unit}.service is {host.runtime_state}"))
    state = "is down" if is_stopped else "is not responding"
    etcd_note = "; etcd is still up" if evidence.is_responding else ""
    return Diagnosis(
        Cause.RUNTIME_DOWN,
        f"the container runtime on {evidence.name} {state}{etcd_note}",
        tuple(dict.fromkeys(reasons)),
        Confidence.CERTAIN if is_stopped else Confidence.LIKELY,
        command=f"systemctl status {host.runtime_unit or 'crio'}",
        based_on_timeout=host.runtime_timed_out and not is_stopped,
    )


def diagnose_runtime_of_stopped_member(evidence: Evidence) -> Diagnosis | None:
    return None if evidence.is_responding else diagnose_runtime_down(evidence)


def diagnose_etcd_beside_failing_kubelet(evidence: Evidence) -> Diagnosis | None:
    """The kubelet does not explain what is wrong with a running etcd."""
    is_other_fault = evidence.is_container_running and not evidence.row.is_healthy
    return None if is_other_fault else diagnose_failing_kubelet(evidence)


def diagnose_failing_kubelet(evidence: Evidence) -> Diagnosis | None:
    """Detect a kubelet that cannot run, so that starting it would not help."""
    own_host = evidence.probe.own_host
    if own_host is None or own_host.kubelet not in ("restarting", "masked"):
        return None
    if own_host.disk is not None and own_host.disk.is_full:
        return None  # that stops the kubelet too
    state = "keeps failing" if own_host.kubelet == "restarting" else "is masked"
    etcd_state = "etcd is still up" if evidence.is_responding else "etcd is down"
    errors = [
        EvidenceRow("Kubelet log", error.text) for error in (evidence.host_evidence.kubelet_errors or ())[:2]
    ]
    return Diagnosis(
        Cause.KUBELET_FAILING,
        f"{evidence.name}'s kubelet {state}; {etcd_state}",
        (EvidenceRow("Kubelet", f"kubelet.service is {own_host.kubelet}"), *errors),
        Confidence.CERTAIN,
    )


def diagnose_memory_kill(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd that was killed for lack of memory. Its own log does not show that."""
    finding, killed = check_memory(evidence).finding, evidence.last_exited_container
    container = evidence.container
    if not finding or killed is None or container is None:
        return None
    reasons = (
        EvidenceRow("Memory", finding),
        EvidenceRow(
            "Container", f"exit code {killed.exit_code}, {format_count(container.attempt, 'restart')}"
        ),
    )
    if not container.is_running:
        if evidence.is_responding or evidence.kubelet_problem:
            return None
        summary = f"etcd on {evidence.name} was killed for lack of memory"
        return Diagnosis(Cause.OUT_OF_MEMORY, summary, reasons, Confidence.CERTAIN)
    uptime = evidence.container_uptime
    # The first container of a new pod may have another memory limit.
    if not container.attempt or uptime is None or uptime > RECENT_RESTART_SECONDS:
        return None
    summary = f"etcd on {evidence.name} ran out of memory and restarted {format_duration(uptime)} ago"
    return Diagnosis(Cause.OUT_OF_MEMORY, summary, reasons)


def diagnose_blocked_pod(evidence: Evidence) -> Diagnosis | None:
    """Detect a pod in which etcd's container is never started."""
    if evidence.is_responding or evidence.is_container_running or evidence.kubelet_problem:
        return None
    is_pod_status_current = evidence.node is not None and evidence.node.ready
    if not evidence.host_was_inspected and not is_pod_status_current:
        return None
    if init_container := _find_blocking_init_container(evidence):
        verb = "is failing" if init_container.has_failed else "does not finish"
        return Diagnosis(
            Cause.POD_BLOCKED,
            f"etcd on {evidence.name} cannot start: init container {init_container.name} {verb}",
            make_rows("Container", describe_container(init_container)),
            Confidence.CERTAIN if init_container.has_failed else Confidence.LIKELY,
        )
    for container in evidence.host_evidence.containers or ():
        is_needed = container.is_init or container.name == "etcd"
        if is_needed and container.reason in _START_FAILURE_REASONS:
            summary = f"etcd on {evidence.name} cannot start: {container.reason}"
            return Diagnosis(
                Cause.POD_BLOCKED,
                summary,
                make_rows("Container", describe_container(container)),
                Confidence.CERTAIN,
            )
    pod = evidence.row.pod
    if is_pod_status_current and pod is not None and pod.waiting in _START_FAILURE_REASONS:
        summary = f"etcd on {evidence.name} cannot start: {pod.waiting}"
        return Diagnosis(Cause.POD_BLOCKED, summary, make_rows("Pod", f"{pod.name}: {pod.waiting}"))
    return None


def _find_blocking_init_container(evidence: Evidence) -> PodContainer | None:
    """Return an init container that has failed or is stuck, unless etcd's container was created after it."""
    etcd = evidence.host_evidence.find_container("etcd")
    etcd_created = etcd.created if etcd is not None else None
    host_now = evidence.probe.started_at + (evidence.clock_offset or 0.0)
    for container in evidence.host_evidence.containers or ():
        if not container.is_init or container.created is None or container.created < (etcd_created or 0.0):
            continue
        is_stuck = container.state == "running" and host_now - container.created > _INIT_CONTAINER_TIMEOUT
        if container.has_failed or is_stuck:
            return container
    return None
