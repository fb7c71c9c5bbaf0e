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
"""Seconds for the kubelet to end the containers: etcdctl takes half a minute, the API server two."""
OTHERS = 90.0
USUAL = {"etcd": 40.0, "etcdctl": 40.0, "kube-apiserver": 150.0}
"""Usual seconds until a container has ended. etcd took about 30 on a busy host."""
USUAL_OTHERS = 40.0
ESTIMATE = {"etcd": 35.0, "kube-apiserver": 130.0}
"""Seconds to stop a pod, including the kubelet's delay."""
ESTIMATE_OTHERS = 15.0
EMPTY_FOLDER = "A new member must begin with an empty folder."

WAYS_OUT = (
    "Keep waiting, read its log on {host} (sudo crictl logs ID), or stop it there (sudo crictl stop ID): no "
    "data is lost by that."
)


def usual(container: str) -> float:
    """Usual seconds until a container has ended."""
    return USUAL.get(container, USUAL_OTHERS)


def off_steps(decided: RestoreTargets) -> tuple[Step, ...]:
    """A confirmation for each unreachable host that it is powered off."""
    return tuple(
        Step(
            key=f"off {master.host}",
            title=f"Confirm that {master.host} is off",
            why=f"{master.host} is unreachable: an etcd still running there would form a second cluster.",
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
    """Stop all other hosts, one after another."""
    steps = (step for m in decided.reached for step in stop_host(decided, m, *list_stop_checks(decided, m)))
    return (goes_down(decided, "etcd and the API"), *steps)


def everywhere(decided: RestoreTargets) -> str:
    """The affected hosts in words: the others, then the recovery host."""
    return listed([m.host for m in (*decided.reached, decided.recovery)])


def begin(title: str, why: str, gate: Gate, *prechecks: Check) -> Step:
    """A separate step for the question: a step whose work is already done would skip it."""
    return Step(key="begin", title=title, why=why, gate=gate, prechecks=prechecks, skippable=False)


def goes_down(decided: RestoreTargets, stopped: str) -> Step:
    """The confirmation before anything is stopped, even if only on the
    recovery host; ``stopped`` says what."""
    name = decided.cluster
    state = f"{name} is down until the end." if may_answer(decided) else f"{name} has no quorum already."
    gate = Gate(
        GateKind.PHRASE,
        decided.named,
        f"Stop {stopped} on {everywhere(decided)}? All data is kept.",
        facts=(("Down", f"until {decided.what} is done"),),
        action="Stop",
    )
    return begin(f"Confirm stopping {decided.named}", state, gate, still_lost(decided))


def may_answer(decided: RestoreTargets) -> bool:
    """Whether the cluster had quorum at planning time, or may have had; the user accepted that by typing."""
    return any(ack.key in (ANSWERS, MAY_ANSWER) for ack in decided.accept)


@precheck(Refusal.CLUSTER_RUNS)
def still_lost(world: StepContext, decided: RestoreTargets, *, begun: bool = False) -> CheckResult:
    """The quorum has not returned since the plan, or the user accepted a working cluster. ``begun``: other
    hosts are already stopped, so an unknown quorum is accepted."""
    health = judge(world.view())
    if health.level is Level.NO_QUORUM:
        return CheckResult(True, f"etcd has no quorum. {health.sentence}")
    if may_answer(decided):
        return CheckResult(True, f"{decided.cluster} may answer, which was accepted. {health.sentence}")
    if health.level is Level.UNKNOWN and begun:
        return CheckResult(True, f"No quorum is known. {health.sentence}")
    if health.level is Level.UNKNOWN:
        return CheckResult(
            False,
            "The quorum was lost when this was planned, and is not known at present: "
            f"{health.sentence} Check the cluster, then plan again.",
        )
    return CheckResult(
        False,
        f"The quorum has returned: nothing {'more ' if begun else ''}is stopped. {health.sentence} Plan "
        "again if a restore is still needed.",
    )


def list_stop_checks(decision: RestoreTargets, master: Master) -> tuple[Check, ...]:
    return may_stop(decision, master), check_no_installer(decision, master)


def may_stop(decided: RestoreTargets, master: Master) -> Check:
    """Last check before etcd of a host is stopped: after a crash and a resume, hours may have passed since
    the confirmation, and the cluster may work again."""
    first = master.host == (*decided.reached, decided.recovery)[0].host
    lost = still_lost(decided, begun=not first)

    def check(world: StepContext) -> CheckResult:
        if master.manifest("etcd") not in state_of(decided, master, world).manifests:
            return CheckResult(True, f"etcd on {master.host} is being stopped already: its manifest is gone.")
        return lost(world)

    return check


def stop_host(decided: RestoreTargets, master: Master, *first: Check, why: str = EMPTY_FOLDER) -> list[Step]:
    """Stop one host: its pods in the documented order, then move its data away, for the reason ``why``.
    ``first`` are checks right before the first pod."""
    before = (first, *(() for _ in decided.pods[1:]))
    pods = (stop_pod(decided, master, pod, *of) for pod, of in zip(decided.pods, before, strict=True))
    return [*pods, move_data(decided, master, why)]


def move_data(decided: RestoreTargets, master: Master, why: str = EMPTY_FOLDER) -> Step:
    """Move the data away, once nothing uses it."""
    kept, within, later = decided.data_aside(master), "", ""
    if master.host not in decided.beside:
        within = f" {stays_within(master.host, master.layout)}"
        later = master.layout.old_data(f"restore-{decided.stamp}")  # by :leftovers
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
    """The kubelet stops a pod without a manifest. ``also`` are checks right before that."""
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
