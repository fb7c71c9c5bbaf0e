"""Certificates of a member, and their signers, that expire soon. Pure."""

from __future__ import annotations

import posixpath

from etcdtui.model.cluster.platform import ApiFacts, Certificate, HostFacts

DAYS = 180  # the operator renews a member's certificate 7 months or more before its end
SIGNER_WARNING, SIGNER_CRITICAL = 730, 365  # days; limits of OpenShift's alerts etcdSignerCAExpiration…
KINDS = ("serving", "serving-metrics", "peer")  # in the names of their secrets


def secret_of(certificate: Certificate, node: str) -> str:
    """The secret of a certificate of the member on ``node``; empty for other files."""
    name = posixpath.basename(certificate.path).removesuffix(".crt")
    return name if name in {f"etcd-{kind}-{node}" for kind in KINDS} else ""


def is_due(certificate: Certificate, now: float) -> bool:
    """Whether it should have been renewed by now."""
    return certificate.not_after - now < (SIGNER_WARNING if certificate.bundle else DAYS) * 86400


def find_overdue(facts: HostFacts, now: float) -> list[Certificate]:
    """A member's certificates that are due, the earliest first. Without those that end with their signer: a
    new one would end no later."""
    due = sorted((one for one in facts.certificates if is_due(one, now)), key=lambda one: one.not_after)
    return [one for one in due if not one.bundle and not any(map(one.is_capped_by, due))]


def expiring(facts: HostFacts, node: str, now: float) -> dict[str, Certificate]:
    """Those of ``find_overdue`` that are still valid, by secret."""
    valid = (one for one in find_overdue(facts, now) if one.not_after > now)
    return {secret: one for one in valid if (secret := secret_of(one, node))}


def advise_rotation(api: ApiFacts | None) -> str:
    """The next step for a signer that ends."""
    release = api.release if api else ()
    if release >= (4, 17):
        return "The operator has not rotated it yet. See: oc describe clusteroperator etcd"
    if release and release < (4, 16):
        return "This release cannot rotate it: update OpenShift, or ask Red Hat's support"
    return "Rotate it by hand: see OpenShift's runbook etcdSignerCAExpirationCritical"
