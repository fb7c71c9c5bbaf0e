"""Finds member certificates and signer certificates that expire soon."""

import posixpath

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.model.cluster.platform import Certificate, HostFacts
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.sources.unknown import get_seen

# The operator renews a member's certificate at least 7 months before it expires.
CERTIFICATE_WARNING_DAYS = 180
# The thresholds of OpenShift's etcdSignerCAExpiration alerts.
SIGNER_WARNING_DAYS, SIGNER_CRITICAL_DAYS = 730, 365
_SIGNER_ROTATION_DAYS = 365  # what is left of five years after 80 %
_FIRST_ROTATING_RELEASE = (4, 17)
CERTIFICATE_KINDS = ("serving", "serving-metrics", "peer")  # as they appear in the secret names


def get_secret_name(certificate: Certificate, node: str) -> str:
    """Return the name of the secret that holds a member certificate of ``node``, or "" for any other file."""
    name = posixpath.basename(certificate.path).removesuffix(".crt")
    return name if name in {f"etcd-{kind}-{node}" for kind in CERTIFICATE_KINDS} else ""


def is_due_for_renewal(certificate: Certificate, now: float) -> bool:
    """Return whether the certificate should have been renewed by now."""
    warning_days = SIGNER_WARNING_DAYS if certificate.is_ca_bundle else CERTIFICATE_WARNING_DAYS
    days_left = (certificate.not_after - now) / 86400
    return days_left < warning_days


def find_overdue_certificates(facts: HostFacts, now: float) -> list[Certificate]:
    """Return the member certificates that are due for renewal, earliest expiry first.

    Certificates that expire together with their signer are left out, because a new one would not last any
    longer.
    """
    due = sorted(
        (certificate for certificate in facts.certificates if is_due_for_renewal(certificate, now)),
        key=lambda certificate: certificate.not_after,
    )
    return [
        certificate
        for certificate in due
        if not certificate.is_ca_bundle and not any(map(certificate.is_capped_by, due))
    ]


def find_expiring_certificates(facts: HostFacts, node: str, now: float) -> dict[str, Certificate]:
    """Return the overdue certificates of the node's member, keyed by secret name."""
    by_secret_name: dict[str, Certificate] = {}
    for certificate in find_overdue_certificates(facts, now):
        secret_name = get_secret_name(certificate, node)
        if secret_name:
            by_secret_name[secret_name] = certificate
    return by_secret_name


def predict_signer_rotation(platform: PlatformFacts, expires_at: float, now: float) -> float | None:
    """Return by when the operator will rotate a signer, or None if it will not or should have done so."""
    rotates_at = expires_at - _SIGNER_ROTATION_DAYS * 86400
    return rotates_at if _get_release(platform) >= _FIRST_ROTATING_RELEASE and now < rotates_at else None


def _get_release(platform: PlatformFacts) -> tuple[int, ...]:
    version = get_seen(platform.version, None)
    return version.release if version else ()


def advise_signer_rotation(platform: PlatformFacts) -> str:
    """Return the advice for a signer certificate that the operator will not rotate in time."""
    release = _get_release(platform)
    if release >= _FIRST_ROTATING_RELEASE:
        return Advice(
            "The operator has not rotated it yet. See:", ShellCommand("oc describe clusteroperator etcd")
        )
    if release and release < (4, 16):
        return "This release cannot rotate it: update OpenShift, or contact Red Hat support"
    return "Rotate it manually: see OpenShift's runbook etcdSignerCAExpirationCritical"
