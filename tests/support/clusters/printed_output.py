"""Prints a view as etcdctl 3.6 and oc do in a terminal."""

from collections.abc import Iterator, Sequence

from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import EndpointStatus, Member
from etcdtui.model.sources.failures import Fault

_MEMBER_HEADER = "ID, STATUS, NAME, PEER ADDRS, CLIENT ADDRS, IS LEARNER"
_STATUS_HEADER = (
    "ENDPOINT, ID, VERSION, STORAGE VERSION, DB SIZE, IN USE, PERCENTAGE NOT IN USE, QUOTA, IS LEADER, "
    "IS LEARNER, RAFT TERM, RAFT INDEX, RAFT APPLIED INDEX, ERRORS, DOWNGRADE TARGET VERSION, "
    "DOWNGRADE ENABLED"
)
_TIMEOUT = "context deadline exceeded"


def print_commands(view: ClusterView, *, as_table: bool) -> Iterator[str]:
    """Yield each command with its output."""
    flag = " -w table" if as_table else ""
    members = list(map(_list_member_cells, view.members.value.members))
    yield f"sh-5.1# etcdctl member list{flag}\n" + _print_rows(_MEMBER_HEADER, members, as_table)
    failed = [endpoint for endpoint in view.endpoints if endpoint.status.problem]
    warnings = "".join(_print_warning(x) for x in failed if x.status.problem.fault is Fault.REFUSED)
    failures = "".join(f"Failed to get the status of endpoint {x.url} ({_TIMEOUT})\n" for x in failed)
    statuses = [_list_status_cells(x.url, x.status.value) for x in view.endpoints if x not in failed]
    table = _print_rows(_STATUS_HEADER, statuses, as_table)
    yield f"sh-5.1# etcdctl endpoint status --cluster{flag}\n{warnings}{failures}{table}"
    yield f"sh-5.1# etcdctl endpoint health --cluster{flag}\n{warnings}{_print_health(view, as_table)}"
    nodes = "".join(
        f"{node.name}   {'Ready' if node.ready else 'NotReady'}{',SchedulingDisabled' * node.cordoned}"
        "   control-plane,master   88d   v1.33.4\n"
        for node in view.platform.nodes
    )
    yield f"$ oc get nodes\nNAME   STATUS   ROLES   AGE   VERSION\n{nodes}"
    pods = "".join(
        f"{pod.name}   {pod.ready}/{pod.containers}   {pod.waiting or pod.phase}   {pod.restarts}   9d\n"
        for pod in view.platform.pods
    )
    yield f"$ oc get pods -n openshift-etcd\nNAME   READY   STATUS   RESTARTS   AGE\n{pods}"


def _print_rows(header: str, rows: Sequence[Sequence[str]], as_table: bool) -> str:
    if not as_table:
        return "".join(", ".join(row) + "\n" for row in rows)
    first, *others = (f"| {' | '.join(row)} |\n" for row in (header.split(", "), *rows))
    return "+----+----+\n".join(("", first, "".join(others), ""))


def _print_warning(endpoint: EndpointView) -> str:
    address = endpoint.url.removeprefix("https://")
    return (
        '{"level":"warn","msg":"retrying of unary invoker failed",'
        f'"error":"dial tcp {address}: connect: connection refused"}}\n'
    )


def _print_health(view: ClusterView, as_table: bool) -> str:
    errors = {endpoint.url: _find_health_error(endpoint) for endpoint in view.endpoints}
    lines = "".join(
        f"{url} is unhealthy: failed to commit proposal: {error}\n"
        if error
        else f"{url} is healthy: successfully committed proposal: took = 8.1ms\n"
        for url, error in errors.items()
    )
    if as_table:
        rows = [(url, str(not error).lower(), "8.1ms", error) for url, error in errors.items()]
        lines = _print_rows("ENDPOINT, HEALTH, TOOK, ERROR", rows, as_table)
    return lines + "Error: unhealthy cluster\n" * any(errors.values())


def _find_health_error(endpoint: EndpointView) -> str:
    status = endpoint.status.value
    if endpoint.reads.problem:
        return _TIMEOUT
    if status.learner:
        return "etcdserver: rpc not supported for learner"
    return f"Active Alarm(s): {' '.join(status.alarms)}" if status.alarms else ""


def _list_member_cells(member: Member) -> Sequence[str]:
    state, urls = "started" if member.started else "unstarted", (member.peer_urls, member.client_urls)
    return member.hex_id, state, member.name, *map(",".join, urls), str(member.learner).lower()


def _list_status_cells(url: str, status: EndpointStatus) -> Sequence[str]:
    sizes = map(_print_size, (status.db_size, status.db_in_use))
    free = f"{1 - status.db_in_use / status.db_size:.0%}"
    flags = (str(flag).lower() for flag in (status.is_leader, status.learner))
    numbers = map(str, (status.raft_term, status.raft_index, status.raft_applied))
    first = url, f"{status.member_id:x}", status.version, "3.6.0", *sizes, free, _print_size(status.quota)
    return *first, *flags, *numbers, ", ".join(status.errors), "", "false"


def _print_size(size: int) -> str:
    return f"{size / 1e9:.1f} GB" if size >= 1e9 else f"{size / 1e6:.0f} MB"
