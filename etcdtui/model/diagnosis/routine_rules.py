"""Recognises a member that is away for routine work. That is a fault only when it is overdue.

A rollout or a reboot explains why the etcd that was running at its start has stopped. It does not explain a
crash, or the exit of an etcd that started later.
"""

import math

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.operators.operator_progress import count_pod_unready_seconds
from etcdtui.model.cluster.platform import NodeFacts, NodeUpdate
from etcdtui.model.cluster.platform_facts import ApiPart, EtcdOperatorFacts, PlatformFacts
from etcdtui.model.cluster.probes.probe import StartupPhase
from etcdtui.model.cluster.probes.restart_loop import CLEAN_EXIT_CODES
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Diagnosis, RoutineWork, find_cause
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.reversible_causes import check_memory
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, list_unknown
from etcdtui.text import format_short_duration

SHUTDOWN_SECONDS = 60.0  # etcd closes its ports first, and the kubelet kills it 30 s later
BOOT_SECONDS = 300.0  # until a host has started its container runtime and its kubelet
# The kubelet waits 34 s for a hanging API before each container of a new pod, so etcd starts after 200 s.
NEW_POD_WITHOUT_API_SECONDS = 270.0
_TIME_PRECISION_SECONDS = 1.0  # a start this close to a new manifest may still be that of the old pod
_REBOOT_EXIT_CODE = 255  # what the runtime reports for a container that was running before the boot


