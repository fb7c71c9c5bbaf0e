"""Rules about the cluster operators. Only those of the control plane are worth a warning."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdtui import text
from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import NextStep, make_manual_step, make_wait
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.operators.degraded_conditions import (
    find_failed_names,
    format_log_command,
    get_meaning,
    list_degraded,
    quote_condition,
)
from etcdtui.model.cluster.operators.messages import shorten_message
from etcdtui.model.cluster.operators.open_items import (
    ROLLOUT_OVERDUE_SECONDS,
    find_rollout_obstacle,
    is_no_member_suspected,
)
from etcdtui.model.cluster.operators.operator_progress import make_condition_row
from etcdtui.model.cluster.operators.operator_status import count_operator_discrepancy
from etcdtui.model.cluster.operators.quorum_guard import (
    EXPECTED_REFUSAL_NOTE,
    advise_enabling_quorum_guard,
    find_blocked_node,
    is_guard_blocking,
    is_guard_needed_now,
)
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    NodeUpdate,
    OperatorCondition,
    OperatorFacts,
    OperatorMemberReport,
)
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.etcd_operator import ENDPOINTS_FINDING_KEY
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
    list_failed_members,
    make_failed_member_key,
    make_reported_member_key,
)
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.model.problems.remedies import make_operator_wait
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.unknown import get_seen

MAX_CONDITIONS_QUOTED = 4
MAX_OPERATOR_LEAD_SECONDS = 900.0  # An operator may miss a node during its drain, while it is still Ready.
# Far more than the operator's usual lag, because it cannot report while an alarm blocks writes.
REPORT_OVERDUE_SECONDS = 1800.0
_NO_BACKUP_NOTE = EvidenceRow(
    "Note",
    "cluster-backup.sh refuses to run during a rollout, because the parts of a backup might not match.",
)
_GUARD_OFF_NOTE = "This is expected during a restore, or while a member is replaced on the same host."
_NEEDED_GUARD_NOTE = "Each restart by the operator now takes the API down. A new host can join with it on."
# These have a pod or a Machine on every control plane node, and miss one that is down or drained.
_NODE_DEPENDENT_OPERATORS = (
    "authentication",
    "control-plane-machine-set",
    "machine-config",
    "openshift-apiserver",
)


def check_operators(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the control plane's operators, and check the etcd operator's report on the members."""
    operators, facts = view.platform.seen_operators, view.platform.seen_etcd_operator
    for operator in operators:
        if operator.name not in CONTROL_PLANE_OPERATORS:
            continue
        if operator.is_failing:
            yield _make_degraded_finding(view, health, operator)
        elif operator.progressing:
            yield Finding(
                FindingCode.OPERATOR_PROGRESSING,
                f"rolling-{operator.name}",
                Severity.ADVICE,
                f"Operator {operator.name} is rolling out. Backups have to wait.",
                (*make_rows("Message", shorten_message(operator.message)), _NO_BACKUP_NOTE),
                make_wait(ROLLOUT_OVERDUE_SECONDS),
                operator.name,
            )
    if not _is_pasted(view):
        yield from _check_rollouts_of_degraded_operators(operators)
    if facts.quorum_guard_off:
        yield Finding(
            FindingCode.QUORUM_GUARD_OFF,
            "guard",
            Severity.WARNING,
            "The etcd quorum guard is off. A rollout can break quorum.",
            make_rows("Set in", "the etcd operator's unsupportedConfigOverrides")
            + make_rows("Note", _NEEDED_GUARD_NOTE if is_guard_needed_now(view) else _GUARD_OFF_NOTE),
            advise_enabling_quorum_guard(view, health),
        )
    if facts.member_report and health.source == "etcd":
        yield from _check_operator_report(view, health, facts.member_report)


def _is_pasted(view: ClusterView) -> bool:
    """A table does not date a fault, so a wait for its end could never become overdue."""
    return view.pasted is not None


