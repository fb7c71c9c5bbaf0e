"""Decides how one node is replaced: its case, its platform and the hosts that run the commands."""

import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from typing import Protocol

from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.etcd.commands import ClientAccess, make_member_remove_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.operators.operator_presence import advise_on_missing_api
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.membership.members import Member
from etcdtui.model.obstacles.obstacle import Action
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    KubernetesApi,
)
from etcdtui.procedures.move_aside import can_move_data_out, is_data_mount_unknown
from etcdtui.procedures.obstacle_checks import (
    Intent,
)
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from etcdtui.procedures.replace.decision import (
    MANIFEST,
    NO_MEMBER_ID,
    MachineReplacement,
    PlannedCommand,
    PlatformDecision,
    ReplaceDecision,
    ReplacementCase,
)
from etcdtui.procedures.replace.inventory import NodeInventory
from etcdtui.procedures.replace.judgement import RemovalJudgement
from etcdtui.procedures.replace.steps.operator_steps import fetch_uid
from etcdtui.procedures.replace.steps.stop_etcd import find_alias
from etcdtui.procedures.replace.survey import determine_case, fetch_secret_uids, survey_platform


class UserChoices(Protocol):
    """The part of a ``ReplaceRequest`` that bears on one node."""

    @property
    def exchange(self) -> bool: ...
    @property
    def retire(self) -> bool: ...
    @property
    def server(self) -> ServerChoice | None: ...


def build_decision(
    request: UserChoices,
    context: PlanContext,
    node: ClusterNode,
    judgement: RemovalJudgement,
    claimed: Collection[str] = (),
) -> ReplaceDecision:
    """Decide how to remove or replace one node: the case, the platform's part, and the removal's command."""
    view, cluster, now = context.view, context.cluster, context.now
    member_list = view.members.value
    assert member_list is not None
    target = node.row.member if node.row else Member(NO_MEMBER_ID, node.name)
    case = _choose_case(request, view, node, judgement)
    if case in (ReplacementCase.SURPLUS, ReplacementCase.SUPERSEDED, ReplacementCase.UNSTARTED):
        platform = PlatformDecision(operator=view.last_platform.has_etcd_operator is True)
        if (
            platform.operator
            and case is ReplacementCase.UNSTARTED
            and node.api_node
            and node.api_node.is_kubelet_silent
        ):
            # The operator goes by the last status of that node's pod, and would add the member again.
            uid = fetch_uid(cluster.get_api_client(), f"{NODES_PATH}/{node.name}")
            platform = replace(platform, blocking_nodes={node.name: uid})
        if platform.operator and case is ReplacementCase.SURPLUS and not target.apart:
            with suppress(EtcdTuiError):  # the removal matters more than the secrets of its former node
                platform = replace(platform, secrets=fetch_secret_uids(cluster.get_api_client(), target.name))
    else:
        platform, inventory = survey_platform(
            _connect_to_api(cluster, view), view, target, case, claimed, request.server, retire=request.retire
        )
        if not inventory.needs_successor and not inventory.is_exchange:
            case = ReplacementCase.UNNEEDED
        if not inventory.has_member:
            target = _describe_removed_member(inventory)
    failed_ids = _list_failed_peers(view, target)
    if failed_ids and case in (ReplacementCase.SURPLUS, ReplacementCase.UNNEEDED):
        platform = replace(platform, secrets={}, kept_secrets=tuple(platform.secrets))
    other_members = [other for other in assess_cluster(view).health.members if other.member.id != target.id]
    urls = [
        other.member.client_urls[0] for other in other_members if other.is_voting and other.member.client_urls
    ]
    etcdctl_host, access = _choose_etcdctl_host(view, cluster, target)
    host = node.row.host if node.row else view.find_host(target.name)
    if host:
        member_host = host.name
    elif judgement.is_removal_only:
        member_host = ""
    else:
        member_host = target.name
    diagnosis = (
        assess_cluster(view).get_diagnosis(target.id) if node.row and not node.row.is_healthy else None
    )
    return ReplaceDecision(
        cluster_id=member_list.cluster_id,
        target=target,
        members=member_list.members,
        case=case,
        stamp=time.strftime("%Y-%m-%d_%H%M%S", time.localtime(now)),
        host=member_host,
        layout=cluster.get_layout(member_host),
        remove=PlannedCommand(etcdctl_host, make_member_remove_command(access, target.id, urls)),
        platform=platform,
        ailing=failed_ids,
        beside=can_move_data_out(view, member_host),
        is_mount_unknown=is_data_mount_unknown(view, member_host),
        hostname=find_alias(view, member_host, target.name),
        was_host_silent=host is not None and host.link.problem is not None,
        fault=diagnosis.summary if diagnosis else "",
        has_stopped_pod=case is ReplacementCase.REMOVED
        and platform.rebuild is MachineReplacement.NONE
        and _lacks_manifest(view, host),
    )


