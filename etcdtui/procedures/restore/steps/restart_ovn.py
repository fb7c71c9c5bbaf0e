"""Restarts OVN-Kubernetes on every node after a restore of OpenShift 4.11 to 4.17, before other members join.

Its databases on the nodes are newer than the backup, and are never updated again, whatever the revision.
"""

from __future__ import annotations

import shlex
from contextlib import suppress
from functools import partial

from etcdtui.errors import Conflict, EtcdTuiError, NotFound
from etcdtui.etcd.commands import etcdctl
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.openshift import ovn
from etcdtui.openshift.api_objects import NODES, parse_nodes
from etcdtui.openshift.releases import Ovn
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    LocalWork,
    ManualTask,
    Reporter,
    Step,
    StepContext,
    Work,
)
from etcdtui.procedures.restore.decision import Master, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.host_state import right_host
from etcdtui.procedures.restore.steps.check_etcd import ASK, access_of
from etcdtui.procedures.restore.steps.rollout import expected_of
from etcdtui.procedures.states import GateKind
from etcdtui.text import clean, listed

RESET = 120.0  # seconds for the services of one node to restart
READY_WITHIN = 600.0
PAUSE = 2.0
RESTARTED = "OVN-Kubernetes was restarted"
DOCUMENT = "“Restoring to a previous cluster state”"
_WHY = "Its databases are newer than the backup."


