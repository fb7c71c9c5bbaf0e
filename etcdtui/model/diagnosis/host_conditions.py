"""Judges a host's disk, clock, certificates and manifests. These problems can exist beside any other.

A host needs no time server if it uses PTP or chrony's local directive.
"""

from dataclasses import replace
from datetime import UTC, datetime

from etcdtui.model.cluster.certificate_expiry import find_expiring_certificates, find_overdue_certificates
from etcdtui.model.cluster.platform import MAX_CLOCK_SKEW_SECONDS, HostFacts, TimeSource
from etcdtui.model.cluster.probes.probe import HostInspection
from etcdtui.model.cluster.storage.disk_contents import CONTENTS_LABEL
from etcdtui.model.cluster.storage.disk_forecast import DiskForecast, forecast_disk_space
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis
from etcdtui.model.diagnosis.manifest_copies import diagnose_manifest_copy
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.text import format_duration, format_size, join_with_and, sanitize

MAX_SKEW_SHOWN_IN_SECONDS = 600.0


def diagnose_host_conditions(
    view: ClusterView, name: str, host: HostView | None, inspection: HostInspection | None = None
) -> list[Diagnosis]:
    """Return the problems of the host called ``name``. An ``inspection`` is newer than its facts."""
    if host is None or (inspection is None and host.link.problem is not None):
        return []
    facts = host.facts.value
    readings = [reading for reading in (inspection, facts) if reading is not None]
    clock = next((reading for reading in readings if reading.clock_offset is not None), None)
    clock_problem = _diagnose_skew(view, name, host, clock) if clock else None
    source = readings[0].time_source if readings else None
    if clock_problem is None and source is not None and source.is_unsynchronized:
        clock_problem = _describe_drift(name, source)
    if clock_problem and source is not None and source.must_not_run_chrony:
        step = "Check PTP on the host: chrony does not set this clock"
        clock_problem = replace(clock_problem, step=step, command="", is_manual=True)
    disk_problem = _diagnose_disk(
        name, forecast_disk_space(view, host, inspection.disk if inspection else None), inspection
    )
    certificate_problem = _diagnose_certificates(view, name, facts) if facts else None
    problems = (disk_problem, clock_problem, certificate_problem, diagnose_manifest_copy(name, facts))
    return [problem for problem in problems if problem]


def describe_disk_contents(inspection: HostInspection | None) -> tuple[EvidenceRow, ...]:
    contents = inspection.disk_contents if inspection else None
    return (EvidenceRow(CONTENTS_LABEL, contents.description),) if contents else ()


def _diagnose_disk(
    name: str, forecast: DiskForecast | None, inspection: HostInspection | None
) -> Diagnosis | None:
    if forecast is None or not (forecast.disk.is_full or forecast.is_running_out):
        return None
    disk = forecast.disk
    free_space = f"{format_size(disk.free)} of {format_size(disk.total)} free on {sanitize(disk.path)}"
    if disk.inodes_free == 0:
        free_space += ", no inodes left"
    space = EvidenceRow("Disk", free_space)
    risk = EvidenceRow("Risk", "etcd stops when it cannot write its log")
    reasons = (*describe_disk_contents(inspection), space, risk)
    if disk.is_full:
        return Diagnosis(Cause.DISK_FULL, f"{name}'s etcd disk is full", reasons, Confidence.CERTAIN)
    if forecast.seconds_until_full is None:
        summary = f"{name}'s etcd disk is almost full"
        return Diagnosis(Cause.DISK_ALMOST_FULL, summary, reasons, Confidence.CERTAIN)
    rate, period = format_size(int(forecast.growth.rate * 3600)), format_duration(forecast.growth.seconds)
    growth = EvidenceRow("Growth", f"{rate} per hour over the last {period}")
    summary = f"{name}'s etcd disk will be full in {format_duration(forecast.seconds_until_full)}"
    return Diagnosis(Cause.DISK_ALMOST_FULL, summary, (space, growth))


def _diagnose_skew(
    view: ClusterView, name: str, host: HostView, clock: HostInspection | HostFacts
) -> Diagnosis | None:
    """Detect a host whose clock differs from this machine's, unless all other hosts agree with that host."""
    offset, error = clock.clock_offset or 0.0, clock.clock_error
    if abs(offset) <= MAX_CLOCK_SKEW_SECONDS:
        return None
    other_facts = (other.facts.value for other in view.hosts if other.name != host.name)
    others = [facts for facts in other_facts if facts and facts.clock_offset is not None]
    is_confirmed = clock.time_source and clock.time_source.reports_skew
    if not is_confirmed and others and all(facts.clock_agrees_with(offset, error) for facts in others):
        return None
    margin = f" +/- {error:.1f}" if error else ""
    reasons = [
        EvidenceRow(
            "Clock offset", f"{offset:+z.1f}{margin} s", f"{MAX_CLOCK_SKEW_SECONDS:g} s", is_over_limit=True
        ),
        *make_rows("Other hosts", join_with_and([f"{facts.clock_offset:+z.1f} s" for facts in others])),
        EvidenceRow("Compared with", "this machine"),
    ]
    confidence = Confidence.CERTAIN if others else Confidence.LIKELY
    summary = f"the clock on {name} is {format_skew(offset, error)}"
    return Diagnosis(Cause.CLOCK_SKEW, summary, tuple(reasons), confidence)


def format_skew(offset: float, error: float) -> str:
    seconds = abs(offset)
    amount = f"{seconds:.0f} seconds" if seconds < MAX_SKEW_SHOWN_IN_SECONDS else format_duration(seconds)
    return f"{'about ' if error else ''}{amount} {'ahead' if offset > 0 else 'behind'}"


def _describe_drift(name: str, source: TimeSource) -> Diagnosis:
    reason = "chrony has no time server"
    if source.must_not_run_chrony:
        reason = "chronyd is disabled, and PTP's phc2sys is not running"
    elif source.server:
        reason = f"last measurement from {source.server} {format_duration(source.seconds_since_sync)} ago"
    summary = f"the clock on {name} is drifting: it has no time server"
    return Diagnosis(Cause.NO_TIME_SERVER, summary, make_rows("Time source", reason), Confidence.CERTAIN)


def _diagnose_certificates(view: ClusterView, name: str, facts: HostFacts) -> Diagnosis | None:
    overdue = find_overdue_certificates(facts, view.now)
    if not overdue:
        return None
    seconds_left = overdue[0].not_after - view.now
    duration = format_duration(abs(seconds_left))
    expiry = f"expires in {duration}" if seconds_left > 0 else f"expired {duration} ago"
    dates = (
        f"{sanitize(certificate.path.rpartition('/')[2])} is valid until "
        f"{datetime.fromtimestamp(certificate.not_after, UTC):%Y-%m-%d %H:%M} UTC"
        for certificate in overdue
    )
    reasons = (
        *make_rows("Certificate", *dates),
        EvidenceRow("Note", "the etcd operator should renew a certificate 7 months before it expires"),
    )
    summary = f"a certificate on {name} {expiry}"
    is_invalid = any(item.not_after < view.now and item.signer_secret == "etcd-signer" for item in overdue)
    cause = Cause.CERTIFICATE_EXPIRED if is_invalid else Cause.CERTIFICATE_EXPIRING  # metrics are not vital
    diagnosis = Diagnosis(cause, summary, reasons, Confidence.CERTAIN)
    if find_expiring_certificates(facts, name, view.now):
        return diagnosis
    command = "oc describe clusteroperator etcd"  # no secret of this node holds it
    return replace(diagnosis, step="Check the operator", command=command, is_manual=True)