def _list_failed_peers(view: ClusterView, target: Member) -> tuple[int, ...]:
    obstacles = Intent(Action.ROLL_OUT, excused=(target.id,)).list_obstacles(view)
    return tuple(id_ for obstacle in obstacles if obstacle.is_blocking for id_ in obstacle.member_ids)


def _choose_case(
    request: UserChoices, view: ClusterView, node: ClusterNode, judgement: RemovalJudgement
) -> ReplacementCase:
    if node.row is None:
        return ReplacementCase.REMOVED
    member = node.row.member
    if request.exchange:
        return ReplacementCase.EXCHANGE
    if not judgement.is_removal_only:
        return determine_case(view, node)
    if (
        member.started
        and (node.machine or node.api_node)
        and view.last_platform.has_etcd_operator is not False
    ):
        return determine_case(view, node)  # its objects have to go, too
    if is_surplus_member(view, member):
        return ReplacementCase.SURPLUS
    return ReplacementCase.SUPERSEDED if member.started else ReplacementCase.UNSTARTED


def _describe_removed_member(inventory: NodeInventory) -> Member:
    """Return a stand-in with the name and address by which a new member on that host is recognised."""
    node = inventory.old.node or (inventory.new.node if inventory.new.name == inventory.name else None)
    if node is None or not node.address:
        return Member(NO_MEMBER_ID, inventory.name)
    address = f"[{node.address}]" if ":" in node.address else node.address
    return Member(NO_MEMBER_ID, inventory.name, (f"https://{address}:2380",))


def _lacks_manifest(view: ClusterView, host: HostView | None) -> bool:
    """Return whether the host is seen to have no manifest for etcd, so that its old data can be moved."""
    facts = get_seen(view.observe_host_files(host), None) if host else None
    return facts is not None and facts.has_backup_script and MANIFEST not in facts.manifests


def _choose_etcdctl_host(
    view: ClusterView, cluster: ClusterAccess, target: Member
) -> tuple[str, ClientAccess]:
    """Choose a host for etcdctl other than the member's own. Raises NotAllowed."""
    member_host = view.find_member_host(target)
    try:
        return cluster.find_etcdctl(member_host.name if member_host else "")
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"No host can run the removal of {target.label}: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc


def _connect_to_api(cluster: ClusterAccess, view: ClusterView) -> KubernetesApi:
    """Raises NotAllowed if no API is configured, or it cannot be reached."""
    try:
        return cluster.get_api_client()
    except ConfigError as exc:
        raise NotAllowed(
            "A replacement requires the API, because OpenShift's etcd operator adds the members.",
            advise_on_missing_api(view),
            code=Refusal.NO_API,
        ) from exc
    except EtcdTuiError as exc:
        raise NotAllowed(f"Planning requires the API: {exc.message}", exc.hint, code=Refusal.NO_API) from exc
