"""Facts for a replacement plan: the applicable case, and the platform according to the API."""

import math
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from etcdtui.errors import EtcdTuiError, Forbidden, InvalidObject, NotAllowed, NotFound
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.control_plane_size import NEW_OBJECT_SECONDS, count_node_members, decide_size
from etcdtui.model.cluster.failure_evidence import is_own_host_responding
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.operators.operator_presence import (
    API_WAIT_ADVICE,
    MANUAL_REPLACEMENT_ADVICE,
    NO_OPERATOR_REASON,
)
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.view import READING_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift import machine_api, quorum_guard
from etcdtui.openshift.api_objects import (
    CLUSTER_VERSION_PATH,
    ETCD_PATH,
    NODES_PATH,
    parse_replicas,
    parse_version,
)
from etcdtui.openshift.csrs import V1_PATH
from etcdtui.openshift.json_values import text_at
from etcdtui.openshift.machine_api import (
    MACHINES_PATH,
    is_bare_metal,
    parse_machine,
)
from etcdtui.openshift.node_lists import fetch_control_plane_nodes
from etcdtui.openshift.operator_activity import parse_creation_time
from etcdtui.openshift.operators import build_secret_path, list_node_secret_names, parse_rollout
from etcdtui.openshift.releases import get_release_features
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from etcdtui.procedures.replace.bare_metal.survey import survey_bare_metal
from etcdtui.procedures.replace.decision import (
    MANIFEST,
    MachineReplacement,
    PlatformDecision,
    ReplacementCase,
)
from etcdtui.procedures.replace.exchange import refuse_unless_hook_holds
from etcdtui.procedures.replace.inventory import (
    ControlPlane,
    NodeInventory,
    take_inventory,
)
from etcdtui.procedures.replace.machine_provider import decide_machine
from etcdtui.procedures.replace.steps.operator_steps import fetch_uid, list_if_supported
from etcdtui.text import sanitize


def determine_case(view: ClusterView, node: ClusterNode) -> ReplacementCase:
    """Return the official documentation's case for the node's member. Raises NotAllowed if none applies."""
    assert node.row is not None
    member = node.row.member
    if blocker := find_blocker(list_obstacles(view, Action.CLEAN_UP_HOST, node)):
        raise NotAllowed(f"Cannot remove {member.label}: {blocker.reason}.", blocker.hint, code=blocker.code)
    if any(other.name == member.name and not other.ready for other in get_seen(view.platform.nodes, ())):
        return ReplacementCase.NOT_READY
    if is_own_host_responding(view, node.row):
        return ReplacementCase.CRASHING
    return ReplacementCase.MACHINE_GONE


def survey_platform(
    api: KubernetesApi,
    view: ClusterView,
    target: Member,
    case: ReplacementCase,
    claimed: Collection[str] = (),
    server: ServerChoice | None = None,
    *,
    retire: bool = False,
) -> tuple[PlatformDecision, NodeInventory]:
    """Query the API, and decide what is left to do there.

    ``claimed`` is as for ``take_inventory``. Raises NotAllowed if the API does not answer, shows no etcd
    operator, or would refuse a later step. With ``retire``, the node's place is given up.
    """
    name = target.name or "the missing node"
    try:
        etcd = _get_if_exists(api, ETCD_PATH)
        if etcd is None:
            raise NotAllowed(
                f"Cannot replace {name}: {NO_OPERATOR_REASON}.",
                MANUAL_REPLACEMENT_ADVICE,
                code=Refusal.MANAGED_ELSEWHERE,
            )
        plane = _read_control_plane(api, view, target, case)
        # The view may have been made before the operator's resource was read.
        plane = replace(plane, size=max(plane.size, parse_replicas(etcd)))
        if retire:
            plane = _shrink_control_plane(api, plane, target)
        inventory = take_inventory(
            plane, target, is_exchange=case is ReplacementCase.EXCHANGE, claimed=claimed
        )
        return _decide_with_operator(api, view, etcd, inventory, server, retire=retire), inventory
    except NotAllowed:
        raise
    except (Forbidden, InvalidObject) as exc:
        advice = exc.hint if isinstance(exc, Forbidden) else ""
        raise NotAllowed(
            f"Cannot replace {name} with this login. {exc.message} Nothing was changed.",
            advice or "Log in as a user with that permission. On a managed cluster, contact the provider.",
            code=Refusal.NO_ACCESS,
        ) from exc
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"Replacing {name} requires the API, which holds the quorum guard, the secrets and the "
            f"machine. {exc.message}",
            exc.hint or API_WAIT_ADVICE,
            code=Refusal.NO_API,
        ) from exc


def _read_control_plane(
    api: KubernetesApi, view: ClusterView, target: Member, case: ReplacementCase
) -> ControlPlane:
    try:
        documents = list_if_supported(api, MACHINES_PATH)
    except Forbidden:
        if case is not ReplacementCase.CRASHING:
            raise
        documents = ()  # a host that stays needs no access to Machines
    machines = [machine for machine in map(parse_machine, documents) if machine and machine.control_plane]
    members = [row.member for row in assess_cluster(view).health.members]
    nodes = fetch_control_plane_nodes(api.get_list)
    return ControlPlane(members, nodes, machines, decide_size(view).count_places(target.id), view.now)


