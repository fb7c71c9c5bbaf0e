"""Lists what is still unsettled after a restore or a replacement, and how to resolve it. Pure.

A control plane is settled when no rollout is running or pending, no member runs a restore pod, and the quorum
guard is on. The findings, the maintenance check and the last page of a procedure all rely on this module.

A rollout counts as healthy until it is overdue, and can take ten seconds to show. Secrets that somebody else
deleted go unnoticed until their rollout starts. Before OpenShift 4.8, a failed installer is not retried.
"""

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from etcdtui.advice_text import Advice, ShellCommand, upper_first
from etcdtui.guidance.hints import HintStyle, cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.operators.degraded_conditions import (
    RESTART_OPERATOR_COMMAND,
    get_meaning,
    list_degraded,
)
from etcdtui.model.cluster.operators.operator_progress import count_quiet_seconds
from etcdtui.model.cluster.operators.quorum_guard import (
    GUARD_OFF_COMMAND,
    advise_enabling_quorum_guard,
    find_blocked_node,
    is_guard_blocking,
)
from etcdtui.model.cluster.platform import OperatorCondition
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.cluster.view import (
    ETCDCTL_MAX_AGE_SECONDS,
    HOST_MAX_AGE_SECONDS,
    ClusterView,
)
from etcdtui.model.sources.unknown import Unknown, get_seen, list_unknown
from etcdtui.text import format_duration, join_with_and, sanitize

NODE_STARTUP_SECONDS = 600.0  # for a new Node to become Ready
ROLLOUT_OVERDUE_SECONDS = 3600.0  # one takes about ten minutes, and several may follow each other
INSTALLER_OVERDUE_SECONDS = 1800.0  # by then, the operator has tried about ten times
_FIX_ERROR_FIRST = "fix the error that the operator reports"


@dataclass(frozen=True, slots=True)
class OpenItem:
    """Something that is not settled yet, as a clause, and the step that resolves it."""

    state: str
    step: NextStep


def find_restore_pods(view: ClusterView) -> dict[str, RestorePod]:
    """Return the restore pods by node.

    A host's manifest takes precedence over the API, whose pods may still be those from the backup.
    """
    kinds = {pod.node: pod.restore_pod for pod in get_seen(view.platform.pods, ())}
    for host in view.hosts:
        host_facts = host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS)
        if host_facts is not None and host_facts.has_host_access:
            kinds[host.node or host.name] = host_facts.restore_pod
    return {node: kind for node, kind in kinds.items() if kind is not None}


def list_hosts_without_pod(view: ClusterView, pod: str) -> list[str]:
    """Return the hosts that are seen to have etcd's manifest, but not that of this static pod."""
    return [
        host.name
        for host in view.hosts
        if (facts := host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS))
        and "etcd-pod.yaml" in facts.manifests
        and f"{pod}-pod.yaml" not in facts.manifests
        and not (facts.is_arbiter and view.platform.topology != "HighlyAvailable")
    ]


def describe_restore_pod(node: str, kind: RestorePod) -> OpenItem:
    name = sanitize(node, 100)
    return OpenItem(
        f"{name} is still running the restore pod",
        make_manual_step(
            f"Do not restart {name} or its etcd until the operator has replaced the restore pod: "
            f"{kind.restart_effect}."
        ),
    )


def is_revision_pending(view: ClusterView, revision_voters: frozenset[int] | None) -> bool:
    """Return whether the voters changed after the operator's latest revision, so that another is due."""
    member_list = view.member_list
    is_current = view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS) is not None
    if isinstance(member_list, Unknown) or not is_current or revision_voters is None:
        return False
    return revision_voters != {member.id for member in member_list.members if not member.learner}


def is_rollout_due(view: ClusterView) -> bool | Unknown:
    """Return whether the etcd operator has a revision to roll out, or has yet to make one."""
    facts = view.platform
    voters = get_seen(facts.revision_voters, None)
    if facts.seen_etcd_operator.nodes_behind or is_revision_pending(view, voters):
        return True
    if facts.is_redeployment_pending and not isinstance(facts.revision_voters, Unknown):
        return True
    sources: list[object] = [facts.etcd_operator, facts.revision_voters]
    if voters is not None:
        sources += [
            view.member_list,
            view.members.find_gap("the member list", view.now, ETCDCTL_MAX_AGE_SECONDS),
        ]
    return next(iter(list_unknown(*sources)), False)


def advise_node_deletion(view: ClusterView, name: str) -> str:
    """Return how to get rid of a Node.

    Without a spare vote only a plan may do that, because it checks what the Node is holding back.
    """
    node_name = sanitize(name, 253)
    if assess_cluster_health(view).quorum.fault_tolerance:
        return Advice(
            "Delete its Node:", ShellCommand(f"oc delete node {shlex.quote(node_name)}", is_held=True)
        )
    command = f"{WriteKey.REPLACE.command} {node_name}"
    return (
        "Do not delete its Node by hand, which can restart the last voters. Abandon any open run, and use "
        f"{view.hints.format_key_hint(command, command)}."
    )


