"""Diagnoses a member: applies the rules to its evidence, and adds the remedy."""

from collections.abc import Mapping
from dataclasses import replace

from etcdtui.advice_text import Advice, attach_command, lower_first
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.probes.probe import MemberProbeResult, StartupPhase
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.cause_rules import (
    determine_cause,
    determine_cause_without_probe,
    diagnose_stopped_kubelet,
)
from etcdtui.model.diagnosis.causes import (
    Cause,
    Confidence,
    Diagnosis,
    RecommendedAction,
    Trait,
    format_default_step,
    has_trait,
    list_causes,
)
from etcdtui.model.diagnosis.check_names import describe_checks
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.host_evidence_text import list_host_observations
from etcdtui.model.diagnosis.host_rules import (
    diagnose_failing_kubelet,
    diagnose_missing_software,
    diagnose_runtime_down,
)
from etcdtui.model.diagnosis.layers import Layer, LayerStatus, check_layers
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.diagnosis.reversible_causes import list_ruled_out_causes
from etcdtui.model.diagnosis.slowness.next_leader import find_faster_leader, make_leadership_rows


@cache_per_view
def diagnose_all_members(view: ClusterView) -> Mapping[int, tuple[DiagnosisReport | None, ...]]:
    """Return each member's main diagnosis, followed by the other problems of its host.

    The main diagnosis is None if the member is healthy, or if only a probe could tell.
    """
    health = assess_cluster_health(view)
    reports = {}
    for row in health.members:
        probe = view.probes.get(row.member.id)
        main: DiagnosisReport | None
        if probe is not None and probe.is_complete:
            evidence = Evidence(view, health, row, probe)
            main = diagnose_member(view, row.member.id, probe)
        else:
            evidence = Evidence(view, health, row, MemberProbeResult(view.now, duration=0.0))
            diagnosis = determine_cause_without_probe(evidence)
            main = _build_report(evidence, diagnosis) if diagnosis else None
        cause = main.cause if main else Cause.HEALTHY
        covered = list_causes(Trait.CERTIFICATE) if has_trait(cause, Trait.CERTIFICATE) else (cause,)
        conditions = evidence.host_conditions
        if main and (main.log_entries or has_trait(cause, Trait.NEEDS_KUBELET | Trait.DEPENDENT)):
            conditions = [*conditions, *filter(None, [diagnose_stopped_kubelet(evidence)])]
        others = (_build_report(evidence, other) for other in conditions if other.cause not in covered)
        reports[row.member.id] = (None if cause is Cause.HEALTHY else main, *others)
    return reports


def list_host_faults(view: ClusterView, row: MemberHealth) -> tuple[DiagnosisReport, ...]:
    """Return the member's diagnoses, and the faults of its host's services that another cause hides."""
    reports = {report.cause: report for report in diagnose_all_members(view)[row.member.id] if report}
    if (probe := view.probes.get(row.member.id)) and probe.own_host is not None:
        evidence = Evidence(view, assess_cluster_health(view), row, probe)
        for rule in (
            diagnose_missing_software,
            diagnose_runtime_down,
            diagnose_failing_kubelet,
            diagnose_stopped_kubelet,
        ):
            if not evidence.unexpected_hostname and (diagnosis := rule(evidence)):
                reports.setdefault(diagnosis.cause, _build_report(evidence, diagnosis))
    return tuple(reports.values())


def get_diagnosis(view: ClusterView, member_id: int) -> DiagnosisReport | None:
    return diagnose_all_members(view).get(member_id, (None,))[0]


def check_layers_without_probe(view: ClusterView, row: MemberHealth) -> tuple[Layer, ...]:
    layers = check_layers(Evidence(view, assess_cluster_health(view), row, MemberProbeResult(view.now)))
    return tuple(layer for layer in layers if layer.status is not LayerStatus.NOT_CHECKED)


def diagnose_member(view: ClusterView, member_id: int, probe: MemberProbeResult) -> DiagnosisReport:
    """Diagnose a member from the view and the probe results."""
    health = assess_cluster_health(view)
    row = health.find_member(member_id)
    if row is None:
        name = f"{member_id:x}"
        summary, step = f"{name} is not in the member list", format_default_step(Cause.NOT_LISTED, view.hints)
        return DiagnosisReport(
            name, (), Cause.NOT_LISTED, Confidence.CERTAIN, summary, RecommendedAction.LEAVE, step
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
    if not has_trait(report.cause, Trait.SLOW):
        return report
    if next_leader := find_faster_leader(view, row):
        transfer = (
            f"{WriteKey.LEADERSHIP.manual_command} {next_leader.member.hex_id}" if view.read_only else ""
        )
        step = Advice(attach_command("Transfer leadership", transfer), "Then", lower_first(report.step))
        return replace(report, step=step, next_leader_id=next_leader.member.id)
    return replace(report, reasons=report.reasons + make_leadership_rows(view, row, report.cause))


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
    if profiling and has_trait(diagnosis.cause, Trait.SLOW | Trait.MAY_HIDE_SLOWNESS):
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
    remedy = diagnosis.cause.info
    advice = diagnosis.advice or remedy.advice
    command = evidence.format_command(remedy.command) if diagnosis.command is None else diagnosis.command
    step = diagnosis.step or format_default_step(diagnosis.cause, evidence.view.hints)
    if advice is RecommendedAction.REPLACE and evidence.health.level is HealthLevel.NO_QUORUM:
        restore = evidence.view.hints.format_write_key(WriteKey.RESTORE, evidence.view.read_only)
        step = Advice("It cannot be replaced without quorum. Start another member, or restore:", restore)
    # A repair finds the host by the member's name, which an unstarted member lacks.
    is_unstarted = not evidence.row.member.started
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
        reasons=diagnosis.reasons,
        is_complete=evidence.probe.is_complete,
        needs_ssh=evidence.is_accessed_via_api and has_trait(diagnosis.cause, Trait.NEEDS_SSH),
        is_manual=diagnosis.is_manual or is_unstarted,
        member_id=evidence.row.member.id,
        culprits=diagnosis.culprits,
        alternative_causes=diagnosis.alternative_causes,
        log_entries=diagnosis.log_entries,
        may_need_replacement=diagnosis.may_need_replacement,
        based_on_timeout=diagnosis.based_on_timeout,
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
    return diagnosis.cause.info.when_to_replace
