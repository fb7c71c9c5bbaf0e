"""The logs of a host: the scripts that list and read them, and what the kubelet serves through the API."""

from etcdtui import errors
from etcdtui.lab.metadata import format_timestamp
from etcdtui.remote.command_wrapping import _EXIT_ON_EOF_SCRIPT
from etcdtui.shell import load_script
from tests.sim.containers import format_log

OPERATOR_POD = "etcd-operator-6d5f7c9b4-x2x7k"


def _get_operator_host(cluster):
    """Only its log has a place. The simulated operator itself runs on no host."""
    return next((host for host in cluster.hosts.values() if host.is_on), None)


def list_operator_pods():
    status = {"name": "etcd-operator", "state": {"running": {}}}
    return [{"metadata": {"name": OPERATOR_POD}, "status": {"containerStatuses": [status]}}]


def list_operator_files(shell, directory):
    if shell.host is _get_operator_host(shell.cluster):
        shell.print(f"{directory}/openshift-etcd-operator_{OPERATOR_POD}_1/etcd-operator/0.log")


def _read_operator_log(cluster, tag=""):
    return [
        f"{format_timestamp(cluster.now)} {tag}{line}" for line in _get_operator_host(cluster).journal_lines
    ]


def _list_containers(host):
    return list(filter(None, (host.etcd, host.previous_etcd)))


def _read_container_log(cluster, host, container):
    time = format_timestamp((container.finished_at or cluster.now) + host.clock_offset)
    return [f"{time} {line}" for line in format_log(host, container, cluster.now)]


def _read_journal(cluster, host, unit):
    time = format_timestamp(cluster.now + host.clock_offset)
    return [f"{time} {host.name} {unit}[1]: {line}" for line in host.journal_lines]


def run_until_eof(shell, *command):
    return shell.run(command)


def list_logs(shell, timeout, directory):
    containers = _list_containers(shell.host)
    shell.print(*(f"{'running' if item.is_running else 'exited'} {item.id} " for item in containers))


def read_log(shell, timeout, line_count, byte_count, second, program, *args):
    cluster, host = shell.cluster, shell.host
    if program == "journalctl":
        lines = _read_journal(cluster, host, args[-2].removeprefix("--unit="))
    elif program == "tail" and OPERATOR_POD in args[-1]:
        lines = _read_operator_log(cluster, "stderr F ")
    elif container := next((item for item in _list_containers(host) if item.id == args[-1]), None):
        lines = _read_container_log(cluster, host, container)
    else:
        return shell.print(f'could not find container "{args[-1]}"', "etcdtui-exit 1")
    return shell.print(*lines[-int(line_count) :], "etcdtui-exit 0")


def serve_log(cluster, path, query):
    """Answer a request for a pod's log or a node's journal."""
    if OPERATOR_POD in path:
        return "\n".join(_read_operator_log(cluster))
    is_journal = path.endswith("/proxy/logs/journal")
    host = cluster.hosts[path.split("/")[4] if is_journal else path.split("/")[-2].removeprefix("etcd-")]
    if not host.is_on or host.kubelet != "active" or host.is_partitioned:
        raise errors.KubeletUnreachable(f"The API cannot reach the kubelet of {host.name}.")
    if is_journal:
        return "\n".join(_read_journal(cluster, host, query["unit"]))
    container = host.etcd
    if "previous" in query and container and container.is_running:
        container = host.previous_etcd
    if container is None:
        raise errors.NotFound(f"The API has no {path}.")
    return "\n".join(_read_container_log(cluster, host, container))


SCRIPTS = {
    _EXIT_ON_EOF_SCRIPT: run_until_eof,
    load_script("logs/containers"): list_logs,
    load_script("logs/operator_files"): list_operator_files,
    load_script("logs/read"): read_log,
}
