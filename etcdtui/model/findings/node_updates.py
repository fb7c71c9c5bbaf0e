"""Rules about an update of the nodes that needs a vote which is missing, or that was left paused."""

from collections.abc import Iterator

from etcdtui.guidance.next_step import NextStepKind, make_manual_step
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.operators.open_items import is_rollout_due
from etcdtui.model.cluster.operators.pool_updates import (
    find_unpaused_pool,
    format_pause_command,
    list_forgettable_pauses,
    list_updating_voters,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import NEEDED_VOTER_UPDATE_KEY, Finding, Rule, Severity
from etcdtui.model.obstacles.shared_run import is_cluster_complete
from etcdtui.model.problems.ordering import list_problems
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import join_with_and, sanitize


def check_update_of_needed_voter(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the update of a voter while another is missing, unless that one is about to return."""
    updating = list_updating_voters(view)
    if not updating or not health.quorum.has_majority or health.quorum.fault_tolerance:
        return
    failed = (
        problem for problem in list_problems(view) if problem.node.row and not problem.node.row.is_voting
    )
    if not health.expected_members and all(problem.step.kind is NextStepKind.WAIT for problem in failed):
        return
    waiting_voters = {row.member.name for row in health.members if row.is_voting} - {n.name for n in updating}
    ignored = [node.name for node in get_seen(view.platform.nodes, ()) if node.name not in waiting_voters]
    pool = find_unpaused_pool(view, ignored)
    step = None
    if pool is not None:
        command = format_pause_command(pool.name, paused=True)
        message = f"Pause the {pool.name} pool before the next node's turn"
        step = make_manual_step(message, command, changes_nothing=True)
    caution = "Announce an outage of about 10 minutes."
    if len(get_seen(view.platform.nodes, ())) > health.quorum.healthy:
        caution = "Delete no Node by hand: one without a healthy member holds the drain back."
    yield Finding(
        FindingCode.UPDATE_NEEDS_VOTE,
        NEEDED_VOTER_UPDATE_KEY,
        Severity.WARNING,
        f"{join_with_and([sanitize(node.name, 100) for node in updating])} is being updated. "
        "Its reboot would take the API down.",
        make_rows("Quorum", f"needs all {health.quorum.healthy} healthy members")
        + make_rows("Note", "Pausing the pool does not stop an update that has begun."),
        step,
        caution=caution,
    )


def check_paused_pools(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report a pause that a complete cluster no longer needs."""
    if not health.quorum.fault_tolerance or not is_cluster_complete(view):
        return
    if (is_due := is_rollout_due(view)) is True:
        return  # a reboot could coincide with the rollout's restart of another voter
    caution = "" if is_due is False else "First make sure that no etcd rollout is open."
    for pool in list_forgettable_pauses(view):
        command = format_pause_command(pool.name, paused=False, mark=pool.pause_mark)
        is_waiting = pool.updated < pool.nodes
        state = "its update is waiting" if is_waiting else "no replacement needs that any more"
        effect = ", which reboots the nodes in turn" if is_waiting else ""
        yield Finding(
            FindingCode.POOL_PAUSED,
            f"paused-{pool.name}",
            Severity.WARNING,
            f"The {pool.name} machine config pool is paused, and {state}.",
            make_rows("Updated", f"{pool.updated} of {pool.nodes} nodes")
            + make_rows("Note", "A replacement pauses it. No OpenShift update can finish meanwhile."),
            make_manual_step(f"Unless it is paused on purpose, resume it{effect}", command),
            pool.name,
            caution=caution,
        )


RULES: tuple[Rule, ...] = (check_update_of_needed_voter, check_paused_pools)
