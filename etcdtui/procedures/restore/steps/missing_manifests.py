"""Starts the static pods that the script left stopped.

In some 4.x releases, cluster-restore.sh restarts pods from a list that it never fills. Only etcd comes up
then, and the API stays down.
"""

from __future__ import annotations

from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Step, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.host_state import HostState, right_host, state_of
from etcdtui.procedures.states import GateKind
from etcdtui.shell import script
from etcdtui.text import listed

_START = script("restore/start_pods")


def started_step(decided: RestoreTargets) -> Step:
    """Return the step that copies missing manifests back.

    It neither prompts nor runs a command if every manifest exists, which is the usual case.
    """
    recovery, host = decided.recovery, decided.recovery.host
    folder = recovery.layout.at(recovery.layout.manifests)
    pods = decided.pods[1:]
    return Step(
        key="manifests",
        title="Start the other pods",
        why=f"Some releases of the script leave their manifests in {decided.moved_manifests}.",
        action=HostCommand(
            (
                *(*recovery.layout.sudo, "sh", "-c", _START, "etcdtui-start"),
                *(decided.moved_manifests, folder, *(f"{pod}-pod.yaml" for pod in pods)),
            )
        ),
        host=host,
        gate=Gate(GateKind.CONFIRM, prompt="You are asked only if a manifest is missing."),
        ask=lambda world: _gate(decided, state_of(decided, recovery, world)),
        prechecks=(right_host(recovery),),
        already_done=started(decided),
        verify=Goal(
            started(decided),
            10.0,
            alternatives=f"Compare {folder} with {decided.moved_manifests} on {host}, "
            "and copy what is missing.",
        ),
        estimate=5.0,
        changes=(Change(f"missing manifests were copied back to {folder}", host=host),),
    )


def _gate(decided: RestoreTargets, state: HostState) -> Gate:
    missing = unstarted(decided, state)
    return Gate(
        GateKind.CONFIRM,
        prompt=f"The script did not start {listed(missing)}. Copy "
        f"{'its manifest' if len(missing) == 1 else 'their manifests'} back on {decided.recovery.host}?",
    )


def unstarted(decided: RestoreTargets, state: HostState) -> list[str]:
    """List the pods that the script stopped but did not restart."""
    return [pod for pod in decided.pods[1:] if decided.recovery.manifest(pod) not in state.manifests]


@deferred
def started(world: StepContext, decided: RestoreTargets) -> CheckResult:
    """Check that every manifest is in the directory that the recovery host's kubelet reads."""
    state = state_of(decided, decided.recovery, world)
    missing = unstarted(decided, state)
    host = decided.recovery.host
    if not missing:
        return CheckResult(True, f"The manifests of {listed(decided.pods[1:])} are present on {host}.")
    gone = [pod for pod in missing if decided.stopped_manifest(pod) not in state.aside]
    if gone:
        return CheckResult(
            False,
            f"On {host}, there is no manifest for {listed(gone)}, not even in {decided.moved_manifests}.",
        )
    have, lies = ("has", "it is") if len(missing) == 1 else ("have", "they are")
    return CheckResult(
        False,
        f"On {host}, {listed(missing)} {have} no manifest; {lies} still in {decided.moved_manifests}.",
    )
