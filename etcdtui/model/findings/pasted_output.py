"""Says what pasted output shows and lacks, and reports the rows for which a view has no place."""

from collections.abc import Iterator, Sequence

from etcdtui.guidance.next_step import NextStep, make_manual_step
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
)
from etcdtui.model.problems.held_steps import make_live_check
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.pasted_output import OutputKind, PastedEndpoint, PastedOutput, PastedRow
from etcdtui.text import format_milliseconds, format_size, join_with_and, sanitize

MAX_LISTED_ROWS = 9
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
    if (pasted := view.pasted) is None:
        return
    yield _summarize_output(view, health, pasted)
    yield from _check_member_list(view, health, pasted)
    for row in pasted.list_failing(OutputKind.CONTAINERS)[:MAX_LISTED_ROWS]:
        command = "sudo crictl logs --tail=200 $(sudo crictl ps -aq --name '^etcd(-member)?$' | head -n 1)"
        message = "Do not reboot other nodes. To find the cause, run this there, and add the output"
        summary = f"The container {row.name} has exited ({row.detail})."
        yield _report_row(FindingCode.POD_WAITING, row, summary, _make_step(message, command))
    for row in pasted.list_failing(OutputKind.MACHINES)[:MAX_LISTED_ROWS]:
        step = _make_step("To see why, run", "oc describe machines -n openshift-machine-api")
        summary = f"The machine {row.name} is not running ({row.state})."
        yield _report_row(FindingCode.MACHINE_FAILED, row, summary, step)
    yield from _check_contradicted_operators(view, pasted)


def _summarize_output(view: ClusterView, health: ClusterHealth, pasted: PastedOutput) -> Finding:
    evidence = make_rows("Member", *_shorten_list(list(map(_describe_endpoint, pasted.members))))
    others = [endpoint for endpoint in pasted.endpoints if endpoint not in pasted.members]
    evidence += make_rows("Not listed", *_shorten_list(list(map(_describe_endpoint, others))))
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
        step = make_live_check(view, "For a verdict, pass only the output of one moment, or run")
    summary = f"Read: {join_with_and([kind.value for kind in pasted.kinds])}."
    return Finding(FindingCode.PASTED_OUTPUT, "pasted", Severity.ADVICE, summary, evidence, step)


def _list_missing_outputs(pasted: PastedOutput) -> Iterator[tuple[str, str]]:
    """Yield each command of etcdctl with what only it could show."""
    unexplained = [x for x in pasted.members if not x.fault and not x.is_learner]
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


def _check_member_list(view: ClusterView, health: ClusterHealth, pasted: PastedOutput) -> Iterator[Finding]:
    step = make_live_check(view, "To check it on the live cluster, run")
    for member in pasted.members:
        if member.unknown_status and not member.has_passed and not member.fault:
            summary = f"{member.label} is listed as “{member.unknown_status}”, which etcdctl never prints."
            key = f"pasted-status-{member.member_id:x}"
            yield Finding(FindingCode.STATE_UNKNOWN, key, Severity.WARNING, sanitize(summary), step=step)
    voter_count = sum(not member.is_learner for member in pasted.members)
    if pasted.is_member_list_known and voter_count == 2 and health.level is HealthLevel.UNKNOWN:
        summary = "The member list has only 2 voters, so one failure loses quorum."
        yield Finding(FindingCode.NO_TOLERANCE, "pasted-voters", Severity.WARNING, summary, step=step)


def _report_row(code: FindingCode, row: PastedRow, summary: str, step: NextStep) -> Finding:
    return Finding(code, f"pasted-{code}-{row.name}", Severity.WARNING, sanitize(summary), step=step)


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


def _make_step(message: str, command: str) -> NextStep:
    return make_manual_step(message, command, changes_nothing=True)


RULES: tuple[Rule, ...] = (check_pasted_output,)
