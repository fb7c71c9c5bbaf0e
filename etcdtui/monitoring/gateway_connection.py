"""Connections to a member's HTTP gateway, through the query host."""

from __future__ import annotations

from urllib.parse import urlsplit

from etcdtui.etcd.commands import openssl_pipe
from etcdtui.etcd.python_pipe import python_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.openshift.etcd_pod import is_exec
from etcdtui.remote.etcd_pipe import GatewayPipe

START = 2.0  # seconds for the pipe's command to start on the host
START_IN_POD = 8.0  # the same through API server, kubelet and container runtime
SPLIT_HTTP_PORT = 2381  # OpenShift 4.23 and newer serve HTTP there, and gRPC alone on 2379


def client_port(url: str) -> int:
    """The port of a client URL: the only one whose refusal or silence says something about etcd."""
    return urlsplit(url).port or 2379


def gateway_ports(url: str, named: int | None) -> tuple[int, ...]:
    """Candidate ports of the gateway at ``url``: the client port first, then a port that serves HTTP alone.

    ``named`` is that port from the manifest on the member's own host, if known.
    """
    client = client_port(url)
    other = named or (SPLIT_HTTP_PORT if client == 2379 else client)
    return tuple(dict.fromkeys((client, other)))


def open_pipe(query_host: QueryHost, url: str, port: int | None = None, *, bulk: bool = False) -> GatewayPipe:
    """Open a connection to the etcd at ``url``, by default on its client port. Raises as ``stream``."""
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
