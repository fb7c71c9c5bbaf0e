"""The name of a cluster that clusters.toml does not name. Its records go by that name. Pure."""

from __future__ import annotations

import hashlib
import ipaddress
from dataclasses import dataclass
from urllib.parse import urlsplit

from etcdtui.model.backups.file_names import safe

API_PORT = 6443
SHARED_NAME = "cluster"  # what earlier versions called every cluster whose API server they did not find
UNIDENTIFIED = "?"  # in place of a name: the login does not show which cluster it reaches


@dataclass(frozen=True, slots=True)
class ApiServer:
    """A cluster entry of a kubeconfig. ``authority``: digest of its CA, empty if none is checked.
    ``entry``: the file and the name under which it is defined."""

    url: str = ""
    authority: str = ""
    proxy: str = ""
    entry: str = ""

    @property
    def host(self) -> str:
        return (urlsplit(self.url).hostname or "").rstrip(".")

    @property
    def endpoint(self) -> tuple[str, int, str]:
        """Host, port and path, the same for every way to write the URL."""
        parts = urlsplit(self.url)
        default_port = 80 if parts.scheme == "http" else 443
        try:
            port = parts.port or default_port
        except ValueError:  # the login reports it
            port = 0
        host = self.host
        if host.startswith("api-int."):
            host = f"api.{host.removeprefix('api-int.')}"
        return host, port, parts.path.rstrip("/")

    @property
    def identifies_cluster(self) -> bool:
        """A tunnel without a CA may lead to another cluster each time."""
        return bool(self.host) and (bool(self.authority) or not _is_loopback(self.host))


def name_cluster(server: ApiServer) -> str:
    """``X`` for OpenShift's ``api.X:6443``; for any other server, its host and a digest of the rest."""
    host, port, path = server.endpoint
    domain = host.removeprefix("api.")
    if domain != host and (port, path) == (API_PORT, ""):
        return domain
    distinctions = [host, str(port), path]
    if _is_loopback(host) or _parse_address(host):  # addresses are reused from site to site
        distinctions += [server.authority, server.proxy]
    if not server.identifies_cluster:
        distinctions.append(server.entry)
    return qualify_name(domain, *distinctions)


def qualify_name(name: str, *distinctions: str) -> str:
    """``name``, fit for a file, with a suffix that differs when the distinctions do."""
    text = "\0".join(distinctions).encode(errors="backslashreplace")
    return f"{safe(name)}-{hashlib.sha256(text).hexdigest()[:8]}"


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
