"""Facts for a replacement plan: the applicable case, and the platform according to the API."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.errors import EtcdTuiError, Forbidden, InvalidObject, NotAllowed, NotFound
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.replaced_machine import find_unexpected_hostname
from etcdtui.model.cluster.view import API_MAX_AGE_SECONDS, READING_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.openshift import machine_api, quorum_guard
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, ETCD_PATH, NODES_PATH, parse_version
from etcdtui.openshift.csrs import V1_PATH
from etcdtui.openshift.machine_api import (
    MACHINE_SETS_PATH,
    MACHINES_PATH,
    build_replacement_manifest,
    find_machine_of_node,
    has_active_machine_set,
    is_bare_metal,
)
from etcdtui.openshift.operators import build_secret_path, list_node_secret_names
from etcdtui.openshift.releases import get_release_features
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.replace.decision import MachineReplacement, PlatformDecision, ReplacementCase
from etcdtui.text import sanitize


def determine_case(view: ClusterView, target: Member) -> ReplacementCase:
    """Return the case of the official documentation that applies. Raises NotAllowed if none does."""
    row = assess_cluster(view).health.find_member(target.id)
    host = row.host if row else None
    facts = view.api.get_if_fresh(view.now, API_MAX_AGE_SECONDS)
    nodes = facts.nodes if facts else ()
    node = next((candidate for candidate in nodes if candidate.name == target.name), None)
    hostname = host.facts.value.hostname if host is not None and host.facts.value is not None else ""
    foreign_hostname = (
        find_unexpected_hostname(assess_cluster(view).health, row, hostname) if row is not None else ""
    )
    own_host_answers = (
        host is not None
        and not foreign_hostname
        and host.link.get_if_fresh(view.now, READING_MAX_AGE_SECONDS) is not None
    )
    if own_host_answers:
        if node is not None and not node.ready:
            return ReplacementCase.NOT_READY
        return ReplacementCase.CRASHING
    if facts is None or node is None:
        return ReplacementCase.MACHINE_GONE
    if not node.ready:
        return ReplacementCase.NOT_READY
    if foreign_hostname:
        raise NotAllowed(
            f"The node {target.name} is Ready, so its etcd must be stopped first. But the host that answers "
            f"SSH at its address calls itself {sanitize(foreign_hostname, 100)}, "
            "so it may be another machine.",
            f"Find out which of them is {target.name}, then start again.",
            code=Refusal.NO_HOST,
        )
    reason = f": {host.link.problem.message}" if host and host.link.problem else "."
    raise NotAllowed(
        f"The node {target.name} is Ready, so its etcd must be stopped first, but it cannot be "
        f"reached by SSH{reason}",
        f"Make {target.name} reachable by SSH, then start again.",
        code=Refusal.NO_HOST,
    )


def make_bare_metal_refusal(target: Member, machine: str) -> NotAllowed:
    """Return the refusal for bare metal, where a new Machine gets no host until one is registered.

    It is raised before anything is deleted.
    """
    return NotAllowed(
        f"Cannot replace {target.label}: it runs on bare metal, and a new Machine gets no host until you "
        "register one. Nothing was changed.",
        "If the hardware can be repaired, repair it and start it. Otherwise follow OpenShift's "
        "documentation, “Replacing an unhealthy bare metal etcd member whose machine is not running or whose "
        f"node is not ready”: it removes the member ({target.hex_id}), deletes the Machine {machine} and its "
        "BareMetalHost, registers the new host with its BMC secret, and only then creates the new Machine.",
        code=Refusal.NO_REPAIR,
    )


def survey_platform(
    api: KubernetesApi | None,
    view: ClusterView,
    target: Member,
    case: ReplacementCase,
    reserved_machine_names: Sequence[str] = (),
) -> PlatformDecision:
    """Query the API for the facts about the platform that the plan needs.

    ``api`` is None if none is configured. ``reserved_machine_names`` belong to machines that this procedure
    creates earlier. Raises NotAllowed if the API does not answer, or would refuse a later step.
    """
    if api is None:
        return _decide_without_operator(case)
    try:
        return _query_platform(api, target, case, reserved_machine_names)
    except NotAllowed:
        raise
    except (Forbidden, InvalidObject) as exc:
        advice = exc.hint if isinstance(exc, Forbidden) else ""
        raise NotAllowed(
            f"Cannot replace {target.label} with this login. {exc.message} Nothing was changed.",
            advice or "Log in as a user with that permission. On a managed cluster, contact the provider.",
            code=Refusal.NO_ACCESS,
        ) from exc
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"Replacing {target.label} requires the API, which holds the quorum guard, the secrets and the "
            f"machine. {exc.message}",
            exc.hint or "Wait until the API answers. As long as quorum holds, waiting does no harm.",
            code=Refusal.NO_API,
        ) from exc


def _decide_without_operator(case: ReplacementCase) -> PlatformDecision:
    """Keep the host if only its etcd is failing. Otherwise the user rebuilds it."""
    if case is ReplacementCase.CRASHING:
        return PlatformDecision(rebuild=MachineReplacement.NONE)
    return PlatformDecision(rebuild=MachineReplacement.BY_HAND)


def _query_platform(
    api: KubernetesApi, target: Member, case: ReplacementCase, reserved_machine_names: Sequence[str]
) -> PlatformDecision:
    """Read the release, quorum guard, secrets, Node and Machine, and test the deletions in a dry run."""
    etcd = _get_if_exists(api, ETCD_PATH)
    if etcd is None:  # Kubernetes without OpenShift's operator
        return _decide_without_operator(case)
    version = _get_if_exists(api, CLUSTER_VERSION_PATH)
    release = parse_version(version)[0] if version is not None else ""
    # The features of an unknown release are None and count as present: an unnecessary step does no harm.
    features = get_release_features(release)
    spec = etcd.get("spec")
    secrets: dict[str, str] = {}
    if features.needs_secret_deletion is not False and target.name:
        secrets = _fetch_secret_uids(api, target.name)
    base = PlatformDecision(
        operator=True,
        version=release,
        guard=features.has_quorum_guard is not False and not quorum_guard.is_disabled(etcd),
        overrides=spec.get("unsupportedConfigOverrides") if isinstance(spec, dict) else None,
        secrets=secrets,
        csrs=features.csr_path or V1_PATH,
    )
    if case is ReplacementCase.CRASHING:
        return base
    node_path = f"{NODES_PATH}/{target.name}"
    node = _get_if_exists(api, node_path)
    node_uid = _get_uid(node) if node else ""
    platform = _add_machine_decision(api, replace(base, node_uid=node_uid), target, reserved_machine_names)
    if platform.machine:
        _dry_run_deletion(api, machine_api.build_machine_path(platform.machine))
    if node:
        _dry_run_deletion(api, node_path)
    return platform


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


def _fetch_secret_uids(api: KubernetesApi, node: str) -> dict[str, str]:
    uids = {}
    for name in list_node_secret_names(node):
        secret = _get_if_exists(api, build_secret_path(name))
        if secret is not None:
            uids[name] = _get_uid(secret)
    return uids


def _add_machine_decision(
    api: KubernetesApi, base: PlatformDecision, target: Member, reserved_machine_names: Sequence[str]
) -> PlatformDecision:
    """Add how the machine is replaced: by hand, by the machine set, or by a copy. Refuses bare metal."""
    machines = _list_if_supported(api, MACHINES_PATH)
    old_machine = find_machine_of_node(machines, target.name)
    if old_machine is None:
        return replace(base, rebuild=MachineReplacement.BY_HAND)
    name = str(old_machine["metadata"]["name"])
    if is_bare_metal(old_machine):
        raise make_bare_metal_refusal(target, name)
    with_machine = replace(base, machine=name, machine_uid=_get_uid(old_machine))
    if has_active_machine_set(_list_if_supported(api, MACHINE_SETS_PATH)):
        return replace(with_machine, rebuild=MachineReplacement.MACHINE_SET)
    names = [*reserved_machine_names, *(str(machine["metadata"]["name"]) for machine in machines)]
    return replace(
        with_machine,
        rebuild=MachineReplacement.MACHINE_API,
        successor=build_replacement_manifest(old_machine, names),
    )


def _get_if_exists(api: KubernetesApi, path: str) -> dict[str, Any] | None:
    try:
        return api.get(path)
    except NotFound:
        return None


def _list_if_supported(api: KubernetesApi, path: str) -> Sequence[dict[str, Any]]:
    try:
        return api.get_list(path)
    except NotFound:
        return ()


def _get_uid(document: Mapping[str, Any]) -> str:
    meta = document.get("metadata")
    return str(meta.get("uid") or "") if isinstance(meta, dict) else ""
