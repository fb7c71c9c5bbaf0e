"""Summary lines and reasons of a replacement plan."""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.model.cluster.control_plane_size import count_node_members, decide_size, find_newer_voter
from etcdtui.model.cluster.failure_evidence import collect_view_evidence
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.planning.member_removal import assess_member_removal, describe_member_counts
from etcdtui.model.sources.unknown import Unknown
from etcdtui.procedures.accept_steps import summarise_risks
from etcdtui.procedures.engine.procedure import LabelledLines
from etcdtui.procedures.replace import checks
from etcdtui.procedures.replace.decision import ReplaceDecision, Replacement, ReplacementCase
from etcdtui.procedures.replace.outage import find_unread_fact
from etcdtui.procedures.replace.providers import KeptHostProvider, get_provider
from etcdtui.procedures.replace.sole_backup import list_backup_risks, list_discarded_hosts
from etcdtui.procedures.replace.steps.backup_steps import describe_reused_backup
from etcdtui.procedures.replace.steps.pool_steps import list_waiting_pools
from etcdtui.text import format_count, join_with_and, sanitize

_CAUSE_SUMMARIES = {
    ReplacementCase.MACHINE_GONE: "its machine is gone",
    ReplacementCase.NOT_READY: "its node is not Ready",
    ReplacementCase.CRASHING: "etcd is down, its host is up",
    ReplacementCase.SURPLUS: "no control plane node needs it",
    ReplacementCase.UNSTARTED: "it never started",
    ReplacementCase.SUPERSEDED: "its host has another member",
}
USUAL_REPLACEMENT_MINUTES = 20  # with the real operator, whose rollouts take most of it
_KEPT_SECRETS_SUMMARY = "kept: deleting them restarts all members, and not all are healthy"


def build_summary(view: ClusterView, replacement: Replacement) -> LabelledLines:
    """Return the plan's summary: why each member is replaced, and the effect on quorum, host and backup."""
    decisions = replacement.members
    first = decisions[0]
    lines = (
        *(
            (
                "Member" if decision.has_member else "Node",
                f"{decision.name}: {_summarize_cause(view, decision)}",
            )
            for decision in decisions
        ),
        ("Found", ", ".join(first.platform.done) if len(decisions) == 1 else ""),
        ("Quorum", _summarize_quorum(view, replacement)),
        ("Update", _summarize_update(view, replacement)),
        ("Size", _summarize_size(view, first)),
        *summarise_risks(replacement.accept),
        ("Host", _summarize_host(first)),
        ("Address", _summarize_address(view, first)),
        ("Secrets", _KEPT_SECRETS_SUMMARY if first.platform.kept_secrets else ""),
        ("Backup", _summarize_backup(view, replacement)),
    )
    return tuple((label, text) for label, text in lines if text)


def _summarize_update(view: ClusterView, replacement: Replacement) -> str:
    """The pause is routine, and gets a line only if it holds an update back."""
    waiting = list_waiting_pools(view, replacement.members) if replacement.paused_pools else []
    if names := join_with_and([pool.name for pool in waiting if pool.pause_mark or not pool.paused]):
        return f"the {names} pool will be paused meanwhile, so no other node begins"
    names = join_with_and([pool.name for pool in waiting])
    return f"the {names} pool is paused already; resume it yourself afterwards" if names else ""


def _summarize_host(decision: ReplaceDecision) -> str:
    """Nothing says how long the platform needs to provide a new host."""
    provider = get_provider(decision)
    if not decision.needs_successor:
        return provider.summarize()
    is_usual = isinstance(provider, KeptHostProvider) and not decision.together
    return f"{provider.summarize()}; allow {'about' if is_usual else 'over'} {USUAL_REPLACEMENT_MINUTES} min"


def _summarize_backup(view: ClusterView, replacement: Replacement) -> str:
    if replacement.no_backup_reason:
        return "not possible now; take one when a second member has joined"
    new_backup = "taken first" if replacement.backup else "not possible from here (press d on step 2)"
    risks = [
        r for r in list_backup_risks(view, *list_discarded_hosts(replacement.members)) if r.requires_backup
    ]
    if replacement.backup and risks:
        new_backup = f"required, because {risks[0].clause}"
    is_forced = replacement.backup is not None and replacement.backup.forced
    if is_forced:
        new_backup += "; forced, because a clean one must wait for a rollout"
    return describe_reused_backup(view, allow_forced=is_forced or not replacement.backup) or new_backup


def describe_possible_successor(view: ClusterView, node: ClusterNode, decision: ReplaceDecision) -> str:
    """Only the user knows whether a further voter is an addition, or this node's successor."""
    newer, size = find_newer_voter(view, node), decision.platform.size
    is_one_too_many = size % 2 == 0 or size - 1 in (decide_size(view).minimum, view.planned_voters)
    is_one_above_installed = size - 1 == decide_size(view).minimum  # however long ago that node has joined
    if not (is_one_above_installed or (newer and is_one_too_many)) or not _could_retire(view, decision):
        return ""
    doubt = f"The cluster was installed with {size - 1} nodes, and has {size}. If another node"
    if newer is not None:
        doubt = f"{sanitize(newer.name)} has joined recently. If it"
    return Advice(
        f"{doubt} already takes the place of {decision.name}, use this instead:",
        _format_retire_command(view, decision),
    )


