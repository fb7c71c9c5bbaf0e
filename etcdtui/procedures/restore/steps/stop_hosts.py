"""Stops the other hosts and moves their data away; an unreachable host must be confirmed as off."""

from __future__ import annotations

from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Check, Gate, Goal, HostCommand, Step, StepContext
from etcdtui.procedures.move_aside import move, stays_within
from etcdtui.procedures.restore.decision import ANSWERS, MAY_ANSWER, Master, RestoreTargets
from etcdtui.procedures.restore.host_state import (
    containers_of,
    data_is_away,
    one_mount,
    pod_stopped,
    right_host,
    silent,
    state_of,
)
from etcdtui.procedures.restore.steps.moved_files import data_moved, manifest_moved
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import listed

PATIENCE = {"etcd": 120.0, "kube-apiserver": 300.0}
"""Seconds for the kubelet to stop a pod. etcdctl takes half a minute, and the API server two minutes."""
OTHERS = 90.0
USUAL = {"etcd": 40.0, "etcdctl": 40.0, "kube-apiserver": 150.0}
"""The usual seconds until a container has stopped. etcd took about 30 on a busy host."""
USUAL_OTHERS = 40.0
ESTIMATE = {"etcd": 35.0, "kube-apiserver": 130.0}
"""Seconds to stop a pod, including the kubelet's delay."""
ESTIMATE_OTHERS = 15.0
EMPTY_FOLDER = "A new member must start with an empty data directory."

WAYS_OUT = (
    "Keep waiting, read its log on {host} (sudo crictl logs ID), or stop it there (sudo crictl stop ID), "
    "which loses no data."
)


def usual(container: str) -> float:
    """Return how many seconds a container usually takes to stop."""
    return USUAL.get(container, USUAL_OTHERS)


