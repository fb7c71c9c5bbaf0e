"""Finds member certificates and signer certificates that expire soon."""

from __future__ import annotations

import posixpath

from etcdtui.model.cluster.platform import ApiFacts, Certificate, HostFacts

DAYS = 180  # The operator renews a member's certificate at least 7 months before it expires.
# The thresholds of OpenShift's etcdSignerCAExpiration alerts.
SIGNER_WARNING, SIGNER_CRITICAL = 730, 365
KINDS = ("serving", "serving-metrics", "peer")  # as they appear in the secret names


def secret_of(certificate: Certificate, node: str) -> str:
    """Return the name of the secret that holds a member certificate of ``node``, or "" for any other file."""
    name = posixpath.basename(certificate.path).removesuffix(".crt")
    return name if name in {f"etcd-{kind}-{node}" for kind in KINDS} else ""


def is_due(certificate: Certificate, now: float) -> bool:
    """Return whether the certificate should have been renewed by now."""
    return certificate.not_after - now < (SIGNER_WARNING if certificate.bundle else DAYS) * 86400


def find_overdue(facts: HostFacts, now: float) -> list[Certificate]:
    """Return the member certificates that are due for renewal, earliest expiry first.

    Certificates that expire together with their signer are left out, because a new one would not last any
    longer.
    """
    due = sorted((one for one in facts.certificates if is_due(one, now)), key=lambda one: one.not_after)
    return [one for one in due if not one.bundle and not any(map(one.is_capped_by, due))]


def expiring(facts: HostFacts, node: str, now: float) -> dict[str, Certificate]:
    """Return the overdue certificates that are still valid, keyed by secret name."""
    valid = (one for one in find_overdue(facts, now) if one.not_after > now)
    return {secret: one for one in valid if (secret := secret_of(one, node))}


def advise_rotation(api: ApiFacts | None) -> str:
    """Return the advice for a signer certificate that is about to expire."""
    release = api.release if api else ()
    if release >= (4, 17):
        return "The operator has not rotated it yet. See: oc describe clusteroperator etcd"
    if release and release < (4, 16):
        return "This release cannot rotate it: update OpenShift, or contact Red Hat support"
    return "Rotate it manually: see OpenShift's runbook etcdSignerCAExpirationCritical"
