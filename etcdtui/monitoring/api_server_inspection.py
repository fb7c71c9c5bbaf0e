"""Inspects the API server of one host."""

from etcdtui.model.cluster.probes.api_server import ApiServerInspection
from etcdtui.openshift.host.api_pod import build_api_pod_script, parse_api_pod
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import Runner

QUERY_TIMEOUT = 4  # seconds for each query, which must fit into the time that status waits
INSPECTION_TIMEOUT = 25.0


def inspect_api_server(runner: Runner, layout: Layout, host: str, node: str) -> ApiServerInspection:
    """Read the server's containers, certificates and readiness. Raises EtcdTuiError."""
    argv = build_api_pod_script(layout, QUERY_TIMEOUT, node)
    return parse_api_pod(runner.run(argv, timeout=INSPECTION_TIMEOUT).stdout, host)
