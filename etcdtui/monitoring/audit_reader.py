"""Reads the end of each API server's audit log, on its host or else through the Kubernetes API.

The only clients that etcd sees are the API servers, so only their log names an account. A host reads its last
16 MiB, and sends only the time, verb, resource, namespace and account. Without SSH, the last 8 MiB are
downloaded, which needs get on nodes/proxy, and only those fields are kept.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Forbidden, NotFound, TimedOut, UnexpectedOutput, Unreachable
from etcdtui.model.cluster.measurements.profile import AuditSample
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.openshift.etcd_pod import has_exec_prefix
from etcdtui.openshift.host import audit_log
from etcdtui.openshift.host.host_output import make_script_error
from etcdtui.parallel import Failure, Value, call_for_each

if TYPE_CHECKING:
    from etcdtui.openshift.paths import Layout
    from etcdtui.remote.kubernetes.api_client import ApiClient
    from etcdtui.remote.runner import Runner

AUDIT_READ_TIMEOUT = 30.0  # seconds
_API_TIMEOUTS = (3.0, 25.0)  # seconds to connect, and for the response


class AuditedCluster(Protocol):
    """The view of a cluster, and its connections to hosts and to the API."""

    def view(self) -> ClusterView: ...
    def runner(self, host: str) -> Runner: ...
    def get_read_layout(self, host: str) -> Layout: ...
    def get_login_client(self) -> ApiClient: ...


def read_audit(cluster: AuditedCluster, clock: Callable[[], float]) -> AuditSample:
    """Read the audit logs of all hosts. Blocks for at most ``AUDIT_READ_TIMEOUT`` seconds."""
    hosts = {host.name: host for host in cluster.view().hosts}
    outcomes = call_for_each(
        "reading an audit log", lambda name: _read_host_log(cluster, hosts[name]), hosts, AUDIT_READ_TIMEOUT
    )
    outputs, read_errors = [], []
    for name, outcome in outcomes.items():
        if isinstance(outcome, Value):
            outputs.append(outcome.value)
        elif isinstance(outcome, Failure):
            read_errors.append(outcome.error.message)
        else:
            read_errors.append(_describe_timeout(name))
    return audit_log.parse_audit(outputs, clock(), tuple(read_errors))


def _describe_timeout(host: str) -> str:
    return f"The audit log of {host} did not arrive in time."


def _read_host_log(cluster: AuditedCluster, host: HostView) -> bytes:
    layout = cluster.get_read_layout(host.name)
    if has_exec_prefix(layout.sudo):  # commands run in the etcd pod, which does not see the log
        return _read_through_api(cluster, host.node or host.name)
    script = audit_log.build_audit_script(layout)
    completed = cluster.runner(host.name).run(script, timeout=AUDIT_READ_TIMEOUT)
    if completed.status == audit_log.MISSING_LOG_EXIT_CODE:
        raise Unreachable(f"{host.name} has no {audit_log.AUDIT_LOG_PATH}.")
    if not completed.ok:
        raise make_script_error(host.name, completed.status, completed.stderr_text())
    return completed.stdout


def _read_through_api(cluster: AuditedCluster, node: str) -> bytes:
    """Only the message of an error is shown, so each includes the next step."""
    api = cluster.get_login_client()
    manual_step = Advice(
        "Read it with:", ShellCommand(f"oc adm node-logs {node} --path=kube-apiserver/audit.log")
    )
    try:
        log_tail = api.get_tail(audit_log.format_api_path(node), audit_log.API_TAIL_BYTES, _API_TIMEOUTS)
    except Forbidden as error:
        if not error.permission:
            raise
        raise Forbidden(
            f"Your login may not read the audit log of {node}. "
            f"Ask an administrator for the permission “{error.permission}”, or use SSH.",
            permission=error.permission,
        ) from error
    except NotFound as error:
        raise NotFound(f"The API serves no {audit_log.AUDIT_LOG_PATH} for {node}. Try SSH.") from error
    except TimedOut as error:
        raise TimedOut(Advice(_describe_timeout(node), manual_step)) from error
    except UnexpectedOutput as error:
        message = Advice(f"The API did not send the end of the audit log of {node}.", manual_step)
        raise UnexpectedOutput(message) from error
    return audit_log.extract_requests(log_tail)
