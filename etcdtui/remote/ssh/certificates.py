"""Read the keys in OpenSSH certificates, and validate host certificates."""

from __future__ import annotations

import base64
import time

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    PublicFormat,
    SSHCertificate,
    SSHCertificateType,
    SSHCertPublicKeyTypes,
    load_ssh_public_identity,
)

from etcdtui.text import clean, listed, reason


def signer(key_type: str, certificate: bytes) -> bytes:
    """Return the key of the signing CA, encoded as in known_hosts. Raises ValueError."""
    return _bytes(_load(key_type, certificate).signature_key())


def certified_key(key_type: str, certificate: bytes) -> bytes:
    """Return the key that the certificate certifies. Raises ValueError."""
    return _bytes(_load(key_type, certificate).public_key())


def fault(key_type: str, certificate: bytes, host: str, now: float | None = None) -> str:
    """Return a clause that says why the certificate is not valid for ``host``, or "" if it is valid."""
    now = time.time() if now is None else now
    try:
        shown = _load(key_type, certificate)
        shown.verify_cert_signature()
    except (ValueError, UnsupportedAlgorithm) as exc:
        return f"it cannot be read ({reason(exc)})"
    except InvalidSignature:
        return "its signature is invalid"
    names = [name.decode("utf-8", "replace") for name in shown.valid_principals]
    if shown.type is not SSHCertificateType.HOST:
        return "it is a user certificate"
    if shown.critical_options:
        return "it has unknown critical options"
    if not shown.valid_after <= now < shown.valid_before:
        return "it has expired" if now >= shown.valid_before else "it is not valid yet"
    if names and host.lower() not in names:
        return f"it is for {clean(listed(names), 200)}"
    return ""


def _load(key_type: str, certificate: bytes) -> SSHCertificate:
    found = load_ssh_public_identity(f"{key_type} {base64.b64encode(certificate).decode()}".encode())
    if not isinstance(found, SSHCertificate):
        raise ValueError("not a certificate")
    return found


def _bytes(key: SSHCertPublicKeyTypes) -> bytes:
    return base64.b64decode(key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).split()[1])
