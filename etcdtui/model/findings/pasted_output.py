"""Rules about pasted output of etcdctl and oc. It rarely shows a cause, so no step changes anything."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence

from etcdtui.guidance.next_step import NextStep, make_manual_step
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.pasted_health import is_crashing
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
    make_failed_member_key,
    make_reported_member_key,
)
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.pasted_output import OutputKind, PastedEndpoint, PastedOutput, PastedRow
from etcdtui.text import format_count, format_milliseconds, format_size, join_with_and, sanitize

MAX_LISTED_ROWS = 9
MAX_INDEX_GAP = 10_000  # etcdctl asks one member after the other, while the cluster keeps writing.
SLOW_CHECK_SECONDS = 1.0
HIGH_QUOTA_SHARE = 0.8
_EXPLAINED_KINDS = (
    OutputKind.PODS,
    OutputKind.CONTAINERS,
    OutputKind.NODES,
    OutputKind.MACHINES,
    OutputKind.ERROR,
)
_LABELS = {
    OutputKind.PODS: "Pod",
    OutputKind.CONTAINERS: "Container",
    OutputKind.NODES: "Node",
    OutputKind.MACHINES: "Machine",
    OutputKind.OPERATORS: "Operator",
    OutputKind.REPORT: "Operator",
    OutputKind.CSRS: "Request",
}


def check_pasted_output(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if view.origin is None or (pasted := view.origin.pasted) is None:
        return
    yield _summarize_output(view, health, pasted)
    if health.level is HealthLevel.NO_QUORUM and health.source == "output":
        summary = "Quorum lost: etcd is rejecting writes and the API is down."
        step = _make_diagnosis_step(view, "Do not restore yet. To find the cause, run")
        yield Finding(FindingCode.QUORUM_LOST, "quorum", Severity.CRITICAL, summary, step=step)
    for index, endpoint in enumerate(pasted.endpoints):
        if endpoint.fault:
            yield _report_failure(view, health, endpoint, f"pasted-member-{index}")
        for code, summary in _list_warning_signs(pasted, endpoint):
            step = _make_diagnosis_step(view, "To check it on the live cluster, run")
            yield Finding(code, f"pasted-{code}-{index}", Severity.WARNING, summary, step=step)
    yield from _check_rows(view, pasted)
    yield from _check_contradicted_operators(view, pasted)


def _summarize_output(view: ClusterView, health: ClusterHealth, pasted: PastedOutput) -> Finding:
    evidence = make_rows("Member", *_shorten_list(list(map(_describe_endpoint, pasted.endpoints))))
    for kind, label in _LABELS.items():
        rows = [row for row in pasted.rows if row.kind is kind and (row.concerns_etcd or row.is_failing)]
        rows.sort(key=lambda row: (not row.concerns_etcd, not row.is_failing))
        evidence += make_rows(label, *_shorten_list(list(map(_describe_row, rows))))
    if OutputKind.ALARMS in pasted.kinds:
        evidence += make_rows("Alarms", join_with_and(pasted.alarms) or "none listed")
    missing = dict(_list_missing_outputs(pasted))
    evidence += make_rows("Not shown", *missing.values())
    step = None
    if missing:
        commands = "; ".join(f"etcdctl {command} -w table" for command in missing)
        step = _make_step("Run this in an etcd pod, and add the output", commands)
    elif health.level is HealthLevel.UNKNOWN:
        step = _make_diagnosis_step(view, "For a verdict, pass only the output of one moment, or run")
    summary = f"Read: {join_with_and([kind.value for kind in pasted.kinds])}."
    return Finding(FindingCode.PASTED_OUTPUT, "pasted", Severity.ADVICE, summary, evidence, step)


def _list_missing_outputs(pasted: PastedOutput) -> Iterator[tuple[str, str]]:
    """Yield each command of etcdctl with what only it could show."""
    unexplained = [x for x in pasted.endpoints if not x.fault and not x.is_learner]
    if not pasted.has_all_members:
        yield "member list", "how many members the cluster has"
    if OutputKind.STATUS not in pasted.kinds or any(x.errors is None for x in unexplained):
        yield "endpoint status --cluster", "each member's role, database size and errors"
    if OutputKind.HEALTH not in pasted.kinds or not all(x.has_passed for x in unexplained):
        yield "endpoint health --cluster", "whether each member can reach the quorum"


def _describe_endpoint(endpoint: PastedEndpoint) -> str:
    state = "listed as started" if endpoint.is_started else ""
    if endpoint.unknown_status:
        state = f"listed as “{endpoint.unknown_status}”"
    if endpoint.has_passed:
        state = "passed its health check"
        state += f" in {format_milliseconds(endpoint.took)} ms" if endpoint.took else ""
    elif endpoint.status_failure == "":
        state = "answered"
    facts = (
        endpoint.fault or state,
        "leader" if endpoint.is_leader else "",
        "learner" if endpoint.is_learner else "",
        f"etcd {endpoint.version}" if endpoint.version else "",
        f"database {format_size(endpoint.db_size)}" if endpoint.db_size else "",
        f"{format_size(endpoint.db_in_use)} in use" if endpoint.db_in_use else "",
        endpoint.errors,
    )
    return f"{endpoint.label}: {', '.join(filter(None, facts))}"


def _describe_row(row: PastedRow) -> str:
    if row.kind is OutputKind.OPERATORS:
        return "{}: Available={}, Progressing={}, Degraded={}".format(row.name, *row.state.split())
    return f"{row.name}: {', '.join(filter(None, (row.state, row.detail)))}"


def _shorten_list(lines: Sequence[str]) -> Sequence[str]:
    omitted_count = len(lines) - MAX_LISTED_ROWS
    return [*lines[:MAX_LISTED_ROWS], f"and {omitted_count:,} more"] if omitted_count > 0 else lines


def _report_failure(view: ClusterView, health: ClusterHealth, endpoint: PastedEndpoint, key: str) -> Finding:
    errors = filter(None, (endpoint.dial_error, endpoint.status_failure, endpoint.health_failure))
    members = (row.member for row in health.members if set(row.member.client_urls) & set(endpoint.urls))
    return Finding(
        FindingCode.LEARNER if endpoint.is_learner else FindingCode.MEMBER_FAILED,
        key,
        Severity.WARNING if endpoint.is_learner else Severity.CRITICAL,
        f"etcd {'on' if endpoint.name else 'at'} {sanitize(endpoint.label, 100)} {endpoint.fault}.",
        make_rows("Error", *dict.fromkeys(errors))
        + make_rows("Address", *endpoint.urls[: bool(endpoint.name)]),
        _make_diagnosis_step(view, "Do not reboot other nodes. To find the cause, add its log, or run"),
        effect_of=("quorum", *map(make_failed_member_key, members)),
    )


def _list_warning_signs(pasted: PastedOutput, endpoint: PastedEndpoint) -> Iterator[tuple[FindingCode, str]]:
    label = sanitize(endpoint.label, 100)
    if endpoint.unknown_status and not endpoint.has_passed and not endpoint.fault:
        summary = f"{label} is listed as “{endpoint.unknown_status}”, which etcdctl never prints."
        yield FindingCode.STATE_UNKNOWN, summary
    leaders = [other for other in pasted.endpoints if other.is_leader]
    if endpoint in leaders[1:]:
        yield FindingCode.LEADERS_DIFFER, f"{label} is a second leader."
    index = endpoint.raft_applied or endpoint.raft_index
    if len(leaders) == 1 and index and (lag := (leaders[0].raft_index or 0) - index) > MAX_INDEX_GAP:
        yield FindingCode.MEMBER_LAGS, f"{label} is {lag:,} raft entries behind the leader."
    if endpoint.has_passed and endpoint.took and endpoint.took >= SLOW_CHECK_SECONDS:
        yield FindingCode.MEMBER_SLOW, f"The health check of {label} took {endpoint.took:.1f} s."
    share = (endpoint.db_size or 0) / endpoint.quota if endpoint.quota else 0.0
    if share >= HIGH_QUOTA_SHARE and not pasted.alarms:
        yield FindingCode.QUOTA_LOW, f"The database of {label} takes {share:.0%} of its quota."


def _check_rows(view: ClusterView, pasted: PastedOutput) -> Iterator[Finding]:
    for kind in _EXPLAINED_KINDS:
        for row in pasted.list_failing(kind)[:MAX_LISTED_ROWS]:
            code, summary, step = _explain_row(view, row)
            severity = Severity.CRITICAL if kind is OutputKind.PODS and is_crashing(row) else Severity.WARNING
            yield Finding(
                code,
                f"pasted-{code}-{row.name}",
                severity,
                sanitize(summary),
                make_rows("Meaning", row.meaning)
                + make_rows("Connection", row.detail if kind is OutputKind.ERROR else ""),
                step,
                effect_of=(make_reported_member_key(row.name),),
            )
    if pending := pasted.list_failing(OutputKind.CSRS):
        summary = (
            f"{format_count(len(pending), 'certificate request is', 'certificate requests are')} pending."
        )
        command = f"oc describe csr {_quote_name(pending[0])}"
        step = _make_step("Approve only those of your own nodes. To see whose one is, run", command)
        yield Finding(FindingCode.CSRS_PENDING, "pasted-csrs", Severity.WARNING, summary, step=step)
    voters = [x for x in pasted.endpoints if x.is_listed and not x.is_learner]
    node_count = sum(row.kind is OutputKind.NODES and row.concerns_etcd for row in pasted.rows)
    if pasted.has_all_members and (len(voters) == 2 or (len(voters) == 1 and node_count > 1)):
        summary = (
            f"The member list has only {format_count(len(voters), 'voter')}, so one failure loses quorum."
        )
        step = _make_diagnosis_step(view, "To see whether a member is missing, run")
        yield Finding(FindingCode.NO_TOLERANCE, "pasted-voters", Severity.WARNING, summary, step=step)
    elif pasted.has_all_members and len(voters) < node_count:
        summary = f"The member list has {len(voters)} voters for {node_count} control plane nodes."
        step = _make_diagnosis_step(view, "To see whether a member is missing, run")
        yield Finding(FindingCode.MEMBERS_MISSING, "pasted-voters", Severity.WARNING, summary, step=step)


def _check_contradicted_operators(view: ClusterView, pasted: PastedOutput) -> Iterator[Finding]:
    """The other rules see only an operator's saved object, which may be older than its row."""
    working = {operator.name for operator in view.platform.seen_operators if not operator.is_failing}
    working.intersection_update(CONTROL_PLANE_OPERATORS)
    for row in pasted.rows:
        if row.kind is OutputKind.OPERATORS and row.is_failing and row.name in working:
            yield Finding(
                FindingCode.OPERATOR_DEGRADED,
                f"pasted-operator-{row.name}",
                Severity.WARNING,
                f"Operator {row.name} is failing in the table, but not in its YAML or JSON.",
                make_rows("Message", row.detail),
                _make_step("To see which is current, run", f"oc get clusteroperator {row.name}"),
            )


