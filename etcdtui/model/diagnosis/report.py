"""The diagnosis report for one member: its cause, the advice, the confidence, and every layer."""

from __future__ import annotations

import shlex
from dataclasses import dataclass, replace
from functools import lru_cache

from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.certificate_expiry import find_expiring_certificates
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import IdentityKey
from etcdtui.model.cluster.probe import LogSignature, MemberProbeResult, StartupPhase
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.cause_rules import determine_cause, diagnose_clock_skew
from etcdtui.model.diagnosis.causes import (
    CAUSES_NEEDING_SSH,
    REMEDIES,
    REPAIRABLE_CAUSES,
    SLOW_CAUSES,
    Cause,
    Confidence,
    Culprit,
    Diagnosis,
    RecommendedAction,
    ReplacementScenario,
    capitalize_summary,
    format_default_step,
)
from etcdtui.model.diagnosis.check_names import describe_checks
from etcdtui.model.diagnosis.early_warning_rules import diagnose_drifting_clock
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.host_evidence_text import HostObservation, list_host_observations
from etcdtui.model.diagnosis.layers import Layer, LayerStatus, check_layers
from etcdtui.model.diagnosis.next_leader import find_faster_leader
from etcdtui.model.diagnosis.reversible_causes import ReversibleCause, list_ruled_out_causes
from etcdtui.text import sanitize

__all__ = [
    "Cause",
    "Confidence",
    "DiagnosisReport",
    "Layer",
    "LayerStatus",
    "RecommendedAction",
    "ReplacementScenario",
    "describe_clock_problem",
    "diagnose_member",
    "get_diagnosis",
    "is_diagnosis_final",
]

_CAUSES_A_PROFILE_MAY_CHANGE = SLOW_CAUSES | {Cause.HEALTHY, Cause.HUNG, Cause.NO_QUORUM, Cause.CATCHING_UP}


@dataclass(frozen=True, slots=True)
class DiagnosisReport:
    """The result of diagnosing a member.

    ``summary`` is the cause in one line, and ``step`` is the next safe step. ``command`` performs that step
    and is ready to copy. It must be run on ``host`` or, if that is empty, anywhere that has oc or etcdctl.
    The report is preliminary until ``is_complete`` is set.
    """

    name: str
    layers: tuple[Layer, ...]
    cause: Cause
    confidence: Confidence
    summary: str
    advice: RecommendedAction
    step: str = ""
    command: str = ""
    host: str = ""
    case: ReplacementScenario = ReplacementScenario.NONE
    reasons: tuple[str, ...] = ()
    is_complete: bool = True
    # The repair needs SSH, but the host is reachable only through the API.
    needs_ssh: bool = False
    member_id: int = 0
    next_leader_id: int | None = None  # the member that should take over from a slow leader
    culprits: tuple[Culprit, ...] = ()
    alternative_causes: tuple[Cause, ...] = ()
    log_entries: tuple[LogSignature, ...] = ()  # the log messages that the diagnosis relies on
    may_need_replacement: bool = False  # if the recommended checks find nothing that can be repaired
    conditional_replacement: str = ""  # says when to replace it after all; empty if that is not possible
    ruled_out: tuple[ReversibleCause, ...] = ()
    host_observations: tuple[HostObservation, ...] = ()
    unfinished_checks: tuple[str, ...] = ()

    @property
    def is_host_presumed_lost(self) -> bool:
        """Whether the member can be replaced without a warning, because its host stays down.

        Only the user can know whether the machine is lost, and there is no smaller repair to prefer.
        """
        return self.cause is Cause.NODE_DOWN and bool(self.conditional_replacement)

    @property
    def is_repairable(self) -> bool:
        """Whether etcdtui can plan a repair."""
        return self.next_leader_id is not None or (self.cause in REPAIRABLE_CAUSES and not self.needs_ssh)

    @property
    def one_line_text(self) -> str:
        """The cause, the step and the command in one line."""
        command = f": {self.command}" if self.command else "."
        return f"{self.summary}. {self.step}{command}"

    @property
    def has_problem(self) -> bool:
        """Whether the member has a problem or its state is unknown."""
        return self.cause is not Cause.HEALTHY

    @property
    def headline(self) -> str:
        """The summary as a sentence without a full stop. A name at the start keeps its case."""
        return capitalize_summary(self.summary, self.name)


