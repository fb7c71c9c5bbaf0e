"""Parses lines of oc get and crictl ps. grep drops the header, so the form of its cells identifies a row."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.sources.pasted_output import OutputKind, PastedRow
from etcdtui.openshift.api_objects import CONTROL_PLANE_LABELS

HEADER_PATTERN = re.compile(
    r"(?:NAMESPACE )?NAME (?:READY STATUS|STATUS ROLES|PHASE|(?:INSTANCE )?STATE TYPE"
    r"|VERSION AVAILABLE PROGRESSING (?:DEGRADED|FAILING)|AGE (?:SIGNERNAME|REQUESTOR))\b"
    r"|CONTAINER(?: ID)? IMAGE CREATED STATE NAME\b"
)
_NAME = r"(?:[a-z.]+/)?(?P<name>[\w.*<>-]+)"
_POD_PATTERN = re.compile(
    rf"(?:(?P<namespace>[a-z0-9-]+) )?{_NAME} (?P<ready>\d+)/(?P<all>\d+) (?P<state>[A-Z][\w:/]+)"
    r" (?P<restarts>\d+(?: \(\w+ ago\))?)"
)
_ETCD_POD_PATTERN = re.compile(r"etcd-(?!(?:quorum-)?guard|operator|backup|defrag|snapshot)")
_NODE_PATTERN = re.compile(
    rf"{_NAME} (?P<state>(?:Ready|NotReady|Unknown)(?:,SchedulingDisabled)?) (?P<roles>\S+) \d\w*[smhdy]\b"
)
_TAINT_PATTERN = re.compile(
    rf"{_NAME} (?P<roles>(?:[^\s/]+/\S+ )*?)node\.kubernetes\.io/(?P<state>unreachable|not-ready)(?: |$)"
)
_ROLE_PATTERN = re.compile("master|control-?plane|etcd|arbiter")
_STOPPED = "(?i:stopped|stopping|terminated|deallocated|poweredoff|shutoff)"
_MACHINE_PATTERN = re.compile(
    rf"(?:openshift-machine-api )?{_NAME} "
    rf"(?P<state>[Rr]unning|Provisioning|Provisioned|Deleting|Failed|{_STOPPED})(?: |$)"
)
_CSR_PATTERN = re.compile(r"(?P<name>\S+) \d\w*[smhd] .*system:.* (?P<state>Pending|Approved\S*|Denied\S*)\b")
_KUBELET_PATTERN = re.compile(r"system:node:(\S+)|:node-bootstrapper\b")
_OPERATOR_PATTERN = re.compile(
    rf"{_NAME}(?: \d\.\S+)?(?P<state>(?: (?:True|False|Unknown)){{3}})(?: \d\w*)?(?: (?P<message>.*))?$"
)
_CONTAINER_PATTERN = re.compile(
    r"[0-9a-f]{12,64} \S+ (?P<age>[\w ]{3,30} ago) (?P<state>Running|Exited|Created|Unknown) (?P<name>\S+)"
    r" (?P<attempt>\d{1,9})(?: [0-9a-f]{12,64}(?: (?P<pod>\S+))?|$)"
)
_ALL_NODES_PATTERN = re.compile(
    r" get (?:nodes?|no)(?: (?:-o ?|-o=|--output[= ])wide| --no-headers| --show-labels"
    r"""| (?:-l ?|--selector[= ])['"]?(?P<label>[\w./-]+)=?['"]?)*$"""
)
_STATE_FILTER_PATTERN = re.compile(r"--state|ps .*-s |(?i:grep.* \W?exit)")
_REPORT_PATTERN = re.compile(
    r"""(?:^|EtcdMembers(?:Available|Degraded): |[Mm]essage"?: )['"]?"""
    r"(?P<text>(?:(?P<up>\d) of )?(?P<all>\d) members are available"
    r"(?P<names>(?:, \S+ (?:is unhealthy|has not started))*))"
)


def lists_all_nodes(command: str, row_count: int) -> bool:
    """Return whether the command prints every node that runs etcd."""
    match = _ALL_NODES_PATTERN.search(command)
    if match is None or match["label"] is None:
        return match is not None
    # The label misses the arbiter that two control plane nodes may have.
    return match["label"] in CONTROL_PLANE_LABELS and row_count >= USUAL_NODE_COUNT