def _explain_row(view: ClusterView, row: PastedRow) -> tuple[FindingCode, str, NextStep]:
    name = _quote_name(row)
    if row.kind is OutputKind.PODS:
        command = f"oc logs -n openshift-etcd {name} --all-containers --prefix --tail=200"
        step = _make_step("Do not reboot other nodes. To find the cause, add the output of", command)
        state = "is failing" if is_crashing(row) else "is not ready"
        return FindingCode.POD_WAITING, f"The pod {row.name} {state} ({row.state}).", step
    if row.kind is OutputKind.CONTAINERS:
        command = "sudo crictl logs --tail=200 $(sudo crictl ps -aq --name '^etcd(-member)?$' | head -n 1)"
        step = _make_step(
            "Do not reboot other nodes. To find the cause, run this there, and add the output", command
        )
        return FindingCode.POD_WAITING, f"The container {row.name} has exited ({row.detail}).", step
    if row.kind is OutputKind.NODES:
        step = _make_step(
            "Check that it is powered on, and that its kubelet runs", f"oc describe node {name}"
        )
        return FindingCode.NODE_NOT_READY, f"The control plane node {row.name} is {row.state}.", step
    if row.kind is OutputKind.MACHINES:
        step = _make_step("To see why, run", "oc describe machines -n openshift-machine-api")
        return FindingCode.MACHINE_FAILED, f"The machine {row.name} is not running ({row.state}).", step
    step = _make_diagnosis_step(view, "The fault may be the client's. To ask each member from a host, run")
    return FindingCode.STATE_UNKNOWN, f"A command failed with “{row.state}”.", step


def _quote_name(row: PastedRow) -> str:
    return shlex.quote(sanitize(row.name.lstrip("-"), 253))


def _make_diagnosis_step(view: ClusterView, message: str) -> NextStep:
    return _make_step(message, view.hints.format_cli_command("diagnose", "--ssh", "core@NODE"))


def _make_step(message: str, command: str) -> NextStep:
    return make_manual_step(message, command, changes_nothing=True)


RULES: tuple[Rule, ...] = (check_pasted_output,)
