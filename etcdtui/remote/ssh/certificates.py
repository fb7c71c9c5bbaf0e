"""Read the keys in OpenSSH certificates, and validate host certificates."""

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

from etcdtui.text import describe_exception, join_with_and, sanitize


def get_signing_key(key_type: str, certificate: bytes) -> bytes:
    """Return the key of the signing CA, encoded as in known_hosts. Raises ValueError."""
    return _encode_public_key(_parse_certificate(key_type, certificate).signature_key())


def get_certified_key(key_type: str, certificate: bytes) -> bytes:
    """Return the key that the certificate certifies. Raises ValueError."""
    return _encode_public_key(_parse_certificate(key_type, certificate).public_key())


def describe_certificate_problem(
    key_type: str, certificate: bytes, host: str, now: float | None = None
) -> str:
    """Return a clause that says why the certificate is not valid for ``host``, or "" if it is valid."""
    now = time.time() if now is None else now
    try:
        parsed = _parse_certificate(key_type, certificate)
        parsed.verify_cert_signature()
    except (ValueError, UnsupportedAlgorithm) as exc:
        return f"it cannot be read ({describe_exception(exc)})"
    except InvalidSignature:
        return "its signature is invalid"
    principals = [name.decode("utf-8", "replace") for name in parsed.valid_principals]
    if parsed.type is not SSHCertificateType.HOST:
        return "it is a user certificate"
    if parsed.critical_options:
        return "it has unknown critical options"
    if not parsed.valid_after <= now < parsed.valid_before:
        return "it has expired" if now >= parsed.valid_before else "it is not valid yet"
    if principals and host.lower() not in principals:  # without principals, it is valid for any host
        return f"it is for {sanitize(join_with_and(principals), 200)}"
    return ""


def _parse_certificate(key_type: str, certificate: bytes) -> SSHCertificate:
    identity = load_ssh_public_identity(f"{key_type} {base64.b64encode(certificate).decode()}".encode())
    if not isinstance(identity, SSHCertificate):
        raise ValueError("not a certificate")
    return identity


def _encode_public_key(key: SSHCertPublicKeyTypes) -> bytes:
    openssh_line = key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)  # TYPE BASE64
    return base64.b64decode(openssh_line.split()[1])