def _describe_state(operator: OperatorFacts) -> str:
    state = "degraded" if operator.degraded else "not available"
    return f"Operator {text.sanitize(operator.name, 100)} is {state}"


def _make_degraded_finding(view: ClusterView, health: ClusterHealth, operator: OperatorFacts) -> Finding:
    name = operator.name
    conditions = list_degraded(view.platform.list_conditions(name)) if operator.degraded else []
    meanings = [get_meaning(condition) for condition in conditions]
    advice: str
    summary, advice = (
        _describe_state(operator),
        Advice("Read its log:", ShellCommand(format_log_command(name))),
    )
    later_check = Advice("If it stays degraded, read its log:", ShellCommand(format_log_command(name)))
    may_lag = _may_be_outdated(view, health, name) and not _is_pasted(view)
    if meanings:
        summary = ": ".join(filter(None, (summary, meanings[0].meaning)))
        are_members_healthy = is_no_member_suspected(view, health)
        advice = meanings[0].format_step(name, are_members_healthy=are_members_healthy)
        if may_lag and are_members_healthy and meanings[0].step_if_healthy:
            advice = later_check  # that step may restart the operator, so it appears only after the wait
    is_contradicted = bool(conditions) and _is_contradicted(view, conditions[0])
    is_node_fault = bool(conditions) and conditions[0].type == "NodeControllerDegraded"
    if is_contradicted and is_node_fault and not _is_pasted(view):
        summary = f"{_describe_state(operator)}, but the node that it names is Ready again"
        advice = later_check
    step = make_contradiction_step() if is_contradicted and _is_pasted(view) else make_manual_step(advice)
    if may_lag:
        step = replace(step, problem=FindingCode.OPERATOR_DEGRADED)
        step = make_operator_wait(step, Advice("to report the recovery.", advice))
    evidence = make_rows("Condition", *map(quote_condition, conditions[:MAX_CONDITIONS_QUOTED]))
    causes = _list_degraded_operator_causes(view, operator)
    if name == "etcd":
        causes = (ENDPOINTS_FINDING_KEY, *causes)
    if conditions and find_rollout_obstacle(conditions) is conditions[0]:
        causes += (f"rollout-stuck-{name}", "rollout-stuck") if name == "etcd" else (f"rollout-stuck-{name}",)
    is_older = bool(_list_nodes_that_failed_later(view, operator))
    if name != "etcd" and is_node_fault and not is_older and view.platform.etcd_report.unready_nodes:
        causes += ("operator-etcd",)  # all four report the same node, even if the Nodes were not read
    # A failed member does not explain these, so they must stay visible under its finding.
    notes = [
        make_condition_row(condition, name)
        for condition, meaning in zip(conditions, meanings, strict=True)
        if not meaning.follows_member
    ][:MAX_CONDITIONS_QUOTED]
    if name == "etcd" and is_guard_blocking(view.platform.etcd_report, health):
        if find_blocked_node(view):
            notes.append(EvidenceRow("Effect", "The quorum guard blocks new revisions."))
        else:
            notes.append(EvidenceRow("Note", f"{EXPECTED_REFUSAL_NOTE} Leave it on."))
    severity, run = Severity.WARNING, find_shared_run(view)
    if (
        run
        and not run.lock.is_interrupted
        and meanings
        and all(meaning.follows_member for meaning in meanings)
    ):
        severity, summary = (
            Severity.ADVICE,
            f"{_describe_state(operator)}, as is usual during the {run.lock.noun}",
        )
    return Finding(
        FindingCode.OPERATOR_DEGRADED,
        f"operator-{name}",
        severity,
        f"{summary}.",
        evidence or make_rows("Message", shorten_message(operator.message, 400)),
        step,
        name,
        effect_of=causes,
        effect_evidence=tuple(notes),
    )


