"""Repairs that get etcd started: start the kubelet, stop a hung container, move the manifest back."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift.api_objects import ETCD
from etcdtui.openshift.host import repair_scripts as scripts
from etcdtui.openshift.operators import parse_rollout
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.procedure import Check, ClusterAccess, Gate, Goal, HostCommand, Step
from etcdtui.procedures.repair import member_checks as checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal

COMES = 120.0  # seconds; long, because the host is slow to release etcd's ports


# -- the kubelet


def decide_kubelet(world: ClusterAccess, probe: Probe, decided: RepairDecision) -> RepairDecision:
    stopped = probe.own is not None and probe.own.kubelet in ("inactive", "failed")
    return replace(decided, argv=scripts.start_kubelet(decided.layout, running=not stopped))


def kubelet_steps(decided: RepairDecision) -> tuple[Step, ...]:
    return _act(
        decided,
        "start",
        f"Start the kubelet on {decided.host}",
        "The kubelet starts etcd's container from the static pod manifest. Running containers are not "
        "affected.",
        _ask(decided, f"Start the kubelet on {decided.host}?", "Start it"),
        "its kubelet was started",
    )


# -- a container that hangs


def decide_container(world: ClusterAccess, probe: Probe, decided: RepairDecision) -> RepairDecision:
    """Decide to stop etcd's container. Raises NotAllowed if it has exited, or if quorum may depend on it."""
    container = probe.own.container if probe.own else None
    if container is None or not container.running:
        raise NotAllowed(
            f"No running etcd container was found on {decided.host}.",
            "Diagnose the member again, then plan the repair.",
            code=Refusal.STATE_CHANGED,
        )
    quorum = checks.spared(world.view(), decided.member, decided.cause)
    if not quorum.allowed:
        raise NotAllowed(quorum.reason, code=quorum.code)
    argv = scripts.end_container(decided.layout, container.id, frozen=decided.cause is Cause.FROZEN)
    return replace(decided, argv=argv, container=container.id)


def container_steps(decided: RepairDecision) -> tuple[Step, ...]:
    return _act(
        decided,
        "end",
        f"Stop etcd's container on {decided.host}",
        "Its process is not responding. The kubelet starts a new one with the same data.",
        _ask(
            decided,
            f"Stop etcd's container on {decided.host}? The kubelet restarts it.",
            "Stop the container",
        ),
        "etcd's container was stopped",
        checks.quorum_without(decided),
    )


# -- a static pod manifest that was moved away


def decide_manifest(world: ClusterAccess, probe: Probe, decided: RepairDecision) -> RepairDecision:
    """Decide which copy of the manifest to move back. Raises NotAllowed if none is found."""
    if probe.own is not None and probe.own.whole:
        state = checks.host_state(world, decided)
        source = state.best.path if state and state.best else ""
    else:
        source = _find_installed_manifest(world, decided)
    if not source:
        raise NotAllowed(
            f"No static pod manifest for etcd was found on {decided.host}.",
            "Find out who moved it, or force an etcd redeployment so that the operator writes a new one.",
            code=Refusal.NO_REPAIR,
        )
    listed = checks.in_member_list(decided)(world).allowed
    argv = scripts.put_back(decided.layout, source)
    return replace(decided, argv=argv, source=source, listed=listed)


def _find_installed_manifest(world: ClusterAccess, decided: RepairDecision) -> str:
    """Return the manifest path of the revision that the operator reports for the node, or "" if unknown."""
    for node in parse_rollout(world.objects().get(ETCD)).nodes:
        if node.name == decided.name and node.current:
            return f"{decided.layout.at(decided.layout.resources)}/etcd-pod-{node.current}/{scripts.MANIFEST}"
    return ""


def manifest_steps(decided: RepairDecision) -> tuple[Step, ...]:
    """Return the step that copies the manifest back.

    Unless a quorum lists the member, the user must type its name: a restore may be running, and etcd must not
    start with old data during a restore.
    """
    asked = _ask(
        decided,
        f"Put etcd's manifest back on {decided.host}? First find out who removed it, and why.",
        "Put it back",
        ("From", decided.source),
    )
    if not decided.listed:
        prompt = (
            f"Make sure that no restore is running: {decided.name} would start with its old data. Type "
            f"{decided.name} to put its manifest back."
        )
        asked = replace(asked, kind=GateKind.PHRASE, phrase=decided.name, prompt=prompt)
    return _act(
        decided,
        "manifest",
        f"Put the manifest back on {decided.host}",
        f"The kubelet runs every manifest in its manifests directory. {decided.source} is copied "
        "there, and the original is kept.",
        asked,
        "etcd's static pod manifest was copied back",
        *((checks.in_member_list(decided),) if decided.listed else ()),
    )


def _ask(decided: RepairDecision, prompt: str, action: str, *facts: tuple[str, str]) -> Gate:
    return Gate(GateKind.CONFIRM, prompt=prompt, facts=(("Cause", decided.what), *facts), action=action)


def _act(
    decided: RepairDecision, key: str, title: str, why: str, gate: Gate, change: str, *before: Check
) -> tuple[Step, ...]:
    """Return the single step that runs the repair command, with ``extra_checks`` added to its prechecks."""
    step = Step(
        key=key,
        title=title,
        why=why,
        action=HostCommand(decided.argv, timeout=60.0),
        host=decided.host,
        gate=gate,
        prechecks=(checks.undisturbed(decided), checks.still(decided), *before),
        already_done=checks.container_runs(decided),
        verify=Goal(checks.container_runs(decided), COMES, usual_seconds=60.0),
        skippable=False,
        estimate=30.0,
        changes=(Change(change, host=decided.host),),
    )
    return (step,)