def diagnose_member(view: ClusterView, member_id: int, probe: MemberProbeResult) -> DiagnosisReport:
    """Diagnose a member from the view and the probe results."""
    health = assess_cluster_health(view)
    row = health.find_member(member_id)
    if row is None:
        name = f"{member_id:x}"
        not_listed = Diagnosis(
            Cause.NOT_LISTED, f"{name} is not in the member list", confidence=Confidence.CERTAIN
        )
        return DiagnosisReport(
            name,
            (),
            not_listed.cause,
            not_listed.confidence,
            not_listed.summary,
            RecommendedAction.LEAVE,
            format_default_step(not_listed.cause, view.hints),
        )
    evidence = Evidence(view, health, row, probe)
    diagnosis = determine_cause(evidence)
    if not probe.is_complete and diagnosis.based_on_timeout:
        diagnosis = _make_preliminary_diagnosis(evidence)
    elif (
        not probe.is_complete
        and diagnosis.confidence is Confidence.CERTAIN
        and diagnosis.cause is not Cause.UNSTARTED
    ):
        diagnosis = replace(diagnosis, confidence=Confidence.LIKELY)  # outstanding results may disagree
    elif probe.unfinished and diagnosis.based_on_timeout and diagnosis.confidence is Confidence.CERTAIN:
        diagnosis = replace(diagnosis, confidence=Confidence.LIKELY)  # the responses may only be late
    report = _build_report(evidence, diagnosis)
    if report.cause in SLOW_CAUSES and (next_leader := find_faster_leader(view, row)):
        manual_command = ""
        if view.read_only:
            manual_command = f" ({WriteKey.LEADERSHIP.manual_command} {next_leader.member.hex_id})"
        later_step = f"{report.step[:1].lower()}{report.step[1:]}"
        step = f"Transfer leadership{manual_command}. Then {later_step}"
        return replace(report, step=step, next_leader_id=next_leader.member.id)
    return report


def get_diagnosis(view: ClusterView, member_id: int) -> DiagnosisReport | None:
    """Return the diagnosis from the probe in the view, or None if the member was not probed or is healthy
    again.
    """
    probe = view.probes.get(member_id)
    if probe is None or not probe.is_complete:
        return None
    report = _diagnose_cached(IdentityKey(view), member_id)
    return report if report.has_problem else None


@lru_cache(maxsize=16)  # all advice needs the diagnosis, at every redraw
def _diagnose_cached(view: IdentityKey[ClusterView], member_id: int) -> DiagnosisReport:
    return diagnose_member(view.value, member_id, view.value.probes[member_id])


def describe_clock_problem(view: ClusterView, member_id: int, probe: MemberProbeResult) -> str:
    """Describe any problem with the clock of a member's host, regardless of other problems.

    Return "" if the clock is fine.
    """
    health = assess_cluster_health(view)
    row = health.find_member(member_id)
    if row is None:
        return ""
    evidence = Evidence(view, health, row, probe)
    diagnosis = diagnose_clock_skew(evidence) or diagnose_drifting_clock(evidence)
    return f"{diagnosis.summary[:1].upper()}{diagnosis.summary[1:]}" if diagnosis else ""


def is_diagnosis_final(
    view: ClusterView, member_id: int, probe: MemberProbeResult, *, profiling: bool = False
) -> bool:
    """Return whether the diagnosis is final, whatever the outstanding results turn out to be.

    ``profiling`` says that a profile is one of those outstanding results.
    """
    health = assess_cluster_health(view)
    row = health.find_member(member_id)
    if row is None:
        return True
    evidence = Evidence(view, health, row, probe)
    diagnosis = determine_cause(evidence)
    if profiling and diagnosis.cause in _CAUSES_A_PROFILE_MAY_CHANGE:
        return False
    host_result_pending = probe.own_host is None and probe.own_host_problem is None
    if (
        diagnosis.cause is Cause.HEALTHY
        and host_result_pending
        and row.host is not None
        and row.host.link.problem is None
    ):
        return False  # only the host can reveal a stopped kubelet or a wrong clock
    # No response is to be expected from a machine that is gone, or from an etcd that has not started yet.
    is_starting = evidence.container is not None and evidence.container.startup is not StartupPhase.FINISHED
    cannot_respond = diagnosis.cause is Cause.MACHINE_GONE or (is_starting and not evidence.is_responding)
    is_settled = diagnosis.confidence is Confidence.CERTAIN or cannot_respond
    return is_settled and not diagnosis.based_on_timeout


