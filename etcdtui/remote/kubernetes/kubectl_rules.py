"""Corrections to a kubeconfig, so that the Kubernetes library understands it as kubectl does."""

import base64
import re
import ssl
from pathlib import Path
from typing import Any

from etcdtui.config.text_files import read_bytes, read_text

_PEM_PATTERN = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")
_LOOPBACK_URL_PATTERN = re.compile(r"http://(localhost|127(\.\d+){3}|\[::1\])(:\d+)?(/|$)")
_TLS_KEYS = ("certificate-authority", "certificate-authority-data", "insecure-skip-tls-verify")
_KEYS_OVERRIDING_EXEC = (
    "auth-provider",
    "token",
    "username",
    "client-certificate",
    "client-certificate-data",
)


def normalize_entries(cluster: dict[str, Any], user: dict[str, Any]) -> None:
    """Change a cluster and a user in place, so that they mean what they do to kubectl.

    Raises OSError, or ValueError for a CA that kubectl would refuse.
    """
    _resolve_token(user)
    if user.keys() & _KEYS_OVERRIDING_EXEC:
        user.pop("exec", None)
    if "username" in user:
        user.setdefault("password", "")
    if "server" in cluster:
        cluster["server"] = _normalize_server_url(str(cluster["server"]).strip(), cluster)
        if cluster["server"].startswith("https://"):
            _repair_authorities(cluster)
        elif "proxy-url" in cluster or not _LOOPBACK_URL_PATTERN.match(cluster["server"]):
            # The library would send the login across a network in plain text.
            for key in (*_KEYS_OVERRIDING_EXEC, "password", "exec"):
                user.pop(key, None)


def _repair_authorities(cluster: dict[str, Any]) -> None:
    """Leave out blank lines and damaged certificates. kubectl skips them, and OpenSSL rejects the file."""
    try:
        if "certificate-authority-data" in cluster:
            source = "its certificate-authority-data"
            data = base64.b64decode(cluster["certificate-authority-data"])
        else:
            source = f"its certificate-authority {cluster['certificate-authority']}"
            data = read_bytes(Path(cluster["certificate-authority"]))
    except KeyError, OSError:  # the library reports a file that it cannot read
        return
    except ValueError as exc:
        raise ValueError(f"{source} cannot be decoded") from exc
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    def can_load(pem: str) -> bool:
        try:
            context.load_verify_locations(cadata=pem)
        except ssl.SSLError, ValueError:
            return False
        return True

    text = data.decode("ascii", "ignore")
    if can_load(text):
        return
    certificates = (
        "\n".join(filter(str.strip, pem.splitlines())) + "\n" for pem in _PEM_PATTERN.findall(text)
    )
    if not (repaired := "".join(filter(can_load, certificates))):
        raise ValueError(f"{source} contains no valid PEM certificate")
    cluster["certificate-authority-data"] = base64.b64encode(repaired.encode()).decode()


def _resolve_token(user: dict[str, Any]) -> None:
    """Let a readable token file take precedence over the token, and strip a trailing newline."""
    if file := user.pop("tokenFile", None):
        try:
            user["token"] = read_text(Path(file)).strip() or user.get("token", "")
        except OSError:
            if "token" not in user:
                raise
    if "token" in user:
        user["token"] = str(user["token"]).strip()


def _normalize_server_url(server: str, cluster: dict[str, Any]) -> str:
    """Return the URL with a lower-case scheme. A missing scheme is https if the cluster has TLS settings."""
    scheme, separator, rest = server.partition("://")
    if separator:
        return f"{scheme.lower()}://{rest}"
    uses_tls = any(cluster.get(name) for name in _TLS_KEYS)
    return f"https://{server}" if uses_tls else f"http://{server}"