def _may_be_outdated(view: ClusterView, health: ClusterHealth, operator: str) -> bool:
    facts = view.platform
    for condition in list_degraded(facts.list_conditions(operator)):
        is_old = view.now - (condition.changed_at or view.now) > REPORT_OVERDUE_SECONDS
        if is_old and not get_meaning(condition).follows_member:
            return False  # no recovery of a member ends it
    report = facts.etcd_report.member_report if operator == "etcd" else None
    counts_too_few = report is not None and report.available < health.quorum.healthy
    return (counts_too_few and not _is_report_overdue(facts, view.now)) or facts.may_operators_lag(view.now)


def _is_report_overdue(facts: PlatformFacts, now: float) -> bool:
    """Return whether the pods of all members that the operator calls failed became ready long ago."""
    operator = facts.seen_etcd_operator
    report, degraded = operator.member_report, operator.find_condition("EtcdMembersDegraded")
    if report is None or degraded is None or degraded.status != "True" or not degraded.changed_at:
        return False
    pods = [pod for pod in get_seen(facts.pods, ()) if report.is_name_reported_failed(pod.node)]
    limit = now - REPORT_OVERDUE_SECONDS
    return bool(pods) and all(p.is_ready and degraded.changed_at < p.ready_changed_at < limit for p in pods)


def _is_contradicted(view: ClusterView, condition: OperatorCondition) -> bool:
    return view.platform.are_seen_ready(find_failed_names(condition.type, condition.message))


def make_contradiction_step() -> NextStep:
    """Replace the step of a pasted condition. Either part of the paste may be the older one."""
    message = "Other output shows that what it names is ready. To see which is current, run"
    return make_manual_step(message, "oc get clusteroperators", changes_nothing=True)


def _check_rollouts_of_degraded_operators(operators: Sequence[OperatorFacts]) -> Iterator[Finding]:
    """Report in one finding the rollouts of degraded operators, whose own findings merge into their cause."""
    names = [
        operator.name
        for operator in operators
        if operator.progressing and operator.name in CONTROL_PLANE_OPERATORS and operator.is_failing
    ]
    if not names:
        return
    subject = f"Operator {names[0]} is" if len(names) == 1 else f"{len(names)} operators are"
    yield Finding(
        FindingCode.OPERATOR_PROGRESSING,
        "rolling-degraded",
        Severity.ADVICE,
        f"{subject} rolling out. Backups have to wait.",
        (
            EvidenceRow("Progressing", f"{text.join_with_and(names)}, but also degraded or not available"),
            _NO_BACKUP_NOTE,
        ),
        make_wait(ROLLOUT_OVERDUE_SECONDS),
        caution="The rollout may not finish until the other findings are resolved.",
    )


def _list_degraded_operator_causes(view: ClusterView, operator: OperatorFacts) -> tuple[str, ...]:
    """Return the keys of the findings that would explain a degraded operator.

    Any failed member explains the etcd operator. For the other operators, the member's node must be down too.
    A node that is down and has no member explains all of them.
    """
    name, later_names = operator.name, _list_nodes_that_failed_later(view, operator)
    nodes = [n for n in join_nodes(view) if name == "etcd" or (n.api_node and not n.api_node.ready)]
    nodes = [node for node in nodes if node.name not in later_names]
    keys = [make_failed_member_key(n.row.member) for n in nodes if n.row and not n.row.is_healthy]
    if name == "etcd":  # a voting member has a finding if it is at risk, as when its pod keeps failing
        rows = (node.row for node in nodes if node.row and node.row.is_healthy)
        keys += (make_failed_member_key(row.member) for row in rows if row.pod and not row.pod.is_ready)
    if name == "etcd" or any(node.row is None for node in nodes):
        keys.append("voters")
    unready_names = [node.name for node in view.platform.unready_nodes if node.name not in later_names]
    if report := view.platform.etcd_report.member_report:
        names = (member for member in report.failed_names if name == "etcd" or member in unready_names)
        keys += (make_reported_member_key(member) for member in names if member not in later_names)
    return (*keys, *(f"node-{node}" for node in unready_names))