def advise_binding_claim(claim: str, hints: HintStyle) -> str:
    page = hints.format_help_command("replace")
    return Advice(f"Create an IPAddress, and bind ipaddressclaim {sanitize(claim, 253)} to it. See", page)


def advise_on_unready_node(view: ClusterView, name: str) -> str:
    """Return how to get a rollout past a node that is not Ready.

    Deleting the Node of a voter would let the rollout restart the others without a quorum. A node without a
    member may hold data from before a restore, which must not be started again.
    """
    member_list, health = view.member_list, assess_cluster_health(view)
    node_name = sanitize(name, 100)
    if isinstance(member_list, Unknown) or not health.is_confirmed_by_etcd:
        return f"Find out why {node_name} is down."
    if any(member.name == name for member in member_list.members):
        is_voting = any(row.member.name == name and row.is_voting for row in health.members)
        if is_voting and name in view.platform.seen_csr_nodes:
            csr_key = view.hints.format_write_key(WriteKey.CERTIFICATE_REQUESTS, view.read_only)
            review = f"Review the pending certificate request of {node_name}"
            return cite_hint(review, csr_key, ". Keep the node: its member is voting.")
        replace_key = view.hints.format_write_key(WriteKey.REPLACE, view.read_only)
        return cite_hint(
            f"Bring {node_name} back, or replace its member", replace_key, ": it still counts toward quorum."
        )
    return Advice(f"If you are rebuilding {node_name}, keep it off.", advise_node_deletion(view, name))


def describe_blocked_rollout(view: ClusterView) -> OpenItem | None:
    """Return an open item if the rollout is waiting for a node that is not Ready, or is overdue.

    The operator's installer prefers a node that is down, and waits for it indefinitely.
    """
    facts = view.platform.seen_etcd_operator
    node = get_seen(view.platform.find_node(facts.installing_node), None)
    if node is None or node.ready:
        return describe_overdue_rollout(view)
    if not node.is_kubelet_silent and view.now - node.created_at < NODE_STARTUP_SECONDS:
        return describe_overdue_rollout(view)  # it is joining, and must not be deleted
    state = f"the rollout is waiting for {sanitize(node.name, 100)}, which is not Ready"
    return OpenItem(state, make_manual_step(advise_on_unready_node(view, node.name)))


def describe_overdue_rollout(view: ClusterView) -> OpenItem | None:
    facts = view.platform.seen_etcd_operator
    if failure := _describe_failed_installer(view):
        return failure
    condition = facts.find_condition("NodeInstallerProgressing")
    since = condition.changed_at if condition and condition.status == "True" else None
    if facts.nodes_behind and since is not None:
        installer = facts.find_condition("NodeInstallerDegraded")
        recovered_at = installer.changed_at if installer and installer.status == "False" else None
        if view.now - max(since, recovered_at or 0.0) < ROLLOUT_OVERDUE_SECONDS:
            return None
        state = f"the rollout has not finished after {format_duration(view.now - since)}"
        return explain_overdue_rollout(view, "etcd", state)
    if isinstance(view.platform.etcd_operator, Unknown):
        return None  # only its status shows that no rollout has started
    if is_rollout_due(view) is not True or (seconds := count_quiet_seconds(view)) < ROLLOUT_OVERDUE_SECONDS:
        return None
    state = f"the rollout has not started after {format_duration(seconds)}"
    if is_guard_blocking(facts, assess_cluster_health(view)):
        if find_blocked_node(view) is None and not find_restore_pods(view):
            return None  # it holds the rollout back until the missing voter is there
        return OpenItem(
            state,
            make_manual_step(
                Advice("Turn the quorum guard off until all members vote:", ShellCommand(GUARD_OFF_COMMAND))
            ),
        )
    if find_rollout_obstacle(facts.conditions):
        return explain_overdue_rollout(view, "etcd", state)
    return OpenItem(
        state, make_manual_step(Advice("Restart the etcd operator:", ShellCommand(RESTART_OPERATOR_COMMAND)))
    )


def _describe_failed_installer(view: ClusterView) -> OpenItem | None:
    """Return an open item if a failed installer is not retried, or has long been retried in vain."""
    facts = view.platform.seen_etcd_operator
    failure, condition = facts.failed_installer, facts.find_condition("NodeInstallerDegraded")
    if failure is None or condition is None or condition.status != "True":
        return None
    installer = f"the installer of revision {facts.latest_revision}"
    node = sanitize(failure.node, 100)
    if not failure.is_retried:
        return _advise_new_revision(view, "etcd", f"{installer} failed on {node}, and is not retried")
    if view.now - (condition.changed_at or view.now) < INSTALLER_OVERDUE_SECONDS:
        return None
    return _advise_new_revision(view, "etcd", f"{installer} keeps failing on {node}", _FIX_ERROR_FIRST)