def parse_oc_line(line: str, context: str) -> PastedRow | None:
    """``line`` has single spaces. ``context`` is the command and the header above it."""
    if match := _CONTAINER_PATTERN.match(line):
        return _convert_container(match, context)
    if match := _POD_PATTERN.match(line):
        is_ready = match["state"] == "Running" and match["ready"] == match["all"]
        is_own = match["namespace"] in (None, "openshift-etcd", "kube-system")
        is_etcd = is_own and bool(_ETCD_POD_PATTERN.match(match["name"]))
        is_failing = not is_ready and (is_etcd or match["state"] != "Completed")
        row = PastedRow(OutputKind.PODS, match["name"], match["state"], is_failing, is_etcd)
        return replace(
            row,
            detail=f"{match['ready']}/{match['all']} ready, restarts: {match['restarts']}",
            node=re.sub("^etcd-(?:member-)?", "", row.name),  # A static pod is named after its node.
            ready=int(match["ready"]),
            containers=int(match["all"]),
            restarts=int(match["restarts"].split()[0]),
        )
    if match := _NODE_PATTERN.match(line) or _TAINT_PATTERN.match(line):
        is_failing, has_role = not match["state"].startswith("Ready"), _ROLE_PATTERN.search(match["roles"])
        return PastedRow(OutputKind.NODES, match["name"], match["state"], is_failing, bool(has_role))
    if match := _OPERATOR_PATTERN.match(line):
        available, _, degraded = match["state"].split()
        is_failing, state = available != "True" or degraded == "True", match["state"].strip()
        name, message = match["name"], match["message"] or ""
        return PastedRow(OutputKind.OPERATORS, name, state, is_failing, name == "etcd", message)
    if match := _CSR_PATTERN.match(line):
        kubelet = _KUBELET_PATTERN.search(line)
        state, node = match["state"], (kubelet and kubelet[1]) or ""
        return PastedRow(OutputKind.CSRS, match["name"], state, state == "Pending", bool(kubelet), node=node)
    return _parse_machine(line, context)


def _convert_container(match: re.Match[str], context: str) -> PastedRow:
    """Init containers exit normally, and each restart leaves an exited one beside the new one."""
    name, pod = match["name"], match["pod"] or ""
    is_etcd = name in ("etcd", "etcd-member") and not re.fullmatch(r"etcd-\d", pod)  # of a hosted cluster
    is_watched = is_etcd and not _STATE_FILTER_PATTERN.search(context)
    detail = f"created {match['age'].lower()}, restarts: {match['attempt']}"
    label = f"{name} in {pod}" if pod else name
    is_failing = is_watched and match["state"] == "Exited"
    return PastedRow(OutputKind.CONTAINERS, label, match["state"], is_failing, is_etcd, detail)


def _parse_machine(line: str, context: str) -> PastedRow | None:
    match = _MACHINE_PATTERN.match(line)
    if match is None or not re.search(r"[\d-]", match["name"]):  # a remark, such as "etcd stopped"
        return None
    is_expected = re.search(r"get .*\bmachines?\b(?!-)|(?:PHASE|STATE) TYPE", context)
    if not is_expected and (context or not re.search(r"-master-.* \d\w*[smhd]\b", line)):
        return None
    stopped = re.search(rf" ({_STOPPED})\b", line)  # With -o wide, its phase may still be Running.
    state = stopped[1] if stopped else match["state"]
    is_worker = re.search("worker|infra", match["name"])  # The table has no roles.
    return PastedRow(OutputKind.MACHINES, match["name"], state, state.lower() != "running", not is_worker)


def parse_member_report(line: str) -> PastedRow | None:
    """Parse the message of EtcdMembersAvailable, unless an event quotes it as a former one."""
    match = _REPORT_PATTERN.search(line)
    if match is None or "changed from" in line:
        return None
    available = match["up"] or match["all"]
    if available > match["all"] or (available == match["all"] and match["names"]):
        return None
    return PastedRow(OutputKind.REPORT, "etcd", match["text"], available < match["all"])


def build_operators(rows: Sequence[PastedRow]) -> Iterator[dict[str, Any]]:
    """Yield ClusterOperators. Unlike other tables, theirs has all that the rules need."""
    by_name: dict[str, dict[str, dict[str, str]]] = {}
    for row in (row for row in rows if row.kind is OutputKind.OPERATORS):
        statuses = dict(zip(("Available", "Progressing", "Degraded"), row.state.split(), strict=True))
        by_name[row.name] = {kind: {"type": kind, "status": status} for kind, status in statuses.items()}
        worst = "Degraded" if statuses["Degraded"] == "True" else "Progressing"
        if statuses["Available"] != "True" and worst != "Degraded":
            worst = "Available"
        by_name[row.name][worst]["message"] = row.detail.removesuffix("...")
    for row in (row for row in rows if row.kind is OutputKind.REPORT):
        conditions = by_name.setdefault("etcd", {"Available": {"type": "Available", "status": "True"}})
        conditions["Available"]["message"] = f"EtcdMembersAvailable: {row.state}"
    for name, conditions in by_name.items():
        status = {"conditions": list(conditions.values())}
        yield {"kind": "ClusterOperator", "metadata": {"name": name}, "status": status}
