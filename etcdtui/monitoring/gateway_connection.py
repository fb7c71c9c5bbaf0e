"""Opens connections to a member's HTTP gateway through the query host."""

from __future__ import annotations

from urllib.parse import urlsplit

from etcdtui.etcd.commands import openssl_pipe
from etcdtui.etcd.python_pipe import python_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.openshift.etcd_pod import is_exec
from etcdtui.remote.etcd_pipe import GatewayPipe

START = 2.0  # seconds for the pipe's command to start on the host
START_IN_POD = 8.0  # the same via the API server, kubelet and container runtime
SPLIT_HTTP_PORT = 2381  # OpenShift 4.23 and newer serve HTTP here, and only gRPC on 2379.


def client_port(url: str) -> int:
    """Return the port of a client URL. Only on this port does a refusal or a timeout say something about
    etcd.
    """
    return urlsplit(url).port or 2379


def gateway_ports(url: str, named: int | None) -> tuple[int, ...]:
    """Return the ports on which the gateway at ``url`` may listen: the client port, then an HTTP-only port.

    ``manifest_port`` is the HTTP-only port from the manifest on the member's own host, if that is known.
    """
    client = client_port(url)
    other = named or (SPLIT_HTTP_PORT if client == 2379 else client)
    return tuple(dict.fromkeys((client, other)))


def open_pipe(query_host: QueryHost, url: str, port: int | None = None, *, bulk: bool = False) -> GatewayPipe:
    """Open a connection to the etcd at ``url``, by default on its client port.

    Raises the errors of ``Runner.stream``.
    """
    where, access = urlsplit(url), query_host.access
    address, number = where.hostname or "", port or client_port(url)
    files = {"certificate": access.certificate, "key": access.key, "ca": access.ca}
    if access.openssl:
        argv = openssl_pipe(address, number, **files, sudo=query_host.sudo, openssl=access.openssl)
    else:
        argv = python_pipe(access.python, address, number, **files, sudo=query_host.sudo)
    return GatewayPipe(
        query_host.runner, argv, url, start=START_IN_POD if is_exec(argv) else START, bulk=bulk
    )
