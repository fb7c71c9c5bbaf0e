"""Rules for having the etcd operator add a node's successor, or for doing without one."""

from collections.abc import Iterator

from etcdtui.advice_text import Advice, ShellCommand, attach_command
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.control_plane_size import count_node_members, decide_size
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.operators.operator_presence import (
    MANUAL_REPLACEMENT_ADVICE,
    advise_on_missing_api,
    find_lack_of_operator,
)
from etcdtui.model.cluster.platform_facts import EtcdOperatorFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Obstacle, ObstacleKind
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.sources.unknown import (
    PERMISSION_ADVICE,
    UnknownReason,
    advise_on_rejected_login,
    describe_unknown,
    list_unknown,
)


def require_etcd_operator(situation: Situation) -> Iterator[Obstacle]:
    view = situation.view
    has_operator = view.platform.has_etcd_operator
    if not view.api_configured:
        yield Obstacle(Refusal.NO_API, "that requires the API", advise_on_missing_api(view))
    elif unread := list_unknown(has_operator, view.platform.nodes):
        reason = f"that requires the API, which has not shown {describe_unknown(unread)}"
        if advice := advise_on_rejected_login(unread):
            yield Obstacle(Refusal.NO_API, reason, advice)
        elif any(part.reason is UnknownReason.FORBIDDEN for part in unread):
            yield Obstacle(Refusal.NO_ACCESS, reason, PERMISSION_ADVICE)
        else:
            yield Obstacle(Refusal.NO_API, reason, "Wait until it answers.", kind=ObstacleKind.UNKNOWN)
    elif has_operator is False:
        hint = attach_command(
            "Add the new member by hand", "etcdctl member add --learner NAME --peer-urls=URL"
        )
        yield Obstacle(Refusal.NO_REPAIR, "that requires OpenShift's etcd operator", hint)


def refuse_without_operator(situation: Situation) -> Iterator[Obstacle]:
    """The plan itself reads the operator's resource, and refuses if that fails."""
    if reason := find_lack_of_operator(situation.view, situation.health):
        yield Obstacle(Refusal.MANAGED_ELSEWHERE, reason, MANUAL_REPLACEMENT_ADVICE)


def require_no_other_exchange(situation: Situation) -> Iterator[Obstacle]:
    leaving = [node.name for node in join_nodes(situation.view) if node.row and node.is_being_deleted]
    if leaving and situation.node.name not in leaving:
        hint = Advice("Finish that first:", format_exchange_command(situation.view, leaving[0]))
        yield Obstacle(Refusal.QUORUM_AT_RISK, f"the machine of {leaving[0]} is being deleted", hint)


def require_complete_control_plane(situation: Situation) -> Iterator[Obstacle]:
    size = decide_size(situation.view).intended
    if situation.view.last_platform.topology == "SingleReplica" or size == 1:
        reason = "a single-node cluster cannot get a second member"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Take a backup, and reinstall it.")
    elif situation.health.quorum.voters < size:
        yield Obstacle(Refusal.QUORUM_AT_RISK, "another node has no member", "Replace that node first.")


def require_ready_target(situation: Situation) -> Iterator[Obstacle]:
    """The Node of a voter beyond the minimum may have been deleted already."""
    api_node = situation.node.api_node
    has_extra_voter = situation.health.quorum.voters > decide_size(situation.view).minimum
    if not (api_node.ready if api_node else has_extra_voter):
        reason = "it has no Ready node, and every rollout would wait for that"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, cite_hint("Diagnose it", situation.diagnosis_hint))


def require_minimum_without_target(situation: Situation) -> Iterator[Obstacle]:
    view, minimum = situation.view, decide_size(situation.view).minimum
    members = (row.member for row in situation.health.members)
    remaining_count = count_node_members(
        member for member in members if member.id != situation.node.member_id
    )
    # The minimum is only known from the operator's resource.
    if not isinstance(view.last_platform.etcd_operator, EtcdOperatorFacts):
        hint = "Wait until the API answers." if view.api_configured else advise_on_missing_api(view)
        hint = Advice(
            hint, "Without an operator, run this yourself:", ShellCommand("etcdctl member remove ID")
        )
        yield Obstacle(Refusal.NO_API, "that requires the API and OpenShift's etcd operator", hint)
    elif remaining_count < minimum:
        reason = f"the control plane needs {minimum} voters, and has {remaining_count} without it"
        yield Obstacle(Refusal.QUORUM_AT_RISK, reason, "Replace or exchange it instead.")


def format_exchange_command(view: ClusterView, name: str) -> str:
    dry_run = view.hints.format_cli_command("replace", name, "--dry-run", "--exchange")
    if view.read_only:
        return dry_run
    return view.hints.choose_wording(f"{WriteKey.EXCHANGE.command} {name}", dry_run)