def ovn_steps(decided: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps in the documented order.

    That is the control plane pods, the recovery host, the other control plane hosts, then all other nodes.
    The steps are skipped if the cluster uses another network.
    """
    if not decided.ovn:
        return ()
    if decided.ovn != Ovn.PER_NODE or not decided.api:
        return (_by_hand(decided),)
    masters = (decided.recovery, *decided.reached)
    return (_control(decided), *(_node(decided, master) for master in masters), _workers(decided))


def was_restarted(decided: RestoreTargets, world: StepContext) -> bool:
    """Return whether this run restarted OVN-Kubernetes on every node."""
    steps = ovn_steps(decided) if isinstance(decided, RestoreDecision) else ()
    return bool(steps) and all(world.fact(step.key, "restarted") is True for step in steps)


def _control(decided: RestoreDecision) -> Step:
    return Step(
        key="ovn",
        title="Restart the OVN-Kubernetes control plane",
        why=f"OpenShift {decided.ovn} needs this after every restore.",
        action=LocalWork(
            lambda world, report: _replaced(world, report, ovn.CONTROL, expected_of(decided)),
            argv=("oc", "-n", ovn.NAMESPACE, "delete", "pod", "-l", f"app={ovn.CONTROL}"),
        ),
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Restart the {ovn.CONTROL} pods? OpenShift needs it after a restore.",
            optional=True,
            action="Restart",
        ),
        already_done=other_network(decided),
        cancel="The new pods start anyway.",
        estimate=60.0,
        changes=(Change(RESTARTED),),
    )


def _node(decided: RestoreDecision, master: Master) -> Step:
    host = master.host
    return Step(
        key=f"ovn {host}",
        title=f"Restart OVN-Kubernetes on {host}",
        why=_WHY,
        action=LocalWork(_restart(master), argv=ovn.reset(master.layout)),
        host=host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Restart OVN-Kubernetes on {host}? Its pods lose the network for about a minute.",
            optional=True,
            action="Restart",
        ),
        prechecks=(right_host(master),),
        already_done=other_network(decided),
        estimate=60.0,
        changes=(Change(RESTARTED, host=host),),
    )


def _restart(master: Master) -> Work:
    argv = ovn.reset(master.layout)

    def work(world: StepContext, report: Reporter) -> CheckResult:
        # This may drop the host's network, and the connection with it. ``before_change`` is left out on
        # purpose: starting the work again after that outage would only cause the next one.
        done = patiently(report, lambda: world.runner(master.host).run(argv, timeout=RESET), master.host)
        if not done.ok:
            return CheckResult(False, f"Open vSwitch on {master.host} failed to restart: {done.reason}.")
        report.say(f"Removed the OVN databases on {master.host} and restarted Open vSwitch.")
        return _replaced(world, report, ovn.NODE, frozenset({master.node}))

    return work


def _replaced(world: StepContext, report: Reporter, app: str, nodes: frozenset[str]) -> CheckResult:
    """Delete the pods of ``app`` on ``nodes``, and wait until new ones are ready there.

    Control plane pods on hosts that are off are replaced elsewhere, so this does not wait for them to
    terminate.
    """

    def pods() -> tuple[ovn.Pod, ...]:
        return ovn.parse_pods(patiently(report, lambda: world.objects().get_list(ovn.PODS)), app)

    where = f" on {listed(sorted(nodes))}"
    old = [pod for pod in pods() if pod.node in nodes or app == ovn.CONTROL]
    if not old:
        return CheckResult(False, f"The API lists no {app} pod{where}.")
    gone = {pod.uid for pod in old}
    wanted = min(len(old), len(nodes))
    for pod in old:
        patiently(report, partial(_delete, world, pod))
    end = world.now() + READY_WITHIN
    while True:
        ready = [pod for pod in pods() if pod.uid not in gone and pod.ready and pod.node in nodes]
        said = f"{len(ready)} of {wanted} new {app} pods{where} are ready."
        if len(ready) >= wanted:
            return CheckResult(True, said, {"restarted": True})
        if world.now() > end:
            return CheckResult(False, f"{said} Check with “oc -n {ovn.NAMESPACE} get pods -o wide”.")
        if report.cancelled.wait(PAUSE):
            return CheckResult(False, f"Stopped watching. {said}")


def _delete(world: StepContext, pod: ovn.Pod) -> None:
    """Delete the pod, unless it is already gone or has been replaced."""
    with suppress(NotFound, Conflict):
        world.objects().delete(pod.path, {"preconditions": {"uid": pod.uid}})


def _workers(decided: RestoreDecision) -> Step:
    return Step(
        key="ovn workers",
        title="Restart OVN-Kubernetes on worker nodes",
        why="etcdtui has no SSH access to these nodes. Run the command where oc and ssh can reach them.",
        action=ManualTask(argv=("sh", "-c", ovn.by_hand(ovn.OTHERS))),
        already_done=restarted(decided),
        verify=Goal(restarted(decided), READY_WITHIN),
    )


@deferred
def restarted(world: StepContext, decided: RestoreDecision) -> CheckResult:
    """Check that every worker node has a pod that was created after the restore.

    In the restored cluster, all earlier pods are older than the backup.
    """
    other = other_network(decided)(world)
    if other.allowed:
        return other
    items = world.objects().get_list(NODES)
    masters = {node.name for node in parse_nodes(items)}
    workers = {str((item.get("metadata") or {}).get("name")) for item in items} - masters
    pods = ovn.parse_pods(world.objects().get_list(ovn.PODS), ovn.NODE)
    new = {pod.node for pod in pods if pod.ready and pod.created > decided.backup.taken}
    left = sorted(workers - new)
    if left:
        return CheckResult(False, f"OVN-Kubernetes has not been restarted yet on {clean(listed(left), 300)}.")
    said = "Every other node has a new OVN-Kubernetes pod." if workers else "There are no other nodes."
    return CheckResult(True, said, {"restarted": True})


@deferred
def other_network(world: StepContext, decided: RestoreDecision) -> CheckResult:
    """Check whether the restored cluster uses a network other than OVN-Kubernetes."""
    try:
        network = _network(decided, world)
    except EtcdTuiError as exc:
        return CheckResult(False, f"The cluster's network type is unknown: {exc.message}")
    if network and network != ovn.OVN:
        return CheckResult(True, f"The network is {clean(network, 60)}, so nothing needs to be restarted.")
    return CheckResult(False, f"The network is {network or 'unknown'}.")


def _network(decided: RestoreDecision, world: StepContext) -> str:
    """Return the network type from the API or, without an API, from the restored etcd.

    Raises the errors of either.
    """
    if decided.api:
        return ovn.network_of(world.objects().get(ovn.NETWORK))
    access, where = access_of(decided, world), (decided.recovery.client_url,)
    argv = etcdctl(access, "get", ovn.NETWORK_KEY, "--print-value-only", endpoints=where, timeout="10s")
    return ovn.parse_network(world.runner(decided.recovery.host).run(argv, timeout=ASK).out())


def _by_hand(decided: RestoreDecision) -> Step:
    """Return the manual step, used without an API or for a release that is not automated."""
    if decided.ovn == Ovn.PER_NODE:
        nodes = " ".join(shlex.quote(master.node) for master in (decided.recovery, *decided.reached))
        pods = f"oc -n {ovn.NAMESPACE} delete pod -l app={ovn.CONTROL}"
        why = f"{_WHY} No kubeconfig is configured. Run the command where oc and ssh can reach the nodes."
        argv: tuple[str, ...] = ("sh", "-c", f"{pods}; {ovn.by_hand(f'{nodes} {ovn.OTHERS}')}")
    else:
        why = (
            f"{_WHY} Before the other members join, follow {DOCUMENT} in the OpenShift {decided.ovn} "
            "documentation, starting at “OVN-Kubernetes”."
        )
        argv = ()
    return Step(
        key="ovn by hand",
        title="Restart OVN-Kubernetes",
        why=why,
        action=ManualTask(argv=argv),
        already_done=other_network(decided),
        gate=Gate(GateKind.CONFIRM, prompt="Has OVN-Kubernetes been restarted on every node?"),
        prechecks=(lambda world: CheckResult(True, "You confirmed it.", {"restarted": True}),),
    )