def _list_nodes_that_failed_later(view: ClusterView, operator: OperatorFacts) -> set[str]:
    """Return the nodes that are down, but were still working when the operator failed."""
    conditions = list_degraded(view.platform.list_conditions(operator.name))
    # A node's time starts again whenever its status changes, so the operator's own reasons count more.
    blames_nodes = conditions and all(get_meaning(condition).follows_member for condition in conditions)
    if operator.failing_since is None or blames_nodes:
        return set()
    limit = operator.failing_since + MAX_OPERATOR_LEAD_SECONDS
    return {
        node.name
        for node in view.platform.unready_nodes
        if min(node.ready_changed_at, node.cordoned_at or node.ready_changed_at) > limit
    }


def check_other_operators(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Attach the other operators to a failed control plane node, or else mention them in one line."""
    operators = view.platform.seen_operators
    failing = [o for o in operators if o.is_failing and o.name not in CONTROL_PLANE_OPERATORS]
    if not failing:
        return
    nodes = get_seen(view.platform.nodes, ())
    causes = tuple(f"leaving-{node.name}" for node in nodes if node.update is NodeUpdate.FAILED)
    if health.expected_members and not view.platform.unready_nodes:
        causes += ("voters",)
    others = []
    for operator in failing:
        own_causes = causes
        if view.platform.unready_nodes:
            own_causes += _list_degraded_operator_causes(view, operator)
        if own_causes and operator.name in _NODE_DEPENDENT_OPERATORS:
            yield _make_operator_advice(f"operator-{operator.name}", [operator], own_causes)
        else:
            others.append(operator)
    if others:
        yield _make_operator_advice("other-operators", others, ())


def _make_operator_advice(key: str, operators: Sequence[OperatorFacts], causes: tuple[str, ...]) -> Finding:
    first, command = operators[0], "oc get clusteroperators"
    if len(operators) == 1:
        summary, evidence = _describe_state(first), make_rows("Message", shorten_message(first.message))
    else:
        summary = f"{len(operators)} other operators are degraded or not available"
        evidence = make_rows("Operators", text.join_with_and([text.sanitize(o.name, 100) for o in operators]))
    return Finding(
        FindingCode.OPERATOR_DEGRADED,
        key,
        Severity.ADVICE,
        f"{summary}.",
        evidence,
        make_manual_step("Deal with any fault of etcd first. To see their reasons, run", command),
        subject=first.name if len(operators) == 1 else "",
        effect_of=causes,
    )


def _check_operator_report(
    view: ClusterView, health: ClusterHealth, report: OperatorMemberReport
) -> Iterator[Finding]:
    """Report the operator's member count if it differs from what etcd itself reports."""
    discrepancy = count_operator_discrepancy(report, health)
    if health.level is not HealthLevel.UNKNOWN and not discrepancy:
        return
    detail = EvidenceRow("etcd itself", f"{health.quorum.healthy} of {health.quorum.voters} healthy")
    if health.level is HealthLevel.UNKNOWN:
        detail = EvidenceRow(
            "Note", "The operator depends on the API, so its status stops updating without quorum."
        )
    if health.level is HealthLevel.UNKNOWN:
        step = "Do not rely on this count until etcd itself has answered."
    elif discrepancy >= 0:
        step = "No action needed: the operator's status may lag behind etcd."
    else:
        step = "etcd's own count is current. If this lasts for minutes, read the operator's log."
    # A failed member explains why the operator counts too many, but not why it counts too few.
    failed_members = list_failed_members(health) if discrepancy > 0 else ()
    yield Finding(
        FindingCode.OPERATOR_DISAGREES,
        "operator-disagrees",
        Severity.ADVICE,
        f"The etcd operator reports {report.available} of {report.members} members available.",
        (EvidenceRow("Operator", f"“{text.sanitize(report.message)}”"), detail),
        make_manual_step(step),
        effect_of=tuple(make_failed_member_key(row.member) for row in failed_members),
    )


RULES: tuple[Rule, ...] = (check_operators, check_other_operators)
