"""Decide which certificates are accepted, regardless of the Python version."""

import os
import ssl

from etcdtui.errors import ConfigError

# OpenSSL's X509_V_ERR_* codes
_VALIDITY_CODES = (9, 10)  # not yet valid, expired
_NAME_CODES = (62, 64)  # another host name, another IP address


def make_tls_context(
    ca_file: str | None, *, add_system_cas: bool = False, accept_common_name: bool = False
) -> ssl.SSLContext:
    """Return a context that trusts the certificates in ``ca_file``, or else the system's. Raises OSError.

    If SSL_CERT_FILE cannot be read, none of the system's are trusted, and callers name that file.
    ``accept_common_name`` is for certificates without alternative names, which curl accepts and kubectl
    does not.
    """
    has_system_cas = find_system_ca_error() is None
    if ca_file or has_system_cas:
        context = ssl.create_default_context(cafile=ca_file)
    else:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if ca_file and add_system_cas and has_system_cas:
        context.load_default_certs()
    # As in curl and kubectl, a trusted CA need not be a root, nor follow the finer points of RFC 5280.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.hostname_checks_common_name = accept_common_name
    context.post_handshake_auth = True
    return context


def find_system_ca_error() -> ConfigError | None:
    """Return the error if SSL_CERT_FILE cannot be read. OpenSSL would go on without it, and not say so."""
    if not (path := os.environ.get("SSL_CERT_FILE")):
        return None
    try:
        with open(path, "rb"):
            return None
    except OSError as exc:
        return ConfigError(
            f"The CA file {path}, which SSL_CERT_FILE names, cannot be read: {exc.strerror or exc}.",
            "Set SSL_CERT_FILE to a readable file, or unset it to trust the system's CAs.",
        )


def is_ca_unknown(cause: BaseException) -> bool:
    """Return whether a handshake failed in a way that another trusted CA could cure."""
    return isinstance(cause, ssl.SSLCertVerificationError) and (
        getattr(cause, "verify_code", None) not in (*_VALIDITY_CODES, *_NAME_CODES)
    )


def suggest_certificate_remedy(cause: BaseException, *, ca_hint: str, name_setting: str) -> str:
    """Return the hint for a failed handshake: ``ca_hint``, unless another CA would not help."""
    code = getattr(cause, "verify_code", None)
    if code in _VALIDITY_CODES:
        return "Check the clock of this machine. If it is right, have the certificate renewed."
    if code in _NAME_CODES:
        return f"Set {name_setting} to a name that the certificate lists, or have it reissued."
    return ca_hint
