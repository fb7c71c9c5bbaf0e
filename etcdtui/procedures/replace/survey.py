"""Facts for a replacement plan: the applicable case, and the platform according to the API."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.errors import EtcdTuiError, Forbidden, Invalid, NotAllowed, NotFound
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.view import FRESH, FRESH_API, ClusterView
from etcdtui.model.diagnosis.replaced_machine import stranger
from etcdtui.model.members import Member
from etcdtui.openshift import machines as machine_api
from etcdtui.openshift import quorum_guard as guard
from etcdtui.openshift.api_objects import ETCD, NODES, VERSION, parse_version
from etcdtui.openshift.csrs import V1
from etcdtui.openshift.machines import MACHINE_SETS, MACHINES, is_bare_metal, of_node, set_active, successor
from etcdtui.openshift.operators import secret_names, secret_path
from etcdtui.openshift.releases import recognise
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.replace.decision import Case, MachineReplacement, Platform
from etcdtui.refusals import Refusal
from etcdtui.text import clean


def case_of(view: ClusterView, target: Member) -> Case:
    """Return the case of the official documentation that applies. Raises NotAllowed if none does."""
    row = judge(view).member(target.id)
    host = row.host if row else None
    facts = view.api.current(view.now, FRESH_API)
    node = next((n for n in facts.nodes if n.name == target.name), None) if facts else None
    there = host.facts.value.hostname if host is not None and host.facts.value is not None else ""
    other = stranger(judge(view), row, there) if row is not None else ""
    if host is not None and not other and host.link.current(view.now, FRESH) is not None:
        if node is not None and not node.ready:
            return Case.NOT_READY
        return Case.CRASHING
    if facts is None or node is None:
        return Case.GONE
    if not node.ready:
        return Case.NOT_READY
    if other:
        raise NotAllowed(
            f"The node {target.name} is Ready, so its etcd must be stopped first. But the host that answers "
            f"SSH at its address calls itself {clean(other, 100)}, so it may be another machine.",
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


def bare_metal(target: Member, machine: str) -> NotAllowed:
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


def look(
    api: KubernetesApi | None, view: ClusterView, target: Member, case: Case, taken: Sequence[str] = ()
) -> Platform:
    """Query the API for the facts about the platform that the plan needs.

    ``api`` is None if none is configured. ``reserved_machine_names`` belong to machines that this procedure
    creates earlier. Raises NotAllowed if the API does not answer, or would refuse a later step.
    """
    if api is None:
        return Platform(
            rebuild=MachineReplacement.STAYS if case is Case.CRASHING else MachineReplacement.BY_HAND
        )
    try:
        return _look(api, target, case, taken)
    except NotAllowed:
        raise
    except (Forbidden, Invalid) as exc:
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


def _look(api: KubernetesApi, target: Member, case: Case, taken: Sequence[str]) -> Platform:
    etcd = _object(api, ETCD)
    if etcd is None:  # Kubernetes without OpenShift's operator
        return Platform(
            rebuild=MachineReplacement.STAYS if case is Case.CRASHING else MachineReplacement.BY_HAND
        )
    version = _object(api, VERSION)
    release = parse_version(version)[0] if version is not None else ""
    era = recognise(release)  # an unknown release is treated as new: an unnecessary step does no harm
    spec = etcd.get("spec")
    secrets = _secrets(api, target.name) if era.secrets is not False and target.name else {}
    base = Platform(
        operator=True,
        version=release,
        guard=era.guard is not False and not guard.is_off(etcd),
        overrides=spec.get("unsupportedConfigOverrides") if isinstance(spec, dict) else None,
        secrets=secrets,
        csrs=era.csrs or V1,
    )
    if case is Case.CRASHING:
        return base
    node_path = f"{NODES}/{target.name}"
    node = _object(api, node_path)
    platform = _machine(api, replace(base, node_uid=_uid(node) if node else ""), target, taken)
    if platform.machine:
        _try_deletion(api, machine_api.path(platform.machine))
    if node:
        _try_deletion(api, node_path)
    return platform


def _try_deletion(api: KubernetesApi, path: str) -> None:
    """Delete in a dry run, because an access review does not see admission webhooks, such as those of ROSA.
    Raises Forbidden or Invalid."""
    try:
        api.delete(path, dry=True)
    except NotFound:
        return
    except Invalid as exc:
        # An old webhook may reject the dry run itself, which says nothing about the deletion.
        if "does not support dry run" not in exc.message:
            raise


def _secrets(api: KubernetesApi, node: str) -> dict[str, str]:
    found = {}
    for name in secret_names(node):
        made = _object(api, secret_path(name))
        if made is not None:
            found[name] = _uid(made)
    return found


def _machine(api: KubernetesApi, base: Platform, target: Member, taken: Sequence[str]) -> Platform:
    machines = _list(api, MACHINES)
    mine = of_node(machines, target.name)
    if mine is None:
        return replace(base, rebuild=MachineReplacement.BY_HAND)
    name = str(mine["metadata"]["name"])
    if is_bare_metal(mine):
        raise bare_metal(target, name)
    held = replace(base, machine=name, machine_uid=_uid(mine))
    if set_active(_list(api, MACHINE_SETS)):
        return replace(held, rebuild=MachineReplacement.MACHINE_SET)
    names = [*taken, *(str(m["metadata"]["name"]) for m in machines)]
    return replace(held, rebuild=MachineReplacement.MACHINE, successor=successor(mine, names))


def _object(api: KubernetesApi, path: str) -> dict[str, Any] | None:
    try:
        return api.get(path)
    except NotFound:
        return None


def _list(api: KubernetesApi, path: str) -> Sequence[dict[str, Any]]:
    try:
        return api.get_list(path)
    except NotFound:
        return ()


def _uid(document: Mapping[str, Any]) -> str:
    meta = document.get("metadata")
    return str(meta.get("uid") or "") if isinstance(meta, dict) else ""