def find_rollout_obstacle(conditions: Sequence[OperatorCondition]) -> OperatorCondition | None:
    """Return the Degraded condition that best explains why a rollout does not advance."""
    meanings = ((condition, get_meaning(condition)) for condition in list_degraded(conditions))
    return next((c for c, meaning in meanings if meaning.blocks_rollout or meaning.follows_member), None)


def explain_overdue_rollout(view: ClusterView, operator: str, state: str) -> OpenItem:
    """Add the cause and the step to the state of a control plane operator's overdue rollout."""
    condition = find_rollout_obstacle(view.platform.list_conditions(operator))
    if condition is None:
        command = f"oc get pods -n openshift-{operator} -o wide"
        step = "Look for an installer that has not completed, or a pod that is not ready. If there is none,"
        return OpenItem(
            state,
            make_manual_step(
                Advice(step, "restart the operator's pod. To list them, run:", ShellCommand(command))
            ),
        )
    meaning = get_meaning(condition)
    state = f"{state}, because {meaning.meaning}"
    if meaning.needs_revision:
        return _advise_new_revision(view, operator, state, _FIX_ERROR_FIRST)
    is_healthy = is_no_member_suspected(view, assess_cluster_health(view))
    return OpenItem(state, make_manual_step(meaning.format_step(operator, are_members_healthy=is_healthy)))


def is_no_member_suspected(view: ClusterView, health: ClusterHealth) -> bool:
    """Return whether an operator's complaint about etcd may be the operator's own fault."""
    if health.is_confirmed_by_etcd:
        return all(row.is_healthy for row in health.members)
    return view.origin is None and health.level in (HealthLevel.HEALTHY, HealthLevel.UNKNOWN)


def _advise_new_revision(view: ClusterView, operator: str, state: str, *first_steps: str) -> OpenItem:
    """A new revision restarts the pod on every node, for which etcd must be able to spare a member."""
    health, command = assess_cluster_health(view), format_redeployment_command(operator)
    is_safe = health.level is HealthLevel.HEALTHY and health.is_confirmed_by_etcd
    if not is_safe:
        first_steps = (*first_steps, "make sure that all members are healthy")
    step = ", then ".join((*first_steps, "force a new revision"))
    message = Advice(f"{upper_first(step)}:", ShellCommand(command, is_held=not is_safe))
    return OpenItem(state, NextStep(NextStepKind.MANUAL, message, command=command if is_safe else ""))


def list_open_items(view: ClusterView) -> tuple[OpenItem, ...]:
    """Return everything that is known to be unsettled, in the order in which to deal with it."""
    items = [describe_restore_pod(node, kind) for node, kind in find_restore_pods(view).items()]
    return (*items, *_list_operator_items(view))


def _list_operator_items(view: ClusterView) -> Iterator[OpenItem]:
    """Yield the etcd operator's open items: an unfinished rollout, and a quorum guard that is off."""
    facts = view.platform.seen_etcd_operator
    message = "Do not reboot any node until the etcd operator has finished its rollout."
    wait = NextStep(NextStepKind.WAIT, message, wait_seconds=ROLLOUT_OVERDUE_SECONDS)
    if blocked_rollout := describe_blocked_rollout(view):
        yield blocked_rollout
    elif facts.nodes_behind:
        nodes = join_with_and([sanitize(node) for node in facts.nodes_behind])
        yield OpenItem(f"etcd has yet to be restarted on {nodes}", wait)
    elif is_rollout_due(view) is True:
        yield OpenItem("a rollout is pending", wait)
    if facts.quorum_guard_off:
        yield OpenItem(
            "the quorum guard is off",
            advise_enabling_quorum_guard(view, assess_cluster_health(view)),
        )


def format_redeployment_command(pod: str) -> str:
    """Return the command with which a user makes the operator of a static pod install a new revision."""
    patch = """'{"spec":{"forceRedeploymentReason":"recovery-'$(date +%s)'"}}'"""
    return f"oc patch {pod.replace('-', '')} cluster --type=merge -p {patch}"


def can_rollout_meet_restart(view: ClusterView, member_id: int | None) -> bool | Unknown:
    """A hung member may have the vote that lets the operator restart another, and is down for a minute."""
    health, operator = assess_cluster_health(view), view.platform.seen_etcd_operator
    other_votes = sum(row.is_voting for row in health.members if row.member.id != member_id)
    is_held = not operator.nodes_behind and is_guard_blocking(operator, health)
    return other_votes == health.quorum.needed and not is_held and is_rollout_due(view)