def _shrink_control_plane(api: KubernetesApi, plane: ControlPlane, target: Member) -> ControlPlane:
    """Leave a place only for the other voters. Raises NotAllowed if a machine set would fill it again."""
    size = count_node_members(member for member in plane.members if member.id != target.id)
    documents = list_if_supported(api, machine_api.MACHINE_SETS_PATH) if plane.machines else ()
    for machine_set in filter(None, map(machine_api.parse_machine_set, documents)):
        if machine_set.active and machine_set.replicas > size:
            raise NotAllowed(
                f"Cannot retire {target.label}: the control plane machine set keeps {machine_set.replicas} "
                "machines, and would create another.",
                "Replace or exchange it instead, or delete the set first, which makes it inactive.",
                code=Refusal.MANAGED_ELSEWHERE,
            )
    return replace(plane, size=size)


def _decide_with_operator(
    api: KubernetesApi,
    view: ClusterView,
    etcd: Mapping[str, Any],
    inventory: NodeInventory,
    server: ServerChoice | None,
    *,
    retire: bool,
) -> PlatformDecision:
    """Decide on the quorum guard, the secrets and the host, and test the deletions in a dry run."""
    version = _get_if_exists(api, CLUSTER_VERSION_PATH)
    release = parse_version(version)[0] if version is not None else ""
    # The features of an unknown release are None and count as present: an unnecessary step does no harm.
    features = get_release_features(release)
    is_guard_off = quorum_guard.is_disabled(etcd)
    meets_guard = (
        features.has_quorum_guard is not False and inventory.needs_successor and not inventory.is_exchange
    )
    needs_guard_off = meets_guard and _is_guard_in_the_way(etcd, inventory)
    secrets = _fetch_old_secret_uids(api, inventory) if features.needs_secret_deletion is not False else {}
    unrelated_nodes = [host.node for host in inventory.unrelated if host.node]
    platform = PlatformDecision(
        operator=True,
        version=release,
        guard=needs_guard_off and not is_guard_off,
        keeps_guard=meets_guard and not needs_guard_off,
        enables_guard=is_guard_off,
        overrides=quorum_guard.get_overrides(etcd),
        secrets=secrets,
        may_keep_certificates=features.guard_keeps_certificates
        or (features.rollout_delays_certificates and not parse_rollout(etcd).is_complete),
        old_address=inventory.old.node.address if inventory.old.node else inventory.target.host_address,
        csrs=features.csr_path or V1_PATH,
        size=inventory.control_plane.size,
        lasting_size=min(inventory.control_plane.size, max(decide_size(view).intended, parse_replicas(etcd))),
        minimum_size=parse_replicas(etcd) or USUAL_NODE_COUNT,
        unrelated_nodes=tuple(host.name for host in inventory.unrelated),
        blocking_nodes={
            node.name: _fetch_node_uid(api, node) for node in unrelated_nodes if node.is_kubelet_silent
        },
        done=_list_reached_states(inventory, is_guard_off and needs_guard_off, retire=retire),
    )
    if not inventory.keeps_host:
        platform = _decide_host(api, inventory, _add_old_objects(api, view, inventory, platform), server)
    if platform.node_uid and inventory.old.node is None and features.needs_secret_deletion is not False:
        # The provider gives the present Node up after all, so its renewed secrets are of no use either.
        platform = replace(platform, secrets=fetch_secret_uids(api, inventory.name))
    template = inventory.template
    takes_server = not inventory.keeps_host and template is not None and is_bare_metal(template.document)
    if server not in (None, ServerChoice()) and not takes_server:
        raise NotAllowed(
            "This replacement needs no bare-metal host.", "Plan it without one.", code=Refusal.BAD_REQUEST
        )
    old_machine = inventory.old.machine
    if (
        inventory.is_exchange
        and old_machine
        and not platform.needs_power_off
        and (refusal := refuse_unless_hook_holds(old_machine, inventory.target))
    ):
        raise refusal
    for machine in filter(None, (platform.machine, *platform.failed_machines)):
        _dry_run_deletion(api, machine_api.build_machine_path(machine))
    if platform.node_uid:
        _dry_run_deletion(api, f"{NODES_PATH}/{inventory.name}")
    return platform


def _is_guard_in_the_way(etcd: Mapping[str, Any], inventory: NodeInventory) -> bool:
    """Only a new Node lifts the quorum guard, and a cluster of fewer than three never settles with it."""
    others = (member for member in inventory.control_plane.members if member.id != inventory.target.id)
    if count_node_members(others) + 1 < USUAL_NODE_COUNT:
        return True
    is_new = any(node.name == inventory.name and not node.current for node in parse_rollout(etcd).nodes)
    return inventory.keeps_host and not is_new