def _make_preliminary_diagnosis(evidence: Evidence) -> Diagnosis:
    awaited = describe_checks(evidence.probe.pending) or "every host"
    return Diagnosis(
        Cause.STILL_PROBING,
        f"Diagnosing {evidence.name}: waiting for {awaited}",
        confidence=Confidence.UNSURE,
    )


def _build_report(evidence: Evidence, diagnosis: Diagnosis) -> DiagnosisReport:
    """Combine the diagnosis with the default remedy for its cause, and add the checks of all layers."""
    remedy = REMEDIES[diagnosis.cause]
    advice = diagnosis.advice or remedy.advice
    case = remedy.case if advice is RecommendedAction.REPLACE else ReplacementScenario.NONE
    if (
        case is ReplacementScenario.MACHINE
        and evidence.probe.machine is not None
        and evidence.probe.machine.bare_metal
    ):
        case = ReplacementScenario.BARE_METAL
    command_template = remedy.command if diagnosis.command is None else diagnosis.command
    command = _fill_in_command(evidence, command_template)
    step = diagnosis.step or format_default_step(diagnosis.cause, evidence.view.hints)
    if advice is RecommendedAction.REPLACE and evidence.health.level is HealthLevel.NO_QUORUM:
        restore = evidence.view.hints.format_write_key(WriteKey.RESTORE, evidence.view.read_only)
        step = f"It cannot be replaced without quorum. Start another member, or restore: {restore}"
    return DiagnosisReport(
        evidence.name,
        check_layers(evidence),
        diagnosis.cause,
        diagnosis.confidence,
        diagnosis.summary,
        advice,
        step,
        command,
        host="" if remedy.runs_anywhere or not command else evidence.host_name,
        case=case,
        reasons=diagnosis.reasons,
        is_complete=evidence.probe.is_complete,
        needs_ssh=evidence.is_accessed_via_api and diagnosis.cause in CAUSES_NEEDING_SSH,
        member_id=evidence.row.member.id,
        culprits=diagnosis.culprits,
        alternative_causes=diagnosis.alternative_causes,
        log_entries=diagnosis.log_entries,
        may_need_replacement=diagnosis.may_need_replacement,
        conditional_replacement=_describe_conditional_replacement(evidence, diagnosis),
        ruled_out=list_ruled_out_causes(evidence, diagnosis),
        host_observations=list_host_observations(evidence),
        unfinished_checks=evidence.probe.unfinished,
    )


def _describe_conditional_replacement(evidence: Evidence, diagnosis: Diagnosis) -> str:
    """Say when to replace a member whose repair is tried first. Return "" if it cannot be replaced."""
    if not diagnosis.may_need_replacement or evidence.health.level is HealthLevel.NO_QUORUM:
        return ""
    if not evidence.view.is_name_owner(evidence.row.member):
        return ""  # its host now belongs to another member
    return {
        Cause.NODE_DOWN: "Replace it only if its machine will not come back",
        Cause.NOT_MOUNTED: "Replace it only if the disk is lost",
        Cause.CRASH_LOOP: "Replace it only as a last resort",
    }.get(diagnosis.cause, "If it cannot be repaired, replace it")


def _fill_in_command(evidence: Evidence, template: str) -> str:
    """Insert the member's values into a command template. Return "" if a required value is unknown."""
    facts = evidence.row.host.facts.value if evidence.row.host else None
    own_host = evidence.probe.own_host
    expiring_secrets = (
        find_expiring_certificates(facts, evidence.row.member.name, evidence.view.now) if facts else {}
    )
    data_directory = facts.data_directory if facts else ""
    if not data_directory and own_host and own_host.data:
        data_directory = own_host.data.path
    mounts = evidence.host_evidence.mounts
    values = {
        "name": evidence.row.member.name,
        "mount": mounts.missing_path if mounts else "",
        "id": evidence.row.member.hex_id,
        "container": evidence.container.id[:13] if evidence.container else "",  # as crictl shortens it
        "disk": data_directory,
        "secret": next(iter(expiring_secrets), ""),  # the one that expires first
    }
    if any(f"{{{name}}}" in template and not value for name, value in values.items()):
        return ""
    return template.format(**{name: shlex.quote(sanitize(value, 300)) for name, value in values.items()})