def off_steps(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return a step for each unreachable host, in which the user confirms that it is powered off."""
    return tuple(
        Step(
            key=f"off {master.host}",
            title=f"Confirm that {master.host} is off",
            why=f"{master.host} is unreachable. If etcd still ran there, it would form a second cluster.",
            host=master.host,
            gate=Gate(
                GateKind.PHRASE,
                f"{master.host} is off",
                f"Is {master.host} powered off? Check its console. It must stay off until it is rebuilt.",
                action="Confirm",
            ),
            prechecks=(silent(decided, master),),
            skippable=False,
        )
        for master in decided.off
    )


def stop_steps(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that stop all other hosts, one at a time."""
    steps = (step for m in decided.reached for step in stop_host(decided, m, *list_stop_checks(decided, m)))
    return (goes_down(decided, "etcd and the API"), *steps)


def everywhere(decided: RestoreTargets) -> str:
    """Return the affected hosts as text: the others, then the recovery host."""
    return listed([m.host for m in (*decided.reached, decided.recovery)])


def begin(title: str, why: str, gate: Gate, *prechecks: Check) -> Step:
    """Return a step that only asks for confirmation.

    It is a separate step because a step whose work is already done would skip its gate.
    """
    return Step(key="begin", title=title, why=why, gate=gate, prechecks=prechecks, skippable=False)


def goes_down(decided: RestoreTargets, stopped: str) -> Step:
    """Return the confirmation before anything is stopped, even if only on the recovery host.

    ``components`` names what is stopped.
    """
    name = decided.cluster
    if may_answer(decided):
        state = f"{name} will be down until the restore is complete."
    else:
        state = f"{name} has already lost quorum."
    gate = Gate(
        GateKind.PHRASE,
        decided.named,
        f"Stop {stopped} on {everywhere(decided)}? All data is kept.",
        facts=(("Down", f"until {decided.what} is done"),),
        action="Stop",
    )
    return begin(f"Confirm stopping {decided.named}", state, gate, still_lost(decided))


def may_answer(decided: RestoreTargets) -> bool:
    """Return whether the cluster had, or may have had, quorum at planning time.

    If so, the user accepted that risk by typing a phrase.
    """
    return any(ack.key in (ANSWERS, MAY_ANSWER) for ack in decided.accept)


@precheck(Refusal.CLUSTER_RUNS)
def still_lost(world: StepContext, decided: RestoreTargets, *, begun: bool = False) -> CheckResult:
    """Check that quorum has not returned since planning, or that the user accepted restoring a working
    cluster.

    With ``stopping_started``, other hosts are already stopped, so an unknown quorum passes too.
    """
    health = judge(world.view())
    if health.level is Level.NO_QUORUM:
        return CheckResult(True, f"etcd has no quorum. {health.sentence}")
    if may_answer(decided):
        return CheckResult(True, f"You accepted that {decided.cluster} may have quorum. {health.sentence}")
    if health.level is Level.UNKNOWN and begun:
        return CheckResult(True, f"Quorum is unknown. {health.sentence}")
    if health.level is Level.UNKNOWN:
        return CheckResult(
            False,
            "Quorum was lost when this was planned, but its state is unknown now: "
            f"{health.sentence} Check the cluster, then plan again.",
        )
    return CheckResult(
        False,
        f"Quorum has returned, so nothing {'more ' if begun else ''}will be stopped. {health.sentence} Plan "
        "again if a restore is still needed.",
    )


def list_stop_checks(decision: RestoreTargets, master: Master) -> tuple[Check, ...]:
    return may_stop(decision, master), check_no_installer(decision, master)


def may_stop(decided: RestoreTargets, master: Master) -> Check:
    """Return the last check before etcd on a host is stopped.

    After a crash and a resume, hours may have passed since the confirmation, and the cluster may be working
    again.
    """
    first = master.host == (*decided.reached, decided.recovery)[0].host
    lost = still_lost(decided, begun=not first)

    def check(world: StepContext) -> CheckResult:
        if master.manifest("etcd") not in state_of(decided, master, world).manifests:
            return CheckResult(True, f"etcd on {master.host} is already stopping: its manifest is gone.")
        return lost(world)

    return check


def stop_host(decided: RestoreTargets, master: Master, *first: Check, why: str = EMPTY_FOLDER) -> list[Step]:
    """Return the steps that stop one host's pods in the documented order, then move its data away.

    ``first_prechecks`` run right before the first pod is stopped. ``why`` explains why the data is moved.
    """
    first_pod, *other_pods = decided.pods
    return [
        stop_pod(decided, master, first_pod, *first),
        *(stop_pod(decided, master, pod) for pod in other_pods),
        move_data(decided, master, why),
    ]


def move_data(decided: RestoreTargets, master: Master, why: str = EMPTY_FOLDER) -> Step:
    """Return the step that moves the data away, once nothing is using it."""
    kept, within, later = decided.data_aside(master), "", ""
    if master.host not in decided.beside:
        within = f" {stays_within(master.host, master.layout)}"
        later = master.layout.old_data(f"restore-{decided.stamp}")  # where :leftovers moves it
    return Step(
        key=f"aside {master.host}",
        title=f"Move the data of {master.host}",
        why=f"{why}{within}",
        action=HostCommand((*master.layout.sudo, "mv", "-n", "-T", "--", master.data, kept)),
        host=master.host,
        prechecks=(
            right_host(master),
            *(pod_stopped(decided, master, p) for p in decided.pods),
            one_mount(decided, master),
        ),
        already_done=data_is_away(decided, master),
        verify=Goal(data_is_away(decided, master)),
        skippable=False,
        estimate=1.0,
        changes=(data_moved(master, kept, later=later),),
    )


def stop_pod(decided: RestoreTargets, master: Master, pod: str, *also: Check) -> Step:
    """Return the step that stops a pod by moving its manifest away, after running ``extra_checks``."""
    aside = decided.manifest_aside(master, pod)
    stopped = pod_stopped(decided, master, pod)
    return Step(
        key=f"stop {pod} {master.host}",
        title=f"Stop {pod} on {master.host}",
        why="The kubelet stops a pod whose manifest is moved away.",
        action=HostCommand(move(master.layout.sudo, master.manifest(pod), aside)),
        host=master.host,
        prechecks=(right_host(master), *also),
        already_done=stopped,
        verify=Goal(
            stopped,
            PATIENCE.get(pod, OTHERS),
            usual_seconds=max(usual(name) for name in (pod, *containers_of(decided, pod))),
            alternatives=WAYS_OUT.format(host=master.host),
        ),
        skippable=False,
        estimate=ESTIMATE.get(pod, ESTIMATE_OTHERS),
        changes=(manifest_moved(master, pod, aside),),
    )
