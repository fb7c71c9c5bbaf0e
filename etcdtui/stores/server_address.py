"""Check the configured address and CA of a store's server."""

from __future__ import annotations

import ssl
from urllib.parse import urlsplit

from etcdtui.errors import ConfigError
from etcdtui.text import clean


def check_address(name: str, url: str, what: str, like: str, *, plain: bool) -> None:
    """Raise ConfigError unless ``url`` is valid and uses TLS, or ``plain`` allows it not to.

    ``kind`` and ``example`` appear in the message. A password in the URL never does.
    """
    shown, wrong = "its address", True
    try:
        parts = urlsplit(url)
        shown = repr(parts._replace(netloc=parts.hostname or "").geturl())
        wrong = parts.scheme not in ("http", "https") or not parts.hostname or bool(parts.query)
        wrong = wrong or parts.username is not None or parts.port == 0
    except ValueError:
        pass  # an unclosed bracket, or an invalid port
    if wrong:
        raise ConfigError(
            f"{name}: {clean(shown, 300)} is not a valid {what}.",
            f"Write it as {like}, without a user or password.",
        )
    if parts.scheme == "http" and not plain:
        raise ConfigError(
            f"{name}: {clean(url, 300)} is not encrypted, and a backup holds every secret of the cluster.",
            "Use https.",
        )


def host_of(url: str) -> str:
    """Return the host name in ``url``, or an empty string if it has none or is invalid."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def trusting(name: str, ca: str | None) -> ssl.SSLContext:
    """Return a TLS context that trusts the system's CAs and those in the file ``ca``. Raises ConfigError."""
    context = ssl.create_default_context()
    # Python 3.13 would reject CAs that curl accepts
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if ca:
        try:
            context.load_verify_locations(ca)
        except ssl.SSLError as exc:
            raise ConfigError(
                f"The CA file {ca} of {name} cannot be used: it contains no certificate.",
                "It must contain PEM certificates, which begin with -----BEGIN CERTIFICATE-----.",
            ) from exc
        except OSError as exc:
            raise ConfigError(
                f"The CA file {ca} of {name} cannot be read: {exc.strerror or exc}.",
                "Check the store's ca setting.",
            ) from exc
    return context