def diagnose_shutdown(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd that has closed its ports because it was asked to stop."""
    container = evidence.container
    if container is None or not container.is_running or evidence.is_responding:
        return None
    host_now = evidence.probe.started_at + (evidence.clock_offset or 0.0)
    signal = next((entry for entry in container.signatures if entry.name == "ended"), None)
    manifest_age = evidence.host_evidence.manifest_age
    if signal is not None and host_now - (signal.at or 0.0) < SHUTDOWN_SECONDS:
        reason = EvidenceRow("Log", signal.line)
    elif manifest_age is not None and manifest_age < min(
        2 * SHUTDOWN_SECONDS, evidence.container_uptime or 0
    ):
        reason = EvidenceRow("Manifest", f"replaced {format_short_duration(manifest_age)} ago")
    else:
        return None
    return Diagnosis(Cause.STOPPING, f"etcd on {evidence.name} is stopping", (reason,))


def diagnose_pending_start(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd whose last exit says nothing about its next start, because its host has changed."""
    own_host, exited, host = evidence.probe.own_host, evidence.last_exited_container, evidence.host_evidence
    if own_host is None or exited is None or exited.finished is None or not evidence.has_data:
        return None
    if (
        own_host.kubelet != "active"
        or not own_host.has_manifest
        or not evidence.all_attempts_failed_with(Fault.REFUSED)
    ):
        return None
    age = evidence.probe.started_at + (evidence.clock_offset or 0.0) - exited.finished
    is_latest = exited is evidence.container
    manifest_age = math.inf if host.manifest_age is None else host.manifest_age
    # Only without data does the start script give up on a listed member.
    lacked_data = exited.startup is StartupPhase.FETCHING_MEMBERS and exited.exit_code == 1
    if lacked_data and host.is_manifest_edited is False and age < Cause.STARTING.info.wait_seconds:
        reason = EvidenceRow("Data", "back since its last start")
    elif is_latest and host.uptime is not None and host.uptime < min(age, BOOT_SECONDS):
        reason = EvidenceRow("Host", f"booted {format_short_duration(host.uptime)} ago")
    elif is_latest and exited.was_killed and manifest_age < _get_new_pod_seconds(evidence):
        if _has_failed_within(evidence, manifest_age):
            return None
        reason = EvidenceRow("Manifest", f"replaced {format_short_duration(manifest_age)} ago")
    else:
        return None
    return Diagnosis(Cause.STARTING, f"etcd on {evidence.name} is about to be started", (reason,))


def _get_new_pod_seconds(evidence: Evidence) -> float:
    """Return how long it may take from a new manifest until its etcd runs."""
    return 2 * SHUTDOWN_SECONDS if evidence.health.quorum.has_majority else NEW_POD_WITHOUT_API_SECONDS


def diagnose_routine_work(evidence: Evidence, apparent_cause: Cause = Cause.UNKNOWN) -> Diagnosis | None:
    """Return the rollout or reboot that explains the apparent cause."""
    if reported := _diagnose_reported_work(evidence, apparent_cause):
        return reported
    return _diagnose_new_manifest(evidence) if apparent_cause is Cause.UNKNOWN else None


def _diagnose_new_manifest(evidence: Evidence) -> Diagnosis | None:
    """A revision that was just installed is the host's own evidence, so it needs neither quorum nor API."""
    own_host, age = evidence.probe.own_host, evidence.host_evidence.manifest_age
    if own_host is None or age is None or not 0 <= age < _get_new_pod_seconds(evidence):
        return None
    is_installed = evidence.host_evidence.is_manifest_edited is False and not evidence.restore_pod
    can_start = own_host.kubelet == "active" and own_host.runtime_responded and evidence.has_data
    if not (is_installed and can_start) or evidence.is_responding or _has_failed_within(evidence, age):
        return None
    reasons = make_rows("Manifest", f"a revision was installed {format_short_duration(age)} ago")
    return Diagnosis(Cause.ROLLOUT, f"etcd on {evidence.name} is restarting in a rollout", reasons)


def _diagnose_reported_work(evidence: Evidence, apparent_cause: Cause) -> Diagnosis | None:
    """Return the rollout or reboot that the API reports, if all other members are voting."""
    row, name, explained_by = evidence.row, evidence.name, apparent_cause.info.explained_by
    if not _is_only_member_away(evidence.health, row):
        return None
    node, operator = _read_routine_facts(evidence.view, row)
    if not isinstance(node, NodeFacts):
        return None
    seconds_away = max(evidence.seconds_in_state, node.count_unready_seconds(evidence.view.now))
    if (node.update is NodeUpdate.RUNNING or node.cordoned) and node.update is not NodeUpdate.FAILED:
        # While the Node is Ready, only the pod records since when the member has been away.
        seconds_waited = max(seconds_away, count_pod_unready_seconds(evidence.view, node.name))
        if RoutineWork.BOOT in explained_by:
            is_expected = _may_be_booting(evidence) or seconds_waited < SHUTDOWN_SECONDS
        else:
            is_expected = RoutineWork.REBOOT in explained_by
        # A failure comes a little before the moment at which the member is seen to be away.
        seconds_of_work = min(seconds_waited + SHUTDOWN_SECONDS, evidence.host_evidence.uptime or math.inf)
        is_expected = is_expected and not _has_failed_within(evidence, seconds_of_work)
        if is_expected and not node.deleting and seconds_waited < Cause.NODE_UPDATE.info.wait_seconds:
            purpose = "an update" if node.update else "maintenance"
            reason = "the machine-config operator is updating it" if node.update else "cordoned"
            return Diagnosis(Cause.NODE_UPDATE, f"{name} is down for {purpose}", make_rows("Node", reason))
    # The installer also waits for a member that has failed, so the new manifest must be recent.
    manifest_age = evidence.host_evidence.manifest_age
    seconds_of_work = seconds_away if manifest_age is None else manifest_age
    if seconds_of_work >= Cause.ROLLOUT.info.wait_seconds or _has_failed_within(evidence, seconds_of_work):
        return None
    is_installing = isinstance(operator, EtcdOperatorFacts) and operator.installing_node == node.name
    if is_installing and node.ready and RoutineWork.ROLLOUT in explained_by:
        reason = "the etcd operator is installing a new revision, which restarts every member in turn"
        return Diagnosis(
            Cause.ROLLOUT, f"etcd on {name} is restarting in a rollout", make_rows("Rollout", reason)
        )
    return None


def _may_be_booting(evidence: Evidence) -> bool:
    """Without SSH, the uptime is unknown until the kubelet has started."""
    if not evidence.host_was_inspected:
        return bool(evidence.kubelet_problem)
    return (evidence.host_evidence.uptime or BOOT_SECONDS) < BOOT_SECONDS


def _has_failed_within(evidence: Evidence, seconds: float) -> bool:
    """Return whether etcd has ended in a way that work which began ``seconds`` ago does not explain."""
    exited, pod = evidence.last_exited_container, evidence.row.pod
    if exited is None or exited.finished is None:
        is_backing_off = pod is not None and pod.waiting == "CrashLoopBackOff" and bool(pod.etcd_error)
        return is_backing_off and evidence.container is None
    work_started_at = evidence.probe.started_at + (evidence.clock_offset or 0.0) - seconds
    if exited.finished < work_started_at:
        return False
    tolerance = _TIME_PRECISION_SECONDS if exited.exit_code in CLEAN_EXIT_CODES else 0.0
    if exited.started is not None and exited.started > work_started_at + tolerance:
        return True
    was_stopped = exited.was_killed or exited.exit_code in (None, _REBOOT_EXIT_CODE)
    return not was_stopped or bool(check_memory(evidence).finding)


def may_be_between_pods(evidence: Evidence) -> bool:
    """Return whether a rollout could explain that the API lists no pod for this member."""
    if evidence.seconds_in_state >= Cause.ROLLOUT.info.wait_seconds:
        return False
    _, operator = _read_routine_facts(evidence.view, evidence.row)
    if isinstance(operator, Unknown):
        return True
    return operator is not None and operator.installing_node == evidence.row.member.name


def list_unread_routine_facts(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, apparent_cause: str
) -> tuple[Unknown, ...]:
    """Return what was not read, and could show that a rollout or a reboot explains the apparent cause."""
    cause = find_cause(apparent_cause)
    if cause is None or not cause.info.explained_by or not _is_only_member_away(health, row):
        return ()
    return list_unknown(*_read_routine_facts(view, row))


def _is_only_member_away(health: ClusterHealth, row: MemberHealth) -> bool:
    away = [other.member for other in health.members if not other.is_voting and not other.member.learner]
    is_plain_outage = row.problem is not None and row.state not in (
        MemberState.FOREIGN,
        MemberState.TLS_ERROR,
    )
    return is_plain_outage and away == [row.member] and health.quorum.has_majority


def _read_routine_facts(
    view: ClusterView, row: MemberHealth
) -> tuple[NodeFacts | Unknown | None, EtcdOperatorFacts | Unknown | None]:
    """An earlier answer counts for some minutes, because requests may fail while an API server restarts."""

    def read(part: ApiPart) -> PlatformFacts:
        age = view.last_platform.readings.get(part, view.api).age(view.now)
        return view.last_platform if age is not None and age <= BOOT_SECONDS else view.platform

    return read(ApiPart.NODES).find_node(row.member.name), read(ApiPart.ETCD_OPERATOR).etcd_operator