def _list_reached_states(inventory: NodeInventory, is_guard_off: bool, *, retire: bool) -> tuple[str, ...]:
    """Say what is there, not what was done: a node that lacks a member or a Machine may never have had it."""
    old, new, plane = inventory.old, inventory.new, inventory.control_plane
    is_replaced = not inventory.keeps_host
    has_machines = is_replaced and plane.has_machine_api
    states = {
        "no member": not inventory.has_member,
        "quorum guard off": is_guard_off,
        "no old Node": old.node is None and (new.node is None or new.name != inventory.name),
        "no old Machine": has_machines and old.machine is None,
        "old Machine is being deleted": has_machines and old.machine is not None and old.machine.deleting,
        "a new Machine": is_replaced and new.machine is not None,
        f"{sanitize(new.name)} registered": is_replaced and new.node is not None,
        "enough other voters": not inventory.needs_successor and not retire,
    }
    return tuple(state for state, is_reached in states.items() if is_reached)


def _add_old_objects(
    api: KubernetesApi, view: ClusterView, inventory: NodeInventory, base: PlatformDecision
) -> PlatformDecision:
    old, new = inventory.old, inventory.new
    host = view.find_host(inventory.name)
    is_reachable = host is not None and host.link.get_if_fresh(view.now, READING_MAX_AGE_SECONDS) is not None
    facts = host.facts.value if host and is_reachable else None
    return replace(
        base,
        node_uid=_fetch_node_uid(api, old.node) if old.node else "",
        machine=old.machine.name if old.machine else "",
        machine_uid=old.machine.uid if old.machine else "",
        failed_machines={
            machine.name: machine.uid for machine in inventory.failed_machines if not machine.deleting
        },
        failed_nodes={m.name: m.node for m in inventory.failed_machines if m.node and not m.deleting},
        existing_host=new.machine.name if new.machine else new.name,
        is_host_reinstalled=facts is not None
        and facts.has_host_access
        and not facts.has_backup_script
        and MANIFEST not in facts.manifests,
        needs_power_off=_needs_power_off(inventory),
    )


def _needs_power_off(inventory: NodeInventory) -> bool:
    """Return whether the old host is running, and deleting its Machine would not retire it in order."""
    old, plane = inventory.old, inventory.control_plane
    if not inventory.is_exchange and (old.node is None or not old.node.ready):
        return False
    if old.machine is None:
        return True
    has_hooks = plane.has_machine_api and any(machine.hooks for machine in plane.machines)  # from 4.11
    # A failed Machine has lost track of its host, and may have lost the addresses that the hook needs.
    return inventory.is_exchange and (not has_hooks or old.machine.phase is machine_api.MachinePhase.FAILED)


def _decide_host(
    api: KubernetesApi, inventory: NodeInventory, base: PlatformDecision, server: ServerChoice | None
) -> PlatformDecision:
    """Choose the provider of the new host, and add its decisions."""
    template = inventory.template
    if template is None or not (inventory.control_plane.has_machine_api or inventory.old.machine):
        return replace(base, rebuild=MachineReplacement.BY_HAND)
    if is_bare_metal(template.document):
        return survey_bare_metal(api, inventory, base, server)
    return decide_machine(api, inventory, template, base)


def _fetch_node_uid(api: KubernetesApi, node: NodeFacts) -> str:
    return fetch_uid(api, f"{NODES_PATH}/{node.name}")


def _dry_run_deletion(api: KubernetesApi, path: str) -> None:
    """Test a deletion in a dry run. Raises Forbidden or InvalidObject if the API would refuse it.

    An access review is not enough, because it does not see admission webhooks, such as those of ROSA.
    """
    try:
        api.delete(path, dry_run=True)
    except NotFound:
        return
    except InvalidObject as exc:
        # An old webhook may reject the dry run itself, which says nothing about the deletion.
        if "does not support dry run" not in exc.message:
            raise


def _fetch_old_secret_uids(api: KubernetesApi, inventory: NodeInventory) -> dict[str, str]:
    """Return the UIDs of the node's secrets, except those that were issued for its new member."""
    node = inventory.new.node
    renewed_after = math.inf
    if node and node.name == inventory.name and not inventory.has_member:
        renewed_after = max(node.changed_at or 0.0, inventory.control_plane.now - NEW_OBJECT_SECONDS)
    return fetch_secret_uids(api, inventory.name, renewed_after)


def fetch_secret_uids(api: KubernetesApi, node: str, renewed_after: float = math.inf) -> dict[str, str]:
    uids = {}
    for name in list_node_secret_names(node) if node else ():
        secret = _get_if_exists(api, build_secret_path(name))
        if secret is not None and (parse_creation_time(secret) or 0.0) < renewed_after:
            uids[name] = text_at(secret, "metadata", "uid")
    return uids


def _get_if_exists(api: KubernetesApi, path: str) -> dict[str, Any] | None:
    try:
        return api.get(path)
    except NotFound:
        return None