def _summarize_address(view: ClusterView, decision: ReplaceDecision) -> str:
    if not decision.platform.needs_address_binding:
        return ""
    page = view.hints.format_help_command("replace")
    return Advice("no new VM until you bind its IPAddressClaim; see", page)


def _summarize_size(view: ClusterView, decision: ReplaceDecision) -> str:
    if not _could_retire(view, decision):
        return ""
    return Advice(
        f"stays at {decision.platform.size} nodes; to shrink, use", _format_retire_command(view, decision)
    )


def _could_retire(view: ClusterView, decision: ReplaceDecision) -> bool:
    has_enough = count_node_members(decision.remaining_members) >= decide_size(view).minimum
    return decision.needs_successor and not decision.together and has_enough


def _format_retire_command(view: ClusterView, decision: ReplaceDecision) -> str:
    command = view.hints.format_cli_command("replace", decision.name, "--dry-run", "--retire")
    return view.hints.choose_wording(f":retire {decision.name}", command)


def _summarize_cause(view: ClusterView, decision: ReplaceDecision) -> str:
    if decision.is_exchange and not decision.needs_successor:
        return "it is healthy, and will be retired"
    if decision.case is ReplacementCase.MACHINE_GONE and isinstance(view.platform.nodes, Unknown):
        return "its host does not answer"  # only the API could say more
    return _CAUSE_SUMMARIES.get(decision.case, decision.case.value)


def _summarize_quorum(view: ClusterView, replacement: Replacement) -> str:
    """Count the votes. Whether restarts cost the quorum later is for the plan's outage to say."""
    decisions = replacement.members
    decision, final_voter_count = decisions[0], decisions[-1].final_voter_count
    may_be_lost = replacement.outage is not None or find_unread_fact(view, decisions) is not None
    if decision.is_exchange:
        fewest = decision.final_voter_count - decision.leaves_before_successor
        votes = f"never fewer than {format_count(fewest, 'voter')}; the quorum guard stays on"
        return votes if may_be_lost else f"kept: {votes}"
    if decision.has_member:
        return checks.describe_quorum_after_removal(view, decision.target.id, may_be_lost=may_be_lost)
    return f"{format_count(len(decision.members), 'voter')} now, {final_voter_count} after"


def list_reasons(
    view: ClusterView, decision: ReplaceDecision, now: float, *, has_risks: bool
) -> tuple[str, ...]:
    """Explain one replacement: why the member counts as down, why it may be removed, and the method."""
    if decision.is_exchange or not decision.has_member:
        return f"{decision.label}: {_summarize_cause(view, decision)}.", _describe_method(decision)
    observations = collect_view_evidence(view, decision.target)
    # Members earlier in the order are already removed at that point.
    view_at_removal = replace(
        view, members=replace(view.members, value=_build_member_list_at_removal(view, decision))
    )
    verdict = assess_member_removal(view_at_removal, decision.target.id, decision.marked_ids, now=now)
    target = decision.target
    return (
        f"{decision.name}, ID {target.hex_id}, {join_with_and(target.peer_urls)}: {decision.case.value}.",
        *(f"Evidence: {observation.description}." for observation in observations if observation.is_down),
        describe_member_counts(view_at_removal, target.id) if has_risks else verdict.reason,
        _describe_method(decision),
    )


def _build_member_list_at_removal(view: ClusterView, decision: ReplaceDecision) -> MemberList | None:
    return replace(view.members.value, members=decision.members) if view.members.value else None


def explain_joint_replacement(decisions: Sequence[ReplaceDecision]) -> tuple[str, ...]:
    if len(decisions) < 2:
        return ()
    names = join_with_and([decision.name for decision in decisions])
    if decisions[0].has_parallel_successors:
        return (
            f"{names} are replaced together, because the machine set creates nothing while a Machine has "
            "lost its Node. Their successors join in any order.",
        )
    return (
        f"{names} are removed one after the other, because no member can be added while one is unhealthy. "
        "Then they are added back one after the other.",
    )


def _describe_method(decision: ReplaceDecision) -> str:
    """Describe what happens to the member's host, and who adds the new member."""
    if not decision.needs_successor:
        return "It is only removed, and nothing replaces it."
    platform = decision.platform
    machine_text = Advice(platform.note, f"Its host: {get_provider(decision).summarize()}.")
    who_adds = "The etcd operator adds the new member."
    if decision.keeps_node_for_successor:
        who_adds += " The old Node stays until the new one is Ready, because it holds a rollout back."
    version = f" OpenShift {platform.version}." if platform.version else ""
    return f"{machine_text} {who_adds}{version}"
