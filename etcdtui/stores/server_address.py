"""Check the configured address and CA of a store's server."""

import os
import ssl
from urllib.parse import urlsplit

from etcdtui.errors import ConfigError
from etcdtui.network.trust import make_tls_context
from etcdtui.text import sanitize


def check_server_url(store_name: str, url: str, kind: str, example: str, *, plain: bool) -> None:
    """Raise ConfigError unless ``url`` is valid and uses TLS, or ``plain`` allows it not to.

    ``kind`` and ``example`` appear in the message. A password in the URL never does.
    """
    display_url = "its address"  # used if the URL cannot be parsed to remove its password
    is_invalid = True
    try:
        parts = urlsplit(url)
        display_url = repr(parts._replace(netloc=parts.hostname or "").geturl())
        has_server = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
        is_invalid = not has_server or bool(parts.query) or parts.username is not None
    except ValueError:
        pass  # an unclosed bracket, or an invalid port
    if is_invalid:
        raise ConfigError(
            f"{store_name}: {sanitize(display_url, 300)} is not a valid {kind}.",
            f"Write it as {example}, without a user or password.",
        )
    if parts.scheme == "http" and not plain:
        raise ConfigError(
            f"{store_name}: {sanitize(url, 300)} is not encrypted, "
            "and a backup holds every secret of the cluster.",
            "Use https.",
        )


def parse_host_name(url: str) -> str:
    """Return the host name in ``url``, or an empty string if it has none or is invalid."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def make_ssl_context(store_name: str, ca: str | None, *, add_system_cas: bool = True) -> ssl.SSLContext:
    """Return a TLS context that trusts the file ``ca``, or else curl's CAs. Raises ConfigError."""
    curl_bundle = os.environ.get("CURL_CA_BUNDLE", "")
    if not ca and os.path.isfile(curl_bundle):
        ca = curl_bundle
    try:
        return make_tls_context(ca, add_system_cas=add_system_cas, accept_common_name=True)
    except ssl.SSLError as exc:
        raise ConfigError(
            f"The CA file {ca} of {store_name} cannot be used: it contains no certificate.",
            "It must contain PEM certificates, which begin with -----BEGIN CERTIFICATE-----.",
        ) from exc
    except OSError as exc:
        raise ConfigError(
            f"The CA file {ca} of {store_name} cannot be read: {exc.strerror or exc}.",
            "Set the store's ca to a readable file.",
        ) from exc
