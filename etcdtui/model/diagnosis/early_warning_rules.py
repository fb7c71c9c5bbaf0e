"""Rules for causes that will make a healthy member fail within days."""

from __future__ import annotations

from etcdtui.model.cluster.certificate_expiry import find_expiring_certificates
from etcdtui.model.cluster.disk_forecast import forecast_disk_space
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.text import format_duration, format_size


def diagnose_upcoming_failure(evidence: Evidence) -> Diagnosis | None:
    """Look for upcoming failures of a healthy member. For an unhealthy one, another cause explains more."""
    if not evidence.row.is_healthy or not evidence.row.is_current:
        return None
    return (
        _diagnose_filling_disk(evidence)
        or _diagnose_expiring_certificates(evidence)
        or diagnose_drifting_clock(evidence)
    )


def _diagnose_filling_disk(evidence: Evidence) -> Diagnosis | None:
    """Detect a data disk that is almost full or will be full soon."""
    if evidence.row.host is None:
        return None
    probed_disk = evidence.probe.own_host.disk if evidence.probe.own_host else None
    forecast = forecast_disk_space(evidence.view, evidence.row.host, probed_disk)
    if forecast is None or not forecast.is_running_out:
        return None
    free_space = (
        f"{format_size(forecast.disk.free)} of {format_size(forecast.disk.total)} free on "
        f"{forecast.disk.path}"
    )
    if forecast.seconds_until_full is None:
        return Diagnosis(
            Cause.DISK_ALMOST_FULL,
            f"{evidence.name}'s etcd disk is almost full",
            (free_space,),
            Confidence.CERTAIN,
        )
    hourly_growth = format_size(int(forecast.growth.rate * 3600))
    growth = (
        f"usage has grown by {hourly_growth} per hour over the last "
        f"{format_duration(forecast.growth.seconds)}"
    )
    summary = f"{evidence.name}'s etcd disk will be full in {format_duration(forecast.seconds_until_full)}"
    return Diagnosis(Cause.DISK_ALMOST_FULL, summary, (free_space, growth), Confidence.LIKELY)


def _diagnose_expiring_certificates(evidence: Evidence) -> Diagnosis | None:
    facts = evidence.row.host.facts.value if evidence.row.host else None
    if facts is None:
        return None
    by_secret = find_expiring_certificates(facts, evidence.row.member.name, evidence.view.now)
    if not by_secret:
        return None
    reasons = tuple(
        f"{secret}: {format_duration(certificate.not_after - evidence.view.now)} left"
        for secret, certificate in by_secret.items()
    )
    earliest = next(iter(by_secret.values()))  # they are sorted by expiry
    time_left = format_duration(earliest.not_after - evidence.view.now)
    summary = f"a certificate on {evidence.name} expires in {time_left}"
    return Diagnosis(Cause.CERTIFICATE_EXPIRING, summary, reasons, Confidence.CERTAIN)


def diagnose_drifting_clock(evidence: Evidence) -> Diagnosis | None:
    """Detect a host whose clock has no time source."""
    source = evidence.time_source
    if source is None or not source.is_unsynchronized:
        return None
    if source.server:
        last_sync = f"last measurement from {source.server} {format_duration(source.seconds_since_sync)} ago"
    else:
        last_sync = "chrony has no time server"
    summary = f"the clock on {evidence.name} is drifting: it has no time server"
    if source.must_not_run_chrony:
        reasons = ("chronyd is disabled, and PTP's phc2sys is not running",)
        step = "Repair PTP, or enable chronyd"
        return Diagnosis(Cause.NO_TIME_SERVER, summary, reasons, Confidence.CERTAIN, step, command="")
    return Diagnosis(Cause.NO_TIME_SERVER, summary, (last_sync,), Confidence.CERTAIN)
