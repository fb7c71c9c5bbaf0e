"""Derives a name for a cluster that is not in clusters.toml. Its records are stored under that name. Pure."""

import hashlib
import ipaddress
from dataclasses import dataclass
from urllib.parse import urlsplit

from etcdtui.model.backups.file_names import make_safe_name

API_PORT = 6443
FALLBACK_NAME = "cluster"  # of a cluster whose API server and context are unknown
UNIDENTIFIED = "?"  # used as the name if the login does not identify the cluster


@dataclass(frozen=True, slots=True)
class KubeconfigServer:
    """A cluster entry of a kubeconfig.

    ``ca_digest`` is empty if no CA is checked. ``entry`` is the file and the name under which it is defined.
    """

    url: str = ""
    ca_digest: str = ""
    proxy: str = ""
    entry: str = ""

    @property
    def host(self) -> str:
        return (urlsplit(self.url).hostname or "").rstrip(".")

    @property
    def endpoint(self) -> tuple[str, int, str]:
        """The host, port and path, normalised so that equivalent URLs compare equal."""
        parts = urlsplit(self.url)
        default_port = 80 if parts.scheme == "http" else 443
        try:
            port = parts.port or default_port
        except ValueError:  # reported later, at login
            port = 0
        host = self.host
        if host.startswith("api-int."):
            host = f"api.{host.removeprefix('api-int.')}"
        return host, port, parts.path.rstrip("/")

    @property
    def identifies_cluster(self) -> bool:
        """Whether the entry always leads to the same cluster, which a tunnel without a CA may not."""
        return bool(self.host) and (bool(self.ca_digest) or not _is_loopback(self.host))


def derive_cluster_name(server: KubeconfigServer) -> str:
    """Return ``X`` for OpenShift's ``api.X:6443``. For any other server, return its host plus a digest."""
    host, port, path = server.endpoint
    domain = host.removeprefix("api.")
    if domain != host and (port, path) == (API_PORT, ""):
        return domain
    distinctions = [host, str(port), path]
    if _is_loopback(host) or _parse_address(host):  # addresses are reused from site to site
        distinctions += [server.ca_digest, server.proxy]
    if not server.identifies_cluster:
        distinctions.append(server.entry)
    return qualify_name(domain, *distinctions)


def qualify_name(name: str, *distinctions: str) -> str:
    """Return ``name``, made safe for use as a file name, with a digest of ``distinctions`` as a suffix."""
    text = "\0".join(distinctions).encode(errors="backslashreplace")
    return f"{make_safe_name(name)}-{hashlib.sha256(text).hexdigest()[:8]}"


def _parse_address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None


def _is_loopback(host: str) -> bool:
    address = _parse_address(host)
    if address is None:
        return host == "localhost"
    return address.is_loopback or address.is_unspecified
