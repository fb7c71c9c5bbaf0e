"""Opens connections to a member's HTTP gateway through the query host."""

from urllib.parse import urlsplit

from etcdtui.etcd.commands import make_openssl_pipe_command
from etcdtui.etcd.python_pipe import make_python_pipe_command
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.openshift.etcd_pod import has_exec_prefix
from etcdtui.remote.etcd_pipe import GatewayPipe

PIPE_START_TIMEOUT = 2.0  # seconds for the pipe's command to start on the host
POD_PIPE_START_TIMEOUT = 8.0  # the same via the API server, kubelet and container runtime
SPLIT_HTTP_PORT = 2381  # OpenShift 4.23 and newer serve HTTP here, and only gRPC on 2379.


def get_client_port(url: str) -> int:
    """Return the port of a client URL. Only on this port does a refusal or a timeout say something about
    etcd.
    """
    return urlsplit(url).port or 2379


def list_gateway_ports(url: str, manifest_port: int | None) -> tuple[int, ...]:
    """Return the ports on which the gateway at ``url`` may listen: the client port, then an HTTP-only port.

    ``manifest_port`` is the HTTP-only port from the manifest on the member's own host, if that is known.
    """
    client_port = get_client_port(url)
    default_http_port = SPLIT_HTTP_PORT if client_port == 2379 else client_port
    http_port = manifest_port or default_http_port
    return (client_port,) if http_port == client_port else (client_port, http_port)


def open_gateway_pipe(
    query_host: QueryHost, url: str, port: int | None = None, *, bulk: bool = False
) -> GatewayPipe:
    """Open a connection to the etcd at ``url``, by default on its client port.

    Raises the errors of ``Runner.stream``.
    """
    access = query_host.access
    address = urlsplit(url).hostname or ""
    port_number = port or get_client_port(url)
    files = {"certificate": access.certificate, "key": access.key, "ca": access.ca}
    if access.openssl:
        argv = make_openssl_pipe_command(
            address, port_number, **files, sudo=query_host.sudo, openssl=access.openssl
        )
    else:
        argv = make_python_pipe_command(access.python, address, port_number, **files, sudo=query_host.sudo)
    return GatewayPipe(
        query_host.runner,
        argv,
        url,
        start_timeout=POD_PIPE_START_TIMEOUT if has_exec_prefix(argv) else PIPE_START_TIMEOUT,
        bulk=bulk,
    )
